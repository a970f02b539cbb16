//! The types of a CSV file's columns: a column has one only if each of its values comes back from it. Pure.

use super::numbers::{DecimalMark, NumberSurvey, PlainNumber};
use super::times::{DateSpelling, TimeSurvey};
use super::{shown, unclear};
use firesteel_spark_functions::formats::clock::Clock;
use firesteel_spark_tree::{Condition, DataType};
use serde::{Deserialize, Serialize};
use std::borrow::Cow;

/// So many values are still looked at in a column of text, to learn whether it was meant as one.
const TEXTS_MAX: u64 = 100;

/// Whether a value stands for NULL in a column that is not text.
pub fn is_missing(value: &str) -> bool {
    matches!(value, "NA" | "N/A" | "n/a" | "#N/A" | "NULL" | "null" | "None" | "\\N" | "-")
}

/// Whether a value looks like a number or a date.
pub fn is_typed(value: &str) -> bool {
    [DecimalMark::Point, DecimalMark::Comma].into_iter().any(|mark| PlainNumber::read(value, mark).is_some())
        || TimeSurvey::of(value, None).is_some()
}

/// The options `dateFormat` and `timestampFormat`, as far as they are given.
pub struct GivenFormats {
    pub clock: Clock,
    pub has_date: bool,
    pub has_timestamp: bool,
}

/// The readings that all values so far allow.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Readings {
    with_point: Option<NumberSurvey>,
    with_comma: Option<NumberSurvey>,
    times: Option<TimeSurvey>,
    is_boolean: bool,
    is_given_date: bool,
    is_given_timestamp: bool,
}

impl Readings {
    /// The readings of one value, of which it tries only those that the `earlier` values allow.
    fn of(value: &str, earlier: Option<&Self>, given: &GivenFormats) -> Result<Self, Condition> {
        let allows = |reading: fn(&Self) -> bool| earlier.is_none_or(reading);
        let number = |mark| PlainNumber::read(value, mark).map(|number| NumberSurvey::of(&number));
        let times = || TimeSurvey::of(value, earlier.and_then(|earlier| earlier.times));
        Ok(Self {
            with_point: allows(|own| own.with_point.is_some()).then(|| number(DecimalMark::Point)).flatten(),
            with_comma: allows(|own| own.with_comma.is_some()).then(|| number(DecimalMark::Comma)).flatten(),
            times: allows(|own| own.times.is_some()).then(times).flatten(),
            is_boolean: value.eq_ignore_ascii_case("true") || value.eq_ignore_ascii_case("false"),
            is_given_date: given.has_date
                && allows(|own| own.is_given_date)
                && given.clock.date(value)?.is_some(),
            is_given_timestamp: given.has_timestamp
                && allows(|own| own.is_given_timestamp)
                && given.clock.instant(value)?.is_some(),
        })
    }

    fn merged(self, other: Self) -> Self {
        Self {
            with_point: self.with_point.zip(other.with_point).map(|(one, other)| one.merged(other)),
            with_comma: self.with_comma.zip(other.with_comma).map(|(one, other)| one.merged(other)),
            times: self.times.zip(other.times).and_then(|(one, other)| one.merged(other)),
            is_boolean: self.is_boolean && other.is_boolean,
            is_given_date: self.is_given_date && other.is_given_date,
            is_given_timestamp: self.is_given_timestamp && other.is_given_timestamp,
        }
    }

    fn is_text(&self) -> bool {
        *self == Self::default()
    }
}

/// What the values of a column have shown.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct ColumnSurvey {
    /// `None` before the first value.
    readings: Option<Readings>,
    pub has_values: bool,
    typed: u64,
    texts: u64,
    /// The first value that is more than digits.
    example: Option<String>,
    /// The value that has made it text.
    spoiler: Option<String>,
}

impl ColumnSurvey {
    pub fn add(&mut self, value: &str, given: &GivenFormats) -> Result<(), Condition> {
        self.has_values = true;
        if self.texts >= TEXTS_MAX || is_missing(value) {
            return Ok(());
        }
        if self.spoiler.is_some() {
            *(if is_typed(value) { &mut self.typed } else { &mut self.texts }) += 1;
            return Ok(());
        }

        let own = Readings::of(value, self.readings.as_ref(), given)?;
        let readings = self.readings.insert(self.readings.map_or(own, |earlier| earlier.merged(own)));
        if readings.is_text() {
            self.spoiler = Some(shown(value.as_bytes()));
            self.texts += 1;
            return Ok(());
        }
        if self.example.is_none() && !value.bytes().all(|byte| byte.is_ascii_digit() || byte == b'-') {
            self.example = Some(shown(value.as_bytes()));
        }
        self.typed += 1;
        Ok(())
    }

    pub fn merge(&mut self, other: Self) {
        self.readings = self.readings.into_iter().chain(other.readings).reduce(Readings::merged);
        self.has_values |= other.has_values;
        self.typed += other.typed;
        self.texts += other.texts;
        self.example = self.example.take().or(other.example);
        self.spoiler = self.spoiler.take().or(other.spoiler);
    }

    /// The column's type, and how its values are spelt.
    pub fn decide(&self, name: &str, mark: FileMark, separator: &[u8]) -> Result<TypedColumn, Condition> {
        let typed = |data_type, spelling| Ok(TypedColumn { data_type, spelling, notice: None });
        let text = |cause: Option<String>| {
            let notice = cause.map(|cause| format!("{name} is read as text, because {cause}"));
            Ok(TypedColumn { data_type: DataType::String, spelling: Spelling::Text, notice })
        };
        let readings = self.readings.unwrap_or_default();
        let example = self.example.as_deref().unwrap_or_default();

        if readings.is_given_date || readings.is_given_timestamp {
            let data_type = if readings.is_given_date { DataType::Date } else { DataType::Timestamp };
            return typed(data_type, Spelling::GivenFormat);
        }
        if readings.is_boolean {
            return typed(DataType::Boolean, Spelling::Boolean);
        }
        if let Some(times) = readings.times {
            let Some(spelling) = times.spelling() else {
                let option = match times.data_type() {
                    DataType::Date => "dateFormat 'd/M/yyyy'",
                    _ => "timestampFormat 'd/M/yyyy H:mm:ss'",
                };
                return Err(unclear(format!(
                    "{name} has dates such as '{example}', which may begin with the day or with the month; \
                     give their pattern, as in WITH ({option})"
                )));
            };
            return typed(times.data_type(), Spelling::Time(spelling));
        }

        let is_ambiguous = |(point, comma): (NumberSurvey, NumberSurvey)| match mark {
            FileMark::Given(_) | FileMark::Shown(_) => false,
            FileMark::Suggested(_) => point.has_decimals() || comma.has_decimals(),
            // Those who separate values with a semicolon write thousands with a point.
            FileMark::Open => {
                comma.has_decimals() && point.is_grouped || point.has_decimals() && separator == b";"
            }
        };
        if readings.with_point.zip(readings.with_comma).is_some_and(is_ambiguous) {
            return Err(unclear(format!(
                "{name} has numbers such as '{example}', which may have thousands or decimals; say what stands \
                 before decimals: WITH (decimal '.') or WITH (decimal ',')"
            )));
        }
        let is_given = matches!(mark, FileMark::Given(_));
        let mark = match mark {
            FileMark::Given(mark) | FileMark::Shown(mark) | FileMark::Suggested(mark) => mark,
            FileMark::Open => DecimalMark::Point,
        };
        let numbers = if mark == DecimalMark::Point { readings.with_point } else { readings.with_comma };
        if !is_given && numbers.is_some_and(NumberSurvey::may_be_versions) {
            let mark = if mark == DecimalMark::Point { '.' } else { ',' };
            return text(Some(format!(
                "a last zero may count in it, as in the versions 1.1 and 1.10; WITH (decimal '{mark}') reads numbers"
            )));
        }
        match numbers.map(NumberSurvey::data_type) {
            Some(Ok(data_type)) => typed(data_type, Spelling::Number(mark)),
            Some(Err(cause)) => text(Some(cause.to_owned())),
            None => {
                let value =
                    self.spoiler.as_ref().or(self.example.as_ref()).filter(|_| self.typed > self.texts);
                text(value.map(|value| format!("of the value '{value}'")))
            }
        }
    }
}

/// What is known of a file's decimal mark.
#[derive(Debug, Clone, Copy)]
pub enum FileMark {
    Given(DecimalMark),
    /// A column has it, and it is the usual one with the file's separator.
    Shown(DecimalMark),
    /// A column has it against that custom, and may as well hold versions or lists. It decides no other column.
    Suggested(DecimalMark),
    Open,
}

pub fn decimal_mark(columns: &[ColumnSurvey], separator: &[u8]) -> FileMark {
    let proves = |mark| {
        columns.iter().filter_map(|column| column.readings).any(|readings| {
            match (readings.with_point, readings.with_comma) {
                (Some(numbers), None) => mark == DecimalMark::Point && numbers.has_decimals(),
                (None, Some(numbers)) => mark == DecimalMark::Comma && numbers.has_decimals(),
                _ => false,
            }
        })
    };
    let (usual, other) = match separator {
        b";" => (DecimalMark::Comma, DecimalMark::Point),
        _ => (DecimalMark::Point, DecimalMark::Comma),
    };
    match (proves(usual), proves(other)) {
        (true, _) => FileMark::Shown(usual),
        (false, true) => FileMark::Suggested(other),
        (false, false) => FileMark::Open,
    }
}

pub struct TypedColumn {
    pub data_type: DataType,
    pub spelling: Spelling,
    /// Why a column that looks typed is text.
    pub notice: Option<String>,
}

/// How the values of a column are written.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Spelling {
    Text,
    Boolean,
    Number(DecimalMark),
    Time(DateSpelling),
    /// As `dateFormat` or `timestampFormat` says.
    GivenFormat,
}

impl Spelling {
    /// A value as Spark's reader takes it. `None` if it is not spelt so.
    pub fn to_plain(self, value: &str) -> Option<Cow<'_, str>> {
        match self {
            Self::Text | Self::Boolean | Self::GivenFormat => Some(Cow::Borrowed(value)),
            Self::Number(mark) => PlainNumber::read(value, mark).map(|number| number.text),
            Self::Time(spelling) => spelling.to_iso(value),
        }
    }
}
