//! The passes of trees.

use super::binning::unpacked;
use super::{Ensemble, Test, Tree};
use crate::Result;
use crate::passes::{Instances, Pass, Sums};
use crate::random::unit_of;
use crate::vector::softplus;
use serde::{Deserialize, Serialize};

/// How often a tree sees each row.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub struct Bagging {
    pub rate: f64,
    pub with_replacement: bool,
}

impl Bagging {
    /// A row is seen once for each of these that its random number reaches.
    fn steps(self) -> [f64; 8] {
        let (mut term, mut sum) = ((-self.rate).exp(), 0.0);
        std::array::from_fn(|count| match (self.with_replacement, count) {
            (false, 0) => 1.0 - self.rate,
            (false, _) => 1.0,
            (true, _) => {
                sum += term;
                term *= self.rate / (count + 1) as f64;
                sum
            }
        })
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum BoostingLoss {
    Squared,
    Absolute,
    /// The labels are −1 and 1.
    Logistic,
}

impl BoostingLoss {
    fn error(self, margin: f64, label: f64) -> f64 {
        match self {
            Self::Squared => (label - margin).powi(2),
            Self::Absolute => (label - margin).abs(),
            Self::Logistic => 2.0 * softplus(-2.0 * label * margin),
        }
    }

    fn residual(self, margin: f64, label: f64) -> f64 {
        match self {
            Self::Squared => 2.0 * (label - margin),
            Self::Absolute => {
                if label < margin {
                    -1.0
                } else {
                    1.0
                }
            }
            Self::Logistic => 4.0 * label / (1.0 + (2.0 * label * margin).exp()),
        }
    }
}

/// What a tree is fitted to.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum Target {
    Classes(usize),
    Label,
    /// The negative gradient at a margin: the row's extra, plus what these trees over bins predict.
    Residual(BoostingLoss, Ensemble),
}

impl Target {
    /// The numbers in a bin: the statistics, and the count of rows.
    pub(super) fn width(&self) -> usize {
        if let Self::Classes(count) = self { count + 1 } else { 4 }
    }
}

/// A tree so far, for one pass.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Frontier {
    pub tree: Tree,
    pub seed: u64,
    /// For each node: the features that it may split by, and where the histogram of each begins.
    pub slots: Vec<Vec<(u32, u32)>>,
}

#[derive(Debug, Serialize, Deserialize)]
pub struct Histograms {
    pub(super) frontiers: Vec<Frontier>,
    pub(super) features: usize,
    pub(super) size: usize,
    pub(super) target: Target,
    pub(super) bagging: Bagging,
}

impl Histograms {
    /// The leaf of each row. Where all splits are thresholds, rows go down level by level without a branch.
    fn leaves(tree: &Tree, bins: &[u16], features: usize, rows: &[(u32, f64)], leaves: &mut Vec<u32>) {
        let step = |(at, node): (usize, &super::Node)| match &node.split {
            None => Some((0, u16::MAX, [at as u32; 2])),
            Some(split) => match split.test {
                Test::Threshold(bin) => {
                    Some((split.feature, bin as u16, split.children.map(|child| child as u32)))
                }
                Test::Categories(..) => None,
            },
        };
        leaves.clear();
        let Some(steps) = tree.0.iter().enumerate().map(step).collect::<Option<Vec<_>>>() else {
            let leaf = |row: usize| tree.leaf(|feature| f64::from(bins[row * features + feature])) as u32;
            return leaves.extend(rows.iter().map(|(row, _)| leaf(*row as usize)));
        };
        leaves.resize(rows.len(), 0);
        for _ in 0..tree.depth() {
            for (leaf, (row, _)) in leaves.iter_mut().zip(rows) {
                let (feature, bin, children) = &steps[*leaf as usize];
                *leaf = children[usize::from(bins[*row as usize * features + feature] > *bin)];
            }
        }
    }
}

impl Pass for Histograms {
    type State = Sums;

    fn update(&self, state: &mut Sums, rows: &Instances<'_>) -> Result<()> {
        let (bins, features, sums) =
            (unpacked(rows.features(), self.features)?, self.features, state.sized(self.size));
        let mut labels = rows.labels.to_vec();
        if let Target::Residual(loss, ensemble) = &self.target {
            for (row, label) in labels.iter_mut().enumerate() {
                let terms = ensemble.terms(|feature| f64::from(bins[row * features + feature]));
                *label = loss.residual(terms.fold(rows.extras[row], |sum, term| sum + term), *label);
            }
        }
        let (steps, width, mut leaves) = (self.bagging.steps(), self.target.width(), Vec::new());
        let mut seen = Vec::new();
        for frontier in &self.frontiers {
            seen.resize(rows.ids.len(), (0, 0.0));
            let mut kept = 0;
            for (row, id) in rows.ids.iter().enumerate() {
                let draw = unit_of(frontier.seed, *id);
                let times: u32 = steps.iter().map(|step| u32::from(draw >= *step)).sum();
                seen[kept] = (row as u32, f64::from(times));
                kept += usize::from(times > 0);
            }
            seen.truncate(kept);
            Self::leaves(&frontier.tree, &bins, features, &seen, &mut leaves);
            for (&(row, times), leaf) in seen.iter().zip(&leaves) {
                let row = row as usize;
                let (own, label, weight) =
                    (&bins[row * features..][..features], labels[row], times * rows.weights[row]);
                let cells = frontier.slots[*leaf as usize].iter();
                let cells =
                    cells.map(|(feature, from)| *from as usize + usize::from(own[*feature as usize]) * width);
                if let Target::Classes(count) = self.target {
                    let class = (label as usize).min(count - 1);
                    for cell in cells {
                        sums[cell + class] += weight;
                        sums[cell + count] += times;
                    }
                } else {
                    let terms = [weight, weight * label, weight * label * label, times];
                    cells.for_each(|cell| {
                        sums[cell..cell + 4].iter_mut().zip(terms).for_each(|(sum, term)| *sum += term)
                    });
                }
            }
        }
        Ok(())
    }
}

/// Over vectors. Gives the total weight, and then the weighted error after each tree.
#[derive(Serialize, Deserialize)]
pub struct BoostingErrors {
    pub loss: BoostingLoss,
    pub ensemble: Ensemble,
}

impl Pass for BoostingErrors {
    type State = Sums;

    fn update(&self, state: &mut Sums, rows: &Instances<'_>) -> Result<()> {
        let sums = state.sized(1 + self.ensemble.trees.len());
        for (row, vector) in rows.vectors()?.into_iter().enumerate() {
            let mut margin = 0.0;
            sums[0] += rows.weights[row];
            for (sum, term) in sums[1..].iter_mut().zip(self.ensemble.terms(|feature| vector.get(feature))) {
                margin += term;
                *sum += rows.weights[row] * self.loss.error(margin, rows.labels[row]);
            }
        }
        Ok(())
    }
}
