"""Records a format's answers in FORMAT.txt. This needs a JDK and the Python of a full PySpark."""

import argparse
import os
import shlex
import subprocess
import tempfile
from pathlib import Path

import pyspark
from cases import FORMATS, cases_of
from programs import Program
from pyspark.sql import SparkSession
from runner import answers_file, read_answers, run_case, start_session

# These only save time.
SMALL = {
    "spark.ui.enabled": "false",
    "spark.ui.showConsoleProgress": "false",
    "spark.driver.extraJavaOptions": "-XX:TieredStopAtLevel=1 -XX:ReservedCodeCacheSize=256m -XX:+UseSerialGC",
    "spark.sql.shuffle.partitions": "1",
    "spark.sql.sources.parallelPartitionDiscovery.parallelism": "1",
    "spark.sql.codegen.wholeStage": "false",
    "spark.sql.codegen.factoryMode": "NO_CODEGEN",
    "spark.databricks.delta.snapshotPartitions": "1",
}
DELTA_EXTENSION = "io.delta.sql.DeltaSparkSessionExtension"
DELTA_CATALOG = {"spark.sql.catalog.spark_catalog": "org.apache.spark.sql.delta.catalog.DeltaCatalog"}


def connector_settings(format_name: str) -> dict[str, str]:
    if format_name == "delta":
        return {"spark.sql.extensions": DELTA_EXTENSION, **DELTA_CATALOG}
    if format_name == "iceberg":
        extension = "org.apache.iceberg.spark.extensions.IcebergSparkSessionExtensions"
        return {
            # One case merges from a Delta table.
            "spark.sql.extensions": f"{DELTA_EXTENSION},{extension}",
            **DELTA_CATALOG,
            # Paths go through this catalog, which would else be Hive's. Spark creates a path below the catalog's
            # warehouse, but reads it where it is named: only the root directory makes the two agree.
            "spark.sql.catalog.default_iceberg": "org.apache.iceberg.spark.SparkCatalog",
            "spark.sql.catalog.default_iceberg.type": "hadoop",
            "spark.sql.catalog.default_iceberg.warehouse": "/.",
            "spark.sql.catalog.default_iceberg.cache-enabled": "false",
        }
    if format_name == "paimon":
        return {"spark.sql.extensions": "org.apache.paimon.spark.extensions.PaimonSparkSessionExtensions"}
    return {}


def compile_dialect(root: Path) -> Path:
    """Returns a directory for the class path, from which Spark loads the dialect as a service."""
    classes = root / "classes"
    services = classes / "META-INF/services"
    services.mkdir(parents=True)
    (services / "org.apache.spark.sql.jdbc.JdbcDialect").write_text("SqliteDialect\n")

    jars = Path(pyspark.__file__).parent / "jars/*"
    source = Path(__file__).with_name("SqliteDialect.java")
    subprocess.run(["javac", "-proc:none", "-cp", jars, "-d", classes, source], check=True)
    return classes


def start_spark(format_name: str, jars: list[Path], root: Path) -> SparkSession:
    class_path = [str(jar.resolve()) for jar in jars]
    if format_name == "jdbc":
        class_path.append(str(compile_dialect(root)))

    arguments = ["--master", "local[1]"]
    if class_path:
        arguments += ["--driver-class-path", os.pathsep.join(class_path)]
    for key, value in (SMALL | connector_settings(format_name)).items():
        arguments += ["--conf", f"{key}={value}"]
    os.environ["PYSPARK_SUBMIT_ARGS"] = shlex.join([*arguments, "pyspark-shell"])
    return start_session(root)


def record_programs(format_name: str, jars: list[Path], seeds: list[int], root: Path) -> None:
    spark = start_spark(format_name, jars, root)
    with answers_file(f"programs.{format_name}").open("w", buffering=1) as file:
        print(f"# Spark {spark.version}", *(jar.stem for jar in jars), file=file)
        for seed in seeds:
            for number, (_, answer) in enumerate(Program(spark, root, format_name, seed).run()):
                print(f"{seed}.{number} {answer}", file=file)
    spark.stop()


def record(format_name: str, jars: list[Path], only: list[str] | None, root: Path) -> None:
    spark = start_spark(format_name, jars, root)
    answers = read_answers(format_name) if only else {}
    lines = [" ".join([f"# Spark {spark.version}", *(jar.stem for jar in jars)])]
    for case in cases_of(format_name):
        if not only or case.name in only or case.name not in answers:
            print(case.name, flush=True)
            answers[case.name] = run_case(spark, root, format_name, case)
        lines.append(f"{case.name:35} {answers[case.name]}")

    answers_file(format_name).write_text("\n".join(lines) + "\n")
    spark.stop()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("format", choices=[*FORMATS, "postgresql"])
    parser.add_argument("jars", nargs="*", type=Path, metavar="JAR")
    parser.add_argument("--only", nargs="+", metavar="CASE", help="keep the recorded answers of the other cases")
    parser.add_argument("--seeds", nargs="+", type=int, help="record these write programs in programs.FORMAT.txt")
    arguments = parser.parse_args()

    with tempfile.TemporaryDirectory() as root:
        if arguments.seeds:
            record_programs(arguments.format, arguments.jars, arguments.seeds, Path(root))
        else:
            record(arguments.format, arguments.jars, arguments.only, Path(root))


if __name__ == "__main__":
    main()
