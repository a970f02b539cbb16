//! Puts shredded variants together again: each has its typed parts in `typed_value`, and the rest in `value`.

use arrow::array::{Array, ArrayRef, AsArray, BinaryBuilder, StructArray};
use arrow::datatypes::{
    DataType, Date32Type, Decimal128Type, Field, Float32Type, Float64Type, Int8Type, Int16Type, Int32Type,
    Int64Type, TimeUnit, TimestampMicrosecondType,
};
use datafusion::common::exec_datafusion_err;
use datafusion::error::Result;
use parquet_variant::{
    ObjectFieldBuilder, Variant, VariantBuilder, VariantBuilderExt, VariantDecimal4, VariantDecimal8,
    VariantDecimal16, VariantMetadata,
};
use std::sync::Arc;

const TYPED: &str = "typed_value";

/// Whether the file has a shredded variant where the table wants a plain one.
pub fn is_shredded(stored: &DataType, wanted: &DataType) -> bool {
    let (DataType::Struct(stored), DataType::Struct(wanted)) = (stored, wanted) else { return false };
    let names = wanted.iter().map(|field| field.name().as_str());
    stored.find(TYPED).is_some() && stored.find("metadata").is_some() && names.eq(["value", "metadata"])
}

pub fn unshredded(shredded: &StructArray) -> Result<ArrayRef> {
    let (mut values, mut names) = (BinaryBuilder::new(), BinaryBuilder::new());
    for row in 0..shredded.len() {
        let mut builder = VariantBuilder::new();
        match bytes(shredded, "metadata", row).filter(|_| shredded.is_valid(row)) {
            Some(metadata) => append(shredded, row, &VariantMetadata::try_new(metadata)?, &mut builder)?,
            None => builder.append_value(Variant::Null),
        }
        let (metadata, value) = builder.finish();
        values.append_value(value);
        names.append_value(metadata);
    }
    let fields = ["value", "metadata"].map(|name| Arc::new(Field::new(name, DataType::Binary, true)));
    let columns: Vec<ArrayRef> = vec![Arc::new(values.finish()), Arc::new(names.finish())];
    Ok(Arc::new(StructArray::try_new(fields.into(), columns, shredded.nulls().cloned())?))
}

fn part<'a>(group: &'a StructArray, name: &str, row: usize) -> Option<&'a ArrayRef> {
    group.column_by_name(name).filter(|column| group.is_valid(row) && column.is_valid(row))
}

fn bytes<'a>(group: &'a StructArray, name: &str, row: usize) -> Option<&'a [u8]> {
    Some(part(group, name, row)?.as_binary_opt::<i32>()?.value(row))
}

fn as_group(array: &ArrayRef) -> Result<&StructArray> {
    array.as_struct_opt().ok_or_else(|| exec_datafusion_err!("a part of a shredded variant is not a group"))
}

fn append(
    group: &StructArray,
    row: usize,
    metadata: &VariantMetadata<'_>,
    builder: &mut impl VariantBuilderExt,
) -> Result<()> {
    let rest =
        bytes(group, "value", row).map(|value| Variant::try_new_with_metadata(metadata.clone(), value));
    let rest = rest.transpose()?;
    let Some(typed) = part(group, TYPED, row) else {
        builder.append_value(rest.unwrap_or(Variant::Null));
        return Ok(());
    };
    match typed.data_type() {
        DataType::Struct(fields) => {
            let mut object = builder.try_new_object()?;
            for (field, column) in fields.iter().zip(typed.as_struct().columns()) {
                let member = as_group(column)?;
                if part(member, "value", row).or(part(member, TYPED, row)).is_some() {
                    append(member, row, metadata, &mut ObjectFieldBuilder::new(field.name(), &mut object))?;
                }
            }
            for (name, value) in rest.iter().filter_map(Variant::as_object).flat_map(|others| others.iter()) {
                object.try_insert(name, value)?;
            }
            object.finish();
        }
        DataType::List(_) => {
            let (elements, mut list) = (typed.as_list::<i32>().value(row), builder.try_new_list()?);
            for at in 0..elements.len() {
                append(as_group(&elements)?, at, metadata, &mut list)?;
            }
            list.finish();
        }
        other => builder.append_value(
            scalar(typed, row)
                .ok_or_else(|| exec_datafusion_err!("a shredded variant has a value of type {other}"))?,
        ),
    }
    Ok(())
}

fn scalar(values: &ArrayRef, row: usize) -> Option<Variant<'_, '_>> {
    Some(match values.data_type() {
        DataType::Boolean => values.as_boolean().value(row).into(),
        DataType::Int8 => values.as_primitive::<Int8Type>().value(row).into(),
        DataType::Int16 => values.as_primitive::<Int16Type>().value(row).into(),
        DataType::Int32 => values.as_primitive::<Int32Type>().value(row).into(),
        DataType::Int64 => values.as_primitive::<Int64Type>().value(row).into(),
        DataType::Float32 => values.as_primitive::<Float32Type>().value(row).into(),
        DataType::Float64 => values.as_primitive::<Float64Type>().value(row).into(),
        DataType::Decimal128(precision, scale) => {
            let (value, scale) =
                (values.as_primitive::<Decimal128Type>().value(row), (*scale).try_into().ok()?);
            match precision {
                ..=9 => VariantDecimal4::try_new(value.try_into().ok()?, scale).ok()?.into(),
                10..=18 => VariantDecimal8::try_new(value.try_into().ok()?, scale).ok()?.into(),
                _ => VariantDecimal16::try_new(value, scale).ok()?.into(),
            }
        }
        DataType::Utf8 => values.as_string::<i32>().value(row).into(),
        DataType::Binary => Variant::Binary(values.as_binary::<i32>().value(row)),
        DataType::Date32 => Variant::Date(values.as_primitive::<Date32Type>().value_as_date(row)?),
        DataType::Timestamp(TimeUnit::Microsecond, zone) => {
            let time = values.as_primitive::<TimestampMicrosecondType>().value_as_datetime(row)?;
            match zone {
                Some(_) => Variant::TimestampMicros(time.and_utc()),
                None => Variant::TimestampNtzMicros(time),
            }
        }
        _ => return None,
    })
}
