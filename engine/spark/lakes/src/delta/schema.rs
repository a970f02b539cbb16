//! Checks the new columns of a Delta table, and gives them physical names. Pure.

use crate::lake::CHANGE_TYPE;
use firesteel_delta::schema::{ID, PHYSICAL_NAME, no_partition_column};
use firesteel_delta::{Metadata, properties};
use firesteel_lake::definition::{entries, index_of, map_fields, with_entries};
use firesteel_spark_files::scan::check_names;
use firesteel_spark_tree::{Condition, DataType, Field};

/// What the change data feed adds to a table's columns.
pub(super) const CHANGE_COLUMNS: [&str; 3] = [CHANGE_TYPE, "_commit_version", "_commit_timestamp"];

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
        && let Some(name) = CHANGE_COLUMNS.iter().find(|name| index_of(&fields, name).is_some())
    {
        let message = format!("the change data feed reserves the name `{name}`; rename that column");
        return Err(Condition::new("RESERVED_CDC_COLUMNS_ON_WRITE", "42939", message));
    }
    for name in &mut metadata.partition_columns {
        name.clone_from(&fields[index_of(&fields, name).ok_or_else(|| no_partition_column(name))?].name);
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

/// For a schema that replaces another: a column of the same name and type keeps its physical names, so streams and
/// the change data feed still read older files.
pub fn with_mapping_of(old: &[Field], fields: &[Field]) -> Vec<Field> {
    let mapped = |field: &Field| {
        let is_same = |own: &&Field| {
            own.name == field.name && own.data_type.simple_string() == field.data_type.simple_string()
        };
        let mut mappings = Vec::new();
        map_fields(old.iter().find(is_same).cloned().as_slice(), &mut |own| {
            mappings.push(entries(&own).into_iter().filter(|(key, _)| key == ID || key == PHYSICAL_NAME));
            own
        });

        let mut mappings = mappings.into_iter();
        map_fields(std::slice::from_ref(field), &mut |own| {
            let mut all = entries(&own);
            all.extend(mappings.next().into_iter().flatten());
            with_entries(own, all)
        })
    };
    fields.iter().flat_map(mapped).collect()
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
