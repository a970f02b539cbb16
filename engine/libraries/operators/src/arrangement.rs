//! The distribution and ordering that a write requires of its rows.

use datafusion::arrow::compute::SortOptions;

/// How rows have to reach the writers. Numbers are indexes of columns.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Arrangement {
    pub spread: Spread,
    /// Within each partition.
    pub order: Vec<(usize, SortOptions)>,
    /// An INT that says which file a row belongs in. Without it each partition has one.
    pub file: Option<usize>,
}

#[derive(Debug, Clone, Default, PartialEq)]
pub enum Spread {
    #[default]
    Any,
    /// As [`Self::Any`], and the user has said nothing about partitions: the target [may choose](Arrangement::rebalance).
    Free,
    /// Files are few and large. Rows with equal values here meet in one partition, unless they are too many for one.
    Rebalanced(Vec<usize>),
    One,
    /// Rows with equal values here meet in one partition.
    By(Vec<usize>),
}

impl Arrangement {
    /// For a target whose files each have one value in these columns.
    pub fn rebalance(&mut self, columns: &[usize]) {
        if self.spread == Spread::Free {
            self.spread = Spread::Rebalanced(columns.to_vec());
        }
    }
}
