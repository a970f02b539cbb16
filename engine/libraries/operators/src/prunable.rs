//! What the optimizer may ask of a table before any of its files is listed or opened.

use datafusion::catalog::TableProvider;

/// The files that a condition on one column can choose among.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PrunableFiles {
    /// Each scan lists them.
    Unlisted,
    Listed {
        count: usize,
        bytes: u64,
    },
}

/// An extension of sessions. Its function gives `None` for a column by which the table cannot skip files.
pub struct PrunableColumns(pub fn(&dyn TableProvider, &str) -> Option<PrunableFiles>);
