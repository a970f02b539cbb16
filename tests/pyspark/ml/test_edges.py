"""What no recorded answer shows: mistakes, the life of a model, streams, and cancelling."""

import gc
import threading

import pytest
from pyspark.errors import AnalysisException, IllegalArgumentException, PySparkException
from pyspark.ml.clustering import KMeans
from pyspark.ml.feature import StandardScalerModel, VectorAssembler
from pyspark.ml.regression import DecisionTreeRegressor, FMRegressor, LinearRegression, LinearRegressionModel
from pyspark.sql import SparkSession
from pyspark.sql import functions as F

spark = SparkSession.builder.getOrCreate()


def refused(kind, words, work):
    try:
        work()
    except kind as error:
        assert words in str(error), error
    else:
        raise AssertionError(f"no error with {words!r}")


people = [(20, 1000, 5.0), (30, 2000, 9.0), (40, 2500, 13.0), (50, 1500, 12.0), (25, 1800, 7.5)]
df = spark.createDataFrame(people, ["age", "salary", "spend"])
data = VectorAssembler(inputCols=["age", "salary"], outputCol="features").transform(df)


@pytest.fixture(scope="module")
def model():
    return LinearRegression(featuresCol="features", labelCol="spend").fit(data)


@pytest.fixture
def notes(tmp_path):
    notes = tmp_path / "notes"
    notes.mkdir()
    (notes / "todo.txt").write_text("keep me")
    return notes


def test_a_fit_has_sparks_coefficients(model):
    sparks = [0.20425867507886408, 0.0025552050473186204, -1.9376971608832865, 0.9905104808514402]
    assert all(abs(a - b) < 1e-10 for a, b in zip([*model.coefficients, model.intercept, model.summary.r2], sparks))


def test_mistakes_are_named(model):
    refused(IllegalArgumentException, "label does not exist", lambda: LinearRegression().fit(data))
    refused(IllegalArgumentException, "VectorAssembler", lambda: LinearRegression(featuresCol="age").fit(data))
    refused(
        IllegalArgumentException,
        "auto, normal, l-bfgs",
        lambda: LinearRegression(labelCol="spend", solver="x").fit(data),
    )
    refused(IllegalArgumentException, "already exists", lambda: model.transform(model.transform(data)))


def test_a_short_vector_is_refused():
    tree = DecisionTreeRegressor(labelCol="salary", maxDepth=1).fit(
        data.withColumn("salary", F.expr("int(salary > 1600)"))
    )
    short = VectorAssembler(inputCols=["age"], outputCol="features").transform(df)
    refused(IllegalArgumentException, "a vector has 1", tree.transform(short).collect)


def test_odd_names():
    # A name is a name, whatever it has in it.
    odd = df.toDF("a'; --", "`b`", "y.z")
    odd = VectorAssembler(inputCols=["a'; --"], outputCol="my features").transform(odd)
    assert LinearRegression(featuresCol="my features", labelCol="`y.z`").fit(odd).numFeatures == 1


def test_saving_and_loading(model, notes, tmp_path):
    path = str(tmp_path / "model")
    model.save(path)
    refused(AnalysisException, "overwrite()", lambda: model.save(path))
    model.write().overwrite().save(path)
    refused(IllegalArgumentException, "holds a", lambda: StandardScalerModel.load(path))
    refused(AnalysisException, "nowhere", lambda: LinearRegressionModel.load(str(tmp_path / "nowhere")))
    refused(AnalysisException, "no model", lambda: model.write().overwrite().save(str(notes)))
    assert (notes / "todo.txt").exists()


def test_the_output_of_a_model(model, tmp_path):
    # A view outlives its model, and a model's output still has the columns of its input.
    path = str(tmp_path / "model")
    model.save(path)
    model.write().overwrite().save(path)
    LinearRegressionModel.load(path).transform(data).createTempView("scored")
    gc.collect()
    assert spark.table("scored").agg(F.round(F.sum("prediction"), 6)).first()[0] == 46.5
    assert model.transform(data).where(df.age > 45).select(df.salary).first()[0] == 1500


def test_a_stream_is_transformed(model, tmp_path):
    df.write.parquet(str(tmp_path / "people"))
    stream = spark.readStream.schema(df.schema).parquet(str(tmp_path / "people"))
    stream = model.transform(VectorAssembler(inputCols=["age", "salary"], outputCol="features").transform(stream))
    stream.writeStream.format("memory").queryName("streamed").trigger(availableNow=True).start().awaitTermination()
    assert spark.table("streamed").agg(F.round(F.sum("prediction"), 6)).first()[0] == 46.5


def test_a_cleared_parameter_has_its_default(model):
    ridge = LinearRegression(labelCol="spend", regParam=9.0)
    ridge.clear(ridge.regParam)
    assert ridge.fit(data).intercept == model.intercept


def test_libsvm_files(notes, tmp_path):
    (tmp_path / "points.txt").write_bytes(b"# made by hand\r\n1 1:0.5 3:-2e1\r\n\r\n 0\t2:7 \r\n")
    points = spark.read.format("libsvm").load(str(tmp_path / "points.txt"))
    assert [(row.label, list(row.features.toArray())) for row in points.collect()] == [
        (1, [0.5, 0, -20]),
        (0, [0, 7, 0]),
    ]
    points.write.format("libsvm").save(str(tmp_path / "points"))
    assert spark.read.load(str(tmp_path / "points"), "libsvm", numFeatures=3).collect() == points.collect()
    refused(
        IllegalArgumentException, "index 3", spark.read.load(str(tmp_path / "points"), "libsvm", numFeatures=2).collect
    )
    refused(IllegalArgumentException, "keep me", lambda: spark.read.format("libsvm").load(str(notes)).collect())


def test_one_seed_gives_one_model():
    centers = [KMeans(k=2, seed=5).fit(data).clusterCenters() for _ in range(2)]
    assert [list(center) for center in centers[0]] == [list(center) for center in centers[1]]


def test_cancelling():
    ended = threading.Event()

    def interrupt():
        while not ended.is_set():
            spark.interruptTag("endless")

    interrupter = threading.Thread(target=interrupt, daemon=True)
    spark.addTag("endless")
    interrupter.start()
    try:
        endless = FMRegressor(labelCol="spend", maxIter=10**9, tol=0.0)
        refused(PySparkException, "OPERATION_CANCELED", lambda: endless.fit(data))
    finally:
        ended.set()
        interrupter.join()
        spark.removeTag("endless")
