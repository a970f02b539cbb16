"""Stands in for findspark, which looks for an installation of Spark. A submitted script needs none."""


def init(*args: object, **kwargs: object) -> None:
    pass


def find() -> str:
    import pyspark

    return str(pyspark.__path__[0])
