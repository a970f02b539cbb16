"""`RDD`, with PySpark's methods. Each moves elements as PySpark's does, so partitions and their order are Spark's."""

from __future__ import annotations

import bisect
import copy
import functools
import heapq
import itertools
import math
import operator
import random
import sys
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import partial
from types import GenericAlias
from typing import TYPE_CHECKING, Any, NoReturn

from pyspark.errors import PySparkRuntimeError
from pyspark.join import (
    python_cogroup,
    python_full_outer_join,
    python_join,
    python_left_outer_join,
    python_right_outer_join,
)
from pyspark.rddsampler import RDDRangeSampler, RDDSampler, RDDStratifiedSampler
from pyspark.resultiterable import ResultIterable
from pyspark.statcounter import StatCounter
from pyspark.storagelevel import StorageLevel

from firesteel.rdd import dealing, jobs, lineage, missing, numbers, saving, shuffle, steps
from firesteel.rdd.shuffle import Binary, Partitioner, Unary, identity, portable_hash
from firesteel.rdd.task import Step

if TYPE_CHECKING:
    from firesteel.context import SparkContext

# So many keys for each partition say where the ranges of a sort begin.
SORT_SAMPLES = 20


class RDD:
    __class_getitem__ = classmethod(GenericAlias)  # type: ignore[var-annotated]

    def __init__(
        self, ctx: SparkContext, source: lineage.Node, partitioner: Partitioner | None = None, *pending: Step
    ) -> None:
        self.ctx = self.context = ctx
        self.partitioner = partitioner
        self.is_cached = self.is_checkpointed = self._is_locally_checkpointed = False
        self._source, self._pending = source, pending
        self._frozen = None if pending else source
        self._name: str | None = None
        self._level, self._profile = StorageLevel.NONE, None

    @property
    def _node(self) -> lineage.Node:
        """Pickles the functions. Scripts change variables in loops, so this is asked for exactly where PySpark pickles."""
        if self._frozen is None:
            self._frozen = lineage.Piped(self._source, self._pending)
        return self._frozen

    def __reduce__(self) -> NoReturn:
        raise PySparkRuntimeError(errorClass="RDD_TRANSFORM_ONLY_VALID_ON_DRIVER", messageParameters={})

    if not TYPE_CHECKING:

        def __getattr__(self, name: str) -> NoReturn:
            raise missing.attribute("RDD", name)

    # What it is

    def __repr__(self) -> str:
        return f"{self._name or ''} PythonRDD[{self.id()}]".lstrip()

    def id(self) -> int:
        return self._node.id

    def name(self) -> str | None:
        return self._name or None

    def setName(self, name: str) -> RDD:
        self._name = name
        return self

    def getNumPartitions(self) -> int:
        return self._source.count

    def toDebugString(self) -> bytes:
        return lineage.described(self._node).encode()

    def withResources(self, profile: Any) -> RDD:
        """All executors of an application are alike, so a profile changes nothing."""
        self._profile = profile
        return self

    def getResourceProfile(self) -> Any:
        return self._profile

    # Keeping it

    def cache(self) -> RDD:
        return self.persist()

    def persist(self, storageLevel: Any = StorageLevel.MEMORY_ONLY) -> RDD:
        if not isinstance(storageLevel, StorageLevel):
            raise TypeError("storageLevel must be of type pyspark.StorageLevel")
        self.is_cached, self._level = True, storageLevel
        self._node.is_cached = True
        return self

    def unpersist(self, blocking: bool = False) -> RDD:
        self.is_cached, self._level = False, StorageLevel.NONE
        if not self.is_checkpointed:
            self._node.is_cached = False
            if not isinstance(self._node, lineage.Stored):
                self._node.kept = None
        return self

    def getStorageLevel(self) -> Any:
        return self._level

    def checkpoint(self) -> None:
        self.is_checkpointed = self._node.is_cached = self._node.is_checkpointed = True

    def localCheckpoint(self) -> None:
        self._is_locally_checkpointed = True
        self.checkpoint()

    def isCheckpointed(self) -> bool:
        return self.is_checkpointed and self._node.kept is not None

    def isLocallyCheckpointed(self) -> bool:
        return self._is_locally_checkpointed

    def getCheckpointFile(self) -> None:
        """A checkpoint is on the workers' disks, under no name."""

    def cleanShuffleDependencies(self, blocking: bool = False) -> None:
        """A shuffle's rows go when no RDD needs them."""

    # Element by element. Under `map` and `filter` a function's StopIteration would end the partition without a word;
    # in a generator it is an error.

    def mapPartitionsWithIndex(self, f: Step, preservesPartitioning: bool = False) -> RDD:
        partitioner = self.partitioner if preservesPartitioning else None
        if self.is_cached or self.is_checkpointed:
            return PipelinedRDD(self.ctx, self._node, partitioner, f)
        return PipelinedRDD(self.ctx, self._source, partitioner, *self._pending, f)

    mapPartitionsWithSplit = mapPartitionsWithIndex

    def barrier(self) -> Any:
        from firesteel.rdd.barrier import RDDBarrier

        return RDDBarrier(self)

    def mapPartitions(self, f: Callable[[Iterator[Any]], Iterable[Any]], preservesPartitioning: bool = False) -> RDD:
        return self.mapPartitionsWithIndex(lambda _, elements: f(elements), preservesPartitioning)

    def map(self, f: Unary, preservesPartitioning: bool = False) -> RDD:
        return self.mapPartitionsWithIndex(lambda _, elements: (f(x) for x in elements), preservesPartitioning)

    def flatMap(self, f: Unary, preservesPartitioning: bool = False) -> RDD:
        return self.map(f, preservesPartitioning).mapPartitions(itertools.chain.from_iterable, True)

    def filter(self, f: Unary) -> RDD:
        return self.mapPartitionsWithIndex(lambda _, elements: (x for x in elements if f(x)), True)

    def glom(self) -> RDD:
        return self.mapPartitions(lambda elements: [list(elements)])

    def keys(self) -> RDD:
        return self.map(operator.itemgetter(0))

    def values(self) -> RDD:
        return self.map(operator.itemgetter(1))

    def keyBy(self, f: Unary) -> RDD:
        return self.mapPartitions(lambda elements: ((f(x), x) for x in elements))

    def mapValues(self, f: Unary) -> RDD:
        return self.mapPartitions(lambda pairs: ((pair[0], f(pair[1])) for pair in pairs), True)

    def flatMapValues(self, f: Unary) -> RDD:
        return self.mapPartitions(lambda pairs: ((pair[0], x) for pair in pairs for x in f(pair[1])), True)

    def pipe(self, command: str, env: dict[str, str] | None = None, checkCode: bool = False) -> RDD:
        return self.mapPartitions(partial(steps.through, command, env or {}, checkCode))

    def zipWithIndex(self) -> RDD:
        sizes = self.mapPartitions(steps.counted).collect() if self.getNumPartitions() > 1 else []
        starts = [0, *itertools.accumulate(sizes)]
        return self.mapPartitionsWithIndex(lambda p, elements: zip(elements, itertools.count(starts[p])))

    def zipWithUniqueId(self) -> RDD:
        count = self.getNumPartitions()
        return self.mapPartitionsWithIndex(lambda p, elements: zip(elements, itertools.count(p, count)))

    # Samples

    def sample(self, withReplacement: bool, fraction: float, seed: int | None = None) -> RDD:
        if not fraction >= 0:
            raise ValueError("Fraction must be nonnegative.")
        return self.mapPartitionsWithIndex(RDDSampler(withReplacement, fraction, seed).func, True)

    def sampleByKey(self, withReplacement: bool, fractions: dict[Any, float], seed: int | None = None) -> RDD:
        if not all(fraction >= 0 for fraction in fractions.values()):
            raise ValueError("Fractions must be nonnegative.")
        sampler = RDDStratifiedSampler(withReplacement, fractions, seed)
        return self.mapPartitionsWithIndex(sampler.func, True)

    def randomSplit(self, weights: Sequence[float], seed: int | None = None) -> list[RDD]:
        total = sum(weights)
        if not total > 0 or not all(weight >= 0 for weight in weights):
            raise ValueError("Weights must be nonnegative, and their sum must be positive")
        bounds = [0.0, *itertools.accumulate(weight / total for weight in weights)]
        seed = random.getrandbits(32) if seed is None else seed
        samplers = (RDDRangeSampler(bounds[at], bounds[at + 1], seed) for at in range(len(weights)))
        return [self.mapPartitionsWithIndex(sampler.func, True) for sampler in samplers]

    def takeSample(self, withReplacement: bool, num: int, seed: int | None = None) -> list[Any]:
        return numbers.take_sample(self, withReplacement, num, seed)

    # Partitions put together

    def union(self, other: RDD) -> RDD:
        return self.ctx.union([self, other])

    def __add__(self, other: RDD) -> RDD:
        return self.union(other) if isinstance(other, RDD) else NotImplemented

    def zip(self, other: RDD) -> RDD:
        if self.getNumPartitions() != other.getNumPartitions():
            raise ValueError("Can only zip with RDD which has the same number of partitions")
        return RDD(self.ctx, lineage.Zipped(self._node, other._node))

    def cartesian(self, other: RDD) -> RDD:
        return RDD(self.ctx, lineage.Crossed(self._node, other._node))

    def coalesce(self, numPartitions: int, shuffle: bool = False) -> RDD:
        if shuffle:
            return self.repartition(numPartitions)
        return RDD(self.ctx, lineage.Coalesced(self._node, _positive(numPartitions)))

    # Shuffles

    def _count_after_shuffle(self, numPartitions: int | None) -> int:
        if numPartitions is not None:
            return _positive(numPartitions)
        return self.ctx._parallelism_set() or max(self.getNumPartitions(), 1)

    def partitionBy(self, numPartitions: int | None, partitionFunc: Unary = portable_hash) -> RDD:
        partitioner = Partitioner(self._count_after_shuffle(numPartitions), partitionFunc)
        if partitioner == self.partitioner:
            return self
        blocks = self.mapPartitions(lambda pairs: shuffle.dealt(pairs, partitioner))
        return RDD(self.ctx, jobs.Shuffled(blocks._node, partitioner.numPartitions), partitioner)

    def repartition(self, numPartitions: int) -> RDD:
        hands = self.mapPartitionsWithIndex(partial(dealing.hands, _positive(numPartitions)))
        return hands.partitionBy(numPartitions, identity).flatMap(operator.itemgetter(1))

    def combineByKey(
        self,
        createCombiner: Unary,
        mergeValue: Binary,
        mergeCombiners: Binary,
        numPartitions: int | None = None,
        partitionFunc: Unary = portable_hash,
    ) -> RDD:
        budget = self.ctx._memory_budget()
        before = partial(shuffle.combined_in_part, create=createCombiner, add=mergeValue, budget=budget)
        moved = self.mapPartitions(before, True).partitionBy(numPartitions, partitionFunc)
        return moved.mapPartitions(partial(shuffle.merged, merge=mergeCombiners, budget=budget), True)

    def reduceByKey(self, func: Binary, numPartitions: int | None = None, partitionFunc: Unary = portable_hash) -> RDD:
        return self.combineByKey(identity, func, func, numPartitions, partitionFunc)

    def aggregateByKey(
        self,
        zeroValue: Any,
        seqFunc: Binary,
        combFunc: Binary,
        numPartitions: int | None = None,
        partitionFunc: Unary = portable_hash,
    ) -> RDD:
        def first(value: Any) -> Any:
            return seqFunc(copy.deepcopy(zeroValue), value)

        return self.combineByKey(first, seqFunc, combFunc, numPartitions, partitionFunc)

    def foldByKey(
        self, zeroValue: Any, func: Binary, numPartitions: int | None = None, partitionFunc: Unary = portable_hash
    ) -> RDD:
        return self.aggregateByKey(zeroValue, func, func, numPartitions, partitionFunc)

    def groupByKey(self, numPartitions: int | None = None, partitionFunc: Unary = portable_hash) -> RDD:
        groups = self.combineByKey(lambda value: [value], steps.appended, operator.iadd, numPartitions, partitionFunc)
        return groups.mapValues(ResultIterable)

    def groupBy(self, f: Unary, numPartitions: int | None = None, partitionFunc: Unary = portable_hash) -> RDD:
        return self.keyBy(f).groupByKey(numPartitions, partitionFunc)

    def _as_keys(self) -> RDD:
        return self.mapPartitions(lambda elements: zip(elements, itertools.repeat(None)))

    def distinct(self, numPartitions: int | None = None) -> RDD:
        return self._as_keys().reduceByKey(lambda first, _: first, numPartitions).keys()

    # Joins. PySpark's own module makes them of `union` and `groupByKey`.

    def join(self, other: RDD, numPartitions: int | None = None) -> Any:
        return python_join(self, other, numPartitions)

    def leftOuterJoin(self, other: RDD, numPartitions: int | None = None) -> Any:
        return python_left_outer_join(self, other, numPartitions)

    def rightOuterJoin(self, other: RDD, numPartitions: int | None = None) -> Any:
        return python_right_outer_join(self, other, numPartitions)

    def fullOuterJoin(self, other: RDD, numPartitions: int | None = None) -> Any:
        return python_full_outer_join(self, other, numPartitions)

    def cogroup(self, other: RDD, numPartitions: int | None = None) -> Any:
        return python_cogroup((self, other), numPartitions)

    def groupWith(self, other: RDD, *others: RDD) -> Any:
        return python_cogroup((self, other, *others), None)

    def subtractByKey(self, other: RDD, numPartitions: int | None = None) -> Any:
        return self.cogroup(other, numPartitions).flatMapValues(lambda sides: () if sides[1] else sides[0])

    def subtract(self, other: RDD, numPartitions: int | None = None) -> Any:
        return self._as_keys().subtractByKey(other._as_keys(), numPartitions).keys()

    def intersection(self, other: RDD) -> Any:
        return self._as_keys().cogroup(other._as_keys()).filter(lambda group: all(group[1])).keys()

    # Sorts

    def _sorted_within(self, keyfunc: Unary, ascending: bool) -> RDD:
        budget = self.ctx._memory_budget()
        return self.mapPartitions(partial(shuffle.ordered, keyfunc=keyfunc, ascending=ascending, budget=budget), True)

    def repartitionAndSortWithinPartitions(
        self,
        numPartitions: int | None = None,
        partitionFunc: Unary = portable_hash,
        ascending: bool = True,
        keyfunc: Unary = identity,
    ) -> RDD:
        return self.partitionBy(numPartitions, partitionFunc)._sorted_within(keyfunc, ascending)

    def sortByKey(self, ascending: bool = True, numPartitions: int | None = None, keyfunc: Unary = identity) -> RDD:
        count = self._count_after_shuffle(numPartitions)
        if count == 1:
            return (self.coalesce(1) if self.getNumPartitions() > 1 else self)._sorted_within(keyfunc, ascending)
        size = self.count()
        if size == 0:
            return self
        keys = sorted(map(keyfunc, self.sample(False, min(count * SORT_SAMPLES / size, 1.0), 1).keys().collect()))
        bounds = [keys[len(keys) * place // count] for place in range(1, count)] if keys else []

        def range_of(key: Any) -> int:
            place = bisect.bisect_left(bounds, keyfunc(key))
            return place if ascending else count - 1 - place

        return self.repartitionAndSortWithinPartitions(count, range_of, ascending, keyfunc)

    def sortBy(self, keyfunc: Unary, ascending: bool = True, numPartitions: int | None = None) -> RDD:
        return self.keyBy(keyfunc).sortByKey(ascending, numPartitions).values()

    # Elements for the script

    def collect(self) -> list[Any]:
        return jobs.collect(self.ctx._session, self._node)

    def collectWithJobGroup(self, groupId: str, description: str, interruptOnCancel: bool = False) -> list[Any]:
        self.ctx.setJobGroup(groupId, description, interruptOnCancel)
        return self.collect()

    def collectAsMap(self) -> dict[Any, Any]:
        return dict(self.collect())

    def toLocalIterator(self, prefetchPartitions: bool = False) -> Iterator[Any]:
        return jobs.stream(self.ctx._session, self._node)

    def take(self, num: int) -> list[Any]:
        """Looks at the first partition, then at four times as many as it has seen, until it has enough."""
        taken: list[Any] = []
        partitions, seen = range(self.getNumPartitions()), 0
        while len(taken) < num and seen < len(partitions):
            more = int(1.5 * num * seen / len(taken)) - seen if taken else seen * 4
            more = max(min(more, seen * 4), 1)
            taken += self.ctx.runJob(self, partial(steps.first, num - len(taken)), partitions[seen : seen + more])
            seen += more
        return taken[:num]

    def first(self) -> Any:
        for element in self.take(1):
            return element
        raise ValueError("RDD is empty")

    def isEmpty(self) -> bool:
        return not self.take(1)

    def top(self, num: int, key: Unary | None = None) -> list[Any]:
        return heapq.nlargest(num, self.mapPartitions(partial(heapq.nlargest, num, key=key)).collect(), key)

    def takeOrdered(self, num: int, key: Unary | None = None) -> list[Any]:
        if num < 0:
            raise ValueError("top N cannot be negative.")
        return heapq.nsmallest(num, self.mapPartitions(partial(heapq.nsmallest, num, key=key)).collect(), key)

    def lookup(self, key: Any) -> list[Any]:
        values = self.filter(lambda pair: pair[0] == key).values()
        # A notebook's Python hashes text otherwise than the executors' does.
        if self.partitioner is None or sys.flags.hash_randomization:
            return values.collect()
        return self.ctx.runJob(values, identity, [self.partitioner(key)])

    def foreach(self, f: Unary) -> None:
        self.foreachPartition(partial(steps.each, f))

    def foreachPartition(self, f: Callable[[Iterator[Any]], Any]) -> None:
        self.mapPartitions(partial(steps.exhausted, f)).collect()

    # One value of all elements

    def reduce(self, f: Binary) -> Any:
        results = self.mapPartitions(partial(steps.reduced, f)).collect()
        if not results:
            raise ValueError("Can not reduce() empty RDD")
        return functools.reduce(f, results)

    def _folded(self, zeroValue: Any, op: Binary) -> RDD:
        return self.mapPartitions(lambda elements: [functools.reduce(op, elements, zeroValue)])

    def aggregate(self, zeroValue: Any, seqOp: Binary, combOp: Binary) -> Any:
        return functools.reduce(combOp, self._folded(zeroValue, seqOp).collect(), zeroValue)

    def fold(self, zeroValue: Any, op: Binary) -> Any:
        return self.aggregate(zeroValue, op, op)

    def _tree(self, f: Binary, depth: int) -> list[Any]:
        """Merges the values of many partitions in executors, so that few reach the script."""
        if depth < 1:
            raise ValueError(f"Depth cannot be smaller than 1 but got {depth}.")
        rdd, width = self, float(self.getNumPartitions())
        fan_in = max(math.ceil(width ** (1 / depth)), 2)
        while width > fan_in + width / fan_in:
            width /= fan_in
            rdd = rdd.mapPartitionsWithIndex(partial(steps.gathered, int(width))).reduceByKey(f, int(width)).values()
        return rdd.mapPartitions(partial(steps.reduced, f)).collect()

    def treeAggregate(self, zeroValue: Any, seqOp: Binary, combOp: Binary, depth: int = 2) -> Any:
        results = self._folded(zeroValue, seqOp)._tree(combOp, depth)
        return functools.reduce(combOp, results) if results else zeroValue

    def treeReduce(self, f: Binary, depth: int = 2) -> Any:
        results = self.mapPartitions(partial(steps.reduced, f))._tree(f, depth)
        if not results:
            raise ValueError("Cannot reduce empty RDD.")
        return functools.reduce(f, results)

    def reduceByKeyLocally(self, func: Binary) -> dict[Any, Any]:
        pairs = self.mapPartitions(lambda pairs: shuffle.combine(pairs, identity, func).items()).collect()
        return shuffle.combine(pairs, identity, func)

    def countByValue(self) -> dict[Any, int]:
        return defaultdict(int, self.map(lambda x: (x, 1)).reduceByKeyLocally(operator.add))

    def countByKey(self) -> dict[Any, int]:
        return self.keys().countByValue()

    def count(self) -> int:
        return sum(self.mapPartitions(steps.counted).collect())

    def sum(self) -> Any:
        return sum(self.mapPartitions(lambda elements: [sum(elements)]).collect())

    def max(self, key: Unary | None = None) -> Any:
        return self.reduce(max if key is None else partial(max, key=key))

    def min(self, key: Unary | None = None) -> Any:
        return self.reduce(min if key is None else partial(min, key=key))

    def stats(self) -> Any:
        return self.mapPartitions(lambda elements: [StatCounter(elements)]).reduce(StatCounter.mergeStats)

    def mean(self) -> Any:
        return self.stats().mean()

    def variance(self) -> Any:
        return self.stats().variance()

    def stdev(self) -> Any:
        return self.stats().stdev()

    def sampleVariance(self) -> Any:
        return self.stats().sampleVariance()

    def sampleStdev(self) -> Any:
        return self.stats().sampleStdev()

    def histogram(self, buckets: Any) -> tuple[Sequence[Any], list[int]]:
        return numbers.histogram(self, buckets)

    # Estimates, which are exact and take their time

    def countApprox(self, timeout: int, confidence: float = 0.95) -> int:
        return self.count()

    def sumApprox(self, timeout: int, confidence: float = 0.95) -> float:
        return numbers.exactly(self.sum())

    def meanApprox(self, timeout: int, confidence: float = 0.95) -> float:
        return numbers.exactly(self.mean())

    def countApproxDistinct(self, relativeSD: float = 0.05) -> int:
        if relativeSD < 0.000017:
            raise ValueError("relativeSD should be greater than 0.000017")
        return self.distinct().count()

    # DataFrames and files

    def toDF(self, schema: Any = None, sampleRatio: float | None = None) -> Any:
        return self.ctx._session.createDataFrame(self, schema, sampleRatio)

    def saveAsTextFile(self, path: str, compressionCodecClass: str | None = None) -> None:
        saving.save_text(self, path, compressionCodecClass)

    def saveAsPickleFile(self, path: str, batchSize: int = 10) -> None:
        saving.save_pickles(self, path, batchSize)

    def saveAsSequenceFile(self, path: str, compressionCodecClass: str | None = None) -> None:
        saving.save_sequences(self, path, compressionCodecClass)


class PipelinedRDD(RDD):
    """PySpark's name for an RDD that a function makes of another."""


def _positive(count: int) -> int:
    if operator.index(count) < 1:
        raise ValueError("Number of partitions must be positive.")
    return operator.index(count)
