//! Logical nodes with one input that know their own operator, so that the planner needs no list of them.

use async_trait::async_trait;
use datafusion::arrow::datatypes::{FieldRef, Schema};
use datafusion::catalog::Session;
use datafusion::common::tree_node::TreeNodeRecursion;
use datafusion::common::{Column, DFSchema, DFSchemaRef, internal_err};
use datafusion::error::Result;
use datafusion::logical_expr::physical_planning_context::PhysicalPlanningContext;
use datafusion::logical_expr::{
    Expr, Extension, LogicalPlan, UserDefinedLogicalNode, UserDefinedLogicalNodeCore,
};
use datafusion::physical_expr::EquivalenceProperties;
use datafusion::physical_plan::{ExecutionPlan, ExecutionPlanProperties, PlanProperties};
use datafusion::physical_planner::{DefaultPhysicalPlanner, ExtensionPlanner, PhysicalPlanner};
use firesteel_macros::outline_futures;
use std::cmp::Ordering;
use std::collections::{HashMap, HashSet};
use std::fmt;
use std::hash::{Hash, Hasher};
use std::sync::Arc;

/// A step of a plan. Columns are known by their names, which have to be unique.
pub trait PlansItself: std::any::Any + fmt::Debug + Send + Sync {
    fn name(&self) -> &str;

    /// The input's columns that it looks at.
    fn reads(&self) -> Vec<String> {
        Vec::new()
    }

    /// The columns that it makes.
    fn makes(&self) -> Vec<FieldRef> {
        Vec::new()
    }

    /// Whether it hands on each row of its input, with the columns that it makes behind.
    fn keeps_rows(&self) -> bool {
        true
    }

    /// Whether a condition on this column of the input may be applied below it.
    fn lets_filter_pass(&self, _column: &str) -> bool {
        false
    }

    /// Whether a condition that cannot fail may be applied below it, on whatever column.
    fn lets_safe_filter_pass(&self) -> bool {
        false
    }

    /// Whether its first rows are the same with only the first rows of its input.
    fn lets_limit_pass(&self) -> bool {
        self.keeps_rows()
    }

    /// Whether each stream of its input goes through it in one piece and in its order.
    fn is_narrow(&self) -> bool {
        false
    }

    /// Whether it need not run where nobody reads what it makes.
    fn is_needless_unread(&self) -> bool {
        false
    }

    /// Whether the query is worth several tasks for its sake, however little it reads.
    fn is_worth_tasks(&self) -> bool {
        false
    }

    /// Whether it makes [updates](crate::AccumulatorUpdates), which only the tasks of a staged query hand on.
    fn has_accumulators(&self) -> bool {
        false
    }

    fn operator(&self, input: Arc<dyn ExecutionPlan>) -> Result<Arc<dyn ExecutionPlan>>;

    fn above(self, input: LogicalPlan) -> Result<LogicalPlan>
    where
        Self: Sized,
    {
        Ok(LogicalPlan::Extension(Extension { node: Arc::new(Step::new(Arc::new(self), input)?) }))
    }
}

/// DataFusion's planner, which also knows [`PlansItself`].
pub fn physical_planner() -> DefaultPhysicalPlanner {
    DefaultPhysicalPlanner::with_extension_planners(vec![Arc::new(Steps)])
}

/// The columns that a step adds to the rows of its input; `None` for any other node.
pub fn added_columns(plan: &LogicalPlan) -> Option<Vec<FieldRef>> {
    step_of(plan).filter(|step| step.keeps_rows()).map(PlansItself::makes)
}

/// Of an operator that adds columns, and promises no order.
pub(crate) fn properties_with(input: &Arc<dyn ExecutionPlan>, added: Vec<FieldRef>) -> Arc<PlanProperties> {
    let below = input.schema();
    let fields: Vec<_> = below.fields().iter().cloned().chain(added).collect();
    let known =
        EquivalenceProperties::new(Arc::new(Schema::new_with_metadata(fields, below.metadata().clone())));
    Arc::new(PlanProperties::new(
        known,
        input.output_partitioning().clone(),
        input.pipeline_behavior(),
        input.boundedness(),
    ))
}

pub fn is_worth_tasks(node: &LogicalPlan) -> bool {
    step_of(node).is_some_and(PlansItself::is_worth_tasks)
}

/// Whether any step of the query has.
pub fn has_accumulators(query: &LogicalPlan) -> Result<bool> {
    let search =
        query.apply_with_subqueries(|node| match step_of(node).is_some_and(PlansItself::has_accumulators) {
            true => Ok(TreeNodeRecursion::Stop),
            false => Ok(TreeNodeRecursion::Continue),
        });
    Ok(search? == TreeNodeRecursion::Stop)
}

/// The node's step, if that is of this type.
pub fn step_as<T: PlansItself>(plan: &LogicalPlan) -> Option<&T> {
    (step_of(plan)? as &dyn std::any::Any).downcast_ref()
}

pub fn step_of(plan: &LogicalPlan) -> Option<&dyn PlansItself> {
    let LogicalPlan::Extension(Extension { node }) = plan else { return None };
    Some(node.as_any().downcast_ref::<Step>()?.step.as_ref())
}

#[derive(Debug)]
struct Step {
    step: Arc<dyn PlansItself>,
    input: LogicalPlan,
    schema: DFSchemaRef,
}

impl Step {
    fn new(step: Arc<dyn PlansItself>, input: LogicalPlan) -> Result<Self> {
        let made = DFSchema::from_unqualified_fields(step.makes().into(), HashMap::new())?;
        let schema = if step.keeps_rows() { input.schema().join(&made)? } else { made };
        Ok(Self { step, input, schema: Arc::new(schema) })
    }

    fn kept(&self) -> usize {
        if self.step.keeps_rows() { self.input.schema().fields().len() } else { 0 }
    }
}

impl PartialEq for Step {
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.step, &other.step) && self.input == other.input
    }
}

impl Eq for Step {}

impl PartialOrd for Step {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        (self == other).then_some(Ordering::Equal)
    }
}

impl Hash for Step {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.input.hash(state);
    }
}

impl UserDefinedLogicalNodeCore for Step {
    fn name(&self) -> &str {
        self.step.name()
    }

    fn inputs(&self) -> Vec<&LogicalPlan> {
        vec![&self.input]
    }

    fn schema(&self) -> &DFSchemaRef {
        &self.schema
    }

    fn expressions(&self) -> Vec<Expr> {
        self.step.reads().into_iter().map(|name| Expr::Column(Column::new_unqualified(name))).collect()
    }

    fn prevent_predicate_push_down_columns(&self) -> HashSet<String> {
        let names = self.schema.fields().iter().map(|field| field.name()).enumerate();
        let held = names.filter(|(at, name)| *at >= self.kept() || !self.step.lets_filter_pass(name));
        held.map(|(_, name)| name.clone()).collect()
    }

    fn fmt_for_explain(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.step.name())
    }

    fn with_exprs_and_inputs(&self, _exprs: Vec<Expr>, inputs: Vec<LogicalPlan>) -> Result<Self> {
        match <[_; 1]>::try_from(inputs) {
            Ok([input]) => Self::new(Arc::clone(&self.step), input),
            Err(inputs) => internal_err!("{} inputs of {}", inputs.len(), self.step.name()),
        }
    }

    fn necessary_children_exprs(&self, wanted: &[usize]) -> Option<Vec<Vec<usize>>> {
        Some(vec![wanted.iter().copied().filter(|at| *at < self.kept()).collect()])
    }

    fn supports_limit_pushdown(&self) -> bool {
        self.step.lets_limit_pass()
    }
}

struct Steps;

#[async_trait]
#[outline_futures]
impl ExtensionPlanner for Steps {
    async fn plan_extension(
        &self,
        _planner: &dyn PhysicalPlanner,
        node: &dyn UserDefinedLogicalNode,
        _logical_inputs: &[&LogicalPlan],
        inputs: &[Arc<dyn ExecutionPlan>],
        _session: &dyn Session,
        _context: &PhysicalPlanningContext,
    ) -> Result<Option<Arc<dyn ExecutionPlan>>> {
        match (node.as_any().downcast_ref::<Step>(), inputs) {
            (Some(node), [input]) => node.step.operator(Arc::clone(input)).map(Some),
            _ => Ok(None),
        }
    }
}
