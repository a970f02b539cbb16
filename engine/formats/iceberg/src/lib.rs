//! Apache Iceberg's metadata and catalogs. It touches no rows.

mod catalog;
mod commit;
mod maintenance;
mod manifest;
mod metadata;
mod metadata_tables;
mod name_mapping;
mod scan;
mod schema;
mod snapshot;
mod table;

pub use catalog::renew_keys;

use async_trait::async_trait;
use firesteel_lake::error::invalid;
use firesteel_lake::{
    Definition, DirectoryCatalog, FileIO, FormatRules, LakeCatalog, LakeFormat, LakeTable, Properties, Result,
};
use firesteel_types::{Condition, Field};
use std::collections::BTreeSet;
use std::sync::Arc;
use table::{IcebergTable, TableOperations};

pub const FORMAT: &str = "iceberg";

#[derive(Debug)]
pub struct Iceberg;

#[async_trait]
impl LakeFormat for Iceberg {
    fn name(&self) -> &'static str {
        FORMAT
    }

    fn commit_directory(&self) -> &'static str {
        "metadata"
    }

    fn retention_properties(&self, retention_ms: i64) -> Properties {
        [("history.expire.max-snapshot-age-ms".to_owned(), retention_ms.to_string())].into()
    }

    fn retention_defaults(&self) -> Properties {
        let properties = [
            // Else a query would lose its snapshot to the first commit after a quiet time.
            ("history.expire.min-snapshots-to-keep", "10".to_owned()),
            ("write.metadata.delete-after-commit.enabled", "true".to_owned()),
            ("write.metadata.previous-versions-max", "10".to_owned()),
        ];
        properties.map(|(key, value)| (key.to_owned(), value)).into()
    }

    fn merge_on_read_properties(&self) -> Properties {
        [("write.merge.mode".to_owned(), "merge-on-read".to_owned())].into()
    }

    fn rules(&self) -> FormatRules {
        FormatRules { has_absolute_paths: true, ignores_empty_overwrite: true, ..FormatRules::default() }
    }

    fn catalog(&self, name: &str, properties: Properties, io: FileIO) -> Result<Arc<dyn LakeCatalog>> {
        let class = properties
            .get("catalog-impl")
            .map(|class| class.rsplit('.').next().unwrap_or_default().trim_end_matches("Catalog"));
        let kind = properties.get("type").map(String::as_str).or(class).unwrap_or("hive").to_lowercase();
        let wanted = |key: &str| {
            let value = properties.get(key).map(|value| value.trim().trim_end_matches('/').to_owned());
            value.filter(|value| !value.is_empty()).ok_or_else(|| {
                invalid(format!("the catalog {name} needs the setting spark.sql.catalog.{name}.{key}"))
            })
        };
        Ok(match kind.as_str() {
            "hadoop" => Arc::new(DirectoryCatalog {
                name: name.to_owned(),
                format: &Self,
                io,
                warehouse: wanted("warehouse")?,
                suffix: None,
            }),
            "jdbc" => {
                let uri = wanted("uri")?;
                let catalog =
                    catalog::SqlCatalog::new(name, &uri, &properties, wanted("warehouse")?, io.clone())?;
                let store = Some(catalog.store.clone());
                catalog::ShadowCatalog::in_shadow_run(Arc::new(catalog), store, io)
            }
            "hive" | "glue" => Arc::new(catalog::HiveCatalog::new(name, &kind, &properties, io)?),
            "rest" => {
                let catalog = catalog::RestCatalog::new(name, wanted("uri")?, properties, io.clone())?;
                catalog::ShadowCatalog::in_shadow_run(Arc::new(catalog), None, io)
            }
            _ => {
                let what = format!("the type {kind} of the Iceberg catalog {name}");
                return Err(Condition::unsupported(what)
                    .instead(&format!("spark.sql.catalog.{name}.type=hive, glue, hadoop, jdbc or rest")));
            }
        })
    }

    async fn open(&self, io: &FileIO, location: &str, name: &str) -> Result<Option<Arc<dyn LakeTable>>> {
        Ok(catalog::hadoop::open(io, location, name).await?.map(|table| Arc::new(table) as _))
    }

    fn stage(
        &self,
        io: &FileIO,
        location: &str,
        name: &str,
        definition: Definition,
    ) -> Result<Arc<dyn LakeTable>> {
        let operations = TableOperations::Hadoop { directory: location.to_owned(), version: 0 };
        Ok(Arc::new(IcebergTable::staged(name, io, operations, location, &definition)?))
    }

    fn is_table(&self, children: &BTreeSet<String>) -> bool {
        children.contains("metadata")
    }

    fn stored_columns(&self, columns: Vec<Field>) -> Vec<Field> {
        schema::stored_columns(columns)
    }
}
