//! What may surprise someone who knows a sheet from the screen. Pure.

use super::address::cell_name;
use super::header::Header;
use super::options::ExcelReadOptions;
use super::sheet::{Cell, Sheet};
use super::value::Value;
use crate::literal::columns::is_missing;
use crate::literal::{columns::is_typed, shown};
use std::collections::BTreeMap;

/// For one read, of however many files.
pub const NOTICES_MAX: usize = 8;

pub fn of(sheet: &Sheet, header: &Header, options: &ExcelReadOptions) -> Vec<String> {
    let data = sheet.cells.get(header.first_cell..).unwrap_or_default();
    let mut notices = Vec::new();

    if !sheet.passed_over.is_empty() {
        notices.push(format!(
            "only this first sheet is read; the option sheet chooses one of {}",
            sheet.passed_over.join(", ")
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

    if options.is_literal && options.infers_types {
        notices.extend(numbers_read_as_text(sheet, data));
    }

    notices.iter().map(|notice| format!("{}: {notice}", sheet.location())).collect()
}

/// Names the first text of each column whose cells are mostly numbers or dates, or look like those.
fn numbers_read_as_text(sheet: &Sheet, data: &[Cell]) -> Vec<String> {
    let mut columns = BTreeMap::<u32, (i64, Option<&Cell>)>::new();
    for cell in data {
        let (lead, first_text) = columns.entry(cell.column).or_default();
        match sheet.value(cell) {
            Value::Number(_) | Value::Moment(_) => *lead += 1,
            Value::Text(text) if !text.is_empty() && !is_missing(text) => {
                *lead += if is_typed(text) { 1 } else { -1 };
                first_text.get_or_insert(cell);
            }
            _ => {}
        }
    }

    let causes = columns.into_values().filter_map(|(lead, first_text)| first_text.filter(|_| lead > 0));
    let notice = |cell: &Cell| {
        let (name, text) = (cell_name(cell.row, cell.column), shown(sheet.value(cell).text().as_bytes()));
        format!("{name} holds the text '{text}', so its column is read as text")
    };
    causes.map(notice).collect()
}
