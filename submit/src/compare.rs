//! `firesteel compare`: its flags, and the exchange with `firesteel.compare` of our Python package, which
//! runs as an application in client mode.

use crate::cli::{Common, DeployModeArg, OwnModule, ResultFormat, Submission};
use crate::exit::{Exit, Failure};
use crate::output;
use clap::Args;
use serde::{Deserialize, Serialize};
use std::io::Write;
use std::os::unix::fs::{OpenOptionsExt, PermissionsExt};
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

#[derive(Deserialize)]
enum Answer {
    Compared { is_same: bool, text: String, page: String, json: String },
    Failed { message: String, hint: String },
}

pub fn run(
    flags: &CompareFlags,
    common: Common,
    mut submission: Submission,
    started: Instant,
) -> Result<Exit, Failure> {
    let format = submission.output.take();
    if format == Some(ResultFormat::Csv) {
        return Err(Failure::usage("a comparison is a table or json"));
    }
    let page_directory = flags.page.as_deref().and_then(Path::parent);
    if let Some(missing) = page_directory.filter(|path| !path.as_os_str().is_empty() && !path.is_dir()) {
        return Err(Failure::usage(format!("--page: the directory {} does not exist", missing.display())));
    }

    let no_exchange =
        |error: std::io::Error| Failure::usage(format!("cannot use a temporary directory: {error}"));
    let private = std::fs::Permissions::from_mode(0o700);
    let exchange = tempfile::Builder::new().permissions(private).tempdir().map_err(no_exchange)?;
    let request = serde_json::to_vec(flags).map_err(Failure::usage)?;
    std::fs::write(exchange.path().join("request.json"), request).map_err(no_exchange)?;

    submission.deploy_mode = Some(DeployModeArg::Client);
    // The tables are named among the arguments too, where the choice of the clouds' logins looks for them.
    let addresses = [&flags.a, &flags.b].map(|name| firesteel_common::redacted(name).into_owned().into());
    let arguments = [exchange.path().into()].into_iter().chain(addresses).collect();
    submission.own_module = Some(OwnModule { name: "compare", arguments });
    // Exit code 1 says that the tables differ, so no failure may have it.
    crate::submit(common, submission, started).map_err(|failure| match failure.exit.code() {
        1 => Failure { exit: Exit::Usage, ..failure },
        _ => failure,
    })?;

    let answer = std::fs::read(exchange.path().join("answer.json")).map_err(no_exchange)?;
    match serde_json::from_slice(&answer).map_err(Failure::usage)? {
        Answer::Failed { message, hint } => Err(Failure::usage(message).hint(hint)),
        Answer::Compared { is_same, text, page, json } => {
            output::print(if format == Some(ResultFormat::Json) { &json } else { &text })?;
            if let Some(path) = &flags.page {
                write_private(path, &page)
                    .map_err(|error| Failure::usage(format!("cannot write {}: {error}", path.display())))?;
            }
            Ok(if is_same { Exit::Success } else { Exit::Different })
        }
    }
}

/// The page shows rows of the tables.
fn write_private(path: &Path, text: &str) -> std::io::Result<()> {
    let mut file = std::fs::File::options().write(true).create(true).truncate(true).mode(0o600).open(path)?;
    file.write_all(text.as_bytes())
}
