//! k-means, bisecting k-means and the silhouette.

use super::{Instances, Pass, State, Sums};
use crate::random::{JavaRandom, Random, unit_of};
use crate::vector::sum_of_pairs;
use crate::{Matrix, Result, Vector, VectorRef, invalid, norm};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Centers {
    matrix: Matrix,
    norms: Vec<f64>,
    pub is_cosine: bool,
}

impl Centers {
    pub fn new(matrix: Matrix, is_cosine: bool) -> Self {
        Self { norms: matrix.iter_rows().map(norm).collect(), matrix, is_cosine }
    }

    pub fn matrix(&self) -> &Matrix {
        &self.matrix
    }

    /// The length of a point, where costs need it.
    pub(crate) fn length(&self, point: VectorRef<'_>) -> Result<f64> {
        crate::same_size(self.matrix.columns, point.size)?;
        match (self.is_cosine || point.indices.is_some()).then(|| point.squared_norm().sqrt()) {
            Some(0.0) if self.is_cosine => {
                invalid("the cosine distance is not defined for a vector of zeros")
            }
            length => Ok(length.unwrap_or(0.0)),
        }
    }

    /// The squared distance, or the cosine distance.
    #[inline(always)]
    fn cost(&self, center: usize, point: VectorRef<'_>, length: f64) -> f64 {
        let (values, own) = (self.matrix.row(center), self.norms[center]);
        match point.indices {
            _ if self.is_cosine => 1.0 - point.dot(values) / own / length,
            None => sum_of_pairs(values, point.values, |one, other| (one - other) * (one - other)),
            Some(_) => (own * own + length * length - 2.0 * point.dot(values)).max(0.0),
        }
    }

    #[inline]
    fn nearest_of(
        &self,
        among: impl Iterator<Item = usize>,
        point: VectorRef<'_>,
        length: f64,
    ) -> (usize, f64) {
        let costs = among.map(|center| (center, self.cost(center, point, length)));
        costs.reduce(|best, next| if next.1 < best.1 { next } else { best }).unwrap_or((0, f64::INFINITY))
    }

    pub fn nearest(&self, point: VectorRef<'_>) -> Result<(usize, f64)> {
        Ok(self.nearest_of(0..self.matrix.rows, point, self.length(point)?))
    }

    /// One step of Lloyd's algorithm; a center without points stays. Also gives the cost of the largest move.
    pub fn moved(&self, totals: &ClusterTotals) -> (Self, f64) {
        let (mut matrix, mut largest) = (self.matrix.clone(), 0.0f64);
        for center in 0..matrix.rows {
            if let Some(mean) = totals.mean(center, self.is_cosine) {
                largest = largest.max(self.cost(center, VectorRef::dense(&mean), norm(&mean)));
                matrix.row_mut(center).copy_from_slice(&mean);
            }
        }
        (Self::new(matrix, self.is_cosine), largest)
    }

    /// Reduces weighted candidates to `k` centers: greedy k-means++, and then Lloyd's algorithm.
    pub fn reduced(&self, weights: &[f64], k: usize, seed: i64) -> Result<Self> {
        let (count, mut random) = (self.matrix.rows, JavaRandom::new(seed));
        let point = |at: usize| VectorRef::dense(self.matrix.row(at));
        let (mut chosen, mut costs) = (Vec::new(), vec![f64::INFINITY; count]);
        while chosen.len() < k {
            let stake = |at: usize| weights[at] * if chosen.is_empty() { 1.0 } else { costs[at].max(0.0) };
            let total: f64 = (0..count).map(stake).sum();
            let tries = (0..2 + k.ilog2()).map(|_| {
                let mut left = random.unit() * total;
                let pick = (0..count).find(|at| (left -= stake(*at), left < 0.0).1).unwrap_or(count - 1);
                let lowered = |at: usize| costs[at].min(self.cost(pick, point(at), self.norms[at]));
                let costs: Vec<f64> = (0..count).map(lowered).collect();
                (crate::dot(&costs, weights), pick, costs)
            });
            let Some((_, pick, lowered)) = tries.min_by(|one, other| one.0.total_cmp(&other.0)) else {
                break;
            };
            costs = lowered;
            chosen.push(self.matrix.row(pick).to_vec());
        }
        let mut centers = Self::new(Matrix::from_rows(chosen)?, self.is_cosine);
        for _ in 0..30 {
            let mut totals = ClusterTotals::default();
            for (at, weight) in weights.iter().enumerate() {
                let (center, cost) = centers.nearest(point(at))?;
                totals.add(&centers, center, point(at), self.norms[at], *weight, cost);
            }
            let (moved, largest) = centers.moved(&totals);
            centers = moved;
            if largest <= 0.0 {
                break;
            }
        }
        Ok(centers)
    }
}

/// For each cluster.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct ClusterTotals {
    pub counts: Sums,
    pub weights: Sums,
    pub costs: Sums,
    sums: Sums,
}

impl ClusterTotals {
    #[inline]
    fn add(
        &mut self,
        centers: &Centers,
        center: usize,
        point: VectorRef<'_>,
        length: f64,
        weight: f64,
        cost: f64,
    ) {
        let (count, size) = (centers.matrix.rows, centers.matrix.columns);
        self.counts.sized(count)[center] += 1.0;
        self.weights.sized(count)[center] += weight;
        self.costs.sized(count)[center] += weight * cost;
        let factor = if centers.is_cosine { weight / length } else { weight };
        point.add_to(&mut self.sums.sized(count * size)[center * size..][..size], factor);
    }

    pub fn mean(&self, center: usize, is_cosine: bool) -> Option<Vec<f64>> {
        let weight = self.weights.0.get(center).filter(|weight| **weight > 0.0)?;
        let size = self.sums.0.len() / self.weights.0.len();
        let sum = &self.sums.0[center * size..][..size];
        let divisor = if is_cosine { norm(sum) } else { *weight };
        (divisor > 0.0).then(|| sum.iter().map(|value| value / divisor).collect())
    }
}

impl State for ClusterTotals {
    fn merge(&mut self, other: Self) -> Result<()> {
        self.counts.merge(other.counts)?;
        self.weights.merge(other.weights)?;
        self.costs.merge(other.costs)?;
        self.sums.merge(other.sums)
    }
}

#[derive(Serialize, Deserialize)]
pub struct ClusterSums(pub Centers);

impl Pass for ClusterSums {
    type State = ClusterTotals;

    fn update(&self, state: &mut ClusterTotals, rows: &Instances<'_>) -> Result<()> {
        for (point, weight) in rows.vectors()?.into_iter().zip(rows.weights) {
            let length = self.0.length(point)?;
            let (center, cost) = self.0.nearest_of(0..self.0.matrix.rows, point, length);
            state.add(&self.0, center, point, length, *weight, cost);
        }
        Ok(())
    }
}

/// A round of k-means‖. The chance of a point is its share of a total cost that is known only afterwards, so each task keeps those with
/// the smallest quotient of a random number and the cost.
#[derive(Serialize, Deserialize)]
pub struct Oversample {
    pub centers: Centers,
    pub count: usize,
    pub seed: u64,
}

impl Oversample {
    pub fn best(&self, points: &mut Vec<(f64, Vector)>) {
        points.sort_by(|one, other| one.0.total_cmp(&other.0));
        points.truncate(self.count);
    }
}

impl Pass for Oversample {
    type State = Vec<(f64, Vector)>;

    fn update(&self, state: &mut Self::State, rows: &Instances<'_>) -> Result<()> {
        let mut bound = f64::INFINITY;
        for (row, point) in rows.vectors()?.into_iter().enumerate() {
            let key = unit_of(self.seed, rows.ids[row])
                / (self.centers.nearest(point)?.1.max(0.0) * rows.weights[row]);
            if key < bound {
                state.push((key, point.to_owned()));
                if state.len() > 2 * self.count {
                    self.best(state);
                    bound = state.last().map_or(bound, |last| last.0);
                }
            }
        }
        Ok(())
    }

    fn finish(&self, state: &mut Self::State) {
        self.best(state);
    }
}

/// The clusters of bisecting k-means. The root is the first, and children come after their parent.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Hierarchy {
    pub centers: Centers,
    pub children: Vec<Vec<usize>>,
}

impl Hierarchy {
    pub fn leaf(&self, point: VectorRef<'_>) -> Result<(usize, f64)> {
        let length = self.centers.length(point)?;
        let mut found = (0, self.centers.cost(0, point, length));
        while !self.children[found.0].is_empty() {
            found = self.centers.nearest_of(self.children[found.0].iter().copied(), point, length);
        }
        Ok(found)
    }
}

#[derive(Serialize, Deserialize)]
pub struct SplitSums(pub Hierarchy);

impl Pass for SplitSums {
    type State = ClusterTotals;

    fn update(&self, state: &mut ClusterTotals, rows: &Instances<'_>) -> Result<()> {
        for (point, weight) in rows.vectors()?.into_iter().zip(rows.weights) {
            let (leaf, cost) = self.0.leaf(point)?;
            state.add(&self.0.centers, leaf, point, self.0.centers.length(point)?, *weight, cost);
        }
        Ok(())
    }
}

/// Gives the weighted sum of the coefficients, and of the weights. The label is the cluster, and for cosines the vectors have length 1.
#[derive(Serialize, Deserialize)]
pub struct Silhouette {
    pub labels: Vec<f64>,
    pub weights: Vec<f64>,
    pub means: Centers,
    /// The mean squared distance from the cluster's mean.
    pub spreads: Vec<f64>,
}

impl Pass for Silhouette {
    type State = Sums;

    fn update(&self, state: &mut Sums, rows: &Instances<'_>) -> Result<()> {
        let sums = state.sized(2);
        for (row, point) in rows.vectors()?.into_iter().enumerate() {
            let (weight, length) = (rows.weights[row], self.means.length(point)?);
            let Some(own) = self.labels.iter().position(|label| *label == rows.labels[row]) else { continue };
            let distance = |cluster: usize| self.means.cost(cluster, point, length) + self.spreads[cluster];
            let inside = distance(own) * self.weights[own] / (self.weights[own] - weight);
            let outside =
                (0..self.labels.len()).filter(|other| *other != own).map(distance).fold(f64::MAX, f64::min);
            if self.weights[own] != weight && inside != outside {
                sums[0] += weight * (outside - inside) / inside.max(outside);
            }
            sums[1] += weight;
        }
        Ok(())
    }
}
