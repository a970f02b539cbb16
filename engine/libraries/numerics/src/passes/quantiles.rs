//! Approximate quantiles of each feature, by compacting sorted buffers (Manku, Rajagopalan and Lindsay). NaN counts as missing.

use super::{Instances, Pass, State};
use crate::{Result, same_size};
use serde::{Deserialize, Serialize};

#[derive(Serialize, Deserialize)]
pub struct Quantiles {
    pub relative_error: f64,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Sketch {
    capacity: usize,
    /// A value of level n stands for 2ⁿ.
    levels: Vec<Vec<f64>>,
    compactions: usize,
}

impl Sketch {
    fn add(&mut self, level: usize, values: impl IntoIterator<Item = f64>) {
        self.levels.resize(self.levels.len().max(level + 1), Vec::new());
        self.levels[level].extend(values);
        if self.levels[level].len() >= self.capacity {
            let mut full = std::mem::take(&mut self.levels[level]);
            full.sort_unstable_by(f64::total_cmp);
            if full.len() % 2 == 1 {
                self.levels[level].extend(full.pop());
            }
            self.compactions += 1;
            let kept: Vec<f64> = full.into_iter().skip(self.compactions % 2).step_by(2).collect();
            self.add(level + 1, kept);
        }
    }

    /// The value at the rank ⌈p·n⌉ for each p. `None` without values.
    pub fn quantiles(&self, probabilities: &[f64]) -> Option<Vec<f64>> {
        let weighted = self
            .levels
            .iter()
            .enumerate()
            .flat_map(|(level, all)| all.iter().map(move |value| (*value, 1u64 << level)));
        let mut ranks: Vec<(f64, u64)> = weighted.collect();
        ranks.sort_unstable_by(|one, other| one.0.total_cmp(&other.0));
        (1..ranks.len()).for_each(|at| ranks[at].1 += ranks[at - 1].1);
        let count = ranks.last()?.1 as f64;
        let at = |p: &f64| {
            ranks.partition_point(|(_, rank)| (*rank as f64) < (p * count).ceil()).min(ranks.len() - 1)
        };
        Some(probabilities.iter().map(|p| ranks[at(p)].0).collect())
    }
}

#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Sketches(pub Vec<Sketch>);

impl State for Sketches {
    fn merge(&mut self, other: Self) -> Result<()> {
        if self.0.is_empty() {
            *self = other;
        } else if !other.0.is_empty() {
            same_size(self.0.len(), other.0.len())?;
            for (own, other) in self.0.iter_mut().zip(other.0) {
                other.levels.into_iter().enumerate().for_each(|(level, values)| own.add(level, values));
            }
        }
        Ok(())
    }
}

impl Pass for Quantiles {
    type State = Sketches;

    fn update(&self, state: &mut Sketches, rows: &Instances<'_>) -> Result<()> {
        let vectors = rows.vectors()?;
        if let (Some(first), true) = (vectors.first(), state.0.is_empty()) {
            // Each level moves a rank by at most n / capacity, and there are fewer than 20 levels.
            let capacity = ((20.0 / self.relative_error) as usize).max(2000);
            state.0 = vec![Sketch { capacity, ..Sketch::default() }; first.size];
        }
        vectors.iter().try_for_each(|vector| same_size(state.0.len(), vector.size))?;
        for (at, sketch) in state.0.iter_mut().enumerate() {
            sketch.add(0, vectors.iter().map(|vector| vector.get(at)).filter(|value| !value.is_nan()));
        }
        Ok(())
    }
}
