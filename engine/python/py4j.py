"""Stands before py4j on the path, because the thin client has none and a script may import it before PySpark."""

import os

from firesteel.py4j_stand_in import become_py4j

become_py4j(os.path.dirname(__file__))
