//! What tells workers apart beside their size, and what applications ask of that.

use crate::ApplicationSpec;
use crate::settings;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// Of labels, of kinds of custom resources, and of the addresses of one kind.
const ENTRIES_MAX: usize = 256;

/// The units of custom resources by their kind: `gpu` has `0` and `1`.
pub type Addresses = BTreeMap<String, BTreeSet<String>>;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Equipment {
    pub labels: BTreeMap<String, String>,
    pub resources: Addresses,
}

impl Equipment {
    pub fn is_empty(&self) -> bool {
        self.labels.is_empty() && self.resources.is_empty()
    }

    /// Masters store it, and addresses reach the environments of processes.
    pub fn is_valid(&self) -> bool {
        let is_kind = |(name, addresses): (&String, &BTreeSet<String>)| {
            is_resource_name(name)
                && addresses.len() <= ENTRIES_MAX
                && addresses.iter().all(|address| is_word(address))
        };
        self.labels.len().max(self.resources.len()) <= ENTRIES_MAX
            && self.labels.iter().all(|(name, value)| is_word(name) && (value.is_empty() || is_word(value)))
            && self.resources.iter().all(is_kind)
    }

    pub fn satisfies(&self, selector: &str) -> bool {
        conditions(selector).all(|(name, value, is_wanted)| {
            self.labels.get(name).is_some_and(|own| value.is_none_or(|value| value == own)) == is_wanted
        })
    }
}

pub fn is_word(text: &str) -> bool {
    (1..=128).contains(&text.len())
        && text.bytes().all(|b| b.is_ascii_alphanumeric() || b"-_./:".contains(&b))
}

pub fn is_resource_name(text: &str) -> bool {
    (1..=32).contains(&text.len())
        && text.bytes().all(|b| b.is_ascii_lowercase() || b.is_ascii_digit() || b == b'_')
}

/// A selector is a list of `zone=a`, `disk!=hdd`, `ssd` and `!spot`.
pub fn is_selector(text: &str) -> bool {
    conditions(text).all(|(name, value, _)| is_word(name) && value.is_none_or(is_word))
}

/// The label, its value if that matters, and whether a worker shall have it.
fn conditions(selector: &str) -> impl Iterator<Item = (&str, Option<&str>, bool)> {
    selector.split(',').map(str::trim).filter(|text| !text.is_empty()).map(|text| {
        match text.split_once('=') {
            Some((name, value)) => {
                (name.strip_suffix('!').unwrap_or(name).trim(), Some(value.trim()), !name.ends_with('!'))
            }
            None => (text.strip_prefix('!').unwrap_or(text), None, !text.starts_with('!')),
        }
    })
}

impl ApplicationSpec {
    /// What it says for a setting; empty if nothing.
    pub fn said<T>(&self, setting: &settings::Setting<T>) -> &str {
        self.conf.get(setting.about.name).map_or("", String::as_str)
    }

    /// How many units of each custom resource it asks for by a setting such as [`settings::EXECUTOR_RESOURCE`].
    pub fn amounts(&self, setting: &'static settings::Setting<u32>) -> impl Iterator<Item = (&str, usize)> {
        let amounts = self
            .conf
            .iter()
            .filter_map(|(key, value)| Some((setting.about.resource_in(key)?, value.parse().ok()?)));
        amounts.filter(|(_, amount)| *amount > 0)
    }

    /// With how many executors it starts.
    pub fn gang(&self) -> u32 {
        self.said(&settings::GANG).parse().unwrap_or(1).max(1)
    }

    /// Whether it waits for a time, or for other applications.
    pub fn is_deferred(&self) -> bool {
        !self.said(&settings::START_AT).is_empty() || !self.said(&settings::START_AFTER).is_empty()
    }
}
