//! Stateful operators and their store against plain models, over random batches with restarts between them.

mod aggregate;
mod deduplicate;
mod join;
mod query;
mod segments;
mod store;
