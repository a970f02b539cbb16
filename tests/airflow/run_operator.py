"""Runs one of Airflow's operators for Spark once, without a scheduler, in the environment of scripts/get-airflow.sh.

    $CARGO_TARGET_DIR/airflow/bin/python tests/airflow/run_operator.py \\
        '{"host": "yarn", "extra": {"deploy-mode": "cluster"}}' '{"application": "job.py", "durable": false}'

The operator finds `spark-submit` and `yarn` on the PATH. Airflow's log goes to stdout. The exit code is 0 if the
task succeeds, and 1 if it fails. SIGTERM kills the task.
"""

import argparse
import importlib
import io
import json
import logging
import os
import signal
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from types import SimpleNamespace
from typing import Any

CONNECTION_ID = "spark_under_test"
OPERATORS = {
    "submit": ("spark.operators.spark_submit", "SparkSubmitOperator", "conn_id"),
    "sql": ("spark.operators.spark_sql", "SparkSqlOperator", "conn_id"),
    "livy": ("livy.operators.livy", "LivyOperator", "livy_conn_id"),
}


def run_task(kind: str, arguments: dict[str, Any], state: Path | None) -> bool:
    module, name, connection_argument = OPERATORS[kind]
    # Airflow reads its home directory when it is imported.
    operator_class = getattr(importlib.import_module(f"airflow.providers.apache.{module}"), name)
    operator = operator_class(task_id=kind, **{connection_argument: CONNECTION_ID}, **arguments)
    # Livy's operator leaves its batch's id with the task instance.
    context: dict[str, Any] = (
        {"ti": SimpleNamespace(xcom_push=lambda **_: None, stats_tags={})} if kind == "livy" else {}
    )
    if state is not None:
        context["task_state_store"] = SimpleNamespace(
            get=lambda _: json.loads(state.read_text()) if state.exists() else None,
            set=lambda _, value: state.write_text(json.dumps(value)),
        )
    # As in Airflow's task runner, `execute` goes on afterwards, and its result is the task's.
    signal.signal(signal.SIGTERM, lambda *_: operator.on_kill())

    log = logging.getLogger("airflow.task")
    try:
        # on_kill logs, so it would wait forever if the signal interrupted a thread that holds the log's lock.
        with ThreadPoolExecutor(1) as pool:
            pool.submit(operator.execute, context).result()
    except Exception:
        log.exception("The task has failed.")
        return False
    log.info("The task has succeeded.")
    return True


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("connection", type=json.loads, help="Airflow's JSON form; conn_type is spark by default")
    parser.add_argument("operator", type=json.loads, help="the operator's keyword arguments")
    parser.add_argument("--kind", choices=OPERATORS, default="submit", help="which operator")
    parser.add_argument("--state", type=Path, help="a file in which a try leaves its job's id for the next one")
    options = parser.parse_args()

    # A test waits for a line of the log before it sends the signal.
    if isinstance(sys.stdout, io.TextIOWrapper):
        sys.stdout.reconfigure(line_buffering=True)
    with tempfile.TemporaryDirectory(prefix="airflow-") as home:
        os.environ |= {
            "AIRFLOW_HOME": home,
            "AIRFLOW__CORE__LOAD_EXAMPLES": "false",
            "AIRFLOW__LOGGING__COLORED_CONSOLE_LOG": "false",
            f"AIRFLOW_CONN_{CONNECTION_ID.upper()}": json.dumps({"conn_type": "spark", **options.connection}),
        }
        return 0 if run_task(options.kind, options.operator, options.state) else 1


if __name__ == "__main__":
    sys.exit(main())
