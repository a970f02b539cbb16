//! Loss and gradient of linear models.

use super::{Instances, Pass, State, Sums};
use crate::vector::softmax;
use crate::{Matrix, Result};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
pub enum Loss {
    /// Against the label times this factor.
    Squared(f64),
    /// With its epsilon. The scale is σ.
    Huber(f64),
    Logistic,
    Multinomial,
    Hinge,
    /// Weibull's, with the censor as the extra. The scale is ln σ.
    Survival,
}

#[derive(Serialize, Deserialize)]
pub struct LinearLoss {
    pub loss: Loss,
    /// A row for each margin.
    pub coefficients: Matrix,
    pub intercepts: Vec<f64>,
    pub scale: f64,
}

/// Weighted sums over the rows.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Gradient {
    pub weight: f64,
    pub loss: f64,
    pub scale: f64,
    pub intercepts: Sums,
    pub coefficients: Sums,
}

impl State for Gradient {
    fn merge(&mut self, other: Self) -> Result<()> {
        (self.weight, self.loss, self.scale) =
            (self.weight + other.weight, self.loss + other.loss, self.scale + other.scale);
        self.intercepts.merge(other.intercepts)?;
        self.coefficients.merge(other.coefficients)
    }
}

impl LinearLoss {
    /// The loss and its derivative by the scale. The margins become the derivatives by them.
    #[inline]
    fn at(&self, margins: &mut [f64], label: f64, extra: f64) -> (f64, f64) {
        let (margin, sigma) = (margins[0], self.scale);
        let (loss, slope, by_scale) = match self.loss {
            Loss::Multinomial => {
                let own = margins[label as usize];
                let loss = softmax(margins) - own;
                margins[label as usize] -= 1.0;
                return (loss, 0.0);
            }
            Loss::Squared(factor) => (0.5 * (margin - label * factor).powi(2), margin - label * factor, 0.0),
            Loss::Huber(epsilon) if (label - margin).abs() <= sigma * epsilon => {
                let scaled = (label - margin) / sigma;
                (0.5 * sigma * (1.0 + scaled * scaled), -scaled, 0.5 * (1.0 - scaled * scaled))
            }
            Loss::Huber(epsilon) => {
                let by_scale = 0.5 * (1.0 - epsilon * epsilon);
                (
                    sigma * by_scale + epsilon * (label - margin).abs(),
                    epsilon.copysign(margin - label),
                    by_scale,
                )
            }
            Loss::Logistic => {
                let small = (-margin.abs()).exp();
                let probability = if margin > 0.0 { 1.0 } else { small } / (1.0 + small);
                (margin.max(0.0) + small.ln_1p() - label * margin, probability - label, 0.0)
            }
            Loss::Hinge => match 2.0 * label - 1.0 {
                sign if sign * margin < 1.0 => (1.0 - sign * margin, -sign, 0.0),
                _ => (0.0, 0.0, 0.0),
            },
            Loss::Survival => {
                let residual = (label.ln() - margin) / sigma.exp();
                let pull = extra - residual.exp();
                (extra * (sigma - residual) + residual.exp(), pull / sigma.exp(), extra + pull * residual)
            }
        };
        margins[0] = slope;
        (loss, by_scale)
    }
}

impl Pass for LinearLoss {
    type State = Gradient;

    fn update(&self, state: &mut Gradient, rows: &Instances<'_>) -> Result<()> {
        let (outputs, size) = (self.coefficients.rows, self.coefficients.columns);
        let (intercepts, coefficients) =
            (state.intercepts.sized(outputs), state.coefficients.sized(outputs * size));
        let mut margins = vec![0.0; outputs];
        for (row, vector) in rows.vectors_of(size)?.into_iter().enumerate() {
            let weight = rows.weights[row];
            if weight == 0.0 {
                continue;
            }
            for (at, margin) in margins.iter_mut().enumerate() {
                *margin = vector.dot(self.coefficients.row(at)) + self.intercepts[at];
            }
            let (loss, by_scale) = self.at(&mut margins, rows.labels[row], rows.extras[row]);
            state.weight += weight;
            state.loss += weight * loss;
            state.scale += weight * by_scale;
            for (at, slope) in margins.iter().enumerate() {
                intercepts[at] += weight * slope;
                vector.add_to(&mut coefficients[at * size..][..size], weight * slope);
            }
        }
        Ok(())
    }
}
