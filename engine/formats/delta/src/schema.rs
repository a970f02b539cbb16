//! A table's columns as queries and files name them, and its metadata as a [`Definition`]. Pure.

use crate::{Metadata, properties};
use firesteel_lake::definition::{entries, index_of, map_fields, with_positions, without_positions};
use firesteel_lake::evolution::without_table_metadata;
use firesteel_lake::{Definition, PartitionField, Transform};
use firesteel_types::{Condition, DataType, Field};
use serde_json::{Map, Value};
use std::collections::BTreeSet;

pub const ID: &str = "delta.columnMapping.id";
pub const PHYSICAL_NAME: &str = "delta.columnMapping.physicalName";

#[derive(Debug, Clone)]
pub struct DeltaSchema {
    /// As the log has them.
    pub stored: Vec<Field>,
    /// Indexes of columns, in the order of the directories.
    pub partition_by: Vec<usize>,
    has_mapping: bool,
}

impl DeltaSchema {
    pub fn of(metadata: &Metadata) -> Result<Self, Condition> {
        let stored = match metadata.schema_string.as_str() {
            "" => Vec::new(),
            json => match DataType::from_json(json)?.without_foreign_classes() {
                DataType::Struct(fields) => fields,
                _ => {
                    return Err(Condition::new(
                        "DELTA_STATE_RECOVER_ERROR",
                        "XXKDS",
                        "the table's schema is no struct",
                    ));
                }
            },
        };
        let index = |name: &String| index_of(&stored, name).ok_or_else(|| no_partition_column(name));
        let partition_by = metadata.partition_columns.iter().map(index).collect::<Result<_, _>>()?;
        Ok(Self { stored, partition_by, has_mapping: properties::column_mapping(metadata).is_some() })
    }

    /// As queries see them.
    pub fn columns(&self) -> Vec<Field> {
        without_table_metadata(&self.stored)
    }

    /// As `CREATE TABLE` has declared them, with the lengths of `CHAR` and `VARCHAR`.
    pub fn declared(&self) -> Vec<Field> {
        self.columns().into_iter().map(Field::with_lengths_in_type).collect()
    }

    /// As files have them: with column mapping, under their physical names and with field ids.
    pub(crate) fn physical(&self) -> Vec<Field> {
        map_fields(&self.stored, &mut |field| {
            let entries = if self.has_mapping { entries(&field) } else { Map::new() };
            let name = entries.get(PHYSICAL_NAME).and_then(Value::as_str).map_or(field.name, str::to_owned);
            let metadata =
                entries.get(ID).map(|id| serde_json::json!({ "parquet.field.id": id }).to_string());
            Field { name, metadata, nullable: true, ..field }
        })
    }

    pub fn partition_names(&self) -> Vec<String> {
        self.partition_by.iter().map(|at| self.stored[*at].name.clone()).collect()
    }

    /// The physical names of the partition columns.
    pub(crate) fn partition_keys(&self) -> Vec<String> {
        let physical = self.physical();
        self.partition_by.iter().map(|index| physical[*index].name.clone()).collect()
    }

    /// Whether columns were only added or only dropped since. Otherwise values of older files would read as NULL.
    pub fn reads_files_of(&self, older: &Self) -> bool {
        let [own_names, older_names] = [self, older].map(|schema| {
            let mut names = BTreeSet::new();
            map_fields(&schema.physical(), &mut |field| {
                names.insert(field.name.to_lowercase());
                field
            });
            names
        });
        self.partition_keys() == older.partition_keys()
            && (own_names.is_subset(&older_names) || own_names.is_superset(&older_names))
    }

    /// The conditions that older writers keep in the metadata of columns.
    pub fn invariants(&self) -> Vec<String> {
        let mut conditions = Vec::new();
        map_fields(&self.stored, &mut |field| {
            let invariant = entries(&field)
                .get("delta.invariants")
                .and_then(Value::as_str)
                .map(serde_json::from_str::<Value>);
            conditions.extend(invariant.map(|json| {
                json.unwrap_or_default()["expression"]["expression"].as_str().unwrap_or_default().to_owned()
            }));
            field
        });
        conditions
    }

    /// The paths of the `NOT NULL` fields in structs that may be NULL themselves. Delta takes the field of a NULL struct for NULL.
    pub fn required_fields(&self) -> Vec<Vec<&str>> {
        fn collect<'a>(
            fields: &'a [Field],
            above: &[&'a str],
            is_optional: bool,
            found: &mut Vec<Vec<&'a str>>,
        ) {
            for field in fields {
                let path = [above, &[field.name.as_str()]].concat();
                if let DataType::Struct(inner) = &field.data_type {
                    collect(inner, &path, is_optional || field.nullable, found);
                }
                if is_optional && !field.nullable {
                    found.push(path);
                }
            }
        }

        let mut found = Vec::new();
        collect(&self.stored, &[], false, &mut found);
        found
    }
}

pub fn no_partition_column(name: &str) -> Condition {
    let message = format!("the table is partitioned by `{name}`, and has no such column");
    Condition::new("DELTA_PARTITION_COLUMN_NOT_FOUND", "42703", message)
}

impl Metadata {
    /// Only column mapping gives columns ids, so they get their indexes instead.
    pub fn definition(&self) -> Result<Definition, Condition> {
        let schema = DeltaSchema::of(self)?;
        let partition_field = |(index, name): (&usize, &String)| PartitionField {
            source_id: *index as i32,
            transform: Transform::Identity,
            name: name.clone(),
        };

        Ok(Definition {
            partitioning: schema
                .partition_by
                .iter()
                .zip(&self.partition_columns)
                .map(partition_field)
                .collect(),
            columns: with_positions(schema.stored),
            last_id: 0,
            properties: self.configuration.clone(),
            description: self.description.clone(),
        })
    }

    /// The inverse of [`Self::definition`].
    pub fn with_definition(&self, definition: &Definition) -> Self {
        Self {
            schema_string: DataType::Struct(without_positions(&definition.columns)).json(),
            partition_columns: definition.partitioning.iter().map(|field| field.name.clone()).collect(),
            configuration: definition.properties.clone(),
            description: definition.description.clone(),
            ..self.clone()
        }
    }
}
