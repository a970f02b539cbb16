//! What the tasks of a stage contribute becomes a filter. Pure.

use crate::filters::{Bloom, InvalidBloom};
use firesteel_proto::v1;
use std::collections::{BTreeMap, BTreeSet};

/// Which keys pass.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Keys {
    /// Too many to tell, or not all were seen.
    Everything,
    Only(Bloom),
}

impl Keys {
    /// Whether there is no key, so that nothing passes, not even a null.
    pub fn has_none(&self) -> bool {
        matches!(self, Self::Only(bloom) if bloom.is_empty())
    }

    fn merge(self, other: Self) -> Self {
        match (self, other) {
            (Self::Only(one), Self::Only(other)) => Self::Only(one.merge(other)),
            _ => Self::Everything,
        }
    }
}

impl From<&Keys> for v1::FilterKeys {
    fn from(keys: &Keys) -> Self {
        let bloom = match keys {
            Keys::Everything => None,
            Keys::Only(bloom) => Some(bloom.to_bytes()),
        };
        Self { bloom }
    }
}

impl TryFrom<v1::FilterKeys> for Keys {
    type Error = InvalidBloom;

    fn try_from(keys: v1::FilterKeys) -> Result<Self, InvalidBloom> {
        match keys.bloom {
            None => Ok(Self::Everything),
            Some(bytes) => Bloom::from_bytes(&bytes).map(Self::Only),
        }
    }
}

/// One task's contribution.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Part {
    pub filter: u64,
    /// The task, of how many.
    pub task: u32,
    pub tasks: u32,
    /// Whether each task has the keys of all.
    pub has_all_keys: bool,
    pub keys: Keys,
}

impl From<&Part> for v1::FilterPart {
    fn from(part: &Part) -> Self {
        Self {
            filter: part.filter,
            task: part.task,
            tasks: part.tasks,
            has_all_keys: part.has_all_keys,
            keys: Some((&part.keys).into()),
        }
    }
}

impl TryFrom<v1::FilterPart> for Part {
    type Error = InvalidBloom;

    fn try_from(part: v1::FilterPart) -> Result<Self, InvalidBloom> {
        Ok(Self {
            filter: part.filter,
            task: part.task,
            tasks: part.tasks,
            has_all_keys: part.has_all_keys,
            keys: part.keys.unwrap_or_default().try_into()?,
        })
    }
}

/// The filters of one query.
#[derive(Debug, Default)]
pub struct Merger {
    /// By filter: the tasks that have contributed and what they have so far; `None` once it has been given out.
    filters: BTreeMap<u64, Option<(BTreeSet<u32>, Keys)>>,
}

impl Merger {
    /// Takes a contribution; gives the filter that is whole with it, once.
    pub fn add(&mut self, part: Part) -> Option<Keys> {
        let whole = part.has_all_keys && part.keys != Keys::Everything;
        let first = (BTreeSet::new(), Keys::Only(Bloom::of(&[])));
        let slot = self.filters.entry(part.filter).or_insert(Some(first));
        let (seen, keys) = slot.as_mut()?;
        if whole {
            *slot = None;
            return Some(part.keys);
        }
        if seen.insert(part.task) {
            let so_far = std::mem::replace(keys, Keys::Everything);
            *keys = so_far.merge(part.keys);
        }
        if seen.len() < part.tasks as usize {
            return None;
        }
        slot.take().map(|(_, keys)| keys)
    }
}
