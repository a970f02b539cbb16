"""The server is the one of `databases/database.py`."""

import database
import pytest

TABLES = ["source", "replaced", "appended"]


@pytest.fixture
def state():
    with database.connect() as connection:

        def execute(statement):
            return database.execute(connection, statement)

        for name in TABLES:
            execute(f"DROP TABLE IF EXISTS {name}")
            execute(f"CREATE TABLE {name} (id bigint PRIMARY KEY, k integer)")
            execute(f"INSERT INTO {name} VALUES (1, 1), (2, 0)")
        names = "SELECT table_name FROM information_schema.tables"
        yield lambda: [sorted(execute(names)), *(execute(f"SELECT * FROM {name}") for name in TABLES)]


def test_rows_are_recorded(team, state):
    # A comparison finds no password in the shadow, so the job names a connection.
    team.flags += [f"--conf=firesteel.connection.shop.{name}={value}" for name, value in database.options().items()]
    job = """
        source = spark.read.format("jdbc").options(connection="shop", dbtable="source").load()
        def save(frame, name, mode):
            frame.write.format("jdbc").options(connection="shop", dbtable=name).mode(mode).save()
        save(source.selectExpr("id * 10 AS id", "k"), "replaced", "overwrite")
        save(numbers(5, 7), "replaced", "append")
        save(numbers(0, 9), "source", "ignore")
        save(numbers(0, 2), "created", "error")
        rows(source)
        save(stalling(numbers(3, 5)), "appended", "append")
    """
    team.prove(job, ["replaced", "created", "appended"], state)

    with database.connect() as connection:
        database.execute(connection, "INSERT INTO appended VALUES (9, 9)")
    assert "production has added 3" in team.compare("--skip=replaced,created")["outputs"][0]["reason"]


def test_other_changes_are_refused(team, state):
    before = state()
    refusals = team.refusals("""
        login = {"url": os.environ["DATABASE_URL"], "user": os.environ["DATABASE_USER"]}
        login["password"] = open(os.environ["DATABASE_PASSWORD_FILE"]).read().strip()
        def read(**options): return spark.read.format("jdbc").options(**login, **options).load().count()
        def refused(step):
            try:
                step()
            except Exception as error:
                assert "a shadow run refuses" in str(error), error
            else:
                raise SystemExit("it has run")

        statement = spark._jvm.java.sql.DriverManager.getConnection(*login.values()).createStatement()
        assert statement.executeQuery("SELECT count(*) FROM source").next()
        for text in ("DELETE FROM source", "DROP TABLE source", "START TRANSACTION READ WRITE"):
            refused(lambda: statement.execute(text))
        refused(lambda: read(dbtable="source", sessionInitStatement="COMMIT; DELETE FROM source"))

        for name, value in login.items():
            spark.conf.set("spark.sql.catalog.db." + name, value)
        spark.conf.set("spark.sql.catalog.db", "org.apache.spark.sql.execution.datasources.v2.jdbc.JDBCTableCatalog")
        for text in ("UPDATE db.source SET k = 5", "DROP TABLE db.source", "ALTER TABLE db.source ADD COLUMN n int"):
            refused(lambda: sql(text))

        numbers(0, 1).write.format("jdbc").options(**login, dbtable="appended").mode("append").save()
        refused(lambda: read(dbtable="appended"))
        refused(lambda: read(query="SELECT 1 AS n FROM appended"))
    """)
    assert state() == before
    assert "appended after a write to it" in refusals
    assert database.credentials()["password"] not in (team.home / "refusing/manifest.jsonl").read_text()
