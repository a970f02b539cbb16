//! Brings a master's `--warehouse` into the replicated state.

use crate::cluster::{Cluster, rejected};
use firesteel_common::ApplicationId;
use firesteel_master_core::{AlwaysOn, ClusterState, Command};
use std::collections::BTreeMap;
use tonic::Status;

/// What a master was started with.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct WarehouseFlags {
    pub warehouse: Option<String>,
    /// Counts only for a cluster that has never been given a warehouse.
    pub default: Option<String>,
}

impl WarehouseFlags {
    pub fn named(&self, state: &ClusterState) -> Option<&str> {
        self.warehouse.as_deref().or(self.default.as_deref().filter(|_| state.warehouse().is_unset()))
    }
}

/// Whether the state should be told what `member` names.
pub(crate) fn is_news(state: &ClusterState, member: u64, named: Option<&str>) -> bool {
    state.warehouse().named_by(member) != named
}

/// On the leader.
pub(crate) async fn record(cluster: &Cluster, member: u64, named: Option<&str>) -> Result<(), Status> {
    if !is_news(&cluster.state(), member, named) {
        return Ok(());
    }
    let command = Command::NameWarehouse { member, location: named.map(str::to_owned) };
    cluster.change(command).await?.map_err(|why| rejected(&why))?;
    let state = cluster.state();
    let warehouse = state.warehouse().location();
    match state.warehouse().dissenters().next() {
        None => tracing::info!(warehouse, "the cluster's warehouse"),
        Some((member, named)) => tracing::warn!(
            warehouse,
            member = %format!("{member:x}"),
            named,
            "the masters' --warehouse differ: the cluster keeps its warehouse until they agree"
        ),
    }
    Ok(())
}

/// Whether this master's flag is about to be recorded. An application that came before would write its tables elsewhere.
pub(crate) fn is_awaited(cluster: &Cluster, state: &ClusterState) -> bool {
    let (me, named) = (cluster.member_id(), cluster.warehouse_flags().named(state));
    named.is_some() && state.warehouse().named_by(me) != named
}

/// For the wire: empty if the cluster has none.
pub(crate) fn location(state: &ClusterState) -> String {
    state.warehouse().location().unwrap_or_default().to_owned()
}

/// Each `database.table` of the cluster's warehouse that has a sync.
pub fn sync_targets(state: &ClusterState) -> impl Iterator<Item = (String, &AlwaysOn)> {
    let is_in_warehouse = |one: &AlwaysOn| {
        let warehouses = one.spec.conf.get("spark.sql.warehouse.dir").zip(state.warehouse().location());
        warehouses.is_none_or(|(own, shared)| firesteel_common::sync::locations_overlap(own, shared))
    };
    state.syncs().filter(move |(one, _)| is_in_warehouse(one)).flat_map(|(one, sync)| {
        let source = state.find_source(&sync.definition.source);
        let tables = source.map(|source| source.definition.targets(&sync.definition)).unwrap_or_default();
        tables.into_iter().map(move |table| (table, &**one))
    })
}

/// See `TellResponse.synced_tables`.
pub fn synced_tables(state: &ClusterState, caller: &ApplicationId) -> BTreeMap<String, String> {
    sync_targets(state)
        .filter(|(_, sync)| sync.is_started && sync.run.as_ref() != Some(caller))
        .map(|(table, sync)| (table, sync.spec.name.clone()))
        .collect()
}
