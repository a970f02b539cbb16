//! Parquet tables of unequal sizes whose keys refer to each other, and the statements that optimisers and readers are made for.
//!
//! The small tables reach every corner of SQL, but no rule that needs statistics or keys, and no second page of a column.

mod filters;
mod from;
pub mod kinds;
pub mod layout;
mod measures;
mod shapes;
mod tables;

pub(crate) use shapes::statement;
pub use tables::tables;
