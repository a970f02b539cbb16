//! The input of a stateful operator. How it keeps its order depends on where the operator runs.

use super::operators::types_of;
use crate::faults::Result;
use crate::rows::{Key, Rows, project};
use crate::scope::{by_id, new_id};
use crate::size::input_bytes;
use datafusion::common::ScalarValue;
use datafusion::logical_expr::{Expr, LogicalPlan, cast, lit};
use firesteel_spark_tree::{Condition, SqlConf};
use firesteel_state::InputColumns;

pub struct StateInput {
    /// In any order.
    pub plan: LogicalPlan,
    /// What the plan is made of, if the operator observes the order.
    ordered: Option<(Rows, Vec<Expr>)>,
    /// Takes the place of `ordered` in the driver.
    in_driver: Option<(Rows, Vec<Expr>)>,
}

impl StateInput {
    pub(super) fn unordered(plan: LogicalPlan) -> Self {
        Self { plan, ordered: None, in_driver: None }
    }

    pub(super) fn ordered(rows: &Rows, columns: Vec<Expr>) -> Result<Self> {
        Ok(Self {
            plan: project(rows.plan.clone(), columns.clone())?,
            ordered: Some((rows.clone(), columns)),
            in_driver: None,
        })
    }

    /// The driver keeps the order of the rows, so it needs no sort keys, and planning them is much of a small
    /// batch's time. It gets these `columns` of `rows`, which lack the keys, and NULL in the columns behind them.
    pub(super) fn without_sort_keys_in_driver(self, rows: Rows, mut columns: Vec<Expr>) -> Self {
        let key_types = types_of(&self.plan).split_off(columns.len());
        let null_of = |data_type| cast(lit(ScalarValue::Null), data_type).alias(new_id("order"));
        columns.extend(key_types.into_iter().map(null_of));

        Self { in_driver: Some((rows, columns)), ..self }
    }

    /// What it reads, if its tables tell.
    pub fn bytes(&self) -> Option<usize> {
        input_bytes(&self.plan)
    }

    /// For the driver, to which the rows come in their order.
    pub fn in_order(&self, conf: &SqlConf) -> std::result::Result<LogicalPlan, Condition> {
        let ordered = self.in_driver.as_ref().or(self.ordered.as_ref());
        let Some((rows, columns)) = ordered.cloned() else { return Ok(self.plan.clone()) };
        Ok(rows.result_of(columns, conf)?)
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
