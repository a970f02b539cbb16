//! Options and offsets by themselves, and the reader and the writer against librdkafka's mock cluster.

mod cluster;
mod config;
mod exit;
mod offsets;
mod options;
mod read;
mod write;
