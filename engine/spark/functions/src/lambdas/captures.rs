//! The columns that a lambda's body mentions. DataFusion wants them repeated for each element, which is quadratic for an array.

use crate::udf::{HEADER_ARGUMENTS, TAKE_LIST_VIEWS, own_call};
use arrow::array::{Array, ArrayRef, AsArray, ListViewArray, UInt32Array};
use arrow::compute::take;
use arrow::datatypes::{DataType, Field};
use datafusion::common::Column;
use datafusion::common::tree_node::{Transformed, TreeNode, TreeNodeRecursion};
use datafusion::error::Result;
use datafusion::logical_expr::expr::{Lambda, LambdaVariable};
use datafusion::logical_expr::{ColumnarValue, Expr};
use firesteel_operators::batches::{BATCH_BYTES, array_bytes, has_variable_width};
use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

/// The column of `array[index]` or `slice(array, …)`, and the type of its elements.
fn indexed(expr: &Expr) -> Option<(Column, DataType)> {
    let Expr::ScalarFunction(call) = expr else { return None };
    let [Expr::Literal(result, _), _, Expr::Column(array), ..] = &call.args[..] else { return None };

    match (call.name(), result.data_type()) {
        ("spark_get_item" | "spark_get" | "spark_element_at", element) => Some((array.clone(), element)),
        ("spark_slice", DataType::List(item)) => Some((array.clone(), item.data_type().clone())),
        _ => None,
    }
}

/// Turns the arrays that a lambda indexes into further parameters. These are list views, which repeat without a copy.
/// For an expression whose aggregates and windows have become columns.
pub fn with_list_views(expr: Expr) -> Result<Expr> {
    let rewrite = |mut part: Expr| {
        if let Expr::HigherOrderFunction(call) = &mut part
            && matches!(call.args.last(), Some(Expr::Lambda(_)))
            && let Some(Expr::Lambda(lambda)) =
                call.args.iter_mut().find(|argument| matches!(argument, Expr::Lambda(_)))
        {
            let arrays = pass_as_views(call.func.name(), lambda)?;
            call.args.extend(arrays);
        }
        Ok(Transformed::yes(part))
    };
    Ok(expr.transform_up(rewrite)?.data)
}

/// Returns the arrays, as the last arguments of the function.
fn pass_as_views(function: &str, lambda: &mut Lambda) -> Result<Vec<Expr>> {
    let Lambda { params: parameters, body } = lambda;
    let mut arrays = BTreeMap::new();
    body.apply(|part| {
        arrays.extend(indexed(part).filter(|(_, element)| !element.is_null()));
        Ok(TreeNodeRecursion::Continue)
    })?;
    if arrays.is_empty() {
        return Ok(Vec::new());
    }

    let name = |array: &Column| format!("view_of_{array}");
    if matches!(function, "spark_transform" | "spark_filter") {
        parameters.resize(2, "unused_index".to_owned());
    }
    parameters.extend(arrays.keys().map(name));

    let over_view = |mut part: Expr| {
        if let Expr::ScalarFunction(call) = &mut part
            && TAKE_LIST_VIEWS.contains(&call.name())
            && let Some(Expr::Column(array)) = call.args.get(HEADER_ARGUMENTS)
            && let Some(element) = arrays.get(array)
        {
            let view = DataType::ListView(Arc::new(Field::new_list_field(element.clone(), true)));
            let field = Arc::new(Field::new(name(array), view, true));
            call.args[HEADER_ARGUMENTS] = Expr::LambdaVariable(LambdaVariable::new(name(array), Some(field)));
        }
        Ok(Transformed::yes(part))
    };
    **body = std::mem::take(body.as_mut()).transform_up(over_view)?.data;

    let plain =
        |(array, element)| own_call("plain", &DataType::new_list(element, true), [Expr::Column(array)]);
    arrays.into_iter().map(plain).collect()
}

/// The arrays of these rows.
pub(super) fn view_of(arrays: &ColumnarValue, rows: &[u32]) -> Result<ArrayRef> {
    let (arrays, rows) = match arrays {
        ColumnarValue::Array(arrays) => (Arc::clone(arrays), rows.to_vec()),
        ColumnarValue::Scalar(array) => (array.to_array()?, vec![0; rows.len()]),
    };
    let views = ListViewArray::from(arrays.as_list::<i32>().clone());
    Ok(take(&views, &UInt32Array::from(rows), None)?)
}

/// Ranges of `rows` for which the copies of the columns have about the bytes of a batch. Empty if all fit at once.
pub(super) fn chunks(columns: &[ArrayRef], rows: &[u32]) -> Vec<Range<usize>> {
    let columns = Vec::from_iter(columns.iter().filter(|column| has_variable_width(column.data_type())));
    let runs = || rows.chunk_by(|one, next| one == next);
    let all_bytes: usize = columns.iter().map(|column| array_bytes(column)).sum();
    if all_bytes == 0 || runs().all(|run| run.len() == 1 || run.len() * all_bytes <= 2 * BATCH_BYTES) {
        return Vec::new();
    }

    let sizes = runs().flat_map(|run| {
        let bytes: usize = columns.iter().map(|column| array_bytes(&column.slice(run[0] as usize, 1))).sum();
        std::iter::repeat_n(bytes, run.len())
    });
    let mut chunks = Vec::new();
    let mut start = 0;
    let mut bytes = 0;
    for (end, size) in (1..).zip(sizes) {
        bytes += size;
        if bytes >= BATCH_BYTES || end == rows.len() {
            chunks.push(std::mem::replace(&mut start, end)..end);
            bytes = 0;
        }
    }
    chunks
}
