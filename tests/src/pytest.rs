//! The pytest files below `tests/pyspark`. The cases of one run share an application.

use crate::long::chosen_case;
use crate::pyspark::{environment, file};
use crate::{Share, not_tested};
use std::env::{join_paths, split_paths};
use std::path::PathBuf;
use std::process::Command;
use tempfile::TempDir;

/// pytest's exit code.
const NO_TESTS_COLLECTED: i32 = 5;

/// The script that is submitted in place of a test file.
pub fn runner() -> PathBuf {
    file("checks/run_pytest.py")
}

/// Runs a share of a file's cases through a command that starts the [`runner`]. Returns the directory
/// in which they have left their files.
pub fn assert_passes(command: &mut Command, test_file: &str, share: Share) -> TempDir {
    let given = command.get_envs().find(|(name, _)| *name == "PYTHONPATH").and_then(|(_, value)| value);
    let mut path = vec![environment().join("pytest"), file("checks")];
    path.extend(given.into_iter().flat_map(split_paths));
    command.env("PYTHONPATH", join_paths(path).expect("paths without colons"));

    let directory = tempfile::tempdir().expect("temporary directory");
    command.arg(file(test_file)).arg(format!("--share={share}"));
    command.arg(format!("--basetemp={}", directory.path().display()));
    if let Some(name) = chosen_case() {
        command.args(["-k", &name]);
    }

    assert_succeeds(command, test_file);
    directory
}

/// Runs pytest. Its output is the test's own, so that names the running case when the test is out of time.
pub fn assert_succeeds(command: &mut Command, test_file: &str) {
    let status = command.status().expect("it runs");
    match (chosen_case(), status.code()) {
        (Some(name), Some(NO_TESTS_COLLECTED)) => not_tested(&format!("no case is named like {name}")),
        _ => assert!(status.success(), "{test_file}: {status}; scripts/test.sh --case NAME runs one case"),
    }
}

/// For a pytest that starts its own daemons, and chooses its cases by `tests/kubernetes/choice.py`.
pub fn assert_bed_passes(command: &mut Command, name: &str, share: Share) {
    command
        .env("CARGO_TARGET_DIR", crate::programs::target_dir())
        .env("FIRESTEEL_BIN_DIR", crate::cluster::binary("submit").with_file_name(""));
    command.env("FIRESTEEL_TEST_SHARE", share.to_string());
    command.envs(crate::is_long().then_some(("FIRESTEEL_TEST_LONG", "1")));
    command.args(["--verbose", "--tb=short"]);
    if let Some(case) = crate::chosen_case() {
        command.args(["-k", &case]);
    }
    assert_succeeds(command, name);
}
