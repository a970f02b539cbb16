//! ORC, Avro, Arrow and whole files: formats whose files name their own columns, which are fitted to those of the table.

use crate::scan::Kind;
use crate::{Files, avro, ipc, options, orc};
use arrow::array::*;
use arrow::datatypes::{DataType as Arrow, FieldRef, Schema, SchemaRef};
use datafusion::error::{DataFusionError, Result};
use datafusion::object_store::{ObjectMeta, ObjectStore, ObjectStoreExt};
use firesteel_common::java_options::Jvm;
use firesteel_parquet::{FieldIds, Promotions};
use firesteel_sources::columnar::{CalendarOptions, RebaseMode, Zone, canonical_nans, evolve, unreadable};
use firesteel_sources::files::deletion_vector::RowMask;
use firesteel_sources::files::ignored::IgnoredFiles;
use firesteel_spark_functions::is_time_zone;
use firesteel_spark_tree::{Condition, DataType, Field};
use futures::StreamExt;
use futures::stream::BoxStream;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Typed {
    Orc,
    Avro,
    Arrow,
    /// One row for each file.
    BinaryFile,
}

/// What a scan of files with typed columns is told, of Parquet too.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Options {
    /// Its zone is the [local one](local_zone).
    pub calendar: CalendarOptions,
    pub case_sensitive: bool,
    #[serde(default)]
    pub ignored: IgnoredFiles,
    /// The schema that Avro files are resolved against.
    #[serde(default)]
    pub avro_schema: Option<String>,
    #[serde(default)]
    pub field_ids: Option<FieldIds>,
    /// Whether a table's log vouches for the columns of the files.
    #[serde(skip)]
    pub is_listed_by_log: bool,
    #[serde(skip)]
    pub promotions: Promotions,
    /// By the paths of the files that have deleted rows.
    #[serde(default)]
    pub row_masks: Arc<BTreeMap<String, RowMask>>,
    #[serde(default)]
    pub orc_times: OrcTimes,
}

/// Whose conventions the dates and timestamps of an ORC file follow.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum OrcTimes {
    #[default]
    Spark,
    /// Days are Gregorian whatever the file says, and `timestamp` has no zone. A legacy instant is stored as if UTC's clock were the writer's.
    Paimon { has_legacy_instants: bool },
}

impl Options {
    pub fn of(
        kind: Kind,
        files: &Files<'_>,
        given: &firesteel_spark_tree::Options,
    ) -> Result<Self, Condition> {
        let mode = |name: &str, keys: &[&str]| {
            let setting = keys.iter().find_map(|key| files.settings.get(*key));
            match given.get(name).or(setting).map(|mode| mode.trim().to_uppercase()).as_deref() {
                None | Some("CORRECTED") => Ok(RebaseMode::Corrected),
                Some("LEGACY") => Ok(RebaseMode::Legacy),
                Some("EXCEPTION") => Ok(RebaseMode::Exception),
                Some(other) => Err(options::invalid(format!(
                    "{name} is {other}, and can be CORRECTED, LEGACY or EXCEPTION"
                ))),
            }
        };
        let keys: &[&str] = match kind {
            Kind::Parquet => &[
                "spark.sql.parquet.datetimeRebaseModeInRead",
                "spark.sql.legacy.parquet.datetimeRebaseModeInRead",
            ],
            _ => &["spark.sql.avro.datetimeRebaseModeInRead"],
        };
        let datetime = mode("datetimerebasemode", keys)?;
        let int96 = mode("int96rebasemode", &["spark.sql.parquet.int96RebaseModeInRead"])?;
        Ok(Self {
            calendar: CalendarOptions { datetime, int96, zone: local_zone(files) },
            case_sensitive: files.session.case_sensitive,
            ignored: options::ignored_files(given, files)?,
            avro_schema: given.get("avroschema").cloned(),
            field_ids: None,
            is_listed_by_log: false,
            promotions: Promotions::Spark,
            row_masks: Arc::default(),
            orc_times: OrcTimes::Spark,
        })
    }
}

/// Where Spark's files depend on a zone, it is that of the task's JVM and not the session's.
pub fn local_zone(files: &Files<'_>) -> String {
    let zone = Jvm::of_tasks(files.settings).time_zone(files.settings).filter(|zone| is_time_zone(zone));
    zone.unwrap_or_else(|| "UTC".to_owned())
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
    pub options: Options,
}

impl Typed {
    pub fn name(self) -> &'static str {
        match self {
            Self::Orc => "ORC",
            Self::Avro => "Avro",
            Self::Arrow => "Arrow",
            Self::BinaryFile => "binaryFile",
        }
    }

    /// `None` for a file that is ignored.
    pub async fn columns(
        self,
        store: Arc<dyn ObjectStore>,
        file: &ObjectMeta,
        options: &Options,
    ) -> Result<Option<Vec<Field>>, Condition> {
        let path = format!("/{}", file.location);
        match self
            .own_columns(store, file, options)
            .await
            .map_err(|error| unreadable(&path, self.name(), error))
        {
            Ok(columns) => Ok(Some(columns)),
            Err(error) if options.ignored.covers(&error) => Ok(None),
            Err(error) => {
                Err(Condition::new("FAILED_READ_FILE.NO_HINT", "KD001", error.message()).with("path", path))
            }
        }
    }

    async fn own_columns(
        self,
        store: Arc<dyn ObjectStore>,
        file: &ObjectMeta,
        options: &Options,
    ) -> Result<Vec<Field>> {
        match self {
            Self::Orc => Ok(orc::File::open(store, file.clone()).await?.columns),
            Self::Avro => avro::File::open(store, file.clone(), options.avro_schema.clone()).await?.columns(),
            Self::Arrow => ipc::columns(&store, file).await,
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

    pub async fn batches(self, mut part: Part) -> Result<BoxStream<'static, Result<RecordBatch>>> {
        let output = Arc::new(part.table.project(&part.wanted)?);
        if let Some(ids) = &part.options.field_ids {
            part.table = with_stored_names(&part.table, ids);
        }

        let row = Arrow::Struct(part.table.project(&part.wanted)?.fields);
        let (file, case_sensitive) = (part.address.replacen("file:///", "/", 1), part.options.case_sensitive);
        let unreadable = move |error| unreadable(&file, self.name(), error);
        let batches = self.live_batches(part).await.map_err(&unreadable)?;
        let fit = move |batch| {
            let rows = evolve(&(Arc::new(StructArray::from(batch)) as _), &row, case_sensitive)?;
            let count = RecordBatchOptions::new().with_row_count(Some(rows.len()));
            Ok(RecordBatch::try_new_with_options(
                Arc::clone(&output),
                canonical_nans(&rows)?.as_struct().columns().to_vec(),
                &count,
            )?)
        };
        Ok(batches.map(move |batch| batch.and_then(&fit).map_err(&unreadable)).boxed())
    }

    /// A file with a deletion vector is not split, so its rows can be counted.
    async fn live_batches(self, part: Part) -> Result<BoxStream<'static, Result<RecordBatch>>> {
        let mask = part.options.row_masks.get(part.file.location.as_ref());
        let Some(vector) = mask.and_then(|mask| mask.deleted.as_ref()) else {
            return self.own_batches(part).await;
        };
        let deleted = vector.load(part.store.as_ref()).await?;

        let mut positions = 0..;
        let live = move |batch: Result<RecordBatch>| {
            let batch = batch?;
            let is_live =
                positions.by_ref().take(batch.num_rows()).map(|position| Some(!deleted.contains(position)));
            Ok(arrow::compute::filter_record_batch(&batch, &is_live.collect())?)
        };
        Ok(self.own_batches(part).await?.map(live).boxed())
    }

    async fn own_batches(self, part: Part) -> Result<BoxStream<'static, Result<RecordBatch>>> {
        let Part { store, file, address, range, table, wanted, batch_size, options } = part;
        let is_wanted = |name: &str| {
            wanted.iter().any(|at| table.field(*at).name().to_lowercase() == name.to_lowercase())
        };
        Ok(match self {
            Self::Arrow => {
                ipc::batches(Part { store, file, address, range, table, wanted, batch_size, options }).await?
            }
            Self::Avro => avro::File::open(store, file, options.avro_schema)
                .await?
                .batches(batch_size, options.calendar),
            Self::Orc => {
                let mut file = orc::File::open(store, file).await?;
                file.times = options.orc_times;
                // Old versions of Hive keep the names in their catalog alone.
                if file.columns.iter().all(|column| column.name.starts_with("_col")) {
                    file.columns
                        .iter_mut()
                        .zip(table.fields())
                        .for_each(|(column, field)| column.name.clone_from(field.name()));
                }
                let wanted =
                    (0..file.columns.len()).filter(|at| is_wanted(&file.columns[*at].name)).collect();
                file.batches(wanted, range, batch_size, Zone::parse(&options.calendar.zone)?)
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

/// A lake table's columns under the names that they had when the file was written.
fn with_stored_names(table: &SchemaRef, ids: &FieldIds) -> SchemaRef {
    let stored = |field: &FieldRef| {
        let id = ids.columns.iter().find(|column| column.name == *field.name()).and_then(|column| column.id);
        let Some((id, mapping)) = id.zip(ids.name_mapping.as_ref()) else { return Arc::clone(field) };
        let name = mapping
            .iter()
            .find(|old| old.id == Some(id))
            .map_or_else(|| format!("later column {id}"), |old| old.name.clone());
        Arc::new(field.as_ref().clone().with_name(name))
    };
    Arc::new(Schema::new(Vec::from_iter(table.fields().iter().map(stored))))
}
