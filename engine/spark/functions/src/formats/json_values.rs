//! What a record of JSON is in columns of given types, and which types its plain values are inferred to have.

use super::clock::{Clock, Patterns};
use super::columns::{Column, List, Named};
use super::json_recovery::recovered;
use super::numbers::{self, Decimal};
use super::options::{flag, raised};
use super::tape::{Grammar, Kind, Tape};
use crate::json::Json;
use arrow::datatypes::DataType as Arrow;
use datafusion::error::Result;
use firesteel_sources::columnar::gregorian_day;
use firesteel_spark_tree::{Condition, DataType, Options};
use serde::{Deserialize, Serialize};

/// The options that say what values are.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct JsonRules {
    pub grammar: Grammar,
    pub patterns: Patterns,
    pub primitives_as_text: bool,
    pub prefers_decimal: bool,
    pub infers_timestamp: bool,
    /// `""` is NULL for most types, instead of malformed.
    pub allows_empty_text: bool,
    /// Whether Spark's parser would get bytes, as from a file without the option `encoding`. A string column then
    /// has any other value as it is written, and not as it would be written anew.
    pub is_of_bytes: bool,
}

impl JsonRules {
    pub fn of(options: &Options, patterns: Patterns) -> Result<Self, Condition> {
        Ok(Self {
            grammar: Grammar::of(options)?,
            patterns,
            primitives_as_text: flag(options, "primitivesasstring", false)?,
            prefers_decimal: flag(options, "prefersdecimal", false)?,
            infers_timestamp: flag(options, "infertimestamp", false)?,
            allows_empty_text: false,
            is_of_bytes: false,
        })
    }
}

/// What became of a value, the worst last.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Outcome {
    Fits,
    /// It was added, but something inside is missing because it does not fit.
    Partly,
    /// NULL was added: one of its elements does not fit.
    Spoiled,
    /// Nothing was added.
    No,
}

pub struct JsonValues {
    pub rules: JsonRules,
    clock: Clock,
}

/// A text and its values.
#[derive(Clone, Copy)]
pub struct Parsed<'a> {
    pub text: &'a str,
    pub tape: &'a Tape,
}

impl JsonValues {
    pub fn new(rules: JsonRules) -> Self {
        Self { clock: rules.patterns.clock(), rules }
    }

    /// `None` if Spark cannot make a type of it.
    pub fn number_type(&self, digits: &str) -> Option<DataType> {
        let is_whole = !digits.contains(['.', 'e', 'E']);
        if self.rules.primitives_as_text {
            return Some(DataType::String);
        }
        if is_whole && digits.parse::<i64>().is_ok() {
            return Some(DataType::Long);
        }

        match Decimal::read(digits).filter(|_| is_whole || self.rules.prefers_decimal) {
            Some(decimal) if decimal.precision() <= 38 && decimal.scale < 0 => None,
            decimal => Some(decimal.and_then(|decimal| decimal.data_type()).unwrap_or(DataType::Double)),
        }
    }

    pub fn text_type(&self, text: &str) -> DataType {
        let JsonRules { patterns, prefers_decimal, infers_timestamp, .. } = &self.rules;
        // Spark takes the precision as it is, so `0.05` is no decimal: it has one digit, and two places.
        let decimal = prefers_decimal.then(|| patterns.locale.decimal(text)).flatten();
        let decimal = decimal.filter(|decimal| decimal.scale.unsigned_abs() <= decimal.precision());
        let is_legacy_time = || {
            patterns.policy == crate::time::pattern::ParserPolicy::Legacy
                && crate::time::parse::timestamp(text).is_some_and(|own| own.zone.is_none() && !own.only_time)
        };

        match decimal.and_then(|decimal| decimal.data_type()) {
            _ if text.is_empty() => DataType::Null,
            Some(decimal) => decimal,
            None if !infers_timestamp => DataType::String,
            None if patterns.infers_ntz && self.clock.is_timestamp(text) => DataType::TimestampNtz,
            None if self.clock.is_instant(text) || is_legacy_time() => DataType::Timestamp,
            None => DataType::String,
        }
    }

    /// What Spark's parser gets out of a broken record of this type, as sound JSON.
    pub fn recover(&self, record: &[u8], root: &Arrow) -> Option<String> {
        let fits = |text: &str, data_type: &Arrow| {
            let mut tape = Tape::default();
            tape.read(text.as_bytes(), 0, self.rules.grammar).is_some()
                && self
                    .outcome(Parsed { text, tape: &tape }, data_type, 0)
                    .is_ok_and(|own| own < Outcome::Spoiled)
        };
        recovered(record, root, &self.rules, &fits)
    }

    /// Whether these values fit a type, without adding them anywhere.
    pub fn all_fit(&self, json: Parsed<'_>, data_type: &Arrow, values: &[usize]) -> Result<bool> {
        let mut scratch = Column::new(data_type)?;
        values.iter().try_fold(true, |fit, at| Ok(fit && self.add(json, &mut scratch, *at)? == Outcome::Fits))
    }

    fn outcome(&self, json: Parsed<'_>, data_type: &Arrow, at: usize) -> Result<Outcome> {
        self.add(json, &mut Column::new(data_type)?, at)
    }

    /// Gives each column but `skipped` its member of the object, or NULL. Returns whether all fit.
    #[inline]
    pub fn fields(
        &self,
        json: Parsed<'_>,
        fields: &mut Named,
        object: usize,
        skipped: Option<usize>,
    ) -> Result<bool> {
        self.fields_or(None, json, fields, object, skipped)
    }

    /// The same, with the member of the object `defaults` for each that is missing. As in Spark, a record that does not
    /// fit gets none.
    #[inline]
    pub fn fields_or(
        &self,
        defaults: Option<Parsed<'_>>,
        json: Parsed<'_>,
        fields: &mut Named,
        object: usize,
        skipped: Option<usize>,
    ) -> Result<bool> {
        let mut fits = true;
        for value in json.tape.members(object) {
            if let Some(&place) = fields.places.get(json.tape.str(json.text, value - 1).as_ref())
                && let Some(earlier) = fields.found[place].replace(value)
                && Some(place) != skipped
            {
                // Of a name that repeats, the last value that fits counts.
                let data_type = fields.kinds[place].data_type();
                let [first, second] =
                    [self.outcome(json, data_type, earlier)?, self.outcome(json, data_type, value)?];
                fits &= first.max(second) == Outcome::Fits;
                fields.found[place] = Some(if second < Outcome::Spoiled { value } else { earlier });
            }
        }

        for (place, (column, value)) in fields.columns.iter_mut().zip(&fields.found).enumerate() {
            if let Some(at) = value.filter(|_| Some(place) != skipped) {
                fits &= self.add_or_null(json, column, at)? == Outcome::Fits;
            }
        }

        for (place, (column, value)) in fields.columns.iter_mut().zip(&mut fields.found).enumerate() {
            if value.take().is_some() || Some(place) == skipped {
                continue;
            }
            let member = |defaults: Parsed<'_>| {
                let name = fields.kinds[place].name();
                defaults.tape.members(0).find(|at| defaults.tape.str(defaults.text, at - 1) == name.as_str())
            };
            match defaults.filter(|_| fits).and_then(|defaults| Some((defaults, member(defaults)?))) {
                Some((defaults, at)) => fits &= self.add_or_null(defaults, column, at)? == Outcome::Fits,
                None => column.null()?,
            }
        }
        Ok(fits)
    }

    #[inline]
    pub fn add_or_null(&self, json: Parsed<'_>, column: &mut Column, at: usize) -> Result<Outcome> {
        let outcome = self.add(json, column, at)?;
        if outcome == Outcome::No {
            column.null()?;
        }
        Ok(outcome)
    }

    fn add(&self, json: Parsed<'_>, column: &mut Column, at: usize) -> Result<Outcome> {
        let kind = json.tape.nodes[at].kind;
        match (kind, column) {
            (_, Column::Struct(variants)) if variants.is_variant => {
                match Json::of_tape(json.tape, json.text, at) {
                    Some(value) => variants.add_variant(&value).map(|()| Outcome::Fits),
                    None => Ok(Outcome::No),
                }
            }
            (Kind::Null, column) | (_, column @ Column::Nothing(_)) => column.null().map(|()| Outcome::Fits),
            (Kind::Object, Column::Struct(row)) => {
                let fits = self.fields(json, &mut row.fields, at, None)?;
                row.close(true);
                Ok(if fits { Outcome::Fits } else { Outcome::Partly })
            }
            (Kind::Array, Column::List(list)) => self.elements(json, list, json.tape.inside(at)),
            (Kind::Object, Column::Map(list)) => self.entries(json, list, at),
            (_, Column::Text(values)) if !self.rules.is_of_bytes && !matches!(kind, Kind::Text { .. }) => {
                let value = Json::of_tape(json.tape, json.text, at);
                Ok(append(value, |value| values.append_value(value.copied_text())))
            }
            (_, column) => self.scalar(column, kind, &json.tape.str(json.text, at)),
        }
    }

    #[inline]
    fn scalar(&self, column: &mut Column, kind: Kind, text: &str) -> Result<Outcome> {
        let is_text = matches!(kind, Kind::Text { .. });
        if is_text && text.is_empty() && !matches!(column, Column::Text(_) | Column::Binary(_)) {
            let is_null = self.rules.allows_empty_text && is_null_if_empty(column);
            return if is_null { column.null().map(|()| Outcome::Fits) } else { Ok(Outcome::No) };
        }

        let is_number = kind == Kind::Number;
        Ok(match column {
            Column::Text(values) => append(Some(text), |value| values.append_value(value)),
            Column::Boolean(values) => {
                let value = matches!(kind, Kind::True | Kind::False).then_some(kind == Kind::True);
                append(value, |value| values.append_value(value))
            }
            // Spark's parser also takes a byte without a sign.
            Column::Byte(values) => {
                let value = whole(text, is_number).or_else(|| whole(text, is_number).map(u8::cast_signed));
                append(value, |value| values.append_value(value))
            }
            Column::Short(values) => append(whole(text, is_number), |value| values.append_value(value)),
            Column::Integer(values) => append(whole(text, is_number), |value| values.append_value(value)),
            Column::Long(values) => append(whole(text, is_number), |value| values.append_value(value)),
            Column::Float(values) => {
                let value = match kind {
                    Kind::Number => numbers::float(without_negative_zero(text)),
                    _ => self.not_number(kind, text).map(|value| value as f32),
                };
                append(value, |value| values.append_value(value))
            }
            Column::Double(values) => {
                let value = match kind {
                    Kind::Number => numbers::double(without_negative_zero(text)),
                    _ => self.not_number(kind, text),
                };
                append(value, |value| values.append_value(value))
            }
            Column::Decimal { values, precision, scale } => {
                let value = match kind {
                    Kind::Number => numbers::fitted(text, *precision, *scale).ok(),
                    Kind::Text { .. } => self.rules.patterns.locale.fitted(text, *precision, *scale),
                    _ => None,
                };
                append(value, |value| values.append_value(value))
            }
            Column::Binary(values) => {
                append(is_text.then(|| from_base64(text)).flatten(), |value| values.append_value(value))
            }
            Column::Date(values) => {
                let value = if is_text { self.date(text).map_err(raised)? } else { None };
                append(value, |value| values.append_value(value))
            }
            Column::Timestamp { values, is_instant } => {
                let value = match (is_text, *is_instant) {
                    (true, true) => self.clock.instant(text).map_err(raised)?,
                    (true, false) => self.clock.timestamp(text).map_err(raised)?,
                    // Seconds since 1970. They wrap around in Spark.
                    (false, true) => {
                        whole::<i64>(text, is_number).map(|seconds| seconds.wrapping_mul(1_000_000))
                    }
                    (false, false) => None,
                };
                append(value, |value| values.append_value(value))
            }
            other => append(is_text.then(|| other.add_interval(text)).filter(|is_added| *is_added), drop),
        })
    }

    /// Spark 1.5 wrote a date as the text of its days since 1970, and those are still read.
    fn date(&self, text: &str) -> Result<Option<i32>, Condition> {
        let of_days = || i32::try_from(gregorian_day(numbers::whole::<i32>(text)?.into())).ok();
        match self.clock.date(text) {
            Ok(None) | Err(_)
                if self.clock.date_falls_back
                    && let Some(days) = of_days() =>
            {
                Ok(Some(days))
            }
            found => found,
        }
    }

    /// One that does not fit spoils them all.
    pub fn elements(
        &self,
        json: Parsed<'_>,
        list: &mut List,
        elements: impl Iterator<Item = usize>,
    ) -> Result<Outcome> {
        let mut outcome = Outcome::Fits;
        for at in elements {
            outcome = outcome.max(self.add(json, &mut list.elements, at)?);
            if outcome >= Outcome::Spoiled {
                break;
            }
        }
        end(list, outcome)
    }

    /// A key that repeats stays in the map each time.
    fn entries(&self, json: Parsed<'_>, list: &mut List, object: usize) -> Result<Outcome> {
        let Column::Struct(entries) = list.elements.as_mut() else { return Ok(Outcome::No) };
        let mut outcome = Outcome::Fits;
        for value in json.tape.members(object) {
            let [keys, values] = entries.fields.columns.as_mut_slice() else { return Ok(Outcome::No) };
            self.add(json, keys, value - 1)?;
            outcome = outcome.max(self.add_or_null(json, values, value)?);
            entries.close(true);
        }
        end(list, outcome)
    }

    fn not_number(&self, kind: Kind, text: &str) -> Option<f64> {
        if !self.rules.grammar.not_numbers || !matches!(kind, Kind::NotNumber | Kind::Text { .. }) {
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

/// What was added of a value that does not fit stays behind its NULL.
fn end(list: &mut List, outcome: Outcome) -> Result<Outcome> {
    list.close(outcome < Outcome::Spoiled)?;
    Ok(outcome.min(Outcome::Spoiled))
}

/// Stricter than `unbase64`: the padding is required, and only whitespace between groups is passed over.
fn from_base64(text: &str) -> Option<Vec<u8>> {
    text.split_ascii_whitespace().try_fold(Vec::new(), |mut bytes, groups| {
        bytes.extend(data_encoding::BASE64_MIME_PERMISSIVE.decode(groups.as_bytes()).ok()?);
        Some(bytes)
    })
}

/// A whole number has no negative zero.
fn without_negative_zero(digits: &str) -> &str {
    if digits == "-0" { "0" } else { digits }
}

fn is_null_if_empty(column: &Column) -> bool {
    !matches!(column, Column::Float(_) | Column::Double(_) | Column::Date(_) | Column::Timestamp { .. })
}

/// A point or an exponent fails the parse.
fn whole<T: std::str::FromStr>(text: &str, is_number: bool) -> Option<T> {
    is_number.then(|| text.parse().ok())?
}

fn append<T>(value: Option<T>, append: impl FnOnce(T)) -> Outcome {
    value.map(append).map_or(Outcome::No, |()| Outcome::Fits)
}

pub fn negative_scale(digits: &str) -> Condition {
    let message =
        format!("prefersDecimal makes no decimal of {digits}, whose scale is below zero; give a schema");
    Condition::new("NEGATIVE_SCALE_DISALLOWED", "0A000", message)
}
