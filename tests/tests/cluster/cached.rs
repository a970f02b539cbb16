//! Cached tables over the real programs: what they spare, what they survive, when they go.
//!
//! A script stands still between two statements ([`Bench::step`]) while the test changes the world around it.

use firesteel_tests::cluster::{Cluster, Started, binary};
use firesteel_tests::hold;
use firesteel_tests::procs::{self, wait_for};
use firesteel_tests::status::{items, named_application};
use firesteel_tests::suite::SPREAD_SMALL_TABLES;
use rustix::process::Signal;
use serde_json::Value;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

const LIMIT: Duration = Duration::from_secs(60);
const FILES: u64 = 4;
const ROWS_PER_FILE: u64 = 5_000;
const ROWS: u64 = FILES * ROWS_PER_FILE;
const SUMS: &str = "SELECT k, count(*) AS n, sum(v) AS s FROM t GROUP BY k ORDER BY k;\n";
const MODES: [&str; 2] = ["pipelined", "staged"];

struct Bench {
    cluster: Cluster,
}

impl Bench {
    fn start(workers: usize) -> Self {
        let bench = Self { cluster: Cluster::start(workers, 1) };
        bench.fill_source(0);
        bench
    }

    fn source(&self) -> PathBuf {
        self.cluster.dir().join("source")
    }

    /// Files of numbered rows, whose keys are shifted; as long and as old whatever the shift, because listings are remembered.
    fn fill_source(&self, shift: u64) {
        let _ = std::fs::remove_dir_all(self.source());
        std::fs::create_dir(self.source()).unwrap();
        for file in 0..FILES {
            let numbers = (0..ROWS_PER_FILE).map(|n| file * ROWS_PER_FILE + n);
            let lines: String = numbers.map(|n| format!("{},{n}\n", (n + shift) % 7)).collect();
            let path = self.source().join(format!("{file}.csv"));
            std::fs::write(&path, format!("k,v\n{lines}")).unwrap();
            std::fs::File::open(path).unwrap().set_modified(std::time::UNIX_EPOCH).unwrap();
        }
    }

    fn table(&self) -> String {
        let view = format!(
            "(k BIGINT, v BIGINT) USING csv OPTIONS (path '{}', header true)",
            self.source().display()
        );
        format!("{} CREATE TEMPORARY VIEW t {view};\n", SPREAD_SMALL_TABLES.trim_end())
    }

    fn signals(&self, step: &str) -> PathBuf {
        self.cluster.dir().join("signals").join(step)
    }

    /// A statement that stands still until [`Bench::go`].
    fn step(&self, step: &str) -> String {
        let dir = self.signals(step);
        std::fs::create_dir_all(&dir).unwrap();
        format!("SELECT test_hold(k, 1, '{}') AS k FROM (VALUES (1)) AS one(k);\n", dir.display())
    }

    fn reached(&self, step: &str) {
        wait_for(step, LIMIT, || match std::fs::read_dir(self.signals(step)).unwrap().next() {
            Some(_) => Ok(()),
            None => Err(self.cluster.logs()),
        });
    }

    fn go(&self, step: &str) {
        std::fs::write(self.signals(step).join("go"), []).unwrap();
    }

    fn submit(&self, mode: &str, sql: &str, more: &[&str]) -> Started {
        let script = self.cluster.script(&format!("{mode}.sql"), sql);
        let mode = format!("firesteel.execution.mode={mode}");
        let flags = ["-o", "csv", "--conf", &mode, "--conf", "firesteel.test.functions=true"];
        let scan = ["--conf", "firesteel.scan.bytesPerPartition=10k"];
        Started::of(
            self.cluster.submit(flags.iter().chain(&scan).chain(more)).arg(self.warehouse()).arg(&script),
        )
    }

    fn warehouse(&self) -> String {
        format!("--conf=spark.sql.warehouse.dir={}", self.cluster.dir().join("warehouse").display())
    }

    fn finish(&self, started: Started) -> String {
        let run = started.finish();
        assert_eq!(run.code, 0, "{}\n{}", run.stderr, self.cluster.logs());
        run.stdout
    }

    fn wait_for_no_outputs(&self, why: &str) {
        wait_for(why, LIMIT, || match self.outputs() {
            outputs if outputs.is_empty() => Ok(()),
            outputs => Err(format!("{outputs:?}")),
        });
    }

    /// Map outputs on the disks of all workers, also those that are just being removed.
    fn outputs(&self) -> Vec<PathBuf> {
        let list = |dir: &Path| -> Vec<PathBuf> {
            std::fs::read_dir(dir).into_iter().flatten().flatten().map(|entry| entry.path()).collect()
        };
        let workers = (0..self.cluster.workers.len()).map(|w| self.cluster.worker_dir(w).join("shuffle"));
        let applications = workers.flat_map(|dir| list(&dir));
        let queries = applications.flat_map(|dir| list(&dir));
        queries.flat_map(|dir| list(&dir)).filter(|p| p.extension().is_some_and(|e| e == "shuffle")).collect()
    }
}

/// What [`SUMS`] gives over the source with this shift.
fn sums(shift: u64) -> String {
    let mut text = "k,n,s\n".to_owned();
    for k in 0..7 {
        let values = (0..ROWS).filter(|n| (n + shift) % 7 == k);
        text += &format!("{k},{},{}\n", values.clone().count(), values.sum::<u64>());
    }
    text
}

#[test]
fn a_cached_table_does_not_read_its_source_again() {
    let bench = Bench::start(2);
    for mode in MODES {
        bench.fill_source(0);
        let (all, step) = (ROWS, format!("cached-{mode}"));
        let sql = format!(
            "{}CACHE TABLE t;\n{}{SUMS}
             SELECT count(*) AS n FROM t;
             SELECT count(*) AS n, sum(a.k) AS s FROM t a JOIN t b ON a.v = b.v;
             SELECT v FROM t WHERE v < 3 ORDER BY v;",
            bench.table(),
            bench.step(&step)
        );
        let started = bench.submit(mode, &sql, &[]);
        bench.reached(&step);
        std::fs::remove_dir_all(bench.source()).unwrap();
        bench.go(&step);
        let keys: u64 = (0..all).map(|n| n % 7).sum();
        let expected = format!("k\n1\n\n{}\nn\n{all}\n\nn,s\n{all},{keys}\n\nv\n0\n1\n2\n", sums(0));
        assert_eq!(bench.finish(started), expected, "{mode}");
    }
}

#[test]
fn executors_that_die_lose_nothing_of_a_cached_table() {
    let bench = Bench::start(2);
    for mode in MODES {
        bench.fill_source(0);
        let step = format!("killed-{mode}");
        let sql = format!("{}CACHE TABLE t;\n{SUMS}{}{SUMS}", bench.table(), bench.step(&step));
        let started = bench.submit(mode, &sql, &[]);
        bench.reached(&step);
        for executor in bench.cluster.engines("executor") {
            procs::kill(executor.pid, Signal::KILL);
        }
        std::fs::remove_dir_all(bench.source()).unwrap();
        bench.go(&step);
        assert_eq!(bench.finish(started), format!("{0}\nk\n1\n\n{0}", sums(0)), "{mode}");
    }
}

/// The source is gone meanwhile, so the rows have moved.
#[test]
fn a_drain_moves_the_rows_of_a_cached_table_and_ends() {
    let mut bench = Bench::start(3);
    let sql = format!("{}CACHE TABLE t;\n{}{SUMS}", bench.table(), bench.step("cached"));
    let started =
        bench.submit("staged", &sql, &["--num-executors=2", "--conf=firesteel.cache.memoryFraction=0"]);
    bench.reached("cached");
    std::fs::remove_dir_all(bench.source()).unwrap();

    // The step's own task would keep its worker.
    let status = named_application(&bench.cluster, "staged.sql");
    let held = hold::held(&bench.signals("cached"));
    let is_idle = |executor: &&Value| !held.iter().any(|number| executor["number"] == *number);
    let drained = items(&status, "executors").find(is_idle).unwrap()["worker"].as_str().unwrap().to_owned();
    let index =
        bench.cluster.workers.iter().position(|worker| worker.ready_text("worker_id") == drained).unwrap();
    let directory = bench.cluster.worker_dir(index);
    assert!(bench.outputs().iter().any(|output| output.starts_with(&directory)));

    let drain = bench.cluster.run(["workers", "drain", &drained, "--timeout=60s"]);
    assert_eq!(drain.code, 0, "{}\n{}", drain.stderr, bench.cluster.logs());
    bench.cluster.workers[index].wait();
    std::fs::remove_dir_all(directory).unwrap();
    bench.go("cached");
    assert_eq!(bench.finish(started), format!("k\n1\n\n{}", sums(0)));
}

/// The source has other rows meanwhile: the result tells that all of it was read again.
#[test]
fn a_worker_that_dies_with_a_part_has_the_table_made_again() {
    for mode in MODES {
        let mut bench = Bench::start(3);
        let sql = format!(
            "{}CACHE TABLE t;\n{}CACHE TABLE evens AS SELECT * FROM t WHERE v % 2 = 0;\n{SUMS}{}{SUMS}
             SELECT count(*) AS n FROM (SELECT DISTINCT v FROM evens);",
            bench.table(),
            bench.step("cached"),
            bench.step("all cached"),
        );
        // What an executor remembers would be right all the same.
        let more = ["--num-executors", "2", "--conf", "firesteel.cache.memoryFraction=0"];
        let started = bench.submit(mode, &sql, &more);
        bench.reached("cached");
        let outputs = bench.outputs();
        let has_some = |&w: &usize| outputs.iter().any(|o| o.starts_with(bench.cluster.worker_dir(w)));
        let lost = (0..3).find(has_some).unwrap_or_else(|| panic!("{outputs:?}"));
        bench.go("cached");
        bench.reached("all cached");
        bench.cluster.workers[lost].kill();
        // All workers of this test are on one machine: the files would be read as they are.
        std::fs::remove_dir_all(bench.cluster.worker_dir(lost).join("shuffle")).unwrap();
        bench.fill_source(1);
        bench.go("all cached");
        let evens = ROWS / 2;
        let expected = format!("k\n1\n\n{}\nk\n1\n\n{}\nn\n{evens}\n", sums(0), sums(1));
        assert_eq!(bench.finish(started), expected, "{mode}");
    }
}

#[test]
fn what_is_not_cached_any_more_leaves_no_files() {
    let bench = Bench::start(2);
    let sql = format!(
        "{}CACHE TABLE per_key AS SELECT k, count(*) AS n, sum(v) AS s FROM t GROUP BY k;
         {}UNCACHE TABLE per_key;
         {}SELECT * FROM per_key ORDER BY k;
         CACHE TABLE t;
         {}CLEAR CACHE;
         {}DROP VIEW per_key;",
        bench.table(),
        bench.step("cached"),
        bench.step("uncached"),
        bench.step("cached again"),
        bench.step("cleared"),
    );
    // Not even the smallest output of an inner stage travels in messages.
    let started = bench.submit("staged", &sql, &["--conf", "firesteel.shuffle.inlineSize=0"]);
    bench.reached("cached");
    // Only the result's outputs, not those of the stage before it. The step's own query leaves none.
    wait_for("nothing but the result", LIMIT, || {
        let outputs = bench.outputs();
        let stage = |path: &PathBuf| path.file_name()?.to_str()?.split('-').next()?.parse::<u32>().ok();
        let stages: Vec<_> = outputs.iter().map(stage).collect();
        let same = stages.iter().all(|stage| *stage == Some(2));
        if same && !outputs.is_empty() { Ok(()) } else { Err(format!("{outputs:?}")) }
    });
    bench.go("cached");
    bench.reached("uncached");
    bench.wait_for_no_outputs("UNCACHE TABLE removes the files");
    bench.go("uncached");
    bench.reached("cached again");
    assert!(!bench.outputs().is_empty());
    bench.go("cached again");
    bench.reached("cleared");
    bench.wait_for_no_outputs("CLEAR CACHE removes the files");
    bench.go("cleared");
    let rows = bench.finish(started);
    assert!(rows.contains(&sums(0)), "{rows}");
}

#[test]
fn plans_show_cached_tables_and_memory_is_used() {
    let bench = Bench::start(1);
    let sql = format!(
        "{}CACHE LAZY TABLE t;
         EXPLAIN SELECT sum(v) FROM t;
         EXPLAIN ANALYZE SELECT sum(v) FROM t;
         EXPLAIN SELECT sum(v) FROM t;
         EXPLAIN ANALYZE SELECT sum(v) FROM t;",
        bench.table()
    );
    for mode in MODES {
        let shown = bench.finish(bench.submit(mode, &sql, &["--num-executors", "1"]));
        let plans: Vec<&str> = shown.split("\n\n").collect();
        let [lazy, first, eager, second] = plans.as_slice() else { panic!("{shown}") };
        assert!(lazy.contains("file_type=csv") && !lazy.contains("CachedScanExec"), "{lazy}");
        assert!(eager.contains("CachedScanExec: table=table t, columns=[v#"), "{eager}");
        // A task's share does not know how many of the rows are its own.
        assert!(mode == "staged" || eager.contains(&format!("rows={ROWS}")), "{eager}");
        let counted = |plan: &str, name: &str| -> u64 {
            let numbers = plan.split(name).skip(1);
            numbers
                .map(|rest| rest.split(|c: char| !c.is_ascii_digit()).next().unwrap().parse::<u64>().unwrap())
                .sum()
        };
        let pieces = counted(first, "pieces_read=");
        assert!(pieces > 1 && counted(first, "pieces_from_memory=") == 0, "{first}");
        assert_eq!(counted(second, "pieces_from_memory="), pieces, "{second}");
    }
}

/// The same script on a cluster and in one process: every statement about cached tables, and what others do to them.
#[test]
fn statements_around_cached_tables() {
    let bench = Bench::start(2);
    let table = bench.table();
    let script = |out: &str| {
        let dir = bench.cluster.dir().join(out);
        format!(
            "{table}
             CREATE TABLE copied USING parquet LOCATION '{0}' AS SELECT * FROM t WHERE v < 10;
             cache table copied;
             CACHE LAZY TABLE twice AS SELECT k, v * 2 AS w FROM copied;
             SELECT count(*) AS n, sum(w) AS s FROM twice;
             INSERT INTO copied VALUES (1, 100);
             SELECT count(*) AS n, sum(v) AS s FROM copied;
             SELECT count(*) AS n, sum(w) AS s FROM twice;
             CREATE TEMPORARY VIEW seen AS SELECT count(*) AS n FROM copied;
             CACHE TABLE copied;
             UNCACHE TABLE copied;
             INSERT INTO copied VALUES (2, 200);
             SELECT n FROM seen;
             CACHE TABLE copied;
             UNCACHE TABLE default.copied;
             UNCACHE TABLE IF EXISTS copied;
             UNCACHE TABLE IF EXISTS nobody;
             SELECT count(*) AS n FROM copied;
             SELECT n FROM seen;
             CREATE OR REPLACE TEMPORARY VIEW twice AS SELECT 5 AS w;
             SELECT w FROM twice;
             CACHE TABLE numbers WITH n AS (SELECT 1 AS a) SELECT a, 'x' AS b FROM n UNION ALL SELECT 2, NULL;
             SELECT * FROM numbers ORDER BY a;
             CACHE TABLE empty AS SELECT v FROM t WHERE v < 0;
             SELECT count(*) AS n, count(DISTINCT v) AS d FROM empty;
             SELECT v FROM empty;
             DROP VIEW numbers;
             CLEAR CACHE;
             CREATE TEMPORARY VIEW numbers AS SELECT 3 AS a;
             SELECT * FROM numbers;
             DROP TABLE copied;",
            dir.display()
        )
    };
    let expected = "n,s\n10,90\n\nn,s\n11,145\n\nn,s\n11,290\n\nn\n12\n\nn\n12\n\nn\n12\n\nw\n5\n\na,b\n1,x\n2,\n\nn,d\n0,0\n\nv\n\na\n3\n";
    for mode in MODES {
        assert_eq!(bench.finish(bench.submit(mode, &script(mode), &[])), expected, "{mode}");
    }
    assert_eq!(local(&bench, &script("local")), Ok(expected.to_owned()));
}

/// What it wrote stays there.
#[test]
fn an_insert_that_is_measured_reaches_cached_tables() {
    let bench = Bench::start(1);
    for mode in MODES {
        let sql = format!(
            "{}
             DROP TABLE IF EXISTS copied;
             CREATE TABLE copied USING parquet LOCATION '{1}' AS SELECT * FROM t WHERE v < 10;
             CACHE TABLE copied;
             EXPLAIN ANALYZE INSERT INTO copied VALUES (1, 100);
             SELECT count(*) AS n FROM copied;",
            bench.table(),
            bench.cluster.dir().join(mode).display()
        );
        let out = bench.finish(bench.submit(mode, &sql, &[]));
        assert!(out.ends_with("n\n11\n"), "{mode}: {out}");
    }
}

#[test]
fn a_write_by_path_reaches_the_cached_tables_of_its_files() {
    let bench = Bench::start(1);
    let sql = format!(
        "CREATE TABLE copied USING parquet LOCATION '{0}' AS SELECT 1 AS n;
         CACHE TABLE copied;
         CACHE TABLE doubled AS SELECT n * 2 AS n FROM copied;
         INSERT OVERWRITE DIRECTORY '{0}' USING parquet SELECT 5 AS n;
         SELECT copied.n + doubled.n AS n FROM copied, doubled;",
        bench.cluster.dir().join("copied").display()
    );
    let out = bench.finish(bench.submit(MODES[0], &sql, &[]));
    assert!(out.ends_with("n\n15\n"), "{out}");
}

/// The files of a table are listed anew for a statement that caches it.
#[test]
fn a_table_that_has_grown_is_cached_whole() {
    let bench = Bench::start(1);
    let copied = bench.cluster.dir().join("grown");
    let sql = format!(
        "{}
         CREATE TABLE copied USING parquet LOCATION '{1}' AS SELECT * FROM t WHERE v < 10;
         INSERT INTO copied SELECT k, v + 100 FROM copied;
         CACHE TABLE copied;
         SELECT count(*) AS n FROM copied;",
        bench.table(),
        copied.display()
    );
    let out = bench.finish(bench.submit("staged", &sql, &[]));
    assert!(out.ends_with("n\n20\n"), "{out}");
}

/// To see a plan, nothing has to be made.
#[test]
fn a_lazy_table_is_not_made_to_be_explained() {
    let bench = Bench::start(1);
    for mode in MODES {
        let sql = format!("{}CACHE LAZY TABLE t;\nEXPLAIN EXTENDED {SUMS}EXPLAIN {SUMS}", bench.table());
        let step = format!("explained-{mode}");
        let started = bench.submit(mode, &format!("{sql}{}{SUMS}", bench.step(&step)), &[]);
        bench.reached(&step);
        assert_eq!(bench.outputs(), [] as [PathBuf; 0], "{mode}");
        bench.go(&step);
        assert!(bench.finish(started).ends_with(&sums(0)), "{mode}");
        bench.wait_for_no_outputs("the application's outputs to go");
    }
}

#[test]
fn a_damaged_cached_output_is_made_again() {
    let bench = Bench::start(2);
    for mode in MODES {
        let step = format!("damaged-{mode}");
        let sql = format!("{}CACHE TABLE t;\n{}{SUMS}", bench.table(), bench.step(&step));
        let started = bench.submit(mode, &sql, &[]);
        bench.reached(&step);
        let outputs = bench.outputs();
        assert!(!outputs.is_empty());
        for output in outputs {
            let mut bytes = std::fs::read(&output).unwrap();
            let middle = bytes.len() / 2;
            bytes[middle] ^= 1;
            std::fs::write(output, bytes).unwrap();
        }
        bench.go(&step);
        assert_eq!(bench.finish(started), format!("k\n1\n\n{}", sums(0)), "{mode}");
        bench.wait_for_no_outputs("the application's outputs to go");
    }
}

fn local(bench: &Bench, sql: &str) -> Result<String, String> {
    let script = bench.cluster.script("local.sql", sql);
    let run = Command::new(binary("firesteel-engine"))
        .args(["local", "-o", "csv", &bench.warehouse()])
        .arg(script)
        .output()
        .unwrap();
    match run.status.success() {
        true => Ok(String::from_utf8(run.stdout).unwrap()),
        false => Err(String::from_utf8(run.stderr).unwrap()),
    }
}

#[test]
fn what_cannot_be_cached_is_said_with_its_place() {
    let bench = Bench::start(1);
    for (sql, place, why) in [
        ("CACHE TABLE nobody;", "local.sql:2: ", "TABLE_OR_VIEW_NOT_FOUND"),
        ("UNCACHE TABLE nobody;", "local.sql:2: ", "TABLE_OR_VIEW_NOT_FOUND"),
        ("CACHE TABLE t AS SELECT 1;", "local.sql:2: ", "TEMP_TABLE_OR_VIEW_ALREADY_EXISTS"),
        ("CACHE t;", "line 2, pos 6", "PARSE_SYNTAX_ERROR"),
        ("CACHE TABLE t AS;", "line 2", "PARSE_SYNTAX_ERROR"),
        ("UNCACHE TABLE t, u;", "line 2, pos 15", "PARSE_SYNTAX_ERROR"),
        ("CLEAR TABLE t;", "line 2, pos 6", "PARSE_SYNTAX_ERROR"),
    ] {
        // The table's own line is the first.
        let error = local(&bench, &format!("{}{sql}", bench.table())).unwrap_err();
        assert!(error.contains(place) && error.contains(why), "{sql}: {error}");
    }
}
