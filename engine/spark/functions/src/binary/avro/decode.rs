//! Reads a value that was written with one schema as one of another: Avro's schema resolution.

use super::schema::{AvroField, AvroKind, AvroType, Dialect};
use crate::binary::datum::Datum;
use firesteel_sources::avro_encoding::Input;
use firesteel_spark_tree::DataType;
use serde_json::Value;
use std::collections::HashSet;
use std::mem::discriminant;

type Result<T> = std::result::Result<T, String>;

/// Two's complement, with the highest byte first.
pub fn unscaled(bytes: &[u8]) -> Option<i128> {
    let sign = if bytes.first()?.cast_signed() < 0 { -1i128 } else { 0 };
    bytes.iter().try_fold(sign, |number, byte| number.checked_mul(256)?.checked_add((*byte).into()))
}

fn is_promoted(writer: &AvroKind, reader: &AvroKind) -> bool {
    use AvroKind::{Bytes, Double, Float, Int, Long, String};
    matches!(
        (writer, reader),
        (Int, Long) | (Int | Long, Float | Double) | (Float, Double) | (Bytes, String) | (String, Bytes)
    )
}

/// The index of the branch that reads it.
fn best_branch(writer: &AvroType, branches: &[AvroType]) -> Option<usize> {
    let rank = |branch: &AvroType| {
        let is_alias = || branch.aliases.iter().any(|alias| alias.rsplit('.').next() == Some(&writer.name));
        match discriminant(&branch.kind) == discriminant(&writer.kind) {
            true if branch.full_name == writer.full_name => Some(0),
            true => (branch.name == writer.name || is_alias()).then_some(1),
            false => is_promoted(&writer.kind, &branch.kind).then_some(2),
        }
    };
    branches.iter().enumerate().filter_map(|(at, branch)| Some((rank(branch)?, at))).min().map(|(_, at)| at)
}

fn in_union(union: &AvroType, branch: usize, value: Datum) -> Datum {
    if value == Datum::Null || union.widest().is_some() {
        return value;
    }
    let before = union.branches()[..branch].iter().filter(|branch| !branch.is_null());
    Datum::Parts(before.map(|_| Datum::Null).chain([value]).collect())
}

fn of_number(number: i64, reader: &AvroType) -> Result<Datum> {
    Ok(match reader.kind {
        AvroKind::Float => Datum::Double((number as f32).into()),
        AvroKind::Double => Datum::Double(number as f64),
        _ if reader.unit_nanos == 1 => Datum::Long(number.div_euclid(1000)),
        _ if reader.dialect == Dialect::Connect => {
            Datum::Long(number.saturating_mul(reader.unit_nanos / 1000))
        }
        _ => Datum::Long(number.checked_mul(reader.unit_nanos / 1000).ok_or("a timestamp is too large")?),
    })
}

fn of_bytes(bytes: &[u8], reader: &AvroType) -> Result<Datum> {
    Ok(match (&reader.kind, &reader.logical) {
        (AvroKind::String, _) => Datum::Text(firesteel_sources::invalid_utf8::kept(bytes).into_owned()),
        (_, Some(DataType::Decimal { precision, .. })) if reader.dialect == Dialect::Spark => Datum::Decimal(
            unscaled(bytes)
                .filter(|number| crate::cast::fits(*number, *precision))
                .ok_or("a decimal has too many digits")?,
        ),
        _ => Datum::Bytes(bytes.to_vec()),
    })
}

fn chosen<'a, T>(input: &mut Input<'_>, all: &'a [T]) -> Result<&'a T> {
    usize::try_from(input.long()?)
        .ok()
        .and_then(|at| all.get(at))
        .ok_or_else(|| "a union or an enum has no such index".to_owned())
}

pub fn decode(input: &mut Input<'_>, writer: &AvroType, reader: &AvroType) -> Result<Datum> {
    use AvroKind as K;
    let mismatch = || format!("{} cannot be read as {}", writer.name, reader.name);
    Ok(match (&writer.kind, &reader.kind) {
        (K::Union(branches), _) => {
            let branch = chosen(input, branches)?;
            decode(input, branch, reader)?
        }
        (_, K::Union(branches)) => {
            let at = best_branch(writer, branches).ok_or_else(mismatch)?;
            in_union(reader, at, decode(input, writer, &branches[at])?)
        }
        (own, other) if discriminant(own) != discriminant(other) && !is_promoted(own, other) => {
            return Err(mismatch());
        }
        (K::Null, _) => Datum::Null,
        (K::Boolean, _) => Datum::Boolean(input.array()? == [1]),
        (K::Int, _) => {
            of_number(i32::try_from(input.long()?).map_err(|_| "an int is too large")?.into(), reader)?
        }
        (K::Long, _) => of_number(input.long()?, reader)?,
        (K::Float, _) => Datum::Double(f32::from_le_bytes(input.array()?).into()),
        (K::Double, _) => Datum::Double(f64::from_le_bytes(input.array()?)),
        (K::Bytes | K::String, _) => of_bytes(input.bytes()?, reader)?,
        (K::Fixed(size), K::Fixed(same)) if size == same => of_bytes(input.take(*size)?, reader)?,
        (K::Enum { symbols: written, .. }, K::Enum { symbols, default }) => {
            let symbol = Some(chosen(input, written)?).filter(|symbol| symbols.contains(symbol));
            Datum::Text(symbol.or(default.as_ref()).ok_or_else(mismatch)?.clone())
        }
        (K::Array(written), K::Array(item)) => {
            Datum::Parts(input.blocks(|input| decode(input, written, item))?)
        }
        (K::Map(written), K::Map(value)) => {
            let entries = input.blocks(|input| Ok((input.text()?, decode(input, written, value)?)))?;
            // Of equal keys the last counts.
            let mut seen = HashSet::new();
            let distinct = Vec::from_iter(entries.into_iter().rev().filter(|(key, _)| seen.insert(*key)));
            Datum::Parts(distinct.into_iter().rev().map(|(key, value)| entry(key, value)).collect())
        }
        (K::Record(written), K::Record(fields)) => record(input, written, fields)?,
        _ => return Err(mismatch()),
    })
}

fn entry(key: &str, value: Datum) -> Datum {
    Datum::Parts(vec![Datum::Text(key.to_owned()), value])
}

fn record(input: &mut Input<'_>, written: &[AvroField], fields: &[AvroField]) -> Result<Datum> {
    let mut values = vec![None; fields.len()];
    for (index, own) in written.iter().enumerate() {
        let is_it = |at: &usize| {
            fields.get(*at).is_some_and(|field| field.name == own.name || field.aliases.contains(&own.name))
        };
        match [index].into_iter().chain(0..fields.len()).find(is_it) {
            Some(at) => values[at] = Some(decode(input, &own.schema, &fields[at].schema)?),
            None => drop(decode(input, &own.schema, &own.schema)?),
        }
    }

    let values = values.into_iter().zip(fields).map(|(value, field)| {
        value
            .or_else(|| default_of(field.default.as_ref()?, &field.schema))
            .ok_or_else(|| format!("{} is missing, and has no default", field.name))
    });
    values.collect::<Result<_>>().map(Datum::Parts)
}

fn default_of(json: &Value, schema: &AvroType) -> Option<Datum> {
    let parts = |parts: Option<Vec<Datum>>| parts.map(Datum::Parts);
    match &schema.kind {
        AvroKind::Null => json.is_null().then_some(Datum::Null),
        AvroKind::Boolean => json.as_bool().map(Datum::Boolean),
        AvroKind::Int | AvroKind::Long => of_number(json.as_i64()?, schema).ok(),
        AvroKind::Float | AvroKind::Double => {
            json.as_f64().or_else(|| json.as_str()?.parse().ok()).map(Datum::Double)
        }
        AvroKind::Bytes | AvroKind::Fixed(_) => {
            of_bytes(&Vec::from_iter(json.as_str()?.chars().map(|c| c as u8)), schema).ok()
        }
        AvroKind::String | AvroKind::Enum { .. } => Some(Datum::Text(json.as_str()?.to_owned())),
        AvroKind::Array(item) => parts(json.as_array()?.iter().map(|json| default_of(json, item)).collect()),
        AvroKind::Map(value) => parts(
            json.as_object()?.iter().map(|(key, json)| Some(entry(key, default_of(json, value)?))).collect(),
        ),
        AvroKind::Union(branches) => branches
            .iter()
            .enumerate()
            .find_map(|(at, branch)| Some(in_union(schema, at, default_of(json, branch)?))),
        AvroKind::Record(fields) => {
            let given = json.as_object()?;
            parts(
                fields
                    .iter()
                    .map(|field| {
                        default_of(given.get(&field.name).or(field.default.as_ref())?, &field.schema)
                    })
                    .collect(),
            )
        }
    }
}
