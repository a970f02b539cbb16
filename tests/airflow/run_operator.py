"""Runs Airflow's SparkSubmitOperator once, without a scheduler, in the environment of scripts/get-airflow.sh.

    $CARGO_TARGET_DIR/airflow/bin/python tests/airflow/run_operator.py \\
        '{"host": "yarn", "extra": {"deploy-mode": "cluster"}}' '{"application": "job.py", "durable": false}'

The operator finds `spark-submit` and `yarn` on the PATH. Airflow's log goes to stdout. The exit code is 0 if the
task succeeds, and 1 if it fails. SIGTERM kills the task.
"""

import argparse
import io
import json
import logging
import os
import signal
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from typing import Any

CONNECTION_ID = "spark_under_test"


def run_task(arguments: dict[str, Any]) -> bool:
    # Airflow reads its home directory when it is imported.
    from airflow.providers.apache.spark.operators.spark_submit import SparkSubmitOperator

    operator = SparkSubmitOperator(task_id="submit", conn_id=CONNECTION_ID, **arguments)
    # As in Airflow's task runner, `execute` goes on afterwards, and its result is the task's.
    signal.signal(signal.SIGTERM, lambda *_: operator.on_kill())

    log = logging.getLogger("airflow.task")
    try:
        # on_kill logs, so it would wait forever if the signal interrupted a thread that holds the log's lock.
        with ThreadPoolExecutor(1) as pool:
            pool.submit(operator.execute, {}).result()
    except Exception:
        log.exception("The task has failed.")
        return False
    log.info("The task has succeeded.")
    return True


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("connection", type=json.loads, help="Airflow's JSON form; conn_type is spark by default")
    parser.add_argument("operator", type=json.loads, help="the operator's keyword arguments")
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
        return 0 if run_task(options.operator) else 1


if __name__ == "__main__":
    sys.exit(main())
