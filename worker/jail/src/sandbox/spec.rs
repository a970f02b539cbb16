//! What a supervisor is told to do for the isolation of its payload.

use super::axis::{Axis, State};
use super::cgroup::Home;
use super::facts::Means;
use super::files::FileRules;
use firesteel_common::PortRange;
use firesteel_shadow::AllowedHost;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

/// The default is what `--sandbox none` gives: nothing beyond the payload's session, limits and scratch directory.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Sandbox {
    /// What has to be in force before the payload is executed. Empty for a probe, which only wants to know.
    pub required: BTreeMap<Axis, State>,
    /// By what means; these, too, have to work each time.
    pub required_means: BTreeSet<Means>,
    /// A user id (and group id) of the application's own; root only.
    pub run_as: Option<u32>,
    /// With `run_as`: the group that owns the warehouse.
    pub warehouse_group: Option<u32>,
    pub drop_privileges: bool,
    pub namespaces: Namespaces,
    /// A mount namespace, with a private /proc if there is a pid namespace, too.
    pub mounts: bool,
    pub landlock: bool,
    /// TCP ports that the payload may listen on, beside any free one.
    pub ports: Option<PortRange>,
    /// TCP ports that the payload must not connect to, on whatever machine.
    pub refused_ports: BTreeSet<u16>,
    pub seccomp: bool,
    pub files: FileRules,
    pub groups: Option<Groups>,
    pub limits: Limits,
    /// For an executor of a shadow run: the only servers that its children reach.
    pub shadow_hosts: Option<Vec<AllowedHost>>,
}

impl Sandbox {
    /// Takes the disks from an executor, and the network from what it starts. `false` if this sandbox lacks the means.
    #[must_use]
    pub fn confine_to_shadow(&mut self, mut allowed_hosts: Vec<AllowedHost>) -> bool {
        // The supervisor connects for the payload, and Landlock does not hold the supervisor.
        allowed_hosts.retain(|host| !self.refused_ports.contains(&host.port));
        self.shadow_hosts = Some(allowed_hosts);
        self.files.is_read_only = true;
        self.mounts && self.drop_privileges && self.seccomp
    }
}

/// Whether the payload gets a pid namespace of its own, and who makes it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Namespaces {
    #[default]
    None,
    /// Made by root.
    Privileged,
    /// Made in a user namespace.
    User,
}

/// The control groups of one payload.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Groups {
    pub home: Home,
    /// The directory's name in each hierarchy; unique among the launches of the machine.
    pub name: String,
}

/// How much a payload may take. What is `None` is not limited.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Limits {
    pub memory: Option<MemoryLimit>,
    /// Processes and threads.
    pub pids_max: Option<u64>,
    /// Cores by which the payload is weighed against others.
    pub cpu_cores: Option<u32>,
    /// Whether those are also the most that it gets.
    pub cpu_hard: bool,
    /// The limit of each directory that is the payload's own.
    pub disk: Vec<DiskLimit>,
    /// The limit of any single file, also of a table that is written.
    pub file_bytes_max: Option<u64>,
    /// What must stay free on the scratch directory's disk, in bytes.
    pub free_floor_bytes: u64,
}

/// How much may be in a directory.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DiskLimit {
    pub dir: PathBuf,
    pub holds: Holds,
    pub bytes_max: u64,
}

/// What a directory is for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Holds {
    Scratch,
    /// Of the whole application.
    MapOutputs,
}

/// What was asked for, and what the process gets beyond it for its own code, stacks and buffers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct MemoryLimit {
    pub asked_bytes: u64,
    pub overhead_bytes: u64,
}

const OVERHEAD_BYTES_MIN: u64 = 384 << 20;

impl MemoryLimit {
    /// The overhead of Spark: a tenth, at least 384 MiB.
    pub fn for_memory_mib(mib: u64) -> Self {
        let asked_bytes = mib.saturating_mul(1 << 20);
        Self { asked_bytes, overhead_bytes: (asked_bytes / 10).max(OVERHEAD_BYTES_MIN) }
    }

    pub fn bytes(self) -> u64 {
        self.asked_bytes.saturating_add(self.overhead_bytes)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn overhead_is_a_tenth_and_at_least_384_mib() {
        let limit = |mib| MemoryLimit::for_memory_mib(mib).bytes() >> 20;
        assert_eq!(limit(512), 896);
        assert_eq!(limit(10_240), 11_264);
        assert_eq!(MemoryLimit::for_memory_mib(u64::MAX).bytes(), u64::MAX);
    }

    #[test]
    fn a_shadow_opens_no_port_that_the_worker_refuses() {
        let host = |port| AllowedHost { name: "vault".into(), addresses: Vec::new(), port };
        let mut sandbox = Sandbox { refused_ports: [80].into(), ..Sandbox::default() };

        let has_means = sandbox.confine_to_shadow(vec![host(80), host(443)]);

        assert_eq!((has_means, sandbox.shadow_hosts), (false, Some(vec![host(443)])));
    }

    #[test]
    fn no_orders_are_no_isolation() {
        assert_eq!(serde_json::from_str::<Sandbox>("{}").unwrap(), Sandbox::default());
    }
}
