//! Functions whose types, or whose very meaning, depend on more than a signature says: expressions made of others.

mod chance;
mod collections;
mod json;
mod numbers;
mod pictures;
mod text;
mod time;
mod user_defined;
mod windows;

pub(crate) use chance::*;
pub use chance::{Position, seed_position};
pub(crate) use collections::*;
pub use collections::{arrays_zip, extract, field, update_field};
pub(crate) use json::*;
pub(crate) use numbers::*;
pub(crate) use pictures::*;
pub(crate) use text::*;
pub(crate) use time::*;
pub(crate) use user_defined::*;
pub(crate) use windows::*;
pub use windows::{is_session_window, with_sessions};

use crate::signature::{Bound, wrong_count};
use crate::{Session, Typed, cast, spark_type, table};
use datafusion::common::{DFSchema, ScalarValue};
use datafusion::execution::context::ExecutionProps;
use datafusion::logical_expr::physical_planning_context::PhysicalPlanningContext;
use datafusion::logical_expr::simplify::SimplifyContext;
use datafusion::logical_expr::{ColumnarValue, Expr, Literal, lit};
use datafusion::optimizer::simplify_expressions::ExprSimplifier;
use datafusion::physical_expr::create_physical_expr;
use firesteel_spark_tree::{CastMode, Condition, DataType};

type Built = Result<Typed, Condition>;

pub(crate) fn wrong(name: &str, expected: &str, arguments: &[Typed]) -> Condition {
    wrong_count(name, expected, arguments.len())
}

/// A value that is known now.
pub(crate) fn constant<T: Literal>(value: T) -> Built {
    let expr = lit(value);
    let Expr::Literal(scalar, _) = &expr else { return Err(Condition::unsupported("this constant")) };
    let data_type = spark_type(&scalar.data_type())?;
    Ok(Typed { nullable: scalar.is_null(), expr, data_type })
}

/// An option of a function of ours.
pub(crate) fn option(value: &str) -> Typed {
    Typed { expr: lit(value), data_type: DataType::String, nullable: false }
}

pub(crate) fn mode(try_: bool) -> Typed {
    option(if try_ { "try" } else { "session" })
}

pub(crate) fn first(bound: Bound) -> Built {
    let mut arguments = bound.arguments;
    arguments.truncate(1);
    arguments.pop().ok_or_else(|| Condition::unsupported("a function without an argument"))
}

/// Whether this function is the name of a type.
pub fn is_cast(name: &str) -> bool {
    "boolean tinyint smallint int bigint float double decimal string binary date timestamp"
        .split(' ')
        .any(|known| known == name)
}

/// `input_file_name()` and its kin: a field of the struct that describes a row's file, which whoever plans it passes if there is one.
pub(crate) fn of_file(file: Vec<Typed>, name: &str, without: Typed, session: &Session) -> Built {
    let Some(file) = file.into_iter().next() else { return Ok(without) };
    let mut value = extract(file, option(name), session)?;
    if value.data_type == DataType::String {
        value = table::scalar("regexp_replace", vec![value, option("^file:/"), option("file:///")], session)?;
    }
    table::scalar("coalesce", vec![value, without], session)
}

/// `int('1')`, `date('2020-01-01')`
pub(crate) fn as_type(arguments: Vec<Typed>, data_type: DataType, session: &Session) -> Built {
    let value = crate::operators::one(&data_type.simple_string(), arguments)?;
    crate::written_cast(value, &data_type, CastMode::Session, session)
}

pub(crate) fn to(value: Typed, data_type: &DataType, session: &Session) -> Built {
    cast(value, data_type, CastMode::Session, session)
}

fn all_to(values: Vec<Typed>, data_type: &DataType, session: &Session) -> Result<Vec<Typed>, Condition> {
    values.into_iter().map(|value| to(value, data_type, session)).collect()
}

/// What an expression without columns gives; nothing if it has some, or fails.
pub fn known_value(value: &Typed) -> Option<ScalarValue> {
    if value.expr.any_column_refs() || value.expr.is_volatile() {
        return None;
    }
    evaluate(&value.expr).ok()
}

/// The value of an expression without columns.
pub fn evaluate(expr: &Expr) -> datafusion::error::Result<ScalarValue> {
    if let Expr::Literal(scalar, _) = expr {
        return Ok(scalar.clone());
    }
    let schema = DFSchema::empty();
    // Some of DataFusion's functions exist only until they are simplified.
    let simplifier = ExprSimplifier::new(SimplifyContext::default());
    let expr = create_physical_expr(
        &simplifier.simplify(simplifier.coerce(expr.clone(), &schema)?)?,
        &schema,
        &ExecutionProps::new(),
        &PhysicalPlanningContext::default(),
    );
    let options = arrow::record_batch::RecordBatchOptions::new().with_row_count(Some(1));
    let row = arrow::record_batch::RecordBatch::try_new_with_options(
        std::sync::Arc::clone(schema.inner()),
        Vec::new(),
        &options,
    );
    match firesteel_expressions::with_lazy_operands(expr?)?.evaluate(&row?)? {
        ColumnarValue::Scalar(scalar) => Ok(scalar),
        ColumnarValue::Array(array) => ScalarValue::try_from_array(&array, 0),
    }
}

/// An argument that has to be a constant whole number.
fn known_int(name: &str, parameter: &str, value: &Typed, session: &Session) -> Result<i32, Condition> {
    let found = to(value.clone(), &DataType::Integer, session).ok().and_then(|value| known_value(&value));
    match found {
        Some(ScalarValue::Int32(Some(value))) => Ok(value),
        _ => Err(not_constant(name, parameter, &value.data_type)),
    }
}

/// An argument that has to be a constant text.
pub(crate) fn known_text(name: &str, parameter: &str, value: &Typed) -> Result<String, Condition> {
    match known_value(value) {
        Some(ScalarValue::Utf8(Some(text)) | ScalarValue::Utf8View(Some(text))) => Ok(text),
        _ => Err(not_constant(name, parameter, &value.data_type)),
    }
}

fn not_constant(name: &str, parameter: &str, data_type: &DataType) -> Condition {
    let message = format!("`{parameter}` of `{name}` has to be a constant");
    Condition::new("DATATYPE_MISMATCH.NON_FOLDABLE_INPUT", "42K09", message)
        .with("inputName", format!("`{parameter}`"))
        .with("inputType", format!("\"{}\"", data_type.sql()))
}

fn own(name: &str, arguments: Vec<Typed>, data_type: DataType, session: &Session) -> Built {
    let nullable = arguments.iter().any(|argument| argument.nullable);
    table::call(name, arguments, (data_type, nullable), session)
}
