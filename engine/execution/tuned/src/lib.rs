//! Stand-ins for operators and expressions of DataFusion that give the same with less work. Executors put them into the plans that they
//! receive (`engine/execution/runtime/src/plans/tuned.rs`), so none of them is ever encoded.

pub mod aggregate;
pub mod decimals;
mod fallback;
mod gather;
pub mod join;
mod keys;
pub mod sort;
pub mod window;
