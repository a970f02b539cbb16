"""`org.apache.spark.mllib.evaluation`, by the evaluators of `pyspark.ml`, which compute the same."""

from __future__ import annotations

import functools
import math
from typing import Any

from pyspark.sql import functions as F

from firesteel.jvm.objects import JavaObject


class Metrics(JavaObject):
    _evaluator = ""
    _columns: tuple[str, ...] = ("prediction", "label", "weight", "probability")

    def __init__(self, dataset: Any) -> None:
        frame = dataset._python
        # Each metric is a query, and the rows come from Python.
        self._rows = frame.toDF(*self._columns[: len(frame.columns)]).localCheckpoint(eager=False)

    def _evaluate(self, name: str, **params: Any) -> float:
        from pyspark.ml import evaluation

        if "weight" in self._rows.columns:
            params["weightCol"] = "weight"
        return float(getattr(evaluation, self._evaluator)(metricName=name, **params).evaluate(self._rows))

    def _of_label(self, name: str, label: float | None = None, **params: Any) -> float:
        if label is None:
            return self._evaluate(name, **params)
        return self._evaluate(f"{name}ByLabel", metricLabel=label, **params)

    def unpersist(self) -> None:
        """The rows go with this object."""


def _metric(name: str, **params: Any) -> Any:
    return functools.partialmethod(Metrics._evaluate, name, **params)


def _metric_of_label(name: str) -> Any:
    return functools.partialmethod(Metrics._of_label, name)


class BinaryClassificationMetrics(Metrics):
    _evaluator = "BinaryClassificationEvaluator"
    _columns = ("rawPrediction", "label", "weight")
    areaUnderROC = _metric("areaUnderROC")
    areaUnderPR = _metric("areaUnderPR")


class RegressionMetrics(Metrics):
    _evaluator = "RegressionEvaluator"
    explainedVariance = _metric("var")
    meanAbsoluteError = _metric("mae")
    meanSquaredError = _metric("mse")
    rootMeanSquaredError = _metric("rmse")
    r2 = _metric("r2")


class MulticlassMetrics(Metrics):
    _evaluator = "MulticlassClassificationEvaluator"
    accuracy = _metric("accuracy")
    hammingLoss = _metric("hammingLoss")
    weightedTruePositiveRate = _metric("weightedTruePositiveRate")
    weightedFalsePositiveRate = _metric("weightedFalsePositiveRate")
    weightedPrecision = _metric("weightedPrecision")
    weightedRecall = _metric("weightedRecall")
    truePositiveRate = _metric_of_label("truePositiveRate")
    falsePositiveRate = _metric_of_label("falsePositiveRate")
    precision = _metric_of_label("precision")
    recall = _metric_of_label("recall")

    def __init__(self, dataset: Any) -> None:
        from pyspark.ml.functions import array_to_vector

        super().__init__(dataset)
        if "probability" in self._rows.columns:
            self._rows = self._rows.withColumn("probability", array_to_vector(F.col("probability")))

    def fMeasure(self, label: float, beta: float = 1.0) -> float:
        return self._of_label("fMeasure", label, beta=beta)

    def weightedFMeasure(self, beta: float = 1.0) -> float:
        return self._evaluate("weightedFMeasure", beta=beta)

    def logLoss(self, eps: float) -> float:
        return self._evaluate("logLoss", eps=eps)

    def labels(self) -> list[float]:
        return sorted(row.label for row in self._rows.select("label").distinct().collect())

    def confusionMatrix(self) -> Any:
        """A row for each label, and a column for each of the same as a prediction."""
        from pyspark.mllib.linalg import DenseMatrix

        total = F.sum("weight") if "weight" in self._rows.columns else F.count("*")
        cells = {(row[0], row[1]): row[2] for row in self._rows.groupBy("label", "prediction").agg(total).collect()}
        labels = sorted({label for label, _ in cells})
        values = [cells.get((label, prediction), 0) for prediction in labels for label in labels]
        return DenseMatrix(len(labels), len(labels), values)


class MultilabelMetrics(Metrics):
    _evaluator = "MultilabelClassificationEvaluator"
    accuracy = _metric("accuracy")
    subsetAccuracy = _metric("subsetAccuracy")
    hammingLoss = _metric("hammingLoss")
    microPrecision = _metric("microPrecision")
    microRecall = _metric("microRecall")
    microF1Measure = _metric("microF1Measure")
    precision = _metric_of_label("precision")
    recall = _metric_of_label("recall")
    f1Measure = _metric_of_label("f1Measure")


class RankingMetrics(Metrics):
    """In Python, because the evaluator takes only doubles as items, and no relevances."""

    _columns = ("prediction", "label", "relevance")

    def _mean(self, of_query: Any, k: int) -> float:
        """`of_query` gets the ranks of the hits among the first `k`, from 1 on; the number of labels; and the row."""
        if k <= 0:
            raise ValueError("the position k of a ranking has to be positive")

        def value(row: Any) -> Any:
            labels = set(row.label)
            ranks = [rank for rank, item in enumerate(row.prediction[:k], 1) if item in labels]
            return of_query(ranks, len(labels), row) if labels else 0.0

        return float(self._rows.rdd.map(value).mean())

    def precisionAt(self, k: int) -> float:
        return self._mean(lambda ranks, labels, row: len(ranks) / k, k)

    def recallAt(self, k: int) -> float:
        return self._mean(lambda ranks, labels, row: len(ranks) / labels, k)

    def meanAveragePrecisionAt(self, k: int = 1 << 31) -> float:
        return self._mean(
            lambda ranks, labels, row: sum(n / rank for n, rank in enumerate(ranks, 1)) / min(labels, k), k
        )

    meanAveragePrecision = meanAveragePrecisionAt

    def ndcgAt(self, k: int) -> float:
        def ndcg(ranks: list[int], labels: int, row: Any) -> float:
            relevances = row.asDict().get("relevance") or [1.0] * len(row.label)
            gains = {item: 2**relevance - 1 for item, relevance in zip(row.label, relevances)}
            found = sum(gains.get(row.prediction[rank - 1], 0) / math.log(rank + 1) for rank in ranks)
            ideal = sum(gain / math.log(rank + 1) for rank, gain in enumerate(list(gains.values())[:k], 1))
            return float(found / ideal) if ideal else 0.0

        return self._mean(ndcg, k)


CLASSES = {f"org.apache.spark.mllib.evaluation.{kind.__name__}": kind for kind in Metrics.__subclasses__()}
