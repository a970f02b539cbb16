//! How far a query is while it runs, and what it has done afterwards.

use firesteel_tests::cluster::{Cluster, Started};
use firesteel_tests::hosts::write_parquet;
use firesteel_tests::matrix::SPREAD;
use firesteel_tests::procs::wait_for;
use firesteel_tests::status::{items, named_application, only_application, stages};
use firesteel_tests::suite::{SPREAD_SMALL_TABLES, TPCH, parquet_view};
use firesteel_tests::terminal::Terminal;
use serde_json::{Value, json};
use std::io::{BufRead, BufReader};
use std::time::Duration;

fn number(value: &Value) -> u64 {
    value.as_u64().unwrap_or_else(|| panic!("{value} is no number"))
}

/// The query sleeps for each row, so its pace is the same on a busy machine. All times are the driver's own.
fn a_minute_is_foretold(mode: &str) {
    let cluster = Cluster::start(1, 1);
    let file = cluster.dir().join("numbers.parquet");
    write_parquet("SELECT id FROM range(60000)", &file);
    let sql = format!("SELECT count(test_pace(nullif(id, 0), '', 1000)) FROM parquet.`{}`", file.display());
    let mut submit = cluster.submit(["--name", "minute", "--num-executors", "1", "-e", &sql]);
    let settings = [
        "firesteel.test.functions=true",
        "datafusion.execution.batch_size=200",
        "datafusion.optimizer.enable_round_robin_repartition=false",
    ];
    submit
        .args(settings.iter().flat_map(|setting| ["-c", setting]))
        .args(["-c", &format!("firesteel.execution.mode={mode}")]);
    let terminal = Terminal::start(submit);
    let id = named_application(&cluster, "minute")["id"].as_str().unwrap().to_owned();
    let mut watch = Started::of(&mut cluster.submit(["status", &id, "--watch", "-o", "jsonl"]));
    let (mut pictures, mut page) = (Vec::new(), String::new());
    for line in BufReader::new(watch.stdout()).lines() {
        let job = serde_json::from_str::<Value>(&line.unwrap()).unwrap()["jobs"][0].clone();
        if page.is_empty() && job["forecast"]["most_ms"].as_u64() > Some(0) {
            page = cluster.get(&cluster.ui(), &format!("/app/{id}/statement/1")).unwrap();
        }
        pictures.extend(job["stages"][0]["work"].is_object().then_some(job));
    }
    let elapsed = |job: &Value| {
        number(&job["stages"][0]["work"]["compute_ms"]) + number(&job["stages"][0]["work"]["waited_ms"])
    };
    let whole = elapsed(pictures.last().unwrap());
    assert!(whole >= 60_000, "{whole} ms");
    let first = pictures.iter().find(|job| job["forecast"]["permille"].as_u64() > Some(0)).unwrap();
    assert!(number(&first["scanned"]["rows"]) <= 2000, "progress within the rows of two seconds: {first:#}");
    // In the last seconds a third is less than the time between two measurements.
    let late: Vec<_> =
        pictures.iter().filter(|job| (whole / 2..whole - 3000).contains(&elapsed(job))).collect();
    assert!(late.len() >= 10, "{} pictures", late.len());
    for job in late {
        let left = whole - elapsed(job);
        let is_near = |end: &str| number(&job["forecast"][end]).abs_diff(left) <= left / 3;
        assert!(is_near("least_ms") && is_near("most_ms"), "{left} ms were left: {}", job["forecast"]);
    }
    for shown in [page, terminal.until("59999")] {
        for part in [" %", " s left", " of 60,000 rows", "KiB/s", "scan numbers.parquet, aggregate"] {
            assert!(shown.contains(part), "{part}: {shown}");
        }
    }
}

#[test]
fn a_query_of_a_minute_says_how_far_it_is_and_what_is_left() {
    std::thread::scope(|scope| {
        scope.spawn(|| a_minute_is_foretold("staged"));
        a_minute_is_foretold("auto");
    });
}

#[test]
fn stages_and_operators_tell_what_they_have_done_in_either_mode() {
    let cluster = Cluster::start(2, 1);
    let csv = cluster.script("flags.csv", "flag,name\nA,accepted\nN,new\nR,returned\n");
    let query = format!(
        "CREATE TEMPORARY VIEW flags (flag STRING, name STRING) USING csv OPTIONS (path '{}', header true);
         SELECT name, count(*) FROM lineitem JOIN flags ON flag = l_returnflag GROUP BY name ORDER BY name",
        csv.display()
    );
    let script = cluster.script("work.sql", &(TPCH.views(&TPCH.data(0.01)) + &query));
    for mode in ["pipelined", "staged"] {
        cluster.csv(
            "cluster",
            &script,
            &[&SPREAD[..], &["-c", &format!("firesteel.execution.mode={mode}")]].concat(),
        );
        let status = named_application(&cluster, "work.sql");
        let operators = || stages(&status).flat_map(|stage| items(&stage["work"], "operators"));
        let rows = |name: &str| {
            operators()
                .find(|one| one["name"].as_str().unwrap().starts_with(name))
                .map(|one| number(&one["rows"]))
        };
        assert_eq!(
            ["scan lineitem", "scan flags", "join", "sort"].map(rows),
            [60_175, 3, 60_175, 3].map(Some),
            "{status:#}"
        );
        let scanned = &items(&status, "jobs").last().unwrap()["scanned"];
        assert!(scanned["total_rows"] == 60_178 && scanned["bytes"] == scanned["total_bytes"], "{scanned}");
        assert!(stages(&status).all(|stage| number(&stage["output_rows"]) > 0), "{status:#}");
        assert!(stages(&status).any(|stage| number(&stage["work"]["received_rows"]) > 0), "{status:#}");
        assert!(
            stages(&status).any(|stage| number(&stage["work"]["max_task_received_rows"]) > 0),
            "{status:#}"
        );
        assert!(
            operators().any(|one| one["name"] == "join flags.csv" && number(&one["peak_memory_bytes"]) > 0),
            "{status:#}"
        );
        let log = cluster.run(["logs", &only_application(&cluster), "--stderr"]);
        assert!((log.stdout + &log.stderr).contains("60,178 rows; gave 3 rows"), "{}", log.stderr);
    }
}

#[test]
fn a_stage_names_its_most_frequent_key() {
    let cluster = Cluster::start(2, 1);
    let query = "SELECT max(n) FROM (SELECT row_number() OVER (PARTITION BY shop ORDER BY id) AS n
        FROM (SELECT id, CASE WHEN id % 4 > 0 THEN 7 ELSE id END AS shop FROM sales))";
    let sales = cluster.dir().join("sales");
    for part in 0..2 {
        write_parquet("SELECT * FROM range(50000)", &sales.join(format!("{part}.parquet")));
    }
    let script =
        cluster.script("skew.sql", &[SPREAD_SMALL_TABLES, &parquet_view("sales", &sales), query].concat());
    cluster.csv("cluster", &script, &SPREAD);

    let status = named_application(&cluster, "skew.sql");
    let named = stages(&status).find(|stage| stage["work"]["frequent_key"] == "shop = 7");
    let rows = named.map(|stage| number(&stage["work"]["frequent_key_rows"]));
    assert!(rows.is_some_and(|rows| (60_000..80_000).contains(&rows)), "{status:#}");
}

#[test]
fn a_long_commit_says_its_phase_and_what_is_left() {
    let cluster = Cluster::start(1, 1);
    let table = cluster.dir().join("t");
    std::fs::create_dir(&table).unwrap();
    let report = |phase: &str, fraction: Option<f64>| {
        std::fs::write(table.join("next"), json!([phase, fraction]).to_string()).unwrap();
        std::fs::rename(table.join("next"), table.join("hold")).unwrap();
    };
    report("building indexes", Some(0.25));
    let sql =
        format!("CREATE TABLE t USING test_log LOCATION '{}' AS SELECT id FROM range(1000)", table.display());
    let terminal = Terminal::start(cluster.submit([
        &format!("--conf=spark.sql.warehouse.dir={}/warehouse", cluster.dir().display()),
        "--name",
        "commit",
        "-c",
        "firesteel.test.functions=true",
        "-e",
        &sql,
    ]));
    let id = named_application(&cluster, "commit")["id"].as_str().unwrap().to_owned();
    let job_when = |what: &str, holds: &dyn Fn(&Value) -> bool| {
        wait_for(what, Duration::from_secs(60), || {
            let answer = cluster.get(&cluster.ui(), &format!("/api/firesteel/v1/applications/{id}")).unwrap();
            let (_head, json) = answer.split_once("\r\n\r\n").unwrap();
            let job = serde_json::from_str::<Value>(json).unwrap()["jobs"][0].clone();
            if holds(&job) { Ok(job) } else { Err(answer) }
        })
    };
    let page = || cluster.get(&cluster.ui(), &format!("/app/{id}/statement/1")).unwrap();

    let job = job_when("the first phase", &|job| job["commit"].is_object());
    assert_eq!(job["commit"], json!({"phase": "building indexes", "permille": 250, "left_ms": 0}));
    report("building indexes", Some(0.26));
    job_when("the time left", &|job| job["commit"]["left_ms"].as_u64() > Some(0));
    for shown in [page(), terminal.until("building indexes · 26 % · up to ")] {
        assert!(["building indexes", " · 26 % · up to "].iter().all(|part| shown.contains(part)), "{shown}");
    }

    report("publishing", None);
    let job = job_when("the second phase", &|job| job["commit"]["phase"] == "publishing");
    assert_eq!(job["commit"], json!({"phase": "publishing", "permille": 0, "left_ms": 0}));
    assert!(page().contains("<strong>publishing</strong></span>"), "{}", page());
    terminal.until("statement 1/1 · publishing");

    std::fs::remove_file(table.join("hold")).unwrap();
    let job = job_when("the end", &|job| job["state"] == "SUCCEEDED");
    assert_eq!((&job["commit"], &job["written_rows"]), (&Value::Null, &json!(1000)));
}
