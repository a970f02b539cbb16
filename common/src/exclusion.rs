//! Why an application leaves a host out for a while, although the masters hear its worker.

use serde::{Deserialize, Serialize};

/// An application may name no longer time.
pub const EXCLUSION_SECONDS_MAX: u32 = 3600;

/// What a driver has found. Drivers run users' code, so they choose among these and send no text.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum ExclusionReason {
    PortClosed,
    CutOff,
    Slow,
    Stuck,
    FailsTasks,
    NoAnswer,
}

impl ExclusionReason {
    pub const ALL: [Self; 6] =
        [Self::PortClosed, Self::CutOff, Self::Slow, Self::Stuck, Self::FailsTasks, Self::NoAnswer];

    /// For messages between processes, JSON and metrics.
    pub fn code(self) -> &'static str {
        match self {
            Self::PortClosed => "port_closed",
            Self::CutOff => "cut_off",
            Self::Slow => "slow",
            Self::Stuck => "stuck",
            Self::FailsTasks => "fails_tasks",
            Self::NoAnswer => "no_answer",
        }
    }

    pub fn of_code(code: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|reason| reason.code() == code)
    }

    /// A sentence about the host.
    pub fn in_words(self) -> &'static str {
        match self {
            Self::PortClosed => "its worker's --port does not answer",
            Self::CutOff => "it is cut off from other workers",
            Self::Slow => "it is far slower than the other hosts",
            Self::Stuck => "a disk or a mount there does not answer",
            Self::FailsTasks => "tasks fail there that succeed on other hosts",
            Self::NoAnswer => "its executors do not answer the driver",
        }
    }

    pub fn hint(self) -> &'static str {
        match self {
            Self::PortClosed => "open that port to drivers and to the other workers",
            Self::CutOff => "look at routes and firewalls between the workers",
            Self::Slow => "look at that host's load, swapping and network link",
            Self::Stuck => "look at that host's disks and mounts",
            Self::FailsTasks => "the failed attempts on the application's page say what that host lacks",
            Self::NoAnswer => {
                "drivers must reach executors on any port: look at its worker's --host and at firewalls"
            }
        }
    }

    /// Whether the map outputs there can still be read in good time.
    pub fn spares_outputs(self) -> bool {
        self == Self::FailsTasks
    }
}
