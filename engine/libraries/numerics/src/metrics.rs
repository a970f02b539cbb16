//! How good a classifier is: confusion matrices, and the curves over a score's thresholds.

use serde::{Deserialize, Serialize};

/// The weight of each pair of label and prediction.
#[derive(Debug, Clone, Default)]
pub struct Confusion(pub Vec<(f64, f64, f64)>);

fn ratio(part: f64, whole: f64) -> f64 {
    if whole == 0.0 { 0.0 } else { part / whole }
}

impl Confusion {
    fn weight(&self, counts: impl Fn(f64, f64) -> bool) -> f64 {
        self.0.iter().filter(|(label, guess, _)| counts(*label, *guess)).fold(0.0, |sum, cell| sum + cell.2)
    }

    pub fn labels(&self) -> Vec<f64> {
        let mut labels: Vec<f64> = self.0.iter().map(|cell| cell.0).collect();
        labels.sort_by(f64::total_cmp);
        labels.dedup();
        labels
    }

    pub fn accuracy(&self) -> f64 {
        self.weight(|label, guess| label == guess) / self.weight(|_, _| true)
    }

    pub fn error_rate(&self) -> f64 {
        self.weight(|label, guess| label != guess) / self.weight(|_, _| true)
    }

    pub fn precision(&self, of: f64) -> f64 {
        ratio(self.weight(|label, guess| label == of && guess == of), self.weight(|_, guess| guess == of))
    }

    pub fn recall(&self, of: f64) -> f64 {
        self.weight(|label, guess| label == of && guess == of) / self.weight(|label, _| label == of)
    }

    pub fn false_positive_rate(&self, of: f64) -> f64 {
        self.weight(|label, guess| label != of && guess == of) / self.weight(|label, _| label != of)
    }

    pub fn f_measure(&self, of: f64, beta: f64) -> f64 {
        f_measure(self.precision(of), self.recall(of), beta)
    }

    /// The mean over the labels, each by its weight.
    pub fn weighted(&self, metric: impl Fn(f64) -> f64) -> f64 {
        let total = self.weight(|_, _| true);
        self.labels()
            .into_iter()
            .fold(0.0, |sum, of| sum + metric(of) * self.weight(|label, _| label == of) / total)
    }
}

pub fn f_measure(precision: f64, recall: f64, beta: f64) -> f64 {
    ratio((1.0 + beta * beta) * precision * recall, beta * beta * precision + recall)
}

/// The weights of the rows whose scores are at least the threshold.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize)]
pub struct Cut {
    pub threshold: f64,
    pub positives: f64,
    pub negatives: f64,
}

/// Cuts from the highest threshold down.
#[derive(Debug, Clone, Default)]
pub struct Curve(pub Vec<Cut>);

impl Curve {
    /// Adds the rows of the next lower threshold.
    pub fn push(&mut self, threshold: f64, positives: f64, negatives: f64) {
        let last = self.total();
        self.0.push(Cut {
            threshold,
            positives: last.positives + positives,
            negatives: last.negatives + negatives,
        });
    }

    fn total(&self) -> Cut {
        self.0.last().copied().unwrap_or_default()
    }

    pub fn precision(cut: &Cut) -> f64 {
        if cut.positives + cut.negatives == 0.0 {
            1.0
        } else {
            cut.positives / (cut.positives + cut.negatives)
        }
    }

    pub fn recall(&self, cut: &Cut) -> f64 {
        ratio(cut.positives, self.total().positives)
    }

    pub fn roc(&self) -> Vec<(f64, f64)> {
        let points =
            self.0.iter().map(|cut| (ratio(cut.negatives, self.total().negatives), self.recall(cut)));
        [(0.0, 0.0)].into_iter().chain(points).chain([(1.0, 1.0)]).collect()
    }

    pub fn precision_recall(&self) -> Vec<(f64, f64)> {
        let first = self.0.first().map(|cut| (0.0, Self::precision(cut)));
        first.into_iter().chain(self.0.iter().map(|cut| (self.recall(cut), Self::precision(cut)))).collect()
    }
}

pub fn area_under(points: &[(f64, f64)]) -> f64 {
    points.windows(2).fold(0.0, |sum, pair| sum + (pair[1].0 - pair[0].0) * (pair[1].1 + pair[0].1) / 2.0)
}
