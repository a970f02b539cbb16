//! Memory for what cannot spill, such as one group's list. If an executor of its own would not do either, its task is not retried.

use crate::bounded::{Execution, Plan, Runner};
use crate::fallback::{self, Batches};
use datafusion::common::human_readable_size;
use datafusion::error::{DataFusionError, Result};
use datafusion::execution::TaskContext;
use datafusion::execution::memory_pool::{MemoryConsumer, MemoryLimit, MemoryPool, MemoryReservation};
use datafusion::execution::runtime_env::RuntimeEnv;
use datafusion::physical_expr::aggregate::AggregateFunctionExpr;
use datafusion::physical_plan::aggregates::AggregateExec;
use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

/// The other operators of its own task take about this part of the pool.
const OTHERS_DIVISOR: usize = 8;

#[derive(Debug)]
struct MustFitPool {
    pool: Arc<dyn MemoryPool>,
    state: Arc<Unspillable>,
}

#[derive(Debug)]
struct Unspillable {
    what: String,
    /// In all partitions of a task. A retry would have the same.
    bytes: AtomicUsize,
}

impl Unspillable {
    fn new(what: String) -> Arc<Self> {
        Arc::new(Self { what, bytes: AtomicUsize::new(0) })
    }
}

fn pool_for(state: Arc<Unspillable>, context: &TaskContext) -> Arc<dyn MemoryPool> {
    Arc::new(MustFitPool { pool: Arc::clone(context.memory_pool()), state })
}

pub fn must_fit(what: String, context: &TaskContext) -> MemoryReservation {
    MemoryConsumer::new(&what).register(&pool_for(Unspillable::new(what), context))
}

pub fn one_group_of<'a>(calls: impl Iterator<Item = &'a Arc<AggregateFunctionExpr>>) -> String {
    let names: BTreeSet<_> = calls
        .map(|call| match call.fun().name().trim_start_matches("spark_") {
            "array_agg" => "collect_list, collect_set or array_agg",
            name => name,
        })
        .collect();
    format!("one group of an aggregate ({})", Vec::from_iter(names).join(", "))
}

impl fmt::Display for MustFitPool {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.pool.fmt(f)
    }
}

impl MemoryPool for MustFitPool {
    fn name(&self) -> &str {
        self.pool.name()
    }

    fn grow(&self, reservation: &MemoryReservation, additional: usize) {
        self.state.bytes.fetch_add(additional, Ordering::Relaxed);
        self.pool.grow(reservation, additional);
    }

    fn shrink(&self, reservation: &MemoryReservation, shrink: usize) {
        self.state.bytes.fetch_sub(shrink, Ordering::Relaxed);
        self.pool.shrink(reservation, shrink);
    }

    fn try_grow(&self, reservation: &MemoryReservation, additional: usize) -> Result<()> {
        let needed = self.state.bytes.load(Ordering::Relaxed) + additional;
        self.pool.try_grow(reservation, additional).map_err(|error| match self.pool.memory_limit() {
            MemoryLimit::Finite(limit) if needed > limit - limit / OTHERS_DIVISOR => DataFusionError::Configuration(format!(
                "{} has to fit into memory: it needs {} or more, and an executor has {} for all operators\n\
                 hint: use finer keys, filter the hot key out, or raise --executor-memory",
                self.state.what,
                human_readable_size(needed),
                human_readable_size(limit)
            )),
            _ => error,
        })?;

        self.state.bytes.fetch_add(additional, Ordering::Relaxed);
        Ok(())
    }

    fn reserved(&self) -> usize {
        self.pool.reserved()
    }
}

/// An aggregate without keys.
pub struct SingleGroup(Arc<Unspillable>);

impl SingleGroup {
    pub fn of(planned: &Plan) -> Option<Self> {
        let aggregate =
            planned.downcast_ref::<AggregateExec>().filter(|aggregate| aggregate.group_expr().is_empty())?;
        let grows = |call: &Arc<AggregateFunctionExpr>| {
            call.state_fields().is_ok_and(|all| all.iter().any(|state| state.data_type().is_nested()))
        };
        aggregate
            .aggr_expr()
            .iter()
            .any(grows)
            .then(|| Self(Unspillable::new(one_group_of(aggregate.aggr_expr().iter()))))
    }
}

impl Runner for SingleGroup {
    fn execute(&self, run: Execution) -> Result<Batches> {
        let aggregate = fallback::over(&run.planned, run.partition, run.input()?)?;
        let runtime = RuntimeEnv {
            memory_pool: pool_for(Arc::clone(&self.0), &run.context),
            ..RuntimeEnv::clone(&run.context.runtime_env())
        };
        let context = fallback::with_batch_size(
            &run.context,
            run.context.session_config().batch_size(),
            Arc::new(runtime),
        );
        fallback::execute(aggregate.as_ref(), run.partition, context, &run.metrics)
    }
}
