//! JSON as Spark reads and writes it.

mod infer;
mod options;
mod read;

pub use infer::{InferredSchema, SchemaInference};
pub use options::JsonReadOptions;
pub use read::Reader;
