//! Schema evolution: the columns that a table gets from the rows that are written to it. Pure.

use crate::Properties;
use crate::definition::{entries, index_of, is_widened, map_fields, with_entries};
use firesteel_types::{DataType, Field};

/// Without the physical names, invariants and the like that belong to one table.
pub fn without_table_metadata(fields: &[Field]) -> Vec<Field> {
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
    map_fields(&without_table_metadata(fields), &mut |mut field| {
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
    /// The table's type stays, and is refused if it may round a value.
    Unrounded,
    /// The same, but the table takes a wider type.
    Widened,
    /// `Unrounded` between numbers, and otherwise `Refused`.
    Numbers,
}

/// The table's columns, with the columns and fields that only the rows have behind them. The error is
/// the message of [`crate::LakeError::IncompatibleTypes`].
pub fn merged(table: &[Field], rows: &[Field], other_types: OtherTypes) -> Result<Vec<Field>, String> {
    let mut all = table.to_vec();
    for field in of_query(rows) {
        match index_of(&all, &field.name) {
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
) -> Result<(), String> {
    use DataType as T;
    let width = |t: &T| [T::Byte, T::Short, T::Integer, T::Long].iter().position(|known| known == t);
    let is_number = |t: &T| width(t).is_some() || matches!(t, T::Float | T::Double | T::Decimal { .. });
    let may_cast = match other_types {
        OtherTypes::Refused => false,
        OtherTypes::Numbers => is_number(table) && is_number(&rows),
        _ => true,
    };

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
        (table, rows) if may_cast => {
            if other_types == OtherTypes::Widened && is_widened(table, &rows) {
                *table = rows;
            } else if rows.may_round_to(table) {
                return Err(format!(
                    "`{name}` cannot change from {} to {}; cast it",
                    table.sql(),
                    rows.sql()
                ));
            }
        }
        (table, rows) if width(table).zip(width(&rows)).is_some_and(|(table, rows)| rows < table) => {}
        // Parquet stores all three alike.
        (table @ (T::Byte | T::Short), rows @ (T::Short | T::Integer)) => *table = rows,
        (table, rows) => {
            let message = format!(
                "`{name}` is {} in the table and {} in the rows; cast it, or overwrite the table with \
                 overwriteSchema=true",
                table.sql(),
                rows.sql()
            );
            return Err(message);
        }
    }
    Ok(())
}

/// Table properties that have a column in their key, between these two texts.
const KEYS_WITH_COLUMN: [(&str, &str); 8] = [
    ("write.metadata.metrics.column.", ""),
    ("write.parquet.bloom-filter-enabled.column.", ""),
    ("write.parquet.bloom-filter-fpp.column.", ""),
    ("write.parquet.bloom-filter-ndv.column.", ""),
    ("write.parquet.dict-encoding-enabled.column.", ""),
    ("write.parquet.stats-enabled.column.", ""),
    ("fields.", ".stats-mode"),
    ("fields.", ".default-value"),
];

fn lists_columns(key: &str) -> bool {
    ["delta.dataSkippingStatsColumns", "clustering.columns", "write.orc.bloom.filter.columns"].contains(&key)
        || key.starts_with("file-index.") && key.ends_with(".columns")
}

/// Renames a column, or without a new name drops it, in the properties that name it. Other engines refuse to
/// write a table whose properties name an unknown column.
pub fn rename_in_properties(properties: &mut Properties, column: &[String], new_name: Option<&str>) {
    let renamed = |name: &str| {
        let mut parts: Vec<&str> = name.trim().split('.').collect();
        let same =
            parts.iter().zip(column).filter(|(part, own)| part.trim_matches('`').eq_ignore_ascii_case(own));
        if same.count() == column.len() {
            parts[column.len().checked_sub(1)?] = new_name?;
        }
        Some(parts.join("."))
    };

    let entry = |(key, value): (String, String)| {
        for (before, after) in KEYS_WITH_COLUMN {
            if let Some(name) = key.strip_prefix(before).and_then(|rest| rest.strip_suffix(after)) {
                return Some((format!("{before}{}{after}", renamed(name)?), value));
            }
        }
        if !lists_columns(&key) {
            return Some((key, value));
        }
        let names = Vec::from_iter(value.split(',').filter_map(renamed));
        (!names.is_empty()).then(|| (key, names.join(",")))
    };
    *properties = std::mem::take(properties).into_iter().filter_map(entry).collect();
}
