//! Which of the workers with room is the best: processes are spread out (Spark's `spreadOut`), unless their queue packs them.

use super::fit::Offer;
use crate::state::Application;
use firesteel_common::WorkerId;
use std::cmp::Reverse;
use std::collections::BTreeMap;

/// How many live executors an application has on each worker.
pub(super) type ExecutorsByWorker<'a> = BTreeMap<&'a WorkerId, u32>;

pub(super) fn executors_by_worker(app: &Application) -> ExecutorsByWorker<'_> {
    let mut counts = ExecutorsByWorker::new();
    for (_, executor) in app.live_executors() {
        *counts.entry(&executor.worker).or_default() += 1;
    }
    counts
}

/// The least is the best: the most free cores, then the most free memory, then the fewest executors of the application, then the
/// first id. Workers that could not launch something come last.
pub(super) fn rank<'a>(offer: &Offer<'a>, own: &ExecutorsByWorker<'_>, packs: bool) -> impl Ord + use<'a> {
    let executors = own.get(&offer.worker.id).copied().unwrap_or(0);
    let fullest = packs.then_some((offer.free.cores, offer.free.memory_mib));
    (
        offer.is_suspect,
        fullest,
        Reverse(offer.free.cores),
        Reverse(offer.free.memory_mib),
        executors,
        &offer.worker.id,
    )
}
