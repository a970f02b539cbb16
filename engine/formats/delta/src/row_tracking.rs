//! Row tracking: each row has an id, and the version of its last change. Pure.

use crate::actions::{Action, AddFile, DomainMetadata};
use crate::properties::{self, ROW_TRACKING};
use crate::{Metadata, Snapshot};
use firesteel_lake::error::invalid;
use firesteel_lake::{FileEntry, Result};
use firesteel_types::{DataType, Field};
use serde_json::{Value, json};
use std::collections::HashSet;
use std::sync::Arc;

const DOMAIN: &str = "delta.rowTracking";
const HIGH_WATER_MARK: &str = "rowIdHighWaterMark";
/// The properties that name the materialized columns, and how new names begin.
const COLUMNS: [(&str, &str); 2] = [
    ("delta.rowTracking.materializedRowIdColumnName", "_row-id-col-"),
    ("delta.rowTracking.materializedRowCommitVersionColumnName", "_row-commit-version-col-"),
];

pub fn columns(metadata: &Metadata) -> Option<[Field; 2]> {
    let [id, version] =
        COLUMNS.map(|(key, _)| Some(Field::new(properties::get(metadata, key)?, DataType::Long, true)));
    properties::is_on(metadata, ROW_TRACKING).then_some([id?, version?])
}

pub fn name_columns(old: &Metadata, new: &mut Metadata) {
    for (key, prefix) in COLUMNS {
        let fresh = properties::is_on(new, ROW_TRACKING).then(|| format!("{prefix}{}", uuid::Uuid::new_v4()));
        if let Some(name) = old.configuration.get(key).cloned().or(fresh) {
            new.configuration.entry(key.to_owned()).or_insert(name);
        }
    }
}

fn high_water_mark(base: &Snapshot) -> Result<i64> {
    let Some(domain) = base.domains.get(DOMAIN).filter(|domain| !domain.removed) else { return Ok(-1) };
    let mark = serde_json::from_str::<Value>(&domain.configuration)
        .ok()
        .and_then(|json| json[HIGH_WATER_MARK].as_i64());
    mark.ok_or_else(|| invalid(format!("the domain {DOMAIN} has no {HIGH_WATER_MARK}")))
}

/// The id of its last row, if the first has this.
fn last_id(file: &AddFile, first: i64) -> Result<i64> {
    let last = file.statistics().rows().and_then(|rows| first.checked_add_unsigned(rows)?.checked_sub(1));
    last.ok_or_else(|| {
        invalid(format!("row tracking needs numRecords of {}; OPTIMIZE the table first", file.path))
    })
}

/// Completes the commit that follows `base` as `version`.
pub fn assign_ids(base: &Snapshot, version: u64, actions: &mut Vec<Action>) -> Result<()> {
    let protocol = actions.iter().find_map(|action| action.protocol.as_ref()).unwrap_or(&base.protocol);
    let metadata = actions.iter().find_map(|action| action.meta_data.as_ref()).unwrap_or(&base.metadata);
    if !protocol.features().contains("rowTracking")
        || properties::is_on(metadata, "delta.rowTrackingSuspended")
    {
        return Ok(());
    }

    // When it is turned on, the files that stay are added again, with ids.
    if properties::is_on(metadata, ROW_TRACKING) && !properties::is_on(&base.metadata, ROW_TRACKING) {
        let removed: HashSet<_> =
            actions.iter().flat_map(|action| &action.remove).map(|file| file.key()).collect();
        for file in base.files().filter(|file| file.base_row_id.is_none() && !removed.contains(&file.key())) {
            let again = AddFile { data_change: false, ..AddFile::clone(file) };
            actions.push(Action { add: Some(Arc::new(again)), ..Action::default() });
        }
    }

    let old_mark = high_water_mark(base)?;
    let mut mark = old_mark;
    let mut files = Vec::from_iter(actions.iter_mut().flat_map(|action| &mut action.add));
    // The files of a clone bring their ids.
    files.sort_by_key(|file| file.base_row_id.is_none());
    for file in files.into_iter().map(Arc::make_mut) {
        let first = *file.base_row_id.get_or_insert(mark.saturating_add(1));
        file.default_row_commit_version.get_or_insert(version.cast_signed());
        mark = mark.max(last_id(file, first)?);
    }

    if mark != old_mark {
        let configuration = json!({ HIGH_WATER_MARK: mark }).to_string();
        let domain = DomainMetadata { domain: DOMAIN.to_owned(), configuration, removed: false };
        actions.push(Action { domain_metadata: Some(domain), ..Action::default() });
    }
    Ok(())
}
