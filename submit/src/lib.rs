//! `submit`: hands SQL scripts and programs to a Firesteel cluster, shows how they are doing, and ends with an exit code that says how
//! they ended. Results go to standard output, everything else to standard error.

mod application;
mod ask;
mod cli;
mod commands;
mod display;
mod exit;
mod inline;
mod keys;
mod log;
mod master;
mod output;
mod progress;
mod pyspark;
mod refusal;
mod run;
mod security;
mod settings;
mod user;

use cli::{Cli, ColorWhen, Command, Common, ConfigCommand, Submission};
use exit::{Exit, Failure};
use firesteel_common::ApplicationKind;
use master::Cluster;
use security::Security;
use settings::Sources;
use std::path::Path;
use std::process::ExitCode;
use std::time::Instant;

/// In the home directory: settings for every submission of this user.
const DEFAULTS_FILE: &str = ".firesteel/defaults.conf";

pub fn main() -> ExitCode {
    let started = Instant::now();
    let cli = match cli::parse(std::env::args_os()) {
        Ok(cli) => cli,
        Err(error) => {
            // Help and version are "errors" that succeed. A closed standard output is nobody's fault.
            drop(error.print());
            return if error.use_stderr() { code(Exit::Usage) } else { code(Exit::Success) };
        }
    };
    match cli.common.color {
        ColorWhen::Auto => {}
        ColorWhen::Always => anstream::ColorChoice::Always.write_global(),
        ColorWhen::Never => anstream::ColorChoice::Never.write_global(),
    }
    match execute(cli, started) {
        Ok(exit) => code(exit),
        Err(failure) => {
            failure.report();
            code(failure.exit)
        }
    }
}

fn code(exit: Exit) -> ExitCode {
    ExitCode::from(exit.code())
}

/// Checks everything that can be checked here, before the first packet is sent.
fn execute(cli: Cli, started: Instant) -> Result<Exit, Failure> {
    let Cli { common, submission, command } = cli;
    for (flag, given) in
        [("class", &submission.class), ("jars", &submission.jars), ("packages", &submission.packages)]
    {
        if given.is_some() {
            return Err(Failure::usage(format!(
                "--{flag} means nothing here: there is no JVM to load classes into"
            )));
        }
    }
    match command {
        Some(Command::Completion { shell }) => commands::completion(shell),
        Some(Command::Man) => commands::man(),
        Some(Command::Config { action: ConfigCommand::List }) => commands::list_config(),
        Some(Command::Config { action: ConfigCommand::Show { origin } }) => {
            let settings = settings::resolve(
                &common,
                &submission,
                &sources(&common)?,
                ApplicationKind::Sql,
                "the file's name",
            )?;
            commands::show_config(&settings, origin)
        }
        Some(command) => {
            let sources = sources(&common)?;
            let url = settings::resolve_master(&common, &sources)?;
            let security = Security::load(settings::resolve_security_dir(&common, &sources), &url)?;
            block_on(commands::run(command, url, security, common.quiet))
        }
        None => submit(common, submission, started),
    }
}

fn submit(common: Common, mut submission: Submission, started: Instant) -> Result<Exit, Failure> {
    let application = application::of(&submission)?;
    if matches!(&application.work, application::Work::Script { text } if firesteel_common::pyspark::names_spark_dialect(text))
    {
        submission.dialect = Some("spark".to_owned());
    }
    if matches!(application.work, application::Work::Shell) || submission.python_shell {
        // A default of cluster mode is meant for scripts.
        submission.deploy_mode.get_or_insert(cli::DeployModeArg::Client);
    }
    let mut sources = sources(&common)?;
    let resolve = |sources: &Sources| {
        settings::resolve(&common, &submission, sources, application.kind(), &application.resource)
    };
    // Masters and workers are given no keys that nobody needs there.
    let mut for_s3_warehouse = None;
    if !application.names_s3() && !sources.aws.is_empty() {
        for_s3_warehouse = application.kind().needs_executors().then(|| resolve(&sources)).transpose()?;
        sources.aws.clear();
    }
    let key =
        submission.idempotency_key.clone().unwrap_or_else(|| format!("{:032x}", rand::random::<u128>()));
    let settings = resolve(&sources)?;
    application.check_mode(settings.spec.deploy_mode)?;
    let master = settings.master()?;
    // What is printed beside the id of a detached application would be noise.
    let security = Security::load(settings.security_dir.as_deref(), &master)?;
    let cluster = Cluster::new(&master, security.credentials, common.quiet || settings.detach);
    let run = run::Run {
        settings,
        for_s3_warehouse,
        master,
        cluster,
        authorities: security.authorities,
        application,
        key,
        verbose: common.verbose,
        quiet: common.quiet,
        started,
    };
    match submission.dry_run {
        true => block_on(run.dry_run()),
        false => block_on(run.run()),
    }
}

/// Reads what is not on the command line.
fn sources(common: &Common) -> Result<Sources, Failure> {
    let read = |path: &Path| {
        let name = path.to_string_lossy();
        let text = firesteel_common::text::decode_read(std::fs::read(path))
            .map_err(|error| Failure::usage(format!("cannot read the properties file {name}: {error}")))?;
        settings::parse_properties(&name, &text)
    };
    let variable = |name: &str| std::env::var(name).ok();
    let defaults = std::env::home_dir().map(|home| home.join(DEFAULTS_FILE)).filter(|path| path.exists());
    Ok(Sources {
        file: common.properties_file.as_deref().map(read).transpose()?.unwrap_or_default(),
        environment: settings::environment(variable),
        defaults: defaults.as_deref().map(read).transpose()?.unwrap_or_default(),
        aws: settings::aws_environment(variable),
    })
}

/// One thread is enough for copying bytes, and starts faster than several. The driver is started on it, too: a death
/// signal follows the thread that started a child, and this one lives as long as the process.
fn block_on<F: Future<Output = Result<Exit, Failure>>>(future: F) -> Result<Exit, Failure> {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .map_err(|error| Failure::new(Exit::ApplicationFailed, format!("cannot start: {error}")))?;
    let result = tokio::task::LocalSet::new().block_on(&runtime, future);
    // A write to a reader that does not read must not hold up the exit.
    runtime.shutdown_background();
    result
}
