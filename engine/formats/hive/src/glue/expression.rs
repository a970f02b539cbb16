//! A filter of partitions as the `Expression` of `GetPartitions`. Pure.

use crate::model::Column;
use firesteel_sources::partitions::PartitionFilter;

const LENGTH_MAX: usize = 2048;

/// It passes all partitions that the filter does. `None` passes all.
pub fn expression(filter: &PartitionFilter, keys: &[Column]) -> Option<String> {
    let text = match filter {
        PartitionFilter::And(parts) => {
            let mut kept = Vec::new();
            for part in parts.iter().filter_map(|part| expression(part, keys)) {
                let length: usize =
                    kept.iter().chain([&part]).map(|part: &String| part.len() + " AND ()".len()).sum();
                kept.extend((length <= LENGTH_MAX).then_some(part));
            }
            joined(kept, " AND ")?
        }
        PartitionFilter::Or(parts) => {
            joined(parts.iter().map(|part| expression(part, keys)).collect::<Option<_>>()?, " OR ")?
        }
        PartitionFilter::Compare { column, operator, value } => {
            let key = keys.get(*column)?;
            format!("{} {operator} {}", name(key)?, literal(key, value)?)
        }
        PartitionFilter::In { column, values } => {
            let key = keys.get(*column).filter(|_| !values.is_empty())?;
            let literals = values.iter().map(|value| literal(key, value)).collect::<Option<Vec<_>>>()?;
            format!("{} IN ({})", name(key)?, literals.join(", "))
        }
    };
    (text.len() <= LENGTH_MAX).then_some(text)
}

fn joined(mut parts: Vec<String>, operator: &str) -> Option<String> {
    match parts.len() {
        0 | 1 => parts.pop(),
        _ => Some(Vec::from_iter(parts.iter().map(|part| format!("({part})"))).join(operator)),
    }
}

fn name(key: &Column) -> Option<&str> {
    key.name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_').then_some(key.name.as_str())
}

/// Only of the types whose order is the same for Glue and for us.
fn literal(key: &Column, value: &str) -> Option<String> {
    let is_plain = value.bytes().all(|byte| matches!(byte, b' '..=b'~') && !b"'\"\\".contains(&byte));
    match key.data_type.to_lowercase().as_str() {
        "tinyint" | "smallint" | "int" | "integer" | "bigint" => {
            value.parse::<i64>().ok().map(|number| number.to_string())
        }
        "date" => (is_plain && value.len() == "2024-01-05".len()).then(|| format!("'{value}'")),
        text if text == "string" || text.starts_with("varchar") => is_plain.then(|| format!("'{value}'")),
        _ => None,
    }
}
