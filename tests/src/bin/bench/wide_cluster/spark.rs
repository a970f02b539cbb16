//! Spark Standalone on the same hosts, beside our idle daemons.

use super::Shape;
use super::cost::family_seconds;
use crate::clocks::children_millis;
use firesteel_tests::cluster::{Run, Started};
use firesteel_tests::hosts::{Hosts, Usage};
use firesteel_tests::procs::{self, wait_for};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

/// A worker and its executor take about 1.7 GiB.
pub const HOSTS_MAX: usize = 10;

/// The hub's namespace is the benchmark's own.
const PORT: &str = "7077";
const LIMIT: Duration = Duration::from_secs(300);

/// It prints the first value of the last statement.
const SCRIPT: &str = r#"
import sys
from pyspark.sql import SparkSession

spark = SparkSession.builder.getOrCreate()
for statement in sys.argv[1].split(";"):
    rows = spark.sql(statement).collect()
print(rows[0][0])
"#;

pub struct SparkCost {
    pub cpu_seconds: f64,
    pub usage: Usage,
}

pub struct Standalone<'a> {
    hosts: &'a Hosts,
    shape: Shape,
    python: &'a Path,
    home: PathBuf,
    /// The master, and then the workers.
    pids: Vec<i32>,
    daemons: Vec<Started>,
}

impl<'a> Standalone<'a> {
    pub fn start(python: &'a Path, hosts: &'a Hosts, shape: Shape) -> Self {
        let home = Command::new(python).args(["-c", "import pyspark; print(pyspark.__path__[0])"]).output();
        let home = PathBuf::from(Run::of(home.expect("--spark is a Python")).stdout.trim());
        let mut spark = Self { hosts, shape, python, home, pids: Vec::new(), daemons: Vec::new() };
        let lab = hosts.cluster.lab();
        let launcher = spark.home.join("bin/spark-class");

        let mut master = spark.equipped(lab.command_in_hub(&launcher), &lab.hub_address());
        master.args(["org.apache.spark.deploy.master.Master", "--host", &lab.hub_address(), "--port", PORT]);
        spark.start_daemon(master);
        for host in 0..shape.hosts {
            let mut worker = spark.equipped(lab.command(host, &launcher), &lab.address(host));
            worker.args(["org.apache.spark.deploy.worker.Worker", "--cores", &shape.cores.to_string()]);
            worker.args(["--memory", "4g", "--work-dir"]).arg(spark.disk(&lab.address(host)));
            worker.arg(spark.url());
            spark.start_daemon(worker);
        }
        spark
    }

    fn url(&self) -> String {
        format!("spark://{}:{PORT}", self.hosts.cluster.lab().hub_address())
    }

    fn disk(&self, address: &str) -> PathBuf {
        self.hosts.cluster.dir().join(format!("spark-{address}"))
    }

    fn equipped(&self, mut command: Command, address: &str) -> Command {
        command.env("SPARK_HOME", &self.home).env("PYSPARK_PYTHON", self.python);
        command.env("SPARK_LOCAL_IP", address).env("SPARK_LOCAL_HOSTNAME", address);
        command.env("SPARK_LOCAL_DIRS", self.disk(address)).env("SPARK_DAEMON_MEMORY", "256m");
        command.current_dir(self.hosts.cluster.dir());
        command
    }

    fn start_daemon(&mut self, mut command: Command) {
        let mut daemon = Started::as_it_is(command.stdout(Stdio::null()).stderr(Stdio::null()));
        self.pids.push(daemon.pid());
        self.daemons.push(daemon);
    }

    /// The driver is a child of the benchmark.
    fn cpu_seconds(&self) -> f64 {
        let drivers = children_millis(std::process::id() as i32) / 1e3;
        drivers + self.pids.iter().copied().map(family_seconds).sum::<f64>()
    }

    /// Runs statements in an application of their own, and also returns the first value of the last.
    pub fn run(&self, statements: &str) -> (SparkCost, String) {
        let cluster = &self.hosts.cluster;
        let launcher = cluster.lab().command_in_hub(&self.home.join("bin/spark-submit"));
        let mut submit = self.equipped(launcher, &cluster.lab().hub_address());
        submit.args(["--master", &self.url()]);
        let all_cores = format!("spark.cores.max={}", self.shape.hosts as u32 * self.shape.cores);
        let waits_for_all = [
            all_cores.as_str(),
            "spark.scheduler.minRegisteredResourcesRatio=1",
            "spark.scheduler.maxRegisteredResourcesWaitingTime=300s",
        ];
        submit.args(waits_for_all.iter().flat_map(|setting| ["--conf", setting]));
        submit.arg(cluster.script("on_spark.py", SCRIPT)).arg(statements);

        let usage_before = self.hosts.usage();
        let cpu_before = self.cpu_seconds();
        let run = Started::of(&mut submit).finish();
        assert_eq!(run.code, 0, "{}", run.stderr);
        wait_for("Spark's executors to end", LIMIT, || {
            let left = Vec::from_iter(self.pids.iter().flat_map(|pid| procs::children(*pid)));
            if left.is_empty() { Ok(()) } else { Err(format!("{left:?}")) }
        });

        let usage = self.hosts.usage().since(usage_before);
        (SparkCost { cpu_seconds: self.cpu_seconds() - cpu_before, usage }, run.stdout)
    }
}
