//! Each release of PySpark, as the thin client and in full, against the same programs.
//!
//! The older releases know only pandas 2. The newest is tried with both, and all other suites have pandas 3.

use firesteel_tests::cluster::Cluster;
use firesteel_tests::pyspark::{PYTHON, WITH_PANDAS_2, environment, file, library, printed, submit};
use firesteel_tests::pyspark::{with_workers, with_workers_of};
use firesteel_tests::s3;
use firesteel_tests::{Share, is_long, missing_tool, pytest, rounds};
use std::path::PathBuf;

/// The patches of a release that `scripts/get-pyspark.sh` has installed.
fn patches(package: &str, release: &str) -> Vec<PathBuf> {
    let all = std::fs::read_dir(library("releases")).into_iter().flatten().flatten();
    all.filter(|entry| entry.file_name().to_string_lossy().starts_with(&format!("{package}-{release}.")))
        .map(|entry| entry.path())
        .collect()
}

/// What Spark has printed, without the lines that begin with a later release.
fn answers(name: &str, release: &str) -> String {
    let all = std::fs::read_to_string(file(&format!("{name}.txt"))).unwrap();
    all.split_inclusive('\n').filter(|line| !(line.starts_with("4.") && &line[..3] > release)).collect()
}

fn assert_served(python: &str, package: &str, release: &str) {
    let patches = patches(package, release);
    if patches.is_empty() {
        return missing_tool(&format!("{package} {release} (run scripts/get-pyspark.sh --all)"));
    }
    let Some(cluster) = with_workers_of(python, Cluster::start(0, 1), 2) else { return };
    let python = format!("--python={}", environment().join(python).display());
    let version = cluster.script("version.py", "import pyspark\nprint(pyspark.__version__)");
    for patch in patches {
        let run = |script: &PathBuf| {
            let directory = tempfile::tempdir_in(cluster.dir()).unwrap();
            printed(submit(&cluster, &[&python], script).arg(directory.path()).env("PYTHONPATH", &patch))
        };
        assert!(
            patch.ends_with(format!("{package}-{}", run(&version).trim())),
            "another than {patch:?} runs"
        );
        // Releases differ most in how they call functions. The newest runs every other test, too.
        let names = ["releases/functions", "releases/rdds", "orders"];
        for name in &names[..if is_long() || release <= "4.0" { 3 } else { 1 }] {
            assert_eq!(run(&file(&format!("{name}.py"))), answers(name, release), "{name} with {patch:?}");
        }

        let delta = library(if release == "3.5" { "delta-3" } else { "delta" });
        let mut classic = submit(&cluster, &[&python], &pytest::runner());
        classic.env("PYTHONPATH", std::env::join_paths([patch, delta]).unwrap());
        // The newest release has half of the cases. The two oldest differ most from it, and share the other.
        let (cases, share) = match (package, release) {
            ("pyspark", "3.5") => ("classic", Share::of(0, 4)),
            ("pyspark-client", "4.0") => ("classic", Share::of(2, 4)),
            ("pyspark-client", _) if !is_long() => ("classic/test_classes.py", Share::ALL),
            _ => ("classic", Share::of(1, 2)),
        };
        pytest::assert_passes(&mut classic, cases, share);
    }
    cluster.assert_clean();
}

/// These lie between releases that every run tries, so they take turns.
#[test]
fn thin_4_1_or_4_2() {
    for release in Share::half().take(["4.1", "4.2"]) {
        assert_served(WITH_PANDAS_2, "pyspark-client", release);
    }
}

#[test]
fn an_executor_that_does_not_see_the_scripts_pyspark_gets_a_copy() {
    let Some(patch) = patches("pyspark-client", "4.0").pop() else {
        return missing_tool("pyspark-client 4.0 (run scripts/get-pyspark.sh)");
    };
    let Some(cluster) = with_workers(Cluster::start(0, 1), 1) else { return };
    std::os::unix::fs::symlink(patch, cluster.dir().join("own")).unwrap();
    let text = "import os, pyspark; from pyspark.sql import SparkSession, functions as F
def look():
    shelf = os.path.realpath(os.environ['FIRESTEEL_SHELF'])
    return f'{pyspark.__version__[:3]} {os.path.realpath(pyspark.__file__).startswith(shelf)}'
print(SparkSession.builder.getOrCreate().range(1).select(F.udf(look)()).first()[0])";
    let mut submit = submit(&cluster, &[], &cluster.script("job.py", text));
    // That path leads nowhere in an executor, as on another machine.
    assert_eq!(printed(submit.env("PYTHONPATH", "/proc/self/cwd/own")), "4.0 True\n");
}

#[test]
fn few_rows_have_the_order_of_sparks_shuffle_in_local_mode() {
    let Some(cluster) = with_workers(Cluster::start(0, 1), 0) else { return };
    let mut script = submit(&cluster, &["--master", "local[2]"], &file("releases/shuffle_order.py"));

    assert_eq!(printed(script.arg(cluster.dir())), answers("releases/shuffle_order", "4.3"));
}

#[test]
fn pyspark_3_needs_no_distutils() {
    let Some(patch) = patches("pyspark", "3.5").pop() else {
        return missing_tool("pyspark 3.5 (run scripts/get-pyspark.sh)");
    };
    let Some(cluster) = with_workers(Cluster::start(0, 1), 0) else { return };
    let text = "import sys; sys.modules['distutils'] = None
from pyspark.sql import SparkSession
from distutils.version import LooseVersion
print(len(SparkSession.builder.getOrCreate().range(3).toPandas()), LooseVersion('10.0.1') > LooseVersion('4.0.0'))";

    let mut script = submit(&cluster, &["--master", "local"], &cluster.script("job.py", text));
    assert_eq!(printed(script.env("PYTHONPATH", patch)), "3 True\n");
}

#[test]
fn delta_may_be_imported_before_pyspark() {
    let Some(cluster) = with_workers(Cluster::start(0, 1), 0) else { return };
    let text = "from delta.tables import DeltaTable
from pyspark.sql import SparkSession
spark = SparkSession.builder.getOrCreate()
spark.range(3).write.format('delta').save('numbers')
print(type(DeltaTable.forPath(spark, 'numbers')) is DeltaTable)";

    let mut script = submit(&cluster, &["--master", "local"], &cluster.script("job.py", text));
    assert_eq!(printed(script.env("PYTHONPATH", library("delta"))), "True\n");
}

#[test]
fn hadoops_file_system_reaches_an_object_store() {
    let Some(store) = s3::S3::start() else { return };
    let Some(cluster) = with_workers(Cluster::start(0, 1), 1) else { return };
    store.make_bucket("files");

    let mut command = cluster.submit(["-q"]);
    s3::reach(&mut command, &store.endpoint());
    command.arg(format!("--python={}/bin/python", environment().display())).arg(pytest::runner());
    // `submit` passes the keys on only if the script or an argument names S3.
    command.arg("--store-url=s3a://files");
    pytest::assert_passes(command.current_dir(cluster.dir()), "classic/test_jvm.py", Share::ALL);
}

macro_rules! matrix {
    ($($test:ident: $package:literal $release:literal,)*) => {
        $(#[test]
        fn $test() {
            assert_served(WITH_PANDAS_2, $package, $release);
        })*
    };
}

matrix! {
    full_3_5: "pyspark" "3.5",
    thin_4_0: "pyspark-client" "4.0",
    thin_4_3: "pyspark-client" "4.3",
}

/// Each takes 500 MB, so only a long run installs them all.
#[test]
fn full() {
    for release in rounds(vec!["4.3"], vec!["4.0", "4.1", "4.2", "4.3"]) {
        assert_served(if release == "4.3" { PYTHON } else { WITH_PANDAS_2 }, "pyspark", release);
    }
}
