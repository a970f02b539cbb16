//! Which files a table has, and what their directories stand for: the whole way through executors, in every mode.

use firesteel_tests::cluster::Cluster;
use firesteel_tests::matrix::MODES;
use firesteel_tests::suite::SPREAD_SMALL_TABLES;
use std::fs;

/// Runs the script in every mode, each in a directory of its own, which `$` stands for.
fn in_all_modes(files: &[(&str, &str)], sql: &str, expected: &str) {
    let cluster = Cluster::start(2, 1);
    for mode in MODES {
        let dir = cluster.dir().join(mode);
        for (name, text) in files {
            fs::create_dir_all(dir.join(name).parent().unwrap()).unwrap();
            fs::write(dir.join(name), text).unwrap();
        }

        let sql = SPREAD_SMALL_TABLES.to_owned() + &sql.replace('$', &dir.display().to_string());
        let warehouse = format!("--conf=spark.sql.warehouse.dir={}/warehouse", dir.display());
        let flags = ["-q", &warehouse, &format!("--conf=firesteel.execution.mode={mode}")];
        assert_eq!(cluster.csv("client", &cluster.script("tables.sql", &sql), &flags), expected, "{mode}");
    }
}

#[test]
fn files_of_a_format_count_however_they_are_named_and_compressed() {
    in_all_modes(
        &[("days/plain/1.csv", "1\n"), ("days/plain/3.CSV", "4\n"), ("days/plain/_SUCCESS", "")],
        "INSERT OVERWRITE DIRECTORY '$/days/gzip' USING csv OPTIONS (compression 'gzip') SELECT 2 AS n;
         INSERT OVERWRITE DIRECTORY '$/days/bzip2' USING csv OPTIONS (compression 'bzip2') SELECT 8 AS n;
         SELECT count(*) AS days, sum(int(_c0)) AS n FROM csv.`$/days/*`",
        "days,n\n4,15\n",
    );
}

#[test]
fn partitions_are_found_by_their_values() {
    in_all_modes(
        &[
            ("log/month=01/a.csv", "1\n2\n"),
            ("log/month=11/a.csv", "3\n"),
            ("log/month=__HIVE_DEFAULT_PARTITION__/a.csv", "4\n"),
            ("days/day=2024-1-5/at=12%3A30%3A00/price=10/a.csv", "1\n"),
        ],
        "CREATE TEMPORARY VIEW log (id BIGINT, month INT) USING csv OPTIONS (path '$/log');
         SELECT month, count(*) AS n FROM log WHERE month = 1 GROUP BY month;
         SELECT id, month FROM log WHERE month IS NULL OR month > 10 ORDER BY id;
         CREATE TEMPORARY VIEW days (id BIGINT, day DATE, at STRING, price DECIMAL(9,2)) USING csv OPTIONS (path '$/days');
         SELECT count(*) AS n FROM days WHERE day = DATE '2024-01-05' AND at = '12:30:00' AND price = 10",
        "month,n\n1,2\n\nid,month\n3,11\n4,\n\nn\n1\n",
    );
}

#[test]
fn each_declaration_of_a_partitioned_table_says_that_its_partitions_have_to_be_added() {
    let cluster = Cluster::start(1, 1);
    let dir = cluster.dir();
    fs::create_dir_all(dir.join("log/day=1")).unwrap();
    fs::write(dir.join("log/day=1/a.csv"), "1\n").unwrap();
    let warehouse = format!("--conf=spark.sql.warehouse.dir={}/warehouse", dir.display());
    let declare = format!("CREATE TABLE log USING csv LOCATION '{}/log'", dir.display());

    for _ in 0..2 {
        let run = cluster.run([&warehouse, "-e", &declare]);
        assert!(run.stderr.contains("until MSCK REPAIR TABLE log"), "{}", run.stderr);
    }
}

#[test]
fn an_application_that_declares_a_table_again_sees_only_the_partitions_that_it_adds() {
    let cluster = Cluster::start(1, 1);
    let dir = cluster.dir();
    for day in 1..=2 {
        fs::create_dir_all(dir.join(format!("log/day={day}"))).unwrap();
        fs::write(dir.join(format!("log/day={day}/a.csv")), format!("{day}0\n")).unwrap();
    }
    let warehouse = format!("--conf=spark.sql.warehouse.dir={}/warehouse", dir.display());
    let declare = format!(
        "CREATE TABLE log (n INT, day INT) USING csv PARTITIONED BY (day) LOCATION '{}/log';",
        dir.display()
    );
    let rows_after = |statements: &str| {
        let script = cluster.script("log.sql", &format!("{statements} SELECT * FROM log ORDER BY day, n"));
        cluster.csv("client", &script, &["-q", &warehouse])
    };

    assert_eq!(rows_after(&format!("{declare} ALTER TABLE log ADD PARTITION (day=1);")), "n,day\n10,1\n");
    assert_eq!(rows_after(&format!("{declare} ALTER TABLE log ADD PARTITION (day=2);")), "n,day\n20,2\n");
    assert_eq!(rows_after(&format!("{declare} INSERT INTO log VALUES (11, 1);")), "n,day\n10,1\n11,1\n");
    assert_eq!(rows_after(&format!("{declare} SHOW PARTITIONS log;")), "partition\n\nn,day\n");
    assert_eq!(rows_after(""), "n,day\n10,1\n11,1\n20,2\n");
    assert_eq!(rows_after(&format!("{declare} MSCK REPAIR TABLE log;")), "n,day\n10,1\n11,1\n20,2\n");
}

/// As in Spark, an empty text comes back as NULL.
#[test]
fn every_partition_value_is_written_and_read_again() {
    in_all_modes(
        &[],
        "CREATE TABLE t USING parquet PARTITIONED BY (region)
           AS SELECT * FROM VALUES (1, 'north'), (2, NULL), (3, ''), (4, 'a/b=c%20:Ž') AS t(id, region);
         INSERT INTO t VALUES (5, NULL), (6, 'north');
         SELECT id, region, region IS NULL AS is_null FROM t ORDER BY id;
         CREATE TABLE n (id BIGINT, day DATE, k INT) USING csv PARTITIONED BY (day, k);
         INSERT INTO n VALUES (1, NULL, 0), (2, DATE '1970-01-01', NULL), (3, NULL, NULL);
         SELECT id, day, k FROM n ORDER BY id",
        "id,region,is_null\n1,north,false\n2,,true\n3,,true\n4,a/b=c%20:Ž,false\n5,,true\n6,north,false\n\n\
         id,day,k\n1,,0\n2,1970-01-01,\n3,,\n",
    );
}

/// By the names of their columns, whatever their order and types.
#[test]
fn files_with_other_columns_are_one_table() {
    in_all_modes(
        &[],
        "INSERT OVERWRITE DIRECTORY '$/t/1' USING parquet SELECT 1 AS a, 'x' AS b;
         INSERT OVERWRITE DIRECTORY '$/t/2' USING parquet SELECT 'y' AS b, 5000000000 AS a, 2 AS c;
         CREATE TEMPORARY VIEW t (a BIGINT, b STRING, c INT) USING parquet OPTIONS (path '$/t/*');
         SELECT a, b, c FROM t ORDER BY a;
         SELECT min(a) AS least, max(a) AS most, count(c) AS c FROM t",
        "a,b,c\n1,x,\n5000000000,y,2\n\nleast,most,c\n1,5000000000,1\n",
    );
}

/// 0.3 stored this provider for some tables, and Spark's reader serves them.
#[test]
fn a_table_of_the_former_csv_reader_is_read() {
    in_all_modes(
        &[("t/1.csv", "n\n1\n2\n")],
        "CREATE TABLE t (n INT) USING datafusion.csv OPTIONS (header true) LOCATION '$/t'; SELECT sum(n) AS n FROM t",
        "n\n3\n",
    );
}
