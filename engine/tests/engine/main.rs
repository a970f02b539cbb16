//! The engine's unit tests, a module per source file. They are outside of the library, which with them would be compiled a
//! second time: for everything that DataFusion instantiates here, that takes minutes.

mod allocator;
mod cached;
mod directories;
mod encoding;
mod files;
mod filters;
mod fleet;
mod forecast;
mod hosts;
mod joins;
mod memory;
mod mode;
mod network;
mod notices;
mod output;
mod parquet;
mod partitions;
mod paths;
mod pipelined;
mod plan;
mod progress;
mod promised;
mod rules;
mod script;
mod session;
mod settings;
mod shuffle;
mod skew;
mod sql;
mod statements;
mod store;
mod tables;
mod tasks;
mod tuned;
mod write;
