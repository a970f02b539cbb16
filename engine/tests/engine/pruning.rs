//! Planning costs what a query reads. Every file that a query has no need of is damaged here, so opening one fails it.

use crate::spark_answers::{printed, start_application};
use firesteel_spark_session::ScriptSession;
use std::fs;
use std::path::{Path, PathBuf};

const DAYS: usize = 70;
/// The days of the week 3.
const WEEK: [usize; 7] = [21, 22, 23, 24, 25, 26, 27];

/// Each has the rows of that week, or of some of its days.
const QUERIES: [(&str, &str); 8] = [
    ("SELECT count(*) FROM sales s JOIN days d ON s.day = d.day WHERE week = 3", "21"),
    ("SELECT count(*) FROM days d LEFT JOIN sales s ON s.day = d.day WHERE week = 3 AND d.day % 2 = 0", "9"),
    (
        "SELECT count(*) FROM sales s, days e, days d WHERE s.id = e.day + 70 AND s.day = d.day AND d.week = 3",
        "7",
    ),
    ("SELECT sum(id) FROM sales WHERE day = (SELECT max(day) FROM days WHERE week = 3)", "291"),
    ("SELECT count(*) FROM sales WHERE day BETWEEN (SELECT min(day) FROM days WHERE week = 3) AND 27", "21"),
    (
        "SELECT max(n) FROM (SELECT day, count(id) AS n FROM sales GROUP BY day) WHERE day IN (SELECT day FROM days WHERE week = 3)",
        "3",
    ),
    ("SELECT count(*) FROM sales s JOIN days d ON s.day = d.day WHERE week = 99", "0"),
    (
        "SELECT count(*) FROM sales s JOIN (SELECT d.day FROM days d JOIN days w ON d.week = w.day WHERE w.day * 2 + w.week = 6) c ON s.day = c.day",
        "21",
    ),
];

fn data_files(directory: &Path) -> Vec<PathBuf> {
    let mut files = Vec::new();
    for entry in fs::read_dir(directory).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() && !path.ends_with("_delta_log") {
            files.extend(data_files(&path));
        } else if path.extension().is_some_and(|extension| extension == "parquet" || extension == "orc") {
            files.push(path);
        }
    }
    files
}

/// The table `sales` has three rows for each day.
async fn with_tables(directory: &Path, layout: &str, hint: &str) -> ScriptSession {
    let session = start_application(directory);
    let rows = format!("SELECT {hint} * FROM (SELECT id, int(id % {DAYS}) AS day FROM range({}))", 3 * DAYS);
    for statement in [
        format!("CREATE TABLE days USING parquet AS SELECT id AS day, id DIV 7 AS week FROM range({DAYS})"),
        format!("CREATE TABLE sales USING {layout} AS {rows}"),
        // A query of small tables keeps the order of its rows, and gets no rules.
        "SET spark.sql.files.openCostInBytes = 1".to_owned(),
    ] {
        printed(&session, &statement).await.unwrap();
    }
    session
}

fn is_of_the_week(file: &Path) -> bool {
    WEEK.iter().any(|day| file.to_string_lossy().contains(&format!("/day={day}/")))
}

fn damage(file: &Path) {
    fs::write(file, vec![0; fs::metadata(file).unwrap().len() as usize]).unwrap();
}

async fn assert_answers(session: &ScriptSession, queries: &[(&str, &str)]) {
    for (query, answer) in queries {
        let table = printed(session, query).await.unwrap_or_else(|error| panic!("{query}: {error}"));
        assert_eq!(table.lines().last(), Some(*answer), "{query}");
    }
    assert!(printed(session, "SELECT sum(id) FROM sales").await.is_err(), "no file is damaged");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_join_opens_only_the_partitions_that_it_chooses() {
    for format in ["parquet", "delta", "iceberg"] {
        let directory = tempfile::tempdir().unwrap();
        let session = with_tables(directory.path(), &format!("{format} PARTITIONED BY (day)"), "").await;

        let files = data_files(&directory.path().join("warehouse/sales"));
        files.iter().filter(|file| !is_of_the_week(file)).for_each(|file| damage(file));
        assert_answers(&session, &QUERIES).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn alternatives_that_also_ask_other_columns_open_only_their_partitions() {
    let queries = [
        ("SELECT sum(id) FROM sales WHERE (day = 21 AND id > 21) OR (day = 22 AND id < 99)", "366"),
        (
            "SELECT sum(n) FROM (SELECT count(*) AS n FROM sales WHERE day = 21 AND id > 21
             UNION ALL SELECT count(*) FROM sales WHERE day = 22 AND id > 99)",
            "3",
        ),
        (
            "SELECT (SELECT sum(id) FROM sales WHERE day = 21) + (SELECT sum(id) FROM sales WHERE day = 22 AND id > 99)",
            "435",
        ),
    ];
    for format in ["parquet", "orc", "delta"] {
        let directory = tempfile::tempdir().unwrap();
        let session = with_tables(directory.path(), &format!("{format} PARTITIONED BY (day)"), "").await;

        // The first alternative fails for the day 0, which has no such row. The second may hold on any day.
        for (query, answer) in [
            ("SELECT sum(id) FROM sales WHERE (id = 21 AND 42 / day = 2) OR (id = 22 AND day = 22)", "43"),
            ("SELECT sum(id) FROM sales WHERE (id = 21 AND day = 21) OR id = 200", "221"),
        ] {
            assert_eq!(printed(&session, query).await.unwrap().lines().last(), Some(answer), "{query}");
        }

        let files = data_files(&directory.path().join("warehouse/sales"));
        files.iter().filter(|file| !is_of_the_week(file)).for_each(|file| damage(file));
        assert_answers(&session, &queries).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_session_switches_a_rule_off_and_on_again() {
    let directory = tempfile::tempdir().unwrap();
    let session = with_tables(directory.path(), "parquet PARTITIONED BY (day)", "").await;
    let set = async |rules: &str| {
        printed(&session, &format!("SET firesteel.optimizer.excludedRules = {rules}")).await
    };

    for (rules, prunes) in [("'DynamicPartitionPruning'", false), ("none", true), ("all", false)] {
        set(rules).await.unwrap();
        let plan = printed(&session, &format!("EXPLAIN {}", QUERIES[0].0)).await.unwrap();
        assert_eq!(plan.contains("DynamicPartitionPruning"), prunes, "{plan}");
    }
    let refusal = set("JoinOder").await.unwrap_err().to_string();
    assert!(refusal.contains("JoinOrder"), "{refusal}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_join_opens_only_the_files_of_a_clustered_table_whose_bounds_have_its_keys() {
    let directory = tempfile::tempdir().unwrap();
    let session = with_tables(directory.path(), "delta", "/*+ REPARTITION_BY_RANGE(30, day) */").await;

    let needed =
        printed(&session, "SELECT DISTINCT _metadata.file_name FROM sales WHERE day BETWEEN 21 AND 27")
            .await
            .unwrap();
    let files = data_files(&directory.path().join("warehouse/sales"));
    let is_needed = |file: &PathBuf| needed.contains(file.file_name().unwrap().to_str().unwrap());
    files.iter().filter(|file| !is_needed(file)).for_each(|file| damage(file));
    assert_answers(&session, &QUERIES[3..5]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_table_of_many_files_is_estimated_from_a_few_footers() {
    let directory = tempfile::tempdir().unwrap();
    let session = with_tables(directory.path(), "parquet PARTITIONED BY (day)", "").await;

    let mut files = data_files(&directory.path().join("warehouse/sales"));
    files.sort();
    files[1..8].iter().for_each(|file| damage(file));
    let plan = printed(&session, "EXPLAIN EXTENDED SELECT * FROM sales a JOIN sales b ON a.day = b.day")
        .await
        .unwrap();
    assert!(plan.contains("Estimate: rows=63"), "{plan}");
}
