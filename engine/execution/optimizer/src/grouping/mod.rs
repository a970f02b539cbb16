//! Groupings below joins. An aggregate is [split](split) into parts that are computed early, at one of the [places](place) below it, and
//! what combines them where it stood (Yan and Larson, "Eager aggregation and lazy aggregation", 1995).

pub mod eager;
pub mod once;
mod place;
mod split;

use datafusion::logical_expr::AggregateUDF;
use std::sync::Arc;

/// The session's, which executors know by these names.
#[derive(Clone, Copy)]
pub struct Functions<'a> {
    pub sum: &'a Arc<AggregateUDF>,
    pub count: &'a Arc<AggregateUDF>,
}
