//! Results for a printer that knows only Arrow's types.

use super::{Cells, Style, interval_units, read_units};
use crate::error::Result;
use crate::time::zone::Zone;
use crate::{arrow_type, conform};
use arrow::array::{Array, ArrayRef, AsArray, ListArray, MapArray, StringArray, StructArray};
use arrow::datatypes::{Field, FieldRef};
use firesteel_spark_tree::DataType as Spark;
use std::sync::Arc;

/// Makes Spark's text of the variants and intervals in a column, at any depth. The text of a variant gets
/// Arrow's extension type for JSON.
pub fn printable(
    field: &Field,
    column: &ArrayRef,
    data_type: &Spark,
    zone: &Zone,
) -> Result<(FieldRef, ArrayRef)> {
    let mut field = field.clone();
    let column: ArrayRef = match data_type {
        Spark::UserDefined(own) => return printable(&field, column, &own.stored, zone),
        Spark::Variant => {
            field.set_metadata([("ARROW:extension:name".to_owned(), "arrow.json".to_owned())].into());
            texts(column, data_type, zone)?
        }
        Spark::YearMonthInterval { .. } | Spark::DayTimeInterval { .. } | Spark::CalendarInterval => {
            texts(column, data_type, zone)?
        }
        Spark::Array { element, .. } => {
            let (item, offsets, items, nulls) = column.as_list::<i32>().clone().into_parts();
            let (item, items) = printable(&item, &items, element, zone)?;
            Arc::new(ListArray::try_new(item, offsets, items, nulls)?)
        }
        Spark::Map { key, value, .. } => {
            let (entry, offsets, entries, nulls, is_sorted) = column.as_map().clone().into_parts();
            let entries = members(&entries, [&**key, &**value], zone)?;
            let entry = Field::clone(&entry).with_data_type(entries.data_type().clone());
            Arc::new(MapArray::try_new(Arc::new(entry), offsets, entries, nulls, is_sorted)?)
        }
        Spark::Struct(fields) => {
            Arc::new(members(column.as_struct(), fields.iter().map(|field| &field.data_type), zone)?)
        }
        _ => Arc::clone(column),
    };
    Ok((Arc::new(field.with_data_type(column.data_type().clone())), column))
}

fn members<'a>(
    rows: &StructArray,
    types: impl IntoIterator<Item = &'a Spark>,
    zone: &Zone,
) -> Result<StructArray> {
    let members = rows.fields().iter().zip(rows.columns()).zip(types);
    let (fields, columns): (Vec<_>, Vec<_>) = members
        .map(|((field, column), data_type)| printable(field, column, data_type, zone))
        .collect::<Result<_>>()?;
    Ok(StructArray::try_new_with_length(fields.into(), columns, rows.nulls().cloned(), rows.len())?)
}

fn texts(column: &ArrayRef, data_type: &Spark, zone: &Zone) -> Result<ArrayRef> {
    let column = conform(Arc::clone(column), &arrow_type(data_type))?;
    let units = interval_units(data_type);
    let cells = Cells::new(column.as_ref(), Style::Cast, zone, &mut read_units(&units))?;

    let text = |row| {
        let mut text = String::new();
        cells.write(row, &mut text);
        text
    };
    let texts = (0..column.len()).map(|row| (!cells.is_null(row)).then(|| text(row)));
    Ok(Arc::new(StringArray::from_iter(texts)))
}
