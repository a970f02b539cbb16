//! Statements about sources and syncs, which the masters run themselves.

use super::table;
use crate::cli::{Common, ListFormat, ResultFormat, Submission};
use crate::display::one_line;
use crate::exit::{Exit, Failure};
use crate::master::{Cluster, client};
use crate::output::print;
use crate::security::Security;
use crate::settings::{self, Sources};
use firesteel_common::settings::{self as known, Property};
use firesteel_common::{ApplicationKind, split_hint};
use firesteel_proto::json::cell_text;
use firesteel_proto::v1::{SyncAnswer, SyncStatementsRequest};
use serde_json::Value;
use std::collections::BTreeMap;

pub fn format_of(flags: &Submission) -> Result<ListFormat, Failure> {
    match flags.output {
        None | Some(ResultFormat::Table) => Ok(ListFormat::Table),
        Some(ResultFormat::Json) => Ok(ListFormat::Jsonl),
        Some(ResultFormat::Csv) => {
            Err(Failure::usage("sources and syncs are not shown as CSV").hint("use -o json"))
        }
    }
}

/// What a sync's application gets of the settings that a script's would.
fn conf(common: &Common, flags: &Submission, sources: &Sources) -> Result<BTreeMap<String, String>, Failure> {
    let settings = settings::resolve(common, flags, sources, ApplicationKind::Sql, "statements")?;
    let said = |names: &[&str]| {
        let is_said = |said: &&Property| said.origin != "built-in" && names.contains(&said.key.as_str());
        settings.report.iter().filter(is_said).cloned().collect::<Vec<_>>()
    };
    let size = [known::EXECUTOR_CORES.about.name, known::EXECUTORS.about.name, known::TOTAL_CORES.about.name];
    for Property { key, .. } in said(&size) {
        crate::exit::warn(&format!("{key} is ignored"), "CORES in CREATE SYNC says how large a sync is");
    }
    let own = said(&[
        known::DRIVER_MEMORY.about.name,
        known::DRIVER_CORES.about.name,
        known::EXECUTOR_MEMORY.about.name,
        known::QUEUE.about.name,
    ]);
    let directory =
        std::env::current_dir().ok().and_then(|directory| directory.into_os_string().into_string().ok());
    let directory = directory.map(|directory| (known::WORKING_DIRECTORY.about.name.to_owned(), directory));
    let all = directory.into_iter().chain(settings.spec.conf.clone());
    Ok(all.chain(own.into_iter().map(|said| (said.key, said.value))).collect())
}

pub async fn run(
    common: Common,
    mut flags: Submission,
    mut sources: Sources,
    script: String,
    format: ListFormat,
) -> Result<Exit, Failure> {
    if flags.every.is_some()
        || flags.always
        || flags.at.is_some()
        || !flags.after.is_empty()
        || flags.timeout.is_some()
    {
        return Err(Failure::usage("statements about sources and syncs run at once")
            .hint("leave out --every, --always, --at, --after and --timeout"));
    }
    let url = settings::resolve_master(&common, &sources)?;
    let security = Security::load(settings::resolve_security_dir(&common, &sources), &url)?;
    let cluster = Cluster::new(&url, security.credentials, common.quiet);
    // Masters are given no keys that nobody needs there.
    if !sources.aws.is_empty()
        && !crate::keys::names_s3(&script)
        && !crate::keys::names_s3(&super::masters::members(&cluster).await?.warehouse)
    {
        sources.aws.clear();
    }
    flags.deploy_mode = Some(crate::cli::DeployModeArg::Cluster);
    let request = SyncStatementsRequest {
        script,
        user: crate::user::name(),
        conf: conf(&common, &flags, &sources)?,
        is_dry_run: flags.dry_run,
    };
    let ask = async |leader| client(&leader).run_sync_statements(request.clone()).await;
    let response =
        cluster.request(ask).await.map_err(|error| error.failure("run the statement"))?.into_inner();
    response.answers.iter().try_for_each(|answer| print(&shown(answer, format)))?;
    match split_hint(&response.error) {
        ("", _) => Ok(Exit::Success),
        (message, hint) => Err(Failure::new(Exit::ApplicationFailed, one_line(message)).hint(one_line(hint))),
    }
}

fn shown(answer: &SyncAnswer, format: ListFormat) -> String {
    let message: String = match crate::display::lines(&answer.message) {
        message if message.is_empty() => message,
        message => message + if answer.rows_json.is_empty() { "\n" } else { "\n\n" },
    };
    let Ok(rows) = serde_json::from_str::<Vec<Value>>(&answer.rows_json) else { return message };
    match format {
        ListFormat::Json => format!("{:#}\n", Value::from(rows)),
        ListFormat::Jsonl => rows.iter().map(|row| format!("{row}\n")).collect(),
        ListFormat::Table | ListFormat::Wide => {
            let header: Vec<String> =
                answer.columns.iter().map(|name| one_line(name).to_uppercase()).collect();
            let cells =
                |row: &Value| answer.columns.iter().map(|name| one_line(&cell_text(&row[name]))).collect();
            message
                + &table(
                    &header.iter().map(String::as_str).collect::<Vec<_>>(),
                    &["MESSAGES", "LAG", "BAD", "RESCUED"],
                    rows.iter().map(cells).collect(),
                )
        }
    }
}
