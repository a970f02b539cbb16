//! The metadata of Delta, Iceberg and Paimon tables, over a store in memory.
//!
//! `crashes`, `conflicts` and `versions` run each scenario for all formats, and compare with `model`.

/// Makes a test of each scenario for each format.
macro_rules! for_each_format {
    ($($scenario:ident),* $(,)?) => {
        for_each_format!(@ delta DELTA $($scenario)*);
        for_each_format!(@ iceberg ICEBERG $($scenario)*);
        for_each_format!(@ paimon PAIMON $($scenario)*);
    };
    (@ $module:ident $format:ident $($scenario:ident)*) => {
        mod $module {
            $(#[tokio::test]
            async fn $scenario() {
                super::$scenario(crate::lakes::formats::$format).await;
            })*
        }
    };
}

mod avro;
mod binary_row;
mod cache;
mod conflicts;
mod crashes;
mod deletion_vectors;
mod delta;
mod formats;
mod iceberg;
mod metadata;
mod model;
mod orphans;
mod paimon;
mod statistics;
mod store;
mod strategies;
mod table;
mod transforms;
mod two_writers;
mod versions;
