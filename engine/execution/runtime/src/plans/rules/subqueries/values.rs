//! Subqueries that stand for a value, as the distributed planner can run them.
//!
//! It joins their rows to the query's, in filters and projections only. A second row would double the query's rows instead of being
//! an error, so a subquery that may have several goes through [`single_value`]; and one that stands elsewhere gets a projection.

use datafusion::arrow::array::{Array, ArrayRef, AsArray};
use datafusion::arrow::datatypes::{DataType, Field, FieldRef, UInt64Type};
use datafusion::arrow::error::ArrowError;
use datafusion::common::ScalarValue;
use datafusion::common::config::ConfigOptions;
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::error::Result;
use datafusion::logical_expr::expr_rewriter::NamePreserver;
use datafusion::logical_expr::function::{AccumulatorArgs, StateFieldsArgs};
use datafusion::logical_expr::{
    Accumulator, AggregateUDF, AggregateUDFImpl, Expr, FetchType, JoinType, LogicalPlan, LogicalPlanBuilder,
    Signature, Subquery, Volatility, col,
};
use datafusion::optimizer::AnalyzerRule;
use std::sync::Arc;

/// Only for subqueries that do not refer to the query around them: DataFusion looks after the others itself.
#[derive(Debug)]
pub struct ValueSubqueries;

impl AnalyzerRule for ValueSubqueries {
    fn analyze(&self, plan: LogicalPlan, _config: &ConfigOptions) -> Result<LogicalPlan> {
        let plan = plan.transform_down_with_subqueries(|plan| {
            let checked = plan.map_expressions(|expr| expr.transform_up(with_one_row))?;
            checked.transform_data(|plan| in_projection(plan, is_value))
        })?;
        Ok(plan.data)
    }

    fn name(&self) -> &str {
        "value_subqueries"
    }
}

fn is_value(expr: &Expr) -> bool {
    matches!(expr, Expr::ScalarSubquery(subquery) if subquery.outer_ref_columns.is_empty())
}

/// Lets a subquery fail that has more than one row.
fn with_one_row(expr: Expr) -> Result<Transformed<Expr>> {
    let Expr::ScalarSubquery(subquery) = &expr else { return Ok(Transformed::no(expr)) };
    if !is_value(&expr) || has_one_row_at_most(&subquery.subquery) {
        return Ok(Transformed::no(expr));
    }
    Ok(Transformed::yes(as_single_value(subquery)?))
}

/// DataFusion's `max_rows` counts too few for `SELECT` without `FROM`, full joins, grouping sets, and filters by a false key.
fn has_one_row_at_most(plan: &LogicalPlan) -> bool {
    match plan {
        LogicalPlan::EmptyRelation(_) => true,
        LogicalPlan::Aggregate(aggregate) => aggregate.group_expr.is_empty(),
        LogicalPlan::Limit(limit)
            if matches!(limit.get_fetch_type(), Ok(FetchType::Literal(Some(0 | 1)))) =>
        {
            true
        }
        LogicalPlan::Join(join) if join.join_type == JoinType::Full => false,
        LogicalPlan::Filter(_)
        | LogicalPlan::Join(_)
        | LogicalPlan::Limit(_)
        | LogicalPlan::Projection(_)
        | LogicalPlan::Sort(_)
        | LogicalPlan::SubqueryAlias(_) => plan.inputs().into_iter().all(has_one_row_at_most),
        _ => false,
    }
}

/// Whether the subquery may have no row. DataFusion takes it for never NULL if its column is, or becomes so when it is simplified.
pub fn hides_null(subquery: &Subquery) -> bool {
    let mut plan = &*subquery.subquery;
    while let LogicalPlan::Projection(projection) = plan {
        plan = &projection.input;
    }
    match plan {
        LogicalPlan::Aggregate(aggregate) => !aggregate.group_expr.is_empty(),
        LogicalPlan::EmptyRelation(empty) => !empty.produce_one_row,
        _ => true,
    }
}

pub fn as_single_value(subquery: &Subquery) -> Result<Expr> {
    let plan = LogicalPlan::clone(&subquery.subquery);
    let columns = plan.schema().columns();
    let values = columns.into_iter().map(|column| {
        let (relation, name) = (column.relation.clone(), column.name.clone());
        single_value().call(vec![Expr::Column(column)]).alias_qualified(relation, name)
    });
    let values: Vec<Expr> = values.collect();
    let plan = LogicalPlanBuilder::from(plan).aggregate(Vec::<Expr>::new(), values)?.build()?;
    Ok(Expr::ScalarSubquery(subquery.with_plan(Arc::new(plan))))
}

/// Moves what `is_value` out of sorts, windows and aggregates into a projection below.
pub fn in_projection(plan: LogicalPlan, is_value: fn(&Expr) -> bool) -> Result<Transformed<LogicalPlan>> {
    let names = match &plan {
        // What these call their columns must stay.
        LogicalPlan::Aggregate(_) | LogicalPlan::Window(_) => Some(NamePreserver::new(&plan)),
        LogicalPlan::Sort(_) => None,
        _ => return Ok(Transformed::no(plan)),
    };
    let expressions = plan.expressions();
    if !expressions.iter().any(|expr| expr.exists(|part| Ok(is_value(part))).unwrap_or(false)) {
        return Ok(Transformed::no(plan));
    }
    let columns = plan.schema().columns();
    let inputs: Vec<LogicalPlan> = plan.inputs().into_iter().cloned().collect();
    let mut values = Vec::new();
    let rewritten = expressions.into_iter().map(|expr| {
        let name = names.as_ref().map(|names| names.save(&expr));
        let expr = expr.transform_up(|part| {
            if !is_value(&part) {
                return Ok(Transformed::no(part));
            }
            let name = format!("__value_{}", values.len());
            values.push(part.alias(&name));
            Ok(Transformed::yes(col(name)))
        })?;
        Ok(match name {
            Some(name) => name.restore(expr.data),
            None => expr.data,
        })
    });
    let rewritten = rewritten.collect::<Result<Vec<_>>>()?;
    let inputs = inputs.into_iter().map(|input| {
        let kept = input.schema().columns().into_iter().map(Expr::Column);
        let all: Vec<Expr> = kept.chain(std::mem::take(&mut values)).collect();
        LogicalPlanBuilder::from(input).project(all)?.build()
    });
    let inputs = inputs.collect::<Result<Vec<_>>>()?;
    let plan = plan.with_new_exprs(rewritten, inputs)?;
    // Sorts and windows hand on what they read.
    let plan = LogicalPlanBuilder::from(plan).project(columns.into_iter().map(Expr::Column))?.build()?;
    Ok(Transformed::yes(plan))
}

/// `single_value(x)`: the value of the only row, NULL without one. A second row is an error.
pub fn single_value() -> AggregateUDF {
    AggregateUDF::from(SingleValue { signature: Signature::any(1, Volatility::Immutable) })
}

#[derive(Debug, PartialEq, Eq, Hash)]
struct SingleValue {
    signature: Signature,
}

impl AggregateUDFImpl for SingleValue {
    fn name(&self) -> &str {
        "single_value"
    }

    fn signature(&self) -> &Signature {
        &self.signature
    }

    fn return_type(&self, arguments: &[DataType]) -> Result<DataType> {
        Ok(arguments.first().cloned().unwrap_or(DataType::Null))
    }

    fn accumulator(&self, call: AccumulatorArgs) -> Result<Box<dyn Accumulator>> {
        Ok(Box::new(Single { value: ScalarValue::try_from(call.return_field.data_type())?, rows: 0 }))
    }

    fn state_fields(&self, call: StateFieldsArgs) -> Result<Vec<FieldRef>> {
        let value = Field::new(format!("{}[value]", call.name), call.return_field.data_type().clone(), true);
        let rows = Field::new(format!("{}[rows]", call.name), DataType::UInt64, false);
        Ok(vec![Arc::new(value), Arc::new(rows)])
    }
}

#[derive(Debug)]
struct Single {
    value: ScalarValue,
    rows: u64,
}

impl Single {
    fn add(&mut self, values: &ArrayRef, row: usize, rows: u64) -> Result<()> {
        self.rows += rows;
        if self.rows > 1 {
            // Of a type that says that it is the same every time.
            let text = "a subquery that stands for a value has more than one row\nhint: an aggregate such as max(…), or LIMIT 1, \
                        leaves one";
            return Err(ArrowError::ComputeError(text.to_owned()).into());
        }
        if rows == 1 {
            self.value = ScalarValue::try_from_array(values, row)?;
        }
        Ok(())
    }
}

impl Accumulator for Single {
    fn update_batch(&mut self, values: &[ArrayRef]) -> Result<()> {
        values.iter().filter(|v| !v.is_empty()).try_for_each(|v| self.add(v, 0, v.len() as u64))
    }

    fn merge_batch(&mut self, states: &[ArrayRef]) -> Result<()> {
        let [values, rows] = states else { return Ok(()) };
        let rows = rows.as_primitive::<UInt64Type>();
        (0..rows.len()).try_for_each(|row| self.add(values, row, rows.value(row)))
    }

    fn state(&mut self) -> Result<Vec<ScalarValue>> {
        Ok(vec![self.value.clone(), ScalarValue::from(self.rows)])
    }

    fn evaluate(&mut self) -> Result<ScalarValue> {
        Ok(self.value.clone())
    }

    fn size(&self) -> usize {
        size_of_val(self) + self.value.size() - size_of_val(&self.value)
    }
}
