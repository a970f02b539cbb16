//! What lets a team switch its old cluster off. The cases are in `tests/gateways`.

use firesteel_tests::databases::{Database, Kind};
use firesteel_tests::programs::target_dir;
use firesteel_tests::pyspark::installed;
use firesteel_tests::{Share, chosen_case, is_long, pytest, tools};
use std::path::Path;
use std::process::Command;

/// `None` without the tools.
fn pytest_of(file: &str) -> Option<Command> {
    let (python, pytest) = installed("bin/python").zip(installed("pytest"))?;
    tools::declare_use("java");
    installed("releases/pyspark-4.3.0/pyspark")?;
    tools::find("gateway-clients", target_dir().join("gateway-clients/python"))?;

    let mut command = Command::new(python);
    command.args(["-B", "-m", "pytest", "-pno:cacheprovider"]).env("PYTHONPATH", pytest);
    command.arg(Path::new(env!("CARGO_MANIFEST_DIR")).join("gateways").join(file));
    Some(command)
}

/// The two files take turns. `--case` names a case of pytest, which either of them may have.
fn assert_pass_in_turns(files: [&str; 2], share: Share, variables: &[(&str, String)]) {
    for file in if chosen_case().is_some() { files.into() } else { Share::half().take(files) } {
        let Some(mut command) = pytest_of(file) else { return };
        pytest::assert_bed_passes(command.envs(variables.iter().cloned()), file, share);
    }
}

#[test]
fn hive_clients_and_schedulers_are_served() {
    if !is_long() || tools::find("airflow", target_dir().join("airflow/versions")).is_some() {
        assert_pass_in_turns(["test_thrift.py", "test_schedulers.py"], Share::of(0, 3), &[]);
    }
}

#[test]
fn jdbc_drivers_and_lineage_work_in_scripts() {
    let database = is_long().then(|| Database::start(Kind::Postgres)).flatten();
    let variables = Vec::from_iter(database.iter().flat_map(Database::variables));
    assert_pass_in_turns(["test_drivers.py", "test_lineage.py"], Share::ALL, &variables);
}

#[test]
fn dstreams_and_the_users_own_spark_run() {
    if !is_long() || installed("releases/pyspark-3.5.10/pyspark").is_some() {
        assert_pass_in_turns(["test_dstreams.py", "test_own_spark.py"], Share::ALL, &[]);
    }
}

#[test]
fn no_kind_of_job_reaches_a_table_without_a_grant() {
    let Some(mut command) = pytest_of("test_closed.py") else { return };
    pytest::assert_bed_passes(&mut command, "test_closed.py", Share::ALL);
}
