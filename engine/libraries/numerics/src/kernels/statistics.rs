//! The metrics of `Summarizer`.

use crate::columns::{VectorsBuilder, mistyped};
use crate::passes::Registered;
use crate::passes::moments::Moments;
use crate::{Result, invalid};
use arrow::array::{ArrayRef, AsArray, Int64Array};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Statistic {
    Count,
    Mean,
    Sum,
    Variance,
    Std,
    Nonzeros,
    Max,
    Min,
    NormL2,
    NormL1,
}

impl Statistic {
    pub(super) fn apply(self, states: &ArrayRef) -> Result<ArrayRef> {
        let (mut counts, mut built) = (Vec::new(), VectorsBuilder::default());
        for states in states.as_binary_opt::<i32>().ok_or_else(|| mistyped("states"))? {
            let summary = Moments::merged(states.unwrap_or_default())?.features;
            counts.push(summary.count.cast_signed());
            built.dense(match self {
                Self::Count => continue,
                _ if summary.count == 0 => return invalid("Summarizer has no row to summarize"),
                Self::Mean => summary.mean(),
                Self::Sum => summary.sum(),
                Self::Variance => summary.variance(),
                Self::Std => summary.std(),
                Self::Nonzeros => summary.nonzeros(),
                Self::Max => summary.max(),
                Self::Min => summary.min(),
                Self::NormL2 => summary.squares().into_iter().map(f64::sqrt).collect(),
                Self::NormL1 => summary.magnitudes(),
            });
        }
        if self == Self::Count { Ok(Arc::new(Int64Array::from(counts))) } else { built.finish() }
    }
}
