//! How far a running query is: asks its executors what they have measured, and tells the progress board.

pub mod forecast;
pub mod outline;
pub mod work;

use crate::driver::cluster::ClusterBackend;
use crate::driver::prepare::Prepared;
use firesteel_proto::v1::tasks_client::TasksClient;
use firesteel_proto::v1::{MeasureRequest, TaskName};
use firesteel_runtime::settings::Mode;
use forecast::Forecaster;
use futures::future::join_all;
use std::collections::HashMap;
use std::time::{Duration, Instant};
use work::Work;

const INTERVAL: Duration = Duration::from_millis(400);
/// An executor that is slower to answer tells its numbers the next time.
const PATIENCE: Duration = Duration::from_secs(2);
/// The end of a statement waits so long at most for the last numbers.
const LAST_PATIENCE: Duration = Duration::from_millis(500);

/// Measures one run of a query.
pub struct Metering<'a> {
    cluster: &'a ClusterBackend,
    job: u32,
    query: String,
    is_pipelined: bool,
    work: Work,
    forecaster: Forecaster,
    started: Instant,
    /// By executor: the tasks whose ends it has told last, and may forget.
    ended: HashMap<u32, Vec<TaskName>>,
}

impl<'a> Metering<'a> {
    pub fn new(cluster: &'a ClusterBackend, job: u32, run: &Prepared) -> Self {
        Self {
            cluster,
            job,
            query: format!("{:032x}", run.graph.query),
            is_pipelined: run.choice.mode != Mode::Staged,
            work: Work::new(run.stages.clone()),
            forecaster: Forecaster::default(),
            started: Instant::now(),
            ended: HashMap::new(),
        }
    }

    /// Measures while `query` runs, and once more at its end.
    pub async fn during<T>(mut self, query: impl Future<Output = T>) -> T {
        let measuring = async {
            loop {
                tokio::time::sleep(INTERVAL).await;
                self.measure(false).await;
            }
        };
        let outcome = tokio::select! {
            outcome = query => outcome,
            never = measuring => never,
        };
        self.measure(true).await;
        outcome
    }

    async fn measure(&mut self, is_last: bool) {
        let ClusterBackend { channels, reach, board, .. } = self.cluster;
        let asked = reach.running().into_iter().map(|executor| {
            let known = self.ended.remove(&executor.number).unwrap_or_default();
            let request = MeasureRequest { query: self.query.clone(), known, is_last };
            tokio::time::timeout(if is_last { LAST_PATIENCE } else { PATIENCE }, async move {
                let channel = channels.channel(&executor.address).await.ok()?;
                let answer =
                    TasksClient::new(channel).max_decoding_message_size(usize::MAX).measure(request).await;
                Some((executor.number, answer.ok()?.into_inner().tasks))
            })
        });
        for (executor, tasks) in join_all(asked).await.into_iter().flatten().flatten() {
            self.ended.insert(
                executor,
                tasks.iter().filter(|task| task.has_ended).filter_map(|task| task.name).collect(),
            );
            if self.is_pipelined {
                board.tasks_measured(self.job, &tasks);
            }
            tasks.into_iter().for_each(|task| self.work.add(task));
        }
        let (stages, share) = self.work.sum();
        let scanned = firesteel_proto::progress::scanned(stages.values());
        board.work_measured(self.job, stages, self.forecaster.next(self.started.elapsed(), share, scanned));
    }
}
