//! A result waits in the driver, on its disk beyond some megabytes.

use arrow::array::{Int64Array, RecordBatch};
use datafusion::execution::disk_manager::{DiskManagerBuilder, DiskManagerMode};
use datafusion::execution::runtime_env::{RuntimeEnv, RuntimeEnvBuilder};
use firesteel_engine::driver::held_rows::HeldRows;
use futures::TryStreamExt;
use std::sync::Arc;

/// Pushes batches of a mebibyte until there is no more room, and checks that all come back. Returns how many there were.
async fn held_mib(runtime: &Arc<RuntimeEnv>, bytes_max: u64, is_on_disk: bool) -> usize {
    let mut held = HeldRows::new(Arc::clone(runtime), bytes_max);
    let mut pushed = Vec::new();
    for number in 0.. {
        let column = Arc::new(Int64Array::from(vec![number; 1 << 17]));
        let batch = RecordBatch::try_from_iter([("n", column as _)]).unwrap();
        pushed.push(batch.clone());
        if !held.push(batch) {
            break;
        }
    }
    assert_eq!(runtime.disk_manager.spilling_progress().active_files_count > 0, is_on_disk);
    assert!(held.release().try_collect::<Vec<_>>().await.unwrap() == pushed);
    pushed.len()
}

#[tokio::test]
async fn rows_come_back_in_their_order_from_memory_and_from_the_disk() {
    let runtime = Arc::new(RuntimeEnv::default());
    assert_eq!(held_mib(&runtime, 0, false).await, 1);
    assert_eq!(held_mib(&runtime, 3 << 20, false).await, 3);
    assert_eq!(held_mib(&runtime, 40 << 20, true).await, 40);
}

#[tokio::test]
async fn without_a_disk_the_rows_leave_sooner_and_none_is_lost() {
    let no_disk = DiskManagerBuilder::default().with_mode(DiskManagerMode::Disabled);
    let runtime = RuntimeEnvBuilder::new().with_disk_manager_builder(no_disk).build_arc().unwrap();
    assert_eq!(held_mib(&runtime, 1 << 30, false).await, 17);
}
