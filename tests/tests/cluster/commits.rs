//! Concurrent writers to one table, of which some are killed in their commits: on a disk, and on a real S3 server.
//!
//! `FIRESTEEL_TEST_COMMIT_ROUNDS` is the number of rounds, `FIRESTEEL_TEST_COMMIT_SEED` the seed of the first.

use firesteel_judge::choices::Random;
use firesteel_tests::cluster::{Cluster, Run, Started};
use firesteel_tests::minio::{BUCKET, Minio};
use firesteel_tests::procs::{self, wait_for};
use rustix::process::Signal;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

const LIMIT: Duration = Duration::from_secs(180);
/// Rounds run side by side, because survivors spend ten seconds waiting for the lock of a killed writer.
const AT_ONCE: u64 = 4;
/// Rounds whose tables one application creates, one reads and one repairs.
const BATCH: u64 = 20;
/// Every writer has a row in each of these partitions, and one in a partition of its own. So each row is a file.
const SHARED: usize = 7;
const OLD: &str = "old";
const DRIVER: &str = "firesteel-engine driver";
const EXECUTOR: &str = "firesteel-engine executor";

/// The writer and the partition of each row.
type Rows = BTreeSet<(String, String)>;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Mode {
    Overwrite,
    Dynamic,
    Append,
}

/// What a writer has done when it is killed.
#[derive(Debug, Clone, Copy)]
enum Point {
    Locked,
    Journalled,
    PlacedOwnFile,
    Decided,
}

#[derive(Debug, Clone)]
struct Writer {
    name: String,
    mode: Mode,
    kill: Option<Kill>,
}

#[derive(Debug, Clone, Copy)]
struct Kill {
    point: Point,
    delay: Duration,
    /// On a disk the executor commits: it goes on for a moment without its driver, and another one continues if it dies alone.
    processes: &'static [&'static str],
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum End {
    Succeeded,
    Failed,
    KilledInCommit,
    KilledOutsideCommit,
}

/// Two rounds in three have only overwrites.
fn writers(seed: u64) -> Vec<Writer> {
    let mut random = Random(seed);
    let (count, is_mixed) = (2 + random.below(2), random.below(3) == 0);
    let victim = random.below(count);
    let writer = |at| {
        let mode = [Mode::Overwrite, Mode::Dynamic, Mode::Append]
            [random.below(if is_mixed { 3 } else { 1 }) as usize];
        let kill = (at == victim || random.below(3) == 0).then(|| Kill {
            point: [Point::Locked, Point::Journalled, Point::PlacedOwnFile, Point::Decided]
                [random.below(4) as usize],
            delay: Duration::from_micros(u64::from(random.below(500))),
            processes: match random.below(8) {
                0 => &[EXECUTOR],
                1 | 2 => &[DRIVER],
                _ => &[EXECUTOR, DRIVER],
            },
        });
        Writer { name: format!("a{at}"), mode, kill }
    };
    (0..count).map(writer).collect()
}

fn rows_of(writer: &str) -> Rows {
    let partitions = (0..SHARED).map(|at| format!("s{at}")).chain([writer.to_owned()]);
    partitions.map(|partition| (writer.to_owned(), partition)).collect()
}

/// Whether some order of all writers that succeeded, and any of those that were killed, turns `rows` into `seen`.
fn explains(rows: &Rows, writers: &[(&Writer, End)], seen: &Rows) -> bool {
    if rows == seen && writers.iter().all(|(_, end)| *end != End::Succeeded) {
        return true;
    }
    (0..writers.len()).filter(|at| writers[*at].1 != End::Failed).any(|at| {
        let mut rest = writers.to_vec();
        let (writer, _) = rest.remove(at);
        let mut next = rows_of(&writer.name);
        let partitions: BTreeSet<String> = next.iter().map(|(_, partition)| partition.clone()).collect();
        let is_kept = |(_, partition): &&(String, String)| match writer.mode {
            Mode::Overwrite => false,
            Mode::Dynamic => !partitions.contains(partition),
            Mode::Append => true,
        };
        next.extend(rows.iter().filter(is_kept).cloned());
        explains(&next, &rest, seen)
    })
}

fn children(directory: &Path) -> Vec<PathBuf> {
    std::fs::read_dir(directory).into_iter().flatten().flatten().map(|entry| entry.path()).collect()
}

struct Arena {
    cluster: Cluster,
    minio: Option<Minio>,
}

impl Arena {
    /// Where the test looks at a table's files.
    fn directory(&self, seed: u64) -> PathBuf {
        let root =
            self.minio.as_ref().map_or_else(|| self.cluster.dir().join(BUCKET), Minio::bucket_directory);
        root.join(format!("t{seed}"))
    }

    fn submit(&self, flags: &[&str], sql: &str) -> Command {
        let warehouse = format!("spark.sql.warehouse.dir={}/warehouse", self.cluster.dir().display());
        let mut submit = self.cluster.submit(["--deploy-mode", "cluster", "--conf", &warehouse]);
        submit.args(["--num-executors", "1", "--executor-cores", "1"]).args(flags).args(["-e", sql]);
        if let Some(minio) = &self.minio {
            minio.reach(&mut submit);
        }
        submit
    }

    fn run(&self, flags: &[&str], sql: &str) -> String {
        let run = Run::of(self.submit(flags, sql).output().expect("submit runs"));
        assert_eq!(run.code, 0, "{}", run.stderr);
        run.stdout
    }

    fn create(&self, seeds: Range<u64>) {
        let create = |seed| {
            let location = match self.minio {
                Some(_) => format!("s3://{BUCKET}/t{seed}"),
                None => self.directory(seed).display().to_string(),
            };
            let table =
                format!("t{seed} (w STRING, p STRING) USING csv PARTITIONED BY (p) LOCATION '{location}'");
            format!("CREATE TABLE {table}; {}", insert(seed, OLD, Mode::Append))
        };
        self.run(&[], &seeds.map(create).collect::<String>());
    }

    fn read(&self, seeds: Range<u64>) -> BTreeMap<u64, Rows> {
        let select = |seed| format!("SELECT {seed} AS t, w, p FROM t{seed};");
        let mut tables: BTreeMap<u64, Rows> = seeds.clone().map(|seed| (seed, Rows::new())).collect();
        for line in self.run(&["-o", "csv"], &seeds.map(select).collect::<String>()).lines() {
            if let [seed, writer, partition] = line.split(',').collect::<Vec<_>>()[..]
                && let Ok(seed) = seed.parse()
            {
                let is_new =
                    tables.entry(seed).or_default().insert((writer.to_owned(), partition.to_owned()));
                assert!(is_new, "the row {line} is there twice");
            }
        }
        tables
    }

    /// How many data files other programs see.
    fn files(&self, seed: u64) -> usize {
        let is_data = |file: &PathBuf| {
            file.file_name().is_some_and(|name| name.to_string_lossy().starts_with("part-")) && self.has(file)
        };
        children(&self.directory(seed))
            .iter()
            .flat_map(|partition| children(partition))
            .filter(is_data)
            .count()
    }

    fn has(&self, file: &Path) -> bool {
        if self.minio.is_some() { file.join("xl.meta").exists() } else { file.exists() }
    }

    fn write(&self, seed: u64, writer: &Writer) -> End {
        let sql = insert(seed, &writer.name, writer.mode);
        let Some(kill) = writer.kill else {
            let run = Started::of(&mut self.submit(&[], &sql)).finish();
            // On a machine that is busy enough, a living writer is taken for dead.
            assert!(run.code == 0 || run.stderr.contains("was faster"), "round {seed}: {}", run.stderr);
            return if run.code == 0 { End::Succeeded } else { End::Failed };
        };
        let application = self.run(&["--detach"], &sql).trim().to_owned();
        let processes = || {
            let mut all = self.cluster.payloads();
            all.retain(|process| process.cwd.iter().any(|name| *name == *application));
            all
        };
        let mut ended = Started::of(&mut self.cluster.submit(["wait", &application]));
        let victims = wait_for("a driver and its executor", LIMIT, || {
            let all = processes();
            let find = |kind: &&str| Some(all.iter().find(|process| process.command.contains(kind))?.pid);
            let victims: Option<Vec<i32>> = kill.processes.iter().map(find).collect();
            victims.or_else(|| ended.ended().map(|_| Vec::new())).ok_or(format!("{all:?}"))
        });
        let record = self.watch(seed, writer, kill.point, &mut ended);
        std::thread::sleep(kill.delay);
        if ended.ended().is_none() {
            victims.into_iter().for_each(|victim| procs::kill(victim, Signal::KILL));
        }
        let code = ended.finish().code;
        wait_for("the writer's end", LIMIT, || match processes() {
            left if left.is_empty() => Ok(()),
            left => Err(format!("{left:?}")),
        });
        match record {
            _ if code == 0 => End::Succeeded,
            Some(record) if self.has(&record.join("marker")) => End::KilledInCommit,
            _ => End::KilledOutsideCommit,
        }
    }

    /// Spins until the writer has come so far: a commit takes milliseconds. Returns the directory of its record.
    fn watch(&self, seed: u64, writer: &Writer, point: Point, ended: &mut Started) -> Option<PathBuf> {
        let (table, own) = (self.directory(seed), format!("p={}", writer.name));
        let is_own = |staging: &PathBuf| {
            staging.join(&own).exists() || children(staging).iter().any(|attempt| attempt.join(&own).exists())
        };
        let mut record: Option<PathBuf> = None;
        while ended.ended().is_none() {
            if record.is_none() {
                let staging = children(&table.join(".firesteel/_staging")).into_iter().find(is_own);
                record = staging
                    .and_then(|staging| Some(table.join(".firesteel/_writes").join(staging.file_name()?)));
            }
            let is_there = record.as_ref().is_some_and(|record| match point {
                Point::Locked => {
                    children(record).iter().any(|file| file.to_string_lossy().contains("/lock-"))
                }
                Point::Journalled => record.join("journal").exists(),
                Point::PlacedOwnFile => table.join(&own).exists(),
                Point::Decided => record.join("decision").exists(),
            });
            if is_there {
                break;
            }
            std::thread::sleep(Duration::from_micros(if record.is_some() { 100 } else { 1000 }));
        }
        record
    }

    fn round(&self, seed: u64) -> Vec<End> {
        let writers = writers(seed);
        std::thread::scope(|scope| {
            let running: Vec<_> =
                writers.iter().map(|writer| scope.spawn(|| self.write(seed, writer))).collect();
            running.into_iter().map(|running| running.join().expect("no panic")).collect()
        })
    }

    /// Returns how the writers ended, and how many tables were left in the middle of a commit.
    fn batch(&self, seeds: Range<u64>) -> (Vec<End>, usize) {
        self.create(seeds.clone());
        let ends: BTreeMap<u64, Vec<End>> = std::thread::scope(|scope| {
            let lane = |lane| {
                let seeds = seeds.clone().filter(move |seed| seed % AT_ONCE == lane);
                scope.spawn(move || seeds.map(|seed| (seed, self.round(seed))).collect::<Vec<_>>())
            };
            let lanes: Vec<_> = (0..AT_ONCE).map(lane).collect();
            lanes.into_iter().flat_map(|lane| lane.join().expect("no panic")).collect()
        });
        let (seen, mut interrupted) = (self.read(seeds.clone()), 0);
        for (seed, rows) in &seen {
            let writers = writers(*seed);
            let ended: Vec<_> = writers.iter().zip(ends[seed].iter().copied()).collect();
            assert!(explains(&rows_of(OLD), &ended, rows), "round {seed}: {ended:#?} have left {rows:?}");
            match self.has(&self.directory(*seed).join("_SUCCESS")) {
                true => assert_eq!(self.files(*seed), rows.len(), "round {seed}: a false _SUCCESS"),
                false => interrupted += 1,
            }
        }
        // The next write repairs, and changes no row by that.
        self.run(&[], &seeds.clone().map(|seed| insert(seed, "next", Mode::Append)).collect::<String>());
        for (seed, rows) in self.read(seeds) {
            assert_eq!(rows, &seen[&seed] | &rows_of("next"), "round {seed}");
            assert_eq!(self.files(seed), rows.len(), "round {seed}: not repaired");
            assert!(self.has(&self.directory(seed).join("_SUCCESS")), "round {seed}");
        }
        (ends.into_values().flatten().collect(), interrupted)
    }
}

fn insert(seed: u64, writer: &str, mode: Mode) -> String {
    let rows: Vec<_> =
        rows_of(writer).iter().map(|(writer, partition)| format!("('{writer}', '{partition}')")).collect();
    let statement = match mode {
        Mode::Overwrite => "INSERT OVERWRITE",
        Mode::Dynamic => "SET spark.sql.sources.partitionOverwriteMode = dynamic; INSERT OVERWRITE",
        Mode::Append => "INSERT INTO",
    };
    format!("{statement} t{seed} VALUES {};", rows.join(", "))
}

fn variable(name: &str) -> Option<u64> {
    std::env::var(name).ok().map(|value| value.parse().unwrap_or_else(|_| panic!("{name} is no number")))
}

fn kill_writers(minio: Option<Minio>) {
    let rounds = variable("FIRESTEEL_TEST_COMMIT_ROUNDS").unwrap_or(firesteel_tests::rounds(AT_ONCE, 200));
    let first = variable("FIRESTEEL_TEST_COMMIT_SEED").unwrap_or(0);
    let arena = Arena { cluster: Cluster::start_with(1, 32, "64g"), minio };
    let (mut ends, mut interrupted, mut done) = (Vec::new(), 0, 0);
    // A kill may come too late. A run in which all did has shown nothing, and goes on.
    while done < rounds || !ends.contains(&End::KilledInCommit) {
        assert!(done < rounds + 10 * AT_ONCE, "no kill has hit a commit: {ends:?}");
        let count = if done < rounds { BATCH.min(rounds - done) } else { AT_ONCE };
        let (more, left) = arena.batch(first + done..first + done + count);
        ends.extend(more);
        (interrupted, done) = (interrupted + left, done + count);
    }
    let count = |end| ends.iter().filter(|other| **other == end).count();
    println!(
        "{done} rounds: {} writers succeeded, {} failed, {} were killed in their commits and {} outside; {interrupted} tables were read \
         in the middle of a commit",
        count(End::Succeeded),
        count(End::Failed),
        count(End::KilledInCommit),
        count(End::KilledOutsideCommit),
    );
}

#[test]
fn a_table_on_a_disk_holds_whole_writes_whenever_writers_are_killed() {
    kill_writers(None);
}

#[test]
fn a_table_in_minio_holds_whole_writes_whenever_writers_are_killed() {
    if let Some(minio) = Minio::start() {
        kill_writers(Some(minio));
    }
}
