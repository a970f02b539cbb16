//! `scripts/test.sh` itself, and the budgets of `tests/suites.toml`. The cases are in `tests/suites`.

use firesteel_tests::pyspark::{installed, printed};
use std::path::Path;
use std::process::Command;

fn assert_passes(test_file: &str) {
    let Some((python, pytest)) = installed("bin/python").zip(installed("pytest")) else { return };
    let repository = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
    let path = std::env::join_paths([pytest, repository.join("scripts/testing")]).unwrap();

    let mut command = Command::new(python);
    command.args(["-B", "-m", "pytest", "--quiet", "--tb=short", "-pno:cacheprovider"]);
    command.env("PYTHONPATH", path).env("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1");
    printed(command.arg(repository.join("tests/suites").join(test_file)));
}

#[test]
fn every_test_has_a_suite_and_every_suite_keeps_its_budget() {
    assert_passes("test_budgets.py");
}

#[test]
fn tests_are_chosen_measured_and_reported() {
    assert_passes("test_runner.py");
}
