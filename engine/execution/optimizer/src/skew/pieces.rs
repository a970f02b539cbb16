//! Cuts a window partition into ranges of its order. Peers stay together.
//!
//! A piece also gets copies of the rows around it that its frames reach. The sample's rows are real ones, so there are at least
//! as many rows between two keys as the sample has.

use datafusion::arrow::array::{ArrayRef, RecordBatch};
use datafusion::common::ScalarValue;
use datafusion::error::Result;
use firesteel_operators::{RangeKey, encoded_keys};
use std::ops::Range;

/// Longer order keys are cut by their beginning.
const CUT_BYTES_MAX: usize = 128;
/// With their copies, the pieces have at most so many times the rows.
const GROWTH_MAX: f64 = 1.5;

/// How far frames reach to one side, unless they reach to the partition's end.
#[derive(Debug, Clone, Default)]
pub struct Reach {
    pub rows: usize,
    /// Of `RANGE`, which has one order key.
    pub distances: Vec<ScalarValue>,
}

/// A place in the order.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Cut {
    /// Before this key in Arrow's row format.
    Before(Vec<u8>),
    End,
}

pub const START: Cut = Cut::Before(Vec::new());

pub struct Piece {
    pub own: Range<Cut>,
    /// With the copies.
    pub seen: Range<Cut>,
}

/// The sampled rows of one partition.
pub struct SortedSample<'a> {
    order: &'a [RangeKey],
    first_key: &'a ArrayRef,
    /// With its index in `first_key`.
    rows: Vec<(Cut, usize)>,
}

impl<'a> SortedSample<'a> {
    pub fn new(sample: &'a RecordBatch, rows: &[usize], order: &'a [RangeKey]) -> Result<Self> {
        let keys = encoded_keys(order, sample)?;
        let cut =
            |row: usize| Cut::Before(keys.row(row).data().iter().copied().take(CUT_BYTES_MAX).collect());
        let mut rows: Vec<_> = rows.iter().map(|row| (cut(*row), *row)).collect();
        rows.sort_unstable();

        Ok(Self { order, first_key: sample.column(sample.schema_ref().index_of(&order[0].column)?), rows })
    }

    /// Fewer than `count` where frames are wide, or many rows are peers.
    pub fn pieces(&self, mut count: usize, reach: &[Reach; 2]) -> Vec<Piece> {
        let all = self.rows.len();
        loop {
            let first_peer = |piece: usize| self.rows_before(&self.rows[piece * all / count].0);
            let mut starts: Vec<_> = (0..count).map(first_peer).chain([all]).collect();
            starts.dedup();

            let pieces: Vec<_> = starts.windows(2).map(|ends| self.piece(ends[0]..ends[1], reach)).collect();
            let seen: usize = pieces
                .iter()
                .map(|piece| self.rows_before(&piece.seen.end) - self.rows_before(&piece.seen.start))
                .sum();
            if seen as f64 <= GROWTH_MAX * all as f64 {
                return pieces;
            }
            count /= 2;
        }
    }

    fn rows_before(&self, cut: &Cut) -> usize {
        self.rows.partition_point(|(own, _)| own < cut)
    }

    fn cut_before(&self, row: usize) -> Cut {
        if row == 0 { START } else { self.rows.get(row).map_or(Cut::End, |(cut, _)| cut.clone()) }
    }

    fn piece(&self, rows: Range<usize>, [behind, ahead]: &[Reach; 2]) -> Piece {
        let start = self.cut_before(rows.start.saturating_sub(behind.rows));
        let starts =
            behind.distances.iter().map(|distance| self.moved(rows.start, distance, false).unwrap_or(START));

        let last = self.rows.get((rows.end - 1).saturating_add(ahead.rows));
        let end = last
            .map_or(Cut::End, |(last, _)| self.cut_before(self.rows.partition_point(|(own, _)| own <= last)));
        let ends =
            ahead.distances.iter().map(|distance| self.moved(rows.end, distance, true).unwrap_or(Cut::End));

        Piece {
            own: self.cut_before(rows.start)..self.cut_before(rows.end),
            seen: starts.fold(start, Cut::min)..ends.fold(end, Cut::max),
        }
    }

    /// The end of a row's `RANGE` frame, or its start. `None` beyond the key's type.
    fn moved(&self, row: usize, distance: &ScalarValue, is_end: bool) -> Option<Cut> {
        let [key] = self.order else { return None };
        let value = ScalarValue::try_from_array(self.first_key, self.rows.get(row)?.1).ok()?;
        let moved =
            if is_end == key.descending { value.sub_checked(distance) } else { value.add_checked(distance) };
        let moved = moved.ok()?.cast_to(self.first_key.data_type()).ok()?.to_array().ok()?;

        let batch = RecordBatch::try_from_iter([(&key.column, moved)]).ok()?;
        let mut bytes = encoded_keys(self.order, &batch).ok()?.row(0).data().to_vec();
        bytes.extend(is_end.then_some(0));
        Some(Cut::Before(bytes))
    }
}
