//! A Grace hash join: both sides go to buckets on disk, which are joined one by one, and divided again where they do not fit.
//! No hash divides a hot key, so its bucket is joined in blocks.
//!
//! No bucket stays in memory, as in a hybrid hash join. It would take the room that the operators below the probe side need.

use super::build::{evaluate, null_keys};
use super::existence::ExistenceJoin;
use super::probe::Probe;
use super::{TABLE_ROW_BYTES, is_by_probe_row, words};
use crate::fallback::{self, Batches};
use crate::keys::GroupKeys;
use crate::sort::{by_row_number, numbered, with_row_number};
use crate::spill::{Gathered, SpillWriter, Spilled, Spills, buckets_of, into_buckets};
use arrow::array::BooleanArray;
use arrow::buffer::BooleanBuffer;
use arrow::compute::filter_record_batch;
use arrow::datatypes::{Field, Schema, SchemaRef};
use datafusion::common::{JoinSide, NullEquality};
use datafusion::error::Result;
use datafusion::logical_expr::JoinType;
use datafusion::physical_expr::PhysicalExprRef;
use datafusion::physical_plan::empty::EmptyExec;
use datafusion::physical_plan::joins::{HashJoinExec, HashJoinExecBuilder, PartitionMode};
use datafusion::physical_plan::limit::LimitStream;
use datafusion::physical_plan::metrics::{BaselineMetrics, ExecutionPlanMetricsSet};
use datafusion::physical_plan::{ExecutionPlan, ExecutionPlanProperties};
use firesteel_operators::batches::rows_per_batch;
use futures::{StreamExt, TryStreamExt, stream};
use std::sync::{Arc, Mutex, PoisonError};

const BUCKETS: usize = 16;
const LEVELS_MAX: u64 = 4;

pub struct SpilledBuild {
    buckets: Vec<Spilled>,
    /// The buckets of the probe partitions that have ended, where all have to be joined together.
    probed: Mutex<Vec<Vec<Spilled>>>,
}

#[derive(Clone)]
pub struct GraceJoin {
    pub join: Arc<HashJoinExec>,
    pub uses_words: bool,
    pub spills: Spills,
}

impl GraceJoin {
    pub async fn spill_build(&self, input: Batches) -> Result<SpilledBuild> {
        Ok(SpilledBuild {
            buckets: self.partition(JoinSide::Left, input, 0).await?,
            probed: Mutex::default(),
        })
    }

    /// One partition's result.
    pub async fn probe(self, build: &SpilledBuild, input: Batches) -> Result<Batches> {
        let schema = self.join.schema();
        let keeps_order =
            self.join.maintains_input_order()[1] && self.join.right().output_ordering().is_some();

        let rows = if keeps_order {
            let input = numbered(input, &self.join.right().schema());
            let rows = self.with_row_numbers()?.unordered(build, input).await?;
            by_row_number(rows, &schema, false, &self.spills)
        } else {
            self.clone().unordered(build, input).await?
        };
        Ok(LimitStream::new(fallback::with_schema(schema, rows), 0, self.join.fetch(), unmeasured()).boxed())
    }

    async fn unordered(self, build: &SpilledBuild, input: Batches) -> Result<Batches> {
        let mut probe = self.partition(JoinSide::Right, input, 0).await?;

        // Whether a broadcast row has a match depends on all partitions, so the last one joins for all.
        let join_type = *self.join.join_type();
        let is_broadcast = *self.join.partition_mode() == PartitionMode::CollectLeft;
        if is_broadcast && !is_by_probe_row(join_type) && join_type != JoinType::RightMark {
            let mut ended = build.probed.lock().unwrap_or_else(PoisonError::into_inner);
            if ended.len() + 1 < self.join.right().output_partitioning().partition_count() {
                ended.push(probe);
                return Ok(stream::empty().boxed());
            }
            for other in ended.drain(..) {
                probe.iter_mut().zip(other).for_each(|(bucket, more)| bucket.append(more));
            }
        }
        Ok(self.join_buckets(build.buckets.clone(), probe, 0))
    }

    fn changed(&self, join: HashJoinExecBuilder) -> Result<Self> {
        Ok(Self { join: Arc::new(join.reset_state().build()?), ..self.clone() })
    }

    /// The join whose probe side and result have the probe row's number as a last column.
    fn with_row_numbers(&self) -> Result<Self> {
        let width = self.join.join_schema().fields().len();
        let number = width - usize::from(*self.join.join_type() == JoinType::RightMark);
        let columns =
            self.join.projection.as_ref().map_or_else(|| (0..width).collect(), |columns| columns.to_vec());
        let columns = columns.into_iter().map(|at| at + usize::from(at >= number)).chain([number]);

        let left = Arc::new(EmptyExec::new(self.join.left().schema()));
        let right = Arc::new(EmptyExec::new(with_row_number(&self.join.right().schema())));
        self.changed(
            self.join
                .builder()
                .with_new_children(vec![left, right])?
                .with_projection(Some(columns.collect())),
        )
    }

    fn side(&self, side: JoinSide) -> (SchemaRef, Vec<PhysicalExprRef>) {
        let (left, right) = self.join.on().iter().cloned().unzip();
        match side {
            JoinSide::Left => (self.join.left().schema(), left),
            _ => (self.join.right().schema(), right),
        }
    }

    async fn partition(&self, side: JoinSide, mut input: Batches, level: u64) -> Result<Vec<Spilled>> {
        let (schema, keys) = self.side(side);
        // For NOT IN, one NULL concerns all rows.
        if self.join.null_aware {
            return Ok(vec![self.spills.write_all(schema, input).await?]);
        }

        let mut writers: Vec<_> = (0..BUCKETS).map(|_| self.spills.writer(Arc::clone(&schema))).collect();
        while let Some(batch) = input.try_next().await? {
            let keys = evaluate(&keys, &batch)?;
            let mut buckets = buckets_of(&keys, level, BUCKETS)?;
            if self.join.null_equality() == NullEquality::NullEqualsNothing
                && let Some(nulls) = null_keys(&keys)
            {
                (!nulls.inner())
                    .set_indices()
                    .enumerate()
                    .for_each(|(count, row)| buckets[row] = count % BUCKETS);
            }
            into_buckets(&batch, &buckets, &mut writers)?;
        }
        writers.into_iter().map(SpillWriter::finish).collect()
    }

    fn join_buckets(self, left: Vec<Spilled>, right: Vec<Spilled>, level: u64) -> Batches {
        let all_rows: usize = left.iter().map(|bucket| bucket.rows).sum();
        let joined = move |(left, right): (Spilled, Spilled)| {
            let has_shrunk = left.rows <= all_rows / 2 && left.bytes > left.batch_bytes_max;
            let next_level = Some(level + 1).filter(|next| has_shrunk && *next < LEVELS_MAX);
            fallback::deferred(self.clone().join_bucket(left, right, next_level))
        };
        stream::iter(left.into_iter().zip(right)).flat_map(joined).boxed()
    }

    async fn join_bucket(
        self,
        mut left: Spilled,
        mut right: Spilled,
        next_level: Option<u64>,
    ) -> Result<Batches> {
        use JoinType::*;

        if let Some(rows) = self.load(&left).await? {
            return self.join_block(JoinSide::Left, rows, &right);
        }
        // The planner has chosen by estimates, and now the sizes are known.
        if right.bytes < left.bytes / 2
            && matches!(self.join.join_type(), Inner | Left | Right | Full)
            && let Some(rows) = self.load(&right).await?
        {
            return self.join_block(JoinSide::Right, rows, &left);
        }
        if let Some(level) = next_level {
            let left = self.partition(JoinSide::Left, left.read(), level).await?;
            let right = self.partition(JoinSide::Right, right.read(), level).await?;
            return Ok(self.join_buckets(left, right, level));
        }

        let join_type = *self.join.join_type();
        match join_type {
            _ if self.join.filter().is_some() => {}
            LeftSemi | LeftAnti | LeftMark => {
                right = self.without_repeated_keys(JoinSide::Right, &right).await?
            }
            RightSemi | RightAnti | RightMark => {
                left = self.without_repeated_keys(JoinSide::Left, &left).await?
            }
            Inner | Left | Right | Full => {}
        }

        // Blocks are made of the side whose rows have to know whether they have any match.
        match join_type {
            Inner if right.bytes < left.bytes => Ok(self.in_blocks(JoinSide::Right, &right, left)),
            Inner | Left | LeftSemi | LeftAnti | LeftMark => Ok(self.in_blocks(JoinSide::Left, &left, right)),
            Right | RightSemi | RightAnti | RightMark => Ok(self.in_blocks(JoinSide::Right, &right, left)),
            Full => self.full_in_blocks(left, right),
        }
    }

    /// `None` if it does not fit. One batch always does.
    async fn load(&self, bucket: &Spilled) -> Result<Option<Gathered>> {
        let mut rows = Gathered::new(&self.spills, TABLE_ROW_BYTES);
        rows.fill(&mut bucket.read()).await?;
        Ok((rows.rows == bucket.rows).then_some(rows))
    }

    /// A left join, and then the right side's rows without a match.
    fn full_in_blocks(self, left: Spilled, right: Spilled) -> Result<Batches> {
        let schema = self.join.schema();
        let left_join = self.changed(self.join.builder().with_type(JoinType::Left))?;
        let of_left = left_join.in_blocks(JoinSide::Left, &left, right.clone());
        let of_left = of_left.map(move |batch| Ok(batch?.with_schema(Arc::clone(&schema))?));

        let anti_join =
            self.changed(self.join.builder().with_type(JoinType::RightAnti).with_projection(None))?;
        let unmatched = anti_join.in_blocks(JoinSide::Right, &right, left);
        let padded =
            self.by_library(JoinSide::Left, stream::empty().boxed(), unmatched, right.row_bytes_max)?;
        Ok(of_left.chain(padded).boxed())
    }

    /// Joins as many rows of `side` as fit with all of the other side, and so on.
    fn in_blocks(self, side: JoinSide, blocked: &Spilled, other: Spilled) -> Batches {
        let blocks = self.spills.blocks(blocked.read(), TABLE_ROW_BYTES);
        blocks.map(move |rows| self.join_block(side, rows?, &other)).try_flatten().boxed()
    }

    fn join_block(&self, side: JoinSide, mut rows: Gathered, other: &Spilled) -> Result<Batches> {
        let joined = if self.uses_words
            && side == JoinSide::Left
            && let Some(table) = words(&self.join, &mut rows)?
        {
            Probe::start(Arc::clone(&self.join), table, other.read(), self.spills.batch_size(), unmeasured())
        } else if side == JoinSide::Left
            && let Some(join) = ExistenceJoin::for_hot_keys(&self.join, &mut rows, 1)?
        {
            join.probe(other.read(), self.spills.batch_size())
        } else {
            let row_bytes = rows.repeated_row_bytes() + other.row_bytes_max;
            self.by_library(side, stream::iter(rows.batches).map(Ok).boxed(), other.read(), row_bytes)?
        };
        Ok(fallback::holding(joined, rows.budget))
    }

    /// `side` is the one that is built.
    fn by_library(
        &self,
        side: JoinSide,
        built: Batches,
        probed: Batches,
        row_bytes: usize,
    ) -> Result<Batches> {
        let (left, right) = if side == JoinSide::Left { (built, probed) } else { (probed, built) };
        let inputs = vec![
            fallback::as_input(self.join.left().schema(), left)?,
            fallback::as_input(self.join.right().schema(), right)?,
        ];

        let mode = PartitionMode::CollectLeft;
        let join = self
            .join
            .builder()
            .reset_state()
            .with_fetch(None)
            .with_new_children(inputs)?
            .with_partition_mode(mode)
            .build()?;
        let join = if side == JoinSide::Left { Arc::new(join) } else { join.swap_inputs(mode)? };

        let context =
            fallback::prepaid(&self.spills.context, rows_per_batch(row_bytes, self.spills.batch_size()));
        Ok(join.execute(0, context)?.boxed())
    }

    /// For the side of which a join only asks whether it has a key. Repeats stay where the keys do not fit.
    async fn without_repeated_keys(&self, side: JoinSide, bucket: &Spilled) -> Result<Spilled> {
        let (schema, keys) = self.side(side);
        let fields = keys.iter().map(|key| Ok(Field::new("key", key.data_type(&schema)?, true)));
        let key_schema = Arc::new(Schema::new(fields.collect::<Result<Vec<_>>>()?));
        let budget = self.spills.budget();
        let mut known = GroupKeys::new(&key_schema)?;

        let firsts = bucket.read().map(move |batch| {
            let batch = batch?;
            let keys = evaluate(&keys, &batch)?;
            if !budget.try_resize(known.size()) {
                known = GroupKeys::new(&key_schema)?;
            }
            if let Some(successor) = known.successor_for(&keys)? {
                known = successor;
            }

            let earlier = known.len();
            let mut groups = Vec::new();
            known.intern(&keys, &mut groups)?;

            let mut is_new = vec![true; known.len() - earlier];
            let is_first = |row: usize| {
                groups[row].checked_sub(earlier).is_some_and(|at| std::mem::take(&mut is_new[at]))
            };
            Ok(filter_record_batch(
                &batch,
                &BooleanArray::from(BooleanBuffer::collect_bool(groups.len(), is_first)),
            )?)
        });
        self.spills.write_all(schema, firsts.boxed()).await
    }
}

/// The whole result is measured, not its parts.
fn unmeasured() -> BaselineMetrics {
    BaselineMetrics::new(&ExecutionPlanMetricsSet::new(), 0)
}
