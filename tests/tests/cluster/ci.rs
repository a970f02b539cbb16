//! The scripts on which a run of the tests relies: the mirror of a clone, and the guard of each test.

use firesteel_tests::cluster::Started;
use firesteel_tests::procs::{self, wait_for};
use firesteel_tests::pyspark::printed;
use rustix::process::Signal;
use std::fs::{self, File};
use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, UNIX_EPOCH};

fn script(path: &str) -> Command {
    Command::new(Path::new(env!("CARGO_MANIFEST_DIR")).join("..").join(path))
}

fn mirror_a_new_clone(files: &[(&str, &str)], mirror: &Path) {
    let clone = tempfile::tempdir().unwrap();
    for (name, text) in files {
        fs::write(clone.path().join(name), text).unwrap();
    }
    printed(Command::new("git").arg("init").current_dir(&clone));
    printed(Command::new("git").args(["add", "."]).current_dir(&clone));
    fs::write(clone.path().join("untracked"), "").unwrap();

    printed(script(".ci/mirror").arg(mirror).current_dir(&clone));
}

#[test]
fn the_mirror_rewrites_only_the_files_that_differ() {
    let mirror = tempfile::tempdir().unwrap();
    let path = |name: &str| mirror.path().join(name);
    mirror_a_new_clone(&[("same", "a"), ("edited", "b"), ("damaged", "c"), ("removed", "d")], mirror.path());

    let long_ago = UNIX_EPOCH + Duration::from_secs(1_000_000);
    for name in ["same", "edited"] {
        File::open(path(name)).unwrap().set_modified(long_ago).unwrap();
    }
    fs::write(path("damaged"), "by a test").unwrap();
    fs::write(path("left"), "by a test").unwrap();

    mirror_a_new_clone(&[("same", "a"), ("edited", "B"), ("damaged", "c"), ("new", "e")], mirror.path());

    let modified = |name| fs::metadata(path(name)).unwrap().modified().unwrap();
    assert_eq!(modified("same"), long_ago);
    assert!(modified("edited") > long_ago);
    let texts = ["edited", "damaged", "new"].map(|name| fs::read_to_string(path(name)).unwrap());
    assert_eq!(texts, ["B", "c", "e"]);
    assert_eq!(["removed", "left", "untracked"].map(|name| path(name).exists()), [false; 3]);
}

#[test]
fn the_guard_passes_a_failure_on() {
    let status = script("scripts/testing/guard.sh").args(["sh", "-c", "exit 101"]).status().unwrap();
    assert_eq!(status.code(), Some(101));
}

#[test]
fn a_test_that_is_out_of_time_shows_its_logs_and_leaves_nothing() {
    // As a supervisor does, the child leaves the test's process group.
    let hanging = r#"mkdir "$TMPDIR/cluster" && cd "$TMPDIR/cluster"
        echo waiting for $((1 + 2)) executors >master.log
        setsid sh -c 'echo "$TMPDIR"; exec sleep 1001' &
        exec sleep 1002"#;
    let mut guard = Started::of(script("scripts/testing/guard.sh").args(["sh", "-c", hanging]));
    let directory = PathBuf::from(BufReader::new(guard.stdout()).lines().next().unwrap().unwrap());

    procs::kill(guard.pid(), Signal::TERM);
    let run = guard.finish();

    assert_eq!(run.code, 124, "{}", run.stderr);
    assert!(run.stderr.contains("waiting for 3 executors"), "{}", run.stderr);
    assert!(run.stderr.contains("sleep 1001"), "{}", run.stderr);
    assert!(!directory.exists());
    wait_for("no process left", Duration::from_secs(60), || {
        let left = procs::under(&directory);
        left.is_empty().then_some(()).ok_or_else(|| format!("{left:?}"))
    });
}
