//! The engine's unit tests, a module per source file. They are outside of the library, which with them would be compiled a
//! second time: for everything that DataFusion instantiates here, that takes minutes.

mod allocator;
mod cached;
mod columnar;
mod commit;
mod directories;
mod encoding;
mod file_lists;
mod filters;
mod fingerprint;
mod fleet;
mod forecast;
mod glue;
mod held_rows;
mod hosts;
mod hot_keys;
mod jdbc;
mod keys;
mod keys_as_views;
mod lakes;
mod memory;
mod memory_bounds;
mod mode;
mod network;
mod notices;
mod optimizer_check;
mod output;
mod parquet;
mod partitions;
mod pipelined;
mod plan;
mod progress;
mod pruning;
mod reads;
mod rules;
mod session;
mod settings;
mod shadow_store;
mod shuffle;
mod sizing;
mod skew;
mod spark_answers;
mod spill_files;
mod spilling;
mod sql;
mod store;
mod tasks;
mod thread_cache;
mod thrift_wire;
mod tuned;
mod unions;
mod warehouse;

use firesteel_engine::thread_cache::ThreadCache;

/// As in the engine's program. Planning is much quicker with it than with the system's.
#[global_allocator]
static ALLOCATOR: ThreadCache = ThreadCache;
