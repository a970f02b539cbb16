//! The metadata of Apache Paimon's tables. It touches no rows.

pub mod binary_row;
mod commit;
mod expiry;
mod manifest;
mod primary_key;
mod scan;
mod schema;
mod snapshot;
mod table;
mod tags;
mod write_ids;

use async_trait::async_trait;
use firesteel_lake::error::invalid;
use firesteel_lake::{
    Definition, DirectoryCatalog, FileIO, FormatRules, LakeCatalog, LakeFormat, LakeTable, Properties, Result,
};
use firesteel_types::{Condition, Field};
use std::collections::BTreeSet;
use std::sync::Arc;
use table::PaimonTable;

pub const FORMAT: &str = "paimon";

#[derive(Debug)]
pub struct Paimon;

#[async_trait]
impl LakeFormat for Paimon {
    fn name(&self) -> &'static str {
        FORMAT
    }

    fn commit_directory(&self) -> &'static str {
        "snapshot"
    }

    fn retention_properties(&self, retention_ms: i64) -> Properties {
        [(expiry::TIME.to_owned(), format!("{retention_ms} ms"))].into()
    }

    fn rules(&self) -> FormatRules {
        FormatRules { default_namespace: "default", ..FormatRules::default() }
    }

    fn catalog(&self, name: &str, properties: Properties, io: FileIO) -> Result<Arc<dyn LakeCatalog>> {
        if let Some(kind) =
            properties.get("metastore").filter(|kind| !kind.eq_ignore_ascii_case("filesystem"))
        {
            return Err(Condition::unsupported(format!("the metastore {kind} of the Paimon catalog {name}"))
                .instead("filesystem"));
        }
        let warehouse = properties.get("warehouse").map(|path| path.trim().trim_end_matches('/').to_owned());
        let warehouse = warehouse.ok_or_else(|| {
            invalid(format!("the catalog {name} needs the setting spark.sql.catalog.{name}.warehouse"))
        })?;
        Ok(Arc::new(DirectoryCatalog {
            name: name.to_owned(),
            format: &Self,
            io,
            warehouse,
            suffix: Some(".db"),
        }))
    }

    async fn open(&self, io: &FileIO, location: &str, name: &str) -> Result<Option<Arc<dyn LakeTable>>> {
        Ok(PaimonTable::open(io, location, name).await?.map(|table| Arc::new(table) as _))
    }

    fn stage(
        &self,
        io: &FileIO,
        location: &str,
        name: &str,
        definition: Definition,
    ) -> Result<Arc<dyn LakeTable>> {
        Ok(Arc::new(PaimonTable::staged(io, location, name, &definition)?))
    }

    fn is_table(&self, children: &BTreeSet<String>) -> bool {
        children.contains("schema")
    }

    fn stored_columns(&self, columns: Vec<Field>) -> Vec<Field> {
        columns
    }
}
