//! Records of a JSON file as batches.

use super::JsonReadOptions;
use crate::columns::{Column, Named};
use crate::options::raised;
use crate::patterns::Clock;
use crate::rows::{self, Parser, Rows};
use arrow::datatypes::SchemaRef;
use arrow::record_batch::RecordBatch;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use datafusion::error::Result;
use firesteel_spark_functions::formats::bytes::{Block, lossy};
use firesteel_spark_functions::formats::numbers::{self, Decimal};
use firesteel_spark_functions::formats::tape::{Kind, Tape};
use firesteel_spark_functions::json::Json;
use firesteel_spark_tree::Condition;
use std::sync::Arc;

pub struct Reader {
    reading: Arc<JsonReadOptions>,
    clock: Clock,
    rows: Rows,
    tape: Tape,
    /// Where the column for malformed records is.
    corrupt: Option<usize>,
}

/// What became of a value, the worst last.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Outcome {
    Fits,
    /// It was added, but something inside is missing because it does not fit.
    Partly,
    /// NULL was added: one of its elements does not fit.
    Spoiled,
    /// Nothing was added.
    No,
}

impl Reader {
    pub fn new(reading: Arc<JsonReadOptions>, schema: SchemaRef, batch_size: usize) -> Result<Self> {
        let corrupt = schema.fields().iter().position(|field| *field.name() == reading.corrupt);
        let mut rows =
            Rows::new(schema, corrupt, reading.mode, batch_size)?.with_units(reading.intervals.as_deref())?;
        rows.fields.places.remove(&reading.corrupt);
        Ok(Self { clock: reading.patterns.clock(), reading, rows, tape: Tape::default(), corrupt })
    }

    /// A line, or a file: an object is a row, an array has several.
    fn record(&mut self, text: &str) -> Result<()> {
        if text.trim_ascii_start().is_empty() {
            return Ok(());
        }
        let is_json = self.tape.read(text.as_bytes(), 0, self.reading.grammar).is_some();
        let kind = |at: usize| self.tape.nodes.get(at).map(|node| node.kind);
        match kind(0).filter(|_| is_json) {
            Some(_) if self.reading.single_variant.is_some() => self.row(text, Some(0)),
            Some(Kind::Object) => self.row(text, Some(0)),
            Some(Kind::Array) if self.tape.inside(0).all(|at| kind(at) == Some(Kind::Object)) => {
                let objects: Vec<usize> = self.tape.inside(0).collect();
                objects.into_iter().try_for_each(|at| self.row(text, Some(at)))
            }
            _ => self.row(text, None),
        }
    }

    fn row(&mut self, text: &str, object: Option<usize>) -> Result<()> {
        let values = Values { tape: &self.tape, text, clock: &self.clock, reading: &self.reading };
        let fits = match object {
            Some(at) if let Some(name) = &self.reading.single_variant => {
                let fields = &mut self.rows.fields;
                match fields.places.get(name).and_then(|place| fields.columns.get_mut(*place)) {
                    Some(column) => {
                        values.add(column, at)? == Outcome::Fits || column.null().map(|()| false)?
                    }
                    None => true,
                }
            }
            Some(at) => values.fields(&mut self.rows.fields, at, self.corrupt)?,
            None => {
                for (at, column) in self.rows.fields.columns.iter_mut().enumerate() {
                    if Some(at) != self.corrupt {
                        column.null()?;
                    }
                }
                false
            }
        };
        self.rows.close(fits, text.as_bytes(), || {
            let message = format!("a record does not fit its columns: {text}");
            Condition::new("MALFORMED_RECORD_IN_PARSING.WITHOUT_SUGGESTION", "22023", message)
                .with("badRecord", text)
                .with("failFastMode", "FAILFAST")
        })
    }
}

impl Parser for Reader {
    fn read(&mut self, text: &[u8], last: bool) -> Result<usize> {
        if self.reading.multi_line {
            if !last {
                return Ok(0);
            }
            self.record(&lossy(text))?;
            return Ok(text.len());
        }
        let separator = self.reading.line_separator.clone();
        let (block, mut at) = (Block::new(text), 0);
        while let Some(line) = rows::line(text, at, last, separator.as_deref()) {
            self.record(&block.text(line.start..line.end))?;
            at = line.next;
        }
        Ok(at)
    }

    fn take(&mut self, last: bool) -> Result<Option<RecordBatch>> {
        self.rows.take(last)
    }
}

/// Turns values of a text into those of columns.
struct Values<'a> {
    tape: &'a Tape,
    text: &'a str,
    clock: &'a Clock,
    reading: &'a JsonReadOptions,
}

impl Values<'_> {
    /// Gives each column its field of the object, or NULL. Of a name that repeats the last one counts. `skipped` is left alone.
    fn fields(&self, fields: &mut Named, object: usize, skipped: Option<usize>) -> Result<bool> {
        for value in self.tape.members(object) {
            if let Some(place) = fields.places.get(self.tape.str(self.text, value - 1).as_ref()) {
                fields.found[*place] = Some(value);
            }
        }
        let mut fits = true;
        for (place, (column, value)) in fields.columns.iter_mut().zip(&mut fields.found).enumerate() {
            if Some(place) == skipped {
                continue;
            }
            match value.take().map(|at| self.add(column, at)).transpose()? {
                Some(Outcome::Fits) => {}
                Some(Outcome::Partly | Outcome::Spoiled) => fits = false,
                Some(Outcome::No) => {
                    fits = false;
                    column.null()?;
                }
                None => column.null()?,
            }
        }
        Ok(fits)
    }

    fn add(&self, column: &mut Column, at: usize) -> Result<Outcome> {
        let node = self.tape.nodes[at];
        if let Column::Struct(variants) = column
            && variants.is_variant
        {
            let text = self.tape.str(self.text, at);
            let json = match node.kind {
                Kind::Text { .. } => Some(Json::Text(text.as_ref().into())),
                _ => Json::parse_first(&text, self.reading.grammar).map(|(json, _)| json),
            };
            let Some(json) = json else { return Ok(Outcome::No) };
            return variants.add_variant(&json).map(|()| Outcome::Fits);
        }
        if node.kind == Kind::Null {
            column.null()?;
            return Ok(Outcome::Fits);
        }
        let is_text = matches!(node.kind, Kind::Text { .. });
        let text = self.tape.str(self.text, at);
        let text = text.as_ref();
        if self.reading.allows_empty_text && is_text && text.is_empty() && is_null_if_empty(column) {
            column.null()?;
            return Ok(Outcome::Fits);
        }
        let is_number = node.kind == Kind::Number;
        let is_added = match column {
            Column::Text(values) => append(Some(text), |value| values.append_value(value)),
            Column::Boolean(values) => {
                let value = match node.kind {
                    Kind::True => Some(true),
                    Kind::False => Some(false),
                    _ => None,
                };
                append(value, |value| values.append_value(value))
            }
            Column::Byte(values) => append(whole(text, is_number), |value| values.append_value(value)),
            Column::Short(values) => append(whole(text, is_number), |value| values.append_value(value)),
            Column::Integer(values) => append(whole(text, is_number), |value| values.append_value(value)),
            Column::Long(values) => append(whole(text, is_number), |value| values.append_value(value)),
            Column::Float(values) => {
                let value = match node.kind {
                    // A whole number has no negative zero.
                    Kind::Number if text == "-0" => Some(0.0),
                    Kind::Number => numbers::float(text),
                    _ => self.not_number(node.kind, text).map(|value| value as f32),
                };
                append(value, |value| values.append_value(value))
            }
            Column::Double(values) => {
                let value = match node.kind {
                    Kind::Number if text == "-0" => Some(0.0),
                    Kind::Number => numbers::double(text),
                    _ => self.not_number(node.kind, text),
                };
                append(value, |value| values.append_value(value))
            }
            Column::Decimal { values, precision, scale } => {
                let value = match node.kind {
                    Kind::Number => Decimal::read(text),
                    Kind::Text { .. } => self.reading.patterns.locale.decimal(text),
                    _ => None,
                };
                let value = value.and_then(|value| value.fit(*precision, *scale));
                append(value, |value| values.append_value(value))
            }
            Column::Binary(values) => {
                let value = is_text.then(|| STANDARD.decode(text).ok()).flatten();
                append(value, |value| values.append_value(value))
            }
            Column::Date(values) => {
                let value = if is_text { self.clock.date(text).map_err(raised)? } else { None };
                append(value, |value| values.append_value(value))
            }
            Column::Timestamp { values, is_instant } => {
                let value = match (is_text, *is_instant) {
                    (true, true) => self.clock.instant(text).map_err(raised)?,
                    (true, false) => self.clock.timestamp(text).map_err(raised)?,
                    // Seconds since 1970.
                    (false, true) => {
                        whole::<i64>(text, is_number).and_then(|seconds| seconds.checked_mul(1_000_000))
                    }
                    (false, false) => None,
                };
                append(value, |value| values.append_value(value))
            }
            Column::Struct(row) if node.kind == Kind::Object => {
                let fits = self.fields(&mut row.fields, at, None)?;
                row.close(true);
                return Ok(if fits { Outcome::Fits } else { Outcome::Partly });
            }
            Column::List(list) if node.kind == Kind::Array => {
                let elements = self.tape.inside(at);
                return self.elements(&mut list.elements, elements).and_then(|outcome| list.end(outcome));
            }
            Column::Map(list) if node.kind == Kind::Object => {
                let Column::Struct(entries) = list.elements.as_mut() else { return Ok(Outcome::No) };
                let mut members = self.tape.inside(at);
                let mut outcome = Outcome::Fits;
                while let (Some(key), Some(value)) = (members.next(), members.next()) {
                    let [keys, values] = entries.fields.columns.as_mut_slice() else {
                        return Ok(Outcome::No);
                    };
                    self.add(keys, key)?;
                    let added = self.add(values, value)?;
                    if added == Outcome::No {
                        values.null()?;
                    }
                    entries.close(true);
                    outcome = outcome.max(added);
                }
                return list.end(outcome);
            }
            other => is_text && other.add_interval(text),
        };
        Ok(if is_added { Outcome::Fits } else { Outcome::No })
    }

    /// One that does not fit spoils them all.
    fn elements(&self, column: &mut Column, elements: impl Iterator<Item = usize>) -> Result<Outcome> {
        let mut outcome = Outcome::Fits;
        for at in elements {
            outcome = outcome.max(self.add(column, at)?);
            if outcome >= Outcome::Spoiled {
                break;
            }
        }
        Ok(outcome)
    }

    fn not_number(&self, kind: Kind, text: &str) -> Option<f64> {
        if !self.reading.grammar.not_numbers || !matches!(kind, Kind::NotNumber | Kind::Text { .. }) {
            return None;
        }
        match text {
            "NaN" => Some(f64::NAN),
            "Infinity" | "+Infinity" | "+INF" => Some(f64::INFINITY),
            "-Infinity" | "-INF" => Some(f64::NEG_INFINITY),
            _ => None,
        }
    }
}

impl crate::columns::List {
    /// What was added of a value that does not fit stays behind its NULL.
    fn end(&mut self, outcome: Outcome) -> Result<Outcome> {
        self.close(outcome < Outcome::Spoiled)?;
        Ok(outcome.min(Outcome::Spoiled))
    }
}

fn is_null_if_empty(column: &Column) -> bool {
    use Column::{Binary, Date, Double, Float, Text, Timestamp};
    !matches!(column, Text(_) | Binary(_) | Float(_) | Double(_) | Date(_) | Timestamp { .. })
}

/// A point or an exponent fails the parse.
fn whole<T: std::str::FromStr>(text: &str, is_number: bool) -> Option<T> {
    is_number.then(|| text.parse().ok())?
}

fn append<T>(value: Option<T>, append: impl FnOnce(T)) -> bool {
    let fits = value.is_some();
    value.map(append);
    fits
}
