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
    One,
    /// Rows with equal values here meet in one partition.
    By(Vec<usize>),
}
