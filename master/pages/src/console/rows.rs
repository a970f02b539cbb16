//! The rows of a result, from its JSON lines. Numbers stay as they are written: a double has too few digits for decimals. Pure.

use firesteel_proto::v1::ColumnDescription;
use serde_json::value::RawValue;
use std::cmp::Ordering;
use std::collections::HashMap;

/// Each value as text; `None` is NULL.
pub type Row = Vec<Option<String>>;

/// The JSON of each column's value.
pub fn values<'a>(line: &'a [u8], columns: &[ColumnDescription]) -> serde_json::Result<Vec<&'a RawValue>> {
    let mut values: HashMap<String, &RawValue> = serde_json::from_slice(line)?;
    columns
        .iter()
        .map(|column| {
            values.remove(&column.name).ok_or_else(|| serde::de::Error::custom("a row lacks a column"))
        })
        .collect()
}

pub fn text(value: &RawValue) -> Option<String> {
    serde_json::from_str(value.get()).unwrap_or_else(|_| Some(value.get().to_owned()))
}

pub fn row(line: &[u8], columns: &[ColumnDescription]) -> serde_json::Result<Row> {
    Ok(values(line, columns)?.into_iter().map(text).collect())
}

/// SQL's word for one of Arrow's types.
pub fn type_name(data_type: &str) -> &'static str {
    const NAMES: [(&str, &str); 14] = [
        ("Interval", "interval"),
        ("Duration", "interval"),
        ("Int", "integer"),
        ("UInt", "integer"),
        ("Float", "double"),
        ("Decimal", "decimal"),
        ("Boolean", "boolean"),
        ("Date", "date"),
        ("Timestamp", "timestamp"),
        ("Time", "time"),
        ("List", "array"),
        ("Struct", "struct"),
        ("Map", "map"),
        ("Binary", "binary"),
    ];
    let plain = data_type.trim_start_matches("Large").trim_start_matches("FixedSize");
    NAMES.iter().find(|(arrow, _)| plain.starts_with(arrow)).map_or("text", |(_, name)| name)
}

pub fn is_number(column: &ColumnDescription) -> bool {
    matches!(type_name(&column.data_type), "integer" | "double" | "decimal")
}

/// NULL comes last in both directions.
pub fn sort(rows: &mut [Row], at: usize, is_number: bool, is_descending: bool) {
    let as_numbers = |a: &str, b: &str| {
        let [x, y] = [a, b].map(|text| text.parse().unwrap_or(f64::NAN));
        // The digits decide between numbers that are one double.
        let digits = (a.len(), a).cmp(&(b.len(), b));
        x.total_cmp(&y).then(if x < 0.0 { digits.reverse() } else { digits })
    };
    rows.sort_by(|a, b| match (&a[at], &b[at]) {
        (Some(a), Some(b)) => {
            let order: Ordering = if is_number { as_numbers(a, b) } else { a.cmp(b) };
            if is_descending { order.reverse() } else { order }
        }
        (a, b) => a.is_none().cmp(&b.is_none()),
    });
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_keep_their_digits_and_sort_by_them() {
        let columns = [ColumnDescription { name: "n".into(), data_type: "Int64".into() }];
        let sorted = [
            "-9007199254740993",
            "-9007199254740992",
            "9",
            "10",
            "9007199254740992",
            "9007199254740993",
            "null",
        ];
        let read = |n: &&str| row(format!("{{\"n\":{n}}}").as_bytes(), &columns).unwrap();
        let mut rows: Vec<Row> = sorted.iter().rev().map(read).collect();
        sort(&mut rows, 0, true, false);
        assert_eq!(rows.iter().map(|row| row[0].as_deref().unwrap_or("null")).collect::<Vec<_>>(), sorted);
    }
}
