//! Which version of a file a listing has seen. Pure.
//!
//! Plans carry a file's path, size and modification time, but no ETag, and DataFusion keys its cache of footers by the same three. Stores
//! tell whole seconds, within which a file may be replaced. So the fraction of the second holds a hash of the ETag.

use chrono::{DateTime, Timelike, Utc};
use object_store::ObjectMeta;
use std::hash::{DefaultHasher, Hash, Hasher};

/// Puts the hash into the time of an object in the store with this key. An odd fraction says that there was an ETag.
pub fn stamp(store: &str, mut object: ObjectMeta) -> ObjectMeta {
    // Listings and headers differ in how they quote it.
    let tag = object.e_tag.as_deref().map(|tag| tag.trim_start_matches("W/").trim_matches('"'));
    let mut hasher = DefaultHasher::new();
    (store, tag).hash(&mut hasher);
    let fraction = (hasher.finish() % 500_000_000) as u32 * 2 + u32::from(tag.is_some());
    object.last_modified = object.last_modified.with_nanosecond(fraction).unwrap_or(object.last_modified);
    object
}

/// Whether two [stamped](stamp) objects are one version: by their ETags if both have one, else by their times.
pub fn is_same(listed: &ObjectMeta, found: &ObjectMeta) -> bool {
    let (one, other) = (listed.last_modified, found.last_modified);
    let are_tagged = one.nanosecond() % 2 == 1 && other.nanosecond() % 2 == 1;
    listed.size == found.size
        && match are_tagged {
            true => one.nanosecond() == other.nanosecond(),
            false => one.timestamp() == other.timestamp(),
        }
}

/// The nanoseconds within a millisecond that mark a file as [`immutable`].
const IMMUTABLE: u32 = 999_998;

/// The time for a file that a table's log names. Such a file is never replaced, and the log's time need not be the store's.
pub fn immutable(millis: i64) -> DateTime<Utc> {
    let time = DateTime::from_timestamp_millis(millis).unwrap_or_default();
    time.with_nanosecond(time.nanosecond() + IMMUTABLE).unwrap_or(time)
}

pub fn is_immutable(listed: &ObjectMeta) -> bool {
    listed.last_modified.nanosecond() % 1_000_000 == IMMUTABLE
}
