//! What only a submission takes. The settings that have flags of their own are described where every setting is.

use super::values::{parse_duration, parse_key, parse_start};
use super::{ClusterMode, NameDefaults};
use crate::containers::DriverContainer;
use crate::exit::Failure;
use crate::file_uris;
use clap::{Args, ValueEnum};
use firesteel_common::ApplicationKind;
use firesteel_common::MemorySize;
use firesteel_common::settings::{
    DEPLOY_MODE, DRIVER_CORES, DRIVER_MEMORY, EXECUTOR_CORES, EXECUTOR_MEMORY, EXECUTORS, NAME, QUEUE,
    SUPERVISE, TOTAL_CORES,
};
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::time::Duration;

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum DeployModeArg {
    /// The driver runs here, as a child of submit
    Client,
    /// The driver runs under a worker and survives this terminal
    Cluster,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum ResultFormat {
    Table,
    Csv,
    Json,
}

/// A module of our Python package that takes the place of a script.
#[derive(Debug, Clone)]
pub struct OwnModule {
    pub name: &'static str,
    pub arguments: Vec<OsString>,
}

/// What only a submission takes.
#[derive(Debug, Clone, Args)]
pub struct Submission {
    /// The SQL script to run, or a PySpark script or a program and its arguments
    #[arg(value_name = "SCRIPT.sql | SCRIPT.py | PROGRAM", trailing_var_arg = true, num_args = 0..)]
    pub words: Vec<OsString>,
    /// Statements to run instead of a script; a script called - is read from standard input
    #[arg(short, long, value_name = "SQL", conflicts_with_all = ["words", "kill", "status"], allow_hyphen_values = true)]
    pub execute: Option<String>,

    /// `submit sql`
    #[arg(skip)]
    pub shell: bool,
    /// `submit shell`
    #[arg(skip)]
    pub python_shell: bool,
    /// `spark-shell`
    #[arg(skip)]
    pub scala_shell: bool,
    /// `firesteel compare` and `check`
    #[arg(skip)]
    pub own_module: Option<OwnModule>,
    /// Those of the name that the program was started under.
    #[arg(skip)]
    pub defaults: NameDefaults,
    /// Set where this is the driver of an application in cluster mode on Kubernetes or YARN.
    #[arg(skip)]
    pub container: Option<DriverContainer>,

    /// Files that are sent along with a program or a PySpark script and lie in its working directory; may be repeated
    #[arg(long, value_name = "FILE,…", value_delimiter = ',')]
    pub files: Vec<PathBuf>,

    /// Modules (.py) and packages (.zip, .egg, .whl) that a PySpark script imports; may be repeated
    #[arg(long, value_name = "FILE,…", value_delimiter = ',')]
    pub py_files: Vec<PathBuf>,

    /// Archives (.tar.gz, .tar, .zip) that are unpacked for a PySpark script: env.tar.gz#env becomes ./env; may be repeated
    #[arg(long, value_name = "FILE[#NAME],…", value_delimiter = ',')]
    pub archives: Vec<String>,

    /// The Python that runs a PySpark script [default: python3, in cluster mode the worker's] [env: PYSPARK_PYTHON]
    #[arg(long, value_name = "PATH")]
    pub python: Option<String>,

    /// The SQL of scripts, which is always spark
    #[arg(long, value_name = "NAME", hide = true)]
    pub dialect: Option<String>,
    #[arg(long, value_name = "MODE", hide_possible_values = true, help = DEPLOY_MODE.about.help())]
    pub deploy_mode: Option<DeployModeArg>,
    #[arg(long, value_name = "NAME", help = QUEUE.about.help())]
    pub queue: Option<String>,
    #[arg(long, help = NAME.about.help())]
    pub name: Option<String>,
    /// A setting, as `submit config list` shows them; may be repeated
    #[arg(short, long, value_name = "KEY=VALUE")]
    pub conf: Vec<String>,
    #[arg(long, value_name = "SIZE", help = DRIVER_MEMORY.about.help())]
    pub driver_memory: Option<MemorySize>,
    #[arg(long, value_name = "N", help = DRIVER_CORES.about.help())]
    pub driver_cores: Option<u32>,
    #[arg(long, value_name = "SIZE", help = EXECUTOR_MEMORY.about.help())]
    pub executor_memory: Option<MemorySize>,
    #[arg(long, value_name = "N", help = EXECUTOR_CORES.about.help())]
    pub executor_cores: Option<u32>,
    #[arg(long, value_name = "N", conflicts_with = "total_executor_cores", help = EXECUTORS.about.help())]
    pub num_executors: Option<u32>,
    #[arg(long, value_name = "N", help = TOTAL_CORES.about.help())]
    pub total_executor_cores: Option<u32>,
    #[arg(long, help = SUPERVISE.about.help())]
    pub supervise: bool,
    /// A name for this submission: given again with the same one, it is the same application and does not run twice
    /// [default: a random one]
    #[arg(long, value_name = "KEY", value_parser = parse_key)]
    pub idempotency_key: Option<String>,
    /// Print the application's id and return (cluster mode)
    #[arg(long)]
    pub detach: bool,
    /// Say where it would run and with what settings, without submitting it
    #[arg(long, conflicts_with = "detach")]
    pub dry_run: bool,
    #[command(flatten)]
    pub shadow: crate::shadow::ShadowFlags,
    /// Kill the application when it has not ended in this time: 90s, 10m, 2h. The master sees to it, also with --detach
    #[arg(long, value_name = "TIME", value_parser = parse_duration)]
    pub timeout: Option<Duration>,
    /// Start no sooner than this (cluster mode): 02:30, "2026-12-24 18:00" (both by this machine's clock), 2026-12-24T18:00:00Z or +10m
    #[arg(long, value_name = "TIME", value_parser = parse_start)]
    pub at: Option<u64>,
    /// Start when these applications have finished, and never if one of them does not (cluster mode)
    #[arg(long, value_name = "ID,…", value_delimiter = ',')]
    pub after: Vec<String>,
    /// Have it run again and again under its --name (cluster mode): "30 2 * * 1-5" or @daily, in this machine's time zone
    #[arg(long, value_name = "CRON", conflicts_with_all = ["at", "after", "idempotency_key"])]
    pub every: Option<String>,
    /// Keep it running under its --name, in cluster mode: the masters start it again whenever it has ended
    #[arg(long, conflicts_with_all = ["at", "after", "idempotency_key", "every", "timeout"])]
    pub always: bool,
    /// How results are written to standard output; csv and json (an object per line) are the data alone [default: table]
    #[arg(short, long, value_name = "FORMAT")]
    pub output: Option<ResultFormat>,
    /// Same as `submit kill ID`
    #[arg(long, value_name = "ID", conflicts_with_all = ["status", "words"])]
    pub kill: Option<String>,
    /// Same as `submit status ID`
    #[arg(long, value_name = "ID", conflicts_with = "words")]
    pub status: Option<String>,
    /// Read Spark's spark-defaults.conf although there is a --properties-file
    #[arg(long, hide = true)]
    pub load_spark_defaults: bool,
    #[command(flatten)]
    pub foreign: ForeignFlags,
}

impl Submission {
    /// Gives the script and each entry of `--files`, `--py-files` and `--archives` to `replace`, which may return another.
    pub fn map_files(&mut self, mut replace: impl FnMut(&str) -> Option<String>) {
        let main = self.words.first_mut().into_iter();
        for entry in
            main.chain(self.files.iter_mut().chain(&mut self.py_files).map(PathBuf::as_mut_os_string))
        {
            if let Some(other) = entry.to_str().and_then(&mut replace) {
                *entry = other.into();
            }
        }
        for entry in &mut self.archives {
            if let Some(other) = replace(entry) {
                *entry = other;
            }
        }
    }

    /// Spark's `file:` and `local:` before the paths of files that this machine has.
    pub fn resolve_file_uris(&mut self) {
        let is_sent = self.defaults.sends_local_uris;
        if let Some(main) = self.words.first_mut() {
            *main = file_uris::resolved(Path::new(main), |path| is_sent && path.exists()).into();
        }
        for file in self.files.iter_mut().chain(&mut self.py_files) {
            *file = file_uris::resolved(file, |path| is_sent && path.is_file());
        }
        for archive in &mut self.archives {
            *archive = file_uris::resolved(Path::new(archive), Path::is_file).display().to_string();
        }
    }

    /// Whether it is a shell, a Python's own driver or `spark-sql`, which have no cluster mode.
    pub fn is_attended(&self) -> bool {
        self.defaults.cluster_mode == ClusterMode::Refused
            || self.shell
            || self.python_shell
            || self.words == [crate::application::GATEWAY]
    }

    pub fn is_jar(&self) -> bool {
        let extension = self.words.first().and_then(|first| Path::new(first).extension());
        extension.is_some_and(|extension| extension.eq_ignore_ascii_case("jar"))
    }
}

/// Spark's flags for a JVM or for Hadoop. Most are known only so that they get a better answer than the parser's.
#[derive(Debug, Clone, Args)]
pub struct ForeignFlags {
    /// The main class of a jar [default: Main-Class of its manifest]
    #[arg(long, value_name = "NAME")]
    pub class: Option<String>,
    /// Jars for the class path of a jar, or of a script's Java functions
    #[arg(long, value_name = "FILE,…")]
    jars: Option<OsString>,
    #[arg(long, hide = true)]
    packages: Option<OsString>,
    #[arg(long, hide = true)]
    exclude_packages: Option<OsString>,
    #[arg(long, hide = true)]
    repositories: Option<OsString>,
    #[arg(long, hide = true, allow_hyphen_values = true)]
    driver_java_options: Option<OsString>,
    #[arg(long, hide = true)]
    driver_class_path: Option<OsString>,
    #[arg(long, hide = true)]
    driver_library_path: Option<OsString>,
    /// Submit as this user, with their queues, grants and bill; with security only an admin may
    #[arg(long, value_name = "NAME")]
    pub proxy_user: Option<String>,
    #[arg(long, hide = true)]
    principal: Option<OsString>,
    #[arg(long, hide = true)]
    keytab: Option<OsString>,
    #[arg(long, hide = true)]
    remote: Option<OsString>,
    /// Set where the user's own Spark runs the application, which needs all of its jars.
    #[arg(skip)]
    pub is_for_spark: bool,
}

impl ForeignFlags {
    /// Refuses those whose loss would change what runs. Returns the others that were given, which are ignored.
    pub fn check(&self, is_jar: bool) -> Result<Vec<String>, Failure> {
        if self.class.is_some() && !is_jar {
            return Err(Failure::usage("--class is for a jar").hint("submit --class NAME APPLICATION.jar"));
        }

        if self.remote.is_some() {
            return Err(Failure::usage(
                "--remote means nothing here: a client of Spark Connect is not submitted",
            )
            .hint("SPARK_REMOTE=sc://… python SCRIPT.py"));
        }
        let ignored = [
            ("--exclude-packages", self.exclude_packages.is_some()),
            ("--repositories", self.repositories.is_some()),
            ("--driver-library-path", self.driver_library_path.is_some()),
        ];
        let given = ignored.iter().filter(|(_, is_given)| *is_given);
        Ok(given.map(|(flag, _)| (*flag).to_owned()).collect())
    }

    /// For `firesteel.engine=spark`: turns the flags that only Spark follows into its settings.
    pub fn leave_to_spark(&mut self, conf: &mut Vec<String>) {
        self.is_for_spark = true;
        let flags = [
            ("jars.packages", &mut self.packages),
            ("jars.excludes", &mut self.exclude_packages),
            ("jars.repositories", &mut self.repositories),
            ("driver.extraJavaOptions", &mut self.driver_java_options),
            ("driver.extraClassPath", &mut self.driver_class_path),
            ("driver.extraLibraryPath", &mut self.driver_library_path),
        ];
        for (name, value) in flags {
            conf.extend(value.take().map(|value| format!("spark.{name}={}", value.to_string_lossy())));
        }
    }

    /// `--principal` and `--keytab`, as arguments of `--conf`.
    pub fn kerberos_settings(&self) -> Vec<String> {
        let setting = |(name, value): (&str, &Option<OsString>)| {
            Some(format!("spark.kerberos.{name}={}", value.as_ref()?.to_string_lossy()))
        };
        [("principal", &self.principal), ("keytab", &self.keytab)].into_iter().filter_map(setting).collect()
    }

    /// The flags for the JVM of a jar or of a JDBC driver, as arguments of `--conf`.
    pub fn jvm_settings(&self) -> Vec<String> {
        let flags =
            [("extraJavaOptions", &self.driver_java_options), ("extraClassPath", &self.driver_class_path)];
        flags
            .into_iter()
            .filter_map(|(name, value)| {
                Some(format!("spark.driver.{name}={}", value.as_ref()?.to_string_lossy()))
            })
            .collect()
    }

    /// They count if the command line names none.
    pub fn default_jars(&mut self, jars: &str, conf: &[String]) {
        if !conf.iter().any(|pair| pair.starts_with("spark.jars=")) {
            self.jars.get_or_insert_with(|| jars.into());
        }
    }

    /// The entries of `--jars`.
    pub fn jars(&self) -> Vec<String> {
        let list = self.jars.as_deref().unwrap_or_default().to_string_lossy();
        list.split(',').map(str::trim).filter(|jar| !jar.is_empty()).map(str::to_owned).collect()
    }

    pub fn set_jars(&mut self, jars: Vec<String>) {
        if !jars.is_empty() {
            self.jars = Some(jars.join(",").into());
        }
    }

    fn libraries(&self, conf: &[String]) -> Vec<String> {
        let lists = [&self.jars, &self.packages].into_iter().flatten().map(|list| list.to_string_lossy());
        let of_conf = conf.iter().filter_map(|pair| {
            pair.strip_prefix("spark.jars.packages=")
                .filter(|_| !self.is_for_spark)
                .or(pair.strip_prefix("spark.jars="))
        });
        let lists = Vec::from_iter(lists.chain(of_conf.map(Into::into))).join(",");
        lists.split(',').map(str::trim).filter(|library| !library.is_empty()).map(str::to_owned).collect()
    }

    /// Those that are sent along. A jar may call a JDBC driver itself, which a script cannot.
    pub fn local_jars(&self, conf: &[String], is_jar: bool) -> Vec<PathBuf> {
        let needs_all = is_jar || self.is_for_spark;
        let needed = self.libraries(conf).into_iter().filter(|library| needs_all || !is_built_in(library));
        needed.filter_map(|library| local_jar(&library, needs_all)).collect()
    }

    /// The absolute paths of the jars on this machine, for `spark.jars`. A driver that sees them finds JDBC drivers there.
    pub fn jar_paths(&self) -> Option<String> {
        let paths =
            self.jars().into_iter().filter_map(|jar| std::path::absolute(local_jar(&jar, false)?).ok());
        let paths = Vec::from_iter(paths.map(|path| path.display().to_string()));
        (!paths.is_empty()).then(|| paths.join(","))
    }

    /// One for each jar or package that is neither built in nor sent along.
    pub fn warnings(&self, conf: &[String], kind: &ApplicationKind) -> Vec<String> {
        let libraries = self.libraries(conf);
        let is_sent = |library: &str| {
            local_jar(library, kind.is_jar() || self.is_for_spark).is_some() && kind.needs_executors()
        };
        let unknown = libraries.iter().filter(|library| !is_built_in(library) && !is_sent(library));

        // The rest of an address may hold a password.
        let names = unknown.filter_map(|package| package.split('?').next()?.rsplit('/').next());
        names.map(|name| format!("{name} is ignored: only jars on this machine are sent along, with a jar or a PySpark script")).collect()
    }
}

/// A script seldom needs its jars, so only a jar's are looked for on the worker.
fn local_jar(library: &str, is_for_jar: bool) -> Option<PathBuf> {
    let path = file_uris::resolved(Path::new(library), Path::is_file);
    let is_on_worker = is_for_jar && file_uris::on_worker(&path).is_some();

    (library.ends_with(".jar") && (is_on_worker || path.is_file())).then_some(path)
}

/// Whether a Maven coordinate or the path of a jar is that of something that is built in.
pub fn is_built_in(package: &str) -> bool {
    const ARTIFACTS: [&str; 20] = [
        "aws-java-sdk",
        "graphframes",
        "hadoop-aws",
        "spark-avro",
        "spark-xml",
        "delta-spark",
        "delta-core",
        "delta-storage",
        "iceberg-spark",
        "iceberg-aws-bundle",
        "paimon-spark",
        "paimon-s3",
        "mariadb-java-client",
        "mysql-connector",
        "postgresql",
        "sqlite-jdbc",
        "spark-excel",
        "spark-sql-kafka",
        "spark-token-provider-kafka",
        "kafka-clients",
    ];
    let last = package.trim().rsplit('/').next().unwrap_or_default();
    let name = last.split(':').nth(1).unwrap_or(last);
    // Writers that commit through DynamoDB would not notice ours.
    ARTIFACTS.iter().any(|artifact| name.starts_with(artifact)) && !name.contains("dynamodb")
}
