//! Fitting linear models by L-BFGS, and any model by gradient descent.
//!
//! The optimizer works on features of unit variance. Executors see the features as they are, with coefficients converted for them.

use crate::dataset::Dataset;
use crate::params::Params;
use crate::{Error, Host, Result};
use firesteel_numerics::optimize::{Constraint, Lbfgs, Minimum, Objective};
use firesteel_numerics::passes::linear::{LinearLoss, Loss};
use firesteel_numerics::passes::moments::Summary;
use firesteel_numerics::{Matrix, dot, norm};

/// The coordinates are the coefficients of each output, then the intercepts if they are free, then the scale if the loss has one.
pub struct LinearProblem<'a> {
    dataset: &'a Dataset<'a>,
    loss: Loss,
    pub outputs: usize,
    /// 1 / deviation, or 0 for a constant feature.
    pub scales: Vec<f64>,
    /// What is taken from the scaled features, so that the intercept converges faster.
    pub centre: Vec<f64>,
    /// The intercept of the centred problem, where it is no coordinate.
    pub fixed_intercept: Option<f64>,
    /// For each feature: 1 if the penalties count its scaled coefficient, else its scale.
    units: Vec<f64>,
    pub l2: f64,
}

impl<'a> LinearProblem<'a> {
    pub fn new(
        dataset: &'a Dataset<'a>,
        params: &Params,
        features: &Summary,
        loss: Loss,
        outputs: usize,
    ) -> Result<Self> {
        let scales: Vec<f64> =
            features.std().into_iter().map(|std| if std > 0.0 { 1.0 / std } else { 0.0 }).collect();
        let (has_intercept, standardizes) =
            (params.flag("fitIntercept")?, params.flag("standardization").unwrap_or(true));
        let centre = features
            .mean()
            .iter()
            .zip(&scales)
            .map(|(mean, scale)| if has_intercept { mean * scale } else { 0.0 })
            .collect();
        let units = if standardizes { vec![1.0; scales.len()] } else { scales.clone() };
        Ok(Self {
            dataset,
            loss,
            outputs,
            scales,
            centre,
            fixed_intercept: (!has_intercept).then_some(0.0),
            units,
            l2: 0.0,
        })
    }

    pub fn coefficient_count(&self) -> usize {
        self.outputs * self.scales.len()
    }

    fn has_scale(&self) -> bool {
        matches!(self.loss, Loss::Huber(_) | Loss::Survival)
    }

    pub fn dimension(&self) -> usize {
        self.coefficient_count()
            + self.fixed_intercept.map_or(self.outputs, |_| 0)
            + usize::from(self.has_scale())
    }

    pub fn l1(&self, penalty: f64) -> Constraint {
        let mut weights: Vec<f64> =
            self.units.repeat(self.outputs).into_iter().map(|unit| penalty * unit).collect();
        weights.resize(self.dimension(), 0.0);
        Constraint::L1(weights)
    }

    /// The model at a point, over the features as they are.
    pub fn model(&self, x: &[f64]) -> LinearLoss {
        let size = self.scales.len();
        let intercept = |output: usize| {
            self.fixed_intercept.unwrap_or_else(|| x[self.coefficient_count() + output])
                - dot(&x[output * size..][..size], &self.centre)
        };
        LinearLoss {
            loss: self.loss,
            coefficients: Matrix::from_fn(self.outputs, size, |output, at| {
                x[output * size + at] * self.scales[at]
            }),
            intercepts: (0..self.outputs).map(intercept).collect(),
            scale: x.last().copied().filter(|_| self.has_scale()).unwrap_or(1.0),
        }
    }

    fn evaluate(&self, x: &[f64]) -> Result<(f64, Vec<f64>)> {
        let sums = self.dataset.run(&self.model(x))?;
        if sums.weight == 0.0 {
            return Err(Error::no_rows());
        }
        let (size, mut value, mut gradient) = (self.scales.len(), sums.loss / sums.weight, Vec::new());
        for (at, sum) in sums.coefficients.0.iter().enumerate() {
            let (feature, penalty) = (at % size, self.l2 * self.units[at % size].powi(2) * x[at]);
            value += 0.5 * penalty * x[at];
            gradient.push(
                (sum * self.scales[feature] - self.centre[feature] * sums.intercepts.0[at / size])
                    / sums.weight
                    + penalty,
            );
        }
        gradient.extend(
            sums.intercepts.0.iter().filter(|_| self.fixed_intercept.is_none()).map(|sum| sum / sums.weight),
        );
        gradient.extend(self.has_scale().then_some(sums.scale / sums.weight));
        Ok((value, gradient))
    }

    /// The model, and the objective's history.
    pub fn solve(
        &self,
        params: &Params,
        constraint: Constraint,
        start: Vec<f64>,
    ) -> Result<(LinearLoss, Vec<f64>)> {
        // L-BFGS keeps twenty vectors. Of hashed features most never occur, and their coefficients stay 0.
        let is_free = |at: &usize| {
            *at >= self.coefficient_count() || self.scales[at % self.scales.len()] != 0.0 || start[*at] != 0.0
        };
        let free: Vec<usize> = (0..start.len()).filter(is_free).collect();
        let narrow = |all: &[f64]| free.iter().map(|at| all[*at]).collect::<Vec<_>>();
        let widen = |x: &[f64]| {
            let mut all = vec![0.0; start.len()];
            free.iter().zip(x).for_each(|(at, value)| all[*at] = *value);
            all
        };

        let constraint = match constraint {
            Constraint::None => Constraint::None,
            Constraint::L1(weights) => Constraint::L1(narrow(&weights)),
            Constraint::Bounds { lower, upper } => {
                Constraint::Bounds { lower: narrow(&lower), upper: narrow(&upper) }
            }
        };
        let evaluate =
            |x: &[f64]| self.evaluate(&widen(x)).map(|(value, gradient)| (value, narrow(&gradient)));
        let Minimum { x, history } =
            minimize(self.dataset.host(), params, constraint, narrow(&start), &evaluate)?;
        Ok((self.model(&widen(&x)), history))
    }
}

/// The value and the gradient at a point.
type Evaluate<'a> = &'a dyn Fn(&[f64]) -> Result<(f64, Vec<f64>)>;

struct Reported<'a> {
    host: &'a dyn Host,
    iterations_max: usize,
    evaluate: Evaluate<'a>,
}

impl Objective for Reported<'_> {
    type Error = Error;

    fn evaluate(&mut self, x: &[f64]) -> Result<(f64, Vec<f64>)> {
        (self.evaluate)(x)
    }

    fn reached(&mut self, iteration: usize, value: f64) {
        self.host.iteration(iteration, self.iterations_max, Some(value));
    }
}

pub fn minimize(
    host: &dyn Host,
    params: &Params,
    constraint: Constraint,
    start: Vec<f64>,
    evaluate: Evaluate<'_>,
) -> Result<Minimum> {
    let (iterations_max, tolerance) = (params.count("maxIter")?, params.number("tol")?);
    Lbfgs { iterations_max, tolerance, constraint }
        .minimize(&mut Reported { host, iterations_max, evaluate }, start)
}

/// Gradient descent. `evaluate` takes the number of the iteration and gives nothing for an empty mini-batch; `update` makes a step.
pub fn descend(
    host: &dyn Host,
    params: &Params,
    mut x: Vec<f64>,
    evaluate: impl Fn(usize, &[f64]) -> Result<Option<(f64, Vec<f64>)>>,
    mut update: impl FnMut(usize, &mut [f64], &[f64]),
) -> Result<Minimum> {
    let (iterations, tolerance, mut history) = (params.count("maxIter")?, params.number("tol")?, Vec::new());
    for iteration in 0..=iterations {
        let Some((value, gradient)) = evaluate(iteration, &x)? else {
            continue;
        };
        history.push(value);
        host.iteration(iteration, iterations, Some(value));
        if iteration < iterations {
            let before = x.clone();
            update(iteration + 1, &mut x, &gradient);
            let step: Vec<f64> = x.iter().zip(before).map(|(now, before)| now - before).collect();
            if history.len() > 1 && norm(&step) < tolerance * norm(&x).max(1.0) {
                break;
            }
        }
    }
    Ok(Minimum { x, history })
}
