//! `+ - * / % div`, and minus alone: which types meet, what they give.

use super::{Built, binary, one, time, two};
use crate::coerce::{
    as_decimal, as_exact_decimal, bounded, common_type, is_floating, is_integral, is_number, is_text,
};
use crate::signature::unexpected;
use crate::{Session, Typed, cast, table, udf};
use datafusion::common::tree_node::TreeNode;
use datafusion::common::{DFSchema, ScalarValue};
use datafusion::logical_expr::{Expr, Operator, lit};
use firesteel_expressions::{is_cheap_to_repeat, only_where, unless_null};
use firesteel_spark_tree::{CastMode, Condition, DataType};

/// One of the operators, and where its function is found.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Arithmetic {
    Add,
    Subtract,
    Multiply,
    Divide,
    /// `DIV`: the whole part of a quotient, as a bigint.
    Div,
    Remainder,
    Pmod,
}

impl Arithmetic {
    pub fn symbol(self) -> &'static str {
        match self {
            Self::Add => "+",
            Self::Subtract => "-",
            Self::Multiply => "*",
            Self::Divide => "/",
            Self::Div => "div",
            Self::Remainder => "%",
            Self::Pmod => "pmod",
        }
    }

    fn function(self) -> &'static str {
        match self {
            Self::Add => "add",
            Self::Subtract => "subtract",
            Self::Multiply => "multiply",
            Self::Divide => "divide",
            Self::Div => "div",
            Self::Remainder => "remainder",
            Self::Pmod => "pmod",
        }
    }

    /// The operator of DataFusion's that does the same where nothing can go wrong.
    fn native(self) -> Option<Operator> {
        match self {
            Self::Add => Some(Operator::Plus),
            Self::Subtract => Some(Operator::Minus),
            Self::Multiply => Some(Operator::Multiply),
            _ => None,
        }
    }

    /// The decimal type of a result that may not lose digits behind the point, as before Spark 2.3. It overflows sooner.
    fn lossless_decimal(self, left: (u8, i8), right: (u8, i8)) -> (u8, i8) {
        let (precision, scale) = self.decimal(left, right);
        let (whole, fraction) = ((precision - scale).min(38), scale.min(38));
        let excess = whole + fraction - 38;
        let scale = if self == Self::Divide && excess > 0 { fraction - excess / 2 - 1 } else { fraction };
        (precision.min(38) as u8, scale as i8)
    }

    /// The decimal type of a result, before it is cut to 38 digits.
    fn decimal(self, (p1, s1): (u8, i8), (p2, s2): (u8, i8)) -> (i32, i32) {
        let (p1, s1, p2, s2) = (i32::from(p1), i32::from(s1), i32::from(p2), i32::from(s2));
        let scale = s1.max(s2);
        match self {
            Self::Add | Self::Subtract => ((p1 - s1).max(p2 - s2) + scale + 1, scale),
            Self::Multiply => (p1 + p2 + 1, s1 + s2),
            Self::Divide => {
                let scale = (s1 + p2 + 1).max(6);
                (p1 - s1 + s2 + scale, scale)
            }
            Self::Div => ((p1 - s1 + s2).max(1), 0),
            Self::Remainder | Self::Pmod => ((p1 - s1).min(p2 - s2) + scale, scale),
        }
    }
}

/// An operator in a mode: the session's, or `try`, where NULL stands for what does not fit.
pub(crate) fn arithmetic(
    operator: Arithmetic,
    arguments: Vec<Typed>,
    try_: bool,
    session: &Session,
) -> Built {
    let [left, right] = two(operator.symbol(), arguments)?;
    if let Some(found) = time::arithmetic(operator, &left, &right, try_, session)? {
        return Ok(found);
    }
    let [left, right] = numbers(operator, left, right, session)?;
    let mode = match (try_, session.ansi) {
        (true, _) => "try",
        (_, true) => "ansi",
        _ => "legacy",
    };
    let by_zero = !matches!(operator, Arithmetic::Add | Arithmetic::Subtract | Arithmetic::Multiply);
    let is_decimal = |t: &Typed| matches!(t.data_type, DataType::Decimal { .. });
    let has_floating = is_floating(&left.data_type) || is_floating(&right.data_type);
    let (left, right, data_type, cannot_fail) = if !has_floating && (is_decimal(&left) || is_decimal(&right))
    {
        let (a, b) = (exact(&left, &right, session)?, exact(&right, &left, session)?);
        let (precision, scale) = operator.decimal(a, b);
        let (left, right) = (as_decimal_of(left, a, session)?, as_decimal_of(right, b, session)?);
        let whole = precision <= 38 && !is_zero(&left.expr) && !is_zero(&right.expr);
        let (precision, scale) =
            match session.conf.flag("spark.sql.decimalOperations.allowPrecisionLoss", true) {
                true => bounded(precision, scale),
                false => operator.lossless_decimal(a, b),
            };
        let result =
            if operator == Arithmetic::Div { DataType::Long } else { DataType::Decimal { precision, scale } };
        (left, right, result, whole)
    } else {
        let common = common_type(&[left.data_type.clone(), right.data_type.clone()], session);
        let common = match common.ok_or_else(|| mismatch(operator.symbol(), &left, &right))? {
            _ if operator == Arithmetic::Divide => DataType::Double,
            common if operator == Arithmetic::Div && (is_integral(&common) || common == DataType::Null) => {
                DataType::Long
            }
            DataType::Null => DataType::Double,
            common => common,
        };
        if operator == Arithmetic::Div && is_floating(&common) {
            return Err(mismatch(operator.symbol(), &left, &right));
        }
        let left = cast(left, &common, CastMode::Session, session)?;
        let right = cast(right, &common, CastMode::Session, session)?;
        let floating = is_floating(&common);
        (left, right, common, floating)
    };
    let legacy_decimal = mode == "legacy" && matches!(data_type, DataType::Decimal { .. });
    let nullable = left.nullable || right.nullable || by_zero || mode == "try" || legacy_decimal;

    // Spark begins with a divisor, and else on the left. After a NULL it leaves the other operand alone.
    let (mut left, mut right) = (left, right);
    let (first, second) = if by_zero { (&right, &mut left) } else { (&left, &mut right) };
    second.expr = after_null(first, std::mem::take(&mut second.expr));

    match operator.native().filter(|_| cannot_fail) {
        Some(native) => Ok(Typed { nullable, ..binary(left, native, right, data_type) }),
        None => {
            let mode = Typed { expr: lit(mode), data_type: DataType::String, nullable: false };
            udf::call(table::own(operator.function())?, vec![left, right, mode], data_type, nullable, session)
        }
    }
}

/// Text beside a number becomes one; two texts only did before ANSI mode.
fn numbers(
    operator: Arithmetic,
    left: Typed,
    right: Typed,
    session: &Session,
) -> Result<[Typed; 2], Condition> {
    let (a, b) = (left.data_type.clone(), right.data_type.clone());
    let fits = |t: &DataType| is_number(t) || is_text(t) || *t == DataType::Null;
    if !fits(&a) || !fits(&b) {
        return Err(mismatch(operator.symbol(), &left, &right));
    }
    if session.ansi && is_text(&a) && (is_text(&b) || b == DataType::Null) {
        return Err(wrong_type(operator.symbol(), &a));
    }
    if session.ansi && is_text(&b) && a == DataType::Null {
        return Err(wrong_type(operator.symbol(), &b));
    }
    let number = |value: Typed, other: &DataType| {
        if !is_text(&value.data_type) {
            return Ok(value);
        }
        let to = if session.ansi && is_integral(other) { DataType::Long } else { DataType::Double };
        cast(value, &to, CastMode::Session, session)
    };
    Ok([number(left, &b)?, number(right, &a)?])
}

/// The decimal type that a side counts as: constants with the digits that they have, a bare NULL as the other side.
fn exact(value: &Typed, other: &Typed, session: &Session) -> Result<(u8, i8), Condition> {
    let found = match value.data_type {
        DataType::Null => as_decimal(&other.data_type),
        _ if session.conf.flag("spark.sql.legacy.literal.pickMinimumPrecision", true) => {
            as_exact_decimal(value)
        }
        _ => as_decimal(&value.data_type),
    };
    found.ok_or_else(|| wrong_type("decimal", &value.data_type))
}

fn as_decimal_of(value: Typed, (precision, scale): (u8, i8), session: &Session) -> Built {
    let nullable = value.nullable;
    Ok(Typed {
        nullable,
        ..cast(value, &DataType::Decimal { precision, scale }, CastMode::Session, session)?
    })
}

/// DataFusion replaces what is multiplied with a zero by that zero, which has another type.
fn is_zero(expr: &Expr) -> bool {
    matches!(expr, Expr::Literal(ScalarValue::Decimal128(Some(0), ..), _))
}

pub(crate) fn mismatch(symbol: &str, left: &Typed, right: &Typed) -> Condition {
    let (a, b) = (left.data_type.sql(), right.data_type.sql());
    Condition::new(
        "DATATYPE_MISMATCH.BINARY_OP_DIFF_TYPES",
        "42K09",
        format!("the types of the two sides of `{symbol}` do not go together: \"{a}\" and \"{b}\""),
    )
    .with("left", format!("\"{a}\""))
    .with("right", format!("\"{b}\""))
}

fn wrong_type(symbol: &str, found: &DataType) -> Condition {
    let wanted = "(\"NUMERIC\" or \"INTERVAL DAY TO SECOND\" or \"INTERVAL YEAR TO MONTH\" or \"INTERVAL\")";
    Condition::new(
        "DATATYPE_MISMATCH.BINARY_OP_WRONG_TYPE",
        "42K09",
        format!("`{symbol}` needs {wanted}, not \"{}\"", found.sql()),
    )
    .with("inputType", wanted)
    .with("actualDataType", format!("\"{}\"", found.sql()))
}

/// `+x`
pub(crate) fn positive(arguments: Vec<Typed>, session: &Session) -> Built {
    signed("positive", arguments, session)
}

/// `-x`
pub(crate) fn negative(arguments: Vec<Typed>, session: &Session) -> Built {
    sign("negative", arguments, session)
}

pub(crate) fn abs(arguments: Vec<Typed>, session: &Session) -> Built {
    sign("abs", arguments, session)
}

/// The one argument, as a number or an interval.
fn signed(function: &str, arguments: Vec<Typed>, session: &Session) -> Built {
    let value = one(function, arguments)?;
    match &value.data_type {
        t if is_text(t) || *t == DataType::Null => cast(value, &DataType::Double, CastMode::Session, session),
        t if is_number(t) => Ok(value),
        DataType::DayTimeInterval { .. }
        | DataType::YearMonthInterval { .. }
        | DataType::CalendarInterval => Ok(value),
        t => Err(unexpected(function, 0, "(\"NUMERIC\" or \"INTERVAL\")", t)),
    }
}

fn sign(function: &str, arguments: Vec<Typed>, session: &Session) -> Built {
    let value = signed(function, arguments, session)?;
    let (data_type, nullable) = (value.data_type.clone(), value.nullable);
    udf::call(table::own(function)?, vec![value], data_type, nullable, session)
}

/// The types of `avg`, `sum` and the like of a decimal. Unlike operators, they keep all digits behind the point.
pub(crate) fn widened(data_type: &DataType, digits: i32, scale: i32) -> Option<DataType> {
    let (precision, from) = as_decimal(data_type)?;
    let (precision, scale) =
        ((i32::from(precision) + digits).min(38) as u8, (i32::from(from) + scale).min(38) as i8);
    Some(DataType::Decimal { precision, scale })
}

/// An operand that Spark skips where an earlier one is NULL. A computed `first` would be computed twice for that, which is
/// worth it only before what often fails: a division by a column, or a cast.
pub(crate) fn after_null(first: &Typed, second: Expr) -> Expr {
    let often_fails = |part: &Expr| {
        let divisors =
            ["divide", "div", "remainder", "pmod"].map(|name| udf::own_arguments(part, name)?.get(1));
        let converted = udf::own_arguments(part, "cast").and_then(<[Expr]>::first);
        Ok(divisors.into_iter().chain([converted]).flatten().any(Expr::any_column_refs))
    };

    if !first.nullable || !first.expr.any_column_refs() {
        second
    } else if is_cheap_to_repeat(&first.expr) && second.exists(often_fails).unwrap_or(false) {
        only_where(first.expr.clone().is_not_null(), second)
    } else {
        unless_null(&first.expr, second, &DFSchema::empty())
    }
}
