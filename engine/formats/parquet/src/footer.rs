//! Removes from a footer what the format says not to trust, before anything prunes or answers by it. Pure.

use crate::decode::corrupt;
use parquet::arrow::ARROW_SCHEMA_META_KEY;
use parquet::basic::{ColumnOrder, ConvertedType, LogicalType, SortOrder, Type};
use parquet::errors::Result;
use parquet::file::metadata::{ColumnChunkMetaData, FileMetaData, ParquetMetaData};
use parquet::file::statistics::Statistics;
use parquet::schema::types::{ColumnDescriptor, SchemaDescriptor, Type as Node, TypePtr};
use std::sync::Arc;

/// The footer with the true number of rows, and with no statistics that could lose a row. It has no page index: that is loaded later, for
/// the chunks that still point to one.
pub fn sanitize(footer: ParquetMetaData, file_bytes: u64) -> Result<ParquetMetaData> {
    let file = footer.file_metadata().clone();
    let mut groups = footer.into_builder().take_row_groups();
    let mut rows = 0i64;
    for group in &mut groups {
        let sum = rows.checked_add(group.num_rows()).filter(|sum| *sum >= rows);
        rows = sum.ok_or_else(|| corrupt("a row group has an impossible number of rows"))?;
        for (leaf, chunk) in group.columns_mut().iter_mut().enumerate() {
            let order = file.column_orders().and_then(|orders| orders.get(leaf));
            sanitize_chunk(chunk, order, file.created_by().unwrap_or_default())?;
            let start = chunk.dictionary_page_offset().unwrap_or(chunk.data_page_offset());
            let range = u64::try_from(start).ok().zip(u64::try_from(chunk.compressed_size()).ok());
            if range.is_none_or(|(start, length)| start + length > file_bytes) {
                return Err(corrupt("a column lies outside the file"));
            }
        }
    }
    // The library reads no more rows at once than the footer counts, and some writers count none.
    let file = FileMetaData::new(
        file.version(),
        rows,
        file.created_by().map(str::to_owned),
        file.key_value_metadata().cloned(),
        file.schema_descr_ptr(),
        file.column_orders().cloned(),
    );
    Ok(ParquetMetaData::new(file, groups))
}

/// The footer with other names or annotations for the same leaves. Arrow's schema in it would no longer fit.
pub(crate) fn with_schema(footer: &ParquetMetaData, root: TypePtr) -> ParquetMetaData {
    let file = footer.file_metadata();
    let pairs =
        file.key_value_metadata().into_iter().flatten().filter(|pair| pair.key != ARROW_SCHEMA_META_KEY);
    let file = FileMetaData::new(
        file.version(),
        file.num_rows(),
        file.created_by().map(str::to_owned),
        Some(pairs.cloned().collect()),
        Arc::new(SchemaDescriptor::new(root)),
        file.column_orders().cloned(),
    );
    ParquetMetaData::new(file, footer.row_groups().to_vec())
}

/// The library would read the names of an `ENUM` as bytes.
pub(crate) fn with_enums_as_strings(footer: ParquetMetaData) -> Result<ParquetMetaData> {
    fn annotated(node: &TypePtr) -> Result<TypePtr> {
        let info = node.get_basic_info();
        if node.is_group() {
            return rebuilt(
                node,
                node.name(),
                node.get_fields().iter().map(annotated).collect::<Result<_>>()?,
            );
        }
        if info.converted_type() != ConvertedType::ENUM {
            return Ok(Arc::clone(node));
        }

        let string = Node::primitive_type_builder(node.name(), Type::BYTE_ARRAY)
            .with_repetition(info.repetition())
            .with_logical_type(Some(LogicalType::String));
        Ok(Arc::new(string.with_id(info.has_id().then(|| info.id())).build()?))
    }

    let schema = footer.file_metadata().schema_descr();
    match schema.columns().iter().any(|column| column.converted_type() == ConvertedType::ENUM) {
        true => Ok(with_schema(&footer, annotated(&schema.root_schema_ptr())?)),
        false => Ok(footer),
    }
}

/// A node of a schema under another name, and a group with other children.
pub fn rebuilt(node: &Node, name: &str, children: Vec<TypePtr>) -> Result<TypePtr> {
    let info = node.get_basic_info();
    let (id, logical) = (info.has_id().then(|| info.id()), info.logical_type_ref().cloned());
    let node = match node {
        Node::PrimitiveType { physical_type, type_length, scale, precision, .. } => {
            Node::primitive_type_builder(name, *physical_type)
                .with_repetition(info.repetition())
                .with_converted_type(info.converted_type())
                .with_logical_type(logical)
                .with_length(*type_length)
                .with_precision(*precision)
                .with_scale(*scale)
                .with_id(id)
                .build()
        }
        Node::GroupType { .. } => {
            let group = Node::group_type_builder(name).with_converted_type(info.converted_type());
            let group = group.with_logical_type(logical).with_id(id).with_fields(children);
            if info.has_repetition() { group.with_repetition(info.repetition()) } else { group }.build()
        }
    };
    node.map(Arc::new)
}

fn sanitize_chunk(chunk: &mut ColumnChunkMetaData, order: Option<&ColumnOrder>, writer: &str) -> Result<()> {
    let (column, statistics) = (chunk.column_descr(), chunk.statistics());
    let is_ordered = is_ordered(column, order, writer);
    let has_bad_bounds =
        statistics.filter(|statistics| !is_ordered || has_signed_bounds_by_mistake(column, statistics));
    // DataFusion takes a missing count for 0.
    let lacks_null_count = column.max_def_level() > 0
        && statistics.is_some_and(|statistics| statistics.null_count_opt().is_none());
    // Offset 0 is the file's magic number. Some writers mean "no dictionary" by it.
    let has_no_dictionary = chunk.dictionary_page_offset() == Some(0);
    if is_ordered && has_bad_bounds.is_none() && !lacks_null_count && !has_no_dictionary {
        return Ok(());
    }
    let mut sane = chunk.clone().into_builder();
    if lacks_null_count {
        sane = sane.clear_statistics();
    } else if let Some(statistics) = has_bad_bounds {
        sane = sane.set_statistics(without_bounds(statistics));
    }
    if !is_ordered {
        sane = sane.set_column_index_offset(None).set_column_index_length(None);
    }
    // A Bloom filter tells 0 from -0, and one NaN from another.
    if is_float(column) {
        sane = sane.set_bloom_filter_offset(None).set_bloom_filter_length(None);
    }
    if has_no_dictionary {
        sane = sane.set_dictionary_page_offset(None);
    }
    *chunk = sane.build()?;
    Ok(())
}

fn is_float(column: &ColumnDescriptor) -> bool {
    matches!(column.physical_type(), Type::FLOAT | Type::DOUBLE)
        || column.logical_type_ref() == Some(&LogicalType::Float16)
}

fn is_bytes(column: &ColumnDescriptor) -> bool {
    matches!(column.physical_type(), Type::BYTE_ARRAY | Type::FIXED_LEN_BYTE_ARRAY)
}

/// Whether the writer has compared all of the column's values, and as queries do. Bounds of floats leave NaN out, which queries sort
/// beyond the infinities.
pub(crate) fn is_ordered(column: &ColumnDescriptor, order: Option<&ColumnOrder>, writer: &str) -> bool {
    // PARQUET-1655: before Arrow 4.0, the C++ writer compared the bytes of decimals with their signs.
    let has_wrong_decimals = writer.starts_with("parquet-cpp version")
        && is_bytes(column)
        && column.converted_type() == ConvertedType::DECIMAL;
    !is_float(column)
        && column.sort_order() != SortOrder::UNDEFINED
        && order != Some(&ColumnOrder::UNKNOWN)
        && !has_wrong_decimals
}

/// The deprecated `min` and `max` come from signed comparisons, whatever the type.
fn has_signed_bounds_by_mistake(column: &ColumnDescriptor, statistics: &Statistics) -> bool {
    let is_unsigned = column.sort_order() == SortOrder::UNSIGNED && column.physical_type() != Type::BOOLEAN;
    statistics.is_min_max_deprecated() && (is_bytes(column) || is_unsigned)
}

fn without_bounds(statistics: &Statistics) -> Statistics {
    let (distinct, nulls) = (statistics.distinct_count_opt(), statistics.null_count_opt());
    match statistics.physical_type() {
        Type::BOOLEAN => Statistics::boolean(None, None, distinct, nulls, false),
        Type::INT32 => Statistics::int32(None, None, distinct, nulls, false),
        Type::INT64 => Statistics::int64(None, None, distinct, nulls, false),
        Type::INT96 => Statistics::int96(None, None, distinct, nulls, false),
        Type::FLOAT => Statistics::float(None, None, distinct, nulls, false),
        Type::DOUBLE => Statistics::double(None, None, distinct, nulls, false),
        Type::BYTE_ARRAY => Statistics::byte_array(None, None, distinct, nulls, false),
        Type::FIXED_LEN_BYTE_ARRAY => Statistics::fixed_len_byte_array(None, None, distinct, nulls, false),
    }
}
