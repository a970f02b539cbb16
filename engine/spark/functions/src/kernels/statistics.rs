//! What aggregates do with sums, and with all values of a group.

use super::lists::{Picks, comparable};
use crate::call::{Call, rows};
use crate::cast::{divide_wide, fits, pow10};
use crate::error::{Result, decimal_overflow, engine, invalid_parameter, overflow, runtime};
use arrow::array::*;
use arrow::buffer::OffsetBuffer;
use arrow::compute::{SortOptions, take};
use arrow::datatypes::*;
use arrow::row::{RowConverter, Rows, SortField};
use firesteel_spark_tree::Condition;
use std::collections::HashMap;
use std::sync::Arc;

fn scale_of(data_type: &DataType) -> i8 {
    if let DataType::Decimal128(_, scale) = data_type { *scale } else { 0 }
}

/// Whether a sum fits the interval type that the plan expects. One that does not is an error in either mode, unless it is tried.
fn fits_interval(call: &Call<'_>, sum: i128, is_tried: bool) -> Result<bool> {
    let fits = match call.result {
        DataType::Interval(_) => i32::try_from(sum).is_ok(),
        DataType::Duration(_) => i64::try_from(sum).is_ok(),
        _ => true,
    };
    if fits || is_tried {
        return Ok(fits);
    }
    let message = "a sum of intervals does not fit their type; `try_sum` and `try_avg` give NULL instead";
    let condition = Condition::new("INTERVAL_ARITHMETIC_OVERFLOW.WITH_SUGGESTION", "22015", message);
    Err(condition
        .with("functionName", "`try_add`")
        .raised_as("org.apache.spark.SparkArithmeticException")
        .into())
}

/// A function of each exact sum, as the type that the plan expects. The last argument is the mode.
fn settle(call: &Call<'_>, of_sum: impl Fn(usize, i128) -> Result<Option<i128>>) -> Result<ArrayRef> {
    let (sums, is_tried) = (call.decimal(0)?, call.option(call.columns.len() - 1)? == Some("try"));
    let is_strict = call.ansi && !is_tried;
    let value = |row: usize| match sums.get(row) {
        Some(sum) if fits_interval(call, sum, is_tried)? => of_sum(row, sum),
        _ => Ok(None),
    };
    match call.result {
        DataType::Int64 => call.longs(|row| match value(row)? {
            Some(sum) if i64::try_from(sum).is_err() && is_strict => {
                Err(overflow("long overflow", "try_sum"))
            }
            Some(sum) if is_tried => Ok(i64::try_from(sum).ok()),
            sum => Ok(sum.map(|sum| sum as i64)),
        }),
        DataType::Duration(_) => {
            call.make::<DurationMicrosecondType>(|row| Ok(value(row)?.map(|x| x as i64)))
        }
        DataType::Interval(_) => call.make::<IntervalYearMonthType>(|row| Ok(value(row)?.map(|x| x as i32))),
        DataType::Decimal128(precision, scale) => call.make::<Decimal128Type>(|row| match value(row)? {
            Some(value) if fits(value, *precision) => Ok(Some(value)),
            Some(value) if is_strict => Err(decimal_overflow(&value.to_string(), *precision, *scale)),
            _ => Ok(None),
        }),
        other => Err(engine(format!("a sum as {other}"))),
    }
}

/// `total(sum, mode)`: a sum that was kept as a wide decimal.
pub(crate) fn total(call: &Call<'_>) -> Result<ArrayRef> {
    settle(call, |_, sum| Ok(Some(sum)))
}

/// `average(sum, count, mode)`
pub(crate) fn average(call: &Call<'_>) -> Result<ArrayRef> {
    let (counts, is_tried) = (call.long(1)?, call.option(2)? == Some("try"));
    let (from, to) = (scale_of(call.column(0)?.array.data_type()), scale_of(call.result));
    let up = i256::from_i128(pow10(u32::try_from(to - from).unwrap_or(0)));
    settle(call, |row, sum| {
        let Some(count) = counts.get(row).filter(|count| *count > 0) else { return Ok(None) };
        let exact = i256::from_i128(sum).checked_mul(up);
        let found = exact.and_then(|exact| divide_wide(exact, i256::from_i128(count.into())));
        if found.is_none() && call.ansi && !is_tried {
            Err(overflow("overflow", "try_avg"))
        } else {
            Ok(found)
        }
    })
}

/// Half of a decimal's 38 digits.
const HALF: i128 = 10i128.pow(19);

/// `half_of_digits(decimal, upper)`, whatever its scale.
pub(crate) fn half_of_digits(call: &Call<'_>) -> Result<ArrayRef> {
    let (values, upper) = (call.decimal(0)?, call.boolean(1)?.get(0) == Some(true));
    call.make::<Decimal128Type>(|row| Ok(values.get(row).map(|x| if upper { x / HALF } else { x % HALF })))
}

/// The sum of which these are the sums of the halves; NULL beyond 38 digits.
pub(crate) fn joined_halves(call: &Call<'_>) -> Result<ArrayRef> {
    let (upper, lower) = (call.decimal(0)?, call.decimal(1)?);
    let sum = |row| upper.get(row)?.checked_mul(HALF)?.checked_add(lower.get(row)?);
    call.make::<Decimal128Type>(|row| Ok(sum(row).filter(|sum| fits(*sum, 38))))
}

/// Arrow's cast checks each value, and takes twenty times as long as the sum that follows. Any bigint fits.
pub(crate) fn long_as_decimal(call: &Call<'_>) -> Result<ArrayRef> {
    let longs = call.column(0)?.array.as_primitive_opt::<Int64Type>().ok_or_else(|| engine("no bigint"))?;
    Ok(Arc::new(longs.unary::<_, Decimal128Type>(i128::from).with_data_type(call.result.clone())))
}

/// Months or microseconds of an interval.
pub(crate) fn interval_count(call: &Call<'_>) -> Result<ArrayRef> {
    if matches!(call.column(0)?.array.data_type(), DataType::Duration(_)) {
        let values = call.values::<DurationMicrosecondType>(0)?;
        return call.longs(|row| Ok(values.get(row)));
    }
    let values = call.values::<IntervalYearMonthType>(0)?;
    call.longs(|row| Ok(values.get(row).map(i64::from)))
}

/// Whole numbers in the order of doubles: NaN is the last.
pub(crate) fn place_of_double(call: &Call<'_>) -> Result<ArrayRef> {
    rows!(call.longs, |x: double| {
        let bits = if x.is_nan() { f64::NAN.to_bits() as i64 } else { x.to_bits() as i64 };
        Ok(Some(if bits < 0 { bits ^ i64::MAX } else { bits }))
    })
}

pub(crate) fn double_of_place(call: &Call<'_>) -> Result<ArrayRef> {
    rows!(call.doubles, |place: long| {
        Ok(Some(f64::from_bits((if place < 0 { place ^ i64::MAX } else { place }) as u64)))
    })
}

/// The arrays of groups, of which those without values are empty.
pub(crate) fn list_or_empty(call: &Call<'_>) -> Result<ArrayRef> {
    let list = call.list(0)?;
    let column = call.column(0)?;
    if !column.constant && column.array.null_count() == 0 {
        return Ok(Arc::clone(&column.array));
    }
    let mut picks = Picks::of(&[list.values()]);
    for row in 0..call.rows {
        picks.pick_all(0, list.get(row).into_iter().flatten());
        picks.end(true);
    }
    picks.finish()
}

/// `sorted_by_fields(rows, descending, nulls first, …)`: the first field of each array's structs, in the order of the other fields.
pub(crate) fn sorted_by_fields(call: &Call<'_>) -> Result<ArrayRef> {
    let list = call.list(0)?;
    let (values, keys) =
        list.values().as_struct().columns().split_first().ok_or_else(|| engine("no fields"))?;
    let flag = |at: usize| -> Result<bool> { Ok(call.boolean(at)?.get(0) == Some(true)) };
    let fields = keys.iter().enumerate().map(|(at, key)| {
        let options = SortOptions { descending: flag(1 + 2 * at)?, nulls_first: flag(2 + 2 * at)? };
        Ok(SortField::new_with_options(key.data_type().clone(), options))
    });
    let keys = RowConverter::new(fields.collect::<Result<_>>()?)?.convert_columns(keys)?;
    let mut picks = Picks::of(&[values]);
    for row in 0..call.rows {
        picks.pick_all(0, in_order(list.get(row), &keys).into_iter());
        picks.end(true);
    }
    picks.finish()
}

fn in_order(group: Option<std::ops::Range<usize>>, keys: &Rows) -> Vec<usize> {
    let mut places: Vec<usize> = group.into_iter().flatten().collect();
    places.sort_by_key(|at| keys.row(*at));
    places
}

/// What is asked for in a row: one share, or several.
fn shares(call: &Call<'_>, row: usize) -> Result<Vec<f64>> {
    let column = call.column(1)?;
    let found = if matches!(column.array.data_type(), DataType::List(_)) {
        let list = call.list(1)?;
        let values = list.values().as_primitive::<Float64Type>();
        list.get(row).into_iter().flatten().map(|at| values.value(at)).collect()
    } else {
        Vec::from_iter(call.double(1)?.get(row))
    };
    match found.iter().find(|share| !(0.0..=1.0).contains(*share)) {
        Some(share) => {
            Err(invalid_parameter("DOUBLE", "percentile", "percentage", &share.to_string()).into())
        }
        None => Ok(found),
    }
}

/// Values of groups, one or a list for each row; nothing where a group has none.
fn answers(call: &Call<'_>, found: Vec<Option<Vec<usize>>>, values: &ArrayRef) -> Result<ArrayRef> {
    let flat = UInt64Array::from_iter_values(found.iter().flatten().flatten().map(|at| *at as u64));
    if let DataType::List(item) = call.result {
        let values = take(values, &flat, None)?;
        let offsets = OffsetBuffer::from_lengths(found.iter().map(|all| all.as_ref().map_or(0, Vec::len)));
        let nulls = arrow::buffer::NullBuffer::from_iter(found.iter().map(Option::is_some));
        let values = crate::conform::conform(values, item.data_type())?;
        return Ok(Arc::new(ListArray::try_new(Arc::clone(item), offsets, values, Some(nulls))?));
    }
    let one: UInt64Array = found.iter().map(|all| all.as_ref()?.first().map(|at| *at as u64)).collect();
    Ok(take(values, &one, None)?)
}

/// `percentile_of(values, shares, descending, method)`. The values are doubles, or structs of a double and its frequency.
pub(crate) fn percentile_of(call: &Call<'_>) -> Result<ArrayRef> {
    let list = call.list(0)?;
    let (descending, method) = (call.boolean(2)?.get(0) == Some(true), call.option(3)?);
    let (numbers, frequencies) = match list.values().as_struct_opt() {
        Some(pairs) => (pairs.column(0), Some(pairs.column(1).as_primitive::<Int64Type>())),
        None => (list.values(), None),
    };
    let numbers = numbers.as_primitive::<Float64Type>();
    let frequency = |at: usize| frequencies.map_or(1, |all| if all.is_valid(at) { all.value(at) } else { 0 });
    let (mut values, mut found) = (Vec::new(), Vec::with_capacity(call.rows));
    for row in 0..call.rows {
        let group = list.get(row).into_iter().flatten().map(|at| (numbers.value(at), frequency(at)));
        let mut group: Vec<(f64, i64)> = group.filter(|(_, frequency)| *frequency != 0).collect();
        if let Some((_, negative)) = group.iter().find(|(_, frequency)| *frequency < 0) {
            let message = format!("a frequency of `percentile` cannot be {negative}");
            return Err(runtime("NEGATIVE_VALUES_IN_FREQUENCY_EXPRESSION", "22003", message).into());
        }
        group.sort_unstable_by(|(a, _), (b, _)| if descending { b.total_cmp(a) } else { a.total_cmp(b) });
        let mut count = 0i64;
        for (_, frequency) in &mut group {
            count = count.saturating_add(*frequency);
            *frequency = count;
        }
        let start = values.len();
        let shares = shares(call, row)?.into_iter().filter(|_| count > 0);
        values.extend(shares.map(|share| percentile(&group, share, method)));
        found.push((values.len() > start).then(|| (start..values.len()).collect()));
    }
    let values = Float64Array::from(values);
    let one = if let DataType::List(item) = call.result { item.data_type() } else { call.result };
    let values: ArrayRef = match one {
        DataType::Duration(_) => Arc::new(values.unary::<_, DurationMicrosecondType>(|x| x as i64)),
        DataType::Interval(_) => Arc::new(values.unary::<_, IntervalYearMonthType>(|x| x as i32)),
        _ => Arc::new(values),
    };
    answers(call, found, &values)
}

/// Of at least one value, in order, each with the count of rows up to it.
fn percentile(group: &[(f64, i64)], share: f64, method: Option<&str>) -> f64 {
    let count = group[group.len() - 1].1 as f64;
    let at =
        |place: f64| group[group.partition_point(|(_, end)| *end as f64 <= place).min(group.len() - 1)].0;
    let place = (count - 1.0) * share;
    let (low, high) = (place.floor(), place.ceil());
    let (a, b) = (at(low), at(high));
    match method {
        Some("discrete") => at((count * share).ceil() - 1.0),
        _ if method == Some("lower") || low == high || a == b => a,
        _ => (high - place) * a + (place - low) * b,
    }
}

/// The smallest value that so large a share of the group does not exceed.
pub(crate) fn quantile_of(call: &Call<'_>) -> Result<ArrayRef> {
    let list = call.list(0)?;
    let keys = comparable(&[list.values()])?;
    let mut found = Vec::with_capacity(call.rows);
    for row in 0..call.rows {
        let (places, wanted) = (in_order(list.get(row), &keys[0]), shares(call, row)?);
        let at =
            |share: f64| places[((share * places.len() as f64).ceil() as usize).clamp(1, places.len()) - 1];
        found.push((!places.is_empty() && !wanted.is_empty()).then(|| wanted.into_iter().map(at).collect()));
    }
    answers(call, found, list.values())
}

/// For each group, where the values that it has most often stand, the smallest first.
fn modes(call: &Call<'_>) -> Result<Vec<Vec<usize>>> {
    let list = call.list(0)?;
    let keys = comparable(&[list.values()])?;
    let of_group = |row: usize| {
        let places = in_order(list.get(row), &keys[0]);
        let runs = || places.chunk_by(|a, b| keys[0].row(*a) == keys[0].row(*b));
        let most = runs().map(<[usize]>::len).max();
        runs().filter(|run| Some(run.len()) == most).map(|run| run[0]).collect::<Vec<_>>()
    };
    Ok((0..call.rows).map(of_group).collect())
}

/// `mode_of(values, largest)`
pub(crate) fn mode_of(call: &Call<'_>) -> Result<ArrayRef> {
    let largest = call.boolean(1)?.get(0) == Some(true);
    let one = |all: &Vec<usize>| (if largest { all.last() } else { all.first() }).map(|at| *at as u64);
    Ok(take(call.list(0)?.values(), &modes(call)?.iter().map(one).collect::<UInt64Array>(), None)?)
}

pub(crate) fn modes_of(call: &Call<'_>) -> Result<ArrayRef> {
    answers(call, modes(call)?.into_iter().map(Some).collect(), call.list(0)?.values())
}

/// The streaming histogram of Ben-Haim and Tom-Tov: each value is a bin, and the two nearest merge while there are too many.
pub(crate) fn histogram_of(call: &Call<'_>) -> Result<ArrayRef> {
    use arrow::array::{Float64Array, StructArray};
    let (lists, counts) = (call.list(0)?, call.int(1)?);
    let values = lists.values().as_primitive::<Float64Type>();
    let mut all = Vec::new();
    for row in 0..call.rows {
        let (most, mut bins) = (counts.get(row).unwrap_or(0).max(1) as usize, Vec::<(f64, f64)>::new());
        for value in lists.get(row).into_iter().flatten().map(|at| values.value(at)) {
            match bins.binary_search_by(|(centre, _)| centre.total_cmp(&value)) {
                Ok(at) => bins[at].1 += 1.0,
                Err(at) => bins.insert(at, (value, 1.0)),
            }
            let gap = |at: &usize| bins[*at].0 - bins[at - 1].0;
            if bins.len() > most
                && let Some(at) = (1..bins.len()).min_by(|a, b| gap(a).total_cmp(&gap(b)))
            {
                let ((right, more), (left, height)) = (bins.remove(at), bins[at - 1]);
                bins[at - 1] = ((left * height + right * more) / (height + more), height + more);
            }
        }
        all.push(bins);
    }
    let (centres, heights): (Vec<f64>, Vec<f64>) = all.iter().flatten().copied().unzip();
    let columns = [("x", centres), ("y", heights)]
        .map(|(name, values)| (name, Arc::new(Float64Array::from(values)) as ArrayRef));
    let bins: ArrayRef = Arc::new(StructArray::try_from(columns.to_vec())?);
    let (mut picks, mut places) = (super::lists::Picks::of(&[&bins]), 0..);
    for bins in &all {
        picks.pick_all(0, places.by_ref().take(bins.len()));
        picks.end(!bins.is_empty());
    }
    picks.finish()
}

/// `percentile_frequency(index, shares, count)`: NULL unless a percentile may need the value at this index of its sorted group.
/// A value that is kept also stands for the dropped ones before it, so all keep their indexes, from either end.
pub(crate) fn percentile_frequency(call: &Call<'_>) -> Result<ArrayRef> {
    let indexes = call.long(0)?;
    let counts = call.long(2)?;
    let shares = if call.rows == 0 { Vec::new() } else { shares(call, 0)? };
    let mut kept: Vec<i64> = Vec::new();

    call.longs(|row| {
        let Some((index, last)) = indexes.get(row).zip(counts.get(row).map(|count| count - 1)) else {
            return Ok(None);
        };
        if kept.last() != Some(&last) {
            let places = shares
                .iter()
                .map(|share| (last as f64 * share) as i64)
                .flat_map(|place| place - 1..=place + 1);
            kept.clear();
            kept.extend(
                places.flat_map(|place| [place, last - place]).filter(|place| (0..last).contains(place)),
            );
            kept.extend([-1, last]);
            kept.sort_unstable();
            kept.dedup();
        }
        Ok(kept.binary_search(&index).ok().filter(|at| *at > 0).map(|at| index - kept[at - 1]))
    })
}

/// `pivot_cells(entries, keys)`: for each of the constant keys, the value of the entry that has it.
pub(crate) fn pivot_cells(call: &Call<'_>) -> Result<ArrayRef> {
    let lists = call.list(0)?;
    let entries = lists.values().as_struct();
    let wanted = call.list(1)?;
    let keys = comparable(&[entries.column(0), wanted.values()])?;

    let wanted = (0..call.rows).find_map(|row| wanted.get(row)).unwrap_or_default();
    let mut columns: HashMap<_, Vec<usize>> = HashMap::new();
    wanted
        .clone()
        .enumerate()
        .for_each(|(column, at)| columns.entry(keys[1].row(at)).or_default().push(column));

    let mut picks = vec![0u32; call.rows * wanted.len()];
    let mut is_filled = BooleanBufferBuilder::new(picks.len());
    is_filled.append_n(picks.len(), false);
    for row in 0..call.rows {
        for entry in lists.get(row).into_iter().flatten() {
            for column in columns.get(&keys[0].row(entry)).into_iter().flatten() {
                picks[row * wanted.len() + column] = entry as u32;
                is_filled.set_bit(row * wanted.len() + column, true);
            }
        }
    }

    let cells =
        take(entries.column(1), &UInt32Array::new(picks.into(), Some(is_filled.finish().into())), None)?;
    let item = Arc::new(Field::new_list_field(cells.data_type().clone(), true));
    Ok(Arc::new(ListArray::try_new(
        item,
        OffsetBuffer::from_lengths(std::iter::repeat_n(wanted.len(), call.rows)),
        cells,
        None,
    )?))
}

/// The sum of a list's doubles, or with a flag their mean.
pub(crate) fn sum_in_order(call: &Call<'_>) -> Result<ArrayRef> {
    let list = call.list(0)?;
    let is_mean = call.boolean(1)?;
    let values = list.values().as_primitive::<Float64Type>();

    call.doubles(|row| {
        let places = list.get(row).unwrap_or_default().filter(|at| values.is_valid(*at));
        let (sum, count) = places.fold((0.0, 0.0), |(sum, count), at| (sum + values.value(at), count + 1.0));
        Ok((count > 0.0).then(|| if is_mean.get(row) == Some(true) { sum / count } else { sum }))
    })
}
