//! From the rows of a join's small side to a condition for a scan of the other.

use crate::estimate::number;
use crate::paths::{self, Traced};
use datafusion::arrow::array::RecordBatch;
use datafusion::arrow::compute::sort;
use datafusion::arrow::datatypes::DataType;
use datafusion::catalog::Session;
use datafusion::common::ScalarValue;
use datafusion::error::Result;
use datafusion::logical_expr::{Expr, LogicalPlan, Operator, binary_expr, lit};
use firesteel_expressions::physical_expr;

/// Of more keys only the least and the greatest choose.
const LISTED_KEYS_MAX: usize = 5_000;

pub struct Keys {
    data_type: DataType,
    /// Ascending, and without NULL.
    values: Vec<ScalarValue>,
}

/// `rows` are those of the node at the key's path. `None` if the key fails for one, which may never reach the join.
pub fn distinct_values(
    rows: &RecordBatch,
    key: &Traced,
    root: &LogicalPlan,
    session: &dyn Session,
) -> Option<Keys> {
    let schema = paths::node(root, &key.path).ok()?.schema();
    let rows = RecordBatch::try_new(schema.inner().clone(), rows.columns().to_vec()).ok()?;
    let keys = physical_expr(session, key.expr.clone(), schema).ok()?.evaluate(&rows).ok()?;
    let keys = sort(&keys.into_array(rows.num_rows()).ok()?, None).ok()?;

    let values = (0..keys.len()).map(|row| ScalarValue::try_from_array(&keys, row));
    let mut values = values.collect::<Result<Vec<_>>>().ok()?;
    values.retain(|value| !value.is_null());
    values.dedup();
    Some(Keys { data_type: keys.data_type().clone(), values })
}

/// Conditions that hold wherever `value operator key` does for any of the keys.
pub fn matching(value: &Expr, operator: Operator, keys: &Keys) -> Result<Vec<Expr>> {
    let compared = |operator, key: &ScalarValue| binary_expr(value.clone(), operator, lit(key.clone()));
    let (Some(least), Some(greatest)) = (keys.values.first(), keys.values.last()) else {
        // Tables leave a condition without a column to the plan above them.
        return Ok(vec![compared(Operator::Eq, &ScalarValue::try_new_null(&keys.data_type)?)]);
    };

    Ok(match operator {
        Operator::Lt | Operator::LtEq => vec![compared(operator, greatest)],
        Operator::Gt | Operator::GtEq => vec![compared(operator, least)],
        _ => {
            // A lake table's statistics are not asked for a long list, but for its bounds.
            let mut conditions = vec![compared(Operator::GtEq, least), compared(Operator::LtEq, greatest)];
            if keys.values.len() <= LISTED_KEYS_MAX && keys.has_gaps(least, greatest) {
                conditions.push(value.clone().in_list(keys.values.iter().cloned().map(lit).collect(), false));
            }
            conditions
        }
    })
}

impl Keys {
    fn has_gaps(&self, least: &ScalarValue, greatest: &ScalarValue) -> bool {
        let is_whole = self.data_type.is_integer() || self.data_type == DataType::Date32;
        let span = number(greatest).zip(number(least)).map(|(greatest, least)| greatest - least + 1.0);
        self.values.len() > 1 && !(is_whole && span == Some(self.values.len() as f64))
    }
}
