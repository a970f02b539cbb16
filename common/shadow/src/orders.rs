//! What `submit` tells the supervisor of a shadow run, and on a cluster its workers and executors.

use serde::{Deserialize, Serialize};
use std::net::IpAddr;
use std::path::PathBuf;

/// The supervisor's first argument. [`Orders`] follow as JSON, and then the engine's command line.
pub const SUPERVISOR_FLAG: &str = "--shadow";

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Orders {
    pub directory: PathBuf,
    /// Directories below which the job writes although they belong to another user or group.
    pub shared_directories: Vec<PathBuf>,
    pub allowed_hosts: Vec<AllowedHost>,
    /// The only descriptor that the engine inherits, beside the standard ones.
    pub launch_fd: Option<i32>,
}

/// As JSON, the value of the setting `firesteel.shadow.executors`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ExecutorOrders {
    /// See [`ShadowDirectory::store`](crate::ShadowDirectory::store).
    pub store: String,
    pub allowed_hosts: Vec<AllowedHost>,
}

/// A server that user code may connect to.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AllowedHost {
    pub name: String,
    pub addresses: Vec<IpAddr>,
    pub port: u16,
}
