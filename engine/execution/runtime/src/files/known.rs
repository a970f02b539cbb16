//! What is known of files that are read in pieces: each piece would have to look at the same beginning.

use firesteel_text_formats::csv::{Column, Layout, Options};
use object_store::{ObjectMeta, ObjectStore};
use std::collections::HashMap;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::{Arc, LazyLock, Mutex, PoisonError};

/// The most files whose layouts are remembered; then they are looked at again.
const FILES_MAX: usize = 4096;

static LAYOUTS: LazyLock<Mutex<HashMap<Key, Layout>>> = LazyLock::new(Mutex::default);

/// A file as it is now, and what a table says of it.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Key {
    store: String,
    file: String,
    size: u64,
    changed_ns: Option<i64>,
    tag: Option<String>,
    said: u64,
}

impl Key {
    pub fn new(
        store: &Arc<dyn ObjectStore>,
        file: &ObjectMeta,
        options: &Options,
        columns: &[Column],
    ) -> Self {
        let mut said = DefaultHasher::new();
        format!("{options:?} {columns:?}").hash(&mut said);
        Self {
            store: store.to_string(),
            file: file.location.to_string(),
            size: file.size,
            changed_ns: file.last_modified.timestamp_nanos_opt(),
            tag: file.e_tag.clone(),
            said: said.finish(),
        }
    }
}

pub fn layout(key: &Key) -> Option<Layout> {
    LAYOUTS.lock().unwrap_or_else(PoisonError::into_inner).get(key).cloned()
}

pub fn remember(key: Key, layout: &Layout) {
    let mut known = LAYOUTS.lock().unwrap_or_else(PoisonError::into_inner);
    if known.len() >= FILES_MAX {
        known.clear();
    }
    known.insert(key, layout.clone());
}
