//! The executor's side of staged execution: one attempt at one task, from its description to its map output.
//!
//! `datafusion-distributed` plans the fragments; here a fragment reads its network boundaries from map outputs, and what its
//! head would send to consumers goes into one.

mod compact;
mod cpu_probe;
mod failure;
mod file_waits;
mod fingerprint;
mod head;
mod inputs;
mod metrics;
mod runner;
mod service;

pub use compact::{compact_scans, in_pieces};
pub use cpu_probe::CPU_PROBE_TIME;
pub use failure::{classify, may_be_of_one_host};
pub use fingerprint::Fingerprint;
pub use head::Head;
pub use inputs::TaskInputs;
pub use metrics::decode as decode_metrics;
pub use runner::{TaskRunner, machine};
pub use service::TaskService;
