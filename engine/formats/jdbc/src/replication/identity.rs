//! What changes a table's rows without an event in the log: DDL, another publication, another server.

use super::{ReplicatedTable, Replication, text};
use crate::error::Result;
use firesteel_common::sync::JsonPath;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The catalog as a batch has seen it. It is stored in the batch's offset.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Identity {
    /// The publication, and the table's entry in it. With another, changes are lost.
    pub log: String,
    /// The version of each `KIND ID`. When one changes or goes, rows may have changed.
    objects: BTreeMap<String, String>,
    /// The names of the columns that are left out, by `TABLE_OID.ATTNUM`.
    excluded: BTreeMap<String, String>,
}

impl Identity {
    pub fn excluded_names(&self) -> impl Iterator<Item = &String> {
        self.excluded.values()
    }

    pub(super) fn has_relation(&self, oid: u32) -> bool {
        self.objects.contains_key(&format!("relation {oid}"))
    }

    /// For events of columns or partitions that the catalog does not show. The next batch misses this object.
    pub fn mark_unexplained(&mut self) {
        self.objects.insert("events 0".to_owned(), String::new());
    }
}

/// What is said of a table when an object of this kind has changed.
fn reason(object: &str) -> &'static str {
    match object.split(' ').next() {
        Some("server") => "is on another server now",
        Some("column" | "dropped") => "has other columns now",
        Some("relation") => "was rewritten or truncated, or has other partitions",
        Some("label") => "has an enum whose labels have changed",
        Some("publication") => "has an altered publication",
        _ => "was altered between two batches",
    }
}

/// A query for the relations that hold the table's rows.
pub(super) fn leaves(oid: u32) -> String {
    format!(
        "SELECT oid FROM pg_class WHERE relkind <> 'p' AND oid IN (SELECT {oid}::oid UNION SELECT relid::oid FROM pg_partition_tree({oid}::oid))"
    )
}

impl Replication {
    /// A column that was left out `before` stays out under a new name.
    pub async fn identify(
        &mut self,
        table: &ReplicatedTable,
        except: &[JsonPath],
        before: Option<&Identity>,
    ) -> Result<Identity> {
        let oid = table.oid;
        let publication = text(&self.options.publication);
        let log = format!(
            "SELECT concat((
               SELECT concat_ws(' ', p.oid, (SELECT min(d.objid) FROM pg_depend d JOIN pg_depend e USING (classid, objid)
                 WHERE d.refclassid = p.tableoid AND d.refobjid = p.oid AND e.refobjid IN (c.oid, c.relnamespace)
                 AND e.refclassid IN ('pg_class'::regclass, 'pg_namespace'::regclass)))
               FROM pg_publication p, pg_class c WHERE pubname = {publication} AND c.oid = {oid}))"
        );
        let objects = format!(
            "WITH RECURSIVE types (id) AS (
               SELECT atttypid FROM pg_attribute WHERE attrelid = {oid} AND attnum > 0 UNION
               SELECT unnest(ARRAY[typelem, typbasetype] || ARRAY(SELECT atttypid FROM pg_attribute WHERE attrelid = typrelid))
               FROM pg_type JOIN types ON oid = id)
             SELECT 'relation ' || oid, concat_ws(' ', relfilenode, ARRAY(
                 SELECT i.xmin::text FROM pg_partition_ancestors(c.oid) JOIN pg_inherits i ON inhrelid = relid ORDER BY 1))
               FROM pg_class c WHERE oid IN ({})
             UNION ALL SELECT 'server ' || (pg_control_system()).system_identifier, (pg_control_checkpoint()).timeline_id::text
             UNION ALL SELECT 'dropped columns', count(*)::text FROM pg_attribute WHERE attrelid = {oid} AND attisdropped
             UNION ALL SELECT 'label ' || oid, md5(enumlabel) FROM pg_enum JOIN types ON enumtypid = id
             UNION ALL SELECT 'publication ' || oid, xmin::text FROM pg_publication WHERE pubname = {publication}",
            leaves(oid)
        );

        let mut identity =
            Identity { log: self.client().value(&log).await?.unwrap_or_default(), ..Identity::default() };
        for row in self.client().query(&objects).await? {
            identity.objects.extend(<[String; 2]>::try_from(row).ok().map(<(String, String)>::from));
        }
        for column in &table.catalog_columns {
            identity.objects.insert(format!("column {}", column.number), column.version.clone());

            let id = format!("{oid}.{}", column.number);
            let mut earlier = before.into_iter().flat_map(|before| &before.excluded);
            let is_excluded = except.iter().any(|path| path.0.iter().eq([&column.name]))
                || earlier.any(|(own_id, name)| *own_id == id || *name == column.name);
            identity.excluded.extend(is_excluded.then(|| (id, column.name.clone())));
        }
        Ok(identity)
    }

    /// Why the table has to be copied again. An empty column or partition that was added is no reason.
    pub async fn silent_change(
        &mut self,
        table: &ReplicatedTable,
        before: &Identity,
        now: &Identity,
    ) -> Result<Option<&'static str>> {
        let changed =
            before.objects.iter().find(|(object, version)| now.objects.get(*object) != Some(version));
        if let Some((object, _)) = changed {
            return Ok(Some(reason(object)));
        }

        for object in now.objects.keys().filter(|object| !before.objects.contains_key(*object)) {
            let values = match object.split_once(' ') {
                // Partitions number their columns themselves.
                Some(("column", number)) => format!(
                    "pg_attribute WHERE atthasmissing AND attrelid IN ({})
                     AND attname = (SELECT attname FROM pg_attribute WHERE attrelid = {} AND attnum = {number})",
                    leaves(table.oid),
                    table.oid
                ),
                // The user may lack the right to read the partition itself.
                Some(("relation", oid)) => format!("pg_class WHERE oid = {oid} AND pg_relation_size(oid) > 0"),
                _ => continue,
            };
            if self.has_rows(&values).await? {
                return Ok(Some(reason(object)));
            }
        }
        Ok(None)
    }
}
