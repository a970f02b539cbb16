//! `COPY` and `INSERT` of the default dialect, in one process.

use crate::tables::Tables;
use object_store::memory::InMemory;
use std::path::Path;
use std::sync::Arc;

/// The files below a directory, with their paths from there.
fn files(directory: &Path) -> Vec<String> {
    let mut found = Vec::new();
    for entry in std::fs::read_dir(directory).unwrap().map(Result::unwrap) {
        let name = entry.file_name().to_string_lossy().into_owned();
        match entry.path().is_dir() {
            true => found.extend(files(&entry.path()).into_iter().map(|file| format!("{name}/{file}"))),
            false => found.push(name),
        }
    }
    found.sort();
    found
}

#[tokio::test]
async fn a_second_copy_adds_and_says_so_unless_it_overwrites() {
    let t = Tables::new(&[]);
    let copy = |id: u8, options: &str| {
        format!("COPY (SELECT {id} AS id) TO '$/report/' STORED AS PARQUET {options}")
    };
    t.run(&copy(1, "")).await.unwrap();
    t.run(&copy(2, "OPTIONS (overwrite false)")).await.unwrap();
    assert_eq!(t.notices(), [""; 0]);
    t.run(&copy(3, "")).await.unwrap();
    assert!(
        matches!(&t.notices()[..], [said] if said.contains("report/ has files already")),
        "{:?}",
        t.notices()
    );
    t.run("CREATE EXTERNAL TABLE report STORED AS PARQUET LOCATION '$/report/'").await.unwrap();
    assert_eq!(t.rows("SELECT id FROM report ORDER BY id").await, "1 2 3");
    t.run(&copy(4, "OPTIONS (overwrite true)")).await.unwrap();
    assert_eq!(t.rows("SELECT id FROM report").await, "4");
    t.run("INSERT OVERWRITE report SELECT id + 1 FROM report").await.unwrap();
    assert_eq!(t.rows("SELECT id FROM report").await, "5");
    t.run("INSERT OVERWRITE report SELECT id FROM report WHERE id > 9").await.unwrap();
    t.run("CREATE EXTERNAL TABLE empty STORED AS PARQUET LOCATION '$/report/'").await.unwrap();
    assert_eq!(t.rows("SELECT count(id) FROM empty").await, "0");
    let refused = t.run(&copy(6, "OPTIONS (overwrite 'yes')")).await.unwrap_err();
    assert!(refused.contains("should be true, false or 'partitions'"), "{refused}");
}

#[tokio::test]
async fn every_format_is_written_and_read_with_partitions() {
    for format in ["CSV", "JSON", "PARQUET", "ARROW", "ORC", "AVRO"] {
        let t = Tables::new(&[]);
        let copy = |rows: &str, options: &str| {
            format!(
                "COPY (SELECT * FROM (VALUES {rows}) v(id, name, k)) TO '$/t/' STORED AS {format} PARTITIONED BY (k) {options}"
            )
        };
        assert_eq!(
            t.rows(&copy("(1, 'one', 'a}b'), (2, 'two', 'c'), (3, 'three', NULL)", "")).await,
            "3",
            "{format}"
        );
        t.run(&format!("CREATE EXTERNAL TABLE t STORED AS {format} LOCATION '$/t/'")).await.unwrap();
        t.run("INSERT INTO t VALUES (4, 'four', 'c')").await.unwrap();
        let all = "SELECT id, name, k FROM t ORDER BY id";
        assert_eq!(t.rows(all).await, "1,one,a}b 2,two,c 3,three, 4,four,c", "{format}");
        assert_eq!(t.rows("SELECT sum(id) FROM t WHERE k = 'c'").await, "6", "{format}");
        t.run(&copy("(5, 'five', 'a}b')", "OPTIONS (overwrite 'partitions')")).await.unwrap();
        assert_eq!(t.rows(all).await, "2,two,c 3,three, 4,four,c 5,five,a}b", "{format}");
    }
}

#[tokio::test]
async fn a_failed_copy_leaves_the_old_file_and_the_old_directory() {
    let t = Tables::new(&[("old.csv", "n\n1\n"), ("old/1.csv", "n\n1\n")]);
    let failing = "SELECT 10 / (20000 - value) AS n FROM range(30000)";
    for target in ["'$/old.csv'", "'$/old/' STORED AS CSV OPTIONS (overwrite true)", "'$/new/' STORED AS ORC"]
    {
        let error = t.run(&format!("COPY ({failing}) TO {target}")).await.unwrap_err();
        assert!(error.contains("Divide by zero"), "{error}");
    }
    assert_eq!(files(t.directory.path()), ["old.csv", "old/1.csv"]);
    assert_eq!(std::fs::read_to_string(t.directory.path().join("old.csv")).unwrap(), "n\n1\n");
}

#[tokio::test]
async fn a_failed_copy_leaves_the_old_object() {
    // With a small buffer the object is uploaded in parts.
    for buffer in [10 << 20, 100] {
        let t = Tables::new(&[]);
        t.session.register_object_store(&"s3://b".parse().unwrap(), Arc::new(InMemory::new()));
        t.run(&format!("SET datafusion.execution.objectstore_writer_buffer_size = {buffer}")).await.unwrap();
        t.run("COPY (SELECT value AS n FROM range(100)) TO 's3://b/old.csv'").await.unwrap();
        // The query fails; CSV has no lists; the last date cannot be written.
        for column in [
            "10 / (20000 - value)",
            "[value]",
            "arrow_cast(CAST(CASE WHEN value = 29999 THEN 2147483647 ELSE 0 END AS INT), 'Date32')",
        ] {
            t.run(&format!("COPY (SELECT {column} AS n FROM range(30000)) TO 's3://b/old.csv'"))
                .await
                .unwrap_err();
        }
        t.run("CREATE EXTERNAL TABLE old STORED AS CSV LOCATION 's3://b/old.csv'").await.unwrap();
        assert_eq!(t.rows("SELECT count(*), sum(n) FROM old").await, "100,4950");
    }
}

#[tokio::test]
async fn a_sorted_result_is_written_in_its_order() {
    let t = Tables::new(&[]);
    let groups = "SELECT value % 5 AS k, sum(value) AS s FROM range(10) GROUP BY k";
    // The second is sorted by a column that is not written.
    for (query, expected) in [
        (format!("{groups} ORDER BY k DESC"), "k,s\n4,13\n3,11\n2,9\n1,7\n0,5\n"),
        (format!("SELECT s FROM ({groups}) ORDER BY k DESC"), "s\n13\n11\n9\n7\n5\n"),
    ] {
        for (target, directory) in
            [("'$/a/sorted.csv'", "a"), ("'$/b/' STORED AS CSV OPTIONS (overwrite true)", "b")]
        {
            t.run(&format!("COPY ({query}) TO {target}")).await.unwrap();
            let directory = t.directory.path().join(directory);
            let written: Vec<_> = files(&directory)
                .iter()
                .map(|f| std::fs::read_to_string(directory.join(f)).unwrap())
                .collect();
            assert_eq!(written, [expected], "{query} to {target}");
        }
    }
}

#[tokio::test]
async fn a_directory_is_there_in_the_end_and_nothing_beside_it_is_touched() {
    // Some of these mean something else in a URL.
    for name in ["out", "day=2", "a%3Db", "run#5", "#5", ".#x", "100%23", "a b", "ž"] {
        let t = Tables::new(&[("precious", "x")]);
        t.run(&format!("COPY (SELECT 1 AS a) TO '$/{name}/' STORED AS CSV")).await.unwrap();
        let files = files(t.directory.path());
        let written: Vec<_> = files.iter().filter(|file| *file != "precious").collect();
        assert_eq!((files.len(), written.len()), (2, 1), "{name}: {files:?}");
        assert!(written[0].starts_with(&format!("{name}/")) && written[0].ends_with(".csv"), "{files:?}");
    }
}

#[tokio::test]
async fn what_a_format_cannot_follow_is_refused() {
    let t = Tables::new(&[]);
    t.run("CREATE EXTERNAL TABLE strict (a INT NOT NULL) STORED AS CSV LOCATION '$/strict/'").await.unwrap();
    for (sql, words) in [
        ("COPY (SELECT 1 AS a) TO '/proc/no/a.csv'", "/proc/no/a.csv cannot be written"),
        ("COPY (SELECT 1 AS a) TO '$/a.orc'", "written as a directory"),
        ("COPY (SELECT 1 AS a) TO '$/a.csv' OPTIONS (overwrite false)", "always replaced"),
        ("COPY (SELECT 1 AS a) TO '$/a/' STORED AS CSV OPTIONS (delimeter ';')", "delimeter"),
        (
            "CREATE EXTERNAL TABLE o (a INT DEFAULT 1) STORED AS ORC LOCATION '$/o/'",
            "DEFAULT is not supported",
        ),
        ("INSERT INTO strict SELECT nullif(value, 1) FROM range(3)", "non-nullable"),
    ] {
        let error = t.run(sql).await.unwrap_err();
        assert!(error.contains(words), "{sql}: {error}");
    }
    assert_eq!(files(t.directory.path()), [""; 0]);
}
