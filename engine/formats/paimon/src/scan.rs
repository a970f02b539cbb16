//! From manifests to the files of a scan.

use crate::schema::Schema;
use crate::table::{COMPACTION, PaimonTable, load_schema};
use crate::{manifest, primary_key};
use firesteel_lake::avro::Value;
use firesteel_lake::definition::{id_of, is_widened};
use firesteel_lake::error::damaged;
use firesteel_lake::primary_key::{MergeEngine, PrimaryKey};
use firesteel_lake::{DataFile, FileFormat, FileScanTask, LakeTable, Location, MappedField, Result};
use firesteel_sources::files::deletion_vector::{DeletionVector, RowMask};
use firesteel_types::{Condition, DataType, Field};
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::sync::Arc;

/// The schema that a file was written with.
struct FileSchema {
    schema: Arc<Schema>,
    name_mapping: Arc<[MappedField]>,
    has_other_nested_fields: bool,
}

/// A field whose old values Paimon would convert by its own rules, which their bounds do not follow.
fn converted_column<'f>(before: &[Field], now: &'f [Field]) -> Option<&'f str> {
    fn is_converted(before: &DataType, now: &DataType) -> bool {
        match (before, now) {
            (DataType::Struct(before), DataType::Struct(now)) => converted_column(before, now).is_some(),
            (DataType::Array { element: before, .. }, DataType::Array { element: now, .. }) => {
                is_converted(before, now)
            }
            (DataType::Map { key, value, .. }, DataType::Map { key: new_key, value: new_value, .. }) => {
                is_converted(key, new_key) || is_converted(value, new_value)
            }
            _ => before != now && !is_widened(before, now),
        }
    }
    let was_converted = |field: &&Field| {
        before.iter().any(|old| id_of(old) == id_of(field) && is_converted(&old.data_type, &field.data_type))
    };
    now.iter().find(was_converted).map(|field| field.name.as_str())
}

impl PaimonTable {
    /// In the order of their entries.
    pub async fn plan_files(&self, manifests: &[Value]) -> Result<Arc<[FileScanTask]>> {
        self.check_readable(self.definition())?;
        let entries = self.entries(manifests).await?;
        let mut live = manifest::merged(entries.iter().flat_map(|entries| entries.iter()));
        live.retain(|entry| !manifest::is_delete(entry));

        let mut unmerged = HashSet::new();
        if self.has_primary_key() {
            live.retain(|entry| primary_key::is_visible(entry, self.definition()));
            unmerged = primary_key::unmerged_buckets(&live, self.definition());
            self.check_retractions(&live)?;
        }

        let mut schemas = BTreeMap::new();
        for id in live.iter().map(|entry| manifest::schema_id(entry)).collect::<BTreeSet<_>>() {
            schemas.insert(id, self.file_schema(id).await?);
        }
        let masks = self.deletion_vectors().await?;

        let task = |entry: &&Value| {
            let own = &schemas[&manifest::schema_id(entry)];
            let bucket = primary_key::bucket(entry);
            let file = DataFile {
                merged_bucket: bucket.1.filter(|_| unmerged.contains(&bucket)),
                ..self.data_file(entry, &own.schema)?
            };
            let mask = masks.get(manifest::file_name(entry)).cloned();
            if file.format != FileFormat::Parquet && own.has_other_nested_fields {
                return Err(self
                    .unsupported("ORC or Avro files with changed nested fields")
                    .instead(COMPACTION));
            }
            Ok(FileScanTask {
                mask,
                name_mapping: Some(Arc::clone(&own.name_mapping)),
                ..FileScanTask::new(file)
            })
        };
        live.iter().map(task).collect()
    }

    fn check_retractions(&self, entries: &[&Value]) -> Result<()> {
        if entries.iter().any(|entry| primary_key::may_have_deletes(entry))
            && let Some(PrimaryKey {
                engine: MergeEngine::Aggregate(_),
                ignores_deletes: false,
                restarts_at_deletes: false,
                ..
            }) = self.primary_key()?
        {
            return Err(self.unsupported("retractions of aggregated values").instead(COMPACTION));
        }
        Ok(())
    }

    async fn file_schema(&self, id: i64) -> Result<FileSchema> {
        let newest = &self.schema;
        let schema =
            if id == newest.file.id { Arc::clone(newest) } else { load_schema(&self.directory, id).await? };
        if let Some(column) = converted_column(&schema.definition.columns, &self.definition().columns) {
            let what = format!(
                "reading {}, whose column `{column}` has got another type than a wider one,",
                self.name()
            );
            return Err(Condition::unsupported(what));
        }

        // Files that only lack later columns can be read together with the newest.
        let is_part = schema.name_mapping.iter().all(|field| newest.name_mapping.contains(field));
        let has_changed = |old: &MappedField| {
            newest.name_mapping.iter().any(|new| new.id == old.id && new.fields != old.fields)
        };
        Ok(FileSchema {
            name_mapping: Arc::clone(if is_part { &newest.name_mapping } else { &schema.name_mapping }),
            has_other_nested_fields: schema.name_mapping.iter().any(has_changed),
            schema,
        })
    }

    /// Of an entry of a manifest or an index manifest.
    fn bucket_directory(&self, entry: &Value) -> Result<String> {
        let place = manifest::partition(entry, &self.schema).zip(entry.get("_BUCKET").long());
        let (partition, bucket) = place.ok_or_else(|| damaged(self.name(), "an entry is incomplete"))?;
        Ok(format!("{}/bucket-{bucket}", self.partition_directory(&partition)?))
    }

    pub fn data_path(&self, entry: &Value) -> Result<String> {
        Ok(match entry.get("_FILE").get("_EXTERNAL_PATH").text() {
            Some(path) => path.to_owned(),
            None => format!("{}/{}", self.bucket_directory(entry)?, manifest::file_name(entry)),
        })
    }

    fn data_file(&self, entry: &Value, schema: &Schema) -> Result<DataFile> {
        let meta = entry.get("_FILE");
        let name = manifest::file_name(entry);
        let format = match name.rsplit('.').next() {
            Some("parquet") => FileFormat::Parquet,
            Some("orc") => {
                let is_legacy = self.schema.file.options.get("orc.timestamp-ltz.legacy.type");
                FileFormat::Orc {
                    has_legacy_instants: is_legacy.is_none_or(|value| value.eq_ignore_ascii_case("true")),
                }
            }
            Some("avro") => FileFormat::Avro,
            _ => {
                return Err(self
                    .unsupported(&format!("the file {name}"))
                    .instead("Parquet, ORC or Avro files"));
            }
        };

        let incomplete = || damaged(name, "its entry is incomplete");
        Ok(DataFile {
            size: meta.get("_FILE_SIZE").count().ok_or_else(incomplete)?,
            rows: meta.get("_ROW_COUNT").count().ok_or_else(incomplete)?,
            partition: manifest::partition(entry, &self.schema).ok_or_else(incomplete)?,
            path: self.data_path(entry)?,
            partitioning: Arc::clone(&self.schema.partitioning),
            statistics: manifest::statistics(entry, schema),
            format,
            ..DataFile::default()
        })
    }

    /// By the names of their data files.
    async fn deletion_vectors(&self) -> Result<HashMap<String, Arc<RowMask>>> {
        let mut masks = HashMap::new();
        let index = self.snapshot.as_ref().and_then(|snapshot| snapshot.index_manifest.as_ref());
        let Some(index) = index.filter(|_| self.definition().is_on("deletion-vectors.enabled")) else {
            return Ok(masks);
        };

        let entries = self.io().read_avro(&self.directory.manifest(index)).await?;
        for entry in entries.iter().filter(|entry| {
            !manifest::is_delete(entry) && entry.get("_INDEX_TYPE").text() == Some("DELETION_VECTORS")
        }) {
            let name = entry.get("_FILE_NAME").text().unwrap_or_default();
            let address = match entry.get("_EXTERNAL_PATH").text() {
                Some(path) => path.to_owned(),
                None if self.definition().is_on("index-file-in-data-file-dir") => {
                    format!("{}/{name}", self.bucket_directory(entry)?)
                }
                None => format!("{}/index/{name}", self.location()),
            };
            let path = Location::parse(&address)?.path;

            for range in entry.get("_DELETIONS_VECTORS_RANGES").items() {
                let (Some(data_file), Some(offset), Some(size)) =
                    (range.get("f0").text(), range.get("f1").count(), range.get("f2").count())
                else {
                    return Err(damaged(index, "a deletion vector has no place"));
                };
                let deleted = Some(DeletionVector::Stored { path: path.to_string(), offset, size });
                masks.insert(data_file.to_owned(), Arc::new(RowMask { deleted, only: None }));
            }
        }
        Ok(masks)
    }
}
