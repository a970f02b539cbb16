//! Factorization machines.

use super::linear::Gradient;
use super::{Instances, Pass};
use crate::random::unit_of;
use crate::vector::{sigmoid, softplus};
use crate::{Matrix, Result, VectorRef, add_scaled, dot};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Machine {
    pub intercept: f64,
    pub linear: Vec<f64>,
    /// A row for each feature.
    pub factors: Matrix,
}

impl Machine {
    /// `sums` becomes Σ xᵢ·vᵢ.
    pub(crate) fn margin(&self, features: VectorRef<'_>, sums: &mut Vec<f64>) -> f64 {
        sums.clear();
        sums.resize(self.factors.columns, 0.0);
        let mut squares = 0.0;
        for (at, value) in features.nonzeros() {
            let factors = self.factors.row(at);
            add_scaled(sums, value, factors);
            squares += value * value * dot(factors, factors);
        }
        self.intercept + features.dot(&self.linear) + 0.5 * (dot(sums, sums) - squares)
    }
}

/// The gradient's coefficients are the factors, and then the linear terms.
#[derive(Serialize, Deserialize)]
pub struct FactorizationLoss {
    pub machine: Machine,
    pub is_logistic: bool,
    /// The seed and the fraction of the mini-batch.
    pub batch: (u64, f64),
}

impl Pass for FactorizationLoss {
    type State = Gradient;

    fn update(&self, state: &mut Gradient, rows: &Instances<'_>) -> Result<()> {
        let factors = &self.machine.factors;
        let gradient = state.coefficients.sized(factors.values.len() + factors.rows);
        let ((by_factor, by_linear), mut sums) = (gradient.split_at_mut(factors.values.len()), Vec::new());
        for (row, vector) in rows.vectors_of(factors.rows)?.into_iter().enumerate() {
            if unit_of(self.batch.0, rows.ids[row]) >= self.batch.1 {
                continue;
            }
            let (margin, label) = (self.machine.margin(vector, &mut sums), rows.labels[row]);
            let (loss, slope) = match self.is_logistic {
                true => (softplus(margin) - label * margin, sigmoid(margin) - label),
                false => ((margin - label).powi(2), 2.0 * (margin - label)),
            };
            state.weight += 1.0;
            state.loss += loss;
            state.intercepts.sized(1)[0] += slope;
            vector.add_to(by_linear, slope);
            for (at, value) in vector.nonzeros() {
                let own = &mut by_factor[at * factors.columns..][..factors.columns];
                add_scaled(own, slope * value, &sums);
                add_scaled(own, -slope * value * value, factors.row(at));
            }
        }
        Ok(())
    }
}
