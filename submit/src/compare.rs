//! `firesteel compare`, which `firesteel.compare` of our Python package carries out.

use crate::cli::{Common, OwnModule, Submission};
use crate::exit::{Exit, Failure};
use crate::own_command;
use clap::Args;
use serde::Serialize;
use std::io::Write;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::time::Instant;

pub const ABOUT: &str = "Compare two tables: their schemas, partition columns and rows, in any order";
pub const EXIT_CODES: &str = "Exit codes: 0 the same, 1 different, 2 or more not compared.";

/// The flags of a submission that also count for a comparison.
pub const SUBMISSION_FLAGS: [&str; 13] = [
    "output",
    "conf",
    "python",
    "name",
    "queue",
    "timeout",
    "driver_memory",
    "executor_memory",
    "executor_cores",
    "num_executors",
    "total_executor_cores",
    "principal",
    "keytab",
];

#[derive(Debug, Args, Serialize)]
pub struct CompareFlags {
    /// A path, or the name of a table
    pub a: String,
    /// The table to compare it with
    pub b: String,
    /// Columns that identify a row, by which changed rows are paired [default: guessed]
    #[arg(long, value_name = "COLUMN,…", value_delimiter = ',')]
    pub key: Vec<String>,
    /// Columns to leave out, such as the time of loading
    #[arg(long, value_name = "COLUMN,…", value_delimiter = ',')]
    pub ignore: Vec<String>,
    /// How much floats may differ, relative to their size
    #[arg(long, value_name = "NUMBER", default_value = "1e-9", value_parser = parse_tolerance)]
    pub rtol: f64,
    /// How much floats may differ beyond that
    #[arg(long, value_name = "NUMBER", default_value = "1e-12", value_parser = parse_tolerance)]
    pub atol: f64,
    /// The format of the files [default: found from their names]
    #[arg(long, value_name = "NAME")]
    pub format: Option<String>,
    /// An option of the reader, such as header=true; may be repeated
    #[arg(long, value_name = "KEY=VALUE", value_parser = parse_option)]
    pub option: Vec<(String, String)>,
    /// Also write the report as a page
    #[arg(long, value_name = "FILE.html")]
    #[serde(skip)]
    pub page: Option<PathBuf>,
}

fn parse_tolerance(text: &str) -> Result<f64, &'static str> {
    let number = text.parse().ok().filter(|number: &f64| number.is_finite() && *number >= 0.0);
    number.ok_or("a tolerance is a number of 0 or more, such as 1e-6")
}

fn parse_option(text: &str) -> Result<(String, String), &'static str> {
    let (name, value) = text.split_once('=').ok_or("an option is KEY=VALUE, such as header=true")?;
    Ok((name.to_owned(), value.to_owned()))
}

pub fn run(
    flags: &CompareFlags,
    common: Common,
    submission: Submission,
    started: Instant,
) -> Result<Exit, Failure> {
    let page_directory = flags.page.as_deref().and_then(Path::parent);
    if let Some(missing) = page_directory.filter(|path| !path.as_os_str().is_empty() && !path.is_dir()) {
        return Err(Failure::usage(format!("--page: the directory {} does not exist", missing.display())));
    }

    // The tables are named among the arguments too, where the choice of the clouds' logins looks for them.
    let addresses = [&flags.a, &flags.b].map(|name| firesteel_common::redacted(name).into_owned().into());
    let module = OwnModule { name: "compare", arguments: addresses.into() };
    let report = own_command::run(module, flags, common, submission, started)?;

    if let Some(path) = &flags.page {
        write_private(path, &report.page)
            .map_err(|error| Failure::usage(format!("cannot write {}: {error}", path.display())))?;
    }
    Ok(report.exit())
}

/// The page shows rows of the tables.
fn write_private(path: &Path, text: &str) -> std::io::Result<()> {
    let mut file = std::fs::File::options().write(true).create(true).truncate(true).mode(0o600).open(path)?;
    file.write_all(text.as_bytes())
}
