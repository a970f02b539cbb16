//! Latent Dirichlet allocation: variational inference (Hoffman, Blei and Bach).

use super::{Instances, Pass, State, Sums};
use crate::distributions::{digamma, ln_gamma};
use crate::random::unit_of;
use crate::{Matrix, Result, VectorRef, add_scaled, dot};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Topics {
    /// The prior of a document's topics.
    pub alpha: Vec<f64>,
    /// exp E[ln β]: a row for each term, a column for each topic.
    weights: Matrix,
}

/// E[ln x] of a Dirichlet distribution.
fn expected_logs(parameters: &[f64]) -> Vec<f64> {
    let total = digamma(parameters.iter().sum());
    parameters.iter().map(|parameter| digamma(*parameter) - total).collect()
}

/// E[ln p(x | prior) − ln q(x | posterior)] of Dirichlet distributions.
pub fn dirichlet_bound(prior: &[f64], posterior: &[f64]) -> f64 {
    let terms = prior.iter().zip(posterior).zip(expected_logs(posterior));
    let sum: f64 =
        terms.map(|((prior, own), log)| (prior - own) * log + ln_gamma(*own) - ln_gamma(*prior)).sum();
    sum + ln_gamma(prior.iter().sum()) - ln_gamma(posterior.iter().sum())
}

impl Topics {
    /// `lambda` has a row for each topic.
    pub fn new(lambda: &Matrix, alpha: Vec<f64>) -> Self {
        let values = lambda.iter_rows().flat_map(expected_logs).map(f64::exp).collect();
        Self { alpha, weights: Matrix { values, ..*lambda }.transposed() }
    }

    pub fn terms(&self) -> usize {
        self.weights.rows
    }

    /// The parameters of the posterior of a document's topics.
    pub(crate) fn infer(&self, document: VectorRef<'_>) -> Vec<f64> {
        let mut gamma = vec![1.0; self.alpha.len()];
        for _ in 0..1000 {
            let theta: Vec<f64> = expected_logs(&gamma).into_iter().map(f64::exp).collect();
            let mut pulls = vec![0.0; theta.len()];
            for (term, count) in document.nonzeros() {
                let weights = self.weights.row(term);
                add_scaled(&mut pulls, count / (dot(weights, &theta) + 1e-100), weights);
            }
            let mut change = 0.0;
            for (at, own) in gamma.iter_mut().enumerate() {
                let next = self.alpha[at] + theta[at] * pulls[at];
                (change, *own) = (change + (next - *own).abs(), next);
            }
            if change <= 1e-3 * gamma.len() as f64 {
                break;
            }
        }
        gamma
    }
}

#[derive(Serialize, Deserialize)]
pub struct TopicCounts {
    pub topics: Topics,
    /// The seed and the fraction of the mini-batch.
    pub batch: (u64, f64),
}

#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Counted {
    /// Those that are not empty.
    pub documents: f64,
    pub tokens: f64,
    /// The documents' part of the lower bound on the log-likelihood.
    pub bound: f64,
    /// Σ E[ln θ]
    pub logs: Sums,
    /// A row for each term.
    pub counts: Sums,
}

impl State for Counted {
    fn merge(&mut self, other: Self) -> Result<()> {
        self.documents += other.documents;
        self.tokens += other.tokens;
        self.bound += other.bound;
        self.logs.merge(other.logs)?;
        self.counts.merge(other.counts)
    }
}

impl Pass for TopicCounts {
    type State = Counted;

    fn update(&self, state: &mut Counted, rows: &Instances<'_>) -> Result<()> {
        let Topics { alpha, weights } = &self.topics;
        let counts = state.counts.sized(weights.values.len());
        for (document, id) in rows.vectors_of(weights.rows)?.into_iter().zip(rows.ids) {
            if document.nonzeros().next().is_none() || unit_of(self.batch.0, *id) >= self.batch.1 {
                continue;
            }
            let gamma = self.topics.infer(document);
            let logs = expected_logs(&gamma);
            let theta: Vec<f64> = logs.iter().map(|log| log.exp()).collect();
            state.documents += 1.0;
            state.bound += dirichlet_bound(alpha, &gamma);
            add_scaled(state.logs.sized(alpha.len()), 1.0, &logs);
            for (term, count) in document.nonzeros() {
                let total = dot(weights.row(term), &theta) + 1e-100;
                state.tokens += count;
                state.bound += count * total.ln();
                for (topic, weight) in weights.row(term).iter().enumerate() {
                    counts[term * alpha.len() + topic] += count * weight * theta[topic] / total;
                }
            }
        }
        Ok(())
    }
}
