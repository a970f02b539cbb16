//! Faults of rows: raised on an executor, where they become one line of text ([`Condition::carried`]), and read again by the driver.

use arrow::error::ArrowError;
use datafusion::error::DataFusionError;
use firesteel_spark_tree::{Condition, DataType};

/// Why a function gave nothing: something that Spark has a name for, or a fault of the engine.
#[derive(Debug)]
pub enum Fault {
    Condition(Box<Condition>),
    Engine(Box<DataFusionError>),
}

pub type Result<T> = std::result::Result<T, Fault>;

impl Fault {
    /// `origin` is the expression and its line.
    pub(crate) fn in_expression(self, origin: Option<&str>) -> Self {
        match (self, origin) {
            (Self::Condition(condition), Some(origin)) => condition.at(&format!("; in {origin}")).into(),
            (fault, _) => fault,
        }
    }
}

impl From<Condition> for Fault {
    fn from(condition: Condition) -> Self {
        Self::Condition(Box::new(condition))
    }
}

impl From<ArrowError> for Fault {
    fn from(error: ArrowError) -> Self {
        Self::Engine(Box::new(error.into()))
    }
}

impl From<DataFusionError> for Fault {
    fn from(error: DataFusionError) -> Self {
        Self::Engine(Box::new(error))
    }
}

impl From<Fault> for DataFusionError {
    fn from(fault: Fault) -> Self {
        match fault {
            Fault::Condition(condition) => Self::Execution(condition.carried()),
            Fault::Engine(error) => *error,
        }
    }
}

pub(crate) fn engine(message: impl Into<String>) -> Fault {
    DataFusionError::Internal(message.into()).into()
}

const ARITHMETIC: &str = "org.apache.spark.SparkArithmeticException";
const NUMBER_FORMAT: &str = "org.apache.spark.SparkNumberFormatException";
const DATE_TIME: &str = "org.apache.spark.SparkDateTimeException";
const RUNTIME: &str = "org.apache.spark.SparkRuntimeException";
const INDEX: &str = "org.apache.spark.SparkArrayIndexOutOfBoundsException";

const ANSI: &str = "\"spark.sql.ansi.enabled\"";

fn quoted(data_type: &DataType) -> String {
    format!("\"{}\"", data_type.sql())
}

pub fn divide_by_zero() -> Fault {
    Condition::new("DIVIDE_BY_ZERO", "22012", "division by zero; `try_divide` gives NULL instead")
        .with("config", ANSI)
        .raised_as(ARITHMETIC)
        .into()
}

pub fn remainder_by_zero() -> Fault {
    Condition::new("REMAINDER_BY_ZERO", "22012", "remainder by zero; `try_mod` gives NULL instead")
        .with("config", ANSI)
        .raised_as(ARITHMETIC)
        .into()
}

/// `what` is as in "integer overflow", `instead` the function that gives NULL.
pub fn overflow(what: &str, instead: &str) -> Fault {
    let alternative = if instead.is_empty() {
        String::new()
    } else {
        format!(" Use '{instead}' to tolerate overflow and return NULL instead.")
    };
    let hint = if instead.is_empty() { String::new() } else { format!("; `{instead}` gives NULL instead") };
    Condition::new("ARITHMETIC_OVERFLOW", "22003", format!("{what}{hint}"))
        .with("message", what)
        .with("alternative", alternative)
        .with("config", ANSI)
        .raised_as(ARITHMETIC)
        .into()
}

pub fn binary_overflow(left: &str, symbol: &str, right: &str, instead: &str) -> Fault {
    Condition::new(
        "BINARY_ARITHMETIC_OVERFLOW",
        "22003",
        format!("{left} {symbol} {right} does not fit its type; `{instead}` gives NULL instead"),
    )
    .with("value1", left)
    .with("symbol", symbol)
    .with("value2", right)
    .with("functionName", format!("`{instead}`"))
    .raised_as(ARITHMETIC)
    .into()
}

pub fn decimal_overflow(value: &str, precision: u8, scale: i8) -> Fault {
    Condition::new(
        "NUMERIC_VALUE_OUT_OF_RANGE.WITH_SUGGESTION",
        "22003",
        format!("{value} does not fit DECIMAL({precision},{scale})"),
    )
    .with("value", value)
    .with("precision", precision.to_string())
    .with("scale", scale.to_string())
    .with("config", ANSI)
    .raised_as(ARITHMETIC)
    .into()
}

/// A text that is no value of a type. `value` is the text itself.
pub fn invalid_input(value: &str, to: &DataType) -> Fault {
    let class = match to {
        DataType::Date | DataType::Timestamp | DataType::TimestampNtz | DataType::Time { .. } => DATE_TIME,
        DataType::Boolean => RUNTIME,
        _ => NUMBER_FORMAT,
    };
    let shown = format!("'{}'", value.replace('\\', "\\\\").replace('\'', "\\'"));
    invalid_cast(&shown, &DataType::String, to).raised_as(class).into()
}

fn invalid_cast(value: &str, from: &DataType, to: &DataType) -> Condition {
    let message =
        format!("{value} of the type {} is no {}; `try_cast` gives NULL instead", quoted(from), quoted(to));
    Condition::new("CAST_INVALID_INPUT", "22018", message)
        .with("expression", value)
        .with("sourceType", quoted(from))
        .with("targetType", quoted(to))
        .with("ansiConfig", ANSI)
}

/// NaN and infinities as instants.
pub fn invalid_number(value: &str, from: &DataType, to: &DataType) -> Fault {
    invalid_cast(value, from, to).raised_as(DATE_TIME).into()
}

pub fn cast_overflow(value: &str, from: &DataType, to: &DataType) -> Fault {
    let message = format!(
        "{value} of the type {} does not fit {}; `try_cast` gives NULL instead",
        quoted(from),
        quoted(to)
    );
    Condition::new("CAST_OVERFLOW", "22003", message)
        .with("value", value)
        .with("sourceType", quoted(from))
        .with("targetType", quoted(to))
        .with("ansiConfig", ANSI)
        .raised_as(ARITHMETIC)
        .into()
}

pub fn array_index(index: i64, size: usize, in_element_at: bool) -> Fault {
    let name = if in_element_at { "INVALID_ARRAY_INDEX_IN_ELEMENT_AT" } else { "INVALID_ARRAY_INDEX" };
    let instead = if in_element_at { "try_element_at" } else { "get" };
    let message =
        format!("there is no element {index} in an array of {size}; `{instead}` gives NULL instead");
    Condition::new(name, "22003", message)
        .with("indexValue", index.to_string())
        .with("arraySize", size.to_string())
        .with("ansiConfig", ANSI)
        .raised_as(INDEX)
        .into()
}

pub fn index_of_zero() -> Fault {
    Condition::new(
        "INVALID_INDEX_OF_ZERO",
        "22003",
        "positions of elements begin at 1, or at -1 from the end",
    )
    .raised_as(RUNTIME)
    .into()
}

/// `condition` is a name and a state; raised as Spark's general exception of a running query.
pub fn runtime(condition: &'static str, state: &'static str, message: impl Into<String>) -> Condition {
    Condition::new(condition, state, message).raised_as(RUNTIME)
}

pub fn date_time(condition: &'static str, state: &'static str, message: impl Into<String>) -> Condition {
    Condition::new(condition, state, message).raised_as(DATE_TIME)
}

pub fn invalid_parameter(kind: &str, function: &str, parameter: &str, value: &str) -> Condition {
    let message = format!("`{parameter}` of `{function}` cannot be {value}");
    Condition::new(format!("INVALID_PARAMETER_VALUE.{kind}"), "22023", message)
        .with("functionName", format!("`{function}`"))
        .with("parameter", format!("`{parameter}`"))
        .with("invalidValue", format!("'{value}'"))
        .raised_as(RUNTIME)
}
