//! Arithmetic with dates, times, timestamps and intervals.

use super::Built;
use super::arithmetic::{Arithmetic, mismatch};
use crate::build::{constant, mode};
use crate::coerce::{common_type, is_integral, is_number, is_text};
use crate::signature::unexpected;
use crate::types::{DAY_TIME, YEAR_MONTH};
use crate::{Session, Typed, cast, table};
use firesteel_spark_tree::{CastMode, Condition, DataType as T, IntervalUnit};

const DAYS: T = T::DayTimeInterval { from: IntervalUnit::Day, to: IntervalUnit::Day };

fn is_timestamp(t: &T) -> bool {
    matches!(t, T::Timestamp | T::TimestampNtz)
}

fn is_interval(t: &T) -> bool {
    matches!(t, T::DayTimeInterval { .. } | T::YearMonthInterval { .. } | T::CalendarInterval)
}

/// Nothing if this is arithmetic with numbers.
pub(crate) fn arithmetic(
    operator: Arithmetic,
    left: &Typed,
    right: &Typed,
    try_: bool,
    session: &Session,
) -> Result<Option<Typed>, Condition> {
    use Arithmetic::{Add, Div, Divide, Multiply, Subtract};
    let (a, b) = (&left.data_type, &right.data_type);
    let build = Builder { try_, session, sign: if operator == Subtract { -1 } else { 1 } };
    let is_factor = |t: &T| is_number(t) || is_text(t) || *t == T::Null;
    let is_moment = |t: &T| is_timestamp(t) || is_text(t) || matches!(t, T::Date | T::Null);
    let can_shift = |moment: &T, by: &T| match moment {
        T::Time { .. } => matches!(by, T::DayTimeInterval { .. }),
        _ if is_text(moment) => matches!(by, T::DayTimeInterval { .. } | T::CalendarInterval),
        _ => (is_timestamp(moment) || *moment == T::Date) && is_interval(by),
    };
    Ok(Some(match (operator, a, b) {
        (Add | Subtract, a, b) if can_shift(a, b) => build.shift(left, right)?,
        (Add, a, b) if can_shift(b, a) => build.shift(right, left)?,
        (Add | Subtract, a, b)
            if is_interval(a) && (is_interval(b) || *b == T::Null) || *a == T::Null && is_interval(b) =>
        {
            let common = common_type(&[a.clone(), b.clone()], session);
            let common = common.ok_or_else(|| mismatch(operator.symbol(), left, right))?;
            let arguments =
                vec![build.cast(left, &common)?, build.cast(right, &common)?, constant(build.sign)?];
            build.call("add_intervals", arguments, common)?
        }
        (Add | Subtract, T::Date, b) if is_integral(b) => build.add_days(left, right)?,
        // Only ANSI mode takes a string for a time here.
        (Subtract, a, b) if !session.ansi && is_text(b) && (*a == T::Date || is_timestamp(a)) => {
            return Err(unexpected("-", 1, "(\"INT\" or \"DATE\" or \"TIMESTAMP\")", b));
        }
        (Subtract, a, b) if !session.ansi && is_text(a) && is_timestamp(b) => {
            return Err(unexpected("-", 0, "\"TIMESTAMP\"", a));
        }
        (Add, a, T::Date) if is_integral(a) => build.add_days(right, left)?,
        (Add, T::Date | T::Timestamp | T::TimestampNtz, T::Null) => {
            build.shift(left, &build.cast(right, &DAY_TIME)?)?
        }
        (Add, T::Null, T::Date | T::Timestamp | T::TimestampNtz) => {
            build.shift(right, &build.cast(left, &DAY_TIME)?)?
        }
        (Subtract, a, b) if is_moment(a) && is_moment(b) && (is_timestamp(a) || is_timestamp(b)) => {
            let ntz = *a == T::TimestampNtz || *b == T::TimestampNtz;
            build.difference(left, right, if ntz { &T::TimestampNtz } else { &T::Timestamp }, DAY_TIME)?
        }
        (Subtract, T::Date, other) | (Subtract, other, T::Date) if is_moment(other) => {
            build.difference(left, right, &T::Date, DAYS)?
        }
        (Subtract, time @ T::Time { .. }, T::Time { .. } | T::Null)
        | (Subtract, T::Null, time @ T::Time { .. }) => {
            let [left, right] = [left, right].map(|value| {
                if value.data_type == T::Null { build.cast(value, time) } else { Ok(value.clone()) }
            });
            let hours = T::DayTimeInterval { from: IntervalUnit::Hour, to: IntervalUnit::Second };
            build.call("subtract_moments", vec![left?, right?], hours)?
        }
        (Add | Subtract, T::Date, other) | (Add, other, T::Date) => {
            return Err(unexpected("date_add", 1, "(\"INT\" or \"SMALLINT\" or \"TINYINT\")", other));
        }
        (Multiply, a, b) if is_interval(a) && is_factor(b) => build.scale("scale_interval", left, right)?,
        (Multiply, a, b) if is_interval(b) && is_factor(a) => build.scale("scale_interval", right, left)?,
        (Divide, a, b) if is_interval(a) && is_factor(b) => build.scale("split_interval", left, right)?,
        (Div, T::DayTimeInterval { .. }, T::DayTimeInterval { .. })
        | (Div, T::YearMonthInterval { .. }, T::YearMonthInterval { .. }) => {
            table::call("div_intervals", vec![left.clone(), right.clone()], (T::Long, true), session)?
        }
        _ => return Ok(None),
    }))
}

struct Builder<'a> {
    try_: bool,
    session: &'a Session,
    /// -1 for a subtraction.
    sign: i32,
}

impl Builder<'_> {
    fn cast(&self, value: &Typed, to: &T) -> Built {
        let is_tried = self.try_ && is_text(&value.data_type);
        cast(value.clone(), to, if is_tried { CastMode::Try } else { CastMode::Session }, self.session)
    }

    /// The kernel's last argument says whether an error becomes NULL.
    fn call(&self, name: &str, mut arguments: Vec<Typed>, data_type: T) -> Built {
        let nullable = self.try_ || arguments.iter().any(|argument| argument.nullable);
        arguments.push(mode(self.try_));
        table::call(name, arguments, (data_type, nullable), self.session)
    }

    fn add_days(&self, date: &Typed, days: &Typed) -> Built {
        self.call(
            "date_add",
            vec![date.clone(), self.cast(days, &T::Integer)?, constant(self.sign)?],
            T::Date,
        )
    }

    /// A date stays one with whole days or months, and a text stays a text.
    fn shift(&self, moment: &Typed, by: &Typed) -> Built {
        let smallest = if let T::DayTimeInterval { to, .. } = by.data_type { to } else { IntervalUnit::Day };
        let data_type = match &moment.data_type {
            text if is_text(text) => {
                let timestamp = self.cast(moment, &crate::build::default_timestamp(self.session))?;
                return self.cast(&self.shift(&timestamp, by)?, &T::String);
            }
            T::Date if smallest != IntervalUnit::Day => T::Timestamp,
            T::Time { precision } if smallest == IntervalUnit::Second => {
                T::Time { precision: 6.max(*precision) }
            }
            other => other.clone(),
        };
        self.call("shift", vec![self.cast(moment, &data_type)?, by.clone(), constant(self.sign)?], data_type)
    }

    fn difference(&self, end: &Typed, start: &Typed, of: &T, interval: T) -> Built {
        let is_legacy = self.session.conf.flag("spark.sql.legacy.interval.enabled", false);
        let arguments = vec![self.cast(end, of)?, self.cast(start, of)?];
        self.call("subtract_moments", arguments, if is_legacy { T::CalendarInterval } else { interval })
    }

    fn scale(&self, function: &str, interval: &Typed, by: &Typed) -> Built {
        let data_type = match interval.data_type {
            T::YearMonthInterval { .. } => YEAR_MONTH,
            T::DayTimeInterval { .. } => DAY_TIME,
            _ => T::CalendarInterval,
        };
        let factor = match &by.data_type {
            _ if data_type == T::CalendarInterval => T::Double,
            decimal @ T::Decimal { .. } => decimal.clone(),
            t if is_integral(t) => T::Decimal { precision: 20, scale: 0 },
            _ => T::Double,
        };
        let may_be_null = data_type == T::CalendarInterval && !self.session.ansi;
        let scaled = self.call(function, vec![interval.clone(), self.cast(by, &factor)?], data_type)?;
        Ok(Typed { nullable: scaled.nullable || may_be_null, ..scaled })
    }
}
