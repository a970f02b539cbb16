//! Locality-sensitive hashing: `MinHashLSH` and `BucketedRandomProjectionLSH`.

use crate::error::require;
use crate::frame::{Frame, call, double, each, expression, text};
use crate::model::ModelData;
use crate::params::Params;
use crate::table::{Table, array_of, vector_type};
use crate::udf::kernel;
use crate::value::row;
use crate::{Answer, Call, Model, Result, Value};
use firesteel_numerics::kernels::VectorKernel;
use firesteel_numerics::random::{JavaRandom, Random};
use firesteel_numerics::{Kernel, Matrix, norm};
use firesteel_spark_tree::{DataType, Expression, Node, SortOrder};

const HASH_PRIME: usize = 2_038_074_743;

pub fn fit_min_hash(frame: &Frame<'_>, params: &Params) -> Result<ModelData> {
    frame.vector(params.text("inputCol")?)?;
    let mut random = JavaRandom::new(params.seed()?);
    let pairs = (0..params.count("numHashTables")?)
        .flat_map(|_| [1 + random.below(HASH_PRIME - 1), random.below(HASH_PRIME - 1)]);
    ModelData::row("randCoefficients array<int>", row![pairs.collect::<Vec<_>>()])
}

pub fn fit_projections(frame: &Frame<'_>, params: &Params) -> Result<ModelData> {
    let (size, mut random) = (frame.vector_size(params.text("inputCol")?)?, JavaRandom::new(params.seed()?));
    let mut directions = Matrix::from_fn(params.count("numHashTables")?, size, |_, _| random.gaussian());
    for table in 0..directions.rows {
        let length = norm(directions.row(table));
        directions.row_mut(table).iter_mut().for_each(|value| *value /= length);
    }
    ModelData::row("randUnitVectors matrix", row![Value::by_rows(&directions)])
}

fn is_min_hash(model: &Model) -> bool {
    model.name() == "MinHashLSHModel"
}

fn hashes(model: &Model, vectors: Expression) -> Result<Expression> {
    let own = if is_min_hash(model) {
        let numbers = model.get("randCoefficients")?.each(Value::count)?;
        VectorKernel::MinHash(
            numbers.as_chunks::<2>().0.iter().map(|pair| (pair[0] as i32, pair[1] as i32)).collect(),
        )
    } else {
        VectorKernel::Buckets(model.get("randUnitVectors")?.matrix()?, model.params.number("bucketLength")?)
    };
    kernel(&Kernel::OfVector(own), vec![vectors], array_of(vector_type()))
}

pub fn transform<'a>(model: &Model, frame: &Frame<'a>) -> Result<Frame<'a>> {
    frame.with(
        model.params.text("outputCol")?,
        hashes(model, frame.vector(model.params.text("inputCol")?)?)?,
        None,
    )
}

fn hashed<'a>(model: &Model, frame: Frame<'a>) -> Result<Frame<'a>> {
    if frame.has(model.params.text("outputCol")?) { Ok(frame) } else { transform(model, &frame) }
}

fn distance(model: &Model, one: Expression, other: Expression) -> Result<Expression> {
    kernel(&Kernel::Distance { is_jaccard: is_min_hash(model) }, vec![one, other], DataType::Double)
}

/// The hashes as numbers.
fn buckets(hashes: Expression) -> Result<Expression> {
    each(hashes, |hash| Ok(call("get", [call("vector_to_array", [hash, text("float64")]), expression("0")?])))
}

fn distance_column<'a>(asked: &Call<'a>) -> Result<&'a str> {
    asked.value(3).map_or(Ok("distCol"), Value::text)
}

/// Among the rows that share a bucket with the key.
fn nearest<'a>(model: &Model, asked: &Call<'a>) -> Result<Frame<'a>> {
    let (frame, count, name) =
        (hashed(model, asked.frame(0)?)?, asked.value(2)?.count()?, distance_column(asked)?);
    require(count > 0, || "the number of nearest neighbors has to be above 0".to_owned())?;
    let key = Frame::local(asked.host, &Table::new("key vector", vec![row![asked.value(1)?.vector()?]])?)?;
    let own = key
        .select([("buckets", buckets(hashes(model, Expression::column("key"))?)?)])?
        .table()?
        .get("buckets")?
        .numbers()?;
    let theirs = buckets(frame.column(model.params.text("outputCol")?)?.0)?;
    let is_same = |(at, own): (usize, f64)| {
        Ok(call("==", [call("get", [theirs.clone(), expression(&at.to_string())?]), double(own)]))
    };
    let shares = call(
        "array_contains",
        [
            Expression::call("array", own.into_iter().enumerate().map(is_same).collect::<Result<_>>()?),
            expression("true")?,
        ],
    );
    let to_key = Kernel::OfVector(VectorKernel::DistanceTo {
        key: asked.value(1)?.vector()?,
        is_jaccard: is_min_hash(model),
    });
    let found = frame.filter(shares)?.replaced(
        name,
        kernel(&to_key, vec![frame.vector(model.params.text("inputCol")?)?], DataType::Double)?,
        None,
    )?;
    let order = vec![SortOrder { child: Expression::column(name), descending: false, nulls_first: None }];
    let limit = expression(&count.to_string())?;
    found.step(|input| Node::Sort { input, order, global: true })?.step(|input| Node::Limit { input, limit })
}

/// The pairs that share a bucket, each from the first table in which they do.
fn similar<'a>(model: &Model, asked: &Call<'a>) -> Result<Frame<'a>> {
    let side = |at: usize| {
        let frame = hashed(model, asked.frame(at)?)?;
        let (vector, hashes) =
            (frame.vector(model.params.text("inputCol")?)?, frame.column(model.params.text("outputCol")?)?.0);
        let own = frame.select([
            ("own", expression("struct(*)")?),
            ("vector", vector),
            ("buckets", buckets(hashes)?),
        ])?;
        own.sql("SELECT own, vector, buckets, posexplode(buckets) AS (at, bucket) FROM t")
    };
    // No key is NULL. With `=`, few rows would come in the order of a shuffle that Spark does not have here.
    let pairs = side(0)?.sql_with(
        "SELECT t.own AS a, u.own AS b, t.vector AS x, u.vector AS y FROM t JOIN u ON t.at <=> u.at AND t.bucket <=> u.bucket
         WHERE array_position(zip_with(t.buckets, u.buckets, (one, other) -> one = other), true) = t.at + 1",
        &[("u", &side(1)?)],
    )?;
    let (name, [a, b, x, y]) = (distance_column(asked)?, ["a", "b", "x", "y"].map(Expression::column));
    let measured = pairs.select([("datasetA", a), ("datasetB", b), (name, distance(model, x, y)?)])?;
    measured.filter(call("<", [Expression::column(name), double(asked.value(2)?.number()?)]))
}

pub fn attribute(model: &Model, call: &Call<'_>) -> Result<Answer> {
    match call.method {
        "approxNearestNeighbors" => Ok(nearest(model, call)?.into()),
        "approxSimilarityJoin" => Ok(similar(model, call)?.into()),
        "toString" => model.described(&format!("numHashTables={}", model.params.count("numHashTables")?)),
        _ => model.stored(call),
    }
}
