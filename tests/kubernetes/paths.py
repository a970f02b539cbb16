"""Where the test bed finds the repository, the programs and what scripts/get-kubernetes.sh has installed."""

import os
from pathlib import Path

HERE = Path(__file__).resolve().parent
REPOSITORY = HERE.parent.parent
TARGET = (REPOSITORY / os.environ.get("CARGO_TARGET_DIR", "target")).resolve()
BIN_DIR = Path(os.environ.get("FIRESTEEL_BIN_DIR", TARGET / "debug")).resolve()
PROGRAMS = ["submit", "firesteel-master", "firesteel-worker", "firesteel-supervisor", "firesteel-engine"]

PYTHON = TARGET / "pyspark/bin/python"
PYTEST = TARGET / "pyspark/pytest"
CACHE = TARGET / "kubernetes"
CONDA_PACKAGES = ["coredns", "etcd", "kubernetes-client", "kubernetes-helm", "kubernetes-server"]
TOOL_DIRS = [TARGET / "conda" / package / "bin" for package in CONDA_PACKAGES]
