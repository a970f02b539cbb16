//! The tree becomes a plan: names are looked up, types settled, columns called as Spark calls them.

mod assign;
mod context;
mod depth;
mod expression;
mod faults;
mod filtered_nulls;
mod finish;
mod keys;
mod library;
mod lower;
mod markers;
mod nesting;
mod observe;
mod order;
mod outline;
mod position;
mod relation;
mod resolve;
mod rows;
mod scope;
mod show;
mod size;
mod sql_objects;
mod stream;
mod wide;

pub use assign::{Assignment, StorePolicy, can_up_cast};
pub use context::{Part, ResolverContext, Source, in_memory};
pub use expression::messages::MessageFields;
pub use finish::Finish;
pub use library::library_function;
pub use observe::{Observed, ObservedCall, ObservedRows, PartialMetrics};
pub use resolve::{Resolved, resolve};
pub use rows::Rows;
pub use size::{DATABASE_SCAN, is_small, runs_in_order, small_bytes};
pub use sql_objects::{Evaluation, ResolveBody, SqlFunction, SqlObjects, Variable, evaluation};
pub use stream::{
    BatchTimes, Clock, EventTimeWatermark, MetricsId, MicroBatchScan, StateInput, StateNotes, StateOutput,
    Stream, StreamContext, filtered_event_times, have_same_filters, indirectly_filtered_event_times, scan_of,
    watermark_filters, with_python_below_watermarks,
};

/// The metadata of a column that a statement has added for its own work. `hash(*)` and `struct(*)` leave it out.
pub const INTERNAL_COLUMN: &str = r#"{"firesteel.internal":true}"#;
