"""`udf(…, useArrow=False)`. Spark sends it pickled rows; here it gets Arrow like all others, with the same rules for values."""

from __future__ import annotations

from collections.abc import Iterator

import pyarrow as pa

from firesteel.worker import values
from firesteel.worker.call import Call, Runner, column, each


def runner(call: Call) -> Runner:
    function, returns = call.unpickled()
    function, rows, to_arrow = call.by_places(function), values.rows_of(call.sends), values.lenient(returns)

    def answers(batches: Iterator[pa.RecordBatch]) -> Iterator[pa.RecordBatch]:
        for batch in batches:
            yield column(to_arrow([function(*row) for row in rows(batch)]))

    return each(answers)
