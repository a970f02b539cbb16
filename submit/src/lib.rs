//! `submit`: hands SQL scripts and programs to a Firesteel cluster, shows how they are doing, and ends with an exit code that says how
//! they ended. Results go to standard output, everything else to standard error.

mod application;
mod ask;
mod check;
mod cli;
mod commands;
mod compare;
mod containers;
mod display;
mod exit;
mod file_uris;
mod gateways;
mod inline;
mod invocation;
mod job;
mod keys;
mod launch;
mod log;
mod master;
mod one_command;
mod output;
mod own_cluster;
mod own_command;
mod progress;
mod pyspark;
mod refusal;
mod remote_files;
mod run;
mod security;
mod setting_files;
mod settings;
mod shadow;
mod spark_commands;
mod store_files;
mod user;

use cli::{Cli, ColorWhen, Command, ConfigCommand, DefaultMaster};
use containers::Deployment;
use exit::{Exit, Failure};
use firesteel_common::ApplicationKind;
use firesteel_common::settings::MASTER;
use invocation::{InvalidInvocation, Invocation};
use security::Security;
use std::ffi::OsString;
use std::process::ExitCode;
use std::sync::atomic::Ordering;
use std::time::Instant;

pub fn main() -> ExitCode {
    let started = Instant::now();
    let arguments: Vec<OsString> = std::env::args_os().collect();
    if let [_, flag, role @ ..] = arguments.as_slice()
        && flag == firesteel_managers::ENTRYPOINT
    {
        return containers::entrypoint::run(role, started).map_or_else(|failure| failed(&failure), code);
    }

    display::HINTS_NAME_ONE_COMMAND.store(invocation::is_one_command(&arguments), Ordering::Relaxed);
    let (cli, comparison) = match Invocation::parse(arguments) {
        Ok(Invocation::Submit(cli)) => (*cli, None),
        Ok(Invocation::Compare(cli, flags)) => (*cli, Some(flags)),
        Ok(Invocation::Check(flags)) => {
            return check::run(flags, started).map_or_else(|failure| failed(&failure), code);
        }
        Ok(Invocation::Script(name, arguments)) => return failed(&own_cluster::run_script(name, &arguments)),
        Ok(Invocation::Help) => {
            return output::print(one_command::HELP)
                .map_or_else(|failure| failed(&failure), |()| code(Exit::Success));
        }
        Err(InvalidInvocation::Usage(failure)) => return failed(&failure),
        Err(InvalidInvocation::Parser(error)) => {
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
    let outcome = match comparison {
        Some(flags) => compare::run(&flags, cli.common, cli.submission, started),
        None => execute(cli, started),
    };
    match outcome {
        Ok(exit) => code(exit),
        Err(failure) => failed(&failure),
    }
}

fn failed(failure: &Failure) -> ExitCode {
    failure.report();
    code(failure.exit)
}

fn code(exit: Exit) -> ExitCode {
    ExitCode::from(exit.code())
}

/// Checks everything that can be checked here, before the first packet is sent.
fn execute(cli: Cli, started: Instant) -> Result<Exit, Failure> {
    let Cli { common, mut submission, command } = cli;
    if let Some(command) = command.as_ref().filter(|_| submission.shadow.directory.is_some()) {
        return Err(Failure::usage(format!("--shadow is for a job, and {} is a command", command.name())));
    }
    match command {
        Some(Command::Completion { shell }) => commands::completion(shell),
        Some(Command::Man) => commands::man(),
        Some(Command::SparkCommands { directory }) => commands::spark::link(directory),
        Some(Command::Config { action: ConfigCommand::List }) => commands::list_config(),
        Some(Command::Config { action: ConfigCommand::Show { origin } }) => {
            let settings = settings::resolve(
                &common,
                &submission,
                &setting_files::read(&common, &submission)?,
                ApplicationKind::Sql,
                "the file's name",
            )?;
            commands::show_config(&settings, origin)
        }
        Some(Command::Source { output, action }) => {
            let script = action.map_or(Ok("SHOW SOURCES".to_owned()), |action| action.statement())?;
            let sources = setting_files::read(&common, &submission)?;
            block_on(commands::syncs::run(common, submission, sources, script, output))
        }
        Some(Command::Sync { output, action }) => {
            if let Some(cli::SyncCommand::Create(new)) = &action {
                (submission.conf, submission.dry_run) = (new.conf.clone(), new.dry_run);
            }
            let script = action.map_or(Ok("SHOW SYNCS".to_owned()), |action| action.statement())?;
            let sources = setting_files::read(&common, &submission)?;
            block_on(commands::syncs::run(common, submission, sources, script, output))
        }
        Some(Command::Doctor { url: Some(url), conf }) => {
            submission.conf.extend(conf);
            submission.conf.extend(submission.foreign.kerberos_settings());
            let sources = setting_files::read(&common, &submission)?;
            let settings = settings::resolve(&common, &submission, &sources, ApplicationKind::Sql, "doctor")?;
            commands::check_store(&url, settings.spec.conf)
        }
        Some(Command::History { directory, port, conf }) => {
            submission.conf.extend(conf);
            let sources = setting_files::read(&common, &submission)?;
            let store = containers::store_of(&launch::preliminary_settings(&common, &submission, &sources)?)?;
            block_on(containers::event_log::show(store, &directory, port))
        }
        Some(Command::ThriftServer(flags)) => match gateways::serve_thrift(&common, submission, &flags)? {},
        Some(Command::LivyServer(flags)) => block_on(gateways::serve_livy(&common, submission, &flags)),
        Some(command) => {
            submission.conf.extend(submission.foreign.kerberos_settings());
            let mut sources = setting_files::read(&common, &submission)?;
            if let Some(deployment) = Deployment::of(&common, &mut submission, &mut sources)? {
                return block_on(deployment.run_command(command));
            }

            let may_have_chosen = submission.defaults.master == DefaultMaster::OwnCluster;
            if may_have_chosen && common.master.is_none() && sources.find(&MASTER).is_none() {
                return commands::without_cluster(&command);
            }
            let url = settings::resolve_master(&common, &sources)?;
            if may_have_chosen && !common.quiet {
                let origin = sources.find_property(&MASTER).filter(|_| common.master.is_none());
                let origin = origin.map_or(MASTER.about.flag, |said| &said.origin);
                exit::note(&one_command::on_cluster(&url.to_string(), origin));
            }
            let security = Security::load(settings::resolve_security_dir(&common, &sources), &url)?;
            block_on(commands::run(command, url, security, common.quiet))
        }
        None => job::submit(common, submission, started),
    }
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
