//! A function's value has the type that the plan was made for.

use arrow::datatypes::{DataType, Field};
use datafusion::common::ScalarValue;
use datafusion::logical_expr::type_coercion::functions::fields_with_udf;
use datafusion::logical_expr::{ColumnarValue, ReturnFieldArgs, ScalarFunctionArgs, ScalarUDF};
use std::collections::BTreeSet;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;

/// What it promises and what it gives for these values, if it takes them. The first so many are columns, the others constants.
fn types(function: &ScalarUDF, values: &[ScalarValue], columns: usize) -> Option<(DataType, DataType)> {
    types_in_batch(function, values, columns, 1)
}

fn types_in_batch(
    function: &ScalarUDF,
    values: &[ScalarValue],
    columns: usize,
    number_rows: usize,
) -> Option<(DataType, DataType)> {
    let fields: Vec<_> =
        values.iter().map(|value| Arc::new(Field::new("a", value.data_type(), true))).collect();
    let arg_fields = fields_with_udf(&fields, function).ok()?;
    let args = values.iter().zip(&arg_fields).enumerate().map(|(at, (value, field))| {
        let value = value.cast_to(field.data_type()).ok()?;
        Some(if at < columns {
            ColumnarValue::Array(value.to_array_of_size(number_rows).ok()?)
        } else {
            ColumnarValue::Scalar(value)
        })
    });
    let args = args.collect::<Option<_>>()?;
    let asked = ReturnFieldArgs { arg_fields: &arg_fields, scalar_arguments: &vec![None; values.len()] };
    let return_field = function.return_field_from_args(asked).ok()?;
    let promised = return_field.data_type().clone();
    let call =
        ScalarFunctionArgs { args, arg_fields, number_rows, return_field, config_options: Arc::default() };
    Some((promised, function.inner().invoke_with_args(call).ok()?.data_type()))
}

#[tokio::test]
async fn functions_give_the_type_that_they_promise() {
    let (mut tried, mut wrong) = (0, BTreeSet::new());
    for function in crate::sql::session().await.state().scalar_functions().values() {
        for text in [Some("ab"), Some(""), None].map(|text| ScalarValue::Utf8View(text.map(str::to_owned))) {
            for rest in ["", "t", "n", "v", "tt", "vv", "tn", "nt", "nn", "tnn", "ttt"] {
                let more = rest.chars().map(|kind| match kind {
                    't' => ScalarValue::from("b"),
                    'n' => ScalarValue::from(1i64),
                    _ => text.clone(),
                });
                let Some((promised, given)) =
                    types(function, &[text.clone()].into_iter().chain(more).collect::<Vec<_>>(), 0)
                else {
                    continue;
                };
                tried += 1;
                if promised != given {
                    wrong.insert(format!("{}: {given} for {promised}", function.name()));
                }
            }
        }
    }
    assert!(tried > 300 && wrong.is_empty(), "of {tried}: {wrong:#?}");
}

/// With one and with two arguments.
fn calls() -> Vec<Vec<ScalarValue>> {
    let values = [
        ScalarValue::Utf8View(Some("2020-01-02".to_owned())),
        ScalarValue::from("day"),
        ScalarValue::from("%Y-%m-%d"),
        ScalarValue::from(1i64),
        ScalarValue::from(1.5),
        ScalarValue::Decimal128(Some(150), 9, 2),
        ScalarValue::Date32(Some(1)),
        ScalarValue::TimestampMicrosecond(Some(1), None),
        ScalarValue::TimestampNanosecond(Some(1), Some("UTC".into())),
    ];
    let ones = values.iter().map(|one| vec![one.clone()]);
    let twos = values.iter().flat_map(|one| values.iter().map(|two| vec![one.clone(), two.clone()]));
    ones.chain(twos).collect()
}

#[tokio::test]
async fn functions_give_the_type_that_they_promise_for_columns() {
    let calls = calls();
    let (mut tried, mut wrong) = (0, BTreeSet::new());
    for function in crate::sql::session().await.state().scalar_functions().values() {
        for (call, columns) in calls.iter().flat_map(|call| [(call, 1), (call, 2)]) {
            let Some((promised, given)) = types(function, call, columns) else { continue };
            tried += 1;
            if promised != given {
                wrong.insert(format!("{}: {given} for {promised}", function.name()));
            }
        }
    }
    assert!(tried > 1000 && wrong.is_empty(), "of {tried}: {wrong:#?}");
}

/// A scalar subquery is a constant that the simplifier cannot fold.
#[tokio::test]
async fn no_function_panics_for_a_batch_without_rows() {
    let calls = calls();
    let mut panicking = BTreeSet::new();
    for function in crate::sql::session().await.state().scalar_functions().values() {
        for (call, columns) in calls.iter().flat_map(|call| [(call, 0), (call, 1), (call, 2)]) {
            if catch_unwind(AssertUnwindSafe(|| types_in_batch(function, call, columns, 0))).is_err() {
                panicking.insert(format!("{} of {columns} columns", function.name()));
            }
        }
    }
    assert!(panicking.is_empty(), "{panicking:#?}");
}
