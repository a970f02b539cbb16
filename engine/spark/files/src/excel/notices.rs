//! What may surprise someone who knows a sheet from the screen. Pure.

use super::address::cell_name;
use super::header::Header;
use super::options::ExcelReadOptions;
use super::sheet::{Cell, Sheet};
use super::value::Value;

/// For one read, of however many files.
pub const NOTICES_MAX: usize = 8;

pub fn of(sheet: &Sheet, header: &Header, options: &ExcelReadOptions) -> Vec<String> {
    let data = sheet.cells.get(header.first_cell..).unwrap_or_default();
    let mut notices = Vec::new();

    if let Some((row, column)) = sheet.zero_formula {
        notices.push(format!(
            "all formulas, such as {}, have the result 0, which some libraries store without computing them; \
             open and save the workbook in a spreadsheet program",
            cell_name(row, column)
        ));
    }

    if !sheet.passed_over.is_empty() {
        notices.push(format!(
            "only this first sheet is read; the option sheet chooses one of {}",
            sheet.passed_over.join(", ")
        ));
    }

    if options.range.last.row.is_none()
        && let Some(total) = total(sheet, data)
    {
        notices.push(format!(
            "{} is the sum of the cells above it; if its row has totals, end the option range above it",
            cell_name(total.row, total.column)
        ));
    }

    let mut errors = data.iter().filter(|cell| matches!(sheet.value(cell), Value::Error(_)));
    if options.infers_types
        && !options.error_is_null
        && let Some(first) = errors.next()
    {
        notices.push(format!(
            "{} is {}. Errors ({} in all) are NULL, except in columns of strings; mode=FAILFAST refuses them",
            cell_name(first.row, first.column),
            sheet.value(first).text(),
            errors.count() + 1
        ));
    }

    for (column, (row, shown)) in &sheet.padded {
        notices.push(format!("{} is displayed as {shown}, and is read without the leading zeros; lpad(…, {}, '0') restores them", cell_name(*row, *column), shown.len()));
    }

    notices.iter().map(|notice| format!("{}: {notice}", sheet.location())).collect()
}

/// A cell of the last row that sums its column. In 1, 2, 3 that is chance, so it takes three summands.
fn total<'a>(sheet: &Sheet, data: &'a [Cell]) -> Option<&'a Cell> {
    let last_row = data.last()?.row;
    let (above, last) = data.split_at(data.partition_point(|cell| cell.row < last_row));

    let mut sums = vec![(0.0, 0); last.len()];
    for cell in above {
        if let (Value::Number(number), Ok(at)) =
            (sheet.value(cell), last.binary_search_by_key(&cell.column, |cell| cell.column))
        {
            sums[at].0 += number;
            sums[at].1 += usize::from(number != 0.0);
        }
    }

    last.iter().zip(sums).find_map(|(cell, (sum, summands))| {
        let is_sum =
            matches!(sheet.value(cell), Value::Number(number) if (number - sum).abs() < 1e-9 * number.abs());
        (is_sum && summands >= 3).then_some(cell)
    })
}
