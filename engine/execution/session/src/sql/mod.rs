//! SQL scripts: parse, plan, run statement by statement.

pub mod advice;
pub mod cache;
mod dialect;
pub mod paths;
pub mod run;
pub mod script;
mod secrets;
pub(crate) mod set;
pub mod spark_differences;
pub mod statement;
