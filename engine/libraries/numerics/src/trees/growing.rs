//! Growing trees from histograms.

use super::histograms::Frontier;
use super::{Bagging, Binning, FeatureBins, Histograms, Impurity, Node, Split, Target, Test, Tree};
use crate::add_scaled;
use crate::random::{JavaRandom, Random, derived};
use std::collections::{BTreeSet, VecDeque};

/// Of the histograms of one pass: 32 MiB, which each task sends to the driver.
const NUMBERS_MAX: usize = 1 << 22;

#[derive(Debug, Clone)]
pub struct Growth {
    pub impurity: Impurity,
    pub depth_max: usize,
    pub bins_max: usize,
    pub rows_min: f64,
    pub weight_min: f64,
    pub gain_min: f64,
    pub features_per_node: usize,
    pub bagging: Bagging,
    pub prunes: bool,
    pub memory_bytes: usize,
}

#[derive(Debug, Clone, Copy)]
struct Open {
    tree: usize,
    node: usize,
    depth: usize,
}

/// Trees that are being grown, over bins.
pub struct Forest<'a> {
    growth: &'a Growth,
    binning: &'a Binning,
    target: Target,
    seed: i64,
    random: JavaRandom,
    trees: Vec<Tree>,
    waiting: VecDeque<Open>,
    /// The nodes of the pass that is under way, with their slots.
    asked: Vec<(Open, Vec<(u32, u32)>)>,
}

/// The gain, the test, and the bins' sums on both sides.
type Candidate = (f64, Test, [Vec<f64>; 2]);

impl<'a> Forest<'a> {
    pub fn new(growth: &'a Growth, binning: &'a Binning, target: Target, count: usize, seed: i64) -> Self {
        let trees = vec![Tree(vec![node_of(growth.impurity, vec![0.0; target.width()])]); count];
        let waiting = (0..count).map(|tree| Open { tree, node: 0, depth: 0 }).collect();
        Self {
            growth,
            binning,
            target,
            seed,
            random: JavaRandom::new(seed),
            trees,
            waiting,
            asked: Vec::new(),
        }
    }

    /// The depth of the nodes that are split next.
    pub fn level(&self) -> usize {
        self.waiting.front().map_or(self.growth.depth_max, |open| open.depth)
    }

    /// `None` when the trees are complete. Its result goes to [`Self::split`].
    pub fn next_pass(&mut self) -> Option<Histograms> {
        let (features, mut size) = (self.binning.0.len(), 0);
        while size < NUMBERS_MAX.min(self.growth.memory_bytes / 8).max(1)
            && let Some(open) = self.waiting.pop_front()
        {
            // Floyd's sample without replacement.
            let mut chosen = BTreeSet::new();
            for last in features - self.growth.features_per_node.min(features)..features {
                if !chosen.insert(self.random.below(last + 1)) {
                    chosen.insert(last);
                }
            }
            // One feature's histogram is needed even if none can split: it has the root's sums.
            let first = chosen.first().copied();
            chosen.retain(|feature| self.binning.0[*feature].count() > 1 || Some(*feature) == first);
            let slot = |feature: usize| {
                let from = size;
                size += self.binning.0[feature].count() * self.target.width();
                (feature as u32, from as u32)
            };
            let slots = chosen.into_iter().map(slot).collect();
            self.asked.push((open, slots));
        }
        let frontier = |(number, tree): (usize, &Tree)| {
            let mut slots = vec![Vec::new(); tree.0.len()];
            let own = self.asked.iter().filter(|(open, _)| open.tree == number);
            let count = own.map(|(open, own)| slots[open.node].clone_from(own)).count();
            let bare = |node: &Node| Node { statistics: Vec::new(), ..node.clone() };
            (count > 0).then(|| Frontier {
                tree: Tree(tree.0.iter().map(bare).collect()),
                seed: derived(self.seed, number),
                slots,
            })
        };
        let frontiers: Vec<_> = self.trees.iter().enumerate().filter_map(frontier).collect();
        let (target, bagging) = (self.target.clone(), self.growth.bagging);
        (!frontiers.is_empty()).then_some(Histograms { frontiers, features, size, target, bagging })
    }

    pub fn split(&mut self, sums: &[f64]) {
        let (width, impurity) = (self.target.width(), self.growth.impurity);
        for (open, slots) in std::mem::take(&mut self.asked) {
            let mut best: Option<(usize, Candidate)> = None;
            for (number, (feature, from)) in slots.into_iter().enumerate() {
                let bins = &self.binning.0[feature as usize];
                let Some(histogram) = sums.get(from as usize..from as usize + bins.count() * width) else {
                    break;
                };
                let histogram: Vec<&[f64]> = histogram.chunks(width).collect();
                let mut total = vec![0.0; width];
                histogram.iter().for_each(|bin| add_scaled(&mut total, 1.0, bin));
                if open.node == 0 && number == 0 {
                    self.trees[open.tree].0[0] = node_of(impurity, total.clone());
                }
                let parent = self.trees[open.tree].0[open.node].impurity;
                let found = self.best_of(bins, &histogram, &total, parent);
                if let Some(found) =
                    found.filter(|found| best.as_ref().is_none_or(|(_, best)| found.0 > best.0))
                {
                    best = Some((feature as usize, found));
                }
            }
            let Some((feature, (gain, test, sides))) = best.filter(|_| open.depth < self.growth.depth_max)
            else {
                continue;
            };
            let nodes = &mut self.trees[open.tree].0;
            nodes[open.node].split =
                Some(Split { feature, test, gain, children: [nodes.len(), nodes.len() + 1] });
            for side in sides {
                let child = node_of(impurity, side);
                if open.depth + 1 < self.growth.depth_max && child.impurity.abs() >= f64::EPSILON {
                    self.waiting.push_back(Open { node: nodes.len(), depth: open.depth + 1, ..open });
                }
                nodes.push(child);
            }
        }
    }

    /// The first of the best splits by one feature, if any gains something.
    fn best_of(
        &self,
        bins: &FeatureBins,
        histogram: &[&[f64]],
        total: &[f64],
        parent: f64,
    ) -> Option<Candidate> {
        let (count, last, impurity) = (histogram.len(), total.len() - 1, self.growth.impurity);
        let (mut left, mut right, mut best) = (vec![0.0; last + 1], vec![0.0; last + 1], None::<Candidate>);
        let mut consider = |left: &[f64], test: &dyn Fn() -> Test| {
            right.iter_mut().enumerate().for_each(|(at, right)| *right = total[at] - left[at]);
            let weights = [left, &right].map(|side| impurity.weight(&side[..last]));
            let part =
                |side: &[f64], weight: f64| weight / (weights[0] + weights[1]) * impurity.of(&side[..last]);
            let gain = parent - part(left, weights[0]) - part(&right, weights[1]);
            if left[last].min(right[last]) >= self.growth.rows_min
                && weights[0].min(weights[1]) >= self.growth.weight_min
                && gain >= self.growth.gain_min
                && gain > best.as_ref().map_or(0.0, |best| best.0)
            {
                best = Some((gain, test(), [left.to_vec(), right.clone()]));
            }
        };
        let categories = |mut chosen: Vec<usize>| {
            chosen.sort_unstable();
            Test::Categories(chosen.into_iter().map(|category| category as f64).collect(), count)
        };
        let is_multiclass = matches!(self.target, Target::Classes(3..));
        match bins {
            FeatureBins::Categories(_)
                if is_multiclass && count <= (self.growth.bins_max / 2 + 1).ilog2() as usize + 1 =>
            {
                for subset in 1..1usize << (count - 1) {
                    let chosen = || (0..count).filter(|category| subset >> category & 1 == 1);
                    left.fill(0.0);
                    chosen().for_each(|category| add_scaled(&mut left, 1.0, histogram[category]));
                    consider(&left, &|| categories(chosen().collect()));
                }
            }
            FeatureBins::Categories(_) => {
                // In this order the best subset is a prefix, exactly so for one output.
                let centroid = |category: &usize| match (&histogram[*category][..last], &self.target) {
                    (own, _) if impurity.weight(own) == 0.0 => f64::MAX,
                    (own, Target::Classes(3..)) => impurity.of(own),
                    (own, Target::Classes(2)) => own[1],
                    (own, _) => impurity.prediction(own),
                };
                let mut order: Vec<usize> = (0..count).collect();
                order.sort_by(|one, other| centroid(one).total_cmp(&centroid(other)));
                for taken in 1..count {
                    add_scaled(&mut left, 1.0, histogram[order[taken - 1]]);
                    consider(&left, &|| categories(order[..taken].to_vec()));
                }
            }
            FeatureBins::Continuous(_) => {
                for (bin, own) in histogram[..count - 1].iter().enumerate() {
                    add_scaled(&mut left, 1.0, own);
                    consider(&left, &|| Test::Threshold(bin as f64));
                }
            }
        }
        best
    }

    pub fn finish(self) -> Vec<Tree> {
        let finished = |tree: &Tree| {
            let mut nodes = Vec::new();
            in_preorder(tree, 0, self.growth.prunes, &mut nodes);
            Tree(nodes)
        };
        self.trees.iter().map(finished).collect()
    }
}

/// `sums` are the statistics, and the count of rows.
fn node_of(impurity: Impurity, mut sums: Vec<f64>) -> Node {
    let count = sums.pop().unwrap_or(0.0) as i64;
    Node {
        prediction: impurity.prediction(&sums),
        impurity: impurity.of(&sums),
        statistics: sums,
        count,
        split: None,
    }
}

/// Pruning merges two leaves that predict the same.
fn in_preorder(tree: &Tree, at: usize, prunes: bool, nodes: &mut Vec<Node>) -> usize {
    let own = nodes.len();
    nodes.push(tree.0[at].clone());
    if let Some(split) = &tree.0[at].split {
        let children = split.children.map(|child| in_preorder(tree, child, prunes, nodes));
        let [left, right] = children.map(|child| nodes[child].prediction);
        nodes[own].split = Some(Split { children, ..split.clone() });
        if prunes && nodes.len() == own + 3 && left == right {
            nodes.truncate(own + 1);
            (nodes[own].split, nodes[own].prediction) = (None, left);
        }
    }
    own
}
