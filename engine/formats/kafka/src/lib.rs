//! Spark's format `kafka`. All that knows librdkafka is in this crate.

mod client;
mod config;
mod error;
mod format;
mod http_client;
mod key_store;
mod msk;
mod oauth;
pub mod offsets;
mod options;
mod read;
mod registry;
mod topic_id;
mod topics;
mod write;

pub use config::{ClientConfig, KEYS, Role};
pub use error::is_retryable;
pub use format::KafkaFormat;
pub use options::{KafkaReadOptions, Position, Subscription};
pub use read::{KafkaTable, columns};
pub use registry::SchemaRegistry;
pub use topics::Planned;
pub use write::KafkaWriter;

pub const FORMAT: &str = "kafka";

/// Also by the name of Spark's class.
pub fn is_kafka(format: &str) -> bool {
    format.eq_ignore_ascii_case(FORMAT) || format == "org.apache.spark.sql.kafka010.KafkaSourceProvider"
}
