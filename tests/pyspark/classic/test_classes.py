"""Our objects are of PySpark's public classes, and our errors of the classes that scripts catch."""

import ast
import importlib
import inspect
import pickle
from pathlib import Path
from unittest import mock

import pyspark
import pytest
from py4j.protocol import Py4JJavaError
from pyspark import SparkConf, SparkContext, sql
from pyspark.errors.exceptions import captured
from pyspark.sql import SparkSession
from pyspark.sql import functions as F

IS_3 = pyspark.__version__ < "4"
OBJECTS = {
    "session.SparkSession": lambda spark: spark,
    "dataframe.DataFrame": lambda spark: spark.range(1),
    "dataframe.DataFrameNaFunctions": lambda spark: spark.range(1).na,
    "dataframe.DataFrameStatFunctions": lambda spark: spark.range(1).stat,
    "column.Column": lambda spark: F.col("a"),
    "catalog.Catalog": lambda spark: spark.catalog,
    "conf.RuntimeConfig": lambda spark: spark.conf,
    "context.SQLContext": lambda spark: sql.SQLContext(spark.sparkContext),
    "group.GroupedData": lambda spark: spark.range(1).groupBy(),
    "observation.Observation": lambda spark: sql.Observation(),
    "pandas.group_ops.PandasCogroupedOps": lambda spark: spark.range(1).groupBy().cogroup(spark.range(1).groupBy()),
    "readwriter.DataFrameReader": lambda spark: spark.read,
    "readwriter.DataFrameWriter": lambda spark: spark.range(1).write,
    "readwriter.DataFrameWriterV2": lambda spark: spark.range(1).writeTo("t"),
    "streaming.query.StreamingQueryManager": lambda spark: spark.streams,
    "streaming.readwriter.DataStreamReader": lambda spark: spark.readStream,
    "streaming.readwriter.DataStreamWriter": lambda spark: spark.readStream.format("rate").load().writeStream,
    "udf.UDFRegistration": lambda spark: spark.udf,
    "udf.UserDefinedFunction": lambda spark: F.udf(len)._unwrapped,
    "window.WindowSpec": lambda spark: sql.Window.orderBy("a"),
}


@pytest.mark.parametrize("name", OBJECTS)
def test_an_object_is_of_its_public_class(spark, name):
    module, _, short = name.rpartition(".")
    public = getattr(importlib.import_module(f"pyspark.sql.{module}"), short)
    found = OBJECTS[name](spark)
    assert isinstance(found, public)
    assert getattr(sql, short, public) is public
    assert "connect" not in str(type(found))
    assert pickle.loads(pickle.dumps(type(found))) is type(found)


@pytest.mark.parametrize("name", OBJECTS)
def test_it_has_each_method_and_parameter_of_the_classic_source(spark, name):
    *module, short = name.split(".")
    source = ast.parse(Path(sql.__path__[0], *module).with_suffix(".py").read_text())
    (classic,) = (node for node in source.body if getattr(node, "name", None) == short)
    members = [inner for node in classic.body for inner in (node.body if isinstance(node, ast.If) else [node])]
    methods = {node.name: node for node in members if isinstance(node, ast.FunctionDef) and node.name[0] != "_"}
    assert methods

    found = OBJECTS[name](spark)
    for method, node in methods.items():
        ours = inspect.getattr_static(found, method)
        if inspect.isfunction(ours):
            inspect.signature(ours).bind_partial(found, **{argument.arg: None for argument in node.args.args[1:]})


def test_a_patched_write_writes_nothing(spark, path):
    spark.range(3).write.parquet(path)
    with mock.patch("pyspark.sql.DataFrameWriter.parquet") as parquet:
        spark.range(1).write.mode("overwrite").parquet(path)
    parquet.assert_called_once_with(path)
    assert spark.read.parquet(path).count() == 3


def test_patches_of_classes_and_instances_are_seen(spark):
    frame = "pyspark.sql.DataFrame" if IS_3 else "pyspark.sql.classic.dataframe.DataFrame"
    with (
        mock.patch.object(SparkSession, "sql", return_value=1),
        mock.patch.object(SparkSession, "added", 2, create=True),
        mock.patch(f"{frame}.count", return_value=3),
        mock.patch.object(spark.catalog, "tableExists", return_value=4),
        mock.patch.object(spark.conf, "get", return_value=5),
    ):
        seen = [spark.sql("?"), spark.added, spark.range(1).count(), spark.catalog.tableExists(""), spark.conf.get("")]
    assert seen == [1, 2, 3, 4, 5]


def test_subclasses_wrap_the_handles(spark):
    class Orders(type(spark.range(1))):
        def __new__(cls, frame):
            return object.__new__(cls)

        def __init__(self, frame):
            super().__init__(frame._jdf, frame.sql_ctx)

    frame = spark.range(3)
    assert Orders(frame).where(sql.Column(frame.id._jc) > 0).count() == 2
    assert sql.DataFrame(frame._jdf, spark).count() == 3


def test_subclasses_of_column_wrap_the_handle(spark):
    class Plain(sql.Column):
        pass

    class Own(type(spark.range(1).id)):
        def __new__(cls, column):
            return object.__new__(cls)

        def __init__(self, column):
            self._jc = column._jc

    frame = spark.range(3)
    assert frame.where(Plain(frame.id._jc) > 0).count() == 2
    assert frame.select(Own(frame.id + 1)).first()[0] == 1


def test_the_running_session_is_found(spark):
    assert SparkSession._instantiatedSession is spark
    assert SparkContext._active_spark_context is spark.sparkContext is spark.range(1)._sc
    assert SparkSession.builder.config(conf=SparkConf().set("spark.own", "1")).getOrCreate() is spark
    assert SparkSession(spark.sparkContext).conf.get("spark.own") == "1"

    spark.range(2).createOrReplaceTempView("seen")
    assert "seen" in sql.SQLContext.getOrCreate(spark.sparkContext).tableNames()
    other = spark.newSession()
    assert not other.catalog.tableExists("seen")
    assert other.conf.get("spark.sql.shuffle.partitions") == "2"


def test_errors_are_of_the_classic_classes(spark, path):
    with pytest.raises(captured.AnalysisException) as raised:
        spark.table("absent")
    assert not isinstance(raised.value, Py4JJavaError)
    assert raised.value.getErrorClass() == "TABLE_OR_VIEW_NOT_FOUND"
    assert str(raised.value).count("[TABLE_OR_VIEW_NOT_FOUND]") == 1

    with pytest.raises(Py4JJavaError) as raised:
        spark.read.format("absent").load(path)
    assert "absent" in raised.value.java_exception.getMessage()
    with pytest.raises(Py4JJavaError, match="ZeroDivisionError"):
        spark.sparkContext.range(1).map(lambda zero: 1 / zero).collect()
    with pytest.raises(captured.PythonException, match="ValueError.*end"):
        spark.range(1).select(F.udf(lambda _: float("long " * 500 + "end"))("id")).collect()
