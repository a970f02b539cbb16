//! A function's value has the type that the plan was made for.

use arrow::datatypes::{DataType, Field};
use datafusion::common::ScalarValue;
use datafusion::logical_expr::type_coercion::functions::fields_with_udf;
use datafusion::logical_expr::{ColumnarValue, ReturnFieldArgs, ScalarFunctionArgs, ScalarUDF};
use std::collections::BTreeSet;
use std::sync::Arc;

/// What it promises and what it gives for these constants, if it takes them.
fn types(function: &ScalarUDF, values: &[ScalarValue]) -> Option<(DataType, DataType)> {
    let fields: Vec<_> =
        values.iter().map(|value| Arc::new(Field::new("a", value.data_type(), true))).collect();
    let arg_fields = fields_with_udf(&fields, function).ok()?;
    let args = values
        .iter()
        .zip(&arg_fields)
        .map(|(value, field)| value.cast_to(field.data_type()).ok().map(ColumnarValue::Scalar));
    let args = args.collect::<Option<_>>()?;
    let asked = ReturnFieldArgs { arg_fields: &arg_fields, scalar_arguments: &vec![None; values.len()] };
    let return_field = function.return_field_from_args(asked).ok()?;
    let promised = return_field.data_type().clone();
    let call =
        ScalarFunctionArgs { args, arg_fields, number_rows: 1, return_field, config_options: Arc::default() };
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
                    types(function, &[text.clone()].into_iter().chain(more).collect::<Vec<_>>())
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
