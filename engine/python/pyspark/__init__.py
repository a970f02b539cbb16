"""Stands before the installed PySpark on the path, and becomes it. A script without PySpark pays nothing for that."""

from firesteel import become_pyspark

become_pyspark()
