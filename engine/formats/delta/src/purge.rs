//! `REORG TABLE … APPLY (PURGE)`: which data files still hold columns that the table has dropped.

use crate::schema::DeltaSchema;
use crate::{DeltaTable, properties};
use arrow::datatypes::{DataType as ArrowType, Fields};
use firesteel_lake::definition::index_of;
use firesteel_lake::{DataFile, LakeTable, REQUESTS_AT_ONCE, Result};
use firesteel_types::{DataType, Field};
use futures::{FutureExt, StreamExt, TryStreamExt, stream};

/// The change feed's writer leaves this column in data files.
const CHANGE_TYPE: &str = "_change_type";

impl DeltaTable {
    /// The indexes, in [`LakeTable::files`], of the files that have a dropped column or field.
    pub async fn files_with_dropped_columns(&self) -> Result<Vec<usize>> {
        if properties::column_mapping(&self.snapshot.metadata).is_none() {
            return Ok(Vec::new());
        }

        let mut columns = DeltaSchema::of(&self.snapshot.metadata)?.physical();
        columns.extend(self.lineage_columns().into_iter().flatten());
        columns.push(Field::new(CHANGE_TYPE, DataType::String, true));

        let files = self.files().await?;
        let checks = Vec::from_iter(files.iter().map(|task| self.has_others(&task.file, &columns).boxed()));
        let found: Vec<bool> = stream::iter(checks).buffered(REQUESTS_AT_ONCE).boxed().try_collect().await?;
        Ok((0..found.len()).filter(|index| found[*index]).collect())
    }

    async fn has_others(&self, file: &DataFile, columns: &[Field]) -> Result<bool> {
        let schema = self.io().parquet_schema(&file.path, file.size).await?;
        Ok(has_other_fields(schema.fields(), columns))
    }
}

fn has_other_fields(stored: &Fields, own: &[Field]) -> bool {
    stored.iter().any(|field| {
        index_of(own, field.name())
            .is_none_or(|index| has_other_parts(field.data_type(), &own[index].data_type))
    })
}

fn has_other_parts(stored: &ArrowType, own: &DataType) -> bool {
    match (stored, own) {
        (ArrowType::Struct(stored), DataType::Struct(own)) => has_other_fields(stored, own),
        (ArrowType::List(stored), DataType::Array { element, .. }) => {
            has_other_parts(stored.data_type(), element)
        }
        (ArrowType::Map(entries, _), DataType::Map { key, value, .. }) => {
            let ArrowType::Struct(parts) = entries.data_type() else { return false };
            parts.iter().zip([key, value]).any(|(part, own)| has_other_parts(part.data_type(), own))
        }
        _ => false,
    }
}
