//! What each release has stored opens, and its scripts run: `tests/pyspark/released`.

use firesteel_tests::cluster::binary;
use firesteel_tests::pyspark::{WITH_PANDAS_2, installed};
use firesteel_tests::{Share, not_tested, pytest};
use std::path::Path;
use std::process::Command;

/// Runs the arguments that follow with an empty `/srv`, which nobody else sees.
fn with_private_srv() -> Command {
    let mut command = Command::new("unshare");
    command.arg("--mount").args((!rustix::process::geteuid().is_root()).then_some("--map-root-user"));
    command.args(["sh", "-c", r#"mount -t tmpfs tmpfs /srv && exec "$@""#, "sh"]);
    command
}

/// `root` is the directory in which the release has written its data.
fn assert_opens(release: &str, root: &str) {
    let Some((python, older_python)) = installed("bin/python").zip(installed(WITH_PANDAS_2)) else { return };
    let submit = binary("submit");
    let mut probe = with_private_srv();
    probe.arg("ls").args([&submit, &python, Path::new(env!("CARGO_MANIFEST_DIR"))]);
    if !probe.output().is_ok_and(|output| output.status.success()) {
        return not_tested("releases' stored data: it needs a mount namespace, and a clone outside /srv");
    }

    let home = tempfile::tempdir().unwrap();
    let mut command = with_private_srv();
    command.arg(&submit).args(["--master=local[2]", "--python"]).arg(python);
    command.arg(format!("--conf=spark.sql.warehouse.dir={root}/shop/warehouse")).arg(pytest::runner());
    command.env("RELEASED_ROOT", root).env("RELEASED_PROGRAMS", submit.parent().unwrap());
    command.env("RELEASED_PYTHON_3_14", older_python);
    command.env("HOME", home.path()).env("TZ", "UTC").current_dir(&home);
    pytest::assert_passes(&mut command, &format!("released/test_{release}.py"), Share::ALL);
}

#[test]
fn data_and_scripts_of_15adfb7() {
    assert_opens("15adfb7", "/srv");
}

#[test]
fn data_and_scripts_of_b5b94d7() {
    assert_opens("b5b94d7", "/srv");
}

#[test]
fn data_and_scripts_of_6de757f() {
    assert_opens("6de757f", "/srv/firesteel-released");
}

#[test]
fn data_and_scripts_of_71c85b1() {
    assert_opens("71c85b1", "/srv/firesteel-released");
}

#[test]
fn data_and_scripts_of_4a5bb4b() {
    assert_opens("4a5bb4b", "/srv/firesteel-released");
}
