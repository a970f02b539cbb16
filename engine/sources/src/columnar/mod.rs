//! What the readers of Parquet, ORC and Avro share (calendars, schema evolution, errors), and the reader of Arrow files.

mod calendar;
mod error;
mod evolution;
mod ipc;
mod zone;

pub use calendar::{CalendarOptions, Rebase, RebaseMode, Stored, gregorian_day, gregorian_seconds};
pub use error::{UNREADABLE, unreadable};
pub use evolution::{evolve, find_field, map_leaves};
pub use ipc::ArrowFiles;
pub use zone::Zone;
