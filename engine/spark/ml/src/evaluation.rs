//! `pyspark.ml.evaluation`, and the metrics that summaries share with it.

use crate::dataset::{Columns, Dataset, checked, checked_vectors, weight};
use crate::error::require;
use crate::feature::assembled;
use crate::frame::{Frame, call, cast, is_vector};
use crate::params::Params;
use crate::table::{array_of, vector_type};
use crate::udf::kernel;
use crate::{Error, Result, Value};
use firesteel_numerics::kernels::{Rule, VectorKernel};
use firesteel_numerics::metrics::{Confusion, Curve, area_under};
use firesteel_numerics::passes::clusters::{Centers, Silhouette};
use firesteel_numerics::passes::moments::ClassMoments;
use firesteel_numerics::{Kernel, Matrix};
use firesteel_spark_tree::{DataType, Expression};

/// Means, by weight.
pub struct RegressionMetrics {
    pub count: i64,
    pub weight: f64,
    pub squared_error: f64,
    pub absolute_error: f64,
    pub explained_variance: f64,
    /// Of the residuals times the roots of their weights.
    pub residual_range: [f64; 2],
    /// Of the labels, around their mean and around 0.
    squares: [f64; 2],
}

impl RegressionMetrics {
    pub fn of(
        frame: &Frame<'_>,
        label: Expression,
        prediction: Expression,
        weight: Expression,
    ) -> Result<Self> {
        let residual =
            call("*", [call("-", [label.clone(), prediction.clone()]), call("sqrt", [weight.clone()])]);
        let columns = Columns { label, extra: prediction, weight, ..Columns::of(assembled(vec![residual])?) };
        let overview = Dataset::new(frame, columns)?.overview(false)?;
        let (own, weight) = (&overview.labels, overview.labels.weight);
        let (means, deviations, squares) = (own.mean(), own.deviations(), own.squares());
        Ok(Self {
            count: own.count.cast_signed(),
            weight,
            squared_error: squares[2] / weight,
            absolute_error: own.magnitudes()[2] / weight,
            explained_variance: deviations[1] / weight + (means[1] - means[0]).powi(2),
            residual_range: [overview.features.min()[0], overview.features.max()[0]],
            // Spark takes the weights for counts here.
            squares: [own.variance()[0] * (weight - 1.0) / weight, squares[0] / weight],
        })
    }

    pub fn r2(&self, through_origin: bool) -> f64 {
        1.0 - self.squared_error / self.squares[usize::from(through_origin)]
    }
}

pub fn regression(frame: &Frame<'_>, params: &Params) -> Result<f64> {
    let name = params.choice("metricName", "rmse mse r2 mae var")?;
    let (label, prediction) =
        (frame.number(params.text("labelCol")?)?, frame.number(params.text("predictionCol")?)?);
    let metrics = RegressionMetrics::of(frame, label, prediction, weight(frame, params)?)?;
    Ok(match name {
        "rmse" => metrics.squared_error.sqrt(),
        "mse" => metrics.squared_error,
        "r2" => metrics.r2(params.flag("throughOrigin")?),
        "mae" => metrics.absolute_error,
        _ => metrics.explained_variance,
    })
}

fn triples(frame: &Frame<'_>) -> Result<Vec<(f64, f64, f64)>> {
    frame
        .collect()?
        .into_iter()
        .map(|row| {
            Value::List(row).fields().and_then(|[a, b, c]| Ok((a.number()?, b.number()?, c.number()?)))
        })
        .collect()
}

fn finite(frame: &Frame<'_>, name: &str) -> Result<Expression> {
    checked(&format!("the column {name}"), Rule::Finite, frame.number(name)?)
}

pub fn confusion(frame: &Frame<'_>, label: &str, prediction: &str, weight: Expression) -> Result<Confusion> {
    let pairs = frame.select([
        ("label", finite(frame, label)?),
        ("guess", finite(frame, prediction)?),
        ("w", weight),
    ])?;
    Ok(Confusion(triples(
        &pairs.sql("SELECT label, guess, sum(w) FROM t GROUP BY label, guess ORDER BY label, guess")?,
    )?))
}

/// With more than twice `bins` distinct scores, neighbours are taken together.
pub fn curve(frame: &Frame<'_>, label: &str, score: &str, weight: Expression, bins: usize) -> Result<Curve> {
    let score = match frame.feature(score)? {
        (scores, field) if is_vector(&field) => {
            kernel(&Kernel::OfVector(VectorKernel::Element(1)), vec![scores], DataType::Double)?
        }
        // NaN and infinities have their places in the order.
        _ => call("coalesce", [frame.number(score)?, finite(frame, score)?]),
    };
    let query = format!(
        "SELECT min(score) AS threshold, sum(positives), sum(negatives) FROM (
             SELECT *, row_number() OVER (ORDER BY score DESC) - 1 AS at, count(*) OVER () AS scores FROM (
                 SELECT score, sum(if(label > 0.5, w, 0D)) AS positives, sum(if(label > 0.5, 0D, w)) AS negatives FROM t GROUP BY score)
         ) GROUP BY at DIV greatest(1, scores DIV {}) ORDER BY threshold DESC",
        if bins == 0 { i64::MAX as usize } else { bins }
    );
    let mut curve = Curve::default();
    for (threshold, positives, negatives) in triples(
        &frame.select([("score", score), ("label", finite(frame, label)?), ("w", weight)])?.sql(&query)?,
    )? {
        curve.push(threshold, positives, negatives);
    }
    Ok(curve)
}

pub fn binary(frame: &Frame<'_>, params: &Params) -> Result<f64> {
    let name = params.choice("metricName", "areaUnderROC areaUnderPR")?;
    let curve = curve(
        frame,
        params.text("labelCol")?,
        params.text("rawPredictionCol")?,
        weight(frame, params)?,
        params.count("numBins")?,
    )?;
    Ok(area_under(&if name == "areaUnderROC" { curve.roc() } else { curve.precision_recall() }))
}

pub fn multiclass(frame: &Frame<'_>, params: &Params) -> Result<f64> {
    let name = params.choice(
        "metricName",
        "f1 accuracy weightedPrecision weightedRecall weightedTruePositiveRate weightedFalsePositiveRate weightedFMeasure \
         truePositiveRateByLabel falsePositiveRateByLabel precisionByLabel recallByLabel fMeasureByLabel logLoss hammingLoss",
    )?;
    let (label, weight) = (params.text("labelCol")?, weight(frame, params)?);
    if name == "logLoss" {
        let (eps, chances) = (params.number("eps")?, frame.vector(params.text("probabilityCol")?)?);
        require(eps > 0.0 && eps < 0.5, || format!("eps has to be above 0 and below 0.5, not {eps}"))?;
        let query = format!(
            "SELECT -sum(w * ln(least(greatest(vector_to_array(p, 'float64')[int(y)], {eps:e}D), 1 - {eps:e}D))) / sum(w) FROM t"
        );
        return frame
            .select([("p", chances), ("y", finite(frame, label)?), ("w", weight)])?
            .sql(&query)?
            .numbers()
            .map(|[loss]| loss);
    }
    let (own, beta) =
        (confusion(frame, label, params.text("predictionCol")?, weight)?, params.number("beta")?);
    let metric = |of: f64| match name {
        "f1" => own.f_measure(of, 1.0),
        "weightedFMeasure" | "fMeasureByLabel" => own.f_measure(of, beta),
        "weightedPrecision" | "precisionByLabel" => own.precision(of),
        "weightedFalsePositiveRate" | "falsePositiveRateByLabel" => own.false_positive_rate(of),
        _ => own.recall(of),
    };
    match (name, params.number("metricLabel")?) {
        ("accuracy", _) => Ok(own.accuracy()),
        ("hammingLoss", _) => Ok(own.error_rate()),
        (name, of) if name.ends_with("ByLabel") => {
            require(own.labels().contains(&of), || format!("no row has the metricLabel {of}"))
                .map(|()| metric(of))
        }
        _ => Ok(own.weighted(metric)),
    }
}

/// The arrays of predictions `p` and of labels `y`.
fn arrays<'a>(frame: &Frame<'a>, params: &Params) -> Result<Frame<'a>> {
    let array = |param: &str| {
        frame.column(params.text(param)?).map(|(column, _)| cast(column, array_of(DataType::Double)))
    };
    frame.select([("p", array("predictionCol")?), ("y", array("labelCol")?)])
}

pub fn multilabel(frame: &Frame<'_>, params: &Params) -> Result<f64> {
    let name = params.choice(
        "metricName",
        "subsetAccuracy accuracy hammingLoss precision recall f1Measure precisionByLabel recallByLabel f1MeasureByLabel microPrecision \
         microRecall microF1Measure",
    )?;
    let of = params.number("metricLabel")?;
    let only = |array: &str| {
        if name.ends_with("ByLabel") {
            format!("filter({array}, label -> label = {of:e}D)")
        } else {
            array.to_owned()
        }
    };
    let metric = match name {
        "subsetAccuracy" => "avg(double(p = y))",
        "accuracy" => "avg(coalesce(try_divide(hits, size(p) + size(y) - hits), double('NaN')))",
        "hammingLoss" => {
            "avg(size(p) + size(y) - 2 * hits) / (SELECT count(DISTINCT label) FROM (SELECT explode(y) AS label FROM t))"
        }
        "precision" => "avg(coalesce(try_divide(hits, size(p)), 0))",
        "recall" => "avg(coalesce(try_divide(hits, size(y)), double('NaN')))",
        "f1Measure" => "avg(coalesce(try_divide(2 * hits, size(p) + size(y)), double('NaN')))",
        "precisionByLabel" | "microPrecision" => "coalesce(try_divide(sum(hits), sum(size(p))), 0)",
        "recallByLabel" | "microRecall" => "coalesce(try_divide(sum(hits), sum(size(y))), 0)",
        _ => "coalesce(try_divide(2 * sum(hits), sum(size(p) + size(y))), 0)",
    };
    let rows = format!(
        "SELECT *, size(array_intersect(p, y)) AS hits FROM (SELECT {} AS p, {} AS y FROM t)",
        only("p"),
        only("y")
    );
    arrays(frame, params)?.sql(&format!("SELECT {metric} FROM ({rows})"))?.numbers().map(|[metric]| metric)
}

pub fn ranking(frame: &Frame<'_>, params: &Params) -> Result<f64> {
    let name = params.choice(
        "metricName",
        "meanAveragePrecision meanAveragePrecisionAtK precisionAtK ndcgAtK recallAtK",
    )?;
    let k = if name == "meanAveragePrecision" { i32::MAX as usize } else { params.count("k")? };
    let sum = |terms: &str| format!("aggregate({terms}, 0D, (sum, term) -> sum + term)");
    let gain = |ranks: &str| sum(&format!("transform({ranks}, rank -> 1 / ln(rank + 1))"));
    let metric = match name {
        "precisionAtK" => format!("size(ranks) / {k}"),
        "recallAtK" => "size(ranks) / relevant".to_owned(),
        "ndcgAtK" => format!("{} / {}", gain("ranks"), gain(&format!("sequence(1, least(relevant, {k}))"))),
        _ => format!("{} / least(relevant, {k})", sum("transform(ranks, (rank, hits) -> (hits + 1) / rank)")),
    };
    // `ranks` has the positions of the relevant items among the first k, from 1.
    let query = format!(
        "SELECT avg(if(relevant = 0, 0D, {metric})) FROM (
             SELECT size(array_distinct(y)) AS relevant,
                 filter(transform(p, (item, at) -> if(array_contains(y, item), at + 1, 0)), rank -> rank BETWEEN 1 AND {k}) AS ranks FROM t)"
    );
    arrays(frame, params)?.sql(&query)?.numbers().map(|[metric]| metric)
}

/// The mean distance to a cluster's points follows from its mean and spread, so that two passes do.
pub fn silhouette(frame: &Frame<'_>, params: &Params) -> Result<f64> {
    params.choice("metricName", "silhouette")?;
    let mut features =
        checked_vectors("a feature", Rule::Finite, frame.vector_or_array(params.text("featuresCol")?)?)?;
    // Between unit vectors the squared distance is twice the cosine distance.
    if params.choice("distanceMeasure", "squaredEuclidean cosine")? == "cosine" {
        features = kernel(&Kernel::OfVector(VectorKernel::Normalize(2.0)), vec![features], vector_type())?;
    }
    let columns = Columns {
        label: finite(frame, params.text("predictionCol")?)?,
        weight: weight(frame, params)?,
        ..Columns::of(features)
    };
    let dataset = Dataset::new(frame, columns)?;
    let clusters = dataset.run(&ClassMoments)?.0;
    require(clusters.len() > 1, || "the silhouette needs more than one cluster".to_owned())?;
    let pass = Silhouette {
        labels: clusters.iter().map(|(label, _)| *label).collect(),
        weights: clusters.iter().map(|(_, own)| own.weight).collect(),
        means: Centers::new(Matrix::from_rows(clusters.iter().map(|(_, own)| own.mean()).collect())?, false),
        spreads: clusters.iter().map(|(_, own)| own.deviations().iter().sum::<f64>() / own.weight).collect(),
    };
    if let [sum, weight] = dataset.run(&pass)?.0[..] { Ok(sum / weight) } else { Err(Error::no_rows()) }
}
