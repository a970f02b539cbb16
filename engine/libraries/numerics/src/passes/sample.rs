//! A uniform sample of a fixed size: the rows that have drawn the smallest numbers.

use super::{Instances, Pass, State};
use crate::random::unit_of;
use crate::{Result, Vector};
use serde::{Deserialize, Serialize};

#[derive(Serialize, Deserialize)]
pub struct Sample {
    pub size: usize,
    pub seed: u64,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct SampledRow {
    draw: f64,
    pub features: Vector,
    pub weight: f64,
}

#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Sampled {
    size: usize,
    /// No row above this draw is among the smallest.
    bound: Option<f64>,
    pub rows: Vec<SampledRow>,
}

impl Sampled {
    fn trim(&mut self) {
        self.rows.sort_by(|one, other| one.draw.total_cmp(&other.draw));
        self.bound = self.rows.get(self.size).map(|row| row.draw).or(self.bound);
        self.rows.truncate(self.size);
    }
}

impl State for Sampled {
    fn merge(&mut self, other: Self) -> Result<()> {
        self.size = self.size.max(other.size);
        self.rows.extend(other.rows);
        self.trim();
        Ok(())
    }
}

impl Pass for Sample {
    type State = Sampled;

    fn update(&self, state: &mut Sampled, rows: &Instances<'_>) -> Result<()> {
        state.size = self.size;
        for (row, vector) in rows.vectors()?.into_iter().enumerate() {
            let (draw, weight) = (unit_of(self.seed, rows.ids[row]), rows.weights[row]);
            if weight > 0.0 && state.bound.is_none_or(|bound| draw < bound) {
                state.rows.push(SampledRow { draw, features: vector.to_owned(), weight });
                if state.rows.len() > 2 * self.size {
                    state.trim();
                }
            }
        }
        Ok(())
    }

    fn finish(&self, state: &mut Sampled) {
        state.trim();
    }
}
