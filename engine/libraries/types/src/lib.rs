//! Spark's data types, error conditions and options, which table formats share with the front end.
//!
//! Types are written in SQL, so the tokenizer is here too.

mod carried;
mod collation;
mod column_metadata;
mod condition;
mod conf;
mod data_type;
mod ddl;
mod generation;
pub mod hive_text;
mod json;
pub mod options;
mod partition_transform;
mod rounding;
mod spelling;
pub mod syntax;
pub mod tokens;

pub use collation::Collation;
pub use condition::Condition;
pub use conf::{SPARK_VERSION, SqlConf};
pub use data_type::{DataType, Field, IntervalUnit, UserDefined};
pub use generation::{Generation, Identity};
pub use options::Options;
pub use partition_transform::PartitionTransform;
pub use spelling::{quote_text, quoted_if_needed};
