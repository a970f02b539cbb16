//! The build side of a broadcast join is fetched and built once for all tasks of an executor.
//!
//! A range join shares only the rows. A nested loop shares nothing: it compares each of them with all of a task's rows anyway.

use super::build::BuildSide;
use super::{Building, TABLE_ROW_BYTES, shared, words};
use crate::bounded::Plan;
use crate::fallback::Batches;
use crate::spill::{Gathered, Spills};
use datafusion::error::{DataFusionError, Result};
use datafusion::physical_plan::ExecutionPlan;
use datafusion::physical_plan::joins::HashJoinExec;
use futures::StreamExt;
use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::Duration;

/// So long a build side outlasts its last task. The next task of the stage comes sooner, and no message is needed to free the memory.
const LINGER: Duration = Duration::from_secs(1);
/// With fewer rows each task builds a table of its own in a millisecond, and DataFusion's gives scans a better filter.
const SHARED_TABLE_ROWS_MIN: usize = 10_000;

/// Of one executor. Cloning shares it.
#[derive(Clone, Default)]
pub struct BroadcastCache(Arc<Mutex<HashMap<String, Weak<Building<Broadcast>>>>>);

/// Gives equal names to plans that have the same rows in all tasks, and none to any other plan.
pub type BroadcastNames = Box<dyn Fn(&Arc<dyn ExecutionPlan>) -> Option<String> + Send + Sync>;

/// An extension of a task's session.
pub struct TaskBroadcasts {
    pub cache: BroadcastCache,
    pub name_of: BroadcastNames,
    /// Whether our hash table may stand in for DataFusion's, which cannot be shared.
    pub may_use_words: bool,
}

pub(super) enum Broadcast {
    Table {
        side: Arc<BuildSide>,
        rows: Gathered,
    },
    /// Each task builds its table from them.
    Rows(Gathered),
    /// Each task reads it, and spills.
    TooLarge(Begun),
}

/// The rows of the task that has begun to read them. Its operators can run only once, so it goes on with these.
pub(super) struct Begun {
    join: Weak<dyn ExecutionPlan>,
    rows: Mutex<Option<Batches>>,
}

impl Broadcast {
    /// For a task that builds a table of its own.
    pub fn rows_for(&self, join: &Plan, spills: &Spills) -> Result<Batches> {
        match self {
            Self::Table { rows, .. } | Self::Rows(rows) => {
                Ok(futures::stream::iter(rows.batches.clone()).map(Ok).boxed())
            }
            Self::TooLarge(begun) => begun.take_for(join).map_or_else(|| build_input(join, spills), Ok),
        }
    }
}

fn build_input(join: &Plan, spills: &Spills) -> Result<Batches> {
    Ok(join.children()[0].execute(0, Arc::clone(&spills.context))?.boxed())
}

impl Begun {
    fn take_for(&self, join: &Plan) -> Option<Batches> {
        let mut rows = self.rows.lock().unwrap_or_else(PoisonError::into_inner);
        // Those of a task that has been cancelled would hold memory until the stage ends.
        rows.take_if(|_| {
            std::ptr::addr_eq(self.join.as_ptr(), Arc::as_ptr(join)) || self.join.strong_count() == 0
        })
    }
}

/// Keeps a broadcast in memory.
pub(super) struct Lease(Arc<Building<Broadcast>>);

impl Drop for Lease {
    fn drop(&mut self) {
        let building = Arc::clone(&self.0);
        if let Ok(runtime) = tokio::runtime::Handle::try_current() {
            runtime.spawn(async move {
                tokio::time::sleep(LINGER).await;
                drop(building);
            });
        }
    }
}

impl BroadcastCache {
    fn entries(&self) -> MutexGuard<'_, HashMap<String, Weak<Building<Broadcast>>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The first task that asks begins to read. Whoever waits for it goes on with that, also when the first is cancelled.
    pub(super) async fn get(
        &self,
        name: &str,
        join: &Plan,
        spills: &Spills,
        uses_words: bool,
    ) -> Result<(Arc<Broadcast>, Lease)> {
        let on = join.downcast_ref::<HashJoinExec>().map(HashJoinExec::on);
        let keys = Vec::from_iter(on.into_iter().flatten().map(|(key, _)| key));
        let key = format!("{name} {keys:?} {uses_words}");
        let lease = {
            let mut entries = self.entries();
            entries.retain(|_, entry| entry.strong_count() > 0);
            Lease(entries.get(&key).and_then(Weak::upgrade).unwrap_or_else(|| {
                let building = Arc::new(shared(read(Arc::clone(join), spills.clone(), uses_words)));
                entries.insert(key.clone(), Arc::downgrade(&building));
                building
            }))
        };

        match Building::clone(&lease.0).await {
            Ok(broadcast) => Ok((broadcast, lease)),
            Err(error) => {
                self.entries().retain(|_, entry| entry.as_ptr() != Arc::as_ptr(&lease.0));
                Err(DataFusionError::Shared(error))
            }
        }
    }
}

async fn read(join: Plan, spills: Spills, uses_words: bool) -> Result<Broadcast> {
    let mut input = build_input(&join, &spills)?;
    let mut rows = Gathered::new(&spills, TABLE_ROW_BYTES);
    if !rows.fill(&mut input).await? {
        let rows = Mutex::new(Some(rows.into_stream().chain(input).boxed()));
        return Ok(Broadcast::TooLarge(Begun { join: Arc::downgrade(&join), rows }));
    }

    if uses_words
        && rows.rows >= SHARED_TABLE_ROWS_MIN
        && let Some(join) = join.downcast_ref()
        && let Some(side) = words(join, &mut rows)?
    {
        return Ok(Broadcast::Table { side, rows });
    }
    rows.budget.reservation.resize(rows.held_bytes() - rows.rows * TABLE_ROW_BYTES);
    Ok(Broadcast::Rows(rows))
}
