//! How many rows leave a statement's scans and joins. Unlike times, these numbers hardly depend on the machine.

use crate::cluster::Cluster;
use firesteel_proto::v1::client_client::ClientClient;
use firesteel_proto::v1::{JobProgress, ListApplicationsRequest, WatchApplicationRequest};
use serde::Deserialize;
use std::iter::Sum;
use std::thread::JoinHandle;
use std::time::Duration;

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
pub struct Flow {
    pub scanned: u64,
    pub joined: u64,
}

impl Flow {
    fn of(job: &JobProgress) -> Self {
        let rows = |kind: &str| {
            let operators = job.stages.iter().flat_map(|stage| &stage.work).flat_map(|work| &work.operators);
            operators.filter(|operator| operator.name.starts_with(kind)).map(|operator| operator.rows).sum()
        };
        Self { scanned: rows("scan"), joined: rows("join") }
    }
}

impl Sum for Flow {
    fn sum<I: Iterator<Item = Self>>(flows: I) -> Self {
        flows.fold(Self::default(), |a, b| Self {
            scanned: a.scanned + b.scanned,
            joined: a.joined + b.joined,
        })
    }
}

/// The flow of each statement of the cluster's first application, which may be still to come. It is watched while it runs, because
/// the status of a long script lacks the operators of its first statements.
pub fn of_first_application(cluster: &Cluster) -> JoinHandle<Vec<Flow>> {
    let masters = cluster.ask_masters();
    let watch = async move {
        let mut client = ClientClient::new(masters.leader().await.expect("a master leads").channel);
        let application_id = loop {
            let list = client.list_applications(ListApplicationsRequest {}).await.expect("a list");
            match list.into_inner().applications.pop() {
                Some(first) => break first.application_id,
                None => tokio::time::sleep(Duration::from_millis(50)).await,
            }
        };
        let updates = client.watch_application(WatchApplicationRequest { application_id }).await;
        let (mut updates, mut flows) = (updates.expect("a watch").into_inner(), Vec::new());
        while let Some(status) = updates.message().await.expect("an update") {
            let jobs = status.progress.unwrap_or_default().jobs;
            flows.resize(jobs.len().max(flows.len()), Flow::default());
            flows.iter_mut().zip(&jobs).for_each(|(known, job)| *known = Flow::of(job).max(*known));
        }
        flows
    };
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
    std::thread::spawn(move || runtime.block_on(watch))
}
