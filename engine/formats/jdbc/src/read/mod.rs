//! Reading: a table or a query as DataFusion's table, split among tasks, with what the database can do for it.

mod aggregates;
mod collation;
mod filters;
mod options;
mod reader;
mod snapshot;
mod splits;
mod table;

pub use aggregates::PushDownAggregates;
pub use collation::{CollatedSubqueries, byte_order};
pub(crate) use options::{ReadOptions, fields};
pub(crate) use reader::{JdbcReader, Select};
pub(crate) use splits::{SplitSql, requested_splits};
pub use splits::{boundaries, conditions};
pub(crate) use table::UNKNOWN_BYTES;
pub use table::{JdbcTable, addresses};
