//! Windows that are partitioned by whole rows.

use datafusion::functions::core::expr_fn::r#struct;
use datafusion::logical_expr::Expr;

/// DataFusion plans a window in a time that is cubic in the number of its keys.
const KEYS_MAX: usize = 16;

/// Keys for the same partitions. Those beyond the first few become one struct.
pub fn few_partition_keys(mut keys: Vec<Expr>) -> Vec<Expr> {
    if keys.len() > KEYS_MAX {
        let rest = keys.split_off(KEYS_MAX - 1);
        keys.push(r#struct(rest));
    }
    keys
}
