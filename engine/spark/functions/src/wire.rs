//! Spark's types as PySpark reads them from Arrow, in a client and in a function.

use arrow::datatypes::{DataType as ArrowType, Field as ArrowField, TimeUnit};
use firesteel_spark_tree::{DataType, Field};
use std::collections::BTreeMap;
use std::sync::Arc;

/// What PySpark takes: never views, instants with the session's zone.
pub fn wire_type(data_type: &DataType, zone: &str) -> ArrowType {
    let item = |name: &str, data_type: &DataType, nullable: bool| {
        Arc::new(ArrowField::new(name, wire_type(data_type, zone), nullable))
    };
    match data_type {
        DataType::Timestamp => ArrowType::Timestamp(TimeUnit::Microsecond, Some(zone.into())),
        // Arrays may hold NULLs where no row looks; the schema beside them says what rows have.
        DataType::Array { element, .. } => ArrowType::List(item("element", element, true)),
        DataType::Map { key, value, .. } => {
            let entries = vec![item("key", key, false), item("value", value, true)];
            ArrowType::Map(
                Arc::new(ArrowField::new("entries", ArrowType::Struct(entries.into()), false)),
                false,
            )
        }
        DataType::Struct(fields) => {
            let names = distinct(fields);
            let fields = fields.iter().zip(&names).map(|(field, name)| item(name, &field.data_type, true));
            ArrowType::Struct(fields.collect())
        }
        DataType::Variant => {
            let part = |name| ArrowField::new(name, ArrowType::Binary, false);
            let mark = [("variant".to_owned(), "true".to_owned())];
            ArrowType::Struct(vec![part("value"), part("metadata").with_metadata(mark.into())].into())
        }
        DataType::UserDefined(own) => wire_type(&own.stored, zone),
        plain => crate::arrow_type(plain),
    }
}

/// Fields that share a name inside a struct are numbered: clients undo it.
fn distinct(fields: &[Field]) -> Vec<String> {
    let mut all = BTreeMap::<&str, usize>::new();
    for field in fields {
        *all.entry(&field.name).or_default() += 1;
    }
    let mut seen = BTreeMap::<&str, usize>::new();
    fields
        .iter()
        .map(|field| {
            let number = seen.entry(&field.name).or_default();
            *number += 1;
            match all.get(field.name.as_str()) {
                Some(2..) => format!("{}_{}", field.name, *number - 1),
                _ => field.name.clone(),
            }
        })
        .collect()
}
