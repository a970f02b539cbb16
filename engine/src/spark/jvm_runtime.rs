//! What a JVM needs: Java, Spark's Connect client, and our own classes, which are compiled on first use.

use super::environment::OWN;
use firesteel_common::PythonLaunch;
use firesteel_common::settings::{CLIENT_JARS, JAVA_HOME};
use firesteel_os::confinement::confine;
use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::OnceLock;
use std::{env, fs, io};

const SOURCES: &[(&str, &str)] = include!(concat!(env!("OUT_DIR"), "/jvm.rs"));

/// Our classes call the client's internals, so they fit one release.
const RELEASE: &str = "4.3";
const CLIENT: &str = "spark-connect-client-jvm_2.13-";

/// How the names of the client's dependencies begin, and of the libraries that applications expect Spark to provide.
const LIBRARIES: &[&str] = &[
    "antlr4-runtime-",
    "chill",
    "commons-codec-",
    "commons-io-",
    "commons-lang3-",
    "commons-math3-",
    "commons-text-",
    "gson-",
    "guava-",
    "failureaccess-",
    "hadoop-client-",
    "icu4j-",
    "jackson-",
    "joda-time-",
    "json4s-",
    "jsr305-",
    "kryo-",
    "log4j-",
    "minlog-",
    "objenesis-",
    "paranamer-",
    "scala-library-",
    "scala-par",
    "scala-reflect-",
    "scala-xml_",
    "slf4j-api-",
    "spark-common-utils",
    "spark-config_",
    "spark-sketch_",
    "spark-unsafe_",
    "spark-variant_",
    "spark-tags_",
    "xbean-asm9-",
];

#[derive(Debug, thiserror::Error)]
pub enum JvmError {
    #[error("there is no java where the driver runs\nhint: install a JDK 17 or later there, or set {}", JAVA_HOME.about.name)]
    NoJava,
    #[error(
        "Spark's JVM client {release} is not where the driver runs (searched: {0:?})\n\
         hint: pip install 'pyspark=={release}.*' there, or set {setting} to the jars of a Spark {release}, or to what \
         `mvn dependency:copy-dependencies` gives for org.apache.spark:spark-connect-client-jvm_2.13:{release}.0",
        release = RELEASE, setting = CLIENT_JARS.about.name
    )]
    NoClient(Vec<PathBuf>),
    #[error(
        "{java} cannot compile the classes that start a jar: {output}\nhint: that takes a JDK 17 or later, not a JRE"
    )]
    Build { java: PathBuf, output: String },
    #[error("cannot prepare the JVM: {0}")]
    Io(#[from] io::Error),
}

pub struct JvmRuntime {
    pub java: PathBuf,
    pub class_path: Vec<PathBuf>,
}

impl JvmRuntime {
    /// A process is the driver of one application.
    pub fn of(launch: &PythonLaunch) -> Result<&'static Self, JvmError> {
        static FOUND: OnceLock<JvmRuntime> = OnceLock::new();
        if let Some(found) = FOUND.get() {
            return Ok(found);
        }

        let java = find_java(&launch.application.conf)?;
        let mut class_path = client(launch)?;
        class_path.insert(0, own_jar(&java, &class_path, &cache_directory(launch))?);
        Ok(FOUND.get_or_init(|| Self { java, class_path }))
    }
}

pub fn find_java(conf: &BTreeMap<String, String>) -> Result<PathBuf, JvmError> {
    let java = match conf.get(JAVA_HOME.about.name) {
        Some(home) => Some(Path::new(home).join("bin/java")).filter(|java| java.is_file()),
        None => firesteel_os::find_java(),
    };
    Ok(std::path::absolute(java.ok_or(JvmError::NoJava)?)?)
}

fn client(launch: &PythonLaunch) -> Result<Vec<PathBuf>, JvmError> {
    let named = launch.application.conf.get(CLIENT_JARS.about.name).map(PathBuf::from);
    let homes = env::var_os("SPARK_HOME")
        .map(PathBuf::from)
        .into_iter()
        .chain(std::iter::once_with(|| pyspark(launch)).flatten());
    let usual = named.is_none().then_some(homes).into_iter().flatten().map(|home| home.join("jars"));

    let mut searched = Vec::new();
    for directory in named.into_iter().chain(usual) {
        let directory = std::path::absolute(directory)?;
        let client = format!("{CLIENT}{RELEASE}.");
        let mut found =
            [&directory, &directory.join("connect-repl")].map(|place| jars(place, &[&client])).concat();
        if !found.is_empty() {
            found.extend(jars(&directory, LIBRARIES));
            return Ok(found);
        }
        searched.push(directory);
    }
    Err(JvmError::NoClient(searched))
}

fn jars(directory: &Path, prefixes: &[&str]) -> Vec<PathBuf> {
    let is_wanted =
        |name: &str| name.ends_with(".jar") && prefixes.iter().any(|prefix| name.starts_with(prefix));
    let entries = fs::read_dir(directory).into_iter().flatten().flatten();
    let wanted = entries.filter(|entry| entry.file_name().to_str().is_some_and(is_wanted));

    let mut paths = Vec::from_iter(wanted.map(|entry| entry.path()));
    paths.sort();
    paths
}

/// The package's directory, in the Python that would run a script.
fn pyspark(launch: &PythonLaunch) -> Option<PathBuf> {
    pyspark_directory(
        super::interpreter::interpreter(launch, &launch.application.scratch_dir.join(OWN)).ok()?,
    )
}

pub fn pyspark_directory(python: impl AsRef<OsStr>) -> Option<PathBuf> {
    const QUESTION: &str =
        "from importlib.machinery import PathFinder; print(PathFinder.find_spec('pyspark').origin)";

    let mut command = Command::new(python);
    confine(&mut command);
    let answer = command.args(["-c", QUESTION]).stdin(Stdio::null()).output().ok()?;
    Some(Path::new(str::from_utf8(&answer.stdout).ok()?.trim()).parent()?.to_owned())
}

/// Drivers under a worker share none: one user's could plant classes for another's.
pub fn cache_directory(launch: &PythonLaunch) -> PathBuf {
    let of_home = || Some(PathBuf::from(env::var_os("HOME")?).join(".cache"));
    let cache = env::var_os("XDG_CACHE_HOME").map(PathBuf::from).or_else(of_home);
    let cache = cache
        .filter(|cache| launch.worker.is_none() && cache.is_absolute())
        .map(|cache| cache.join("firesteel/jvm"));

    let is_writable =
        |cache: &PathBuf| fs::create_dir_all(cache).is_ok() && tempfile::tempfile_in(cache).is_ok();
    cache.filter(is_writable).unwrap_or_else(|| launch.application.scratch_dir.join(OWN))
}

fn own_jar(java: &Path, client: &[PathBuf], cache: &Path) -> Result<PathBuf, JvmError> {
    let mut hasher = DefaultHasher::new();
    (SOURCES, client).hash(&mut hasher);
    let jar = cache.join(format!("{:016x}.jar", hasher.finish()));
    if jar.exists() {
        return Ok(jar);
    }

    let work = tempfile::tempdir_in(cache)?;
    for (name, text) in SOURCES {
        let path = work.path().join(name);
        path.parent().map_or(Ok(()), fs::create_dir_all)?;
        fs::write(path, text)?;
    }

    let mut build = Command::new(java);
    confine(&mut build);
    build.args(["-Xmx256m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-XX:-UsePerfData"]);
    build.arg("-cp").arg(env::join_paths(client).map_err(io::Error::other)?).arg("Build.java");
    let built = build.current_dir(work.path()).stdin(Stdio::null()).output()?;
    if !built.status.success() {
        let output = Vec::from_iter(String::from_utf8_lossy(&built.stderr).lines().take(10)).join("\n");
        return Err(JvmError::Build { java: java.to_owned(), output });
    }

    fs::rename(work.path().join("firesteel.jar"), &jar)?;
    Ok(jar)
}
