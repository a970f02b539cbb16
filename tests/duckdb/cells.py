"""Values of DuckDB as text."""

from datetime import datetime
from decimal import Decimal


def text(value: object) -> str | None:
    """The value as Firesteel writes it into a CSV file."""
    match value:
        case None:
            return None
        case bool():
            return str(value).lower()
        case datetime():
            return value.replace(tzinfo=None).isoformat()
        case Decimal():
            return f"{value:f}"
        case _:
            return str(value)
