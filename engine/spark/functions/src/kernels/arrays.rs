//! Arrays: made, read, sorted, cut.

use super::lists::{Picks, comparable, has_value};
use crate::call::{Call, rows};
use crate::error::{Result, array_index, engine, index_of_zero, invalid_parameter, runtime};
use crate::text::{Cells, Style};
use crate::time::zone::Zone;
use arrow::array::*;
use arrow::compute::take;
use arrow::datatypes::*;
use std::sync::Arc;

/// `array(a, b, …)`
pub(crate) fn array(call: &Call<'_>) -> Result<ArrayRef> {
    let sources: Vec<&ArrayRef> = call.columns.iter().map(|column| &column.array).collect();
    let mut picks = Picks::of(&sources);
    for row in 0..call.rows {
        call.columns.iter().enumerate().for_each(|(at, column)| picks.pick(at, column.row(row)));
        picks.end(true);
    }
    picks.finish()
}

/// The size of an array or a map.
pub(crate) fn size(call: &Call<'_>) -> Result<ArrayRef> {
    if matches!(call.column(0)?.array.data_type(), DataType::Map(..)) {
        return rows!(call.ints, |map: map| Ok(Some(map.len() as i32)));
    }
    rows!(call.ints, |list: list| Ok(Some(list.len() as i32)))
}

/// One element of each row's array; `which` says where it stands, from 0.
fn element(call: &Call<'_>, which: impl Fn(usize, usize) -> Result<Option<usize>>) -> Result<ArrayRef> {
    let list = call.list(0)?;
    let mut found: Vec<Option<u32>> = Vec::with_capacity(call.rows);
    for row in 0..call.rows {
        let place = match list.get(row) {
            Some(range) => which(row, range.len())?.map(|at| (range.start + at) as u32),
            None => None,
        };
        found.push(place);
    }
    Ok(take(list.values(), &UInt32Array::from(found), None)?)
}

/// `a[i]`, from 0.
pub(crate) fn get_item(call: &Call<'_>) -> Result<ArrayRef> {
    let index = call.int(1)?;
    element(call, |row, size| {
        let Some(index) = index.get(row) else { return Ok(None) };
        match usize::try_from(index).ok().filter(|at| *at < size) {
            None if call.ansi => Err(array_index(index.into(), size, false)),
            at => Ok(at),
        }
    })
}

/// The same, and NULL where there is none.
pub(crate) fn get(call: &Call<'_>) -> Result<ArrayRef> {
    let index = call.int(1)?;
    element(call, |row, size| {
        Ok(index.get(row).and_then(|at| usize::try_from(at).ok()).filter(|at| *at < size))
    })
}

/// `element_at(a, i, mode)`, from 1, or from the end below zero.
pub(crate) fn element_at(call: &Call<'_>) -> Result<ArrayRef> {
    let (index, try_) = (call.int(1)?, call.option(2)? == Some("try"));
    element(call, |row, size| {
        let Some(index) = index.get(row) else { return Ok(None) };
        if index == 0 {
            return Err(index_of_zero());
        }
        let at = if index > 0 { i64::from(index) - 1 } else { size as i64 + i64::from(index) };
        match usize::try_from(at).ok().filter(|at| *at < size) {
            None if call.ansi && !try_ => Err(array_index(index.into(), size, true)),
            at => Ok(at),
        }
    })
}

fn extreme(call: &Call<'_>, largest: bool) -> Result<ArrayRef> {
    let list = call.list(0)?;
    let keys = comparable(&[list.values()])?;
    element(call, |row, _| {
        let Some(range) = list.get(row) else { return Ok(None) };
        let places = range.clone().filter(|at| has_value(list.values(), *at));
        let found = if largest {
            places.max_by_key(|at| keys[0].row(*at))
        } else {
            places.min_by_key(|at| keys[0].row(*at))
        };
        Ok(found.map(|at| at - range.start))
    })
}

/// `greatest` and `least`, of which NULL is neither. The first of equal values counts.
pub(crate) fn extreme_argument<const LARGEST: bool>(call: &Call<'_>) -> Result<ArrayRef> {
    let sources: Vec<&ArrayRef> = call.columns.iter().map(|column| &column.array).collect();
    let (keys, mut picks) = (comparable(&sources)?, Picks::of(&sources));
    for row in 0..call.rows {
        let given = (0..sources.len()).filter(|at| !call.columns[*at].is_null(row));
        let key = |at: &usize| keys[*at].row(call.columns[*at].row(row));
        match if LARGEST { given.rev().max_by_key(key) } else { given.min_by_key(key) } {
            Some(at) => picks.pick(at, call.columns[at].row(row)),
            None => picks.pick_null(),
        }
    }
    picks.into_values()
}

/// `array_binary_search(sorted, x)`: where it stands from 0, else -1 less the place where it would.
pub(crate) fn binary_search(call: &Call<'_>) -> Result<ArrayRef> {
    let (list, value) = (call.list(0)?, call.column(1)?);
    let keys = comparable(&[list.values(), &value.array])?;
    let keys: [Vec<_>; 2] = [keys[0].iter().collect(), keys[1].iter().collect()];
    call.ints(|row| {
        let range = list.get(row).filter(|_| !value.is_null(row));
        let found = range.map(|range| keys[0][range].binary_search(&keys[1][value.row(row)]));
        Ok(found.map(|found| found.map_or_else(|place| -1 - place as i32, |place| place as i32)))
    })
}

pub(crate) fn array_max(call: &Call<'_>) -> Result<ArrayRef> {
    extreme(call, true)
}

pub(crate) fn array_min(call: &Call<'_>) -> Result<ArrayRef> {
    extreme(call, false)
}

/// Each array with its elements in another order, or fewer of them.
pub(super) fn rearranged(
    call: &Call<'_>,
    mut order: impl FnMut(usize, Vec<usize>) -> Result<Option<Vec<usize>>>,
) -> Result<ArrayRef> {
    let list = call.list(0)?;
    let mut picks = Picks::of(&[list.values()]);
    for row in 0..call.rows {
        let found = match list.get(row) {
            Some(range) => order(row, range.collect())?,
            None => None,
        };
        picks.end_with(found);
    }
    picks.finish()
}

impl Picks {
    fn end_with(&mut self, found: Option<Vec<usize>>) {
        let valid = found.is_some();
        self.pick_all(0, found.into_iter().flatten());
        self.end(valid);
    }
}

/// `sort_array(a, ascending)`: NULLs first ascending, last descending.
pub(crate) fn sort_array(call: &Call<'_>) -> Result<ArrayRef> {
    let (list, ascending) = (call.list(0)?, call.boolean(1)?);
    let keys = comparable(&[list.values()])?;
    rearranged(call, |row, mut places| {
        let Some(ascending) = ascending.get(row) else { return Ok(None) };
        places.sort_by(|a, b| keys[0].row(*a).cmp(&keys[0].row(*b)));
        if !ascending {
            places.reverse();
        }
        Ok(Some(places))
    })
}

/// `array_sort(a)`: NULLs last.
pub(crate) fn array_sort(call: &Call<'_>) -> Result<ArrayRef> {
    let list = call.list(0)?;
    let keys = comparable(&[list.values()])?;
    rearranged(call, |_, mut places| {
        places.sort_by_key(|at| (list.values().is_null(*at), keys[0].row(*at)));
        Ok(Some(places))
    })
}

pub(crate) fn reverse(call: &Call<'_>) -> Result<ArrayRef> {
    if call.is_text(0) {
        return rows!(call.texts, |s: text| Ok(Some(s.chars().rev().collect::<String>())));
    }
    if call.bytes(0).is_ok() {
        return rows!(call.octets, |b: bytes| Ok(Some(b.iter().rev().copied().collect::<Vec<_>>())));
    }
    rearranged(call, |_, places| Ok(Some(places.into_iter().rev().collect())))
}

pub(crate) fn array_compact(call: &Call<'_>) -> Result<ArrayRef> {
    let list = call.list(0)?;
    rearranged(call, |_, places| {
        Ok(Some(places.into_iter().filter(|at| has_value(list.values(), *at)).collect()))
    })
}

/// `slice(a, start, length)`, from 1 or from the end.
pub(crate) fn slice(call: &Call<'_>) -> Result<ArrayRef> {
    let (starts, lengths) = (call.int(1)?, call.int(2)?);
    rearranged(call, |row, places| {
        let (Some(start), Some(length)) = (starts.get(row), lengths.get(row)) else { return Ok(None) };
        if start == 0 {
            return Err(invalid_parameter("START", "slice", "start", "0").into());
        }
        let Ok(length) = usize::try_from(length) else {
            return Err(invalid_parameter("LENGTH", "slice", "length", &length.to_string())
                .with("length", length.to_string())
                .into());
        };
        let from = if start > 0 { i64::from(start) - 1 } else { places.len() as i64 + i64::from(start) };
        let from = usize::try_from(from).unwrap_or(usize::MAX);
        Ok(Some(places.into_iter().skip(from).take(length).collect()))
    })
}

/// `array_join(a, separator, instead of NULL)`
pub(crate) fn array_join(call: &Call<'_>) -> Result<ArrayRef> {
    let (list, separators) = (call.list(0)?, call.text(1)?);
    let nulls = if call.has(2) { Some(call.text(2)?) } else { None };
    let texts = list.values().as_string::<i32>();
    call.texts(|row| {
        let (Some(range), Some(separator)) = (list.get(row), separators.get(row)) else { return Ok(None) };
        let instead = match &nulls {
            Some(nulls) => match nulls.get(row) {
                Some(text) => Some(text),
                None => return Ok(None),
            },
            None => None,
        };
        let parts = range.filter_map(|at| if texts.is_valid(at) { Some(texts.value(at)) } else { instead });
        Ok(Some(parts.collect::<Vec<_>>().join(separator)))
    })
}

/// `array_repeat(x, n)`
pub(crate) fn array_repeat(call: &Call<'_>) -> Result<ArrayRef> {
    let (value, counts) = (call.column(0)?, call.int(1)?);
    let mut picks = Picks::of(&[&value.array]);
    for row in 0..call.rows {
        let count = counts.get(row);
        picks.pick_all(0, (0..count.unwrap_or(0).max(0)).map(|_| value.row(row)));
        picks.end(count.is_some());
    }
    picks.finish()
}

/// `array_insert(a, position, x)`; from the end below zero, with NULLs where the array is too short. `LEGACY` puts -1
/// before the last element.
pub(crate) fn array_insert<const LEGACY: bool>(call: &Call<'_>) -> Result<ArrayRef> {
    let (list, positions, value) = (call.list(0)?, call.int(1)?, call.column(2)?);
    let mut picks = Picks::of(&[list.values(), &value.array]);
    for row in 0..call.rows {
        let (Some(range), Some(position)) = (list.get(row), positions.get(row)) else {
            picks.end(false);
            continue;
        };
        let size = range.len() as i64;
        match i64::from(position) {
            0 => return Err(index_of_zero()),
            at @ 1.. => {
                let before = (at - 1).min(size) as usize;
                picks.pick_all(0, range.clone().take(before));
                (size..at - 1).for_each(|_| picks.pick_null());
                picks.pick(1, value.row(row));
                picks.pick_all(0, range.skip(before));
            }
            at => {
                let before = size + at + i64::from(!LEGACY);
                if before < 0 {
                    picks.pick(1, value.row(row));
                    (before..0).for_each(|_| picks.pick_null());
                    picks.pick_all(0, range);
                } else {
                    picks.pick_all(0, range.clone().take(before as usize));
                    picks.pick(1, value.row(row));
                    picks.pick_all(0, range.skip(before as usize));
                }
            }
        }
        picks.end(true);
    }
    picks.finish()
}

/// Arrays one behind the other.
pub(crate) fn concat(call: &Call<'_>) -> Result<ArrayRef> {
    let lists = (0..call.columns.len()).map(|at| call.list(at)).collect::<Result<Vec<_>>>()?;
    let values: Vec<&ArrayRef> = lists.iter().map(|list| list.values()).collect();
    let mut picks = Picks::of(&values);
    for row in 0..call.rows {
        let found: Option<Vec<_>> = lists.iter().map(|list| list.get(row)).collect();
        let valid = found.is_some();
        for (at, range) in found.into_iter().flatten().enumerate() {
            picks.pick_all(at, range);
        }
        picks.end(valid);
    }
    picks.finish()
}

/// An array of arrays as one; NULL where one of them is.
pub(crate) fn flatten(call: &Call<'_>) -> Result<ArrayRef> {
    let list = call.list(0)?;
    let inner = list.values().as_list::<i32>();
    let offsets = inner.value_offsets();
    let mut picks = Picks::of(&[inner.values()]);
    for row in 0..call.rows {
        let range = list.get(row).filter(|range| range.clone().all(|at| inner.is_valid(at)));
        let valid = range.is_some();
        for at in range.into_iter().flatten() {
            picks.pick_all(0, offsets[at] as usize..offsets[at + 1] as usize);
        }
        picks.end(valid);
    }
    picks.finish()
}

/// `array_contains(a, x)`: NULL if it is not there, but a NULL is.
pub(crate) fn array_contains(call: &Call<'_>) -> Result<ArrayRef> {
    let (list, value) = (call.list(0)?, call.column(1)?);
    let elements = list.values();
    let wanted = crate::conform::conform(Arc::clone(&value.array), elements.data_type())?;
    let compare = arrow::array::make_comparator(
        &crate::keys::normalize(elements)?,
        &crate::keys::normalize(&wanted)?,
        Default::default(),
    )?;

    call.booleans(|row| {
        let Some(range) = list.get(row).filter(|_| !value.is_null(row)) else { return Ok(None) };
        let found = range.clone().any(|at| compare(at, value.row(row)).is_eq());
        let has_null = || elements.nulls().is_some_and(|nulls| range.clone().any(|at| nulls.is_null(at)));
        Ok((found || !has_null()).then_some(found))
    })
}

/// `array_position(a, x)`, from 1; 0 if it is not there.
pub(crate) fn array_position(call: &Call<'_>) -> Result<ArrayRef> {
    let (list, value) = (call.list(0)?, call.column(1)?);
    let keys = comparable(&[list.values(), &value.array])?;
    call.longs(|row| {
        let Some(mut range) = list.get(row).filter(|_| !value.is_null(row)) else { return Ok(None) };
        let wanted = keys[1].row(value.row(row));
        Ok(Some(range.position(|at| keys[0].row(at) == wanted).map_or(0, |at| at as i64 + 1)))
    })
}

pub(crate) fn array_remove(call: &Call<'_>) -> Result<ArrayRef> {
    let (list, value) = (call.list(0)?, call.column(1)?);
    let keys = comparable(&[list.values(), &value.array])?;
    rearranged(call, |row, places| {
        let wanted = keys[1].row(value.row(row));
        let kept = places.into_iter().filter(|at| keys[0].row(*at) != wanted).collect();
        Ok((!value.is_null(row)).then_some(kept))
    })
}

/// Arrays side by side, as structs; the longest counts.
pub(crate) fn arrays_zip(call: &Call<'_>) -> Result<ArrayRef> {
    let lists = (0..call.columns.len()).map(|at| call.list(at)).collect::<Result<Vec<_>>>()?;
    let mut columns: Vec<Picks> = lists.iter().map(|list| Picks::of(&[list.values()])).collect();
    let mut shape = Vec::with_capacity(call.rows);
    for row in 0..call.rows {
        let found: Option<Vec<_>> = lists.iter().map(|list| list.get(row)).collect();
        let longest = found.iter().flatten().map(|range| range.len()).max().unwrap_or(0);
        for (column, range) in columns.iter_mut().zip(found.iter().flatten()) {
            column.pick_all(0, range.clone());
            (range.len()..longest).for_each(|_| column.pick_null());
        }
        shape.push(found.map(|_| longest));
    }
    let DataType::List(item) = call.result else { return Err(engine("arrays_zip gives an array")) };
    let DataType::Struct(fields) = item.data_type() else { return Err(engine("arrays_zip gives structs")) };
    let columns = columns.into_iter().map(Picks::into_values).collect::<Result<Vec<_>>>()?;
    let size = shape.iter().flatten().sum();
    let values = StructArray::try_new_with_length(fields.clone(), columns, None, size)?;
    let offsets = arrow::buffer::OffsetBuffer::from_lengths(shape.iter().map(|size| size.unwrap_or(0)));
    let nulls = arrow::buffer::NullBuffer::from_iter(shape.iter().map(Option::is_some));
    let values: ArrayRef = Arc::new(values);
    Ok(Arc::new(ListArray::try_new(Arc::clone(item), offsets, values, Some(nulls))?))
}

/// `sequence(start, end, step)` of whole numbers.
pub(crate) fn sequence(call: &Call<'_>) -> Result<ArrayRef> {
    let (starts, ends) = (call.long(0)?, call.long(1)?);
    let steps = if call.has(2) { Some(call.long(2)?) } else { None };
    let mut builder = ListBuilder::new(Int64Builder::new());
    for row in 0..call.rows {
        let step = match &steps {
            Some(steps) => steps.get(row),
            None => starts.get(row).zip(ends.get(row)).map(|(start, end)| if start <= end { 1 } else { -1 }),
        };
        let (Some(start), Some(end), Some(step)) = (starts.get(row), ends.get(row), step) else {
            builder.append_null();
            continue;
        };
        check_step(start, end, step)?;
        let mut at = start;
        while step > 0 && at <= end || step < 0 && at >= end || step == 0 {
            builder.values().append_value(at);
            match at.checked_add(step).filter(|_| step != 0) {
                Some(next) => at = next,
                None => break,
            }
        }
        builder.append(true);
    }
    Ok(Arc::new(builder.finish()))
}

/// A sequence has to lead from its start to its end.
pub(crate) fn check_step(start: i64, end: i64, step: i64) -> Result<()> {
    let leads = step > 0 && start <= end || step < 0 && start >= end || step == 0 && start == end;
    if !leads {
        let message = format!("no sequence leads from {start} to {end} by {step}");
        return Err(runtime("INVALID_SEQUENCE_BOUNDARIES", "22023", message).into());
    }
    let count = if step == 0 { 1 } else { (end.abs_diff(start)) / step.unsigned_abs() + 1 };
    if count > 2_147_483_632 {
        let message = format!("a sequence of {count} elements is too long for an array");
        let condition = runtime("COLLECTION_SIZE_LIMIT_EXCEEDED.PARAMETER", "54000", message);
        return Err(condition
            .with("numberOfElements", count.to_string())
            .with("functionName", "`sequence`")
            .into());
    }
    Ok(())
}

/// Values as `show()` writes them.
pub(crate) fn shown(call: &Call<'_>) -> Result<ArrayRef> {
    let column = call.column(0)?;
    let units = call.option(1)?.unwrap_or_default().to_owned();
    let zone: Zone = call.zone()?;
    let cells = Cells::new(column.array.as_ref(), Style::Shown, &zone, &mut crate::text::read_units(&units))?;
    let cells = cells.spelled(crate::text::Spelling::of(call));
    call.texts(|row| {
        let mut text = String::new();
        cells.write(column.row(row), &mut text);
        Ok(Some(text))
    })
}

/// A value in the form that its type has here.
pub(crate) fn plain(call: &Call<'_>) -> Result<ArrayRef> {
    Ok(Arc::clone(&call.column(0)?.array))
}

/// Each element as a struct that begins with its position; the fields of a map's entries follow, else the element.
pub(crate) fn with_positions(call: &Call<'_>) -> Result<ArrayRef> {
    let DataType::List(item) = call.result else { return Err(engine("posexplode gives an array")) };
    let DataType::Struct(fields) = item.data_type() else { return Err(engine("posexplode gives structs")) };
    let list = call.list(0)?;
    let (mut picks, mut positions) = (Picks::of(&[list.values()]), Int32Builder::new());
    let mut sizes = Vec::with_capacity(call.rows);
    for row in 0..call.rows {
        let range = list.get(row);
        picks.pick_all(0, range.clone().into_iter().flatten());
        (0..range.as_ref().map_or(0, |range| range.len())).for_each(|at| positions.append_value(at as i32));
        sizes.push(range.map(|range| range.len()));
    }
    let elements = picks.into_values()?;
    let mut columns: Vec<ArrayRef> = vec![Arc::new(positions.finish())];
    match elements.as_struct_opt() {
        Some(entries) if fields.len() > 2 => columns.extend(entries.columns().iter().cloned()),
        _ => columns.push(elements),
    }
    let size = sizes.iter().flatten().sum();
    let values: ArrayRef = Arc::new(StructArray::try_new_with_length(fields.clone(), columns, None, size)?);
    let offsets = arrow::buffer::OffsetBuffer::from_lengths(sizes.iter().map(|size| size.unwrap_or(0)));
    let nulls = arrow::buffer::NullBuffer::from_iter(sizes.iter().map(Option::is_some));
    Ok(Arc::new(ListArray::try_new(Arc::clone(item), offsets, values, Some(nulls))?))
}
