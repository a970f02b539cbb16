//! A field of `PARTITIONED BY`.

/// A field of hidden partitioning: `days(ts)`, `bucket(16, id)`, or a column itself.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PartitionTransform {
    /// In lower case; `identity` for a column itself.
    pub function: String,
    pub width: Option<u32>,
    pub column: Vec<String>,
}

impl PartitionTransform {
    const IDENTITY: &str = "identity";

    pub fn identity(column: Vec<String>) -> Self {
        Self { function: Self::IDENTITY.to_owned(), width: None, column }
    }

    pub fn is_identity(&self) -> bool {
        self.function == Self::IDENTITY
    }
}
