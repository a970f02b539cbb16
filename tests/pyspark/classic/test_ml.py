"""What lies around the algorithms: parameters after a fit, saved pipelines, `pyspark.mllib` and barrier stages."""

import pandas as pd
import pytest
from pyspark import BarrierTaskContext
from pyspark.ml import Pipeline, PipelineModel
from pyspark.ml.classification import LogisticRegression
from pyspark.ml.evaluation import BinaryClassificationEvaluator
from pyspark.ml.feature import Binarizer, VectorAssembler
from pyspark.ml.linalg import Vectors
from pyspark.ml.tuning import CrossValidator, CrossValidatorModel
from pyspark.mllib import evaluation, linalg
from pyspark.mllib.stat import Statistics
from pytest import approx


@pytest.fixture
def points(spark):
    rows = [(float(label), x, Vectors.dense(x), x % 2) for x, label in enumerate("00101011")]
    return spark.createDataFrame(rows, ["label", "x", "features", "fold"])


def test_a_new_threshold_counts_for_every_method_after_a_transform_or_a_copy(points):
    model = LogisticRegression().fit(points)
    assert model.predict(Vectors.dense(0)) == 0
    model.setThreshold(0.01)
    assert (model.predict(Vectors.dense(0)), model.copy().predict(Vectors.dense(0))) == (0, 1)
    model.transform(points)
    assert (model.predict(Vectors.dense(0)), model.evaluate(points).accuracy) == (1, 0.5)
    assert model.summary.roc.columns == ["FPR", "TPR"]


def test_a_search_tells_its_best_parameters(points, path):
    estimator = LogisticRegression(maxIter=2)
    search = CrossValidator(estimator=estimator, evaluator=BinaryClassificationEvaluator(), numFolds=2, seed=1)
    found = search.setEstimatorParamMaps([{estimator.regParam: 0.25}]).fit(points)
    best = found.bestModel._java_obj
    assert (best.getRegParam(), best.parent().getMaxIter(), best.numFeatures()) == (0.25, 2, 1)

    found.save(path)
    assert CrossValidatorModel.load(path).bestModel.intercept == found.bestModel.intercept


def test_a_saved_pipeline_names_scalas_class(spark, points, path):
    stages = [VectorAssembler(inputCols=["x"], outputCol="v"), LogisticRegression(featuresCol="v", maxIter=2)]
    model = Pipeline(stages=stages).fit(points)
    model.save(path)
    with pytest.raises(Exception, match="already exists"):
        model.save(path)
    model.write().overwrite().save(path)

    assert spark.read.json(f"{path}/metadata").first()["class"] == "org.apache.spark.ml.PipelineModel"
    assert PipelineModel.load(path).transform(points).collect() == model.transform(points).collect()


def test_the_metrics_of_mllib(spark):
    pairs = spark.sparkContext.parallelize([(0.0, 0.0), (1.0, 0.0), (1.0, 1.0), (1.0, 1.0)])
    classes = evaluation.MulticlassMetrics(pairs)
    assert classes.confusionMatrix().toArray().tolist() == [[1, 1], [0, 2]]
    assert (classes.accuracy, classes.fMeasure(1.0)) == approx((0.75, 0.8))
    assert evaluation.BinaryClassificationMetrics(pairs).areaUnderROC == approx(0.75)
    assert evaluation.RegressionMetrics(pairs).rootMeanSquaredError == approx(0.5)

    ranks = evaluation.RankingMetrics(spark.sparkContext.parallelize([(["a", "b", "c"], ["c", "a"]), (["a"], [])]))
    assert (ranks.precisionAt(2), ranks.meanAveragePrecision, ranks.ndcgAt(3)) == approx((0.25, 5 / 12, 0.4598604))


def test_the_statistics_of_mllib(spark):
    rows = spark.sparkContext.parallelize([[1, 4], [2, 0], [3, 2]])
    assert Statistics.colStats(rows).variance().tolist() == approx([1, 4])
    assert Statistics.corr(rows)[0, 1] == approx(-0.5)
    test = Statistics.chiSqTest(linalg.Vectors.dense(1, 2, 3, 6))
    assert (test.degreesOfFreedom, test.pValue) == approx((3, 0.1978971))


def gather(batches):
    context = BarrierTaskContext.get()
    counts = context.allGather(str(sum(map(len, batches))))
    yield pd.DataFrame({"task": [context.partitionId()], "counts": [" ".join(sorted(counts))]})


def test_barrier_tasks_meet_even_without_rows(spark):
    gathered = spark.range(1).repartition(2).mapInPandas(gather, "task int, counts string", barrier=True)
    assert sorted(gathered.collect()) == [(0, "0 1"), (1, "0 1")]


def test_a_barrier_includes_the_function_before_it(spark):
    gathered = spark.range(1).repartition(2).mapInPandas(gather, "task int, counts string")
    assert gathered.rdd.barrier().mapPartitions(iter).collect() == [(0, "0 1"), (1, "0 1")]


def test_one_failed_task_ends_its_barrier_stage(spark):
    def step(index, _):
        yield 1 / index
        BarrierTaskContext.get().barrier()

    with pytest.raises(Exception, match="ZeroDivisionError"):
        spark.sparkContext.range(2, numSlices=2).barrier().mapPartitionsWithIndex(step).collect()


def test_own_defaults_and_cleared_parameters_count(spark):
    numbers = spark.range(9).selectExpr("double(id) AS x")
    binarizer = Binarizer(inputCol="x", outputCol="label")._setDefault(threshold=5.0)
    rows = VectorAssembler(inputCols=["x"], outputCol="features").transform(binarizer.transform(numbers))
    assert rows.where("label = 1").count() == 3

    model = LogisticRegression(threshold=0.999, regParam=0.05, maxIter=5).fit(rows)
    model.clear(model.threshold)
    assert model.transform(rows).where("prediction = 1").count() == 3


def test_nan_is_the_highest_score(spark):
    scores = spark.createDataFrame([(0.9, 1.0), (0.2, 0.0), (float("nan"), 0.0)], ["rawPrediction", "label"])
    assert BinaryClassificationEvaluator().evaluate(scores) == 0.5
