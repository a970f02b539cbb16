//! Requests that need a feature level. A cluster that is new, or newly upgraded, gets its level some moments after it has a leader:
//! whoever comes before that waits, or is told to come again, and is not refused.

use crate::cluster::{Cluster, rejected};
use crate::consensus::{ProposeError, Published};
use firesteel_master_core::{ClusterState, Command, FEATURE_LEVEL, LOWEST_WORKING_LEVEL, Rejection};
use std::time::Duration;
use tonic::Status;

/// A rise takes two writes to the log.
const PATIENCE: Duration = Duration::from_secs(2);

/// The level that the cluster has or is about to get. The master `me` counts by its build: its record may be missing, or an older build's.
pub fn known_to_all(state: &ClusterState, me: u64) -> u32 {
    let others = state.members().filter(|member| member.id != me);
    others.map(|member| member.feature_level).fold(FEATURE_LEVEL, u32::min)
}

/// As [`rejected`]. The level that was needed decides, not the one that the state has: that may have risen since the rejection.
pub fn refusal(state: &ClusterState, me: u64, why: &Rejection) -> Status {
    match why {
        Rejection::LevelTooLow { needed, .. } if *needed <= known_to_all(state, me) => {
            Status::unavailable(why.to_string())
        }
        why => rejected(why),
    }
}

/// Waits until the level is what all masters know, and the first queues and the warehouse, which come with it, are there.
pub(crate) async fn settle(cluster: &Cluster) {
    let is_settled = |state: &ClusterState| {
        state.feature_level() >= known_to_all(state, cluster.member_id())
            && !crate::queues::are_awaited(cluster, state)
            && !crate::warehouse::is_awaited(cluster, state)
    };
    let _ = tokio::time::timeout(PATIENCE, cluster.published().wait_for(|now| is_settled(&now.state))).await;
}

/// To be asked before anything of the level `needed` is proposed: a master of an older build would apply it otherwise. `what` is a plural.
pub(crate) async fn require(cluster: &Cluster, needed: u32, what: &str) -> Result<(), Status> {
    if cluster.state().feature_level() < needed {
        settle(cluster).await;
    }
    let state = cluster.state();
    match state.feature_level() {
        current if current >= needed => Ok(()),
        current => {
            let why = Rejection::LevelTooLow { what: what.to_owned(), needed, current };
            Err(refusal(&state, cluster.member_id(), &why))
        }
    }
}

/// Whether the level can only rise through such a command.
fn changes_members(command: &Command) -> bool {
    matches!(
        command,
        Command::PutMember { .. }
            | Command::RemoveMember { .. }
            | Command::SetNonVoter { .. }
            | Command::SetFeatureLevel { .. }
    )
}

/// Why a cluster takes nothing but changes of its members, if that is so.
pub fn why_not_working(state: &ClusterState, me: u64) -> Option<String> {
    if state.feature_level() >= LOWEST_WORKING_LEVEL {
        return None;
    }

    let old = state.members().find(|member| member.id != me && member.feature_level < LOWEST_WORKING_LEVEL);
    Some(old.map_or_else(
        || "the masters have yet to agree on their feature level: try again".to_owned(),
        |old| {
            let address = &old.client_address;
            format!("the master at {address} last ran release 0.3 or an older one: upgrade or remove it")
        },
    ))
}

/// Holds commands back until the cluster has [`LOWEST_WORKING_LEVEL`], so that no caller asks for a lower one.
pub(crate) async fn admit(cluster: &Cluster, commands: &[Command]) -> Result<(), ProposeError> {
    if commands.iter().all(changes_members) {
        return Ok(());
    }

    let obstacle = |now: &Published| why_not_working(&now.state, cluster.member_id()).filter(|_| now.leader);
    let mut published = cluster.published();
    let _ = tokio::time::timeout(PATIENCE, published.wait_for(|now| obstacle(now).is_none())).await;
    obstacle(&published.borrow()).map_or(Ok(()), |why| Err(ProposeError::NotYet(why)))
}
