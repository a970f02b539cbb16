//! Workers that applications leave out.

use super::Gauges;
use crate::View;
use firesteel_common::exclusion::ExclusionReason;
use std::fmt::Write;

const NAME: &str = "firesteel_worker_exclusions";

pub(super) fn add(view: &View, out: &mut Gauges) {
    out.family(NAME, "Applications that leave a worker out. A worker without any has no line.");
    for worker in view.published.state.alive_workers() {
        for reason in ExclusionReason::ALL {
            let count = worker.exclusions_at(view.now_ms).filter(|(_, known)| known.reason == reason).count();
            if count > 0 {
                let _ = writeln!(
                    out.0,
                    "{NAME}{{worker=\"{}\",reason=\"{}\"}} {count}",
                    worker.id,
                    reason.code()
                );
            }
        }
    }
}
