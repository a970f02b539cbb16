//! Lake tables of each format while processes die, writers race and stores misbehave: on a disk, and on a real S3 server.
//!
//! `engine/tests/engine/lakes` tries every step of every commit in memory. A short run here keeps a few real kills.

use firesteel_tests::cluster::{Cluster, Run, Started};
use firesteel_tests::lake::{Format, Session};
use firesteel_tests::minio::{BUCKET, Minio};
use firesteel_tests::procs::{self, wait_for};
use firesteel_tests::pyspark::{environment, file, printed, with_workers};
use firesteel_tests::stand_in::{Answer, StandIn};
use firesteel_tests::status::{named_application, spilled_bytes};
use firesteel_tests::{Share, is_long, pytest, rounds};
use rustix::fs::inotify::{self, CreateFlags, WatchFlags};
use rustix::process::Signal;
use std::collections::BTreeSet;
use std::mem::MaybeUninit;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, OnceLock, mpsc};
use std::time::Duration;

const LIMIT: Duration = Duration::from_secs(180);
const DRIVER: &str = "firesteel-engine driver";
const EXECUTOR: &str = "firesteel-engine executor";

macro_rules! for_each_format {
    ($($test:ident),* $(,)?) => {
        for_each_format!(@ delta Delta $($test)*);
        for_each_format!(@ iceberg Iceberg $($test)*);
        for_each_format!(@ paimon Paimon $($test)*);
    };
    (@ $module:ident $format:ident $($test:ident)*) => {
        mod $module {
            $(#[test]
            fn $test() {
                super::$test(super::Format::$format);
            })*
        }
    };
}

for_each_format!(
    a_reader_in_minio_sees_whole_versions_whoever_is_killed,
    a_reader_sees_whole_versions_while_four_writers_race,
    a_commit_whose_answer_is_lost_or_that_is_refused_without_a_winner_counts_once,
    merges_partitions_bounds_and_changed_columns_keep_their_rows,
    a_clean_up_beside_a_write_deletes_no_live_file,
    opening_a_table_takes_no_more_requests_after_many_commits,
);

/// All formats create files on a disk and join rows with the same code, so the short run tests that with one.
fn formats_for_shared_code() -> impl Iterator<Item = Format> {
    [Format::Delta, Format::Iceberg, Format::Paimon].into_iter().take(rounds(1, 3))
}

/// A cluster, and a catalog on its disk or in MinIO.
struct Lake {
    format: Format,
    cluster: Cluster,
    minio: Option<Minio>,
    /// The table of a test that needs only one.
    table: String,
}

impl Lake {
    fn on_disk(format: Format) -> Option<Self> {
        let cluster = with_workers(Cluster::start_with(0, 8, "16g"), 1)?;
        Some(Self { format, cluster, minio: None, table: format!("{}.t", format.database()) })
    }

    fn in_minio(format: Format) -> Option<Self> {
        Some(Self { minio: Some(Minio::start()?), ..Self::on_disk(format)? })
    }

    fn directory(&self) -> PathBuf {
        self.cluster.dir().join("lake")
    }

    fn minio_port(&self) -> u16 {
        self.minio.as_ref().expect("it is in MinIO").port()
    }

    /// `submit` without its script, which reaches MinIO through `proxy` if there is one.
    fn submit(&self, proxy: Option<&StandIn>) -> Command {
        let root = match self.minio {
            Some(_) => format!("s3://{BUCKET}/lake"),
            None => self.directory().display().to_string(),
        };
        let mut submit = self.cluster.submit(self.format.settings(&root));
        submit.args(["--executor-cores", "1"]).env("TZ", "UTC").current_dir(self.cluster.dir());
        match (&self.minio, proxy) {
            (Some(_), Some(proxy)) => Minio::reach_at(&proxy.endpoint(), &mut submit),
            (Some(minio), None) => minio.reach(&mut submit),
            (None, _) => {}
        }
        submit
    }

    fn sql(&self, proxy: Option<&StandIn>, statements: &str) -> Command {
        let mut submit = self.submit(proxy);
        submit.args(["--num-executors", "1", "-o", "csv", "-e", statements]);
        submit
    }

    fn python(&self, script: &Path, executors: &str) -> Command {
        self.python_with(&[], script, executors)
    }

    fn python_with(&self, flags: &[&str], script: &Path, executors: &str) -> Command {
        let mut submit = self.submit(None);
        submit.args(flags).arg(format!("--python={}/bin/python", environment().display()));
        submit.args(["--num-executors", executors]).arg(script);
        submit
    }

    /// A script of `tests/pyspark/lake`.
    fn script(&self, name: &str, executors: &str) -> Command {
        let mut submit = self.python(&file(&format!("lake/{name}.py")), executors);
        submit.args([self.format.name(), self.format.database()]);
        submit
    }

    /// The statements that make the database and the table. `rest` follows its format.
    fn create(&self, rest: &str) -> String {
        let (database, format) = (self.format.database(), self.format.name());
        format!("CREATE DATABASE {database}; CREATE TABLE {} USING {format} {rest};", self.table)
    }
}

/// The last row that a script of statements prints.
fn last_row(submit: &mut Command) -> String {
    printed(submit).trim_end().lines().last().unwrap_or_default().to_owned()
}

/// The processes of one kind that an application runs on the cluster in this directory.
fn processes(cluster: &Path, application: &str, kind: &str) -> Vec<i32> {
    let is_one = |process: &procs::Process| {
        process.command.contains(kind) && process.cwd.iter().any(|name| name == application)
    };
    procs::under(cluster).into_iter().filter(is_one).map(|process| process.pid).collect()
}

/// A directory and all below it.
fn directories(root: &Path) -> Vec<PathBuf> {
    let children = std::fs::read_dir(root).into_iter().flatten().flatten().map(|entry| entry.path());
    children
        .filter(|child| child.is_dir())
        .flat_map(|child| directories(&child))
        .chain([root.to_owned()])
        .collect()
}

/// What has become of one writer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Outcome {
    /// Whether it has had the step at which the kill was due.
    has_reached_step: bool,
    has_succeeded: bool,
    has_committed: bool,
}

/// A table that one writer after the other changes. Version `n` has the ids from 0 to `n + 1` in two partitions, each with the value `n`.
struct Kills {
    lake: Lake,
    reader: Session,
    version: u64,
}

impl Kills {
    fn new(lake: Lake) -> Self {
        // The steps of a checkpoint then belong to each commit.
        let properties =
            if lake.format == Format::Delta { "TBLPROPERTIES (delta.checkpointInterval = 1)" } else { "" };
        let rows = "SELECT id, 0L AS n, int(id % 2) AS side FROM range(2)";
        let mut reader = Session::start(&mut lake.script("session", "1"));
        for statement in
            lake.create(&format!("PARTITIONED BY (side) {properties} AS {rows}")).split_terminator(';')
        {
            reader.rows(statement);
        }
        Self { lake, reader, version: 0 }
    }

    /// Returns the application that makes the next version.
    fn start_writer(&self, proxy: Option<&StandIn>) -> String {
        let (table, next) = (&self.lake.table, self.version + 1);
        let merge = format!(
            "MERGE INTO {table} t USING (SELECT id, {next}L AS n, int(id % 2) AS side FROM range({next} + 2)) s ON t.id = s.id
             WHEN MATCHED THEN UPDATE SET n = t.n + 1 WHEN NOT MATCHED THEN INSERT *"
        );
        last_row(self.lake.sql(proxy, &merge).args(["--deploy-mode", "cluster", "--detach"]))
    }

    /// Counts without a pause from the writer's first step until it has ended, and once more. Returns whether it has succeeded, and
    /// whether it has committed.
    fn read_beside(&mut self, application: &str, has_begun: &AtomicBool) -> (bool, bool) {
        let mut writer = Started::of(&mut self.lake.cluster.submit(["wait", application]));
        wait_for("the writer's first step", LIMIT, || {
            (has_begun.load(Ordering::SeqCst) || writer.ended().is_some()).then_some(()).ok_or(String::new())
        });
        let query = format!("SELECT count(*), count(DISTINCT id), min(n), max(n) FROM {}", self.lake.table);
        let whole = |version: u64| format!("{0},{0},{version},{version}", version + 2);
        let before = self.version;
        loop {
            let end = writer.ended();
            let seen = self.reader.rows(&query);
            self.version += u64::from(seen == whole(before + 1) && self.version == before);
            assert_eq!(seen, whole(self.version), "beside the writer of version {}", before + 1);
            if let Some(end) = end {
                return (end.success(), self.version > before);
            }
        }
    }

    /// A step is a request that changes the store. The victim dies when the store has answered, and before it hears that.
    fn in_minio(&mut self, victim: &'static str, step: usize) -> Outcome {
        self.in_minio_at(victim, move |number, _| number == step)
    }

    /// `is_due` gets the number of a step and its request line.
    fn in_minio_at(
        &mut self,
        victim: &'static str,
        is_due: impl Fn(usize, &str) -> bool + Send + Sync + 'static,
    ) -> Outcome {
        let steps = AtomicUsize::new(0);
        let (port, cluster) = (self.lake.minio_port(), self.lake.cluster.dir().to_owned());
        let shared = Arc::new((OnceLock::<String>::new(), AtomicBool::new(false), AtomicBool::new(false)));
        let (theirs, (application, has_killed, has_begun)) = (Arc::clone(&shared), &*shared);
        let proxy = StandIn::start(move |_, request| {
            let ((application, has_killed, has_begun), answer) = (&*theirs, request.pass(port));
            if !request.line.starts_with("GET ") && !request.line.starts_with("HEAD ") {
                has_begun.store(true, Ordering::SeqCst);
                if is_due(steps.fetch_add(1, Ordering::SeqCst), &request.line) {
                    has_killed.store(true, Ordering::SeqCst);
                    let victims = processes(&cluster, application.wait(), victim);
                    victims.into_iter().for_each(|pid| procs::kill(pid, Signal::KILL));
                }
            }
            answer
        });
        let application = application.get_or_init(|| self.start_writer(Some(&proxy)));
        let (has_succeeded, has_committed) = self.read_beside(application, has_begun);
        let commits =
            proxy.asked().iter().filter(|request| self.lake.format.is_commit(&request.line)).count();
        assert_eq!(commits, usize::from(has_committed), "{victim} killed");
        Outcome { has_reached_step: has_killed.load(Ordering::SeqCst), has_succeeded, has_committed }
    }

    /// A step is a new name in a directory of the table. Nothing holds the victim there, so it may get a little further.
    fn on_disk(&mut self, victim: &'static str, step: usize) -> Outcome {
        let watcher = inotify::init(CreateFlags::CLOEXEC).unwrap();
        for directory in directories(&self.lake.directory()) {
            inotify::add_watch(&watcher, directory, WatchFlags::CREATE | WatchFlags::MOVED_TO).unwrap();
        }
        let (cluster, has_begun) = (self.lake.cluster.dir().to_owned(), AtomicBool::new(false));
        // Its removal ends the watch, also after a panic.
        let alive = tempfile::tempdir().unwrap();
        let end = inotify::add_watch(&watcher, alive.path(), WatchFlags::DELETE_SELF).unwrap();
        let application = self.start_writer(None);
        let (alive_path, mut buffer) = (alive.path().to_owned(), [MaybeUninit::uninit(); 4096]);
        std::thread::scope(|scope| {
            let killer = scope.spawn(|| {
                let victims = wait_for("the victim", LIMIT, || {
                    let found = processes(&cluster, &application, victim);
                    Some(found).filter(|found| !found.is_empty() || !alive_path.exists()).ok_or(String::new())
                });
                let mut events = inotify::Reader::new(&watcher, &mut buffer);
                for _ in 0..=step {
                    if events.next().unwrap().wd() == end {
                        return false;
                    }
                    has_begun.store(true, Ordering::SeqCst);
                }
                victims.into_iter().for_each(|pid| procs::kill(pid, Signal::KILL));
                true
            });
            let (has_succeeded, has_committed) = self.read_beside(&application, &has_begun);
            drop(alive);
            Outcome { has_reached_step: killer.join().unwrap(), has_succeeded, has_committed }
        })
    }

    /// Kills an executor and a driver at their first data file, and a driver whose commit has just landed.
    fn around_the_commit(&mut self) -> Vec<Outcome> {
        let retried = self.in_minio(EXECUTOR, 0);
        assert!(retried.has_succeeded && retried.has_committed, "{}", self.lake.cluster.logs());

        let format = self.lake.format;
        let before = self.in_minio(DRIVER, 0);
        let after = self.in_minio_at(DRIVER, move |_, request| format.is_commit(request));
        assert!(self.in_minio_at(DRIVER, |_, _| false).has_succeeded, "{}", self.lake.cluster.logs());
        vec![before, after]
    }

    /// Kills a driver at each step, and then an executor. Returns what has become of the drivers' writes.
    fn at_each_step(&mut self, round: fn(&mut Self, &'static str, usize) -> Outcome) -> Vec<Outcome> {
        let mut outcomes = Vec::new();
        let stride = rounds(5, 1);
        for step in (0..).step_by(stride) {
            let outcome = round(self, DRIVER, step);
            assert!(outcome.has_committed || !outcome.has_succeeded, "step {step}: {outcome:?}");
            if !outcome.has_reached_step {
                assert!(
                    outcome.has_succeeded,
                    "a writer that nobody has killed fails: {}",
                    self.lake.cluster.logs()
                );
                break;
            }
            outcomes.push(outcome);
        }
        // Executors take only the first steps, one for each partition. The rest is the driver's.
        for step in rounds(vec![0, (outcomes.len() - 1) * stride], (0..outcomes.len()).collect()) {
            let outcome = round(self, EXECUTOR, step);
            assert!(
                outcome.has_succeeded && outcome.has_committed,
                "step {step}: {}",
                self.lake.cluster.logs()
            );
        }
        outcomes
    }
}

#[test]
fn a_reader_on_a_disk_sees_whole_versions_whoever_is_killed() {
    formats_for_shared_code().for_each(kill_on_disk);
}

fn kill_on_disk(format: Format) {
    let Some(mut kills) = Lake::on_disk(format).map(Kills::new) else { return };
    let mut outcomes = kills.at_each_step(Kills::on_disk);
    // A run in which all kills came too late has shown nothing, and goes on.
    while outcomes.iter().all(|outcome| outcome.has_committed) {
        assert!(outcomes.len() < 50, "no kill has come before a commit");
        outcomes.push(kills.on_disk(DRIVER, 0));
    }
}

fn a_reader_in_minio_sees_whole_versions_whoever_is_killed(format: Format) {
    let Some(mut kills) = Lake::in_minio(format).map(Kills::new) else { return };
    let outcomes = if is_long() { kills.at_each_step(Kills::in_minio) } else { kills.around_the_commit() };
    let committed: Vec<bool> = outcomes.iter().map(|outcome| outcome.has_committed).collect();
    assert!(committed.contains(&false) && committed.contains(&true), "{outcomes:?}");
    assert!(outcomes.iter().all(|outcome| !outcome.has_succeeded), "{outcomes:?}");
}

fn a_reader_sees_whole_versions_while_four_writers_race(format: Format) {
    for store in Share::of(usize::from(format != Format::Iceberg), 2).take(["disk", "minio"]) {
        let start = if store == "disk" { Lake::on_disk } else { Lake::in_minio };
        let Some(lake) = start(format) else { continue };
        let rounds = rounds(2, 25);
        assert_eq!(
            printed(lake.script("racing", "2").arg(rounds.to_string())),
            format!("{} rows\n", 8 * rounds)
        );
    }
}

fn a_commit_whose_answer_is_lost_or_that_is_refused_without_a_winner_counts_once(format: Format) {
    let Some(lake) = Lake::in_minio(format) else { return };
    let (port, table, versions) = (lake.minio_port(), &lake.table, Mutex::new(BTreeSet::new()));
    printed(&mut lake.sql(None, &lake.create("AS SELECT 1 AS n")));
    let proxy = StandIn::start(move |_, request| {
        let mut versions = versions.lock().unwrap();
        let is_first_try = format.is_commit(&request.line) && versions.insert(request.line.clone());
        match (is_first_try, versions.len()) {
            (true, 1) => {
                request.pass(port);
                Answer::new(request, "500 Internal Server Error", "", b"")
            }
            (true, 2) => Answer::new(request, "409 Conflict", "", b""),
            _ => request.pass(port),
        }
    });
    let statements = format!(
        "INSERT INTO {table} VALUES (10); INSERT INTO {table} VALUES (100); SELECT sum(n) FROM {table}"
    );
    assert_eq!(last_row(&mut lake.sql(Some(&proxy), &statements)), "111");
    let mut commits: Vec<String> = proxy.asked().into_iter().map(|request| request.line).collect();
    commits.retain(|line| format.is_commit(line));
    assert!(matches!(&commits[..], [a, b, c, d] if a == b && c == d), "{commits:?}");
}

fn merges_partitions_bounds_and_changed_columns_keep_their_rows(format: Format) {
    let Some(lake) = Lake::on_disk(format) else { return };
    let mut command = lake.python(&pytest::runner(), "2");
    command.env("LAKE_FORMAT", format.name()).env("LAKE_DATABASE", format.database());
    if !formats_for_shared_code().any(|tested| tested == format) {
        command.arg("--deselect=lake/test_traps.py::test_merge");
    }
    pytest::assert_passes(&mut command, "lake/test_traps.py", Share::ALL);
}

#[test]
fn merge_on_read_gives_the_rows_of_copy_on_write() {
    let Some(lake) = Lake::on_disk(Format::Delta) else { return };
    let mut command = lake.python(&pytest::runner(), "2");
    command.env("MERGE_ROWS", rounds("50000", "5000000")).env("MERGE_ROUNDS", rounds("1", "10"));

    pytest::assert_passes(&mut command, "lake/test_merge_on_read.py", Share::half());
}

#[test]
fn no_row_is_lost_or_doubled_when_the_inputs_of_a_change_differ_between_its_queries() {
    let Some(lake) = Lake::on_disk(Format::Delta) else { return };
    // Executors would otherwise remember the rows whose files the test deletes.
    let flags = ["--conf", "firesteel.cache.memoryFraction=0"];
    let mut command = lake.python_with(&flags, &pytest::runner(), "2");
    command.env("CLUSTER_DIR", lake.cluster.dir());

    pytest::assert_passes(&mut command, "lake/test_changing_inputs.py", Share::half());
}

#[test]
fn deltas_log_is_cleaned_up() {
    let Some(lake) = Lake::on_disk(Format::Delta) else { return };
    pytest::assert_passes(&mut lake.python(&pytest::runner(), "1"), "lake/test_log_cleanup.py", Share::ALL);
}

#[test]
fn a_merge_into_a_table_larger_than_memory_rewrites_only_the_files_with_matches() {
    formats_for_shared_code().for_each(merge_into_large_table);
}

fn merge_into_large_table(format: Format) {
    let Some(lake) = Lake::on_disk(format) else { return };
    // A row has 256 bytes. In the short run the table is larger than the operators' share; in the long one, than the executor.
    let (table, (rows, share)) = (&lake.table, rounds((128_000, 0.1), (2_400_000, 0.7)));
    let text = "repeat(md5(string(id)) || md5(string(-id)), 4)";
    let all = format!("SELECT id, {text} AS text, 0 AS n FROM range({rows})");
    let in_files = format!("SET spark.sql.files.maxRecordsPerFile = {};", rows / 8);
    printed(&mut lake.sql(None, &format!("{in_files} {}", lake.create(&format!("AS {all}")))));
    let files = || -> BTreeSet<String> {
        let listed = printed(&mut lake.sql(None, &format!("SELECT DISTINCT input_file_name() FROM {table}")));
        listed.lines().filter(|line| line.contains(".parquet")).map(str::to_owned).collect()
    };
    // The update reads the old text, so that neither side of the join fits into memory.
    let update = "UPDATE SET text = if(t.text = s.text, t.text, s.text), n = t.n + 1";
    let merge = |name: &str, source: &str| {
        let statements = format!(
            "MERGE INTO {table} t USING ({source}) s ON t.id = s.id WHEN MATCHED THEN {update};
             SELECT count(*), count(DISTINCT id), sum(n), count_if(length(text) = 256) FROM {table}"
        );
        let memory = format!("--conf=firesteel.executor.memoryFraction={share}");
        let tasks = format!("--conf=firesteel.staged.maxShuffleTasks={}", rounds(1, 256));
        last_row(lake.sql(None, &statements).args([
            "--executor-memory",
            "256m",
            &memory,
            &tasks,
            "--name",
            name,
        ]))
    };
    let before = files();
    assert!(before.len() >= 8, "{before:?}");
    assert_eq!(merge("none", "SELECT -1L AS id, '' AS text"), format!("{rows},{rows},0,{rows}"));
    assert_eq!(files(), before);
    assert_eq!(merge("one", "SELECT 7L AS id, '' AS text"), format!("{rows},{rows},1,{}", rows - 1));
    assert_eq!(before.difference(&files()).count(), 1);
    assert_eq!(merge("all", &all), format!("{rows},{rows},{},{rows}", rows + 1));
    let status = named_application(&lake.cluster, "all");
    // The long run has so many tasks that each may fit.
    assert!(is_long() || spilled_bytes(&status) > 0, "nothing had to spill: {status:#}");
}

/// The write has its files in the store, and no commit names them yet.
fn a_clean_up_beside_a_write_deletes_no_live_file(format: Format) {
    let Some(lake) = Lake::in_minio(format) else { return };
    let (port, table) = (lake.minio_port(), &lake.table);
    let clean_up = match format {
        Format::Delta => format!(
            "SET spark.databricks.delta.retentionDurationCheck.enabled = false; VACUUM {table} RETAIN 0 HOURS"
        ),
        Format::Iceberg => "CALL lake.system.expire_snapshots('db.t', TIMESTAMP '2999-01-01 00:00:00');
             CALL lake.system.remove_orphan_files('db.t')"
            .to_owned(),
        // Nothing deletes its files, so this only replaces them.
        Format::Paimon => format!("OPTIMIZE {table}"),
    };
    let old = format!("INSERT OVERWRITE {table} VALUES (1); INSERT INTO {table} VALUES (10)");
    printed(&mut lake.sql(None, &(lake.create("AS SELECT 1000 AS n") + &old)));
    let ((arrived, has_arrived), go_on) = (mpsc::channel(), Arc::new(OnceLock::new()));
    let may_go_on = Arc::clone(&go_on);
    let proxy = StandIn::start(move |_, request| {
        if format.is_commit(&request.line) {
            let _ = arrived.send(());
            may_go_on.wait();
        }
        request.pass(port)
    });
    let writer = Started::of(&mut lake.sql(Some(&proxy), &format!("INSERT INTO {table} VALUES (100)")));
    has_arrived.recv_timeout(LIMIT).expect("the writer commits");
    let sum = format!("SELECT sum(n) FROM {table}");
    assert_eq!(last_row(&mut lake.sql(None, &format!("{clean_up}; {sum}"))), "11");
    go_on.get_or_init(|| ());
    let Run { code, stderr, .. } = writer.finish();
    assert_eq!(code, 0, "{stderr}");
    assert_eq!(last_row(&mut lake.sql(None, &sum)), "111");
}

fn opening_a_table_takes_no_more_requests_after_many_commits(format: Format) {
    let Some(lake) = Lake::in_minio(format) else { return };
    // Paimon adds a manifest with each commit, and merges them when there are 30.
    let (short, unmerged) = if format == Format::Paimon { (35, 20) } else { (20, 0) };
    let (port, table, many) = (lake.minio_port(), &lake.table, rounds(short, 6000));
    let requests_after = |first: &str, commits: std::ops::RangeInclusive<u32>| {
        let (last, proxy) = (*commits.end(), StandIn::start(move |_, request| request.pass(port)));
        let commits: String = commits.map(|n| format!("INSERT OVERWRITE {table} VALUES ({n});\n")).collect();
        let script = lake.cluster.script("commits.sql", &format!("{first}{commits}"));
        printed(lake.submit(None).args(["--num-executors", "1"]).arg(script));
        assert_eq!(
            last_row(&mut lake.sql(Some(&proxy), &format!("SELECT sum(n) FROM {table}"))),
            last.to_string()
        );
        proxy.asked().into_iter().map(|request| request.line).collect::<Vec<_>>()
    };
    let (young, old) =
        (requests_after(&lake.create("AS SELECT 0 AS n"), 1..=10), requests_after("", 11..=many));
    assert!(old.len() <= young.len() + unmerged, "after 10 commits: {young:#?}\nafter {many}: {old:#?}");
}
