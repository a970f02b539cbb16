//! Writes one of Spark's values by an Avro schema.

use super::schema::{AvroField, AvroKind, AvroType};
use crate::binary::datum::Datum;
use firesteel_sources::avro_encoding::{put_bytes, put_long};
use firesteel_spark_tree::{DataType, Field};

type Result<T> = std::result::Result<T, String>;

pub fn encode(value: &Datum, data_type: &DataType, schema: &AvroType, out: &mut Vec<u8>) -> Result<()> {
    use {AvroKind as K, DataType as T};
    match (value, data_type, &schema.kind) {
        (_, T::UserDefined(own), _) => encode(value, &own.stored, schema, out)?,
        (_, _, K::Union(_)) => union(value, data_type, schema, out)?,
        (Datum::Null, _, K::Null) => {}
        (Datum::Null, ..) => return Err("it takes no NULL".to_owned()),
        (Datum::Boolean(truth), _, K::Boolean) => out.push((*truth).into()),
        (
            Datum::Long(number),
            T::Byte | T::Short | T::Integer | T::Date | T::YearMonthInterval { .. },
            K::Int,
        )
        | (Datum::Long(number), T::Long | T::DayTimeInterval { .. }, K::Long) => put_long(*number, out),
        (Datum::Long(micros), T::Timestamp | T::TimestampNtz, K::Long)
            if !schema.has_other_unit && schema.logical.as_ref().is_none_or(|own| own == data_type) =>
        {
            // A plain long has milliseconds.
            put_long(
                micros.div_euclid(schema.logical.as_ref().map_or(1000, |_| schema.unit_nanos / 1000).max(1)),
                out,
            );
        }
        (Datum::Double(number), T::Float, K::Float) => out.extend((*number as f32).to_le_bytes()),
        (Datum::Double(number), T::Double, K::Double) => out.extend(number.to_le_bytes()),
        (Datum::Decimal(number), _, kind) if schema.logical.as_ref() == Some(data_type) => {
            decimal(*number, kind, out)?
        }
        (Datum::Text(text), _, K::String) => put_bytes(&firesteel_sources::invalid_utf8::unescape(text), out),
        (Datum::Text(text), _, K::Enum { symbols, .. }) => {
            let index = symbols.iter().position(|symbol| symbol == text);
            put_long(index.ok_or_else(|| format!("{text:?} is none of {}", symbols.join(", ")))? as i64, out);
        }
        (Datum::Bytes(bytes), _, K::Bytes) => put_bytes(bytes, out),
        (Datum::Bytes(bytes), _, K::Fixed(size)) if bytes.len() == *size => out.extend(bytes),
        (_, T::Array { element, .. }, K::Array(item)) => {
            block(value, out, |value, out| encode(value, element, item, out))?
        }
        (_, T::Map { value: own, .. }, K::Map(item)) => block(value, out, |entry, out| {
            let Datum::Text(key) = entry.part(0) else {
                return Err("the keys of a map have to be text".to_owned());
            };
            put_bytes(key.as_bytes(), out);
            encode(entry.part(1), own, item, out)
        })?,
        (_, T::Struct(own), K::Record(fields)) => record(value, own, fields, out)?,
        _ => return Err(format!("{} cannot be written as {}", data_type.sql(), schema.name)),
    }
    Ok(())
}

fn decimal(unscaled: i128, kind: &AvroKind, out: &mut Vec<u8>) -> Result<()> {
    let sign_bits = unscaled.leading_zeros().max(unscaled.leading_ones()) as usize;
    let bytes = &unscaled.to_be_bytes()[(sign_bits - 1) / 8..];
    match kind {
        AvroKind::Fixed(size) => {
            let padding = size.checked_sub(bytes.len()).ok_or("a decimal is longer than its fixed type")?;
            out.extend(std::iter::repeat_n(if unscaled < 0 { 0xff } else { 0 }, padding));
            out.extend(bytes);
        }
        _ => put_bytes(bytes, out),
    }
    Ok(())
}

fn block(items: &Datum, out: &mut Vec<u8>, put: impl Fn(&Datum, &mut Vec<u8>) -> Result<()>) -> Result<()> {
    if !items.parts().is_empty() {
        put_long(items.parts().len() as i64, out);
    }
    items.parts().iter().try_for_each(|item| put(item, out))?;
    out.push(0);
    Ok(())
}

fn union(value: &Datum, data_type: &DataType, schema: &AvroType, out: &mut Vec<u8>) -> Result<()> {
    let chosen = match (schema.widest(), data_type) {
        _ if *value == Datum::Null => None,
        (Some(widest), _) => Some((value, data_type, widest)),
        (None, DataType::Struct(own))
            if own
                .iter()
                .map(|field| field.name.clone())
                .eq((0..schema.members().count()).map(|at| format!("member{at}"))) =>
        {
            let members = value.parts().iter().zip(own).zip(schema.members());
            members
                .map(|((value, own), member)| (value, &own.data_type, member))
                .find(|(value, ..)| **value != Datum::Null)
        }
        _ => return Err("this union is written from a struct of member0, member1, …".to_owned()),
    };

    let is_chosen =
        |branch: &AvroType| chosen.map_or(branch.is_null(), |(.., own)| std::ptr::eq(branch, own));
    put_long(schema.branches().iter().position(is_chosen).ok_or("it takes no NULL")? as i64, out);
    chosen.map_or(Ok(()), |(value, data_type, branch)| encode(value, data_type, branch, out))
}

/// Fields are found by their names, if need be in another case.
fn record(value: &Datum, own: &[Field], fields: &[AvroField], out: &mut Vec<u8>) -> Result<()> {
    let mut is_written = vec![false; own.len()];
    for (index, AvroField { name, schema, .. }) in fields.iter().enumerate() {
        let exact = [index]
            .into_iter()
            .chain(0..own.len())
            .find(|at| own.get(*at).is_some_and(|own| own.name == *name));
        let written = match exact.or_else(|| own.iter().position(|own| own.name.eq_ignore_ascii_case(name))) {
            Some(at) => {
                is_written[at] = true;
                encode(value.part(at), &own[at].data_type, schema, out)
            }
            None => encode(&Datum::Null, &DataType::Null, schema, out),
        };
        written.map_err(|why| format!("{name}: {why}"))?;
    }
    is_written
        .iter()
        .position(|is_written| !is_written)
        .map_or(Ok(()), |at| Err(format!("it has no field {}", own[at].name)))
}
