"""`pyspark.mllib` calls `PythonMLLibAPI` in the JVM. Its statistics are here, and its algorithms are refused by name."""

from __future__ import annotations

import math
import sys
from collections.abc import Callable
from typing import Any

import numpy as np
from pyspark.sql import SparkSession, functions

from firesteel.jvm.objects import JavaObject, Members, getters, no_jvm

PACKAGE = "org.apache.spark.mllib.stat"
INDEPENDENCE = "the outcomes are independent of each other"
# The names of `MultivariateStatisticalSummary`, and those of `Summarizer`.
COLUMN_STATISTICS = {name: name for name in ("mean", "variance", "count", "max", "min", "normL1", "normL2")}
COLUMN_STATISTICS["numNonzeros"] = "numNonZeros"


def install() -> None:
    common: Any = sys.modules["pyspark.mllib.common"]
    common._py2java = common._java2py = lambda sc, value, *_: value
    common.callMLlibFunc = _call
    common.JavaModelWrapper.__del__ = lambda self: None
    SparkSession._inferSchema = lambda self, rdd, samplingRatio=None, names=None: rdd.toDF(names, samplingRatio).schema


def _call(name: str, *args: Any) -> Any:
    if name not in FUNCTIONS:
        raise no_jvm(f"PythonMLLibAPI.{name}")
    return FUNCTIONS[name](*args)


def _vectors(rdd: Any) -> Any:
    return rdd.map(lambda vector: (vector.asML(),)).toDF(["features"])


def _column_statistics(rdd: Any) -> JavaObject:
    from pyspark.ml.stat import Summarizer

    summary = Summarizer.metrics(*COLUMN_STATISTICS.values()).summary(functions.col("features"))
    values = _vectors(rdd).select(summary).first()[0]
    return getters(f"{PACKAGE}.MultivariateStatisticalSummary", **dict(zip(COLUMN_STATISTICS, values)))


def _correlation(x: Any, *rest: Any) -> Any:
    from pyspark.ml.stat import Correlation
    from pyspark.mllib.linalg import DenseVector

    *y, method = rest
    rows = x.zip(y[0]).map(DenseVector) if y else x
    matrix = Correlation.corr(_vectors(rows), "features", method or "pearson").first()[0]
    return float(matrix[0, 1]) if y else matrix


def _test_result(hypothesis: str, freedom: int, statistic: float, p_value: float, **more: Any) -> Members:
    text = f"degrees of freedom = {freedom}\nstatistic = {statistic}\npValue = {p_value}\nnull hypothesis: {hypothesis}"
    values = {"degreesOfFreedom": freedom, "statistic": float(statistic), "pValue": float(p_value)}
    return getters(f"{PACKAGE}.test.TestResult", nullHypothesis=hypothesis, toString=text, **values, **more)


def _chi_squared_tail(statistic: float, freedom: int) -> float:
    """The regularized upper gamma function, which is a finite sum for whole and half orders."""
    if statistic == 0 or freedom == 0 or math.isinf(statistic):
        return float(not math.isinf(statistic))

    half = statistic / 2
    orders = (freedom / 2 - step for step in range(1, freedom // 2 + 1))
    terms = sum(math.exp(order * math.log(half) - half - math.lgamma(order + 1)) for order in orders)
    return terms + (math.erfc(math.sqrt(half)) if freedom % 2 else 0)


def _chi_squared(observed: Any, expected: Any = None) -> Any:
    from pyspark.ml.stat import ChiSquareTest

    from firesteel.classic.errors import java_error

    if not hasattr(observed, "toArray"):
        points = observed.map(lambda point: (point.label, point.features.asML())).toDF(["label", "features"])
        row = ChiSquareTest.test(points, "features", "label").first()
        tests = zip(row.degreesOfFreedom, row.statistics, row.pValues)
        return [_test_result(INDEPENDENCE, *test, method="pearson") for test in tests]

    counts = observed.toArray()
    if counts.ndim == 2:
        hypothesis = INDEPENDENCE
        shares = np.outer(counts.sum(axis=1), counts.sum(axis=0))
    else:
        hypothesis = "the observed counts follow the expected distribution"
        shares = np.ones(len(counts)) if expected is None else np.array(list(expected), dtype=float)
    if (counts < 0).any() or (shares < 0).any() or (counts + shares == 0).any():
        raise java_error("java.lang.IllegalArgumentException", "counts cannot be negative, or 0 where 0 is expected")

    wanted = shares * counts.sum() / shares.sum()
    statistic = float(((counts - wanted) ** 2 / wanted).sum()) if wanted.all() else math.inf
    freedom = math.prod(size - 1 for size in counts.shape)
    return _test_result(hypothesis, freedom, statistic, _chi_squared_tail(statistic, freedom), method="pearson")


def _kolmogorov_smirnov(rdd: Any, distribution: str, params: list[float]) -> JavaObject:
    from pyspark.ml.stat import KolmogorovSmirnovTest

    row = KolmogorovSmirnovTest.test(rdd.map(float).toDF("double"), "value", distribution, *params).first()
    return _test_result("the sample follows the distribution", 0, row.statistic, row.pValue)


def _ranking_metrics(dataset: Any) -> JavaObject:
    from firesteel.jvm.metrics import RankingMetrics

    return RankingMetrics(dataset)


def _convert_vectors(to_ml: bool) -> Callable[..., Any]:
    def convert(frame: Any, names: list[str]) -> Any:
        from pyspark.ml import linalg as new
        from pyspark.mllib import linalg as old

        source, target = (old, new) if to_ml else (new, old)
        convert_one: Any = (lambda vector: vector.asML()) if to_ml else old.Vectors.fromML
        converter = functions.udf(
            lambda one: None if one is None else convert_one(one), target.VectorUDT(), useArrow=False
        )
        fields = [field for field in frame.schema if isinstance(field.dataType, source.VectorUDT)]
        chosen = [field for field in fields if not names or field.name in names]
        return frame.withColumns(
            {one.name: converter(one.name).alias(one.name, metadata=one.metadata) for one in chosen}
        )

    return convert


FUNCTIONS: dict[str, Callable[..., Any]] = {
    "colStats": _column_statistics,
    "corr": _correlation,
    "chiSqTest": _chi_squared,
    "kolmogorovSmirnovTest": _kolmogorov_smirnov,
    "newRankingMetrics": _ranking_metrics,
    "convertVectorColumnsToML": _convert_vectors(to_ml=True),
    "convertVectorColumnsFromML": _convert_vectors(to_ml=False),
}
