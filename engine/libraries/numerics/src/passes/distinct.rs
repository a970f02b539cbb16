//! How often each value of each feature occurs with each label.

use super::{Instances, Pass, State};
use crate::{Result, same_size};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

#[derive(Serialize, Deserialize)]
pub struct ValueCounts {
    /// A feature with more pairs of a value other than 0 and a label is not counted further.
    pub pairs_max: usize,
}

/// By the bits of the numbers.
type Counts = BTreeMap<(u64, u64), u64>;

#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Contingency {
    pairs_max: usize,
    labels: BTreeMap<u64, u64>,
    nonzeros: Vec<Counts>,
}

impl Contingency {
    pub fn features(&self) -> Option<usize> {
        (!self.labels.is_empty()).then_some(self.nonzeros.len())
    }

    /// Value, label and count of each cell that is not empty. `None` if there are too many.
    pub fn cells(&self, feature: usize) -> Option<Vec<(f64, f64, u64)>> {
        let (counts, mut zeros) = (&self.nonzeros[feature], self.labels.clone());
        counts.iter().for_each(|((_, label), count)| *zeros.entry(*label).or_default() -= count);
        let zeros =
            zeros.into_iter().filter(|(_, count)| *count > 0).map(|(label, count)| ((0, label), count));
        let cells = zeros.chain(counts.iter().map(|(pair, count)| (*pair, *count)));
        let cell = |((value, label), count)| (f64::from_bits(value), f64::from_bits(label), count);
        (counts.len() <= self.pairs_max).then(|| cells.map(cell).collect())
    }

    /// Pearson's statistic and its degrees of freedom.
    pub fn chi_squared(&self, feature: usize) -> Option<(f64, usize)> {
        let (cells, mut by_value) = (self.cells(feature)?, BTreeMap::<u64, u64>::new());
        cells.iter().for_each(|(value, _, count)| *by_value.entry(value.to_bits()).or_default() += count);
        let total = self.labels.values().sum::<u64>() as f64;
        let (mut statistic, mut expected_in_empty) = (0.0, total);
        for (value, label, count) in &cells {
            let expected = by_value[&value.to_bits()] as f64 * self.labels[&label.to_bits()] as f64 / total;
            statistic += (*count as f64 - expected).powi(2) / expected;
            expected_in_empty -= expected;
        }
        let is_full = cells.len() == by_value.len() * self.labels.len();
        Some((
            statistic + if is_full { 0.0 } else { expected_in_empty },
            (by_value.len() - 1) * (self.labels.len() - 1),
        ))
    }
}

impl State for Contingency {
    fn merge(&mut self, other: Self) -> Result<()> {
        if self.labels.is_empty() {
            *self = other;
        } else if !other.labels.is_empty() {
            same_size(self.nonzeros.len(), other.nonzeros.len())?;
            other
                .labels
                .into_iter()
                .for_each(|(label, count)| *self.labels.entry(label).or_default() += count);
            for (own, other) in self.nonzeros.iter_mut().zip(other.nonzeros) {
                other.into_iter().for_each(|(pair, count)| *own.entry(pair).or_default() += count);
            }
        }
        Ok(())
    }
}

impl Pass for ValueCounts {
    type State = Contingency;

    fn update(&self, state: &mut Contingency, rows: &Instances<'_>) -> Result<()> {
        state.pairs_max = self.pairs_max;
        for (vector, label) in rows.vectors()?.into_iter().zip(rows.labels) {
            if state.labels.is_empty() {
                state.nonzeros = vec![Counts::new(); vector.size];
            }
            same_size(state.nonzeros.len(), vector.size)?;
            let label = (label + 0.0).to_bits();
            *state.labels.entry(label).or_default() += 1;
            for (at, value) in vector.nonzeros() {
                if state.nonzeros[at].len() <= self.pairs_max {
                    *state.nonzeros[at].entry((value.to_bits(), label)).or_default() += 1;
                }
            }
        }
        Ok(())
    }
}
