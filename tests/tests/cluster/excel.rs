//! Excel's workbooks, read by executors.

use firesteel_tests::cluster::{Cluster, Run};
use firesteel_tests::matrix::SPREAD;
use firesteel_tests::{Share, chosen_case, pyspark, pytest};

#[test]
fn workbooks_give_their_rows_or_say_why_not() {
    let Some(cluster) = pyspark::with_workers(Cluster::start(0, 1), 2) else { return };
    let Some(writers) = pyspark::installed("excel") else { return };
    let mut command = pyspark::submit(&cluster, &SPREAD, &pytest::runner());
    let home = pytest::assert_passes(command.env("PYTHONPATH", writers), "excel/test_reading.py", Share::ALL);
    // The rest reads the workbooks of one of those cases.
    if chosen_case().is_some() {
        return;
    }

    let at = home.path().display();
    let sql = |mode: &str, options: &str, statement: &str| {
        let table = format!("CREATE TEMPORARY VIEW t USING excel OPTIONS (path '{at}/monthly/', {options})");
        let (mode, script) = (format!("firesteel.execution.mode={mode}"), format!("{table}; {statement}"));
        cluster.run(SPREAD.iter().chain(&["-q", "-o", "csv", "--conf", &mode, "-e", &script]))
    };
    for mode in ["staged", "pipelined"] {
        let run = sql(mode, "'sheet' 'S', 'inferSchema' 'true'", "SELECT * FROM t ORDER BY id");
        assert_eq!(run.stdout, "id,n,month\n1,10.0,1\n2,2.5,2\n", "{}", run.stderr);
    }
    let copy = format!("INSERT OVERWRITE DIRECTORY '{at}/out/' USING excel SELECT * FROM t");
    for (options, statement, why) in [
        ("'shet' 'S'", "SELECT 1", "did you mean sheet?"),
        ("'sheet' 'S'", &copy, "writing as excel is not supported"),
    ] {
        let run = sql("auto", options, statement);
        assert!(run.code != 0 && run.stderr.contains(why), "{statement}: {}", run.stderr);
    }
}

#[test]
fn what_differs_from_the_screen_is_told() {
    let Some(cluster) = pyspark::with_workers(Cluster::start(0, 1), 1) else { return };
    let Some(writers) = pyspark::installed("excel") else { return };
    let mut command = pyspark::submit(&cluster, &[], &pyspark::file("excel/notices.py"));

    let run = Run::of(command.env("PYTHONPATH", writers).output().unwrap());
    for notice in ["one of Notes", "C2 is #DIV/0!"] {
        assert!(run.code == 0 && run.stderr.contains(notice), "{notice}: {}", run.stderr);
    }
}
