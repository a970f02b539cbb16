//! What the readers of Parquet, ORC and Avro share (calendars, schema evolution, NaN, errors), and the reader of Arrow files.

mod calendar;
mod error;
mod evolution;
mod ipc;
mod nan;
mod zone;

pub use calendar::{CalendarOptions, Rebase, RebaseMode, Stored, gregorian_day, gregorian_seconds};
pub use error::{UNREADABLE, unreadable};
pub use evolution::{evolve, find_field, map_leaves};
pub use ipc::ArrowFiles;
pub use nan::{canonical_nans, has_floats};
pub use zone::Zone;
