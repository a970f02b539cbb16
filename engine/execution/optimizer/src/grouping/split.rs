//! Aggregates as parts that can be computed for any share of a group's rows, and what combines the parts.

use super::Functions;
use crate::expressions::{has_plain_equality, is_movable};
use datafusion::arrow::datatypes::DataType;
use datafusion::common::{Column, DFSchema, ScalarValue};
use datafusion::error::Result;
use datafusion::logical_expr::expr::AggregateFunction;
use datafusion::logical_expr::{
    Aggregate, AggregateUDF, Case, Expr, ExprSchemable, LogicalPlan, Projection, cast, lit, when,
};
use std::sync::Arc;

/// An aggregate that is computed early.
#[derive(Clone)]
pub struct Part {
    pub function: Arc<AggregateUDF>,
    pub argument: Expr,
    /// Of its column.
    pub name: String,
}

impl Part {
    pub fn call(&self) -> Expr {
        self.function.call(vec![self.argument.clone()])
    }
}

pub struct Split<'a> {
    aggregate: &'a Aggregate,
    functions: Functions<'a>,
    /// What the names of new columns begin with, and no other name below.
    prefix: &'a str,
    pub parts: Vec<Part>,
    /// What is read of the input beside the parts.
    pub still_read: Vec<Expr>,
    /// The aggregates over the parts.
    combining: Vec<Expr>,
    /// The former aggregates, of those.
    results: Vec<Expr>,
}

impl<'a> Split<'a> {
    /// `None` if an aggregate cannot be split, or its result depends on the order of rows. With `lifts_conditions`, the `c` of
    /// `sum(CASE WHEN c THEN x END)` is asked of the parts: it may read other tables than `x`. So may `min` and `max`, which then stay as they are.
    pub fn of(
        aggregate: &'a Aggregate,
        functions: Functions<'a>,
        prefix: &'a str,
        lifts_conditions: bool,
    ) -> Option<Self> {
        if !aggregate.group_expr.iter().chain(&aggregate.aggr_expr).all(is_movable) {
            return None;
        }
        let (parts, combining, results) = Default::default();
        let still_read = aggregate.group_expr.clone();
        let mut split = Self { aggregate, functions, prefix, parts, still_read, combining, results };
        for expr in &aggregate.aggr_expr {
            let Expr::AggregateFunction(call) = expr.clone().unalias_nested().data else { return None };
            let result = split.add(&call, &expr.get_type(split.input()).ok()?, lifts_conditions)?;
            split.results.push(result);
        }
        Some(split)
    }

    fn input(&self) -> &'a DFSchema {
        self.aggregate.input.schema()
    }

    fn add(&mut self, call: &AggregateFunction, result: &DataType, lifts_conditions: bool) -> Option<Expr> {
        let [argument] = call.params.args.as_slice() else { return None };
        if call.params.distinct || call.params.filter.is_some() || !call.params.order_by.is_empty() {
            return None;
        }
        let (Functions { sum, count }, kind) = (self.functions, argument.get_type(self.input()).ok()?);
        match (call.func.name(), &kind) {
            ("count", _) => {
                let rows = self.combined(sum, count, argument);
                when(rows.clone().is_not_null(), rows).otherwise(lit(0i64)).ok()
            }
            ("min" | "max", kind) if has_plain_equality(kind) && lifts_conditions => {
                self.still_read.push(argument.clone());
                Some(self.over_parts(&call.func, argument.clone()))
            }
            ("min" | "max", kind) if has_plain_equality(kind) => {
                Some(self.combined(&call.func, &call.func, argument))
            }
            ("sum", DataType::Int64 | DataType::Decimal128(..)) => {
                let total = match conditional(argument).filter(|_| lifts_conditions) {
                    Some((condition, value, is_else_zero)) => {
                        self.still_read.push(condition.clone());
                        let otherwise = match is_else_zero {
                            true => ScalarValue::new_zero(result).ok()?,
                            false => ScalarValue::try_new_null(result).ok()?,
                        };
                        let part =
                            when(condition.clone(), self.part(sum, &value)).otherwise(lit(otherwise)).ok()?;
                        self.over_parts(sum, part)
                    }
                    None => self.combined(sum, sum, argument),
                };
                // A sum of sums has more digits.
                Some(if kind.is_integer() { total } else { cast(total, result.clone()) })
            }
            // Both divide to four more places, and cut off the rest.
            ("avg", DataType::Decimal128(..=18, 0..)) => {
                let rows = cast(self.combined(sum, count, argument), DataType::Decimal128(20, 0));
                Some(cast(self.combined(sum, sum, argument) / rows, result.clone()))
            }
            // Doubles add such numbers exactly.
            ("avg", DataType::Float64) => {
                let Expr::Cast(whole) = argument else { return None };
                let from = whole.expr.get_type(self.input()).ok()?;
                matches!(from, DataType::Int8 | DataType::Int16 | DataType::Int32).then(|| {
                    let total = self.combined(sum, sum, &cast(Expr::clone(&whole.expr), DataType::Int64));
                    cast(total, kind.clone()) / cast(self.combined(sum, count, &whole.expr), kind.clone())
                })
            }
            _ => None,
        }
    }

    fn combined(&mut self, late: &AggregateUDF, early: &Arc<AggregateUDF>, argument: &Expr) -> Expr {
        let part = self.part(early, argument);
        self.over_parts(late, part)
    }

    fn part(&mut self, function: &Arc<AggregateUDF>, argument: &Expr) -> Expr {
        let known =
            self.parts.iter().position(|part| part.function == *function && part.argument == *argument);
        let name = format!("{}{}", self.prefix, known.unwrap_or(self.parts.len()));
        if known.is_none() {
            self.parts.push(Part {
                function: Arc::clone(function),
                argument: argument.clone(),
                name: name.clone(),
            });
        }
        Column::new_unqualified(name).into()
    }

    fn over_parts(&mut self, function: &AggregateUDF, argument: Expr) -> Expr {
        let name = format!("{}all_{}", self.prefix, self.combining.len());
        self.combining.push(function.call(vec![argument]).alias(&name));
        Column::new_unqualified(name).into()
    }

    /// What stands for the aggregate, above an input that has the parts.
    pub fn above(&self, input: LogicalPlan) -> Result<LogicalPlan> {
        let late =
            Aggregate::try_new(Arc::new(input), self.aggregate.group_expr.clone(), self.combining.clone())?;
        let mut keys = self.aggregate.schema.columns();
        let names = keys.split_off(keys.len() - self.results.len());
        let results = self
            .results
            .iter()
            .zip(names)
            .map(|(result, name)| result.clone().alias_qualified(name.relation, name.name));
        let exprs = keys.into_iter().map(Expr::from).chain(results).collect();
        Ok(LogicalPlan::Projection(Projection::try_new(exprs, Arc::new(LogicalPlan::Aggregate(late)))?))
    }
}

/// The condition and the value of `CASE WHEN … THEN … END`, and whether it has `ELSE 0`.
fn conditional(argument: &Expr) -> Option<(&Expr, Expr, bool)> {
    // Spark widens the whole CASE of a sum of small integers.
    if let Expr::Cast(widened) = argument
        && *widened.field.data_type() == DataType::Int64
    {
        let (condition, value, is_else_zero) = conditional(&widened.expr)?;
        return Some((condition, cast(value, DataType::Int64), is_else_zero));
    }

    let Expr::Case(Case { expr: None, when_then_expr, else_expr }) = argument else { return None };
    let [(condition, value)] = when_then_expr.as_slice() else { return None };
    let is_else_zero = match else_expr {
        Some(otherwise) => match otherwise.as_literal()? {
            null if null.is_null() => false,
            zero => (*zero == ScalarValue::new_zero(&zero.data_type()).ok()?).then_some(true)?,
        },
        None => false,
    };
    Some((condition, Expr::clone(value), is_else_zero))
}
