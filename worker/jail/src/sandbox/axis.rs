//! The axes of isolation, how far each is enforced, and what a launch or an operator requires of them.

use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;

/// One independent kind of isolation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Axis {
    Identity,
    Files,
    KillAll,
    Memory,
    Cpu,
    Pids,
    Network,
    Syscalls,
    Disk,
}

impl Axis {
    pub const ALL: [Self; 9] = [
        Self::Identity,
        Self::Files,
        Self::KillAll,
        Self::Memory,
        Self::Cpu,
        Self::Pids,
        Self::Network,
        Self::Syscalls,
        Self::Disk,
    ];

    pub fn name(self) -> &'static str {
        match self {
            Self::Identity => "identity",
            Self::Files => "files",
            Self::KillAll => "kill-all",
            Self::Memory => "memory",
            Self::Cpu => "cpu",
            Self::Pids => "pids",
            Self::Network => "network",
            Self::Syscalls => "syscalls",
            Self::Disk => "disk",
        }
    }

    /// The most that this version gives on any machine.
    pub fn best(self) -> State {
        match self {
            Self::Identity | Self::Files | Self::KillAll | Self::Memory | Self::Pids | Self::Syscalls => {
                State::Enforced
            }
            Self::Cpu => State::Weighted,
            Self::Network => State::Partial,
            Self::Disk => State::Polled,
        }
    }

    /// What an operator can do about an axis that is not at its best.
    pub fn remedy(self) -> &'static str {
        match self {
            Self::Identity => {
                "run the worker as root with --run-as FIRST-LAST: each application gets a user of its own"
            }
            Self::Files => {
                "name the directories of tables with --data-dir, on a kernel with Landlock, as root or with user namespaces"
            }
            Self::KillAll => "run the worker as root, or allow unprivileged user namespaces",
            Self::Memory | Self::Cpu | Self::Pids => {
                "start the worker in a control group of its own: as a service with Delegate=yes, or from a shell with \
                 systemd-run --scope -p Delegate=yes (--user if you are not root)"
            }
            Self::Network => "use a kernel with Landlock network rules (6.7 or newer)",
            Self::Syscalls => "use a kernel with seccomp filters",
            Self::Disk => "give the work directory a file system of its own",
        }
    }
}

impl fmt::Display for Axis {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// How far an axis is enforced, weakest first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
pub enum State {
    Off,
    /// Looked at now and then: a payload can go past the limit for moments.
    Polled,
    /// With known gaps.
    Partial,
    /// Shared out by weight when it is scarce, free otherwise.
    Weighted,
    /// By the kernel, without known gaps.
    Enforced,
}

impl fmt::Display for State {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Off => "OFF",
            Self::Polled => "POLLED",
            Self::Partial => "PARTIAL",
            Self::Weighted => "WEIGHTED",
            Self::Enforced => "ENFORCED",
        })
    }
}

/// One line of a table.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Effect {
    pub state: State,
    /// By what means, and what is missing.
    pub reason: String,
}

/// What is in force, for every axis.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Table(BTreeMap<Axis, Effect>);

impl Table {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn set(&mut self, axis: Axis, state: State, reason: impl Into<String>) {
        self.0.insert(axis, Effect { state, reason: reason.into() });
    }

    /// `OFF` for an axis that nobody has said anything about.
    pub fn state(&self, axis: Axis) -> State {
        self.0.get(&axis).map_or(State::Off, |effect| effect.state)
    }

    pub fn iter(&self) -> impl Iterator<Item = (Axis, &Effect)> {
        self.0.iter().map(|(axis, effect)| (*axis, effect))
    }

    /// What a launch has to achieve so that this table stays true.
    pub fn states(&self) -> BTreeMap<Axis, State> {
        self.0.iter().map(|(axis, effect)| (*axis, effect.state)).collect()
    }

    /// Where this is less than `required`.
    pub fn shortfalls(&self, required: &BTreeMap<Axis, State>) -> Vec<Shortfall> {
        let less = |(axis, required): (&Axis, &State)| {
            let state = self.state(*axis);
            (state < *required).then(|| Shortfall {
                axis: *axis,
                required: *required,
                state,
                reason: self.0.get(axis).map(|effect| effect.reason.clone()).unwrap_or_default(),
            })
        };
        required.iter().filter_map(less).collect()
    }

    /// Sums it up in one word for people.
    pub fn label(&self) -> String {
        let off = |axis| self.state(axis) == State::Off;
        let base = if off(Axis::Files) {
            if off(Axis::Identity) && off(Axis::Syscalls) { "none" } else { "process" }
        } else if self.state(Axis::KillAll) == State::Enforced {
            "namespaces"
        } else {
            "landlock"
        };
        if self.state(Axis::Memory) == State::Enforced { format!("{base}+cgroup") } else { base.to_owned() }
    }
}

/// An axis on which less is in force than has to be.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[error("{axis} is {state} instead of {required}: {reason}")]
pub struct Shortfall {
    pub axis: Axis,
    pub required: State,
    pub state: State,
    pub reason: String,
}

/// `--sandbox`.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub enum Mode {
    /// The best that the machine has.
    #[default]
    Auto,
    /// The best that the machine has, and no worker without these axes at their best.
    Require(Vec<Axis>),
    /// Only what every process gets: a session, limits of descriptors, no new privileges.
    None,
}

/// Text that is no [`Mode`].
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum InvalidMode {
    #[error("{0:?} is not a sandbox mode: use auto, require, require=AXIS[,AXIS…] or none")]
    Mode(String),
    #[error(
        "{0:?} is not an axis: use identity, files, kill-all, memory, cpu, pids, network, syscalls or disk"
    )]
    Axis(String),
}

impl FromStr for Axis {
    type Err = InvalidMode;
    fn from_str(text: &str) -> Result<Self, InvalidMode> {
        Self::ALL
            .into_iter()
            .find(|axis| axis.name() == text)
            .ok_or_else(|| InvalidMode::Axis(text.to_owned()))
    }
}

impl FromStr for Mode {
    type Err = InvalidMode;
    fn from_str(text: &str) -> Result<Self, InvalidMode> {
        match text {
            "auto" => Ok(Self::Auto),
            "none" => Ok(Self::None),
            "require" => Ok(Self::Require(Axis::ALL.to_vec())),
            _ => match text.strip_prefix("require=") {
                Some(axes) => axes
                    .split(',')
                    .map(|axis| axis.trim().parse())
                    .collect::<Result<_, _>>()
                    .map(Self::Require),
                None => Err(InvalidMode::Mode(text.to_owned())),
            },
        }
    }
}

impl Mode {
    /// What `table` lacks for a worker in this mode to offer itself.
    pub fn refusals(&self, table: &Table) -> Vec<Shortfall> {
        match self {
            Self::Auto | Self::None => Vec::new(),
            Self::Require(axes) => table.shortfalls(&axes.iter().map(|axis| (*axis, axis.best())).collect()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn modes_are_read_as_documented() {
        assert_eq!("auto".parse(), Ok(Mode::Auto));
        assert_eq!("none".parse(), Ok(Mode::None));
        assert_eq!("require".parse(), Ok(Mode::Require(Axis::ALL.to_vec())));
        let some = Mode::Require(vec![Axis::Memory, Axis::KillAll]);
        assert_eq!("require=memory, kill-all".parse(), Ok(some));
        assert_eq!("require=".parse::<Mode>(), Err(InvalidMode::Axis(String::new())));
        assert!(
            "require=memory,ram".parse::<Mode>().unwrap_err().to_string().contains("\"ram\" is not an axis")
        );
        assert_eq!("yes".parse::<Mode>(), Err(InvalidMode::Mode("yes".into())));
    }

    #[test]
    fn less_than_promised_is_a_shortfall_and_more_is_not() {
        let mut promised = Table::default();
        promised.set(Axis::Memory, State::Enforced, "cgroup");
        promised.set(Axis::Pids, State::Polled, "counted");
        let mut achieved = promised.clone();
        assert_eq!(achieved.shortfalls(&promised.states()), []);
        achieved.set(Axis::Pids, State::Enforced, "cgroup");
        assert_eq!(achieved.shortfalls(&promised.states()), []);
        achieved.set(Axis::Memory, State::Polled, "the group is gone");
        let shortfalls = achieved.shortfalls(&promised.states());
        assert_eq!(shortfalls.len(), 1);
        assert_eq!(shortfalls[0].to_string(), "memory is POLLED instead of ENFORCED: the group is gone");
        assert_eq!(Table::default().shortfalls(&promised.states()).len(), 2);
    }

    #[test]
    fn a_required_axis_has_to_be_at_its_best() {
        let mut table = Table::default();
        for axis in Axis::ALL {
            table.set(axis, axis.best(), "");
        }
        assert_eq!("require".parse::<Mode>().unwrap().refusals(&table), []);
        table.set(Axis::Files, State::Partial, "no data directories");
        assert_eq!("require".parse::<Mode>().unwrap().refusals(&table)[0].axis, Axis::Files);
        assert_eq!("require=memory".parse::<Mode>().unwrap().refusals(&table), []);
        assert_eq!(Mode::Auto.refusals(&Table::default()), []);
    }

    #[test]
    fn a_label_sums_it_up() {
        let mut table = Table::default();
        assert_eq!(table.label(), "none");
        table.set(Axis::Identity, State::Partial, "");
        assert_eq!(table.label(), "process");
        table.set(Axis::Syscalls, State::Enforced, "");
        assert_eq!(table.label(), "process", "seccomp is no Landlock");
        table.set(Axis::Files, State::Partial, "");
        assert_eq!(table.label(), "landlock");
        table.set(Axis::KillAll, State::Enforced, "");
        table.set(Axis::Memory, State::Enforced, "");
        assert_eq!(table.label(), "namespaces+cgroup");
    }
}
