//! A Delta table's columns: as queries see them, as its files name them, and how they may change. Pure.

use super::CHANGE_TYPE;
use firesteel_delta::{Metadata, properties};
use firesteel_spark_files::scan::check_names;
use firesteel_spark_tree::{Condition, DataType, Field};
use serde_json::{Map, Value};

const ID: &str = "delta.columnMapping.id";
const PHYSICAL_NAME: &str = "delta.columnMapping.physicalName";
/// What the change data feed adds to a table's columns.
pub(super) const CHANGE_COLUMNS: [&str; 3] = [CHANGE_TYPE, "_commit_version", "_commit_timestamp"];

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
        let index = |name: &String| find(&stored, name).ok_or_else(|| no_partition_column(name));
        let partition_by = metadata.partition_columns.iter().map(index).collect::<Result<_, _>>()?;
        Ok(Self { stored, partition_by, has_mapping: properties::column_mapping(metadata).is_some() })
    }

    /// As queries see them.
    pub fn columns(&self) -> Vec<Field> {
        without_delta_metadata(&self.stored)
    }

    /// As `CREATE TABLE` has declared them, with the lengths of `CHAR` and `VARCHAR`.
    pub fn declared(&self) -> Vec<Field> {
        self.columns().into_iter().map(Field::with_lengths_in_type).collect()
    }

    /// As files have them: with column mapping, under their physical names and with field ids.
    pub(super) fn physical(&self) -> Vec<Field> {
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
}

/// Delta compares names without case, whatever the session says.
pub fn find(fields: &[Field], name: &str) -> Option<usize> {
    let exact = fields.iter().position(|field| field.name == name);
    exact.or_else(|| fields.iter().position(|field| field.name.to_lowercase() == name.to_lowercase()))
}

fn entries(field: &Field) -> Map<String, Value> {
    field.metadata.as_deref().and_then(|json| serde_json::from_str(json).ok()).unwrap_or_default()
}

fn with_entries(field: Field, entries: Map<String, Value>) -> Field {
    Field { metadata: (!entries.is_empty()).then(|| Value::Object(entries).to_string()), ..field }
}

/// Changes each field at every depth, a struct before its fields.
fn map_fields(fields: &[Field], change: &mut dyn FnMut(Field) -> Field) -> Vec<Field> {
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

fn without_delta_metadata(fields: &[Field]) -> Vec<Field> {
    map_fields(fields, &mut |field| {
        let mut entries = entries(&field);
        entries.retain(|key, _| !key.starts_with("delta."));
        with_entries(field, entries)
    })
}

/// A query's columns as those of a table: any may be NULL, and none has another table's default or field id.
pub fn of_query(fields: &[Field]) -> Vec<Field> {
    fn loosen(data_type: &mut DataType) {
        if let DataType::Array { element: part, contains_null }
        | DataType::Map { value: part, value_contains_null: contains_null, .. } = data_type
        {
            *contains_null = true;
            loosen(part);
        }
    }
    map_fields(&without_delta_metadata(fields), &mut |mut field| {
        loosen(&mut field.data_type);
        Field { nullable: true, ..field.with_default(None) }
    })
}

/// How [`merged`] treats a column that has another type in the rows than in the table.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OtherTypes {
    /// Unless no value can be lost.
    Refused,
    /// The table's type stays.
    Cast,
}

/// The table's columns, with the columns and fields that only the rows have behind them.
pub fn merged(table: &[Field], rows: &[Field], other_types: OtherTypes) -> Result<Vec<Field>, Condition> {
    let mut all = table.to_vec();
    for field in of_query(rows) {
        match find(&all, &field.name) {
            Some(at) => merge_types(&mut all[at].data_type, field.data_type, &field.name, other_types)?,
            None => all.push(field),
        }
    }
    Ok(all)
}

fn merge_types(
    table: &mut DataType,
    rows: DataType,
    name: &str,
    other_types: OtherTypes,
) -> Result<(), Condition> {
    use DataType as T;
    let width = |t: &T| [T::Byte, T::Short, T::Integer, T::Long].iter().position(|known| known == t);
    match (table, rows) {
        (T::Struct(table), T::Struct(rows)) => *table = merged(table, &rows, other_types)?,
        (T::Array { element: table, .. }, T::Array { element: rows, .. }) => {
            merge_types(table, *rows, name, other_types)?
        }
        (T::Map { key, value, .. }, T::Map { key: their_key, value: their_value, .. }) => {
            merge_types(key, *their_key, name, other_types)?;
            merge_types(value, *their_value, name, other_types)?;
        }
        (table @ T::Null, rows) => *table = rows,
        (table, rows) if *table == rows || rows == T::Null || other_types == OtherTypes::Cast => {}
        (table, rows) if width(table).zip(width(&rows)).is_some_and(|(table, rows)| rows < table) => {}
        // Parquet stores all three alike.
        (table @ (T::Byte | T::Short), rows @ (T::Short | T::Integer)) => *table = rows,
        (table, rows) => {
            let message = format!(
                "`{name}` is {} in the table and {} in the rows; cast it, or overwrite the table with overwriteSchema=true",
                table.sql(),
                rows.sql()
            );
            return Err(Condition::new("DELTA_FAILED_TO_MERGE_FIELDS", "22005", message)
                .raised_as("org.apache.spark.sql.AnalysisException"));
        }
    }
    Ok(())
}

/// What a column without a physical name gets under column mapping.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PhysicalNames {
    /// One that no file has.
    Random,
    /// Its own name, under which the files have it that were written before the mapping began.
    Logical,
}

/// Checks the columns against the metadata's properties and partition columns, and enters them.
pub fn set_columns(metadata: &mut Metadata, fields: &[Field], names: PhysicalNames) -> Result<(), Condition> {
    let mut fields: Vec<Field> = fields.iter().cloned().map(Field::with_lengths_in_metadata).collect();
    let has_mapping = properties::column_mapping(metadata).is_some();
    check_columns(&fields, has_mapping)?;
    if properties::is_on(metadata, properties::CHANGE_DATA_FEED)
        && let Some(name) = CHANGE_COLUMNS.iter().find(|name| find(&fields, name).is_some())
    {
        let message = format!("the change data feed reserves the name `{name}`; rename that column");
        return Err(Condition::new("RESERVED_CDC_COLUMNS_ON_WRITE", "42939", message));
    }
    for name in &mut metadata.partition_columns {
        name.clone_from(&fields[find(&fields, name).ok_or_else(|| no_partition_column(name))?].name);
    }
    firesteel_spark_files::write::partition_indexes(&metadata.partition_columns, &fields, true)?;
    if has_mapping {
        let mut last: i64 =
            properties::get(metadata, properties::MAX_COLUMN_ID).and_then(|id| id.parse().ok()).unwrap_or(0);
        fields = map_fields(&fields, &mut |field| {
            let mut entries = entries(&field);
            if !entries.contains_key(ID) {
                last += 1;
                let name = match names {
                    PhysicalNames::Random => format!("col-{}", uuid::Uuid::new_v4()),
                    PhysicalNames::Logical => field.name.clone(),
                };
                entries.extend([(ID.to_owned(), last.into()), (PHYSICAL_NAME.to_owned(), name.into())]);
            }
            with_entries(field, entries)
        });
        metadata.configuration.insert(properties::MAX_COLUMN_ID.to_owned(), last.to_string());
    }
    metadata.schema_string = DataType::Struct(fields).json();
    Ok(())
}

fn check_columns(fields: &[Field], has_mapping: bool) -> Result<(), Condition> {
    if fields.is_empty() {
        return Err(Condition::new(
            "DELTA_EMPTY_DATA",
            "428GU",
            "a Delta table needs a column, and a struct in it a field",
        ));
    }
    check_names(fields, false)?;
    for field in fields {
        if !has_mapping && field.name.contains([' ', ',', ';', '{', '}', '(', ')', '\n', '\t', '=']) {
            let message = format!(
                "the name `{}` has a blank or one of ,;{{}}()=; rename the column, or set the property delta.columnMapping.mode to 'name'",
                field.name
            );
            return Err(Condition::new("DELTA_INVALID_CHARACTERS_IN_COLUMN_NAMES", "42K05", message));
        }
        check_type(&field.data_type, field, has_mapping)?;
    }
    Ok(())
}

fn check_type(data_type: &DataType, field: &Field, has_mapping: bool) -> Result<(), Condition> {
    use DataType as T;
    match data_type {
        T::Struct(fields) => check_columns(fields, has_mapping),
        T::Array { element, .. } => check_type(element, field, has_mapping),
        T::Map { key, value, .. } => {
            check_type(key, field, has_mapping).and(check_type(value, field, has_mapping))
        }
        T::CalendarInterval | T::YearMonthInterval { .. } | T::DayTimeInterval { .. } | T::Time { .. } => {
            let message = format!(
                "Delta tables have no columns of the type {}; cast `{}`",
                data_type.sql(),
                field.name
            );
            Err(Condition::new("DELTA_UNSUPPORTED_DATA_TYPES", "0AKDC", message))
        }
        _ => Ok(()),
    }
}

fn no_partition_column(name: &str) -> Condition {
    let message = format!("the table is partitioned by `{name}`, and has no such column");
    Condition::new("DELTA_PARTITION_COLUMN_NOT_FOUND", "42703", message)
}
