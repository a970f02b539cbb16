//! What a command line asks for. Each name of the program is one row of defaults, and nothing later asks for the name.

use crate::check::CheckFlags;
use crate::cli::{self, Cli, ClusterMode, Command, DefaultMaster, NameDefaults};
use crate::commands::spark::application_id;
use crate::compare::CompareFlags;
use crate::exit::Failure;
use crate::{one_command, spark_commands};
use std::ffi::OsString;
use std::path::Path;

pub const SPARK_SUBMIT: NameDefaults = NameDefaults {
    master: DefaultMaster::Local,
    cluster_mode: ClusterMode::Returns,
    prints_driver_id: true,
    sends_local_uris: true,
    ..NameDefaults::SUBMIT
};
const SPARK_SHELLS: NameDefaults = NameDefaults { cluster_mode: ClusterMode::Refused, ..SPARK_SUBMIT };
const SPARK_SQL: NameDefaults = NameDefaults { is_hive_cli: true, ..SPARK_SHELLS };
const FIRESTEEL: NameDefaults = NameDefaults { master: DefaultMaster::OwnCluster, ..NameDefaults::SUBMIT };

#[derive(Debug)]
pub enum Invocation {
    Help,
    /// One of the scripts that start and stop daemons, with its arguments.
    Script(&'static str, Vec<OsString>),
    Submit(Box<Cli>),
    Check(CheckFlags),
    Compare(Box<Cli>, Box<CompareFlags>),
}

#[derive(Debug)]
pub enum InvalidInvocation {
    /// It prints itself. Help and version are among these.
    Parser(clap::Error),
    Usage(Failure),
}

impl Invocation {
    /// `arguments` begin with the name that the program was started under.
    pub fn parse(mut arguments: Vec<OsString>) -> Result<Self, InvalidInvocation> {
        let name = name_of(&arguments).to_owned();
        let rest = arguments.split_off(arguments.len().min(1));
        let parse = |rest: Vec<OsString>| {
            cli::parse(arguments.iter().cloned().chain(rest)).map_err(InvalidInvocation::Parser)
        };

        let (cli, defaults) = match name.as_str() {
            one_command::NAME => {
                let mut invocation =
                    one_command::parse([arguments, rest].concat()).map_err(InvalidInvocation::Parser)?;
                if let Self::Submit(cli) | Self::Compare(cli, _) = &mut invocation {
                    cli.submission.defaults = FIRESTEEL;
                }
                return Ok(invocation);
            }
            // Airflow allows these three.
            "spark-submit" | "spark2-submit" | "spark3-submit" => (parse(rest)?, SPARK_SUBMIT),
            "spark-sql" => {
                let mut cli = parse(spark_commands::sql_arguments(rest).map_err(InvalidInvocation::Usage)?)?;
                cli.submission.shell = cli.submission.words.is_empty() && cli.submission.execute.is_none();
                (cli, SPARK_SQL)
            }
            "pyspark" => {
                let mut cli = parse(rest)?;
                cli.submission.python_shell = true;
                (cli, SPARK_SHELLS)
            }
            spark_commands::SCALA_SHELL => {
                let mut cli = parse(spark_commands::scala_shell_arguments(rest))?;
                cli.submission.scala_shell = true;
                (cli, SPARK_SHELLS)
            }
            _ => match parse(rest)? {
                // A Python that starts its own driver is PySpark under any name.
                cli if cli.submission.words == [crate::application::GATEWAY] => (cli, SPARK_SHELLS),
                cli => return Ok(Self::Submit(Box::new(cli))),
            },
        };
        Ok(Self::Submit(Box::new(as_spark_command(cli, defaults))))
    }
}

/// Whether hints have to recommend `firesteel`, because `submit` would not find the cluster that it has chosen.
pub fn is_one_command(arguments: &[OsString]) -> bool {
    name_of(arguments) == one_command::NAME
}

fn name_of(arguments: &[OsString]) -> &str {
    arguments.first().and_then(|program| Path::new(program).file_name()?.to_str()).unwrap_or_default()
}

/// Spark's `--status` and `--kill` take the ids of drivers, and ask no question.
pub fn as_spark_command(mut cli: Cli, defaults: NameDefaults) -> Cli {
    cli.submission.defaults = defaults;
    cli.command = match cli.command {
        Some(Command::Status { id, .. }) => Some(Command::DriverStatus { id }),
        Some(Command::Kill { ids, .. }) => {
            Some(Command::Kill { ids: ids.iter().map(|id| application_id(id)).collect(), yes: true })
        }
        other => other,
    };
    cli
}
