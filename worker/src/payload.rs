//! What is executed for a launch, and what it is told: command line, environment and launch document.

use crate::artifact;
use crate::launcher::Context;
use crate::processes::Launch;
use crate::supervisor::spec::{LAUNCH_FD, READY_FD};
use firesteel_common::remote_client::RemoteClient;
use firesteel_common::{
    ApplicationId, ApplicationSpec, DriverLaunch, ExecutorId, ExecutorLaunch, HEAD_BYTES, NotExecutable,
    OnWorker, ProcessId, Program, ProgramLaunch, PythonLaunch, ShuffleLaunch, check_executable,
};
use rustix::fs::{Access, OFlags};
use serde::Serialize;
use std::fs::{File, Permissions};
use std::io::{self, Read};
use std::os::unix::fs::{OpenOptionsExt, PermissionsExt};
use std::path::{Path, PathBuf};

pub struct Payload {
    pub argv: Vec<String>,
    /// The descriptor of the worker's own program.
    pub program: Option<i32>,
    /// What it finds in its environment beside what every process does.
    pub env: Vec<(&'static str, String)>,
    pub document: String,
    /// Unpacked archives that it reads.
    pub archives: Vec<PathBuf>,
    is_engine: bool,
}

impl Payload {
    /// Has the engine confine its own threads and users' code.
    pub fn trust(&mut self, private: &Path) -> Result<(), String> {
        if !self.is_engine {
            return Err("the masters trust it with the warehouse, and it is not the engine".to_owned());
        }
        // Before the label.
        self.argv.insert(self.argv.len() - 1, format!("--private-dir={}", private.display()));
        Ok(())
    }
}

/// Fetches what has to be in the scratch directory. The error is in words for the user.
pub async fn prepare(context: &Context, launch: &Launch, scratch: &Path) -> Result<Payload, String> {
    match (&launch.id, &launch.spec) {
        (ProcessId::Executor(executor), _) => self::executor(context, launch, executor, scratch).await,
        (ProcessId::Driver { application, .. }, Some(spec)) => match spec.program() {
            Some(program) => self::program(context, launch, application, spec, program, scratch).await,
            None => script(context, launch, application, spec, scratch).await,
        },
        (ProcessId::Driver { .. }, None) => Err(
            "the worker does not understand its specification\nhint: is the worker of an older version than the masters?"
                .to_owned(),
        ),
    }
}

/// The engine, as an executor.
async fn executor(
    context: &Context,
    launch: &Launch,
    executor: &ExecutorId,
    scratch: &Path,
) -> Result<Payload, String> {
    let python = context.python().await;
    let document = document(&ExecutorLaunch {
        python: python.executable.map(|executable| (executable, python.versions.pyspark)),
        executor: executor.clone(),
        token: launch.token.clone(),
        host: context.host.clone(),
        ports: context.executor_ports,
        cores: launch.resources.cores,
        memory_mib: launch.resources.memory_mib,
        conf: launch.conf.clone(),
        scratch_dir: scratch.to_path_buf(),
        shuffle: ShuffleLaunch {
            worker: context.worker.clone(),
            dir: context.workdir.shuffle(&executor.application),
            quota_bytes: context.shuffle.quota_bytes,
            free_floor_bytes: context.shuffle.free_floor_bytes,
        },
        authorities: context.authorities.clone(),
        user: launch.user.clone(),
    })?;
    let ready = ["--ready-fd".to_owned(), READY_FD.to_string()];
    Ok(engine(context, engine_arguments("executor", &ready, &launch.id), document))
}

/// The engine, as the driver of a script.
async fn script(
    context: &Context,
    launch: &Launch,
    application: &ApplicationId,
    spec: &ApplicationSpec,
    scratch: &Path,
) -> Result<Payload, String> {
    let script = scratch.join("script");
    fetch(context, &spec.artifact, &script).await?;
    let client = RemoteClient::of(&launch.conf);
    let document = document(&DriverLaunch {
        is_shell: client.is_some_and(|client| client.is_sql_shell),
        is_spark_sql: client.is_some_and(|client| client.is_spark_sql),
        application: application.clone(),
        master: context.master_url.to_string(),
        token: launch.token.clone(),
        script,
        resource: spec.resource.clone(),
        output: spec.output,
        conf: launch.conf.clone(),
        memory_mib: launch.resources.memory_mib,
        scratch_dir: scratch.to_path_buf(),
        authorities: context.authorities.clone(),
        user: launch.user.clone(),
    })?;
    Ok(engine(context, engine_arguments("driver", &[], &launch.id), document))
}

/// The application's own file.
async fn program(
    context: &Context,
    launch: &Launch,
    application: &ApplicationId,
    spec: &ApplicationSpec,
    program: &Program,
    scratch: &Path,
) -> Result<Payload, String> {
    // Only the driver opens a file of this machine, inside its sandbox.
    let on_worker = program.worker_path(&program.name);
    let path = on_worker.map_or_else(|| scratch.join(&program.name), PathBuf::from);
    if !spec.is_session() && on_worker.is_none() {
        fetch(context, &spec.artifact, &path).await?;
    }

    let mut archives = Vec::new();
    for file in program.files.iter().filter(|file| program.worker_path(&file.name).is_none()) {
        match program.unpacked_as(file) {
            None => fetch(context, &file.sha256, &scratch.join(&file.name)).await?,
            Some(directory) => {
                let provided =
                    crate::archives::provide(context, &file.sha256, &scratch.join(directory)).await;
                archives.push(provided.map_err(|why| format!("cannot unpack {:?}: {why}", file.name))?);
            }
        }
    }
    let id = &launch.id;
    let launch = ProgramLaunch {
        application: application.clone(),
        master: context.master_url.to_string(),
        token: launch.token.clone(),
        conf: launch.conf.clone(),
        memory_mib: launch.resources.memory_mib,
        scratch_dir: scratch.to_path_buf(),
        authorities: context.authorities.clone(),
        user: launch.user.clone(),
    };
    if spec.kind.uses_spark_connect() {
        let python = context.python().await.executable;
        let worker = Some(OnWorker { python, user: spec.user.clone(), cores: spec.driver.cores });
        let document = document(&PythonLaunch { worker, ..PythonLaunch::new(launch, spec, program, path) })?;
        return Ok(Payload { archives, ..engine(context, engine_arguments("python", &[], id), document) });
    }
    make_executable(&path).map_err(|error| match error {
        Unusable::NotExecutable(why) => {
            format!("{} cannot be executed on this worker: {why}\nhint: {}", program.name, why.hint())
        }
        Unusable::Io(error) => format!("cannot prepare {}: {error}", program.name),
    })?;
    let argv = [path.display().to_string()].into_iter().chain(program.arguments.iter().cloned()).collect();
    let env = launch.environment(LAUNCH_FD).into();
    Ok(Payload { argv, program: None, env, document: document(&launch)?, archives, is_engine: false })
}

fn engine(context: &Context, arguments: Vec<String>, document: String) -> Payload {
    let engine = &context.programs.engine;
    let argv = [engine.path().display().to_string()].into_iter().chain(arguments).collect();
    Payload {
        argv,
        program: engine.descriptor(),
        env: Vec::new(),
        document,
        archives: Vec::new(),
        is_engine: true,
    }
}

/// They end with a label for people who run `ps`.
fn engine_arguments(what: &str, more: &[String], id: &ProcessId) -> Vec<String> {
    let first = [what.to_owned(), "--launch-fd".to_owned(), LAUNCH_FD.to_string()];
    first.into_iter().chain(more.iter().cloned()).chain([id.to_string()]).collect()
}

async fn fetch(context: &Context, sha256: &str, path: &Path) -> Result<(), String> {
    artifact::fetch(&context.masters, sha256, path).await.map_err(|error| error.to_string())
}

fn document(launch: &impl Serialize) -> Result<String, String> {
    serde_json::to_string(launch).map_err(|error| format!("its launch document cannot be written: {error}"))
}

#[derive(Debug)]
enum Unusable {
    NotExecutable(NotExecutable),
    Io(io::Error),
}

impl From<io::Error> for Unusable {
    fn from(error: io::Error) -> Self {
        Self::Io(error)
    }
}

/// Lets its owner execute a file that this machine can execute.
fn make_executable(path: &Path) -> Result<(), Unusable> {
    let file = File::options().read(true).custom_flags(OFlags::NOFOLLOW.bits() as i32).open(path)?;
    let mut head = Vec::with_capacity(HEAD_BYTES);
    (&file).take(HEAD_BYTES as u64).read_to_end(&mut head)?;
    let is_there = |interpreter: &str| rustix::fs::access(interpreter, Access::EXEC_OK).is_ok();
    check_executable(&head, is_there).map_err(Unusable::NotExecutable)?;
    file.set_permissions(Permissions::from_mode(0o700))?;
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_this_machine_executes_becomes_executable() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("job");
        let mode = |path: &Path| path.metadata().unwrap().permissions().mode() & 0o777;
        std::fs::write(&path, "#!/bin/sh\nexit 3\n").unwrap();
        std::fs::set_permissions(&path, Permissions::from_mode(0o600)).unwrap();
        make_executable(&path).unwrap();
        assert_eq!(mode(&path), 0o700);
        for (text, why) in [
            ("#!/no/such/interpreter\n", NotExecutable::MissingInterpreter("/no/such/interpreter".into())),
            ("echo", NotExecutable::Unknown),
        ] {
            std::fs::write(&path, text).unwrap();
            std::fs::set_permissions(&path, Permissions::from_mode(0o600)).unwrap();
            let refused = make_executable(&path).unwrap_err();
            assert!(matches!(refused, Unusable::NotExecutable(found) if found == why), "{text}");
            assert_eq!(mode(&path), 0o600);
        }
        let link = dir.path().join("link");
        std::os::unix::fs::symlink("/bin/sh", &link).unwrap();
        assert!(matches!(make_executable(&link).unwrap_err(), Unusable::Io(_)));
    }
}
