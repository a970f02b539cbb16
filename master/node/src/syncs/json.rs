//! Sources and syncs as `submit` and the HTTP API show them. Secrets are stars.

use crate::always;
use crate::cluster::{Cluster, now_ms};
use firesteel_common::redacted_value;
use firesteel_common::sync::SyncDefinition;
use firesteel_master_core::{AlwaysOn, ClusterState, ManagedSync, Source};
use firesteel_proto::json::object;
use firesteel_proto::v1::{SourceSample, StreamEvent, StreamProgress};
use serde_json::{Map, Value, json};

pub fn source(state: &ClusterState, source: &Source) -> Value {
    let own = &source.definition;
    let options = own.options.iter().map(|(name, value)| (name.clone(), redacted_value(name, value).into()));
    json!({
        "name": own.name,
        "type": own.source_type,
        "servers": own.servers,
        "topic": own.topic,
        "database": own.database,
        "table": own.table,
        "reads": own.subject(),
        "comment": own.comment,
        "options": options.collect::<Map<_, _>>(),
        "user": source.user,
        "created_ms": source.created_ms,
        "syncs": state.syncs_of(&own.name),
    })
}

/// Of its last run. While that goes on, only the leader has it.
pub async fn last_stream(cluster: &Cluster, state: &ClusterState, one: &AlwaysOn) -> Option<StreamProgress> {
    always::progress(cluster, one.last_run(state)?).await?.streams.last().cloned()
}

/// Its notices and its failed runs, the oldest first.
pub fn events(one: &AlwaysOn, stream: Option<&StreamProgress>) -> Vec<StreamEvent> {
    let mut events = stream.map(|stream| stream.events.clone()).unwrap_or_default();
    for failure in &one.past_failures {
        // A driver that has lived to tell has the same.
        events.retain(|event| !failure.message.contains(&event.text));
        events.push(StreamEvent { at_ms: failure.at_ms, text: format!("failed: {}", failure.message) });
    }
    events.sort_by_key(|event| event.at_ms);
    events
}

pub(super) fn age(at_ms: u64) -> String {
    format!("{} ago", firesteel_common::words::duration(now_ms().saturating_sub(at_ms)))
}

pub async fn syncs(cluster: &Cluster, state: &ClusterState) -> Vec<Value> {
    let mut all = Vec::new();
    for (one, managed) in Vec::from_iter(state.syncs()) {
        all.push(sync(cluster, state, (one, managed)).await);
    }
    all
}

pub async fn sync(cluster: &Cluster, state: &ClusterState, (one, sync): (&AlwaysOn, &ManagedSync)) -> Value {
    let own = &sync.definition;
    let last = last_stream(cluster, state, one).await;
    let totals = last.as_ref().and_then(|stream| stream.totals);
    let last_commit_ms = last.as_ref().and_then(StreamProgress::last_commit_ms);

    let is_running = one.last_run(state).is_some_and(|run| !run.state.is_final());
    let stream = last.clone().filter(|_| is_running);
    let problem = [one.problem(state)].into_iter().chain(stream.iter().map(|stream| stream.problem.as_str()));
    let lag = stream.as_ref().map(|stream| &stream.lag).filter(|lag| !lag.is_empty());
    object(json!({
        "name": own.name,
        "state": one.state(state).as_str(),
        "source": own.source,
        "table": own.table,
        "user": one.spec.user,
        "run": one.run.as_ref().map(ToString::to_string),
        "problem": problem.into_iter().find(|problem| !problem.is_empty()),
        "messages": stream.as_ref().map(|stream| stream.rows),
        "bad_messages": stream.as_ref().map(|stream| stream.bad_rows),
        "lag": stream.as_ref().filter(|_| lag.is_some()).map(StreamProgress::lag_messages),
        "lag_by_partition": lag,
        "total": totals.map(|totals| totals.rows),
        "bad": totals.map(|totals| totals.bad_rows),
        "rescued": totals.map(|totals| totals.rescued_rows),
        "last_commit_ms": last_commit_ms,
        "last_commit": last_commit_ms.map(age),
        "events": events(one, last.as_ref()),
        "definition": own,
        "statement": own.to_string(),
    }))
}

pub fn fields(sample: &SourceSample, sync: &SyncDefinition) -> Vec<Value> {
    let columns = super::columns(sample, sync).into_iter();
    columns.map(|(column, example)| json!({"path": column.path, "name": column.name, "type": column.data_type, "example": example})).collect()
}
