//! What a script's functions are to find in executors: its Python, its PySpark, and the files that it was given or has added.

use super::jvm_runtime::JvmRuntime;
use crate::driver::DriverSession;
use firesteel_common::settings::{PYTHON, TIME_ZONE, WORKING_DIRECTORY};
use firesteel_common::{ProgramLaunch, PythonLaunch};
use firesteel_runtime::panics::lock;
use firesteel_runtime::parcels::Parcel;
use firesteel_spark_python::{Environment, Language};
use firesteel_spark_session::Artifact;
use serde::Deserialize;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, Weak};
use std::{fs, io};

/// The driver's directory below its scratch directory. A script knows nothing of it.
pub const OWN: &str = firesteel_common::sessions::SOCKET[0];
/// Executors need neither a JVM nor what talks to one.
const NOT_OF_PYSPARK: &[&str] = &["jars", "core", "bin", "sbin", "data", "examples", "licenses", "python"];

/// What the parcel of a PySpark is called.
pub fn pyspark_parcel(version: &str) -> String {
    format!("pyspark-{}", version.replace('/', ""))
}

/// What our package writes down when the script imports PySpark.
#[derive(Deserialize)]
struct Script {
    executable: PathBuf,
    pyspark: PathBuf,
    version: String,
    paths: Vec<PathBuf>,
}

pub struct Surroundings {
    launch: ProgramLaunch,
    /// `None` for a script in SQL.
    client: Option<PythonLaunch>,
    /// The submission's files: their names beside the script, and whether they are packages.
    files: Vec<(String, bool)>,
    /// Tells this driver's parcels from those of one that ran before it.
    prefix: String,
    /// The artifacts that are parcels already.
    kept: Mutex<Vec<Weak<Vec<u8>>>>,
}

impl Surroundings {
    pub fn new(launch: &ProgramLaunch, client: Option<&PythonLaunch>) -> Self {
        let files = client.into_iter().flat_map(|PythonLaunch { program, .. }| {
            program.files.iter().map(|file| {
                let is_package =
                    program.pyspark.as_ref().is_some_and(|script| script.py_files.contains(&file.name));
                (program.unpacked_as(file).unwrap_or(&file.name).clone(), is_package)
            })
        });
        let prefix = uuid::Uuid::new_v4().simple().to_string();
        Self {
            launch: launch.clone(),
            client: client.cloned(),
            files: files.collect(),
            prefix,
            kept: Mutex::default(),
        }
    }

    /// Has `session` bring the files to executors.
    pub fn environment(
        &self,
        session: &DriverSession,
        artifacts: &[Artifact],
        language: Language,
    ) -> io::Result<Environment> {
        let (conf, scratch) = (&self.launch.conf, &self.launch.scratch_dir);
        let mut environment = Environment { language, ..Environment::default() };
        let python = conf.get("spark.executorEnv.PYSPARK_PYTHON").or(conf.get(PYTHON.about.name));
        environment.interpreters.extend(python.map(PathBuf::from));
        environment
            .variables
            .extend(conf.get(TIME_ZONE.about.name).map(|zone| ("TZ".to_owned(), zone.clone())));
        if self.files.iter().all(|(_, is_package)| *is_package) {
            environment.directory = conf.get(WORKING_DIRECTORY.about.name).map(PathBuf::from);
        }
        let script = fs::read(scratch.join(OWN).join("script.json")).ok();
        if language == Language::Jvm {
            self.bring_jvm(session, &mut environment)?;
        } else if let Some(script) = script.and_then(|text| serde_json::from_slice::<Script>(&text).ok()) {
            let name = pyspark_parcel(&script.version);
            session.bring(Parcel { name: name.clone(), path: script.pyspark, without: NOT_OF_PYSPARK });
            environment.pyspark = Some((script.version, name));
            // It has the script's packages, on the machines that have it.
            let at =
                environment.interpreters.iter().take_while(|named| named.components().count() > 1).count();
            environment.interpreters.insert(at, script.executable);
            environment.paths = script.paths.into_iter().filter(|path| !path.starts_with(scratch)).collect();
        }
        let mut add = |name: &str, is_package: bool, parcel: String, path: PathBuf| {
            session.bring(Parcel { name: parcel.clone(), path, without: &[] });
            environment.files.insert(name.to_owned(), parcel);
            environment.includes.extend((is_package && !name.ends_with(".py")).then(|| name.to_owned()));
        };
        if let Some(client) = self.client.as_ref().filter(|client| super::jar::main_class(client).is_some()) {
            add(
                &client.program.name,
                true,
                format!("{}-main", self.prefix),
                std::path::absolute(&client.script)?,
            );
        }
        for (at, (name, is_package)) in self.files.iter().enumerate() {
            add(name, *is_package, format!("{}-file-{at}", self.prefix), scratch.join(name));
        }
        for (path, content) in artifacts {
            let Some((kind @ ("files" | "pyfiles" | "archives" | "jars"), name)) = path.split_once('/')
            else {
                continue;
            };
            let (parcel, path) = self.keep(content, kind == "archives")?;
            let name = if kind == "archives" { name.rsplit('#').next().unwrap_or(name) } else { name };
            add(name, matches!(kind, "pyfiles" | "jars"), parcel, path);
        }
        Ok(environment)
    }

    /// For JDBC drivers. Returns each jar's parcel and its path. Of two jars with one name the first counts.
    pub fn bring_jars(
        &self,
        session: &DriverSession,
        artifacts: &[Artifact],
        named: &[PathBuf],
    ) -> io::Result<Vec<(String, PathBuf)>> {
        let mut jars = Vec::new();
        for (at, (name, _)) in self.files.iter().enumerate().filter(|(_, (name, _))| name.ends_with(".jar")) {
            jars.push((format!("{}-file-{at}", self.prefix), self.launch.scratch_dir.join(name)));
        }
        // An application's jar may have its driver inside.
        if let Some(client) = self.client.as_ref().filter(|client| super::jar::main_class(client).is_some()) {
            jars.push((format!("{}-main", self.prefix), std::path::absolute(&client.script)?));
        }
        for (_, content) in artifacts.iter().filter(|(path, _)| path.starts_with("jars/")) {
            jars.push(self.keep(content, false)?);
        }
        for path in named {
            if jars.iter().all(|(_, known)| known.file_name() != path.file_name()) {
                let hash = BuildHasherDefault::<DefaultHasher>::default().hash_one(path);
                jars.push((format!("{}-jar-{hash:x}", self.prefix), path.clone()));
            }
        }

        for (name, path) in &jars {
            session.bring(Parcel { name: name.clone(), path: path.clone(), without: &[] });
        }
        Ok(jars)
    }

    fn bring_jvm(&self, session: &DriverSession, environment: &mut Environment) -> io::Result<()> {
        let client =
            self.client.as_ref().ok_or_else(|| io::Error::other("an SQL script has no JVM functions"))?;
        let runtime = JvmRuntime::of(client).map_err(io::Error::other)?;
        environment.interpreters = vec![runtime.java.clone()];

        for (at, path) in runtime.class_path.iter().enumerate() {
            let name = format!("{}-jvm-{at}.jar", self.prefix);
            session.bring(Parcel { name: name.clone(), path: path.clone(), without: &[] });
            environment.class_path.push(name);
        }
        Ok(())
    }

    /// An artifact as a file, or unpacked: its parcel's name, and its path.
    fn keep(&self, content: &Arc<Vec<u8>>, is_archive: bool) -> io::Result<(String, PathBuf)> {
        let mut kept = lock(&self.kept);
        let at = kept.iter().position(|known| known.as_ptr() == Arc::as_ptr(content));
        let name = format!("{}-added-{}", self.prefix, at.unwrap_or(kept.len()));
        let directory = self.launch.scratch_dir.join(OWN).join("parcels");
        let path = directory.join(&name);
        if at.is_none() {
            fs::create_dir_all(&directory)?;
            write(content, &path, is_archive)?;
            kept.push(Arc::downgrade(content));
        }
        Ok((name, path))
    }
}

fn write(content: &[u8], path: &Path, is_archive: bool) -> io::Result<()> {
    if !is_archive {
        return fs::write(path, content);
    }
    let packed = path.with_extension("packed");
    // An earlier try may have left a part.
    let _ = fs::remove_dir_all(path);
    fs::write(&packed, content)?;
    firesteel_archives::unpack(&packed, path, u64::MAX).and(fs::remove_file(packed))
}
