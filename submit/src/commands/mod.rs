//! Everything besides submitting.

mod backup;
mod config;
mod doctor;
mod hold;
mod kill;
mod list;
mod logs;
mod manual;
pub mod masters;
mod queues;
mod result;
pub mod spark;
pub mod standing;
mod status;
pub mod syncs;
mod usage;
mod wait;
mod workers;

pub use config::{list as list_config, show as show_config};
pub use doctor::check_store;
pub use manual::{completion, man};

use crate::cli::Command;
use crate::exit::{Exit, Failure};
use crate::master::{Cluster, RequestError, client};
use crate::output::print;
use crate::progress::state_name;
use crate::security::Security;
use comfy_table::{CellAlignment, ContentArrangement, Table, presets};
use firesteel_common::{MasterUrl, nearest};
use firesteel_proto::v1::{ApplicationStatus, ListApplicationsRequest, MemberRole, WatchApplicationRequest};
use tonic::Code;

/// For `firesteel`, if no cluster is named and none is started.
pub fn without_cluster(command: &Command) -> Result<Exit, Failure> {
    match command {
        Command::Doctor { .. } => doctor::run_without_cluster(),
        _ => Err(Failure::new(
            Exit::Unreachable,
            "no cluster is running here, and runs in local mode leave no record",
        )
        .hint(crate::one_command::FOR_A_CLUSTER)),
    }
}

/// Runs one command.
pub async fn run(command: Command, url: MasterUrl, security: Security, quiet: bool) -> Result<Exit, Failure> {
    let cluster = Cluster::new(&url, security.credentials.clone(), quiet);
    match command {
        Command::List { output } => list::run(&cluster, output).await,
        Command::Status { id, output, watch: false } => status::run(&cluster, &id, output).await,
        Command::Status { id, output, watch: true } => status::watch(&cluster, &id, output).await,
        Command::DriverStatus { id } => spark::status(&cluster, &id).await,
        Command::Why { id, output } => status::why(&cluster, &id, output).await,
        Command::Wait { ids } => wait::run(&cluster, &ids, quiet).await,
        Command::Result { id } => result::run(&cluster, &id).await,
        Command::Logs { id, follow, tail, executor, stderr, stdout } => {
            // Both, unless one was asked for.
            let streams = logs::Streams { stdout: !stderr, stderr: !stdout };
            logs::run(&cluster, &id, logs::Wanted { follow, tail, executor, streams, quiet }).await
        }
        Command::Kill { ids, yes } => kill::run(&cluster, &ids, yes).await,
        Command::Hold { ids } => hold::run(&cluster, &ids, true).await,
        Command::Resume { ids } => hold::run(&cluster, &ids, false).await,
        Command::Usage { by, output, from, to } => {
            usage::run(&cluster, by, [from, to].map(Option::unwrap_or_default), output).await
        }
        Command::Prices { settings } => usage::prices(&cluster, &settings).await,
        Command::Standing { output, action } => standing::run(&cluster, action, output).await,
        Command::Queues { output, action } => queues::run(&cluster, action, output).await,
        Command::Ui { id } => ui(&cluster, id.as_deref()).await,
        Command::Doctor { .. } => doctor::run(&cluster, &url, &security).await,
        Command::Masters { output, action: None } => {
            masters::list(&cluster, output.unwrap_or_default()).await
        }
        Command::Workers { output, action: None } => {
            workers::list(&cluster, output.unwrap_or_default()).await
        }
        Command::Workers { action: Some(action), .. } => workers::change(&cluster, action, quiet).await,
        Command::Masters { action: Some(action), .. } => masters::change(&cluster, action).await,
        // They need no cluster, or more than it.
        Command::Source { .. }
        | Command::Sync { .. }
        | Command::History { .. }
        | Command::ThriftServer(_)
        | Command::LivyServer(_)
        | Command::Config { .. }
        | Command::Completion { .. }
        | Command::Man
        | Command::SparkCommands { .. } => Ok(Exit::Success),
    }
}

/// The address of a page, for `open $(submit ui)`.
async fn ui(cluster: &Cluster, id: Option<&str>) -> Result<Exit, Failure> {
    let url = match id {
        Some(id) => current(cluster, id).await?.ui_url,
        None => {
            let members = masters::members(cluster).await?.members;
            let leader = members.into_iter().find(|member| member.role() == MemberRole::Leader);
            leader.map(|leader| leader.ui_url).unwrap_or_default()
        }
    };
    if url.is_empty() {
        return Err(Failure::new(Exit::Unreachable, "the master has no web page")
            .hint("it is started with --webui-port"));
    }
    print(&format!("{}\n", crate::display::one_line(&url)))?;
    Ok(Exit::Success)
}

/// The error of a request about the application `id`; for one that nobody knows, with the one that was meant.
async fn about(cluster: &Cluster, id: &str, error: RequestError, doing: &str) -> Failure {
    let unknown = matches!(&error, RequestError::Status(status) if status.code() == Code::NotFound);
    let failure = error.failure(doing);
    if !unknown {
        return failure;
    }
    let list = async |leader| client(&leader).list_applications(ListApplicationsRequest {}).await;
    match cluster.request(list).await {
        Ok(answer) => match meant(id, &answer.into_inner().applications) {
            Some(meant) => Failure { hint: format!("did you mean {meant}?"), ..failure },
            None => failure,
        },
        Err(_) => failure,
    }
}

/// The application of this name, the newest one, or one whose id or name is a likely misspelling away.
fn meant(text: &str, applications: &[ApplicationStatus]) -> Option<String> {
    let name =
        |status: &ApplicationStatus| status.spec.as_ref().map(|spec| spec.name.clone()).unwrap_or_default();
    let named = |wanted: &str| applications.iter().find(|status| name(status) == wanted);
    let ids = applications.iter().map(|status| status.application_id.clone());
    let found = named(text)
        .or_else(|| nearest(text, applications.iter().map(name)).and_then(|near| named(&near)))
        .or_else(|| {
            let near = nearest(text, ids)?;
            applications.iter().find(|status| status.application_id == near)
        })?;
    let what = format!("{} ({}, {})", found.application_id, name(found), state_name(found.state()));
    Some(crate::display::one_line(&what))
}

/// The current status of the application that `id` (or a part of it) names.
async fn current(cluster: &Cluster, id: &str) -> Result<ApplicationStatus, Failure> {
    let doing = format!("show {id}");
    let look = async |leader| {
        let request = WatchApplicationRequest { application_id: id.to_owned() };
        client(&leader).watch_application(request).await?.into_inner().message().await
    };
    let answer = match cluster.request(look).await {
        Ok(answer) => answer,
        Err(error) => return Err(about(cluster, id, error, &doing).await),
    };
    match answer {
        Some(status) => Ok(status),
        None => Err(Failure::new(Exit::Unreachable, format!("cannot {doing}: the master said nothing"))),
    }
}

/// Columns without frames: easy to read, easy to cut. Columns named in `numbers` are aligned to the right.
fn table(header: &[&str], numbers: &[&str], rows: Vec<Vec<String>>) -> String {
    let mut table = Table::new();
    // Lines are not wrapped: one row stays one line, also in `| grep`.
    table.load_style(presets::NOTHING).set_content_arrangement(ContentArrangement::Disabled);
    table.set_header(header.iter().copied());
    for row in rows {
        table.add_row(row);
    }
    for (name, column) in header.iter().zip(table.column_iter_mut()) {
        column.set_padding((0, 2));
        if numbers.contains(name) {
            column.set_cell_alignment(CellAlignment::Right);
        }
    }
    let mut text = String::new();
    for line in table.lines() {
        text.push_str(line.trim_end());
        text.push('\n');
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_application_is_found_by_its_name_or_a_slip_of_the_finger() {
        let application = |id: &str, name: &str| ApplicationStatus {
            application_id: id.into(),
            spec: Some(firesteel_proto::v1::ApplicationSpec { name: name.into(), ..Default::default() }),
            ..Default::default()
        };
        let all =
            [application("app-20261121-0002", "report.sql"), application("app-20261121-0001", "report.sql")];
        for text in ["report.sql", "reprot.sql", "app-20261121-0012"] {
            let meant = meant(text, &all).unwrap_or_default();
            assert!(meant.starts_with("app-20261121-0002 (report.sql, "), "{text}: {meant}");
        }
        assert_eq!(meant("zzz", &all), None);
    }

    #[test]
    fn a_table_is_one_line_per_row_without_trailing_blanks() {
        let rows = vec![
            vec!["a".into(), "10".into(), String::new()],
            vec!["long".into(), "9".into(), "x ".repeat(200)],
        ];
        let text = table(&["NAME", "N", "WHY"], &["N"], rows);
        let lines: Vec<&str> = text.lines().collect();
        assert_eq!(lines.len(), 3, "{text}");
        assert_eq!(lines[0], "NAME   N  WHY");
        assert_eq!(lines[1], "a     10");
        assert!(lines[2].starts_with("long   9  x x"));
    }
}
