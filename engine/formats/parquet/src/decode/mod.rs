//! From the bytes of a column chunk to arrays. No I/O.

#[cfg(target_arch = "x86_64")]
mod avx2;
mod column;
pub mod hybrid;
mod page;
mod selection;
pub mod snappy;
mod unlisted;
mod values;

pub use column::Column;
pub use selection::Selection;

use parquet::errors::ParquetError;

pub(crate) fn corrupt(what: &str) -> ParquetError {
    ParquetError::General(format!("the file is damaged: {what}"))
}
