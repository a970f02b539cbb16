//! `firesteel compare`, which `firesteel.compare` of our Python package carries out.

use crate::cli::{Common, OwnModule, Submission};
use crate::exit::{Exit, Failure};
use crate::own_command::{self, Report};
use crate::run::Scratch;
use crate::shadow::ShadowFlags;
use clap::Args;
use firesteel_shadow::{Event, ShadowDirectory, ShadowError};
use serde::Serialize;
use std::ffi::OsString;
use std::io::Write;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::time::Instant;

pub const ABOUT: &str = "Compare the outputs of shadow runs with the real ones, or any two tables: schemas, partition columns and rows, in any order";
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
    /// The directory of shadow runs; or a table, by its path or name
    #[arg(value_name = "DIR | A")]
    pub a: String,
    /// The table to compare A with
    pub b: Option<String>,
    /// Columns that identify a row, by which changed rows are paired [default: guessed]
    #[arg(long, value_name = "COLUMN,…", value_delimiter = ',')]
    pub key: Vec<String>,
    /// Columns to leave out, such as the time of loading
    #[arg(long, value_name = "COLUMN,…", value_delimiter = ',')]
    pub ignore: Vec<String>,
    /// Outputs of a shadow to leave out, by a pattern of their paths or names, such as '*/audit'
    #[arg(long, value_name = "PATTERN,…", value_delimiter = ',', conflicts_with = "b")]
    pub skip: Vec<String>,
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

    let report = match &flags.b {
        Some(b) => {
            let module = OwnModule { name: "compare", arguments: addresses([&flags.a, b]) };
            own_command::run(module, &Request { flags, shadow: None }, None, common, submission, started)?
        }
        None => compare_shadow(flags, common, submission, started)?,
    };

    if let Some(path) = &flags.page {
        write_private(path, &report.page)
            .map_err(|error| Failure::usage(format!("cannot write {}: {error}", path.display())))?;
    }
    Ok(report.exit())
}

/// The tables are named among the arguments too, where the choice of the clouds' logins looks for them.
fn addresses<'a>(tables: impl IntoIterator<Item = &'a String>) -> Vec<OsString> {
    tables.into_iter().map(|name| firesteel_common::redacted(name).into_owned().into()).collect()
}

#[derive(Serialize)]
struct Request<'a> {
    #[serde(flatten)]
    flags: &'a CompareFlags,
    shadow: Option<ShadowStep<'a>>,
}

#[derive(Serialize)]
struct ShadowStep<'a> {
    directory: &'a Path,
    exports: &'a Path,
    /// Where the exported rows are if not in `exports`, so that the executors of a cluster reach them.
    exports_url: Option<&'a str>,
    is_inside: bool,
}

/// A table has the same path in the shadow and outside, so no application can read both. A first one, inside, exports the outputs.
fn compare_shadow(
    flags: &CompareFlags,
    mut common: Common,
    submission: Submission,
    started: Instant,
) -> Result<Report, Failure> {
    let shadow = ShadowDirectory::open(flags.a.as_ref()).map_err(|error| match error {
        ShadowError::Missing(path) => Failure::usage(format!(
            "{} is not the directory of a shadow run",
            path.display()
        ))
        .hint(
            "`firesteel run --shadow DIR job.py` makes one, and `firesteel compare A B` compares two tables",
        ),
        other => Failure::usage(other),
    })?;
    let unusable = |error: std::io::Error| Failure::usage(format!("cannot use {}: {error}", flags.a));
    std::fs::create_dir_all(shadow.scratch()).map_err(unusable)?;
    let exports = Scratch::create_in(&shadow.scratch().join("exports")).map_err(unusable)?;

    let store = shadow.store().map_err(Failure::usage)?;
    let exports_url = store.map(|store| format!("{store}/exports/{:016x}", rand::random::<u64>()));
    // Only this machine has what local mode has written to its disks.
    if !has_only_run_on_cluster(&shadow.events().map_err(Failure::usage)?) {
        common.master.get_or_insert_with(|| firesteel_common::local::ALL_CORES.to_owned());
    }

    let step = |is_inside: bool, common: Common, submission: Submission| {
        let step = ShadowStep {
            directory: shadow.root(),
            exports: exports.path(),
            exports_url: exports_url.as_deref(),
            is_inside,
        };
        let request = Request { flags, shadow: Some(step) };
        let module = OwnModule { name: "compare", arguments: addresses(&exports_url) };
        own_command::run(module, &request, Some(exports.path()), common, submission, started)
    };

    let inside = Submission { shadow: ShadowFlags::reading(shadow.root()), ..submission.clone() };
    step(true, Common { quiet: true, ..common.clone() }, inside)?;
    step(false, common, submission)
}

fn has_only_run_on_cluster(events: &[Event]) -> bool {
    let mut jobs = events.iter().filter_map(|event| match event {
        Event::Started { job, is_on_cluster, .. } if !job.is_empty() => Some(*is_on_cluster),
        _ => None,
    });
    jobs.next() == Some(true) && jobs.all(|is_on_cluster| is_on_cluster)
}

/// The page shows rows of the tables.
fn write_private(path: &Path, text: &str) -> std::io::Result<()> {
    let mut file = std::fs::File::options().write(true).create(true).truncate(true).mode(0o600).open(path)?;
    file.write_all(text.as_bytes())
}
