//! Kubernetes and YARN, as the managers of the containers in which an application runs a cluster of its own.
//!
//! The [`allocator`] decides which containers there should be. A [`ContainerManager`] carries that out. README.md has the whole picture.

pub mod allocator;
mod conf;
pub mod kubernetes;
pub mod yarn;

pub use conf::{Role, SparkConf};

use async_trait::async_trait;
use firesteel_common::Resources;
use std::time::Duration;

/// The flag with which `submit` is started in a container. The next word says as what.
pub const ENTRYPOINT: &str = "--entrypoint";

/// What an executor's container finds in its environment, under the names that Spark's have.
pub const EXECUTOR_ID: &str = "SPARK_EXECUTOR_ID";
pub const EXECUTOR_CORES: &str = "SPARK_EXECUTOR_CORES";
pub const EXECUTOR_MEMORY: &str = "SPARK_EXECUTOR_MEMORY";

const RETRY_PAUSE: Duration = Duration::from_millis(500);

/// Each text is in the manager's own words, and may end with a hint.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ManagerError {
    #[error("{0}")]
    InvalidSetting(String),
    /// Retryable.
    #[error("{0}")]
    Unreachable(String),
    /// Retryable, because other applications end.
    #[error("{0}")]
    QuotaExceeded(String),
    /// The login is not accepted, or lacks a right.
    #[error("{0}")]
    Forbidden(String),
    #[error("{0}")]
    Rejected(String),
    /// The manager does not know the application, or this attempt of it, any more.
    #[error("{0}")]
    NotFound(String),
}

/// One executor's container. Its number counts from 1, and is never used twice.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Container {
    pub number: u32,
    pub state: ContainerState,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ContainerState {
    Pending(Option<Obstacle>),
    Running,
    /// `is_failure` is false where the manager or an operator has taken the container away.
    Ended {
        cause: String,
        is_failure: bool,
    },
}

/// Why a container has not started.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Obstacle {
    pub cause: String,
    /// Waiting will probably not help, as with an image that cannot be pulled. It does help where the cluster is full.
    pub is_error: bool,
}

/// How an application has ended.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub enum Outcome {
    Succeeded,
    Failed(String),
    Killed(String),
}

#[async_trait(?Send)]
pub trait ContainerManager {
    /// Asks for a container whose worker offers `size`. The manager adds the overhead.
    async fn request(&mut self, number: u32, size: Resources) -> Result<(), ManagerError>;
    /// Stops the container, or takes the request back. It is not listed afterwards.
    async fn release(&mut self, number: u32) -> Result<(), ManagerError>;
    async fn list(&mut self) -> Result<Vec<Container>, ManagerError>;
    /// Leaves no container, and tells the manager the outcome if it keeps one.
    async fn finish(&mut self, outcome: &Outcome) -> Result<(), ManagerError>;
}

/// Repeats a request while the manager is [unreachable](ManagerError::Unreachable), for at most so long.
pub async fn retry<T>(
    patience: Duration,
    mut request: impl AsyncFnMut() -> Result<T, ManagerError>,
) -> Result<T, ManagerError> {
    let deadline = tokio::time::Instant::now() + patience;
    loop {
        match request().await {
            Err(ManagerError::Unreachable(_)) if tokio::time::Instant::now() < deadline => {
                tokio::time::sleep(RETRY_PAUSE).await;
            }
            answer => return answer,
        }
    }
}

fn executor_variables(number: u32, size: Resources, container_mib: u64) -> [(String, String); 4] {
    [
        // The engine reads it, to let Python use the overhead.
        ("CONTAINER_MEMORY_MIB".to_owned(), container_mib.to_string()),
        (EXECUTOR_ID.to_owned(), number.to_string()),
        (EXECUTOR_CORES.to_owned(), size.cores.to_string()),
        (EXECUTOR_MEMORY.to_owned(), format!("{}m", size.memory_mib)),
    ]
}
