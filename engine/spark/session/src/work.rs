//! The thread on which a statement is planned. It may block, and can be cancelled.

use crate::errors::internal;
use firesteel_spark_tree::Condition;
use std::future::Future;
use tokio::runtime::Handle;
use tokio::sync::watch;

/// Plans are trees, and whoever reads one goes down it: [`crate::errors::DEPTH_MAX`] says how deep. Only pages that are touched take memory.
const STACK: usize = 256 << 20;

/// The steps of something that blocks and may be cancelled.
pub struct Work {
    pub(crate) runtime: Handle,
    cancelled: watch::Receiver<bool>,
}

impl Work {
    /// Waits for a future, unless the work is cancelled: then it is dropped.
    pub fn wait<T>(&self, future: impl Future<Output = T>) -> Result<T, Condition> {
        let mut cancelled = self.cancelled.clone();
        self.runtime.block_on(async {
            tokio::select! {
                biased;
                Ok(_) = cancelled.wait_for(|cancelled| *cancelled) => Err(canceled()),
                value = future => Ok(value),
            }
        })
    }
}

fn canceled() -> Condition {
    Condition::new("OPERATION_CANCELED", "HY008", "the operation has been cancelled")
}

pub fn spawn(
    cancelled: watch::Receiver<bool>,
    work: impl FnOnce(&Work) + Send + 'static,
) -> Result<(), Condition> {
    let work_with = Work { runtime: Handle::current(), cancelled };
    let thread = std::thread::Builder::new().name("spark".to_owned()).stack_size(STACK);
    let started = thread.spawn(move || work(&work_with));
    started.map(drop).map_err(|error| internal(format!("cannot start a thread for the query: {error}")))
}

/// Answers a question about a plan, which is read on a thread of its own, too. Dropped, the question is cancelled.
pub async fn ask<T: Send + 'static>(
    question: impl FnOnce(&Work) -> Result<T, Condition> + Send + 'static,
) -> Result<T, Condition> {
    let (answer, answered) = tokio::sync::oneshot::channel();
    let cancel = watch::Sender::new(false);
    spawn(cancel.subscribe(), move |steps| drop(answer.send(question(steps))))?;
    let _cancelled_when_dropped = CancelOnDrop(cancel);
    answered.await.map_err(|_| internal("the server has failed at this question: its log says more"))?
}

struct CancelOnDrop(watch::Sender<bool>);

impl Drop for CancelOnDrop {
    fn drop(&mut self) {
        self.0.send_replace(true);
    }
}
