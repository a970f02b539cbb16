//! Predictions of models.

use super::{number_of_each, vector_of_each};
use crate::columns::{elements, list_of, lists, mistyped, numbers, struct_of};
use crate::passes::als::Factors;
use crate::passes::clusters::{Centers, Hierarchy};
use crate::passes::factorization::Machine;
use crate::passes::mixture::{Gaussian, responsibilities};
use crate::passes::perceptron::Network;
use crate::passes::topics::Topics;
use crate::trees::{Ensemble, Tree};
use crate::vector::{sigmoid, softmax};
use crate::{Matrix, Result, VectorRef, add_scaled, invalid, position_of_max, same_size};
use arrow::array::{Array, ArrayRef, AsArray, Float32Array, Int32Array};
use arrow::datatypes::Float32Type;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// From features to a few scores.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum Predictor {
    /// A row of coefficients and an intercept for each score.
    Linear(Matrix, Vec<f64>),
    /// (−margin, margin)
    Binary(Box<Predictor>),
    /// The logarithms of the softmax of the scores.
    LogSoftmax(Box<Predictor>),
    /// For each of these factors, its product with e to the score.
    Exponential(Box<Predictor>, Vec<f64>),
    /// Log-likelihoods, but for a constant that all classes share.
    GaussianBayes {
        priors: Vec<f64>,
        means: Matrix,
        variances: Matrix,
    },
    /// The sum of the trees' terms, divided by this.
    Sum(Ensemble, f64),
    /// The sum of the leaves' statistics, each normalized first or not.
    Votes(Vec<Tree>, bool),
    Impurity(Tree),
    /// For each tree, the number of its leaf from the left.
    Leaves(Vec<Tree>, Vec<Vec<f64>>),
    Machine(Machine),
    Network(Network),
    Nearest(Centers),
    /// With the cluster of each node.
    Descend(Hierarchy, Vec<f64>),
    Mixture(Vec<Gaussian>),
    Topics(Topics),
}

#[derive(Default)]
struct Scratch {
    numbers: Vec<f64>,
    layers: Vec<Vec<f64>>,
}

impl Predictor {
    pub fn leaves(trees: Vec<Tree>) -> Self {
        let numbers = |tree: &Tree| {
            let count = |before: &mut f64, node: &crate::trees::Node| {
                Some(std::mem::replace(before, *before + f64::from(node.split.is_none())))
            };
            tree.0.iter().scan(0.0, count).collect()
        };
        let numbers = trees.iter().map(numbers).collect();
        Self::Leaves(trees, numbers)
    }

    fn fill(&self, features: VectorRef<'_>, scores: &mut Vec<f64>, scratch: &mut Scratch) -> Result<()> {
        // Trees do not know how many features there are, only which they ask for.
        let needed = std::cell::Cell::new(0);
        let feature = |at: usize| {
            needed.set(needed.get().max(at + 1));
            features.get(at)
        };
        scores.clear();
        match self {
            Self::Linear(coefficients, intercepts) => {
                same_size(coefficients.columns, features.size)?;
                scores.extend(
                    coefficients
                        .iter_rows()
                        .zip(intercepts)
                        .map(|(row, intercept)| features.dot(row) + intercept),
                );
            }
            Self::Binary(margin) => {
                margin.fill(features, scores, scratch)?;
                scores.insert(0, -scores[0]);
            }
            Self::LogSoftmax(inner) => {
                inner.fill(features, scores, scratch)?;
                scratch.numbers.clone_from(scores);
                let total = softmax(&mut scratch.numbers);
                scores.iter_mut().for_each(|score| *score -= total);
            }
            Self::Exponential(inner, factors) => {
                inner.fill(features, scores, scratch)?;
                let base = scores.pop().map_or(f64::NAN, f64::exp);
                scores.extend(factors.iter().map(|factor| base * factor));
            }
            Self::GaussianBayes { priors, means, variances } => {
                same_size(means.columns, features.size)?;
                let term = |class: usize, at: usize| {
                    (feature(at) - means[(class, at)]).powi(2) / variances[(class, at)]
                        + variances[(class, at)].ln()
                };
                let score = |(class, prior): (usize, &f64)| {
                    prior - (0..means.columns).map(|at| term(class, at)).sum::<f64>() / 2.0
                };
                scores.extend(priors.iter().enumerate().map(score));
            }
            Self::Sum(ensemble, divisor) => {
                scores.push(ensemble.terms(feature).fold(0.0, |sum, term| sum + term) / divisor)
            }
            Self::Votes(trees, normalizes) => {
                for tree in trees {
                    let statistics = &tree.0[tree.leaf(feature)].statistics;
                    let total = if *normalizes { statistics.iter().sum() } else { 1.0 };
                    scores.resize(statistics.len(), 0.0);
                    scores
                        .iter_mut()
                        .zip(statistics)
                        .filter(|_| total != 0.0)
                        .for_each(|(score, own)| *score += own / total);
                }
            }
            Self::Impurity(tree) => {
                scores.push(crate::trees::Impurity::Variance.of(&tree.0[tree.leaf(feature)].statistics))
            }
            Self::Leaves(trees, numbers) => {
                scores.extend(trees.iter().zip(numbers).map(|(tree, numbers)| numbers[tree.leaf(feature)]))
            }
            Self::Machine(machine) => {
                same_size(machine.linear.len(), features.size)?;
                scores.push(machine.margin(features, &mut scratch.numbers));
            }
            Self::Network(network) => {
                same_size(network.layers[0], features.size)?;
                network.forward(features, &mut scratch.layers);
                scores.extend(scratch.layers.last().into_iter().flatten());
            }
            Self::Nearest(centers) => scores.push(centers.nearest(features)?.0 as f64),
            Self::Descend(hierarchy, clusters) => scores.push(clusters[hierarchy.leaf(features)?.0]),
            Self::Mixture(gaussians) => {
                gaussians.iter().try_for_each(|gaussian| same_size(gaussian.mean.len(), features.size))?;
                responsibilities(gaussians, features, scores, &mut scratch.numbers);
            }
            Self::Topics(topics) => {
                same_size(topics.terms(), features.size)?;
                scores.resize(topics.alpha.len(), 0.0);
                if features.nonzeros().next().is_some() {
                    let gamma = topics.infer(features);
                    add_scaled(scores, 1.0 / gamma.iter().sum::<f64>(), &gamma);
                }
            }
        }
        match (needed.get(), features.size) {
            (needed, size) if needed > size => {
                invalid(format!("the model reads {needed} features or more, and a vector has {size}"))
            }
            _ => Ok(()),
        }
    }

    pub fn of(&self, features: VectorRef<'_>) -> Result<Vec<f64>> {
        let mut scores = Vec::new();
        self.fill(features, &mut scores, &mut Scratch::default()).map(|()| scores)
    }

    pub(super) fn scores(&self, column: &ArrayRef) -> Result<ArrayRef> {
        let (mut scores, mut scratch) = Default::default();
        vector_of_each(column, |features, built| {
            self.fill(features, &mut scores, &mut scratch).map(|()| built.dense(scores.iter().copied()))
        })
    }

    pub(super) fn first_scores(&self, column: &ArrayRef) -> Result<ArrayRef> {
        let (mut scores, mut scratch) = Default::default();
        number_of_each(column, |features| {
            self.fill(features, &mut scores, &mut scratch)
                .map(|()| scores.first().copied().unwrap_or(f64::NAN))
        })
    }
}

/// From raw predictions to probabilities.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub enum Probability {
    /// Of the margin times this.
    Sigmoid(f64),
    Softmax,
    Shares,
}

impl Probability {
    pub fn convert(self, scores: &mut [f64]) {
        match (self, scores) {
            (Self::Sigmoid(factor), [negative, positive]) => {
                *negative = sigmoid(factor * *negative);
                *positive = 1.0 - *negative;
            }
            (Self::Shares, scores) => {
                let total: f64 = scores.iter().sum();
                scores.iter_mut().for_each(|score| *score /= total);
            }
            (_, scores) => drop(softmax(scores)),
        }
    }

    pub(super) fn apply(self, column: &ArrayRef) -> Result<ArrayRef> {
        let mut scores = Vec::new();
        vector_of_each(column, |raw, built| {
            scores.extend(raw.values);
            self.convert(&mut scores);
            built.dense(scores.drain(..));
            Ok(())
        })
    }
}

/// From scores to a class.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum Decision {
    Largest,
    /// 1 if the second score is above this.
    Above(f64),
    /// The largest quotient of a probability and its threshold.
    Thresholds(Vec<f64>),
}

impl Decision {
    pub fn of(&self, scores: &[f64]) -> f64 {
        match self {
            Self::Largest => position_of_max(scores) as f64,
            Self::Above(threshold) => f64::from(scores.get(1).is_some_and(|score| score > threshold)),
            Self::Thresholds(thresholds) => {
                let quotient = |(score, threshold): (&f64, &f64)| (score / threshold).max(f64::NEG_INFINITY);
                position_of_max(&scores.iter().zip(thresholds).map(quotient).collect::<Vec<_>>()) as f64
            }
        }
    }
}

fn rating(one: &[f32], other: &[f32]) -> f32 {
    one.iter().zip(other).fold(0.0, |sum, (one, other)| sum + one * other)
}

pub(super) fn rate(users: &Factors, items: &Factors, user: &ArrayRef, item: &ArrayRef) -> Result<ArrayRef> {
    let pairs = numbers(user)?.values().iter().zip(numbers(item)?.values());
    let of = |(user, item): (&f64, &f64)| Some(rating(users.get(*user as i32)?, items.get(*item as i32)?));
    Ok(Arc::new(Float32Array::from_iter_values(pairs.map(|pair| of(pair).unwrap_or(f32::NAN)))))
}

pub(super) fn recommend(targets: &Factors, count: usize, column: &ArrayRef) -> Result<ArrayRef> {
    let (lists, count) = (lists(column)?, count.min(targets.ids.len()));
    let values =
        lists.values().as_primitive_opt::<Float32Type>().ok_or_else(|| mistyped("factors"))?.values();
    let (mut ids, mut ratings, mut all) = (Vec::new(), Vec::new(), Vec::new());
    let better = |one: &(f32, i32), other: &(f32, i32)| other.0.total_cmp(&one.0).then(one.1.cmp(&other.1));
    for row in 0..lists.len() {
        let own = &values[elements(lists, row)];
        all.extend(targets.ids.iter().enumerate().map(|(at, id)| (rating(own, targets.row(at)), *id)));
        if count < all.len() {
            all.select_nth_unstable_by(count, better);
        }
        all[..count].sort_unstable_by(better);
        ids.extend(all[..count].iter().map(|(_, id)| *id));
        ratings.extend(all.drain(..).take(count).map(|(rating, _)| rating));
    }
    let parts = vec![
        ("id", Arc::new(Int32Array::from(ids)) as ArrayRef),
        ("rating", Arc::new(Float32Array::from(ratings))),
    ];
    list_of(struct_of(parts, None)?, vec![count; lists.len()], None)
}
