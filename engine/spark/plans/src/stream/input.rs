//! The input of a stateful operator. How it keeps its order depends on where the operator runs.

use super::operators::types_of;
use crate::faults::Result;
use crate::rows::{Key, Rows, project};
use crate::scope::{by_id, new_id};
use crate::size::input_bytes;
use datafusion::logical_expr::{Expr, LogicalPlan};
use firesteel_spark_tree::{Condition, SqlConf};
use firesteel_state::InputColumns;

pub struct StateInput {
    /// In any order.
    pub plan: LogicalPlan,
    /// What the plan is made of, if the operator observes the order.
    ordered: Option<(Rows, Vec<Expr>)>,
}

impl StateInput {
    pub(super) fn unordered(plan: LogicalPlan) -> Self {
        Self { plan, ordered: None }
    }

    pub(super) fn ordered(rows: &Rows, columns: Vec<Expr>) -> Result<Self> {
        Ok(Self {
            plan: project(rows.plan.clone(), columns.clone())?,
            ordered: Some((rows.clone(), columns)),
        })
    }

    /// What it reads, if its tables tell.
    pub fn bytes(&self) -> Option<usize> {
        input_bytes(&self.plan)
    }

    /// For the driver, to which the rows come in their order.
    pub fn in_order(&self, conf: &SqlConf) -> std::result::Result<LogicalPlan, Condition> {
        let Some((mut rows, columns)) = self.ordered.clone() else { return Ok(self.plan.clone()) };
        rows.put_in_order(conf)?;
        Ok(project(rows.plan, columns)?)
    }

    /// For an exchange: more columns say what the order is.
    pub fn with_sort_keys(
        &self,
        conf: &SqlConf,
    ) -> std::result::Result<(LogicalPlan, InputColumns), Condition> {
        let Some((mut rows, mut columns)) = self.ordered.clone() else {
            return Ok((self.plan.clone(), InputColumns { types: types_of(&self.plan), order: Vec::new() }));
        };

        let keys = sort_keys(&mut rows, conf)?;
        columns.extend(keys.iter().map(|key| by_id(&key.id).alias(new_id("order"))));

        let plan = project(rows.plan, columns)?;
        let order = keys.iter().map(|key| [key.descending, key.nulls_first]).collect();
        let columns = InputColumns { types: types_of(&plan), order };
        Ok((plan, columns))
    }
}

/// Gives the rows columns that say what their order is.
pub(super) fn sort_keys(rows: &mut Rows, conf: &SqlConf) -> Result<Vec<Key>> {
    rows.fix_order(conf)?;
    if rows.order.is_empty() {
        rows.order = vec![Key::ascending(rows.number()?)];
    }
    Ok(rows.order.clone())
}
