//! What somebody may do.

use std::fmt;
use std::str::FromStr;

/// Each level includes the ones before it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Access {
    /// Look at everything.
    View,
    /// Submit, and end what has been submitted.
    Operate,
    /// Change the cluster: its masters and workers.
    Admin,
}

impl Access {
    pub const ALL: [Self; 3] = [Self::View, Self::Operate, Self::Admin];

    pub fn as_str(self) -> &'static str {
        match self {
            Self::View => "view",
            Self::Operate => "operate",
            Self::Admin => "admin",
        }
    }
}

impl fmt::Display for Access {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

impl FromStr for Access {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        Self::ALL.into_iter().find(|access| access.as_str() == text).ok_or("use view, operate or admin")
    }
}

/// What is its owner's alone. Each level includes the ones before it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum OwnerRules {
    Off,
    /// Killing an application, and reading its results and logs.
    Applications,
    /// Also errors, plans, settings, and the login of a source.
    All,
}

impl OwnerRules {
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Off => "off",
            Self::Applications => "on",
            Self::All => "all",
        }
    }

    /// What is not understood counts as the strictest.
    pub fn named(word: &str) -> Self {
        [Self::Off, Self::Applications].into_iter().find(|rules| rules.as_str() == word).unwrap_or(Self::All)
    }
}
