//! Files of a driver that its executors need: modules, broadcast values, environments. Nobody dials a driver, so it offers them before
//! each task, and sends those that the executor lacks. What tasks have printed comes back the same way.

mod outbox;
mod shelf;

pub use outbox::{Outbox, Parcel};
pub use shelf::Shelf;
