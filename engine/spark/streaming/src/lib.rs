//! Structured Streaming: each query is a thread that runs micro-batches as ordinary queries. See `README.md`.

mod batch;
mod callbacks;
mod checkpoint;
mod history;
mod manager;
mod metrics;
mod monitor;
pub mod progress;
mod query;
mod run;
mod sinks;
mod start;
mod state;

pub use callbacks::next_request;
pub use checkpoint::{committed_offsets, last_committed_batch};
pub use manager::{ListenerEvent, Streams};
pub use metrics::with_metrics;
pub use query::StreamingQuery;
pub use run::RunSettings;
pub use start::{Launch, WriteStream, first_pass, start};

pub use state::{StateCodec, state_tasks};
