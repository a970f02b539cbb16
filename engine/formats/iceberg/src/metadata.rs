//! A table's metadata file, and the updates that lead from one to the next. Pure.

use crate::schema::{self, Limits, int};
use firesteel_lake::error::damaged;
use firesteel_lake::{Definition, PartitionField, Properties, Result, SnapshotInfo, Transform};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;

pub const MAIN: &str = "main";
pub const FORMAT_VERSION: &str = "format-version";
/// Before a `txnAppId`, the property with its last `txnVersion`. Snapshots expire, and properties stay.
pub const WRITE_ID: &str = "firesteel.txn.";
/// Spark has the same two in the summary of a stream's snapshot.
pub const QUERY_ID: &str = "spark.sql.streaming.queryId";
pub const EPOCH_ID: &str = "spark.sql.streaming.epochId";
/// In an update: the schema, spec or order that was added last.
pub const LAST_ADDED: i32 = -1;
const BEFORE_PARTITION_IDS: i32 = 999;

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", default)]
pub struct TableMetadata {
    pub format_version: u8,
    pub table_uuid: String,
    pub location: String,
    pub last_sequence_number: i64,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub next_row_id: Option<i64>,
    pub last_updated_ms: i64,
    pub last_column_id: i32,
    pub current_schema_id: i32,
    pub schemas: Vec<Value>,
    pub default_spec_id: i32,
    pub partition_specs: Vec<PartitionSpec>,
    pub last_partition_id: i32,
    pub default_sort_order_id: i32,
    pub sort_orders: Vec<Value>,
    pub properties: Properties,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub current_snapshot_id: Option<i64>,
    pub refs: BTreeMap<String, SnapshotRef>,
    pub snapshots: Vec<Snapshot>,
    pub snapshot_log: Vec<SnapshotLogEntry>,
    pub metadata_log: Vec<MetadataLogEntry>,
    #[serde(flatten)]
    pub other: Map<String, Value>,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct PartitionSpec {
    pub spec_id: i32,
    pub fields: Vec<SpecField>,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct SpecField {
    pub name: String,
    pub transform: Transform,
    pub source_id: i32,
    /// Old tables of format 1 have none.
    #[serde(default)]
    pub field_id: i32,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct Snapshot {
    #[serde(default)]
    pub sequence_number: i64,
    pub snapshot_id: i64,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub parent_snapshot_id: Option<i64>,
    pub timestamp_ms: i64,
    #[serde(default)]
    pub summary: Properties,
    pub manifest_list: String,
    /// The range of row ids that it has assigned.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub first_row_id: Option<i64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub added_rows: Option<i64>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub schema_id: Option<i32>,
    #[serde(flatten)]
    pub other: Map<String, Value>,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct SnapshotRef {
    pub snapshot_id: i64,
    #[serde(rename = "type")]
    pub kind: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub min_snapshots_to_keep: Option<usize>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub max_snapshot_age_ms: Option<i64>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub max_ref_age_ms: Option<i64>,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct SnapshotLogEntry {
    pub timestamp_ms: i64,
    pub snapshot_id: i64,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct MetadataLogEntry {
    pub timestamp_ms: i64,
    pub metadata_file: String,
}

/// As the REST protocol has them. The other catalogs apply them here.
#[derive(Debug, Clone, Serialize)]
#[serde(tag = "action", rename_all = "kebab-case", rename_all_fields = "kebab-case")]
pub enum TableUpdate {
    AssignUuid {
        uuid: String,
    },
    UpgradeFormatVersion {
        format_version: u8,
    },
    SetLocation {
        location: String,
    },
    AddSchema {
        schema: Value,
        last_column_id: i32,
    },
    SetCurrentSchema {
        schema_id: i32,
    },
    AddSpec {
        spec: PartitionSpec,
    },
    SetDefaultSpec {
        spec_id: i32,
    },
    AddSortOrder {
        sort_order: Value,
    },
    SetDefaultSortOrder {
        sort_order_id: i32,
    },
    SetProperties {
        updates: Properties,
    },
    RemoveProperties {
        removals: Vec<String>,
    },
    AddSnapshot {
        snapshot: Snapshot,
    },
    SetSnapshotRef {
        ref_name: String,
        #[serde(flatten)]
        reference: SnapshotRef,
    },
    RemoveSnapshotRef {
        ref_name: String,
    },
    RemoveSnapshots {
        snapshot_ids: Vec<i64>,
    },
}

pub fn unsorted() -> Value {
    json!({ "order-id": 0, "fields": [] })
}

impl PartitionSpec {
    pub fn partitioning(&self) -> Vec<PartitionField> {
        let field = |field: &SpecField| PartitionField {
            source_id: field.source_id,
            transform: field.transform.clone(),
            name: field.name.clone(),
        };
        self.fields.iter().map(field).collect()
    }
}

impl Snapshot {
    pub fn info(&self) -> SnapshotInfo {
        let mut summary = self.summary.clone();
        let writer: Vec<&str> = ["engine-name", "app-id"]
            .iter()
            .filter_map(|key| self.summary.get(*key).map(String::as_str))
            .collect();
        SnapshotInfo {
            id: self.snapshot_id,
            parent_id: self.parent_snapshot_id,
            timestamp_ms: self.timestamp_ms,
            operation: summary.remove("operation").unwrap_or_default(),
            summary,
            writer: Some(writer.join(" ")).filter(|writer| !writer.is_empty()),
        }
    }
}

impl TableMetadata {
    pub fn has_row_lineage(&self) -> bool {
        self.format_version >= 3
    }

    pub fn empty(location: &str) -> Self {
        let (table_uuid, location) = (uuid::Uuid::new_v4().to_string(), location.to_owned());
        Self {
            format_version: 2,
            table_uuid,
            location,
            last_partition_id: BEFORE_PARTITION_IDS,
            sort_orders: vec![unsorted()],
            ..Self::default()
        }
    }

    /// `file` is for messages.
    pub fn parse(mut json: Value, file: &str) -> Result<Self> {
        let all = json.as_object_mut().ok_or_else(|| damaged(file, "it is no JSON object"))?;
        all.retain(|_, value| !value.is_null());
        // Format 1 may have only one of each.
        if let Some(schema) = all.remove("schema") {
            all.entry("current-schema-id").or_insert(int(&schema["schema-id"]).into());
            all.entry("schemas").or_insert(json!([schema]));
        }
        if let Some(fields) = all.remove("partition-spec") {
            all.entry("partition-specs").or_insert(json!([{ "spec-id": 0, "fields": fields }]));
        }
        let mut metadata: Self = serde_json::from_value(json).map_err(|error| damaged(file, error))?;
        for spec in &mut metadata.partition_specs {
            for (id, field) in (BEFORE_PARTITION_IDS + 1..).zip(&mut spec.fields) {
                field.field_id = if field.field_id == 0 { id } else { field.field_id };
                metadata.last_partition_id = metadata.last_partition_id.max(field.field_id);
            }
        }
        metadata.last_partition_id = metadata.last_partition_id.max(BEFORE_PARTITION_IDS);
        if metadata.sort_orders.is_empty() {
            metadata.sort_orders.push(unsorted());
        }
        metadata.current_snapshot_id = metadata
            .current_snapshot_id
            .filter(|id| *id != -1)
            .or(metadata.refs.get(MAIN).map(|main| main.snapshot_id));
        if let Some(id) = metadata.current_snapshot_id {
            metadata.refs.insert(MAIN.to_owned(), metadata.main_at(id));
        }
        let has_current = metadata.schema(metadata.current_schema_id).is_some()
            && metadata.spec(metadata.default_spec_id).is_some()
            && metadata.current_snapshot_id.is_none_or(|id| metadata.snapshot(id).is_some());
        has_current
            .then_some(metadata)
            .ok_or_else(|| damaged(file, "it lacks its current schema, partition spec or snapshot"))
    }

    pub fn schema(&self, id: i32) -> Option<&Value> {
        self.schemas.iter().find(|schema| int(&schema["schema-id"]) == id)
    }

    pub fn spec(&self, id: i32) -> Option<&PartitionSpec> {
        self.partition_specs.iter().find(|spec| spec.spec_id == id)
    }

    pub fn snapshot(&self, id: i64) -> Option<&Snapshot> {
        self.snapshots.iter().rfind(|snapshot| snapshot.snapshot_id == id)
    }

    /// The snapshot and its ancestors, as far as they have not expired.
    pub fn ancestors(&self, id: Option<i64>) -> impl Iterator<Item = &Snapshot> {
        let all: BTreeMap<i64, &Snapshot> =
            self.snapshots.iter().map(|snapshot| (snapshot.snapshot_id, snapshot)).collect();
        let first = id.and_then(|id| all.get(&id).copied());
        std::iter::successors(first, move |child| all.get(&child.parent_snapshot_id?).copied())
            .take(self.snapshots.len())
    }

    /// The newest snapshot of a write with this id, also one that a rollback has left behind.
    pub fn last_write(&self, app_id: &str) -> Option<&Snapshot> {
        let own =
            self.snapshots.iter().filter(|one| one.summary.get(QUERY_ID).is_some_and(|id| id == app_id));
        own.max_by_key(|snapshot| snapshot.timestamp_ms)
    }

    /// The last `txnVersion` of this id, or the last batch that Spark has written for it.
    pub fn write_version(&self, app_id: &str, snapshot_id: Option<i64>) -> Option<i64> {
        let of_spark = self
            .ancestors(snapshot_id)
            .find(|snapshot| snapshot.summary.get(QUERY_ID).is_some_and(|id| id == app_id))
            .and_then(|snapshot| snapshot.summary.get(EPOCH_ID)?.parse().ok());

        self.own_write_version(app_id).max(of_spark)
    }

    pub fn own_write_version(&self, app_id: &str) -> Option<i64> {
        self.properties.get(&format!("{WRITE_ID}{app_id}"))?.parse().ok()
    }

    /// The main branch, moved to this snapshot.
    pub fn main_at(&self, snapshot_id: i64) -> SnapshotRef {
        let (min_snapshots_to_keep, max_snapshot_age_ms, max_ref_age_ms) = Default::default();
        let new = SnapshotRef {
            snapshot_id,
            kind: "branch".to_owned(),
            min_snapshots_to_keep,
            max_snapshot_age_ms,
            max_ref_age_ms,
        };
        SnapshotRef { snapshot_id, ..self.refs.get(MAIN).cloned().unwrap_or(new) }
    }

    pub fn number<T: std::str::FromStr>(&self, property: &str, default: T) -> T {
        self.properties.get(property).and_then(|text| text.trim().parse().ok()).unwrap_or(default)
    }

    pub fn flag(&self, property: &str, default: bool) -> bool {
        self.properties.get(property).map_or(default, |text| text.trim().eq_ignore_ascii_case("true"))
    }

    /// The address for a new manifest or metadata file.
    pub fn metadata_file(&self, name: &str) -> String {
        match self.properties.get("write.metadata.path") {
            Some(directory) => format!("{}/{name}", directory.trim_end_matches('/')),
            None => format!("{}/metadata/{name}", self.location.trim_end_matches('/')),
        }
    }

    /// With the columns of this schema.
    pub fn definition(&self, schema_id: i32) -> (Definition, Limits) {
        let (columns, limits) = schema::columns(self.schema(schema_id).unwrap_or(&Value::Null));
        let mut properties = self.properties.clone();
        properties.retain(|key, _| !key.starts_with(WRITE_ID));
        properties.insert(FORMAT_VERSION.to_owned(), self.format_version.to_string());
        let partitioning =
            self.spec(self.default_spec_id).map(PartitionSpec::partitioning).unwrap_or_default();
        (
            Definition { columns, last_id: self.last_column_id, partitioning, properties, description: None },
            limits,
        )
    }

    pub fn apply(&mut self, update: TableUpdate, now_ms: i64) {
        let chosen =
            |id: i32, last: Option<i32>| if id == LAST_ADDED { last.unwrap_or_default() } else { id };
        self.last_updated_ms = self.last_updated_ms.max(now_ms);
        match update {
            TableUpdate::AssignUuid { uuid } => self.table_uuid = uuid,
            TableUpdate::UpgradeFormatVersion { format_version } => {
                self.format_version = format_version;
                self.next_row_id = self.next_row_id.or(self.has_row_lineage().then_some(0));
            }
            TableUpdate::SetLocation { location } => self.location = location,
            TableUpdate::AddSchema { schema, last_column_id } => {
                self.schemas.push(schema);
                self.last_column_id = last_column_id;
            }
            TableUpdate::SetCurrentSchema { schema_id } => {
                self.current_schema_id =
                    chosen(schema_id, self.schemas.last().map(|schema| int(&schema["schema-id"])));
            }
            TableUpdate::AddSpec { spec } => {
                self.last_partition_id =
                    spec.fields.iter().map(|field| field.field_id).fold(self.last_partition_id, i32::max);
                self.partition_specs.push(spec);
            }
            TableUpdate::SetDefaultSpec { spec_id } => {
                self.default_spec_id = chosen(spec_id, self.partition_specs.last().map(|spec| spec.spec_id))
            }
            TableUpdate::AddSortOrder { sort_order } => self.sort_orders.push(sort_order),
            TableUpdate::SetDefaultSortOrder { sort_order_id } => {
                self.default_sort_order_id =
                    chosen(sort_order_id, self.sort_orders.last().map(|order| int(&order["order-id"])));
            }
            TableUpdate::SetProperties { updates } => self.properties.extend(updates),
            TableUpdate::RemoveProperties { removals } => {
                self.properties.retain(|key, _| !removals.contains(key))
            }
            TableUpdate::AddSnapshot { snapshot } => {
                self.last_sequence_number = snapshot.sequence_number;
                if let Some((first, rows)) = snapshot.first_row_id.zip(snapshot.added_rows) {
                    self.next_row_id = Some(first.saturating_add(rows));
                }
                self.snapshots.push(snapshot);
            }
            TableUpdate::SetSnapshotRef { ref_name, reference } => {
                let snapshot_id = reference.snapshot_id;
                if ref_name == MAIN {
                    // Time travel to a snapshot's own time has to find it.
                    let new = self.snapshots.last().filter(|last| {
                        last.snapshot_id == snapshot_id && last.parent_snapshot_id == self.current_snapshot_id
                    });
                    let is_logged = self.snapshot_log.iter().any(|entry| entry.snapshot_id == snapshot_id);
                    let timestamp_ms =
                        new.filter(|_| !is_logged).map_or(self.last_updated_ms, |new| new.timestamp_ms);
                    self.snapshot_log.push(SnapshotLogEntry { timestamp_ms, snapshot_id });
                    self.current_snapshot_id = Some(snapshot_id);
                }
                self.refs.insert(ref_name, reference);
            }
            TableUpdate::RemoveSnapshotRef { ref_name } => drop(self.refs.remove(&ref_name)),
            TableUpdate::RemoveSnapshots { snapshot_ids } => {
                let gone: std::collections::HashSet<i64> = snapshot_ids.into_iter().collect();
                self.snapshots.retain(|snapshot| !gone.contains(&snapshot.snapshot_id));
                // A log with gaps would send time travel to the wrong snapshot.
                let last_gone = self.snapshot_log.iter().rposition(|entry| gone.contains(&entry.snapshot_id));
                self.snapshot_log.drain(..last_gone.map_or(0, |at| at + 1));
                for key in ["statistics", "partition-statistics"] {
                    let files = self.other.get_mut(key).and_then(Value::as_array_mut);
                    files.into_iter().for_each(|files| {
                        files
                            .retain(|file| !file["snapshot-id"].as_i64().is_some_and(|id| gone.contains(&id)))
                    });
                }
            }
        }
    }
}
