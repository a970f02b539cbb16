//! How many rows find each other in a join.

use super::values::{Values, combinations};
use datafusion::logical_expr::JoinType;

/// An anti join is guessed to keep at least this share: it is written for the rows that it finds.
const UNMATCHED_MIN: f64 = 0.2;

/// What the keys and the further condition of a join leave of all pairs of rows.
#[derive(Debug, Clone, Copy)]
pub struct Matching {
    /// One in so many pairs has equal keys.
    rarity: f64,
    /// Different keys on the left and on the right.
    distinct: (f64, f64),
    /// The share of those pairs that the condition keeps.
    passing: f64,
}

impl Matching {
    pub fn of(keys: &[(Values, Values)], passing: f64) -> Self {
        let (left, right): (Vec<_>, Vec<_>) = keys.iter().copied().unzip();
        Self { rarity: rarity(keys), distinct: (combinations(&left), combinations(&right)), passing }
    }

    pub fn pairs(&self, left: f64, right: f64) -> f64 {
        left * right / self.rarity
    }

    /// The rows of the join, for inputs of so many.
    pub fn rows(&self, join_type: JoinType, left: f64, right: f64) -> f64 {
        let inner = self.pairs(left, right) * self.passing;
        let matched = |own: f64, other_keys: f64| (own * (other_keys / self.rarity).min(1.0)).min(inner);
        let (of_left, of_right) = (matched(left, self.distinct.1), matched(right, self.distinct.0));
        let rows = match join_type {
            JoinType::Inner => inner,
            JoinType::Left => inner + left - of_left,
            JoinType::Right => inner + right - of_right,
            JoinType::Full => inner + left - of_left + right - of_right,
            JoinType::LeftSemi => of_left,
            JoinType::RightSemi => of_right,
            JoinType::LeftAnti => (left - of_left).max(left * UNMATCHED_MIN),
            JoinType::RightAnti => (right - of_right).max(right * UNMATCHED_MIN),
            JoinType::LeftMark => left,
            JoinType::RightMark => right,
        };
        rows.clamp(1.0, 1e30)
    }
}

/// Several keys between two tables are not independent: together they name a row of one of them. Nothing tells of which.
fn rarity(keys: &[(Values, Values)]) -> f64 {
    let tables = |(left, right): &(Values, Values)| (left.table_rows, right.table_rows);
    let mut keys = keys.to_vec();
    keys.sort_by(|a, b| tables(a).0.total_cmp(&tables(b).0).then(tables(a).1.total_cmp(&tables(b).1)));
    let between_two = |keys: &[(Values, Values)]| {
        let each = || keys.iter().map(|(left, right)| rarity_of_key(left, right));
        let (left, right) = keys.first().map_or((1.0, 1.0), tables);
        each().product::<f64>().min(each().fold((left * right).sqrt(), f64::max))
    };
    let largest = keys.iter().map(tables).fold(1.0, |most, (left, right)| left.max(right).max(most));
    keys.chunk_by(|a, b| tables(a) == tables(b)).map(between_two).product::<f64>().min(largest)
}

/// The side with fewer values has the keys that the other refers to. A unique column may have more than are referred to, as a calendar has:
/// the rows that a query keeps of it count as among those, unless they are more.
fn rarity_of_key(left: &Values, right: &Values) -> f64 {
    let as_key = |key: &Values, other: &Values| match key.domain.min(other.span().unwrap_or(other.domain)) {
        _ if !key.is_unique => 1.0,
        referred if key.distinct <= referred => referred,
        _ => (key.distinct * key.domain).sqrt(),
    };
    left.domain.min(right.domain).max(as_key(left, right)).max(as_key(right, left))
}
