//! What the catalog says of a replicated table.

use super::pgoutput::Attribute;
use super::{refused, text};
use crate::client::Client;
use crate::error::{Result, other};
use crate::{Dialect, TableName};
use firesteel_common::sync::{ColumnType, JsonPath};
use sha2::{Digest, Sha256};
use tokio_postgres::types::Type;

pub struct ReplicatedTable {
    pub(super) oid: u32,
    /// For a `FROM`: with its partitions, and without the tables that inherit from it.
    pub(super) relation: String,
    pub(super) attributes: Vec<Attribute>,
    pub fields: Vec<(JsonPath, ColumnType)>,
    /// The columns of its replica identity.
    pub keys: Vec<String>,
    /// PostgreSQL does not replicate these.
    pub generated: Vec<String>,
    /// Differs after DDL that may have changed rows, which no event tells.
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
            oid: 0,
            relation: String::new(),
            attributes: Vec::new(),
            fields: Vec::new(),
            keys: Vec::new(),
            generated: Vec::new(),
            fingerprint: firesteel_common::hex(&Sha256::digest(rows.concat().join("\0"))[..8]),
        };
        for row in &rows {
            let [oid, kind, _, column, type_oid, modifier, generated, is_key] = row.as_slice() else {
                continue;
            };
            table.oid = oid.parse().map_err(other)?;
            table.relation = if kind == "p" { quoted.clone() } else { format!("ONLY {quoted}") };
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
        Ok(table)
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
