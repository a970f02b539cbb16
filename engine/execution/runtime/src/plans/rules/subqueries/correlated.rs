//! A correlated subquery as an ordinary plan: its rows for each of the values that it refers to.
//!
//! DataFusion pulls conditions that refer to the query around a subquery up into a join with it. That takes equalities in a filter near the
//! top; elsewhere it refuses. This goes the other way (Neumann and Kemper, "Unnesting Arbitrary Queries", 2015): what a subquery refers to is
//! joined to it from below, each combination of values once, and stays beside its rows on their way up.

use super::super::null_safe::with_keys;
use super::domain::repeatable_source;
use datafusion::common::tree_node::{Transformed, TreeNode, TreeNodeRecursion};
use datafusion::common::{Column, DFSchema, JoinType, NullEquality, TableReference};
use datafusion::error::Result;
use datafusion::functions::expr_fn::coalesce;
use datafusion::functions_window::expr_fn::row_number;
use datafusion::logical_expr::expr::{Exists, InSubquery, SetComparison};
use datafusion::logical_expr::expr_rewriter::{
    normalize_col, normalize_col_with_schemas_and_ambiguity_check,
};
use datafusion::logical_expr::logical_plan::builder::unnest_with_options;
use datafusion::logical_expr::logical_plan::{FetchType, SkipType};
use datafusion::logical_expr::utils::conjunction;
use datafusion::logical_expr::{
    Aggregate, Distinct, Expr, ExprFunctionExt, ExprSchemable, Join, JoinConstraint, Limit, LogicalPlan,
    LogicalPlanBuilder, Operator, SortExpr, Subquery, Union, Window, binary_expr, lit,
};
use firesteel_operators::added_columns;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

/// A plan, or `None` where it cannot be made.
type Made = Result<Option<LogicalPlan>>;

/// A name that no other column has.
pub fn fresh(what: &str) -> String {
    static LAST: AtomicU64 = AtomicU64::new(0);
    format!("__{what}_{}", LAST.fetch_add(1, Ordering::Relaxed))
}

pub fn named(name: &str) -> Expr {
    Expr::Column(Column::from_name(name))
}

/// Joins the rows in which each pair is the same, NULL included, and `filter` is true.
///
/// The join itself never takes NULLs for equal: the optimizer would make the user's `=` one more of its keys.
pub fn join_same(
    left: LogicalPlan,
    right: LogicalPlan,
    kind: JoinType,
    pairs: Vec<(Expr, Expr)>,
    filter: Option<Expr>,
) -> Result<LogicalPlan> {
    let mut conditions = Vec::new();
    for (one, other) in pairs {
        let (one, other) = (normalize_col(one, &left)?, normalize_col(other, &right)?);
        conditions.push(binary_expr(one, Operator::IsNotDistinctFrom, other));
    }
    if let Some(filter) = filter {
        let schemas: [&[&DFSchema]; 1] = [&[left.schema(), right.schema()]];
        conditions.push(normalize_col_with_schemas_and_ambiguity_check(filter, &schemas, &[])?);
    }
    let join = Join::try_new(
        Arc::new(left),
        Arc::new(right),
        Vec::new(),
        Some(conjunction(conditions).unwrap_or_else(|| lit(true))),
        kind,
        JoinConstraint::On,
        NullEquality::NullEqualsNothing,
        false,
    )?;
    Ok(with_keys(LogicalPlan::Join(join))?.data)
}

/// What a subquery refers to of the query around it.
pub struct Outer {
    /// Each combination of values once.
    values: LogicalPlan,
    /// The expressions there, and how their values are called here.
    names: Vec<(Expr, String)>,
}

impl Outer {
    /// `expressions` over the rows of `input`; `None` if a second run of it may give other values.
    pub fn new(input: &LogicalPlan, expressions: Vec<Expr>) -> Result<Option<Self>> {
        let Some((source, values)) = repeatable_source(input, expressions.clone())? else { return Ok(None) };
        Self::of(source.clone(), values, expressions).map(Some)
    }

    /// `expressions`, which take `values` over the deterministic `source`.
    pub fn of(source: LogicalPlan, values: Vec<Expr>, expressions: Vec<Expr>) -> Result<Self> {
        let names: Vec<(Expr, String)> = expressions.into_iter().map(|e| (e, fresh("outer"))).collect();
        let values = values.into_iter().zip(&names).map(|(value, (_, name))| value.alias(name));
        let values = LogicalPlanBuilder::from(source).project(values)?.distinct()?.build()?;
        Ok(Self { values, names })
    }

    /// All rows of `input` as they are, for a subquery that [is row-wise](Self::is_row_wise).
    pub fn each_row(input: &LogicalPlan) -> Result<Self> {
        let columns = input.schema().columns().into_iter();
        let names: Vec<(Expr, String)> = columns.map(|c| (Expr::Column(c), fresh("outer"))).collect();
        let values = names.iter().map(|(expr, name)| expr.clone().alias(name));
        Ok(Self { values: LogicalPlanBuilder::from(input.clone()).project(values)?.build()?, names })
    }

    /// Whether [`Self::rows_of`] reads the values once, and never groups by them.
    pub fn is_row_wise(&self, plan: &LogicalPlan) -> Result<bool> {
        Ok(match plan {
            _ if !self.is_in(plan)? => true,
            LogicalPlan::Projection(projection) => self.is_row_wise(&projection.input)?,
            LogicalPlan::Filter(filter) => self.is_row_wise(&filter.input)?,
            LogicalPlan::SubqueryAlias(alias) => self.is_row_wise(&alias.input)?,
            LogicalPlan::Unnest(unnest) => self.is_row_wise(&unnest.input)?,
            LogicalPlan::Extension(_) => {
                added_columns(plan).is_some() && self.is_row_wise(plan.inputs()[0])?
            }
            _ => false,
        })
    }

    /// The same values under other names.
    fn again(&self) -> Result<Self> {
        let names: Vec<(Expr, String)> =
            self.names.iter().map(|(expr, _)| (expr.clone(), fresh("outer"))).collect();
        let renamed = self.names.iter().zip(&names).map(|((_, old), (_, new))| named(old).alias(new));
        let values = LogicalPlanBuilder::from(self.values.clone()).project(renamed)?.build()?;
        Ok(Self { values, names })
    }

    /// The expressions around the subquery with the columns beside its rows.
    pub fn pairs(&self) -> Vec<(Expr, Expr)> {
        self.names.iter().map(|(expr, name)| (expr.clone(), named(name))).collect()
    }

    /// The columns beside the subquery's rows.
    pub fn columns(&self) -> Vec<Expr> {
        self.names.iter().map(|(_, name)| named(name)).collect()
    }

    fn column_for(&self, column: &Column) -> Option<Column> {
        let is_it = |expr: &Expr| matches!(expr, Expr::Column(other) if other == column);
        self.names.iter().find(|(expr, _)| is_it(expr)).map(|(_, name)| Column::from_name(name))
    }

    /// Whether the plan refers to any of it.
    fn is_in(&self, plan: &LogicalPlan) -> Result<bool> {
        Ok(outer_columns(plan)?.iter().any(|column| self.column_for(column).is_some()))
    }

    /// The expression with columns beside the rows for what it refers to.
    fn here(&self, expr: Expr) -> Result<Expr> {
        let expr = expr.transform(|part| match &part {
            Expr::OuterReferenceColumn(_, column) => Ok(match self.column_for(column) {
                Some(column) => Transformed::yes(Expr::Column(column)),
                None => Transformed::no(part),
            }),
            _ => in_subquery(part, |plan| self.in_inner(plan)),
        })?;
        Ok(expr.data)
    }

    /// A subquery within: what is beside the rows is around it.
    fn in_inner(&self, plan: &LogicalPlan) -> Result<LogicalPlan> {
        let plan = plan.clone().transform_down_with_subqueries(|node| {
            node.map_expressions(|expr| {
                expr.transform(|part| {
                    let Expr::OuterReferenceColumn(field, column) = &part else {
                        return Ok(Transformed::no(part));
                    };
                    Ok(match self.column_for(column) {
                        Some(column) => {
                            Transformed::yes(Expr::OuterReferenceColumn(Arc::clone(field), column))
                        }
                        None => Transformed::no(part),
                    })
                })
            })
        })?;
        Ok(plan.data)
    }

    /// The same, called as before.
    fn here_as_before(&self, expr: &Expr) -> Result<Expr> {
        let (relation, name) = expr.qualified_name();
        as_before(self.here(expr.clone())?, relation, name)
    }

    /// The plan's columns and those beside them.
    fn in_order(&self, rows: LogicalPlan, plan: &LogicalPlan) -> Made {
        let columns = plan.schema().columns().into_iter().map(Expr::Column).chain(self.columns());
        Ok(Some(LogicalPlanBuilder::from(rows).project(columns)?.build()?))
    }

    /// What the plan has for each of the values, with these in further columns.
    pub fn rows_of(&self, plan: &LogicalPlan) -> Made {
        if !self.is_in(plan)? {
            let all = LogicalPlanBuilder::from(plan.clone()).cross_join(self.values.clone())?;
            return Ok(Some(all.build()?));
        }
        match plan {
            LogicalPlan::Projection(projection) => {
                let Some(rows) = self.rows_of(&projection.input)? else { return Ok(None) };
                self.project(rows, &projection.expr)
            }
            LogicalPlan::Filter(filter) => {
                let Some(rows) = self.rows_of(&filter.input)? else { return Ok(None) };
                let predicate = self.here(filter.predicate.clone())?;
                Ok(Some(LogicalPlanBuilder::from(rows).filter(predicate)?.build()?))
            }
            LogicalPlan::SubqueryAlias(alias) => {
                let Some(rows) = self.rows_of(&alias.input)? else { return Ok(None) };
                Ok(Some(LogicalPlanBuilder::from(rows).alias(alias.alias.clone())?.build()?))
            }
            LogicalPlan::Distinct(Distinct::All(input)) => {
                let Some(rows) = self.rows_of(input)? else { return Ok(None) };
                Ok(Some(LogicalPlanBuilder::from(rows).distinct()?.build()?))
            }
            // An order means something together with a limit only.
            LogicalPlan::Sort(sort) if sort.fetch.is_none() => self.rows_of(&sort.input),
            LogicalPlan::Limit(limit) => self.limit(limit),
            LogicalPlan::Aggregate(aggregate) => self.aggregate(aggregate, plan),
            LogicalPlan::Window(window) => self.window(window, plan),
            LogicalPlan::Join(join) => self.join(join, plan),
            LogicalPlan::Unnest(unnest) => {
                let Some(rows) = self.rows_of(&unnest.input)? else { return Ok(None) };
                unnest_with_options(rows, unnest.exec_columns.clone(), unnest.options.clone()).map(Some)
            }
            LogicalPlan::Extension(_) if added_columns(plan).is_some() => {
                let Some(rows) = self.rows_of(plan.inputs()[0])? else { return Ok(None) };
                self.in_order(plan.with_new_exprs(plan.expressions(), vec![rows])?, plan)
            }
            LogicalPlan::Union(union) => {
                let mut inputs = Vec::new();
                for input in &union.inputs {
                    let Some(rows) = self.rows_of(input)? else { return Ok(None) };
                    inputs.push(Arc::new(rows));
                }
                Ok(Some(LogicalPlan::Union(Union::try_new_with_loose_types(inputs)?)))
            }
            _ => Ok(None),
        }
    }

    fn project(&self, rows: LogicalPlan, expressions: &[Expr]) -> Made {
        let expressions = expressions.iter().map(|expr| self.here_as_before(expr));
        let expressions: Vec<Expr> =
            expressions.chain(self.columns().into_iter().map(Ok)).collect::<Result<_>>()?;
        Ok(Some(LogicalPlanBuilder::from(rows).project(expressions)?.build()?))
    }

    fn limit(&self, limit: &Limit) -> Made {
        match (limit.get_skip_type()?, limit.get_fetch_type()?) {
            (SkipType::Literal(skip), FetchType::Literal(fetch)) => self.first(&limit.input, skip, fetch),
            _ => Ok(None),
        }
    }

    /// The rows that a limit leaves for each of the values.
    fn first(&self, plan: &LogicalPlan, skip: usize, fetch: Option<usize>) -> Made {
        let (order, input): (&[SortExpr], _) = match plan {
            LogicalPlan::Projection(projection) => {
                let Some(rows) = self.first(&projection.input, skip, fetch)? else { return Ok(None) };
                return self.project(rows, &projection.expr);
            }
            LogicalPlan::Sort(sort) if sort.fetch.is_none() => (&sort.expr, sort.input.as_ref()),
            plan => (&[], plan),
        };
        let Some(rows) = self.rows_of(input)? else { return Ok(None) };
        let order = order.iter().map(|key| Ok(key.with_expr(self.here(key.expr.clone())?)));
        let name = fresh("nth");
        let number = row_number().partition_by(self.columns()).order_by(order.collect::<Result<_>>()?);
        let mut wanted = vec![named(&name).gt(lit(skip as u64))];
        wanted.extend(fetch.map(|fetch| named(&name).lt_eq(lit(skip.saturating_add(fetch) as u64))));
        let rows = LogicalPlanBuilder::from(rows).window([number.build()?.alias(&name)])?;
        let rows = rows.filter(conjunction(wanted).unwrap_or_else(|| lit(true)))?.build()?;
        self.in_order(rows, input)
    }

    fn aggregate(&self, aggregate: &Aggregate, plan: &LogicalPlan) -> Made {
        if aggregate.group_expr.iter().any(|expr| matches!(expr, Expr::GroupingSet(_))) {
            return Ok(None);
        }
        let Some(rows) = self.rows_of(&aggregate.input)? else { return Ok(None) };
        let groups = aggregate.group_expr.iter().map(|expr| self.here_as_before(expr));
        let groups: Vec<Expr> = groups.chain(self.columns().into_iter().map(Ok)).collect::<Result<_>>()?;
        let values = aggregate.aggr_expr.iter().map(|expr| self.here_as_before(expr));
        let values = values.collect::<Result<Vec<Expr>>>()?;
        let grouped = LogicalPlanBuilder::from(rows).aggregate(groups, values)?.build()?;
        if !aggregate.group_expr.is_empty() {
            return self.in_order(grouped, plan);
        }
        // Without GROUP BY there is a row also where there is nothing to aggregate.
        let all = self.again()?;
        let on = all.columns().into_iter().zip(self.columns()).collect();
        let joined = join_same(all.values.clone(), grouped, JoinType::Left, on, None)?;
        let mut columns = Vec::new();
        for (column, expr) in plan.schema().columns().into_iter().zip(&aggregate.aggr_expr) {
            let (relation, name) = (column.relation.clone(), column.name.clone());
            let column = Expr::Column(column);
            let Expr::AggregateFunction(call) = expr.clone().unalias_nested().data else { return Ok(None) };
            let of_none = call.func.default_value(&column.get_type(plan.schema().as_ref())?)?;
            columns.push(match of_none.is_null() {
                true => column,
                false => coalesce(vec![column, lit(of_none)]).alias_qualified(relation, name),
            });
        }
        columns
            .extend(all.columns().into_iter().zip(&self.names).map(|(value, (_, name))| value.alias(name)));
        Ok(Some(LogicalPlanBuilder::from(joined).project(columns)?.build()?))
    }

    fn window(&self, window: &Window, plan: &LogicalPlan) -> Made {
        let Some(rows) = self.rows_of(&window.input)? else { return Ok(None) };
        let by_value = window.window_expr.iter().map(|expr| {
            let (relation, name) = expr.qualified_name();
            let expr = self.here(expr.clone())?.transform_down(|part| match part {
                Expr::WindowFunction(mut call) => {
                    call.params.partition_by.extend(self.columns());
                    Ok(Transformed::new(Expr::WindowFunction(call), true, TreeNodeRecursion::Jump))
                }
                part => Ok(Transformed::no(part)),
            })?;
            as_before(expr.data, relation, name)
        });
        let by_value = by_value.collect::<Result<Vec<Expr>>>()?;
        self.in_order(LogicalPlanBuilder::from(rows).window(by_value)?.build()?, plan)
    }

    fn join(&self, join: &Join, plan: &LogicalPlan) -> Made {
        use JoinType::{Full, Inner, Left, LeftAnti, LeftMark, LeftSemi, Right};
        let (mut left, mut right, kind) = match join.join_type {
            _ if join.null_aware
                || matches!(*join.right, LogicalPlan::Subquery(_)) && self.is_in(&join.right)? =>
            {
                return Ok(None);
            }
            Right => (&join.right, &join.left, Left),
            kind @ (Inner | Left | Full | LeftSemi | LeftAnti | LeftMark) => (&join.left, &join.right, kind),
            _ => return Ok(None),
        };
        if kind == Inner && !self.is_in(left)? && self.is_in(right)? {
            (left, right) = (right, left);
        }
        let Some(left) = self.rows_of(left)? else { return Ok(None) };
        let compare = match join.null_equality {
            NullEquality::NullEqualsNull => Operator::IsNotDistinctFrom,
            NullEquality::NullEqualsNothing => Operator::Eq,
        };
        let keys = join.on.iter().map(|(left, right)| binary_expr(left.clone(), compare, right.clone()));
        let filter = conjunction(keys.chain(join.filter.clone())).map(|all| self.here(all)).transpose()?;
        if kind != Full && !self.is_in(right)? {
            return self
                .in_order(join_same(left, LogicalPlan::clone(right), kind, Vec::new(), filter)?, plan);
        }
        let again = self.again()?;
        let Some(right) = again.rows_of(right)? else { return Ok(None) };
        let pairs: Vec<_> = self.columns().into_iter().zip(again.columns()).collect();
        let joined = join_same(left, right, kind, pairs.clone(), filter)?;
        if kind != Full {
            return self.in_order(joined, plan);
        }
        let of_either = pairs.into_iter().zip(&self.names);
        let of_either = of_either.map(|((one, other), (_, name))| coalesce(vec![one, other]).alias(name));
        let columns = plan.schema().columns().into_iter().map(Expr::Column).chain(of_either);
        Ok(Some(LogicalPlanBuilder::from(joined).project(columns)?.build()?))
    }
}

fn as_before(expr: Expr, relation: Option<TableReference>, name: String) -> Result<Expr> {
    Ok(match expr.qualified_name() == (relation.clone(), name.clone()) {
        true => expr,
        false => expr.unalias().alias_qualified(relation, name),
    })
}

/// What a plan and the subqueries in it refer to outside of them.
pub fn outer_columns(plan: &LogicalPlan) -> Result<Vec<Column>> {
    let mut columns = Vec::new();
    plan.apply(|node| {
        let mut found = own_outer_columns(node)?;
        let mut next = TreeNodeRecursion::Continue;
        if let LogicalPlan::Join(join) = node
            && matches!(*join.right, LogicalPlan::Subquery(_))
        {
            found.extend(outer_columns(&join.left)?);
            let lateral = outer_columns(&join.right)?;
            found.extend(lateral.into_iter().filter(|column| !join.left.schema().has_column(column)));
            next = TreeNodeRecursion::Jump;
        }
        for column in found {
            if !columns.contains(&column) {
                columns.push(column);
            }
        }
        Ok(next)
    })?;
    Ok(columns)
}

/// The same for the expressions of one node.
pub fn own_outer_columns(node: &LogicalPlan) -> Result<Vec<Column>> {
    let mut columns = Vec::new();
    node.apply_expressions(|expr| {
        expr.apply(|part| {
            if let Expr::OuterReferenceColumn(_, column) = part {
                columns.push(column.clone());
            } else if let Some(inner) = subquery_of(part) {
                // An inner one refers to what is nearest.
                let is_here =
                    |column: &Column| node.inputs().iter().any(|input| input.schema().has_column(column));
                columns.extend(outer_columns(&inner.subquery)?.into_iter().filter(|column| !is_here(column)));
            }
            Ok(TreeNodeRecursion::Continue)
        })
    })?;
    Ok(columns)
}

pub fn subquery_of(expr: &Expr) -> Option<&Subquery> {
    match expr {
        Expr::ScalarSubquery(subquery)
        | Expr::Exists(Exists { subquery, .. })
        | Expr::InSubquery(InSubquery { subquery, .. })
        | Expr::SetComparison(SetComparison { subquery, .. }) => Some(subquery),
        _ => None,
    }
}

pub fn has_subquery(expr: &Expr) -> bool {
    expr.exists(|part| Ok(subquery_of(part).is_some())).unwrap_or(false)
}

/// Changes the plan of an expression that is a subquery.
pub fn in_subquery(
    expr: Expr,
    change: impl Fn(&LogicalPlan) -> Result<LogicalPlan>,
) -> Result<Transformed<Expr>> {
    let changed = |subquery: &Subquery| -> Result<Subquery> {
        let plan = change(&subquery.subquery)?;
        let outer_ref_columns = plan.all_out_ref_exprs();
        Ok(Subquery { subquery: Arc::new(plan), outer_ref_columns, spans: subquery.spans.clone() })
    };
    Ok(Transformed::yes(match expr {
        Expr::ScalarSubquery(subquery) => Expr::ScalarSubquery(changed(&subquery)?),
        Expr::Exists(Exists { subquery, negated }) => {
            Expr::Exists(Exists { subquery: changed(&subquery)?, negated })
        }
        Expr::InSubquery(InSubquery { expr, subquery, negated }) => {
            Expr::InSubquery(InSubquery { expr, subquery: changed(&subquery)?, negated })
        }
        Expr::SetComparison(SetComparison { expr, subquery, op, quantifier }) => {
            Expr::SetComparison(SetComparison { expr, subquery: changed(&subquery)?, op, quantifier })
        }
        expr => return Ok(Transformed::no(expr)),
    }))
}
