//! A grouping of inner joins as one `SELECT … FROM … WHERE … GROUP BY`, in names that all its copies share. Pure.

use crate::expressions::{is_movable, is_short, substituted};
use crate::statistics::table_of;
use datafusion::catalog::TableProvider;
use datafusion::common::{Column, DFSchema, NullEquality};
use datafusion::error::Result;
use datafusion::logical_expr::utils::split_conjunction;
use datafusion::logical_expr::{Expr, Join, JoinType, LogicalPlan, TableScan};
use firesteel_operators::reads_fixed_splits;
use std::sync::Arc;

/// Columns are qualified by [`table_name`].
#[derive(Default)]
pub struct FlatGrouping {
    pub tables: Vec<Arc<dyn TableProvider>>,
    pub join_keys: Vec<Expr>,
    pub conditions: Vec<Expr>,
    pub keys: Vec<Expr>,
    pub calls: Vec<Expr>,
}

pub fn table_name(number: usize) -> String {
    format!("table_{}", number + 1)
}

impl FlatGrouping {
    /// `None` for any other node.
    pub fn of(node: &LogicalPlan) -> Option<Self> {
        let LogicalPlan::Aggregate(aggregate) = node else { return None };
        if matches!(aggregate.group_expr[..], [Expr::GroupingSet(_)]) {
            return None;
        }

        let mut flat = Self::default();
        let columns = flat.add(&aggregate.input)?;
        let own = |expr: &Expr| over(expr, aggregate.input.schema(), &columns);
        flat.keys = aggregate.group_expr.iter().map(own).collect::<Option<_>>()?;
        flat.calls = aggregate.aggr_expr.iter().map(own).collect::<Option<_>>()?;
        Some(flat)
    }

    /// Whether both join the same tables alike, and group by the same keys.
    pub fn is_related_to(&self, other: &Self) -> bool {
        self.tables.len() == other.tables.len()
            && self.tables.iter().zip(&other.tables).all(|(own, other)| Arc::ptr_eq(own, other))
            && self.join_keys == other.join_keys
            && self.keys == other.keys
    }

    pub fn is_same_as(&self, other: &Self) -> bool {
        self.is_related_to(other) && self.conditions == other.conditions && self.calls == other.calls
    }

    /// Gives the plan's columns as expressions over the tables.
    fn add(&mut self, plan: &LogicalPlan) -> Option<Vec<Expr>> {
        match plan {
            LogicalPlan::TableScan(scan) => self.add_scan(scan),
            LogicalPlan::Join(join) => self.add_join(join),
            LogicalPlan::SubqueryAlias(alias) => self.add(&alias.input),
            LogicalPlan::Filter(filter) => {
                let columns = self.add(&filter.input)?;
                self.add_conditions(&filter.predicate, filter.input.schema(), &columns)?;
                Some(columns)
            }
            LogicalPlan::Projection(projection) => {
                let columns = self.add(&projection.input)?;
                projection.expr.iter().map(|expr| over(expr, projection.input.schema(), &columns)).collect()
            }
            _ => None,
        }
    }

    fn add_scan(&mut self, scan: &TableScan) -> Option<Vec<Expr>> {
        let table = table_of(scan).filter(|_| scan.fetch.is_none() && !reads_fixed_splits(scan))?;
        let qualifier = table_name(self.tables.len());
        let column = |name: &String| Expr::from(Column::new(Some(qualifier.as_str()), name));

        // Filters may read columns that the scan does not give.
        let all = DFSchema::try_from_qualified_schema(scan.table_name.clone(), &table.schema()).ok()?;
        let all_columns = Vec::from_iter(all.fields().iter().map(|field| column(field.name())));
        for filter in &scan.filters {
            self.add_conditions(filter, &all, &all_columns)?;
        }

        self.tables.push(table);
        Some(scan.projected_schema.fields().iter().map(|field| column(field.name())).collect())
    }

    fn add_join(&mut self, join: &Join) -> Option<Vec<Expr>> {
        if join.join_type != JoinType::Inner || join.null_equality != NullEquality::NullEqualsNothing {
            return None;
        }
        let left = self.add(&join.left)?;
        let right = self.add(&join.right)?;
        for (of_left, of_right) in &join.on {
            let of_left = over(of_left, join.left.schema(), &left)?;
            let of_right = over(of_right, join.right.schema(), &right)?;
            self.join_keys.push(of_left.eq(of_right));
        }

        let columns = [left, right].concat();
        if let Some(filter) = &join.filter {
            self.add_conditions(filter, &join.schema, &columns)?;
        }
        Some(columns)
    }

    fn add_conditions(&mut self, conditions: &Expr, schema: &DFSchema, columns: &[Expr]) -> Option<()> {
        for condition in split_conjunction(conditions) {
            let condition = over(condition, schema, columns)?;
            if !self.conditions.contains(&condition) {
                self.conditions.push(condition);
            }
        }
        Some(())
    }
}

/// An expression over `schema`, whose columns are these.
fn over(expr: &Expr, schema: &DFSchema, columns: &[Expr]) -> Option<Expr> {
    let expr = expr.clone().unalias_nested().data;
    let definition = |column: &Column| Result::<_>::Ok(columns[schema.index_of_column(column)?].clone());
    let is_computed =
        |column: &Column| definition(column).is_ok_and(|expr: Expr| expr.try_as_col().is_none());
    let has_grown = expr.column_refs().into_iter().any(is_computed);
    substituted(&expr, definition).ok().filter(|expr| is_movable(expr) && (!has_grown || is_short(expr)))
}
