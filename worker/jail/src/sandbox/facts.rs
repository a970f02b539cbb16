//! What the steps of a launch did, and the table that follows from it.

use super::axis::{Axis, State, Table};
use super::ports;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::fmt;

/// How one means of isolation went.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Outcome {
    Done,
    /// Nobody asked for it.
    #[default]
    Skipped,
    Failed(String),
}

impl Outcome {
    pub fn is_done(&self) -> bool {
        *self == Self::Done
    }

    pub fn of<T, E: std::fmt::Display>(result: Result<T, E>) -> Self {
        match result {
            Ok(_) => Self::Done,
            Err(error) => Self::Failed(error.to_string()),
        }
    }

    /// Why it is not there, in words.
    fn why_not<'a>(&'a self, skipped: &'a str) -> &'a str {
        match self {
            Self::Done => "",
            Self::Skipped => skipped,
            Self::Failed(why) => why,
        }
    }
}

/// One thing that isolates; an axis may rest on several.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Means {
    OwnUser,
    Unprivileged,
    PidNamespace,
    Mounts,
    Landlock,
    Seccomp,
    MemoryGroup,
    PidsGroup,
    CpuGroup,
    KillGroup,
}

impl Means {
    pub const ALL: [Self; 10] = [
        Self::OwnUser,
        Self::Unprivileged,
        Self::PidNamespace,
        Self::Mounts,
        Self::Landlock,
        Self::Seccomp,
        Self::MemoryGroup,
        Self::PidsGroup,
        Self::CpuGroup,
        Self::KillGroup,
    ];
}

impl fmt::Display for Means {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::OwnUser => "the application's own user",
            Self::Unprivileged => "the loss of all capabilities",
            Self::PidNamespace => "the pid namespace",
            Self::Mounts => "the mount namespace",
            Self::Landlock => "Landlock",
            Self::Seccomp => "the seccomp filter",
            Self::MemoryGroup => "the memory control group",
            Self::PidsGroup => "the pids control group",
            Self::CpuGroup => "the cpu control group",
            Self::KillGroup => "cgroup.kill",
        })
    }
}

/// Means that had been promised and did not work.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[error("{means} is missing: {reason}")]
pub struct Lost {
    pub means: Means,
    pub reason: String,
}

/// What has been done for one launch. A supervisor of another version may not know all of it.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Facts {
    /// A user id of the application's own.
    pub own_user: Outcome,
    /// All capabilities gone, for good; also when there were none.
    pub unprivileged: Outcome,
    pub is_root: bool,
    pub pid_namespace: Outcome,
    pub in_user_namespace: bool,
    pub mounts: Outcome,
    pub landlock: Outcome,
    /// The kernel's version of Landlock; 0 for none.
    pub landlock_abi: u32,
    /// TCP ports that Landlock keeps the payload from, if it can.
    pub refused_ports: BTreeSet<u16>,
    /// Whether writing and reading are confined to named directories.
    pub confined: bool,
    pub seccomp: Outcome,
    pub memory_group: Outcome,
    pub pids_group: Outcome,
    pub cpu_group: Outcome,
    pub kill_group: Outcome,
    /// Whether the supervisor looks at what is not limited by a group.
    pub watched: bool,
}

/// Handles what Landlock knows from this version on.
const LANDLOCK_RENAME: u32 = 2;
pub(crate) const LANDLOCK_TRUNCATE: u32 = 3;
const LANDLOCK_NET: u32 = 4;

impl Facts {
    pub fn outcome(&self, means: Means) -> &Outcome {
        match means {
            Means::OwnUser => &self.own_user,
            Means::Unprivileged => &self.unprivileged,
            Means::PidNamespace => &self.pid_namespace,
            Means::Mounts => &self.mounts,
            Means::Landlock => &self.landlock,
            Means::Seccomp => &self.seccomp,
            Means::MemoryGroup => &self.memory_group,
            Means::PidsGroup => &self.pids_group,
            Means::CpuGroup => &self.cpu_group,
            Means::KillGroup => &self.kill_group,
        }
    }

    /// What a launch has to achieve so that these facts stay true.
    pub fn means(&self) -> BTreeSet<Means> {
        Means::ALL.into_iter().filter(|means| self.outcome(*means).is_done()).collect()
    }

    /// Which of `required` is not there. An axis may be as far enforced without it: it is less all the same.
    pub fn lost(&self, required: &BTreeSet<Means>) -> Vec<Lost> {
        let lost = |means: &Means| match self.outcome(*means) {
            Outcome::Done => None,
            other => Some(Lost { means: *means, reason: other.why_not("not asked for").to_owned() }),
        };
        required.iter().filter_map(lost).collect()
    }

    /// Why a payload could not be kept to a list of directories, if it could not.
    pub fn why_not_closed(&self) -> Option<String> {
        match (&self.landlock, &self.seccomp) {
            // The first version refuses every move to another directory, which commits need.
            (Outcome::Done, Outcome::Done) if self.landlock_abi < LANDLOCK_RENAME => {
                Some("its Landlock is older than that of Linux 5.19".to_owned())
            }
            (Outcome::Done, Outcome::Done) => None,
            (Outcome::Done, other) => Some(format!("no seccomp: {}", other.why_not("it does not work here"))),
            (other, _) => Some(format!("no Landlock: {}", other.why_not("it does not work here"))),
        }
    }

    /// These facts, of a second try without what failed in the first: why it is missing is still known.
    pub fn after(mut self, first: &Self) -> Self {
        let pairs = [
            (&mut self.own_user, &first.own_user),
            (&mut self.pid_namespace, &first.pid_namespace),
            (&mut self.mounts, &first.mounts),
            (&mut self.landlock, &first.landlock),
            (&mut self.seccomp, &first.seccomp),
        ];
        for (now, then) in pairs {
            if *now == Outcome::Skipped && matches!(then, Outcome::Failed(_)) {
                *now = then.clone();
            }
        }
        self
    }

    pub fn table(&self) -> Table {
        let mut table = Table::default();
        self.identity(&mut table);
        self.files(&mut table);
        self.kill_all(&mut table);
        self.amounts(&mut table);
        self.network(&mut table);
        match &self.seccomp {
            Outcome::Done => {
                table.set(Axis::Syscalls, State::Enforced, "seccomp: a list of refused system calls")
            }
            other => table.set(Axis::Syscalls, State::Off, other.why_not("not asked for")),
        }
        table
    }

    fn identity(&self, table: &mut Table) {
        let own = match &self.own_user {
            Outcome::Failed(why) => format!("; no user of its own: {why}"),
            _ => String::new(),
        };
        let (state, reason) = match (&self.own_user, &self.unprivileged) {
            (Outcome::Done, Outcome::Done) => {
                (State::Enforced, "a user of the application's own, without capabilities".to_owned())
            }
            (_, Outcome::Done) if self.is_root => (
                State::Partial,
                format!(
                    "root without capabilities: what belongs to root can be reached as far as the axis files allows{own}"
                ),
            ),
            (_, Outcome::Done) => (
                State::Partial,
                format!("the worker's user, shared by all applications, without capabilities{own}"),
            ),
            (_, other) => (State::Off, format!("the worker's user: {}", other.why_not("not asked for"))),
        };
        table.set(Axis::Identity, state, reason);
    }

    fn files(&self, table: &mut Table) {
        let area = if self.confined {
            "confined to named data directories"
        } else {
            "tables may be anywhere outside system directories: --data-dir confines them"
        };
        let landlock = self.landlock.is_done();
        let (state, reason) = match (self.mounts.is_done(), landlock) {
            (true, true) if self.confined && self.landlock_abi >= LANDLOCK_TRUNCATE => {
                (State::Enforced, format!("mount namespace and Landlock, {area}"))
            }
            (true, true) => (State::Partial, format!("mount namespace and Landlock; {area}")),
            (false, true) => (
                State::Partial,
                format!("Landlock; {area}; no mount namespace: {}", self.mounts.why_not("not asked for")),
            ),
            (true, false) => (
                State::Partial,
                format!("mount namespace; {area}; no Landlock: {}", self.landlock.why_not("not asked for")),
            ),
            (false, false) => (
                State::Off,
                format!(
                    "a private directory only; no mount namespace: {}; no Landlock: {}",
                    self.mounts.why_not("not asked for"),
                    self.landlock.why_not("not asked for")
                ),
            ),
        };
        table.set(Axis::Files, state, reason);
    }

    fn kill_all(&self, table: &mut Table) {
        let (state, reason) = match (&self.pid_namespace, &self.kill_group) {
            (Outcome::Done, _) => (State::Enforced, "pid namespace".to_owned()),
            (_, Outcome::Done) => (State::Enforced, "cgroup.kill".to_owned()),
            (pid_namespace, _) => (
                State::Partial,
                format!(
                    "the supervisor kills what is handed to it; no pid namespace: {}",
                    pid_namespace.why_not("not asked for")
                ),
            ),
        };
        table.set(Axis::KillAll, state, reason);
    }

    fn amounts(&self, table: &mut Table) {
        let polled = if self.watched { State::Polled } else { State::Off };
        let looked = if self.watched { "looked at four times a second" } else { "not limited" };
        match &self.memory_group {
            Outcome::Done => table.set(Axis::Memory, State::Enforced, "memory control group"),
            other => table.set(
                Axis::Memory,
                polled,
                format!(
                    "resident and mapped shared memory {looked}, not memory files that nobody maps; no control group: {}",
                    other.why_not("not asked for")
                ),
            ),
        }
        match &self.pids_group {
            Outcome::Done => table.set(Axis::Pids, State::Enforced, "pids control group"),
            other => table.set(
                Axis::Pids,
                polled,
                format!(
                    "processes and threads {looked}; no control group: {}",
                    other.why_not("not asked for")
                ),
            ),
        }
        match &self.cpu_group {
            Outcome::Done => table.set(
                Axis::Cpu,
                State::Weighted,
                "cpu control group: by cores; --conf firesteel.executor.cpu.hard=true sets a quota",
            ),
            other => table.set(
                Axis::Cpu,
                State::Off,
                format!("no control group: {}", other.why_not("not asked for")),
            ),
        }
        let disk = "scratch directory, map outputs, result and free space looked at once a second; what is deleted while it is open is not \
                    seen";
        table.set(Axis::Disk, polled, if self.watched { disk } else { "not limited" });
    }

    fn network(&self, table: &mut Table) {
        if self.landlock.is_done() && self.landlock_abi >= LANDLOCK_NET {
            let connections = match self.refused_ports.is_empty() {
                true => "connections (--refuse-port) and UDP are not restricted".to_owned(),
                false => format!(
                    "it may connect to all but {}; UDP is not restricted",
                    ports::in_words(&self.refused_ports)
                ),
            };
            let reason = format!("Landlock: TCP may listen on free ports only; {connections}");
            table.set(Axis::Network, State::Partial, reason);
        } else {
            let reason = match &self.landlock {
                Outcome::Done => format!("Landlock {} of this kernel knows no network", self.landlock_abi),
                other => other.why_not("not asked for").to_owned(),
            };
            let refused = match self.refused_ports.is_empty() {
                true => String::new(),
                false => {
                    format!("; nothing keeps it from connecting to {}", ports::in_words(&self.refused_ports))
                }
            };
            table.set(Axis::Network, State::Off, reason + &refused);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn all() -> Facts {
        Facts {
            own_user: Outcome::Done,
            unprivileged: Outcome::Done,
            is_root: true,
            pid_namespace: Outcome::Done,
            in_user_namespace: false,
            mounts: Outcome::Done,
            landlock: Outcome::Done,
            landlock_abi: 7,
            refused_ports: BTreeSet::new(),
            confined: true,
            seccomp: Outcome::Done,
            memory_group: Outcome::Done,
            pids_group: Outcome::Done,
            cpu_group: Outcome::Done,
            kill_group: Outcome::Done,
            watched: true,
        }
    }

    #[test]
    fn with_everything_each_axis_is_at_its_best() {
        let table = all().table();
        for axis in Axis::ALL {
            assert_eq!(table.state(axis), axis.best(), "{axis}");
        }
    }

    #[test]
    fn nothing_done_is_nothing_claimed() {
        for (axis, effect) in Facts::default().table().iter() {
            // What the supervisor does at any rate is all there is.
            let expected = if axis == Axis::KillAll { State::Partial } else { State::Off };
            assert_eq!(effect.state, expected, "{axis}");
            assert!(!effect.reason.is_empty());
        }
    }

    #[test]
    fn a_lost_means_is_told_although_its_axis_looks_the_same() {
        let promised = Facts { confined: false, ..all() };
        let now = Facts {
            mounts: Outcome::Failed("no".into()),
            pid_namespace: Outcome::Skipped,
            ..promised.clone()
        };
        assert_eq!(now.table().states(), promised.table().states());
        let lost = now.lost(&promised.means());
        assert_eq!(lost.iter().map(|l| l.means).collect::<Vec<_>>(), [Means::PidNamespace, Means::Mounts]);
        assert_eq!(lost[1].to_string(), "the mount namespace is missing: no");
        assert_eq!(promised.lost(&promised.means()), []);
        assert_eq!(promised.lost(&BTreeSet::new()), []);
    }

    #[test]
    fn a_second_try_still_knows_why_the_first_failed() {
        let first = Facts { mounts: Outcome::Failed("no".into()), ..all() };
        let second = Facts { mounts: Outcome::Skipped, ..all() }.after(&first);
        assert_eq!(second.mounts, first.mounts);
        assert_eq!(all().after(&first), all());
    }

    #[test]
    fn what_is_missing_is_said_with_its_cause() {
        let facts = Facts {
            mounts: Outcome::Failed("Operation not permitted".into()),
            memory_group: Outcome::Failed("no memory controller".into()),
            own_user: Outcome::Skipped,
            confined: false,
            landlock_abi: 3,
            refused_ports: [7078].into(),
            ..all()
        };
        let table = facts.table();
        let line =
            |axis| table.iter().find(|(a, _)| *a == axis).map(|(_, e)| (e.state, e.reason.clone())).unwrap();
        assert_eq!(line(Axis::Memory).0, State::Polled);
        assert!(line(Axis::Memory).1.ends_with("no memory controller"));
        assert_eq!(line(Axis::Files).0, State::Partial);
        assert!(line(Axis::Files).1.contains("Operation not permitted"));
        assert_eq!(line(Axis::Network).0, State::Off);
        let reason = line(Axis::Network).1;
        assert!(reason.starts_with("Landlock 3 ") && reason.ends_with("connecting to 7078"), "{reason}");
        let refusing = Facts { refused_ports: [7078].into(), ..all() };
        assert!(refusing.table().iter().any(|(_, e)| e.reason.contains("connect to all but 7078")));
        assert_eq!(line(Axis::Identity).0, State::Partial);
    }
}
