//! Which TCP ports a payload may connect to.
//!
//! Everything that its work needs: executors and workers listen wherever there is a free port, tables are read from stores on any. So
//! it is told which ones not: those of services that a payload has no business with, as the masters' Raft port. Landlock only knows
//! how to allow, one port at a time; tens of thousands of rules cost time with every launch, so an operator has to ask for it.

use std::collections::BTreeSet;

/// All ports but those that are refused.
pub fn connectable(refused: &BTreeSet<u16>) -> impl Iterator<Item = u16> {
    (0..=u16::MAX).filter(|port| !refused.contains(port))
}

/// `7078, 9000`
pub fn in_words(ports: &BTreeSet<u16>) -> String {
    ports.iter().map(u16::to_string).collect::<Vec<_>>().join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn everything_but_the_refused_can_be_connected_to() {
        let refused = BTreeSet::from([7078, u16::MAX]);
        let ports: BTreeSet<u16> = connectable(&refused).collect();
        assert_eq!(ports.len(), (1 << 16) - 2);
        assert!(ports.is_disjoint(&refused) && ports.contains(&0) && ports.contains(&443));
        assert_eq!(in_words(&refused), "7078, 65535");
        assert_eq!(connectable(&BTreeSet::new()).count(), 1 << 16);
    }
}
