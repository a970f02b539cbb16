//! Calls of GraphFrames in a session: each is computed once, by the first action that needs it.

use crate::catalog::Names;
use crate::context::StatementContext;
use crate::engine::Query;
use crate::errors::{internal, invalid_plan, is_retryable};
use arrow::array::RecordBatch;
use datafusion::logical_expr::LogicalPlan;
use firesteel_spark_graph::{Held, Host, Iteration, Method, Outcome, expand};
use firesteel_spark_plans::{Resolved, Rows, is_small};
use firesteel_spark_tree::{Condition, Relation, SqlConf};
use std::collections::VecDeque;
use std::sync::{Arc, Mutex, PoisonError};

/// Of so many calls of a plain client a session keeps the results.
const RESULTS_MAX: usize = 16;
/// How often a query runs whose rows were cut off by an executor's death. The engine itself starts again only before the first row.
const ATTEMPTS_MAX: u32 = 4;

/// Locked while the result is computed.
type Slot = Arc<tokio::sync::Mutex<Option<Outcome>>>;
/// The client's number of a DataFrame, and a hash of its message.
type CallId = (i64, u64);

pub struct GraphCall {
    method: Method,
    id: Option<CallId>,
    /// The tree of a bound DataFrame lasts as long as the script holds it, and so does this.
    result: Slot,
}

impl GraphCall {
    pub fn new(method: Method, id: Option<CallId>) -> Self {
        Self { method, id, result: Slot::default() }
    }
}

/// For plain clients, which send a call again with each action, and twice in the plan of PageRank's edges. The last used come first.
#[derive(Default)]
pub struct GraphResults(Mutex<VecDeque<(CallId, Slot)>>);

impl GraphResults {
    fn slot(&self, id: CallId) -> Slot {
        let mut results = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let known = results.iter().position(|(known, _)| *known == id).and_then(|at| results.remove(at));
        let slot = known.map(|(_, slot)| slot).unwrap_or_default();
        results.truncate(RESULTS_MAX - 1);
        results.push_front((id, Arc::clone(&slot)));
        slot
    }
}

struct InSession<'a> {
    cx: &'a StatementContext<'a>,
    /// Resolves the user's expressions as the query around the call would.
    names: &'a Names<'a>,
    wants_only_columns: bool,
}

pub fn rows(
    cx: &StatementContext<'_>,
    names: &Names<'_>,
    call: &GraphCall,
    inputs: Vec<Rows>,
) -> Result<Rows, Condition> {
    let Ok([vertices, edges]) = <[_; 2]>::try_from(inputs) else {
        return Err(invalid_plan("a graph has vertices and edges"));
    };
    let host = InSession { cx, names, wants_only_columns: false };
    if !call.method.is_computed() {
        return Ok(expand(&call.method, vertices, edges, &host)?.rows);
    }
    if let Some(analysis) = &cx.analysis {
        if !call.method.runs_for_its_columns() {
            analysis.has_stand_in();
            return Ok(expand(
                &call.method,
                vertices,
                edges,
                &InSession { wants_only_columns: true, ..host },
            )?
            .rows);
        }
        analysis.check_runnable()?;
    }
    if cx.not_begun.is_some() {
        return Err(internal("this needs executors"));
    }
    let slot = match call.id.filter(|_| !cx.client_binds) {
        Some(id) => cx.session.graph_results.slot(id),
        None => Arc::clone(&call.result),
    };
    let mut result = cx.wait(slot.lock())?;
    let outcome = match result.take() {
        Some(outcome) => outcome,
        None => cx.as_one_job(|| expand(&call.method, vertices, edges, &host))?,
    };
    Ok(names.resolve(&result.insert(outcome).rows.as_table())?.rows)
}

impl Host for InSession<'_> {
    fn conf(&self) -> &SqlConf {
        &self.cx.functions.conf
    }

    fn wants_only_columns(&self) -> bool {
        self.wants_only_columns
    }

    fn resolve(&self, relation: &Relation) -> Result<Resolved, Condition> {
        self.names.resolve(relation)
    }

    fn collect(&self, plan: LogicalPlan, bytes_max: usize) -> Result<Option<Vec<RecordBatch>>, Condition> {
        let mut attempts = 0;
        'attempt: loop {
            attempts += 1;
            let (mut batches, mut bytes) = (Vec::new(), 0);
            // Also a plan that only reads is spread: nobody here depends on the order of rows.
            for batch in self.cx.run(Query { in_order: is_small(&plan, self.conf()), plan: plan.clone() })? {
                let batch = match batch {
                    Err(error) if attempts < ATTEMPTS_MAX && !batches.is_empty() && is_retryable(&error) => {
                        continue 'attempt;
                    }
                    batch => batch?,
                };
                let sizes = batch.columns().iter().map(|column| column.to_data().get_slice_memory_size());
                bytes += sizes.sum::<Result<usize, _>>().unwrap_or_else(|_| batch.get_array_memory_size());
                if bytes > bytes_max {
                    return Ok(None);
                }
                batches.push(batch);
            }
            return Ok(Some(batches));
        }
    }

    fn cache(&self, name: &str, plan: LogicalPlan) -> Result<(LogicalPlan, Held), Condition> {
        self.cx.cached_scan(name, plan).map(|(scan, cache)| (scan, Box::new(cache) as Held))
    }

    fn iteration_ended(&self, Iteration { number, most, .. }: Iteration) {
        self.cx.engine.iteration_ended(number as usize, most.unwrap_or(0) as usize, None);
    }
}
