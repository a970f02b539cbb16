//! The Parquet files of small tables. No engine writes them, so none can hide a fault of its reader.

use crate::tables::{Row, Table};
use crate::types::Type;
use arrow::array::{ArrayRef, ListArray, RecordBatch, StringArray};
use arrow::compute::{CastOptions, cast_with_options};
use arrow::datatypes::{DataType, Int64Type, TimeUnit};
use parquet::arrow::ArrowWriter;
use parquet::file::properties::WriterProperties;
use std::sync::Arc;

/// All ids of a table are smaller, so its copies have other ones.
pub const COPY_DISTANCE: i64 = 64;

pub fn file(table: &Table, rows: &[Row]) -> Vec<u8> {
    let column = |(at, (name, kind)): (usize, &(&'static str, Type))| {
        let copies = |row: &Row| {
            let cell = row[at].clone();
            (0..table.copies).map(move |copy| cell.as_deref().map(|cell| in_copy(cell, *kind, table, copy)))
        };
        (*name, array(rows.iter().flat_map(copies).collect(), *kind), true)
    };
    let batch = RecordBatch::try_from_iter_with_nullable(table.columns.iter().enumerate().map(column));
    let batch = batch.expect("columns of one length");

    let properties = WriterProperties::builder().set_max_row_group_row_count(Some(table.row_group as usize));
    let mut writer =
        ArrowWriter::try_new(Vec::new(), batch.schema(), Some(properties.build())).expect("a writer");
    writer.write(&batch).expect("rows of the writer's schema");
    writer.into_inner().expect("a file in memory")
}

fn in_copy(cell: &str, kind: Type, table: &Table, copy: u32) -> String {
    match kind {
        _ if table.copies == 1 => cell.to_owned(),
        Type::Int => (cell.parse::<i64>().expect("a number") + COPY_DISTANCE * i64::from(copy)).to_string(),
        Type::Text => format!("{cell}{copy}"),
        _ => cell.to_owned(),
    }
}

fn array(cells: StringArray, kind: Type) -> ArrayRef {
    let data_type = match kind {
        Type::Int => DataType::Int64,
        Type::Text => DataType::Utf8,
        Type::Bool => DataType::Boolean,
        Type::Double => DataType::Float64,
        Type::Decimal => DataType::Decimal128(12, 2),
        Type::Date => DataType::Date32,
        Type::Timestamp => DataType::Timestamp(TimeUnit::Microsecond, None),
        Type::Instant => DataType::Timestamp(TimeUnit::Microsecond, Some("+00:00".into())),
        Type::List => {
            let numbers = |list: &str| {
                Vec::from_iter(
                    list.trim_matches(['[', ']']).split_terminator(',').map(|number| number.parse().ok()),
                )
            };
            return Arc::new(ListArray::from_iter_primitive::<Int64Type, _, _>(
                cells.iter().map(|list| list.map(numbers)),
            ));
        }
    };
    cast_with_options(&cells, &data_type, &CastOptions { safe: false, ..CastOptions::default() })
        .expect("typed cells")
}
