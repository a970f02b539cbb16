//! The table itself. A new setting is a line here and the place that reads it.

use super::rules::{self, Rules};
use super::values::*;
use super::{About, AnySetting, Reader, Setting};
use crate::placement::{is_selector, is_word};
use crate::{AXES, DeployMode, MemorySize, REQUIRE_AXES};
use std::time::Duration;

/// What runs a PySpark script or a jar.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum EngineKind {
    Firesteel,
    Spark,
}

macro_rules! table {
    (
        submission { $($sid:ident: $stype:ty = $sof:expr, $sname:literal, $flag:literal, $variable:literal, $sdefault:literal, $smeaning:literal;)* }
        others { $($id:ident: $type:ty = $of:expr, $reader:ident, $name:expr, $default:literal, $meaning:literal;)* }
    ) => {
        $(pub static $sid: Setting<$stype> = Setting::new(
            About { name: $sname, reader: Reader::Submission, values: "", example: "", default: $sdefault, meaning: $smeaning, flag: $flag, variable: $variable },
            $sof,
        );)*
        $(pub static $id: Setting<$type> = Setting::new(
            About { name: $name, reader: Reader::$reader, values: "", example: "", default: $default, meaning: $meaning, flag: "", variable: "" },
            $of,
        );)*
        /// In the order in which they are shown.
        pub static ALL: &[&dyn AnySetting] = &[$(&$sid,)* $(&$id,)*];
    };
}

table! {
    // Type, name, flag, variable, default, meaning.
    submission {
        MASTER: String = Type { words: "a URL", example: "firesteel://HOST:7077", ..TEXT },
            "firesteel.master", "--master", "FIRESTEEL_MASTER", "",
            "Master URL: firesteel://HOST:PORT[,HOST:PORT…], yarn, k8s://HOST:PORT, or local[N] to run without a cluster";
        YARN_MASTER: String = Type { words: "a URL", example: "firesteel://HOST:7077", ..TEXT },
            "firesteel.yarn.master", "", "FIRESTEEL_YARN_MASTER", "",
            "A standing cluster that runs what is submitted with --master yarn, in place of YARN";
        KUBERNETES_MASTER: String = Type { words: "a URL", example: "firesteel://HOST:7077", ..TEXT },
            "firesteel.kubernetes.master", "", "FIRESTEEL_KUBERNETES_MASTER", "",
            "A standing cluster that runs what is submitted with --master k8s://…, in place of Kubernetes";
        SECURITY_DIR: String = Type { words: "a directory, or none", example: "none", ..TEXT },
            "firesteel.security.dir", "--security-dir", "FIRESTEEL_SECURITY_DIR",
            "~/.config/firesteel/security",
            "The directory with your token for a cluster with security, or none";
        DEPLOY_MODE: DeployMode = DEPLOY_MODES,
            "firesteel.submit.deployMode", "--deploy-mode", "FIRESTEEL_DEPLOY_MODE", "client",
            "Where the driver runs: client (here) or cluster (under a worker)";
        NAME: String = Type { example: "report", ..TEXT },
            "firesteel.app.name", "--name", "", "the file's name",
            "A name for people";
        DRIVER_MEMORY: MemorySize = MEMORY,
            "firesteel.driver.memory", "--driver-memory", "FIRESTEEL_DRIVER_MEMORY", "512m",
            "Memory of the driver, like 512m or 2g; a PySpark script and its driver share it, and have 1g by default";
        DRIVER_CORES: u32 = COUNT,
            "firesteel.driver.cores", "--driver-cores", "FIRESTEEL_DRIVER_CORES",
            "0, of a program 1",
            "Cores a cluster-mode driver takes from its worker; a script's does no data work";
        EXECUTOR_MEMORY: MemorySize = MEMORY,
            "firesteel.executor.memory", "--executor-memory", "FIRESTEEL_EXECUTOR_MEMORY", "1g",
            "Memory of each executor";
        EXECUTOR_CORES: u32 = COUNT,
            "firesteel.executor.cores", "--executor-cores", "FIRESTEEL_EXECUTOR_CORES", "1",
            "Cores of each executor";
        EXECUTORS: u32 = COUNT,
            "firesteel.executor.instances", "--num-executors", "FIRESTEEL_NUM_EXECUTORS",
            "2, for a program 0",
            "How many executors; deliberately not every core of the cluster";
        TOTAL_CORES: u32 = Type { example: "8", ..COUNT },
            "firesteel.cores.max", "--total-executor-cores", "FIRESTEEL_TOTAL_EXECUTOR_CORES", "",
            "As many executors as fit in so many cores";
        QUEUE: String = Type { example: "etl", ..TEXT },
            "firesteel.queue", "--queue", "FIRESTEEL_QUEUE", "the first that names you, else default",
            "The queue to wait in, if the cluster has queues; also spark.yarn.queue";
        SUPERVISE: bool = FLAG,
            "firesteel.driver.supervise", "--supervise", "", "false",
            "Start the driver again when its process dies (cluster mode); as an attempt may be repeated, the result is copied here only once the application has ended";
        KILL_ON_EXIT: bool = FLAG,
            "firesteel.submit.killOnExit", "", "", "false",
            "Kill the application at once when the command that waits for it is ended; true in Airflow's tasks, in client mode and where a standing cluster stands in for YARN or Kubernetes";
    }
    // Type, reader, name, default, meaning.
    others {
        EXECUTION_MODE: ExecutionMode = EXECUTION_MODES, Engine, "firesteel.execution.mode", "auto",
            "pipelined: the whole query runs at once and starts again when an executor is lost; staged: stage after stage, only what is lost runs again, larger than memory";
        MAX_RESTARTS: u32 = COUNT, Engine, "firesteel.execution.maxRestarts", "4",
            "how often a query starts again after losing an executor or another error that may pass";
        RUNTIME_FILTERS: bool = FLAG, Engine, "firesteel.runtimeFilters", "true",
            "let the keys of a query's joins drop rows of other stages' scans";
        EXCLUDED_RULES: Rules = Type { words: rules::NAMES, example: "JoinOrder", read: Rules::parse }, Engine, "firesteel.optimizer.excludedRules", "none",
            "rules that are switched off; SET changes it for the statements that follow";
        SCAN_BYTES: usize = BYTES, Engine, "firesteel.scan.bytesPerPartition", "the mode decides",
            "bytes of files per partition of a scan, in any mode";
        STAGED_BYTES: usize = BYTES, Engine, "firesteel.staged.bytesPerTask", "128m",
            "bytes of files that a task of a staged query scans";
        STAGED_TASKS: usize = TASKS, Engine, "firesteel.staged.maxTasks", "1000",
            "the most tasks that a stage is cut into, unless a task would then scan over 1 GiB";
        SHUFFLE_TASKS: usize = TASKS, Engine, "firesteel.staged.maxShuffleTasks", "256",
            "the most tasks of a stage that reads a shuffle";
        SPECULATION: bool = FLAG, Engine, "firesteel.speculation", "true",
            "start a second copy of slow tasks of a staged query";
        TASK_FAILURES: u32 = Type { words: "a whole number from 1", example: "4", read: |text| within(text, 1..=u32::MAX) },
            Engine, "firesteel.task.maxFailures", "4",
            "how often a task may fail before its query does";
        SKEW_FACTOR: f64 = Type {
                words: "0, or a number from 1",
                example: "4",
                read: |text| within(text, 0.0..=1e6).filter(|factor| *factor == 0.0 || *factor >= 1.0),
            },
            Engine, "firesteel.skew.factor", "4",
            "a task of a staged query's join with so many times more to read than the median is shared out; 0: none, and no hot key is split";
        SKEW_BYTES: usize = BYTES, Engine, "firesteel.skew.minSize", "64m",
            "a task or a hot key with less than that stays whole";
        SHUFFLE_COMPRESSION: Compression = COMPRESSIONS, Engine, "firesteel.shuffle.compression", "auto",
            "how rows are compressed between executors";
        SHUFFLE_INLINE: usize = Type {
                words: "a size from 0 to 4m",
                example: "32k",
                read: |text| if text == "0" { Some(0) } else { bytes(text).filter(|size| *size <= 4 << 20) },
            },
            Engine, "firesteel.shuffle.inlineSize", "32k",
            "map outputs up to this size travel in messages instead of files";
        RESULT_BUFFER: usize = Type {
                words: "a size like 512m, or 0",
                example: "2g",
                read: |text| if text == "0" { Some(0) } else { bytes(text) },
            },
            Engine, "firesteel.result.bufferSize", "1g",
            "result bytes held back so that a query can start again unseen; beyond 16 MiB on the driver's disk. The shell holds back none";
        RESULT_MAX: Option<MemorySize> = Type {
                words: "a size like 4g, or 0",
                example: "4g",
                read: |text| if text == "0" { Some(None) } else { text.parse().ok().map(Some) },
            },
            Engine, "firesteel.result.maxSize", "1g",
            "the largest result that a program may collect in its memory; 0: any";
        SCHEDULER_MODE: SchedulerMode = SCHEDULER_MODES, Engine, "firesteel.scheduler.mode", "FIFO",
            "whose tasks run first when a program has several statements run in stages at once: the first one's, or by turns those of each pool";
        SCHEDULER_POOL: String = Type { words: "a name", example: "reports", ..TEXT }, Engine, "firesteel.scheduler.pool", "default",
            "the pool of a program's statements; SET changes it for those that follow";
        MEMORY_FRACTION: f64 = Type { words: "a number from 0.01 to 0.95", example: "0.7", read: |text| within(text, 0.01..=0.95) },
            Engine, "firesteel.executor.memoryFraction", "0.7",
            "part of executor memory for operators";
        CACHE_FRACTION: f64 = Type { words: "a number from 0 to 0.9", example: "0.5", read: |text| within(text, 0.0..=0.9) },
            Engine, "firesteel.cache.memoryFraction", "0.5",
            "part of the operators' memory that cached tables may fill";
        SPILL_SIZE: MemorySize = Type { words: "a size like 500g", example: "500g", ..MEMORY }, Engine, "firesteel.executor.spillSize", "100g",
            "how much an executor may spill to disk";
        WAIT_SECONDS: u64 = Type { words: "a whole number of seconds", example: "120", read: |text| text.parse().ok() },
            Engine, "firesteel.executor.waitSeconds", "120",
            "how long to wait for new executors once all are gone";
        SHELL_IDLE_SECONDS: u64 = Type { words: "a whole number of seconds from 1", example: "600", read: |text| within(text, 1..=1 << 30) },
            Engine, "firesteel.shell.idleSeconds", "60",
            "submit sql gives its executors back after so long without a statement";
        SESSION_TIMEOUT: Duration = TIME, Engine, "firesteel.session.timeout", "1h",
            "a notebook's session ends after so long without a call";
        SESSION_WAIT: Duration = TIME, Engine, "firesteel.session.waitTimeout", "2min",
            "how long a notebook's session waits for room for its driver, and each of its queries for an executor";
        SESSION_PROXY: String = Type { words: "a user's name", example: "superset", ..TEXT }, Engine, "firesteel.session.proxy", "",
            "the admin who may call a session in its user's name; the masters set it where that admin has begun the session";
        REMOTE_CLIENT: String = Type { words: "a kind of client", example: "script", ..TEXT }, Engine, "firesteel.submit.remoteClient", "",
            "submit sets it in client mode beside a guarded warehouse, where a worker runs the driver";
        GUARDED_DIRECTORY: String = Type { words: "a path", example: "/data/warehouse", ..TEXT }, Engine, "firesteel.cluster.guardedDirectory", "",
            "the driver sets it to a warehouse on a disk that grants guard: RDDs and Hadoop's FileSystem reach that through the engine";
        PROBED_PATHS: String = Type { words: "paths, one in each line", example: "/data/warehouse", ..TEXT }, Engine, "firesteel.doctor.paths", "",
            "submit doctor sets it: in the place of an SQL script, the driver prints which of these paths users' code can open";
        DYNAMIC: bool = FLAG, Engine, "firesteel.dynamicAllocation.enabled", "false",
            "executors follow the work; this and the next five may also begin with spark.";
        DYNAMIC_MIN: u32 = COUNT, Engine, "firesteel.dynamicAllocation.minExecutors", "0",
            "so many executors are neither given back nor preempted";
        DYNAMIC_MAX: u32 = Type { read: |text| within(text, 1..=u32::MAX).map(|max| max.min(100_000)), words: "a whole number from 1", ..COUNT },
            Engine, "firesteel.dynamicAllocation.maxExecutors", "100000",
            "the most executors that it asks for";
        DYNAMIC_INITIAL: u32 = COUNT, Engine, "firesteel.dynamicAllocation.initialExecutors", "minExecutors, at least 1",
            "the executors that it begins with, also after it has given all back";
        DYNAMIC_IDLE: Duration = TIME, Engine, "firesteel.dynamicAllocation.executorIdleTimeout", "60s",
            "an executor without a task for so long is given back";
        DYNAMIC_BACKLOG: Duration = TIME, Engine, "firesteel.dynamicAllocation.schedulerBacklogTimeout", "1s",
            "each time that tasks have waited for so long, twice as many executors are added as the last time";
        GANG: u32 = EXECUTOR_COUNT, Scheduler, "firesteel.scheduler.minExecutors", "1",
            "the application starts with so many executors at once, or waits";
        LABELS: String = Type {
                words: "conditions like zone=a, disk!=hdd, ssd or !spot, separated by commas",
                example: "zone=a,!spot",
                read: |text| is_selector(text).then(|| text.to_owned()),
            },
            Scheduler, "firesteel.placement.labels", "",
            "the labels of the workers that it may run on";
        PER_WORKER: u32 = EXECUTOR_COUNT, Scheduler, "firesteel.placement.maxPerWorker", "any number",
            "the most executors that it has on one worker";
        APART: String = Type { words: "a word", example: "ingest", read: |text| is_word(text).then(|| text.to_owned()) },
            Scheduler, "firesteel.placement.apart", "",
            "applications with the same word share no worker";
        EXECUTOR_RESOURCE: u32 = COUNT, Scheduler, "firesteel.executor.resource.NAME.amount", "0",
            "units of a custom resource, such as gpu, for each executor; may also begin with spark.";
        DRIVER_RESOURCE: u32 = COUNT, Scheduler, "firesteel.driver.resource.NAME.amount", "0",
            "the same for a driver or program in cluster mode";
        START_AT: u64 = Type { words: "milliseconds since 1970", example: "1798761600000", read: |text| text.parse().ok() },
            Scheduler, "firesteel.start.at", "at once",
            "nothing is granted before this time (cluster mode); --at takes it as people write it";
        START_AFTER: String = Type { words: "ids of applications, separated by commas", example: "app-20261121074500-0001", ..TEXT },
            Scheduler, "firesteel.start.after", "",
            "nothing is granted before these have finished (cluster mode); also --after";
        CPU_HARD: bool = FLAG, Cluster, "firesteel.executor.cpu.hard", "false",
            "an executor gets no more processor time than its cores, even while others are idle";
        SANDBOX_AXES: String = Type {
                words: "some of identity, files, kill-all, memory, cpu, pids, network, syscalls, disk, separated by commas",
                example: "files,memory",
                read: |text| {
                    let mut axes = text.split(',').map(str::trim).filter(|axis| !axis.is_empty());
                    axes.all(|axis| AXES.contains(&axis)).then(|| text.to_owned())
                },
            },
            Cluster, REQUIRE_AXES, "",
            "axes of isolation that a worker must enforce as well as can be";
        SHADOW_EXECUTORS: String = Type { words: "JSON", example: "{}", ..TEXT }, Cluster, "firesteel.shadow.executors", "",
            "holds the executors to a shadow; `--shadow` sets it on a cluster, and it is not for people";
        WORKING_DIRECTORY: String = Type {
                words: "an absolute path",
                example: "/data",
                read: |text| text.starts_with('/').then(|| text.to_owned()),
            },
            Engine, "firesteel.submit.workingDirectory", "where submit is called",
            "directory that relative paths in the script start from";
        CLUSTER_WAREHOUSE: String = Type {
                words: "an absolute path, or an object store's URL without a login",
                example: "s3://bucket/warehouse",
                read: |text| crate::warehouse::is_location(text).then(|| text.to_owned()),
            },
            Engine, "firesteel.cluster.warehouse", "the masters' --warehouse",
            "the warehouse with the cluster's tables and views; spark.sql.warehouse.dir overrides it";
        DIALECT: () = Type {
                words: "spark",
                example: "spark",
                read: |text| text.eq_ignore_ascii_case(crate::dialect::SPARK).then_some(()),
            },
            Engine, "firesteel.sql.dialect", "spark",
            "the SQL of scripts, which is always Spark's. Each submission records it";
        ENGINE: EngineKind = Type {
                words: "firesteel or spark",
                example: "spark",
                read: |text| match text.to_ascii_lowercase().as_str() {
                    "firesteel" => Some(EngineKind::Firesteel),
                    "spark" => Some(EngineKind::Spark),
                    _ => None,
                },
            },
            Engine, "firesteel.engine", "firesteel",
            "what runs a PySpark script or a jar; spark is your own Spark, which needs Java and is no faster here";
        SPARK_HOME: String = Type { words: "a path", example: "/opt/spark", ..TEXT }, Engine, "firesteel.spark.home",
            "SPARK_HOME, else the worker's --spark-home, else a full PySpark",
            "the Spark that firesteel.engine=spark runs";
        SPARK_EXECUTOR: String = TEXT, Engine, "firesteel.executor.sparkSecretOrders", "", "";
        PYTHON: String = Type { words: "a path", example: "./env/bin/python", ..TEXT }, Engine, "firesteel.pyspark.python",
            "python3, in cluster mode the worker's",
            "the Python that runs a PySpark script; also spark.pyspark.python and PYSPARK_PYTHON";
        JAVA_HOME: String = Type { words: "a path", example: "/usr/lib/jvm/java-17", ..TEXT }, Engine, "firesteel.jvm.javaHome",
            "JAVA_HOME, else the java on the path",
            "the JDK that runs a jar and its functions";
        CLIENT_JARS: String = Type { words: "a path", example: "/opt/spark/jars", ..TEXT }, Engine, "firesteel.jvm.clientJars",
            "the jars of SPARK_HOME, else of a full PySpark",
            "the directory with Spark's Connect client for the JVM, on the driver's machine";
        TIME_ZONE: String = Type { words: "a time zone", example: "Europe/Berlin", ..TEXT }, Engine, "firesteel.submit.timeZone",
            "that of submit's machine",
            "the time zone of a PySpark script, and the default of spark.sql.session.timeZone";
        SPARK_VERSION: String = Type { words: "a version", example: "3.5", ..TEXT }, Engine, "firesteel.spark.version",
            "that of the script's PySpark, else 4.3.0",
            "the release of Spark whose defaults a session has, from 3.5 on";
        WRITE_ID: String = Type { words: "a name", example: "interest-2026-10", ..TEXT }, Engine, "firesteel.write.id", "",
            "names the application's writes to databases: run again with the same name, it skips those that were committed";
        SCRIPT: String = TEXT, SubmissionApi, "firesteel.script", "",
            "the text of an SQL script to run";
        APPLICATION_KIND: String = Type { words: "sql or program", example: "program", ..TEXT }, SubmissionApi, "firesteel.application.kind", "sql",
            "what has been uploaded";
        APPLICATION_FILE: String = Type { words: "a file's name", example: "job", ..TEXT }, SubmissionApi, "firesteel.application.file", "",
            "the name of what has been uploaded";
        TEST_FUNCTIONS: bool = FLAG, Engine, "firesteel.test.functions", "false", "";
        TEST_SPILL_ALWAYS: bool = FLAG, Engine, "firesteel.test.spillAlways", "false", "";
    }
}
