//! The cluster's warehouse. It is replicated, so that a failover never changes which tables applications see.

use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// As a location: the cluster shall have no warehouse.
pub const NO_WAREHOUSE: &str = "none";

/// Changes when all masters that name a warehouse name the same one, and stays as it is otherwise.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Warehouse {
    /// What the masters last agreed on.
    agreed: Option<String>,
    /// Each member's `--warehouse`.
    named: BTreeMap<u64, String>,
}

impl Warehouse {
    pub fn location(&self) -> Option<&str> {
        self.agreed.as_deref().filter(|location| *location != NO_WAREHOUSE)
    }

    /// Whether no master has ever named one, nor [`NO_WAREHOUSE`].
    pub fn is_unset(&self) -> bool {
        self.agreed.is_none()
    }

    pub fn named_by(&self, member: u64) -> Option<&str> {
        self.named.get(&member).map(String::as_str)
    }

    /// The members that name another one than the cluster has.
    pub fn dissenters(&self) -> impl Iterator<Item = (u64, &str)> {
        let others = self.named.iter().filter(|(_, location)| Some(*location) != self.agreed.as_ref());
        others.map(|(member, location)| (*member, location.as_str()))
    }

    pub(crate) fn forget_members(&mut self) {
        self.named.clear();
    }

    pub(crate) fn name(&mut self, member: u64, location: Option<String>) {
        match location {
            Some(location) => self.named.insert(member, location),
            None => self.named.remove(&member),
        };
        let mut named = self.named.values();
        if let Some(first) = named.next()
            && named.all(|other| other == first)
        {
            self.agreed = Some(first.clone());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn it_changes_only_when_the_masters_agree() {
        let mut warehouse = Warehouse::default();
        for (member, named, expected, dissenters) in [
            (1, Some("/a"), Some("/a"), 0),
            (2, Some("/a"), Some("/a"), 0),
            (1, Some("/b"), Some("/a"), 1),
            (2, Some("/b"), Some("/b"), 0),
            (3, Some("/c"), Some("/b"), 1),
            (3, None, Some("/b"), 0),
            (2, None, Some("/b"), 0),
            (1, None, Some("/b"), 0),
            (1, Some(NO_WAREHOUSE), None, 0),
        ] {
            warehouse.name(member, named.map(str::to_owned));
            assert_eq!((warehouse.location(), warehouse.dissenters().count()), (expected, dissenters));
        }
    }
}
