//! ORC, Avro and whole files: formats whose files name their own columns, which are fitted to those of the table.

use crate::{avro, orc};
use arrow::array::*;
use arrow::datatypes::{DataType as Arrow, SchemaRef};
use datafusion::error::{DataFusionError, Result};
use datafusion::object_store::{ObjectMeta, ObjectStore, ObjectStoreExt};
use firesteel_spark_functions::{conform, spark_type};
use firesteel_spark_tree::{Condition, DataType, Field};
use futures::StreamExt;
use futures::stream::BoxStream;
use serde::{Deserialize, Serialize};
use std::ops::Range;
use std::sync::Arc;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Typed {
    Orc,
    Avro,
    /// One row for each file.
    BinaryFile,
}

/// What one scan reads of one file.
pub struct Part {
    pub store: Arc<dyn ObjectStore>,
    pub file: ObjectMeta,
    pub address: String,
    pub range: Range<u64>,
    /// All columns of the table, and the places of those that are read.
    pub table: SchemaRef,
    pub wanted: Vec<usize>,
    pub batch_size: usize,
}

impl Typed {
    pub fn name(self) -> &'static str {
        match self {
            Self::Orc => "ORC",
            Self::Avro => "Avro",
            Self::BinaryFile => "binaryFile",
        }
    }

    fn unreadable(self, file: &ObjectMeta, error: &DataFusionError) -> Condition {
        let path = format!("/{}", file.location);
        Condition::new(
            "FAILED_READ_FILE.NO_HINT",
            "KD001",
            format!("{path} cannot be read as {}: {}", self.name(), error.message()),
        )
        .with("path", path)
    }

    pub async fn columns(
        self,
        store: Arc<dyn ObjectStore>,
        file: &ObjectMeta,
    ) -> Result<Vec<Field>, Condition> {
        let unreadable = |error| self.unreadable(file, &error);
        match self {
            Self::Orc => Ok(orc::File::open(store, file.clone()).await.map_err(unreadable)?.columns),
            Self::Avro => {
                let schema = avro::open(store, file.clone(), 1).await.map_err(unreadable)?.schema();
                schema
                    .fields()
                    .iter()
                    .map(|field| Ok(Field::new(field.name(), spark_type(field.data_type())?, true)))
                    .collect()
            }
            Self::BinaryFile => {
                let columns = [
                    ("path", DataType::String),
                    ("modificationTime", DataType::Timestamp),
                    ("length", DataType::Long),
                    ("content", DataType::Binary),
                ];
                Ok(columns.map(|(name, data_type)| Field::new(name, data_type, true)).to_vec())
            }
        }
    }

    pub async fn batches(self, part: Part) -> Result<BoxStream<'static, Result<RecordBatch>>> {
        let (row, file) = (Arrow::Struct(part.table.project(&part.wanted)?.fields), part.file.clone());
        let unreadable = move |error| DataFusionError::Execution(self.unreadable(&file, &error).carried());
        let batches = self.own_batches(part).await.map_err(&unreadable)?;
        let fit =
            move |batch| Ok(fitted(&(Arc::new(StructArray::from(batch)) as _), &row)?.as_struct().into());
        Ok(batches.map(move |batch| batch.and_then(&fit).map_err(&unreadable)).boxed())
    }

    async fn own_batches(self, part: Part) -> Result<BoxStream<'static, Result<RecordBatch>>> {
        let Part { store, file, address, range, table, wanted, batch_size } = part;
        let is_wanted = |name: &str| {
            wanted.iter().any(|at| table.field(*at).name().to_lowercase() == name.to_lowercase())
        };
        Ok(match self {
            Self::Avro => avro::batches(avro::open(store, file, batch_size).await?),
            Self::Orc => {
                let mut file = orc::File::open(store, file).await?;
                // Old versions of Hive keep the names in their catalog alone.
                if file.columns.iter().all(|column| column.name.starts_with("_col")) {
                    file.columns
                        .iter_mut()
                        .zip(table.fields())
                        .for_each(|(column, field)| column.name.clone_from(field.name()));
                }
                let wanted =
                    (0..file.columns.len()).filter(|at| is_wanted(&file.columns[*at].name)).collect();
                file.batches(wanted, range, batch_size)
            }
            Self::BinaryFile => {
                let content = match is_wanted("content") {
                    true if file.size > i32::MAX as u64 => {
                        return Err(DataFusionError::Execution("a value has 2 GiB at most".to_owned()));
                    }
                    true => store.get(&file.location).await?.bytes().await?,
                    false => bytes::Bytes::new(),
                };
                let row = RecordBatch::try_from_iter([
                    (
                        "path",
                        Arc::new(StringArray::from(vec![address.replacen("file:///", "file:/", 1)]))
                            as ArrayRef,
                    ),
                    (
                        "modificationTime",
                        Arc::new(TimestampMillisecondArray::from(vec![
                            file.last_modified.timestamp_millis(),
                        ])),
                    ),
                    ("length", Arc::new(Int64Array::from(vec![file.size as i64]))),
                    ("content", Arc::new(BinaryArray::from_iter_values([content]))),
                ])?;
                futures::stream::iter([Ok(row)]).boxed()
            }
        })
    }
}

/// Fields are found by their names, in any case; a missing one is NULL.
fn fitted(array: &ArrayRef, to: &Arrow) -> Result<ArrayRef> {
    Ok(match (array.data_type(), to) {
        (Arrow::Struct(own), Arrow::Struct(fields)) => {
            let parts = fields.iter().map(|field| {
                let alike =
                    || own.iter().position(|own| own.name().to_lowercase() == field.name().to_lowercase());
                match own.find(field.name()).map(|(at, _)| at).or_else(alike) {
                    Some(at) => fitted(array.as_struct().column(at), field.data_type()),
                    None => Ok(new_null_array(field.data_type(), array.len())),
                }
            });
            Arc::new(StructArray::try_new_with_length(
                fields.clone(),
                parts.collect::<Result<_>>()?,
                array.nulls().cloned(),
                array.len(),
            )?)
        }
        (Arrow::List(_), Arrow::List(item)) => {
            let (_, offsets, values, nulls) = array.as_list::<i32>().clone().into_parts();
            Arc::new(ListArray::try_new(
                Arc::clone(item),
                offsets,
                fitted(&values, item.data_type())?,
                nulls,
            )?)
        }
        (Arrow::Map(..), Arrow::Map(entry, _)) => {
            let (_, offsets, entries, nulls, _) = array.as_map().clone().into_parts();
            let entries = fitted(&(Arc::new(entries) as _), entry.data_type())?.as_struct().clone();
            Arc::new(MapArray::try_new(Arc::clone(entry), offsets, entries, nulls, false)?)
        }
        _ => conform(Arc::clone(array), to)?,
    })
}
