//! Which Spark and which Java run an application of `firesteel.engine=spark`.

use crate::spark::jvm_runtime::{JvmError, find_java, pyspark_directory};
use firesteel_common::PythonLaunch;
use firesteel_common::real_spark::HOMES_VARIABLE;
use firesteel_common::settings::SPARK_HOME;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs};

#[derive(Debug, thiserror::Error)]
pub enum NoSpark {
    #[error(
        "firesteel.engine=spark needs a Spark where the driver runs (searched: {0:?})\n\
         hint: set SPARK_HOME or firesteel.spark.home, or pip install pyspark; in cluster mode, start the workers with --spark-home"
    )]
    ForDriver(Vec<PathBuf>),
    #[error(
        "this worker has no Spark {release}, which the driver runs (searched: {searched:?})\n\
         hint: start the workers with --spark-home"
    )]
    ForExecutor { release: String, searched: Vec<PathBuf> },
    #[error(transparent)]
    Java(#[from] JvmError),
}

pub struct Installation {
    pub home: PathBuf,
    /// Scala's version and Spark's, as in the name of a jar: `2.12-3.5.1`.
    pub release: String,
    pub java: PathBuf,
}

impl Installation {
    /// A setting that names one is never passed over.
    pub fn for_driver(launch: &PythonLaunch) -> Result<Self, NoSpark> {
        let conf = &launch.application.conf;
        let homes: Box<dyn Iterator<Item = PathBuf>> = match conf.get(SPARK_HOME.about.name) {
            Some(named) => Box::new([PathBuf::from(named)].into_iter()),
            None => {
                let of_python = std::iter::once_with(|| {
                    let python =
                        crate::spark::interpreter::interpreter(launch, &launch.application.scratch_dir);
                    pyspark_directory(python.ok()?)
                });
                Box::new(
                    env::var_os("SPARK_HOME")
                        .map(PathBuf::from)
                        .into_iter()
                        .chain(worker_homes())
                        .chain(of_python.flatten()),
                )
            }
        };
        Self::first(homes, |_| true, conf)?.map_err(NoSpark::ForDriver)
    }

    /// Spark's processes talk in Java's serialization, so they need the same release. It may be in another place.
    pub fn for_executor(
        release: &str,
        drivers_home: &Path,
        python: Option<&Path>,
        conf: &BTreeMap<String, String>,
    ) -> Result<Self, NoSpark> {
        let of_python = std::iter::once_with(|| pyspark_directory(python?)).flatten();
        let homes = worker_homes().into_iter().chain([drivers_home.to_owned()]).chain(of_python);
        Self::first(homes, |found| found == release, conf)?
            .map_err(|searched| NoSpark::ForExecutor { release: release.to_owned(), searched })
    }

    /// The inner error has the homes that were searched.
    fn first(
        homes: impl Iterator<Item = PathBuf>,
        fits: impl Fn(&str) -> bool,
        conf: &BTreeMap<String, String>,
    ) -> Result<Result<Self, Vec<PathBuf>>, JvmError> {
        let mut searched = Vec::new();
        for home in homes {
            match release_of(&home).filter(|release| fits(release)) {
                Some(release) => {
                    let java = find_java(conf)?.canonicalize()?;
                    return Ok(Ok(Self { home: std::path::absolute(home)?, release, java }));
                }
                None => searched.push(home),
            }
        }
        Ok(Err(searched))
    }

    pub fn version(&self) -> &str {
        self.release.split_once('-').map_or(&self.release, |(_, version)| version)
    }

    /// Its `spark-defaults.conf`, which Spark does not read beside a `--properties-file`. How many executors there are is left out,
    /// because the masters have been told that already.
    pub fn defaults(&self) -> Result<BTreeMap<String, String>, String> {
        let directory = env::var_os("SPARK_CONF_DIR").map_or_else(|| self.home.join("conf"), PathBuf::from);
        let path = directory.join("spark-defaults.conf");
        let text = match fs::read(&path) {
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => Vec::new(),
            read => read.map_err(|error| format!("cannot read {}: {error}", path.display()))?,
        };

        let counts_executors = |key: &str| {
            key.starts_with("spark.dynamicAllocation.")
                || ["spark.cores.max", "spark.executor.instances"].contains(&key)
        };
        // To Spark, a line without a value is an empty setting.
        let text = String::from_utf8_lossy(&text);
        let settings = firesteel_common::properties(&text).flatten().map(|(_, key, value)| (key, value));
        Ok(settings.filter(|(key, _)| !counts_executors(key)).collect())
    }

    /// For Java's launcher, which expands the star.
    pub fn class_path(&self) -> String {
        format!("{}/jars/*", self.home.display())
    }

    pub fn set_variables(&self, command: &mut Command) {
        command
            .env("SPARK_HOME", &self.home)
            .envs(self.java.ancestors().nth(2).map(|home| ("JAVA_HOME", home)));
        // `firesteel on` would lead PySpark back to our engine.
        command.env("FIRESTEEL_PYSPARK", "off");
    }
}

fn worker_homes() -> Vec<PathBuf> {
    env::var_os(HOMES_VARIABLE).map(|homes| env::split_paths(&homes).collect()).unwrap_or_default()
}

fn release_of(home: &Path) -> Option<String> {
    fs::read_dir(home.join("jars")).ok()?.flatten().find_map(|jar| {
        Some(jar.file_name().to_str()?.strip_prefix("spark-core_")?.strip_suffix(".jar")?.to_owned())
    })
}
