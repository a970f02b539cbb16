//! Queries inside expressions. The engine's rules make joins of them.

use super::{Names, Value, sure};
use crate::faults::{Fault, Result};
use crate::lower::{has, is_aggregate};
use crate::resolve::Resolver;
use crate::rows::{Rows, project};
use crate::scope::{Scope, new_id};
use arrow::datatypes::Field as ArrowField;
use datafusion::common::tree_node::{Transformed, TreeNode, TreeNodeRecursion};
use datafusion::common::{Column as PlanColumn, ScalarValue, Spans};
use datafusion::logical_expr::expr::{Exists, InSubquery};
use datafusion::logical_expr::expr_fn::when;
use datafusion::logical_expr::utils::{conjunction, split_conjunction};
use datafusion::logical_expr::{Expr, JoinType, LogicalPlan, Subquery, lit};
use firesteel_spark_functions::{Typed, arrow_type, common_type_by_position, equality_key};
use firesteel_spark_tree::{DataType, Expression, Literal, Relation, SubqueryKind};
use std::sync::Arc;

fn exists(plan: LogicalPlan) -> Expr {
    Expr::Exists(Exists::new(Resolver::as_subquery(plan), false))
}

impl Resolver<'_> {
    pub fn as_subquery(plan: LogicalPlan) -> Subquery {
        Subquery {
            outer_ref_columns: plan.all_out_ref_exprs(),
            subquery: Arc::new(plan),
            spans: Spans::new(),
        }
    }

    /// A query that may name the columns of `outer`.
    pub fn inside(&mut self, relation: &Relation, outer: &Scope) -> Result<Rows> {
        self.outer.push(outer.clone());
        let around = std::mem::take(&mut self.nesting.select);
        let rows = self.relation(relation);
        self.nesting.select = around;
        self.nesting
            .select
            .outer_values
            .extend(self.outer.pop().into_iter().flat_map(|scope| scope.outer_values));
        rows
    }

    /// An aggregate of outer columns alone is one of the outer query's groups: `HAVING EXISTS (… WHERE n < sum(outer.n))`.
    pub(super) fn of_outer_groups(&mut self, aggregate: Typed) -> Result<Typed> {
        let is_outer = aggregate.expr.contains_outer()
            && !aggregate.expr.any_column_refs()
            && has(&aggregate.expr, is_aggregate);
        let Some(outer) = self.outer.last_mut().filter(|scope| is_outer && scope.selected.is_some()) else {
            return Ok(aggregate);
        };
        let expr = aggregate.expr.transform_up(|part| match part {
            Expr::OuterReferenceColumn(_, column) => Ok(Transformed::yes(Expr::Column(column))),
            part => Ok(Transformed::no(part)),
        })?;
        Ok(read_from(&mut outer.outer_values, Typed { expr: expr.data, ..aggregate }))
    }

    pub(super) fn subquery_once(
        &mut self,
        written: &Expression,
        relation: &Relation,
        kind: &SubqueryKind,
        names: Names<'_>,
    ) -> Result<Value> {
        let mut known = self.nesting.select.subqueries.iter().flatten();
        if let Some((.., value)) =
            known.find(|(other, is_negated, _)| other == written && *is_negated == names.is_negated)
        {
            return Ok(value.clone());
        }
        let value = self.subquery(relation, kind, names)?;
        if let Some(known) = self.nesting.select.subqueries.as_mut().filter(|_| names.variables.is_empty()) {
            known.push((written.clone(), names.is_negated, value.clone()));
        }
        Ok(value)
    }

    fn subquery(&mut self, relation: &Relation, kind: &SubqueryKind, names: Names<'_>) -> Result<Value> {
        let selected = names.aliases_first.then(|| names.aliases.to_vec());
        let enclosing = std::mem::replace(&mut self.nesting.enclosing_tables, self.common.len());
        let rows = self.inside(relation, &Scope { selected, ..names.scope.clone() });
        self.nesting.enclosing_tables = enclosing;
        let rows = rows?;
        let outer = each_outer_reference(&rows.plan)?;
        let name = |expr: &Expr| match expr {
            Expr::OuterReferenceColumn(_, id) => {
                names.scope.all().find(|column| column.id == id.name).map(|column| column.name.as_str())
            }
            _ => None,
        };
        let outer = outer.iter().filter_map(name).collect::<Vec<_>>().join(", ");
        Ok(match kind {
            SubqueryKind::Table(_) => {
                let message = "only a table function in Python takes a table as an argument";
                return Err(Fault::new(
                    "UNSUPPORTED_SUBQUERY_EXPRESSION_CATEGORY.UNSUPPORTED_TABLE_ARGUMENT",
                    "0A000",
                    message,
                ));
            }
            SubqueryKind::Exists => {
                Value::new(sure(exists(rows.output(&[])?), DataType::Boolean), format!("exists({outer})"))
            }
            SubqueryKind::Scalar => {
                let [column] = rows.scope.columns.as_slice() else {
                    let message = format!(
                        "a subquery that stands for a value has one column, not {}",
                        rows.scope.columns.len()
                    );
                    let name =
                        "INVALID_SUBQUERY_EXPRESSION.SCALAR_SUBQUERY_RETURN_MORE_THAN_ONE_OUTPUT_COLUMN";
                    return Err(Fault::new(name, "42823", message));
                };
                let data_type = column.data_type.clone();
                let expr = Expr::ScalarSubquery(Self::as_subquery(rows.output(&[])?));
                Value::new(Typed { expr, data_type, nullable: true }, format!("scalarsubquery({outer})"))
            }
            SubqueryKind::In(values) => {
                let mut values = self.values(values, Names { is_negated: false, ..names })?;
                let text = format!("({} IN (listquery({outer})))", row_text(&values));
                if let ([whole], 2..) = (values.as_slice(), rows.scope.columns.len())
                    && matches!(whole.typed.data_type, DataType::Struct(_))
                {
                    values = self.fields_of(&whole.typed)?;
                }
                Value::new(self.among(values, rows, names)?, text)
            }
        })
    }

    /// As in Spark, a comparison that is unknown gives no NULL: both `IN` and `NOT IN` are false then.
    fn among(&mut self, values: Vec<Value>, rows: Rows, names: Names<'_>) -> Result<Typed> {
        if values.len() != rows.scope.columns.len() {
            let message = format!(
                "IN has {} values on its left, and {} on its right",
                values.len(),
                rows.scope.columns.len()
            );
            return Err(Fault::new("DATATYPE_MISMATCH.IN_SUBQUERY_LENGTH_MISMATCH", "42K09", message));
        }
        if let [value] = values.as_slice()
            && value.typed.nullable
            && !value.typed.expr.contains_outer()
            && firesteel_spark_functions::known_value(&with_empty_subqueries_null(&value.typed)?)
                .is_some_and(|value| value.is_null())
        {
            return self.null_among(rows);
        }
        let (mut pairs, mut nullable) = (Vec::new(), false);
        for (value, column) in values.into_iter().zip(&rows.scope.columns) {
            let types = [value.typed.data_type.clone(), column.data_type.clone()];
            let common = match types.iter().any(|own| own.collation().is_some()) {
                true => Some(self.call("coalesce", [value.typed.clone(), column.typed()])?.data_type),
                false => common_type_by_position(&types, self.session),
            };
            let common = common.ok_or_else(|| {
                let message = format!("IN compares \"{}\" with \"{}\"", types[0].sql(), types[1].sql());
                Fault::new("DATATYPE_MISMATCH.IN_SUBQUERY_DATA_TYPE_MISMATCH", "42K09", message)
            })?;
            nullable |= value.typed.nullable || column.nullable;
            let key = |side: Typed| self.cast(side, &common).map(|side| equality_key(&side));
            pairs.push((key(value.typed)?, key(column.typed())?));
        }
        let expr = match <[_; 1]>::try_from(pairs) {
            Ok([(value, column)]) => {
                let list = Self::as_subquery(project(rows.plan, vec![column.alias(new_id("in"))])?);
                let found = Expr::InSubquery(InSubquery::new(Box::new(value), list, false));
                match (nullable, names.is_negated) {
                    (false, _) => found,
                    (true, false) => found.is_true(),
                    (true, true) => found.is_not_false(),
                }
            }
            Err(pairs) => {
                use datafusion::logical_expr::ExprSchemable;
                let mut equal = Vec::new();
                for (value, column) in pairs {
                    let value = match names.aliases_first || has(&value, is_aggregate) {
                        true => {
                            let data_type = firesteel_spark_functions::spark_type(
                                &column.get_type(rows.plan.schema().as_ref())?,
                            )?;
                            read_from(&mut self.nesting.select.outer_values, sure(value, data_type)).expr
                        }
                        false => from_outside(value, names.scope)?,
                    };
                    equal.push(value.eq(column));
                }
                let equal = conjunction(equal).unwrap_or_else(|| lit(true));
                let any = |condition: Expr| -> Result<Expr> {
                    let mut rows = rows.clone();
                    rows.keep_where(condition)?;
                    Ok(exists(rows.output(&[])?))
                };
                // Looking for rows that might be equal compares all with all, so only NOT IN does it.
                match nullable && names.is_negated {
                    true => any(equal.clone())?.or(any(equal.is_null())?),
                    false => any(equal)?,
                }
            }
        };
        Ok(Typed { expr, data_type: DataType::Boolean, nullable })
    }

    /// `NULL IN (…)` with a constant NULL.
    fn null_among(&self, rows: Rows) -> Result<Typed> {
        let unknown = lit(ScalarValue::Boolean(None));
        let expr =
            match self.session.conf.flag("spark.sql.legacy.nullInEmptyListBehavior", !self.session.ansi) {
                true => unknown,
                false => when(exists(rows.output(&[])?), unknown).otherwise(lit(false))?,
            };
        Ok(Typed { expr, data_type: DataType::Boolean, nullable: true })
    }
}

/// Spark makes a constant NULL of a subquery that it sees to have no row.
fn with_empty_subqueries_null(value: &Typed) -> Result<Typed> {
    let expr = value.expr.clone().transform_up(|part| match &part {
        Expr::ScalarSubquery(query) if has_no_row(&query.subquery) => Ok(Transformed::yes(lit(
            ScalarValue::try_new_null(query.subquery.schema().field(0).data_type())?,
        ))),
        _ => Ok(Transformed::no(part)),
    })?;
    Ok(Typed { expr: expr.data, data_type: value.data_type.clone(), nullable: value.nullable })
}

fn has_no_row(plan: &LogicalPlan) -> bool {
    let constant =
        |expr: &Expr| firesteel_spark_functions::evaluate(expr).ok().filter(|_| !expr.is_volatile());
    let is_never_true = |condition: &Expr| constant(condition).is_some_and(|value| value != true.into());

    match plan {
        LogicalPlan::Filter(filter) => {
            let never = |condition: &Expr| is_never_true(&with_constant_columns(condition, &filter.input));
            split_conjunction(&filter.predicate).into_iter().any(never) || has_no_row(&filter.input)
        }
        LogicalPlan::Limit(limit) => {
            limit.fetch.as_deref().and_then(constant) == Some(0_i64.into()) || has_no_row(&limit.input)
        }
        LogicalPlan::Aggregate(groups) => !groups.group_expr.is_empty() && has_no_row(&groups.input),
        LogicalPlan::Join(join) if join.join_type == JoinType::Inner => {
            let mut conditions = join.filter.iter().flat_map(split_conjunction);
            conditions.any(is_never_true) || has_no_row(&join.left) || has_no_row(&join.right)
        }
        LogicalPlan::Projection(_)
        | LogicalPlan::Sort(_)
        | LogicalPlan::Distinct(_)
        | LogicalPlan::Union(_) => plan.inputs().into_iter().all(has_no_row),
        _ => false,
    }
}

/// The expression with the definition of each column that projections of `input` have made, so that constants show.
fn with_constant_columns(expr: &Expr, input: &LogicalPlan) -> Expr {
    match input {
        LogicalPlan::Projection(projection) => {
            let inlined = expr.clone().transform_up(|part| {
                let index =
                    part.try_as_col().and_then(|column| projection.schema.maybe_index_of_column(column));
                let definition = index.map(|index| projection.expr[index].clone().unalias());
                // Inlining any other would double the expression with each step.
                let is_small = |own: &Expr| own.try_as_col().is_some() || !own.any_column_refs();
                Ok(definition.filter(is_small).map_or(Transformed::no(part), Transformed::yes))
            });
            inlined.map_or_else(
                |_| expr.clone(),
                |inlined| with_constant_columns(&inlined.data, &projection.input),
            )
        }
        LogicalPlan::Filter(filter) => with_constant_columns(expr, &filter.input),
        _ => expr.clone(),
    }
}

/// As often as they are written: the name of a subquery's column lists them so.
fn each_outer_reference(plan: &LogicalPlan) -> Result<Vec<Expr>> {
    let mut found = Vec::new();
    plan.apply(|node| {
        node.apply_expressions(|expr| {
            expr.apply(|part| {
                found.extend(matches!(part, Expr::OuterReferenceColumn(..)).then(|| part.clone()));
                Ok(TreeNodeRecursion::Continue)
            })
        })
    })?;
    Ok(found)
}

fn row_text(values: &[Value]) -> String {
    if let [one] = values {
        return one.text.clone();
    }
    let field = |value: &Value| format!("'{}', {}", value.name(), value.text);
    format!("named_struct({})", values.iter().map(field).collect::<Vec<_>>().join(", "))
}

/// Asks the query around a subquery to compute `value` as a column; returns the subquery's reference to it.
pub(super) fn read_from(outer_values: &mut Vec<(Expr, String)>, value: Typed) -> Typed {
    let id = new_id("outer");
    let field = ArrowField::new(&id, arrow_type(&value.data_type), true);
    let expr = Expr::OuterReferenceColumn(Arc::new(field), PlanColumn::new_unqualified(&id));
    outer_values.push((value.expr, id));
    Typed { expr, ..value }
}

/// [`Names::is_negated`] for the parts of an expression.
pub(super) fn is_negated_within(expression: &Expression, is_negated: bool) -> bool {
    let truth = |side: &Expression| match side {
        Expression::Literal(Literal::Boolean(truth)) => Some(*truth),
        _ => None,
    };
    match expression {
        Expression::Subquery { .. } => is_negated,
        Expression::Function { name, arguments, .. } => match name.as_str() {
            "not" | "!" => !is_negated,
            "and" | "or" => is_negated,
            "==" | "=" => arguments.iter().find_map(truth).is_some_and(|truth| truth == is_negated),
            "!=" => arguments.iter().find_map(truth).is_some_and(|truth| truth != is_negated),
            _ => false,
        },
        _ => false,
    }
}

/// A filter drops what is unknown anyway, and the engine has joins for a bare `IN` and `NOT IN`.
pub fn where_true(condition: Expr) -> Expr {
    use datafusion::logical_expr::{BinaryExpr, Operator};
    fn bare(condition: Expr, wanted: bool) -> Expr {
        match condition {
            Expr::IsTrue(found) if wanted && matches!(*found, Expr::InSubquery(_)) => *found,
            Expr::IsNotFalse(found) if !wanted && matches!(*found, Expr::InSubquery(_)) => *found,
            Expr::Not(inner) => !bare(*inner, !wanted),
            Expr::BinaryExpr(BinaryExpr { left, op: op @ (Operator::And | Operator::Or), right }) => {
                datafusion::logical_expr::binary_expr(bare(*left, wanted), op, bare(*right, wanted))
            }
            other => other,
        }
    }
    bare(condition, true)
}

/// The same value, as a subquery names it.
pub(super) fn from_outside(value: Expr, outer: &Scope) -> Result<Expr> {
    let value = value.transform_up(|part| {
        let found =
            part.try_as_col().and_then(|id| Some((id, outer.all().find(|column| column.id == id.name)?)));
        let Some((id, column)) = found else { return Ok(Transformed::no(part)) };
        let field = ArrowField::new(&id.name, arrow_type(&column.data_type), true);
        Ok(Transformed::yes(Expr::OuterReferenceColumn(Arc::new(field), id.clone())))
    })?;
    Ok(value.data)
}
