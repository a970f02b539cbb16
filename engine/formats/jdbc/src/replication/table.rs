//! What the catalog says of a replicated table.

use super::identity::leaves;
use super::pgoutput::Attribute;
use super::{refused, text};
use crate::client::Client;
use crate::error::{Result, other};
use crate::{Dialect, TableName};
use firesteel_common::sync::{ColumnType, JsonPath};
use sha2::{Digest, Sha256};
use tokio_postgres::types::Type;

pub(super) struct CatalogColumn {
    pub number: String,
    pub name: String,
    pub version: String,
}

pub struct ReplicatedTable {
    pub name: TableName,
    pub(super) oid: u32,
    /// For a `FROM`: with its partitions, and without the tables that inherit from it.
    pub(super) relation: String,
    pub(super) attributes: Vec<Attribute>,
    pub(super) catalog_columns: Vec<CatalogColumn>,
    pub(super) is_partitioned: bool,
    pub fields: Vec<(JsonPath, ColumnType)>,
    /// The columns of its replica identity.
    pub keys: Vec<String>,
    /// PostgreSQL does not replicate these.
    pub generated: Vec<String>,
    /// Its partitions that lack its replica identity, and the way out.
    pub notices: Vec<String>,
    /// A partition logs another key than the table's, so its updates may not say which row they replace.
    pub(super) has_foreign_identity: bool,
    /// Of its columns. Offsets of release 0.3 have only this, and no `Identity`.
    pub fingerprint: String,
}

impl ReplicatedTable {
    pub(super) async fn describe(client: &mut (dyn Client + 'static), name: &TableName) -> Result<Self> {
        let quoted = name.sql(Dialect::Postgres);
        let query = format!(
            "SELECT c.oid, c.relkind, a.attnum, a.attname, a.atttypid, a.atttypmod, a.attgenerated, EXISTS (
               SELECT FROM pg_index i WHERE i.indrelid = c.oid AND i.indimmediate AND a.attnum = ANY ((i.indkey::int2[])[0:i.indnkeyatts - 1])
               AND CASE c.relreplident WHEN 'i' THEN i.indisreplident WHEN 'n' THEN false ELSE i.indisprimary END)
             FROM pg_class c JOIN pg_attribute a ON a.attrelid = c.oid
             WHERE c.oid = {}::regclass AND a.attnum > 0 AND NOT a.attisdropped ORDER BY a.attnum",
            text(&quoted)
        );
        let rows = client.query(&query).await?;
        let mut table = Self {
            name: name.clone(),
            oid: 0,
            relation: String::new(),
            attributes: Vec::new(),
            catalog_columns: Vec::new(),
            is_partitioned: false,
            fields: Vec::new(),
            keys: Vec::new(),
            generated: Vec::new(),
            notices: Vec::new(),
            has_foreign_identity: false,
            fingerprint: firesteel_common::hex(&Sha256::digest(rows.concat().join("\0"))[..8]),
        };
        for row in &rows {
            let [oid, kind, number, column, type_oid, modifier, generated, is_key] = row.as_slice() else {
                continue;
            };
            table.oid = oid.parse().map_err(other)?;
            table.is_partitioned = kind == "p";
            table.catalog_columns.push(CatalogColumn {
                number: number.clone(),
                name: column.clone(),
                version: row.join(" "),
            });
            table.relation = if table.is_partitioned { quoted.clone() } else { format!("ONLY {quoted}") };
            table.keys.extend((is_key == "t").then(|| column.clone()));
            if !generated.is_empty() {
                table.generated.push(column.clone());
                continue;
            }
            let type_oid = type_oid.parse().map_err(other)?;
            table.attributes.push(Attribute { name: column.clone(), type_oid });
            table.fields.push((
                JsonPath(vec![column.clone()]),
                column_type(type_oid, modifier.parse().map_err(other)?),
            ));
        }
        // Once such a table is published, PostgreSQL refuses its owner's updates and deletes.
        if table.keys.is_empty() || table.keys.iter().any(|key| table.generated.contains(key)) {
            return Err(refused(format!(
                "{name} has no key that PostgreSQL replicates; give the table a primary key that is neither deferrable nor a generated column, \
                 or REPLICA IDENTITY USING INDEX"
            )));
        }
        if table.is_partitioned {
            table.check_identities(client).await?;
            table.check_logged(client).await?;
        }
        Ok(table)
    }

    /// A partition logs its own replica identity, and does not inherit `USING INDEX`.
    async fn check_identities(&mut self, client: &mut (dyn Client + 'static)) -> Result<()> {
        let keys = Vec::from_iter(self.keys.iter().map(|key| text(key))).join(", ");
        let query = format!(
            "SELECT DISTINCT ON (2) c.oid::regclass, cardinality(logged) > 0 FROM pg_class c, LATERAL (SELECT ARRAY(
               SELECT attname::text FROM pg_index JOIN pg_attribute ON attrelid = indrelid AND attnum = ANY (indkey)
               WHERE indrelid = c.oid AND CASE relreplident WHEN 'i' THEN indisreplident WHEN 'd' THEN indisprimary END)) i (logged)
             WHERE c.oid IN ({}) AND relreplident <> 'f' AND NOT ARRAY[{keys}] <@ logged ORDER BY 2, 1",
            leaves(self.oid)
        );
        for row in client.query(&query).await? {
            let [partition, has_another] = row.as_slice() else { continue };
            let consequence = if has_another == "t" {
                self.has_foreign_identity = true;
                "an update makes the sync copy the table again, and a delete fails it"
            } else {
                "PostgreSQL refuses its updates and deletes while it is synced"
            };
            self.notices.push(format!(
                "the partition {partition} lacks the replica identity of {}, so {consequence}; \
                 run ALTER TABLE {partition} REPLICA IDENTITY FULL, or USING INDEX",
                self.name
            ));
        }
        Ok(())
    }

    async fn check_logged(&self, client: &mut (dyn Client + 'static)) -> Result<()> {
        let query = format!(
            "SELECT oid::regclass FROM pg_class WHERE oid IN ({}) AND relpersistence = 'u' ORDER BY 1",
            leaves(self.oid)
        );
        let unlogged = client.query(&query).await?.concat();
        if unlogged.is_empty() {
            return Ok(());
        }
        Err(refused(format!(
            "the log lacks the changes of the unlogged partitions of {}: {}; run ALTER TABLE … SET LOGGED",
            self.name,
            unlogged.join(", ")
        )))
    }

    pub(super) fn select_all(&self) -> String {
        let columns = Dialect::Postgres.quote_all(self.attributes.iter().map(|attribute| &attribute.name));
        format!("SELECT {columns} FROM {}", self.relation)
    }
}

/// All integers are `BIGINT`, so that a key can be widened in the database.
fn column_type(type_oid: u32, modifier: i32) -> ColumnType {
    match Type::from_oid(type_oid) {
        Some(Type::BOOL) => ColumnType::Boolean,
        Some(Type::INT2 | Type::INT4 | Type::INT8) => ColumnType::BigInt,
        Some(Type::FLOAT4 | Type::FLOAT8) => ColumnType::Double,
        Some(Type::NUMERIC) if modifier >= 4 => {
            let (precision, scale) = ((modifier - 4) >> 16, (modifier - 4) & 0xffff);
            format!("DECIMAL({precision},{scale})").parse().unwrap_or(ColumnType::String)
        }
        Some(Type::DATE) => ColumnType::Date,
        Some(Type::TIMESTAMP) => ColumnType::TimestampNtz,
        Some(Type::TIMESTAMPTZ) => ColumnType::Timestamp,
        _ => ColumnType::String,
    }
}
