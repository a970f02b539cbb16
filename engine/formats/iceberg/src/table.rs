//! One version of an Iceberg table.

use crate::catalog::{HiveCatalog, Identifier, RestCatalog, ShadowCatalog, SqlCatalog, hadoop};
use crate::commit::{TableCommit, definition_updates, publish};
use crate::metadata::{FORMAT_VERSION, Snapshot, TableMetadata};
use crate::name_mapping::{self, NAME_MAPPING};
use crate::schema::{self, Limits, int};
use crate::{Iceberg, snapshot};
use async_trait::async_trait;
use firesteel_lake::definition::{id_of, with_ids};
use firesteel_lake::error::{damaged, invalid, no_snapshot};
use firesteel_lake::row_deletes::DeleteEncoding;
use firesteel_lake::{
    Attempt, ChangeKind, Definition, FileEncoding, FileIO, FileLayout, FileScanTask, FileSpec, LakeCatalog,
    LakeFormat, LakeTable, Location, Maintenance, MetadataRows, PathStyle, PreparedCommit, Result,
    SnapshotInfo, Transaction, Transform, Version, WinningCommit, now_ms,
};
use firesteel_types::{Condition, DataType, Field};
use std::any::Any;
use std::collections::HashMap;
use std::io::Read;
use std::sync::Arc;

const COMPRESSION: &str = "write.parquet.compression-codec";

/// Who says which metadata file is the current one.
#[derive(Debug, Clone)]
pub enum TableOperations {
    Hadoop {
        directory: String,
        version: u64,
    },
    Sql(SqlCatalog, Identifier),
    Hive(HiveCatalog, Identifier),
    Rest(RestCatalog, Identifier),
    Shadow(ShadowCatalog, Identifier),
    /// An earlier version, or a metadata file that was named itself.
    ReadOnly,
}

impl TableOperations {
    /// A REST catalog says with each table how its store is reached.
    fn store(&self) -> Option<&crate::catalog::StoreProperties> {
        match self {
            Self::Sql(catalog, _) => Some(&catalog.store),
            Self::Hive(catalog, _) => Some(&catalog.store),
            Self::Shadow(catalog, _) => catalog.store.as_ref(),
            Self::Hadoop { .. } | Self::Rest(..) | Self::ReadOnly => None,
        }
    }
}

pub struct IcebergTable {
    pub name: String,
    pub io: FileIO,
    pub operations: TableOperations,
    pub metadata: Arc<TableMetadata>,
    /// `None` until the table is created.
    pub metadata_location: Option<String>,
    pub limits: Limits,
    /// Of all its schemas.
    pub types: HashMap<i32, DataType>,
    snapshot_id: Option<i64>,
    definition: Arc<Definition>,
    files: tokio::sync::OnceCell<Arc<[FileScanTask]>>,
}

impl std::fmt::Debug for IcebergTable {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "IcebergTable({})", self.name)
    }
}

/// The metadata in a file's content, which may be compressed.
pub fn decode(content: &[u8], file: &str) -> Result<TableMetadata> {
    let mut unpacked = Vec::new();
    if content.starts_with(&[0x1f, 0x8b]) {
        flate2::read::GzDecoder::new(content)
            .read_to_end(&mut unpacked)
            .map_err(|error| damaged(file, error))?;
    }
    let json = serde_json::from_slice(if unpacked.is_empty() { content } else { &unpacked });
    TableMetadata::parse(json.map_err(|error| damaged(file, error))?, file)
}

impl IcebergTable {
    pub fn new(
        name: &str,
        io: &FileIO,
        operations: TableOperations,
        metadata: Arc<TableMetadata>,
        metadata_location: Option<String>,
    ) -> Self {
        if let Some(store) = operations.store() {
            let elsewhere = ["write.data.path", "write.metadata.path"]
                .iter()
                .filter_map(|key| metadata.properties.get(*key));
            elsewhere.chain([&metadata.location]).for_each(|directory| store.apply_below(directory));
        }

        let ((definition, limits), types) =
            (metadata.definition(metadata.current_schema_id), schema::primitive_types(&metadata.schemas));
        let (name, io, snapshot_id) = (name.to_owned(), io.clone(), metadata.current_snapshot_id);
        Self {
            name,
            io,
            operations,
            metadata,
            metadata_location,
            limits,
            types,
            snapshot_id,
            definition: Arc::new(definition),
            files: Default::default(),
        }
    }

    pub async fn load(name: &str, io: &FileIO, operations: TableOperations, file: String) -> Result<Self> {
        if let Some((store, (directory, _))) = operations.store().zip(file.rsplit_once('/')) {
            store.apply_below(directory.strip_suffix("/metadata").unwrap_or(directory));
        }
        let metadata = decode(&io.read(&file).await?, &file)?;
        Ok(Self::new(name, io, operations, Arc::new(metadata), Some(file)))
    }

    /// A table that its first commit creates.
    pub fn staged(
        name: &str,
        io: &FileIO,
        operations: TableOperations,
        location: &str,
        definition: &Definition,
    ) -> Result<Self> {
        let (mut metadata, mut definition) = (TableMetadata::empty(location), definition.clone());
        definition.properties.entry(COMPRESSION.to_owned()).or_insert_with(|| "zstd".to_owned());
        definition_updates(&metadata, &definition, false)?
            .into_iter()
            .for_each(|update| metadata.apply(update, now_ms()));
        let table = Self::new(name, io, operations, Arc::new(metadata), None);
        table.check_change(&definition, false).map(|()| table)
    }

    pub fn of(table: &dyn LakeTable) -> Option<&Self> {
        (table as &dyn Any).downcast_ref()
    }

    pub fn current(&self) -> Option<&Snapshot> {
        self.metadata.snapshot(self.snapshot_id?)
    }

    pub fn read_only(&self) -> Condition {
        Condition::unsupported(format!("changing {} by an earlier version or a metadata file", self.name))
            .instead("its name in its catalog")
    }

    pub fn find_snapshot(&self, version: &Version) -> Result<&Snapshot> {
        let metadata = &self.metadata;
        let (id, missing) = match version {
            Version::Named(name) => {
                let id = metadata
                    .refs
                    .get(name)
                    .map(|reference| reference.snapshot_id)
                    .or(name.trim().parse().ok());
                (id, format!("no snapshot, branch or tag {name}"))
            }
            Version::AtMillis(time) => {
                let entry = metadata.snapshot_log.iter().rfind(|entry| entry.timestamp_ms <= *time);
                (entry.map(|entry| entry.snapshot_id), "no snapshot of that time or before".to_owned())
            }
        };
        id.and_then(|id| metadata.snapshot(id)).ok_or_else(|| {
            invalid(format!("{0} has {missing}; SELECT * FROM {0}.snapshots lists them", self.name))
        })
    }

    fn unwritable(&self, what: &str) -> Condition {
        Condition::unsupported(format!("changing {}, which has {what},", self.name))
    }

    /// A change of a copied directory would write and delete files of the original.
    fn check_is_no_copy(&self) -> Result<()> {
        let TableOperations::Hadoop { directory, .. } = &self.operations else { return Ok(()) };
        let (own, named) = (Location::parse(directory)?, Location::parse(self.location())?);
        let real = |place: &Location| {
            place.is_local().then(|| std::fs::canonicalize(place.address()).ok()).flatten()
        };
        if own.key() == named.key() || real(&own).is_some_and(|own| Some(own) == real(&named)) {
            return Ok(());
        }
        let what = format!(
            "changing {}, which is a copy of {} and names the files there,",
            self.name,
            named.address()
        );
        Err(Condition::unsupported(what).instead("CREATE TABLE … AS SELECT"))
    }

    /// The ids of the fields that something else in the metadata needs, and what that is.
    fn needed_ids(&self) -> Vec<(i32, &'static str)> {
        let metadata = &self.metadata;
        let specs = metadata
            .partition_specs
            .iter()
            .flat_map(|spec| &spec.fields)
            .filter(|field| field.transform != Transform::Void);
        let order = metadata
            .sort_orders
            .iter()
            .filter(|order| int(&order["order-id"]) == metadata.default_sort_order_id);
        let order = order
            .filter_map(|order| order["fields"].as_array())
            .flatten()
            .map(|field| (int(&field["source-id"]), "the sort order"));
        let keys = metadata
            .schema(metadata.current_schema_id)
            .and_then(|schema| schema["identifier-field-ids"].as_array());
        let keys = keys.into_iter().flatten().map(|id| (int(id), "the identifier fields"));
        specs
            .map(|field| (field.source_id, "a present or earlier partition spec"))
            .chain(order)
            .chain(keys)
            .collect()
    }
}

#[async_trait]
impl LakeTable for IcebergTable {
    fn format(&self) -> &'static dyn LakeFormat {
        &Iceberg
    }

    fn name(&self) -> &str {
        &self.name
    }

    fn location(&self) -> &str {
        self.metadata.location.trim_end_matches('/')
    }

    fn io(&self) -> &FileIO {
        &self.io
    }

    fn id(&self) -> String {
        self.metadata.table_uuid.clone()
    }

    fn exists(&self) -> bool {
        self.metadata_location.is_some()
    }

    fn definition(&self) -> &Arc<Definition> {
        &self.definition
    }

    fn any_column(&self, id: i32) -> Option<Field> {
        let earlier = self.metadata.schemas.iter().rev().flat_map(|schema| schema::columns(schema).0);
        self.definition.columns.iter().cloned().chain(earlier).find(|column| id_of(column) == Some(id))
    }

    fn is_uuid(&self, id: i32) -> bool {
        self.metadata
            .schemas
            .iter()
            .any(|schema| schema::column(schema, id).is_some_and(|column| column["type"] == "uuid"))
    }

    fn snapshot_id(&self) -> Option<i64> {
        self.current().map(|snapshot| snapshot.snapshot_id)
    }

    async fn history(&self, limit: usize) -> Result<Vec<SnapshotInfo>> {
        Ok(self.metadata.ancestors(self.snapshot_id).take(limit).map(Snapshot::info).collect())
    }

    async fn as_of(&self, version: &Version) -> Result<Arc<dyn LakeTable>> {
        let (snapshot, metadata) = (self.find_snapshot(version)?, &self.metadata);
        // A branch has the table's columns, and all else those of its time.
        let is_branch = matches!(version, Version::Named(name) if metadata.refs.get(name).is_some_and(|reference| reference.kind == "branch"));
        let schema_id = snapshot.schema_id.filter(|id| !is_branch && metadata.schema(*id).is_some());
        let (definition, limits) = metadata.definition(schema_id.unwrap_or(metadata.current_schema_id));
        let now = Self::new(
            &self.name,
            &self.io,
            TableOperations::ReadOnly,
            Arc::clone(metadata),
            self.metadata_location.clone(),
        );
        Ok(Arc::new(Self {
            snapshot_id: Some(snapshot.snapshot_id),
            definition: Arc::new(definition),
            limits,
            ..now
        }))
    }

    async fn files(&self) -> Result<Arc<[FileScanTask]>> {
        self.files.get_or_try_init(|| self.plan_files(self.current(), None)).await.cloned()
    }

    async fn files_at(&self, id: i64) -> Result<Arc<[FileScanTask]>> {
        let snapshot = self.metadata.snapshot(id).ok_or_else(|| no_snapshot(&self.name, id))?;
        self.plan_files(Some(snapshot), None).await
    }

    async fn change_of(&self, id: i64) -> Result<(ChangeKind, Arc<[FileScanTask]>)> {
        let snapshot = self.metadata.snapshot(id).ok_or_else(|| no_snapshot(&self.name, id))?;
        let kind = match snapshot.summary.get("operation").map(String::as_str) {
            Some("append") => ChangeKind::Append,
            Some("replace") => ChangeKind::Compaction,
            Some("delete") => ChangeKind::Delete,
            _ => ChangeKind::Overwrite,
        };
        Ok((kind, self.plan_files(Some(snapshot), Some(id)).await?))
    }

    async fn metadata_table(&self, name: &str) -> Result<Option<MetadataRows>> {
        crate::metadata_tables::rows(self, name).await
    }

    async fn refresh(&self) -> Result<Option<Arc<dyn LakeTable>>> {
        match &self.operations {
            TableOperations::Hadoop { directory, .. } => {
                Ok(hadoop::open(&self.io, directory, &self.name).await?.map(|table| Arc::new(table) as _))
            }
            TableOperations::Sql(catalog, table) => catalog.load_table(&table.namespace, &table.name).await,
            TableOperations::Hive(catalog, table) => catalog.load_table(&table.namespace, &table.name).await,
            TableOperations::Rest(catalog, table) => catalog.load_table(&table.namespace, &table.name).await,
            TableOperations::Shadow(catalog, table) => {
                catalog.load_table(&table.namespace, &table.name).await
            }
            TableOperations::ReadOnly => Err(self.read_only()),
        }
    }

    fn normalized(&self, mut definition: Definition) -> Result<Definition> {
        self.check_change(&definition, true)?;
        let schema = schema::json(&definition.columns)?;
        definition.columns = schema::columns(&schema).0;

        if definition.columns != self.definition.columns
            && let Some(mapping) = definition.properties.get_mut(NAME_MAPPING)
        {
            *mapping = name_mapping::updated(mapping, &schema)?;
        }
        Ok(definition)
    }

    fn check_change(&self, definition: &Definition, replaces_table: bool) -> Result<()> {
        match (self.metadata.format_version, definition.property(FORMAT_VERSION).unwrap_or("2")) {
            _ if matches!(self.operations, TableOperations::ReadOnly) => return Err(self.read_only()),
            (1 | 2, "2") | (1..=3, "3") => {}
            (3, _) if definition.property(FORMAT_VERSION).is_none() => {}
            (3, "1" | "2") => return Err(invalid("the format version of a table cannot be lowered")),
            (1, "1") => {
                return Err(self
                    .unwritable("the format version 1")
                    .instead("ALTER TABLE … SET TBLPROPERTIES ('format-version' = '2') first"));
            }
            (own @ 4.., _) => return Err(self.unwritable(&format!("the format version {own}"))),
            (_, other) => {
                return Err(Condition::unsupported(format!("writing Iceberg's format version {other}"))
                    .instead("'format-version' = '2'"));
            }
        }
        if let Some(what) = self.limits.unreadable.as_ref().or(self.limits.unwritable.as_ref()) {
            return Err(self.unwritable(what));
        }
        self.check_is_no_copy()?;
        if definition.properties.contains_key("encryption.key-id") {
            return Err(self.unwritable("encryption"));
        }
        schema::json(&definition.columns)?;
        for (id, user) in self.needed_ids().into_iter().filter(|_| !replaces_table) {
            match (self.definition.find(id), definition.find(id)) {
                (Some((path, _)), None) => {
                    return Err(invalid(format!(
                        "`{}` cannot be dropped, because {user} of {} has it",
                        path.join("."),
                        self.name
                    )));
                }
                (Some((path, old)), Some((_, new)))
                    if new.nullable && !old.nullable && user.ends_with("fields") =>
                {
                    return Err(invalid(format!(
                        "`{}` has to stay NOT NULL, because it is among {user} of {}",
                        path.join("."),
                        self.name
                    )));
                }
                _ => {}
            }
        }
        Ok(())
    }

    fn delete_encoding(&self, operation: &str) -> Option<DeleteEncoding> {
        let mode = self.definition.property(&format!("write.{}.mode", operation.to_lowercase()))?;
        let encoding = if self.metadata.has_row_lineage() {
            DeleteEncoding::Puffin
        } else {
            DeleteEncoding::PositionDeletes
        };
        mode.eq_ignore_ascii_case("merge-on-read").then_some(encoding)
    }

    fn lineage_columns(&self) -> Option<[Field; 2]> {
        let reserved = [("_row_id", 2_147_483_540), ("_last_updated_sequence_number", 2_147_483_539)];
        self.metadata.has_row_lineage().then(|| {
            reserved.map(|(name, id)| with_ids(Field::new(name, DataType::Long, true), id, Vec::new()))
        })
    }

    fn layout(&self, definition: &Definition) -> Result<FileLayout> {
        self.check_change(definition, true)?;
        if let Some(format) = definition
            .property("write.format.default")
            .filter(|format| !format.eq_ignore_ascii_case("parquet"))
        {
            return Err(Condition::unsupported(format!("writing {format} files to {}", self.name))
                .instead("'write.format.default' = 'parquet'"));
        }
        let object_storage = definition
            .property("write.object-storage.path")
            .filter(|_| definition.is_on("write.object-storage.enabled"));
        let directory = definition
            .property("write.data.path")
            .or(object_storage)
            .or(definition.property("write.folder-storage.path"));
        let spec = FileSpec {
            style: PathStyle::Iceberg,
            compression: definition.property(COMPRESSION).unwrap_or("zstd").to_owned(),
            target_bytes: definition
                .property("write.target-file-size-bytes")
                .and_then(|bytes| bytes.parse().ok())
                .unwrap_or(512 << 20),
            shuffles: !definition
                .property("write.distribution-mode")
                .is_some_and(|mode| mode.eq_ignore_ascii_case("none")),
            millisecond_ids: Vec::new(),
        };
        Ok(FileLayout {
            directory: directory.map_or(format!("{}/data", self.location()), |directory| {
                directory.trim_end_matches('/').to_owned()
            }),
            encoding: FileEncoding::Specified(spec),
        })
    }

    fn sequence_number(&self) -> i64 {
        self.metadata.last_sequence_number
    }

    async fn write_version(&self, app_id: &str) -> Result<Option<i64>> {
        Ok(self.metadata.write_version(app_id, self.snapshot_id()))
    }

    fn is_write_version_sparks(&self, app_id: &str) -> bool {
        self.metadata.write_version(app_id, self.snapshot_id()) != self.metadata.own_write_version(app_id)
    }

    async fn was_reset(&self, app_id: &str, checked: Option<i64>) -> Result<bool> {
        let known = match checked {
            Some(id) => self.metadata.snapshot(id),
            None => self.metadata.last_write(app_id),
        };
        let Some(known) = known else { return Ok(false) };

        for snapshot in self.metadata.ancestors(self.snapshot_id) {
            if snapshot.snapshot_id == known.snapshot_id {
                return Ok(false);
            }
            if snapshot.summary.contains_key(firesteel_lake::REPLACED_PROPERTY) {
                break;
            }
        }
        Ok(true)
    }

    async fn has_other_writer(&self) -> bool {
        let is_ours = |snapshot: &Snapshot| {
            snapshot.info().writer.as_deref().is_some_and(firesteel_lake::two_writers::is_ours)
        };
        matches!(self.operations, TableOperations::Hadoop { .. }) && !self.current().is_some_and(is_ours)
    }

    fn is_unconditional(&self, commit: &SnapshotInfo) -> bool {
        commit.summary.contains_key("spark.app.id")
    }

    fn next_snapshot_id(&self, commit_id: uuid::Uuid) -> i64 {
        snapshot::snapshot_id(commit_id)
    }

    async fn has_snapshot(&self, commit_id: uuid::Uuid, _since: Option<i64>) -> Result<bool> {
        Ok(self.metadata.snapshot(snapshot::snapshot_id(commit_id)).is_some())
    }

    fn check_joinable(&self, other: &dyn LakeTable) -> Result<()> {
        match (&self.operations, Self::of(other).map(|other| &other.operations)) {
            (TableOperations::Sql(own, _), Some(TableOperations::Sql(other, _)))
                if own.name() == other.name() =>
            {
                Ok(())
            }
            (TableOperations::Rest(own, _), Some(TableOperations::Rest(other, _)))
                if own.name() == other.name() =>
            {
                Ok(())
            }
            (TableOperations::Shadow(own, _), Some(TableOperations::Shadow(other, _)))
                if own.name() == other.name() =>
            {
                Ok(())
            }
            _ => Err(firesteel_lake::error::not_joinable(&self.name, other.name())),
        }
    }

    async fn winning_commits(&self, own: &Transaction, _: Option<i64>) -> Result<Vec<WinningCommit>> {
        Ok(vec![WinningCommit::between(own.base().as_ref(), self).await?])
    }

    async fn try_commit(&self, commits: &[PreparedCommit<'_>], written: &mut Vec<String>) -> Result<Attempt> {
        let mut prepared = Vec::new();
        for commit in commits {
            let table = Self::of(commit.table.as_ref())
                .ok_or_else(|| firesteel_lake::error::not_joinable(&self.name, commit.table.name()))?;
            if !prepared.is_empty() {
                self.check_joinable(table)?;
            }
            prepared.push(TableCommit::prepare(table, commit, written).await?);
        }
        publish(&prepared, written).await
    }

    async fn expire(&self) -> Result<()> {
        self.maintain(&Maintenance::ExpireSnapshots { older_than_ms: None, retain_last: None })
            .await
            .map(drop)
    }

    async fn maintain(&self, task: &Maintenance) -> Result<MetadataRows> {
        self.check_change(&self.definition, false)?;
        crate::maintenance::run(self, task).await
    }
}
