"""`pyspark.ml` of 3.5, which knows only the JVM, over the ML commands of Spark Connect 4.

As there, an operator's `_java_obj` is the name of its class, and that of a model or summary is its id on the driver.
Parameters stay in Python, and go along with each command.
"""

from __future__ import annotations

import collections
import contextlib
import functools
import weakref
from typing import Any

from pyspark.errors import PySparkException
from pyspark.ml import classification, clustering, evaluation, feature, fpm, pipeline, stat, tuning, util
from pyspark.ml.param import Params
from pyspark.ml.wrapper import JavaEstimator, JavaModel, JavaParams, JavaTransformer, JavaWrapper
from pyspark.sql import DataFrame, SparkSession, functions
from pyspark.sql.connect.functions import _invoke_function

from firesteel import protocol
from firesteel.jvm.objects import no_jvm
from firesteel.ml.classic import ModelId
from firesteel.ml.defaults import sent_params, transferred_params
from firesteel.patching import wrap
from firesteel.spark3.ml_values import from_literal, to_literal

HELPER = JavaWrapper("______ML_CONNECT_HELPER______")
Message = dict[str, Any]
# Stages that hold others. PySpark has writers and readers in Python for them, named after them.
COMPOSITES = {
    getattr(module, name + suffix): module
    for module, name in [
        (pipeline, "Pipeline"),
        (tuning, "CrossValidator"),
        (tuning, "TrainValidationSplit"),
        (classification, "OneVsRest"),
    ]
    for suffix in ("", "Model")
}
SMALLER_IS_BETTER = {"rmse", "mse", "mae", "weightedFalsePositiveRate", "falsePositiveRateByLabel"}
SMALLER_IS_BETTER |= {"logLoss", "hammingLoss"}

_dropped: collections.deque[str] = collections.deque()


class OperatorName(str):
    def getLocale(self) -> Any:
        return HELPER._call_java("stopWordsRemoverGetDefaultOrUS")

    def __getattr__(self, name: str) -> Any:
        raise no_jvm(f"{self}.{name}")


def install() -> None:
    JavaWrapper.__del__ = lambda self: None
    JavaWrapper._new_java_obj = staticmethod(lambda java_class, *args: OperatorName(java_class))
    JavaWrapper._new_java_array = staticmethod(lambda values, java_class: list(values))
    JavaWrapper._create_from_java_class = classmethod(_model_of_words)
    JavaWrapper._call_java = _call
    JavaParams._transfer_params_to_java = lambda self: None
    JavaParams._to_java = lambda self: self._java_obj
    JavaParams.copy = Params.copy
    JavaParams.clear = Params.clear
    JavaModel.__init__ = lambda self, java_model=None: super(JavaModel, self).__init__(java_model)
    JavaEstimator._fit = _fit
    JavaTransformer._transform = _transform
    evaluation.JavaEvaluator._evaluate = _evaluate
    evaluation.JavaEvaluator.isLargerBetter = lambda self: self.getMetricName() not in SMALLER_IS_BETTER

    _install_persistence()
    _install_special_cases()


def _execute(session: Any, **command: Any) -> Any:
    encoded = protocol.encode(session.client, "MlCommand", **command)
    return protocol.execute(session.client, "ml_command_result", ml_command=encoded)


def _frame(session: Any, source: Any, **relation: Any) -> Any:
    frame = protocol.frame(session, ml_relation=protocol.encode(session.client, "MlRelation", **relation))
    # The plan may be sent again, and then names the model.
    frame._plan.ml_source = source
    return frame


def _reference(session: Any, object_id: str) -> ModelId:
    """A finalizer may run inside another call, so it makes none: dropped models go when the next one comes."""
    dropped = []
    with contextlib.suppress(IndexError):
        while True:
            dropped.append({"id": _dropped.popleft()})
    if dropped:
        _execute(session, delete={"obj_refs": dropped})

    reference = ModelId(object_id)
    weakref.finalize(reference, _dropped.append, object_id)
    return reference


def _params(stage: Any) -> Message:
    """The default seed is Python's own."""
    values = {param: value for param, value in stage._defaultParamMap.items() if param.name == "seed"}
    return {"params": {param.name: to_literal(value) for param, value in (values | sent_params(stage)).items()}}


def _subject(stage: Any, operator_field: str) -> Message:
    if isinstance(stage._java_obj, ModelId):
        return {"obj_ref": {"id": str(stage._java_obj)}, "params": _params(stage)}
    return {operator_field: {"name": str(stage._java_obj), "uid": stage.uid}, "params": _params(stage)}


def _on_dataset(stage: Any, dataset: Any) -> Message:
    return _subject(stage, "operator") | {"dataset": protocol.encode_frame(dataset, dataset.sparkSession.client)}


def _fit(self: Any, dataset: Any) -> Any:
    session = dataset.sparkSession
    fitted = _execute(session, fit=_on_dataset(self, dataset)).operator_info
    model = self._create_model(_reference(session, fitted.obj_ref.id))
    return self._copyValues(model._resetUid(self.uid) if isinstance(model, JavaModel) else model)


def _transform(self: Any, dataset: Any) -> Any:
    rows = protocol.encode_frame(dataset, dataset.sparkSession.client)
    return _frame(dataset.sparkSession, (self, dataset), transform=_subject(self, "transformer") | {"input": rows})


def _evaluate(self: Any, dataset: Any) -> Any:
    return from_literal(_execute(dataset.sparkSession, evaluate=_on_dataset(self, dataset)).param)


def _fetch(session: Any, target: Any, name: str, args: tuple[Any, ...]) -> Message:
    def argument(value: Any) -> Message:
        is_frame = isinstance(value, DataFrame)
        return {"input": protocol.encode_frame(value, session.client)} if is_frame else {"param": to_literal(value)}

    methods = [{"method": name, "args": list(map(argument, args))}]
    if isinstance(target, JavaModel):
        methods.insert(0, {"method": "withParams", "args": list(map(argument, transferred_params(target)))})
    return {"obj_ref": {"id": str(target._java_obj)}, "methods": methods}


def _call_for_frame(target: Any, name: str, *args: Any) -> Any:
    session = SparkSession.active()
    return _frame(session, (target, args), fetch=_fetch(session, target, name, args))


def _call(self: Any, name: str, *args: Any) -> Any:
    session = SparkSession.active()
    try:
        result = _execute(session, fetch=_fetch(session, self, name, args))
    except PySparkException as error:
        if error.getErrorClass() != "ML_ATTRIBUTE_IS_DATAFRAME":
            raise
        return _call_for_frame(self, name, *args)

    if not result.HasField("operator_info"):
        return from_literal(result.param)
    objects = [_reference(session, object_id) for object_id in result.operator_info.obj_ref.id.split(",")]
    return objects if name == "trees" else objects[0]


def _model_of_words(cls: Any, java_class: str, words: list[Any]) -> Any:
    model = cls()
    if issubclass(cls, feature.CountVectorizerModel):
        method = "countVectorizerModelFromVocabulary"
    elif issubclass(cls, feature.StringIndexerModel):
        method = "stringIndexerModelFromLabels" + ("Array" if words and isinstance(words[0], list) else "")
    else:
        raise no_jvm(java_class)
    model._java_obj = HELPER._call_java(method, model.uid, words)
    return model


def _install_persistence() -> None:
    def init_writer(self: Any, instance: Any) -> None:
        util.MLWriter.__init__(self)
        self._instance = instance

    def init_reader(self: Any, clazz: Any) -> None:
        util.MLReader.__init__(self)
        self._clazz = clazz

    writer, reader = util.JavaMLWriter, util.JavaMLReader
    # Their parents keep these in Python.
    del writer.overwrite, writer.option, writer.session, reader.session
    writer.__init__ = init_writer
    writer.save = _save
    reader.__init__ = init_reader
    reader.load = _load
    util.GeneralJavaMLWriter.format = _format
    util.MLWriter._handleOverwrite = lambda self, path: HELPER._call_java("handleOverwrite", path, True)

    load_metadata = util.DefaultParamsReader.loadMetadata
    util.DefaultParamsReader.loadMetadata = staticmethod(functools.partial(_metadata_for_python, load_metadata))


def _format(self: Any, source: str) -> Any:
    if source != "internal":
        raise no_jvm(f"writer of {source}")
    return self


def _metadata_for_python(plain: Any, *args: Any, **kwargs: Any) -> Any:
    """The readers of composites would hand one that Scala has written to the JVM. The layout is the same."""
    metadata = plain(*args, **kwargs)
    for composite in COMPOSITES:
        if metadata["class"] == util.JavaMLReader._java_loader_class(composite):
            metadata["class"] = f"{composite.__module__}.{composite.__name__}"
            metadata["paramMap"].update({"language": "Python"} if "stageUids" in metadata["paramMap"] else {})
    return metadata


def _save(self: Any, path: str) -> None:
    if not isinstance(path, str):
        raise TypeError(f"path should be a string, not {type(path).__name__}")

    for composite, module in COMPOSITES.items():
        if isinstance(self._instance, composite):
            writer = getattr(module, f"{composite.__name__}Writer")(self._instance)
            writer.optionMap = self.optionMap
            HELPER._call_java("handleOverwrite", path, self.shouldOverwrite)
            writer.save(path)
            return

    how = {"path": path, "should_overwrite": self.shouldOverwrite, "options": self.optionMap}
    _execute(self.sparkSession, write=_subject(self._instance, "operator") | how)


def _load(self: Any, path: str) -> Any:
    read = {"operator": {"name": self._java_loader_class(self._clazz)}, "path": path}
    loaded = _execute(self.sparkSession, read=read).operator_info
    reference = _reference(self.sparkSession, loaded.obj_ref.id)

    stage = self._clazz(reference) if issubclass(self._clazz, JavaModel) else self._clazz()
    values = {name: from_literal(value) for name, value in loaded.params.params.items() if stage.hasParam(name)}
    return stage._resetUid(loaded.uid)._set(**values)


def _install_special_cases() -> None:
    """These go to the JVM by other ways than `_call_java`."""
    of_helper = functools.partial(_call_for_frame, HELPER)

    def with_params(method: str, names: str) -> Any:
        def call(plain: Any, self: Any, dataset: Any) -> Any:
            values = (self.getOrDefault(name) if self.isDefined(name) else "" for name in names.split())
            return of_helper(method, dataset, *values)

        return call

    pic = with_params("powerIterationClusteringAssignClusters", "k maxIter initMode srcCol dstCol weightCol")
    wrap(clustering.PowerIterationClustering, "assignClusters", pic)
    names = "minSupport maxPatternLength maxLocalProjDBSize sequenceCol"
    wrap(
        fpm.PrefixSpan, "findFrequentSequentialPatterns", with_params("prefixSpanFindFrequentSequentialPatterns", names)
    )

    stat.ChiSquareTest.test = staticmethod(
        lambda dataset, featuresCol, labelCol, flatten=False: of_helper(
            "chiSquareTest", dataset, featuresCol, labelCol, flatten
        )
    )
    stat.Correlation.corr = staticmethod(
        lambda dataset, column, method="pearson": of_helper("correlation", dataset, column, method)
    )
    stat.KolmogorovSmirnovTest.test = staticmethod(
        lambda dataset, sampleCol, distName, *params: of_helper(
            "kolmogorovSmirnovTest", dataset, sampleCol, distName, list(map(float, params))
        )
    )
    stat.Summarizer.metrics = staticmethod(lambda *metrics: stat.SummaryBuilder(metrics))
    stat.Summarizer._get_single_metric = staticmethod(_single_metric)
    stat.SummaryBuilder.summary = _summary

    feature.StopWordsRemover.loadDefaultStopWords = staticmethod(
        lambda language: HELPER._call_java("stopWordsRemoverLoadDefaultStopWords", language)
    )
    feature.Word2VecModel.findSynonymsArray = lambda self, word, num: [
        tuple(row) for row in self.findSynonyms(word, num).collect()
    ]
    feature.QuantileDiscretizer._create_model = _bucketizer
    clustering.GaussianMixtureModel.gaussians = property(
        lambda self: [stat.MultivariateGaussian(*row) for row in self.gaussiansDF.collect()]
    )


def _summary(self: Any, featuresCol: Any, weightCol: Any = None) -> Any:
    columns = stat.Summarizer._check_param(featuresCol, weightCol)
    return _invoke_function("aggregate_metrics", functions.lit(list(self._java_obj)), *columns)


def _single_metric(col: Any, weightCol: Any, metric: str) -> Any:
    return stat.Summarizer.metrics(metric).summary(col, weightCol)[metric].alias(f"{metric}({col._jc})")


def _bucketizer(self: Any, reference: ModelId) -> Any:
    """`_fit` copies the columns' names."""
    fitted = JavaWrapper(reference)
    if self.isSet(self.inputCol):
        return feature.Bucketizer(splits=fitted._call_java("getSplits"), outputCol=self.getOutputCol())
    return feature.Bucketizer(splitsArray=fitted._call_java("getSplitsArray"))
