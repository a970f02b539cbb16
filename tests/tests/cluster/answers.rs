//! The files of `tests/pyspark/answers`, and those of each lake format beside it, print what they have printed on classic Spark.

use firesteel_tests::Share;
use firesteel_tests::cluster::Cluster;
use firesteel_tests::matrix::SPREAD;
use firesteel_tests::pyspark::{environment, file, printed, submit, with_workers};
use std::fs::read_to_string;
use std::path::PathBuf;

/// No input is small enough for one task.
const DISTRIBUTED: [&str; 2] = ["--conf", "spark.sql.files.openCostInBytes=0"];
const STAGED: [&str; 2] = ["--conf", "firesteel.execution.mode=staged"];

fn assert_sparks_answers(flags: &[&str], share: Share) {
    let Some(cluster) = with_workers(Cluster::start(0, 1), 2) else { return };
    let entries = ["answers", "delta", "iceberg", "paimon"]
        .into_iter()
        .flat_map(|dir| std::fs::read_dir(file(dir)).unwrap());
    let files = entries.map(|entry| entry.unwrap().path());
    let mut files: Vec<PathBuf> =
        files.filter(|path| path.extension().is_some_and(|end| end == "py" || end == "sql")).collect();
    files.sort();
    let files: Vec<PathBuf> = share.take(files).collect();
    assert!(!files.is_empty());
    let output = tempfile::tempdir_in(cluster.dir()).unwrap();
    let mut runner = submit(&cluster, flags, &file("checks/run_answers.py"));
    printed(runner.env("PYTHONPATH", environment().join("delta")).arg(output.path()).args(&files));

    let mut differences = Vec::new();
    for answers in files.iter().map(|path| path.with_extension("txt")) {
        let found = read_to_string(output.path().join(answers.file_name().unwrap())).unwrap();
        let expected = read_to_string(&answers).unwrap();
        if found != expected {
            let line = found.lines().zip(expected.lines()).take_while(|(here, spark)| here == spark).count();
            let from = |text: &str| text.lines().skip(line).take(12).collect::<Vec<_>>().join("\n");
            let (here, spark) = (from(&found), from(&expected));
            differences.push(format!("{}:{}\nhere:\n{here}\nSpark:\n{spark}", answers.display(), line + 1));
        }
    }
    assert!(differences.is_empty(), "with {flags:?}:\n{}", differences.join("\n\n"));
}

#[test]
fn one_task_gives_sparks_answers() {
    assert_sparks_answers(&[], Share::ALL);
}

#[test]
fn pipelined_tasks_give_sparks_answers() {
    assert_sparks_answers(&[&SPREAD[..], &DISTRIBUTED].concat(), Share::of(0, 2));
}

#[test]
fn staged_tasks_give_sparks_answers() {
    assert_sparks_answers(&[&SPREAD[..], &DISTRIBUTED, &STAGED].concat(), Share::of(1, 2));
}
