//! Where a sheet's table lies, what its columns are called, and which of them a schema means.

use super::address::cell_name;
use super::options::ExcelReadOptions;
use super::sheet::Sheet;
use super::value::Value;
use datafusion::error::Result;
use std::collections::{HashMap, HashSet};

/// A title is compared with so many rows below it.
const ROWS_BELOW_TITLE: usize = 20;
const COLUMNS_MAX: u32 = 1 << 14;

#[derive(Default)]
pub struct Header {
    /// Of all columns from the first to the last that has a cell; no two are alike.
    pub names: Vec<String>,
    pub first_column: u32,
    /// Where the data begins, and the index of its first cell.
    pub first_row: u32,
    pub first_cell: usize,
}

impl Header {
    pub fn of(sheet: &Sheet, options: &ExcelReadOptions) -> Result<Self> {
        let Some(top) = sheet.rows(0).next() else { return Ok(Self::default()) };
        let columns = || sheet.cells.iter().map(|cell| cell.column);
        // Without a header, a column that is empty in one of several files must not shift the others.
        let leftmost = columns().min().filter(|_| options.header);
        let first_column = options.range.first.column.or(leftmost).unwrap_or(0);
        let width = columns().max().unwrap_or(0).saturating_sub(first_column).saturating_add(1);
        if width > COLUMNS_MAX {
            return Err(sheet.refusal(&format!("it has cells beyond the {COLUMNS_MAX} columns of a sheet")));
        }
        let mut titles = vec![String::new(); width as usize];
        let mut first_row = options.range.first.row.unwrap_or(0);
        if options.header {
            if options.range.first.row.is_none() {
                refuse_title(sheet, first_column)?;
            }
            if options.guesses_header {
                super::surroundings::refuse_unclear_header(sheet)?;
            }
            for cell in top {
                titles[(cell.column - first_column) as usize] = match sheet.value(cell) {
                    Value::Uncomputed => return Err(sheet.uncomputed(cell)),
                    Value::Error(_) => String::new(),
                    value => value.text().into_owned(),
                };
                first_row = cell.row.saturating_add(options.rows_after_header).saturating_add(1);
            }
        }
        let first_cell = sheet.cells.partition_point(|cell| cell.row < first_row);
        if options.range.last.row.is_none() {
            super::surroundings::refuse_totals(sheet, first_cell)?;
        }
        Ok(Self { names: distinct(titles, options), first_column, first_row, first_cell })
    }

    /// For each of a schema's columns, its index among the sheet's. `None` is a column of NULLs.
    pub fn indexes(
        &self,
        wanted: &[&str],
        sheet: &Sheet,
        options: &ExcelReadOptions,
    ) -> Result<Vec<Option<usize>>> {
        let by_position = || (0..wanted.len()).map(Some).collect();
        if !options.header || options.enforces_schema == Some(true) || self.names.is_empty() {
            return Ok(by_position());
        }
        let known: HashMap<_, _> =
            self.names.iter().enumerate().map(|(at, name)| (options.key(name), at)).collect();
        let by_name: Vec<_> = wanted.iter().map(|name| known.get(&options.key(name)).copied()).collect();
        let mut missing = wanted.iter().zip(&by_name).filter(|(name, at)| at.is_none() && !is_unnamed(name));
        // A schema of nothing but `_c0`, `_c1` and so on means positions.
        let is_any_named = wanted.iter().any(|name| !is_unnamed(name));
        let Some((missing, _)) = missing.next() else {
            return Ok(if is_any_named { by_name } else { by_position() });
        };
        let is_any_elsewhere =
            by_name.iter().enumerate().any(|(at, found)| found.is_some_and(|found| found != at));
        if is_any_elsewhere || options.enforces_schema == Some(false) {
            return Err(sheet.refusal(&format!(
                "there is no column {missing}; the header has {}. Use these names, or enforceSchema=true to take the columns by position",
                self.names.join(", ")
            )));
        }
        Ok(by_position())
    }
}

/// Whether the name stands for an empty cell of a header.
pub fn is_unnamed(name: &str) -> bool {
    name.strip_prefix("_c").is_some_and(|number| number.parse::<u32>().is_ok())
}

/// Taken for the header, a title would make a row of the real one and a text of every column.
fn refuse_title(sheet: &Sheet, first_column: u32) -> Result<()> {
    let rows = || sheet.rows(0).take(ROWS_BELOW_TITLE);
    let width = rows().map(<[_]>::len).max().unwrap_or(0);
    let (Some(top @ [title, ..]), Some([below, ..])) =
        (rows().next(), rows().find(|row| row.len() * 2 > width))
    else {
        return Ok(());
    };
    // pandas leaves the cell above its index empty.
    let is_beside_index = width == 2 && title.column > first_column;
    if top.len() * 2 > width || is_beside_index {
        return Ok(());
    }
    Err(sheet.refusal(&format!(
        "row {} (\"{}\") looks like a title above the header. Say where the header is with the option range: {}, or {} if it is this row",
        u64::from(title.row) + 1,
        sheet.value(title).text().chars().take(60).collect::<String>(),
        cell_name(below.row, first_column),
        cell_name(title.row, first_column),
    )))
}

/// As in Spark's CSV: an empty name becomes `_c` and its index, and repeated names get their indexes.
fn distinct(titles: Vec<String>, options: &ExcelReadOptions) -> Vec<String> {
    let mut counts = HashMap::<String, usize>::new();
    titles.iter().for_each(|title| *counts.entry(options.key(title)).or_default() += 1);
    let mut taken: HashSet<String> = counts.keys().cloned().collect();
    let name = |(at, title): (usize, String)| {
        let mut name = match title.trim() {
            "" => format!("_c{at}"),
            _ if counts.get(&options.key(&title)) > Some(&1) => format!("{title}{at}"),
            _ => return title,
        };
        while !taken.insert(options.key(&name)) {
            name.push('_');
        }
        name
    };
    titles.into_iter().enumerate().map(name).collect()
}
