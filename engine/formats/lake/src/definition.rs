//! A table's columns, partitioning and properties. Pure.
//!
//! Columns are Spark's fields. Each has its id in its metadata, and there also the ids of the list elements, keys and values in its type.

use crate::error::invalid;
use crate::{Properties, Result, Transform};
use firesteel_types::{Condition, DataType, Field, PartitionTransform, quoted_if_needed};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

const ID: &str = "parquet.field.id";
const NESTED_IDS: &str = "parquet.field.nested.ids";
/// Stands in for the id of a column in a format that needs none. It is never stored.
const POSITION: &str = "lake.column.position";
/// The property with a table's comment.
pub const COMMENT: &str = "comment";

#[derive(Debug, Clone, Default, PartialEq)]
pub struct Definition {
    pub columns: Vec<Field>,
    /// No field has ever had a higher one.
    pub last_id: i32,
    pub partitioning: Vec<PartitionField>,
    pub properties: Properties,
    /// The comment, in a format that does not keep it in the property [`COMMENT`].
    pub description: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct PartitionField {
    pub source_id: i32,
    pub transform: Transform,
    pub name: String,
}

impl Definition {
    /// Fields that have no id get new ones.
    pub fn set_columns(&mut self, mut columns: Vec<Field>) {
        assign_ids(&mut columns, &mut self.last_id);
        self.columns = columns;
    }

    /// Whether they differ in properties at most.
    pub fn has_layout_of(&self, other: &Self) -> bool {
        self.columns == other.columns && self.partitioning == other.partitioning
    }

    /// The names down to the field, through structs alone, and the field.
    pub fn find(&self, id: i32) -> Option<(Vec<String>, &Field)> {
        find(&self.columns, id)
    }

    /// The field that `PARTITIONED BY` means by this, under its usual name.
    pub fn partition_field(&self, given: &PartitionTransform) -> Result<PartitionField> {
        let (mut fields, mut found) = (self.columns.as_slice(), Vec::<&Field>::new());
        for name in &given.column {
            let field = fields
                .iter()
                .find(|field| field.name == *name)
                .or(fields.iter().find(|field| field.name.to_lowercase() == name.to_lowercase()));
            found.push(field.ok_or_else(|| {
                let message = format!(
                    "the table is to be partitioned by `{}`, and has no such column",
                    given.column.join(".")
                );
                Condition::new("COLUMN_NOT_DEFINED_IN_TABLE", "42703", message)
            })?);
            fields = if let Some(DataType::Struct(inner)) = field.map(|field| &field.data_type) {
                inner
            } else {
                &[]
            };
        }
        let column = found.iter().map(|field| field.name.as_str()).collect::<Vec<_>>().join(".");
        let transform = Transform::of_function(&given.function, given.width).ok_or_else(|| {
            invalid(format!("{} of `{column}` is no partition transform; there are years, months, days, hours, bucket(N, …) and truncate(N, …)", given.function))
        })?;
        match found
            .last()
            .filter(|source| transform.result_type(&source.data_type).is_some())
            .and_then(|source| id_of(source))
        {
            Some(source_id) => {
                Ok(PartitionField { source_id, name: transform.field_name(&column), transform })
            }
            None => Err(invalid(format!(
                "the table cannot be partitioned by {}: the column has another type",
                transform.sql(&column)
            ))),
        }
    }

    pub fn add_partition_field(&mut self, given: &PartitionTransform, name: Option<String>) -> Result<()> {
        let mut new = self.partition_field(given)?;
        new.name = name.unwrap_or(new.name);
        let is_time = |field: &PartitionField| {
            matches!(field.transform, Transform::Year | Transform::Month | Transform::Day | Transform::Hour)
        };
        let repeats = |old: &&PartitionField| {
            old.name == new.name
                || old.source_id == new.source_id
                    && (old.transform == new.transform || is_time(old) && is_time(&new))
        };
        if let Some(old) = self.partitioning.iter().find(repeats) {
            return Err(invalid(format!(
                "the partition field {} repeats {}; a table has only one of them",
                new.name, old.name
            )));
        }
        self.partitioning.push(new);
        self.check_partition_names()
    }

    /// Other engines cannot open a table in which a partition field has the name of another column than its own.
    pub fn check_partition_names(&self) -> Result<()> {
        let is_taken = |field: &&PartitionField| {
            let is_own = |column: &Field| {
                id_of(column) == Some(field.source_id)
                    && matches!(field.transform, Transform::Identity | Transform::Void)
            };
            self.columns.iter().any(|column| column.name == field.name && !is_own(column))
        };
        match self.partitioning.iter().find(is_taken) {
            Some(field) => Err(invalid(format!(
                "`{}` would name both a column and a partition field; choose another name",
                field.name
            ))),
            None => Ok(()),
        }
    }

    /// For each field the name of its column, or else its SQL as `PARTITIONED BY` has it.
    pub fn partitioning_sql(&self) -> Vec<String> {
        let live = self.partitioning.iter().filter(|field| field.transform != Transform::Void);
        let sql = |field: &PartitionField| match &self.find(field.source_id)?.0[..] {
            [name] if field.transform == Transform::Identity => Some(name.clone()),
            path => Some(
                field
                    .transform
                    .sql(&Vec::from_iter(path.iter().map(|name| quoted_if_needed(name))).join(".")),
            ),
        };
        live.filter_map(sql).collect()
    }

    pub fn property(&self, key: &str) -> Option<&str> {
        self.properties.get(key).map(|value| value.trim())
    }

    pub fn is_on(&self, key: &str) -> bool {
        self.property(key).is_some_and(|value| value.eq_ignore_ascii_case("true"))
    }
}

pub fn find(fields: &[Field], id: i32) -> Option<(Vec<String>, &Field)> {
    // A column comes first: a field inside another may have kept the same id from some other table.
    if let Some(field) = fields.iter().find(|field| id_of(field) == Some(id)) {
        return Some((vec![field.name.clone()], field));
    }
    fields.iter().find_map(|field| match &field.data_type {
        DataType::Struct(inner) => {
            find(inner, id).map(|(path, found)| ([vec![field.name.clone()], path].concat(), found))
        }
        _ => None,
    })
}

/// Of its metadata.
pub fn entries(field: &Field) -> Map<String, Value> {
    field.metadata.as_deref().and_then(|json| serde_json::from_str(json).ok()).unwrap_or_default()
}

pub fn with_entries(field: Field, entries: Map<String, Value>) -> Field {
    Field { metadata: (!entries.is_empty()).then(|| Value::Object(entries).to_string()), ..field }
}

/// Changes each field at every depth, a struct before its fields.
pub fn map_fields(fields: &[Field], change: &mut dyn FnMut(Field) -> Field) -> Vec<Field> {
    fn inside(data_type: &mut DataType, change: &mut dyn FnMut(Field) -> Field) {
        match data_type {
            DataType::Struct(fields) => *fields = map_fields(fields, change),
            DataType::Array { element, .. } => inside(element, change),
            DataType::Map { key, value, .. } => {
                [key, value].into_iter().for_each(|part| inside(part, change))
            }
            _ => {}
        }
    }
    let changed = |field: &Field| {
        let mut field = change(field.clone());
        inside(&mut field.data_type, change);
        field
    };
    fields.iter().map(changed).collect()
}

/// Compares names without case, whatever the session says. An exact match comes first.
pub fn index_of(fields: &[Field], name: &str) -> Option<usize> {
    let exact = fields.iter().position(|field| field.name == name);
    exact.or_else(|| fields.iter().position(|field| field.name.to_lowercase() == name.to_lowercase()))
}

pub fn id_of(field: &Field) -> Option<i32> {
    let entries = entries(field);
    entries.get(POSITION).or(entries.get(ID))?.as_i64()?.try_into().ok()
}

/// Gives each column its index as its id. Such ids hold until a column is dropped or moved.
pub fn with_positions(columns: Vec<Field>) -> Vec<Field> {
    let numbered = |(index, column): (usize, Field)| {
        let mut entries = entries(&column);
        entries.insert(POSITION.to_owned(), index.into());
        with_entries(column, entries)
    };
    columns.into_iter().enumerate().map(numbered).collect()
}

pub fn without_positions(columns: &[Field]) -> Vec<Field> {
    let plain = |column: &Field| {
        let mut entries = entries(column);
        entries.retain(|key, _| key != POSITION);
        with_entries(column.clone(), entries)
    };
    columns.iter().map(plain).collect()
}

/// From the outside in, and those of a key before those of a value. The fields of structs have their own.
pub fn nested_ids(field: &Field) -> Vec<i32> {
    entries(field).remove(NESTED_IDS).and_then(|ids| serde_json::from_value(ids).ok()).unwrap_or_default()
}

pub fn with_ids(field: Field, id: i32, nested: Vec<i32>) -> Field {
    let mut entries = entries(&field);
    entries.insert(ID.to_owned(), id.into());
    if !nested.is_empty() {
        entries.insert(NESTED_IDS.to_owned(), nested.into());
    }
    Field { metadata: Some(Value::Object(entries).to_string()), ..field }
}

/// Calls `visit` with each type in this one, itself first, but with none inside a struct.
fn each_part(data_type: &mut DataType, visit: &mut dyn FnMut(&mut DataType)) {
    visit(data_type);
    match data_type {
        DataType::Array { element, .. } => each_part(element, visit),
        DataType::Map { key, value, .. } => [key, value].into_iter().for_each(|part| each_part(part, visit)),
        _ => {}
    }
}

/// Changes each field at every depth.
pub fn each_field(fields: &mut [Field], change: &mut dyn FnMut(&mut Field)) {
    fields.iter_mut().for_each(&mut *change);
    for field in fields {
        each_part(&mut field.data_type, &mut |part| {
            if let DataType::Struct(inner) = part {
                each_field(inner, change);
            }
        });
    }
}

/// Changes each type at every depth.
pub fn each_type(fields: &mut [Field], change: &mut dyn FnMut(&mut DataType)) {
    each_field(fields, &mut |field| each_part(&mut field.data_type, change));
}

fn assign_ids(fields: &mut [Field], last: &mut i32) {
    let mut next = || {
        *last = last.saturating_add(1);
        *last
    };
    each_field(fields, &mut |field| {
        if id_of(field).is_none() {
            let mut ids = Vec::new();
            each_part(&mut field.data_type, &mut |_| ids.push(next()));
            *field = with_ids(field.clone(), ids.remove(0), ids);
        }
    });
}

/// Gives fields the ids of the old ones of their names, where old files can be read in the new types.
pub fn keep_ids(fields: &mut [Field], old: &[Field]) {
    fn fits(new: &mut DataType, old: &DataType) -> bool {
        match (new, old) {
            (DataType::Struct(new), DataType::Struct(old)) => {
                keep_ids(new, old);
                true
            }
            (DataType::Array { element: new, .. }, DataType::Array { element: old, .. }) => fits(new, old),
            (DataType::Map { key, value, .. }, DataType::Map { key: old_key, value: old_value, .. }) => {
                fits(key, old_key) && fits(value, old_value)
            }
            (new, old) => new == old || is_widened(old, new),
        }
    }

    for field in fields {
        let mut kept = field.clone();
        if let Some(old) = old.iter().find(|old| old.name == field.name)
            && let Some(id) = id_of(old)
            && fits(&mut kept.data_type, &old.data_type)
        {
            *field = with_ids(kept, id, nested_ids(old));
        }
    }
}

/// With nothing in their metadata but comments.
pub fn without_ids(fields: &[Field]) -> Vec<Field> {
    let mut fields = fields.to_vec();
    each_field(&mut fields, &mut |field| {
        let (comment, plain) = (field.comment(), Field { metadata: None, ..field.clone() });
        *field = comment.iter().fold(plain, |field, comment| field.with_comment(comment));
    });
    fields
}

/// Whether each value of the first type is the same one in the second, so that files and their bounds can stay.
pub fn is_widened(from: &DataType, to: &DataType) -> bool {
    use DataType as T;
    match (from, to) {
        (T::Decimal { precision, scale }, T::Decimal { precision: wider, scale: same }) => {
            precision <= wider && scale == same
        }
        (T::VarChar(length), T::VarChar(wider)) => length <= wider,
        (T::Byte, T::Short)
        | (T::Byte | T::Short, T::Integer)
        | (T::Byte | T::Short | T::Integer, T::Long) => true,
        _ => matches!((from, to), (T::Float, T::Double) | (T::VarChar(_), T::String)),
    }
}
