//! One catalog for all applications of a cluster. Each script here is an application of its own.

use firesteel_tests::cluster::{Cluster, Run};
use std::path::PathBuf;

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

    fn run(&self, flags: &[&str], sql: &str) -> Run {
        let mut submit = self.cluster.submit(["--num-executors", "1", "-o", "csv"]);
        Run::of(submit.args(flags).args(["-e", sql]).current_dir(self.home()).output().unwrap())
    }

    /// The lines of all results, with their headers, divided by blanks.
    #[track_caller]
    fn rows_with(&self, flags: &[&str], sql: &str) -> String {
        let run = self.run(flags, sql);
        assert_eq!(run.code, 0, "{sql}: {}", run.stderr);
        run.stdout.lines().filter(|line| !line.is_empty()).collect::<Vec<_>>().join(" ")
    }

    #[track_caller]
    fn rows(&self, sql: &str) -> String {
        self.rows_with(&[], sql)
    }

    #[track_caller]
    fn refuses(&self, cases: &[(&str, &str)]) {
        for (sql, answer) in cases {
            let run = self.run(&[], sql);
            assert!(run.code == 1 && run.stderr.contains(answer), "{sql}: {}", run.stderr);
        }
    }
}

const DECLARATIONS: &str = "
    CREATE DATABASE idle;
    CREATE TABLE raw (id INT, name STRING) USING csv OPTIONS (sep ';') LOCATION 'raw';
    CREATE VIEW names AS SELECT upper(name) AS name FROM raw;";

#[test]
fn what_a_script_creates_is_there_for_the_next_application() {
    let site = Site::start();
    site.rows(&format!(
            "{DECLARATIONS}
             CREATE DATABASE shop COMMENT 'books';
             CREATE TABLE shop.sales USING json PARTITIONED BY (k) COMMENT 'daily' TBLPROPERTIES ('Team' = 'books', old = 1)
               AS SELECT id, id % 2 AS k FROM range(4);
             USE shop;
             SET spark.sql.session.timeZone = Asia/Tokyo;
             CREATE VIEW everything AS SELECT *, hour(timestamp_seconds(0)) AS h FROM sales"
        ),
    );
    let rows = site.rows(&format!(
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
    let texts = site.rows("SHOW TABLE EXTENDED IN shop LIKE '*'; SHOW CREATE TABLE shouted");
    for part in [
        "Type: MANAGED Provider: json Comment: daily",
        "Type: VIEW",
        " |-- note: string (nullable = true)",
        "AS SELECT upper(name) AS name FROM raw",
    ] {
        assert!(texts.contains(part), "{part}: {texts}");
    }
    site.refuses(&[
        ("CREATE TABLE other.db.t (id BIGINT) USING parquet", "there is no catalog other"),
        ("CREATE TABLE t (id BIGINT) USING nonsense", "DATA_SOURCE_NOT_FOUND"),
        ("CREATE TABLE t USING csv OPTIONS (password 'x') AS SELECT 1 AS a", "SECRET_IN_CATALOG"),
        ("CREATE TABLE raw (id INT) USING csv LOCATION 'other'", "TABLE_OR_VIEW_ALREADY_EXISTS"),
        ("CREATE VIEW v AS SELECT 1 AS a; CREATE VIEW v AS SELECT 1 AS a", "TABLE_OR_VIEW_ALREADY_EXISTS"),
        ("CREATE OR REPLACE VIEW shop.sold AS SELECT 1 AS a", "EXPECT_VIEW_NOT_TABLE"),
        ("CREATE OR REPLACE VIEW v AS SELECT * FROM v", "RECURSIVE_VIEW"),
        (
            "CREATE TEMP VIEW t AS SELECT 1 AS a; CREATE VIEW w AS FROM t SELECT a",
            "INVALID_TEMP_OBJ_REFERENCE",
        ),
        ("EXPLAIN ALTER TABLE shop.sold DROP PARTITION (k = 1)", "EXPLAIN of a statement without rows"),
    ]);
    let elsewhere = ["-c", "spark.sql.warehouse.dir=own"];
    assert_eq!(
        site.rows_with(&elsewhere, "SHOW DATABASES; CREATE TABLE t AS SELECT 7 AS a"),
        "namespace default"
    );
    assert_eq!(site.rows_with(&elsewhere, "FROM t"), "a 7");
    assert!(!site.home().join("spark-warehouse").exists());
}

#[test]
fn a_replacement_that_stops_before_its_description_is_an_error() {
    let site = Site::start();
    site.rows("CREATE TABLE t USING parquet AS SELECT 1 AS old");
    let description = site.warehouse.path().join("_tables/t.json");
    let before = std::fs::read(&description).unwrap();
    assert_eq!(site.rows("CREATE OR REPLACE TABLE t AS SELECT 2 AS other; FROM t"), "other 2");
    // What a kill between the two steps leaves.
    std::fs::write(&description, &before).unwrap();
    site.refuses(&[("FROM t", "replace the table once more")]);
    assert_eq!(site.rows("CREATE OR REPLACE TABLE t AS SELECT 3 AS other; FROM t"), "other 3");
}

#[test]
fn functions_and_defaults_are_there_for_the_next_application() {
    let site = Site::start();
    site.rows(
        "CREATE FUNCTION twice(n INT) RETURN 2 * n;
         CREATE TABLE t (id INT, n INT DEFAULT 7, day DATE DEFAULT current_date()) USING parquet",
    );
    site.rows("INSERT INTO t (id, day) VALUES (1, NULL)");
    let script = "DECLARE name = 't';
         BEGIN
           DECLARE total = 0;
           FOR r AS SELECT n FROM IDENTIFIER(name) DO SET total = total + twice(r.n); END FOR;
           SELECT total;
         END;
         SELECT name";
    assert_eq!(site.rows(script), "total 14 name t");
}

#[test]
fn a_stored_view_over_a_quoted_path_follows_the_types_of_its_files() {
    let site = Site::start();
    let files = tempfile::tempdir().unwrap();
    std::fs::write(files.path().join("january.csv"), "zip,amount\n10115,1\n").unwrap();
    site.rows(&format!("CREATE VIEW sales AS FROM '{}/'", files.path().display()));

    std::fs::write(files.path().join("february.csv"), "zip,amount\n01067,2.99\n").unwrap();
    let rows = site.rows("SELECT * FROM sales ORDER BY zip");
    assert!(rows.contains("01067,2.99"), "{rows}");
}
