//! `--shadow DIR`: a run that changes nothing outside of DIR. The supervisor and the engine enforce it; this starts them, and reports.

use crate::application::{Application, Work};
use crate::cli::Submission;
use crate::display::plural;
use crate::exit::{self, Exit, Failure};
use clap::Args;
use firesteel_common::DeployMode;
use firesteel_common::settings::SHADOW_EXECUTORS;
use firesteel_shadow::{
    AllowedHost, Event, ExecutorOrders, Orders, OutputKind, SUPERVISOR_FLAG, ShadowDirectory, now_ms,
};
use rustix::fs::{FlockOperation, flock};
use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsString;
use std::fs::{self, DirBuilder, File};
use std::net::ToSocketAddrs;
use std::os::unix::fs::{DirBuilderExt, MetadataExt};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::rc::Rc;

const OUTPUTS_SHOWN: usize = 10;
const OVERLAY_ERRORS: [&str; 3] = ["Invalid cross-device link", "Value too large", "Read-only file system"];
const NEEDS: &str =
    "it needs Linux 5.14 or later, and either root or user namespaces; containers need --privileged";

#[derive(Debug, Clone, Default, Args)]
pub struct ShadowFlags {
    /// Read the real inputs, but change nothing outside of this directory; `firesteel compare DIR` then compares the outputs
    #[arg(id = "shadow", long = "shadow", value_name = "DIR", conflicts_with = "dry_run")]
    pub directory: Option<PathBuf>,
    /// For a shadow run on a cluster, a directory in an object store or HDFS where the executors write; the shadow remembers it
    #[arg(long, value_name = "URL", requires = "shadow", value_parser = parse_store)]
    shadow_store: Option<String>,
    /// In a shadow run, a server that the job's own code may reach, and may change; may be repeated
    #[arg(long, value_name = "HOST:PORT", requires = "shadow")]
    allow_host: Vec<String>,
    /// In a shadow run, a directory of another user or group below which the job writes; may be repeated
    #[arg(long, value_name = "DIR", requires = "shadow")]
    shared_dir: Vec<PathBuf>,
    /// `firesteel compare` reads the shadow, and is none of its jobs.
    #[arg(skip)]
    is_reader: bool,
}

impl ShadowFlags {
    pub fn reading(directory: &Path) -> Self {
        Self { directory: Some(directory.to_owned()), is_reader: true, ..Self::default() }
    }
}

#[derive(Debug)]
pub struct ShadowRun {
    pub directory: ShadowDirectory,
    flags: ShadowFlags,
    orders: Orders,
    /// See [`ShadowDirectory::store`].
    store: Option<String>,
    /// The number of events in the manifest before this run's.
    earlier_events: usize,
    quiet: bool,
    /// Two sets of overlay mounts must not share their upper layer.
    _lock: File,
}

impl ShadowRun {
    /// `None` without `--shadow`. `cluster_mode` is `None` in local mode. Waits for another run of the same shadow.
    pub fn begin(
        flags: &ShadowFlags,
        application: &Application,
        cluster_mode: Option<DeployMode>,
        quiet: bool,
    ) -> Result<Option<Rc<Self>>, Failure> {
        let Some(path) = &flags.directory else { return Ok(None) };
        check_enforceable(application, cluster_mode)?;
        let is_on_cluster = cluster_mode.is_some();

        let unusable =
            |error: std::io::Error| Failure::usage(format!("cannot use {}: {error}", path.display()));
        let canonical = |shared: &PathBuf| {
            shared
                .canonicalize()
                .map_err(|error| Failure::usage(format!("--shared-dir {}: {error}", shared.display())))
        };
        let shared_directories = flags.shared_dir.iter().map(canonical).collect::<Result<_, _>>()?;
        let allowed_hosts =
            flags.allow_host.iter().map(|host| allowed_host(host)).collect::<Result<_, _>>()?;

        let directory = ShadowDirectory::open_or_create(path).map_err(Failure::usage)?;
        if std::env::current_dir().is_ok_and(|current| current.starts_with(directory.root())) {
            return Err(Failure::usage("the working directory is in the shadow's")
                .hint("name another directory with --shadow"));
        }
        let lock = File::open(directory.lock_file()).map_err(unusable)?;
        if flock(&lock, FlockOperation::NonBlockingLockExclusive).is_err() {
            exit::note(&format!("waiting for another run in {}", path.display()));
            flock(&lock, FlockOperation::LockExclusive).map_err(|error| unusable(error.into()))?;
        }
        DirBuilder::new().recursive(true).mode(0o700).create(directory.scratch()).map_err(unusable)?;
        let _ = fs::remove_file(directory.failure_file());

        let events = directory.events().map_err(Failure::usage)?;
        let has_objects = directory.stores().exists()
            || events
                .iter()
                .any(|event| matches!(event, Event::Wrote { output, .. } if output.recording.is_some()));
        let store = choose_store(&directory, flags.shadow_store.as_deref(), has_objects, is_on_cluster)?;
        let earlier_events = events.len();
        let job = if flags.is_reader { String::new() } else { job_name(application) };
        if has_ended_badly(&events, &job) {
            exit::warn(
                "an earlier run of this job has failed in this shadow, and what it wrote is still there",
                "if the job appends, name a new directory",
            );
        }
        directory.note(&Event::Started { job, time_ms: now_ms(), is_on_cluster }).map_err(Failure::usage)?;

        let orders = Orders {
            directory: directory.root().to_owned(),
            shared_directories,
            allowed_hosts,
            launch_fd: None,
        };
        Ok(Some(Rc::new(Self {
            directory,
            flags: flags.clone(),
            orders,
            store,
            earlier_events,
            quiet,
            _lock: lock,
        })))
    }

    /// Workers and executors read the setting. It also makes the store one of the places for which logins are found.
    pub fn add_to(&self, conf: &mut BTreeMap<String, String>) -> Result<(), Failure> {
        let Some(store) = self.store.clone() else { return Ok(()) };
        let orders = ExecutorOrders { store, allowed_hosts: self.orders.allowed_hosts.clone() };
        conf.insert(
            SHADOW_EXECUTORS.about.name.to_owned(),
            serde_json::to_string(&orders).map_err(Failure::usage)?,
        );
        Ok(())
    }

    /// The engine under its supervisor.
    pub fn command(&self, engine: &Path, launch_fd: i32) -> Result<Command, Failure> {
        let supervisor = engine.with_file_name("firesteel-supervisor");
        if !supervisor.is_file() {
            return Err(Failure::usage(format!("a shadow run needs {}", supervisor.display()))
                .hint("install it beside the engine"));
        }
        let orders = serde_json::to_string(&Orders { launch_fd: Some(launch_fd), ..self.orders.clone() });

        let mut command = Command::new(supervisor);
        command.arg(SUPERVISOR_FLAG).arg(orders.map_err(Failure::usage)?);
        command.arg(engine).arg("--shadow").arg(self.directory.root());
        Ok(command)
    }

    /// Says what was diverted and refused. A run with a refusal has failed, also if the job has caught the error.
    pub fn conclude(&self, outcome: Result<Exit, Failure>) -> Result<Exit, Failure> {
        if let Ok(why) = fs::read_to_string(self.directory.failure_file()) {
            return Err(Failure::usage(format!(
                "a shadow run cannot be enforced here, so the job has not run: {why}"
            ))
            .hint(NEEDS));
        }
        if self.flags.is_reader {
            return outcome;
        }

        let events = self.directory.events().map_err(Failure::usage)?;
        let mut outputs = BTreeSet::new();
        let mut refusals = BTreeSet::new();
        for event in events.into_iter().skip(self.earlier_events) {
            match event {
                Event::Wrote { output, .. } if output.kind != OutputKind::Checkpoint => {
                    outputs.insert(output.table.unwrap_or(output.location))
                }
                Event::Refused { what } => refusals.insert(what),
                _ => false,
            };
        }
        if !self.quiet {
            self.report(&outputs, outcome.as_ref().err());
        }

        if outcome.is_err()
            && let Some(shared) = outputs.iter().find_map(|output| self.unprepared(output.as_ref()))
        {
            exit::warn(
                &format!(
                    "{} belongs to another user or group, so the shadow could not divert writes below it",
                    shared.display()
                ),
                &format!("run the job in a new shadow, with --shared-dir {}", shared.display()),
            );
        }
        if refusals.is_empty() {
            return outcome;
        }

        let listed: String =
            refusals.iter().map(|what| format!("\n- {}", crate::display::one_line(what))).collect();
        let exit = outcome.map_or_else(
            |failure| {
                failure.report();
                failure.exit
            },
            |_| Exit::ApplicationFailed,
        );
        let hint = match refusals.iter().any(|what| what.contains("connection")) {
            true => "--allow-host HOST:PORT lets the job's own code reach a server, which it can then change",
            false => "",
        };
        Err(Failure::new(exit, format!("the shadow run has refused:{listed}")).hint(hint))
    }

    fn report(&self, outputs: &BTreeSet<String>, failure: Option<&Failure>) {
        let shown = self.flags.directory.as_deref().unwrap_or(self.directory.root()).display();
        let store = self.store.as_ref().map(|store| format!(" and {store}")).unwrap_or_default();
        exit::note(&format!(
            "shadow run: {} diverted to {shown}{store}",
            plural(outputs.len() as u64, "output")
        ));
        for output in outputs.iter().take(OUTPUTS_SHOWN) {
            exit::note(&format!("- {output}"));
        }
        if outputs.len() > OUTPUTS_SHOWN {
            exit::note(&format!("- and {} more", outputs.len() - OUTPUTS_SHOWN));
        }
        let of_overlay = |error: &&str| failure.is_some_and(|failure| failure.message.contains(error));
        if let Some(error) = OVERLAY_ERRORS.into_iter().find(of_overlay) {
            exit::note(&format!(
                "the error `{error}` may come from the shadow: see the manual's page Shadow runs"
            ));
        } else if failure.is_none() && !outputs.is_empty() {
            exit::note(&format!("when Spark has run the same job: firesteel compare {shown}"));
        }
    }

    /// The output's own directory or the nearest above it, if the kernel could not copy that or one above it into the shadow.
    fn unprepared<'a>(&self, output: &'a Path) -> Option<&'a Path> {
        let own = (rustix::process::geteuid().as_raw(), rustix::process::getegid().as_raw());
        let is_unprepared = |above: &Path| {
            let in_shadow = self.directory.disk().join(above.strip_prefix("/").unwrap_or(above));
            fs::metadata(above).is_ok_and(|real| (real.uid(), real.gid()) != own) && !in_shadow.exists()
        };
        // Each directory of the root has a mount of its own.
        let mut on_the_way = output.ancestors().filter(|above| above.components().count() > 2);
        let is_hindered = own.0 != 0 && output.is_absolute() && on_the_way.any(is_unprepared);
        output.ancestors().find(|above| is_hindered && above.is_dir())
    }
}

/// One script often serves many jobs, so its arguments are a part of the name.
fn job_name(application: &Application) -> String {
    let mut arguments = match &application.work {
        Work::Program { program, .. } => program.arguments.clone(),
        _ => Vec::new(),
    };
    firesteel_common::redact_arguments(&mut arguments);
    [vec![application.resource.clone()], arguments].concat().join(" ")
}

/// Whether the last run of this job has written something, and has not succeeded.
fn has_ended_badly(events: &[Event], name: &str) -> bool {
    let is_its_start =
        |event: &Event| matches!(event, Event::Started { job, .. } if job == name && !job.is_empty());
    let Some(start) = events.iter().rposition(is_its_start) else { return false };
    let own = || events[start + 1..].iter().take_while(|event| !matches!(event, Event::Started { .. }));
    own().any(|event| matches!(event, Event::Wrote { .. }))
        && !own().any(|event| matches!(event, Event::Ended { exit_code: 0, .. }))
}

/// Behind the script the flag would be the script's own, and the job would write to production. A `--` before it
/// says that this is meant, and is not passed on.
pub fn check_place_of_flag(submission: &mut Submission) -> Result<(), Failure> {
    let is_flag =
        |word: &OsString| word.to_str().is_some_and(|word| word.split('=').next() == Some("--shadow"));
    let Some(flag) = submission.words.iter().position(is_flag) else { return Ok(()) };

    if let Some(separator) = submission.words[..flag].iter().position(|word| word == "--") {
        submission.words.remove(separator);
        return Ok(());
    }
    // A container's driver gets arguments that were checked when they were submitted.
    if submission.shadow.directory.is_some() || submission.container.is_some() {
        return Ok(());
    }
    Err(Failure::usage("--shadow stands behind the script, so this would be no shadow run").hint(
        "write --shadow DIR before the script; job.py -- --shadow passes the flag to the script itself",
    ))
}

fn check_enforceable(application: &Application, cluster_mode: Option<DeployMode>) -> Result<(), Failure> {
    if !cfg!(target_os = "linux") {
        return Err(Failure::usage("a shadow run cannot be enforced on this system").hint(NEEDS));
    }
    if cluster_mode == Some(DeployMode::Cluster) {
        return Err(Failure::usage(
            "the driver of a shadow run has to be on this machine, where the shadow's directory is",
        )
        .hint("add --deploy-mode client"));
    }
    if application.is_gateway() {
        return Err(Failure::usage("a shadow run cannot hold a Python that is running already")
            .hint("firesteel run --shadow DIR job.py"));
    }
    match &application.work {
        Work::Program { program, .. } if program.pyspark.is_none() => Err(Failure::usage(
            "a shadow run is for PySpark, jars and SQL: a program is its own engine, so its writes cannot be diverted",
        )),
        _ => Ok(()),
    }
}

/// The shadow gets a directory of its own below the URL. Readers of tables pass over a name that begins so.
const STORE_DIRECTORY: &str = "/_firesteel-shadow-";

fn parse_store(text: &str) -> Result<String, &'static str> {
    const SCHEMES: [&str; 11] =
        ["s3", "s3a", "s3n", "gs", "oss", "hdfs", "az", "abfs", "abfss", "wasb", "wasbs"];
    let is_store = text.split_once("://").is_some_and(|(scheme, rest)| {
        SCHEMES.contains(&scheme) && !rest.is_empty() && !rest.starts_with('/')
    });
    let is_plain = !text.contains(|letter: char| !letter.is_ascii_graphic() || "?#%*{}[]".contains(letter))
        && firesteel_common::redacted(text) == text;
    if !is_store || !is_plain {
        return Err(
            "write it as s3a://scratch/trials or hdfs://namenode/tmp/trials, without a login or special characters",
        );
    }

    let (scheme, rest) = text.split_once("://").unwrap_or_default();
    Ok(format!("{scheme}://{}", Vec::from_iter(rest.split('/').filter(|name| !name.is_empty())).join("/")))
}

/// The URL of the shadow's directory in a store. It can be changed until the shadow has objects, so that a mistyped one can be corrected.
fn choose_store(
    directory: &ShadowDirectory,
    named: Option<&str>,
    has_objects: bool,
    is_on_cluster: bool,
) -> Result<Option<String>, Failure> {
    let is_below = |known: &str, named: &str| {
        known.rsplit_once(STORE_DIRECTORY).is_some_and(|(above, _)| above == named)
    };
    match (directory.store().map_err(Failure::usage)?, named) {
        (Some(known), named) if named.is_none_or(|named| is_below(&known, named)) => Ok(Some(known)),
        (Some(known), _) if has_objects => {
            Err(Failure::usage(format!("this shadow has its objects in {known}"))
                .hint("leave out --shadow-store, or name a new directory with --shadow"))
        }
        (None, Some(_)) if has_objects => Err(Failure::usage(
            "this shadow has its objects on this machine, where executors cannot read them",
        )
        .hint("name a new directory with --shadow, and give --shadow-store to its first run")),
        (_, Some(named)) => {
            let url = format!("{named}{STORE_DIRECTORY}{:016x}", rand::random::<u64>());
            directory.set_store(&url).map_err(Failure::usage)?;
            Ok(Some(url))
        }
        (_, None) if is_on_cluster => {
            Err(Failure::usage("a shadow run on a cluster needs a directory that all executors can write to")
                .hint("add --shadow-store s3a://scratch/trials, or run it here with --master 'local[*]'"))
        }
        (_, None) => Ok(None),
    }
}

fn allowed_host(text: &str) -> Result<AllowedHost, Failure> {
    let wrong = |why: &dyn std::fmt::Display| {
        Failure::usage(format!("--allow-host {text}: {why}")).hint("write it as in vault.example.com:443")
    };
    let addresses = Vec::from_iter(text.to_socket_addrs().map_err(|error| wrong(&error))?);
    let (Some((name, _)), Some(first)) = (text.rsplit_once(':'), addresses.first()) else {
        return Err(wrong(&"it has no address"));
    };
    Ok(AllowedHost {
        name: name.to_lowercase(),
        port: first.port(),
        addresses: addresses.iter().map(|address| address.ip()).collect(),
    })
}
