//! The typed values of partition columns, as the default dialect reads them from directories and writes them. Pure.

use crate::tables::error::TableError;
use datafusion::arrow::datatypes::DataType;
use datafusion::scalar::ScalarValue;
use firesteel_sources::files::hive::{self, NAME_BYTES_MAX, NULL_NAME, Partition};

/// The value that a directory stands for; `None` is NULL. `path` is the directory's, for the message.
///
/// # Errors
/// The text is no value of the type.
pub fn value(
    column: &str,
    text: Option<&str>,
    data_type: &DataType,
    path: &str,
) -> Result<ScalarValue, TableError> {
    // No other type has a value without characters.
    let value = match text.filter(|text| !text.is_empty() || is_text(data_type)) {
        None => ScalarValue::try_new_null(data_type).ok(),
        Some(text) => {
            ScalarValue::try_from_string(text.to_owned(), data_type).ok().filter(|value| !value.is_null())
        }
    };
    value.ok_or_else(|| TableError::Value {
        column: column.to_owned(),
        data_type: data_type.clone(),
        place: path.to_owned(),
        text: text.unwrap_or(NULL_NAME).to_owned(),
    })
}

fn is_text(data_type: &DataType) -> bool {
    match data_type {
        DataType::Dictionary(_, values) => is_text(values),
        other => other.is_string(),
    }
}

/// The name of the directory for rows with this value; `None` stands for NULL.
///
/// # Errors
/// No directory can be named so, or readers would take it for something else.
pub fn directory(column: &str, value: Option<&str>) -> Result<String, TableError> {
    if value == Some(NULL_NAME) {
        return Err(TableError::NullName { column: column.to_owned() });
    }
    let name = hive::directory(column, value);
    if name.len() > NAME_BYTES_MAX {
        let beginning = name.chars().take(60).collect();
        return Err(TableError::TooLong { column: column.to_owned(), beginning, bytes: name.len() });
    }
    Ok(name)
}

/// The values of partition columns for files in these directories, the outermost first; `None` when one of the columns has no directory.
/// Case does not matter, as in Spark: names in SQL have lost theirs.
pub fn values(
    columns: &[(String, DataType)],
    directories: &[&str],
    path: &str,
) -> Result<Option<Vec<ScalarValue>>, TableError> {
    let named: Vec<Partition> = directories.iter().filter_map(|name| Partition::parse(name)).collect();
    let mut values = Vec::with_capacity(columns.len());
    for (column, data_type) in columns {
        let exact = named.iter().find(|found| found.column == *column);
        let alike = || named.iter().find(|found| found.column.eq_ignore_ascii_case(column));
        let Some(found) = exact.or_else(alike) else { return Ok(None) };
        values.push(value(column, found.value.as_deref(), data_type, path)?);
    }
    Ok(Some(values))
}
