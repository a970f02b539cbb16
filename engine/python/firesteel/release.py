"""Which PySpark this process has."""

import re

from pyspark.version import __version__

RELEASE = tuple(int(part) for part in re.findall(r"\d+", __version__)[:2])
IS_SPARK_3 = RELEASE < (4, 0)
