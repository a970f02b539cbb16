//! Subqueries as joins: those in conditions, those that stand for a value, and those of `LATERAL`.

mod answers;
mod bounds;
pub mod conditions;
mod correlated;
mod domain;
mod forms;
pub mod lateral;
mod not_in;
pub mod values;
