//! `DynamicPartitionPruning`: a join's small side runs first, and its keys choose the partitions and files of the large side before these
//! are listed or opened.
//!
//! The rows that were read take the small side's place in the plan. So it runs once, and no change to its tables in the meantime can
//! make the join miss a row.

mod filters;
mod joins;

use crate::collected::CollectedRows;
use crate::common_subplans::Survey;
use crate::cost::Costs;
use crate::estimate::Estimate;
use crate::expressions::is_movable;
use crate::paths::{self, Path, Traced};
use crate::shared::named;
use crate::statistics::measured;
use crate::{Improver, has};
use async_trait::async_trait;
use datafusion::arrow::array::RecordBatch;
use datafusion::arrow::compute::concat_batches;
use datafusion::arrow::datatypes::Schema;
use datafusion::common::Column;
use datafusion::datasource::provider_as_source;
use datafusion::error::Result;
use datafusion::logical_expr::{Expr, LogicalPlan, LogicalPlanBuilder};
use firesteel_operators::batches::used_bytes;
use firesteel_operators::{JoinHint, PrunableColumns, reads_fixed_splits, step_as};
use joins::Comparison;
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

/// The rows pass through the driver, as those of Spark's broadcasts do.
const ROWS_MAX: usize = 100_000;
const BYTES_MAX: usize = 4 << 20;
/// Of a larger side the query has to drop some rows, or it probably has all keys.
const UNFILTERED_ROWS_MAX: f64 = 10_000.0;
/// Of one query.
const RUNS_MAX: usize = 16;

/// Runs the small sides of joins while their query is planned.
#[async_trait]
pub trait SideRunner: Sync {
    /// The plan is optimized. `None` if it fails: the query itself may never need the row that has failed.
    async fn rows(&self, plan: LogicalPlan) -> Option<Vec<RecordBatch>>;
}

pub enum Pruning {
    NothingToPrune,
    /// There is something, but no runner.
    NotRun,
    /// Its scans are measured.
    Pruned(LogicalPlan),
}

/// A side that has run.
struct Side {
    table: Arc<CollectedRows>,
    /// Where the plan has it, or copies of it.
    paths: Vec<Path>,
}

struct Pruner<'a> {
    improver: Improver<'a>,
    plan: &'a LogicalPlan,
    sides: Vec<Side>,
    /// Copies of one side have one number.
    shapes: Survey,
    side_of_shape: HashMap<usize, usize>,
    runs: usize,
}

pub async fn prune(plan: &LogicalPlan, improver: Improver<'_>) -> Result<Pruning> {
    let Some(columns) = improver.session.config().get_extension::<PrunableColumns>() else {
        return Ok(Pruning::NothingToPrune);
    };
    let comparisons = joins::comparisons(plan, &columns, improver.costs)?;
    let mut pruner = Pruner {
        improver,
        plan,
        sides: Vec::new(),
        shapes: Survey::new(guessing(improver.costs)),
        side_of_shape: HashMap::new(),
        runs: 0,
    };

    let mut filters = BTreeMap::<Path, Vec<Expr>>::new();
    for comparison in &comparisons {
        let Some((side, key)) = pruner.side_of(comparison).await? else { continue };
        let Some(keys) =
            filters::distinct_values(&pruner.sides[side].table.rows, key, plan, improver.session)
        else {
            continue;
        };
        for scan in &comparison.scans {
            let filter = filters::matching(&scan.expr, comparison.operator, &keys)?;
            filters.entry(scan.path.clone()).or_default().extend(filter);
        }
    }
    if pruner.sides.is_empty() {
        let would_run = improver.runner.is_none() && pruner.runs > 0;
        return Ok(if would_run { Pruning::NotRun } else { Pruning::NothingToPrune });
    }

    let mut filtered = plan.clone();
    for (path, filters) in filters {
        filtered = paths::replace(filtered, &path, |mut scan| {
            if let LogicalPlan::TableScan(scan) = &mut scan {
                scan.filters.extend(filters);
            }
            Ok(scan)
        })?;
    }
    // A key may fail for the value of a partition whose rows would never have reached the join.
    Ok(Pruning::Pruned(match measured(pruner.with_sides(filtered)?, improver.session).await {
        Ok(pruned) => pruned,
        Err(_) => measured(pruner.with_sides(plan.clone())?, improver.session).await?,
    }))
}

fn guessing(mut costs: Costs) -> Costs {
    costs.takes_guesses = true;
    costs
}

impl Pruner<'_> {
    /// The number of the side that has the comparison's keys, and how they follow from its columns.
    async fn side_of<'c>(&mut self, comparison: &'c Comparison) -> Result<Option<(usize, &'c Traced)>> {
        for key in &comparison.sources {
            if let Some(side) = self.sides.iter().position(|side| side.paths.contains(&key.path)) {
                return Ok(Some((side, key)));
            }
            let overlaps = |path: &Path| path.starts_with(&key.path) || key.path.starts_with(path);
            if self.sides.iter().flat_map(|side| &side.paths).any(overlaps) {
                continue;
            }
            if let Some(side) = self.run(key).await? {
                self.sides[side].paths.push(key.path.clone());
                return Ok(Some((side, key)));
            }
        }
        Ok(None)
    }

    /// `None` if the side is not small after all.
    async fn run(&mut self, key: &Traced) -> Result<Option<usize>> {
        let plan = paths::node(self.plan, &key.path)?;
        if self.runs == RUNS_MAX || has(plan, must_stay_in_its_query)? {
            return Ok(None);
        }

        let mut plan = plan.clone();
        let mut shape = None;
        // A total needs no estimate, for which its tables would have to be listed before they are pruned.
        if !is_total(&plan) {
            plan = measured(plan, self.improver.session).await?;
            let costs = guessing(self.improver.costs);
            // The query might have a better order for the tables of a join, unless they are all small.
            let may_run_first = |estimate: &Estimate| {
                is_small(estimate)
                    && (!joins::has_join_of_relations_on_top(&plan) || costs.is_little(estimate.size))
            };
            if !Estimate::of(&plan, costs).as_ref().is_some_and(may_run_first) {
                return Ok(None);
            }
            shape = self.shapes.number_of(&plan)?;
        }
        if let Some(side) = shape.and_then(|shape| self.side_of_shape.get(&shape)) {
            return Ok(Some(*side));
        }

        self.runs += 1;
        let Some(rows) = self.rows(&plan).await? else { return Ok(None) };
        let table = Arc::new(CollectedRows::new(rows)?);
        self.side_of_shape.extend(shape.map(|shape| (shape, self.sides.len())));
        self.sides.push(Side { table, paths: Vec::new() });
        Ok(Some(self.sides.len() - 1))
    }

    async fn rows(&self, plan: &LogicalPlan) -> Result<Option<RecordBatch>> {
        let Some(runner) = self.improver.runner else { return Ok(None) };
        let fields = plan.schema().fields().iter().enumerate();
        let fields =
            fields.map(|(at, field)| field.as_ref().clone().with_name(format!("{at}:{}", field.name())));
        let schema = Arc::new(Schema::new(Vec::from_iter(fields)));

        let improved = self.improver.without_sharing().improve(plan.clone()).await?.plan;
        let names = schema.fields().iter().map(|field| Column::new_unqualified(field.name()));
        let limited =
            LogicalPlanBuilder::from(named(improved, names)?).limit(0, Some(ROWS_MAX + 1))?.build()?;
        let Some(batches) = runner.rows(limited).await else { return Ok(None) };

        let rows: usize = batches.iter().map(RecordBatch::num_rows).sum();
        let bytes: usize = batches.iter().map(used_bytes).sum();
        if rows > ROWS_MAX || bytes > BYTES_MAX {
            return Ok(None);
        }
        Ok(concat_batches(&schema, &batches).ok())
    }

    /// The plan with the rows of each side in its place.
    fn with_sides(&self, mut plan: LogicalPlan) -> Result<LogicalPlan> {
        for (number, side) in self.sides.iter().enumerate() {
            let table = provider_as_source(Arc::clone(&side.table) as _);
            let scan = LogicalPlanBuilder::scan(format!("collected_{}", number + 1), table, None)?.build()?;
            for path in &side.paths {
                plan = paths::replace(plan, path, |old| named(scan.clone(), old.schema().columns()))?;
            }
        }
        Ok(plan)
    }
}

fn is_small(estimate: &Estimate) -> bool {
    let size = estimate.size;
    let is_choice = size.rows < size.unfiltered_rows || size.rows <= UNFILTERED_ROWS_MAX;
    is_choice && size.rows <= ROWS_MAX as f64 && size.rows * size.row_bytes <= BYTES_MAX as f64
}

/// Whether the plan is one row of aggregates, as most subqueries are that stand for a value.
fn is_total(plan: &LogicalPlan) -> bool {
    match plan {
        LogicalPlan::Aggregate(aggregate) => aggregate.group_expr.is_empty(),
        LogicalPlan::Projection(_) | LogicalPlan::Filter(_) | LogicalPlan::SubqueryAlias(_) => {
            plan.inputs().into_iter().all(is_total)
        }
        _ => false,
    }
}

/// A side that turns out too large runs a second time, so it must have no effects. And its rows lose their partitions.
fn must_stay_in_its_query(node: &LogicalPlan) -> bool {
    let is_plain = match node {
        LogicalPlan::Extension(_) => step_as::<JoinHint>(node).is_some(),
        LogicalPlan::TableScan(scan) => !reads_fixed_splits(scan),
        _ => true,
    };
    !is_plain || !node.expressions().iter().all(is_movable)
}
