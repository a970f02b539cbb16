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
mod keys;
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
mod settings;
mod shadow;
mod spark_commands;
mod store_files;
mod user;

use cli::{Cli, ColorWhen, Command, Common, ConfigCommand, Submission};
use containers::Deployment;
use exit::{Exit, Failure};
use firesteel_common::settings::{DIALECT, MASTER, Property};
use firesteel_common::{ApplicationKind, Program, PySpark};
use master::Cluster;
use one_command::Request;
use security::Security;
use settings::{Settings, Sources};
use spark_commands::SparkCommand;
use std::ffi::OsString;
use std::path::Path;
use std::process::ExitCode;
use std::time::Instant;

/// In the home directory: settings for every submission of this user.
const DEFAULTS_FILE: &str = ".firesteel/defaults.conf";

pub fn main() -> ExitCode {
    let started = Instant::now();
    let mut arguments: Vec<OsString> = std::env::args_os().collect();
    if let [_, flag, role @ ..] = arguments.as_slice()
        && flag == firesteel_managers::ENTRYPOINT
    {
        return containers::entrypoint::run(role, started).map_or_else(|failure| failed(&failure), code);
    }
    let spark_command = arguments.first().and_then(|program| SparkCommand::called(program));
    if spark_command == Some(SparkCommand::ScalaShell) {
        let translated = spark_commands::scala_shell_arguments(arguments.split_off(1));
        arguments.extend(translated);
    }
    if spark_command == Some(SparkCommand::Sql) {
        match spark_commands::sql_arguments(arguments.split_off(1)) {
            Ok(translated) => arguments.extend(translated),
            Err(failure) => return failed(&failure),
        }
    }
    let request = match arguments.first().is_some_and(|program| one_command::is_called(program)) {
        true => one_command::parse(arguments),
        false => cli::parse(arguments).map(|cli| Request::Submit(Box::new(cli))),
    };
    let (cli, comparison) = match request {
        Ok(Request::Submit(cli)) => (spark_command.into_iter().fold(*cli, cli::as_spark_command), None),
        Ok(Request::Compare(cli, flags)) => (*cli, Some(flags)),
        Ok(Request::Check(flags)) => {
            return check::run(flags, started).map_or_else(|failure| failed(&failure), code);
        }
        Ok(Request::Script(name, arguments)) => return failed(&own_cluster::run_script(name, &arguments)),
        Ok(Request::Help) => {
            return output::print(one_command::HELP)
                .map_or_else(|failure| failed(&failure), |()| code(Exit::Success));
        }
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
                &sources(&common, &submission)?,
                ApplicationKind::Sql,
                "the file's name",
            )?;
            commands::show_config(&settings, origin)
        }
        Some(Command::Source { output, action }) => {
            let script = action.map_or(Ok("SHOW SOURCES".to_owned()), |action| action.statement())?;
            let sources = sources(&common, &submission)?;
            block_on(commands::syncs::run(common, submission, sources, script, output))
        }
        Some(Command::Sync { output, action }) => {
            if let Some(cli::SyncCommand::Create(new)) = &action {
                (submission.conf, submission.dry_run) = (new.conf.clone(), new.dry_run);
            }
            let script = action.map_or(Ok("SHOW SYNCS".to_owned()), |action| action.statement())?;
            let sources = sources(&common, &submission)?;
            block_on(commands::syncs::run(common, submission, sources, script, output))
        }
        Some(Command::Doctor { url: Some(url), conf }) => {
            // With the settings of a Spark job.
            submission.conf.extend(conf);
            submission.conf.extend(submission.foreign.kerberos_settings());
            submission.dialect = Some("spark".to_owned());
            let sources = sources(&common, &submission)?;
            let settings = settings::resolve(&common, &submission, &sources, ApplicationKind::Sql, "doctor")?;
            commands::check_store(&url, settings.spec.conf)
        }
        Some(Command::History { directory, port, conf }) => {
            submission.conf.extend(conf);
            let store = containers::store_of(&preliminary_settings(&common, &submission)?)?;
            block_on(containers::event_log::show(store, &directory, port))
        }
        Some(Command::ThriftServer(flags)) => match gateways::serve_thrift(&common, submission, &flags)? {},
        Some(Command::LivyServer(flags)) => block_on(gateways::serve_livy(&common, submission, &flags)),
        Some(command) => {
            submission.conf.extend(submission.foreign.kerberos_settings());
            if let Some(deployment) = Deployment::of(&common, &mut submission)? {
                return block_on(deployment.run_command(command));
            }
            let sources = sources(&common, &submission)?;
            if submission.is_one_command && common.master.is_none() && sources.find(&MASTER).is_none() {
                return commands::without_cluster(&command);
            }
            let url = settings::resolve_master(&common, &sources)?;
            if submission.is_one_command && !common.quiet {
                let origin = sources.find_property(&MASTER).filter(|_| common.master.is_none());
                let origin = origin.map_or(MASTER.about.flag, |said| &said.origin);
                exit::note(&one_command::on_cluster(&url.to_string(), origin));
            }
            let security = Security::load(settings::resolve_security_dir(&common, &sources), &url)?;
            block_on(commands::run(command, url, security, common.quiet))
        }
        None => submit(common, submission, started),
    }
}

fn submit(common: Common, mut submission: Submission, started: Instant) -> Result<Exit, Failure> {
    shadow::check_place_of_flag(&mut submission)?;
    if preliminary_settings(&common, &submission).is_ok_and(|settings| settings.spec.runs_on_spark()) {
        submission.foreign.leave_to_spark(&mut submission.conf);
    }
    let mut ignored_flags = submission.foreign.check(submission.is_jar())?;
    submission.conf.extend(submission.foreign.kerberos_settings());
    submission.conf.extend(submission.foreign.jvm_settings());

    let mut deployment = Deployment::of(&common, &mut submission)?;
    if let Some(deployment) = &mut deployment {
        deployment.prepare(&mut submission)?;
    }
    if let Some(deployment) = deployment.take_if(|deployment| deployment.is_cluster_mode()) {
        return block_on(deployment.run_in_cluster_mode(submission));
    }
    if submission.spark_command == Some(SparkCommand::Submit) {
        submission.resolve_file_uris();
    }
    let store = |submission: &Submission| containers::store_of(&preliminary_settings(&common, submission)?);
    let _downloads = remote_files::download(&mut submission, store)?;

    let mut application = application::of(&submission)?;
    if application.kind().uses_spark_connect() {
        follow_file_settings(&common, &mut submission)?;
        application = application::of(&submission)?;
    }

    for warning in submission.foreign.warnings(&submission.conf, &application.kind()) {
        exit::warn(&display::one_line(&warning), "an application fails only where it uses its classes");
    }
    let lines = application.take_conf_lines()?;
    ignored_flags.extend(lines.ignored);
    if matches!(&application.work, application::Work::Script { text } if firesteel_common::pyspark::names_spark_dialect(text))
    {
        submission.dialect = Some("spark".to_owned());
    }
    if application.is_gateway() {
        submission.spark_command = Some(SparkCommand::PySpark);
    }
    if matches!(application.work, application::Work::Shell) || submission.is_attended() {
        // A default of cluster mode is meant for scripts.
        submission.deploy_mode.get_or_insert(cli::DeployModeArg::Client);
    }
    if submission.always {
        submission.deploy_mode.get_or_insert(cli::DeployModeArg::Cluster);
    }
    let mut sources = Sources { script: lines.properties, ..sources(&common, &submission)? };
    if let application::Work::Script { text } = &application.work
        && let Some(parsed) = firesteel_common::sync::parse_script(text)
    {
        parsed.map_err(|error| Failure::usage(format!("{}, {error}", application.resource)))?;
        if submission.shadow.directory.is_some() {
            return Err(Failure::usage(
                "a shadow run refuses statements of syncs, which the masters carry out",
            ));
        }
        let format = commands::syncs::format_of(&submission)?;
        return block_on(commands::syncs::run(common, submission, sources, text.clone(), format));
    }
    if submission.is_one_command && application.kind() == ApplicationKind::Sql {
        sources.defaults.insert(0, Property::of(DIALECT.about.name, "spark"));
    }
    let resolve = |sources: &Sources| {
        let mut settings =
            settings::resolve(&common, &submission, sources, application.kind(), &application.resource)?;

        settings.ignored.extend(ignored_flags.iter().cloned());
        let is_shadow_run = submission.shadow.directory.is_some();
        if application.kind().uses_spark_connect() || submission.follows_spark() || is_shadow_run {
            settings.default_to_local();
        }
        settings.follow_spark_command(&submission, sources)?;
        settings.check_combinations(&submission, &application)?;
        Ok::<_, Failure>(settings)
    };
    let (mut settings, mut for_s3_warehouse) = (resolve(&sources)?, None);
    let local = settings.make_local(machine)?;
    // Masters and workers are given no keys that nobody needs there.
    if local.is_none() && application.use_of(keys::names_s3) == run::Use::No && !sources.aws.is_empty() {
        sources.aws.clear();
        let with_keys = std::mem::replace(&mut settings, resolve(&sources)?);
        for_s3_warehouse = application.kind().needs_executors().then_some(with_keys);
    }
    let key =
        submission.idempotency_key.clone().unwrap_or_else(|| format!("{:032x}", rand::random::<u128>()));
    application.check_mode(settings.spec.deploy_mode)?;
    let cluster_mode = local.is_none().then_some(settings.spec.deploy_mode);
    let shadow = shadow::ShadowRun::begin(&submission.shadow, &application, cluster_mode, common.quiet)?;
    if let Some(shadow) = &shadow {
        for settings in for_s3_warehouse.iter_mut().chain([&mut settings]) {
            shadow.add_to(&mut settings.spec.conf)?;
        }
    }
    if submission.is_one_command && local.is_none() && deployment.is_none() {
        if !settings.has_master() {
            return Err(Failure::usage("cluster mode needs a cluster").hint(one_command::FOR_A_CLUSTER));
        }
        if !common.quiet {
            exit::note(&one_command::on_cluster(&settings.master()?.to_string(), settings.master_origin()));
        }
    }
    let new_run = |settings, for_s3_warehouse, connection: run::Connection, application| run::Run {
        settings,
        for_s3_warehouse,
        master: connection.master,
        manager: connection.manager,
        authorities: connection.authorities,
        containers: connection.containers,
        application,
        shadow: shadow.clone(),
        spark_command: submission.spark_command,
        key,
        verbose: common.verbose,
        quiet: common.quiet,
        started,
    };
    if let Some(deployment) = deployment {
        // The keys go only to the application's own master, and its warehouse is known already.
        let settings = for_s3_warehouse.unwrap_or(settings);
        let new_run = |settings, connection| new_run(settings, None, connection, application);
        return block_on(deployment.run_in_client_mode(settings, submission.dry_run, new_run));
    }

    let (master, manager, authorities) = match local {
        Some(name) => (name, run::Manager::local(), None),
        None => {
            if settings.container_manager().is_some() {
                preliminary_settings(&common, &submission)?;
            }
            let master = settings.master()?;
            let security = Security::load(settings.security_dir.as_deref(), &master)?;
            // What is printed beside the id of a detached application would be noise.
            let cluster = Cluster::new(&master, security.credentials, common.quiet || settings.detach);
            (master.to_string(), run::Manager::Cluster(cluster), security.authorities)
        }
    };

    // Everybody sees names, and with security a statement may be private.
    if authorities.is_none()
        && let Some(name) = inline::default_name(&application)
    {
        for settings in for_s3_warehouse.iter_mut().chain([&mut settings]) {
            // A schedule is replaced by its name, which therefore must not follow the text.
            if settings.spec.name == application.resource && settings.every.is_none() && !settings.always {
                settings.spec.name.clone_from(&name);
            }
        }
    }

    // Airflow fails a task for Kubernetes unless it reads this.
    let tells_exit_code = settings.instead_of == Some(settings::OtherManager::Kubernetes) && !settings.detach;
    let connection = run::Connection { master, manager, authorities, containers: None };
    let run = new_run(settings, for_s3_warehouse, connection, application);
    match submission.dry_run {
        true => block_on(run.dry_run()),
        false => {
            let mut outcome = block_on(run.run());
            if let Some(shadow) = shadow {
                outcome = shadow.conclude(outcome);
            }
            if tells_exit_code {
                let exit = outcome.as_ref().unwrap_or_else(|failure| &failure.exit);
                eprintln!("exit code: {}", exit.code());
            }
            outcome
        }
    }
}

/// The settings before any file is read, as a PySpark script would have them. They say where the files are.
fn preliminary_settings(common: &Common, submission: &Submission) -> Result<Settings, Failure> {
    let mut submission = submission.clone();
    if submission.is_attended() || submission.shell {
        submission.deploy_mode.get_or_insert(cli::DeployModeArg::Client);
    }

    let pyspark = Some(PySpark::default());
    let script = Program { name: "script".to_owned(), arguments: Vec::new(), files: Vec::new(), pyspark };
    let main = submission.words.first().map_or("sql".into(), |word| word.to_string_lossy());
    let resource = main.split('?').next().unwrap_or_default();
    settings::resolve(
        common,
        &submission,
        &written_sources(common, &submission)?,
        ApplicationKind::Program(script),
        resource,
    )
}

/// What is sent along has to be known before the other settings.
fn follow_file_settings(common: &Common, submission: &mut Submission) -> Result<(), Failure> {
    let Sources { file, defaults, .. } = written_sources(common, submission)?;
    let properties = [defaults, file].concat();

    if (submission.is_jar() || submission.foreign.is_for_spark)
        && let Some(jars) = properties.iter().rfind(|property| property.key == "spark.jars")
    {
        submission.foreign.default_jars(&jars.value, &submission.conf);
    }

    for entry in pyspark::take_files_from_settings(submission, &properties) {
        let warning = format!("{entry} is ignored: it is no file on this machine");
        exit::warn(
            &display::one_line(&warning),
            "--files and --py-files also take a local: file of the workers",
        );
    }
    Ok(())
}

/// Within the limits of a container.
fn machine() -> settings::Machine {
    settings::Machine {
        cores: std::thread::available_parallelism().map_or(1, usize::from),
        memory_mib: firesteel_os::total_memory_bytes() >> 20,
    }
}

fn read_properties(path: &Path) -> Result<Vec<Property>, Failure> {
    let name = path.to_string_lossy();
    let text = firesteel_common::text::decode_read(std::fs::read(path))
        .map_err(|error| Failure::usage(format!("cannot read the properties file {name}: {error}")))?;
    settings::parse_properties(&name, &text)
}

fn read_site(path: &Path) -> Result<Vec<Property>, Failure> {
    let name = path.to_string_lossy();
    let unreadable =
        |error: String| Failure::usage(format!("cannot read Hadoop's settings in {name}: {error}"));
    let read = |path: &Path| {
        Ok(firesteel_common::text::decode_read(std::fs::read(path)).map_err(|error| error.to_string())?)
    };
    settings::hadoop_site::parse_site(path, &read).map_err(|error| unreadable(error.to_string()))
}

/// What is not on the command line.
fn sources(common: &Common, submission: &Submission) -> Result<Sources, Failure> {
    let mut sources = written_sources(common, submission)?;
    let may_use_cluster = submission.is_one_command && submission.shadow.directory.is_none();
    if may_use_cluster && common.master.is_none() && sources.find(&MASTER).is_none() {
        sources.defaults.extend(own_cluster::master());
    }
    Ok(sources)
}

/// Files and variables. Spark's and Hadoop's files count under every name of the program, as the weakest of their
/// kind: without them a job would overwrite other partitions, or another file system, than its team has set.
fn written_sources(common: &Common, submission: &Submission) -> Result<Sources, Failure> {
    let variable = |name: &str| std::env::var(name).ok();
    let given = |name: &str| variable(name).filter(|value| !value.is_empty());
    let spark_directory = given("SPARK_CONF_DIR").or_else(|| Some(given("SPARK_HOME")? + "/conf"));
    let yarn_directory = given("YARN_CONF_DIR").filter(|_| submission.is_for_yarn);
    // As in Spark, the submitter's files count in a container of YARN, not the node's.
    let is_on_node = submission.container.as_ref().is_some_and(|container| container.is_on_yarn());
    let sites = [yarn_directory, given("HADOOP_CONF_DIR"), spark_directory.clone()]
        .into_iter()
        .flatten()
        .filter(|_| !is_on_node)
        .flat_map(|directory| {
            ["core-site.xml", "hdfs-site.xml", "hive-site.xml"].map(|name| Path::new(&directory).join(name))
        })
        .filter(|path| path.exists())
        .map(|path| read_site(&path));
    let sites = settings::hadoop_site::effective(&sites.collect::<Result<Vec<_>, _>>()?.concat(), variable);
    let spark_defaults = spark_directory
        .map(|directory| Path::new(&directory).join("spark-defaults.conf"))
        .filter(|_| common.properties_file.is_none() || submission.load_spark_defaults);
    let defaults =
        spark_defaults.into_iter().chain(std::env::home_dir().map(|home| home.join(DEFAULTS_FILE)));
    let defaults = defaults.filter(|path| path.exists()).map(|path| read_properties(&path));
    let master = given("MASTER")
        .filter(|_| submission.follows_spark())
        .map(|value| Property { origin: "MASTER".to_owned(), ..Property::of(MASTER.about.name, &value) });
    Ok(Sources {
        script: Vec::new(),
        file: common.properties_file.as_deref().map(read_properties).transpose()?.unwrap_or_default(),
        environment: master.into_iter().chain(settings::environment(variable)).collect(),
        defaults: [Ok(sites)].into_iter().chain(defaults).collect::<Result<Vec<_>, _>>()?.concat(),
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
