//! The stateful operators of streaming queries, and the log-structured store in which they keep rows from
//! one batch to the next. All I/O is behind [`StateFiles`]. See `README.md`.

mod codec;
mod compaction;
mod files;
mod format_1;
mod hash;
mod input;
mod manifest;
mod operators;
mod run;
mod schema;
mod store;
mod task;

pub use codec::{batch_of, schema_of, stored_types};
pub use compaction::{compact, runs_to_compact};
pub use files::{ReadAt, Sizes, StateFiles};
pub use format_1::{Migration, Segment};
pub use hash::{HashRanges, hash_keys};
pub use input::{InputColumns, InputLayout, SortedInput};
pub use manifest::{Changes, Manifest, Run, RunFile, StoreManifest};
pub use operators::{
    Aggregate, Deduplicate, Emit, EncodedOperator, Epoch, FlatMapGroups, GlobalLimit, GroupFunction, Join,
    JoinSide, OperatorRun, OutputMode, PartialAggregate, Retention, Scan, StatefulOperator,
};
pub use run::BlockCache;
pub use schema::StoreSchema;
pub use store::Store;
pub use task::{RangeTask, has_expired};

/// The expiry of what no watermark evicts.
const NEVER: i64 = i64::MAX;
