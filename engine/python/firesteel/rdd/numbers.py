"""Histograms and samples of a given size. Bounds and fractions are computed as PySpark does, for the same answers."""

from __future__ import annotations

import bisect
import math
import random
import sys
from collections.abc import Iterator, Sequence
from functools import partial
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from firesteel.rdd.api import RDD


class BoundedFloat(float):
    """The answer of `sumApprox` and `meanApprox`, which is exact here."""

    def __new__(cls, mean: float, confidence: float, low: float, high: float) -> BoundedFloat:  # noqa: PYI034
        number = super().__new__(cls, mean)
        vars(number).update(confidence=confidence, low=low, high=high)
        return number


def exactly(value: float) -> BoundedFloat:
    return BoundedFloat(value, 1.0, value, value)


def _is_comparable(value: Any) -> bool:
    return value is not None and not (isinstance(value, float) and math.isnan(value))


def histogram(rdd: RDD, buckets: Any) -> tuple[Sequence[Any], list[int]]:
    values = rdd.filter(_is_comparable)
    if isinstance(buckets, int):
        if buckets < 1:
            raise ValueError("number of buckets must be >= 1")
        low, high = values.map(lambda x: (x, x)).reduce(lambda a, b: (min(a[0], b[0]), max(a[1], b[1])))
        if low == high or buckets == 1:
            return [low, high], [values.count()]
        width = _width(low, high, buckets)
        bounds = [low + place * width for place in range(buckets)] + [high]
    else:
        bounds, width = buckets, _common_width(buckets)
    counts = values.mapPartitions(partial(_counted, bounds, width)).collect()
    return bounds, [sum(own[place] for own in counts) for place in range(len(bounds) - 1)]


def _width(low: Any, high: Any, count: int) -> Any:
    try:
        width = (high - low) / count
    except TypeError:
        raise TypeError("Can not generate buckets with non-number in RDD") from None
    if math.isinf(width):
        raise ValueError("Can not generate buckets with infinite value")
    return int(width) if int(width) * count == high - low else width


def _common_width(bounds: Any) -> Any:
    """None where the buckets differ in width, or have none."""
    if not isinstance(bounds, (list, tuple)):
        raise TypeError("buckets should be a list or tuple or number(int or long)")
    if len(bounds) < 2:
        raise ValueError("buckets should have more than one value")
    if not all(map(_is_comparable, bounds)):
        raise ValueError("can not have None or NaN in buckets")
    buckets = [(bounds[at], bounds[at + 1]) for at in range(len(bounds) - 1)]
    if not all(low < high for low, high in buckets):
        raise ValueError("buckets should be sorted, and not contain duplicated values")
    try:
        widths = [high - low for low, high in buckets]
        return (bounds[-1] - bounds[0]) / len(widths) if max(widths) - min(widths) < 1e-10 else None
    except TypeError:
        return None


def _counted(bounds: Sequence[Any], width: Any, values: Iterator[Any]) -> list[list[int]]:
    counts = [0] * (len(bounds) - 1)
    for value in values:
        if bounds[0] <= value <= bounds[-1]:
            place = bisect.bisect_right(bounds, value) - 1 if width is None else int((value - bounds[0]) / width)
            counts[min(place, len(counts) - 1)] += 1
    return [counts]


def take_sample(rdd: RDD, with_replacement: bool, wanted: int, seed: int | None) -> list[Any]:
    most = sys.maxsize - int(10 * math.sqrt(sys.maxsize))
    if not 0 <= wanted <= most:
        raise ValueError(f"Sample size cannot be {'negative' if wanted < 0 else f'greater than {most}'}.")
    total = rdd.count() if wanted else 0
    if total == 0:
        return []
    chance = random.Random(seed)
    if wanted >= total and not with_replacement:
        sample = rdd.collect()
    else:
        fraction = _generous_fraction(wanted, total, with_replacement)
        while len(sample := rdd.sample(with_replacement, fraction, seed).collect()) < wanted:
            seed = chance.randint(0, sys.maxsize)
    chance.shuffle(sample)
    return sample[:wanted]


def _generous_fraction(wanted: int, total: int, with_replacement: bool) -> float:
    """A sample of this fraction is too small once in 10,000 times."""
    share = wanted / total
    if with_replacement:
        return share + (9 if wanted < 12 else 5) * math.sqrt(share / total)
    margin = -math.log(0.00005) / total
    return min(1, share + margin + math.sqrt(margin * margin + 2 * margin * share))
