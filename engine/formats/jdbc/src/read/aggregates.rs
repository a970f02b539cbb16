//! Aggregate pushdown: the database groups a table's rows, and sends only the groups.

use super::JdbcTable;
use super::filters::Translator;
use crate::Dialect;
use crate::client::oid;
use crate::column::{Column, Comparison, is_text};
use arrow::datatypes::DataType as Arrow;
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::datasource::provider_as_source;
use datafusion::error::Result;
use datafusion::logical_expr::{Aggregate, Expr, LogicalPlan, LogicalPlanBuilder, TableScan, cast};
use datafusion::optimizer::{ApplyOrder, OptimizerConfig, OptimizerRule};
use firesteel_types::DataType;
use std::sync::Arc;

#[derive(Debug)]
pub struct PushDownAggregates;

impl OptimizerRule for PushDownAggregates {
    fn name(&self) -> &str {
        "push_down_jdbc_aggregates"
    }

    fn apply_order(&self) -> Option<ApplyOrder> {
        Some(ApplyOrder::BottomUp)
    }

    fn rewrite(&self, plan: LogicalPlan, _: &dyn OptimizerConfig) -> Result<Transformed<LogicalPlan>> {
        let LogicalPlan::Aggregate(aggregate) = &plan else { return Ok(Transformed::no(plan)) };
        let Some((scan, table)) = grouped(aggregate) else { return Ok(Transformed::no(plan)) };
        let groups =
            LogicalPlanBuilder::scan(scan.table_name.clone(), provider_as_source(Arc::new(table)), None)?;
        let renamed = groups.schema().columns().into_iter().zip(aggregate.schema.iter()).map(
            |(column, (table, field))| {
                cast(Expr::Column(column), field.data_type().clone())
                    .alias_qualified(table.cloned(), field.name())
            },
        );
        let renamed: Vec<Expr> = renamed.collect();
        groups.project(renamed)?.build().map(Transformed::yes)
    }
}

/// The table of the groups, if the database computes the same ones.
fn grouped(aggregate: &Aggregate) -> Option<(&TableScan, JdbcTable)> {
    let (mut input, mut steps) = (aggregate.input.as_ref(), Vec::new());
    let scan = loop {
        steps.push(input);
        input = match input {
            LogicalPlan::TableScan(scan) if scan.fetch.is_none() => break scan,
            LogicalPlan::Projection(step) => &step.input,
            LogicalPlan::SubqueryAlias(step) => &step.input,
            _ => return None,
        };
    };
    let table = JdbcTable::of(scan)?;
    let translator = table.translator();
    let all = aggregate.group_expr.iter().chain(&aggregate.aggr_expr).zip(aggregate.schema.fields());
    let column = |(at, (expression, field)): (usize, (&Expr, &Arc<arrow::datatypes::Field>))| {
        let expression =
            steps.iter().try_fold(expression.clone(), |expression, step| below(expression, step))?;
        match at < aggregate.group_expr.len() {
            true => ordered(&translator, &expression),
            false => function(&translator, &expression.unalias_nested().data, field.data_type()),
        }
    };
    let columns =
        all.enumerate().map(column).collect::<Option<Vec<_>>>().filter(|columns| !columns.is_empty())?;
    Some((scan, table.grouped(columns, aggregate.group_expr.len(), &scan.filters)?))
}

/// The same value, in the columns of the step's input.
fn below(expression: Expr, step: &LogicalPlan) -> Option<Expr> {
    let replace = |expression: Expr| {
        let Expr::Column(column) = &expression else { return Ok(Transformed::no(expression)) };
        let at = step.schema().index_of_column(column)?;
        Ok(Transformed::yes(match step {
            LogicalPlan::Projection(step) => step.expr[at].clone().unalias(),
            LogicalPlan::SubqueryAlias(step) => Expr::from(step.input.schema().qualified_field(at)),
            _ => expression,
        }))
    };
    expression.transform_up(replace).ok().map(|replaced| replaced.data)
}

/// A column in a form that the database groups and orders as the engine does.
fn ordered(translator: &Translator<'_>, value: &Expr) -> Option<Column> {
    let column = translator.column(value).filter(|column| column.comparison == Comparison::Same)?.clone();
    match (&column.data_type, translator.dialect) {
        (DataType::Float | DataType::Double, _) => None,
        // It looks at the first 1,024 bytes only.
        (text, Dialect::MySql) if is_text(text) => None,
        (text, dialect) if is_text(text) => {
            Some(Column { select: dialect.bytewise(&column.select), ..column })
        }
        _ => Some(column),
    }
}

fn function(translator: &Translator<'_>, call: &Expr, result: &Arrow) -> Option<Column> {
    let Expr::AggregateFunction(call) = call else { return None };
    let ([argument], None, []) =
        (call.params.args.as_slice(), &call.params.filter, call.params.order_by.as_slice())
    else {
        return None;
    };
    let number = |select: String, data_type, wire_type| {
        Some(Column { name: String::new(), data_type, select, wire_type, comparison: Comparison::NullsOnly })
    };
    let count = |values: &str| number(format!("count({values})"), DataType::Long, oid::INT8);
    match (call.func.name(), call.params.distinct) {
        ("count", false) if argument.as_literal().is_some_and(|value| !value.is_null()) => count("*"),
        ("count", false) => count(
            &translator.column(argument).filter(|column| column.comparison != Comparison::Different)?.select,
        ),
        ("count", true) => count(&format!("DISTINCT {}", ordered(translator, argument)?.select)),
        (name @ ("min" | "max"), _) => {
            let column =
                ordered(translator, argument).filter(|column| column.data_type != DataType::Boolean)?;
            Some(Column { select: format!("{name}({})", column.select), ..column })
        }
        ("sum", false) => {
            let column = ordered(translator, argument)?;
            let sum = format!("sum({})", column.select);
            match (result, &column.data_type, translator.dialect) {
                (Arrow::Int64, DataType::Byte | DataType::Short | DataType::Integer, _) => {
                    number(sum, DataType::Long, oid::INT8)
                }
                // Its sums end at 64 bits.
                (_, _, Dialect::Sqlite) => None,
                (
                    &Arrow::Decimal128(precision, scale),
                    DataType::Long | DataType::Decimal { precision: ..29, .. },
                    _,
                ) => number(sum, DataType::Decimal { precision, scale }, oid::NUMERIC),
                _ => None,
            }
        }
        _ => None,
    }
}
