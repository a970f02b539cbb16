//! Scripts about sources and syncs, from `submit` and the console.

use super::{
    Conf, SyncAction, change_source, change_sync, create_source, create_sync, grants, invalid, json, refused,
    sample,
};
use crate::audit::By;
use crate::cluster::Cluster;
use crate::privacy::Reader;
use firesteel_common::sync::{SyncDefinition, SyncStatement, parse_script};
use firesteel_common::words::plural;
use firesteel_proto::v1::{SyncAnswer, SyncStatementsRequest, SyncStatementsResponse};
use serde_json::Value;
use tonic::{Code, Status};

const SOURCE_COLUMNS: [&str; 7] = ["name", "type", "servers", "reads", "user", "syncs", "comment"];
const SYNC_COLUMNS: [&str; 11] = [
    "name",
    "state",
    "source",
    "table",
    "messages",
    "lag",
    "bad",
    "rescued",
    "last_commit",
    "run",
    "problem",
];

/// Fails as a whole if the script cannot be read, or should be sent again.
pub async fn run_statements(
    cluster: &Cluster,
    by: &By,
    request: &SyncStatementsRequest,
) -> Result<SyncStatementsResponse, Status> {
    let none = || Status::invalid_argument("the script has no statement about a source or a sync");
    let statements = parse_script(&request.script).ok_or_else(none)?.map_err(invalid)?;
    cluster.read_barrier().await?;
    let mut response = SyncStatementsResponse::default();
    for statement in statements {
        match run(cluster, by, statement, &request.conf, request.is_dry_run).await {
            Ok(answer) => response.answers.push(answer),
            Err(error) if response.answers.is_empty() || error.code() == Code::Unavailable => {
                return Err(error);
            }
            Err(error) => {
                error.message().clone_into(&mut response.error);
                break;
            }
        }
    }
    Ok(response)
}

fn rows(message: String, columns: &[&str], rows: Vec<Value>) -> SyncAnswer {
    SyncAnswer {
        message,
        rows_json: Value::from(rows).to_string(),
        columns: columns.iter().map(|&name| name.to_owned()).collect(),
    }
}

async fn run(
    cluster: &Cluster,
    by: &By,
    statement: SyncStatement,
    conf: &Conf,
    is_dry_run: bool,
) -> Result<SyncAnswer, Status> {
    use SyncStatement as S;
    let state = Reader::new(cluster, &by.principal).state(cluster.state());
    let message = match statement {
        S::ShowSources => {
            return Ok(rows(
                String::new(),
                &SOURCE_COLUMNS,
                state.sources().map(|source| json::source(&state, source)).collect(),
            ));
        }
        S::ShowGrants(name) => {
            let source = state.find_source(&name).map_err(refused)?;
            return Ok(rows(String::new(), &["principal", "privilege"], grants::rows(source)));
        }
        S::ShowSyncs => {
            return Ok(rows(String::new(), &SYNC_COLUMNS, json::syncs(cluster, &state).await));
        }
        S::DescribeSync(name) => {
            let (one, sync) = state.find_sync(&name).map_err(refused)?;
            let stream = json::last_stream(cluster, &state, one).await;
            let events = json::events(one, stream.as_ref())
                .into_iter()
                .map(|event| format!("-- {} {}\n", json::age(event.at_ms), event.text.replace('\n', " ")));
            let message = format!("{};\n{}", sync.definition, events.collect::<String>());
            return Ok(rows(message, &SYNC_COLUMNS, vec![json::sync(cluster, &state, (one, sync)).await]));
        }
        S::SampleSource { name, levels, format } => {
            let (_, sample) = sample(cluster, by, &name, conf).await?;
            let message = match sample.messages.first() {
                Some(first) if sample.fields.is_empty() => {
                    format!(
                        "No message is a JSON object with fields; LEVELS 0 keeps text whole. One is {first}\n"
                    )
                }
                Some(first) => {
                    format!("Of {}, such as {first}\n", plural(sample.count, "message"))
                }
                None => "The source is empty.\n".to_owned(),
            };
            let fields =
                json::fields(&sample, &SyncDefinition { levels, format, ..SyncDefinition::default() });
            return Ok(rows(message, &["path", "name", "type", "example"], fields));
        }
        S::CreateSync(sync) if is_dry_run && sync.database().is_none() => {
            let columns = super::columns(&sample(cluster, by, &sync.source, conf).await?.1, &sync);
            format!(
                "{};",
                SyncDefinition { columns: columns.into_iter().map(|(column, _)| column).collect(), ..*sync }
            )
        }
        _ if is_dry_run => "-- The statement can be read, and has not run.".to_owned(),
        S::CreateSource(source) => {
            let message = format!("The source {} is there.", source.name);
            create_source(cluster, by, source).await.map(|()| message)?
        }
        S::AlterSource { name, change } => {
            change_source(cluster, by, &name, Some(change)).await?;
            format!("The source {name} is changed. A sync gets a new login with its next run.")
        }
        S::DropSource { name, if_exists: true } if state.find_source(&name).is_err() => {
            format!("There is no source {name}.")
        }
        S::DropSource { name, .. } => change_source(cluster, by, &name, None)
            .await
            .map(|()| format!("The source {name} is dropped."))?,
        S::CreateSync(sync) => {
            let message = format!("The sync {0} is there. START SYNC {0} starts it.", sync.name);
            create_sync(cluster, by, *sync, conf).await.map(|()| message)?
        }
        S::AlterSync { name, change } => {
            super::alter_sync(cluster, by, &name, change, conf).await?;
            let is_started = state.find_sync(&name).is_ok_and(|(one, _)| one.is_started);
            let next =
                if is_started { "It starts again now." } else { "It follows that once it is started." };
            format!("The sync {name} is changed. {next}")
        }
        S::ShareSource { name, user, is_granted } => {
            grants::share(cluster, by, &name, &user, is_granted).await?
        }
        S::VerifySync(name) => super::verify::verify_sync(cluster, by, &name).await?,
        S::StartSync(name) => {
            change_sync(cluster, by, &name, SyncAction::Start).await?;
            format!("The sync {name} is started. DESCRIBE SYNC {name} shows how it is doing.")
        }
        S::StopSync(name) => {
            change_sync(cluster, by, &name, SyncAction::Stop).await?;
            let has_slot =
                state.find_sync(&name).is_ok_and(|(_, sync)| super::database_of(&state, sync).is_some());
            format!("The sync {name} is stopped. {}", if has_slot { super::SLOT_WARNING } else { "" })
                .trim_end()
                .to_owned()
        }
        S::DropSync { name, if_exists: true } if state.find_sync(&name).is_err() => {
            format!("There is no sync {name}.")
        }
        S::DropSync { name, .. } => {
            change_sync(cluster, by, &name, SyncAction::Drop).await?;
            format!("The sync {name} is dropped. Its table stays.")
        }
    };
    Ok(SyncAnswer { message, ..SyncAnswer::default() })
}
