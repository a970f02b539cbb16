//! What people put around a table, and what must not be taken for it: a row of totals, and a cover sheet. Pure.

use super::address::cell_name;
use super::sheet::{Cell, Sheet};
use super::value::Value;
use datafusion::error::Result;

/// Parts of what a row of totals is called.
const TOTAL_WORDS: [&str; 9] = ["total", "sum", "gesamt", "somm", "razem", "итог", "合计", "合計", "합계"];

/// Fails if the last row with numbers has the sum of a column. Only notes can follow it.
pub fn refuse_totals(sheet: &Sheet, first_cell: usize) -> Result<()> {
    let data = sheet.cells.get(first_cell..).unwrap_or_default();
    let Some(total) = total(sheet, data) else { return Ok(()) };
    let (Some(first), Some(right)) = (sheet.cells.first(), sheet.cells.iter().map(|cell| cell.column).max())
    else {
        return Ok(());
    };

    let left = sheet.cells.iter().map(|cell| cell.column).min().unwrap_or(0);
    let range = |last_row| format!("{}:{}", cell_name(first.row, left), cell_name(last_row, right));
    Err(sheet.refusal(&format!(
        "{} is the sum of the cells above it, so its row looks like totals. Say where the data ends with the option \
         range: {}, or {} if this row is data",
        cell_name(total.row, total.column),
        range(total.row - 1),
        range(total.row),
    )))
}

/// In 1, 2, 3 a sum is chance, so it takes three summands, or a word for it.
fn total<'a>(sheet: &Sheet, data: &'a [Cell]) -> Option<&'a Cell> {
    let last_row = data.iter().rfind(|cell| matches!(sheet.value(cell), Value::Number(_)))?.row;
    let (above, rest) = data.split_at(data.partition_point(|cell| cell.row < last_row));
    let last = &rest[..rest.partition_point(|cell| cell.row == last_row)];

    let mut sums = vec![(0.0, 0); last.len()];
    for cell in above {
        if let (Value::Number(number), Ok(at)) =
            (sheet.value(cell), last.binary_search_by_key(&cell.column, |cell| cell.column))
        {
            sums[at].0 += number;
            sums[at].1 += usize::from(number != 0.0);
        }
    }

    let is_called_total = last.iter().any(|cell| {
        let Value::Text(text) = sheet.value(cell) else { return false };
        let text = text.to_lowercase();
        TOTAL_WORDS.iter().any(|word| text.contains(word))
    });
    // Below subtotals, a total is half of the sum. Displayed values may have been rounded.
    let (least, tolerance, shares): (_, _, &[f64]) =
        if is_called_total { (1, 1e-3, &[1.0, 0.5]) } else { (3, 1e-9, &[1.0]) };
    last.iter().zip(sums).find_map(|(cell, (sum, summands))| {
        let Value::Number(number) = sheet.value(cell) else { return None };
        let is_sum = shares.iter().any(|share| (number - sum * share).abs() < tolerance * number.abs());
        (is_sum && summands >= least).then_some(cell)
    })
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
