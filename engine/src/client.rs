//! For programs that are applications of their own (`submit ./program`): who they are, and SQL on executors.
//!
//! ```no_run
//! # async fn main() -> Result<(), firesteel_engine::client::ClientError> {
//! use firesteel_engine::client::Application;
//!
//! let application = Application::inherited()?;
//! let session = application.session(Some(4)).await?;
//! session.sql("CREATE TEMPORARY VIEW orders USING parquet OPTIONS (path '/data/orders')").await?;
//! for batch in session.sql("SELECT status, count(*) FROM orders GROUP BY status").await?.batches {
//!     println!("{batch:?}");
//! }
//! # Ok(())
//! # }
//! ```
//!
//! The program's exit code is the application's result, so there is nothing to report at the end.
//!
//! Statements may run at once, as with `futures::join!`. Of those that run in stages `firesteel.scheduler.mode` says whose tasks come first.

pub use crate::spark::program::{Rows, Session};
pub use firesteel_driver::QueryRows;
pub use firesteel_driver::error::ClientError;

use crate::driver::{Attached, launch};
use firesteel_common::{ApplicationId, PROGRAM_ENVIRONMENT, ProgramLaunch};
use futures::future::BoxFuture;
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use tokio::runtime::{Handle, RuntimeFlavor};

/// What this process was started with.
#[derive(Debug)]
pub struct Application {
    launch: ProgramLaunch,
}

impl Application {
    /// Reads what the process inherited from the worker or the `submit` that started it. Possible once.
    ///
    /// # Errors
    /// [`ClientError::NotLaunched`] when the process was not started so.
    pub fn inherited() -> Result<Self, ClientError> {
        static TAKEN: AtomicBool = AtomicBool::new(false);
        let fd = std::env::var(PROGRAM_ENVIRONMENT.launch_fd).ok().and_then(|text| text.parse().ok());
        let fd = fd.ok_or(ClientError::NotLaunched)?;
        if TAKEN.swap(true, Ordering::Relaxed) {
            return Err(ClientError::Taken);
        }
        Ok(Self { launch: launch::document(fd)? })
    }

    pub fn id(&self) -> &ApplicationId {
        &self.launch.application
    }

    /// The masters' URL.
    pub fn master(&self) -> &str {
        &self.launch.master
    }

    /// The settings that it was submitted with.
    pub fn conf(&self) -> &BTreeMap<String, String> {
        &self.launch.conf
    }

    /// The memory that it was granted, in MiB.
    pub fn memory_mib(&self) -> u64 {
        self.launch.memory_mib
    }

    /// Its private working directory, with the files that were sent along.
    pub fn directory(&self) -> &Path {
        &self.launch.scratch_dir
    }

    /// A session on executors: on so many of those that `submit` described (`--executor-cores`, `--executor-memory`), or with
    /// `None` on as many as it was submitted for. Returns once the master knows; statements wait for the executors.
    pub fn session(self, executors: Option<u32>) -> BoxFuture<'static, Result<Session, ClientError>> {
        // Boxed, it is compiled here and not in every program again.
        Box::pin(self.begin(executors))
    }

    async fn begin(self, executors: Option<u32>) -> Result<Session, ClientError> {
        if Handle::current().runtime_flavor() == RuntimeFlavor::CurrentThread {
            return Err(ClientError::Runtime);
        }
        let attached = Attached::to_master(&self.launch, executors)?;
        crate::local_executor::start(&self.launch, &attached)
            .map_err(|error| ClientError::Ended(error.to_string()))?;
        let mut view = attached.view.clone();
        let target = match view.wait_for(|view| view.executors.is_some() || view.stop.is_some()).await {
            Ok(told) => match &told.stop {
                None => told.target,
                Some(reason) => return Err(ClientError::Ended(reason.clone())),
            },
            // The link ends only after it has said stop.
            Err(_) => return Err(ClientError::Ended("the line to the master is closed".to_owned())),
        };
        if target == 0 {
            return Err(ClientError::NoExecutors);
        }
        Session::begin(self.launch, attached)
    }
}
