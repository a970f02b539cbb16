//! Which rows move a watermark.
//!
//! Spark pushes a later filter below `withWatermark` unless it reads the event time. Otherwise one bad row
//! of the far future, which the query drops, would make all others late.

use super::MetricsId;
use super::constraints::constraints;
use super::state_output::{ComputedColumns, across_operators, has_filtered_output};
use crate::lower::has_subquery;
use crate::markers::without_marker;
use datafusion::arrow::datatypes::DataType;
use datafusion::common::NullHandling;
use datafusion::common::tree_node::{Transformed, TreeNode, TreeNodeRecursion};
use datafusion::error::Result;
use datafusion::logical_expr::utils::{conjunction, split_conjunction};
use datafusion::logical_expr::{
    EmptyRelation, Expr, Filter, Join, JoinType, LogicalPlan, LogicalPlanBuilder, Unnest, lit,
};
use datafusion::optimizer::eliminate_outer_join::EliminateOuterJoin;
use datafusion::optimizer::extract_equijoin_predicate::ExtractEquijoinPredicate;
use datafusion::optimizer::filter_null_join_keys::FilterNullJoinKeys;
use datafusion::optimizer::optimize_projections::OptimizeProjections;
use datafusion::optimizer::push_down_filter::PushDownFilter;
use datafusion::optimizer::{Optimizer, OptimizerContext};
use datafusion::physical_plan::ExecutionPlan;
use firesteel_operators::{Numbering, PlansItself, UnreadSteps, step_as};
use firesteel_spark_functions::{own_arguments, own_call};
use firesteel_spark_python::Work;
use std::collections::BTreeSet;
use std::sync::Arc;

/// Marks the place of a `withWatermark` in a plan.
#[derive(Debug, Clone)]
pub struct EventTimeWatermark {
    pub number: usize,
    /// The event time, and what is computed from it below.
    pub columns: Vec<String>,
    pub time: Expr,
    pub metrics: MetricsId,
}

impl PlansItself for EventTimeWatermark {
    fn name(&self) -> &str {
        "EventTimeWatermark"
    }

    fn reads(&self) -> Vec<String> {
        self.time.column_refs().into_iter().map(|column| column.name.clone()).collect()
    }

    fn lets_filter_pass(&self, column: &str) -> bool {
        self.columns.iter().all(|own| own != column)
    }

    fn is_narrow(&self) -> bool {
        true
    }

    fn operator(&self, input: Arc<dyn ExecutionPlan>) -> Result<Arc<dyn ExecutionPlan>> {
        Ok(input)
    }
}

/// The number of each watermark in a plan, with a plan of the event times that its filters leave.
pub fn filtered_event_times(plan: &LogicalPlan) -> Result<Vec<(usize, LogicalPlan)>> {
    let mut found = Vec::new();
    if !plan.exists(|node| Ok(step_as::<EventTimeWatermark>(node).is_some()))? {
        return Ok(found);
    }

    push_down_filters(with_python_below_watermarks(plan.clone())?)?.apply(|node| {
        if let (Some(watermark), &[input]) = (step_as::<EventTimeWatermark>(node), &node.inputs()[..]) {
            let times = LogicalPlanBuilder::from(input.clone()).project([watermark.time.clone()])?;
            found.push((watermark.number, times.build()?));
        }
        Ok(TreeNodeRecursion::Continue)
    })?;
    Ok(found)
}

/// As [`filtered_event_times`], for filters that reach a watermark only across a stateful operator, or once
/// random columns that nobody reads are pruned. Empty where the plan has neither.
pub fn indirectly_filtered_event_times(plan: &LogicalPlan) -> Result<Vec<(usize, LogicalPlan)>> {
    let is_random = |node: &LogicalPlan| match node {
        LogicalPlan::Projection(projection) => projection.expr.iter().any(Expr::is_volatile),
        _ => Numbering::of(node).is_some() || step_as::<Work>(node).is_some_and(|work| !work.is_pure),
    };
    let has_filtered_random = plan.exists(|node| match node {
        LogicalPlan::Filter(filter) => filter.input.exists(|below| Ok(is_random(below))),
        _ => Ok(false),
    })?;
    if !has_filtered_random && !has_filtered_output(plan)? {
        return Ok(Vec::new());
    }

    let pruning = Optimizer::with_rules(vec![Arc::new(OptimizeProjections::new()), Arc::new(UnreadSteps)]);
    let pruned = |plan| pruning.optimize(plan, &OptimizerContext::new(), |_, _| {});
    let found = filtered_event_times(&pruned(across_operators(plan.clone())?)?)?;
    // A watermark may have been raised above an operator's stand-in, which cannot run.
    found.into_iter().map(|(number, times)| Ok((number, pruned(times)?))).collect()
}

/// Whether two plans of the same event times drop the same rows.
pub fn have_same_filters(one: &LogicalPlan, other: &LogicalPlan) -> Result<bool> {
    let conditions = |plan: &LogicalPlan| {
        let mut found = BTreeSet::new();
        plan.apply(|node| {
            let own = match node {
                LogicalPlan::Filter(filter) => split_conjunction(&filter.predicate),
                LogicalPlan::TableScan(scan) => scan.filters.iter().collect(),
                _ => Vec::new(),
            };
            found.extend(own.into_iter().map(Expr::to_string));
            Ok(TreeNodeRecursion::Continue)
        })
        .map(|_| found)
    };
    Ok(conditions(one)? == conditions(other)?)
}

/// The number of each watermark in a plan, with the condition of the filters above that take rows from it.
pub fn watermark_filters(plan: &LogicalPlan) -> Result<Vec<(usize, Option<Expr>)>> {
    let is_watermark = |node: &LogicalPlan| step_as::<EventTimeWatermark>(node).is_some();
    let emptied = |input: LogicalPlan| {
        let leaf = EmptyRelation { produce_one_row: false, schema: Arc::clone(input.schema()) };
        Ok(Transformed::yes(LogicalPlan::EmptyRelation(leaf)))
    };
    if !plan.exists(|node| Ok(is_watermark(node)))? {
        return Ok(Vec::new());
    }
    let upper_part = plan.clone().transform_down(|node| {
        if is_watermark(&node) { node.map_children(emptied) } else { Ok(Transformed::no(node)) }
    })?;

    let mut found = Vec::new();
    push_down_filters(upper_part.data)?.apply(|node| {
        if let Some(watermark) = step_as::<EventTimeWatermark>(node) {
            let condition = match node.inputs()[..] {
                [LogicalPlan::Filter(filter)] => Some(filter.predicate.clone()),
                _ => None,
            };
            found.push((watermark.number, condition));
        }
        Ok(TreeNodeRecursion::Continue)
    })?;
    Ok(found)
}

/// For Spark a Python function is a part of a filter. Here it is a step below that, so a watermark below the step moves above it.
pub fn with_python_below_watermarks(plan: LogicalPlan) -> Result<LogicalPlan> {
    let plan = plan.transform_up(|node| {
        let LogicalPlan::Filter(filter) = &node else { return Ok(Transformed::no(node)) };
        Ok(match raised_watermark(filter)? {
            Some(raised) => Transformed::yes(raised),
            None => Transformed::no(node),
        })
    })?;
    Ok(plan.data)
}

/// The same rows with the watermark right below the filter, if that reads what a Python function above the watermark has made.
fn raised_watermark(filter: &Filter) -> Result<Option<LogicalPlan>> {
    let mut chain = Vec::new();
    let mut marker = filter.input.as_ref();
    let mut watermark = loop {
        let is_row_by_row =
            matches!(marker, LogicalPlan::Projection(_) | LogicalPlan::Filter(_) | LogicalPlan::Unnest(_))
                || step_as::<Work>(marker).is_some_and(|work| work.is_pure)
                || step_as::<ComputedColumns>(marker).is_some();
        match step_as::<EventTimeWatermark>(marker) {
            Some(watermark) => break watermark.clone(),
            None if is_row_by_row => chain.push(marker),
            None => return Ok(None),
        }
        marker = marker.inputs()[0];
    };

    let mut from_python = Vec::new();
    let mut carried =
        Vec::from_iter(watermark.time.column_refs().into_iter().map(|column| column.name.clone()));
    let mut conditions = Vec::new();
    for node in chain.into_iter().rev() {
        add_derived(node, &mut watermark.columns);
        add_derived(node, &mut from_python);
        let made = step_as::<Work>(node).into_iter().flat_map(PlansItself::makes);
        from_python.extend(made.map(|field| field.name().clone()));

        // No filter on what an operator or a generator gives can move below it.
        let computed = step_as::<ComputedColumns>(node).into_iter().flat_map(PlansItself::makes);
        watermark.columns.extend(computed.map(|field| field.name().clone()));
        if let LogicalPlan::Unnest(unnest) = node {
            watermark.columns.extend(unnest.exec_columns.iter().map(|column| column.name.clone()));
        }
        if let LogicalPlan::Filter(below) = node {
            let terms = split_conjunction(&below.predicate).into_iter();
            conditions.extend(terms.filter(|term| reads_any(term, &watermark.columns)).cloned());
        }
    }
    if !reads_any(&filter.predicate, &from_python) {
        return Ok(None);
    }

    // Conditions on the event time stay above the watermark.
    carried.extend(conditions.iter().flat_map(Expr::column_refs).map(|column| column.name.clone()));
    carried.sort();
    carried.dedup();
    let below = without_conditions(without_marker(&filter.input, marker, &carried)?, &conditions)?;

    conditions.push(filter.predicate.clone());
    let raised = LogicalPlanBuilder::from(watermark.above(below)?)
        .filter(conjunction(conditions).unwrap_or_default())?;
    raised.project(filter.input.schema().columns())?.build().map(Some)
}

fn reads_any(expr: &Expr, columns: &[String]) -> bool {
    expr.column_refs().iter().any(|column| columns.contains(&column.name))
}

/// Adds the columns that a step computes from any of these.
fn add_derived(step: &LogicalPlan, columns: &mut Vec<String>) {
    let derived = match (step, step_as::<Work>(step)) {
        (LogicalPlan::Projection(projection), _) => {
            let outputs = projection.expr.iter().zip(projection.schema.fields());
            outputs.filter(|(expr, _)| reads_any(expr, columns)).map(|(_, field)| Arc::clone(field)).collect()
        }
        (_, Some(work)) if work.reads().iter().any(|read| columns.contains(read)) => work.makes(),
        _ => Vec::new(),
    };
    columns.extend(derived.iter().map(|field| field.name().clone()));
}

fn without_conditions(plan: LogicalPlan, conditions: &[Expr]) -> Result<LogicalPlan> {
    let plan = plan.transform_up(|node| {
        let LogicalPlan::Filter(Filter { predicate, input, .. }) = &node else {
            return Ok(Transformed::no(node));
        };
        let kept = split_conjunction(predicate).into_iter().filter(|term| !conditions.contains(term));
        Ok(Transformed::yes(match conjunction(kept.cloned()) {
            Some(kept) => LogicalPlan::Filter(Filter::try_new(kept, Arc::clone(input))?),
            None => LogicalPlan::clone(input),
        }))
    })?;
    Ok(plan.data)
}

/// Spark infers that a column has elements where a generator would drop the other rows. It does not so for a computed array.
fn implied_by(unnest: &Unnest) -> Option<Expr> {
    let (LogicalPlan::Projection(below), [(index, _)]) =
        (unnest.input.as_ref(), &unnest.list_type_columns[..])
    else {
        return None;
    };
    let list = below.expr.get(*index)?.clone().unalias();
    let wrapped =
        ["with_positions", "map_entries_of"].into_iter().find_map(|name| own_arguments(&list, name)?.first());

    let is_of_a_column = wrapped.unwrap_or(&list).try_as_col().is_some();
    let length =
        own_call("array_size", &DataType::Int32, [Expr::from(below.schema.qualified_field(*index))]).ok()?;
    (is_of_a_column && unnest.options.null_handling == NullHandling::Drop).then(|| length.gt(lit(0)))
}

/// The conditions of the filters that rows have passed, as far as only projections have come since.
fn passed_conditions(plan: &LogicalPlan) -> Vec<Expr> {
    let mut conditions = match plan {
        LogicalPlan::Filter(filter) => {
            let own = split_conjunction(&filter.predicate).into_iter().cloned();
            own.chain(passed_conditions(&filter.input)).collect()
        }
        LogicalPlan::Projection(projection) => passed_conditions(&projection.input),
        _ => Vec::new(),
    };
    let is_visible = |term: &Expr| term.column_refs().into_iter().all(|own| plan.schema().has_column(own));
    conditions.retain(|term| !term.is_volatile() && !has_subquery(term) && is_visible(term));
    conditions
}

/// Spark takes a filter on one side's key for a filter on the other's. Above the join, it is pushed to both.
fn with_conditions_above_joins(plan: LogicalPlan) -> Result<LogicalPlan> {
    let plan = plan.transform_up(|node| {
        let LogicalPlan::Join(Join { join_type: JoinType::Inner, left, right, .. }) = &node else {
            return Ok(Transformed::no(node));
        };
        Ok(match conjunction([passed_conditions(left), passed_conditions(right)].concat()) {
            Some(all) => Transformed::yes(LogicalPlan::Filter(Filter::try_new(all, Arc::new(node))?)),
            None => Transformed::no(node),
        })
    })?;
    Ok(plan.data)
}

fn push_down_filters(plan: LogicalPlan) -> Result<LogicalPlan> {
    let plan = with_conditions_above_joins(plan)?.transform(|mut node| {
        if let LogicalPlan::Filter(filter) = &mut node
            && let Some(all) = conjunction(constraints(&filter.predicate))
        {
            filter.predicate = all;
        }
        if let LogicalPlan::Unnest(unnest) = &mut node
            && let Some(has_elements) = implied_by(unnest)
        {
            unnest.input =
                Arc::new(LogicalPlan::Filter(Filter::try_new(has_elements, Arc::clone(&unnest.input))?));
        }
        Ok(Transformed::yes(node))
    })?;

    let optimizer = Optimizer::with_rules(vec![
        Arc::new(ExtractEquijoinPredicate::new()),
        Arc::new(EliminateOuterJoin::new()),
        Arc::new(FilterNullJoinKeys::default()),
        Arc::new(PushDownFilter::new()),
    ]);
    optimizer.optimize(plan.data, &OptimizerContext::new(), |_, _| {})
}
