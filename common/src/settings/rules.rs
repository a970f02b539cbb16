//! The rules that only make queries faster, by the names under which they are switched off.

use std::fmt;

macro_rules! rules {
    ($($(#[$meaning:meta])* $name:ident,)*) => {
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub enum Rule {
            $($(#[$meaning])* $name,)*
        }

        impl Rule {
            pub const ALL: &[Self] = &[$(Self::$name,)*];

            pub fn name(self) -> &'static str {
                match self {
                    $(Self::$name => stringify!($name),)*
                }
            }
        }

        /// What the setting may be, in words.
        pub(super) const NAMES: &str = concat!("none, all, or some of these with commas:", $(" ", stringify!($name)),*);
    };
}

rules! {
    JoinOrder,
    SemiJoinPlacement,
    EagerAggregation,
    GroupOnce,
    CommonSubplans,
    SubplanFusion,
    DynamicPartitionPruning,
    DynamicJoinSelection,
    EvenUnions,
    NarrowDecimals,
    SelectiveScan,
    RuntimeFilters,
    KeysInScan,
    FastAggregation,
    FastRollup,
    FastWindows,
    FastSort,
    FastJoins,
}

/// A set of rules.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Rules(u32);

impl Rules {
    pub fn contains(self, rule: Rule) -> bool {
        self.0 & (1 << rule as u32) != 0
    }

    pub(super) fn parse(text: &str) -> Option<Self> {
        let named =
            |name: &str| Rule::ALL.iter().copied().find(|rule| rule.name().eq_ignore_ascii_case(name.trim()));
        match text.trim().to_ascii_lowercase().as_str() {
            "" | "none" => Some(Self::default()),
            "all" => Some(Rule::ALL.iter().copied().collect()),
            names => names.split(',').map(named).collect(),
        }
    }
}

impl FromIterator<Rule> for Rules {
    fn from_iter<I: IntoIterator<Item = Rule>>(rules: I) -> Self {
        Self(rules.into_iter().fold(0, |bits, rule| bits | (1 << rule as u32)))
    }
}

impl fmt::Display for Rules {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        let names: Vec<_> =
            Rule::ALL.iter().filter(|rule| self.contains(**rule)).map(|rule| rule.name()).collect();
        if names.is_empty() { f.write_str("none") } else { f.write_str(&names.join(",")) }
    }
}
