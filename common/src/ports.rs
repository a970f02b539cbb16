//! Ranges of TCP ports as people write them: `7100-7199`.

use serde::{Deserialize, Serialize};
use std::fmt;
use std::str::FromStr;

/// Ports, first and last.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct PortRange {
    first: u16,
    last: u16,
}

/// Text that is no range of ports.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0:?} is not a range of ports: write FIRST-LAST, like 7100-7199, from 1024 on")]
pub struct InvalidPortRange(String);

/// Kubernetes gives each pod `NAME_PORT=tcp://IP:PORT` for each Service, which may be the name of one of our variables.
pub fn is_service_link(value: &str) -> bool {
    value.starts_with("tcp://")
}

/// Those below are for services of the system.
const FIRST_MIN: u16 = 1024;

impl PortRange {
    /// How many ports there are.
    pub fn count(self) -> u32 {
        u32::from(self.last - self.first) + 1
    }

    /// All of them once, beginning with one that depends on `from`: who begins elsewhere seldom meets others.
    pub fn starting_at(self, from: u32) -> impl Iterator<Item = u16> {
        let count = self.count();
        (0..count).map(move |step| self.first + ((from % count + step) % count) as u16)
    }
}

impl FromStr for PortRange {
    type Err = InvalidPortRange;
    fn from_str(text: &str) -> Result<Self, InvalidPortRange> {
        let parse = || {
            let (first, last) = text.split_once('-')?;
            let (first, last) = (first.trim().parse().ok()?, last.trim().parse().ok()?);
            (first >= FIRST_MIN && first <= last).then_some(Self { first, last })
        };
        parse().ok_or_else(|| InvalidPortRange(text.to_owned()))
    }
}

impl fmt::Display for PortRange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", self.first, self.last)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ranges_are_read_and_gone_through_from_anywhere() {
        let ports: PortRange = "7100-7102".parse().unwrap();
        assert_eq!((ports.count(), ports.to_string().as_str()), (3, "7100-7102"));
        assert_eq!(ports.starting_at(4).collect::<Vec<_>>(), [7101, 7102, 7100]);
        let all: PortRange = "1024-65535".parse().unwrap();
        assert_eq!(all.starting_at(u32::MAX).count(), 64_512);
        for bad in ["", "7100", "7102-7100", "80-90", "7100-70000", "a-b", "0-0"] {
            assert!(bad.parse::<PortRange>().is_err(), "{bad}");
        }
    }
}
