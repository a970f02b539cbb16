//! `spark-submit` and `spark-sql`, as schedulers and shell scripts read them.

use crate::local_mode::run_alone;
use firesteel_tests::cluster::{Cluster, Run, binary};
use firesteel_tests::procs::wait_for;
use firesteel_tests::pyspark::{file, with_workers};
use firesteel_tests::status::status;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

const LIMIT: Duration = Duration::from_secs(90);

fn install(home: &Path) -> Run {
    run_alone(&binary("submit"), home, &["spark-commands", "bin"])
}

#[test]
fn the_commands_of_an_installed_pyspark_stay() {
    let home = tempfile::tempdir().unwrap();
    assert_eq!((install(home.path()).code, install(home.path()).code), (0, 0));
    let theirs = home.path().join("bin/pyspark");
    std::fs::remove_file(&theirs).unwrap();
    std::fs::write(&theirs, "PySpark's").unwrap();
    let run = install(home.path());
    assert!(run.code == 1 && run.stderr.contains("which stay: pyspark\n"), "{run:?}");
    assert_eq!(std::fs::read_to_string(theirs).unwrap(), "PySpark's");
}

#[test]
fn spark_sql_prints_what_sparks_prints() {
    let home = tempfile::tempdir().unwrap();
    install(home.path());
    let script = file("commands/values.hql");
    let arguments = ["--hivevar", "day=24", "--database", "default", "-f", script.to_str().unwrap()];
    let run = run_alone(&home.path().join("bin/spark-sql"), home.path(), &arguments);
    assert_eq!(run.stdout, std::fs::read_to_string(script.with_extension("txt")).unwrap(), "{}", run.stderr);
}

#[test]
fn cluster_mode_for_yarn_and_kubernetes_waits_and_says_where_it_runs() {
    let cluster = Cluster::start(1, 2);
    let home = tempfile::tempdir().unwrap();
    install(home.path());
    let submit = |master: &str, sql: &str| {
        let mut command = Command::new(home.path().join("bin/spark-submit"));
        command.env("FIRESTEEL_YARN_MASTER", &cluster.url).env("FIRESTEEL_KUBERNETES_MASTER", &cluster.url);
        command.args(["--master", master, "--deploy-mode=cluster"]);
        command.arg("--conf=spark.kubernetes.container.image=etl").arg(cluster.script("job.sql", sql));
        Run::of(cluster.equip(&mut command, "admin").output().unwrap())
    };

    let failed = submit("yarn", "SELECT raise_error('no')");
    assert!(failed.code == 1 && failed.stderr.contains("not on YARN"), "{failed:?}");
    let ended = submit("k8s://https://api", "SELECT 1");
    assert!(
        ended.stderr.contains("container.image") && ended.stderr.ends_with("exit code: 0\n"),
        "{ended:?}"
    );
}

#[test]
fn a_script_that_names_yarn_hears_that_it_runs_locally() {
    let Some(cluster) = with_workers(Cluster::start(0, 1), 0) else { return };
    for script in [
        "from pyspark.sql import SparkSession\nSparkSession.builder.master('yarn').getOrCreate()",
        "from pyspark import SparkContext\nSparkContext('yarn')",
    ] {
        let mut command = firesteel_tests::pyspark::submit(
            &cluster,
            &["--master", "local"],
            &cluster.script("job.py", script),
        );

        let run = Run::of(command.output().unwrap());
        assert!(run.code == 0 && run.stderr.contains("was submitted in local mode"), "{run:?}");
    }
}

#[test]
fn the_driver_reads_a_local_uri_on_its_worker() {
    const SCRIPT: &str = "import library, sibling
from pyspark import SparkFiles
from pyspark.sql import SparkSession
numbers = SparkSession.builder.getOrCreate().sparkContext.parallelize([1])
print(numbers.map(lambda _: library.A + sibling.B + open(SparkFiles.get('c.txt')).read()).first() + open('d.txt').read())
open('c.txt', 'a').write('changed')";

    let Some(cluster) = with_workers(Cluster::start(0, 1), 1) else { return };
    std::fs::create_dir(cluster.dir().join("image")).unwrap();
    let uri = |name: &str, text: &str| format!("local://{}", cluster.script(name, text).display());
    let script = uri("image/job.py", SCRIPT);
    cluster.script("image/sibling.py", "B = 'b'");
    let library = format!("--py-files={}", uri("library.py", "A = 'a'"));
    let files = format!("--files={},{}#d.txt", uri("c.txt", "c"), cluster.script("other.txt", "d").display());

    // Unlike spark-submit, submit does not look for them on its own machine.
    let run = |mode: &str, script: &str| {
        let mut command =
            firesteel_tests::pyspark::submit(&cluster, &[mode, &library, &files], Path::new(script));
        Run::of(command.output().unwrap())
    };

    let found = run("--deploy-mode=cluster", &script);
    assert_eq!(found.stdout, "abcd\n", "{found:?}");
    assert_eq!(std::fs::read_to_string(cluster.dir().join("c.txt")).unwrap(), "c");

    let missing = run("--deploy-mode=cluster", "local:///nowhere/job.py");
    assert!(
        missing.code == 1 && missing.stderr.contains("cannot read /nowhere/job.py on the driver's"),
        "{missing:?}"
    );

    let listed = cluster.run(["list", "-o", "json"]).stdout;
    assert!(listed.contains("cannot read /nowhere/job.py"), "{listed}");

    let in_client_mode = run("--deploy-mode=client", &script);
    assert!(
        in_client_mode.code == 2 && in_client_mode.stderr.contains("--deploy-mode cluster"),
        "{in_client_mode:?}"
    );
}

#[test]
fn settings_name_files_as_flags_do() {
    const SCRIPT: &str = "import library
from pyspark import SparkFiles
from pyspark.sql import SparkSession
SparkSession.builder.getOrCreate()
print(library.A + open(SparkFiles.get('b.txt')).read())";

    let Some(cluster) = with_workers(Cluster::start(0, 1), 0) else { return };
    std::fs::create_dir(cluster.dir().join("lib")).unwrap();
    cluster.script("lib/library.py", "A = 'a'");
    cluster.script("lib/b.txt", "b");
    cluster.script("job.conf", "spark.submit.pyFiles lib/library.py,job.py");

    let flags = [
        "--master=local",
        "--properties-file=job.conf",
        "--conf=spark.files=lib/b.txt,lib/library.py,hdfs:///c.txt",
    ];
    let mut command = firesteel_tests::pyspark::submit(&cluster, &flags, &cluster.script("job.py", SCRIPT));
    let run = Run::of(command.output().unwrap());
    assert!(run.stdout == "ab\n" && run.stderr.contains("c.txt of spark.files is ignored"), "{run:?}");
}

/// Airflow's `SparkSubmitHook` takes the first match of `driver-[0-9-]+` in both streams.
fn driver_id(run: &Run) -> String {
    let output = format!("{}{}", run.stdout, run.stderr);
    let rests = output.split("driver-").skip(1);
    let mut numbers = rests.filter_map(|rest| rest.split(|c: char| !c.is_ascii_digit() && c != '-').next());
    format!("driver-{}", numbers.find(|number| !number.is_empty()).unwrap_or_else(|| panic!("{run:?}")))
}

/// It splits the line of the state at ` : `, and drops quotes and commas.
fn driver_state(answer: &str) -> Option<String> {
    let line = answer
        .lines()
        .rfind(|line| line.contains("driverState"))
        .filter(|_| answer.contains("submissionId"))?;
    Some(line.split(" : ").nth(1)?.replace([',', '"'], "").trim().to_owned())
}

#[test]
fn airflow_can_submit_poll_and_kill_in_cluster_mode() {
    let Some(cluster) = with_workers(Cluster::start(0, 1), 1) else { return };
    let home = tempfile::tempdir().unwrap();
    install(home.path());
    let spark_submit = |arguments: &[&str]| {
        let mut command = Command::new(home.path().join("bin/spark-submit"));
        cluster
            .equip(&mut command, "admin")
            .args(["--master", &cluster.url.replace("firesteel://", "spark://")]);
        Run::of(command.current_dir(cluster.dir()).args(arguments).output().unwrap())
    };
    let start = |text: &str, more: &[&str]| {
        let script = cluster.script("job.py", text);
        let flags = ["--name", "arrow-spark", "--driver-library-path", "/x", "--deploy-mode", "cluster"];
        spark_submit(&[&flags[..], more, &[script.to_str().unwrap()]].concat())
    };
    // With one master Airflow polls over HTTP, with several by the command.
    let until = |id: &str, state: &str| {
        wait_for(state, LIMIT, || {
            let answers = [
                spark_submit(&["--status", id]).stdout,
                cluster.get(&cluster.ui(), &format!("/v1/submissions/status/{id}"))?,
            ];
            let is_so = answers.iter().all(|answer| driver_state(answer).as_deref() == Some(state));
            if is_so { Ok(()) } else { Err(format!("{answers:?}")) }
        });
    };

    let failing = start("import pyspark\nraise ValueError('no input')", &[]);
    assert!(failing.code == 0 && failing.stderr.contains("--driver-library-path"), "{failing:?}");
    until(&driver_id(&failing), "FAILED");
    let failed = status(&cluster, &driver_id(&failing).replace("driver", "app"));
    assert_eq!(failed["message"], "the program exited with code 1: ValueError: no input (job.py, line 2)");

    let awaited = start("print('done')", &["--conf", "spark.standalone.submit.waitAppCompletion=true"]);
    assert_eq!((awaited.code, &*awaited.stdout), (0, "done\n"), "{}", awaited.stderr);
    until(&driver_id(&awaited), "FINISHED");

    let endless = driver_id(&start("import signal\nsignal.pause()", &[]));
    until(&endless, "RUNNING");
    assert_eq!(spark_submit(&["--kill", &endless]).code, 0);
    until(&endless, "KILLED");
}
