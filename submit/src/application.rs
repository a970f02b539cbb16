//! What is submitted: an SQL script, or a program with its arguments and files. Read and checked before anything else happens.

use crate::cli::{OwnModule, commands};
use crate::exit::Failure;
use crate::file_uris::{on_worker, split_alias};
use crate::pyspark;
use crate::run::Use;
use crate::spark_commands::SCALA_SHELL;
use firesteel_common::conf_lines::{self, ConfLines};
use firesteel_common::notebook_export::{SkippedCell, skipped_cells};
use firesteel_common::text::{self, NotText};
use firesteel_common::{
    ApplicationKind, DeployMode, HEAD_BYTES, NotExecutable, Program, ShippedFile, check_executable, nearest,
};
use firesteel_proto::channel::MAX_ARTIFACT_BYTES;
use rustix::fs::Access;
use std::ffi::{OsStr, OsString};
use std::fs::File;
use std::io::Read;
use std::path::{Path, PathBuf};

/// Far above any script written by hand or by a generator; a mistaken argument (a data file) is caught early.
const MAX_SCRIPT_BYTES: u64 = 64 << 20;
/// In the script's place, as in Spark: `python/firesteel/launcher.py` asks for a driver so.
pub const GATEWAY: &str = "pyspark-shell";

#[derive(Debug)]
pub struct Application {
    /// As the user gave it.
    pub path: PathBuf,
    /// The same for messages; not UTF-8 is shown with replacement characters.
    pub resource: String,
    pub work: Work,
}

/// What the application is made of.
#[derive(Debug)]
pub enum Work {
    /// Statements as they are typed.
    Shell,
    Script {
        text: String,
    },
    Program {
        program: Program,
        /// Where the files are whose names `program` has, in the same order.
        files: Vec<PathBuf>,
        /// Why this machine would not execute it: no obstacle where workers do.
        not_here: Option<NotExecutable>,
    },
}

/// Something that is uploaded in cluster mode.
#[derive(Debug, Clone, Copy)]
pub enum Source<'a> {
    Text(&'a str),
    File(&'a Path),
}

impl Application {
    pub fn take_conf_lines(&mut self) -> Result<ConfLines, Failure> {
        let Work::Script { text } = &mut self.work else { return Ok(ConfLines::default()) };
        let lines =
            conf_lines::take(text).map_err(|error| Failure::usage(format!("{}, {error}", self.resource)))?;
        if !lines.properties.is_empty() {
            // The driver gets what is left, not the file.
            self.path = PathBuf::new();
        }
        Ok(lines)
    }

    /// The file name alone.
    pub fn file_name(&self) -> &str {
        self.resource.rsplit('/').next().unwrap_or(&self.resource)
    }

    pub fn kind(&self) -> ApplicationKind {
        match &self.work {
            Work::Script { .. } | Work::Shell => ApplicationKind::Sql,
            Work::Program { program, .. } => ApplicationKind::Program(program.clone()),
        }
    }

    /// Whether it only serves the Python that has started `submit`.
    pub fn is_gateway(&self) -> bool {
        self.path.as_os_str().is_empty() && self.resource == GATEWAY
    }

    /// Whether it uses the store whose addresses `names` finds in a text. A program of its own kind gets no login unasked.
    pub fn use_of(&self, names: fn(&str) -> bool) -> Use {
        match &self.work {
            Work::Script { text } if names(&text.to_ascii_lowercase()) => Use::Named,
            Work::Program { program, files, .. } if program.pyspark.is_some() => {
                let sources =
                    files.iter().chain([&self.path]).filter(|path| path.is_file() && !is_archive(path));
                let mut texts =
                    sources.filter_map(|path| beginning(path).ok()).chain([program.arguments.concat()]);
                // Archives are not searched: the libraries in them name every cloud, and a personal login must not travel for that.
                if texts.any(|text| names(&text)) { Use::Named } else { Use::Possible }
            }
            Work::Script { .. } | Work::Program { .. } => Use::No,
            Work::Shell => Use::Possible,
        }
    }

    /// The script or program first, then its files. Those on the workers are left out.
    pub fn sources(&self) -> Vec<Source<'_>> {
        match &self.work {
            Work::Script { text } => vec![Source::Text(text)],
            Work::Shell => Vec::new(),
            Work::Program { files, .. } => {
                let uploaded =
                    std::iter::once(&self.path).chain(files).filter(|path| on_worker(path).is_none());
                uploaded.map(|path| Source::File(path)).collect()
            }
        }
    }

    /// The same for a driver on a worker in client mode. A PySpark script runs here, and a shell has none.
    pub fn sources_for_remote_driver(&self) -> Vec<Source<'_>> {
        const NO_SCRIPT: Source<'static> = Source::Text("\n");

        let mut sources = self.sources();
        match (&self.work, sources.first_mut()) {
            (Work::Shell, _) => return vec![NO_SCRIPT],
            (_, Some(script)) if self.kind().is_pyspark() && on_worker(&self.path).is_none() => {
                *script = NO_SCRIPT
            }
            _ => {}
        }
        sources
    }

    /// What can be said only once it is known where it runs.
    pub fn check_mode(&self, mode: DeployMode) -> Result<(), Failure> {
        if matches!((&self.work, mode), (Work::Shell, DeployMode::Cluster)) {
            return Err(Failure::usage("the shell runs in client mode")
                .hint("submit --deploy-mode cluster -e \"SELECT …\" runs a statement under a worker"));
        }
        if (self.kind().is_interactive() || self.is_gateway()) && mode == DeployMode::Cluster {
            return Err(Failure::usage("the shell runs in client mode")
                .hint("SparkSession.builder.remote(\"sc://MASTER:15002\") has its driver under a worker"));
        }
        let Work::Program { not_here, files, .. } = &self.work else { return Ok(()) };
        // The driver skips a jar that is missing.
        let needed = files.iter().filter(|path| path.extension().is_none_or(|extension| extension != "jar"));
        let elsewhere = std::iter::once(&self.path).chain(needed).find(|path| on_worker(path).is_some());
        if let Some(uri) = elsewhere.filter(|_| mode == DeployMode::Client) {
            return Err(Failure::usage(format!(
                "{} is a file of the workers, and the driver would run here",
                uri.display()
            ))
            .hint("use --deploy-mode cluster, or name a file on this machine"));
        }

        match (mode, not_here) {
            (DeployMode::Client, Some(why)) => Err(not_executable(&self.resource, why)),
            (DeployMode::Client, None) => Ok(()),
            (DeployMode::Cluster, _) => {
                for source in self.sources() {
                    let Source::File(path) = source else { continue };
                    let bytes = std::fs::metadata(path).map_err(|error| cannot_read(path, &error))?.len();
                    if bytes > MAX_ARTIFACT_BYTES {
                        let limit = MAX_ARTIFACT_BYTES >> 20;
                        let failure = Failure::usage(format!(
                            "{} has {} MiB, and {limit} MiB is the most that is sent along",
                            path.display(),
                            bytes >> 20
                        ));
                        return Err(failure.hint(
                            "put it where every worker can read it and name it there, or use --deploy-mode client",
                        ));
                    }
                }
                Ok(())
            }
        }
    }
}

/// What the command line names.
pub fn of(flags: &crate::cli::Submission) -> Result<Application, Failure> {
    let mut application = named_by(flags)?;
    if let Work::Program { files, .. } = &mut application.work {
        for file in files {
            *file = split_alias(file).0.to_owned();
        }
    }
    Ok(application)
}

fn named_by(flags: &crate::cli::Submission) -> Result<Application, Failure> {
    if flags.python_shell {
        return python_shell(flags);
    }
    if flags.scala_shell {
        return scala_shell(flags);
    }
    if let Some(module) = &flags.own_module {
        return own_module(module, flags, false);
    }
    if let Some(application) = crate::inline::of(flags)? {
        return Ok(application);
    }
    match flags.words.as_slice() {
        [file] if flags.defaults.is_hive_cli => {
            let (path, resource) = (PathBuf::from(file), file.to_string_lossy().into_owned());
            look(&path, &resource, "not a script")?;
            return Ok(Application { work: script(&path, &resource, &[], &flags.files)?, path, resource });
        }
        [file, arguments @ ..] if flags.is_jar() => return jar(file, arguments, flags),
        [word] if word == GATEWAY && !Path::new(word).exists() => {
            let (files, script) = pyspark::shipped(flags)?;
            let program = described(Path::new(GATEWAY), &[], &files, Some(script))?;
            let work = Work::Program { program, files, not_here: None };
            return Ok(Application { path: PathBuf::new(), resource: GATEWAY.to_owned(), work });
        }
        _ => {}
    }
    if let Some((first, arguments)) = flags.words.split_first()
        && Path::new(first).extension().is_some_and(|extension| extension.eq_ignore_ascii_case("py"))
    {
        let (path, resource) = (PathBuf::from(first), first.to_string_lossy().into_owned());
        let is_pyspark = on_worker(&path).is_some() || {
            look(&path, &resource, "not a script")?;
            let text = beginning(&path)?;
            refuse_skipped_cells(&text, &resource)?;
            pyspark::is_pyspark(&text, rustix::fs::access(&path, Access::EXEC_OK).is_ok(), flags)
        };
        if is_pyspark {
            let (files, script) = pyspark::shipped(flags)?;
            let program = described(&path, arguments, &files, Some(script))?;
            return Ok(Application {
                path,
                resource,
                work: Work::Program { program, files, not_here: None },
            });
        }
    }
    match pyspark::flag_for_scripts(flags) {
        Some(flag) => Err(Failure::usage(format!("{flag} is for PySpark scripts (.py)"))
            .hint("--files sends files of any kind along with a program")),
        None => load(&flags.words, &flags.files),
    }
}

fn jar(file: &OsStr, arguments: &[OsString], flags: &crate::cli::Submission) -> Result<Application, Failure> {
    let resource = file.to_string_lossy().into_owned();
    let path = resource.strip_prefix("file:").map_or_else(|| PathBuf::from(file), PathBuf::from);
    if on_worker(&path).is_none() {
        look(&path, &resource, "not a jar")?;
    }

    let (files, mut shipped) = pyspark::shipped(flags)?;
    shipped.main_class = Some(flags.foreign.class.clone().unwrap_or_default());
    let program = described(&path, arguments, &files, Some(shipped))?;
    Ok(Application { path, resource, work: Work::Program { program, files, not_here: None } })
}

/// `submit shell`: a module of our package takes the place of the script.
fn python_shell(flags: &crate::cli::Submission) -> Result<Application, Failure> {
    if !flags.words.is_empty() || flags.execute.is_some() {
        return Err(Failure::usage("the shell takes no script and no arguments").hint(
            "submit SCRIPT.py runs a script; PYSPARK_DRIVER_PYTHON_OPTS has arguments for the shell's Python",
        ));
    }
    own_module(&OwnModule { name: "shell", arguments: Vec::new() }, flags, true)
}

/// `spark-shell`: Spark's own class takes the place of the jar.
fn scala_shell(flags: &crate::cli::Submission) -> Result<Application, Failure> {
    let (files, shipped) = pyspark::shipped(flags)?;
    let main_class = Some(firesteel_common::real_spark::SHELL_CLASS.to_owned());
    let shell = firesteel_common::PySpark { is_interactive: true, main_class, ..shipped };
    let program = described(Path::new(SCALA_SHELL), &flags.words, &files, Some(shell))?;
    let work = Work::Program { program, files, not_here: None };
    Ok(Application { path: PathBuf::new(), resource: SCALA_SHELL.to_owned(), work })
}

fn own_module(
    module: &OwnModule,
    flags: &crate::cli::Submission,
    is_interactive: bool,
) -> Result<Application, Failure> {
    let (files, script) = pyspark::shipped(flags)?;
    let script = firesteel_common::PySpark { is_interactive, ..script };
    let program = described(Path::new(module.name), &module.arguments, &files, Some(script))?;
    let work = Work::Program { program, files, not_here: None };
    Ok(Application {
        path: format!("-mfiresteel.{}", module.name).into(),
        resource: module.name.to_owned(),
        work,
    })
}

fn is_archive(path: &Path) -> bool {
    path.extension().is_some_and(|end| ["zip", "egg", "whl", "jar"].iter().any(|own| end == *own))
}

/// As much of a file as a script may have, whatever its encoding.
fn beginning(path: &Path) -> Result<String, Failure> {
    let mut bytes = Vec::new();
    File::open(path)
        .and_then(|file| file.take(MAX_SCRIPT_BYTES).read_to_end(&mut bytes))
        .map_err(|error| cannot_read(path, &error))?;
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}

/// Takes the positional arguments apart and reads what they name. `files`: those of `--files`.
fn load(words: &[OsString], files: &[PathBuf]) -> Result<Application, Failure> {
    let Some((first, arguments)) = words.split_first() else {
        return Err(Failure::usage("no script or program given")
            .hint("submit SCRIPT.sql, submit SCRIPT.py, submit ./PROGRAM, submit -e \"SELECT …\" or submit sql; submit --help shows all options"));
    };
    let path = PathBuf::from(first);
    let resource = path.to_string_lossy().into_owned();
    let extension = path.extension().and_then(OsStr::to_str).map(str::to_ascii_lowercase);

    look(&path, &resource, "neither a SQL script nor a program")?;
    let work = if extension.as_deref() == Some("sql") {
        script(&path, &resource, arguments, files)?
    } else if extension.as_deref() == Some("ipynb") {
        return Err(Failure::usage(format!("{resource} is a notebook, and only scripts are submitted"))
            .hint("jupyter nbconvert --to script makes a script of it"));
    } else if rustix::fs::access(&path, Access::EXEC_OK).is_ok() {
        program(&path, &resource, arguments, files)?
    } else {
        return Err(Failure::usage(format!("{resource} is neither a script (.sql, .py) nor executable"))
            .hint(format!(
                "chmod +x {resource} makes a program of it, if its first line names its interpreter (#!)"
            )));
    };
    Ok(Application { path, resource, work })
}

/// Asked before opening: opening a FIFO would wait for its writer. `otherwise`: what it is not, if it is no file.
pub fn look(path: &Path, resource: &str, otherwise: &str) -> Result<(), Failure> {
    let metadata = match std::fs::metadata(path) {
        Ok(metadata) => metadata,
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => return Err(missing(path, resource)),
        Err(error) => return Err(cannot_read(path, &error)),
    };
    if metadata.is_file() {
        return Ok(());
    }
    let kind = if metadata.is_dir() { "a directory" } else { "not a regular file" };
    Err(Failure::usage(format!("{resource} is {kind}, {otherwise}")))
}

fn cannot_read(path: &Path, error: &std::io::Error) -> Failure {
    Failure::usage(format!("cannot read {}: {error}", path.display()))
}

fn script(path: &Path, resource: &str, arguments: &[OsString], files: &[PathBuf]) -> Result<Work, Failure> {
    if let Some(argument) = arguments.first() {
        let failure = Failure::usage(format!(
            "{resource} is a SQL script and takes no arguments, but {:?} follows it",
            argument.to_string_lossy()
        ));
        return Err(failure.hint("options of submit stand before the script"));
    }
    if !files.is_empty() {
        return Err(Failure::usage(format!("--files is for programs, and {resource} is a SQL script"))
            .hint("a script names its tables where they are: SELECT … FROM 'sales.csv'"));
    }
    read_script(File::open(path).map_err(|error| cannot_read(path, &error))?, resource)
}

pub fn read_script(from: impl Read, resource: &str) -> Result<Work, Failure> {
    let mut bytes = Vec::new();
    from.take(MAX_SCRIPT_BYTES + 1)
        .read_to_end(&mut bytes)
        .map_err(|error| cannot_read(Path::new(resource), &error))?;
    if bytes.len() as u64 > MAX_SCRIPT_BYTES {
        return Err(Failure::usage(format!(
            "{resource} is larger than {} MiB: not a script",
            MAX_SCRIPT_BYTES >> 20
        ))
        .hint("data belongs in files of its own: SELECT … FROM 'sales.csv'"));
    }
    let text = text::decode(bytes).map_err(|NotText { line, encoding }| {
        Failure::usage(format!("{resource}:{line}: not {encoding} text")).hint("convert it: iconv -t UTF-8")
    })?;
    if text.trim().is_empty() {
        return Err(Failure::usage(format!("{resource} is empty")));
    }
    refuse_skipped_cells(&text, resource)?;
    Ok(Work::Script { text })
}

fn refuse_skipped_cells(text: &str, resource: &str) -> Result<(), Failure> {
    match skipped_cells(text).first() {
        Some(cell) => {
            Err(Failure::usage(format!("{resource}:{}: {}", cell.line, cell.message()))
                .hint(SkippedCell::HINT))
        }
        None => Ok(()),
    }
}

fn program(path: &Path, resource: &str, arguments: &[OsString], files: &[PathBuf]) -> Result<Work, Failure> {
    let mut head = Vec::with_capacity(HEAD_BYTES);
    File::open(path)
        .and_then(|file| file.take(HEAD_BYTES as u64).read_to_end(&mut head))
        .map_err(|error| cannot_read(path, &error))?;
    let is_there = |interpreter: &str| rustix::fs::access(interpreter, Access::EXEC_OK).is_ok();
    let not_here = match check_executable(&head, is_there) {
        Ok(()) => None,
        Err(why) if why.is_about_this_machine() => Some(why),
        Err(why) => return Err(not_executable(resource, &why)),
    };
    Ok(Work::Program { program: described(path, arguments, files, None)?, files: files.to_vec(), not_here })
}

fn described(
    path: &Path,
    arguments: &[OsString],
    files: &[PathBuf],
    mut pyspark: Option<firesteel_common::PySpark>,
) -> Result<Program, Failure> {
    if let Some((script, worker_path)) = pyspark.as_mut().zip(on_worker(path)) {
        script.worker_paths.insert(name_of(path)?, worker_path.to_owned());
    }

    let mut shipped = Vec::new();
    for file in files {
        let (file, alias) = split_alias(file);
        let name = alias.map_or_else(|| name_of(file), |alias| Ok(alias.to_owned()))?;

        if let Some((script, worker_path)) = pyspark.as_mut().zip(on_worker(file)) {
            script.worker_paths.insert(name.clone(), worker_path.to_owned());
        } else {
            look(file, &file.to_string_lossy(), "and cannot be sent along")?;
            File::open(file).map_err(|error| cannot_read(file, &error))?;
        }
        shipped.push(ShippedFile { name, sha256: String::new() });
    }

    let program = Program {
        name: name_of(path)?,
        arguments: arguments.iter().map(|argument| utf8(argument)).collect::<Result<_, _>>()?,
        files: shipped,
        pyspark,
    };
    program.validate().map_err(|error| {
        Failure::usage(error).hint("the program and its --files lie in one directory, under their own names")
    })?;
    Ok(program)
}

fn not_executable(resource: &str, why: &NotExecutable) -> Failure {
    Failure::usage(format!("{resource} cannot be executed: {why}")).hint(why.hint())
}

/// Messages and JSON carry text.
pub fn name_of(path: &Path) -> Result<String, Failure> {
    match path.file_name().map(OsStr::to_str) {
        Some(Some(name)) => Ok(name.to_owned()),
        Some(None) => Err(Failure::usage(format!("the name of {} is not UTF-8", path.display()))
            .hint("give it another name, or a symbolic link with one")),
        None => Err(Failure::usage(format!("{} names no file", path.display()))),
    }
}

pub fn utf8(argument: &OsStr) -> Result<String, Failure> {
    argument.to_str().map(str::to_owned).ok_or_else(|| {
        Failure::usage(format!("the argument {:?} is not UTF-8", argument.to_string_lossy()))
            .hint("put such bytes into a file and send that along with --files")
    })
}

fn missing(path: &Path, resource: &str) -> Failure {
    if resource.starts_with("local:") {
        return Failure::usage(format!(
            "{resource} names a file of the workers, which only a PySpark script or a jar can be"
        ))
        .hint("give its path on this machine");
    }

    let failure = Failure::usage(format!("{resource} does not exist"));
    if let Some(command) = nearest(resource, commands().into_iter()) {
        return failure.hint(format!("did you mean the command `submit {command}`?"));
    }
    let directory = match path.parent() {
        Some(parent) if !parent.as_os_str().is_empty() => parent,
        _ => Path::new("."),
    };
    let Ok(entries) = std::fs::read_dir(directory) else {
        return failure.hint(format!("the directory {} cannot be read either", directory.display()));
    };
    // Bounded: a suggestion is not worth reading a directory of millions.
    let names = entries.take(10_000).flatten().filter_map(|entry| entry.file_name().into_string().ok());
    let wanted = path.file_name().map(|name| name.to_string_lossy().into_owned()).unwrap_or_default();
    match nearest(&wanted, names) {
        Some(name) => failure.hint(format!("did you mean {}?", path.with_file_name(name).display())),
        None => failure,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::ffi::OsStringExt;
    use std::os::unix::fs::PermissionsExt;

    fn words(list: &[&str]) -> Vec<OsString> {
        list.iter().map(OsString::from).collect()
    }

    fn message(list: &[&str]) -> String {
        let failure = load(&words(list), &[]).unwrap_err();
        format!("{} | {}", failure.message, failure.hint)
    }

    #[test]
    fn foreign_kinds_and_misspellings_are_refused() {
        assert!(message(&["lst"]).contains("submit list"));
        assert!(message(&["/etc"]).contains("is a directory, neither a SQL script nor a program"));
        assert!(message(&["/etc/passwd"]).contains("nor executable | chmod +x /etc/passwd"));
        assert!(load(&[], &[]).unwrap_err().message.contains("no script or program"));
    }

    #[test]
    fn only_scripts_with_something_in_s3_name_it() {
        let of = |work| {
            Application { path: "x".into(), resource: "x".into(), work }.use_of(crate::keys::names_s3)
                > Use::No
        };
        let script = |text: &str| of(Work::Script { text: text.into() });
        assert!(script("CREATE TABLE t USING parquet LOCATION 'S3://b/t/'"));
        assert!(script("FROM 's3a://b/t/'") && !script("SELECT 's3' FROM 'gs://b/t'"));
        let program = Program { pyspark: None, name: "s3://".into(), arguments: vec![], files: vec![] };
        assert!(!of(Work::Program { program, files: vec![], not_here: None }));
    }

    #[test]
    fn programs_take_arguments_as_they_are_and_files_of_different_names() {
        let dir = std::env::temp_dir().join(format!("submit-application-{}", std::process::id()));
        std::fs::create_dir_all(dir.join("other")).unwrap();
        let write = |name: &str, text: &str, mode: u32| {
            let path = dir.join(name);
            std::fs::write(&path, text).unwrap();
            std::fs::set_permissions(&path, std::fs::Permissions::from_mode(mode)).unwrap();
            path
        };
        let job = write("job.sh", "#!/bin/sh\n", 0o755);
        let (a, b, same) = (write("a", "", 0o644), write("b", "x", 0o644), write("other/a", "", 0o644));
        let load_job = |arguments: &[&str], files: &[&PathBuf]| {
            let list = [job.to_str().unwrap()].into_iter().chain(arguments.iter().copied());
            let files: Vec<PathBuf> = files.iter().map(|path| path.to_path_buf()).collect();
            load(&list.map(OsString::from).collect::<Vec<_>>(), &files)
        };
        let application = load_job(&["--", "-x", "--master", "a b"], &[&a, &b]).unwrap();
        let ApplicationKind::Program(program) = application.kind() else { panic!("{application:?}") };
        assert_eq!(program.name, "job.sh");
        assert_eq!(program.arguments, ["--", "-x", "--master", "a b"]);
        assert_eq!(program.files.iter().map(|file| file.name.as_str()).collect::<Vec<_>>(), ["a", "b"]);
        assert_eq!(application.sources().len(), 3);
        assert_eq!(application.check_mode(DeployMode::Client), Ok(()));

        let refused = |files: &[&PathBuf]| load_job(&[], files).unwrap_err().message;
        assert!(refused(&[&a, &same]).contains("two files are called \"a\""));
        assert!(refused(&[&job]).contains("two files are called \"job.sh\""));
        assert!(refused(&[&dir]).contains("is a directory, and cannot be sent along"));
        assert!(refused(&[&dir.join("nope")]).contains("does not exist"));
        let not_utf8 = OsString::from_vec(b"\xff".to_vec());
        let failure = load(&[job.clone().into(), not_utf8.clone()], &[]).unwrap_err();
        assert!(failure.message.contains("is not UTF-8"), "{failure:?}");
        std::fs::write(dir.join(&not_utf8), "").unwrap();
        assert!(refused(&[&dir.join(&not_utf8)]).contains("is not UTF-8"));

        // What this machine lacks may be there on a worker.
        let foreign = write("foreign", "#!/no/such/interpreter\n", 0o755);
        let application = load(&[foreign.into()], &[]).unwrap();
        assert_eq!(application.check_mode(DeployMode::Cluster), Ok(()));
        let failure = application.check_mode(DeployMode::Client).unwrap_err();
        assert!(failure.message.contains("/no/such/interpreter is not there"), "{failure:?}");
        let text = write("text", "echo hello\n", 0o755);
        assert!(load(&[text.into()], &[]).unwrap_err().hint.contains("#!/bin/sh"));

        let script = write("q.SQL", "SELECT 1", 0o755);
        let load_script = |more: &[&str], files: &[PathBuf]| {
            let list = [script.to_str().unwrap()].into_iter().chain(more.iter().copied());
            load(&list.map(OsString::from).collect::<Vec<_>>(), files)
        };
        assert_eq!(load_script(&[], &[]).unwrap().kind(), ApplicationKind::Sql);
        assert!(load_script(&["--master"], &[]).unwrap_err().message.contains("takes no arguments"));
        assert!(load_script(&[], &[a]).unwrap_err().message.contains("--files is for programs"));
        std::fs::remove_dir_all(dir).unwrap();
    }
}
