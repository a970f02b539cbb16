"""Makes a benchmark's tables as teams keep them. Each layout is made once, beside its source."""

import shutil
import subprocess
from pathlib import Path

import duckdb

DAY_COLUMNS = {
    "catalog_returns": "cr_returned_date_sk",
    "catalog_sales": "cs_sold_date_sk",
    "inventory": "inv_date_sk",
    "store_returns": "sr_returned_date_sk",
    "store_sales": "ss_sold_date_sk",
    "web_returns": "wr_returned_date_sk",
    "web_sales": "ws_sold_date_sk",
}
TEXT_KEYS = {"uuids": "md5({}::VARCHAR)::UUID::VARCHAR", "digests": "sha256({}::VARCHAR)"}


def tables(data: Path) -> list[str]:
    return sorted(path.name for path in data.glob("[a-z]*"))


def write_by_day(source: Path, target: Path, format_name: str, submit: str) -> None:
    statements = []
    for table in tables(source):
        day = DAY_COLUMNS.get(table)
        partitioned = f"PARTITIONED BY ({day})" if day else ""
        statements.append(
            f"CREATE TABLE {table} USING {format_name} {partitioned} LOCATION '{target / table}' "
            f"AS SELECT * FROM parquet.`{source / table}`"
        )
    command = [submit, "--master", "local[*]", "--driver-memory", "4g"]
    subprocess.run([*command, "-e", ";".join(statements)], cwd=target, check=True, stdout=subprocess.DEVNULL)
    shutil.rmtree(target / "spark-warehouse", ignore_errors=True)


def write_text_keys(source: Path, target: Path, key: str) -> None:
    for table in tables(source):
        (target / table).mkdir()
        for file in (source / table).glob("*.parquet"):
            rows = duckdb.read_parquet(str(file))
            columns = [f"{key.format(name)} AS {name}" if name.endswith("key") else name for name in rows.columns]
            rows.project(", ".join(columns)).write_parquet(str(target / table / file.name))


def made(layout: str, source: Path, submit: str) -> Path:
    if layout == "files":
        return source
    target = source.with_name(f"{source.name}-{layout}")
    if (target / "_SUCCESS").exists():
        return target

    shutil.rmtree(target, ignore_errors=True)
    target.mkdir()
    if layout in TEXT_KEYS:
        write_text_keys(source, target, TEXT_KEYS[layout])
    else:
        write_by_day(source, target, "delta" if layout == "delta" else "parquet", submit)
    (target / "_SUCCESS").touch()
    return target
