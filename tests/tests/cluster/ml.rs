//! `pyspark.ml`: Spark's recorded answers and saved models, large fits, faults (`tests/pyspark/ml`).

use firesteel_tests::cluster::Cluster;
use firesteel_tests::matrix::SPREAD;
use firesteel_tests::pyspark::{file, printed, submit, with_workers};
use firesteel_tests::status::{items, only_application, status};
use firesteel_tests::{Share, is_long, pytest};
use std::path::Path;
use std::process::Command;

const LOCAL: [&str; 2] = ["--master", "local"];

fn cluster(workers: usize) -> Option<Cluster> {
    with_workers(Cluster::start(0, 1), workers)
}

fn script(cluster: &Cluster, flags: &[&str], name: &str) -> Command {
    let mut command = submit(cluster, flags, &file(&format!("ml/{name}")));
    command.env("PYTHONPATH", file("checks")).env("PYTHONDONTWRITEBYTECODE", "1");
    command
}

fn assert_passes_in_local_mode(test_file: &str, share: Share) {
    let Some(cluster) = cluster(0) else { return };
    pytest::assert_passes(&mut submit(&cluster, &LOCAL, &pytest::runner()), test_file, share);
}

/// Each operator also runs against Spark's answers, below.
#[test]
fn the_examples_in_pysparks_documentation_hold() {
    assert_passes_in_local_mode("ml/test_doctests.py", Share::of(0, 4));
}

#[test]
fn one_task_gives_sparks_answers_and_exchanges_models_part_1() {
    assert_passes_in_local_mode("ml/test_compare.py", Share::half().split(0, 2));
}

#[test]
fn one_task_gives_sparks_answers_and_exchanges_models_part_2() {
    assert_passes_in_local_mode("ml/test_compare.py", Share::half().split(1, 2));
}

#[test]
fn many_tasks_give_sparks_answers() {
    let Some(cluster) = cluster(2) else { return };
    let mut command = submit(&cluster, &SPREAD, &pytest::runner());
    pytest::assert_passes(command.env("ML_SPREAD", "1"), "ml/test_compare.py", Share::of(1, 12));
}

#[test]
fn fits_survive_the_death_of_an_executor() {
    let Some(cluster) = cluster(2) else { return };
    let names: &[&str] = if is_long() { &[] } else { &["logistic", "forest", "als"] };
    let flags = [&SPREAD[..], &["--conf", "spark.sql.files.openCostInBytes=0"]].concat();
    let said = printed(script(&cluster, &flags, "large.py").args(["30000", "--kill"]).args(names));
    assert_eq!(said, "all as the law says\n");
}

#[test]
fn a_fit_is_one_job_with_its_iterations_and_losses() {
    let Some(cluster) = cluster(1) else { return };
    printed(script(&cluster, &[], "large.py").args(["30000", "logistic"]));
    let id = only_application(&cluster);
    let status = status(&cluster, &id);
    let jobs: Vec<_> = items(&status, "jobs").collect();
    let [job] = jobs.as_slice() else { panic!("{status}") };
    assert!(job["description"].as_str().unwrap().starts_with("LogisticRegression: fit at "), "{job}");
    let losses: Vec<f64> = items(&job["iterations"], "losses").filter_map(|loss| loss.as_f64()).collect();
    assert!(losses.len() > 2 && losses.is_sorted_by(|before, after| before > after), "{job}");
    assert_eq!(
        (&job["iterations"]["done"], &job["iterations"]["total"]),
        (&(losses.len() - 1).into(), &8.into())
    );
    let page = cluster.get(&cluster.ui(), &format!("/app/{id}/statement/1")).unwrap();
    assert!(page.contains("<figcaption>Loss</figcaption>"), "{page}");
}

#[test]
fn mistakes_are_named_and_a_fit_can_be_cancelled() {
    assert_passes_in_local_mode("ml/test_edges.py", Share::ALL);
}

#[test]
fn the_example_learns_who_leaves() {
    let Some(cluster) = cluster(0) else { return };
    let example = Path::new(env!("CARGO_MANIFEST_DIR")).join("../scripts/examples/churn.py");
    let shown = printed(&mut submit(&cluster, &LOCAL, &example));
    assert!(
        shown.starts_with("area under the ROC curve: 0.9\nthe least telling feature: known_fee\n"),
        "{shown}"
    );
}
