//! An `Aggregator` of Scala or Java over a large input, in a partial and a final step.
//!
//! The partial step is a column: in each batch, the last row of a group has the buffer, and the others NULL. So the query's other
//! aggregates see all rows, and the list of a group has one buffer for each batch instead of each row.

use crate::expression::python::{AggregateMode, PythonCall};
use crate::faults::Result;
use crate::lower::{parts, replaced};
use crate::resolve::Resolver;
use crate::rows::Rows;
use crate::scope::by_id;
use datafusion::logical_expr::{Expr, ExprSchemable, ScalarUDF, lit};
use firesteel_spark_functions::{Typed, arrow_type, spark_type};
use firesteel_spark_tree::{DataType, Field, JvmCall};

/// Our launcher sends it behind the input's type. Other clients do not.
fn buffer_type(call: &PythonCall) -> Option<&DataType> {
    call.function.jvm.as_ref().filter(|jvm| jvm.call == JvmCall::Aggregate)?.inputs.get(1)
}

fn has_buffer(expr: &Expr) -> bool {
    PythonCall::of(expr).is_some_and(|(call, _)| buffer_type(call).is_some())
}

fn typed(expr: Expr, rows: &Rows) -> Result<Typed> {
    let data_type = spark_type(&expr.get_type(rows.plan.schema())?)?;
    Ok(Typed { expr, data_type, nullable: true })
}

fn called(mut call: PythonCall, arguments: Vec<Typed>) -> Expr {
    call.types = arguments.iter().map(|argument| argument.data_type.clone()).collect();
    ScalarUDF::new_from_impl(call).call(arguments.into_iter().map(|argument| argument.expr).collect())
}

impl Resolver<'_> {
    pub(super) fn split_jvm_aggregates(
        &self,
        rows: &mut Rows,
        exprs: &mut [&mut Expr],
        keys: &[Expr],
    ) -> Result<()> {
        let calls = parts(exprs.iter().map(|expr| &**expr), has_buffer);
        // Sorted rows get their order only inside the list.
        if calls.is_empty() || !rows.order.is_empty() {
            return Ok(());
        }

        let keys = keys.iter().map(|key| typed(key.clone(), rows)).collect::<Result<_>>()?;
        let Some(keys) = self.flat_keys(keys)? else { return Ok(()) };

        let mut finals = Vec::new();
        for call in calls {
            if let Some(last) = self.split_jvm_aggregate(rows, &call, &keys)? {
                finals.push((call, last));
            }
        }
        for expr in exprs {
            **expr = replaced(vec![std::mem::take(*expr)], &finals)?.pop().unwrap_or_default();
        }
        Ok(())
    }

    /// Adds the partial step to `rows`, and gives the final one.
    fn split_jvm_aggregate(&self, rows: &mut Rows, expr: &Expr, keys: &[Typed]) -> Result<Option<Expr>> {
        let Some((call, [Expr::ScalarFunction(list)])) = PythonCall::of(expr) else { return Ok(None) };
        let (Some(buffer), [.., Expr::AggregateFunction(collect)]) = (buffer_type(call), &list.args[..])
        else {
            return Ok(None);
        };
        let [input] = &collect.params.args[..] else { return Ok(None) };

        let filter = collect.params.filter.as_deref().cloned().unwrap_or(lit(true));
        let mut arguments = vec![typed(input.clone(), rows)?, typed(filter.is_true(), rows)?];
        arguments.extend_from_slice(keys);

        // Inside a struct, a buffer may be NULL.
        let field =
            Field { name: "buffer".to_owned(), data_type: buffer.clone(), nullable: true, metadata: None };
        let data_type = DataType::Struct(vec![field]);
        let mut partial = call.clone();
        partial.mode = AggregateMode::Partial;
        partial.returns = data_type.clone();
        let column = by_id(&self.id(rows, called(partial, arguments))?);

        let buffers = self.total("collect_list", [Typed { expr: column, data_type, nullable: true }])?;
        let mut last = call.clone();
        last.mode = AggregateMode::Final;
        Ok(Some(called(last, vec![buffers])))
    }

    /// Values that are equal in the JVM only where the keys are. `None` for a key of another type.
    fn flat_keys(&self, mut keys: Vec<Typed>) -> Result<Option<Vec<Typed>>> {
        let mut flat = Vec::new();
        while let Some(key) = keys.pop() {
            match &key.data_type {
                // Bytes that are no UTF-8 would be replaced on the way.
                DataType::String => flat.push(self.cast(key, &DataType::Binary)?),
                DataType::Struct(_) => {
                    keys.extend(self.fields_of(&key)?.into_iter().map(|field| field.typed));
                    flat.push(self.call("isnull", [key])?);
                }
                DataType::Boolean | DataType::Binary => flat.push(key),
                other if arrow_type(other).is_primitive() => flat.push(key),
                _ => return Ok(None),
            }
        }
        Ok(Some(flat))
    }
}
