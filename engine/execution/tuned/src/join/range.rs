//! A range join, in the place of a nested loop: `BETWEEN`, or intervals that overlap.
//!
//! The build side is sorted by its lower bound and searched. Bounds are compared as [words](leading_words), which may tie where
//! values do not. So the search finds candidates, and the join's whole condition decides.
//!
//! It also makes all pairs of rows with lists, for which DataFusion's batches are too large.

use super::broadcast::Lease;
use super::{Building, TaskBroadcasts, is_by_probe_row, shared};
use crate::bounded::{Execution, Plan, Runner};
use crate::fallback::{self, Batches};
use crate::sort::leading_words;
use crate::spill::{Budget, Gathered, Spilled, Spills};
use arrow::array::{ArrayRef, AsArray, RecordBatch, RecordBatchOptions, UInt32Array};
use arrow::compute::{SortOptions, concat_batches, filter, take};
use arrow::datatypes::{DataType, SchemaRef};
use datafusion::common::JoinSide;
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::error::{DataFusionError, Result};
use datafusion::logical_expr::{JoinType, Operator};
use datafusion::physical_expr::PhysicalExprRef;
use datafusion::physical_expr::expressions::{BinaryExpr, Column, LambdaExpr};
use datafusion::physical_expr::utils::collect_columns;
use datafusion::physical_expr_common::physical_expr::is_volatile;
use datafusion::physical_plan::joins::utils::{ColumnIndex, JoinFilter, build_join_schema};
use datafusion::physical_plan::joins::{CrossJoinExec, NestedLoopJoinExec};
use firesteel_expressions::conjuncts;
use firesteel_operators::batches::{has_collections, repeated_row_bytes, rows_per_batch};
use futures::future::{BoxFuture, ready};
use futures::{FutureExt, StreamExt, TryStreamExt, stream};
use std::ops::Range;
use std::sync::{Arc, Mutex, OnceLock, PoisonError};

/// The two sides of one comparison.
struct Bound {
    built: PhysicalExprRef,
    probed: PhysicalExprRef,
}

struct Spec {
    /// `built <= probed`
    lower: Option<Bound>,
    /// `built >= probed`
    upper: Option<Bound>,
    filter: Option<JoinFilter>,
    join_type: JoinType,
    columns: Vec<ColumnIndex>,
    build_schema: SchemaRef,
    schema: SchemaRef,
}

enum Built {
    InMemory(Arc<Intervals>),
    Spilled(Spilled),
}

pub struct RangeJoin {
    spec: Arc<Spec>,
    built: OnceLock<Building<Built>>,
    /// On the rows that it shares with other tasks.
    lease: Arc<OnceLock<Lease>>,
}

impl RangeJoin {
    pub fn of(join: &Plan) -> Option<Self> {
        let (join_type, filter, projection) = match join.downcast_ref::<NestedLoopJoinExec>() {
            Some(join) => (*join.join_type(), join.filter(), join.projection().clone()),
            None if join.is::<CrossJoinExec>() => (JoinType::Inner, None, None),
            None => return None,
        };
        let varies = filter.is_some_and(|filter| is_volatile(filter.expression()));
        if varies || !is_by_probe_row(join_type) || join.properties().output_ordering().is_some() {
            return None;
        }

        let [build_schema, probe_schema] = [0, 1].map(|side| join.children()[side].schema());
        let lower = filter.and_then(|filter| Bound::find(filter, [Operator::Lt, Operator::LtEq]));
        let upper = filter.and_then(|filter| Bound::find(filter, [Operator::Gt, Operator::GtEq]));
        let is_range = lower.is_some() && upper.is_some();
        if !is_range && !has_collections(&build_schema) {
            return None;
        }

        let (_, mut columns) = build_join_schema(&build_schema, &probe_schema, &join_type);
        if let Some(projection) = projection {
            columns = projection.iter().map(|at| columns[*at].clone()).collect();
        }
        let spec = Spec {
            lower,
            upper,
            filter: filter.cloned(),
            join_type,
            columns,
            build_schema,
            schema: join.schema(),
        };
        Some(Self { spec: Arc::new(spec), built: OnceLock::new(), lease: Arc::default() })
    }

    fn build_input(&self, join: &Plan, spills: &Spills) -> BoxFuture<'static, Result<Batches>> {
        let input = join.children()[0];
        let broadcasts = spills.context.session_config().get_extension::<TaskBroadcasts>();
        let name = broadcasts.as_ref().and_then(|broadcasts| (broadcasts.name_of)(input));
        let Some((broadcasts, name)) = broadcasts.zip(name) else {
            return ready(input.execute(0, Arc::clone(&spills.context)).map(StreamExt::boxed)).boxed();
        };

        let join = Arc::clone(join);
        let spills = spills.clone();
        let held = Arc::clone(&self.lease);
        Box::pin(async move {
            let (broadcast, lease) = broadcasts.cache.get(&name, &join, &spills, false).await?;
            let _ = held.set(lease);
            broadcast.rows_for(&join, &spills)
        })
    }

    fn building(&self, join: &Plan, spills: Spills) -> Building<Built> {
        let input = self.build_input(join, &spills);
        let spec = Arc::clone(&self.spec);
        shared(async move {
            let mut input = input.await?;
            let mut rows = Gathered::new(&spills, size_of::<Interval>());
            if rows.fill(&mut input).await? {
                return Intervals::new(&spec, rows).map(Built::InMemory);
            }
            let all = rows.into_stream().chain(input).boxed();
            spills.write_all(Arc::clone(&spec.build_schema), all).await.map(Built::Spilled)
        })
    }
}

impl Runner for RangeJoin {
    fn execute(&self, run: Execution) -> Result<Batches> {
        let spills = run.spills("RangeJoin");
        let inputs = run.planned.children();
        let building = self.built.get_or_init(|| self.building(&run.planned, spills.clone())).clone();
        let input = inputs[1].execute(run.partition, Arc::clone(&run.context))?.boxed();
        let spec = Arc::clone(&self.spec);
        let metrics = run.baseline();

        Ok(fallback::deferred(async move {
            let built = building.await.map_err(DataFusionError::Shared)?;
            // A build side on disk is read once for as many probe rows as fit.
            let blocks = match built.as_ref() {
                Built::InMemory(_) => input.map_ok(|batch| (vec![batch], None)).boxed(),
                Built::Spilled(_) => {
                    spills.blocks(input, 1).map_ok(|rows| (rows.batches, Some(rows.budget))).boxed()
                }
            };
            let joined = blocks.map_ok(move |(batches, budget)| {
                let rows = join_block(&spec, &built, batches, &spills);
                fallback::holding(fallback::measured(rows, metrics.clone()), budget)
            });
            Ok(joined.try_flatten().boxed())
        }))
    }
}

/// A batch of the probe side, and which of its rows have found a match.
struct Probed {
    rows: RecordBatch,
    is_matched: Mutex<Vec<bool>>,
}

fn join_block(spec: &Arc<Spec>, built: &Built, batches: Vec<RecordBatch>, spills: &Spills) -> Batches {
    let probed =
        |rows: RecordBatch| Arc::new(Probed { is_matched: Mutex::new(vec![false; rows.num_rows()]), rows });
    let block: Vec<_> = batches.into_iter().map(probed).collect();
    let batch_size = spills.batch_size();

    let parts = match built {
        Built::InMemory(all) => stream::iter([Ok(Arc::clone(all))]).boxed(),
        Built::Spilled(all) => {
            let spec = Arc::clone(spec);
            spills
                .blocks(all.read(), size_of::<Interval>())
                .map(move |rows| Intervals::new(&spec, rows?))
                .boxed()
        }
    };
    let rest = {
        let spec = Arc::clone(spec);
        stream::iter(block.clone()).map(move |probed| spec.without_partner(&probed))
    };

    let spec = Arc::clone(spec);
    let pairs = parts.map_ok(move |part| {
        let spec = Arc::clone(&spec);
        stream::iter(block.clone()).flat_map(move |probed| {
            let spec = Arc::clone(&spec);
            let part = Arc::clone(&part);
            stream::iter(part.candidates(&spec, &probed.rows, batch_size))
                .map(move |pairs| spec.matches(&part.rows, &probed, pairs))
        })
    });
    pairs.try_flatten().chain(rest).boxed()
}

/// Rows of the build side, and of the probe side.
type Pairs = [ArrayRef; 2];

impl Spec {
    fn matches(&self, built: &RecordBatch, probed: &Probed, mut pairs: Pairs) -> Result<RecordBatch> {
        let sides = [built, &probed.rows];
        if let Some(condition) = &self.filter {
            let arguments = joined(condition.schema(), condition.column_indices(), sides, &pairs)?;
            let holds = condition.expression().evaluate(&arguments)?.into_array(arguments.num_rows())?;
            pairs = [filter(&pairs[0], holds.as_boolean())?, filter(&pairs[1], holds.as_boolean())?];
        }

        let mut is_matched = probed.is_matched.lock().unwrap_or_else(PoisonError::into_inner);
        let matched: &UInt32Array = pairs[1].as_primitive();
        matched.values().iter().for_each(|row| is_matched[*row as usize] = true);
        match self.join_type {
            JoinType::Inner | JoinType::Right => joined(&self.schema, &self.columns, sides, &pairs),
            _ => Ok(RecordBatch::new_empty(Arc::clone(&self.schema))),
        }
    }

    /// The result's rows that have no row of the build side, once all of that has been searched.
    fn without_partner(&self, probed: &Probed) -> Result<RecordBatch> {
        let is_matched = probed.is_matched.lock().unwrap_or_else(PoisonError::into_inner);
        let is_wanted = |row: &u32| {
            self.join_type != JoinType::Inner
                && is_matched[*row as usize] == (self.join_type == JoinType::RightSemi)
        };
        let rows = UInt32Array::from_iter_values((0..is_matched.len() as u32).filter(is_wanted));

        let column = |ColumnIndex { index, side }: &ColumnIndex| match side {
            JoinSide::Left => {
                Ok(arrow::array::new_null_array(self.build_schema.field(*index).data_type(), rows.len()))
            }
            _ => take(probed.rows.column(*index), &rows, None),
        };
        batch_of(&self.schema, self.columns.iter().map(column).collect::<Result<_, _>>()?, rows.len())
    }
}

pub(super) fn joined(
    schema: &SchemaRef,
    columns: &[ColumnIndex],
    sides: [&RecordBatch; 2],
    pairs: &Pairs,
) -> Result<RecordBatch> {
    let column = |column: &ColumnIndex| {
        let side = usize::from(column.side == JoinSide::Right);
        take(sides[side].column(column.index), &pairs[side], None)
    };
    batch_of(schema, columns.iter().map(column).collect::<Result<_, _>>()?, pairs[0].len())
}

pub(super) fn batch_of(schema: &SchemaRef, columns: Vec<ArrayRef>, rows: usize) -> Result<RecordBatch> {
    let options = RecordBatchOptions::new().with_row_count(Some(rows));
    Ok(RecordBatch::try_new_with_options(Arc::clone(schema), columns, &options)?)
}

impl Bound {
    /// The first part of the condition that has the build side to the left of one of these operators, or can be turned so.
    fn find(filter: &JoinFilter, operators: [Operator; 2]) -> Option<Self> {
        conjuncts(filter.expression(), filter.schema()).ok()?.into_iter().find_map(|part| {
            let comparison = part.downcast_ref::<BinaryExpr>()?;
            let (built, probed) = match comparison.op() {
                operator if operators.contains(operator) => (comparison.left(), comparison.right()),
                operator if operators.contains(&operator.swap()?) => (comparison.right(), comparison.left()),
                _ => return None,
            };

            let data_type = built.data_type(filter.schema()).ok()?;
            let has_words = (data_type.is_primitive() || data_type.is_string())
                && !matches!(data_type, DataType::Float16 | DataType::Float32);
            if !has_words || probed.data_type(filter.schema()).ok()? != data_type {
                return None;
            }
            Some(Self {
                built: over_side(built, filter, JoinSide::Left)?,
                probed: over_side(probed, filter, JoinSide::Right)?,
            })
        })
    }
}

/// The same value over the columns of one input, if it reads these alone.
fn over_side(value: &PhysicalExprRef, filter: &JoinFilter, side: JoinSide) -> Option<PhysicalExprRef> {
    let sources = filter.column_indices();
    let read = collect_columns(value);
    let has_lambda = value.exists(|part| Ok(part.is::<LambdaExpr>())).ok()?;
    if has_lambda || read.is_empty() || read.iter().any(|column| sources[column.index()].side != side) {
        return None;
    }

    let moved = Arc::clone(value).transform_up(|part| {
        Ok(match part.downcast_ref::<Column>() {
            Some(column) => {
                Transformed::yes(Arc::new(Column::new(column.name(), sources[column.index()].index)) as _)
            }
            None => Transformed::no(part),
        })
    });
    Some(moved.ok()?.data)
}

/// If there is no value or it fails, all rows get the word `open`: another part of the condition may guard it.
fn words_of(value: Option<&PhysicalExprRef>, rows: &RecordBatch, open: u64) -> Vec<u64> {
    let words = |value: &PhysicalExprRef| {
        leading_words(&value.evaluate(rows)?.into_array(rows.num_rows())?, SortOptions::default())
    };
    value.and_then(|value| words(value).ok()).unwrap_or_else(|| vec![open; rows.num_rows()])
}

struct Interval {
    lower: u64,
    upper: u64,
    /// The greatest upper bound so far.
    reach: u64,
    row: u32,
}

struct Intervals {
    rows: RecordBatch,
    row_bytes: usize,
    sorted: Vec<Interval>,
    _memory: Budget,
}

impl Intervals {
    fn new(spec: &Spec, gathered: Gathered) -> Result<Arc<Self>> {
        let rows = concat_batches(&spec.build_schema, &gathered.batches)?;
        gathered.budget.reservation.resize(gathered.held_bytes());

        // One more on each side, because the words of 0.0 and -0.0 are neighbours.
        let bounds = words_of(spec.lower.as_ref().map(|bound| &bound.built), &rows, 0)
            .into_iter()
            .zip(words_of(spec.upper.as_ref().map(|bound| &bound.built), &rows, u64::MAX));
        let interval = |((lower, upper), row): ((u64, u64), u32)| Interval {
            lower: lower.saturating_sub(1),
            upper: upper.saturating_add(1),
            reach: 0,
            row,
        };
        let mut sorted: Vec<_> = bounds.zip(0..).map(interval).collect();
        sorted.sort_by_key(|interval| interval.lower);

        let mut reach = 0;
        for interval in &mut sorted {
            reach = interval.upper.max(reach);
            interval.reach = reach;
        }
        Ok(Arc::new(Self {
            rows,
            row_bytes: gathered.repeated_row_bytes(),
            sorted,
            _memory: gathered.budget,
        }))
    }

    fn candidates(
        self: &Arc<Self>,
        spec: &Spec,
        probed: &RecordBatch,
        batch_size: usize,
    ) -> impl Iterator<Item = Pairs> + use<> {
        let least = words_of(spec.upper.as_ref().map(|bound| &bound.probed), probed, 0);
        let greatest = words_of(spec.lower.as_ref().map(|bound| &bound.probed), probed, u64::MAX);
        let searched = |(least, greatest): (&u64, u64)| {
            self.sorted.partition_point(|own| own.reach < *least)
                ..self.sorted.partition_point(|own| own.lower <= greatest)
        };
        let ranges: Vec<Range<usize>> = least.iter().zip(greatest).map(searched).collect();

        let batch_size = rows_per_batch(self.row_bytes + repeated_row_bytes(probed), batch_size);
        let this = Arc::clone(self);
        let places = ranges.into_iter().enumerate().flat_map(|(row, range)| range.map(move |at| (at, row)));
        let mut pairs = places.filter_map(move |(at, row)| {
            let interval = &this.sorted[at];
            (interval.upper >= least[row]).then_some((interval.row, row as u32))
        });
        std::iter::from_fn(move || {
            let (built, probed): (Vec<u32>, Vec<u32>) = pairs.by_ref().take(batch_size).unzip();
            (!built.is_empty())
                .then(|| [built, probed].map(|rows| Arc::new(UInt32Array::from(rows)) as ArrayRef))
        })
    }
}
