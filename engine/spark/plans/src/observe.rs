//! `df.observe`: aggregates of the rows that pass a place in a plan.
//!
//! Each partition aggregates its rows and reports the states with its task's result, and the driver merges these. Where that
//! cannot be done, or no job has come by, the metrics are a query of their own.

use crate::expression::{Names, Value};
use crate::faults::Result;
use crate::lower::{is_aggregate, parts, replaced};
use crate::markers::{with_marker_replaced, without_marker};
use crate::resolve::{Resolved, Resolver};
use crate::rows::{Key, Rows};
use crate::scope::by_id;
use crate::stream::MetricsId;
use arrow::array::{ArrayRef, AsArray, RecordBatch};
use arrow::compute::filter;
use arrow::datatypes::{Field, Int64Type, Schema, SchemaRef};
use arrow::ipc::reader::StreamReader;
use arrow::ipc::writer::StreamWriter;
use datafusion::common::internal_datafusion_err;
use datafusion::error::Result as EngineResult;
use datafusion::logical_expr::expr::{AggregateFunction, NullTreatment};
use datafusion::logical_expr::registry::FunctionRegistry;
use datafusion::logical_expr::simplify::SimplifyContext;
use datafusion::logical_expr::{
    Accumulator, AggregateUDF, Expr, LogicalPlan, LogicalPlanBuilder, SkipType, lit,
};
use datafusion::optimizer::simplify_expressions::ExprSimplifier;
use datafusion::physical_expr::aggregate::AggregateExprBuilder;
use datafusion::physical_expr::expressions::col;
use datafusion::physical_plan::ExecutionPlan;
use firesteel_operators::{Numbering, PlansItself, step_as, step_of};
use firesteel_spark_functions::{evaluate, observes_order};
use firesteel_spark_tree::{Condition, Expression, SqlConf};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// One `df.observe` of a query.
#[derive(Debug, Clone)]
pub struct Observed {
    pub name: String,
    pub plan_id: i64,
    /// The query of its own, which gives one row.
    pub metrics: Resolved,
    pub in_plan: Option<ObservedInPlan>,
}

/// What the driver needs to make the metrics of the tasks' states.
#[derive(Debug, Clone)]
pub struct ObservedInPlan {
    /// Jobs collect states as long as this lives.
    pub id: Arc<String>,
    metrics: Vec<Expr>,
    /// The aggregates in the metrics, each with its function and with what the tasks are told of it.
    calls: Vec<(Expr, Arc<AggregateUDF>, ObservedCall)>,
    schema: SchemaRef,
    /// The observed rows and their metrics, of which [`Observed::metrics`] is made anew if a limit ends them.
    query: Box<(Rows, Vec<Value>)>,
}

/// An aggregate of columns.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct ObservedCall {
    function: String,
    arguments: Vec<String>,
    filter: Option<String>,
    ignores_nulls: bool,
}

impl ObservedCall {
    pub fn columns(&self) -> impl Iterator<Item = String> {
        self.arguments.iter().chain(&self.filter).cloned()
    }

    fn accumulator(
        &self,
        function: Arc<AggregateUDF>,
        schema: &SchemaRef,
    ) -> EngineResult<Box<dyn Accumulator>> {
        let arguments = self.arguments.iter().map(|id| col(id, schema)).collect::<EngineResult<_>>()?;
        let call = AggregateExprBuilder::new(function, arguments).schema(Arc::clone(schema));
        call.alias(&self.function).with_ignore_nulls(self.ignores_nulls).build()?.create_accumulator()
    }
}

/// Marks the place of an `observe` in a plan. As in Spark, a limit passes it and no filter does.
#[derive(Debug)]
pub struct ObservedRows {
    pub id: MetricsId,
    pub calls: Vec<ObservedCall>,
    /// The order that the rows have here, although the plan sorts them later.
    order: Vec<Key>,
}

impl PlansItself for ObservedRows {
    fn name(&self) -> &str {
        "ObservedRows"
    }

    fn reads(&self) -> Vec<String> {
        self.calls.iter().flat_map(ObservedCall::columns).collect()
    }

    fn is_narrow(&self) -> bool {
        true
    }

    fn operator(&self, input: Arc<dyn ExecutionPlan>) -> EngineResult<Arc<dyn ExecutionPlan>> {
        Ok(input)
    }
}

/// The aggregates of one partition.
pub struct PartialMetrics(Vec<(ObservedCall, Box<dyn Accumulator>)>);

impl PartialMetrics {
    pub fn new(
        calls: &[ObservedCall],
        schema: &SchemaRef,
        functions: &dyn FunctionRegistry,
    ) -> EngineResult<Self> {
        let begin = |call: &ObservedCall| {
            Ok((call.clone(), call.accumulator(functions.udaf(&call.function)?, schema)?))
        };
        calls.iter().map(begin).collect::<EngineResult<_>>().map(Self)
    }

    pub fn add(&mut self, rows: &RecordBatch) -> EngineResult<()> {
        let column = |id: &String| rows.schema_ref().index_of(id).map(|index| rows.column(index));
        for (call, accumulator) in &mut self.0 {
            let kept = call.filter.as_ref().map(column).transpose()?.and_then(|kept| kept.as_boolean_opt());
            let argument = |id| kept.map_or(column(id).cloned(), |kept| filter(column(id)?, kept));

            let arguments =
                call.arguments.iter().map(argument).collect::<std::result::Result<Vec<_>, _>>()?;
            accumulator.update_batch(&arguments)?;
        }
        Ok(())
    }

    pub fn bytes(&self) -> usize {
        self.0.iter().map(|(_, accumulator)| accumulator.size()).sum()
    }

    /// One row as an Arrow stream, whose columns are called by the indexes of their calls.
    pub fn states(mut self) -> EngineResult<Vec<u8>> {
        let mut fields = Vec::new();
        let mut columns = Vec::new();
        for (index, (_, accumulator)) in self.0.iter_mut().enumerate() {
            for state in accumulator.state()? {
                fields.push(Field::new(index.to_string(), state.data_type(), true));
                columns.push(state.to_array()?);
            }
        }

        let row = RecordBatch::try_new(Arc::new(Schema::new(fields)), columns)?;
        let mut writer = StreamWriter::try_new(Vec::new(), row.schema_ref())?;
        writer.write(&row)?;
        Ok(writer.into_inner()?)
    }
}

impl ObservedInPlan {
    /// A column of one row for each metric. `functions` has those that stand in for DataFusion's on executors.
    pub fn merged(
        &self,
        states: &[Vec<u8>],
        functions: &dyn FunctionRegistry,
    ) -> EngineResult<Vec<ArrayRef>> {
        let mut rows = Vec::new();
        for bytes in states {
            for row in StreamReader::try_new(bytes.as_slice(), None)? {
                rows.push(row?);
            }
        }

        let mut values = Vec::new();
        for (index, (written, function, call)) in self.calls.iter().enumerate() {
            let function = functions.udaf(&call.function).unwrap_or_else(|_| Arc::clone(function));
            let mut accumulator = call.accumulator(function, &self.schema)?;
            for row in &rows {
                let columns = row.schema_ref().fields().iter().zip(row.columns());
                let own = columns.filter(|(field, _)| *field.name() == index.to_string());
                accumulator.merge_batch(&Vec::from_iter(own.map(|(_, column)| Arc::clone(column))))?;
            }
            values.push((written.clone(), lit(accumulator.evaluate()?)));
        }

        let metrics = replaced(self.metrics.clone(), &values);
        let metrics = metrics.map_err(|fault| internal_datafusion_err!("{}", Condition::from(fault)))?;
        metrics.iter().map(|metric| evaluate(metric)?.to_array()).collect()
    }
}

impl Resolver<'_> {
    pub(crate) fn observed(
        &mut self,
        mut rows: Rows,
        name: &str,
        plan_id: i64,
        metrics: &[Expression],
    ) -> Result<Rows> {
        let values = self.values(metrics, Names::of(&rows.scope))?;
        let metrics = self.aggregate(rows.clone().into_batch(), Vec::new(), values.clone())?.into();

        let in_plan = match self.catalog.observation(name, plan_id) {
            Some(id) if rows.can_be_traced()? => self.mark_observed(&mut rows, id, values)?,
            _ => None,
        };
        self.observe(Observed { name: name.to_owned(), plan_id, metrics, in_plan })?;
        Ok(rows)
    }

    /// Spark stops reading at the last row that a limit needs, so an `observe` below a filter sees no later one.
    /// Whole batches pass here, so a query finds that row first, and the observed rows end there.
    pub(crate) fn end_observed_rows_at_limit(&mut self, rows: &mut Rows, wanted: usize) -> Result<()> {
        let Some((node, marker)) = observed_below_filter(rows).filter(|_| wanted > 0) else { return Ok(()) };
        let input = node.inputs()[0].clone();
        let mut observed = Rows { order: marker.order.clone(), ..Rows::new(input, Vec::new()) };
        let index = observed.index_among(Vec::new(), &self.session.conf)?;
        let index = self.id(&mut observed, index)?;

        // Positions are counted in the streams as they come, and an index below them would deal the rows anew.
        let above = || std::iter::successors(Some(&rows.plan), |step| step.inputs().first().copied());
        let above = || above().take_while(|step| !std::ptr::eq(*step, node));
        if above().any(|step| Numbering::of(step).is_some()) {
            let Some(skipped) = above().map(skipped_rows).sum::<Option<i64>>() else { return Ok(()) };
            observed.keep_where(by_id(&index).lt(lit(skipped.saturating_add_unsigned(wanted as u64))))?;
            self.measure_only(&marker.id, &observed.plan)?;
            for own in &mut self.observed {
                own.in_plan.take_if(|own| Arc::as_ptr(&own.id) == marker.id.as_ptr());
            }
            return Ok(());
        }

        let passing = with_marker_replaced(&rows.plan, node, &observed.plan, std::slice::from_ref(&index))?;
        let sorted = LogicalPlanBuilder::from(passing).project([by_id(&index)])?.sort_by([by_id(&index)])?;
        let found = self.catalog.current_rows(sorted.limit(wanted - 1, Some(1))?.build()?)?;
        let last =
            found.iter().find_map(|batch| batch.column(0).as_primitive_opt::<Int64Type>()?.iter().next()?);
        let Some(last) = last else { return Ok(()) };

        observed.keep_where(by_id(&index).lt_eq(lit(last)))?;
        self.measure_only(&marker.id, &observed.plan)?;
        let ended = node.with_new_exprs(node.expressions(), vec![observed.plan])?;
        rows.plan = with_marker_replaced(&rows.plan, node, &ended, &[])?;
        Ok(())
    }

    /// A limit may end a query before each partition has reported. The metrics' own query then has to see the same rows.
    fn measure_only(&mut self, id: &MetricsId, plan: &LogicalPlan) -> Result<()> {
        for at in 0..self.observed.len() {
            let in_plan =
                self.observed[at].in_plan.as_ref().filter(|own| Arc::as_ptr(&own.id) == id.as_ptr());
            let Some((mut rows, values)) = in_plan.map(|own| (*own.query).clone()) else { continue };
            rows.plan = plan.clone();
            self.observed[at].metrics = self.aggregate(rows.into_batch(), Vec::new(), values)?.into();
        }
        Ok(())
    }

    fn mark_observed(
        &self,
        rows: &mut Rows,
        id: Arc<String>,
        values: Vec<Value>,
    ) -> Result<Option<ObservedInPlan>> {
        let metrics = Vec::from_iter(values.iter().map(|value| value.typed.expr.clone()));
        let query = Box::new((rows.clone(), values));
        let aggregates = parts(&metrics, is_aggregate);
        let needs_a_sort = |call: &Expr| {
            matches!(call, Expr::AggregateFunction(AggregateFunction { func, params })
                if params.distinct || !params.order_by.is_empty() || (observes_order(func) && !rows.order.is_empty()))
        };
        if aggregates.is_empty() || aggregates.iter().any(needs_a_sort) {
            return Ok(None);
        }

        let mut calls = Vec::new();
        for written in aggregates {
            let Expr::AggregateFunction(mut call) = written.clone() else { continue };
            let operands = call.params.args.iter().cloned().chain(call.params.filter.as_deref().cloned());
            let mut columns = self.ids(rows, operands.collect())?;
            let filter = columns.pop_if(|_| call.params.filter.take().is_some());

            // The tasks get the arguments in the types that the function takes.
            call.params.args = columns.iter().map(|id| by_id(id)).collect();
            let coercer = ExprSimplifier::new(SimplifyContext::default());
            let Expr::AggregateFunction(call) =
                coercer.coerce(Expr::AggregateFunction(call), rows.plan.schema())?
            else {
                return Ok(None);
            };

            let described = ObservedCall {
                function: call.func.name().to_owned(),
                arguments: self.ids(rows, call.params.args)?,
                filter,
                ignores_nulls: call.params.null_treatment == Some(NullTreatment::IgnoreNulls),
            };
            calls.push((written, call.func, described));
        }

        let described = calls.iter().map(|(.., call)| call.clone()).collect();
        let marker = ObservedRows { id: Arc::downgrade(&id), calls: described, order: rows.order.clone() };
        rows.step(|plan| marker.above(plan))?;
        Ok(Some(ObservedInPlan { id, metrics, calls, schema: Arc::clone(rows.plan.schema().inner()), query }))
    }
}

/// How many rows a step leaves out at the start. `None` if that depends on their values.
fn skipped_rows(step: &LogicalPlan) -> Option<i64> {
    match step {
        LogicalPlan::Filter(_) | LogicalPlan::Unnest(_) => None,
        LogicalPlan::Limit(offset) => match offset.get_skip_type().ok()? {
            SkipType::Literal(rows) => i64::try_from(rows).ok(),
            SkipType::UnsupportedExpr => None,
        },
        _ => Some(0),
    }
}

/// The `observe` whose rows stream to the top of the plan in their order, if a step on the way drops or adds some.
fn observed_below_filter(rows: &Rows) -> Option<(&LogicalPlan, &ObservedRows)> {
    let mut order = rows.order.clone();
    let mut changes_rows = false;
    let mut node = &rows.plan;
    let marker = loop {
        match node {
            _ if let Some(marker) = step_as::<ObservedRows>(node) => break marker,
            LogicalPlan::Filter(_) | LogicalPlan::Unnest(_) => changes_rows = true,
            LogicalPlan::Limit(offset) if offset.fetch.is_none() => changes_rows = true,
            LogicalPlan::Sort(sort) => order.extend(sort.expr.iter().filter_map(Key::of)),
            LogicalPlan::Projection(_) => {}
            _ if step_of(node).is_some_and(|step| step.keeps_rows() && !step.has_accumulators()) => {}
            _ => return None,
        }
        node = node.inputs()[0];
    };

    // A later sort reads all rows. An offset sorts by the positions that they had anyway.
    let is_earlier = |key: &Key| marker.order.contains(key) || crate::position::is_position(&key.id);
    (changes_rows && order.iter().all(is_earlier)).then_some((node, marker))
}

impl Rows {
    /// The first rows of a sort. An `observe` that came after the sort sees only these.
    pub(crate) fn limit_sorted(&mut self, skip: usize, fetch: Option<usize>, conf: &SqlConf) -> Result<()> {
        let mut below = &self.plan;
        while let LogicalPlan::Projection(projection) = below {
            below = &projection.input;
        }

        let marker = step_as::<ObservedRows>(below).filter(|marker| skip == 0 && marker.order == self.order);
        let Some(marker) = marker else {
            self.fix_order(conf)?;
            return self.limit_as_they_come(skip, fetch);
        };

        let moved = below.clone();
        self.plan = without_marker(&self.plan, below, &marker.reads())?;
        self.limit_sorted(skip, fetch, conf)?;
        self.step(|plan| moved.with_new_exprs(moved.expressions(), vec![plan]))
    }
}
