//! Python functions and RDDs beside Spark in local mode on as many cores, in turns.

use crate::Args;
use firesteel_tests::cluster::Cluster;
use firesteel_tests::pyspark::{self, printed};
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

    println!("== functions: {cores} cores, x + 1, best of three, in millions of rows a second");
    println!("  kind        here    Spark   ratio   processor time of executors to that of Python");
    let (ours, theirs) = both("checks/function_speed.py", &((ROWS * args.scale) as u64).to_string());
    for lines in ours.lines().zip(theirs.lines()) {
        let [ours, theirs] =
            [lines.0, lines.1].map(|line| serde_json::from_str::<serde_json::Value>(line).expect("JSON"));
        let number = |of: &serde_json::Value, name: &str| of[name].as_f64().expect("a number");
        let [here, there] = [&ours, &theirs].map(|of| number(of, "rows") / number(of, "seconds") / 1e6);
        let (name, share) =
            (ours["name"].as_str().unwrap_or_default(), number(&ours, "engine") / number(&ours, "python"));
        println!("  {name:<7} {here:8.2} {there:8.2} {:7.2}   {:.0} %", here / there, 100.0 * share);
    }

    let text = cluster.dir().join("words.txt");
    write_words(&text, (TEXT_BYTES * args.scale) as usize).expect("room for the text");
    let (ours, theirs) = both("checks/word_count.py", &text.display().to_string());
    let [(here, found), (there, expected)] = [&ours, &theirs].map(|said| {
        let (counts, seconds) = said.trim_end().rsplit_once('\n').expect("counts, and then seconds");
        (seconds.split(' ').next().and_then(|number| number.parse::<f64>().ok()).expect("seconds"), counts)
    });
    assert_eq!(found, expected);
    println!(
        "  word count over {} GB: {here:.1} s, Spark {there:.1} s, ratio {:.2}",
        args.scale,
        there / here
    );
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
