//! What may surprise someone who knows a sheet from the screen. Pure.

use super::address::cell_name;
use super::header::Header;
use super::options::ExcelReadOptions;
use super::sheet::Sheet;
use super::value::Value;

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

    notices.iter().map(|notice| format!("{}: {notice}", sheet.location())).collect()
}
