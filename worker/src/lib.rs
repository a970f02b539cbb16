//! The worker daemon: one per machine. It registers capacity with the masters, runs what they want run, each process under
//! a supervisor of its own, keeps the logs, and reports.
//!
//! | module | holds |
//! |---|---|
//! | [`cli`] | the program: from its command line to its exit code |
//! | [`config`] | flags and environment, parsed into types before anything is opened |
//! | [`workdir`] | the work directory: lock, identity, highest epoch, paths |
//! | [`processes`] | pure: desired × actual → actions |
//! | [`lease`], [`boottime`] | pure: when the worker's lease ends; and the clock that it is measured with |
//! | [`node`] | the loop that owns [`processes`] and feeds [`launcher`] |
//! | [`programs`] | supervisor and engine, held open |
//! | [`launcher`] | from a launch to a running supervisor, and what it reports |
//! | [`records`], [`adoption`] | what a restarted worker finds of what it ran, and how it takes that over |
//! | [`restart`] | how a worker restarts itself, to be upgraded |
//! | [`kept`] | what is written down for a later run, without waiting for the disk |
//! | [`probe`], [`python`], [`equipment`] | what this machine offers: isolation by [`firesteel_jail`], a Python, labels and custom resources |
//! | [`agent`] | the connection to the masters |
//! | [`log_files`], [`logs`], [`retention`] | the files of a log, reading them, and how long they stay |
//! | [`sessions`] | the way from masters to the socket of a notebook's driver |
//! | [`shuffle`] | map outputs: their directories, who may read them, how |
//! | [`usage`], [`meter`] | how busy the machine is, and what each process takes |
//! | `dedicated` | what differs in a container that was started for one application |
//! | [`web`] | the worker's own page |
//! | [`daemon`] | wiring, start and stop |

pub mod adoption;
pub mod agent;
mod archives;
pub mod artifact;
pub mod boottime;
pub mod cli;
pub mod config;
pub mod daemon;
mod dedicated;
mod environment;
pub mod equipment;
pub mod kept;
pub mod launcher;
pub mod lease;
pub mod logs;
pub mod meter;
pub mod node;
pub mod orphans;
pub mod payload;
pub mod probe;
pub mod processes;
pub mod programs;
pub mod python;
pub mod restart;
pub mod retention;
pub mod sessions;
pub mod shuffle;
pub mod usage;
mod warehouse;
pub mod web;
pub mod wire;
pub mod workdir;

pub use firesteel_jail::{log_files, records, sandbox, scratch, supervisor};
