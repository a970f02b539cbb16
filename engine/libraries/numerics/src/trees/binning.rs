//! The candidate thresholds of each feature, and rows as the numbers of their bins.

use super::{Test, Tree};
use crate::columns::{mistyped, present_vectors};
use crate::passes::sample::SampledRow;
use crate::{Result, invalid, same_size};
use arrow::array::{ArrayRef, AsArray, BinaryBuilder};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum FeatureBins {
    /// A bin ends with each threshold.
    Continuous(Vec<f64>),
    Categories(usize),
}

impl FeatureBins {
    pub fn count(&self) -> usize {
        match self {
            Self::Continuous(thresholds) => thresholds.len() + 1,
            Self::Categories(count) => *count,
        }
    }
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Binning(pub Vec<FeatureBins>);

impl Binning {
    /// `arities` has the number of categories of the features that have any.
    pub fn of(sample: &[SampledRow], arities: &[Option<usize>], bins_max: usize) -> Self {
        let mut columns = vec![Vec::new(); arities.len()];
        for row in sample {
            row.features.view().nonzeros().for_each(|(at, value)| columns[at].push((value, row.weight)));
        }
        let total: f64 = sample.iter().map(|row| row.weight).sum();
        let bins = |(mut values, arity): (Vec<(f64, f64)>, &Option<usize>)| {
            if values.len() < sample.len() {
                values.push((0.0, total - values.iter().map(|(_, weight)| weight).sum::<f64>()));
            }
            arity.map_or_else(
                || FeatureBins::Continuous(thresholds(values, total, bins_max)),
                FeatureBins::Categories,
            )
        };
        Self(columns.into_iter().zip(arities).map(bins).collect())
    }

    /// For each row a byte for each feature, or two if one has more than 256 bins.
    pub(crate) fn apply(&self, features: &ArrayRef) -> Result<ArrayRef> {
        let width = if self.0.iter().any(|bins| bins.count() > 256) { 2 } else { 1 };
        let vectors = present_vectors(features)?;
        if vectors.len() * width * self.0.len() > i32::MAX as usize {
            return invalid(format!("{} features are too many for trees; select fewer", self.0.len()));
        }
        let (mut rows, mut bytes) = (BinaryBuilder::new(), Vec::new());
        for vector in vectors {
            same_size(self.0.len(), vector.size)?;
            bytes.clear();
            for (at, bins) in self.0.iter().enumerate() {
                let bin = match (bins, vector.get(at)) {
                    (FeatureBins::Continuous(thresholds), value) => {
                        thresholds.partition_point(|own| *own < value)
                    }
                    (FeatureBins::Categories(count), value) if (0.0..*count as f64).contains(&value) => {
                        value as usize
                    }
                    (FeatureBins::Categories(count), value) => {
                        return invalid(format!(
                            "the feature {at} has {count} categories, and a row has the value {value}"
                        ));
                    }
                };
                bytes.extend(&(bin as u16).to_le_bytes()[..width]);
            }
            rows.append_value(&bytes);
        }
        Ok(Arc::new(rows.finish()))
    }

    /// A tree over bins becomes one over the features.
    pub fn restored(&self, mut tree: Tree) -> Tree {
        for split in tree.0.iter_mut().filter_map(|node| node.split.as_mut()) {
            if let (Test::Threshold(bin), FeatureBins::Continuous(thresholds)) =
                (&mut split.test, &self.0[split.feature])
            {
                *bin = thresholds[*bin as usize];
            }
        }
        tree
    }
}

/// Midway between values, so that the bins weigh about the same.
fn thresholds(mut values: Vec<(f64, f64)>, total: f64, bins_max: usize) -> Vec<f64> {
    values.sort_by(|one, other| one.0.total_cmp(&other.0));
    values.dedup_by(|next, kept| (next.0 == kept.0).then(|| kept.1 += next.1).is_some());
    let stride = total / bins_max as f64;
    let (mut below, mut target, mut found) = (0.0, stride, Vec::new());
    for pair in values.windows(2) {
        below += pair[0].1;
        if values.len() <= bins_max || (below - target).abs() < (below + pair[1].1 - target).abs() {
            found.push((pair[0].0 + pair[1].0) / 2.0);
            target += stride;
        }
    }
    found
}

/// The bins of a batch, row by row.
pub(crate) fn unpacked(column: &ArrayRef, features: usize) -> Result<Vec<u16>> {
    let column = arrow::compute::cast(column, &arrow::datatypes::DataType::Binary)?;
    let mut bins = Vec::with_capacity(column.len() * features);
    for bytes in column.as_binary::<i32>() {
        match bytes.unwrap_or_default() {
            bytes if bytes.len() == features => bins.extend(bytes.iter().copied().map(u16::from)),
            bytes if bytes.len() == 2 * features => {
                bins.extend(bytes.as_chunks().0.iter().copied().map(u16::from_le_bytes))
            }
            _ => return Err(mistyped("bins")),
        }
    }
    Ok(bins)
}
