//! The directory of shadow runs, which `submit`, the supervisor and the engine share. `README.md` says how a run is held to it.

mod directory;
mod manifest;
mod orders;
mod process;

pub use directory::{FORMAT, ShadowDirectory, ShadowError, without_links};
pub use manifest::{Event, Output, OutputKind, Variation, now_ms};
pub use orders::{AllowedHost, ExecutorOrders, Orders, SUPERVISOR_FLAG};
pub use process::{Role, Shadow};
