//! Rows as stripes, without dictionaries and indexes.

use super::compression::{BLOCK_BYTES, Compression};
use super::messages::stream::{DATA, LENGTH, PRESENT, SECONDARY};
use super::messages::{
    Attribute, Encoding, Footer, MAGIC, PROLEPTIC_GREGORIAN, PostScript, SOFTWARE, SPARK_TYPE, Statistics,
    Stream, Stripe, StripeFooter, Type, kind,
};
use super::runs::{put_bits, put_bytes, put_integers, put_varint};
use arrow::array::{Array, ArrayRef, AsArray, RecordBatch, StructArray};
use arrow::compute::{cast, filter, is_not_null};
use arrow::datatypes::{
    DataType as Arrow, Decimal128Type, Float32Type, Float64Type, Int64Type, IntervalYearMonthType,
};
use datafusion::common::not_impl_err;
use datafusion::error::Result;
use firesteel_sources::columnar::Zone;
use firesteel_spark_functions::{arrow_type, conform};
use firesteel_spark_tree::DataType;
use prost::Message;
use std::sync::Arc;

/// Before compression.
const STRIPE_BYTES: usize = 64 << 20;
/// Readers mistrust the writers before this one.
const WRITER_VERSION: u32 = 6;

/// A column's part of the stripe under way.
#[derive(Default, Clone)]
struct Pending {
    present: Vec<bool>,
    truths: Vec<bool>,
    data: Vec<u8>,
    /// Lengths, nanoseconds or scales.
    second: Vec<u8>,
}

pub struct Writer {
    compression: Compression,
    row: Arrow,
    zone: String,
    /// Seconds that are added to each timestamp.
    shift: i64,
    footer: Footer,
    columns: Vec<Pending>,
}

impl Writer {
    /// Readers show timestamps as clocks in `zone` do. Each method adds the file's next bytes to `out`.
    pub fn new(row: &DataType, compression: Compression, zone: &str, out: &mut Vec<u8>) -> Result<Self> {
        let mut types = Vec::new();
        add_type(row, &mut types)?;
        out.extend_from_slice(MAGIC.as_bytes());
        let (length, columns, statistics) = (
            MAGIC.len() as u64,
            vec![Pending::default(); types.len()],
            vec![Statistics::default(); types.len()],
        );
        let footer = Footer {
            header_length: length,
            content_length: length,
            types,
            statistics,
            calendar: PROLEPTIC_GREGORIAN,
            software: Some(SOFTWARE.to_owned()),
            ..Footer::default()
        };
        // Readers know zones by their names only.
        let (zone, shift) = match Zone::parse(zone)? {
            Zone::Fixed(offset) => ("GMT", offset),
            Zone::Region(_) => (zone, 0),
        };
        Ok(Self { compression, row: arrow_type(row), zone: zone.to_owned(), shift, footer, columns })
    }

    pub fn write(&mut self, rows: &RecordBatch, out: &mut Vec<u8>) -> Result<()> {
        self.add(0, &conform(Arc::new(StructArray::from(rows.clone())), &self.row)?)?;
        let bytes: usize = self
            .columns
            .iter()
            .map(|column| column.present.len() + column.data.len() + column.second.len())
            .sum();
        if bytes > STRIPE_BYTES { self.end_stripe(out) } else { Ok(()) }
    }

    pub fn close(mut self, out: &mut Vec<u8>) -> Result<()> {
        self.end_stripe(out)?;
        let script = PostScript {
            footer_length: self.compression.pack(&self.footer.encode_to_vec(), out)?,
            compression: self.compression as u32,
            block_size: BLOCK_BYTES as u64,
            version: vec![0, 12],
            writer_version: WRITER_VERSION,
            magic: MAGIC.to_owned(),
        };
        out.extend(script.encode_to_vec().into_iter().chain([script.encoded_len() as u8]));
        Ok(())
    }

    fn add(&mut self, id: usize, array: &ArrayRef) -> Result<()> {
        let (Pending { present, truths, data, second }, own) =
            (&mut self.columns[id], &self.footer.types[id]);
        let there = is_not_null(array)?;
        present.extend(there.values());
        let values = filter(array, &there)?;
        self.footer.statistics[id].values += values.len() as u64;
        self.footer.statistics[id].has_null |= values.len() < array.len();
        let numbers =
            || Result::<_>::Ok(cast(&values, &Arrow::Int64)?.as_primitive::<Int64Type>().values().to_vec());
        let mut spanned = |offsets: &[i32]| {
            put_integers(offsets.windows(2).map(|pair| i64::from(pair[1] - pair[0])), false, second);
            offsets[0] as usize..offsets[offsets.len() - 1] as usize
        };
        let mut parts = Vec::new();
        match own.kind {
            kind::STRUCT => parts = values.as_struct().columns().to_vec(),
            kind::LIST => {
                let span = spanned(values.as_list::<i32>().value_offsets());
                parts.push(values.as_list::<i32>().values().slice(span.start, span.len()));
            }
            kind::MAP => {
                let span = spanned(values.as_map().value_offsets());
                parts = values.as_map().entries().slice(span.start, span.len()).columns().to_vec();
            }
            kind::STRING | kind::BINARY => {
                let bytes = firesteel_sources::invalid_utf8::to_bytes(&values)?;
                data.extend_from_slice(
                    &bytes.as_binary::<i32>().value_data()[spanned(bytes.as_binary::<i32>().value_offsets())],
                );
            }
            kind::BOOLEAN => truths.extend(values.as_boolean().values()),
            kind::BYTE => {
                put_bytes(&numbers()?.into_iter().map(|number| number as u8).collect::<Vec<_>>(), data)
            }
            kind::FLOAT => data.extend_from_slice(values.as_primitive::<Float32Type>().values().inner()),
            kind::DOUBLE => data.extend_from_slice(values.as_primitive::<Float64Type>().values().inner()),
            kind::DECIMAL => {
                values
                    .as_primitive::<Decimal128Type>()
                    .values()
                    .iter()
                    .for_each(|digits| put_varint(*digits, true, data));
                put_integers(std::iter::repeat_n(own.scale.into(), values.len()), true, second);
            }
            kind::TIMESTAMP => {
                let (micros, epoch) = (numbers()?, super::time::epoch(&Zone::parse(&self.zone)?));
                let micros: Vec<i64> =
                    micros.iter().map(|micros| micros.saturating_add(self.shift * 1_000_000)).collect();
                put_integers(micros.iter().map(|micros| micros.div_euclid(1000) / 1000 - epoch), true, data);
                // The 2 stands for three zeros.
                put_integers(
                    micros.iter().map(|micros| micros.rem_euclid(1_000_000) << 3 | 2),
                    false,
                    second,
                );
            }
            _ if let Some(months) = values.as_primitive_opt::<IntervalYearMonthType>() => {
                put_integers(months.values().iter().map(|months| i64::from(*months)), true, data)
            }
            _ => put_integers(numbers()?, true, data),
        }
        own.subtypes.clone().into_iter().zip(parts).try_for_each(|(id, part)| self.add(id as usize, &part))
    }

    fn end_stripe(&mut self, out: &mut Vec<u8>) -> Result<()> {
        let (rows, mut streams) = (self.columns[0].present.len() as u64, Vec::new());
        if rows == 0 {
            return Ok(());
        }
        for ((pending, own), column) in self.columns.iter_mut().zip(&self.footer.types).zip(0..) {
            let (Pending { present, truths, mut data, second }, mut bits) =
                (std::mem::take(pending), Vec::new());
            put_bits(&truths, &mut data);
            put_bits(&present, &mut bits);
            let of_values: &[_] = match own.kind {
                kind::STRUCT => &[],
                kind::LIST | kind::MAP => &[(LENGTH, second)],
                kind::STRING | kind::BINARY => &[(DATA, data), (LENGTH, second)],
                kind::DECIMAL | kind::TIMESTAMP => &[(DATA, data), (SECONDARY, second)],
                _ => &[(DATA, data)],
            };
            for (kind, bytes) in present.contains(&false).then_some((PRESENT, bits)).iter().chain(of_values) {
                streams.push(Stream { kind: *kind, column, length: self.compression.pack(bytes, out)? });
            }
        }
        let data_length = streams.iter().map(|stream| stream.length).sum();
        let footer = StripeFooter {
            streams,
            encodings: vec![Encoding::default(); self.columns.len()],
            zone: self.zone.clone(),
        };
        let footer_length = self.compression.pack(&footer.encode_to_vec(), out)?;
        self.footer.stripes.push(Stripe {
            offset: self.footer.content_length,
            index_length: 0,
            data_length,
            footer_length,
            rows,
        });
        self.footer.content_length += data_length + footer_length;
        self.footer.rows += rows;
        Ok(())
    }
}

/// Adds a type and then its parts; returns its number.
fn add_type(data_type: &DataType, types: &mut Vec<Type>) -> Result<u32> {
    if let DataType::UserDefined(own) = data_type {
        return add_type(&own.stored, types);
    }
    let (id, mut own) = (types.len(), Type::default());
    types.push(Type::default());
    own.kind = match data_type {
        DataType::Boolean => kind::BOOLEAN,
        DataType::Byte => kind::BYTE,
        DataType::Short => kind::SHORT,
        DataType::Integer => kind::INT,
        DataType::Long => kind::LONG,
        DataType::Float => kind::FLOAT,
        DataType::Double => kind::DOUBLE,
        DataType::String | DataType::Char(_) | DataType::VarChar(_) => kind::STRING,
        DataType::Binary => kind::BINARY,
        DataType::Date => kind::DATE,
        DataType::Timestamp => kind::TIMESTAMP,
        DataType::TimestampNtz | DataType::DayTimeInterval { .. } | DataType::YearMonthInterval { .. } => {
            own.attributes.push(Attribute { key: SPARK_TYPE.to_owned(), value: data_type.simple_string() });
            if matches!(data_type, DataType::YearMonthInterval { .. }) { kind::INT } else { kind::LONG }
        }
        DataType::Decimal { precision, scale } => {
            (own.precision, own.scale) = ((*precision).into(), *scale as u32);
            kind::DECIMAL
        }
        DataType::Array { element, .. } => {
            own.subtypes = vec![add_type(element, types)?];
            kind::LIST
        }
        DataType::Map { key, value, .. } => {
            own.subtypes = vec![add_type(key, types)?, add_type(value, types)?];
            kind::MAP
        }
        DataType::Struct(fields) => {
            own.names = fields.iter().map(|field| field.name.clone()).collect();
            own.subtypes =
                fields.iter().map(|field| add_type(&field.data_type, types)).collect::<Result<_>>()?;
            kind::STRUCT
        }
        other => return not_impl_err!("{} in ORC files", other.sql()),
    };
    types[id] = own;
    Ok(id as u32)
}
