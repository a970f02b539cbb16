//! Staged execution when something dies: what is lost runs again, nothing else does, and the rows are right.
//!
//! `test_hold` and `test_fail` (engine/execution/runtime/src/test_functions.rs) say when a task stands still or fails, so that each kill hits
//! what it is meant to hit.

use firesteel_tests::cluster::{Cluster, Run, Started, binary, executor_number};
use firesteel_tests::hold::{self, held};
use firesteel_tests::procs::{self, wait_for};
use firesteel_tests::status::{items, named_application, only_application, spilled_bytes, stages, status};
use firesteel_tests::suite::{STAGED, TPCH};
use rustix::process::Signal;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::time::Duration;

const LIMIT: Duration = Duration::from_secs(60);
/// For tests that count attempts: a machine that stalls while a task stands still would have the task copied.
const NO_COPIES: [&str; 2] = ["--conf", "firesteel.speculation=false"];
/// Of a query whose map stage is the scan and partial aggregation of lineitem, and whose reduce stage is the rest.
const EXPECTED: &str =
    "SELECT l_linenumber AS k, count(*) AS n, sum(l_quantity) AS q FROM lineitem GROUP BY k ORDER BY k;";

/// A cluster, and the directory through which its test functions talk to the test.
struct Lab {
    cluster: Cluster,
    signals: PathBuf,
}

impl Lab {
    fn start(workers: usize, cores: u32) -> Self {
        let cluster = Cluster::start(workers, cores);
        let signals = hold::signals(&cluster, "signals");
        Self { cluster, signals }
    }

    fn tables(&self) -> String {
        TPCH.views(&TPCH.data(0.01))
    }

    fn submit(&self, sql: &str, more: &[&str]) -> Started {
        let script = self.cluster.script("staged.sql", &format!("{}{sql}\n", self.tables()));
        Started::of(self.cluster.submit(STAGED.iter().chain(more)).arg(&script))
    }

    /// A table of numbered rows, in one file that can be cut into very many pieces.
    fn many(&self, rows: u64) -> String {
        let file = self.cluster.dir().join("many.csv");
        let lines: String = (0..rows).map(|n| format!("{},{n:06}\n", n % 7)).collect();
        std::fs::write(&file, format!("k,v\n{lines}")).unwrap();
        format!(
            "CREATE TEMPORARY VIEW many (k BIGINT, v BIGINT) USING csv OPTIONS (path '{}', header true);\n",
            file.display()
        )
    }

    /// The right rows, from the same cluster without any fault.
    fn expected(&self) -> String {
        let script = self.cluster.script("expected.sql", &format!("{}{EXPECTED}\n", self.tables()));
        self.cluster.csv("client", &script, &["--conf", "firesteel.execution.mode=pipelined"])
    }

    /// Tasks that stand still, by their executors' numbers.
    fn held(&self, at_least: usize) -> BTreeSet<u32> {
        hold::wait(&self.cluster, &self.signals, at_least)
    }

    fn go(&self) {
        hold::go(&self.signals);
    }

    fn finish(&self, child: Started) -> Run {
        let run = child.finish();
        assert_eq!(run.code, 0, "{}\n{}", run.stderr, self.cluster.logs());
        run
    }

    /// The application that reads `staged.sql`.
    fn status(&self) -> Value {
        named_application(&self.cluster, "staged.sql")
    }
}

/// The count and the sum of `v` for each `k` of [`Lab::many`].
fn groups_of_many(rows: u64) -> String {
    let group = |k: u64| {
        let values = (0..rows).filter(|n| n % 7 == k);
        format!("{k},{},{}\n", values.clone().count(), values.sum::<u64>())
    };
    format!("k,n,s\n{}", (0..7).map(group).collect::<String>())
}

/// A query whose map tasks stand still at a row that one of them has.
fn hold_in_map(signals: &Path) -> String {
    format!(
        "SELECT l_linenumber AS k, count(*) AS n, sum(q) AS q FROM
           (SELECT l_linenumber, CASE WHEN test_hold(l_orderkey, 1, '{}') > 0 THEN l_quantity END AS q FROM lineitem)
         GROUP BY k ORDER BY k;",
        signals.display()
    )
}

/// A query whose reduce tasks stand still at one group each: the map stage is complete then.
fn hold_in_reduce(signals: &Path) -> String {
    format!(
        "SELECT test_hold(k, 3, '{}') AS k, n, q FROM
           (SELECT l_linenumber AS k, count(*) AS n, sum(l_quantity) AS q FROM lineitem GROUP BY k) ORDER BY k;",
        signals.display()
    )
}

/// Attempts of the map stage that were not the first of their task.
fn map_tasks_again(status: &Value) -> u64 {
    map_stage(status)["again"].as_u64().unwrap_or_else(|| panic!("{status}"))
}

fn map_stage(status: &Value) -> &Value {
    stages(status).min_by_key(|stage| stage["id"].as_u64()).unwrap_or_else(|| panic!("{status}"))
}

#[test]
fn an_executor_that_dies_in_the_map_stage_costs_the_tasks_it_ran() {
    let lab = Lab::start(2, 1);
    let expected = lab.expected();
    let child = lab.submit(&hold_in_map(&lab.signals), &NO_COPIES);
    let held = lab.held(1);
    procs::kill(lab.cluster.executor(*held.first().unwrap()).pid, Signal::KILL);
    lab.go();
    assert_eq!(lab.finish(child).stdout, expected);
    let status = lab.status();
    assert_eq!(map_tasks_again(&status), 1, "{status:#}");
    lab.cluster.assert_clean();
}

#[test]
fn an_executor_that_dies_after_the_map_stage_costs_no_map_task() {
    let lab = Lab::start(2, 1);
    let expected = lab.expected();
    let child = lab.submit(&hold_in_reduce(&lab.signals), &[]);
    let held = lab.held(1);
    // All of them, one after the other: whoever ran map tasks is among them.
    for executor in lab.cluster.engines("executor") {
        procs::kill(executor.pid, Signal::KILL);
    }
    assert!(!held.is_empty());
    lab.go();
    assert_eq!(lab.finish(child).stdout, expected);
    let status = lab.status();
    assert_eq!(map_tasks_again(&status), 0, "{status:#}");
    assert!(stages(&status).any(|stage| stage["again"].as_u64() > Some(0)), "{status:#}");
}

#[test]
fn a_worker_that_dies_costs_exactly_its_map_outputs() {
    let mut lab = Lab::start(3, 1);
    // Every map task stands still, too, until both executors have one, however late one of them comes.
    let both = hold::signals(&lab.cluster, "both");
    let sql = format!(
        "{} SELECT test_hold(k, 3, '{}') AS k, n, s FROM
           (SELECT k, count(*) AS n, sum(v) AS s FROM many WHERE test_hold(k, 1, '{}') >= 0 GROUP BY k) ORDER BY k;",
        lab.many(60_000),
        lab.signals.display(),
        both.display()
    );
    let more = ["--num-executors", "2", "--conf", "firesteel.scan.bytesPerPartition=20k"];
    let child = lab.submit(&sql, &[&NO_COPIES[..], &more].concat());
    hold::wait(&lab.cluster, &both, 2);
    hold::go(&both);
    let held = lab.held(1);
    // The worker whose executor does not stand still.
    let other = lab
        .cluster
        .engines("executor")
        .into_iter()
        .find(|e| executor_number(e).is_some_and(|n| !held.contains(&n)))
        .unwrap();
    let before = wait_for("the map stage's end to be told", LIMIT, || {
        let status = lab.status();
        let done = stages(&status)
            .min_by_key(|stage| stage["id"].as_u64())
            .is_some_and(|stage| items(stage, "tasks").all(|task| task["state"] == "SUCCEEDED"));
        if done { Ok(status) } else { Err(status.to_string()) }
    });
    let number = executor_number(&other).unwrap();
    let lost = items(map_stage(&before), "tasks").filter(|task| task["executor"] == number).count() as u64;
    assert!(lost > 0, "{before:#}");
    let worker = (0..3).find(|&w| other.cwd.starts_with(lab.cluster.worker_dir(w))).unwrap();
    lab.cluster.workers[worker].kill();
    lab.go();
    assert_eq!(lab.finish(child).stdout, groups_of_many(60_000));
    let status = lab.status();
    let again = map_tasks_again(&status);
    // What the held task had read already need not come back.
    assert!(again <= lost, "{again} of {lost} ran again: {status:#}");
}

/// One task sums up rows that chance has picked, and many read its sum. It dies with a part of these rows: the next sum is another one,
/// also for those that have read the first.
#[test]
fn nobody_keeps_what_came_of_rows_that_are_others_now() {
    let mut lab = Lab::start(3, 1);
    let both = hold::signals(&lab.cluster, "both");
    let sql = format!(
        "{} SELECT count(DISTINCT picked.s) AS n FROM
           (SELECT sum(v) AS s FROM many WHERE test_hold(k, 1, '{}') >= 0 AND random() < 0.5) picked
           CROSS JOIN many WHERE test_hold(many.v, 30000, '{}') >= 0;",
        lab.many(60_000),
        both.display(),
        lab.signals.display()
    );
    let more = ["--num-executors", "2", "--conf", "firesteel.scan.bytesPerPartition=20k"];
    let child = lab.submit(&sql, &[&NO_COPIES[..], &more].concat());
    hold::wait(&lab.cluster, &both, 2);
    hold::go(&both);
    lab.held(1);
    let summed_by = wait_for("all readers but the one that stands still", LIMIT, || {
        let status = lab.status();
        let done = |stage: &Value| items(stage, "tasks").filter(|task| task["state"] == "SUCCEEDED").count();
        let all_but_one = |stage: &Value| done(stage) > 0 && done(stage) + 1 == items(stage, "tasks").count();
        let read = stages(&status).any(all_but_one);
        let sum = stages(&status).find(|stage| stage["task_count"] == 1 && done(stage) == 1);
        let executor = sum.and_then(|stage| stage["tasks"][0]["executor"].as_u64());
        executor.filter(|_| read).ok_or_else(|| status.to_string())
    });
    let executor = lab.cluster.executor(summed_by as u32);
    let worker = (0..3).find(|&w| executor.cwd.starts_with(lab.cluster.worker_dir(w))).unwrap();
    lab.cluster.workers[worker].kill();
    std::fs::remove_dir_all(lab.cluster.worker_dir(worker).join("shuffle")).unwrap();
    lab.go();
    assert_eq!(lab.finish(child).stdout, "n\n1\n");
}

#[test]
fn a_worker_that_dies_in_the_map_stage() {
    let mut lab = Lab::start(3, 1);
    let expected = lab.expected();
    let more = [&NO_COPIES[..], &["--num-executors", "2"]].concat();
    let child = lab.submit(&hold_in_map(&lab.signals), &more);
    let held = *lab.held(1).first().unwrap();
    let executor = lab.cluster.executor(held);
    let worker = (0..3).find(|&w| executor.cwd.starts_with(lab.cluster.worker_dir(w))).unwrap();
    lab.cluster.workers[worker].kill();
    lab.go();
    assert_eq!(lab.finish(child).stdout, expected);
    assert!(map_tasks_again(&lab.status()) > 0);
}

/// On machines of their own, workers' files can be read through their daemons alone. Executors outlive these, and the files do, too.
#[test]
fn a_daemon_that_is_away_for_a_while_costs_no_map_task() {
    let mut cluster = Cluster::start(0, 1);
    let dirs = [0, 1, 2].map(|worker| cluster.worker_dir(worker).display().to_string()).join(",");
    cluster.worker_args = ["--adopt-within", "60s", "--hide", &dirs].map(str::to_owned).to_vec();
    for _ in 0..3 {
        cluster.add_worker();
    }
    let signals = hold::signals(&cluster, "signals");
    let mut lab = Lab { cluster, signals };
    let expected = lab.expected();
    let more = [&NO_COPIES[..], &["--num-executors", "2"]].concat();
    let child = lab.submit(&hold_in_map(&lab.signals), &more);
    let held = lab.held(1);
    let other = wait_for("map outputs of the executor that does not stand still", LIMIT, || {
        let status = lab.status();
        let map = stages(&status).min_by_key(|stage| stage["id"].as_u64()).into_iter();
        let done = map.flat_map(|stage| items(stage, "tasks")).filter(|task| task["state"] == "SUCCEEDED");
        let mut executors = done.filter_map(|task| Some(task["executor"].as_u64()? as u32));
        executors.find(|number| !held.contains(number)).ok_or_else(|| status.to_string())
    });
    // Both: what runs on one of them has to read what the other's executor has written.
    let workers = [other, *held.first().unwrap()].map(|number| {
        let executor = lab.cluster.executor(number);
        (0..3).find(|&w| executor.cwd.starts_with(lab.cluster.worker_dir(w))).unwrap()
    });
    for worker in workers {
        lab.cluster.workers[worker].kill();
    }
    lab.go();
    let id = lab.status()["id"].as_str().unwrap().to_owned();
    wait_for("the driver to wait for the daemon", LIMIT, || {
        let log = lab.cluster.run(["logs", &id, "--stderr"]);
        let text = log.stdout + &log.stderr;
        if text.contains("does not answer, but its executors do") { Ok(()) } else { Err(text) }
    });
    for worker in workers {
        lab.cluster.restart_worker(worker);
    }
    assert_eq!(lab.finish(child).stdout, expected);
    let status = lab.status();
    assert_eq!(map_tasks_again(&status), 0, "{status:#}");
}

/// Nothing ever lets the first attempt go on: only a copy can end the query.
#[test]
fn a_task_that_stands_still_gets_a_copy_elsewhere() {
    let lab = Lab::start(2, 1);
    let expected = lab.expected();
    let sql = hold_in_map(&lab.signals).replace("test_hold", "test_hold_once");
    assert_eq!(lab.finish(lab.submit(&sql, &[])).stdout, expected);
    assert_eq!(held(&lab.signals).len(), 1);
    let status = lab.status();
    assert_eq!(map_tasks_again(&status), 0, "{status:#}");
    let map = map_stage(&status);
    assert_eq!(map["attempts"].as_u64(), map["task_count"].as_u64().map(|n| n + 1), "{status:#}");
}

#[test]
fn every_executor_at_once_three_times() {
    let lab = Lab::start(2, 1);
    let expected = lab.expected();
    let child = lab.submit(&hold_in_reduce(&lab.signals), &[]);
    let mut killed = BTreeSet::new();
    for _ in 0..3 {
        wait_for("a fresh executor that stands still", LIMIT, || {
            let held = held(&lab.signals);
            if held.is_subset(&killed) { Err(format!("{held:?}\n{}", lab.cluster.logs())) } else { Ok(()) }
        });
        for executor in lab.cluster.engines("executor") {
            procs::kill(executor.pid, Signal::KILL);
            killed.extend(executor_number(&executor));
        }
    }
    lab.go();
    assert_eq!(lab.finish(child).stdout, expected);
    assert_eq!(map_tasks_again(&lab.status()), 0);
}

#[test]
fn a_task_that_fails_is_tried_again_and_a_hopeless_one_ends_the_query() {
    let lab = Lab::start(2, 1);
    let expected = lab.expected();
    let failing = |times: u32| {
        format!(
            "SELECT l_linenumber AS k, count(*) AS n, sum(q) AS q FROM
               (SELECT l_linenumber, CASE WHEN test_fail(l_orderkey, '{}', {times}) > 0 THEN l_quantity END AS q
                FROM lineitem)
             GROUP BY k ORDER BY k;",
            lab.signals.display()
        )
    };
    // Two failing batches could be those of two partitions in one attempt.
    let run = lab.finish(lab.submit(&failing(1), &[]));
    assert_eq!(run.stdout, expected);
    let status = lab.status();
    assert_eq!(map_tasks_again(&status), 1, "{status:#}");
    let run = lab.submit(&failing(1000), &["--name", "hopeless"]).finish();
    assert_eq!(run.code, 1, "{}", run.stderr);
    assert!(
        run.stderr.contains("failed 4 times") && run.stderr.contains("test_fail fails"),
        "{}",
        run.stderr
    );
    assert!(run.stderr.contains("hint: submit logs "), "{}", run.stderr);
    lab.cluster.assert_clean();
}

/// What looks like the end of a stream of rows is none when a task of its own has panicked: here in the last stage, whose rows
/// nothing counts.
#[test]
fn a_panic_is_not_the_end_of_the_rows() {
    let lab = Lab::start(2, 1);
    let sql = |signals: &Path| {
        let signals = signals.display();
        format!("SELECT test_panic(l_orderkey, '{signals}', 1) AS k FROM lineitem WHERE l_linenumber = 7;")
    };
    let once = ["firesteel.execution.mode=pipelined", "firesteel.execution.maxRestarts=0"];
    let run = lab.submit(&sql(&lab.signals), &["--conf", once[0], "--conf", once[1]]).finish();
    assert_eq!(run.code, 1, "{}\n{} rows", run.stderr, run.stdout.lines().count());
    assert!(run.stderr.contains("a task panicked: test_panic panics, 1 of 1"), "{}", run.stderr);

    // Unless that is forbidden, it is tried again.
    let again = lab.cluster.dir().join("again");
    std::fs::create_dir(&again).unwrap();
    let run = lab.finish(lab.submit(&sql(&again), &["--name", "again"]));
    let whole = lab.finish(lab.submit("SELECT l_orderkey AS k FROM lineitem WHERE l_linenumber = 7;", &[]));
    let sorted = |run: &Run| {
        let mut lines: Vec<String> = run.stdout.lines().map(str::to_owned).collect();
        lines.sort_unstable();
        lines
    };
    assert!(sorted(&whole).len() > 1000);
    assert_eq!(sorted(&run), sorted(&whole));
}

#[test]
fn an_error_of_the_query_itself_is_not_repeated() {
    let lab = Lab::start(1, 1);
    let run = lab.submit("SELECT sum(100 / (l_linenumber - l_linenumber)) FROM lineitem;", &[]).finish();
    assert_eq!(run.code, 1);
    assert!(run.stderr.contains("DIVIDE_BY_ZERO"), "{}", run.stderr);
    let status = status(&lab.cluster, &only_application(&lab.cluster));
    assert!(stages(&status).all(|stage| stage["again"] == 0), "{status:#}");
}

#[test]
fn a_directory_is_written_once_however_often_its_task_runs() {
    let lab = Lab::start(2, 1);
    let out = lab.cluster.dir().join("out");
    let sql = format!(
        "INSERT OVERWRITE DIRECTORY '{1}' USING parquet
           SELECT test_fail(l_orderkey, '{0}', 1) AS l_orderkey, l_comment FROM lineitem ORDER BY l_comment;
         SELECT count(*) AS n, count(DISTINCT l_orderkey) AS o FROM parquet.`{1}`;",
        lab.signals.display(),
        out.display()
    );
    let copied = lab.finish(lab.submit(&sql, &[])).stdout;
    let script = lab.cluster.script(
        "count.sql",
        &format!("{}SELECT count(*) AS n, count(DISTINCT l_orderkey) AS o FROM lineitem;\n", lab.tables()),
    );
    assert_eq!(copied, lab.cluster.csv("client", &script, &[]));
    let left: Vec<_> = std::fs::read_dir(lab.cluster.dir())
        .unwrap()
        .flatten()
        .filter(|e| e.file_name().to_string_lossy().starts_with(".out"))
        .collect();
    assert!(left.is_empty(), "{left:?}");
}

/// Operators of both executors together may use about 52 MiB; the join's sides and what is sorted are several times that.
#[test]
fn a_working_set_of_four_times_the_memory_finishes_staged_and_auto() {
    let cluster = Cluster::start_with(2, 1, "2g");
    let engine = binary("firesteel-engine");
    let sql = format!(
        "{}SELECT count(*) AS n, sum(a.l_quantity) AS q, min(b.l_comment) AS c, max(b.l_shipinstruct) AS i
             FROM lineitem a JOIN lineitem b ON a.l_orderkey = b.l_orderkey AND a.l_linenumber = b.l_linenumber
             WHERE a.l_comment <= b.l_comment;
           SELECT sum(r % 1000 * l_linenumber) AS s FROM
             (SELECT row_number() OVER (ORDER BY l_comment, l_orderkey, l_linenumber) AS r, * FROM lineitem)
             WHERE l_shipinstruct <> l_comment;\n",
        TPCH.views(&TPCH.data(0.1))
    );
    let script = cluster.script("large.sql", &sql);
    let expected =
        std::process::Command::new(&engine).args(["local", "-o", "csv"]).arg(&script).output().unwrap();
    let expected = String::from_utf8(expected.stdout).unwrap();
    for mode in ["staged", "auto"] {
        let mode_setting = format!("firesteel.execution.mode={mode}");
        let rows = cluster.csv(
            "cluster",
            &script,
            &[
                "--executor-memory",
                "256m",
                "--conf",
                "firesteel.executor.memoryFraction=0.1",
                "--conf",
                "firesteel.scan.bytesPerPartition=2m",
                "--conf",
                &mode_setting,
                "--name",
                mode,
            ],
        );
        assert_eq!(rows, expected, "{mode}");
        // `auto` may find that it fits all the same, and what spills is told of staged queries alone.
        if mode == "staged" {
            let status = named_application(&cluster, mode);
            assert!(spilled_bytes(&status) > 0, "{status:#}");
            let staged = |job: &Value| job["mode"].as_str().is_none_or(|m| m.starts_with("staged"));
            assert!(items(&status, "jobs").all(staged), "{status:#}");
        }
    }
}

#[test]
fn explain_says_the_mode_and_analyze_measures_each_stage() {
    let lab = Lab::start(2, 1);
    let explained = lab.finish(lab.submit(&format!("EXPLAIN {EXPECTED}"), &[])).stdout;
    assert!(explained.contains("mode: staged (firesteel.execution.mode says so)"), "{explained}");
    let measured =
        lab.finish(lab.submit(&format!("EXPLAIN ANALYZE {EXPECTED}"), &["--name", "measured"])).stdout;
    assert!(measured.contains("Stage 1") && measured.contains("output_rows="), "{measured}");
    let by_task = format!("EXPLAIN ANALYZE VERBOSE {EXPECTED}");
    let by_task = lab.finish(lab.submit(&by_task, &["--name", "by-task"])).stdout;
    assert!(by_task.contains("output_rows={0:"), "{by_task}");
    let child = lab.submit(
        &format!("EXPLAIN {EXPECTED}"),
        &["--name", "auto", "--conf", "firesteel.execution.mode=auto"],
    );
    let explained = lab.finish(child).stdout;
    assert!(explained.contains("mode: pipelined (auto: "), "{explained}");
    // The first statement waits for the executor, of whose memory nothing is known before. Its operators may use 2.5 MiB.
    let child = lab.submit(
        "SELECT 1 AS one; EXPLAIN SELECT * FROM lineitem ORDER BY l_comment;",
        &[
            "--name",
            "large",
            "--num-executors",
            "1",
            "--executor-memory",
            "256m",
            "--conf",
            "firesteel.executor.memoryFraction=0.01",
            "--conf",
            "firesteel.execution.mode=auto",
        ],
    );
    let explained = lab.finish(child).stdout;
    assert!(explained.contains("mode: staged (auto: what joins and sorts hold of "), "{explained}");
}

/// The compression of text files travels with a plan, and a compressed file is never cut, however large it is.
#[test]
fn compressed_text_files_are_read_whole_in_both_modes() {
    /// Each compressed file is still larger than a partition.
    const ROWS: &str = "lineitem WHERE l_orderkey < 8000";
    const COMPRESSIONS: [(&str, &str, &[u8]); 3] =
        [("gzip", "gz", &[0x1f, 0x8b]), ("bzip2", "bz2", b"BZh"), ("zstd", "zst", &[0x28, 0xb5, 0x2f, 0xfd])];
    let lab = Lab::start(2, 1);
    let (mut writes, mut reads) = (String::new(), String::new());
    let mut files = Vec::new();
    for format in ["csv", "json"] {
        for (compression, suffix, magic) in COMPRESSIONS {
            let dir = lab.cluster.dir().join(format!("{format}-{compression}"));
            writes += &format!(
                "INSERT OVERWRITE DIRECTORY '{}' USING {format} OPTIONS (compression '{compression}', header true,
                     ignoreLeadingWhiteSpace false, ignoreTrailingWhiteSpace false)
                   SELECT /*+ COALESCE(1) */ l_orderkey, l_comment FROM {ROWS};\n",
                dir.display()
            );
            reads += &format!(
                "SELECT count(*) AS n, sum(l_orderkey) AS k, sum(length(l_comment)) AS c
                   FROM {format}.`{}` WITH (header true, inferSchema true);\n",
                dir.display()
            );
            files.push((dir, suffix, magic));
        }
    }
    let writes = lab.cluster.script("write.sql", &(TPCH.views(&TPCH.data(0.01)) + &writes));
    lab.cluster.csv("client", &writes, &[]);
    for (dir, suffix, magic) in files {
        let mut written = std::fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().path());
        let file = written.find(|file| file.extension().is_some_and(|found| found == suffix)).unwrap();
        assert!(std::fs::read(&file).unwrap().starts_with(magic), "{}", file.display());
        for copy in 1..3 {
            let name = file.file_name().unwrap().to_str().unwrap().replacen('0', &copy.to_string(), 1);
            std::fs::copy(&file, file.with_file_name(name)).unwrap();
        }
    }
    let script = lab.cluster.script(
        "sums.sql",
        &format!(
            "{}SELECT 3 * count(*) AS n, 3 * sum(l_orderkey) AS k, 3 * sum(length(l_comment)) AS c FROM {ROWS};\n",
            lab.tables()
        ),
    );
    let sums = lab.cluster.csv("client", &script, &[]);
    let expected = vec![sums; 2 * COMPRESSIONS.len()].join("\n");
    for mode in ["staged", "pipelined"] {
        let setting = format!("firesteel.execution.mode={mode}");
        let more = ["--name", mode, "--conf", &setting, "--conf", "firesteel.scan.bytesPerPartition=20k"];
        assert_eq!(lab.finish(lab.submit(&reads, &more)).stdout, expected, "{mode}");
    }
}

/// A limit inside of a query counts once, not once per task: of a collected join side, and of a scan.
#[test]
fn an_inner_limit_holds_for_all_tasks_together() {
    let lab = Lab::start(2, 2);
    let sql = format!(
        "{} SELECT count(DISTINCT d.v) AS n FROM many f JOIN (SELECT k, v FROM many LIMIT 10) d ON f.k = d.k;
         SELECT sum(n) AS n FROM (SELECT k, count(*) AS n FROM (SELECT k FROM many LIMIT 1000) GROUP BY k);",
        lab.many(60_000)
    );
    for mode in ["staged", "pipelined"] {
        let mode = format!("firesteel.execution.mode={mode}");
        let run = lab
            .finish(lab.submit(&sql, &["--conf", &mode, "--conf", "firesteel.scan.bytesPerPartition=20k"]));
        assert_eq!(run.stdout, "n\n10\n\nn\n1000\n", "{mode}");
    }
}

/// More inputs than may be read at once on both sides of a join, of which one waits for the other.
#[test]
fn a_join_of_many_inputs_does_not_wait_for_itself() {
    let lab = Lab::start(2, 1);
    let sql = format!(
        "{} SELECT count(*) AS n, sum(a.k) AS s FROM many a JOIN many b ON a.v = b.v;",
        lab.many(60_000)
    );
    let more = [
        "--conf",
        "firesteel.scan.bytesPerPartition=2k",
        "--conf",
        "firesteel.staged.maxShuffleTasks=4",
        "--conf",
        "datafusion.optimizer.hash_join_single_partition_threshold=0",
        "--conf",
        "datafusion.optimizer.hash_join_single_partition_threshold_rows=0",
    ];
    let run = lab.finish(lab.submit(&sql, &more));
    let sum: u64 = (0..60_000).map(|n| n % 7).sum();
    assert_eq!(run.stdout.lines().last(), Some(format!("60000,{sum}").as_str()));
    let tasks = stages(&lab.status()).filter_map(|s| s["task_count"].as_u64()).max();
    assert!(tasks > Some(100), "{tasks:?}");
}

/// Thousands of tasks over few slots, each with outputs for many readers: no more open files or connections than a few.
#[test]
fn thousands_of_tasks_run_within_bounds() {
    let wanted = firesteel_tests::rounds(1_200, 10_000);
    let lab = Lab::start(2, 1);
    let sql =
        format!("{} SELECT k, count(*) AS n, sum(v) AS s FROM many GROUP BY k ORDER BY k;", lab.many(60_000));
    let mut run = lab.submit(
        &sql,
        &[
            "--conf",
            "firesteel.scan.bytesPerPartition=27",
            "--conf",
            &format!("firesteel.staged.maxTasks={wanted}"),
            "--conf",
            "firesteel.staged.maxShuffleTasks=4",
        ],
    );
    let files = || {
        let count = |pid: i32| std::fs::read_dir(format!("/proc/{pid}/fd")).map_or(0, Iterator::count);
        lab.cluster.engines("executor").iter().map(|p| count(p.pid)).max().unwrap_or(0)
    };
    let mut most = 0;
    while run.ended().is_none() {
        most = most.max(files());
        // Looking through all processes without a pause would take a core from the tasks.
        std::thread::sleep(Duration::from_millis(100));
    }
    let run = lab.finish(run);
    assert_eq!(run.stdout, groups_of_many(60_000));
    assert!((1..300).contains(&most), "{most} open files");
    let status = lab.status();
    let tasks = stages(&status).filter_map(|s| s["task_count"].as_u64()).max();
    assert_eq!(tasks, Some(wanted));
}

/// Nearly all rows have one key: their task is shared out among others, which is no other result, also when outputs of such
/// tasks get lost.
#[test]
fn a_task_with_far_more_than_the_others_is_shared_out() {
    let mut lab = Lab::start(3, 1);
    let sql = |table: &str, condition: &str| {
        format!(
            "{table} SELECT a.v % 10 AS g, count(*) AS n, sum(b.v) AS s FROM (SELECT v FROM many WHERE v < 50) a
             JOIN (SELECT CASE WHEN k < 6 THEN 1 ELSE v END AS j, v FROM many) b ON a.v = b.j
             GROUP BY g {condition} ORDER BY g;"
        )
    };
    let table = lab.many(60_000);
    let mut groups: BTreeMap<u64, (u64, u64)> = BTreeMap::new();
    for n in 0..60_000 {
        let key = if n % 7 < 6 { 1 } else { n };
        if key < 50 {
            let (count, sum) = groups.entry(key % 10).or_default();
            (*count, *sum) = (*count + 1, *sum + n);
        }
    }
    let lines: String = groups.iter().map(|(g, (count, sum))| format!("{g},{count},{sum}\n")).collect();
    let expected = format!("g,n,s\n{lines}");
    let more = [
        "--num-executors",
        "2",
        "--conf",
        "firesteel.skew.minSize=16k",
        "--conf",
        "firesteel.scan.bytesPerPartition=20k",
        "--conf",
        "datafusion.optimizer.hash_join_single_partition_threshold=0",
        "--conf",
        "datafusion.optimizer.hash_join_single_partition_threshold_rows=0",
    ];
    let tasks = |lab: &Lab| stages(&lab.status()).filter_map(|s| s["task_count"].as_u64()).sum::<u64>();
    let never = [&more[..], &["--conf", "firesteel.skew.factor=0"]].concat();
    assert_eq!(lab.finish(lab.submit(&sql(&table, ""), &never)).stdout, expected);
    let whole = tasks(&lab);
    assert_eq!(lab.finish(lab.submit(&sql(&table, ""), &more)).stdout, expected);
    assert!(tasks(&lab) > whole, "{} of {whole}", tasks(&lab));

    // The stage after the join stands still, and the worker that it does so on goes, with its part of what was shared out.
    let held = format!("HAVING test_hold(g, 1, '{}') >= 0", lab.signals.display());
    let child = lab.submit(&sql(&table, &held), &more);
    let executor = lab.cluster.executor(*lab.held(1).first().unwrap());
    let worker = (0..3).find(|&w| executor.cwd.starts_with(lab.cluster.worker_dir(w))).unwrap();
    lab.cluster.workers[worker].kill();
    std::fs::remove_dir_all(lab.cluster.worker_dir(worker).join("shuffle")).unwrap();
    lab.go();
    assert_eq!(lab.finish(child).stdout, expected);
}

/// An operator may hold its executor's only thread for longer than any time limit of a connection, as the build of a large hash
/// table does. Whoever is busy is not dead.
#[test]
fn an_executor_that_is_busy_for_long_is_not_lost() {
    // More than a ping's interval and time limit (proto/src/channel.rs), and a probe's.
    const LONG: Duration = Duration::from_secs(14);
    let lab = Lab::start(2, 1);
    let expected = lab.expected();
    let sql = hold_in_map(&lab.signals).replace("test_hold", "test_hold_thread");
    for mode in ["staged", "pipelined"] {
        let _ = std::fs::remove_file(lab.signals.join("go"));
        held(&lab.signals).iter().for_each(|n| {
            std::fs::remove_file(lab.signals.join(format!("held-{n}"))).unwrap();
        });
        let mode = format!("firesteel.execution.mode={mode}");
        let more = [
            "--conf",
            &mode,
            "--conf",
            "firesteel.execution.maxRestarts=0",
            "--conf",
            "firesteel.speculation=false",
        ];
        let child = lab.submit(&sql, &more);
        lab.held(1);
        std::thread::sleep(LONG);
        lab.go();
        assert_eq!(lab.finish(child).stdout, expected, "{mode}");
        assert_eq!(map_tasks_again(&lab.status()), 0, "{mode}");
    }
}
