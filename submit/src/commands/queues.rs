//! `submit queues`: who has what, and changing how the cluster is shared.

use super::table;
use super::workers::fleet;
use crate::cli::{ListFormat, QueuesCommand};
use crate::display::one_line;
use crate::exit::{Exit, Failure, warn};
use crate::master::Cluster;
use crate::output::print;
use crate::user;
use firesteel_common::MemorySize;
use firesteel_proto::json;
use firesteel_proto::v1::{ListQueuesRequest, QueueInfo, RemoveQueueRequest, SetQueueRequest};
use serde_json::Value;

/// A change shows the queues as it has left them.
pub async fn run(
    cluster: &Cluster,
    action: Option<QueuesCommand>,
    format: ListFormat,
) -> Result<Exit, Failure> {
    match action {
        Some(QueuesCommand::Set { name, settings }) => {
            let settings = settings.iter().map(|word| setting(word)).collect::<Result<_, _>>()?;
            let request = SetQueueRequest { name, settings, user: user::name() };
            let set = async |leader| fleet(&leader).set_queue(request.clone()).await;
            cluster.request(set).await.map_err(|error| error.failure("set the queue"))?;
        }
        Some(QueuesCommand::Remove { name }) => {
            let request = RemoveQueueRequest { name, user: user::name() };
            let remove = async |leader| fleet(&leader).remove_queue(request.clone()).await;
            cluster.request(remove).await.map_err(|error| error.failure("remove the queue"))?;
        }
        None => {}
    }
    let list = async |leader| fleet(&leader).list_queues(ListQueuesRequest {}).await;
    let list = cluster.request(list).await.map_err(|error| error.failure("show the queues"))?.into_inner();
    let queues = list.queues.iter();
    print(&match format {
        ListFormat::Json => format!("{:#}\n", queues.map(json::queue).collect::<Value>()),
        ListFormat::Jsonl => queues.map(|queue| format!("{}\n", json::queue(queue))).collect(),
        ListFormat::Table | ListFormat::Wide => {
            let header = ["QUEUE", "SHARE", "CORES", "MEMORY", "RUNNING", "WAITING", "SETTINGS"];
            table(&header, &header[1..6], queues.map(row).collect())
        }
    })?;
    list.warnings.iter().for_each(|warning| warn(&one_line(warning), ""));
    Ok(Exit::Success)
}

pub(super) fn setting(word: &str) -> Result<(String, String), Failure> {
    let pair = word.split_once('=').map(|(key, value)| (key.to_owned(), value.to_owned()));
    pair.ok_or_else(|| {
        Failure::new(Exit::Usage, format!("{word:?} has no value")).hint("write KEY=VALUE, as in weight=2")
    })
}

fn row(queue: &QueueInfo) -> Vec<String> {
    let used = queue.used.unwrap_or_default();
    let settings: Vec<String> = queue.settings.iter().map(|(key, value)| format!("{key}={value}")).collect();
    vec![
        one_line(&queue.name),
        format!("{:.0} %", queue.share * 100.0),
        used.cores.to_string(),
        MemorySize::from_mib(used.memory_mib).to_string(),
        queue.running.to_string(),
        queue.waiting.to_string(),
        one_line(&settings.join(" ")),
    ]
}
