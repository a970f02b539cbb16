//! Decision trees, forests and boosting.
//!
//! Features are binned once. A pass then gives the histograms of one level of all trees, from which the driver chooses the splits.

mod binning;
mod growing;
mod histograms;

pub use binning::{Binning, FeatureBins};
pub use growing::{Forest, Growth};
pub use histograms::{Bagging, BoostingErrors, BoostingLoss, Histograms, Target};

use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum Test {
    /// Values up to this go left.
    Threshold(f64),
    /// These go left, of so many categories.
    Categories(Vec<f64>, usize),
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Split {
    pub feature: usize,
    pub test: Test,
    pub gain: f64,
    /// Both come after their parent.
    pub children: [usize; 2],
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Node {
    pub prediction: f64,
    pub impurity: f64,
    /// The weight of each class; or the weight, the sum and the sum of squares.
    pub statistics: Vec<f64>,
    pub count: i64,
    pub split: Option<Split>,
}

/// The root is the first node. A finished tree has its nodes in preorder.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Tree(pub Vec<Node>);

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Impurity {
    Gini,
    Entropy,
    Variance,
}

impl Impurity {
    pub fn weight(self, statistics: &[f64]) -> f64 {
        if self == Self::Variance { statistics[0] } else { statistics.iter().sum() }
    }

    pub fn of(self, statistics: &[f64]) -> f64 {
        let total = self.weight(statistics);
        let shares = statistics.iter().filter(|weight| **weight > 0.0).map(|weight| weight / total);
        match self {
            _ if total == 0.0 => 0.0,
            Self::Gini => shares.fold(1.0, |sum, share| sum - share * share),
            Self::Entropy => {
                shares.fold(0.0, |sum, share| sum - share * (share.ln() / std::f64::consts::LN_2))
            }
            Self::Variance => (statistics[2] - statistics[1] * statistics[1] / total) / total,
        }
    }

    pub fn prediction(self, statistics: &[f64]) -> f64 {
        match self {
            Self::Variance if statistics[0] == 0.0 => 0.0,
            Self::Variance => statistics[1] / statistics[0],
            _ => crate::position_of_max(statistics) as f64,
        }
    }
}

impl Tree {
    /// The index of the leaf for a row with these features.
    #[inline]
    pub fn leaf(&self, feature: impl Fn(usize) -> f64) -> usize {
        let mut at = 0;
        while let Some(split) = &self.0[at].split {
            let value = feature(split.feature);
            let goes_left = match &split.test {
                Test::Threshold(threshold) => value <= *threshold,
                Test::Categories(left, _) => left.contains(&value),
            };
            at = split.children[usize::from(!goes_left)];
        }
        at
    }

    /// Whether all walks end in a leaf, and all statistics have this length.
    pub fn is_valid(&self, features: usize, statistics: usize) -> bool {
        let fits = |(at, node): (usize, &Node)| {
            let is_below = |child: &usize| (at + 1..self.0.len()).contains(child);
            node.statistics.len() == statistics
                && node
                    .split
                    .as_ref()
                    .is_none_or(|split| split.feature < features && split.children.iter().all(is_below))
        };
        !self.0.is_empty() && self.0.iter().enumerate().all(fits) && self.depth() <= 30
    }

    pub fn depth(&self) -> usize {
        let mut depths = vec![0; self.0.len()];
        for (at, node) in self.0.iter().enumerate() {
            node.split
                .iter()
                .flat_map(|split| split.children)
                .for_each(|child| depths[child] = depths[at] + 1);
        }
        depths.into_iter().max().unwrap_or(0)
    }

    /// For each feature, the impurity that its splits remove.
    pub fn importances(&self, features: usize, impurity: Impurity) -> Vec<f64> {
        let mut sums = vec![0.0; features];
        for node in &self.0 {
            if let Some(split) = &node.split {
                sums[split.feature] += split.gain * impurity.weight(&node.statistics);
            }
        }
        sums
    }
}

/// Σ weight × prediction
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Ensemble {
    pub trees: Vec<Tree>,
    pub weights: Vec<f64>,
}

impl Ensemble {
    #[inline]
    pub(crate) fn terms(&self, feature: impl Fn(usize) -> f64 + Copy) -> impl Iterator<Item = f64> {
        self.trees
            .iter()
            .zip(&self.weights)
            .map(move |(tree, weight)| weight * tree.0[tree.leaf(feature)].prediction)
    }
}
