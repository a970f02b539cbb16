//! Scripts print what they have printed on Spark 4.3 (`tests/pyspark/README.md`).

use firesteel_tests::cluster::Cluster;
use firesteel_tests::matrix::{Query, SMALL, SPREAD};
use firesteel_tests::pyspark::{environment, file, library, printed, scripts_in, submit, with_workers};
use firesteel_tests::suite::{Suite, TPCH};
use firesteel_tests::{Share, chosen_case};
use serde_json::{Value, json};
use std::path::Path;
use std::process::Command;

/// The address of a real Spark, which then writes the answers anew.
const RECORD: &str = "FIRESTEEL_RECORD_FROM";
const STAGED: [&str; 2] = ["--conf", "firesteel.execution.mode=staged"];

fn cluster() -> Option<Cluster> {
    with_workers(Cluster::start(0, 1), 2)
}

/// The script's first argument is a new directory.
fn assert_prints(cluster: &Cluster, flags: &[&str], script: &Path, arguments: &[&Path], answers: &Path) {
    let run = |command: &mut Command| {
        let directory = tempfile::tempdir_in(cluster.dir()).unwrap();
        printed(command.arg(directory.path()).args(arguments).current_dir(directory.path()))
    };
    if let Some(spark) = std::env::var_os(RECORD) {
        let mut python = Command::new(environment().join("bin/python"));
        std::fs::write(answers, run(python.arg(script).env("SPARK_REMOTE", spark).env("TZ", "UTC"))).unwrap();
    }
    let (found, expected) =
        (run(&mut submit(cluster, flags, script)), std::fs::read_to_string(answers).unwrap());
    let different = found.lines().zip(expected.lines()).filter(|(found, expected)| found != expected);
    let different: Vec<String> =
        different.take(20).map(|(found, expected)| format!("here:  {found}\nSpark: {expected}")).collect();
    assert!(found == expected, "{} with {flags:?}:\n{}", script.display(), different.join("\n"));
}

fn people_s_scripts(flags: &[&str], share: Share) {
    let Some(cluster) = cluster() else { return };
    for name in share.take(scripts_in("")) {
        let script = file(&format!("{name}.py"));
        assert_prints(&cluster, flags, &script, &[], &script.with_extension("txt"));
    }
    cluster.assert_clean();
}

#[test]
fn scripts_print_what_spark_prints_in_client_mode() {
    people_s_scripts(&[], Share::of(0, 2));
}

#[test]
fn scripts_print_what_spark_prints_in_cluster_mode() {
    people_s_scripts(&["--deploy-mode", "cluster"], Share::of(1, 2));
}

#[test]
fn functions_of_every_kind_give_what_they_give_on_spark() {
    let Some(cluster) = cluster() else { return };
    for (half, flags) in
        [&[][..], &["--deploy-mode", "cluster", STAGED[0], STAGED[1]]].into_iter().enumerate()
    {
        for name in Share::of(half, 2).take(["scalars", "groups", "tables", "objects", "vectors"]) {
            let script = file(&format!("functions/{name}.py"));
            assert_prints(&cluster, flags, &script, &[], &script.with_extension("txt"));
        }
    }
    cluster.assert_clean();
}

#[test]
fn the_oldest_client_is_served() {
    let Some(cluster) = cluster() else { return };
    for name in ["orders", "joins", "windows"] {
        let directory = tempfile::tempdir_in(cluster.dir()).unwrap();
        let mut command = submit(&cluster, &[], &file(&format!("{name}.py")));
        let found = printed(command.arg(directory.path()).env("PYTHONPATH", library("oldest")));
        assert_eq!(found, std::fs::read_to_string(file(&format!("{name}.txt"))).unwrap());
    }
}

#[test]
fn phrases_mean_the_same_in_one_task_and_in_many() {
    let Some(cluster) = cluster() else { return };
    let (script, phrases, answers) =
        (file("checks/phrases.py"), file("checks/phrases.in"), file("checks/phrases.txt"));
    assert_prints(&cluster, &[], &script, &[&phrases], &answers);
    for flags in firesteel_tests::rounds(vec![&STAGED[..]], vec![&[], &STAGED]) {
        assert_prints(&cluster, flags, &script, &[&phrases, Path::new("spread")], &answers);
    }
}

/// Runs a share of a benchmark's queries.
pub fn assert_sparks_answers(suite: Suite, workers: usize, flags: &[&str], share: Share) {
    let Some(cluster) = with_workers(Cluster::start(0, 1), workers) else { return };
    let is_recording = std::env::var_os(RECORD).is_some();
    assert!(!is_recording || chosen_case().is_none(), "{RECORD} records all queries: leave out --case");
    let queries = Query::of(suite, if is_recording { Share::ALL } else { share });

    let mut answers = file(&format!("checks/{}.txt", suite.name));
    if !is_recording {
        let all = std::fs::read_to_string(answers).unwrap();
        let lines: Vec<&str> = all.split_inclusive('\n').collect();
        let own: String = queries.iter().map(|query| lines[query.number as usize - 1]).collect();
        answers = cluster.script("answers.txt", &own);
    }

    let in_sparks_spelling = |query: &Query| json!({ "number": query.number, "ordered": query.ordered, "sql": query.sql.replace('"', "`") });
    let queries: Value = queries.iter().map(in_sparks_spelling).collect();
    let queries = cluster.script("queries.json", &queries.to_string());

    let flags = [&SPREAD, flags].concat();
    assert_prints(&cluster, &flags, &file("checks/answers.py"), &[&suite.data(SMALL), &queries], &answers);
}

#[test]
fn tpch_has_sparks_answers() {
    assert_sparks_answers(TPCH, 2, &STAGED, Share::ALL);
}

#[test]
fn orc_is_read_and_written_as_its_own_library_does_and_avro_comes_back() {
    let Some(cluster) = cluster() else { return };
    assert_eq!(printed(&mut submit(&cluster, &SPREAD, &file("checks/formats.py"))), "all the same\n");
}

#[test]
fn unsupported_settings_fail_what_depends_on_them_and_unknown_ones_are_named() {
    let Some(cluster) = cluster() else { return };
    let directory = tempfile::tempdir_in(cluster.dir()).unwrap();
    let mut script = submit(&cluster, &[], &file("checks/settings.py"));
    assert_eq!(printed(script.arg(directory.path())), "all refused\n");

    let text = "SET spark.sql.ansi.enabld=false;\nSELECT length('a');\nSELECT upper('a')";
    let script = cluster.script("settings.sql", text);
    let setting = "spark.sql.icu.caseMappings.enabled=false";
    let run = cluster.run(["--conf", setting, script.to_str().unwrap()]);
    let expected =
        ["did you mean spark.sql.ansi.enabled?", "it fails queries with the function", "settings.sql:3"];
    assert!(run.code == 1 && expected.iter().all(|part| run.stderr.contains(part)), "{}", run.stderr);
}

#[test]
fn a_script_may_say_that_it_is_sparks_sql() {
    let cluster = Cluster::start(1, 1);
    let query = "SET n = 2;\nSELECT \"x\" AS `a b`, v FROM VALUES (array(1, ${n})) t(l) LATERAL VIEW explode(l) e AS v;";
    let told = cluster.script("told.sql", &format!("SET firesteel.sql.dialect = spark;\n{query}"));
    assert_eq!(cluster.csv("cluster", &told, &[]), "a b,v\nx,1\nx,2\n");
    assert_eq!(
        cluster.csv("client", &cluster.script("plain.sql", query), &["--dialect", "spark"]),
        "a b,v\nx,1\nx,2\n"
    );
    let run =
        cluster.run([cluster.script("wrong.sql", "SELECT 1;\nSELECT idd FROM range(1)").to_str().unwrap()]);
    assert!(
        run.code == 1 && run.stderr.contains("wrong.sql:2") && run.stderr.contains("[`id`]"),
        "{}",
        run.stderr
    );
}
