//! What people put around a table, and what must not be taken for it: totals, units and a cover sheet. Pure.

use super::address::cell_name;
use super::sheet::{Cell, Sheet};
use super::value::Value;
use crate::literal::columns::is_missing;
use datafusion::error::Result;
use std::collections::BTreeMap;

/// A row of units is compared with so many rows below it.
const SAMPLE_ROWS: usize = 100;
/// What a row of totals is called: whole words, and parts of words.
const TOTAL_WORDS: [&str; 5] = ["sum", "suma", "somme", "somma", "razem"];
const TOTAL_PARTS: [&str; 7] = ["total", "gesamt", "summe", "итог", "合计", "合計", "합계"];

/// Fails if a row has the sum of other cells of a column.
pub fn refuse_totals(sheet: &Sheet, first_cell: usize) -> Result<()> {
    let data = sheet.cells.get(first_cell..).unwrap_or_default();
    let Some(total) = total(sheet, data) else { return Ok(()) };
    let (Some(first), Some(last)) = (sheet.cells.first(), sheet.cells.last()) else { return Ok(()) };

    let columns = || sheet.cells.iter().map(|cell| cell.column);
    let (left, right) = (columns().min().unwrap_or(0), columns().max().unwrap_or(0));
    let range = |last_row| format!("{}:{}", cell_name(first.row, left), cell_name(last_row, right));
    Err(sheet.refusal(&format!(
        "{} is the sum of other cells of its column, so its row looks like totals. Say where the data is with the \
         option range: {} ends above that row, and {} has all rows",
        cell_name(total.row, total.column),
        range(total.row.saturating_sub(1)),
        range(last.row),
    )))
}

/// Fails if the first row has a number or a date, or the second has only text above such values.
pub fn refuse_unclear_header(sheet: &Sheet) -> Result<()> {
    let is_typed = |cell: &&Cell| matches!(sheet.value(cell), Value::Number(_) | Value::Moment(_));
    let is_given = |cell: &&Cell| match sheet.value(cell) {
        Value::Text(text) => !text.is_empty() && !is_missing(text),
        value => !matches!(value, Value::Error(_)),
    };
    let mut rows = sheet.rows(0);
    let (top, second) = (rows.next().unwrap_or_default(), rows.next().unwrap_or_default());
    if let Some(cell) = top.iter().find(is_typed) {
        return Err(sheet.refusal(&format!(
            "the first row may be no header, because {} is {}; say WITH (header false) or WITH (header true)",
            cell_name(cell.row, cell.column),
            sheet.value(cell).text()
        )));
    }
    if second.iter().any(|cell| is_typed(&cell)) {
        return Ok(());
    }

    let below = Vec::from_iter(rows.take(SAMPLE_ROWS).flatten().filter(is_given));
    let is_above_numbers = |unit: &&Cell| {
        let column = || below.iter().filter(|cell| cell.column == unit.column);
        column().count() > 1 && column().all(is_typed)
    };
    second.iter().filter(is_given).find(is_above_numbers).map_or(Ok(()), |unit| {
        Err(sheet.refusal(&format!(
            "the row below the header may hold units or further names, because {} has text above numbers or \
             dates; say WITH (ignoreAfterHeader 1), or WITH (header true) if it is data",
            cell_name(unit.row, unit.column)
        )))
    })
}

/// The numbers of a column.
#[derive(Debug, Clone, Copy, Default)]
struct Numbers {
    sum: f64,
    /// Those that are not 0.
    count: usize,
    last: Option<f64>,
    varies: bool,
}

impl Numbers {
    fn add(&mut self, number: f64) {
        self.sum += number;
        self.count += usize::from(number != 0.0);
        self.varies |= self.last.replace(number).is_some_and(|last| last != number);
    }
}

/// In 1, 2, 3 a sum is chance. So a row without a word for it has to be the last, and needs three summands.
fn total<'a>(sheet: &Sheet, data: &'a [Cell]) -> Option<&'a Cell> {
    let number = |cell: &'a Cell| match sheet.value(cell) {
        Value::Number(number) => Some((cell, number)),
        _ => None,
    };
    let last_row = data.iter().rev().find_map(number)?.0.row;
    let mut whole = BTreeMap::<_, Numbers>::new();
    for (cell, value) in data.iter().filter_map(number) {
        whole.entry(cell.column).or_default().add(value);
    }

    let mut above = BTreeMap::<_, Numbers>::new();
    for row in data.chunk_by(|one, other| one.row == other.row) {
        let is_named =
            row.iter().any(|cell| matches!(sheet.value(cell), Value::Text(text) if names_a_total(text)));
        for (cell, value) in row.iter().filter_map(number) {
            let (all, before) = (whole[&cell.column], above.entry(cell.column).or_default());
            let is_last = cell.row == last_row;
            // Displayed values may have been rounded.
            let is = |sum: f64| (value - sum).abs() < if is_named { 1e-3 } else { 1e-9 } * value.abs();
            let is_sum = match (is_named, before.count) {
                // Such as a year in each row.
                _ if !all.varies && all.count > 2 => false,
                (false, summands) => is_last && summands >= 3 && is(before.sum),
                (true, 0) => all.count > 2 && is(all.sum - value),
                // Below subtotals, a total is half of the sum.
                (true, _) if is_last => is(before.sum) || is(before.sum / 2.0),
                (true, summands) => summands >= 2 && is(before.sum),
            };
            if is_sum {
                return Some(cell);
            }
            before.add(value);
        }
    }
    None
}

fn names_a_total(text: &str) -> bool {
    let text = text.to_lowercase();
    TOTAL_PARTS.iter().any(|part| text.contains(part))
        || text.split(|letter: char| !letter.is_alphabetic()).any(|word| TOTAL_WORDS.contains(&word))
}

/// How much a sheet holds.
#[derive(Debug, Clone, Copy)]
pub struct Extent {
    rows: usize,
    /// The most cells in one row.
    width: usize,
    cells: usize,
}

impl Extent {
    pub fn of(sheet: &Sheet) -> Self {
        let width = sheet.rows(0).map(<[_]>::len).max().unwrap_or(0);
        Self { rows: sheet.rows(0).count(), width, cells: sheet.cells.len() }
    }

    /// A cover has lines of text, or labels with their values.
    pub fn may_be_cover(self) -> bool {
        self.rows < 2 || self.width <= 2
    }

    pub fn is_cover_of(self, other: Self) -> bool {
        let is_larger = other.width > self.width || other.width > 1 && other.cells > self.cells;
        self.may_be_cover() && other.rows >= 2 && (self.rows < 2 || is_larger)
    }
}
