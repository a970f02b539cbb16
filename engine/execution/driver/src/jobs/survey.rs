//! After a pipelined query has lost a connection though all its executors live: which host is at fault?
//!
//! The error has come through other executors as text, and no longer says who could not reach whom. So the hosts are asked.

use crate::cluster::ClusterBackend;
use crate::fleet::Executor;
use crate::jobs::health::{Cut, common_end};
use crate::jobs::hosts::{self, Route, Verdict};
use firesteel_common::exclusion::ExclusionReason;
use futures::future::join_all;
use std::collections::BTreeMap;
use std::time::Instant;

/// Each host tries so many others, so that the calls grow with the hosts and not with their pairs.
const PEERS_TRIED: usize = 3;

struct Host {
    worker: String,
    /// Of the worker's own service.
    address: String,
    executor: String,
}

/// Excludes the hosts whose port is closed, and one that is cut off from others.
pub async fn exclude_unreachable(cluster: &ClusterBackend, executors: &[Executor]) {
    let addresses = cluster.view.borrow().hosts.clone();
    let by_worker = BTreeMap::from_iter(executors.iter().map(|executor| (&executor.worker, executor)));
    let all = Vec::from_iter(by_worker.into_iter().filter_map(|(worker, executor)| {
        let address = addresses.get(worker)?.clone();
        Some(Host { worker: worker.clone(), address, executor: executor.address.clone() })
    }));
    if all.len() < 2 {
        return;
    }

    let verdicts = join_all(all.iter().map(|host| await_worker(cluster, host))).await;
    let mut answering = Vec::new();
    for (host, verdict) in all.iter().zip(verdicts) {
        match verdict {
            Verdict::Closed => {
                cluster.reach.exclude(&host.worker, ExclusionReason::PortClosed);
            }
            Verdict::AllLost => {}
            _ => answering.push(host),
        }
    }

    let cuts = hosts::cut_routes(&cluster.channels, routes(&answering)).await;
    if let Some(worker) = common_end(&cuts, Instant::now()) {
        cluster.reach.exclude(&worker, ExclusionReason::CutOff);
    }
}

/// A daemon that is being started again gets its time.
async fn await_worker(cluster: &ClusterBackend, host: &Host) -> Verdict {
    let executors = std::slice::from_ref(&host.executor);
    let mut away_since: Option<Instant> = None;
    loop {
        let application = cluster.application.to_string();
        let answers =
            hosts::look(&cluster.channels, &cluster.reach, &host.address, executors, application).await;
        let verdict = hosts::judge(answers, away_since.map(|since| since.elapsed()));
        if verdict != Verdict::Open {
            return verdict;
        }
        away_since.get_or_insert_with(Instant::now);
        tokio::time::sleep(hosts::LOOK_AGAIN).await;
    }
}

/// From each host to the next ones in a ring. Streams go to an executor's port, and cached rows come from its worker's.
fn routes(hosts: &[&Host]) -> Vec<Route> {
    let mut routes = Vec::new();
    for (index, reader) in hosts.iter().enumerate() {
        for source in hosts.iter().cycle().skip(index + 1).take(PEERS_TRIED.min(hosts.len() - 1)) {
            routes.extend([&source.address, &source.executor].map(|target| Route {
                ends: Cut { reader: reader.worker.clone(), source: source.worker.clone() },
                executor: reader.executor.clone(),
                target: target.clone(),
            }));
        }
    }
    routes
}
