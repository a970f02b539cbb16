//! What the driver does with a query's rows before the client gets them.

use crate::show::Drawing;
use arrow::record_batch::RecordBatch;
use firesteel_spark_tree::Condition;

/// The last step of a query, which needs all its rows in one place.
#[derive(Debug, Clone, PartialEq)]
pub enum Finish {
    /// None: rows go out as they come.
    Stream,
    /// `tail`: the last rows.
    Last(usize),
    /// `show`: one text of them all.
    Draw(Drawing),
}

impl Finish {
    /// Adds the plan's next rows to those that are still needed.
    pub fn gather(&self, kept: &mut Vec<RecordBatch>, batch: RecordBatch) {
        kept.push(batch);
        if let Self::Last(count) = self {
            let mut excess = kept.iter().map(RecordBatch::num_rows).sum::<usize>().saturating_sub(*count);
            kept.retain_mut(|batch| {
                let skipped = excess.min(batch.num_rows());
                excess -= skipped;
                *batch = batch.slice(skipped, batch.num_rows() - skipped);
                batch.num_rows() > 0
            });
        }
    }

    /// Takes what was [gathered](Self::gather), and gives the rows that the client was told of.
    pub fn apply(&self, kept: Vec<RecordBatch>) -> Result<Vec<RecordBatch>, Condition> {
        match self {
            Self::Stream | Self::Last(_) => Ok(kept),
            Self::Draw(drawing) => Ok(vec![drawing.draw(&kept)?]),
        }
    }
}
