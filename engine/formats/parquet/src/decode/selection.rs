//! The rows of a window that filters have left.

use arrow::buffer::BooleanBuffer;
use std::ops::Range;

/// Rows count from the window's first.
#[derive(Debug, Default)]
pub struct Selection {
    window: Range<usize>,
    /// Ascending. Means nothing while all rows are left.
    rows: Vec<u32>,
    is_all: bool,
}

impl Selection {
    /// Begins with all of these rows of a row group.
    pub fn reset(&mut self, window: Range<usize>) {
        (self.window, self.is_all) = (window, true);
    }

    pub fn window(&self) -> &Range<usize> {
        &self.window
    }

    pub fn len(&self) -> usize {
        if self.is_all { self.window.len() } else { self.rows.len() }
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Those that are left, counted from the row group's first.
    pub fn positions(&self) -> impl Iterator<Item = usize> {
        (0..self.len()).map(|at| self.window.start + if self.is_all { at } else { self.rows[at] as usize })
    }

    /// Those among `rows`; `None` for all of them.
    pub(super) fn within(&self, rows: &Range<usize>) -> Option<&[u32]> {
        let before = |end: usize| self.rows.partition_point(|row| (*row as usize) < end);
        (!self.is_all).then(|| &self.rows[before(rows.start)..before(rows.end)])
    }

    /// `passing` has a bit for each row that is left.
    pub fn keep(&mut self, passing: &BooleanBuffer) {
        let count = passing.count_set_bits();
        if count == self.len() {
            return;
        }
        if std::mem::take(&mut self.is_all) {
            self.rows.clear();
            self.rows.extend(passing.set_indices_u32());
        } else {
            for (to, from) in passing.set_indices().enumerate() {
                self.rows[to] = self.rows[from];
            }
            self.rows.truncate(count);
        }
    }

    /// Asks for each row's entry in `slots`. No branch depends on the answers, which a processor could not foresee.
    pub(super) fn keep_by(&mut self, slots: &[u32], passes: impl Fn(u32) -> bool) {
        let mut kept = 0usize;
        if self.is_all {
            self.rows.resize(slots.len(), 0);
            let rows = self.rows.as_mut_slice();
            for (row, slot) in slots.iter().enumerate() {
                rows[kept] = row as u32;
                kept = kept.wrapping_add(passes(*slot).into());
            }
        } else {
            let rows = self.rows.as_mut_slice();
            for at in 0..rows.len() {
                let row = rows[at];
                rows[kept] = row;
                kept = kept.wrapping_add(passes(slots[row as usize]).into());
            }
        }
        self.rows.truncate(kept);
        self.is_all = kept == slots.len();
    }
}
