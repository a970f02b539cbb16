//! What the text of a value of CSV is in a column of a type, and which type fits a column's texts.

use super::clock::{Clock, Patterns};
use super::columns::Column;
use super::numbers::{self, Decimal, whole};
use super::options::raised;
use datafusion::error::Result;
use firesteel_spark_tree::{DataType, Options};
use serde::{Deserialize, Serialize};

/// The texts of NaN and of the infinities.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NonFiniteWords([String; 3]);

impl NonFiniteWords {
    pub fn of(options: &Options) -> Self {
        let words = [("nanvalue", "NaN"), ("negativeinf", "-Inf"), ("positiveinf", "Inf")];
        Self(words.map(|(name, default)| options.get(name).map_or(default, String::as_str).to_owned()))
    }

    #[inline]
    fn number(&self, text: &str) -> Option<f64> {
        self.0.iter().position(|word| word == text).map(|at| [f64::NAN, f64::NEG_INFINITY, f64::INFINITY][at])
    }
}

pub struct CsvValues {
    patterns: Patterns,
    clock: Clock,
    non_finite: NonFiniteWords,
}

fn boolean(text: &str) -> Option<bool> {
    [("true", true), ("false", false)]
        .iter()
        .find(|(word, _)| text.eq_ignore_ascii_case(word))
        .map(|pair| pair.1)
}

fn add<T>(value: Option<T>, append: impl FnOnce(Option<T>)) -> bool {
    let fits = value.is_some();
    append(value);
    fits
}

impl CsvValues {
    pub fn new(patterns: Patterns, non_finite: NonFiniteWords) -> Self {
        Self { clock: patterns.clock(), patterns, non_finite }
    }

    /// Adds a value to its column. If it does not fit there, adds NULL and returns `false`.
    #[inline]
    pub fn add(&self, column: &mut Column, text: &str) -> Result<bool> {
        Ok(match column {
            Column::Text(values) => {
                values.append_value(text);
                true
            }
            Column::Boolean(values) => add(boolean(text), |value| values.append_option(value)),
            Column::Byte(values) => add(whole(text), |value| values.append_option(value)),
            Column::Short(values) => add(whole(text), |value| values.append_option(value)),
            Column::Integer(values) => add(whole(text), |value| values.append_option(value)),
            Column::Long(values) => add(whole(text), |value| values.append_option(value)),
            Column::Float(values) => {
                let value = self.non_finite.number(text).map(|value| value as f32);
                add(value.or_else(|| numbers::float(text)), |value| values.append_option(value))
            }
            Column::Double(values) => {
                let value = self.non_finite.number(text);
                add(value.or_else(|| numbers::double(text)), |value| values.append_option(value))
            }
            Column::Decimal { values, precision, scale } => {
                add(self.patterns.locale.fitted(text, *precision, *scale), |value| {
                    values.append_option(value)
                })
            }
            Column::Binary(values) => {
                values.append_value(text);
                true
            }
            Column::Date(values) => {
                add(self.clock.date(text).map_err(raised)?, |value| values.append_option(value))
            }
            Column::Timestamp { values, is_instant } => {
                let value = if *is_instant { self.clock.instant(text) } else { self.clock.timestamp(text) };
                add(value.map_err(raised)?, |value| values.append_option(value))
            }
            other => other.add_interval(text) || other.null().map(|()| false)?,
        })
    }

    /// The type of a column after one more value.
    #[inline]
    pub fn widened(&self, known: Guess, value: &str) -> Guess {
        match self.guess(known, value) {
            found if found == known => known,
            found => known.common(found, &self.patterns),
        }
    }

    /// Types that were left behind are not tried again.
    fn guess(&self, known: Guess, value: &str) -> Guess {
        let begins = |at: Guess| known.rank() <= at.rank();
        if begins(Guess::Integer) && whole::<i32>(value).is_some() {
            return Guess::Integer;
        }
        if begins(Guess::Long) && whole::<i64>(value).is_some() {
            return Guess::Long;
        }
        if begins(Guess::Decimal { digits: 0 })
            && let Some(decimal) = self.decimal(value)
            && decimal.scale == 0
            && decimal.precision() <= 38
        {
            return Guess::Decimal { digits: decimal.precision() };
        }
        if begins(Guess::Double)
            && (Decimal::read_short(value).is_some()
                || numbers::double(value).is_some()
                || self.non_finite.number(value).is_some())
        {
            return Guess::Double;
        }
        if self.patterns.prefers_date && begins(Guess::Date) && self.clock.is_date(value) {
            return Guess::Date;
        }
        if self.patterns.infers_ntz && begins(Guess::TimestampNtz) && self.clock.is_timestamp(value) {
            return Guess::TimestampNtz;
        }
        if begins(Guess::Timestamp) && self.clock.is_instant(value) {
            return Guess::Timestamp;
        }
        boolean(value).map_or(Guess::Text, |_| Guess::Boolean)
    }

    /// A declared decimal drops its commas, but without a locale `1,50` is not inferred to be 150.
    fn decimal(&self, value: &str) -> Option<Decimal> {
        let locale = &self.patterns.locale;
        if locale.is_default() { Decimal::read(value) } else { locale.decimal(value) }
    }
}

/// What a column's values are, as far as they were seen.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Guess {
    Nothing,
    Integer,
    Long,
    Decimal { digits: u32 },
    Double,
    Date,
    TimestampNtz,
    Timestamp,
    Boolean,
    Text,
}

impl Guess {
    pub fn data_type(self) -> DataType {
        match self {
            Self::Nothing | Self::Text => DataType::String,
            Self::Integer => DataType::Integer,
            Self::Long => DataType::Long,
            Self::Decimal { digits } => {
                DataType::Decimal { precision: u8::try_from(digits).unwrap_or(38), scale: 0 }
            }
            Self::Double => DataType::Double,
            Self::Date => DataType::Date,
            Self::TimestampNtz => DataType::TimestampNtz,
            Self::Timestamp => DataType::Timestamp,
            Self::Boolean => DataType::Boolean,
        }
    }

    fn rank(self) -> u8 {
        match self {
            Self::Nothing | Self::Integer => 0,
            Self::Long => 1,
            Self::Decimal { .. } => 2,
            Self::Double => 3,
            Self::Date => 4,
            Self::TimestampNtz => 5,
            Self::Timestamp => 6,
            Self::Boolean => 7,
            Self::Text => 8,
        }
    }

    /// The type that has both.
    pub fn common(self, other: Self, patterns: &Patterns) -> Self {
        use Guess::{Date, Decimal, Double, Integer, Long, Nothing, Text, Timestamp, TimestampNtz};
        /// A bigint may have as many.
        const LONG_DIGITS: u32 = 20;
        const INTEGER_DIGITS: u32 = 10;
        /// Dates in these patterns are timestamps to a cast.
        const ISO_DATES: [&str; 7] =
            ["yyyy-MM-dd", "yyyy-M-d", "yyyy-M-dd", "yyyy-MM-d", "yyyy-MM", "yyyy-M", "yyyy"];
        let takes_dates = |pattern: &Option<String>| {
            pattern.is_none() && patterns.date.as_deref().is_none_or(|date| ISO_DATES.contains(&date))
        };
        match (self, other) {
            (one, other) if one == other => one,
            (Nothing, other) | (other, Nothing) => other,
            (Integer, Long) | (Long, Integer) => Long,
            (Integer, Decimal { digits }) | (Decimal { digits }, Integer) => {
                Decimal { digits: digits.max(INTEGER_DIGITS) }
            }
            (Long, Decimal { digits }) | (Decimal { digits }, Long) => {
                Decimal { digits: digits.max(LONG_DIGITS) }
            }
            (Decimal { digits: one }, Decimal { digits: other }) => Decimal { digits: one.max(other) },
            (Integer | Long | Decimal { .. }, Double) | (Double, Integer | Long | Decimal { .. }) => Double,
            (Date, Timestamp) | (Timestamp, Date) if takes_dates(&patterns.timestamp) => Timestamp,
            (Date, TimestampNtz) | (TimestampNtz, Date) if takes_dates(&patterns.timestamp_ntz) => {
                TimestampNtz
            }
            (TimestampNtz, Timestamp) | (Timestamp, TimestampNtz) => Timestamp,
            _ => Text,
        }
    }
}
