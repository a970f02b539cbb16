//! Buckets and `CLUSTER BY`. They are recorded in a table's properties, and do not arrange its files.

use super::Table;
use firesteel_sources::catalog::{BUCKETS, HIVE_SERDE, Properties};
use firesteel_spark_tree::{Buckets, Condition, DataType, Field};

/// Spark's own property, which it shows.
const CLUSTER_BY: &str = "clusteringColumns";

impl Table {
    pub(super) fn property(&self, key: &str) -> Option<&str> {
        self.metadata()?.properties.get(key).map(String::as_str)
    }

    pub fn is_hive_serde(&self) -> bool {
        self.property(HIVE_SERDE).is_some()
    }

    pub fn buckets(&self) -> Option<Buckets> {
        let (count, columns, sorted_by) = serde_json::from_str(self.property(BUCKETS)?).ok()?;
        Some(Buckets { count, columns, sorted_by })
    }

    pub fn cluster_by(&self) -> Vec<Vec<String>> {
        self.property(CLUSTER_BY).and_then(|json| serde_json::from_str(json).ok()).unwrap_or_default()
    }
}

/// Checks that the columns exist.
pub fn record_clustering(
    properties: &mut Properties,
    schema: &[Field],
    buckets: Option<&Buckets>,
    cluster_by: &[Vec<String>],
) -> Result<(), Condition> {
    let of_buckets = buckets.into_iter().flat_map(|buckets| buckets.columns.iter().chain(&buckets.sorted_by));
    let mut paths = of_buckets.map(std::slice::from_ref).chain(cluster_by.iter().map(Vec::as_slice));
    if let Some(path) = paths.find(|path| field_at(schema, path).is_none()) {
        let name = super::errors::quoted(path);
        let message = format!("the table is bucketed or clustered by {name}, and has no such column");
        return Err(Condition::new("COLUMN_NOT_DEFINED_IN_TABLE", "42703", message).with("colName", name));
    }
    if let Some(Buckets { count, columns, sorted_by }) = buckets {
        properties.insert(BUCKETS.to_owned(), serde_json::json!([count, columns, sorted_by]).to_string());
    }
    properties.extend(
        (!cluster_by.is_empty()).then(|| (CLUSTER_BY.to_owned(), serde_json::json!(cluster_by).to_string())),
    );
    Ok(())
}

pub fn forget_cluster_by(properties: &mut Properties) {
    properties.remove(CLUSTER_BY);
}

pub fn field_at<'f>(fields: &'f [Field], path: &[String]) -> Option<&'f Field> {
    let (first, rest) = path.split_first()?;
    let field = fields.iter().find(|field| field.name.to_lowercase() == first.to_lowercase())?;
    match &field.data_type {
        _ if rest.is_empty() => Some(field),
        DataType::Struct(inner) => field_at(inner, rest),
        _ => None,
    }
}
