//! One catalog for all applications of a cluster, in both dialects. Each script here is an application of its own.

use firesteel_tests::cluster::{Cluster, Run};
use std::path::PathBuf;

const SPARK: &str = "spark";
const DEFAULT: &str = "firesteel";

struct Site {
    cluster: Cluster,
    warehouse: tempfile::TempDir,
}

impl Site {
    fn start() -> Self {
        let warehouse = tempfile::tempdir().unwrap();
        let cluster =
            Cluster::start_replicated_with(1, 1, 2, &["--warehouse", warehouse.path().to_str().unwrap()]);
        let site = Self { cluster, warehouse };
        std::fs::create_dir_all(site.home().join("raw")).unwrap();
        std::fs::write(site.home().join("raw/a.csv"), "1;x\n2;y\n").unwrap();
        site
    }

    fn home(&self) -> PathBuf {
        self.cluster.dir().join("home")
    }

    fn run(&self, dialect: &str, flags: &[&str], sql: &str) -> Run {
        let mut submit = self.cluster.submit(["--num-executors", "1", "-o", "csv", "--dialect", dialect]);
        Run::of(submit.args(flags).args(["-e", sql]).current_dir(self.home()).output().unwrap())
    }

    /// The lines of all results, with their headers, divided by blanks.
    #[track_caller]
    fn rows_with(&self, dialect: &str, flags: &[&str], sql: &str) -> String {
        let run = self.run(dialect, flags, sql);
        assert_eq!(run.code, 0, "{sql}: {}", run.stderr);
        run.stdout.lines().filter(|line| !line.is_empty()).collect::<Vec<_>>().join(" ")
    }

    #[track_caller]
    fn rows(&self, dialect: &str, sql: &str) -> String {
        self.rows_with(dialect, &[], sql)
    }

    #[track_caller]
    fn refuses(&self, dialect: &str, cases: &[(&str, &str)]) {
        for (sql, answer) in cases {
            let run = self.run(dialect, &[], sql);
            assert!(run.code == 1 && run.stderr.contains(answer), "{sql}: {}", run.stderr);
        }
    }
}

const DECLARATIONS: &str = "
    CREATE DATABASE idle;
    CREATE TABLE raw (id INT, name STRING) USING csv OPTIONS (sep ';') LOCATION 'raw';
    CREATE VIEW names AS SELECT upper(name) AS name FROM raw;";

#[test]
fn what_sparks_dialect_creates_is_there_for_the_next_application() {
    let site = Site::start();
    site.rows(
        SPARK,
        &format!(
            "{DECLARATIONS}
             CREATE DATABASE shop COMMENT 'books';
             CREATE TABLE shop.sales USING json PARTITIONED BY (k) COMMENT 'daily' TBLPROPERTIES ('Team' = 'books', old = 1)
               AS SELECT id, id % 2 AS k FROM range(4);
             USE shop;
             SET spark.sql.session.timeZone = Asia/Tokyo;
             CREATE VIEW everything AS SELECT *, hour(timestamp_seconds(0)) AS h FROM sales"
        ),
    );
    let rows = site.rows(
        SPARK,
        &format!(
            "{DECLARATIONS}
             SHOW DATABASES; SELECT * FROM names ORDER BY 1;
             ALTER TABLE shop.sales ADD COLUMNS (note STRING);
             CREATE TEMP VIEW sales AS SELECT 1 AS id;
             SELECT * FROM shop.everything WHERE id = 3;
             ALTER TABLE shop.sales SET TBLPROPERTIES (new = 2); ALTER TABLE shop.sales UNSET TBLPROPERTIES (old);
             ALTER TABLE shop.sales RENAME TO sold; ALTER VIEW names RENAME TO shouted;
             SHOW TBLPROPERTIES shop.sold; SELECT sum(id) AS n FROM shop.sold; SHOW VIEWS"
        ),
    );
    assert_eq!(
        rows,
        "namespace default idle shop name X Y id,k,h 3,1,9 key,value Team,books new,2 n 6 \
         namespace,viewName,isTemporary default,shouted,false \"\",sales,true"
    );
    let texts = site.rows(SPARK, "SHOW TABLE EXTENDED IN shop LIKE '*'; SHOW CREATE TABLE shouted");
    for part in [
        "Type: MANAGED Provider: json Comment: daily",
        "Type: VIEW",
        " |-- note: string (nullable = true)",
        "AS SELECT upper(name) AS name FROM raw",
    ] {
        assert!(texts.contains(part), "{part}: {texts}");
    }
    site.refuses(
        SPARK,
        &[
            ("CREATE TABLE other.db.t (id BIGINT) USING parquet", "there is no catalog other"),
            ("CREATE TABLE t (id BIGINT) USING nonsense", "DATA_SOURCE_NOT_FOUND"),
            ("CREATE TABLE t USING csv OPTIONS (password 'x') AS SELECT 1 AS a", "SECRET_IN_CATALOG"),
            ("CREATE TABLE raw (id INT) USING csv LOCATION 'other'", "TABLE_OR_VIEW_ALREADY_EXISTS"),
            (
                "CREATE VIEW v AS SELECT 1 AS a; CREATE VIEW v AS SELECT 1 AS a",
                "TABLE_OR_VIEW_ALREADY_EXISTS",
            ),
            ("CREATE OR REPLACE VIEW shop.sold AS SELECT 1 AS a", "EXPECT_VIEW_NOT_TABLE"),
            ("CREATE OR REPLACE VIEW v AS SELECT * FROM v", "RECURSIVE_VIEW"),
            (
                "CREATE TEMP VIEW t AS SELECT 1 AS a; CREATE VIEW w AS FROM t SELECT a",
                "INVALID_TEMP_OBJ_REFERENCE",
            ),
            ("EXPLAIN ALTER TABLE shop.sold DROP PARTITION (k = 1)", "EXPLAIN of a statement without rows"),
        ],
    );
    let elsewhere = ["-c", "spark.sql.warehouse.dir=own"];
    assert_eq!(
        site.rows_with(SPARK, &elsewhere, "SHOW DATABASES; CREATE TABLE t AS SELECT 7 AS a"),
        "namespace default"
    );
    assert_eq!(site.rows_with(DEFAULT, &elsewhere, "FROM t"), "a 7");
    assert!(!site.home().join("spark-warehouse").exists());
}

#[test]
fn the_default_dialect_writes_no_text_that_is_too_long() {
    let site = Site::start();
    site.rows(SPARK, "CREATE TABLE codes (id INT, code VARCHAR(2)) USING parquet");
    site.refuses(DEFAULT, &[("INSERT INTO codes VALUES (1, 'ab'), (2, 'abcdef')", "EXCEED_LIMIT_LENGTH")]);
    assert_eq!(site.rows(DEFAULT, "INSERT INTO codes VALUES (3, 'cd'); FROM codes"), "id,code 3,cd");
}

#[test]
fn the_default_dialect_reads_and_writes_the_same_tables() {
    let site = Site::start();
    site.rows(
        SPARK,
        &format!("{DECLARATIONS} CREATE TABLE idle.parts (id BIGINT, k STRING) USING orc PARTITIONED BY (k)"),
    );
    let rows = site.rows(
        DEFAULT,
        "SELECT a.name FROM names a JOIN spark_catalog.default.names b USING (name) ORDER BY 1;
         CREATE VIEW counted AS SELECT count(*) AS n FROM idle.parts;
         CACHE TABLE hot AS SELECT sum(id) AS s FROM idle.parts;
         INSERT INTO idle.parts SELECT id, name FROM raw; FROM counted; FROM hot;
         INSERT OVERWRITE idle.parts SELECT id + 10, k FROM idle.parts WHERE id = 2;
         CREATE TABLE copied AS SELECT value AS id, [value] AS list, DATE '2026-01-02' AS d FROM generate_series(1, 3);
         CREATE TABLE IF NOT EXISTS copied AS SELECT 1 AS other;
         CREATE SCHEMA fresh; CREATE TABLE fresh.t (a INT, b TEXT); INSERT INTO fresh.t (b) VALUES ('z');
         CREATE TABLE gone AS SELECT 1 AS a; CREATE OR REPLACE TABLE gone AS SELECT 'x' AS b; FROM gone; DROP TABLE gone;
         DROP TABLE IF EXISTS copied; CREATE VIEW copied AS SELECT 0 AS id; FROM copied;
         SELECT table_schema, table_name FROM information_schema.tables WHERE table_type = 'BASE TABLE' ORDER BY 1, 2;
         DESCRIBE fresh.t",
    );
    assert_eq!(
        rows,
        "name X Y n 2 s 3 b x id 0 table_schema,table_name fresh,t idle,parts public,raw \
         column_name,data_type,is_nullable a,Int32,YES b,Utf8,YES"
    );
    let rows = site.rows(
        SPARK,
        "SELECT * FROM idle.parts; SELECT sum(list[0]) AS n, max(d) AS d FROM copied; SELECT * FROM fresh.t; SHOW TABLES LIKE 'gone|counted'",
    );
    assert_eq!(rows, "id,k 12,y n,d 6,2026-01-02 a,b ,z namespace,tableName,isTemporary");
    site.refuses(
        DEFAULT,
        &[
            ("FROM copie", "did you mean copied?"),
            ("CREATE TABLE copied AS SELECT 1 AS a", "already exists"),
            ("CREATE TABLE other.db.t (a INT)", "there is no catalog other"),
            ("CREATE TABLE t (a INT NOT NULL)", "enforce no NOT NULL"),
            ("INSERT INTO names VALUES ('a')", "is a view"),
            ("SELECT * FROM parquet.`raw`", "--dialect spark"),
            ("SELECT * FROM copied VERSION AS OF 1", "--dialect spark"),
            ("MERGE INTO copied c USING raw r ON c.id = r.id WHEN MATCHED THEN DELETE", "--dialect spark"),
        ],
    );
}

#[test]
fn a_replacement_that_stops_before_its_description_is_an_error() {
    let site = Site::start();
    site.rows(SPARK, "CREATE TABLE t USING parquet AS SELECT 1 AS old");
    let description = site.warehouse.path().join("_tables/t.json");
    let before = std::fs::read(&description).unwrap();
    for dialect in [SPARK, DEFAULT] {
        assert_eq!(site.rows(dialect, "CREATE OR REPLACE TABLE t AS SELECT 2 AS other; FROM t"), "other 2");
        // What a kill between the two steps leaves.
        std::fs::write(&description, &before).unwrap();
        site.refuses(dialect, &[("FROM t", "replace the table once more")]);
    }
    assert_eq!(site.rows(SPARK, "CREATE OR REPLACE TABLE t AS SELECT 3 AS other; FROM t"), "other 3");
}

#[test]
fn functions_and_defaults_are_there_for_the_next_application() {
    let site = Site::start();
    site.rows(
        SPARK,
        "CREATE FUNCTION twice(n INT) RETURN 2 * n;
         CREATE TABLE t (id INT, n INT DEFAULT 7, day DATE DEFAULT current_date()) USING parquet",
    );
    site.rows(DEFAULT, "INSERT INTO t (id, day) VALUES (1, NULL)");
    site.refuses(DEFAULT, &[("INSERT INTO t (id) VALUES (2)", "only Spark's dialect evaluates")]);
    let script = "DECLARE name = 't';
         BEGIN
           DECLARE total = 0;
           FOR r AS SELECT n FROM IDENTIFIER(name) DO SET total = total + twice(r.n); END FOR;
           SELECT total;
         END;
         SELECT name";
    assert_eq!(site.rows(SPARK, script), "total 14 name t");
}
