"""What `pyspark.ml` lacks in every release without a JVM: `model._java_obj`, and pipelines that Scala can load."""

from __future__ import annotations

import functools
import json
from typing import Any

from pyspark.ml import Pipeline, PipelineModel, util
from pyspark.ml.feature import HashingTF
from pyspark.ml.pipeline import PipelineModelReader, PipelineReader, PipelineSharedReadWrite
from pyspark.ml.wrapper import JavaEstimator, JavaModel, JavaParams, JavaWrapper
from pyspark.sql import SparkSession

from firesteel.jvm.objects import JavaObject, getters, no_jvm
from firesteel.patching import wrap
from firesteel.release import IS_SPARK_3


class ParamValues(JavaObject):
    """`getRegParam()` and its like. It holds no model, which has to be freed when the script drops it."""

    def __init__(self, stage: Any) -> None:
        self._java_class = type(stage).__name__
        self._uid = stage.uid
        self._maps = (stage._defaultParamMap, stage._paramMap)

    def extractParamMap(self) -> dict[str, Any]:
        return {param.name: value for values in self._maps for param, value in values.items()}

    def uid(self) -> str:
        return str(self._uid)

    def getParam(self, name: str) -> JavaObject:
        return getters("org.apache.spark.ml.param.Param", name=name)

    def getOrDefault(self, param: Any) -> Any:
        return self.extractParamMap()[param.name()]

    def __getattr__(self, name: str) -> Any:
        if name.startswith("get") and (key := name[3:4].lower() + name[4:]) in self.extractParamMap():
            return lambda: self.extractParamMap()[key]
        return super().__getattr__(name)


def _read_model(reference: Any, name: str) -> Any:
    """The `__getattr__` of a model's `_java_obj`."""
    known = vars(reference)
    if name.startswith(("_", "set")) or "_params" not in known:
        raise no_jvm(f"_java_obj.{name}")
    if name == "parent":
        return lambda: known.get("_parent")
    if hasattr(known["_params"], name) or not hasattr(known["_python_class"], name):
        return getattr(known["_params"], name)
    return functools.partial(JavaWrapper(str(reference))._call_java, name)


class ModelId(str):
    __getattr__ = _read_model


def install() -> None:
    if hasattr(util, "RemoteModelRef"):
        util.RemoteModelRef.__getattr__ = _read_model
    JavaModel._java_obj = property(_get_java_obj, _set_java_obj)
    wrap(JavaEstimator, "_fit", _fit)
    HashingTF.indexOf = _index_of
    PipelineReader.load = PipelineModelReader.load = _load_pipeline

    metadata = util.DefaultParamsWriter._get_metadata_to_save
    util.DefaultParamsWriter._get_metadata_to_save = staticmethod(functools.partial(_metadata, metadata))


def _get_java_obj(model: Any) -> Any:
    reference = vars(model).get("_java_obj")
    if reference is not None and "_paramMap" in vars(model):
        vars(reference).update(_params=ParamValues(model), _python_class=type(model))
    return reference


def _set_java_obj(model: Any, reference: Any) -> None:
    vars(model)["_java_obj"] = ModelId(reference) if type(reference) is str else reference


def _fit(plain: Any, self: Any, dataset: Any) -> Any:
    model = plain(self, dataset)
    if isinstance(model, JavaModel):
        model._java_obj._parent = ParamValues(self)
    return model


def _index_of(self: Any, term: Any) -> int:
    terms = SparkSession.active().createDataFrame([([term],)], ["terms"])
    hashed = self.transform(terms, {self.inputCol: "terms", self.outputCol: "counts"})
    return int(hashed.first().counts.indices[0])


def _load_pipeline(reader: Any, path: str) -> Any:
    """Early releases leave a pipeline of Scala's to the JVM."""
    source = reader.sc if IS_SPARK_3 else reader.sparkSession
    uid, stages = PipelineSharedReadWrite.load(util.DefaultParamsReader.loadMetadata(path, source), source, path)
    kind = Pipeline if isinstance(reader, PipelineReader) else PipelineModel
    return kind(stages=stages)._resetUid(uid)


def _is_built_in(stage: Any) -> bool:
    if type(stage) in (Pipeline, PipelineModel):
        return all(map(_is_built_in, stage.getStages() if type(stage) is Pipeline else stage.stages))
    return isinstance(stage, JavaParams) and isinstance(stage, util.JavaMLWritable)


def _metadata(plain: Any, instance: Any, *args: Any, **kwargs: Any) -> str:
    text: str = plain(instance, *args, **kwargs)
    if type(instance) not in (Pipeline, PipelineModel) or not _is_built_in(instance):
        return text

    metadata = json.loads(text)
    metadata["class"] = f"org.apache.spark.ml.{type(instance).__name__}"
    metadata["paramMap"].pop("language", None)
    return json.dumps(metadata, separators=(",", ":"))
