//! What lets a team switch its old cluster off. The cases are in `tests/gateways`.

use firesteel_tests::databases::{Database, Kind};
use firesteel_tests::programs::target_dir;
use firesteel_tests::pyspark::installed;
use firesteel_tests::{Share, is_long, pytest, tools};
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

fn assert_passes(file: &str, share: Share) {
    if let Some(mut command) = pytest_of(file) {
        pytest::assert_bed_passes(&mut command, file, share);
    }
}

#[test]
fn hive_clients_get_sparks_answers() {
    assert_passes("test_thrift.py", Share::of(0, 3));
}

#[test]
fn livy_and_airflow_run_and_kill_jobs() {
    if !is_long() || tools::find("airflow", target_dir().join("airflow/versions")).is_some() {
        assert_passes("test_schedulers.py", Share::of(0, 3));
    }
}

#[test]
fn writes_send_their_lineage() {
    assert_passes("test_lineage.py", Share::half());
}

#[test]
fn dstreams_give_sparks_batches_and_survive_a_restart() {
    assert_passes("test_dstreams.py", Share::of(0, 3));
}

#[test]
fn jdbc_drivers_give_sparks_rows() {
    let Some(mut command) = pytest_of("test_drivers.py") else { return };
    let database = is_long().then(|| Database::start(Kind::Postgres)).flatten();
    command.envs(database.iter().flat_map(Database::variables));
    pytest::assert_bed_passes(&mut command, "test_drivers.py", Share::half());
}

#[test]
fn the_users_own_spark_is_an_application() {
    if !is_long() || installed("releases/pyspark-3.5.10/pyspark").is_some() {
        assert_passes("test_own_spark.py", Share::ALL);
    }
}
