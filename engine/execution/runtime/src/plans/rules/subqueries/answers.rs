//! What subqueries say, in columns beside the rows that they are asked for.

use super::bounds::{by_bounds, is_unknown};
use super::correlated::{Outer, fresh, has_subquery, join_same, named, outer_columns, subquery_of};
use super::domain::materialized;
use super::forms::{as_in, is_simple, is_simple_value, may_be_null, with_named_column};
use super::not_in::{by_anti_join, is_plain, is_the_same_each_time};
use super::values::{as_single_value, hides_null, single_value};
use datafusion::common::tree_node::{Transformed, TreeNode, TreeNodeRecursion};
use datafusion::common::{JoinType, ScalarValue, not_impl_err};
use datafusion::error::Result;
use datafusion::functions_aggregate::expr_fn::{bool_and, bool_or, count};
use datafusion::logical_expr::expr::{Exists, InSubquery, SetComparison, SetQuantifier};
use datafusion::logical_expr::{
    BinaryExpr, Expr, LogicalPlan, LogicalPlanBuilder, Operator, Subquery, binary_expr, lit, scalar_subquery,
    when,
};
use std::sync::Arc;

/// Rows that get a column for each subquery that DataFusion would not mean right.
pub struct Rows {
    pub plan: LogicalPlan,
    /// Without those columns: joins with subqueries would double with each.
    first: LogicalPlan,
    /// The rows that subqueries are answered for.
    asked: Option<Expr>,
    pub wider: bool,
}

impl Rows {
    pub fn new(plan: LogicalPlan) -> Self {
        Self { first: plan.clone(), plan, asked: None, wider: false }
    }

    /// Subqueries are answered only for the rows that meet `condition`: for others they might fail.
    pub fn asking_where(self, condition: Option<Expr>) -> Result<Self> {
        let Some(condition) = condition else { return Ok(self) };
        let first = LogicalPlanBuilder::from(self.first).filter(condition.clone())?.build()?;
        Ok(Self { first, asked: Some(condition), ..self })
    }

    /// A condition that is true for the same rows, or, unless `wanted`, for those where this one is false. Where it is not true it may be
    /// false or NULL.
    pub fn passes(&mut self, condition: Expr, wanted: bool) -> Result<Expr> {
        use Operator::{And, Or};
        if !has_subquery(&condition) {
            return Ok(if wanted { condition } else { !condition });
        }
        Ok(match condition {
            Expr::Not(inner) => self.passes(*inner, !wanted)?,
            Expr::BinaryExpr(BinaryExpr { left, op: op @ (And | Or), right }) => {
                let (left, right) = (self.passes(*left, wanted)?, self.passes(*right, wanted)?);
                let op = match (op, wanted) {
                    (op, true) => op,
                    (And, false) => Or,
                    _ => And,
                };
                binary_expr(left, op, right)
            }
            Expr::Exists(Exists { subquery, negated }) => {
                let is_left = outer_columns(&subquery.subquery)?.is_empty() || is_simple(&subquery.subquery)?;
                let exists = Expr::Exists(Exists { subquery, negated: negated == wanted });
                if is_left { exists } else { self.answer(exists)? }
            }
            condition @ (Expr::InSubquery(_) | Expr::SetComparison(_)) => match as_in(condition) {
                Ok(condition) => self.is_in(condition, wanted, false)?,
                Err(condition) => {
                    let answer = self.answer(condition)?;
                    if wanted { answer } else { !answer }
                }
            },
            other => {
                let answers = self.answers(other)?;
                if wanted { answers } else { !answers }
            }
        })
    }

    /// DataFusion has a join for a `NOT IN` that `stands_alone`.
    pub fn is_in(&mut self, condition: InSubquery, wanted: bool, stands_alone: bool) -> Result<Expr> {
        let condition = InSubquery { expr: Box::new(self.operand(*condition.expr)?), ..condition };
        let outer = outer_columns(&condition.subquery.subquery)?;
        let negated = condition.negated == wanted;
        let condition = with_named_column(InSubquery { negated, ..condition })?;
        // Below an OR, DataFusion finds a column without a table twice.
        let is_found_once = stands_alone || outer.iter().all(|column| column.relation.is_some());
        if !negated && (outer.is_empty() || (is_found_once && is_simple(&condition.subquery.subquery)?)) {
            return Ok(Expr::InSubquery(condition));
        }
        let may_be_null = may_be_null(&condition, &self.plan)?;
        if negated && outer.is_empty() {
            if !may_be_null {
                return Ok(Expr::InSubquery(condition));
            }
            if let Some(by_join) = by_anti_join(&condition, self.plan.schema())? {
                return Ok(by_join);
            }
            if stands_alone {
                return Ok(Expr::InSubquery(self.with_value_as_column(condition)?));
            }
        }
        self.answer(Expr::InSubquery(condition))
    }

    /// DataFusion's join forgets of NULLs where it compares with anything but a column: it moves a condition on a constant into the subquery,
    /// and does not see that an expression over columns without NULLs may be one.
    fn with_value_as_column(&mut self, condition: InSubquery) -> Result<InSubquery> {
        if matches!(*condition.expr, Expr::Column(_)) {
            return Ok(condition);
        }
        Ok(InSubquery { expr: Box::new(self.add_column(*condition.expr)?), ..condition })
    }

    /// What is compared with a subquery's rows. It ends in a join's condition, where no subquery may stand.
    fn operand(&mut self, value: Expr) -> Result<Expr> {
        let value = self.answers(value)?;
        if has_subquery(&value) { self.add_column(value) } else { Ok(value) }
    }

    fn add_column(&mut self, value: Expr) -> Result<Expr> {
        let name = fresh("value");
        let rows = std::mem::replace(&mut self.plan, LogicalPlanBuilder::empty(false).build()?);
        let columns = rows.schema().columns().into_iter().map(Expr::Column);
        let columns: Vec<Expr> = columns.chain([value.alias(&name)]).collect();
        self.plan = LogicalPlanBuilder::from(rows).project(columns)?.build()?;
        self.wider = true;
        Ok(named(&name))
    }

    /// The expression with columns for its subqueries.
    pub fn answers(&mut self, expr: Expr) -> Result<Expr> {
        let expr = expr.transform_down(|part| match &part {
            Expr::ScalarSubquery(subquery)
                if hides_null(subquery) && outer_columns(&subquery.subquery)?.is_empty() =>
            {
                Ok(Transformed::new(as_single_value(subquery)?, true, TreeNodeRecursion::Jump))
            }
            Expr::ScalarSubquery(subquery)
                if outer_columns(&subquery.subquery)?.is_empty() || is_simple_value(&subquery.subquery)? =>
            {
                Ok(Transformed::new(part, false, TreeNodeRecursion::Jump))
            }
            part_ if subquery_of(part_).is_some() => {
                Ok(Transformed::new(self.answer(part)?, true, TreeNodeRecursion::Jump))
            }
            _ => Ok(Transformed::no(part)),
        })?;
        Ok(expr.data)
    }

    /// What a subquery says, NULL included.
    fn answer(&mut self, part: Expr) -> Result<Expr> {
        match part {
            Expr::ScalarSubquery(subquery) => self.value(&subquery),
            Expr::Exists(Exists { subquery, negated }) => {
                let found = self.found(&subquery)?;
                Ok(if negated { found.is_null() } else { found.is_not_null() })
            }
            part => match as_in(part) {
                Ok(InSubquery { expr, subquery, negated }) => {
                    let answer = self.any(*expr, Operator::Eq, &subquery, false)?;
                    Ok(if negated { !answer } else { answer })
                }
                Err(Expr::SetComparison(SetComparison { expr, subquery, op, quantifier })) => {
                    self.any(*expr, op, &subquery, quantifier == SetQuantifier::All)
                }
                Err(part) => Ok(part),
            },
        }
    }

    /// Adds the columns of `more` to the rows that have the same values of `outer`.
    fn join(&mut self, outer: &Outer, more: LogicalPlan) -> Result<()> {
        let rows = std::mem::replace(&mut self.plan, LogicalPlanBuilder::empty(false).build()?);
        self.plan = join_same(rows, more, JoinType::Left, outer.pairs(), None)?;
        self.wider = true;
        Ok(())
    }

    /// The subquery's rows for each of the values that it refers to, and for each of `compared`.
    fn rows_of(&mut self, subquery: &Subquery, compared: Option<&Expr>) -> Result<(Outer, LogicalPlan)> {
        let outer = outer_columns(&subquery.subquery)?;
        let mut outer: Vec<Expr> =
            outer.into_iter().filter(|c| self.first.schema().has_column(c)).map(Expr::Column).collect();
        outer.extend(compared.cloned());
        // The compared value may be the answer of another subquery.
        let is_first = outer.iter().flat_map(Expr::column_refs).all(|c| self.first.schema().has_column(c));
        let outer = match Outer::new(if is_first { &self.first } else { &self.plan }, outer.clone())? {
            Some(outer) => outer,
            None => {
                let rows = Self::new(materialized(std::mem::take(&mut self.plan))?);
                *self = Self { wider: self.wider, ..rows.asking_where(self.asked.take())? };
                Outer::of(self.first.clone(), outer.clone(), outer)?
            }
        };
        match outer.rows_of(&subquery.subquery)? {
            Some(rows) => Ok((outer, rows)),
            None => not_impl_err!(
                "a subquery that refers to the query around it from below GROUPING SETS, a recursion or the like\nhint: join with it \
                 instead"
            ),
        }
    }

    fn value(&mut self, subquery: &Subquery) -> Result<Expr> {
        let (outer, rows) = self.rows_of(subquery, None)?;
        let Some(column) = subquery.subquery.schema().columns().into_iter().next() else {
            return not_impl_err!("a subquery without a column");
        };
        let name = fresh("value");
        let value = single_value().call(vec![Expr::Column(column)]).alias(&name);
        let values = LogicalPlanBuilder::from(rows).aggregate(outer.columns(), [value])?.build()?;
        self.join(&outer, values)?;
        Ok(named(&name))
    }

    /// A column that is not NULL where the subquery has a row.
    fn found(&mut self, subquery: &Subquery) -> Result<Expr> {
        let name = fresh("found");
        if outer_columns(&subquery.subquery)?.is_empty() {
            let one = LogicalPlanBuilder::from(LogicalPlan::clone(&subquery.subquery)).limit(0, Some(1))?;
            let found = one.aggregate(Vec::<Expr>::new(), [count(lit(1_i64)).alias(&name)])?.build()?;
            let found = scalar_subquery(Arc::new(found));
            return when(found.gt(lit(0_i64)), lit(true)).end();
        }
        let (outer, rows) = self.rows_of(subquery, None)?;
        let found = LogicalPlanBuilder::from(rows).project(outer.columns())?.distinct()?;
        let columns: Vec<Expr> = outer.columns().into_iter().chain([lit(true).alias(&name)]).collect();
        self.join(&outer, found.project(columns)?.build()?)?;
        Ok(named(&name))
    }

    /// `value op ANY (subquery)`, or `ALL`.
    fn any(&mut self, value: Expr, op: Operator, subquery: &Subquery, all: bool) -> Result<Expr> {
        let value = self.operand(value)?;
        let of_all = !outer_columns(&subquery.subquery)?.is_empty()
            || !is_the_same_each_time(&subquery.subquery)?
            || !is_plain(&value)?;
        match (of_all, op) {
            (false, Operator::Eq) if !all => self.is_equal(value, subquery),
            (false, _) => by_bounds(value, op, subquery, all),
            (true, _) => self.by_comparing(value, op, subquery, all),
        }
    }

    /// Compares each value with each of the subquery's rows.
    fn by_comparing(&mut self, value: Expr, op: Operator, subquery: &Subquery, all: bool) -> Result<Expr> {
        // It is evaluated on both sides of a join.
        let value = if value.is_volatile() { self.add_column(value)? } else { value };
        let (outer, rows) = self.rows_of(subquery, Some(&value))?;
        let compared = outer.columns().pop().unwrap_or_else(|| lit(ScalarValue::Null));
        let Some(column) = subquery.subquery.schema().columns().into_iter().next() else {
            return not_impl_err!("a subquery without a column");
        };
        let compared = binary_expr(compared, op, Expr::Column(column));
        let [verdict, known, all_rows, answer] = ["verdict", "known", "rows", "answer"].map(fresh);
        let decide = if all { bool_and(compared.clone()) } else { bool_or(compared.clone()) };
        let counts =
            [decide.alias(&verdict), count(compared).alias(&known), count(lit(1_i64)).alias(&all_rows)];
        let decided = LogicalPlanBuilder::from(rows).aggregate(outer.columns(), counts)?;
        // One that decides is there, or one is unknown, or all others agree.
        let decides = if all { !named(&verdict) } else { named(&verdict) };
        let number = when(decides, lit(!all))
            .when(named(&known).lt(named(&all_rows)), lit(ScalarValue::Boolean(None)))
            .otherwise(lit(all))?;
        let columns = outer.columns().into_iter().chain([number.alias(&answer), lit(true).alias(&verdict)]);
        let decided = decided.project(columns.collect::<Vec<Expr>>())?.build()?;
        self.join(&outer, decided)?;
        when(named(&verdict).is_null(), lit(all)).otherwise(named(&answer))
    }

    /// `value IN (subquery)`, by a join with its distinct rows.
    fn is_equal(&mut self, value: Expr, subquery: &Subquery) -> Result<Expr> {
        let [key, found] = ["key", "found"].map(fresh);
        let rows = LogicalPlanBuilder::from(LogicalPlan::clone(&subquery.subquery));
        let Some(column) = subquery.subquery.schema().columns().into_iter().next() else {
            return not_impl_err!("a subquery without a column");
        };
        let keys = rows.project([Expr::Column(column.clone()).alias(&key)])?.distinct()?;
        let keys = keys.filter(named(&key).is_not_null())?;
        let keys = keys.project([named(&key), lit(true).alias(&found)])?.build()?;
        let rows = std::mem::replace(&mut self.plan, LogicalPlanBuilder::empty(false).build()?);
        self.plan = join_same(rows, keys, JoinType::Left, Vec::new(), Some(value.clone().eq(named(&key))))?;
        self.wider = true;
        when(named(&found).is_not_null(), lit(true))
            .when(is_unknown(&value, subquery)?, lit(ScalarValue::Boolean(None)))
            .otherwise(lit(false))
    }
}
