//! One version of a Paimon table.

use crate::expiry::{Retention, expire, was_committed};
use crate::schema::{self, Schema, SchemaFile};
use crate::snapshot::{Directory, Snapshot};
use crate::write_ids::expired_write_version;
use crate::{Paimon, manifest};
use async_trait::async_trait;
use firesteel_lake::avro::Value;
use firesteel_lake::definition::id_of;
use firesteel_lake::error::{damaged, invalid, no_snapshot, not_joinable};
use firesteel_lake::keys::KEYS;
use firesteel_lake::primary_key::PrimaryKey;
use firesteel_lake::{
    Attempt, ChangeKind, Datum, Definition, FileCache, FileEncoding, FileIO, FileLayout, FileScanTask,
    FileSpec, LakeFormat, LakeTable, Maintenance, MetadataRows, PathStyle, PreparedCommit, REQUESTS_AT_ONCE,
    Result, SnapshotInfo, Transaction, Version, WinningCommit, now_ms,
};
use firesteel_types::{Condition, DataType, SqlConf};
use futures::FutureExt;
use serde_json::json;
use std::sync::Arc;

static MANIFESTS: FileCache<Value> = FileCache::new(100_000);

/// Options that ask more of a writer, and the value, if any, with which they do not.
const UNWRITABLE: [(&str, &str); 8] = [
    ("primary-key", ""),
    ("deletion-vectors.enabled", "false"),
    ("bucket", "-1"),
    ("file.format", "parquet"),
    ("manifest.format", "avro"),
    ("row-tracking.enabled", "false"),
    ("metadata.iceberg.storage", "disabled"),
    ("data-file.external-paths", ""),
];
/// Readers find the files that are there by these.
const IMMUTABLE: [&str; 3] = ["partition.default-name", "partition.legacy-name", "data-file.path-directory"];

/// The way out for files that cannot be merged.
pub const COMPACTION: &str = "Paimon's full compaction, after which it is read";

pub struct PaimonTable {
    name: String,
    pub directory: Directory,
    /// The time of its first schema.
    created_ms: i64,
    exists: bool,
    pub schema: Arc<Schema>,
    pub snapshot: Option<Snapshot>,
    files: tokio::sync::OnceCell<Arc<[FileScanTask]>>,
}

impl std::fmt::Debug for PaimonTable {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "PaimonTable({})", self.name)
    }
}

fn first_option(definition: &Definition, options: &[(&str, &str)]) -> Option<String> {
    options.iter().find_map(|(key, usual)| {
        Some(format!(
            "{key}={}",
            definition.property(key).filter(|value| !value.eq_ignore_ascii_case(usual))?
        ))
    })
}

pub async fn load_schema(directory: &Directory, id: i64) -> Result<Arc<Schema>> {
    let path = directory.numbered("schema", id);
    let file: Option<SchemaFile> = directory.find(&path).await?;
    file.and_then(Schema::of)
        .map(Arc::new)
        .ok_or_else(|| damaged(path, "it is missing, or a partition key is no column"))
}

impl PaimonTable {
    pub async fn open(io: &FileIO, location: &str, name: &str) -> Result<Option<Self>> {
        let directory = Directory { io: io.clone(), location: location.trim_end_matches('/').to_owned() };
        // The snapshot first: its schema is then among those that are listed.
        let (snapshot, ids) = (directory.latest_snapshot().await?, directory.ids("schema").await?);
        let Some((first, last)) = ids.first().zip(ids.last()) else { return Ok(None) };
        let schema = load_schema(&directory, *last).await?;
        let created_ms = if first == last {
            schema.file.time_millis
        } else {
            load_schema(&directory, *first).await?.file.time_millis
        };
        Ok(Some(Self {
            name: name.to_owned(),
            directory,
            created_ms,
            exists: true,
            schema,
            snapshot,
            files: Default::default(),
        }))
    }

    /// A table that its first commit creates.
    pub fn staged(io: &FileIO, location: &str, name: &str, definition: &Definition) -> Result<Self> {
        let directory = Directory { io: io.clone(), location: location.trim_end_matches('/').to_owned() };
        let schema = Schema::of(schema::next(None, definition, now_ms())?)
            .ok_or_else(|| invalid("a partition key is no column"))?;
        let (name, created_ms) = (name.to_owned(), schema.file.time_millis);
        let table = Self {
            name,
            directory,
            created_ms,
            exists: false,
            schema: Arc::new(schema),
            snapshot: None,
            files: Default::default(),
        };
        table.layout(table.definition()).map(|_| table)
    }

    /// The entries of the snapshot's two manifest lists.
    pub async fn manifests(&self) -> Result<Vec<Value>> {
        let Some(snapshot) = &self.snapshot else { return Ok(Vec::new()) };
        self.manifests_of(snapshot).await
    }

    pub async fn stored_snapshot(&self, id: i64) -> Result<Snapshot> {
        self.directory.snapshot(id).await?.ok_or_else(|| no_snapshot(&self.name, id))
    }

    pub async fn manifests_of(&self, snapshot: &Snapshot) -> Result<Vec<Value>> {
        let [base, delta] = [&snapshot.base_manifest_list, &snapshot.delta_manifest_list]
            .map(|name| self.directory.manifest(name));
        let (base, delta) =
            futures::try_join!(self.directory.io.read_avro(&base), self.directory.io.read_avro(&delta))?;
        if let Some((total, change)) = snapshot.total_record_count.zip(snapshot.delta_record_count)
            && (base.is_empty() && total > change || delta.is_empty() && change != 0)
        {
            return Err(damaged(
                self.directory.numbered("snapshot", snapshot.id),
                "a manifest list that should have rows is empty",
            ));
        }
        Ok([base, delta].concat())
    }

    pub async fn entries(&self, manifests: &[Value]) -> Result<Vec<Arc<[Value]>>> {
        let load = async |manifest: &Value| {
            let path = self.directory.manifest(manifest.get("_FILE_NAME").text().unwrap_or_default());
            let counts = ["_NUM_ADDED_FILES", "_NUM_DELETED_FILES"];
            MANIFESTS.get(&path, self.directory.io.read_manifest(&path, manifest, &counts)).await
        };
        firesteel_lake::all(manifests.iter().map(|manifest| load(manifest).boxed()).collect()).await
    }

    /// The newest schema with these columns.
    pub async fn schema_with(&self, definition: &Definition) -> Result<Arc<Schema>> {
        for id in (0..=self.schema.file.id).rev() {
            let schema = load_schema(&self.directory, id).await?;
            if schema.definition.columns == definition.columns {
                return Ok(schema);
            }
        }
        Err(damaged(&self.name, "the schema of the new files is gone"))
    }

    pub fn has_primary_key(&self) -> bool {
        !self.schema.file.primary_keys.is_empty()
    }

    pub fn unsupported(&self, what: &str) -> Condition {
        Condition::unsupported(format!("the Paimon table {}, which has {what},", self.name))
    }

    pub fn check_readable(&self, definition: &Definition) -> Result<()> {
        let option = definition.properties.iter().find_map(|(key, value)| {
            let is_elsewhere =
                key == "data-file.path-directory" && (value.starts_with('/') || value.contains(':'));
            let refusal = KEYS.find("paimon.scan", key).and_then(|rule| rule.refusal(key, value));
            (is_elsewhere || refusal.is_some()).then(|| format!("{key}={value}"))
        });
        match self.schema.unreadable.clone().or(option) {
            Some(what) => Err(self.unsupported(&what)),
            None => Ok(()),
        }
    }

    /// Fails unless the files that a commit adds are all that it has changed.
    fn check_appends(&self) -> Result<()> {
        if self.has_primary_key() || self.definition().is_on("deletion-vectors.enabled") {
            let what =
                format!("reading the changes of {}, which has a primary key or deletion vectors,", self.name);
            return Err(Condition::unsupported(what).instead("a batch query"));
        }
        Ok(())
    }

    fn data_directory(&self, definition: &Definition) -> (String, PathStyle) {
        let below = definition
            .property("data-file.path-directory")
            .map(|below| format!("/{below}"))
            .unwrap_or_default();
        let null_name =
            definition.property("partition.default-name").unwrap_or("__DEFAULT_PARTITION__").to_owned();
        let has_iso_dates =
            definition.property("partition.legacy-name").is_some_and(|on| on.eq_ignore_ascii_case("false"));
        (format!("{}{below}", self.directory.location), PathStyle::Paimon { null_name, has_iso_dates })
    }

    /// Manifests have only a file's name.
    pub fn partition_directory(&self, partition: &[Datum]) -> Result<String> {
        let (mut directory, style) = self.data_directory(self.definition());
        for ((field, value), own) in
            self.schema.partitioning.iter().zip(partition).zip(self.schema.partition_types())
        {
            let refused = || {
                Condition::unsupported(format!(
                    "a Paimon table that is partitioned by a {}",
                    own.data_type.sql()
                ))
                .instead("strings, integers, dates and booleans")
            };
            directory =
                format!("{directory}/{}", style.directory(field, value, &own.data_type).ok_or_else(refused)?);
        }
        Ok(directory)
    }

    /// The snapshots after `since` that have not expired, the newest first, until `is_enough` holds for one.
    async fn snapshots(
        &self,
        since: i64,
        mut is_enough: impl FnMut(&Snapshot) -> bool + Send,
    ) -> Result<Vec<Snapshot>> {
        let (mut found, mut next) = (Vec::new(), self.snapshot.as_ref().map_or(0, |snapshot| snapshot.id));
        while next > since.max(0) {
            let ids = (since.max(0) + 1..=next).rev().take(REQUESTS_AT_ONCE);
            for snapshot in
                firesteel_lake::all(ids.map(|id| self.directory.snapshot(id).boxed()).collect()).await?
            {
                let Some(snapshot) = snapshot else { return Ok(found) };
                let is_last = is_enough(&snapshot);
                found.push(snapshot);
                if is_last {
                    return Ok(found);
                }
                next -= 1;
            }
        }
        Ok(found)
    }

    async fn newest_with(
        &self,
        since: i64,
        is_it: impl Fn(&Snapshot) -> bool + Send + Sync,
    ) -> Result<Option<Snapshot>> {
        let Some(found) = self.snapshots(since, &is_it).await?.pop().filter(is_it) else { return Ok(None) };
        let counts = Some(found.id) == self.snapshot_id() || was_committed(self, &found).await?;
        Ok(counts.then_some(found))
    }
}

#[async_trait]
impl LakeTable for PaimonTable {
    fn format(&self) -> &'static dyn LakeFormat {
        &Paimon
    }

    fn name(&self) -> &str {
        &self.name
    }

    fn location(&self) -> &str {
        &self.directory.location
    }

    fn io(&self) -> &FileIO {
        &self.directory.io
    }

    fn id(&self) -> String {
        self.created_ms.to_string()
    }

    fn exists(&self) -> bool {
        self.exists
    }

    fn definition(&self) -> &Arc<Definition> {
        &self.schema.definition
    }

    fn primary_key(&self) -> Result<Option<PrimaryKey>> {
        let key = self.has_primary_key().then(|| crate::primary_key::of(&self.schema)).transpose();
        key.map_err(|what| self.unsupported(&what).instead(COMPACTION))
    }

    fn snapshot_id(&self) -> Option<i64> {
        self.snapshot.as_ref().map(|snapshot| snapshot.id)
    }

    async fn history(&self, limit: usize) -> Result<Vec<SnapshotInfo>> {
        let since =
            self.snapshot.as_ref().map_or(0, |snapshot| snapshot.id.saturating_sub_unsigned(limit as u64));
        Ok(self.snapshots(since, |_| false).await?.iter().map(Snapshot::info).collect())
    }

    async fn as_of(&self, version: &Version) -> Result<Arc<dyn LakeTable>> {
        // Paimon chooses the rows of an old version by the options of today.
        self.check_readable(self.definition())?;

        let (snapshot, missing) = match version {
            Version::Named(name) => {
                let tag = format!("{}/tag/tag-{}", self.location(), name.replace('/', ""));
                let found = match (self.directory.find(&tag).await?, name.trim().parse()) {
                    (None, Ok(id)) => self.directory.snapshot(id).await?,
                    (tagged, _) => tagged,
                };
                (found, format!("no snapshot or tag {name}"))
            }
            Version::AtMillis(time) => (
                self.newest_with(0, |snapshot| snapshot.time_millis <= *time).await?,
                "no snapshot of that time or before".to_owned(),
            ),
        };
        let snapshot = snapshot
            .ok_or_else(|| invalid(format!("{} has {missing}; DESCRIBE HISTORY lists them", self.name)))?;

        let mut schema = load_schema(&self.directory, snapshot.schema_id).await?;
        // Paimon reads an old version by the options of today.
        let file = SchemaFile { options: self.schema.file.options.clone(), ..schema.file.clone() };
        schema = Schema::of(file).map_or(schema, Arc::new);

        let name = self.name.clone();
        let directory = self.directory.clone();
        Ok(Arc::new(Self {
            name,
            directory,
            schema,
            snapshot: Some(snapshot),
            files: Default::default(),
            ..*self
        }))
    }

    async fn files(&self) -> Result<Arc<[FileScanTask]>> {
        self.files
            .get_or_try_init(|| async { self.plan_files(&self.manifests().await?).await })
            .await
            .cloned()
    }

    async fn files_at(&self, id: i64) -> Result<Arc<[FileScanTask]>> {
        self.check_appends()?;
        self.plan_files(&self.manifests_of(&self.stored_snapshot(id).await?).await?).await
    }

    async fn change_of(&self, id: i64) -> Result<(ChangeKind, Arc<[FileScanTask]>)> {
        self.check_appends()?;
        let snapshot = self.stored_snapshot(id).await?;
        let manifests = self.io().read_avro(&self.directory.manifest(&snapshot.delta_manifest_list)).await?;
        let entries = self.entries(&manifests).await?;
        // Older writers call it an append when they rewrite files for DELETE or UPDATE.
        let removes = entries.iter().flat_map(|entries| entries.iter()).any(manifest::is_delete);
        let kind = match snapshot.commit_kind.as_str() {
            "APPEND" if !removes => ChangeKind::Append,
            "COMPACT" | "ANALYZE" => ChangeKind::Compaction,
            _ => ChangeKind::Overwrite,
        };
        Ok((kind, self.plan_files(&manifests).await?))
    }

    async fn metadata_table(&self, name: &str) -> Result<Option<MetadataRows>> {
        let (columns, rows) = match name {
            "snapshots" => {
                let row = |own: &Snapshot| {
                    json!({
                        "snapshot_id": own.id, "schema_id": own.schema_id, "commit_user": own.commit_user,
                        "commit_identifier": own.commit_identifier, "commit_kind": own.commit_kind,
                        "commit_time": own.time_millis.saturating_mul(1000), "base_manifest_list": own.base_manifest_list,
                        "delta_manifest_list": own.delta_manifest_list, "total_record_count": own.total_record_count,
                        "delta_record_count": own.delta_record_count,
                    })
                };
                let columns = "snapshot_id BIGINT, schema_id BIGINT, commit_user STRING, commit_identifier BIGINT, commit_kind STRING, \
                    commit_time TIMESTAMP, base_manifest_list STRING, delta_manifest_list STRING, total_record_count BIGINT, \
                    delta_record_count BIGINT";
                (columns, self.snapshots(0, |_| false).await?.iter().rev().map(row).collect())
            }
            "options" => (
                "key STRING, value STRING",
                self.schema
                    .file
                    .options
                    .iter()
                    .map(|(key, value)| json!({ "key": key, "value": value }))
                    .collect(),
            ),
            _ => return Ok(None),
        };
        Ok(Some(MetadataRows { columns, rows }))
    }

    async fn refresh(&self) -> Result<Option<Arc<dyn LakeTable>>> {
        Ok(Self::open(self.io(), self.location(), &self.name).await?.map(|table| Arc::new(table) as _))
    }

    fn normalized(&self, definition: Definition) -> Result<Definition> {
        let stored = Schema::of(schema::next(Some(&self.schema), &definition, 0)?);
        stored
            .map(|stored| Definition::clone(&stored.definition))
            .ok_or_else(|| invalid("a partition key is no column"))
    }

    fn check_change(&self, definition: &Definition, replaces_table: bool) -> Result<()> {
        let (old, refused) = (self.definition(), |what: &str| {
            Condition::unsupported(format!("{what} of the Paimon table {}", self.name))
        });
        self.check_readable(old).and(self.check_readable(definition))?;
        if let Some(what) = self
            .has_primary_key()
            .then(|| "a primary key".to_owned())
            .or(self.schema.unwritable.clone())
            .or(first_option(old, &UNWRITABLE))
            .or(first_option(definition, &UNWRITABLE))
        {
            return Err(Condition::unsupported(format!(
                "changing the Paimon table {}, which has {what},",
                self.name
            )));
        }
        Retention::check_change(self.exists.then_some(old), definition)?;
        let keys = schema::next(Some(&self.schema), definition, 0)?.partition_keys;
        if replaces_table && !definition.has_layout_of(old) {
            // A new schema and a new snapshot are two steps, between which readers would see neither table.
            return Err(refused("replacing the columns").instead("DROP TABLE first"));
        }
        if keys != self.schema.file.partition_keys || definition.partitioning != old.partitioning {
            return Err(refused("changing the partition keys"));
        }
        let key_type =
            |definition: &Definition, id: i32| definition.find(id).map(|(_, field)| field.data_type.clone());
        if old
            .partitioning
            .iter()
            .any(|field| key_type(old, field.source_id) != key_type(definition, field.source_id))
        {
            return Err(refused("changing the type of a partition key"));
        }
        match IMMUTABLE
            .iter()
            .find(|key| self.snapshot.is_some() && old.property(key) != definition.property(key))
        {
            Some(key) => Err(refused(&format!("changing {key}"))),
            None => Ok(()),
        }
    }

    fn layout(&self, definition: &Definition) -> Result<FileLayout> {
        use DataType as T;
        self.check_change(definition, false)?;
        let has_spelling = |own: &T| {
            matches!(
                own,
                T::Boolean
                    | T::Byte
                    | T::Short
                    | T::Integer
                    | T::Long
                    | T::Date
                    | T::String
                    | T::Char(_)
                    | T::VarChar(_)
            )
        };
        if let Some(own) = self.schema.partition_types().into_iter().find(|own| !has_spelling(&own.data_type))
        {
            return Err(Condition::unsupported(format!(
                "partitioning a Paimon table by a {}",
                own.data_type.sql()
            ))
            .instead("strings, integers, dates and booleans"));
        }
        let ((directory, style), columns) =
            (self.data_directory(definition), self.definition().columns.iter().zip(&self.schema.types));
        let target =
            definition.property("target-file-size").map(|size| ("size".to_owned(), size.replace(' ', "")));
        let spec = FileSpec {
            style,
            compression: definition.property("file.compression").unwrap_or("zstd").to_owned(),
            target_bytes: SqlConf::new(target.into_iter().collect()).bytes("size", 256 << 20),
            shuffles: definition
                .property("partition.sink-strategy")
                .is_some_and(|strategy| strategy.eq_ignore_ascii_case("hash")),
            millisecond_ids: columns
                .filter(|(_, own)| own.has_only_millis)
                .filter_map(|(column, _)| id_of(column))
                .collect(),
        };
        Ok(FileLayout { directory, encoding: FileEncoding::Specified(spec) })
    }

    async fn write_version(&self, app_id: &str) -> Result<Option<i64>> {
        match self.newest_with(0, |snapshot| snapshot.commit_user == app_id).await? {
            Some(snapshot) => Ok(Some(snapshot.commit_identifier)),
            None => expired_write_version(self, app_id).await,
        }
    }

    async fn was_reset(&self, app_id: &str, checked: Option<i64>) -> Result<bool> {
        let replaces =
            |snapshot: &Snapshot| !snapshot.properties[firesteel_lake::REPLACED_PROPERTY].is_null();
        let decides =
            |snapshot: &Snapshot| replaces(snapshot) || checked.is_none() && snapshot.commit_user == app_id;
        Ok(self.newest_with(checked.unwrap_or(0), decides).await?.is_some_and(|snapshot| replaces(&snapshot)))
    }

    async fn has_other_writer(&self) -> bool {
        self.snapshot.as_ref().is_some_and(|snapshot| {
            !snapshot.writer_version.as_deref().is_some_and(firesteel_lake::two_writers::is_ours)
        })
    }

    fn next_snapshot_id(&self, _: uuid::Uuid) -> i64 {
        self.snapshot.as_ref().map_or(1, |snapshot| snapshot.id.saturating_add(1))
    }

    async fn has_snapshot(&self, commit_id: uuid::Uuid, since: Option<i64>) -> Result<bool> {
        let id = Some(commit_id.to_string());
        Ok(self.newest_with(since.unwrap_or(0), |snapshot| snapshot.uuid == id).await?.is_some())
    }

    async fn winning_commits(&self, own: &Transaction, _: Option<i64>) -> Result<Vec<WinningCommit>> {
        Ok(vec![WinningCommit::between(own.base().as_ref(), self).await?])
    }

    async fn try_commit(&self, commits: &[PreparedCommit<'_>], written: &mut Vec<String>) -> Result<Attempt> {
        match commits {
            [] => Ok(Attempt::Committed),
            [commit] => crate::commit::commit(self, commit, written).await,
            [_, other, ..] => Err(not_joinable(&self.name, other.table.name())),
        }
    }

    async fn after_commit(&self, definition: &Definition, _: i64) -> Result<()> {
        expire(self, definition).await
    }

    async fn expire(&self) -> Result<()> {
        expire(self, self.definition()).await
    }

    async fn maintain(&self, task: &Maintenance) -> Result<MetadataRows> {
        if let Maintenance::CreateTag { name, retention_ms } = task {
            crate::tags::create(self, name, *retention_ms).await?;
            return Ok(MetadataRows { columns: "tag STRING", rows: vec![json!({ "tag": name })] });
        }
        Err(Condition::unsupported("this procedure on a Paimon table")
            .instead("compact, and the option snapshot.time-retained"))
    }
}
