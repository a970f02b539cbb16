//! TPC-H and TPC-DS on the cluster, in one mode or several, beside one DataFusion process on as many cores, or beside another build.

use crate::ratio::Ratio;
use crate::turns::{self, Finished, Gate};
use crate::{Args, median, status};
use firesteel_proto::v1::JobProgress;
use firesteel_tests::cluster::{Cluster, binary};
use firesteel_tests::csv;
use firesteel_tests::suite::Suite;
use std::path::{Path, PathBuf};
use std::process::Command;

/// One statement before the queries, so that no query pays for the start of the executors.
const WARM_UP: &str = "SELECT 1 AS warm_up;\n";

/// The queries that were asked for.
pub struct Workload {
    pub data: PathBuf,
    pub numbers: Vec<u32>,
    setup: String,
    texts: Vec<String>,
}

impl Workload {
    pub fn new(suite: Suite, args: &Args) -> Self {
        let data = args.data.clone().unwrap_or_else(|| suite.data(args.scale));
        let numbers: Vec<u32> =
            if args.queries.is_empty() { suite.numbers().collect() } else { args.queries.clone() };
        let all = suite.queries();
        let text = |number: &u32| match all.get((*number as usize).wrapping_sub(1)) {
            Some(text) => text.clone(),
            None => panic!("there is no q{number} in {}", suite.name),
        };
        Self {
            setup: suite.tables(&data) + WARM_UP,
            texts: numbers.iter().map(text).collect(),
            data,
            numbers,
        }
    }

    /// Writes the script that takes its turns at this gate.
    pub fn script(&self, dir: &Path, gate: &Gate) -> PathBuf {
        let queries = self.texts.iter().enumerate().map(|(turn, text)| gate.statement(turn) + text + ";\n");
        let sql = self.setup.clone() + &queries.collect::<String>() + &gate.statement(self.texts.len());
        let path = dir.join("queries.sql");
        std::fs::write(&path, sql).expect("the directory is there");
        path
    }

    /// From the times of the script's statements. A text may hold several (a view made, used and dropped), which are added.
    pub fn per_query(&self, statements: &[f64]) -> Vec<f64> {
        let mut left = statements[self.setup.matches(';').count()..].iter();
        let mut of = |text: &String| {
            let count = text.split(';').filter(|statement| !statement.trim().is_empty()).count();
            // The first is the wait at the gate.
            left.by_ref().skip(1).take(count).sum()
        };
        let millis = self.texts.iter().map(&mut of).collect();
        assert_eq!(left.len(), 1, "one job per statement");
        millis
    }
}

/// Milliseconds by round and query.
#[derive(Default)]
pub struct Times(Vec<Vec<f64>>);

impl Times {
    /// The first round warms the page cache and is not counted.
    pub fn note(&mut self, round: usize, millis: Vec<f64>) {
        self.0.extend((round > 0).then_some(millis));
    }

    fn median(&self, query: usize) -> f64 {
        median(&mut self.0.iter().map(|round| round[query]).collect::<Vec<_>>())
    }

    fn sums(&self) -> Vec<f64> {
        self.0.iter().map(|round| round.iter().sum()).collect()
    }
}

/// What was measured, and what it is compared with.
pub struct Comparison<'a> {
    pub name: String,
    pub times: &'a Times,
    pub reference: &'a Times,
}

/// The medians of each query, their sums, and the ratio of whole rounds.
pub fn print_table(numbers: &[u32], reference: &str, comparisons: &[Comparison]) {
    let heads: String =
        comparisons.iter().map(|each| format!(" | {reference:>8} {:>9}  ratio", each.name)).collect();
    println!("  query{heads}");
    let line = |name: &str, millis: &dyn Fn(&Times) -> f64| {
        let cells = comparisons.iter().map(|each| {
            let (a, b) = (millis(each.times), millis(each.reference));
            format!(" | {b:8.1} {a:9.1} {:6.2}", a / b)
        });
        println!("  {name:<5}{}", cells.collect::<String>());
    };
    for (at, number) in numbers.iter().enumerate() {
        line(&format!("q{number}"), &|times| times.median(at));
    }
    line("sum", &|times| (0..numbers.len()).map(|at| times.median(at)).sum());
    let ratio = |each: &Comparison| Ratio::of(&each.times.sums(), &each.reference.sums()).to_string();
    let ratios: String = comparisons.iter().map(|each| format!(" | {:>25}", ratio(each))).collect();
    println!("  mean {ratios}");
}

enum Place<'a> {
    /// With the mode.
    Cluster(Box<Cluster>, &'a str),
    Process(tempfile::TempDir),
}

/// One who runs the queries.
struct Side<'a> {
    place: Place<'a>,
    gate: Gate,
    script: PathBuf,
    wall: Times,
    processor: Times,
    results: Vec<csv::Table>,
}

impl<'a> Side<'a> {
    fn new(place: Place<'a>, workload: &Workload) -> Self {
        let dir = match &place {
            Place::Cluster(cluster, _) => cluster.dir(),
            Place::Process(dir) => dir.path(),
        };
        let gate = Gate::open(dir);
        let script = workload.script(dir, &gate);
        Self { place, gate, script, wall: Times::default(), processor: Times::default(), results: Vec::new() }
    }

    fn command(&self, args: &Args) -> Command {
        let mut command = match &self.place {
            Place::Cluster(cluster, mode) => submit(cluster, args, mode),
            Place::Process(_) => {
                let mut command = Command::new(binary("firesteel-engine"));
                let cores = args.workers * args.cores as usize;
                command.args([
                    "local",
                    "--timings",
                    "--conf",
                    turns::PATIENCE,
                    "--cores",
                    &cores.to_string(),
                ]);
                command
            }
        };
        command.args(["-o", "csv"]).arg(&self.script);
        command
    }

    fn note(&mut self, round: usize, workload: &Workload, Finished { run, processor_millis }: Finished) {
        let statements = match &self.place {
            Place::Cluster(cluster, _) => job_millis(cluster),
            Place::Process(_) => {
                serde_json::from_str(run.stderr.lines().last().unwrap_or_default()).expect("timings")
            }
        };
        self.wall.note(round, workload.per_query(&statements));
        self.processor.note(round, processor_millis);
        self.results = run.stdout.split("\n\n").skip(1).map(csv::parse).collect();
    }
}

pub fn run(suite: Suite, args: &Args) {
    let workload = Workload::new(suite, args);
    let (reference, described) = match &args.beside {
        Some(dir) => ("other", format!("the programs in {}", dir.display())),
        None => ("single", format!("one process of {} cores", args.workers * args.cores as usize)),
    };
    println!(
        "== {}: scale {}, {} mode, {} executors of {} cores beside {described}, {} rounds",
        suite.name, args.scale, args.deploy_mode, args.workers, args.cores, args.rounds
    );
    let cluster = |programs: Option<&Path>, mode| {
        let cluster = Cluster::start_from(programs, args.workers, args.cores, "16g");
        Side::new(Place::Cluster(Box::new(cluster), mode), &workload)
    };
    // A mode's side stands before that of the other build; the single process is the last.
    let mut sides = Vec::new();
    for mode in &args.mode {
        sides.push(cluster(None, mode));
        sides.extend(args.beside.as_deref().map(|programs| cluster(Some(programs), mode)));
    }
    if args.beside.is_none() {
        sides.push(Side::new(Place::Process(tempfile::tempdir().expect("a directory")), &workload));
    }
    for round in 0..=args.rounds {
        let scripts = sides.iter().map(|side| (&side.gate, side.command(args))).collect();
        let finished = turns::take(scripts, workload.numbers.len(), round);
        sides.iter_mut().zip(finished).for_each(|(side, finished)| side.note(round, &workload, finished));
    }
    let pair = |at: usize| match args.beside {
        Some(_) => (&sides[2 * at], &sides[2 * at + 1]),
        None => (&sides[at], &sides[args.mode.len()]),
    };
    let table = |title: &str, times: for<'s> fn(&'s Side) -> &'s Times| {
        println!("  {title}, medians in ms");
        let compare = |(at, mode): (usize, &String)| Comparison {
            name: mode.clone(),
            times: times(pair(at).0),
            reference: times(pair(at).1),
        };
        print_table(
            &workload.numbers,
            reference,
            &args.mode.iter().enumerate().map(compare).collect::<Vec<_>>(),
        );
    };
    table("wall time", |side| &side.wall);
    table("processor time", |side| &side.processor);
    let unequal = workload.numbers.iter().enumerate().filter(|(query, number)| {
        let differences = args.mode.iter().enumerate().filter_map(|(at, mode)| {
            let difference = match (pair(at).0.results.get(*query), pair(at).1.results.get(*query)) {
                (Some(x), Some(y)) => csv::difference(x, y)?,
                _ => "no result".to_owned(),
            };
            Some(format!("  q{number} DIFFERENT {mode}: {difference}"))
        });
        differences.inspect(|line| println!("{line}")).count() > 0
    });
    let (unequal, all) = (unequal.count(), workload.numbers.len());
    println!("  {} of {all} results equal", all - unequal);
    if unequal > 0 {
        drop(sides);
        std::process::exit(1);
    }
}

/// `submit` with what the command line says, without its script.
pub fn submit(cluster: &Cluster, args: &Args, mode: &str) -> Command {
    let mut command = cluster.submit(["--deploy-mode", &args.deploy_mode, "-q", "--conf", turns::PATIENCE]);
    command.args(["--num-executors", &args.workers.to_string()]);
    command.args(["--executor-cores", &args.cores.to_string(), "--executor-memory", &args.executor_memory]);
    command.args(["--conf", &format!("firesteel.execution.mode={mode}")]);
    for conf in &args.conf {
        command.args(["--conf", conf]);
    }
    command
}

/// How long each job of the newest application took.
pub fn job_millis(cluster: &Cluster) -> Vec<f64> {
    let millis = |job: &JobProgress| job.ended_ms.saturating_sub(job.started_ms) as f64;
    status::newest(&cluster.url).progress.unwrap_or_default().jobs.iter().map(millis).collect()
}
