//! The Gram matrix of features and label, for least squares, correlations and PCA; and the statistics of a GLM.

use super::{Instances, Pass, State, Sums};
use crate::glm::Glm;
use crate::{Matrix, Result, invalid, same_size};
use serde::{Deserialize, Serialize};

pub const FEATURES_MAX: usize = 4096;
/// Of a block of rows that stays in the processor's cache.
const BLOCK_NUMBERS: usize = 1 << 15;

/// Σ w·zzᵀ for z = (features, 1, label) − `origin`. An origin among the rows keeps large means from cancelling the variances.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct GramSums {
    pub count: u64,
    origin: Vec<f64>,
    sums: Matrix,
}

impl GramSums {
    pub fn features(&self) -> usize {
        self.origin.len().saturating_sub(2)
    }

    pub fn weight(&self) -> f64 {
        if self.count == 0 { 0.0 } else { self.sums[(self.features(), self.features())] }
    }

    fn offset(&self, at: usize) -> f64 {
        self.sums[(at, self.features())] / self.weight()
    }

    /// The label is at `features() + 1`.
    pub fn mean(&self, at: usize) -> f64 {
        self.origin[at] + self.offset(at)
    }

    /// Of the population.
    pub fn covariance(&self, i: usize, j: usize) -> f64 {
        let moment = self.sums[(i, j)] / self.weight();
        let covariance = moment - self.offset(i) * self.offset(j);
        if covariance.abs() <= 1e-14 * moment.abs() { 0.0 } else { covariance }
    }

    pub fn correlation(&self, i: usize, j: usize) -> f64 {
        self.covariance(i, j) / (self.covariance(i, i) * self.covariance(j, j)).sqrt()
    }
}

impl State for GramSums {
    fn merge(&mut self, other: Self) -> Result<()> {
        if self.count == 0 {
            *self = other;
        } else if other.count > 0 {
            let one = self.features();
            same_size(one, other.features())?;
            let shift: Vec<f64> = other.origin.iter().zip(&self.origin).map(|(from, to)| from - to).collect();
            let (sums, weight) = (other.sums.row(one), other.weight());
            for i in 0..one + 2 {
                for j in 0..one + 2 {
                    let moved = shift[i] * sums[j] + sums[i] * shift[j] + weight * shift[i] * shift[j];
                    self.sums[(i, j)] += other.sums[(i, j)] + moved;
                }
            }
            self.count += other.count;
        }
        Ok(())
    }
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct GlmFit {
    pub glm: Glm,
    /// Empty for a model with only an intercept.
    pub coefficients: Vec<f64>,
    pub intercept: f64,
}

impl GlmFit {
    fn eta(&self, features: crate::VectorRef<'_>) -> Result<f64> {
        if self.coefficients.is_empty() {
            return Ok(self.intercept);
        }
        same_size(self.coefficients.len(), features.size)?;
        Ok(features.dot(&self.coefficients) + self.intercept)
    }
}

/// For a GLM the extra is the offset.
#[derive(Serialize, Deserialize)]
pub enum Gram {
    Plain,
    /// The first step of iteratively reweighted least squares.
    Initial(Glm),
    Reweighted(GlmFit),
}

impl Pass for Gram {
    type State = GramSums;

    fn update(&self, state: &mut GramSums, rows: &Instances<'_>) -> Result<()> {
        let mut block = Vec::new();
        for (row, vector) in rows.vectors()?.into_iter().enumerate() {
            let (y, weight, offset) = (rows.labels[row], rows.weights[row], rows.extras[row]);
            let (label, weight) = match self {
                Self::Plain => (y - offset, weight),
                Self::Initial(glm) => (glm.link.of(glm.family.initial_mean(y, weight)?) - offset, weight),
                Self::Reweighted(fit) => {
                    let eta = fit.eta(vector)?;
                    let mean = fit.glm.mean(eta + offset);
                    let slope = fit.glm.link.derivative(mean);
                    (eta + (y - mean) * slope, weight / (slope * slope * fit.glm.family.variance(mean)))
                }
            };
            let size = vector.size;
            if weight == 0.0 {
                continue;
            } else if size > FEATURES_MAX {
                return invalid(format!(
                    "this takes at most {FEATURES_MAX} features, not {size}; select fewer"
                ));
            } else if state.count == 0 {
                // Sparse rows have to stay sparse.
                state.origin = if vector.indices.is_none() { vector.to_dense() } else { vec![0.0; size] };
                state.origin.extend([0.0, label]);
                state.sums = Matrix::zeros(size + 2, size + 2);
            }
            same_size(state.features(), size)?;
            state.count += 1;
            let label = label - state.origin[size + 1];
            if 8 * vector.values.len() < size && state.origin[..size].iter().all(|value| *value == 0.0) {
                let entries: Vec<_> = vector.nonzeros().chain([(size, 1.0), (size + 1, label)]).collect();
                for (i, one) in &entries {
                    entries.iter().for_each(|(j, other)| state.sums[(*i, *j)] += weight * one * other);
                }
                continue;
            }
            let (root, from) = (weight.sqrt(), block.len());
            block.extend(state.origin[..size].iter().map(|origin| -origin).chain([1.0, label]));
            vector.add_to(&mut block[from..], 1.0);
            block[from..].iter_mut().for_each(|value| *value *= root);
            if block.len() >= BLOCK_NUMBERS.max(256 * size) {
                state.sums.add_gram(&block);
                block.clear();
            }
        }
        state.sums.add_gram(&block);
        Ok(())
    }
}

/// Gives the sums of: rows, weights, deviances, squared Pearson residuals, log-likelihoods, labels, offsets.
#[derive(Serialize, Deserialize)]
pub struct GlmStatistics {
    pub fit: GlmFit,
    pub dispersion: f64,
}

impl Pass for GlmStatistics {
    type State = Sums;

    fn update(&self, state: &mut Sums, rows: &Instances<'_>) -> Result<()> {
        let (sums, family) = (state.sized(7), self.fit.glm.family);
        for (row, vector) in rows.vectors()?.into_iter().enumerate() {
            let (y, weight, offset) = (rows.labels[row], rows.weights[row], rows.extras[row]);
            let mean = self.fit.glm.mean(self.fit.eta(vector)? + offset);
            let pearson = weight * (y - mean).powi(2) / family.variance(mean);
            let likelihood = family.log_likelihood(y, mean, weight, self.dispersion);
            let terms = [
                1.0,
                weight,
                family.deviance(y, mean, weight),
                pearson,
                likelihood,
                weight * y,
                weight * offset,
            ];
            crate::add_scaled(sums, 1.0, &terms);
        }
        Ok(())
    }
}
