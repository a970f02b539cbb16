//! The command line: what `firesteel-engine` was started as, and the runtime that it runs on.

use crate::driver::launch;
use crate::freed::FreedMemory;
use crate::settings::Settings;
use crate::{driver, executor, kerberos, sample_data, spark, store, store_files};
use clap::{Parser, Subcommand};
use firesteel_common::settings::SHADOW_EXECUTORS;
use firesteel_common::{DriverLaunch, ExecutorLaunch, OutputFormat, RULESET_FDS};
use firesteel_shadow::Shadow;
use std::path::PathBuf;
use std::process::ExitCode;

/// Of each thread. Statements, plans and expressions are walked by functions that call themselves, as deep as somebody has nested them;
/// memory is taken only where they get.
const STACK_BYTES: usize = 64 << 20;
/// What a program ends with that panics.
const PANICKED: u8 = 101;

/// Firesteel's engine. Workers and `submit` start drivers and executors with it; `local` and `sample-data` are for people.
#[derive(Parser)]
#[command(name = "firesteel-engine", version, args_override_self = true)]
struct Cli {
    /// Diverts writes to servers into this directory (given by submit, whose supervisor diverts those to disks).
    #[arg(long, hide = true)]
    shadow: Option<PathBuf>,
    /// Keeps the warehouse and this directory from users' code (given by a worker).
    #[arg(long, hide = true, global = true)]
    private_dir: Option<PathBuf>,
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    /// Runs an application's driver (started by a worker or by submit).
    Driver {
        /// Inherited descriptor that the launch document is read from.
        #[arg(long)]
        launch_fd: i32,
        /// The process's name, for people who run ps.
        label: Option<String>,
    },
    /// Runs a PySpark script and its driver (started by a worker or by submit).
    Python {
        /// Inherited descriptor that the launch document is read from.
        #[arg(long)]
        launch_fd: i32,
        /// The process's name, for people who run ps.
        label: Option<String>,
    },
    /// Runs an executor (started by a worker).
    Executor {
        /// Inherited descriptor that the launch document is read from.
        #[arg(long)]
        launch_fd: i32,
        /// Inherited descriptor that gets HOST:PORT once the executor listens.
        #[arg(long)]
        ready_fd: Option<i32>,
        /// The process's name, for people who run ps.
        label: Option<String>,
    },
    /// Runs an SQL script in this one process, without a cluster.
    Local {
        script: PathBuf,
        /// Threads and partitions [default: all cores].
        #[arg(long)]
        cores: Option<usize>,
        /// table, csv or json.
        #[arg(short, long, default_value = "table")]
        output: OutputFormat,
        /// KEY=VALUE settings, as with submit.
        #[arg(short, long = "conf", value_parser = key_value)]
        conf: Vec<(String, String)>,
        /// Print how long each statement took, in milliseconds, as one JSON array on standard error.
        #[arg(long)]
        timings: bool,
    },
    /// Reads an application's settings as JSON, and prints those that Kerberos adds (started by submit).
    #[command(hide = true)]
    KerberosLogin {
        /// Also fetch delegation tokens.
        #[arg(long)]
        tokens: bool,
        /// Who may renew those of HDFS [default: the user].
        #[arg(long, requires = "tokens")]
        renewer: Option<String>,
    },
    /// The same for what this machine knows of AWS (started by submit).
    #[command(hide = true)]
    AwsLogin {
        /// Also find keys for the workers.
        #[arg(long)]
        lend: bool,
    },
    /// Reads settings as JSON, and prints as JSON what they may do at this address (started by submit).
    #[command(hide = true)]
    CheckStore { url: String },
    /// Reads settings and an operation on files in stores as JSON, and prints its answer as JSON (started by submit).
    #[command(hide = true)]
    StoreFiles,
    /// Reads as JSON what jobs use, and prints as JSON what would be refused (started by firesteel check).
    #[command(hide = true)]
    CheckSource,
    /// Reads its launch as JSON, and serves HiveServer2's protocol (started by submit thrift-server).
    #[command(hide = true)]
    ThriftServer,
    /// Lists the settings of `submit --conf` and what they mean.
    Settings,
    /// Writes TPC-H or TPC-DS tables as Parquet files.
    SampleData {
        /// Directory to write to; gets one directory per table.
        dir: PathBuf,
        /// Whose tables.
        #[arg(long, value_enum, default_value_t = sample_data::Benchmark::Tpch)]
        benchmark: sample_data::Benchmark,
        /// Scale factor: 1 is about 1 GB of raw data.
        #[arg(long, default_value_t = 0.1)]
        scale: f64,
        /// Files per large table.
        #[arg(long, default_value_t = 1)]
        parts: i32,
    },
}

fn key_value(text: &str) -> Result<(String, String), String> {
    match text.split_once('=') {
        Some((key, value)) if !key.trim().is_empty() => Ok((key.trim().to_owned(), value.to_owned())),
        _ => Err(format!("{text:?} is not KEY=VALUE")),
    }
}

/// The whole program. It is in the library because futures are compiled where they are polled: a `main` of the binary's own
/// that polls them would compile them all a second time.
pub fn main(freed: FreedMemory) -> ExitCode {
    freed.register();
    let cli = Cli::parse();
    if let Some(Err(error)) = cli.shadow.as_deref().map(Shadow::enter) {
        eprintln!("error: {error}");
        return ExitCode::from(1);
    }
    if let Some(Err(error)) = cli.private_dir.map(confine) {
        eprintln!("error: cannot keep the warehouse from users' code: {error}");
        return ExitCode::from(1);
    }
    // In local and client mode the limit is the shell's, 256 on macOS. A JVM raises it, too.
    firesteel_security::raise_open_files_limit();
    // The first thread has the stack that the shell allows.
    let main = std::thread::Builder::new().name("main".to_owned()).stack_size(STACK_BYTES);
    let ended = main.spawn(move || run(cli.command, freed).map_err(|error| error.to_string()));
    match ended.map(std::thread::JoinHandle::join) {
        Ok(Ok(Ok(code))) => return ExitCode::from(code),
        Ok(Ok(Err(error))) => eprintln!("error: {error}"),
        // It has said why.
        Ok(Err(_panic)) => return ExitCode::from(PANICKED),
        Err(error) => eprintln!("error: cannot start a thread: {error}"),
    }
    ExitCode::from(1)
}

fn confine(private_dir: PathBuf) -> Result<(), Box<dyn std::error::Error>> {
    let [engine, user] = RULESET_FDS.map(launch::inherited);
    Ok(firesteel_os::confinement::enter([engine?.into(), user?.into()], private_dir)?)
}

fn run(command: Command, freed: FreedMemory) -> Result<u8, Box<dyn std::error::Error>> {
    match command {
        Command::Driver { launch_fd, .. } => {
            // Descriptors are taken over before anything else opens one.
            let launch: DriverLaunch = launch::document(launch_fd)?;
            // SAFETY: the only other thread waits for this one.
            unsafe { kerberos::use_login(&launch.conf, &launch.scratch_dir) }?;
            log_to_stderr(&format!("warn,{}=info", driver::progress::LOG));
            firesteel_os::die_with_parent()?;
            let run = driver::run(&launch, |launch, script, attached| {
                Box::pin(spark::sql::run(launch, script, attached))
            });
            Ok(until_the_end(run)?.exit_code())
        }
        Command::Python { launch_fd, .. } => {
            let launch: firesteel_common::PythonLaunch = launch::document(launch_fd)?;
            // SAFETY: the only other thread waits for this one.
            unsafe { kerberos::use_login(&launch.application.conf, &launch.application.scratch_dir) }?;
            log_to_stderr("warn");
            firesteel_os::die_with_parent()?;
            until_the_end(spark::python::run(launch))?
        }
        Command::Executor { launch_fd, ready_fd, .. } => {
            let ready = ready_fd.map(launch::inherited).transpose()?;
            let launch: ExecutorLaunch = launch::document(launch_fd)?;
            if firesteel_common::real_spark::is_chosen(&launch.conf) {
                match spark::real_spark::run_executor(&launch, ready)? {}
            }
            if let Some(orders) = launch.conf.get(SHADOW_EXECUTORS.about.name) {
                Shadow::enter_as_executor(&launch.scratch_dir, serde_json::from_str(orders)?)?;
            }
            // SAFETY: the only other thread waits for this one.
            unsafe { kerberos::use_login(&launch.conf, &launch.scratch_dir) }?;
            log_to_stderr("info");
            let threads = launch.cores.max(1) as usize;
            freed.manage(launch.memory_mib);
            abort_uploads_when_terminated()?;
            let (setup, shelf) = spark::for_executor(&launch);
            runtime(threads)?.block_on(executor::run(launch, ready, setup, shelf))?;
            Ok(0)
        }
        Command::Local { script, cores, output, conf, timings } => {
            let cores = match cores {
                Some(cores) => cores.max(1),
                None => std::thread::available_parallelism()?.get(),
            };
            let text = firesteel_common::text::decode_read(std::fs::read(&script))
                .map_err(|error| format!("cannot read {}: {error}", script.display()))?;
            let run = spark::one_process::run(&script, &text, conf.into_iter().collect(), cores, output);
            let durations = runtime(cores)?.block_on(run)?;
            if timings {
                let millis: Vec<f64> = durations.iter().map(|d| d.as_secs_f64() * 1e3).collect();
                eprintln!("{}", serde_json::to_string(&millis)?);
            }
            Ok(0)
        }
        Command::KerberosLogin { tokens, renewer } => {
            let conf = serde_json::from_reader(std::io::stdin())?;
            // SAFETY: the only other thread waits for this one.
            unsafe { kerberos::use_login(&conf, &std::env::temp_dir()) }?;
            serde_json::to_writer(
                std::io::stdout(),
                &runtime(1)?.block_on(kerberos::log_in(&conf, tokens, renewer.as_deref()))?,
            )?;
            Ok(0)
        }
        Command::AwsLogin { lend } => {
            let options = Settings::parse(&serde_json::from_reader(std::io::stdin())?)?.store_options;
            let login = runtime(1)?.block_on(store::submitter::log_in(options, lend))?;
            login.failures.iter().for_each(|failure| eprintln!("{failure}"));
            serde_json::to_writer(std::io::stdout(), &(login.settings, login.expires_at))?;
            Ok(0)
        }
        Command::CheckStore { url } => {
            let conf = serde_json::from_reader(std::io::stdin())?;
            // SAFETY: the only other thread waits for this one.
            unsafe { kerberos::use_login(&conf, &std::env::temp_dir()) }?;
            let options = Settings::parse(&conf)?.store_options_here();
            serde_json::to_writer(
                std::io::stdout(),
                &runtime(2)?.block_on(store::doctor::examine(&url, options)),
            )?;
            Ok(0)
        }
        Command::StoreFiles => {
            let (conf, operation) = serde_json::from_reader(std::io::stdin().lock())?;
            // SAFETY: the only other thread waits for this one.
            unsafe { kerberos::use_login(&conf, &std::env::temp_dir()) }?;
            serde_json::to_writer(
                std::io::stdout(),
                &runtime(2)?.block_on(store_files::run(&conf, operation))?,
            )?;
            Ok(0)
        }
        Command::CheckSource => {
            let request = serde_json::from_reader(std::io::stdin().lock())?;
            serde_json::to_writer(std::io::stdout().lock(), &spark::check::answer(&request))?;
            Ok(0)
        }
        Command::ThriftServer => {
            let launch = serde_json::from_reader(std::io::stdin().lock())?;
            log_to_stderr("info");
            let threads = std::thread::available_parallelism()?.get();
            runtime(threads)?.block_on(firesteel_spark_thrift::serve(launch))?;
            Ok(0)
        }
        Command::Settings => {
            crate::settings::described().for_each(|(key, meaning)| println!("{key}\t{meaning}"));
            Ok(0)
        }
        Command::SampleData { dir, benchmark, scale, parts } => {
            sample_data::write(benchmark, &dir, scale, parts)?;
            println!("{}", dir.display());
            Ok(0)
        }
    }
}

/// Runs a driver. The runtime stays until the process ends: threads of cancelled operations may still use it.
fn until_the_end<T>(driver: impl Future<Output = T>) -> std::io::Result<T> {
    Ok(std::mem::ManuallyDrop::new(runtime(2)?).block_on(driver))
}

pub(crate) fn runtime(threads: usize) -> std::io::Result<tokio::runtime::Runtime> {
    let mut builder = tokio::runtime::Builder::new_multi_thread();
    builder.worker_threads(threads).thread_stack_size(STACK_BYTES).enable_all().build()
}

/// SIGTERM still ends the executor, but only after its multipart uploads are aborted: nobody else knows them. On a thread of its own,
/// because operators may hold all others.
fn abort_uploads_when_terminated() -> std::io::Result<()> {
    use rustix::process::{Signal, getpid, kill_process};
    use tokio::signal::unix::{self, SignalKind};
    const SIG_DFL: usize = 0;
    unsafe extern "C" {
        fn signal(number: std::ffi::c_int, handler: usize) -> usize;
    }
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let mut signals = runtime.block_on(async { unix::signal(SignalKind::terminate()) })?;
    std::thread::Builder::new().name("termination".to_owned()).spawn(move || {
        runtime.block_on(async {
            signals.recv().await;
            firesteel_sources::directory::abort_uploads_below(&object_store::path::Path::default()).await;
        });
        // SAFETY: the default action runs no code of this process.
        unsafe { signal(Signal::TERM.as_raw(), SIG_DFL) };
        let _ = kill_process(getpid(), Signal::TERM);
    })?;
    Ok(())
}

fn log_to_stderr(default: &str) {
    let filter = tracing_subscriber::EnvFilter::try_from_default_env().unwrap_or_else(|_| {
        tracing_subscriber::EnvFilter::new(format!("{default},hdfs_native=error,hadoop_native=error,aws_config=off,aws_smithy_runtime=off,aws_runtime=off"))
    });
    let colours = std::io::IsTerminal::is_terminal(&std::io::stderr());
    tracing_subscriber::fmt().with_env_filter(filter).with_writer(std::io::stderr).with_ansi(colours).init();
}
