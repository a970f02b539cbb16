"""parts.py DIRECTORY: what tasks do, in the script's own process, with inputs that are too small or too odd for a job."""

import gzip
import os
import random
import sys
from operator import add

import pyspark  # noqa: F401
from firesteel.rdd import lines, memory, pickle_files, pieces, shuffle, task
from firesteel.rdd.paths import File

chance = random.Random(1)
path = os.path.join(sys.argv[1], "lines")

# Each line is read once, wherever parts and reads are cut.
for _ in range(1500):
    text = "".join(chance.choices(["a", "é", "\n", "\r", "\r\n", "long line "], k=chance.randrange(12))).encode()
    is_packed, lines.READ_BYTES = chance.random() < 0.1, chance.choice([3, 4, 5, 64])
    name = path + ".gz" * is_packed
    with (gzip.open if is_packed else open)(name, "wb") as file:
        file.write(chance.choice([b"", b"\xef\xbb\xbf"]) + text)
    splits = lines.splits([File(name, os.path.getsize(name))], chance.randrange(1, 30))
    assert [line for split in splits for line in lines.read(split, False)] == text.splitlines(), (text, splits)

# Messages of every length around a piece's and a batch's come back whole.
sizes = [0, 1, pieces.PIECE_BYTES - 1, pieces.PIECE_BYTES, pieces.PIECE_BYTES * pieces.BATCH_PIECES + 1, 7]
messages = [(partition, chance.randbytes(size)) for partition, size in enumerate(sizes)]
batches = pieces.to_batches((partition, 0, content) for partition, content in messages)
assert list(pieces.joined(pieces.rows_of(batches, "p"))) == messages

# A process that seems to grow with each look has to spill all the time, at every depth.
pairs = [(chance.choice([None, "k", (n % 3, "t"), n % 4000, n % 4000]), [n]) for n in range(20_000)]
expected = shuffle.combine(pairs, shuffle.identity, add)
memory.resident_bytes = iter(range(1 << 40)).__next__
combined = list(shuffle.combined_in_part(pairs, shuffle.identity, add, 3))
merged = list(shuffle.merged(combined, add, 1))
assert len(combined) > len(merged) == len(expected) and dict(merged) == expected
assert [key for key, _ in merged] != list(expected), "nothing has been spilled"
for ascending in (True, False):
    in_order = sorted(pairs, key=lambda pair: repr(pair[0]), reverse=not ascending)
    assert list(shuffle.ordered(pairs, repr, ascending, 40)) == in_order

# A cartesian product whose right side has several blocks.
large = [chance.randbytes(pieces.BLOCK_BYTES) for _ in range(3)]
assert sorted(task.crossed(lambda _: [1, 2], lambda _: large, None)) == sorted((n, b) for n in [1, 2] for b in large)

# A damaged spill gives no other elements.
with memory.Spill() as spill:
    run = spill.write(range(1000))
    assert list(spill.read(run)) == list(range(1000))
    spill._file.seek(run[0][1] // 2)
    spill._file.write(b"?")
    try:
        list(spill.read(run))
    except OSError as error:
        assert "damaged" in str(error)
    else:
        raise AssertionError("the damage was not noticed")

# Spark 4.3 has written this file.
with open(os.path.join(os.path.dirname(__file__), "sparks.pickles"), "rb") as file:
    assert list(pickle_files.read(file, "")) == [1, "two", (3, 4.0)]
print("all parts work")
