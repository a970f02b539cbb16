//! Operators share their threads with the calls that start other executors' tasks and send them rows. One that computes without a break
//! leaves those executors idle. DataFusion's own breaks come every 128 batches.

use datafusion::execution::SendableRecordBatchStream;
use datafusion::physical_plan::stream::RecordBatchStreamAdapter;
use futures::{StreamExt, stream};
use std::time::{Duration, Instant};

/// Partitions that take turns more often push each other's hash tables out of the CPU's cache.
const SLICE_MAX: Duration = Duration::from_millis(10);

/// They grow with the work's age: others wait for this thread mostly right after it has begun.
#[derive(Debug, Default)]
pub struct TimeSlices {
    /// When the first began, and when this one ends.
    times: Option<(Instant, Instant)>,
}

impl TimeSlices {
    pub async fn yield_if_due(&mut self) {
        if self.times.is_none_or(|(_, end)| Instant::now() >= end) {
            tokio::task::yield_now().await;
            let now = Instant::now();
            let first = self.times.map_or(now, |(first, _)| first);
            self.times = Some((first, now + SLICE_MAX.min((now - first) / 16)));
        }
    }
}

/// The same batches, with breaks between them.
pub fn in_time_slices(batches: SendableRecordBatchStream) -> SendableRecordBatchStream {
    let schema = batches.schema();
    let sliced = stream::unfold((batches, TimeSlices::default()), |(mut batches, mut slices)| async {
        let batch = batches.next().await?;
        slices.yield_if_due().await;
        Some((batch, (batches, slices)))
    });
    Box::pin(RecordBatchStreamAdapter::new(schema, sliced.fuse()))
}
