//! Free space on the masters' disks. A leader whose disk is full can take no script, so it hands over.

use crate::cluster::Cluster;
use crate::peers::artifacts::client;
use firesteel_proto::v1::{DiscoverRequest, DiskSpace};
use futures::future::join_all;
use std::time::Duration;

const INTERVAL: Duration = Duration::from_secs(5);

/// Of other masters only the leader knows it, as last heard.
pub fn of_master(cluster: &Cluster, id: u64) -> Option<DiskSpace> {
    if id == cluster.member_id() { cluster.artifacts().disk() } else { cluster.soft().master_disk(id) }
}

/// Runs until the master stops.
pub async fn run(cluster: Cluster) {
    let watching = async {
        loop {
            tokio::time::sleep(INTERVAL).await;
            if cluster.must_lead().is_ok() {
                check(&cluster).await;
            }
        }
    };
    cluster.stopping().run_until_cancelled(watching).await;
}

async fn check(cluster: &Cluster) {
    let others = cluster.addresses().all().into_keys().filter(|id| *id != cluster.member_id());
    let answers =
        join_all(others.map(|id| async move {
            Some((id, tokio::time::timeout(INTERVAL, ask(cluster, id)).await.ok()??))
        }));

    let mut successor = None;
    for (id, disk) in answers.await.into_iter().flatten() {
        if !disk.is_full() && cluster.members().borrow().voters.contains(&id) {
            successor = Some(id);
        }
        cluster.soft().set_master_disk(id, disk);
    }

    if let Some(disk) = cluster.artifacts().disk().filter(DiskSpace::is_full)
        && successor.is_some()
    {
        let outcome = cluster.transfer_leadership(successor).await;
        tracing::warn!(%disk, ?outcome, "the disk is full: another master shall lead");
    }
}

async fn ask(cluster: &Cluster, id: u64) -> Option<DiskSpace> {
    client(cluster, id).await.ok()?.discover(DiscoverRequest {}).await.ok()?.into_inner().disk
}
