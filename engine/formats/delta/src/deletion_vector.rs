//! A file's `add` action with a new deletion vector. Pure.

use crate::AddFile;
use crate::actions::DeletionVectorDescriptor;
use firesteel_lake::DeleteKind;
use firesteel_lake::row_deletes::RowDeletes;
use firesteel_sources::files::deletion_vector::FRAME_BYTES;
use serde_json::value::RawValue;
use std::collections::BTreeMap;
use uuid::Uuid;

/// The first byte of a file of vectors.
pub const FILE_VERSION: u8 = 1;

/// In the table's directory.
pub fn file_name(id: Uuid) -> String {
    format!("deletion_vector_{id}.bin")
}

/// `None` if the file has no statistics, or the deletes are no vector in a file of such a [name](file_name).
pub(crate) fn with_deletes(old: &AddFile, deletes: &RowDeletes) -> Option<AddFile> {
    let DeleteKind::Vector { offset, size } = deletes.kind else { return None };
    let (_, id) = deletes.file.path.strip_suffix(".bin")?.rsplit_once('_')?;
    let vector = DeletionVectorDescriptor {
        storage_type: "u".to_owned(),
        path_or_inline_dv: z85::encode(Uuid::try_parse(id).ok()?.as_bytes()),
        offset: Some(offset.try_into().ok()?),
        size_in_bytes: size.checked_sub(FRAME_BYTES)?.try_into().ok()?,
        cardinality: deletes.file.rows,
    };

    // Parsed as numbers, the bounds of decimals would be rounded.
    let mut statistics: BTreeMap<String, &RawValue> = serde_json::from_str(old.stats.as_deref()?).ok()?;
    statistics.insert("tightBounds".to_owned(), RawValue::FALSE);
    let stats = Some(serde_json::to_string(&statistics).ok()?);

    Some(AddFile { data_change: true, stats, deletion_vector: Some(vector), ..old.clone() })
}
