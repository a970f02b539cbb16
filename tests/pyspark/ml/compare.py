"""Compares the operators in cases.py with Spark's recorded answers, and exchanges saved models with Spark.

usage: compare.py DIRECTORY (--record | --load) [--only PATTERN]

--record  on Spark: writes answers.json and models.tar.xz
--load    on Spark: loads the models that test_compare.py has saved on Firesteel, with --basetemp=DIRECTORY
"""

import argparse
import json
import math
import re
import sys
import tarfile
from pathlib import Path
from typing import Any, Literal

import numpy
from cases import CASES, DATA, NAMES, Case
from pyspark.ml import Estimator
from pyspark.ml.linalg import DenseVector, Matrix, SparseVector
from pyspark.sql import DataFrame, SparkSession

HERE = Path(__file__).parent
FAILS = "fails"
# Spark lists the encodings in the order of a hash table.
OWN_ORDER = {"target", "continuous target"}
# Over Spark Connect the client writes these, as PySpark does with stages of its own.
SAVED_BY_THE_CLIENT = {"one vs rest", "cross validation"}
# The first two run on Firesteel. `spread` reads the data from several files, with a task for each.
Mode = Literal["small", "spread", "record", "load"]


def plain(value):
    if isinstance(value, DataFrame):
        return {"columns": plain(value.dtypes), "rows": plain(value.collect())}
    if isinstance(value, SparseVector):
        return {"size": value.size, "indices": plain(value.indices), "values": plain(value.values)}
    if isinstance(value, (DenseVector, Matrix)):
        return plain(value.toArray())
    if isinstance(value, (numpy.ndarray, numpy.generic)):
        return value.tolist()
    if isinstance(value, dict):
        return {str(key): plain(item) for key, item in value.items()}
    if isinstance(value, (list, tuple)):
        return [plain(item) for item in value]
    return value


def attempt(work):
    try:
        return plain(work())
    except Exception as error:  # noqa: BLE001
        return f"{FAILS}: {(str(error).strip() or repr(error)).splitlines()[0][:200]}"


def differences(ours, sparks, tolerance, path=""):
    if isinstance(sparks, str) and isinstance(ours, str):
        if sparks.startswith(FAILS) and ours.startswith(FAILS) and "INTERNAL_ERROR" not in ours:
            return
        numbers = r"(-?\d+\.\d+(?:E-?\d+)?)"
        parts = [re.split(numbers, re.sub(r"_[0-9a-f]{12}", "", text)) for text in (ours, sparks)]
        if parts[0][::2] == parts[1][::2]:
            yield from differences(*([float(part) for part in text[1::2]] for text in parts), tolerance, path)
            return
    if isinstance(sparks, dict) and isinstance(ours, dict) and ours.keys() == sparks.keys():
        for key in sparks:
            yield from differences(ours[key], sparks[key], tolerance, f"{path}/{key}")
    elif isinstance(sparks, list) and isinstance(ours, list) and len(ours) == len(sparks):
        for at, pair in enumerate(zip(ours, sparks)):
            yield from differences(*pair, tolerance, f"{path}/{at}")
    elif isinstance(sparks, float) and isinstance(ours, float):
        if not (math.isclose(ours, sparks, rel_tol=tolerance, abs_tol=tolerance) or str(ours) == str(sparks)):
            yield f"{path}: {ours}, Spark {sparks}"
    elif ours != sparks or type(ours) is not type(sparks):
        yield f"{path}: {str(ours)[:600]}, Spark {str(sparks)[:600]}"


def added(df, out):
    return [field for field in out.schema if field not in df.schema.fields]


def first_rows(df, out):
    names = [field.name for field in added(df, out)]
    rows = sorted(out.select("id", *names).collect(), key=lambda row: row.id)
    return [len(rows), *rows[:5]]


def layout(directory):
    """What a saved model has, but for its values."""
    import pyarrow.parquet

    found = {}
    for path in sorted(directory.rglob("part-*")):
        name = re.sub(r"_\w+_[0-9a-f]{12}", "", str(path.parent.relative_to(directory)))
        if path.suffix == ".parquet":
            schema = json.loads(
                pyarrow.parquet.read_schema(path).metadata[b"org.apache.spark.sql.parquet.row.metadata"]
            )
            found[name] = re.sub(
                r'"(nullable|containsNull|valueContainsNull)": \w+', "", json.dumps(schema, sort_keys=True)
            )
        elif path.stat().st_size:
            metadata = json.loads(path.read_text())
            found[name] = [metadata["class"], sorted(metadata), sorted(metadata.get("defaultParamMap", []))]
    return found


def fitted(case, df):
    operator = case.make() if case.make else None
    return operator.fit(df) if isinstance(operator, Estimator) else operator


def answers_of(case, df, saved):
    """The answers, and the class of the model."""
    model = out = None
    answers = {}

    def run():
        nonlocal model, out
        model = fitted(case, df)
        if model is not None:
            out = model.transform(df)
            answers["columns"] = [[own.name, own.dataType.simpleString(), own.metadata] for own in added(df, out)]
            return first_rows(df, out)

    answers["rows"] = attempt(run)
    if isinstance(answers["rows"], str):
        return {"rows": answers["rows"]}, None
    summary = model.summary if getattr(model, "hasSummary", False) else None
    # LinearSVCModel has a method where others have a property.
    names = {**NAMES, "m": model, "df": df, "out": out, "s": summary() if callable(summary) else summary}
    answers.update({question: attempt(lambda question=question: eval(question, names)) for question in case.questions})
    if model is not None:
        answers["layout"] = attempt(lambda: model.write().overwrite().save(str(saved)) or layout(saved))
    return answers, model and type(model)


def prepare(directory: Path, mode: Mode) -> dict[str, DataFrame]:
    """Unpacks Spark's models, and returns the tables."""
    spark = SparkSession.builder.config("spark.sql.shuffle.partitions", 2).getOrCreate()
    tables = {name: spark.createDataFrame(list(rows())).coalesce(1) for name, rows in DATA.items()}
    if mode in ("record", "load"):
        spark.sparkContext.setCheckpointDir(str(directory / "checkpoints"))
        # Spark would run Python for each query.
        tables = {name: table.localCheckpoint() for name, table in tables.items()}
    if mode == "spread":
        for name, table in tables.items():
            table.repartition(3).write.mode("overwrite").parquet(str(directory / name))
        spark.conf.set("spark.sql.files.openCostInBytes", 0)
        tables = {name: spark.read.parquet(str(directory / name)) for name in tables}
    if not (directory / "spark").exists():
        with tarfile.open(HERE / "models.tar.xz") as archive:
            archive.extractall(directory / "spark", filter="data")
    return tables


def run_case(
    case: Case, tables: dict[str, DataFrame], recorded: dict[str, Any], directory: Path, mode: Mode
) -> list[str]:
    """Returns the differences from Spark."""
    df = eval(case.prepare, {**NAMES, "df": tables[case.data]})
    ours, sparks = (directory / owner / case.name.replace(" ", "-") for owner in ("firesteel", "spark"))
    answers, kind = answers_of(case, df, sparks if mode in ("record", "load") else ours)
    if mode == "record":
        recorded[case.name] = answers
        write_answers(recorded)
        return []
    expected = dict(recorded[case.name])

    def rows_of(path):
        return attempt(lambda: first_rows(df, kind.load(str(path)).transform(df)))

    if kind is not None and mode == "load":
        expected["saved"], answers["saved"] = json.loads(ours.with_suffix(".json").read_text()), rows_of(ours)
    elif kind is not None and mode == "small":
        ours.with_suffix(".json").write_text(json.dumps(answers["rows"]))
        expected["saved"], answers["saved"] = answers["rows"], rows_of(ours)
        expected["saved by Spark"], answers["saved by Spark"] = expected["rows"], rows_of(sparks)
    if case.name in OWN_ORDER:
        for column in (*expected["columns"], *answers["columns"]):
            column[2]["ml_attr"]["vals"].sort(key=float)
    if case.name in SAVED_BY_THE_CLIENT:
        del expected["layout"]
    if case.by_chance and not isinstance(answers["rows"], str):
        expected["rows"] = answers["rows"]
    return [
        line
        for key in expected
        for line in differences(
            answers.get(key), expected[key], min(case.tolerance, 1e-4) if "saved" in key else case.tolerance, key
        )
        if key == "rows" or key in answers
    ]


def main() -> int:
    parser = argparse.ArgumentParser()
    parser.add_argument("directory", type=Path)
    modes = parser.add_mutually_exclusive_group(required=True)
    for mode in ("record", "load"):
        modes.add_argument(f"--{mode}", dest="mode", action="store_const", const=mode)
    parser.add_argument("--only", default="")
    given = parser.parse_args()

    tables = prepare(given.directory, given.mode)
    recorded = read_answers()
    wrong = 0
    for case in [case for case in CASES if re.search(given.only, case.name)]:
        found = run_case(case, tables, recorded, given.directory, given.mode)
        wrong += bool(found)
        for line in found[:8]:
            print(f"{case.name}: {line}", flush=True)
    if given.mode == "record":
        write_models(given.directory / "spark")
    print("all alike" if not wrong else f"{wrong} cases differ")
    return int(wrong > 0)


def read_answers() -> dict[str, Any]:
    path = HERE / "answers.json"
    return json.loads(path.read_text()) if path.exists() else {}


def write_answers(recorded):
    lines = [f"{json.dumps(case.name)}: {json.dumps(recorded[case.name])}" for case in CASES if case.name in recorded]
    (HERE / "answers.json").write_text("{\n" + ",\n".join(lines) + "\n}\n")


def write_models(models):
    with tarfile.open(HERE / "models.tar.xz", "w:xz") as archive:
        for path in sorted(models.rglob("part-*")):
            archive.add(path, path.relative_to(models))


if __name__ == "__main__":
    sys.exit(main())
