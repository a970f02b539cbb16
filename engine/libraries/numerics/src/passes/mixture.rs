//! Gaussian mixtures, by expectation and maximization.

use super::{Instances, Pass, State, Sums};
use crate::vector::softmax;
use crate::{Matrix, Result, VectorRef, add_scaled, dot, invalid};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Gaussian {
    pub weight: f64,
    pub mean: Vec<f64>,
    pub covariance: Matrix,
    /// The root of the covariance's pseudo-inverse.
    whitening: Matrix,
    log_constant: f64,
}

impl Gaussian {
    pub fn new(weight: f64, mean: Vec<f64>, covariance: Matrix) -> Result<Self> {
        crate::same_size(mean.len(), covariance.rows)?;
        crate::same_size(mean.len(), covariance.columns)?;
        let (values, vectors) = covariance.eigen()?;
        let least = f64::EPSILON * values[0].max(0.0) * values.len() as f64;
        let rank = values.iter().filter(|value| **value > least).count();
        if rank == 0 {
            return invalid(
                "a Gaussian of the mixture has no variance; use a smaller k, or more distinct rows",
            );
        }
        let whitening = Matrix::from_fn(rank, mean.len(), |row, at| vectors[(row, at)] / values[row].sqrt());
        let log_determinant: f64 = values[..rank].iter().map(|value| value.ln()).sum();
        let log_constant = -0.5 * (mean.len() as f64 * std::f64::consts::TAU.ln() + log_determinant);
        Ok(Self { weight, mean, covariance, whitening, log_constant })
    }

    fn centre(&self, point: VectorRef<'_>, centred: &mut Vec<f64>) {
        centred.clear();
        centred.extend(self.mean.iter().map(|mean| -mean));
        point.add_to(centred, 1.0);
    }
}

/// Fills in the probability of each Gaussian, and returns the log-likelihood of the point.
pub(crate) fn responsibilities(
    gaussians: &[Gaussian],
    point: VectorRef<'_>,
    shares: &mut Vec<f64>,
    centred: &mut Vec<f64>,
) -> f64 {
    shares.clear();
    for gaussian in gaussians {
        gaussian.centre(point, centred);
        let distance: f64 = gaussian.whitening.iter_rows().map(|row| dot(row, centred).powi(2)).sum();
        let log = gaussian.weight.ln() + gaussian.log_constant - 0.5 * distance;
        // As in Spark, no Gaussian is quite impossible.
        shares.push(log.max(f64::EPSILON.ln()) + (-(log - f64::EPSILON.ln()).abs()).exp().ln_1p());
    }
    softmax(shares)
}

#[derive(Serialize, Deserialize)]
pub struct Expectation(pub Vec<Gaussian>);

#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Expected {
    pub log_likelihood: f64,
    /// For each Gaussian: its weight, and the first and second moments around its old mean.
    moments: Sums,
}

impl State for Expected {
    fn merge(&mut self, other: Self) -> Result<()> {
        self.log_likelihood += other.log_likelihood;
        self.moments.merge(other.moments)
    }
}

impl Expectation {
    fn size(&self) -> usize {
        self.0.first().map_or(0, |first| first.mean.len())
    }

    pub fn maximized(&self, expected: &Expected) -> Result<Vec<Gaussian>> {
        let size = self.size();
        let all = || expected.moments.0.chunks(1 + size + size * size);
        let total: f64 = all().map(|moments| moments[0]).sum();
        let next = |(old, moments): (&Gaussian, &[f64])| {
            let shift = |at: usize| moments[1 + at] / moments[0];
            let covariance = Matrix::from_fn(size, size, |i, j| {
                moments[1 + size + i * size + j] / moments[0] - shift(i) * shift(j)
            });
            Gaussian::new(
                moments[0] / total,
                (0..size).map(|at| old.mean[at] + shift(at)).collect(),
                covariance,
            )
        };
        self.0.iter().zip(all()).map(next).collect()
    }
}

impl Pass for Expectation {
    type State = Expected;

    fn update(&self, state: &mut Expected, rows: &Instances<'_>) -> Result<()> {
        let (size, mut shares, mut centred) = (self.size(), Vec::new(), Vec::new());
        let width = 1 + size + size * size;
        let moments = state.moments.sized(self.0.len() * width);
        for (point, weight) in rows.vectors_of(size)?.into_iter().zip(rows.weights) {
            state.log_likelihood += weight * responsibilities(&self.0, point, &mut shares, &mut centred);
            for ((gaussian, share), moments) in self.0.iter().zip(&shares).zip(moments.chunks_mut(width)) {
                gaussian.centre(point, &mut centred);
                moments[0] += weight * share;
                add_scaled(&mut moments[1..], weight * share, &centred);
                for (at, value) in centred.iter().enumerate() {
                    add_scaled(&mut moments[1 + size + at * size..], weight * share * value, &centred);
                }
            }
        }
        Ok(())
    }
}
