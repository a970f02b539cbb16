//! Lambdas over the elements of whole columns.

use super::{Kind, captures};
use crate::conform::plain;
use crate::error::{Result, engine, runtime};
use crate::kernels::lists::{Picks, comparable};
use crate::kernels::maps;
use arrow::array::*;
use arrow::compute::{concat, interleave, take};
use arrow::datatypes::{DataType, Field, FieldRef, Int32Type};
use datafusion::logical_expr::{ColumnarValue, HigherOrderFunctionArgs, LambdaArgument, ValueOrLambda};
use std::collections::HashMap;
use std::ops::Range;
use std::sync::Arc;

/// A lambda takes some 50 bytes for each element at work.
const ELEMENTS_MAX: usize = 1 << 18;

/// What each lambda is given, of the types of the values before them.
pub(super) fn parameters(kind: Kind, types: &[&DataType]) -> Result<Vec<Vec<FieldRef>>> {
    let field = |data_type: &DataType| Arc::new(Field::new("", data_type.clone(), true));
    let element = |at: usize| match types.get(at) {
        Some(DataType::List(item)) => Ok(field(item.data_type())),
        other => Err(engine(format!("{other:?} instead of an array"))),
    };
    let entry = |at: usize| match types.get(at) {
        Some(DataType::Map(entries, _)) => match entries.data_type() {
            DataType::Struct(fields) if fields.len() == 2 => {
                Ok((field(fields[0].data_type()), field(fields[1].data_type())))
            }
            other => Err(engine(format!("a map of {other}"))),
        },
        other => Err(engine(format!("{other:?} instead of a map"))),
    };
    let index = field(&DataType::Int32);
    let mut lambdas = match kind {
        Kind::Transform | Kind::Filter => vec![vec![element(0)?, index]],
        Kind::Exists | Kind::Forall => vec![vec![element(0)?]],
        Kind::ArraySort => vec![vec![element(0)?, element(0)?]],
        Kind::Aggregate => {
            let start = field(types.get(1).copied().unwrap_or(&DataType::Null));
            vec![vec![Arc::clone(&start), element(0)?], vec![start]]
        }
        Kind::ZipWith => vec![vec![element(0)?, element(1)?]],
        Kind::MapFilter | Kind::TransformKeys | Kind::TransformValues => {
            let (key, value) = entry(0)?;
            vec![vec![key, value]]
        }
        Kind::MapZipWith => {
            let ((key, left), (_, right)) = (entry(0)?, entry(1)?);
            vec![vec![key, left, right]]
        }
    };

    for at in kind.shape().0..types.len() {
        let item = Field::new_list_field(element(at)?.data_type().clone(), true);
        lambdas[0].push(field(&DataType::ListView(Arc::new(item))));
    }
    Ok(lambdas)
}

/// Values with all their rows, in order.
struct Values(Vec<ArrayRef>);

impl Values {
    fn of(args: &HigherOrderFunctionArgs) -> Result<Self> {
        let values = args.args.iter().map_while(|argument| match argument {
            ValueOrLambda::Value(value) => Some(value),
            ValueOrLambda::Lambda(_) => None,
        });
        // The type of the result and the settings stand in front.
        let arrays = values.skip(2).map(|value| plain(value.to_array(args.number_rows)?));
        Ok(Self(arrays.collect::<Result<_>>()?))
    }

    fn get(&self, at: usize) -> Result<&ArrayRef> {
        self.0.get(at).ok_or_else(|| engine("a function with lambdas misses a value"))
    }
}

/// Where the elements of each row lie; nothing for a NULL.
fn ranges(array: &ArrayRef) -> Vec<Option<Range<usize>>> {
    let offsets = match array.data_type() {
        DataType::Map(..) => array.as_map().value_offsets(),
        _ => array.as_list::<i32>().value_offsets(),
    };
    let range = |row: usize| array.is_valid(row).then(|| offsets[row] as usize..offsets[row + 1] as usize);
    (0..array.len()).map(range).collect()
}

/// The body of the lambda at `at` over parameters of one length, of which each belongs to a row of the batch.
fn evaluate(
    args: &HigherOrderFunctionArgs,
    at: usize,
    parameters: &[ArrayRef],
    rows: &[u32],
) -> Result<ArrayRef> {
    let mut lambdas = args.args.iter().filter_map(|argument| match argument {
        ValueOrLambda::Lambda(lambda) => Some(lambda),
        ValueOrLambda::Value(_) => None,
    });
    let lambda = lambdas.nth(at).ok_or_else(|| engine("a function misses its lambda"))?;

    let mut parameters = parameters.to_vec();
    for argument in args.args.iter().skip_while(|argument| matches!(argument, ValueOrLambda::Value(_))) {
        if let (0, ValueOrLambda::Value(arrays)) = (at, argument) {
            parameters.push(captures::view_of(arrays, rows)?);
        }
    }

    // DataFusion shows the captured columns only during an evaluation, so the first is given up if they are large.
    let mut chunks = Vec::new();
    let whole = evaluate_once(lambda, &parameters, rows, |columns| {
        chunks = captures::chunks(columns, rows);
        chunks.is_empty()
    });
    if chunks.is_empty() {
        return whole;
    }

    let of_chunk = |chunk: Range<usize>| {
        let parameters = Vec::from_iter(parameters.iter().map(|all| all.slice(chunk.start, chunk.len())));
        evaluate_once(lambda, &parameters, &rows[chunk], |_| true)
    };
    let parts: Vec<_> = chunks.into_iter().map(of_chunk).collect::<Result<_>>()?;
    Ok(concat(&Vec::from_iter(parts.iter().map(AsRef::as_ref)))?)
}

fn evaluate_once(
    lambda: &LambdaArgument,
    parameters: &[ArrayRef],
    rows: &[u32],
    captures_fit: impl FnOnce(&[ArrayRef]) -> bool,
) -> Result<ArrayRef> {
    let given: Vec<_> = parameters.iter().map(|parameter| move || Ok(Arc::clone(parameter))).collect();
    let given: Vec<&dyn Fn() -> datafusion::error::Result<ArrayRef>> =
        given.iter().map(|given| given as &dyn Fn() -> _).collect();
    let places = UInt32Array::from(rows.to_vec());
    let found = lambda.evaluate(&given, |columns| {
        if !captures_fit(columns) {
            return Err(engine("the columns of a lambda are too large").into());
        }
        columns.iter().map(|column| Ok(take(column, &places, None)?)).collect()
    })?;
    plain(found.into_array(rows.len())?)
}

/// The elements of all rows one behind the other: where they stand, their rows, their positions in them.
struct Flat {
    places: UInt32Array,
    rows: Vec<u32>,
    positions: ArrayRef,
}

fn flat(ranges: &[Option<Range<usize>>], first_row: usize) -> Flat {
    let (mut places, mut rows, mut positions) = (Vec::new(), Vec::new(), Vec::new());
    for (row, range) in (first_row..).zip(ranges) {
        for (position, at) in range.iter().cloned().flatten().enumerate() {
            places.push(at as u32);
            rows.push(row as u32);
            positions.push(position as i32);
        }
    }
    Flat { places: places.into(), rows, positions: Arc::new(Int32Array::from(positions)) }
}

pub(super) fn run(kind: Kind, args: &HigherOrderFunctionArgs) -> Result<ArrayRef> {
    let values = Values::of(args)?;
    let first = values.get(0)?;
    if *first.data_type() == DataType::Null {
        return Ok(new_null_array(args.return_field.data_type(), args.number_rows));
    }
    match kind {
        Kind::Aggregate => return aggregate(args, &values),
        Kind::ZipWith => return zip_with(args, &values),
        Kind::MapZipWith => return map_zip_with(args, &values),
        Kind::ArraySort => return array_sort(args, first),
        _ => {}
    }

    let ranges = ranges(first);
    let mut parts = Vec::new();
    let mut start = 0;
    let mut elements = 0;
    for end in 0..=ranges.len() {
        if elements >= ELEMENTS_MAX || end == ranges.len() {
            match by_element(kind, args, first, &ranges[start..end], start) {
                // The element that fails may stand behind the one that decides.
                Err(_) if matches!(kind, Kind::Exists | Kind::Forall) => {
                    return until_decided(args, first, kind == Kind::Exists);
                }
                part => parts.push(crate::conform::conform(part?, args.return_type())?),
            }
            start = end;
            elements = 0;
        }
        elements += ranges.get(end).and_then(Option::as_ref).map_or(0, Range::len);
    }
    Ok(concat(&Vec::from_iter(parts.iter().map(AsRef::as_ref)))?)
}

/// For the rows from `first_row` on, which have these `ranges`.
fn by_element(
    kind: Kind,
    args: &HigherOrderFunctionArgs,
    first: &ArrayRef,
    ranges: &[Option<Range<usize>>],
    first_row: usize,
) -> Result<ArrayRef> {
    let flat = flat(ranges, first_row);
    let elements = |column: &ArrayRef| take(column, &flat.places, None);
    let is_map = matches!(first.data_type(), DataType::Map(..));
    let parameters = match is_map {
        true => vec![elements(first.as_map().keys())?, elements(first.as_map().values())?],
        false if matches!(kind, Kind::Exists | Kind::Forall) => {
            vec![elements(first.as_list::<i32>().values())?]
        }
        false => vec![elements(first.as_list::<i32>().values())?, Arc::clone(&flat.positions)],
    };
    let found = evaluate(args, 0, &parameters, &flat.rows)?;
    let sizes: Vec<Option<usize>> = ranges.iter().map(|range| range.as_ref().map(Range::len)).collect();
    match kind {
        Kind::Transform => regrouped(found, &sizes),
        Kind::TransformKeys if last_key_wins(args) => {
            maps::last_wins(found, Arc::clone(&parameters[1]), &sizes)
        }
        Kind::TransformKeys => maps::build(found, Arc::clone(&parameters[1]), &sizes),
        Kind::TransformValues => maps::build(Arc::clone(&parameters[0]), found, &sizes),
        Kind::Filter | Kind::MapFilter => {
            let kept = found.as_boolean();
            let is_kept = |at: usize| kept.is_valid(at) && kept.value(at);
            let mut start = 0;
            let mut sides: Vec<Picks> = parameters.iter().map(|side| Picks::of(&[side])).collect();
            let mut left = Vec::with_capacity(sizes.len());
            for size in &sizes {
                let places: Vec<usize> =
                    (start..start + size.unwrap_or(0)).filter(|at| is_kept(*at)).collect();
                start += size.unwrap_or(0);
                sides.iter_mut().for_each(|side| side.pick_all(0, places.iter().copied()));
                left.push(size.map(|_| places.len()));
            }
            let mut sides = sides.into_iter().map(Picks::into_values).collect::<Result<Vec<_>>>()?;
            let second = sides.pop().ok_or_else(|| engine("a filter without parameters"))?;
            match sides.pop() {
                Some(keys) if is_map => maps::build(keys, second, &left),
                Some(elements) => regrouped(elements, &left),
                None => Err(engine("a filter without elements")),
            }
        }
        _ => {
            let answers = found.as_boolean();
            let mut start = 0;
            let found = sizes.iter().map(|size| {
                let range = start..start + (*size)?;
                start = range.end;
                decided(range.map(|at| answers.is_valid(at).then(|| answers.value(at))), kind == Kind::Exists)
            });
            Ok(Arc::new(found.collect::<BooleanArray>()))
        }
    }
}

/// What the settings in front of the arguments say of keys that stand twice.
fn last_key_wins(args: &HigherOrderFunctionArgs) -> bool {
    let Some(ValueOrLambda::Value(ColumnarValue::Scalar(settings))) = args.args.get(1) else { return false };
    settings.try_as_str().flatten().is_some_and(|settings| settings.contains(",last"))
}

/// `exists` is true with one true, `forall` false with one false; else a NULL leaves it open.
fn decided(mut answers: impl Iterator<Item = Option<bool>> + Clone, exists: bool) -> Option<bool> {
    if answers.clone().any(|answer| answer == Some(exists)) {
        return Some(exists);
    }
    (!answers.any(|answer| answer.is_none())).then_some(!exists)
}

/// `exists` or `forall` element by element, for the rows that are still open.
fn until_decided(args: &HigherOrderFunctionArgs, list: &ArrayRef, exists: bool) -> Result<ArrayRef> {
    let mut open: Vec<_> =
        ranges(list).into_iter().enumerate().filter_map(|(row, range)| Some((row, range?))).collect();
    let mut found: Vec<_> = (0..list.len()).map(|row| list.is_valid(row).then_some(!exists)).collect();
    loop {
        open.retain(|(row, rest)| !rest.is_empty() && found[*row] != Some(exists));
        if open.is_empty() {
            return Ok(Arc::new(BooleanArray::from(found)));
        }
        let places: UInt32Array =
            open.iter_mut().filter_map(|(_, rest)| rest.next()).map(|at| at as u32).collect();
        let rows: Vec<u32> = open.iter().map(|(row, _)| *row as u32).collect();
        let answers = evaluate(args, 0, &[take(list.as_list::<i32>().values(), &places, None)?], &rows)?;
        for (row, answer) in
            rows.iter().zip(answers.as_boolean()).filter(|(_, answer)| *answer != Some(!exists))
        {
            found[*row as usize] = answer;
        }
    }
}

fn regrouped(values: ArrayRef, sizes: &[Option<usize>]) -> Result<ArrayRef> {
    let offsets = arrow::buffer::OffsetBuffer::from_lengths(sizes.iter().map(|size| size.unwrap_or(0)));
    let nulls = arrow::buffer::NullBuffer::from_iter(sizes.iter().map(Option::is_some));
    let item = Arc::new(Field::new("item", values.data_type().clone(), true));
    Ok(Arc::new(ListArray::try_new(item, offsets, values, Some(nulls))?))
}

/// Element by element, all rows that still have one at a time.
fn aggregate(args: &HigherOrderFunctionArgs, values: &Values) -> Result<ArrayRef> {
    let (list, mut state) = (values.get(0)?, Arc::clone(values.get(1)?));
    let ranges = ranges(list);
    let elements = list.as_list::<i32>().values();
    let longest = ranges.iter().flatten().map(Range::len).max().unwrap_or(0);
    for step in 0..longest {
        let going = |(row, range): (usize, &Option<Range<usize>>)| {
            let range = range.as_ref().filter(|range| step < range.len())?;
            Some((row as u32, (range.start + step) as u32))
        };
        let (rows, places): (Vec<u32>, Vec<u32>) = ranges.iter().enumerate().filter_map(going).unzip();
        let before = take(&state, &UInt32Array::from(rows.clone()), None)?;
        let next = take(elements, &UInt32Array::from(places), None)?;
        let merged = crate::conform::conform(evaluate(args, 0, &[before, next], &rows)?, state.data_type())?;
        let mut sources: Vec<(usize, usize)> = (0..state.len()).map(|row| (0, row)).collect();
        rows.iter().enumerate().for_each(|(at, row)| sources[*row as usize] = (1, at));
        state = interleave(&[state.as_ref(), merged.as_ref()], &sources)?;
    }
    let finishes =
        args.args.iter().filter(|argument| matches!(argument, ValueOrLambda::Lambda(_))).count() > 1;
    let rows: Vec<u32> = (0..state.len() as u32).filter(|row| ranges[*row as usize].is_some()).collect();
    let found = take(&state, &UInt32Array::from(rows.clone()), None)?;
    let found = if finishes { evaluate(args, 1, &[found], &rows)? } else { found };
    let mut places = 0..;
    let places: UInt32Array = ranges.iter().map(|range| range.as_ref().and_then(|_| places.next())).collect();
    Ok(take(&found, &places, None)?)
}

/// Two arrays side by side; the shorter one goes on with NULLs.
fn zip_with(args: &HigherOrderFunctionArgs, values: &Values) -> Result<ArrayRef> {
    let (left, right) = (values.get(0)?, values.get(1)?);
    let pairs: Vec<_> = ranges(left).into_iter().zip(ranges(right)).map(|(a, b)| a.zip(b)).collect();
    let sizes: Vec<Option<usize>> =
        pairs.iter().map(|pair| pair.as_ref().map(|(a, b)| a.len().max(b.len()))).collect();
    let mut rows = Vec::new();
    let (mut a, mut b) = (Vec::new(), Vec::new());
    for (row, (pair, size)) in pairs.iter().zip(&sizes).enumerate() {
        let Some(((left, right), size)) = pair.as_ref().zip(*size) else { continue };
        for at in 0..size {
            rows.push(row as u32);
            a.push((at < left.len()).then(|| (left.start + at) as u32));
            b.push((at < right.len()).then(|| (right.start + at) as u32));
        }
    }
    let a = take(left.as_list::<i32>().values(), &UInt32Array::from(a), None)?;
    let b = take(right.as_list::<i32>().values(), &UInt32Array::from(b), None)?;
    regrouped(evaluate(args, 0, &[a, b], &rows)?, &sizes)
}

/// All keys of two maps, with the value that each has for them.
fn map_zip_with(args: &HigherOrderFunctionArgs, values: &Values) -> Result<ArrayRef> {
    let (left, right) = (values.get(0)?, values.get(1)?);
    let (a, b) = (left.as_map(), right.as_map());
    let keys = comparable(&[a.keys(), b.keys()])?;
    let mut picks = Picks::of(&[a.keys(), b.keys()]);
    let (mut rows, mut sizes, mut lefts, mut rights) = (Vec::new(), Vec::new(), Vec::new(), Vec::new());
    for (row, pair) in ranges(left).into_iter().zip(ranges(right)).map(|(a, b)| a.zip(b)).enumerate() {
        let Some((a, b)) = pair else {
            sizes.push(None);
            continue;
        };
        let others: HashMap<_, _> = b.clone().map(|at| (keys[1].row(at), at as u32)).collect();
        let own: HashMap<_, _> = a.clone().map(|at| (keys[0].row(at), at as u32)).collect();
        let start = rows.len();
        for at in a {
            picks.pick(0, at);
            lefts.push(Some(at as u32));
            rights.push(others.get(&keys[0].row(at)).copied());
            rows.push(row as u32);
        }
        for at in b.filter(|at| !own.contains_key(&keys[1].row(*at))) {
            picks.pick(1, at);
            lefts.push(None);
            rights.push(Some(at as u32));
            rows.push(row as u32);
        }
        sizes.push(Some(rows.len() - start));
    }
    let keys = picks.into_values()?;
    let lefts = take(a.values(), &UInt32Array::from(lefts), None)?;
    let rights = take(b.values(), &UInt32Array::from(rights), None)?;
    let found = evaluate(args, 0, &[Arc::clone(&keys), lefts, rights], &rows)?;
    maps::build(keys, found, &sizes)
}

/// A stable merge sort, bottom up. All merges of one level advance together, so that one call of the lambda serves them all.
fn array_sort(args: &HigherOrderFunctionArgs, list: &ArrayRef) -> Result<ArrayRef> {
    let ranges = ranges(list);
    let elements = list.as_list::<i32>().values();
    let mut order: Vec<u32> = (0..elements.len() as u32).collect();
    let (longest, mut width) = (ranges.iter().flatten().map(Range::len).max().unwrap_or(0), 1);
    while width < longest {
        let before = order.clone();
        let mut merges = Vec::new();
        for (row, range) in ranges.iter().enumerate().filter_map(|(row, range)| Some((row, range.clone()?))) {
            for start in range.clone().step_by(2 * width).filter(|start| start + width < range.end) {
                let (middle, end) = (start + width, range.end.min(start + 2 * width));
                merges.push(Merge { row: row as u32, next: start, left: start..middle, right: middle..end });
            }
        }
        while !merges.is_empty() {
            let heads = |run: fn(&Merge) -> usize| {
                take(
                    elements,
                    &UInt32Array::from_iter_values(merges.iter().map(|merge| before[run(merge)])),
                    None,
                )
            };
            let parameters = [heads(|merge| merge.right.start)?, heads(|merge| merge.left.start)?];
            let answers =
                evaluate(args, 0, &parameters, &Vec::from_iter(merges.iter().map(|merge| merge.row)))?;
            for (merge, answer) in merges.iter_mut().zip(answers.as_primitive::<Int32Type>()) {
                let null =
                    || runtime("COMPARATOR_RETURNS_NULL", "22004", "a comparison of `array_sort` gave NULL");
                merge.advance(answer.ok_or_else(null)? < 0, &before, &mut order);
            }
            merges.retain(|merge| !merge.left.is_empty());
        }
        width *= 2;
    }
    let mut picks = Picks::of(&[elements]);
    for range in ranges {
        picks.pick_all(0, range.clone().into_iter().flatten().map(|at| order[at] as usize));
        picks.end(range.is_some());
    }
    picks.finish()
}

/// What is left of two sorted runs, and where their next element goes.
struct Merge {
    row: u32,
    next: usize,
    left: Range<usize>,
    right: Range<usize>,
}

impl Merge {
    /// Moves the head of one run, and all of the other if that was its last.
    fn advance(&mut self, takes_right: bool, from: &[u32], to: &mut [u32]) {
        let (taken, other) =
            if takes_right { (&mut self.right, &mut self.left) } else { (&mut self.left, &mut self.right) };
        let head = taken.next();
        let rest = if Range::is_empty(taken) { std::mem::take(other) } else { 0..0 };
        for at in head.into_iter().chain(rest) {
            to[self.next] = from[at];
            self.next += 1;
        }
    }
}
