//! What an SQL script may hold, and what its user sees.

use firesteel_tests::cluster::{Cluster, Run, binary};
use firesteel_tests::status::{items, only_application, status};
use firesteel_tests::suite::{SPREAD_SMALL_TABLES, TPCH, csv_view};
use std::ffi::OsString;
use std::fs::Permissions;
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::Path;

fn submit(cluster: &Cluster, args: &[&str], script: &Path) -> Run {
    let args: Vec<OsString> =
        args.iter().map(OsString::from).chain([script.as_os_str().to_owned()]).collect();
    cluster.run(args)
}

#[test]
fn a_target_that_cannot_be_written_is_named() {
    let cluster = Cluster::start(1, 1);
    let script = cluster
        .script("target.sql", "INSERT OVERWRITE DIRECTORY '/proc/firesteel/out' USING csv SELECT 1 AS a;");
    for mode in ["staged", "pipelined"] {
        let mode = format!("firesteel.execution.mode={mode}");
        let run = submit(&cluster, &["--conf", &mode], &script);
        assert_eq!(run.code, 1, "{}", run.stderr);
        assert!(run.stderr.contains("/proc/firesteel") && run.stderr.contains("hint: "), "{}", run.stderr);
        assert!(!run.stderr.contains("bug"), "{}", run.stderr);
    }
}

/// Each executor would leave its part of the rows on its own machine.
#[test]
fn a_directory_that_workers_do_not_share_is_refused_before_any_work() {
    let mut cluster = Cluster::start(1, 1);
    let shared = cluster.dir().join("shared");
    std::fs::create_dir(&shared).unwrap();
    // The second worker stands for a machine that has not mounted it.
    cluster.worker_args = vec!["--hide".to_owned(), shared.display().to_string()];
    cluster.add_worker();
    std::fs::write(cluster.dir().join("in.csv"), "a\n1\n2\n").unwrap();
    let script = cluster.script(
        "unshared.sql",
        &format!(
            "{}INSERT OVERWRITE DIRECTORY '{}/out' USING parquet SELECT a, count(*) AS n FROM t GROUP BY a",
            csv_view("t", &cluster.dir().join("in.csv")),
            shared.display()
        ),
    );
    for mode in ["staged", "pipelined"] {
        let run = submit(&cluster, &["--conf", &format!("firesteel.execution.mode={mode}")], &script);
        assert_eq!(run.code, 1, "{mode}: {}", run.stderr);
        // Where a sandbox has no mounts, what is hidden is not empty but closed.
        let told = ["is not the same directory for all executors", "nothing can be written to"];
        assert!(told.iter().any(|told| run.stderr.contains(told)), "{mode}: {}", run.stderr);
        assert_eq!(std::fs::read_dir(&shared).unwrap().count(), 0, "{mode}: nothing is left");
    }
}

/// In client mode the driver is another user's, who could not touch the workers' files.
#[test]
fn a_directory_is_put_into_place_by_the_user_who_has_written_it() {
    let is_root = rustix::process::geteuid().is_root();
    let mut cluster = Cluster::start_replicated_with(1, 0, 1, &["--trust-accounts=700000-700009"]);
    cluster.open_to_others();
    cluster.worker_args = vec!["--executor-ports".to_owned(), "20000-29999".to_owned()];
    if is_root {
        let own_users = ["--run-as", "700000-700009", "--sandbox", "require=identity"];
        cluster.worker_args.extend(own_users.map(str::to_owned));
    }
    for _ in 0..2 {
        cluster.add_worker();
    }
    let tables = cluster.dir().join("tables");
    std::fs::create_dir(&tables).unwrap();
    std::fs::set_permissions(&tables, Permissions::from_mode(0o777)).unwrap();
    std::fs::write(tables.join("in.csv"), "a\n1\n2\n").unwrap();
    let dir = tables.display();
    for mode in ["staged", "pipelined"] {
        let script = cluster.script(
            "own.sql",
            &format!(
                "INSERT OVERWRITE DIRECTORY '{dir}/{mode}' USING parquet SELECT a, count(*) AS n FROM '{dir}/in.csv' GROUP BY a;
                 SELECT a, n FROM parquet.`{dir}/{mode}` ORDER BY a"
            ),
        );
        let execution = format!("firesteel.execution.mode={mode}");
        assert_eq!(cluster.csv("client", &script, &["--conf", &execution]), "a,n\n1,1\n2,1\n", "{mode}");
        let owner = tables.join(mode).metadata().unwrap().uid();
        assert_eq!((700_000..700_010).contains(&owner), is_root, "{mode}: {owner}");
        let left = std::fs::read_dir(&tables).unwrap().flatten().map(|entry| entry.file_name());
        assert_eq!(left.filter(|name| name.to_string_lossy().starts_with('.')).count(), 0, "{mode}");
    }
    let application = status(&cluster, &only_application(&cluster));
    let ports: Vec<u16> = items(&application, "executors")
        .filter_map(|executor| executor["address"].as_str()?.rsplit(':').next()?.parse().ok())
        .collect();
    assert!(!ports.is_empty() && ports.iter().all(|port| (20_000..30_000).contains(port)), "{ports:?}");
}

#[test]
fn a_script_of_every_statement_runs_in_both_modes() {
    let cluster = Cluster::start(2, 2);
    for mode in ["client", "cluster"] {
        let out = cluster.dir().join(format!("out-{mode}"));
        std::fs::create_dir(&out).unwrap();
        let dir = out.display();
        std::fs::write(out.join("in.csv"), "id,name\n1,ana\n2,\"b, c\"\n3,\n").unwrap();
        std::fs::create_dir(out.join("json")).unwrap();
        std::fs::write(out.join("json/a.json"), "{\"id\":1,\"x\":0.5}\n{\"id\":3,\"x\":1.5}\n").unwrap();
        let script = cluster.script(
            &format!("all-{mode}.sql"),
            &format!(
                "-- every kind of statement
                 SET datafusion.execution.batch_size = 1000;
                 CREATE TABLE people USING csv OPTIONS (header true, inferSchema true) LOCATION '{dir}/in.csv';
                 CREATE TABLE xs USING json LOCATION '{dir}/json/';
                 CREATE VIEW joined AS SELECT p.id, p.name, x.x FROM people p JOIN xs x ON p.id = x.id;
                 SELECT count(*) AS n, sum(x) AS s FROM joined;
                 CREATE TABLE copied USING parquet LOCATION '{dir}/copied/' AS SELECT * FROM joined;
                 INSERT INTO copied VALUES (9, 'z', 9.5);
                 SELECT id FROM copied ORDER BY id;
                 EXPLAIN SELECT count(*) FROM joined;
                 EXPLAIN ANALYZE SELECT count(*) FROM joined;
                 SHOW TABLES;
                 SELECT 7 / 2 AS half"
            ),
        );
        let warehouse = format!("--conf=spark.sql.warehouse.dir={dir}/warehouse");
        let run = submit(&cluster, &["--deploy-mode", mode, "-o", "csv", &warehouse], &script);
        assert_eq!(run.code, 0, "{mode}: {}\n{}", run.stderr, cluster.logs());
        assert!(run.stdout.starts_with("n,s\n2,2.0\n\nid\n1\n3\n9\n\nplan\n"), "{}", run.stdout);
        assert!(run.stdout.contains("DistributedExec"), "EXPLAIN shows the stages: {}", run.stdout);
        assert!(
            run.stdout.contains("output_rows"),
            "EXPLAIN ANALYZE shows what was measured: {}",
            run.stdout
        );
        assert!(run.stdout.contains("joined"), "SHOW TABLES");
        assert!(run.stdout.ends_with("\n\nhalf\n3.5\n"), "{}", run.stdout);
        let hidden: Vec<_> = std::fs::read_dir(&out)
            .unwrap()
            .flatten()
            .filter(|e| e.file_name().to_string_lossy().starts_with('.'))
            .collect();
        assert!(hidden.is_empty(), "staging directories are gone: {hidden:?}");
    }
    cluster.assert_clean();
}

#[test]
fn relative_paths_start_where_submit_was_run() {
    let cluster = Cluster::start(1, 2);
    let home = cluster.dir().join("home");
    std::fs::create_dir(&home).unwrap();
    std::fs::write(home.join("in.csv"), "a\n4\n").unwrap();
    let script = cluster.script(
        "relative.sql",
        "INSERT OVERWRITE DIRECTORY 'out' USING json SELECT a * 2 AS b FROM 'in.csv'; SELECT * FROM json.`./out`",
    );
    for mode in ["client", "cluster"] {
        let run = Run::of(
            cluster
                .submit(["--deploy-mode", mode, "-o", "json"])
                .arg(&script)
                .current_dir(&home)
                .output()
                .unwrap(),
        );
        assert_eq!((run.code, run.stdout.as_str()), (0, "{\"b\":8}\n"), "{mode}: {}", run.stderr);
        std::fs::remove_dir_all(home.join("out")).unwrap();
    }
}

#[test]
fn tables_are_for_people() {
    let cluster = Cluster::start(1, 2);
    let script = cluster.script("t.sql", "SELECT 1 AS a, 'x' AS b UNION ALL SELECT 22, 'yy' ORDER BY a");
    let run = submit(&cluster, &["--deploy-mode", "cluster"], &script);
    assert_eq!(run.code, 0, "{}", run.stderr);
    assert_eq!(
        run.stdout,
        "+----+----+\n| a  | b  |\n+----+----+\n|  1 | x  |\n| 22 | yy |\n+----+----+\n(2 rows)\n"
    );
}

#[test]
fn errors_name_the_place_and_the_cause() {
    let cluster = Cluster::start(1, 2);
    for (name, sql, expected) in [
        ("syntax.sql", "SELECT 1;\nSELEC 2", "line 2, pos 0"),
        ("column.sql", "SELECT 1;\nSELECT\n  nope FROM (VALUES (1)) t(a)", "column.sql:2"),
        ("table.sql", "SELECT * FROM missing", "table.sql:1"),
        ("path.sql", "SELECT * FROM parquet.`/no/such/place/`", "/no/such/place"),
        ("format.sql", "INSERT OVERWRITE DIRECTORY 'x' USING nonsense SELECT 1", "DATA_SOURCE_NOT_FOUND"),
        ("copy.sql", "COPY (SELECT 1) TO 'x.csv'", "INSERT OVERWRITE DIRECTORY"),
        ("divide.sql", "SELECT 1;\n\nSELECT 1 / (a - a) FROM (VALUES (1)) t(a)", "divide.sql:3"),
    ] {
        let script = cluster.script(name, sql);
        for mode in ["client", "cluster"] {
            let run = submit(&cluster, &["--deploy-mode", mode, "-o", "csv"], &script);
            assert_eq!(run.code, 1, "{name} in {mode} mode: {}", run.stderr);
            assert!(run.stderr.contains(expected), "{name} in {mode} mode: {}", run.stderr);
            assert!(run.stderr.contains("error: "), "{name} in {mode} mode: {}", run.stderr);
            assert!(!run.stderr.contains("panicked"), "{}", run.stderr);
        }
    }
    // What ran before the failing statement has been shown.
    let script = cluster.script("half.sql", "SELECT 1 AS a; SELECT * FROM missing; SELECT 2 AS b");
    let run = submit(&cluster, &["--deploy-mode", "cluster", "-o", "csv"], &script);
    assert_eq!((run.code, run.stdout.as_str()), (1, "a\n1\n"), "{}", run.stderr);
    cluster.assert_clean();
}

#[test]
fn settings_are_checked_before_anything_runs() {
    let cluster = Cluster::start(1, 2);
    let script = cluster.script("one.sql", "SELECT 1");
    for more in [&[][..], &["--deploy-mode", "cluster"], &["--dry-run"]] {
        let flags = [more, &["--conf", "firesteel.result.bufferSiz=1m"]].concat();
        let run = submit(&cluster, &flags, &script);
        assert_eq!(run.code, 2, "{}", run.stderr);
        assert!(run.stderr.contains("did you mean firesteel.result.bufferSize"), "{}", run.stderr);
    }
    assert_eq!(cluster.run(["list", "-o", "jsonl"]).stdout, "", "nothing was submitted");
    // Not after the statements before it, which may take long.
    let set = cluster.script("set.sql", "SELECT 1;\nSET datafusion.execution.batchsize = 7");
    let run = submit(&cluster, &[], &set);
    assert_eq!((run.code, run.stdout.as_str()), (1, ""), "{}", run.stderr);
    assert!(run.stderr.contains("set.sql:2: ") && run.stderr.contains("is not a setting"), "{}", run.stderr);
}

#[test]
fn results_larger_than_the_buffer_stream_through() {
    let cluster = Cluster::start(2, 1);
    let data = TPCH.data(0.01);
    let sql = format!("{}SELECT l_orderkey, l_linenumber, l_comment FROM lineitem", TPCH.views(&data));
    let script = cluster.script("large.sql", &sql);
    for mode in ["client", "cluster"] {
        let run = submit(
            &cluster,
            &["--deploy-mode", mode, "-o", "csv", "--conf", "firesteel.result.bufferSize=1m"],
            &script,
        );
        assert_eq!(run.code, 0, "{mode}: {}", run.stderr);
        assert_eq!(run.stdout.lines().count(), 60_175 + 1, "{mode}");
    }
}

/// Over 16 MiB of the result have reached the driver when the last rows stand still.
#[test]
fn an_executor_killed_while_it_sends_a_large_result_ends_no_query() {
    const ROWS: usize = 40_000;
    let cluster = Cluster::start(2, 1);
    let signals = firesteel_tests::hold::signals(&cluster, "signals");
    let sql = format!(
        "SELECT test_hold(id, {ROWS} - 1, '{}') AS n,
                repeat(CAST(id % 10 AS STRING), 700) AS text FROM range({ROWS})",
        signals.display()
    );
    let script = cluster.script("large.sql", &sql);
    let mut submit = cluster.submit(["-o", "csv", "--conf=firesteel.test.functions=true"]);
    let started = firesteel_tests::cluster::Started::of(submit.arg(script));
    let held = firesteel_tests::hold::wait(&cluster, &signals, 1);
    firesteel_tests::procs::kill(cluster.executor(*held.first().unwrap()).pid, rustix::process::Signal::KILL);
    firesteel_tests::hold::go(&signals);

    let run = started.finish();
    assert_eq!((run.code, run.stdout.lines().count()), (0, ROWS + 1), "{}", run.stderr);
}

/// Joins and groups of a few rows do not pay for a shuffle.
#[test]
fn a_small_query_is_one_task() {
    let cluster = Cluster::start(2, 1);
    let sql = format!(
        "{}EXPLAIN SELECT n_name, count(*) AS n FROM nation JOIN supplier ON n_nationkey = s_nationkey
           JOIN lineitem ON l_suppkey = s_suppkey GROUP BY n_name ORDER BY n;",
        TPCH.views(&TPCH.data(0.01)).replace(SPREAD_SMALL_TABLES, "")
    );
    let plan = cluster.csv("client", &cluster.script("small.sql", &sql), &["--num-executors", "2"]);
    assert!(plan.contains("Stage 1 ── tasks=1") && !plan.contains("NetworkShuffleExec"), "{plan}");
    assert!(plan.contains("mode: pipelined (auto: 1 MiB of files"), "{plan}");
}

/// The distributed planner has ways of its own for these.
#[test]
fn statements_mean_what_they_mean_in_one_process() {
    let cluster = Cluster::start(2, 2);
    let dir = cluster.dir().join("numbers");
    std::fs::create_dir(&dir).unwrap();
    for file in 0..4 {
        let lines: String = (0..10).map(|n| format!("{}\n", 10 * file + n)).collect();
        std::fs::write(dir.join(format!("{file}.csv")), format!("v\n{lines}")).unwrap();
    }
    let table = SPREAD_SMALL_TABLES.to_owned() + &csv_view("t", &dir);
    let statements = "
        WITH RECURSIVE n AS (SELECT 1 AS i, 0 AS before UNION ALL SELECT i + 1, i FROM n WHERE i < 90)
          SELECT sum(i) AS i, sum(before) AS b FROM n;
        WITH RECURSIVE reached AS (SELECT min(v) AS v FROM t UNION ALL SELECT t.v FROM t JOIN reached r ON t.v = r.v + 1)
          SELECT count(*) AS n, max(v) AS v FROM reached;
        SELECT v FROM t WHERE v > (SELECT DISTINCT v FROM t WHERE v = 30) ORDER BY v;
        SELECT v, (SELECT v FROM t WHERE v = 41) AS nothing FROM t WHERE v < 3 ORDER BY v;
        SELECT v FROM t ORDER BY v % (SELECT max(v) FROM t WHERE v < 4), v;
        SELECT sum(v div (SELECT min(v) + 2 FROM t)) AS s FROM t;
        SELECT v, sum(v * (SELECT count(*) FROM t)) OVER (ORDER BY v) AS s FROM t ORDER BY v;
        SELECT v FROM t WHERE v NOT IN (SELECT v FROM t WHERE v > 5) ORDER BY v;
        SELECT v FROM t WHERE v NOT IN (SELECT nullif(v, 7) FROM t WHERE v < 9) ORDER BY v;
        SELECT w FROM (SELECT nullif(v, 7) AS w FROM t) AS u WHERE w NOT IN (SELECT v FROM t WHERE v > 5) ORDER BY w;
        SELECT w FROM (SELECT nullif(v, 7) AS w FROM t) AS u WHERE w NOT IN (SELECT v FROM t WHERE v > 99) ORDER BY w;
        SELECT v FROM t WHERE v NOT IN (SELECT v FROM t ORDER BY v DESC LIMIT 30) ORDER BY v;
    ";
    let script = cluster.script("statements.sql", &format!("{table}{statements}"));
    let local = Run::of(
        std::process::Command::new(binary("firesteel-engine"))
            .args(["local", "-o", "csv"])
            .arg(&script)
            .output()
            .expect("it runs"),
    );
    assert_eq!(local.code, 0, "{}", local.stderr);
    let two_rows = cluster
        .script("two.sql", &format!("{table}SELECT v FROM t WHERE v > (SELECT v FROM t WHERE v < 2);"));
    for mode in ["staged", "pipelined"] {
        let mode = format!("firesteel.execution.mode={mode}");
        let flags =
            ["--conf", &mode, "--conf", "firesteel.scan.bytesPerPartition=16", "--num-executors", "2"];
        assert_eq!(cluster.csv("client", &script, &flags), local.stdout, "{mode}");
        let run = submit(&cluster, &flags, &two_rows);
        assert!(
            run.code == 1 && run.stderr.contains("more than one row"),
            "{mode}: {}\n{}",
            run.stdout,
            run.stderr
        );
    }
}

/// Far more sorted rows than a connection holds for who is slow to take them.
#[test]
fn sorted_rows_come_through_a_small_buffer() {
    let cluster = Cluster::start(2, 2);
    let sql = format!(
        "{}SET distributed.worker_connection_buffer_budget_bytes = 20000;
           SET datafusion.execution.batch_size = 100;
           SELECT l_comment, l_orderkey, l_linenumber FROM lineitem ORDER BY l_comment, l_orderkey, l_linenumber;",
        TPCH.views(&TPCH.data(0.01))
    );
    let script = cluster.script("sorted.sql", &sql);
    let flags = [
        ["--conf", "firesteel.execution.mode=pipelined"],
        ["--conf", "firesteel.scan.bytesPerPartition=32k"],
        ["--num-executors", "2"],
        ["--timeout", "120s"],
    ];
    let rows = cluster.csv("client", &script, flags.as_flattened());
    assert_eq!(rows.lines().count(), 60_175 + 1);
}

#[test]
fn the_engines_options_and_measurements_work_in_scripts() {
    let cluster = Cluster::start(1, 2);
    let run = |script: &str| cluster.run(["-o", "csv", "-e", script]);
    let query = "SELECT id % 3 AS k, count(*) AS n FROM range(1000) GROUP BY k";

    let measured = run(&format!("EXPLAIN ANALYZE {query}"));
    assert!(measured.stdout.contains("output_rows=3"), "{}{}", measured.stdout, measured.stderr);

    // The session has begun by then.
    let changed =
        run(&format!("SELECT 1; SET datafusion.execution.batch_size = '50'; EXPLAIN ANALYZE {query}"));
    let has_small_batches = |run: &Run| run.stdout.contains("output_batches=20");
    assert!(has_small_batches(&changed) && !has_small_batches(&measured), "{}", changed.stdout);

    for (setting, cause) in [
        ("datafusion.execution.batch_sise = 4", "batch_sise"),
        ("datafusion.execution.target_partitions = 1", "at least 2 partitions"),
        ("firesteel.execution.mode = staged", "belongs to the application"),
    ] {
        let refused = run(&format!("SELECT 1; SET {setting}; {query}"));
        assert!(refused.code == 1 && refused.stderr.contains(cause), "{setting}: {}", refused.stderr);
    }
}
