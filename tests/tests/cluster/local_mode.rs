//! `submit` without a cluster. `wheel.rs` has `python job.py` and pytest.

use firesteel_tests::cluster::{Run, binary};
use firesteel_tests::procs;
use firesteel_tests::pyspark::{environment, installed};
use firesteel_tests::suite::TPCH;
use std::path::Path;
use std::process::{Command, Stdio};

/// Runs a program with `home` as its home, working and temporary directory, and checks that it leaves no process.
pub fn run_alone(program: &Path, home: &Path, arguments: &[&str]) -> Run {
    let run = Run::of(command_alone(program, home).args(arguments).output().unwrap());
    assert_eq!(procs::under(home), []);
    run
}

pub fn command_alone(program: &Path, home: &Path) -> Command {
    let mut command = Command::new(program);
    command.env_clear().envs([("HOME", home), ("TMPDIR", home)]).env("TZ", "UTC");
    command.env("PATH", format!("{}/bin:/usr/bin:/bin", environment().display()));
    command.current_dir(home).stdin(Stdio::null());
    command
}

#[test]
fn a_script_has_its_output_and_exit_code_and_leaves_nothing() {
    let Some(_) = installed("versions") else { return };
    let home = tempfile::tempdir().unwrap();
    let script = "import sys
from pyspark.sql import SparkSession
spark = SparkSession.builder.config('spark.executor.instances', 9).getOrCreate()
spark.sparkContext.parallelize(['from a task']).foreach(print)
print(isinstance(spark, SparkSession), spark.sparkContext.master, spark.range(5).count())
sys.exit(int(sys.argv[1]))";
    std::fs::write(home.path().join("job.py"), script).unwrap();
    for (arguments, code, printed) in [
        (&["job.py", "0"][..], 0, "True local[*] 5\n"),
        (&["--master", "local[2]", "job.py", "7"], 7, "True local[2] 5\n"),
    ] {
        let run = run_alone(&binary("submit"), home.path(), arguments);
        assert_eq!((run.code, &*run.stdout), (code, printed), "{}", run.stderr);
        assert_eq!(run.stderr.matches("from a task").count(), 1, "{}", run.stderr);
        assert!(run.stderr.contains("spark.executor.instances is ignored in local mode"), "{}", run.stderr);
        assert_eq!(std::fs::read_dir(home.path()).unwrap().count(), 1);
    }
}

#[test]
fn sql_has_the_rows_of_one_process_in_both_modes() {
    let home = tempfile::tempdir().unwrap();
    let sql = TPCH.views(&TPCH.data(0.01))
        + "CACHE TABLE joined AS SELECT * FROM lineitem JOIN orders ON l_orderkey = o_orderkey;
           SELECT l_orderkey, l_linenumber, o_comment FROM joined ORDER BY 1, 2";
    std::fs::write(home.path().join("join.sql"), sql).unwrap();
    let expected =
        run_alone(&binary("firesteel-engine"), home.path(), &["local", "-o", "csv", "join.sql"]).stdout;
    assert!(expected.lines().count() > 60_000);
    for mode in ["firesteel.execution.mode=pipelined", "firesteel.execution.mode=staged"] {
        let run = run_alone(
            &binary("submit"),
            home.path(),
            &["--master", "local[3]", "-c", mode, "-o", "csv", "join.sql"],
        );
        assert!(run.code == 0 && run.stdout == expected, "{mode}: {}", run.stderr);
    }
}

#[test]
fn mistakes_and_time_limits_have_their_exit_codes() {
    let home = tempfile::tempdir().unwrap();
    let endless = "SELECT sum(id % 7) FROM range(1000000000000)";
    for (arguments, code, words) in [
        (&["-e", "SELECT nothing"][..], 1, "nothing"),
        (&["--timeout", "1s", "-e", endless], 124, "did not end within"),
        (&["--deploy-mode", "cluster", "-e", "SELECT 1"], 2, "needs a cluster"),
        (&["--master", "local[0]", "-e", "SELECT 1"], 2, "is not a local master"),
        (&["--queue", "etl", "-e", "SELECT 1"], 0, "ignored"),
        (&["--packages", "com.example:geo:1.0", "-e", "SELECT 1"], 0, "com.example:geo:1.0 is ignored"),
        (&["--conf", "spark.jars=/lib/geo.jar", "-e", "SELECT 1"], 0, "geo.jar is ignored"),
        (&["list"], 2, "needs a cluster"),
    ] {
        let run = run_alone(&binary("submit"), home.path(), &[&["--master", "local"], arguments].concat());
        assert!(run.code == code && run.stderr.contains(words), "{arguments:?}: {run:?}");
    }
}

#[test]
fn a_low_soft_limit_of_open_files_is_raised() {
    let Some(_) = installed("versions") else { return };
    let home = tempfile::tempdir().unwrap();
    let script = "import resource\nprint(resource.getrlimit(resource.RLIMIT_NOFILE)[0] > 256)";
    std::fs::write(home.path().join("job.py"), script).unwrap();

    let submit = binary("submit");
    let arguments = ["-c", "ulimit -Sn 256 && exec \"$0\" job.py", submit.to_str().unwrap()];
    let run = run_alone(Path::new("sh"), home.path(), &arguments);

    assert_eq!(run.stdout, "True\n", "{run:?}");
}

/// What macOS would run. The job ends by killing `submit`, and its output closes only when all below that have gone.
#[test]
fn the_portable_forms_run_a_job_and_end_it_with_submit() {
    let Some(_) = installed("versions") else { return };
    let home = tempfile::Builder::new().prefix(&"longer-than-a-socket-address-".repeat(4)).tempdir().unwrap();
    let script = "import os, signal, subprocess, time
from pyspark.sql import SparkSession, functions as F
from firesteel import client, system
spark = SparkSession.builder.getOrCreate()
uses_linux_forms = F.udf(lambda n: __import__('firesteel.system').system.USES_LINUX_FORMS, 'boolean')
print(system.USES_LINUX_FORMS, *spark.range(1000).groupBy(uses_linux_forms('id')).count().first())
pairs = spark.sparkContext.parallelize(range(100), 3).map(lambda n: (n % 2, n))
print(sorted(pairs.groupByKey().mapValues(sum).collect()), flush=True)
client._driver.close()
submit = int(subprocess.check_output(['ps', '-o', 'ppid=', str(os.getppid())]))
os.kill(submit, signal.SIGKILL)
time.sleep(60)
print('the script has survived')";
    std::fs::write(home.path().join("job.py"), script).unwrap();

    let mut submit = command_alone(&binary("submit"), home.path());
    submit.env("FIRESTEEL_TEST_PORTABLE", "1");
    let output = submit.args(["--conf", "firesteel.execution.mode=staged", "job.py"]).output().unwrap();

    let printed = String::from_utf8_lossy(&output.stdout);
    assert_eq!(printed, "False False 1000\n[(0, 2450), (1, 2500)]\n", "{output:?}");
    assert_eq!(output.status.code(), None);
}
