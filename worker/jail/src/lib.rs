//! The jail around each driver and executor. It runs with the worker's rights beside hostile payloads, so it links no runtime, no RPC and no
//! web server.
//!
//! | module | holds |
//! |---|---|
//! | [`sandbox`] | what isolates a payload, and how well |
//! | [`supervisor`] | the `firesteel-supervisor` program: isolation, waiting, killing, cleaning up |
//! | [`shadow`] | the same program around a shadow run |
//! | [`records`] | what a supervisor leaves for a worker that restarts |
//! | [`log_files`], [`scratch`] | a payload's logs and its directory |
//! | [`boot`] | the clock of leases |

pub mod boot;
pub mod cli;
pub mod log_files;
pub mod records;
pub mod sandbox;
pub mod scratch;
pub mod shadow;
pub mod supervisor;
