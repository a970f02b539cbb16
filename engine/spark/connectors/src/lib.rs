//! The connectors: what each statement does with a table of each format.

mod budget;
mod delta;
mod files;
mod hudi;
mod jdbc;
pub mod kafka;
mod lake;
mod last_read;
mod lost_partitions;
mod nested_columns;
mod output;
mod rate;
mod recording;
pub mod row_level;
mod socket;
mod vended;
mod write_options;

pub use delta::DeltaConnector;
pub use files::FileConnector;
pub use hudi::HudiConnector;
pub use jdbc::JdbcConnector;
pub use kafka::KafkaConnector;
pub use lake::{ICEBERG, LakeSink, PAIMON, Upkeep};
pub use rate::RateConnector;
pub use socket::SocketConnector;
pub use vended::renew_keys;
