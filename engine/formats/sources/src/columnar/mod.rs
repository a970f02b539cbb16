//! What the readers of Parquet, ORC, Avro and Arrow share: calendars, schema evolution, NaN and errors.

mod calendar;
mod error;
mod evolution;
mod nan;
mod zone;

pub use calendar::{CalendarOptions, Rebase, RebaseMode, Stored, gregorian_day, gregorian_seconds};
pub use error::{UNREADABLE, unreadable};
pub use evolution::{evolve, find_field, map_leaves};
pub use nan::{canonical_nans, has_floats};
pub use zone::Zone;
