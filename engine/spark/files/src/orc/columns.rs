//! The streams of one stripe, as arrays.

use super::broken;
use super::messages::stream::{DATA, DICTIONARY, LENGTH, PRESENT, SECONDARY};
use super::messages::{StripeFooter, Type, kind};
use super::runs::{Coding, Runs};
use super::time::{Calendar, epoch};
use crate::typed::OrcTimes;
use arrow::array::*;
use arrow::buffer::{Buffer, OffsetBuffer};
use arrow::compute::take;
use arrow::datatypes::{DataType, Fields};
use bytes::Bytes;
use datafusion::error::Result;
use firesteel_sources::columnar::{Zone, evolve};
use firesteel_sources::invalid_utf8;
use std::collections::HashMap;
use std::sync::Arc;

pub struct Columns {
    pub types: Arc<[Type]>,
    pub footer: StripeFooter,
    /// By column and kind.
    pub streams: HashMap<(u32, u32), Runs>,
    pub dictionaries: HashMap<u32, ArrayRef>,
    pub calendar: Calendar,
    pub times: OrcTimes,
    /// The reader's.
    pub zone: Zone,
    /// As in the draft of version 2: decimals of up to 18 digits are integers.
    pub has_short_decimals: bool,
}

impl Columns {
    /// Writers may leave out one that is empty.
    fn stream(&mut self, column: u32, kind: u32) -> &mut Runs {
        self.streams.entry((column, kind)).or_insert_with(|| Runs::new(Bytes::new()))
    }

    /// Of an encoding's kind, the lowest bit says "with a dictionary", the next "the second version".
    fn integers(&mut self, column: u32, kind: u32, count: usize, signed: bool) -> Result<Vec<i64>> {
        let is_second = self.footer.encodings[column as usize].kind & 2 != 0;
        self.stream(column, kind)
            .take(count, if is_second { Coding::Second { signed } } else { Coding::First { signed } })
    }

    /// With the sum of the lengths.
    fn offsets(&mut self, column: u32, count: usize) -> Result<(OffsetBuffer<i32>, usize)> {
        let lengths = self.integers(column, LENGTH, count, false)?;
        let sum =
            lengths.iter().try_fold(0i32, |sum, length| sum.checked_add_unsigned((*length).try_into().ok()?));
        let sum = sum.ok_or_else(|| broken("a batch of one column has more than 2 GiB"))?;
        Ok((OffsetBuffer::from_lengths(lengths.into_iter().map(|length| length as usize)), sum as usize))
    }

    /// The next rows of a column whose type has been found to be `to`.
    pub fn next(&mut self, column: u32, to: &DataType, rows: usize) -> Result<ArrayRef> {
        let Some(present) = self.streams.get_mut(&(column, PRESENT)) else {
            return self.values(column, to, rows);
        };
        let mut places = 0..;
        let places: UInt32Array = present
            .take(rows, Coding::Bits)?
            .into_iter()
            .map(|bit| (bit == 1).then(|| places.next())?)
            .collect();
        match rows - places.null_count() {
            0 => Ok(new_null_array(to, rows)),
            count => Ok(take(&self.values(column, to, count)?, &places, None)?),
        }
    }

    fn parts(&mut self, column: u32, fields: &Fields, count: usize) -> Result<StructArray> {
        let parts = self.types[column as usize].subtypes.clone().into_iter().zip(fields);
        let parts =
            parts.map(|(part, field)| self.next(part, field.data_type(), count)).collect::<Result<_>>()?;
        Ok(StructArray::try_new_with_length(fields.clone(), parts, None, count)?)
    }

    /// Streams hold only what is not NULL.
    fn values(&mut self, column: u32, to: &DataType, count: usize) -> Result<ArrayRef> {
        let numbers = match (self.types[column as usize].kind, to) {
            (_, DataType::Struct(fields)) => return Ok(Arc::new(self.parts(column, fields, count)?)),
            (_, DataType::List(item)) => {
                let (offsets, sum) = self.offsets(column, count)?;
                let values = self.next(self.types[column as usize].subtypes[0], item.data_type(), sum)?;
                return Ok(Arc::new(ListArray::try_new(Arc::clone(item), offsets, values, None)?));
            }
            (_, DataType::Map(entry, _)) => {
                let (offsets, sum) = self.offsets(column, count)?;
                let entries = self.values(column, entry.data_type(), sum)?.as_struct().clone();
                return Ok(Arc::new(MapArray::try_new(Arc::clone(entry), offsets, entries, None, false)?));
            }
            (_, DataType::Utf8 | DataType::Binary) => return self.texts(column, to, count),
            (_, DataType::Float32 | DataType::Float64) => {
                let bytes = self.stream(column, DATA).raw(count * to.primitive_width().unwrap_or(8))?;
                return Ok(make_array(
                    ArrayData::builder(to.clone()).len(count).add_buffer(Buffer::from(&bytes[..])).build()?,
                ));
            }
            (_, DataType::Decimal128(..=18, _)) if self.has_short_decimals => {
                let digits = self.stream(column, DATA).take(count, Coding::Second { signed: true })?;
                let digits = Decimal128Array::from_iter_values(digits.into_iter().map(i128::from));
                return Ok(Arc::new(digits.with_data_type(to.clone())));
            }
            (_, DataType::Decimal128(_, scale)) => {
                return Ok(Arc::new(self.decimals(column, *scale, count)?.with_data_type(to.clone())));
            }
            (_, DataType::Interval(_)) => {
                return evolve(&self.values(column, &DataType::Int32, count)?, to, true);
            }
            (kind::TIMESTAMP, _) => self.timestamps(column, false, count)?,
            (kind::INSTANT, _) => self.timestamps(column, true, count)?,
            (kind::DATE, _) if self.times == OrcTimes::Spark => self
                .integers(column, DATA, count, true)?
                .into_iter()
                .map(|day| self.calendar.day(day))
                .collect(),
            (kind::DATE, _) => self.integers(column, DATA, count, true)?,
            (kind::BOOLEAN, _) => self.stream(column, DATA).take(count, Coding::Bits)?,
            (kind::BYTE, _) => self.stream(column, DATA).take(count, Coding::Bytes)?,
            _ => self.integers(column, DATA, count, true)?,
        };
        evolve(&(Arc::new(Int64Array::from(numbers)) as _), to, true)
    }

    fn texts(&mut self, column: u32, to: &DataType, count: usize) -> Result<ArrayRef> {
        let direct = |stripe: &mut Self, kind, count| -> Result<ArrayRef> {
            let (offsets, sum) = stripe.offsets(column, count)?;
            let bytes = Buffer::from(&stripe.stream(column, kind).raw(sum)?[..]);
            let values = BinaryArray::try_new(offsets, bytes, None)?;
            Ok(if *to == DataType::Utf8 { invalid_utf8::kept_strings(&values) } else { Arc::new(values) })
        };
        let encoding = self.footer.encodings[column as usize].clone();
        if encoding.kind & 1 == 0 {
            return direct(self, DATA, count);
        }
        let dictionary = match self.dictionaries.get(&column) {
            Some(known) => Arc::clone(known),
            None => direct(self, DICTIONARY, encoding.dictionary_size as usize)?,
        };
        self.dictionaries.insert(column, Arc::clone(&dictionary));
        let places = self.integers(column, DATA, count, false)?;
        if places.iter().any(|place| *place as usize >= dictionary.len()) {
            return Err(broken("a value is not in its dictionary"));
        }
        Ok(take(&dictionary, &Int64Array::from(places), None)?)
    }

    /// Each value has a scale of its own.
    fn decimals(&mut self, column: u32, scale: i8, count: usize) -> Result<Decimal128Array> {
        let (scales, digits) = (self.integers(column, SECONDARY, count, true)?, self.stream(column, DATA));
        let scaled = |digits: i128, own: i64| {
            let factor = 10i128.checked_pow(own.abs_diff(scale.into()).try_into().ok()?)?;
            if own <= scale.into() {
                digits.checked_mul(factor)
            } else {
                Some(digits.checked_add(digits.signum() * factor / 2)? / factor)
            }
        };
        scales
            .into_iter()
            .map(|own| {
                scaled(digits.varint(true)?, own).ok_or_else(|| broken("a decimal does not fit its type"))
            })
            .collect()
    }

    fn timestamps(&mut self, column: u32, is_instant: bool, count: usize) -> Result<Vec<i64>> {
        const UTC: Zone = Zone::Fixed(0);
        // Old files do not name their zone.
        let named =
            || if self.footer.zone.is_empty() { Ok(self.zone) } else { Zone::parse(&self.footer.zone) };
        let (calendar, writer, reader) = match (self.times, is_instant) {
            (OrcTimes::Spark, false) => (self.calendar, named()?, self.zone),
            (OrcTimes::Spark, true) => (self.calendar, UTC, UTC),
            (OrcTimes::Paimon { has_legacy_instants: false }, true) => (self.calendar.gregorian(), UTC, UTC),
            (OrcTimes::Paimon { .. }, _) => (self.calendar, named()?, UTC),
        };
        let epoch = epoch(if is_instant { &UTC } else { &writer });

        let seconds = self.integers(column, DATA, count, true)?;
        let nanos = self.integers(column, SECONDARY, count, false)?;
        calendar.timestamps(seconds.into_iter().zip(nanos), epoch, writer, reader)
    }
}
