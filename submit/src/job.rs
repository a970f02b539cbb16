//! Submits a job: reads its settings and files, has [`Launch`] decide, and starts what it has decided.

use crate::application::{self, Application, Work};
use crate::cli::{Common, DefaultMaster, Submission};
use crate::containers::{self, Deployment};
use crate::exit::{self, Exit, Failure};
use crate::launch::{Launch, LaunchInputs, preliminary_settings};
use crate::master::Cluster;
use crate::run::{Connection, Manager, Run, Use};
use crate::security::Security;
use crate::settings::{Machine, OtherManager, Settings, Sources};
use crate::shadow::{self, ShadowRun};
use crate::{block_on, commands, display, inline, keys, one_command, pyspark, remote_files, setting_files};
use std::time::Instant;

pub fn submit(common: Common, mut flags: Submission, started: Instant) -> Result<Exit, Failure> {
    shadow::check_place_of_flag(&mut flags)?;
    let mut sources = setting_files::read(&common, &flags)?;
    let mut ignored = translate_foreign_flags(&common, &mut flags, &sources)?;

    let mut deployment = Deployment::of(&common, &mut flags, &mut sources)?;
    if let Some(deployment) = &mut deployment {
        deployment.prepare(&mut flags)?;
    }
    if let Some(deployment) = deployment.take_if(|deployment| deployment.is_cluster_mode()) {
        return block_on(deployment.run_in_cluster_mode(flags));
    }

    flags.resolve_file_uris();
    let store = |flags: &Submission| containers::store_of(&preliminary_settings(&common, flags, &sources)?);
    let _downloads = remote_files::download(&mut flags, store)?;
    let mut application = read_application(&mut flags, &sources)?;
    let lines = application.take_conf_lines()?;
    ignored.extend(lines.ignored);
    sources.script = lines.properties;

    if let Some(script) = sync_statements(&application, &flags)? {
        let format = commands::syncs::format_of(&flags)?;
        return block_on(commands::syncs::run(common, flags, sources, script, format));
    }

    let mut launch = Launch::resolve(LaunchInputs {
        common: &common,
        flags: &flags,
        sources: &sources,
        application: &application,
        may_use_s3: application.use_of(keys::names_s3) != Use::No,
        machine,
    })?;
    launch.variants().for_each(|settings| settings.ignored.extend(ignored.iter().cloned()));
    if deployment.is_none() && launch.settings.container_manager().is_some() {
        // An invalid setting has hidden the manager from `Deployment::of`.
        preliminary_settings(&common, &flags, &sources)?;
    }
    start(&common, &flags, application, launch, deployment, started)
}

/// Turns Spark's flags for a JVM and for Hadoop into settings. Returns those that are ignored.
fn translate_foreign_flags(
    common: &Common,
    flags: &mut Submission,
    sources: &Sources,
) -> Result<Vec<String>, Failure> {
    if preliminary_settings(common, flags, sources).is_ok_and(|settings| settings.spec.runs_on_spark()) {
        flags.foreign.leave_to_spark(&mut flags.conf);
    }
    let ignored = flags.foreign.check(flags.is_jar())?;
    flags.conf.extend(flags.foreign.kerberos_settings());
    flags.conf.extend(flags.foreign.jvm_settings());
    Ok(ignored)
}

/// Reads what the command line names. Settings may name more files for a PySpark script or a jar.
fn read_application(flags: &mut Submission, sources: &Sources) -> Result<Application, Failure> {
    let mut application = application::of(flags)?;
    if application.kind().uses_spark_connect() {
        follow_file_settings(flags, sources);
        application = application::of(flags)?;
    }

    for warning in flags.foreign.warnings(&flags.conf, &application.kind()) {
        exit::warn(&display::one_line(&warning), "an application fails only where it uses its classes");
    }
    Ok(application)
}

fn follow_file_settings(submission: &mut Submission, sources: &Sources) {
    let properties = [&sources.defaults[..], &sources.file].concat();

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
}

/// The script, if it is about sources and syncs, which the masters carry out.
fn sync_statements(application: &Application, flags: &Submission) -> Result<Option<String>, Failure> {
    let Work::Script { text } = &application.work else { return Ok(None) };
    let Some(parsed) = firesteel_common::sync::parse_script(text) else { return Ok(None) };

    parsed.map_err(|error| Failure::usage(format!("{}, {error}", application.resource)))?;
    if flags.shadow.directory.is_some() {
        return Err(Failure::usage("a shadow run refuses statements of syncs, which the masters carry out"));
    }
    Ok(Some(text.clone()))
}

fn start(
    common: &Common,
    flags: &Submission,
    application: Application,
    mut launch: Launch,
    deployment: Option<Deployment>,
    started: Instant,
) -> Result<Exit, Failure> {
    let mode = launch.settings.spec.deploy_mode;
    application.check_mode(mode)?;
    let shadow =
        ShadowRun::begin(&flags.shadow, &application, launch.local.is_none().then_some(mode), common.quiet)?;
    if let Some(shadow) = &shadow {
        launch.variants().try_for_each(|settings| shadow.add_to(&mut settings.spec.conf))?;
    }

    let new_run = |settings, for_s3_warehouse, connection: Connection, application| Run {
        settings,
        for_s3_warehouse,
        master: connection.master,
        manager: connection.manager,
        authorities: connection.authorities,
        containers: connection.containers,
        application,
        shadow: shadow.clone(),
        defaults: flags.defaults,
        key: flags.idempotency_key.clone().unwrap_or_else(|| format!("{:032x}", rand::random::<u128>())),
        verbose: common.verbose,
        quiet: common.quiet,
        started,
    };
    if let Some(deployment) = deployment {
        // The keys go only to the application's own master, and its warehouse is known already.
        let settings = launch.for_s3_warehouse.unwrap_or(launch.settings);
        let new_run = |settings, connection| new_run(settings, None, connection, application);
        return block_on(deployment.run_in_client_mode(settings, flags.dry_run, new_run));
    }

    let connection = match launch.local.take() {
        Some(master) => Connection { master, manager: Manager::local(), authorities: None, containers: None },
        None => connect(common, flags, &launch.settings)?,
    };
    // Everybody sees names, and with security a statement may be private.
    if connection.authorities.is_none() {
        name_after_statement(&mut launch, &application);
    }

    let Launch { settings, for_s3_warehouse, .. } = launch;
    // Airflow fails a task for Kubernetes unless it reads this.
    let tells_exit_code = settings.instead_of == Some(OtherManager::Kubernetes) && !settings.detach;
    let run = new_run(settings, for_s3_warehouse, connection, application);
    if flags.dry_run {
        return block_on(run.dry_run());
    }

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

fn connect(common: &Common, flags: &Submission, settings: &Settings) -> Result<Connection, Failure> {
    let may_have_chosen = flags.defaults.master == DefaultMaster::OwnCluster;
    if may_have_chosen && !settings.has_master() {
        return Err(Failure::usage("cluster mode needs a cluster").hint(one_command::FOR_A_CLUSTER));
    }
    let master = settings.master()?;
    if may_have_chosen && !common.quiet {
        exit::note(&one_command::on_cluster(&master.to_string(), settings.master_origin()));
    }

    let Security { credentials, authorities, .. } =
        Security::load(settings.security_dir.as_deref(), &master)?;
    // What is printed beside the id of a detached application would be noise.
    let manager = Manager::Cluster(Cluster::new(&master, credentials, common.quiet || settings.detach));
    Ok(Connection { master: master.to_string(), manager, authorities, containers: None })
}

fn name_after_statement(launch: &mut Launch, application: &Application) {
    let Some(name) = inline::default_name(application) else { return };
    for settings in launch.variants() {
        // A schedule is replaced by its name, which therefore must not follow the text.
        if settings.spec.name == application.resource && settings.every.is_none() && !settings.always {
            settings.spec.name.clone_from(&name);
        }
    }
}

/// Within the limits of a container.
fn machine() -> Machine {
    Machine {
        cores: std::thread::available_parallelism().map_or(1, usize::from),
        memory_mib: firesteel_os::total_memory_bytes() >> 20,
    }
}
