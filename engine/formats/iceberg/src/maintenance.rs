//! Expiry of snapshots, removal of orphan files, and rollbacks.

use crate::commit::{TableCommit, publish};
use crate::metadata::{MAIN, Snapshot, SnapshotRef, TableMetadata, TableUpdate};
use crate::table::IcebergTable;
use firesteel_lake::definition::id_of;
use firesteel_lake::error::{conflict, invalid, unknown_state};
use firesteel_lake::orphans::TableDirectory;
use firesteel_lake::{
    Attempt, DeleteKind, LakeTable, Location, Maintenance, MetadataRows, Result, Version, now_ms,
};
use firesteel_types::{DataType, Field};
use serde_json::{Map, Value, json};
use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;

const DAY_MS: i64 = 86_400_000;
const ATTEMPTS_MAX: usize = 50;

/// By [`Location::key`]: the address of each file, and the word for its kind.
type Reachable = BTreeMap<String, (String, &'static str)>;

pub async fn run(table: &IcebergTable, task: &Maintenance) -> Result<MetadataRows> {
    let deletes_files = !matches!(task, Maintenance::SetSnapshot { .. } | Maintenance::CreateTag { .. });
    if deletes_files && !table.metadata.flag("gc.enabled", true) {
        return Err(invalid(format!("{} has gc.enabled=false: other tables may use its files", table.name)));
    }
    match task {
        Maintenance::CreateTag { name, retention_ms } => create_tag(table, name, *retention_ms).await,
        Maintenance::ExpireSnapshots { older_than_ms, retain_last } => {
            expire_snapshots(table, *older_than_ms, *retain_last).await
        }
        Maintenance::RemoveOrphanFiles { older_than_ms, is_dry_run } => {
            remove_orphan_files(table, *older_than_ms, *is_dry_run).await
        }
        Maintenance::SetSnapshot { version, is_rollback } => set_snapshot(table, version, *is_rollback).await,
    }
}

struct Newest(Arc<dyn LakeTable>);

impl Newest {
    async fn of(table: &IcebergTable) -> Result<Self> {
        let now = table.refresh().await?.filter(|now| now.id() == table.id());
        now.map(Self).ok_or_else(|| conflict(format!("{} was dropped or made anew meanwhile", table.name)))
    }

    fn table(&self) -> Result<&IcebergTable> {
        IcebergTable::of(self.0.as_ref())
            .ok_or_else(|| conflict(format!("{} is no Iceberg table any more", self.0.name())))
    }
}

/// Commits the updates that `change` makes for the newest version, and returns that version.
async fn update(
    table: &IcebergTable,
    change: impl Fn(&IcebergTable) -> Result<Vec<TableUpdate>>,
) -> Result<Newest> {
    for _ in 0..ATTEMPTS_MAX {
        let before = Newest::of(table).await?;
        let commit = TableCommit { table: before.table()?, updates: change(before.table()?)? };
        let attempt = if commit.updates.is_empty() {
            Attempt::Committed
        } else {
            publish(&[commit], &mut Vec::new()).await?
        };
        match attempt {
            Attempt::Committed => return Ok(before),
            Attempt::Lost => {}
            Attempt::Refused(error) => return Err(error),
            Attempt::Unclear(cause) | Attempt::Unknown(cause) => return Err(unknown_state(table, &cause)),
        }
    }
    Err(conflict(format!("other writers of {} were faster {ATTEMPTS_MAX} times", table.name)))
}

async fn create_tag(table: &IcebergTable, name: &str, retention_ms: i64) -> Result<MetadataRows> {
    let snapshot = table.metadata.current_snapshot_id.and_then(|id| table.metadata.snapshot(id));
    let snapshot = snapshot.ok_or_else(|| invalid(format!("{} has no snapshot", table.name)))?;
    // Iceberg counts the age of a tag from its snapshot's time.
    let age_ms = now_ms().saturating_sub(snapshot.timestamp_ms).max(0);
    let reference = SnapshotRef {
        snapshot_id: snapshot.snapshot_id,
        kind: "tag".to_owned(),
        min_snapshots_to_keep: None,
        max_snapshot_age_ms: None,
        max_ref_age_ms: Some(age_ms.saturating_add(retention_ms)),
    };

    let tagged = TableUpdate::SetSnapshotRef { ref_name: name.to_owned(), reference };
    update(table, |_| Ok(vec![tagged.clone()])).await?;
    Ok(MetadataRows { columns: "tag STRING", rows: vec![json!({ "tag": name })] })
}

async fn set_snapshot(table: &IcebergTable, version: &Version, is_rollback: bool) -> Result<MetadataRows> {
    let snapshot_id = match version {
        Version::AtMillis(time) => {
            let found = table
                .metadata
                .ancestors(table.metadata.current_snapshot_id)
                .find(|snapshot| snapshot.timestamp_ms <= *time);
            found
                .ok_or_else(|| invalid(format!("{} has no snapshot of that time or before", table.name)))?
                .snapshot_id
        }
        named => table.find_snapshot(named)?.snapshot_id,
    };
    let change = |now: &IcebergTable| {
        let metadata = &now.metadata;
        check_same_types(now, now.find_snapshot(&Version::Named(snapshot_id.to_string()))?)?;
        if is_rollback
            && !metadata
                .ancestors(metadata.current_snapshot_id)
                .any(|snapshot| snapshot.snapshot_id == snapshot_id)
        {
            return Err(invalid(format!(
                "the snapshot {snapshot_id} is no ancestor of the current one; set_current_snapshot takes any"
            )));
        }
        let moved = TableUpdate::SetSnapshotRef {
            ref_name: MAIN.to_owned(),
            reference: metadata.main_at(snapshot_id),
        };
        Ok(Vec::from_iter((metadata.current_snapshot_id != Some(snapshot_id)).then_some(moved)))
    };
    let previous = update(table, change).await?.table()?.metadata.current_snapshot_id;
    let rows = vec![json!({ "previous_snapshot_id": previous, "current_snapshot_id": snapshot_id })];
    Ok(MetadataRows { columns: "previous_snapshot_id BIGINT, current_snapshot_id BIGINT", rows })
}

/// A rollback keeps the present columns. One that was replaced by another type would read as NULL.
fn check_same_types(table: &IcebergTable, snapshot: &Snapshot) -> Result<()> {
    let (then, _) = table.metadata.definition(snapshot.schema_id.unwrap_or(table.metadata.current_schema_id));

    let Some(column) = replaced_field(&then.columns, &table.definition().columns) else { return Ok(()) };
    Err(invalid(format!(
        "`{}` had another type then; use REPLACE TABLE … AS SELECT * FROM … VERSION AS OF {}",
        column.name, snapshot.snapshot_id
    )))
}

fn replaced_field<'a>(then: &[Field], now: &'a [Field]) -> Option<&'a Field> {
    now.iter().find(|now| {
        then.iter().filter(|old| old.name == now.name).any(|old| {
            if id_of(old) == id_of(now) {
                has_replaced_field(&old.data_type, &now.data_type)
            } else {
                old.data_type != now.data_type
            }
        })
    })
}

fn has_replaced_field(then: &DataType, now: &DataType) -> bool {
    match (then, now) {
        (DataType::Struct(then), DataType::Struct(now)) => replaced_field(then, now).is_some(),
        (DataType::Array { element: then, .. }, DataType::Array { element: now, .. })
        | (DataType::Map { value: then, .. }, DataType::Map { value: now, .. }) => {
            has_replaced_field(then, now)
        }
        _ => false,
    }
}

/// Whether a tag or a branch is past its retention.
fn is_expired(metadata: &TableMetadata, name: &str, reference: &SnapshotRef, now: i64) -> bool {
    let age_max =
        reference.max_ref_age_ms.unwrap_or(metadata.number("history.expire.max-ref-age-ms", i64::MAX));
    let snapshot = metadata.snapshot(reference.snapshot_id);
    name != MAIN && snapshot.is_some_and(|snapshot| now.saturating_sub(snapshot.timestamp_ms) > age_max)
}

/// The snapshots that no tag has, and no branch keeps.
fn expired(
    metadata: &TableMetadata,
    older_than_ms: Option<i64>,
    retain_last: Option<usize>,
    now: i64,
) -> Vec<i64> {
    let cutoff = older_than_ms
        .unwrap_or(now.saturating_sub(metadata.number("history.expire.max-snapshot-age-ms", 5 * DAY_MS)));
    let least = retain_last.unwrap_or(metadata.number("history.expire.min-snapshots-to-keep", 1));
    let (mut kept, mut of_branches) = (HashSet::new(), HashSet::new());
    for (_, reference) in metadata.refs.iter().filter(|(name, own)| !is_expired(metadata, name, own, now)) {
        kept.insert(reference.snapshot_id);
        let least = reference.min_snapshots_to_keep.unwrap_or(least);
        let cutoff = reference.max_snapshot_age_ms.map_or(cutoff, |age| now.saturating_sub(age));
        for (at, snapshot) in
            metadata.ancestors((reference.kind == "branch").then_some(reference.snapshot_id)).enumerate()
        {
            of_branches.insert(snapshot.snapshot_id);
            kept.extend((at < least || snapshot.timestamp_ms >= cutoff).then_some(snapshot.snapshot_id));
        }
    }
    let goes = |snapshot: &&Snapshot| {
        !kept.contains(&snapshot.snapshot_id)
            && (of_branches.contains(&snapshot.snapshot_id) || snapshot.timestamp_ms < cutoff)
    };
    metadata.snapshots.iter().filter(goes).map(|snapshot| snapshot.snapshot_id).collect()
}

async fn expire_snapshots(
    table: &IcebergTable,
    older_than_ms: Option<i64>,
    retain_last: Option<usize>,
) -> Result<MetadataRows> {
    let change = |newest: &IcebergTable| {
        let (metadata, now) = (&newest.metadata, now_ms());
        let refs =
            metadata.refs.iter().filter(|(name, reference)| is_expired(metadata, name, reference, now));
        let mut updates =
            Vec::from_iter(refs.map(|(name, _)| TableUpdate::RemoveSnapshotRef { ref_name: name.clone() }));

        let snapshot_ids = expired(metadata, older_than_ms, retain_last, now);
        updates.extend((!snapshot_ids.is_empty()).then_some(TableUpdate::RemoveSnapshots { snapshot_ids }));
        Ok(updates)
    };
    let before = update(table, change).await?;
    let mut files = reachable(before.table()?).await?;
    // Read after the commit, so that it has what others have made of the old files meanwhile.
    let needed = reachable(Newest::of(table).await?.table()?).await?;
    // A file may have come back under another spelling of its directory.
    let needed: HashSet<_> = needed.keys().map(|key| key.rsplit('/').next()).collect();
    files.retain(|key, _| !needed.contains(&key.rsplit('/').next()));
    let mut counts = Map::new();
    for kind in [
        "data_files",
        "position_delete_files",
        "equality_delete_files",
        "manifest_files",
        "manifest_lists",
        "statistics_files",
    ] {
        counts.insert(
            format!("deleted_{kind}_count"),
            files.values().filter(|(_, own)| *own == kind).count().into(),
        );
    }
    table.io.delete(files.into_values().map(|(address, _)| address).collect()).await?;
    let columns = "deleted_data_files_count BIGINT, deleted_position_delete_files_count BIGINT, deleted_equality_delete_files_count BIGINT, \
        deleted_manifest_files_count BIGINT, deleted_manifest_lists_count BIGINT, deleted_statistics_files_count BIGINT";
    Ok(MetadataRows { columns, rows: vec![Value::Object(counts)] })
}

/// All files of all its snapshots.
async fn reachable(table: &IcebergTable) -> Result<Reachable> {
    let mut files = Reachable::new();
    let mut add = |address: &str, kind| {
        Ok::<_, firesteel_types::Condition>(
            files.insert(Location::parse(address)?.key(), (address.to_owned(), kind)).is_none(),
        )
    };
    for snapshot in &table.metadata.snapshots {
        add(&snapshot.manifest_list, "manifest_lists")?;
        let mut new = Vec::new();
        for manifest in table.manifests(Some(snapshot)).await?.iter() {
            new.extend(add(&manifest.path, "manifest_files")?.then(|| manifest.clone()));
        }
        for entry in table.entries(&new).await?.iter().flat_map(|entries| entries.iter()) {
            let kind = match entry.deletes {
                None => "data_files",
                Some(DeleteKind::Equality(_)) => "equality_delete_files",
                Some(_) => "position_delete_files",
            };
            add(&entry.file.path, kind)?;
        }
    }
    let statistics = ["statistics", "partition-statistics"]
        .into_iter()
        .filter_map(|key| table.metadata.other.get(key)?.as_array())
        .flatten();
    for path in statistics.filter_map(|file| file["statistics-path"].as_str()) {
        add(path, "statistics_files")?;
    }
    Ok(files)
}

fn metadata_files(table: &IcebergTable) -> impl Iterator<Item = String> {
    table
        .metadata
        .metadata_log
        .iter()
        .map(|entry| entry.metadata_file.clone())
        .chain(table.metadata_location.clone())
}

/// For `DROP TABLE … PURGE`.
pub async fn all_files(table: &IcebergTable) -> Result<Vec<String>> {
    let mut files = reachable(table).await?;
    files.retain(|_, (_, kind)| kind.starts_with("manifest") || table.metadata.flag("gc.enabled", true));
    Ok(files.into_values().map(|(address, _)| address).chain(metadata_files(table)).collect())
}

async fn remove_orphan_files(
    table: &IcebergTable,
    older_than_ms: Option<i64>,
    is_dry_run: bool,
) -> Result<MetadataRows> {
    let cutoff = older_than_ms.unwrap_or(now_ms() - 3 * DAY_MS);
    if cutoff > now_ms() - DAY_MS {
        return Err(invalid(
            "older_than has to be at least a day ago: younger files may belong to a write that still runs",
        ));
    }
    let root = Location::parse(table.location())?;
    // The files are listed first, so the metadata knows each one that was committed by then.
    let listed = table.io.list(table.location()).await?;
    let now = Newest::of(table).await?;
    let live = reachable(now.table()?).await?.into_values().map(|(address, _)| address);
    let mut needed = HashSet::new();
    for address in live.chain(metadata_files(now.table()?)) {
        needed.insert(Location::parse(&address)?.path);
    }

    let fields = now.table()?.metadata.partition_specs.iter().flat_map(|spec| &spec.fields);
    let partition_names = fields.map(|field| field.name.as_str()).collect();
    let directory = TableDirectory {
        root: &root.path,
        is_local: root.is_local(),
        partition_names,
        change_directory: None,
    };
    let own = ["data", "metadata"].map(|name| root.path.clone().join(name));
    let located = |path| Location { store: root.store.clone(), path };

    let orphans = directory.orphans(listed, &needed, |file| {
        file.last_modified.timestamp_millis() < cutoff
            && own.iter().any(|own| file.location.prefix_matches(own))
            && file.location.filename() != Some("version-hint.text")
    });
    let orphans = Vec::from_iter(orphans.into_iter().map(|path| located(path).address()));

    let rows = orphans.iter().map(|address| json!({ "orphan_file_location": address })).collect();
    if !is_dry_run {
        table.io.delete(orphans).await?;
    }
    Ok(MetadataRows { columns: "orphan_file_location STRING", rows })
}
