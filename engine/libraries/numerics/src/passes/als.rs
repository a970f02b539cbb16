//! Half an iteration of alternating least squares.

use super::{Instances, Pass};
use crate::columns::{elements, lists, mistyped};
use crate::{Matrix, Result, add_scaled, dot, invalid};
use arrow::array::AsArray;
use arrow::datatypes::{Float32Type, Int32Type};
use serde::{Deserialize, Serialize};
use std::collections::HashMap;

/// The factors of all users, or of all items.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Factors {
    pub rank: usize,
    /// Ascending.
    pub ids: Vec<i32>,
    pub values: Vec<f32>,
}

impl Factors {
    /// `values` has `rank` for each id.
    pub fn sorted(rank: usize, ids: &[i32], values: &[f32]) -> Self {
        let mut order: Vec<usize> = (0..ids.len()).collect();
        order.sort_unstable_by_key(|at| ids[*at]);
        let values = order.iter().flat_map(|at| &values[at * rank..][..rank]).copied().collect();
        Self { rank, ids: order.into_iter().map(|at| ids[at]).collect(), values }
    }

    /// Unit vectors, for ascending ids.
    pub fn random(ids: Vec<i32>, rank: usize, seed: i64, is_nonnegative: bool) -> Self {
        let (mut random, mut values) = (crate::random::JavaRandom::new(seed), Vec::new());
        for _ in &ids {
            let own: Vec<f64> = (0..rank).map(|_| random.gaussian()).collect();
            let length = crate::norm(&own);
            values.extend(
                own.iter().map(|value| (if is_nonnegative { value.abs() } else { *value } / length) as f32),
            );
        }
        Self { rank, ids, values }
    }

    /// With the sum of the squared errors.
    pub fn solved(rank: usize, rows: <SolveFactors as Pass>::State) -> (Self, f64) {
        let ids: Vec<i32> = rows.iter().map(|(id, ..)| *id).collect();
        let values: Vec<f32> = rows.iter().flat_map(|(_, values, _)| values).copied().collect();
        (Self::sorted(rank, &ids, &values), rows.iter().map(|(.., error)| error).sum())
    }

    pub fn row(&self, at: usize) -> &[f32] {
        &self.values[at * self.rank..][..self.rank]
    }

    pub fn get(&self, id: i32) -> Option<&[f32]> {
        self.ids.binary_search(&id).ok().map(|at| self.row(at))
    }

    /// FᵀF
    pub fn gram(&self) -> Matrix {
        let mut gram = Matrix::zeros(self.rank, self.rank);
        gram.add_gram(&self.values.iter().copied().map(f64::from).collect::<Vec<_>>());
        gram
    }
}

/// Each row is a user or an item: its id, and as its features a list of structs of the other side's id and the rating.
#[derive(Serialize, Deserialize)]
pub struct SolveFactors {
    pub fixed: Factors,
    pub penalty: f64,
    /// For implicit feedback: alpha, and the Gram matrix of `fixed`.
    pub implicit: Option<(f64, Matrix)>,
    pub is_nonnegative: bool,
}

impl Pass for SolveFactors {
    /// With the sum of the squared errors of its ratings.
    type State = Vec<(i32, Vec<f32>, f64)>;

    fn update(&self, state: &mut Self::State, rows: &Instances<'_>) -> Result<()> {
        let (lists, rank) = (lists(rows.features())?, self.fixed.rank);
        let parts = || {
            let [others, ratings] = lists.values().as_struct_opt()?.columns() else { return None };
            Some((
                others.as_primitive_opt::<Int32Type>()?.values(),
                ratings.as_primitive_opt::<Float32Type>()?.values(),
            ))
        };
        let (others, ratings) = parts().ok_or_else(|| mistyped("ratings"))?;
        let places = Places::of(&self.fixed.ids);
        let mut block = Vec::new();
        for (row, id) in rows.ids.iter().enumerate() {
            let mut a =
                self.implicit.as_ref().map_or_else(|| Matrix::zeros(rank, rank), |(_, gram)| gram.clone());
            let (mut b, mut count, mut squares) = (vec![0.0; rank], 0.0, 0.0);
            block.clear();
            for at in elements(lists, row) {
                let Some(place) = places.get(others[at]) else {
                    return invalid("the ratings have changed during the fit; cache them first");
                };
                let (rating, from) = (f64::from(ratings[at]), block.len());
                block.extend(self.fixed.row(place).iter().copied().map(f64::from));
                let confidence = self.implicit.as_ref().map(|(alpha, _)| alpha * rating.abs());
                let (weight, target) =
                    confidence.map_or((1.0, rating), |more| (1.0 + more, f64::from(rating > 0.0)));
                add_scaled(&mut b, weight * target, &block[from..]);
                squares += weight * target * target;
                count += confidence.map_or(1.0, |_| target);
                if let Some(root) = confidence.map(f64::sqrt) {
                    block[from..].iter_mut().for_each(|value| *value *= root);
                }
            }
            a.add_gram(&block);
            // The least penalty keeps a user with fewer ratings than factors solvable.
            let penalty = (self.penalty * count).max(1e-9);
            (0..rank).for_each(|at| a[(at, at)] += penalty);
            let solved =
                (!self.is_nonnegative).then(|| a.cholesky()).flatten().map(|factor| factor.solve(&b));
            let x = solved.unwrap_or_else(|| coordinate_descent(&a, &b, self.is_nonnegative));
            let error = squares - dot(&b, &x) - penalty * dot(&x, &x);
            state.push((*id as i32, x.into_iter().map(|value| value as f32).collect(), error));
        }
        Ok(())
    }
}

/// Where an id is among the factors.
enum Places {
    Table { first: i32, places: Vec<u32> },
    Hashed(HashMap<i32, usize>),
}

impl Places {
    fn of(ids: &[i32]) -> Self {
        let (first, last) = (ids.first().copied().unwrap_or(0), ids.last().copied().unwrap_or(0));
        if last.abs_diff(first) as usize > 16 * ids.len() {
            return Self::Hashed(ids.iter().copied().zip(0..).collect());
        }
        let mut places = vec![u32::MAX; last.abs_diff(first) as usize + 1];
        ids.iter().zip(0..).for_each(|(id, place)| places[id.abs_diff(first) as usize] = place);
        Self::Table { first, places }
    }

    fn get(&self, id: i32) -> Option<usize> {
        match self {
            Self::Hashed(places) => places.get(&id).copied(),
            Self::Table { first, places } => {
                let place = places.get(usize::try_from(i64::from(id) - i64::from(*first)).ok()?)?;
                (*place != u32::MAX).then_some(*place as usize)
            }
        }
    }
}

fn coordinate_descent(a: &Matrix, b: &[f64], is_nonnegative: bool) -> Vec<f64> {
    let mut x = vec![0.0; b.len()];
    for _ in 0..400 {
        let mut largest = 0.0f64;
        for at in 0..b.len() {
            let free = x[at] + (b[at] - dot(a.row(at), &x)) / a[(at, at)];
            let next = if is_nonnegative { free.max(0.0) } else { free };
            largest = largest.max((next - x[at]).abs());
            x[at] = next;
        }
        if largest < 1e-7 {
            break;
        }
    }
    x
}
