//! Schema inference: a column gets the type that all its cells have, in all files.

use super::header::{Header, is_unnamed};
use super::options::ExcelReadOptions;
use super::sheet::Sheet;
use super::value::Value;
use crate::literal::columns::is_missing;
use datafusion::error::Result;
use firesteel_spark_tree::{Condition, DataType, Field};
use serde::{Deserialize, Serialize};
use std::collections::{HashMap, HashSet};

/// Up to here, a double holds every integer.
const EXACT_MAX: f64 = (1u64 << 53) as f64;

/// Numbers are ordered by what they can hold.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
enum CellType {
    Nothing,
    Integer,
    Long,
    Double,
    Boolean,
    Moment,
    Text,
}

impl CellType {
    /// A text stays one: `007` is no number.
    fn of(value: Value<&str>, options: &ExcelReadOptions) -> Self {
        match value {
            Value::Error(_) | Value::Uncomputed => Self::Nothing,
            Value::Text(text) if text.is_empty() || options.null.as_deref() == Some(text) => Self::Nothing,
            Value::Text(text) if options.is_literal && is_missing(text) => Self::Nothing,
            Value::Text(_) | Value::Time(_) => Self::Text,
            Value::Number(number) if f64::from(number as i32) == number => Self::Integer,
            Value::Number(number) if number.fract() == 0.0 && number.abs() <= EXACT_MAX => Self::Long,
            Value::Number(_) => Self::Double,
            Value::Boolean(_) => Self::Boolean,
            Value::Moment(_) => Self::Moment,
        }
    }

    fn with(self, other: Self) -> Self {
        match (self.min(other), self.max(other)) {
            (low, high) if low == Self::Nothing || low == high || high <= Self::Double => high,
            _ => Self::Text,
        }
    }
}

/// The columns of one file.
#[derive(Serialize, Deserialize)]
pub struct SeenColumns {
    file: String,
    columns: Vec<(String, CellType)>,
    pub notices: Vec<String>,
}

impl SeenColumns {
    pub(super) fn of(sheet: &Sheet, options: &ExcelReadOptions) -> Result<Self> {
        let header = Header::of(sheet, options)?;
        let mut types = vec![CellType::Nothing; header.names.len()];
        for cell in sheet.rows(header.first_cell).flatten() {
            if let Some(seen) = types.get_mut((cell.column - header.first_column) as usize) {
                *seen = seen.with(CellType::of(sheet.value(cell), options));
            }
        }
        Ok(Self {
            file: sheet.file.clone(),
            notices: super::notices::of(sheet, &header, options),
            columns: header.names.into_iter().zip(types).collect(),
        })
    }

    /// A named column that `other` lacks.
    fn beyond(&self, other: &Self, options: &ExcelReadOptions) -> Option<&str> {
        let theirs: HashSet<_> = other.columns.iter().map(|(name, _)| options.key(name)).collect();
        let mut names = self.columns.iter().map(|(name, _)| name.as_str());
        names.find(|name| !is_unnamed(name) && !theirs.contains(&options.key(name)))
    }
}

/// In the order of the first file. The others may have them in another.
pub fn columns(mut files: Vec<SeenColumns>, options: &ExcelReadOptions) -> Result<Vec<Field>, Condition> {
    let refusal =
        |message| Condition::new("UNABLE_TO_INFER_SCHEMA", "42KD9", message).with("format", "Excel");
    files.retain(|file| !file.columns.is_empty());
    files.sort_by(|one, other| one.file.cmp(&other.file));
    let Some(first) = files.first() else {
        return Err(refusal("there is no cell to read; check the options sheet and range".to_owned()));
    };
    let by_name = options.enforces_schema != Some(true);
    let (mut all, mut indexes) = (Vec::<(&str, CellType)>::new(), HashMap::new());
    for file in &files {
        for (one, other) in [(first, file), (file, first)] {
            if let Some(name) = one.beyond(other, options).filter(|_| by_name) {
                return Err(refusal(format!(
                    "{} has the column {name}, and {} has not; read them one by one and combine them with unionByName, or take the columns by position with enforceSchema=true",
                    one.file, other.file
                )));
            }
        }
        for (position, (name, seen)) in file.columns.iter().enumerate() {
            let at = if by_name { *indexes.entry(options.key(name)).or_insert(all.len()) } else { position };
            match all.get_mut(at) {
                Some((_, known)) => *known = known.with(*seen),
                None => all.push((name, *seen)),
            }
        }
    }
    let data_type = |seen| match seen {
        _ if !options.infers_types => DataType::String,
        CellType::Nothing | CellType::Text => DataType::String,
        CellType::Integer => DataType::Integer,
        CellType::Long => DataType::Long,
        CellType::Double => DataType::Double,
        CellType::Boolean => DataType::Boolean,
        CellType::Moment if options.patterns.infers_ntz => DataType::TimestampNtz,
        CellType::Moment => DataType::Timestamp,
    };
    Ok(all.into_iter().map(|(name, seen)| Field::new(name, data_type(seen), true)).collect())
}
