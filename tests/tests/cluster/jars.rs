//! Scala and Java applications. `tests/jvm` has the programs, and what Spark has printed for them.

use firesteel_tests::Share;
use firesteel_tests::cluster::{Cluster, Run};
use firesteel_tests::procs::wait_for;
use firesteel_tests::programs::target_dir;
use firesteel_tests::pyspark::{installed, printed, submit, with_workers};
use firesteel_tests::status::named_application;
use firesteel_tests::web;
use serde_json::json;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

const LOCAL: &str = "--master=local[2]";
/// The second compiler would take more time than these programs run.
const QUICK_JIT: &str = "-XX:TieredStopAtLevel=1";

fn file(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("jvm").join(name)
}

struct Site {
    cluster: Cluster,
    jar: PathBuf,
    client_jars: String,
}

impl Site {
    fn start(workers: usize) -> Option<Self> {
        firesteel_tests::tools::declare_use("java");
        let spark = installed("releases/pyspark-4.3.0/pyspark")?;
        let built =
            printed(Command::new(file("build.sh")).arg(&spark).arg(target_dir().join("jvm-programs")));
        let client_jars = spark.join("jars").display().to_string();
        Some(Self {
            cluster: with_workers(Cluster::start(0, 2), workers)?,
            jar: built.trim().into(),
            client_jars,
        })
    }

    fn command(&self, flags: &[&str], application: &Path) -> Command {
        let client = format!("--conf=firesteel.jvm.clientJars={}", self.client_jars);
        let [driver, executor] =
            ["driver", "executor"].map(|side| format!("--conf=spark.{side}.extraJavaOptions={QUICK_JIT}"));

        let mut command =
            submit(&self.cluster, &[&[client.as_str(), &driver, &executor], flags].concat(), application);
        command.env("XDG_CACHE_HOME", target_dir().join("jvm-programs"));
        command
    }

    fn run(&self, flags: &[&str], arguments: &[&str]) -> Run {
        Run::of(self.command(flags, &self.jar).args(arguments).output().unwrap())
    }
}

/// Each mode has a sixth of the programs, and with `--long` all.
fn programs_print_what_spark_prints(third: usize, mode: &str) {
    let Some(site) = Site::start(if mode == LOCAL { 0 } else { 2 }) else { return };
    let recordings = std::fs::read_dir(file("expected")).unwrap().map(|entry| entry.unwrap().path());
    let mut names = Vec::from_iter(recordings.map(|path| path.file_stem().unwrap().display().to_string()));
    names.sort();

    let names = Share::of(2 * third, 6).take(names);
    // Local mode is what other systems have, so it tries their forms of sockets and child processes.
    let portable = (mode == LOCAL).then_some(("FIRESTEEL_TEST_PORTABLE", "1"));
    let output = printed(site.command(&[mode], &site.jar).envs(portable).args(&names));
    let parts = Vec::from_iter(output.split("== ").skip(1));
    assert_eq!(parts.len(), names.len(), "{output}");

    for (name, part) in names.iter().zip(parts) {
        let expected = std::fs::read_to_string(file(&format!("expected/{name}.txt"))).unwrap();
        assert!(part == format!("{name}\n{expected}"), "{part}\nSpark prints:\n{expected}");
    }
}

#[test]
fn programs_print_what_spark_prints_in_local_mode() {
    programs_print_what_spark_prints(0, LOCAL);
}

#[test]
fn programs_print_what_spark_prints_in_client_mode() {
    programs_print_what_spark_prints(1, "--deploy-mode=client");
}

#[test]
fn programs_print_what_spark_prints_in_cluster_mode() {
    programs_print_what_spark_prints(2, "--deploy-mode=cluster");
}

#[test]
fn a_jvm_and_an_executor_that_die_cost_a_retry() {
    let Some(site) = Site::start(1) else { return };
    let marks = site.cluster.dir();

    let run = site.run(&["--class=Dies", "--num-executors=1"], &[marks.to_str().unwrap()]);
    assert_eq!(run.stdout, "[100000,9999900000]\n", "{}", run.stderr);
    assert!(marks.join("executor").exists());
}

#[test]
fn a_jar_has_its_arguments_and_exit_code_or_is_refused_before_its_start() {
    let Some(site) = Site::start(0) else { return };
    let run = site.run(&[LOCAL, "--class=Ends", "--driver-java-options=-Dgreeting='a b'#c"], &["--x", "@é"]);
    assert_eq!((run.code, &*run.stdout), (7, "[--x, @é] a b#c\n"), "{}", run.stderr);

    for (flag, words) in [
        ("--class=UsesRdds", "cannot use RDDs"),
        ("--class=Nobody", "has no class Nobody"),
        ("--class=Account", "no static main"),
        ("--conf=firesteel.jvm.javaHome=/nonexistent", "install a JDK"),
        ("--conf=firesteel.jvm.clientJars=/nonexistent", "pip install"),
    ] {
        let run = site.run(&[LOCAL, flag], &[]);
        assert!(run.code != 0 && run.stdout.is_empty() && run.stderr.contains(words), "{run:?}");
    }
}

#[test]
fn a_function_fails_at_a_val_that_only_an_apps_main_sets() {
    let Some(site) = Site::start(0) else { return };
    let run = site.run(&[LOCAL, "--class=ExtendsApp"], &[]);

    assert_eq!((run.code, &*run.stdout), (1, "6\n"), "{run:?}");
    assert!(run.stderr.contains("reads ExtendsApp.factor, and main has changed"), "{run:?}");
}

#[test]
fn a_function_fails_at_static_fields_that_main_has_changed_but_for_its_own_caches() {
    let Some(site) = Site::start(0) else { return };
    let run = site.run(&[LOCAL, "--class=Statics"], &[]);

    let expected = "3\nStatics.rate\nStatics.names\nStatics.limits\nShout.suffix\n26\n96\n";
    assert_eq!(run.stdout, expected, "{}", run.stderr);
}

#[test]
fn a_jar_for_spark_3_gets_its_defaults() {
    let Some(site) = Site::start(0) else { return };
    let directory = site.cluster.dir();
    let pom = "META-INF/maven/shop/jobs/pom.xml";
    std::fs::create_dir_all(directory.join(pom).parent().unwrap()).unwrap();
    site.cluster.script(pom, "<artifactId>spark-sql_2.12</artifactId>\n  <version>3.5.1</version>");
    let older = directory.join("older.jar");
    std::fs::copy(&site.jar, &older).unwrap();
    printed(Command::new("jar").args(["--update", "--file=older.jar", pom]).current_dir(directory));

    let flags = [LOCAL, "--class=PrintsAnsiMode"];
    assert_eq!(printed(&mut site.command(&flags, &older)), "false false\n");
    assert_eq!(printed(&mut site.command(&flags, &site.jar)), "true true\n");
}

#[test]
fn a_session_follows_one_that_was_stopped() {
    let Some(site) = Site::start(0) else { return };
    let run = site.run(&[LOCAL, "--class=Restarts"], &[]);
    assert_eq!(run.stdout, "true\n3\n", "{run:?}");
}

#[test]
fn a_library_comes_from_the_properties_and_has_its_name_alone() {
    let Some(site) = Site::start(0) else { return };
    let jar = site.jar.to_str().unwrap();
    let properties = site.cluster.script("job.conf", &format!("spark.jars {jar}"));
    let without_classes = Path::new(&site.client_jars).join("spark-tags_2.13-4.3.0.jar");

    let flags = [LOCAL, "--class=Ends", "--files", jar, "--properties-file", properties.to_str().unwrap()];
    let run = Run::of(site.command(&flags, &without_classes).output().unwrap());
    assert_eq!(run.code, 7, "{run:?}");

    // A local: jar is used if the driver finds it, whatever its name, and skipped if not.
    let driver = site.cluster.dir().join("postgresql-42.jar");
    std::fs::copy(jar, &driver).unwrap();
    let jars = format!("--jars=local://{},local:///nowhere/agent.jar", driver.display());
    let run = Run::of(site.command(&[LOCAL, "--class=Ends", &jars], &without_classes).output().unwrap());
    assert!(run.code == 7 && run.stderr.contains("no /nowhere/agent.jar"), "{run:?}");

    let namesake = site.cluster.script(site.jar.file_name().unwrap().to_str().unwrap(), "");
    let run = site.run(&[LOCAL, "--jars", namesake.to_str().unwrap()], &[]);
    assert!(run.code != 0 && run.stderr.contains("programs-"), "{run:?}");
}

#[test]
fn a_jar_from_the_http_api_fails_with_the_users_line() {
    const UPLOAD: &str = "import json, sys, urllib.request as web
request = web.Request(sys.argv[1], open(sys.argv[2], 'rb').read(), {'Content-Type': 'application/octet-stream'})
print(json.load(web.build_opener(web.ProxyHandler({})).open(request))['sha256'])";

    let Some(Site { cluster, jar, client_jars }) = Site::start(1) else { return };
    let address = format!("{}/api/firesteel/v1/artifacts", cluster.ui().trim_end_matches('/'));
    let hash = printed(Command::new("python3").args(["-c", UPLOAD, &address]).arg(jar));
    let request = json!({
        "action": "CreateSubmissionRequest",
        "appResource": format!("sha256:{}", hash.trim()),
        "mainClass": "Throws",
        "sparkProperties": {
            "spark.app.name": "posted",
            "spark.executor.instances": "1",
            "spark.driver.extraJavaOptions": QUICK_JIT,
            "spark.executor.extraJavaOptions": QUICK_JIT,
            "firesteel.jvm.clientJars": client_jars,
        },
    });
    let answer =
        web::ask(&cluster.ui(), "/v1/submissions/create", web::Ask::Json("POST", &request.to_string()), None)
            .unwrap();
    assert!(answer.contains("submissionId"), "{answer}");

    let status = wait_for("its failure", Duration::from_secs(240), || {
        let status = named_application(&cluster, "posted");
        if status["state"] == "FAILED" { Ok(status.to_string()) } else { Err(status.to_string()) }
    });
    for words in ["ArithmeticException: / by zero", "show at JavaPrograms.java:", "(JavaPrograms.java:"] {
        assert!(status.contains(words), "{words}: {status}");
    }
}

#[test]
fn pyspark_calls_a_java_function() {
    let Some(site) = Site::start(0) else { return };
    let script = "from pyspark.sql import SparkSession
spark = SparkSession.builder.getOrCreate()
spark.udf.registerJavaFunction('shout', 'Shout', 'string')
spark.udf.register('twice', lambda text: text * 2)
print(spark.sql(\"SELECT twice(shout('a'))\").first()[0])";

    for flag in ["--jars", "--conf=spark.executor.extraClassPath"] {
        let flag = format!("{flag}={}", site.jar.display());
        assert_eq!(
            printed(&mut site.command(&[LOCAL, &flag], &site.cluster.script("job.py", script))),
            "A!A!\n"
        );
    }
}

#[test]
fn a_plain_jvm_client_gets_a_condition_only_with_all_its_parameters() {
    let Some(cluster) = with_workers(Cluster::start(0, 1), 0) else { return };
    let script = "import contextlib
from pyspark.sql import SparkSession
spark = SparkSession.builder.getOrCreate()
fetch = spark.client._stub.FetchErrorDetails

def as_jvm(request, **options):
    request.client_type = 'spark/4.3 scala/2.13'
    answer = fetch(request, **options)
    print(answer.errors[0].spark_throwable.error_class)
    return answer

spark.client._stub.FetchErrorDetails = as_jvm
for query in ['TABLE nothing', 'SELECT 1 UNION SELECT 1, 2']:
    with contextlib.suppress(Exception):
        spark.sql(query).collect()";

    let output = printed(&mut submit(&cluster, &[LOCAL], &cluster.script("job.py", script)));
    assert_eq!(output, "TABLE_OR_VIEW_NOT_FOUND\n_LEGACY_ERROR_TEMP_3100\n");
}

#[test]
fn the_example_charges_a_months_interest_once() {
    let Some(site) = Site::start(0) else { return };
    let cents: i64 = (1..=1000).map(|id| id * 10_000 - (id * 100 * (3 + id % 4) + 6) / 12).sum();

    for _ in 0..2 {
        let run = site.run(&[LOCAL, "--class=LoanInterest"], &["2026-01"]);
        assert!(run.stdout.contains(&format!("1000|{}.{:02}|", cents / 100, cents % 100)), "{run:?}");
    }
}
