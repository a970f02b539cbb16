//! Hive Metastore and AWS Glue: one model of Hive's tables over two transports, and `spark_catalog` on top of it.

mod catalog;
mod client;
mod glue;
mod mapping;
pub mod model;
mod partitions;
mod replacement;
mod shadow;
mod thrift_client;

pub use catalog::MetastoreCatalog;
pub use client::{MetastoreClient, MetastoreConfig, MetastoreError};
pub use glue::glue_expression;
pub use mapping::{avro_schema, hive_column, with_scheme};
pub use thrift_client::ThriftClient;
