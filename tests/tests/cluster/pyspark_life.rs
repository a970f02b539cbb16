//! How a PySpark script begins and ends, what it brings along, and what it survives.

use firesteel_tests::cluster::{Cluster, Run, Started};
use firesteel_tests::procs::{self, wait_for};
use firesteel_tests::pyspark::{printed, submit, with_workers};
use firesteel_tests::status::{ask, items};
use rustix::process::{Pid, Signal, kill_process};
use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

const MODES: [&str; 2] = ["--deploy-mode=client", "--deploy-mode=cluster"];
const LIMIT: Duration = Duration::from_secs(60);
const BEGIN: &str = "import os, sys, time; from pyspark.sql import SparkSession, functions as F; spark = SparkSession.builder.getOrCreate()\n";

/// Says `ready`, waits for `go`, and says `running` while its query is.
const IN_STEPS: &str = "spark.range(10**6).count(); open('ready', 'w')
while not os.path.exists('go'): time.sleep(0.01)
spark.registerProgressHandler(lambda **_: open('running', 'w'))
print(spark.range(2 * 10**6).groupBy(F.col('id') % 1000).count().agg(F.sum('count')).first()[0])";

fn cluster() -> Option<Cluster> {
    with_workers(Cluster::start(0, 1), 2)
}

fn job(cluster: &Cluster, text: &str) -> PathBuf {
    cluster.script("job.py", &format!("{BEGIN}{text}\n"))
}

fn assert_fails(command: &mut Command, code: i32, words: &str) {
    let run = Run::of(command.output().unwrap());
    assert!(
        run.code == code && run.stderr.contains(words),
        "{command:?}: exit code {}, {words:?} in:\n{}",
        run.code,
        run.stderr
    );
}

fn hear(cluster: &Cluster, word: &str) {
    wait_for(word, LIMIT, || std::fs::remove_file(cluster.dir().join(word)).map_err(|_| cluster.logs()));
}

fn signal(processes: &[procs::Process], signal: Signal) {
    assert!(!processes.is_empty());
    processes.iter().for_each(|process| kill_process(Pid::from_raw(process.pid).unwrap(), signal).unwrap());
}

/// A script in the middle of a query, whose executors stand still.
fn in_the_middle(cluster: &Cluster, mode: &str) -> Started {
    let script = Started::of(&mut submit(cluster, &[mode], &job(cluster, IN_STEPS)));
    hear(cluster, "ready");
    signal(&cluster.engines("executor"), Signal::STOP);
    cluster.script("go", "");
    hear(cluster, "running");
    script
}

#[test]
fn exit_codes_and_tracebacks_are_pythons() {
    let Some(cluster) = cluster() else { return };
    for mode in firesteel_tests::Share::half().take(MODES) {
        for (text, code, words) in [
            ("sys.exit(7)", 7, "exited with code 7"),
            ("print(", 1, "SyntaxError"),
            ("spark.range(1).select('idd').show()", 1, "Did you mean one of [`id`]?"),
            ("1 / 0", 1, "ZeroDivisionError: division by zero (job.py, line 2)"),
            (
                "from pyspark.sql.functions import udf; spark.range(1).select(udf(lambda n: 1 / n)('id')).show()",
                1,
                "PythonException: ZeroDivisionError: division by zero (job.py, line 2)",
            ),
        ] {
            assert_fails(&mut submit(&cluster, &[mode], &job(&cluster, text)), code, words);
        }
    }
    cluster.assert_clean();
}

#[test]
fn a_python_without_pyspark_or_with_an_old_one_is_told_what_to_install() {
    let Some(cluster) = cluster() else { return };
    let bare = cluster.dir().join("bare");
    printed(Command::new("python3").args(["-m", "venv", "--without-pip"]).arg(&bare));
    let python = format!("--python={}/bin/python", bare.display());
    let mut command = submit(&cluster, &[&python], &job(&cluster, ""));
    assert_fails(&mut command, 1, "pip install pyspark-client");
    std::fs::create_dir(bare.join("pyspark")).unwrap();
    cluster.script("bare/pyspark/__init__.py", "");
    cluster.script("bare/pyspark/version.py", "__version__ = '3.4.1'");
    assert_fails(command.env("PYTHONPATH", bare), 1, "has PySpark 3.4.1, and 3.5 or later is needed");
}

#[test]
fn a_script_waits_for_a_worker_with_pyspark() {
    let mut cluster = Cluster::start(0, 1);
    cluster.worker_args = vec!["--python=/bin/false".to_owned()];
    cluster.add_worker();
    let script =
        Started::of(&mut submit(&cluster, &MODES[1..], &job(&cluster, "print(spark.range(3).count())")));
    wait_for("the reason", LIMIT, || {
        let listed = cluster.run(["list", "-o", "json"]).stdout;
        if listed.contains("PySpark") { Ok(()) } else { Err(listed) }
    });
    cluster.worker_args.clear();
    let Some(_cluster) = with_workers(cluster, 1) else { return };
    assert_eq!(script.finish().stdout, "3\n");
}

#[test]
fn modules_files_archives_and_arguments_come_along() {
    let Some(cluster) = cluster() else { return };
    std::fs::create_dir(cluster.dir().join("lib")).unwrap();
    cluster.script("lib/one.py", "N = 1");
    cluster.script("lib/two.py", "N = 2");
    cluster.script("lib/rates.csv", "a\nb\nc\n");
    printed(
        Command::new("python3")
            .args(["-m", "zipfile", "-c", "two.zip", "two.py"])
            .current_dir(cluster.dir().join("lib")),
    );
    printed(Command::new("tar").args(["czf", "all.tar.gz", "lib"]).current_dir(cluster.dir()));
    let script = job(
        &cluster,
        "import one, two; from pyspark import SparkFiles
print(one.N, two.N, spark.read.csv(SparkFiles.get('rates.csv')).count(), open(SparkFiles.get('here/lib/one.py')).read(), sys.argv[1:])",
    );
    for mode in MODES {
        let flags = [
            mode,
            "--py-files=lib/one.py,lib/two.zip",
            "--files=lib/rates.csv",
            "--archives=all.tar.gz#here",
        ];
        assert_eq!(
            printed(submit(&cluster, &flags, &script).args(["-x", "a b"])),
            "1 2 3 N = 1 ['-x', 'a b']\n"
        );
    }
    cluster.assert_clean();
}

#[test]
fn the_builder_shapes_the_application_and_jobs_name_their_lines() {
    let Some(cluster) = with_workers(Cluster::start_with(0, 1, "8g"), 1) else { return };
    let builder = "builder.appName('Orders').master('local[4]').config('spark.executor.memory', '4g')";
    let script =
        cluster.script("job.py", &format!("{}spark.range(1).show()", BEGIN.replace("builder", builder)));
    for mode in MODES {
        printed(&mut submit(&cluster, &[mode], &script));
        let listed: serde_json::Value =
            serde_json::from_str(&cluster.run(["list", "-o", "json"]).stdout).unwrap();
        let status = cluster.run(["status", listed[0]["id"].as_str().unwrap(), "-o", "json"]).stdout;
        for part in ["\"Orders\"", "4096", "show at job.py:2"] {
            assert!(status.contains(part), "{mode}: {part} in {status}");
        }
    }
}

#[test]
fn a_failed_row_names_the_expression_and_the_line_that_built_it() {
    let Some(cluster) = cluster() else { return };
    let text = "from pyspark.sql import functions as F
rows = spark.range(1, 9).selectExpr('id', 'id - 4 AS n', 'IF(id = 6, \"x\", string(id)) AS text')
fine = rows.n / rows.id
failing = rows.id / rows.n
number = rows.text.cast('int')
for frame in [rows.select(fine, failing + 1), rows.filter(F.when(rows.id > 2, failing) > 0), rows.agg(F.sum(number))]:
    try: frame.collect()
    except Exception as error: print(str(error).rpartition('; in ')[2])
print(rows.groupBy(F.col('id') % 2).agg(F.expr('id % 2')).count())";
    let said = printed(&mut submit(&cluster, &[], &job(&cluster, text)));
    assert_eq!(said, "id / n at job.py:5\nid / n at job.py:5\nCAST(text AS INT) at job.py:6\n2\n");
}

#[test]
fn a_job_shows_its_source_line_and_sql_without_secrets() {
    let Some(cluster) = cluster() else { return };
    let text = "spark.range(0, 7 % 4).count()  # hunter2
k = f'hunter2{1}'; spark.range(1).count()
k = \"\"\"
hunter2\"\"\"; spark.range(5).write.option('password', 'hunter2').parquet('out')
query = 'SELECT id % 2 AS k FROM range(4)'
rows = spark.sql(query).groupBy('k').count()
rows.filter(rows.k.cast('string') != 'hunter3').write.saveAsTable('t')";
    printed(&mut submit(&cluster, &[], &job(&cluster, text)));
    let status = ask(&cluster, &["status", ask(&cluster, &["list"])[0]["id"].as_str().unwrap()]);
    let jobs: Vec<_> = items(&status, "jobs").collect();
    assert_eq!(jobs[0]["source_line"], "spark.range(0, 7 % 4).count()");
    assert_eq!(jobs[2]["source_line"], r#""…"; spark.range(5).write.option("…", "…").parquet('out')"#);
    let last = r#"rows.filter(rows.k.cast('string') != "…").write.saveAsTable('t')"#;
    assert_eq!(jobs[3]["source_line"], format!("{last}\n\nSELECT id % 2 AS k FROM range(4)"));
    assert_eq!((&jobs[2]["written_rows"], &status["type"]), (&5.into(), &"pyspark".into()));
    assert!(!status.to_string().contains("hunter2"), "{status}");
}

#[test]
fn an_error_of_pyspark_shows_the_scripts_frames_alone_and_is_the_last_line() {
    let Some(cluster) = cluster() else { return };
    let script = job(&cluster, "spark.range(1).select('idd')");
    let run = Run::of(submit(&cluster, &["-c", "spark.executor.memroy=1g"], &script).output().unwrap());
    assert_eq!(run.stderr.matches("  File \"").count(), 1, "{}", run.stderr);
    let error = run.stderr.lines().rfind(|line| line.starts_with("error: ")).unwrap_or_default();
    assert!(error.contains("UNRESOLVED_COLUMN") && error.ends_with("(job.py, line 2)"), "{}", run.stderr);
    assert!(run.stderr.contains("did you mean spark.executor.memory?"), "{}", run.stderr);
}

#[test]
fn five_hundred_steps_and_columns_are_planned() {
    let Some(cluster) = cluster() else { return };
    let text = "deep = wide = spark.range(1, 2)
for i in range(500):
    deep, wide = deep.withColumn('id', F.col('id') + 1), wide.withColumn(f'c{i}', F.col('id') * i)
print(deep.first()[0], wide.select(sum(F.col(f'c{i}') for i in range(500))).first()[0])";
    assert_eq!(printed(&mut submit(&cluster, &[], &job(&cluster, text))), "501 124750\n");
}

#[test]
fn a_result_above_the_limit_is_refused_and_can_be_read_in_parts() {
    let Some(cluster) = cluster() else { return };
    let script = job(
        &cluster,
        "rows = spark.range(30000).select(F.lpad('id', 100, '0'))\nprint(sum(1 for _ in rows.toLocalIterator()), 'read', file=sys.stderr)\nrows.collect()",
    );
    let run = Run::of(submit(&cluster, &["--conf=spark.driver.maxResultSize=1m"], &script).output().unwrap());
    assert!(
        run.code == 1 && run.stderr.contains("30000 read") && run.stderr.contains("RESULT_TOO_LARGE"),
        "{}",
        run.stderr
    );
}

#[test]
fn a_client_that_vanishes_after_each_answer_gets_each_row_once() {
    let Some(cluster) = cluster() else { return };
    let text =
        "from pyspark.sql.connect.client.reattach import ExecutePlanResponseReattachableIterator as Answers
plain, cuts = Answers._call_iter, []
def cut(self, *arguments):
    answer = plain(self, *arguments)
    cuts.append(self._iterator.cancel()); self._iterator = None
    return answer
Answers._call_iter = cut
print(spark.range(500000).toArrow()['id'].to_pylist() == list(range(500000)), len(cuts) > 10)";
    assert_eq!(printed(&mut submit(&cluster, &[], &job(&cluster, text))), "True True\n");
}

#[test]
fn a_query_outlives_its_executors() {
    let Some(cluster) = cluster() else { return };
    let script = in_the_middle(&cluster, MODES[0]);
    signal(&cluster.engines("executor"), Signal::KILL);
    let run = script.finish();
    assert_eq!((run.code, run.stdout.as_str()), (0, "2000000\n"), "{}", run.stderr);
    cluster.assert_clean();
}

#[test]
fn a_query_outlives_the_leader() {
    let Some(mut cluster) = with_workers(Cluster::start_replicated(3, 0, 1), 2) else { return };
    let script = in_the_middle(&cluster, MODES[1]);
    let leader = cluster.leader();
    cluster.masters[leader].kill();
    signal(&cluster.engines("executor"), Signal::CONT);
    let run = script.finish();
    assert_eq!((run.code, run.stdout.as_str()), (0, "2000000\n"), "{}", run.stderr);
    cluster.assert_clean();
}

#[test]
fn a_killed_driver_takes_its_python_along() {
    for mode in MODES {
        let Some(cluster) = cluster() else { return };
        let script = in_the_middle(&cluster, mode);
        let running = || {
            procs::under(cluster.dir()).into_iter().find(|process| {
                process.command.contains("bin/python") && process.command.contains("job.py")
                    || process.command.starts_with("python3")
            })
        };
        // The driver hides its own directory from /proc.
        let status = std::fs::read_to_string(format!("/proc/{}/status", running().unwrap().pid)).unwrap();
        let driver = status.lines().find_map(|line| line.strip_prefix("PPid:")?.trim().parse().ok()).unwrap();
        kill_process(Pid::from_raw(driver).unwrap(), Signal::KILL).unwrap();
        let run = script.finish();
        assert!(run.code != 0 && run.stderr.contains("signal 9"), "{mode}: {}", run.stderr);
        wait_for("no Python left", LIMIT, || running().map_or(Ok(()), |python| Err(python.command)));
        cluster.assert_clean();
    }
}
