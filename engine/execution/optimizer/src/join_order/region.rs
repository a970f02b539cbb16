//! Joins that may change places, taken apart into relations and conditions.
//!
//! Inner joins may run in any order. A semi, anti or left join works on each row of its left side by itself, so it may run wherever the
//! columns that it reads are there. What may fail waits for all relations that it had below it, and so sees no row that it did not see.

use super::Set;
use crate::expressions::{Input, has_plain_equality, is_movable, substituted};
use datafusion::arrow::datatypes::DataType;
use datafusion::common::{Column, DFSchema, NullEquality, internal_datafusion_err};
use datafusion::error::Result;
use datafusion::logical_expr::utils::split_conjunction;
use datafusion::logical_expr::{Expr, ExprSchemable, Join, JoinType, LogicalPlan, Projection};
use std::collections::HashMap;
use std::sync::Arc;

/// Joins beyond so many form regions of their own.
const JOINS_MAX: usize = Set::BITS as usize - 1;

#[derive(Default)]
pub struct Region {
    pub relations: Vec<Relation>,
    /// Those of all relations. No two have the same name.
    pub columns: Vec<RegionColumn>,
    /// Of inner joins and filters, the lower ones first.
    pub conditions: Vec<Condition>,
    by_name: HashMap<String, usize>,
    joins: usize,
    moves_semi_joins: bool,
}

pub struct Relation {
    pub plan: LogicalPlan,
    /// For the right side of a semi, anti or left join.
    pub attached: Option<Attached>,
}

pub struct Attached {
    pub join_type: JoinType,
    pub on: Vec<(Expr, Expr)>,
    pub filter: Option<Expr>,
    pub null_equality: NullEquality,
    /// What its left side has to have.
    pub needs: Set,
    /// What it had in the text.
    pub had: Set,
    may_fail: bool,
}

pub struct RegionColumn {
    pub column: Column,
    pub data_type: DataType,
    pub relation: usize,
}

pub struct Condition {
    pub expr: Expr,
    pub needs: Set,
    /// For an equality that can be a key.
    pub key: Option<[(Expr, Set); 2]>,
    pub may_fail: bool,
}

/// The relations below a node, and which of the region's columns its own are.
struct Below {
    set: Set,
    columns: Vec<usize>,
}

/// Whether the plan is a join that may move, but for filters and names of columns.
pub fn begins_at(mut plan: &LogicalPlan, moves_semi_joins: bool) -> bool {
    loop {
        plan = match plan {
            LogicalPlan::Join(join) => return may_move(join, moves_semi_joins),
            LogicalPlan::SubqueryAlias(alias) => &alias.input,
            LogicalPlan::Filter(filter) if is_movable(&filter.predicate) => &filter.input,
            LogicalPlan::Projection(projection)
                if projection.expr.iter().all(|expr| renamed(expr).is_some()) =>
            {
                &projection.input
            }
            _ => return false,
        }
    }
}

fn renamed(expr: &Expr) -> Option<&Column> {
    match expr {
        Expr::Alias(alias) if alias.metadata.is_none() => renamed(&alias.expr),
        other => other.try_as_col(),
    }
}

fn may_move(join: &Join, moves_semi_joins: bool) -> bool {
    let (left, right) = (join.left.schema(), join.right.schema());
    let is_key = |key: &Expr, side: &DFSchema| {
        is_movable(key)
            && key.any_column_refs()
            && key.get_type(side).is_ok_and(|kind| has_plain_equality(&kind))
    };
    let is_clear = |column: &Column| left.has_column(column) != right.has_column(column);
    // A key is computed for all rows of its side, so that of one relation meets no new rows.
    let is_safe = |key: &Expr, side: &LogicalPlan| {
        !Input { schema: side.schema(), values: &[] }.may_fail(key) || !has_join_on_top(side)
    };
    let suits = match join.join_type {
        JoinType::Inner => {
            join.null_equality == NullEquality::NullEqualsNothing
                && join.on.iter().all(|(a, b)| is_safe(a, &join.left) && is_safe(b, &join.right))
        }
        JoinType::Left => true,
        JoinType::LeftSemi | JoinType::LeftAnti => moves_semi_joins && !join.null_aware,
        _ => false,
    };
    suits
        && !join.on.is_empty()
        && join.on.iter().all(|(a, b)| is_key(a, left) && is_key(b, right))
        && join.filter.iter().all(|filter| {
            is_movable(filter)
                && filter.column_refs().into_iter().all(is_clear)
                && columns_of_both(join).is_some()
        })
}

/// What a join's filter reads from; `None` if names do not tell the columns apart.
fn columns_of_both(join: &Join) -> Option<DFSchema> {
    join.left.schema().join(join.right.schema()).ok()
}

fn has_join_on_top(mut plan: &LogicalPlan) -> bool {
    while let LogicalPlan::SubqueryAlias(_) | LogicalPlan::Filter(_) | LogicalPlan::Projection(_) = plan {
        plan = plan.inputs()[0];
    }
    matches!(plan, LogicalPlan::Join(_))
}

impl Region {
    /// Also which of its columns those of `top` are.
    pub fn at(top: &LogicalPlan, moves_semi_joins: bool) -> Result<(Self, Vec<usize>)> {
        let mut region = Self { moves_semi_joins, ..Self::default() };
        let below = region.add(top)?;
        region.make_joins_inner();
        Ok((region, below.columns))
    }

    /// The positions of the columns that one of its expressions reads.
    pub fn read_by<'a>(&'a self, expr: &'a Expr) -> impl Iterator<Item = usize> + 'a {
        expr.column_refs().into_iter().filter_map(|column| self.by_name.get(&column.name).copied())
    }

    pub fn relations_of(&self, expr: &Expr) -> Set {
        self.read_by(expr).fold(0, |set, column| set | (1 << self.columns[column].relation))
    }

    fn add(&mut self, plan: &LogicalPlan) -> Result<Below> {
        if self.joins == JOINS_MAX || !begins_at(plan, self.moves_semi_joins) {
            return self.add_relation(plan);
        }
        match plan {
            LogicalPlan::Join(join) => self.add_join(join),
            LogicalPlan::SubqueryAlias(alias) => self.add(&alias.input),
            LogicalPlan::Filter(filter) => {
                let below = self.add(&filter.input)?;
                self.add_conditions(&filter.predicate, filter.input.schema(), &below)?;
                Ok(below)
            }
            LogicalPlan::Projection(projection) => {
                let Below { set, columns } = self.add(&projection.input)?;
                let column = |column| Ok(columns[projection.input.schema().index_of_column(column)?]);
                let columns =
                    projection.expr.iter().filter_map(renamed).map(column).collect::<Result<_>>()?;
                Ok(Below { set, columns })
            }
            _ => self.add_relation(plan),
        }
    }

    fn add_relation(&mut self, plan: &LogicalPlan) -> Result<Below> {
        let (relation, first) = (self.relations.len(), self.columns.len());
        let mut exprs = Vec::new();
        for (qualifier, field) in plan.schema().iter() {
            let own = Column::from((qualifier, field));
            let mut column = own.clone();
            while self.by_name.contains_key(&column.name) {
                column = Column::new_unqualified(format!("{}#{relation}", column.name));
            }
            exprs.push(if column == own { own.into() } else { Expr::from(own).alias(&column.name) });
            self.by_name.insert(column.name.clone(), self.columns.len());
            self.columns.push(RegionColumn { column, data_type: field.data_type().clone(), relation });
        }
        let plan = match exprs.iter().all(|expr| matches!(expr, Expr::Column(_))) {
            true => plan.clone(),
            false => LogicalPlan::Projection(Projection::try_new(exprs, Arc::new(plan.clone()))?),
        };
        self.relations.push(Relation { plan, attached: None });
        Ok(Below { set: 1 << relation, columns: (first..self.columns.len()).collect() })
    }

    fn add_join(&mut self, join: &Join) -> Result<Below> {
        self.joins += 1;
        let left = self.add(&join.left)?;
        let is_inner = join.join_type == JoinType::Inner;
        let right = if is_inner { self.add(&join.right)? } else { self.add_relation(&join.right)? };
        let mut on = Vec::new();
        for (a, b) in &join.on {
            on.push((self.own(a, join.left.schema(), &left)?, self.own(b, join.right.schema(), &right)?));
        }
        let both = Below { set: left.set | right.set, columns: [&left.columns[..], &right.columns].concat() };
        let filter = join.filter.as_ref().zip(columns_of_both(join));
        if is_inner {
            self.add_keys(on);
            if let Some((filter, schema)) = filter {
                self.add_conditions(filter, &schema, &both)?;
            }
            return Ok(both);
        }
        let may_fail =
            join.on.iter().any(|(key, _)| Input { schema: join.left.schema(), values: &[] }.may_fail(key))
                || filter.iter().any(|(filter, schema)| Input { schema, values: &[] }.may_fail(filter));
        let filter = filter.map(|(filter, schema)| self.own(filter, &schema, &both)).transpose()?;
        let read =
            on.iter().map(|(key, _)| key).chain(&filter).fold(0, |set, expr| set | self.relations_of(expr));
        let needs = if may_fail { left.set } else { read & left.set };
        let Join { join_type, null_equality, .. } = *join;
        let relation =
            self.relations.last_mut().ok_or_else(|| internal_datafusion_err!("a join has no side"))?;
        relation.attached =
            Some(Attached { join_type, on, filter, null_equality, needs, had: left.set, may_fail });
        Ok(if join_type == JoinType::Left { both } else { Below { set: both.set, columns: left.columns } })
    }

    /// A left join whose right side is a key of an inner join above keeps no row without a partner.
    fn make_joins_inner(&mut self) {
        for at in (0..self.relations.len()).rev() {
            let mut keys = self.conditions.iter().flat_map(|condition| condition.key.iter().flatten());
            let is_compared = keys.any(|(key, set)| *set == 1 << at && key.try_as_col().is_some());
            let is_plain =
                |join: &mut Attached| !join.may_fail && join.null_equality == NullEquality::NullEqualsNothing;
            if let Some(join) = self.relations[at].attached.take_if(|join| is_compared && is_plain(join)) {
                self.add_keys(join.on);
                let needs = join.needs | (1 << at);
                self.conditions.extend(join.filter.map(|expr| Condition {
                    expr,
                    needs,
                    key: None,
                    may_fail: false,
                }));
            }
        }
    }

    fn add_keys(&mut self, on: Vec<(Expr, Expr)>) {
        for (a, b) in on {
            let key = [&a, &b].map(|side| (side.clone(), self.relations_of(side)));
            let needs = key[0].1 | key[1].1;
            self.conditions.push(Condition { expr: a.eq(b), needs, key: Some(key), may_fail: false });
        }
    }

    fn add_conditions(&mut self, conditions: &Expr, schema: &DFSchema, below: &Below) -> Result<()> {
        for condition in split_conjunction(conditions) {
            let may_fail = Input { schema, values: &[] }.may_fail(condition);
            let expr = self.own(condition, schema, below)?;
            let needs =
                Some(self.relations_of(&expr)).filter(|set| *set != 0 && !may_fail).unwrap_or(below.set);
            self.conditions.push(Condition { expr, needs, key: None, may_fail });
        }
        Ok(())
    }

    /// An expression of a node, over the region's columns.
    fn own(&self, expr: &Expr, schema: &DFSchema, below: &Below) -> Result<Expr> {
        substituted(expr, |column| {
            Ok(self.columns[below.columns[schema.index_of_column(column)?]].column.clone().into())
        })
    }
}
