//! `firesteel check`, which `firesteel.check` of our Python package carries out.

use crate::cli::{self, OwnModule, ResultFormat};
use crate::exit::{Exit, Failure};
use crate::{own_command, run};
use clap::Parser;
use std::path::PathBuf;
use std::time::Instant;

/// List what would be refused in scripts, notebooks, SQL and settings, without running them
#[derive(Debug, Parser)]
#[command(
    bin_name = "firesteel check",
    after_help = "Exit codes: 0 no refusal found, 1 something would be refused, 2 or more not checked."
)]
pub struct CheckFlags {
    /// Files, or directories to search
    #[arg(value_name = "PATH", required = true)]
    paths: Vec<String>,
    /// table, or json
    #[arg(short, long, value_name = "FORMAT", hide_possible_values = true)]
    output: Option<ResultFormat>,
    /// List every place of each cause
    #[arg(short, long)]
    verbose: bool,
    /// The Python with the jobs' PySpark [default: python3] [env: PYSPARK_PYTHON]
    #[arg(long, value_name = "PATH")]
    python: Option<String>,
}

#[derive(serde::Serialize)]
struct CheckRequest {
    paths: Vec<String>,
    engine: PathBuf,
    shows_all: bool,
}

pub fn run(flags: CheckFlags, started: Instant) -> Result<Exit, Failure> {
    for path in &flags.paths {
        std::fs::metadata(path).map_err(|error| Failure::usage(format!("cannot read {path}: {error}")))?;
    }

    // As `submit` in local mode, it reads no files of Spark or Hadoop, and so reaches no cluster.
    let line = ["submit", "--quiet", "--master=local[1]"].map(Into::into);
    let cli::Cli { common, mut submission, .. } = cli::parse(line).map_err(Failure::usage)?;
    submission.output = flags.output;
    submission.python = flags.python;

    let request = CheckRequest { paths: flags.paths, engine: run::engine()?, shows_all: flags.verbose };
    let module = OwnModule { name: "check", arguments: Vec::new() };
    Ok(own_command::run(module, &request, None, common, submission, started)?.exit())
}
