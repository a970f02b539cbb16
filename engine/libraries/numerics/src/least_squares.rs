//! Weighted least squares from a Gram matrix: by Cholesky, or by OWL-QN where there is an L1 penalty or no unique solution.

use crate::optimize::{Constraint, Lbfgs, Objective};
use crate::passes::gram::GramSums;
use crate::{Matrix, Result, dot, invalid};
use std::convert::Infallible;

#[derive(Debug, Clone, Copy)]
pub struct LeastSquares {
    pub fits_intercept: bool,
    pub penalty: f64,
    pub l1_share: f64,
    pub standardizes_features: bool,
    pub standardizes_label: bool,
    pub iterations_max: usize,
    pub tolerance: f64,
}

#[derive(Debug, Clone, Default)]
pub struct Solution {
    pub coefficients: Vec<f64>,
    pub intercept: f64,
    /// The diagonal of (XᵀWX)⁻¹, the intercept last, if Cholesky has solved it.
    pub inverse_diagonal: Option<Vec<f64>>,
    pub history: Vec<f64>,
}

/// ½·constant − b·x + ½·xᵀAx
struct Quadratic {
    a: Matrix,
    b: Vec<f64>,
    constant: f64,
}

impl Objective for Quadratic {
    type Error = Infallible;

    fn evaluate(&mut self, x: &[f64]) -> std::result::Result<(f64, Vec<f64>), Infallible> {
        let gradient: Vec<f64> = self.a.iter_rows().zip(&self.b).map(|(row, b)| dot(row, x) - b).collect();
        Ok((0.5 * (self.constant - dot(&self.b, x) + dot(&gradient, x)), gradient))
    }
}

impl LeastSquares {
    pub fn solve(&self, sums: &GramSums) -> Result<Solution> {
        let (size, weight) = (sums.features(), sums.weight());
        if weight <= 0.0 {
            return invalid("the training data has no rows, or their weights are all 0");
        }
        let (label, label_mean) = (size + 1, sums.mean(size + 1));
        let deviation = |at: usize| sums.covariance(at, at).max(0.0).sqrt();
        if deviation(label) == 0.0 && (self.fits_intercept || label_mean == 0.0) {
            let (coefficients, history) = (vec![0.0; size], vec![0.0]);
            return Ok(Solution { coefficients, intercept: label_mean, inverse_diagonal: None, history });
        }
        if deviation(label) == 0.0 && self.penalty > 0.0 && self.standardizes_label {
            return invalid(
                "the label is constant, so a penalty cannot be scaled; set regParam=0, or fitIntercept",
            );
        }
        let label_scale = if deviation(label) == 0.0 { label_mean.abs() } else { deviation(label) };
        let scales: Vec<f64> =
            (0..size).map(deviation).map(|own| if own > 0.0 { 1.0 / own } else { 0.0 }).collect();
        // With an intercept the problem is that of the centred data.
        let moment =
            |i, j| sums.covariance(i, j) + f64::from(!self.fits_intercept) * sums.mean(i) * sums.mean(j);
        let mut problem = Quadratic {
            a: Matrix::from_fn(size, size, |i, j| moment(i, j) * scales[i] * scales[j]),
            b: (0..size).map(|at| moment(at, label) * scales[at] / label_scale).collect(),
            constant: moment(label, label) / label_scale.powi(2),
        };
        let penalty = self.penalty / label_scale;
        let unit = |at: usize| if self.standardizes_features { 1.0 } else { scales[at] };
        let l2 = penalty * (1.0 - self.l1_share) * if self.standardizes_label { 1.0 } else { label_scale };
        (0..size).for_each(|at| problem.a[(at, at)] += l2 * unit(at).powi(2));
        let l1 = penalty * self.l1_share;
        let (x, inverse_diagonal, history) = match (l1 == 0.0).then(|| problem.a.cholesky()).flatten() {
            Some(factor) => {
                let mut diagonal = factor.inverse_diagonal();
                diagonal.iter_mut().zip(&scales).for_each(|(value, scale)| *value *= scale * scale / weight);
                let means: Vec<f64> = (0..size).map(|at| sums.mean(at) * scales[at]).collect();
                diagonal
                    .extend(self.fits_intercept.then(|| (1.0 + dot(&means, &factor.solve(&means))) / weight));
                (factor.solve(&problem.b), Some(diagonal), vec![0.0])
            }
            None => {
                let weights = || Constraint::L1((0..size).map(|at| l1 * unit(at)).collect());
                let constraint = if l1 == 0.0 { Constraint::None } else { weights() };
                let optimizer =
                    Lbfgs { iterations_max: self.iterations_max, tolerance: self.tolerance, constraint };
                let Ok(minimum) = optimizer.minimize(&mut problem, vec![0.0; size]);
                (minimum.x, None, minimum.history)
            }
        };
        let coefficients: Vec<f64> =
            x.iter().zip(&scales).map(|(x, scale)| x * scale * label_scale).collect();
        let explained: f64 = coefficients.iter().enumerate().map(|(at, value)| value * sums.mean(at)).sum();
        let intercept = if self.fits_intercept { label_mean - explained } else { 0.0 };
        Ok(Solution { coefficients, intercept, inverse_diagonal, history })
    }
}
