//! Python functions and RDDs beside Spark in local mode on as many cores, in turns.

use crate::{Args, median};
use firesteel_tests::cluster::Cluster;
use firesteel_tests::pyspark::{self, printed};
use serde::Deserialize;
use std::fs::File;
use std::io::{BufWriter, Write};
use std::path::Path;
use std::process::Command;

/// At scale 1.
const ROWS: f64 = 5e6;
const TEXT_BYTES: f64 = 1e9;
const WORDS: f64 = 50_000.0;

pub fn run(args: &Args) {
    let cluster = pyspark::with_workers(Cluster::start_with(0, args.cores, "16g"), args.workers);
    let (Some(cluster), Some(spark)) = (cluster, &args.spark) else {
        eprintln!(
            "it needs scripts/get-pyspark.sh, and --spark with a Python that has `pip install pyspark`"
        );
        std::process::exit(2)
    };
    let cores = args.workers * args.cores as usize;
    let both = |script: &str, argument: &str| {
        let script = pyspark::file(script);
        let flags = ["--executor-memory", &args.executor_memory, "--executor-cores", &args.cores.to_string()];
        let ours = printed(pyspark::submit(&cluster, &flags, &script).arg(argument));
        let mut theirs = Command::new(spark);
        theirs.arg(&script).arg(argument).env("PYSPARK_PYTHON", spark).current_dir(cluster.dir());
        theirs
            .env("PYSPARK_SUBMIT_ARGS", format!("--master local[{cores}] --driver-memory 6g pyspark-shell"));
        (ours, printed(&mut theirs))
    };

    println!("== functions: {cores} cores, x + 1, medians");
    println!(
        "           millions of rows a second   processor time, ns a row   executors' part of Python's time,"
    );
    println!(
        "  kind        here    Spark   ratio        here    Spark           beyond x + 1 in SQL   beyond x"
    );
    let (ours, theirs) = both("checks/function_speed.py", &((ROWS * args.scale) as u64).to_string());
    let [ours, theirs] = [ours, theirs].map(|said| said.lines().map(Times::of).collect::<Vec<_>>());
    assert_eq!(ours.len(), theirs.len());
    let is_one_kind = |one: &Times, other: &Times| one.name == other.name;
    for (ours, theirs) in ours.chunk_by(is_one_kind).zip(theirs.chunk_by(is_one_kind)) {
        let [here, there] = [ours, theirs].map(|runs| middle(runs, |run| run.rows / run.seconds / 1e6));
        let [used_here, used_there] =
            [ours, theirs].map(|runs| middle(runs, |run| run.processor() / run.rows * 1e9));
        let part = 100.0 * middle(ours, |run| (run.engine - run.expression) / run.python);
        let whole = 100.0 * middle(ours, |run| (run.engine - run.bare) / run.python);
        let (name, ratio) = (&ours[0].name, here / there);
        println!(
            "  {name:<7} {here:8.2} {there:8.2} {ratio:7.2}    {used_here:8.1} {used_there:8.1} {part:27.1} % {whole:8.1} %"
        );
    }

    let text = cluster.dir().join("words.txt");
    write_words(&text, (TEXT_BYTES * args.scale) as usize).expect("room for the text");
    let (ours, theirs) = both("checks/word_count.py", &text.display().to_string());
    let [(found, here), (expected, there)] = [&ours, &theirs].map(|said| {
        let (counts, times) = said.split_once('\n').expect("counts, and then times");
        (counts, Times::of(times))
    });
    assert_eq!(found, expected);
    println!("== word count over {} GB, in seconds", args.scale);
    println!("                here    Spark   ratio");
    for (name, here, there) in
        [("wall", here.seconds, there.seconds), ("processor", here.processor(), there.processor())]
    {
        println!("  {name:<9} {here:8.1} {there:8.1} {:7.2}", there / here);
    }
    println!("  executors' part of Python's time: {:.1} %", 100.0 * here.engine / here.python);
}

/// A line of the scripts, in seconds (`checks/stopwatch.py`).
#[derive(Default, Deserialize)]
#[serde(default)]
struct Times {
    name: String,
    rows: f64,
    seconds: f64,
    engine: f64,
    python: f64,
    /// What `engine` is for the same query with `x + 1` as an expression, and with `x` alone.
    expression: f64,
    bare: f64,
}

fn middle(runs: &[Times], figure: impl Fn(&Times) -> f64) -> f64 {
    median(&mut runs.iter().map(figure).collect::<Vec<_>>())
}

impl Times {
    fn of(line: &str) -> Self {
        serde_json::from_str(line).expect("JSON")
    }

    fn processor(&self) -> f64 {
        self.engine + self.python
    }
}

/// Lines of twelve words, of which the nth is about n times rarer than the first, as in prose.
fn write_words(path: &Path, bytes: usize) -> std::io::Result<()> {
    let (mut out, mut written, mut count) = (BufWriter::new(File::create(path)?), 0, 0u64);
    while written < bytes {
        count += 1;
        let share = count.wrapping_mul(0x9E37_79B9_7F4A_7C15) as f64 / u64::MAX as f64;
        let word = format!("word{:x}{}", WORDS.powf(share) as u32, if count % 12 == 0 { '\n' } else { ' ' });
        out.write_all(word.as_bytes())?;
        written += word.len();
    }
    out.flush()
}
