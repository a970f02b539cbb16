//! Semi, anti and mark joins over a build side with a hot key. DataFusion makes all pairs of a key. Here a row leaves the search
//! with its first match, as in Spark.

use super::build::{evaluate, null_keys};
use super::range::{batch_of, joined};
use crate::fallback::{self, Batches};
use crate::spill::Gathered;
use arrow::array::{ArrayRef, AsArray, BooleanArray, RecordBatch, UInt32Array};
use arrow::compute::kernels::cmp::not_distinct;
use arrow::compute::{concat_batches, filter, filter_record_batch, not, take};
use datafusion::common::NullEquality;
use datafusion::common::hash_utils::{RandomState, create_hashes};
use datafusion::error::Result;
use datafusion::logical_expr::JoinType::{LeftAnti, LeftMark, LeftSemi, RightAnti, RightMark, RightSemi};
use datafusion::physical_expr::PhysicalExprRef;
use datafusion::physical_plan::ExecutionPlan;
use datafusion::physical_plan::joins::HashJoinExec;
use firesteel_operators::TimeSlices;
use firesteel_operators::batches::{repeated_row_bytes, rows_per_batch};
use futures::{StreamExt, TryStreamExt, stream};
use std::ops::Range;
use std::sync::{Arc, Mutex, PoisonError};

const SAMPLE_ROWS: usize = 2048;
/// A hot key has so many rows in the sample, and so many in all.
const HOT_SAMPLES_MIN: usize = 4;
const HOT_ROWS_MIN: usize = 256;

const BUILT: usize = 0;
const PROBED: usize = 1;

struct Side {
    rows: RecordBatch,
    keys: Vec<ArrayRef>,
    row_bytes: usize,
    /// Of the rows that can match, each with its row.
    hashes: Vec<(u64, u32)>,
}

impl Side {
    fn new(join: &HashJoinExec, side: usize, rows: RecordBatch) -> Result<Self> {
        let keys = evaluate(&keys_of(join, side), &rows)?;
        Ok(Self { hashes: hashes(join, &keys)?, row_bytes: repeated_row_bytes(&rows), rows, keys })
    }
}

fn keys_of(join: &HashJoinExec, side: usize) -> Vec<PhysicalExprRef> {
    join.on().iter().map(|(built, probed)| Arc::clone([built, probed][side])).collect()
}

fn hashes(join: &HashJoinExec, keys: &[ArrayRef]) -> Result<Vec<(u64, u32)>> {
    let mut hashes = vec![0; keys[0].len()];
    create_hashes(keys, &RandomState::with_seed(0), &mut hashes)?;

    let nulls = null_keys(keys).filter(|_| join.null_equality() == NullEquality::NullEqualsNothing);
    let can_match = |(_, row): &(u64, u32)| nulls.as_ref().is_none_or(|nulls| nulls.is_valid(*row as usize));
    Ok(hashes.into_iter().zip(0..).filter(can_match).collect())
}

fn has_hot_key(join: &HashJoinExec, built: &Gathered) -> Result<bool> {
    let stride = built.rows.div_ceil(SAMPLE_ROWS);
    let mut sample = Vec::new();
    for batch in &built.batches {
        let picks = UInt32Array::from_iter_values((0..batch.num_rows() as u32).step_by(stride));
        let keys = arrow::compute::take_arrays(&evaluate(&keys_of(join, BUILT), batch)?, &picks, None)?;
        sample.extend(hashes(join, &keys)?.into_iter().map(|(hash, _)| hash));
    }

    sample.sort_unstable();
    Ok(sample
        .chunk_by(u64::eq)
        .any(|same| same.len() >= HOT_SAMPLES_MIN && same.len() * stride >= HOT_ROWS_MIN))
}

pub struct ExistenceJoin {
    join: Arc<HashJoinExec>,
    /// Its hashes are sorted.
    built: Side,
    probes: usize,
    /// Which build rows each probe that has ended has matched.
    ended: Mutex<Vec<Vec<bool>>>,
}

/// Pairs with equal hashes, which are tested a batch at a time.
struct Candidates<'a> {
    join: &'a HashJoinExec,
    sides: [&'a Side; 2],
    pairs: [Vec<u32>; 2],
    batch_size: usize,
    slices: TimeSlices,
}

impl Candidates<'_> {
    /// Says whether they are a batch now.
    fn push(&mut self, built: u32, probed: u32) -> bool {
        self.pairs[BUILT].push(built);
        self.pairs[PROBED].push(probed);
        self.pairs[BUILT].len() >= self.batch_size
    }

    /// Marks the rows of one side.
    async fn test(&mut self, side: usize, is_matched: &mut [bool]) -> Result<()> {
        self.slices.yield_if_due().await;
        let mut pairs =
            std::mem::take(&mut self.pairs).map(|rows| Arc::new(UInt32Array::from(rows)) as ArrayRef);
        for (built, probed) in self.sides[BUILT].keys.iter().zip(&self.sides[PROBED].keys) {
            let is_equal =
                not_distinct(&take(built, &pairs[BUILT], None)?, &take(probed, &pairs[PROBED], None)?)?;
            pairs = [filter(&pairs[BUILT], &is_equal)?, filter(&pairs[PROBED], &is_equal)?];
        }

        let mut matched = Arc::clone(&pairs[side]);
        if let Some(condition) = self.join.filter().filter(|_| !matched.is_empty()) {
            let arguments = joined(
                condition.schema(),
                condition.column_indices(),
                self.sides.map(|side| &side.rows),
                &pairs,
            )?;
            let holds = condition.expression().evaluate(&arguments)?.into_array(arguments.num_rows())?;
            matched = filter(&matched, holds.as_boolean())?;
        }

        let matched: &UInt32Array = matched.as_primitive();
        matched.values().iter().for_each(|row| is_matched[*row as usize] = true);
        Ok(())
    }
}

impl ExistenceJoin {
    /// `None` where DataFusion's join does as well. So many `probes` will share the build side.
    pub fn for_hot_keys(
        join: &Arc<HashJoinExec>,
        rows: &mut Gathered,
        probes: usize,
    ) -> Result<Option<Arc<Self>>> {
        let is_comparable = |(built, probed): &(PhysicalExprRef, PhysicalExprRef)| {
            built.data_type(&join.left().schema()).is_ok_and(|own| {
                // `<=>` has a boolean among its keys.
                let is_plain = own.is_string()
                    || own == arrow::datatypes::DataType::Boolean
                    || own.is_primitive() && !own.is_floating();
                is_plain && probed.data_type(&join.right().schema()).is_ok_and(|other| other == own)
            })
        };
        let suits =
            matches!(join.join_type(), LeftSemi | LeftAnti | LeftMark | RightSemi | RightAnti | RightMark)
                && !join.null_aware
                && join.on().iter().all(is_comparable);
        if !suits || rows.rows < HOT_ROWS_MIN || !has_hot_key(join, rows)? {
            return Ok(None);
        }

        let all = concat_batches(&join.left().schema(), &std::mem::take(&mut rows.batches))?;
        let mut built = Side::new(join, BUILT, all)?;
        built.hashes.sort_unstable();
        Ok(Some(Arc::new(Self { join: Arc::clone(join), built, probes, ended: Mutex::default() })))
    }

    pub fn probe(self: Arc<Self>, input: Batches, batch_size: usize) -> Batches {
        match self.join.join_type() {
            LeftSemi | LeftAnti | LeftMark => fallback::deferred(self.build_rows(input, batch_size)),
            _ => input.and_then(move |batch| Arc::clone(&self).probe_rows(batch, batch_size)).boxed(),
        }
    }

    fn candidates<'a>(&'a self, probed: &'a Side, batch_size: usize) -> Candidates<'a> {
        Candidates {
            join: &self.join,
            sides: [&self.built, probed],
            pairs: Default::default(),
            batch_size: rows_per_batch(self.built.row_bytes + probed.row_bytes, batch_size),
            slices: TimeSlices::default(),
        }
    }

    fn places_of(&self, hash: u64) -> Range<usize> {
        let hashes = &self.built.hashes;
        hashes.partition_point(|(own, _)| *own < hash)..hashes.partition_point(|(own, _)| *own <= hash)
    }

    /// In each round, a row without a match tries twice as many candidates.
    async fn probe_rows(self: Arc<Self>, batch: RecordBatch, batch_size: usize) -> Result<RecordBatch> {
        let probed = Side::new(&self.join, PROBED, batch)?;
        let mut candidates = self.candidates(&probed, batch_size);
        let mut is_matched = vec![false; probed.rows.num_rows()];
        let mut open = Vec::from_iter(probed.hashes.iter().map(|(hash, row)| (*row, self.places_of(*hash))));

        let mut tries = 1;
        while !open.is_empty() {
            for (row, places) in &mut open {
                for place in places.take(tries) {
                    if candidates.push(self.built.hashes[place].1, *row) {
                        candidates.test(PROBED, &mut is_matched).await?;
                    }
                }
            }
            candidates.test(PROBED, &mut is_matched).await?;
            open.retain(|(row, places)| !is_matched[*row as usize] && !places.is_empty());
            tries *= 2;
        }
        self.output(&probed.rows, is_matched.into())
    }

    /// The probe that ends last gives the rows.
    async fn build_rows(self: Arc<Self>, mut input: Batches, batch_size: usize) -> Result<Batches> {
        let count = self.built.rows.num_rows();
        let mut is_matched = vec![false; count];
        // Matched rows move to the front of their key's places. The first place has their number.
        let mut rows = Vec::from_iter(self.built.hashes.iter().map(|(_, row)| *row));
        let mut settled = vec![0u32; rows.len() + 1];

        while let Some(batch) = input.try_next().await? {
            let probed = Side::new(&self.join, PROBED, batch)?;
            let mut candidates = self.candidates(&probed, batch_size);
            for (hash, probe_row) in &probed.hashes {
                let Range { start, end } = self.places_of(*hash);
                for place in start + settled[start] as usize..end {
                    if is_matched[rows[place] as usize] {
                        rows.swap(place, start + settled[start] as usize);
                        settled[start] += 1;
                    } else if candidates.push(rows[place], *probe_row) {
                        candidates.test(BUILT, &mut is_matched).await?;
                    }
                }
            }
            candidates.test(BUILT, &mut is_matched).await?;
        }

        let Some(is_matched) = self.matched_by_all(is_matched) else { return Ok(stream::empty().boxed()) };
        let batch_size = rows_per_batch(self.built.row_bytes, batch_size);
        let batches = (0..count).step_by(batch_size).map(move |first| {
            let length = batch_size.min(count - first);
            self.output(&self.built.rows.slice(first, length), is_matched.slice(first, length))
        });
        Ok(stream::iter(batches).boxed())
    }

    /// `None` while other probes run.
    fn matched_by_all(&self, own: Vec<bool>) -> Option<BooleanArray> {
        let mut ended = self.ended.lock().unwrap_or_else(PoisonError::into_inner);
        let rows = 0..own.len();
        ended.push(own);
        (ended.len() == self.probes)
            .then(|| Vec::from_iter(rows.map(|row| ended.iter().any(|probe| probe[row]))).into())
    }

    fn output(&self, rows: &RecordBatch, is_matched: BooleanArray) -> Result<RecordBatch> {
        let (rows, mark) = match self.join.join_type() {
            LeftSemi | RightSemi => (filter_record_batch(rows, &is_matched)?, None),
            LeftAnti | RightAnti => (filter_record_batch(rows, &not(&is_matched)?)?, None),
            _ => (rows.clone(), Some(Arc::new(is_matched) as ArrayRef)),
        };

        let (_, mut columns, count) = rows.into_parts();
        columns.extend(mark);
        if let Some(projection) = &self.join.projection {
            columns = projection.iter().map(|at| Arc::clone(&columns[*at])).collect();
        }
        batch_of(&self.join.schema(), columns, count)
    }
}
