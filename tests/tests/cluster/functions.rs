//! Python functions in executors: what they find there, and what their queries survive.

use firesteel_tests::cluster::{Cluster, Run, Started};
use firesteel_tests::procs::{self, wait_for};
use firesteel_tests::pyspark::{environment, file, printed, submit, with_workers};
use rustix::process::Signal;
use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

const LIMIT: Duration = Duration::from_secs(120);
const MODES: [&str; 2] = ["--deploy-mode=client", "--deploy-mode=cluster"];
const STAGED: &str = "--conf=firesteel.execution.mode=staged";
const BEGIN: &str = "import os, sys; from pyspark.sql import SparkSession, functions as F
spark = SparkSession.builder.getOrCreate()
def there(function, to='string'): return spark.range(1).select(F.udf(lambda: function(), to)()).first()[0]
";
/// How many of the 13 kinds of functions in `troubles.py` meet each trouble.
fn kinds() -> usize {
    firesteel_tests::rounds(5, 13)
}

fn cluster() -> Option<Cluster> {
    with_workers(Cluster::start(0, 1), 2)
}

fn job(cluster: &Cluster, text: &str) -> PathBuf {
    cluster.script("job.py", &format!("{BEGIN}{text}\n"))
}

fn troubles(cluster: &Cluster, flags: &[&str], names: &[&str]) -> Command {
    let mut command = submit(cluster, flags, &file("functions/troubles.py"));
    command.arg(cluster.dir()).arg(kinds().to_string()).args(names);
    command
}

/// Also no process that a function has started.
fn assert_nothing_is_left(cluster: &Cluster) {
    cluster.assert_clean();
    wait_for("no Python left", LIMIT, || {
        let processes = procs::under(cluster.dir()).into_iter().map(|process| process.command);
        let mut left =
            processes.filter(|command| command.contains("firesteel.worker") || command.starts_with("sleep"));
        left.next().map_or(Ok(()), Err)
    });
}

#[test]
fn a_function_that_fails_once_costs_no_row_and_no_executor() {
    let Some(cluster) = cluster() else { return };
    let cases = [
        (MODES[0], "auto", ["signal", "fork", "print"]),
        (MODES[1], "staged", ["exit", "disconnect", "raise"]),
    ];
    for (deploy_mode, mode, names) in cases {
        let flags = [deploy_mode, &format!("--conf=firesteel.execution.mode={mode}")];
        let run = Run::of(troubles(&cluster, &flags, &names).output().unwrap());
        let expected = names.map(|name| format!("{name} {} True\n", kinds()));
        assert_eq!((run.code, run.stdout), (0, expected.concat()), "{}", run.stderr);
        let said = run.stderr.matches("said by a function\n").count();
        assert_eq!(said, if names.contains(&"print") { kinds() } else { 0 });
        assert_no_executor_was_replaced(&cluster);
    }
    assert_nothing_is_left(&cluster);
}

fn assert_no_executor_was_replaced(cluster: &Cluster) {
    let json = |arguments: &[&str]| {
        serde_json::from_str::<serde_json::Value>(&cluster.run(arguments).stdout).unwrap()
    };
    let status = json(&["status", json(&["list", "-o", "json"])[0]["id"].as_str().unwrap(), "-o", "json"]);
    assert_eq!(status["executors"].as_array().map(Vec::len), Some(2), "{status}");
}

#[test]
fn a_function_that_leaks_is_ended_and_not_its_executor() {
    let Some(cluster) = cluster() else { return };
    let flags = ["--executor-memory=256m"];
    assert_eq!(printed(&mut troubles(&cluster, &flags, &["leak"])), format!("leak {} True\n", kinds()));
    assert_no_executor_was_replaced(&cluster);
    assert_nothing_is_left(&cluster);
}

#[test]
fn a_damaged_vector_gives_no_numbers() {
    let Some(cluster) = cluster() else { return };
    let vectors = [
        (r#"{"type":0,"size":3,"indices":[2],"values":[7]}"#, "[0.0, 0.0, 7.0]"),
        (r#"{"type":0,"size":2,"indices":[2],"values":[7]}"#, "damaged"),
        (r#"{"type":0,"size":2,"indices":[-1],"values":[7]}"#, "damaged"),
        (r#"{"type":0,"size":2,"indices":[null],"values":[7]}"#, "damaged"),
        (r#"{"type":0,"size":2,"indices":[0,1],"values":[7]}"#, "damaged"),
        (r#"{"type":0,"indices":[],"values":[]}"#, "damaged"),
        (r#"{"type":1,"values":[7,null]}"#, "damaged"),
        (r#"{"type":1}"#, "damaged"),
        (r#"{"type":2,"size":1,"indices":[0],"values":[7]}"#, "damaged"),
        (r#"{"type":0,"size":2000000000,"indices":[0],"values":[7]}"#, "would be 2000000000 numbers"),
    ];
    let script = job(
        &cluster,
        "from pyspark.errors import PySparkException
from pyspark.ml.functions import vector_to_array
from pyspark.ml.linalg import VectorUDT
from pyspark.sql.types import StructType
for path in sys.argv[1:]:
    try: print(spark.read.json(path, StructType().add('v', VectorUDT())).select(vector_to_array('v')).first()[0])
    except PySparkException as error: print(str(error).splitlines()[0])",
    );
    let files = vectors
        .iter()
        .zip(0..)
        .map(|((vector, _), n)| cluster.script(&format!("{n}.json"), &format!(r#"{{"v":{vector}}}"#)));
    let found = printed(submit(&cluster, &[], &script).args(files));
    assert_eq!(found.lines().count(), vectors.len(), "{found}");
    for (line, (vector, expected)) in found.lines().zip(vectors) {
        assert!(line.contains(expected), "{vector}: {line}");
    }
}

#[test]
fn functions_outlive_their_executors() {
    let Some(cluster) = cluster() else { return };
    let script = Started::of(&mut troubles(&cluster, &[STAGED], &["hold"]));
    for _ in 0..kinds() {
        wait_for("a function", LIMIT, || {
            std::fs::remove_file(cluster.dir().join("held")).map_err(|_| cluster.logs())
        });
        cluster.engines("executor").iter().for_each(|executor| procs::kill(executor.pid, Signal::KILL));
    }
    let run = script.finish();
    assert_eq!((run.code, run.stdout), (0, format!("hold {} True\n", kinds())), "{}", run.stderr);
    assert_nothing_is_left(&cluster);
}

#[test]
fn an_accumulator_counts_a_row_once_although_processes_and_executors_die() {
    let Some(cluster) = cluster() else { return };
    let text = "import threading
rows = spark.sparkContext.accumulator(0)
def is_first(name, directory=sys.argv[1]):
    try: os.mkdir(f'{directory}/{name}')
    except FileExistsError: return False
    return True
def counted(n):
    rows.add(1)
    if n == 30_000 and is_first('exit'): os._exit(1)
    if n == 70_000 and is_first('held'): threading.Event().wait()
    return n
print(spark.range(80_000).select(F.sum(F.udf(counted, 'long')('id'))).first()[0], rows.value)";
    let script = Started::of(submit(&cluster, &[], &job(&cluster, text)).arg(cluster.dir()));
    wait_for("the function", LIMIT, || {
        cluster.dir().join("held").metadata().map_err(|error| error.to_string())
    });
    cluster.engines("executor").iter().for_each(|executor| procs::kill(executor.pid, Signal::KILL));
    let run = script.finish();
    assert_eq!((run.code, &*run.stdout), (0, "3199960000 80000\n"), "{}", run.stderr);
}

#[test]
fn scripts_find_log4j_and_hadoops_settings_and_files_name_no_classes() {
    let Some(cluster) = cluster() else { return };
    let text = "open(lines := f'{sys.argv[1]}/lines.json', 'w').write('{\"n\": 1}')
made_before = spark.read.json(lines).union(spark.range(1)).select(F.udf(str)('n'))
spark._jsc.hadoopConfiguration().set('fs.s3a.endpoint', 'http://127.0.0.1:9')
print(spark.conf.get('spark.hadoop.fs.s3a.endpoint'))
log4j = spark.sparkContext._jvm.org.apache.log4j
log = log4j.LogManager.getLogger('mine')
log.info('first'); log.setLevel(log4j.Level.ERROR); log.warn('second'); log.error('third')
import json, pyarrow, pyarrow.parquet
own = {'type': 'udt', 'pyClass': 'this.Type', 'serializedClass': '', 'sqlType': 'long'}
schema = json.dumps({'type': 'struct', 'fields': [{'name': 'n', 'type': own}]})
table = pyarrow.table({'n': [7]}, metadata={'org.apache.spark.sql.parquet.row.metadata': schema})
pyarrow.parquet.write_table(table, path := f'{sys.argv[1]}/foreign.parquet')
print(spark.read.parquet(path).collect())";
    let run = Run::of(submit(&cluster, &[], &job(&cluster, text)).arg(cluster.dir()).output().unwrap());
    assert_eq!((run.code, &*run.stdout), (0, "http://127.0.0.1:9\n[Row(n=7)]\n"), "{}", run.stderr);
    let logged = ["INFO mine: first", "second", "ERROR mine: third"].map(|line| run.stderr.contains(line));
    assert_eq!(logged, [true, false, true], "{}", run.stderr);
}

#[test]
fn a_function_that_always_dies_is_named_with_its_line_and_a_way_out() {
    let Some(cluster) = cluster() else { return };
    let text = "import ctypes
def crash(): ctypes.string_at(0)
def hoard(): return [b'x' * (4 << 20) for _ in range(10**6)]
for function in (crash, hoard, lambda: os._exit(3), lambda: sys.exit(4)):
    try: there(function)
    except Exception as error: print(error)
print(there(lambda: 'and then it goes on'))";
    let said = printed(&mut submit(&cluster, &["--executor-memory=256m"], &job(&cluster, text)));
    for words in [
        "died of signal 11",
        "job.py\", line 5 in crash",
        "its executor has 256 MiB",
        "raise --executor-memory",
        "has exited with code 3",
        "SystemExit: 4",
        "and then it goes on",
    ] {
        assert!(said.contains(words), "{words} in {said}");
    }
    assert_nothing_is_left(&cluster);
}

#[test]
fn batches_that_travel_together_keep_their_rows() {
    let Some(cluster) = cluster() else { return };
    assert_eq!(printed(&mut submit(&cluster, &[], &file("checks/rounds.py"))), "all rows are there\n");
}

#[test]
fn both_zeros_are_one_group_and_a_left_lateral_join_keeps_its_rows() {
    let Some(cluster) = cluster() else { return };
    let text = "from pyspark.sql import Window
zeros = spark.createDataFrame([(0.0,), (-0.0,)], 'k double')
print(zeros.groupBy('k').applyInPandas(lambda f: f.count().to_frame().T, 'k long').first()[0])
size = F.pandas_udf(lambda s: len(s), 'long', F.PandasUDFType.GROUPED_AGG)
print(zeros.select(size('k').over(Window.partitionBy('k'))).first()[0])
class Nothing:
    def eval(self, k): yield from ()
print(zeros.lateralJoin(F.udtf(Nothing, returnType='x int')(F.col('k').outer()), how='left').count())";
    assert_eq!(printed(&mut submit(&cluster, &[], &job(&cluster, text))), "2\n2\n2\n");
}

#[test]
fn a_function_cannot_read_its_executors_token() {
    let Some(cluster) = cluster() else { return };
    let text = "def spy():
    parent = lambda pid: [line.split()[1] for line in open(f'/proc/{pid}/status') if line.startswith('PPid')][0]
    executor = parent(parent('self'))
    assert b'executor' in open(f'/proc/{executor}/cmdline', 'rb').read()
    try: open(f'/proc/{executor}/mem', 'rb')
    except PermissionError: return sum('socket:' in os.path.realpath(f'/proc/self/fd/{fd}') for fd in range(99))
print(there(spy, 'int'))";
    assert_eq!(
        printed(&mut submit(&cluster, &[], &job(&cluster, text))),
        "1\n",
        "its own socket, and no other"
    );
}

#[test]
fn functions_find_modules_files_archives_and_variables() {
    let Some(cluster) = cluster() else { return };
    std::fs::create_dir(cluster.dir().join("lib")).unwrap();
    for (name, text) in [("one.py", "N = 1"), ("two.py", "N = 2"), ("rates.csv", "3"), ("four.py", "N = 4")] {
        cluster.script(&format!("lib/{name}"), text);
    }
    let lib = cluster.dir().join("lib");
    printed(Command::new("python3").args(["-m", "zipfile", "-c", "two.zip", "two.py"]).current_dir(&lib));
    printed(Command::new("tar").args(["czf", "all.tar.gz", "lib"]).current_dir(cluster.dir()));
    let text = "def look():
    import one, two, four; from pyspark import SparkFiles
    return f\"{one.N} {two.N} {open(SparkFiles.get('rates.csv')).read()} {four.N} {open('here/lib/one.py').read()} {os.environ['SIX']}\"
spark.addArtifact(sys.argv[1], pyfile=True)
print(there(look))";
    let sent = ["--py-files=lib/one.py,lib/two.zip", "--files=lib/rates.csv", "--archives=all.tar.gz#here"];
    for mode in MODES {
        let flags = [&sent[..], &[mode, "--conf=spark.executorEnv.SIX=6"]].concat();
        assert_eq!(
            printed(submit(&cluster, &flags, &job(&cluster, text)).arg(lib.join("four.py"))),
            "1 2 3 4 N = 1 6\n"
        );
    }
    assert_nothing_is_left(&cluster);
}

#[test]
fn an_environment_that_was_made_elsewhere_runs_functions() {
    let Some(cluster) = cluster() else { return };
    let own = cluster.dir().join("env");
    printed(Command::new("python3").args(["-m", "venv", "--without-pip"]).arg(&own));
    let packages = |environment: PathBuf| {
        let version = std::fs::read_dir(environment.join("lib")).unwrap().next().unwrap().unwrap();
        version.path().join("site-packages")
    };
    // It borrows pyarrow and the rest, which would take long to pack.
    std::fs::write(packages(own.clone()).join("more.pth"), packages(environment()).to_str().unwrap())
        .unwrap();
    std::fs::write(packages(own.clone()).join("only_here.py"), "N = 7").unwrap();
    std::fs::remove_file(own.join("bin/python")).unwrap();
    std::os::unix::fs::symlink("/on/another/machine/python3", own.join("bin/python")).unwrap();
    printed(Command::new("tar").args(["czf", "../env.tar.gz", "."]).current_dir(&own));
    let script = job(&cluster, "print(there(lambda: __import__('only_here').N, 'int'))");
    for mode in MODES {
        let flags = [mode, "--archives=env.tar.gz#env", "--python=./env/bin/python"];
        assert_eq!(printed(&mut submit(&cluster, &flags, &script)), "7\n");
    }
}

#[test]
fn executors_without_the_scripts_python_say_what_to_install() {
    let Some(cluster) = cluster() else { return };
    let text = "sys.version_info = (3, 2, 0)\nthere(lambda: 'x')";
    let run = Run::of(submit(&cluster, &[], &job(&cluster, text)).output().unwrap());
    for words in ["functions need Python 3.2 ", "it is Python 3.", "start workers with --python"] {
        assert!(run.code == 1 && run.stderr.contains(words), "{words} in {}", run.stderr);
    }
}
