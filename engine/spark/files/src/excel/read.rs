//! From a sheet's cells to batches.

use super::address::cell_name;
use super::header::Header;
use super::options::ExcelReadOptions;
use super::sheet::Sheet;
use super::value::Value;
use crate::literal::columns::is_missing;
use crate::options::raised;
use crate::patterns::Clock;
use crate::rows::Rows;
use arrow::array::RecordBatch;
use arrow::datatypes::SchemaRef;
use datafusion::error::Result;
use firesteel_sources::files::source::FileSplit;
use firesteel_spark_functions::formats::columns::Column;
use firesteel_spark_functions::formats::numbers;
use firesteel_spark_functions::time::DAY;
use firesteel_spark_tree::Condition;
use std::sync::Arc;

/// Makes all columns, so that whether a row is malformed does not depend on the query.
pub struct Batches {
    sheet: Sheet,
    options: Arc<ExcelReadOptions>,
    clock: Clock,
    schema: SchemaRef,
    wanted: Vec<usize>,
    /// For each column but that of malformed rows: its index in the schema, and the sheet's column.
    sources: Vec<(usize, Option<u32>)>,
    rows: Rows,
    next_row: u32,
    next_cell: usize,
}

impl Batches {
    pub fn new(sheet: Sheet, options: Arc<ExcelReadOptions>, split: &FileSplit) -> Result<Self> {
        let (header, schema) = (Header::of(&sheet, &options)?, Arc::clone(&split.schema));
        let corrupt =
            schema.index_of(&options.corrupt).ok().filter(|_| !header.names.contains(&options.corrupt));
        let own = || (0..schema.fields().len()).filter(|at| Some(*at) != corrupt);
        // A column that a directory's name overrides keeps its position under a name with a NUL.
        let names: Vec<&str> = own().map(|at| schema.field(at).name().trim_end_matches('\0')).collect();
        let indexes = header.indexes(&names, &sheet, &options)?;
        let columns =
            indexes.into_iter().map(|index| header.first_column.checked_add(index?.try_into().ok()?));
        Ok(Self {
            sources: own().zip(columns).collect(),
            rows: Rows::new(Arc::clone(&schema), corrupt, options.mode, split.batch_size)?,
            clock: options.patterns.clock(),
            wanted: split.columns.clone(),
            next_row: header.first_row,
            next_cell: header.first_cell,
            schema,
            sheet,
            options,
        })
    }

    /// `false` after the last.
    fn add_row(&mut self) -> Result<bool> {
        let Self { sheet, options, rows, .. } = self;
        let Some(mut cells) = sheet.rows(self.next_cell).next() else { return Ok(false) };
        if options.keeps_empty_rows && cells.first().is_some_and(|cell| self.next_row < cell.row) {
            cells = &[];
        }
        self.next_row = self.next_row.saturating_add(1);
        self.next_cell += cells.len();
        let mut misfit = None;
        for (at, source) in &self.sources {
            let found =
                source.and_then(|source| cells.binary_search_by_key(&source, |cell| cell.column).ok());
            let column = &mut rows.fields.columns[*at];
            let Some(cell) = found.map(|found| &cells[found]) else {
                column.null()?;
                continue;
            };
            match sheet.value(cell) {
                Value::Uncomputed if self.wanted.contains(at) => return Err(sheet.uncomputed(cell)),
                Value::Uncomputed => column.null()?,
                Value::Error(_) if options.error_is_null => column.null()?,
                Value::Text(text) if options.null.as_deref() == Some(text) => column.null()?,
                Value::Text(text)
                    if (text.is_empty() || options.is_literal && is_missing(text))
                        && !matches!(column, Column::Text(_)) =>
                {
                    column.null()?
                }
                value if add(column, value, options, &self.clock)? => {}
                _ => {
                    column.null()?;
                    misfit.get_or_insert((*at, cell));
                }
            }
        }
        let texts = cells.iter().filter(|_| misfit.is_some()).map(|cell| sheet.value(cell).text());
        let record = texts.collect::<Vec<_>>().join(",");
        let malformed = || {
            let what = misfit.map(|(at, cell)| {
                let (name, text) = (cell_name(cell.row, cell.column), sheet.value(cell).text());
                format!("{name} is {text}, which does not fit the column {}", self.schema.field(at).name())
            });
            let message = format!("{}: {}", sheet.location(), what.unwrap_or_default());
            Condition::new("MALFORMED_RECORD_IN_PARSING.WITHOUT_SUGGESTION", "22023", message)
                .with("badRecord", record.as_str())
                .with("failFastMode", "FAILFAST")
        };
        rows.close(misfit.is_none(), record.as_bytes(), malformed)?;
        Ok(true)
    }

    fn next_batch(&mut self) -> Result<Option<RecordBatch>> {
        loop {
            let is_last = !self.add_row()?;
            match self.rows.take(is_last)? {
                Some(batch) => return Ok(Some(batch.project(&self.wanted)?)),
                None if is_last => return Ok(None),
                None => {}
            }
        }
    }
}

impl Iterator for Batches {
    type Item = Result<RecordBatch>;

    fn next(&mut self) -> Option<Self::Item> {
        self.next_batch().transpose()
    }
}

/// Adds a value to its column, or nothing if it does not fit there.
fn add(column: &mut Column, value: Value<&str>, options: &ExcelReadOptions, clock: &Clock) -> Result<bool> {
    let text = || value.text();
    let added = match (column, value) {
        (Column::Text(values), _) => {
            values.append_value(text());
            Some(())
        }
        (Column::Boolean(values), _) => {
            text().to_lowercase().parse().ok().map(|truth| values.append_value(truth))
        }
        (Column::Byte(values), _) => text().parse().ok().map(|number| values.append_value(number)),
        (Column::Short(values), _) => text().parse().ok().map(|number| values.append_value(number)),
        (Column::Integer(values), _) => text().parse().ok().map(|number| values.append_value(number)),
        (Column::Long(values), _) => text().parse().ok().map(|number| values.append_value(number)),
        (Column::Float(values), _) => numbers::float(&text()).map(|number| values.append_value(number)),
        (Column::Double(values), Value::Number(number)) => {
            values.append_value(number);
            Some(())
        }
        (Column::Double(values), Value::Text(text)) => {
            numbers::double(text).map(|number| values.append_value(number))
        }
        (Column::Decimal { values, precision, scale }, _) => {
            let decimal = match value {
                Value::Number(_) => numbers::Decimal::read(&text()),
                Value::Text(text) => options.patterns.locale.decimal(text),
                _ => None,
            };
            decimal
                .and_then(|decimal| decimal.fit(*precision, *scale))
                .map(|number| values.append_value(number))
        }
        (Column::Date(values), Value::Moment(micros)) => {
            micros.div_euclid(DAY).try_into().ok().map(|days| values.append_value(days))
        }
        (Column::Date(values), Value::Text(text)) => {
            clock.date(text).map_err(raised)?.map(|days| values.append_value(days))
        }
        (Column::Timestamp { values, is_instant }, _) => {
            let micros = match (value, *is_instant) {
                (Value::Moment(local), true) => Some(clock.zone.instant(local)),
                (Value::Moment(local), false) => Some(local),
                (Value::Text(text), true) => clock.instant(text).map_err(raised)?,
                (Value::Text(text), false) => clock.timestamp(text).map_err(raised)?,
                _ => None,
            };
            micros.map(|micros| values.append_value(micros))
        }
        _ => None,
    };
    Ok(added.is_some())
}
