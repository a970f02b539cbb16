//! All that may differ between the names of the program. A job means the same under each of them.

/// One name's row. `invocation.rs` has the others.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct NameDefaults {
    pub master: DefaultMaster,
    pub cluster_mode: ClusterMode,
    /// Whether a cluster-mode application is announced with Spark's id of a driver, which schedulers look for.
    pub prints_driver_id: bool,
    /// Whether any file is a script of SQL, whose results are printed as Hive prints them.
    pub is_hive_cli: bool,
    /// Whether a `local:` file that this machine has too is sent along. Otherwise the worker's is always meant.
    pub sends_local_uris: bool,
}

impl NameDefaults {
    pub const SUBMIT: Self = Self {
        master: DefaultMaster::None,
        cluster_mode: ClusterMode::Waits,
        prints_driver_id: false,
        is_hive_cli: false,
        sends_local_uris: false,
    };
}

impl Default for NameDefaults {
    fn default() -> Self {
        Self::SUBMIT
    }
}

/// Where a job runs if no setting names a master.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DefaultMaster {
    /// SQL and programs are refused, and the rest runs in local mode.
    None,
    /// Where Spark's variable `MASTER` says, or in local mode.
    Local,
    /// The same, but the cluster of `firesteel start` comes before local mode.
    OwnCluster,
}

/// What the command does once it has submitted a cluster-mode application to a standing cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ClusterMode {
    Waits,
    /// It returns, unless a setting says to wait.
    Returns,
    /// The command has only client mode.
    Refused,
}
