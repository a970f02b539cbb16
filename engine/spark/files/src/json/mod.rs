//! JSON as Spark reads and writes it.

mod infer;
mod options;
mod read;

pub use infer::{Look, Seen};
pub use options::Reading;
pub use read::Reader;
