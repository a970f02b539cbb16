"""`repartition` as Spark does it: ten elements at a time, to one partition after the other, from a start that looks random."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import islice
from typing import Any

HAND = 10
BITS_32 = (1 << 32) - 1
BITS_64 = (1 << 64) - 1


def hands(count: int, partition: int, elements: Iterator[Any]) -> Iterator[tuple[int, list[Any]]]:
    target = _first_draw(partition, count)
    while hand := list(islice(elements, HAND)):
        target += 1
        yield target, hand


def _first_draw(seed: int, bound: int) -> int:
    """`new XORShiftRandom(seed).nextInt(bound)`"""
    low = _murmur3(seed, 0x3C074A61)
    state = _murmur3(seed, low) << 32 | low
    while True:
        state ^= state << 21 & BITS_64
        state ^= state >> 35
        state ^= state << 4 & BITS_64
        bits = state & BITS_32 >> 1
        if bound & (bound - 1) == 0:
            return bits * bound >> 31
        if bits - bits % bound + bound <= 1 << 31:
            return bits % bound


def _murmur3(value: int, seed: int) -> int:
    """MurmurHash3 of 32 bits, over the eight bytes of `value`, the highest first."""
    data, mixed = value.to_bytes(8, "big"), seed
    for word in (int.from_bytes(data[:4], "little"), int.from_bytes(data[4:], "little")):
        mixed ^= _rotated(word * 0xCC9E2D51 & BITS_32, 15) * 0x1B873593 & BITS_32
        mixed = _rotated(mixed, 13) * 5 + 0xE6546B64 & BITS_32
    mixed ^= len(data)
    mixed = (mixed ^ mixed >> 16) * 0x85EBCA6B & BITS_32
    mixed = (mixed ^ mixed >> 13) * 0xC2B2AE35 & BITS_32
    return mixed ^ mixed >> 16


def _rotated(word: int, by: int) -> int:
    return (word << by | word >> 32 - by) & BITS_32
