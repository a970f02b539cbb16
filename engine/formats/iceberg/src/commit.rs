//! From a transaction to updates of the metadata, and those to the catalog.

use crate::catalog::hadoop;
use crate::metadata::{
    FORMAT_VERSION, LAST_ADDED, MAIN, MetadataLogEntry, PartitionSpec, SpecField, TableMetadata, TableUpdate,
    WRITE_ID, unsorted,
};
use crate::schema::{self, int};
use crate::snapshot;
use crate::table::{IcebergTable, TableOperations};
use firesteel_lake::error::storage;
use firesteel_lake::{Attempt, Definition, PartitionField, PreparedCommit, Properties, Result, now_ms};
use std::io::Write;

/// What a commit does to one table.
pub struct TableCommit<'a> {
    pub table: &'a IcebergTable,
    pub updates: Vec<TableUpdate>,
}

impl<'a> TableCommit<'a> {
    /// Writes the manifests that it needs.
    pub async fn prepare(
        table: &'a IcebergTable,
        commit: &PreparedCommit<'_>,
        written: &mut Vec<String>,
    ) -> Result<Self> {
        let updates =
            definition_updates(&table.metadata, &commit.definition, commit.transaction.replaces_table())?;
        let mut own = Self { table, updates };
        if let Some((app_id, version)) = &commit.transaction.write_id {
            own.updates.push(TableUpdate::SetProperties {
                updates: [(format!("{WRITE_ID}{app_id}"), version.to_string())].into(),
            });
        }
        if commit.has_snapshot() {
            let snapshot = snapshot::produce(table, &own.metadata().0, commit, written).await?;
            let reference = table.metadata.main_at(snapshot.snapshot_id);
            own.updates.extend([
                TableUpdate::AddSnapshot { snapshot },
                TableUpdate::SetSnapshotRef { ref_name: MAIN.to_owned(), reference },
            ]);
        }
        Ok(own)
    }

    /// For a catalog that stores the name of the file, which it returns.
    pub async fn write_metadata(
        &self,
        metadata: &TableMetadata,
        written: &mut Vec<String>,
    ) -> Result<String> {
        let previous = self.table.metadata_location.as_ref();
        let number =
            previous.and_then(|file| file.rsplit('/').next()?.split('-').next()?.parse::<u32>().ok());
        let number = number.map_or(0, |number| number.saturating_add(1));

        let (ending, content) = encode(metadata, &metadata.properties)?;
        let file = metadata.metadata_file(&format!("{number:05}-{}{ending}", uuid::Uuid::new_v4()));
        written.push(file.clone());
        self.table.io.create(&file, content).await?;
        Ok(file)
    }

    /// The next metadata, and the old metadata files that are to be deleted once that counts.
    pub fn metadata(&self) -> (TableMetadata, Vec<String>) {
        let (mut metadata, now) = (TableMetadata::clone(&self.table.metadata), now_ms());
        let previous = self.table.metadata_location.clone();
        let timestamp_ms = metadata.last_updated_ms;
        metadata
            .metadata_log
            .extend(previous.map(|metadata_file| MetadataLogEntry { timestamp_ms, metadata_file }));
        self.updates.iter().for_each(|update| metadata.apply(update.clone(), now));
        let extra = metadata
            .metadata_log
            .len()
            .saturating_sub(metadata.number("write.metadata.previous-versions-max", 100usize).max(1));
        let deletes = metadata.flag("write.metadata.delete-after-commit.enabled", false);
        let old = metadata
            .metadata_log
            .drain(..extra)
            .filter(|_| deletes)
            .map(|entry| entry.metadata_file)
            .collect();
        (metadata, old)
    }
}

/// The ending of the metadata's file, and its content. The properties choose the codec.
pub fn encode(metadata: &TableMetadata, properties: &Properties) -> Result<(&'static str, Vec<u8>)> {
    let json = serde_json::to_vec(metadata).map_err(storage)?;
    if !properties
        .get("write.metadata.compression-codec")
        .is_some_and(|codec| codec.eq_ignore_ascii_case("gzip"))
    {
        return Ok((".metadata.json", json));
    }
    let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::default());
    Ok((".gz.metadata.json", encoder.write_all(&json).and_then(|()| encoder.finish()).map_err(storage)?))
}

/// All tables are of one catalog.
pub async fn publish(commits: &[TableCommit<'_>], written: &mut Vec<String>) -> Result<Attempt> {
    let Some(first) = commits.first() else { return Ok(Attempt::Committed) };
    match &first.table.operations {
        TableOperations::Hadoop { directory, version } => hadoop::commit(first, directory, *version).await,
        TableOperations::Sql(catalog, _) => catalog.commit(commits, written).await,
        TableOperations::Hive(catalog, table) => catalog.commit(table, first, written).await,
        TableOperations::Rest(catalog, _) => catalog.commit(commits).await,
        TableOperations::Shadow(catalog, _) => catalog.commit(commits, written).await,
        TableOperations::ReadOnly => Err(first.table.read_only()),
    }
}

/// What gives the metadata this definition. Schemas and specs that it has had before are used again.
pub fn definition_updates(
    metadata: &TableMetadata,
    new: &Definition,
    replaces_table: bool,
) -> Result<Vec<TableUpdate>> {
    let (old, mut updates) = (metadata.definition(metadata.current_schema_id).0, Vec::new());
    let format_version = if new.property(FORMAT_VERSION) == Some("3") { 3 } else { 2 };
    if metadata.format_version < format_version {
        updates.push(TableUpdate::UpgradeFormatVersion { format_version });
    }
    if new.columns != old.columns {
        let mut schema = schema::json(&new.columns)?;
        let keys = |schema: &serde_json::Value| {
            schema["identifier-field-ids"].as_array().cloned().unwrap_or_default()
        };
        let own_keys = metadata
            .schema(metadata.current_schema_id)
            .filter(|_| !replaces_table)
            .map(keys)
            .unwrap_or_default();
        let same = metadata
            .schemas
            .iter()
            .find(|known| schema::columns(known).0 == new.columns && keys(known) == own_keys);
        let schema_id = same.map_or(LAST_ADDED, |same| int(&same["schema-id"]));
        if same.is_none() {
            schema["schema-id"] = metadata
                .schemas
                .iter()
                .map(|known| int(&known["schema-id"]).saturating_add(1))
                .max()
                .unwrap_or(0)
                .into();
            schema["identifier-field-ids"] = own_keys.into();
            updates.push(TableUpdate::AddSchema {
                schema,
                last_column_id: new.last_id.max(metadata.last_column_id),
            });
        }
        updates.push(TableUpdate::SetCurrentSchema { schema_id });
    }
    if new.partitioning != old.partitioning || metadata.partition_specs.is_empty() {
        let same = metadata.partition_specs.iter().find(|spec| spec.partitioning() == new.partitioning);
        updates.extend(
            same.is_none().then(|| TableUpdate::AddSpec { spec: new_spec(metadata, &new.partitioning) }),
        );
        updates.push(TableUpdate::SetDefaultSpec { spec_id: same.map_or(LAST_ADDED, |same| same.spec_id) });
    }
    if replaces_table && metadata.default_sort_order_id != 0 {
        let is_known = metadata.sort_orders.iter().any(|order| int(&order["order-id"]) == 0);
        updates.extend((!is_known).then(|| TableUpdate::AddSortOrder { sort_order: unsorted() }));
        updates.push(TableUpdate::SetDefaultSortOrder { sort_order_id: 0 });
    }
    let mut set: Properties = new.properties.clone();
    set.retain(|key, value| key != FORMAT_VERSION && old.properties.get(key) != Some(value));
    let removals: Vec<String> = old
        .properties
        .into_keys()
        .filter(|key| key != FORMAT_VERSION && !new.properties.contains_key(key))
        .collect();
    updates.extend((!set.is_empty()).then_some(TableUpdate::SetProperties { updates: set }));
    updates.extend((!removals.is_empty()).then_some(TableUpdate::RemoveProperties { removals }));
    Ok(updates)
}

/// A field that an earlier spec has keeps its id.
fn new_spec(metadata: &TableMetadata, partitioning: &[PartitionField]) -> PartitionSpec {
    let mut last_id = metadata.last_partition_id;
    let field = |PartitionField { source_id, transform, name }: PartitionField| {
        let mut known = metadata.partition_specs.iter().flat_map(|spec| &spec.fields);
        let field_id = known
            .find(|known| known.source_id == source_id && known.transform == transform)
            .map(|known| known.field_id);
        let field_id = field_id.unwrap_or_else(|| {
            last_id = last_id.saturating_add(1);
            last_id
        });
        SpecField { name, transform, source_id, field_id }
    };
    let spec_id =
        metadata.partition_specs.iter().map(|spec| spec.spec_id.saturating_add(1)).max().unwrap_or(0);
    PartitionSpec { spec_id, fields: partitioning.iter().cloned().map(field).collect() }
}
