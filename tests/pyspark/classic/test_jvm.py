"""The idioms by which scripts reach into the JVM."""

import pytest
from py4j.java_gateway import is_instance_of, java_import
from py4j.protocol import Py4JJavaError
from pyspark.errors import IllegalArgumentException
from pyspark.sql import DataFrame


def test_a_frame_gives_its_texts(spark):
    frame = spark.createDataFrame([(1, None)], "`a b` int not null, s struct<x:array<long>>")
    assert frame.drop("s")._jdf.showString(1, 20, False) == "+---+\n|a b|\n+---+\n|  1|\n+---+\n"
    assert frame._jdf.schema().treeString().startswith("root\n |-- a b: integer (nullable = false)\n")
    assert frame._jdf.schema().toDDL() == "`a b` INT NOT NULL,s STRUCT<x: ARRAY<BIGINT>>"
    assert "== Physical Plan ==" in spark._jvm.PythonSQLUtils.explainString(frame._jdf.queryExecution(), "simple")


def test_objects_know_their_classes(spark):
    gateway, fs = spark.sparkContext._gateway, spark._jvm.org.apache.hadoop.fs
    path = fs.Path("file:/tmp")
    local = path.getFileSystem(spark._jsc.hadoopConfiguration())
    assert is_instance_of(gateway, path, fs.Path)
    assert is_instance_of(gateway, local, fs.FileSystem)
    assert is_instance_of(gateway, local, fs.LocalFileSystem)
    assert is_instance_of(gateway, local.getConf(), "org.apache.hadoop.conf.Configuration")
    assert not is_instance_of(gateway, path, fs.FileSystem)


def test_a_session_and_its_context_answer(spark):
    spark.range(2).write.saveAsTable("asked")
    assert spark._jsparkSession.catalog().tableExists("default", "asked")
    assert spark.catalog._jcatalog.tableExists("asked")
    assert DataFrame(spark._jsparkSession.table("asked"), spark).count() == 2
    assert spark._jsc.sc().applicationId() == spark.sparkContext.applicationId
    assert not spark._jsc.sc().isStopped()

    spark._jsc.hadoopConfiguration().setInt("own.number", 3)
    assert spark._jsparkSession.sessionState().newHadoopConf().getInt("own.number", 0) == 3
    with pytest.raises(TypeError):
        spark._jvm.com.example.Absent()


@pytest.fixture
def hadoop(spark, tmp_path, request):
    """The file system of a new directory, and a function that makes paths in that."""
    java_import(spark._jvm, "org.apache.hadoop.fs.Path")
    root = spark._jvm.Path(request.config.getoption("store_url") + str(tmp_path))
    return root.getFileSystem(spark._jsc.hadoopConfiguration()), lambda name: spark._jvm.Path(root, name)


def write(files, path, text):
    stream = files.create(path, True)
    stream.write(bytearray(text.encode()))
    stream.close()


def names(statuses):
    return sorted(status.getPath().getName() for status in statuses)


def test_file_system_gives_a_part_its_final_name(spark, hadoop):
    files, at = hadoop
    spark.range(2).coalesce(1).write.csv(at("out").toString())
    (part,) = files.globStatus(at("o?t/part-*.{csv,txt}"))
    assert (part.getLen(), part.isFile()) == (4, True)

    assert files.rename(part.getPath(), at("final ü.csv"))
    with pytest.raises(Py4JJavaError, match="not empty"):
        files.delete(at("out"), False)
    assert [files.delete(at("out"), True), files.delete(at("out"), True)] == [True, False]
    assert names(files.listStatus(at("."))) == ["final ü.csv"]

    reader = spark._jvm.java.io.BufferedReader(spark._jvm.java.io.InputStreamReader(files.open(at("final ü.csv"))))
    assert [reader.readLine() for _ in range(3)] == ["0", "1", None]


def test_file_system_moves_and_copies_directories(spark, hadoop):
    files, at = hadoop
    for name in ("a/x", "a/deep/y", "ab"):
        write(files, at(name), name)
    assert not files.rename(at("ab"), at("a/x"))
    assert files.rename(at("a"), at("b"))
    assert files.mkdirs(at("new"))
    assert files.rename(at("ab"), at("new"))
    spark._jvm.org.apache.hadoop.fs.FileUtil.copy(files, at("b"), files, at("new"), False, files.getConf())

    assert names(files.listStatus(at("new"))) == ["ab", "b"]
    assert files.open(at("new/b/deep/y")).readAllBytes() == b"a/deep/y"
    assert files.getContentSummary(at("new")).getLength() == 13
    listed = files.listFiles(at("b"), True)
    assert (names([listed.next(), listed.next()]), listed.hasNext()) == (["x", "y"], False)


def test_file_system_reports_what_is_not_there(spark, hadoop):
    files, at = hadoop
    assert (files.exists(at("x")), files.globStatus(at("x")), len(files.globStatus(at("x*")))) == (False, None, 0)
    with pytest.raises(Py4JJavaError, match="FileNotFoundException"):
        files.listStatus(at("x"))
    with pytest.raises(IllegalArgumentException, match="Wrong FS"):
        files.exists(spark._jvm.Path("other://bucket/x"))
    with pytest.raises(IllegalArgumentException):
        at("")


def test_a_literal_quotes_a_string(spark):
    text = "it's a \\"
    expressions = type(spark.sparkContext)._jvm.org.apache.spark.sql.catalyst.expressions
    literal = getattr(getattr(expressions, "Literal$"), "MODULE$").apply(text)
    assert spark.sql(f"SELECT {literal.sql()}").first()[0] == text


@pytest.mark.parametrize("codec", [None, "org.apache.hadoop.io.compress.DefaultCodec"])
def test_sequence_files_keep_their_pairs(spark, path, codec):
    pairs = [(number, "é" * number) for number in range(600)]
    spark.sparkContext.parallelize(pairs, 2).saveAsSequenceFile(path, codec)
    assert sorted(spark.sparkContext.sequenceFile(path).collect()) == pairs


def test_missing_files_of_an_rdd_are_an_error_of_java(spark, path):
    with pytest.raises(Py4JJavaError, match="Input path does not exist"):
        spark.sparkContext.textFile(path).take(1)


def test_a_rename_into_a_local_directory_replaces_its_file(spark, tmp_path):
    (tmp_path / "to").mkdir()
    (tmp_path / "to/file").write_text("old")
    (tmp_path / "file").write_text("new")

    source, target = (spark._jvm.org.apache.hadoop.fs.Path(str(tmp_path / name)) for name in ("file", "to"))
    assert source.getFileSystem(spark._jsc.hadoopConfiguration()).rename(source, target)
    assert (tmp_path / "to/file").read_text() == "new"
    assert not (tmp_path / "file").exists()


def test_text_files_follow_the_record_delimiter(spark, tmp_path):
    (tmp_path / "file").write_text("a|b\nc")
    conf = spark._jsc.hadoopConfiguration()

    conf.set("textinputformat.record.delimiter", "|")
    records = spark.sparkContext.textFile(str(tmp_path / "file")).collect()
    conf.unset("textinputformat.record.delimiter")
    assert records == ["a", "b\nc"]


def test_texts_and_equality_are_those_of_the_jvm(spark, tmp_path):
    hadoop_path = spark._jvm.org.apache.hadoop.fs.Path
    assert hadoop_path("s3a://bucket").toString() == "s3a://bucket"

    schema = spark.sql("SELECT array(1.5) AS a")._jdf.schema()
    assert schema.toString() == "StructType(StructField(a,ArrayType(DecimalType(2,1),false),false))"

    spark.conf.set("job.root", "/data")
    conf = spark._jsparkSession.sessionState().newHadoopConf()
    conf.set("job.input", "${job.root}/${job.unknown}")
    assert conf.get("job.input") == "/data/${job.unknown}"

    directory = hadoop_path(str(tmp_path))
    files = directory.getFileSystem(conf)
    assert files.getFileStatus(directory) == files.getFileStatus(directory)
