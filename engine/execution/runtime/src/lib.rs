//! What drivers and executors have in common: sessions, plans and how they travel, stores, exchanges between tasks; and the
//! executor itself. Nothing here knows of scripts, applications or masters.

pub mod cached;
pub mod codec;
pub mod error_text;
pub mod executor;
pub mod filters;
pub mod find_error;
pub mod memory;
pub mod metering;
pub mod network;
pub mod notices;
pub mod panics;
pub mod parcels;
pub mod plans;
pub mod repeatable;
pub mod serde;
pub mod session;
pub mod settings;
pub mod shuffle;
pub mod spill_files;
pub mod store;
pub mod tasks;
pub mod test_functions;
pub mod thread_cache;
pub mod trailers;
pub mod transport;
pub mod version;
