//! The Arrow types that a file's columns are decoded as. Pure.

use arrow::datatypes::{DataType, Field, FieldRef, Fields, Schema, TimeUnit};
use datafusion::common::config_err;
use datafusion::config::ParquetOptions;
use datafusion::error::Result;
use parquet::arrow::{ARROW_SCHEMA_META_KEY, parquet_to_arrow_schema};
use parquet::basic::{LogicalType, Type};
use parquet::file::metadata::FileMetaData;
use parquet::schema::types::Type as Node;
use std::sync::Arc;

/// Microseconds unless the options say otherwise: in nanoseconds, years after 2262 wrap around.
pub fn int96_type(options: &ParquetOptions) -> Result<DataType> {
    let unit = match options.coerce_int96.as_deref().map(str::to_lowercase).as_deref() {
        Some("s") => TimeUnit::Second,
        Some("ms") => TimeUnit::Millisecond,
        Some("us") | None => TimeUnit::Microsecond,
        Some("ns") => TimeUnit::Nanosecond,
        Some(other) => return config_err!("coerce_int96 is {other}, and can be s, ms, us or ns"),
    };
    let zone = options.coerce_int96_tz.as_deref();
    zone.map(str::parse::<arrow::array::timezone::Tz>).transpose()?;
    Ok(DataType::Timestamp(unit, zone.map(Arc::from)))
}

/// The schema, and whether it differs from the one that the library finds by itself.
pub fn arrow_schema(
    file: &FileMetaData,
    int96: &DataType,
    ignores_arrow_types: bool,
) -> Result<(Schema, bool)> {
    let columns = file.schema_descr();
    let found = parquet_to_arrow_schema(columns, file.key_value_metadata())?;
    let has_arrow_types =
        file.key_value_metadata().into_iter().flatten().any(|pair| pair.key == ARROW_SCHEMA_META_KEY);
    let plain = (ignores_arrow_types && has_arrow_types).then(|| parquet_to_arrow_schema(columns, None));
    let plain = plain.transpose()?;
    let (hinted, mut leaves) = (leaf_types(found.fields()), 0..);
    let fields = map_fields(plain.as_ref().unwrap_or(&found).fields(), &mut |own| {
        let leaf = leaves.next().unwrap_or_default();
        match (columns.columns().get(leaf).map(|column| column.physical_type()), hinted.get(leaf)) {
            (Some(Type::INT96), _) => int96.clone(),
            // Parquet has no type for these, so only Arrow's says that they are no numbers.
            (_, Some(time @ (DataType::Timestamp(..) | DataType::Date64))) if own.is_integer() => {
                time.clone()
            }
            _ => own.clone(),
        }
    });
    let differs = fields != found.fields;
    Ok((Schema::new_with_metadata(fields, found.metadata), differs))
}

/// The fields with the two parts of a whole variant for each group that is annotated as one, shredded or not.
pub fn with_variants(fields: &Fields, file: &FileMetaData) -> Fields {
    /// For each leaf, whether it is the metadata of a variant.
    fn mark(node: &Node, is_in_variant: bool, marks: &mut Vec<bool>) {
        if node.is_primitive() {
            return marks.push(is_in_variant && node.name() == "metadata");
        }
        let is_variant =
            matches!(node.get_basic_info().logical_type_ref(), Some(LogicalType::Variant { .. }));
        node.get_fields().iter().for_each(|child| mark(child, is_variant, marks));
    }

    /// Also returns whether the field is such a leaf.
    fn retyped(field: &FieldRef, marks: &mut dyn Iterator<Item = bool>) -> (FieldRef, bool) {
        let data_type = match field.data_type() {
            DataType::Struct(fields) => {
                let (fields, own): (Vec<_>, Vec<_>) =
                    fields.iter().map(|field| retyped(field, marks)).unzip();
                let parts =
                    || ["value", "metadata"].map(|name| Arc::new(Field::new(name, DataType::Binary, true)));
                DataType::Struct(if own.contains(&true) { parts().into() } else { fields.into() })
            }
            DataType::List(item) => DataType::List(retyped(item, marks).0),
            DataType::Map(entry, is_sorted) => DataType::Map(retyped(entry, marks).0, *is_sorted),
            _ => return (Arc::clone(field), marks.next() == Some(true)),
        };
        (Arc::new(field.as_ref().clone().with_data_type(data_type)), false)
    }

    let mut marks = Vec::new();
    mark(file.schema_descr().root_schema(), false, &mut marks);
    if !marks.contains(&true) {
        return fields.clone();
    }
    let mut marks = marks.into_iter();
    fields.iter().map(|field| retyped(field, &mut marks).0).collect()
}

/// The types of the plain values, in the order of the file's leaf columns.
pub fn leaf_types(fields: &Fields) -> Vec<DataType> {
    let mut types = Vec::new();
    map_fields(fields, &mut |leaf| {
        types.push(leaf.clone());
        leaf.clone()
    });
    types
}

/// Changes the type of each plain value, from left to right.
pub fn map_fields(fields: &Fields, change: &mut dyn FnMut(&DataType) -> DataType) -> Fields {
    fields.iter().map(|field| map_field(field, change)).collect()
}

fn map_field(field: &FieldRef, change: &mut dyn FnMut(&DataType) -> DataType) -> FieldRef {
    let data_type = match field.data_type() {
        DataType::Struct(fields) => DataType::Struct(map_fields(fields, change)),
        DataType::List(item) => DataType::List(map_field(item, change)),
        DataType::LargeList(item) => DataType::LargeList(map_field(item, change)),
        DataType::ListView(item) => DataType::ListView(map_field(item, change)),
        DataType::LargeListView(item) => DataType::LargeListView(map_field(item, change)),
        DataType::FixedSizeList(item, size) => DataType::FixedSizeList(map_field(item, change), *size),
        DataType::Map(entry, is_sorted) => DataType::Map(map_field(entry, change), *is_sorted),
        leaf => change(leaf),
    };
    match data_type == *field.data_type() {
        true => Arc::clone(field),
        false => Arc::new(field.as_ref().clone().with_data_type(data_type)),
    }
}
