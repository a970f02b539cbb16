//! `firesteel compare`. The cases of its library are in `tests/pyspark/compare`.

use crate::local_mode::run_alone;
use firesteel_tests::cluster::{Cluster, binary};
use firesteel_tests::matrix::SPREAD;
use firesteel_tests::{Share, pyspark, pytest};
use std::os::unix::fs::{PermissionsExt, symlink};

#[test]
fn differences_are_found_on_executors() {
    let Some(cluster) = pyspark::with_workers(Cluster::start(0, 1), 2) else { return };
    let mut command = pyspark::submit(&cluster, &SPREAD, &pytest::runner());
    pytest::assert_passes(&mut command, "compare/test_compare.py", Share::of(0, 12));
}

#[test]
fn the_exit_code_tells_the_verdict() {
    let Some(_) = pyspark::installed("versions") else { return };
    let home = tempfile::tempdir().unwrap();
    let command = home.path().join("firesteel");
    symlink(binary("submit"), &command).unwrap();
    for (name, rows) in [("a.csv", "1,x\n2,y\n"), ("b.csv", "2,y\n1,x\n"), ("c.csv", "1,x\n")] {
        std::fs::write(home.path().join(name), format!("id,item\n{rows}")).unwrap();
    }

    for (arguments, code, words) in [
        (&["b.csv", "-o", "json"][..], 0, r#""verdict": "same""#),
        (&["c.csv", "--page", "report.html"], 1, "1 row only in A"),
        (&["d.csv"], 2, "d.csv is neither a path nor a table"),
        (&["b.csv", "--python", "/bin/false"], 2, "error:"),
    ] {
        let run = run_alone(&command, home.path(), &[&["compare", "a.csv"], arguments].concat());
        let said = if code == 2 { &run.stderr } else { &run.stdout };
        assert!(run.code == code && said.contains(words), "{arguments:?}: {}{}", run.stdout, run.stderr);
    }
    let page = std::fs::metadata(home.path().join("report.html")).unwrap();
    assert_eq!(page.permissions().mode() & 0o777, 0o600);
}
