//! Dates and instants: their parts, their neighbours, their text.

use super::intervals::{datetime_overflow, shifted, zone_of};
use crate::call::{Call, Prepared, rows};
use crate::error::{Fault, Result, date_time, engine, overflow, runtime};
use crate::time::names::Names;
use crate::time::pattern::{ParserPolicy, Pattern};
use crate::time::{DAY, HOUR, MINUTE, SECOND, civil, zone::Zone};
use arrow::array::*;
use arrow::datatypes::*;

/// `value` of the day and the microseconds since midnight that clocks show for a date or a timestamp of either kind.
fn of_clocks<T: ArrowPrimitiveType>(
    call: &Call<'_>,
    value: impl Fn((i64, i64)) -> T::Native,
) -> Result<ArrayRef> {
    let moments = &call.column(0)?.array;
    let zone = zone_of(call, moments.data_type())?;
    let values: PrimitiveArray<T> = match (
        moments.as_primitive_opt::<Date32Type>(),
        moments.as_primitive_opt::<TimestampMicrosecondType>(),
    ) {
        (Some(dates), _) => dates.unary(|days| value((days.into(), 0))),
        (_, Some(instants)) => instants.unary(|instant| value(day_and_time(zone.local(instant)))),
        _ => return Err(engine(format!("{} has no parts of a date", moments.data_type()))),
    };
    let is_decimal = matches!(T::DATA_TYPE, DataType::Decimal128(..));
    Ok(std::sync::Arc::new(if is_decimal { values.with_data_type(call.result.clone()) } else { values }))
}

#[inline]
fn day_and_time(local: i64) -> (i64, i64) {
    (local.div_euclid(DAY), local.rem_euclid(DAY))
}

/// `part(moment, 'year')`
pub(crate) fn part(call: &Call<'_>) -> Result<ArrayRef> {
    fn each(call: &Call<'_>, part: impl Fn(i64, i64) -> i64) -> Result<ArrayRef> {
        of_clocks::<Int32Type>(call, |(days, micros)| part(days, micros) as i32)
    }
    match call.option(1)?.unwrap_or_default() {
        "year" => each(call, |days, _| civil::date(days).0),
        "quarter" => each(call, |days, _| (civil::date(days).1 + 2) / 3),
        "month" => each(call, |days, _| civil::date(days).1),
        "day" => each(call, |days, _| civil::date(days).2),
        "doy" => each(call, |days, _| civil::day_of_year(days)),
        "dow" => each(call, |days, _| civil::weekday(days) % 7 + 1),
        "dow_iso" => each(call, |days, _| civil::weekday(days)),
        "weekday" => each(call, |days, _| civil::weekday(days) - 1),
        "week" => each(call, |days, _| civil::iso_week(days).1),
        "yearofweek" => each(call, |days, _| civil::iso_week(days).0),
        "hour" => each(call, |_, micros| micros / HOUR),
        "minute" => each(call, |_, micros| micros / MINUTE % 60),
        "second" => each(call, |_, micros| micros / SECOND % 60),
        name => Err(engine(format!("no part {name} of a date"))),
    }
}

/// Seconds with their fraction, as a decimal(8,6).
pub(crate) fn seconds(call: &Call<'_>) -> Result<ArrayRef> {
    of_clocks::<Decimal128Type>(call, |(_, micros)| (micros % MINUTE).into())
}

/// `date_add(date, days, sign)`
pub(crate) fn date_add(call: &Call<'_>) -> Result<ArrayRef> {
    rows!(call.dates, |date: date, days: int, sign: int| Ok(Some(date.wrapping_add(days.wrapping_mul(sign)))))
}

pub(crate) fn date_diff(call: &Call<'_>) -> Result<ArrayRef> {
    rows!(call.ints, |end: date, start: date| Ok(Some(end.wrapping_sub(start))))
}

pub(crate) fn add_months(call: &Call<'_>) -> Result<ArrayRef> {
    rows!(call.dates, |date: date, months: int| {
        let days = civil::add_months(date.into(), months.into());
        Ok(Some(i32::try_from(days).map_err(|_| overflow("integer overflow", ""))?))
    })
}

pub(crate) fn last_day(call: &Call<'_>) -> Result<ArrayRef> {
    rows!(call.dates, |date: date| {
        let (year, month, day) = civil::date(date.into());
        Ok(date.checked_add((civil::month_length(year, month) - day) as i32))
    })
}

pub(crate) fn next_day(call: &Call<'_>) -> Result<ArrayRef> {
    rows!(call.dates, |date: date, name: text| {
        let name = name.to_lowercase();
        let wanted = (1..=7).find(|day| {
            let full = Names::english().weekdays[1][*day as usize - 1].to_lowercase();
            name == full || name == full[..3] || name == full[..2]
        });
        let Some(wanted) = wanted else {
            let condition = runtime("ILLEGAL_DAY_OF_WEEK", "22009", format!("{name} is no day of a week"));
            return if call.ansi { Err(condition.with("string", name).into()) } else { Ok(None) };
        };
        let ahead = (wanted - civil::weekday(date.into()) - 1).rem_euclid(7) + 1;
        Ok(Some(date.wrapping_add(ahead as i32)))
    })
}

/// Months from one moment to another; a month has 31 days where days are left.
pub(crate) fn months_between(call: &Call<'_>) -> Result<ArrayRef> {
    let zone = call.zone()?;
    let civil_time = |instant: i64| {
        let days = zone.local(instant).div_euclid(DAY);
        (civil::date(days), instant.saturating_sub(zone.instant(days.saturating_mul(DAY))) / SECOND)
    };
    rows!(call.doubles, |end: instant, start: instant, round: boolean| {
        let (((y1, m1, d1), s1), ((y2, m2, d2), s2)) = (civil_time(end), civil_time(start));
        let months = ((y1 - y2) * 12 + m1 - m2) as f64;
        let last = |year, month, day| civil::month_length(year, month) == day;
        if d1 == d2 || last(y1, m1, d1) && last(y2, m2, d2) {
            return Ok(Some(months));
        }
        let found = months + ((d1 - d2) * 86_400 + s1 - s2) as f64 / (31 * 86_400) as f64;
        Ok(Some(if round { (found * 1e8 + 0.5).floor() / 1e8 } else { found }))
    })
}

#[derive(Clone, Copy)]
enum Truncation {
    /// Gives the first day of the week, month, quarter or year.
    FirstDay(fn(i64) -> i64),
    Micros(i64),
}

fn truncation(unit: &str) -> Result<Option<Truncation>> {
    use Truncation::{FirstDay, Micros};
    Ok(Some(match unit.to_ascii_lowercase().as_str() {
        "year" | "yyyy" | "yy" => FirstDay(|days| days - civil::day_of_year(days) + 1),
        "quarter" => FirstDay(|days| {
            let (year, month, _) = civil::date(days);
            civil::days(year, (month - 1) / 3 * 3 + 1, 1)
        }),
        "month" | "mm" | "mon" => FirstDay(|days| days - civil::date(days).2 + 1),
        "week" => FirstDay(|days| days - civil::weekday(days) + 1),
        "day" | "dd" => Micros(DAY),
        "hour" => Micros(HOUR),
        "minute" => Micros(MINUTE),
        "second" => Micros(SECOND),
        "millisecond" => Micros(1_000),
        "microsecond" => Micros(1),
        _ => return Ok(None),
    }))
}

/// `trunc(date, unit)`
pub(crate) fn trunc(call: &Call<'_>) -> Result<ArrayRef> {
    let mut units = Prepared::by(truncation);
    rows!(call.dates, |date: date, unit: text| {
        let Some(Truncation::FirstDay(first)) = units.get(unit)? else { return Ok(None) };
        Ok(i32::try_from(first(date.into())).ok())
    })
}

/// `date_trunc(unit, instant)`
pub(crate) fn date_trunc(call: &Call<'_>) -> Result<ArrayRef> {
    let (zone, mut units) = (zone_of(call, call.result)?, Prepared::by(truncation));
    rows!(call.instants, |unit: text, instant: instant| {
        let local = zone.local(instant);
        Ok(units.get(unit)?.and_then(|unit| match unit {
            Truncation::FirstDay(first) => {
                first(local.div_euclid(DAY)).checked_mul(DAY).map(|start| zone.instant(start))
            }
            Truncation::Micros(size) => {
                local.checked_sub(local.rem_euclid(size)).map(|start| zone.instant_near(start, instant))
            }
        }))
    })
}

fn compiled<'a>(policy: ParserPolicy) -> Prepared<'a, Pattern, impl Fn(&'a str) -> Result<Pattern>> {
    Prepared::by(move |text| Ok(Pattern::new(text, policy)?))
}

fn zones<'a>() -> Prepared<'a, Zone, impl Fn(&'a str) -> Result<Zone>> {
    Prepared::by(|name| Ok(Zone::parse(name)?))
}

pub(crate) fn date_format(call: &Call<'_>) -> Result<ArrayRef> {
    let (zone, mut known) = (call.zone()?, compiled(call.parser_policy));
    if matches!(call.column(0)?.array.data_type(), DataType::Time64(_)) {
        return rows!(call.written(out), |nanos: time, pattern: text| {
            let pattern = known.get(pattern)?;
            if pattern.has_any("GyYMLdDEFQqwWuVzOXxZ") {
                return Err(crate::error::invalid_parameter(
                    "PATTERN",
                    "date_format",
                    "format",
                    pattern.text(),
                )
                .into());
            }
            pattern.write_local(nanos / 1_000, out);
            Ok(Some(()))
        });
    }
    rows!(call.written(out), |instant: instant, pattern: text| {
        known.get(pattern)?.write(instant, &zone, call.time_zone, out);
        Ok(Some(()))
    })
}

pub(crate) fn from_unixtime(call: &Call<'_>) -> Result<ArrayRef> {
    let (zone, mut known) = (call.zone()?, compiled(call.parser_policy));
    rows!(call.written(out), |seconds: long, pattern: text| {
        let instant = seconds.wrapping_mul(SECOND);
        known.get(pattern)?.write(instant, &zone, call.time_zone, out);
        Ok(Some(()))
    })
}

/// NULL, or an error in ANSI mode, for a text that a pattern does not fit. The last argument of parsing functions is `try` or nothing.
fn unreadable<T>(call: &Call<'_>, at: usize, text: &str, pattern: &str, instead: &str) -> Result<Option<T>> {
    if !call.ansi || call.option(at)? == Some("try") {
        return Ok(None);
    }
    let message = format!("Text '{text}' could not be parsed by {pattern}");
    let condition =
        date_time("CANNOT_PARSE_TIMESTAMP", "22007", format!("{message}; `{instead}` gives NULL instead"));
    Err(condition.with("message", message).with("func", format!("`{instead}`")).into())
}

/// `to_timestamp(text, pattern, mode)`
pub(crate) fn to_timestamp(call: &Call<'_>) -> Result<ArrayRef> {
    let ntz = matches!(call.result, DataType::Timestamp(_, None));
    let policy = if ntz { ParserPolicy::Corrected } else { call.parser_policy };
    let (zone, mut known) = (call.zone()?, compiled(policy));
    let (texts, patterns) = (call.text(0)?, call.text(1)?);
    call.instants(|row| {
        let (Some(text), Some(pattern)) = (texts.get(row), patterns.get(row)) else { return Ok(None) };
        let compiled = known.get(pattern)?;
        let micros = match ntz {
            true => compiled.read_local(text)?,
            false => compiled.read(text, &zone)?.map(|moment| moment.instant(&zone)),
        };
        match micros {
            Some(micros) => Ok(Some(micros)),
            None => unreadable(call, 2, text, pattern, "try_to_timestamp"),
        }
    })
}

pub(crate) fn to_date(call: &Call<'_>) -> Result<ArrayRef> {
    let (texts, patterns, mut known) = (call.text(0)?, call.text(1)?, compiled(call.parser_policy));
    let zone = call.zone()?;
    call.dates(|row| {
        let (Some(text), Some(pattern)) = (texts.get(row), patterns.get(row)) else { return Ok(None) };
        match known.get(pattern)?.read(text, &zone)? {
            Some(moment) => Ok(i32::try_from(zone.local(moment.instant(&zone)).div_euclid(DAY)).ok()),
            None => unreadable(call, 2, text, pattern, "try_to_date"),
        }
    })
}

/// Seconds since 1970 of a text or a timestamp. Unlike `unix_seconds`, it rounds toward 1970.
pub(crate) fn unix_timestamp(call: &Call<'_>) -> Result<ArrayRef> {
    if !call.is_text(0) {
        return rows!(call.longs, |instant: instant| Ok(Some(instant / SECOND)));
    }
    let (zone, mut known) = (call.zone()?, compiled(call.parser_policy));
    let (texts, patterns) = (call.text(0)?, call.text(1)?);
    call.longs(|row| {
        let (Some(text), Some(pattern)) = (texts.get(row), patterns.get(row)) else { return Ok(None) };
        match known.get(pattern)?.read(text, &zone)? {
            Some(moment) => Ok(Some(moment.instant(&zone) / SECOND)),
            None => unreadable(call, 2, text, pattern, "try_to_timestamp"),
        }
    })
}

/// Whole units since 1970 of an instant: `unix_seconds` and its kin, the last argument says how many microseconds one has.
pub(crate) fn since_epoch(call: &Call<'_>) -> Result<ArrayRef> {
    rows!(call.longs, |instant: instant, unit: long| Ok(Some(instant.div_euclid(unit))))
}

/// `after_epoch(count, unit)`: the instant so many units after 1970. Seconds may be a decimal or a double.
pub(crate) fn after_epoch(call: &Call<'_>) -> Result<ArrayRef> {
    let too_far = || datetime_overflow("create a timestamp from a number".to_owned());
    match call.column(0)?.array.data_type() {
        DataType::Float64 => {
            rows!(call.instants, |seconds: double| Ok(seconds.is_finite().then_some((seconds * 1e6) as i64)))
        }
        DataType::Decimal128(_, scale) => {
            let unit = i256::from_i128(crate::cast::pow10(scale.unsigned_abs().into()));
            rows!(call.instants, |seconds: decimal| {
                let scaled = i256::from_i128(seconds) * i256::from(SECOND);
                if scaled % unit != i256::ZERO {
                    return Err(overflow("a timestamp has no more than six digits behind the point", ""));
                }
                Ok(Some(
                    (scaled / unit)
                        .to_i128()
                        .and_then(|micros| micros.try_into().ok())
                        .ok_or_else(too_far)?,
                ))
            })
        }
        _ => rows!(call.instants, |count: long, unit: long| Ok(Some(
            count.checked_mul(unit).ok_or_else(too_far)?
        ))),
    }
}

pub(crate) fn unix_date(call: &Call<'_>) -> Result<ArrayRef> {
    rows!(call.ints, |date: date| Ok(Some(date)))
}

pub(crate) fn date_from_unix_date(call: &Call<'_>) -> Result<ArrayRef> {
    rows!(call.dates, |days: int| Ok(Some(days)))
}

pub(crate) fn month_of(call: &Call<'_>) -> Result<ArrayRef> {
    rows!(call.texts, |date: date| Ok(Some(
        Names::english().months[0][civil::date(date.into()).1 as usize - 1]
    )))
}

pub(crate) fn day_of(call: &Call<'_>) -> Result<ArrayRef> {
    rows!(call.texts, |date: date| Ok(Some(
        Names::english().weekdays[0][civil::weekday(date.into()) as usize - 1]
    )))
}

/// The clock of one zone read as if it were another's: `from_utc_timestamp` and `to_utc_timestamp`.
pub(crate) fn from_utc(call: &Call<'_>) -> Result<ArrayRef> {
    let mut zones = zones();
    rows!(call.instants, |instant: instant, zone: text| Ok(Some(zones.get(zone)?.local(instant))))
}

pub(crate) fn to_utc(call: &Call<'_>) -> Result<ArrayRef> {
    let mut zones = zones();
    rows!(call.instants, |instant: instant, zone: text| Ok(Some(zones.get(zone)?.instant(instant))))
}

/// `convert_timezone(from, to, clock)`
pub(crate) fn convert_timezone(call: &Call<'_>) -> Result<ArrayRef> {
    let (mut sources, mut targets) = (zones(), zones());
    rows!(call.instants, |from: text, to: text, local: instant| {
        Ok(Some(targets.get(to)?.local(sources.get(from)?.instant(local))))
    })
}

fn no_such(call: &Call<'_>, what: String) -> Result<Option<Fault>> {
    let condition = date_time("DATETIME_FIELD_OUT_OF_BOUNDS.WITH_SUGGESTION", "22023", what.clone());
    Ok(call.ansi.then(|| {
        condition.with("rangeMessage", what).with("ansiConfig", "\"spark.sql.ansi.enabled\"").into()
    }))
}

pub(crate) fn make_date(call: &Call<'_>) -> Result<ArrayRef> {
    rows!(call.dates, |year: int, month: int, day: int| {
        match civil::checked_days(year.into(), month.into(), day.into()) {
            Some(days) => Ok(Some(days)),
            None => match no_such(call, format!("there is no date {year}-{month}-{day}"))? {
                Some(fault) => Err(fault),
                None => Ok(None),
            },
        }
    })
}

/// `make_timestamp(year, month, day, hour, minute, second, zone, mode)`; seconds are a decimal(16,6), of which 60 is the next minute.
pub(crate) fn make_timestamp(call: &Call<'_>) -> Result<ArrayRef> {
    let numbers = (0..5).map(|at| call.int(at)).collect::<Result<Vec<_>>>()?;
    let (seconds, zones) = (call.decimal(5)?, call.text(6)?);
    let ntz = matches!(call.result, DataType::Timestamp(_, None));
    let (own, try_) = (call.zone()?, call.option(7)? == Some("try"));
    call.instants(|row| {
        let mut parts = [0i64; 5];
        for (part, column) in parts.iter_mut().zip(&numbers) {
            let Some(value) = column.get(row) else { return Ok(None) };
            *part = value.into();
        }
        let (Some(micros), Some(zone)) = (seconds.get(row), zones.get(row)) else { return Ok(None) };
        let [year, month, day, hour, minute] = parts;
        let micros = i64::try_from(micros).unwrap_or(i64::MAX);
        if (MINUTE + 1..MINUTE + SECOND).contains(&micros) && call.ansi && !try_ {
            return Err(date_time("INVALID_FRACTION_OF_SECOND", "22023", "second 60 has no fraction").into());
        }
        let days = civil::checked_days(year, month, day);
        let in_day = (0..24).contains(&hour) && (0..60).contains(&minute) && (0..=MINUTE).contains(&micros);
        let Some(days) = days.filter(|_| in_day) else {
            let what = format!("there is no moment {year}-{month}-{day} {hour}:{minute}");
            return match no_such(call, what)?.filter(|_| !try_) {
                Some(fault) => Err(fault),
                None => Ok(None),
            };
        };
        let time = hour * HOUR + minute * MINUTE + micros;
        let Some(local) = i64::from(days).checked_mul(DAY).and_then(|midnight| midnight.checked_add(time))
        else {
            return if try_ { Ok(None) } else { Err(overflow("long overflow", "")) };
        };
        let zone = match Zone::parse(zone) {
            _ if zone.is_empty() => own,
            Err(_) if try_ || !call.ansi => return Ok(None),
            found => found?,
        };
        Ok(Some(if ntz { local } else { zone.instant(local) }))
    })
}

/// One of a unit of `timestampadd` and `timestampdiff`.
fn unit_parts(function: &str, unit: &str) -> Result<super::intervals::Parts> {
    Ok(match unit.to_ascii_uppercase().as_str() {
        "MICROSECOND" => (0, 0, 1),
        "MILLISECOND" => (0, 0, 1_000),
        "SECOND" => (0, 0, SECOND),
        "MINUTE" => (0, 0, MINUTE),
        "HOUR" => (0, 0, HOUR),
        "DAY" | "DAYOFYEAR" => (0, 1, 0),
        "WEEK" => (0, 7, 0),
        "MONTH" => (1, 0, 0),
        "QUARTER" => (3, 0, 0),
        "YEAR" => (12, 0, 0),
        _ => return Err(crate::error::invalid_parameter("DATETIME_UNIT", function, "unit", unit).into()),
    })
}

/// `timestampadd(unit, count, instant)`
pub(crate) fn timestamp_add(call: &Call<'_>) -> Result<ArrayRef> {
    let zone = zone_of(call, call.result)?;
    let mut units = Prepared::by(|unit| unit_parts("timestampadd", unit));
    rows!(call.instants, |unit: text, count: long, instant: instant| {
        let (months, days, micros) = *units.get(unit)?;
        let moved = || {
            shifted(
                instant,
                (count.checked_mul(months)?, count.checked_mul(days)?, count.checked_mul(micros)?),
                &zone,
            )
        };
        Ok(Some(moved().ok_or_else(|| datetime_overflow(format!("add {count} {unit} to a timestamp")))?))
    })
}

/// `timestampdiff(unit, start, end)`: whole units between what clocks show.
pub(crate) fn timestamp_diff(call: &Call<'_>) -> Result<ArrayRef> {
    let zone = call.zone()?;
    let mut units = Prepared::by(|unit| unit_parts("timestampdiff", unit));
    rows!(call.longs, |unit: text, start: instant, end: instant| {
        let (from, to) = (zone.local(start), zone.local(end));
        let (months, days, micros) = *units.get(unit)?;
        if months == 0 {
            let count = (i128::from(to) - i128::from(from)) / i128::from(days * DAY + micros);
            return Ok(Some(i64::try_from(count).map_err(|_| overflow("long overflow", ""))?));
        }
        let ((first, start_time), (last, end_time)) = (day_and_time(from), day_and_time(to));
        let last = last - i64::from(last > first && end_time < start_time)
            + i64::from(last < first && end_time > start_time);
        Ok(Some(civil::whole_months(first, last) / months))
    })
}

/// `time_windows(time, size, slide, start)`: all windows that hold an instant, the latest first.
pub(crate) fn time_windows(call: &Call<'_>) -> Result<ArrayRef> {
    use arrow::array::{ListArray, StructArray, TimestampMicrosecondArray};
    let (times, lengths) = (call.instant(0)?, [call.long(1)?, call.long(2)?, call.long(3)?]);
    let [size, slide, start] = lengths.map(|length| length.get(0).unwrap_or(0));
    let (mut starts, mut counts) = (Vec::new(), Vec::new());
    for row in 0..call.rows {
        let before = starts.len();
        if let Some(time) = times.get(row) {
            let since = time.saturating_sub(start).rem_euclid(slide.max(1));
            starts
                .extend((since..size).step_by(slide.max(1) as usize).map(|since| time.saturating_sub(since)));
        }
        counts.push(starts.len() - before);
    }
    let zone = call.column(0)?.array.data_type();
    let later = |by: i64| {
        let instants =
            TimestampMicrosecondArray::from_iter_values(starts.iter().map(|start| start.saturating_add(by)));
        std::sync::Arc::new(instants.with_data_type(zone.clone())) as ArrayRef
    };
    let windows: ArrayRef =
        std::sync::Arc::new(StructArray::try_from(vec![("start", later(0)), ("end", later(size))])?);
    let item = arrow::datatypes::Field::new_list_field(windows.data_type().clone(), true);
    Ok(std::sync::Arc::new(ListArray::try_new(
        item.into(),
        arrow::buffer::OffsetBuffer::from_lengths(counts),
        windows,
        None,
    )?))
}
