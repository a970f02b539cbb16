"""The examples in the client's own documentation of pyspark.ml, with a case for each item."""

import doctest
import importlib
import re

import numpy
import pytest
from pyspark.sql import Row, SparkSession

MODULES = [
    "classification",
    "clustering",
    "evaluation",
    "feature",
    "fpm",
    "functions",
    "recommendation",
    "regression",
    "stat",
    "tuning",
]
LABELS = list(enumerate("abcaac"))
# Spark's sample_fpgrowth.txt, as the example shows it.
BASKETS = "r z h k p\nz y x w v u t s\ns x o n r\nx z y m t s q e\nz\nx z y r q t p\n"

NO_DATA = "the client does not have Spark's sample_multiclass_classification_data.txt"
RANDOM = "a seed gives other random numbers than on Spark"
ROUNDING = "the last digits differ"

# For each item that cannot pass: the reason, and how each failing example begins. Its other examples have to pass.
KNOWN = {
    "classification.FMClassifier": [ROUNDING, "model.transform(test0).select", "model.intercept", "model2.intercept"],
    "classification.LogisticRegression": [NO_DATA, "mdf =", "mlorModel =", "mlorModel.coef", "mlorModel.intercept"],
    "classification.OneVsRest": [NO_DATA, "df =", *["model"] * 4, "[x.intercept", *["model"] * 8],
    "classification.RandomForestClassifier": [RANDOM, "model.predictRaw", "model.predictProbability"],
    "clustering.BisectingKMeans": [ROUNDING, "summary.trainingCost"],
    "clustering.GaussianMixture": [
        "the clusters have another order, and their singular covariances give other probabilities",
        "model.predict(",
        "model.predictProbability",
        *["gaussians["] * 6,
        *["model.gaussiansDF"] * 2,
        *["model2.gaussiansDF"] * 2,
    ],
    "clustering.LDA": [
        "the optimizer em is variational here, and its topicsMatrix includes the prior",
        "model.describeTopics",
        "model.topicsMatrix",
    ],
    "clustering.PowerIterationClustering": [RANDOM, "assignments.sort"],
    "evaluation.MulticlassClassificationEvaluator": [
        "logLoss refuses probabilities in an array, which Spark takes",
        "evaluator.evaluate(dataset)",
    ],
    "feature.Word2Vec": [
        RANDOM,
        "model.getVectors",
        "model.findSynonymsArray",
        "model.findSynonyms(",
        "model.transform",
    ],
    "fpm.PrefixSpan": ["equally frequent items have another order in an itemset", "prefixSpan.findFrequent"],
    "recommendation.ALS": [
        RANDOM,
        *["predictions["] * 3,
        "user_recs.",
        "item_recs.",
        "user_subset_recs.",
        "item_subset_recs.",
    ],
    "regression.FMRegressor": [ROUNDING, "model.transform(test0).show", "model.intercept", "model2.intercept"],
    "regression.LinearRegression": ["the writer of a Connect client has no format()", 'model.write().format("pmml")'],
    "regression.RandomForestRegressor": [RANDOM, "model.predict(", "result.prediction", "model.transform(test1)"],
    "stat.Summarizer": [
        "the column is named named_struct(…) instead of aggregate_metrics(…)",
        *["df.select(summarizer.summary"] * 2,
    ],
}

spark = SparkSession.builder.getOrCreate()


class KnownFailure(Exception):
    pass


class Checker(doctest.OutputChecker):
    def check_output(self, want, got, optionflags):
        # A matrix from the JVM has 1 for isTransposed, and one from Spark Connect has True.
        want = re.sub(r"^(DenseMatrix\(.*), 1\)$", r"\1, True)", want)
        return super().check_output(want, got, optionflags)


class Runner(doctest.DocTestRunner):
    def __init__(self, flags):
        super().__init__(Checker(), verbose=False, optionflags=doctest.ELLIPSIS | flags)
        self.failed_sources = []

    def report_failure(self, out, test, example, got):
        self.failed_sources.append(example.source)
        super().report_failure(out, test, example, got)

    def report_unexpected_exception(self, out, test, example, exc_info):
        self.failed_sources.append(example.source)
        super().report_unexpected_exception(out, test, example, exc_info)


def cases():
    found = {}
    for module in MODULES:
        for item in doctest.DocTestFinder().find(importlib.import_module(f"pyspark.ml.{module}")):
            if any(not example.options.get(doctest.SKIP) for example in item.examples):
                found[item.name.removeprefix("pyspark.ml.")] = item
    assert KNOWN.keys() <= found.keys()

    for name, item in found.items():
        reason, *failing = KNOWN.get(name, [""])
        mark = pytest.mark.xfail(name in KNOWN, reason=reason, raises=KnownFailure, strict=True)
        yield pytest.param(item, failing, id=name, marks=mark)


@pytest.mark.parametrize(("item", "failing"), list(cases()))
def test_examples(item, failing, tmp_path):
    item.globs.update(Row=Row, spark=spark, sc=spark.sparkContext, temp_path=str(tmp_path))
    item.globs["stringIndDf"] = spark.createDataFrame([Row(id=number, label=label) for number, label in LABELS])

    baskets = tmp_path / "baskets.txt"
    baskets.write_text(BASKETS)
    for example in item.examples:
        example.source = example.source.replace("data/mllib/sample_fpgrowth.txt", str(baskets))

    # These modules run their own examples with the same options.
    module = item.name.split(".")[2]
    runner = Runner(doctest.NORMALIZE_WHITESPACE if module in ("functions", "stat") else 0)
    with numpy.printoptions(legacy="1.13" if module in ("clustering", "stat") else False):
        runner.run(item)

    assert len(runner.failed_sources) == len(failing), runner.failed_sources
    assert all(map(str.startswith, runner.failed_sources, failing)), runner.failed_sources
    if failing:
        raise KnownFailure
