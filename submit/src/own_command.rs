//! Commands that a module of our Python package carries out, as an application in client mode. Request and
//! answer are files of a private directory; `firesteel/own_command.py` is the other side.

use crate::cli::{Common, DeployModeArg, OwnModule, ResultFormat, Submission};
use crate::exit::{Exit, Failure};
use crate::output;
use serde::{Deserialize, Serialize};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::time::Instant;

#[derive(Deserialize)]
pub struct Report {
    /// Whether the tables differ, or something would be refused.
    has_found: bool,
    /// Whether a part of the answer is missing.
    is_incomplete: bool,
    text: String,
    json: String,
    pub page: String,
}

impl Report {
    pub fn exit(&self) -> Exit {
        match self {
            Self { has_found: true, .. } => Exit::Found,
            Self { is_incomplete: true, .. } => Exit::Usage,
            _ => Exit::Success,
        }
    }
}

#[derive(Deserialize)]
enum Answer {
    Report(Report),
    Failed { message: String, hint: String },
}

/// Runs the module and prints its report. The exchange is below `place`, or else a temporary directory.
pub fn run(
    mut module: OwnModule,
    request: &impl Serialize,
    place: Option<&Path>,
    common: Common,
    mut submission: Submission,
    started: Instant,
) -> Result<Report, Failure> {
    let format = submission.output.take();
    if format == Some(ResultFormat::Csv) {
        return Err(Failure::usage("the report is a table or json"));
    }

    let no_exchange =
        |error: std::io::Error| Failure::usage(format!("cannot use a temporary directory: {error}"));
    let private = std::fs::Permissions::from_mode(0o700);
    let place = place.map_or_else(std::env::temp_dir, Path::to_owned);
    let exchange = tempfile::Builder::new().permissions(private).tempdir_in(place).map_err(no_exchange)?;
    let request = serde_json::to_vec(request).map_err(Failure::usage)?;
    std::fs::write(exchange.path().join("request.json"), request).map_err(no_exchange)?;

    module.arguments.insert(0, exchange.path().into());
    submission.own_module = Some(module);
    submission.deploy_mode = Some(DeployModeArg::Client);
    // Exit code 1 tells of a finding, so no failure may have it.
    crate::job::submit(common, submission, started).map_err(|failure| match failure.exit.code() {
        1 => Failure { exit: Exit::Usage, ..failure },
        _ => failure,
    })?;

    let answer = std::fs::read(exchange.path().join("answer.json")).map_err(no_exchange)?;
    match serde_json::from_slice(&answer).map_err(Failure::usage)? {
        Answer::Failed { message, hint } => Err(Failure::usage(message).hint(hint)),
        Answer::Report(report) => {
            output::print(if format == Some(ResultFormat::Json) { &report.json } else { &report.text })?;
            Ok(report)
        }
    }
}
