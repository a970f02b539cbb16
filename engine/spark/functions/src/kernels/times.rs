//! TIME, a time of day in nanoseconds; and buckets of instants.

use crate::call::{Call, rows};
use crate::error::{Fault, Result, date_time, invalid_parameter};
use crate::time::pattern::Pattern;
use crate::time::{DAY, HOUR, civil, parse};
use arrow::array::ArrayRef;
use arrow::datatypes::{DurationMicrosecondType, IntervalYearMonthType};

const SECOND: i64 = 1_000_000;

fn out_of_day(what: impl std::fmt::Display) -> Fault {
    date_time("DATETIME_FIELD_OUT_OF_BOUNDS.WITHOUT_SUGGESTION", "22023", format!("{what} is no time of day"))
        .into()
}

/// `12:30:05.25`, `T12:30` or `1:30 PM` in nanoseconds.
pub(crate) fn parse_time(text: &str) -> Option<i64> {
    let text = parse::trim(text).to_ascii_uppercase();
    let (clock, half) = ["AM", "PM"]
        .iter()
        .zip(0..)
        .find_map(|(name, half)| Some((text.strip_suffix(name)?, Some(half))))
        .unwrap_or((&text, None));
    let micros = parse::timestamp(clock).filter(|moment| moment.only_time && moment.zone.is_none())?.local;
    let half_day = DAY / 2;
    match half {
        Some(half) => {
            (HOUR..13 * HOUR).contains(&micros).then_some((micros % half_day + half * half_day) * 1000)
        }
        None => Some(micros * 1000),
    }
}

pub(crate) fn to_time<const TRY: bool>(call: &Call<'_>) -> Result<ArrayRef> {
    let (texts, patterns) = (call.text(0)?, call.has(1).then(|| call.text(1)).transpose()?);
    call.times(|row| {
        let Some(text) = texts.get(row) else { return Ok(None) };
        let found = match patterns.as_ref().map(|patterns| patterns.get(row)) {
            None => parse_time(text),
            Some(None) => return Ok(None),
            Some(Some(pattern)) => {
                Pattern::parse(pattern)?.read_local(text)?.map(|local| local.rem_euclid(DAY) * 1000)
            }
        };
        match found {
            None if !TRY => Err(date_time(
                "CANNOT_PARSE_TIME",
                "22010",
                format!("'{text}' is no time; `try_to_time` gives NULL instead"),
            )
            .into()),
            found => Ok(found),
        }
    })
}

pub(crate) fn make_time(call: &Call<'_>) -> Result<ArrayRef> {
    rows!(call.times, |hour: int, minute: int, micros: decimal| match (hour, minute, micros) {
        (0..24, 0..60, 0..60_000_000) =>
            Ok(Some((i64::from(hour * 60 + minute) * 60 * SECOND + micros as i64) * 1000)),
        _ => Err(out_of_day(format_args!("{hour}:{minute}:{}", micros / 1_000_000))),
    })
}

pub(crate) fn from_count<const MICROS: i64>(call: &Call<'_>) -> Result<ArrayRef> {
    rows!(call.times, |count: long| match count.saturating_mul(MICROS) {
        micros @ 0..DAY => Ok(Some(micros * 1000)),
        _ => Err(out_of_day(count)),
    })
}

pub(crate) fn from_seconds(call: &Call<'_>) -> Result<ArrayRef> {
    rows!(call.times, |micros: decimal| match i64::try_from(micros) {
        Ok(micros @ 0..DAY) => Ok(Some(micros * 1000)),
        _ => Err(out_of_day(micros / 1_000_000)),
    })
}

pub(crate) fn to_count<const MICROS: i64>(call: &Call<'_>) -> Result<ArrayRef> {
    rows!(call.longs, |nanos: time| Ok(Some(nanos / 1000 / MICROS)))
}

pub(crate) fn to_seconds(call: &Call<'_>) -> Result<ArrayRef> {
    let times = call.time(0)?;
    call.make::<arrow::datatypes::Decimal128Type>(|row| {
        Ok(times.get(row).map(|nanos| i128::from(nanos / 1000)))
    })
}

fn nanos_of(unit: &str, function: &str) -> Result<i64> {
    let units = [
        ("HOUR", 3600 * SECOND),
        ("MINUTE", 60 * SECOND),
        ("SECOND", SECOND),
        ("MILLISECOND", 1000),
        ("MICROSECOND", 1),
    ];
    let found = units.iter().find(|(name, _)| name.eq_ignore_ascii_case(unit));
    Ok(found.ok_or_else(|| invalid_parameter("TIME_UNIT", function, "unit", unit))?.1 * 1000)
}

pub(crate) fn diff(call: &Call<'_>) -> Result<ArrayRef> {
    rows!(call.longs, |unit: text, start: time, end: time| Ok(Some(
        (end - start) / nanos_of(unit, "time_diff")?
    )))
}

pub(crate) fn trunc(call: &Call<'_>) -> Result<ArrayRef> {
    rows!(call.times, |unit: text, nanos: time| Ok(Some(nanos - nanos % nanos_of(unit, "time_trunc")?)))
}

/// A date and a time on one clock.
pub(crate) fn on_day(call: &Call<'_>) -> Result<ArrayRef> {
    rows!(call.instants, |days: date, nanos: time| Ok(i64::from(days)
        .checked_mul(DAY)
        .map(|day| day + nanos / 1000)))
}

/// `time_bucket(size, time, origin)`, on clocks without a zone.
pub(crate) fn bucket(call: &Call<'_>) -> Result<ArrayRef> {
    let (micros, months) =
        (call.values::<DurationMicrosecondType>(0).ok(), call.values::<IntervalYearMonthType>(0).ok());
    let (times, origins) = (call.instant(1)?, call.instant(2)?);
    call.instants(|row| {
        let (Some(time), Some(origin), false) =
            (times.get(row), origins.get(row), call.column(0)?.is_null(row))
        else {
            return Ok(None);
        };
        match (
            micros.as_ref().and_then(|size| size.get(row)),
            months.as_ref().and_then(|size| size.get(row)).map(i64::from),
        ) {
            (Some(size @ 1..), _) => Ok(time.checked_sub(time.saturating_sub(origin).rem_euclid(size))),
            (_, Some(size @ 1..)) => {
                let month = |time: i64| {
                    Some(civil::date(time.div_euclid(DAY))).map_or(0, |(year, month, _)| year * 12 + month)
                };
                let start = |count: i64| {
                    civil::add_months(origin.div_euclid(DAY), count * size).saturating_mul(DAY)
                        + origin.rem_euclid(DAY)
                };
                let count = (month(time) - month(origin)).div_euclid(size);
                Ok(Some(if start(count) > time { start(count - 1) } else { start(count) }))
            }
            _ => Err(invalid_parameter(
                "DATETIME_UNIT",
                "time_bucket",
                "bucketSize",
                "anything but a positive interval",
            )
            .into()),
        }
    })
}

/// `time_precision(time, nanoseconds)` drops what is less than that unit.
pub(crate) fn with_precision(call: &Call<'_>) -> Result<ArrayRef> {
    rows!(call.times, |nanos: time, unit: long| Ok(Some(nanos - nanos % unit)))
}

pub(crate) fn of_day(call: &Call<'_>) -> Result<ArrayRef> {
    rows!(call.times, |local: instant| Ok(Some(local.rem_euclid(DAY) * 1000)))
}
