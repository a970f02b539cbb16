//! `from_csv`, `to_csv`, `schema_of_csv`

use super::options::DocumentOptions;
use super::results::{Added, corrupt_field, each_record};
use super::values::{Shape, Values, Writer};
use crate::call::{Call, rows};
use crate::error::{Result, engine};
use crate::formats::bytes::Block;
use crate::formats::columns::Column;
use crate::formats::csv::{Breaks, Tokens};
use crate::formats::csv_quoting::CsvQuoting;
use crate::formats::csv_values::{CsvValues, Guess, NonFiniteWords};
use crate::formats::options::Dialect;
use arrow::array::ArrayRef;

struct LineReader<'a> {
    dialect: Dialect,
    values: CsvValues,
    null: &'a str,
    empty: &'a str,
}

impl<'a> LineReader<'a> {
    fn new(options: &'a DocumentOptions) -> Result<Self> {
        let patterns = options.patterns()?.for_csv(&options.all, None)?;
        Ok(Self {
            dialect: Dialect::of(&options.all, false)?,
            values: CsvValues::new(patterns, NonFiniteWords::of(&options.all)),
            null: options.text("nullvalue").unwrap_or_default(),
            empty: options.text("emptyvalue").unwrap_or_default(),
        })
    }

    /// Returns how many values the line has. An empty one and a comment have none.
    fn split(&self, line: &str, tokens: &mut Tokens) -> usize {
        if line.is_empty() || self.dialect.comment == line.bytes().next() {
            return 0;
        }
        self.dialect.record(line.as_bytes(), 0, Breaks::None, tokens);
        tokens.len()
    }

    /// `None` is NULL.
    fn value<'v>(
        &'v self,
        line: Block<'v>,
        tokens: &'v Tokens,
        at: usize,
        spare: &'v mut String,
    ) -> Option<&'v str> {
        tokens.text(line, at, self.empty, spare).filter(|text| *text != self.null)
    }
}

pub(crate) fn from_csv(call: &Call<'_>) -> Result<ArrayRef> {
    let options = DocumentOptions::of(call)?;
    let (reader, corrupt) = (LineReader::new(&options)?, corrupt_field(call.result, &options));

    let (mut tokens, mut spare) = (Tokens::default(), String::new());
    each_record(call, &options, |text, column| {
        let Column::Struct(row) = column else { return Err(engine("from_csv gives a struct")) };
        let (line, count) = (Block::new(text.as_bytes()), reader.split(text, &mut tokens));
        let mut fits = count + usize::from(corrupt.is_some()) == row.fields.columns.len();

        let fields = row.fields.columns.iter_mut().enumerate().filter(|(at, _)| Some(*at) != corrupt);
        for (at, (_, field)) in fields.enumerate() {
            match reader.value(line, &tokens, at, &mut spare).filter(|_| at < count) {
                Some(value) => fits &= reader.values.add(field, value)?,
                None => field.null()?,
            }
        }
        Ok(if count == 0 && !fits { Added::Blank } else { Added::Line { fits } })
    })
}

pub(crate) fn schema_of_csv(call: &Call<'_>) -> Result<ArrayRef> {
    let options = DocumentOptions::of(call)?;
    let reader = LineReader::new(&options)?;
    options.patterns()?.clock().check_timestamp_patterns()?;

    let (mut tokens, mut spare) = (Tokens::default(), String::new());
    rows!(call.texts, |text: text| {
        let (line, count) = (Block::new(text.as_bytes()), reader.split(text, &mut tokens));
        if count == 0 {
            let message = "`schema_of_csv` needs a record, and has an empty line or a comment";
            return Err(crate::formats::options::invalid(message).into());
        }

        let fields = (0..count).map(|at| {
            let value = reader.value(line, &tokens, at, &mut spare).filter(|value| !value.is_empty());
            let guess = value.map_or(Guess::Text, |value| reader.values.widened(Guess::Nothing, value));
            format!("_c{at}: {}", guess.data_type().sql())
        });
        Ok(Some(format!("STRUCT<{}>", Vec::from_iter(fields).join(", "))))
    })
}

pub(crate) fn to_csv(call: &Call<'_>) -> Result<ArrayRef> {
    let (column, writer) = (call.column(0)?, Writer::of(call)?);
    let (values, quoting) = (writer.values(column.array.as_ref())?, CsvQuoting::of(&writer.options.all)?);
    let quotes_null = writer.options.flag("quotesnull", false)?
        && writer.options.text("nullvalue").is_none_or(str::is_empty);
    let Shape::Struct(fields) = &values.shape else { return Err(engine("to_csv takes a struct")) };
    call.texts(|row| {
        Ok((!column.is_null(row)).then(|| {
            let mut out = String::new();
            for (at, (_, field)) in fields.iter().enumerate() {
                let text = nested_text(field, column.row(row), writer.options.text("nullvalue"));
                quoting.write(text.as_deref().or(quotes_null.then_some("")), at, &mut out);
            }
            out
        }))
    })
}

/// A NULL within a list, a map or a struct is left out, unless the options name a text for it.
fn nested_text(values: &Values<'_>, row: usize, null: Option<&str>) -> Option<String> {
    let inner = |values: &Values<'_>, row, before: &str| {
        nested_text(values, row, null)
            .as_deref()
            .or(null)
            .map_or_else(String::new, |text| format!("{before}{text}"))
    };
    let gap = |index: usize| if index == 0 { "" } else { " " };
    let (open, parts, close): (_, Vec<String>, _) = match &values.shape {
        _ if values.is_null(row) => return None,
        Shape::Scalar(_) => return Some(values.text(row)),
        Shape::List(elements) => (
            '[',
            values.range(row).enumerate().map(|(index, at)| inner(elements, at, gap(index))).collect(),
            ']',
        ),
        Shape::Struct(fields) => (
            '{',
            fields.iter().enumerate().map(|(index, (_, field))| inner(field, row, gap(index))).collect(),
            '}',
        ),
        Shape::Map(parts) => {
            let entry =
                |(index, at)| format!("{} ->{}", inner(&parts[0], at, gap(index)), inner(&parts[1], at, " "));
            ('{', values.range(row).enumerate().map(entry).collect(), '}')
        }
    };
    Some(format!("{open}{}{close}", parts.join(",")))
}
