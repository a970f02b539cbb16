//! Liquid clustering. A metadata domain lists the columns by their physical names. Pure.

use crate::actions::DomainMetadata;
use crate::schema::DeltaSchema;
use crate::{Metadata, Snapshot, properties};
use firesteel_lake::definition::index_of;
use firesteel_lake::{ColumnPath, Result, Transaction};
use firesteel_types::{Condition, DataType, Field};
use serde_json::{Value, json};

const DOMAIN: &str = "delta.clustering";
const COLUMNS: &str = "clusteringColumns";

/// Sets the clustering columns, with the table features that they need.
pub fn cluster_by(transaction: &mut Transaction, columns: Vec<ColumnPath>) -> Result<()> {
    let mut definition = transaction.definition().as_ref().clone();
    if !columns.is_empty() {
        for feature in ["clustering", "domainMetadata"] {
            definition.properties.insert(format!("{}{feature}", properties::FEATURE), "supported".to_owned());
        }
    }

    transaction.cluster_by = Some(columns);
    transaction.set_definition(definition)
}

impl Snapshot {
    /// As queries name them.
    pub fn clustering_columns(&self) -> Result<Vec<ColumnPath>> {
        let schema = DeltaSchema::of(&self.metadata)?;
        Ok(self
            .physical_clustering()
            .iter()
            .filter_map(|path| translated(path, &schema.physical(), &schema.stored))
            .collect())
    }

    fn physical_clustering(&self) -> Vec<ColumnPath> {
        let parse = |domain: &DomainMetadata| {
            let configuration: Value = serde_json::from_str(&domain.configuration).ok()?;
            serde_json::from_value(configuration[COLUMNS].clone()).ok()
        };
        self.domains.get(DOMAIN).filter(|domain| !domain.removed).and_then(parse).unwrap_or_default()
    }
}

/// The action for a commit with this metadata, if the clustering changes. Fails if it names a missing column.
pub(crate) fn domain(
    base: &Snapshot,
    metadata: &Metadata,
    given: Option<&[ColumnPath]>,
) -> Result<Option<DomainMetadata>> {
    let old = base.physical_clustering();
    if old.is_empty() && given.is_none() {
        return Ok(None);
    }

    let schema = DeltaSchema::of(metadata)?;
    let physical = schema.physical();
    let resolve = |path: &ColumnPath| {
        let message = format!("the table has no column `{}` to be clustered by", path.join("."));
        translated(path, &schema.stored, &physical)
            .ok_or_else(|| Condition::new("DELTA_COLUMN_NOT_FOUND_IN_SCHEMA", "42703", message))
    };
    let new = given.map_or(Ok(old.clone()), |given| given.iter().map(resolve).collect())?;

    if new.iter().any(|path| translated(path, &physical, &physical).is_none()) {
        let message = "a clustering column cannot be dropped; use ALTER TABLE … CLUSTER BY first";
        return Err(Condition::new("DELTA_UNSUPPORTED_DROP_CLUSTERING_COLUMN", "0AKDC", message));
    }
    let has_no_bounds = |path: &ColumnPath| match &path[..] {
        [name] => index_of(&physical, name).is_some_and(|index| {
            matches!(
                physical[index].data_type,
                DataType::Array { .. } | DataType::Map { .. } | DataType::Struct(_) | DataType::Binary
            )
        }),
        _ => false,
    };
    if new != old && new.iter().any(has_no_bounds) {
        let message = "a clustering column cannot be nested or binary; choose a number, a string or a time";
        return Err(Condition::new("DELTA_CLUSTERING_COLUMNS_DATATYPE_NOT_SUPPORTED", "0AKDC", message));
    }
    if !new.is_empty() && !metadata.partition_columns.is_empty() {
        let message = "a table has either CLUSTER BY or PARTITIONED BY; leave one out";
        return Err(Condition::new("DELTA_CLUSTER_BY_WITH_PARTITIONED_BY", "42613", message));
    }

    let configuration = json!({ COLUMNS: new, "domainName": DOMAIN }).to_string();
    Ok((new != old).then(|| DomainMetadata { domain: DOMAIN.to_owned(), configuration, removed: false }))
}

/// A field's path in other names for the same columns.
fn translated(path: &[String], from: &[Field], to: &[Field]) -> Option<ColumnPath> {
    let (first, rest) = path.split_first()?;
    let index = index_of(from, first)?;
    let inner = match (&from[index].data_type, &to[index].data_type) {
        _ if rest.is_empty() => Vec::new(),
        (DataType::Struct(from), DataType::Struct(to)) => translated(rest, from, to)?,
        _ => return None,
    };
    Some([vec![to[index].name.clone()], inner].concat())
}
