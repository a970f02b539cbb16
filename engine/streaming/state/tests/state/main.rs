//! Stateful operators and their store against plain models, over random batches with restarts between them.

mod aggregate;
mod deduplicate;
mod format_1;
mod join;
mod limit;
mod query;
mod runs;
mod store;
