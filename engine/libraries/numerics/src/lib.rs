//! The mathematics of machine learning, over slices and Arrow arrays. No plans, no I/O.
//!
//! Executors run two things of it: a [`Kernel`] makes a column, and a [`Pass`] folds rows into a state that the driver merges.

pub mod columns;
pub mod distributions;
pub mod glm;
pub mod isotonic;
pub mod kernels;
pub mod least_squares;
mod matrix;
pub mod metrics;
pub mod optimize;
pub mod passes;
pub mod random;
pub mod trees;
mod vector;

pub use kernels::Kernel;
pub use matrix::Matrix;
pub use passes::Pass;
pub use vector::{Vector, VectorRef, add_scaled, dot, norm, position_of_max};

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// The user's rows or parameters do not fit the algorithm.
    #[error("{0}")]
    Invalid(String),
    #[error("the vectors have unequal sizes: {0} and {1}")]
    UnequalSizes(usize, usize),
    #[error("a pass or kernel cannot be decoded: {0}")]
    Encoding(String),
}

pub type Result<T> = std::result::Result<T, Error>;

pub(crate) fn invalid<T>(message: impl Into<String>) -> Result<T> {
    Err(Error::Invalid(message.into()))
}

pub(crate) fn same_size(one: usize, other: usize) -> Result<()> {
    if one == other { Ok(()) } else { Err(Error::UnequalSizes(one, other)) }
}

impl From<bincode::Error> for Error {
    fn from(error: bincode::Error) -> Self {
        Self::Encoding(error.to_string())
    }
}

impl From<arrow::error::ArrowError> for Error {
    fn from(error: arrow::error::ArrowError) -> Self {
        Self::Invalid(error.to_string())
    }
}
