//! Tables over files, through SQL in one process.

use arrow::array::RecordBatch;
use arrow::util::pretty::pretty_format_batches;
use datafusion::execution::SessionStateBuilder;
use datafusion::physical_plan::collect;
use datafusion::prelude::{SessionConfig, SessionContext};
use firesteel_engine::notices::Notices;
use firesteel_engine::registry::registry;
use firesteel_runtime::error_text::friendly;
use firesteel_sources::PlanTarget;
use firesteel_sources::files::hive::NULL_NAME;
use std::fs;
use std::path::Path;
use std::sync::{Arc, Mutex};
use tempfile::TempDir;

/// A session as scripts have it, in a directory of its own, and what it has told.
pub struct Tables {
    pub session: SessionContext,
    pub directory: TempDir,
    told: Arc<Mutex<Vec<String>>>,
}

impl Tables {
    pub fn new(files: &[(&str, &str)]) -> Self {
        let directory = tempfile::tempdir().unwrap();
        for (name, text) in files {
            let path = directory.path().join(name);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, text).unwrap();
        }
        let told = Arc::new(Mutex::new(Vec::new()));
        let tell = Arc::clone(&told);
        let config = SessionConfig::new().with_target_partitions(2);
        let builder = SessionStateBuilder::new().with_default_features().with_config(config);
        let session = SessionContext::new_with_state(
            registry(&Default::default()).for_planning(builder, PlanTarget::ThisProcess).build(),
        );
        Notices::attach(&session, move |notice| tell.lock().unwrap().push(notice));
        Self { session, directory, told }
    }

    /// `$` in a statement is the directory.
    pub async fn run(&self, sql: &str) -> Result<Vec<RecordBatch>, String> {
        let sql = sql.replace('$', &self.directory.path().display().to_string());
        // As a session does before each statement.
        self.session.runtime_env().cache_manager.get_list_files_cache().unwrap().clear();
        let outcome = async { self.session.sql(&sql).await?.collect().await }.await;
        outcome.map_err(|error| friendly(&error))
    }

    pub async fn rows(&self, sql: &str) -> String {
        let batches = self.run(sql).await.unwrap_or_else(|error| panic!("{sql}: {error}"));
        let table = pretty_format_batches(&batches).unwrap().to_string();
        let lines = table.lines().skip(3).filter(|line| !line.starts_with('+'));
        let cells =
            |line: &str| line.trim_matches('|').split('|').map(str::trim).collect::<Vec<_>>().join(",");
        lines.map(cells).collect::<Vec<_>>().join(" ")
    }

    pub fn notices(&self) -> Vec<String> {
        self.told.lock().unwrap().clone()
    }

    fn exists(&self, path: &str) -> bool {
        Path::new(&self.directory.path().join(path)).exists()
    }
}

#[tokio::test]
async fn all_files_of_the_format_are_read_and_others_are_named() {
    let t = Tables::new(&[
        ("d/1.csv", "n\n1\n"),
        ("d/2.CSV", "n\n2\n"),
        ("d/notes.txt", "call Ann\n"),
        ("d/_SUCCESS", "ok"),
        ("d/.3.csv.crc", "x"),
        ("d/_4.csv", "n\n4\n"),
        ("d/old/5.csv", "n\n5\n"),
        ("d/empty.csv", ""),
    ]);
    t.run("COPY (SELECT 8 AS n) TO '$/gz/' STORED AS CSV OPTIONS ('format.compression' 'gzip')")
        .await
        .unwrap();
    let packed = fs::read_dir(t.directory.path().join("gz")).unwrap().next().unwrap().unwrap().path();
    fs::copy(&packed, t.directory.path().join("d/8.csv.gz")).unwrap();
    t.run("CREATE EXTERNAL TABLE t STORED AS CSV LOCATION '$/d/'").await.unwrap();
    assert_eq!(t.rows("SELECT count(*), sum(n) FROM t").await, "3,11");
    let notices = t.notices();
    assert_eq!(notices.len(), 3, "{notices:?}");
    assert!(notices[0].starts_with("t: notes.txt is not read: not named as CSV"), "{notices:?}");
    assert!(notices[1].starts_with("t: _4.csv is not read"), "{notices:?}");
    assert!(notices[2].starts_with("t: old/5.csv is not read"), "{notices:?}");

    // By itself its name says how it is compressed, also with declared columns.
    t.run("CREATE EXTERNAL TABLE one (n BIGINT) STORED AS CSV LOCATION '$/d/8.csv.gz'").await.unwrap();
    assert_eq!(t.rows("SELECT n FROM one").await, "8");
}

#[tokio::test]
async fn files_without_a_telling_name_are_read_where_there_are_no_others() {
    let t = Tables::new(&[
        ("d/part-00000", "n\n1\n"),
        ("d/part-00001", "n\n2\n"),
        ("d/_SUCCESS", "x"),
        ("e/x", ""),
    ]);
    t.run("CREATE EXTERNAL TABLE t STORED AS CSV LOCATION '$/d/'").await.unwrap();
    assert_eq!(t.rows("SELECT sum(n) FROM t").await, "3");
    let error = t.run("CREATE EXTERNAL TABLE e STORED AS CSV LOCATION '$/e/'").await.unwrap_err();
    assert!(error.starts_with("no files to read at ") && error.contains("name the columns"), "{error}");
    let error = t.run("CREATE EXTERNAL TABLE e STORED AS CSV LOCATION '$/nowhere/'").await.unwrap_err();
    assert!(error.contains("does not exist on the machine where the driver runs"), "{error}");
    t.run("CREATE EXTERNAL TABLE e (n INT) STORED AS CSV LOCATION '$/e/'").await.unwrap();
    assert_eq!(t.rows("SELECT count(*) FROM e").await, "0");
    assert!(t.notices().is_empty(), "{:?}", t.notices());
    t.run("CREATE EXTERNAL TABLE f (n INT) STORED AS CSV LOCATION '$/typo.csv'").await.unwrap();
    assert!(t.notices()[0].starts_with("f has no rows: there is no file "), "{:?}", t.notices());
}

#[tokio::test]
async fn partitions_are_compared_by_value() {
    let t = Tables::new(&[
        ("log/month=01/a.csv", "id\n1\n2\n"),
        ("log/month=11/a.csv", "id\n3\n"),
        (&format!("log/month={NULL_NAME}/a.csv"), "id\n4\n"),
    ]);
    let create = "CREATE EXTERNAL TABLE log (id INT, month INT) STORED AS CSV PARTITIONED BY (month) LOCATION '$/log/'";
    t.run(create).await.unwrap();
    let count = async |condition: &str| t.rows(&format!("SELECT count(*) FROM log WHERE {condition}")).await;
    for (condition, rows) in [
        ("month = 1", "2"),
        ("month IN (1)", "2"),
        ("month BETWEEN 1 AND 1", "2"),
        ("month <> 1", "1"),
        ("month IS NULL", "1"),
        ("month IS NOT NULL", "3"),
        ("NOT (month = 1)", "1"),
        ("month = 1 OR id = 4", "3"),
        ("coalesce(month, 0) = 0", "1"),
        ("month = (SELECT max(month) FROM log)", "1"),
        ("month = 2", "0"),
    ] {
        assert_eq!(count(condition).await, rows, "{condition}");
    }
    // Undeclared, they are text as it stands there.
    t.run("CREATE EXTERNAL TABLE text STORED AS CSV LOCATION '$/log/'").await.unwrap();
    assert_eq!(t.rows("SELECT id, month FROM text ORDER BY id").await, "1,01 2,01 3,11 4,");
    assert_eq!(t.rows("SELECT count(*) FROM text WHERE month = '01'").await, "2");
}

#[tokio::test]
async fn every_value_can_be_written_and_read_again() {
    let t = Tables::new(&[]);
    t.run(
        "COPY (SELECT * FROM (VALUES (1, 'north'), (2, NULL), (3, ''), (4, 'a/b=c%20'), (5, 'Ž:1')) AS t(id, region)) TO '$/out/' \
         STORED AS PARQUET PARTITIONED BY (region)",
    )
    .await
    .unwrap();
    assert!(
        t.exists(&format!("out/region={NULL_NAME}"))
            && t.exists("out/region=")
            && t.exists("out/region=Ž%3A1")
    );
    t.run("CREATE EXTERNAL TABLE t STORED AS PARQUET LOCATION '$/out/'").await.unwrap();
    let expected = "1,north,false 2,,true 3,,false 4,a/b=c%20,false 5,Ž:1,false";
    assert_eq!(t.rows("SELECT id, region, region IS NULL FROM t ORDER BY id").await, expected);

    let error =
        t.run("COPY (SELECT 1 AS p) TO '$/none/' STORED AS PARQUET PARTITIONED BY (p)").await.unwrap_err();
    assert!(error.contains("all columns are in PARTITIONED BY"), "{error}");

    // Each type, with and without a value, by INSERT.
    let columns = "n BIGINT, d DATE, at TIMESTAMP, m DECIMAL(9,2), b BOOLEAN, x DOUBLE";
    let by = "(d, at, m, b, x)";
    t.run(&format!(
        "CREATE EXTERNAL TABLE types ({columns}) STORED AS PARQUET PARTITIONED BY {by} LOCATION '$/types/'"
    ))
    .await
    .unwrap();
    t.run(
        "INSERT INTO types VALUES (1, NULL, NULL, NULL, NULL, NULL),
         (2, DATE '2024-01-05', TIMESTAMP '2024-01-05 12:30:00.5', 10.5, false, 0.1), (3, DATE '1970-01-01', NULL, 0, NULL, 0)",
    )
    .await
    .unwrap();
    assert_eq!(
        t.rows("SELECT n, d, at, m, b, x FROM types ORDER BY n").await,
        "1,,,,, 2,2024-01-05,2024-01-05T12:30:00.500,10.50,false,0.1 3,1970-01-01,,0.00,,0.0"
    );
    assert_eq!(t.rows("SELECT n FROM types WHERE m = 10.5 AND at < TIMESTAMP '2025-01-01'").await, "2");
}

#[tokio::test]
async fn directories_that_do_not_fit_are_named() {
    let t = Tables::new(&[
        ("log/month=1/a.csv", "id\n1\n"),
        ("log/month=May/a.csv", "id\n2\n"),
        ("mixed/month=1/a.csv", "id\n1\n"),
        ("mixed/b.csv", "id\n2\n"),
    ]);
    let create = |columns, table, by| {
        format!("CREATE EXTERNAL TABLE {table} {columns} STORED AS CSV {by} LOCATION '$/{table}/'")
    };
    let error = t.run(&create("(id INT, month INT)", "log", "PARTITIONED BY (month)")).await.unwrap_err();
    assert!(error.contains("month=May") && error.contains("declared as Int32"), "{error}");
    let error = t.run(&create("(id INT, day INT)", "log", "PARTITIONED BY (day)")).await.unwrap_err();
    assert!(error.contains("is divided by month, not by day"), "{error}");
    let error = t.run(&create("", "mixed", "")).await.unwrap_err();
    assert!(error.contains("mixed/b.csv is not in such ones"), "{error}");
    t.run(&create("(id INT, month INT)", "mixed", "PARTITIONED BY (month)")).await.unwrap();
    assert_eq!(t.rows("SELECT id, month FROM mixed").await, "1,1");
    assert!(t.notices()[0].contains("mixed/b.csv is not read: not in a directory"), "{:?}", t.notices());
}

#[tokio::test]
async fn a_column_that_only_directories_have_is_not_null_in_silence() {
    let t = Tables::new(&[("log/month=1/a.csv", "id\n1\n"), ("both/month=1/a.csv", "id,month\n1,1\n")]);
    let create = |table| {
        format!("CREATE EXTERNAL TABLE {table} (id INT, month INT) STORED AS CSV LOCATION '$/{table}/'")
    };
    let error = t.run(&create("log")).await.unwrap_err();
    assert!(error.contains("hint: add PARTITIONED BY (month)"), "{error}");
    t.run(&create("both")).await.unwrap();
    assert_eq!(t.rows("SELECT id, month FROM both").await, "1,1");
}

#[tokio::test]
async fn a_column_that_comes_later_is_a_column() {
    let many = "1\n".repeat(1500);
    let t = Tables::new(&[("t/1.csv", &format!("a\n{many}")), ("t/2.csv", "a,b\n2,x\n")]);
    let options = "OPTIONS ('format.truncated_rows' 'true')";
    t.run(&format!("CREATE EXTERNAL TABLE t STORED AS CSV LOCATION '$/t/' {options}")).await.unwrap();
    assert_eq!(t.rows("SELECT count(*), count(b), max(b) FROM t").await, "1501,1,x");
}

#[tokio::test]
async fn parquet_files_with_other_columns_are_read_by_name() {
    let t = Tables::new(&[]);
    for (file, query) in [
        ("1", "SELECT arrow_cast(1, 'Int32') AS a, 'x' AS b"),
        ("2", "SELECT 'y' AS b, arrow_cast(5000000000, 'Int64') AS a"),
        ("3", "SELECT 3 AS c"),
    ] {
        t.run(&format!("COPY ({query}) TO '$/t/{file}.parquet'")).await.unwrap();
    }
    t.run("CREATE EXTERNAL TABLE t STORED AS PARQUET LOCATION '$/t/'").await.unwrap();
    assert_eq!(t.rows("SELECT a, b, c FROM t ORDER BY a").await, "1,x, 5000000000,y, ,,3");
    assert_eq!(t.rows("SELECT min(a), max(a), count(a), count(*) FROM t").await, "1,5000000000,2,3");
    assert_eq!(t.rows("SELECT b FROM t WHERE a > 1000000").await, "y");
}

/// More than there are files open at a time; in each the rows stay in their order, and each has one file.
#[tokio::test]
async fn many_partitions_are_written_as_few_are() {
    let t = Tables::new(&[]);
    let rows = "SELECT value AS n, CASE WHEN value % 251 = 0 THEN NULL ELSE value % 251 END AS p FROM generate_series(0, 50199)";
    for format in ["PARQUET", "CSV"] {
        let target = format!("$/{format}/");
        let copy =
            format!("COPY ({rows} ORDER BY n DESC) TO '{target}' STORED AS {format} PARTITIONED BY (p)");
        t.run(&copy).await.unwrap();
        let table = format!(
            "CREATE EXTERNAL TABLE {format}_t (n BIGINT, p BIGINT) STORED AS {format} PARTITIONED BY (p) LOCATION '{target}'"
        );
        t.run(&table).await.unwrap();
        let counts = format!("SELECT count(*), sum(n), count(p), count(DISTINCT p), sum(p) FROM {format}_t");
        assert_eq!(t.rows(&counts).await, "50200,1259994900,50000,250,6275000");
        let directories: Vec<_> = fs::read_dir(t.directory.path().join(format)).unwrap().flatten().collect();
        assert_eq!(directories.len(), 251);
        for directory in directories {
            assert_eq!(fs::read_dir(directory.path()).unwrap().count(), 1, "{directory:?}");
        }
        // The first and the last partition to come.
        for partition in ["p = 249", "p IS NULL"] {
            let rows = t.rows(&format!("SELECT n FROM {format}_t WHERE {partition}")).await;
            let rows: Vec<u32> = rows.split(' ').map(|n| n.parse().unwrap()).collect();
            assert!(rows.len() == 200 && rows.is_sorted_by(|a, b| a > b), "{partition}: {rows:?}");
        }
    }
}

#[tokio::test]
async fn an_empty_file_is_said_to_be_empty() {
    let t = Tables::new(&[("a.csv", ""), ("head.csv", "a,b\n")]);
    let error = t.run("CREATE EXTERNAL TABLE t STORED AS CSV LOCATION '$/a.csv'").await.unwrap_err();
    assert!(error.contains("a.csv is empty"), "{error}");
    t.run("CREATE EXTERNAL TABLE t STORED AS CSV LOCATION '$/head.csv'").await.unwrap();
    let notices = t.notices();
    assert!(notices.iter().any(|notice| notice.starts_with("head.csv has no rows")), "{notices:?}");
}

/// Between the listing and the reading.
#[tokio::test]
async fn a_file_that_is_gone_is_named() {
    for (format, name) in [("CSV", "a.csv"), ("JSON", "a.json"), ("PARQUET", "a.parquet")] {
        let t = Tables::new(&[]);
        let rows = "SELECT value AS a FROM generate_series(1, 3)";
        t.run(&format!("COPY ({rows}) TO '$/{name}' STORED AS {format}")).await.unwrap();
        t.run(&format!("CREATE EXTERNAL TABLE t STORED AS {format} LOCATION '$/{name}'")).await.unwrap();
        let plan = t.session.sql("SELECT a % 2 FROM t").await.unwrap().create_physical_plan().await.unwrap();
        fs::remove_file(t.directory.path().join(name)).unwrap();
        let error = collect(plan, t.session.task_ctx()).await.unwrap_err();
        let error = friendly(&error);
        assert!(error.contains(name) && error.contains("not found"), "{error}");
    }
}
