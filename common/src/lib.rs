//! The vocabulary of Firesteel: identifiers, resources, application specifications and states.
//!
//! No async, no I/O. A type enters this crate only when the public APIs of two other crates need it.

mod address;
pub mod allocation;
mod application;
pub mod aws;
pub mod conf_lines;
pub mod dialect;
mod duration;
pub mod exclusion;
pub mod grants;
pub mod hadoop;
mod hex;
mod hint;
mod ids;
pub mod java_options;
pub mod key_table;
mod launch;
pub mod local;
pub mod machine_identity;
mod master_url;
mod memory;
mod nearest;
pub mod notebook_export;
pub mod placement;
mod ports;
mod program;
mod properties;
pub mod protections;
pub mod pyspark;
pub mod queues;
pub mod real_spark;
mod redaction;
pub mod remote_client;
mod resources;
mod secret;
pub mod sessions;
pub mod settings;
pub mod shell;
pub mod shuffle;
mod states;
pub mod store_check;
pub mod store_sources;
pub mod submission;
pub mod sync;
pub mod text;
pub mod warehouse;
pub mod words;

pub use address::{is_address, is_host};
pub use application::{
    AXES, ApplicationKind, ApplicationSpec, DeployMode, ExecutorCount, InvalidSpec, OutputFormat,
    REQUIRE_AXES,
};
pub use duration::parse_duration;
pub use hex::hex;
pub use hint::{split_hint, with_hint};
pub use ids::{ApplicationId, Epoch, ExecutorId, InvalidId, ProcessId, WorkerId};
pub use launch::{
    Authorities, DriverLaunch, ExecutorLaunch, PROGRAM_ENVIRONMENT, ProgramEnvironment, ProgramLaunch,
    RULESET_FDS, ShuffleLaunch,
};
pub use launch::{GatewayPort, OnWorker, PythonLaunch, ThriftLaunch};
pub use master_url::{DEFAULT_MASTER_PORT, InvalidMasterUrl, MasterUrl};
pub use memory::{InvalidMemorySize, MemorySize};
pub use nearest::{edit_distance, nearest};
pub use ports::{InvalidPortRange, PortRange, is_service_link};
pub use program::{HEAD_BYTES, InvalidProgram, NotExecutable, Program, ShippedFile, check_executable};
pub use properties::{InvalidProperty, properties, property_line};
pub use pyspark::{PySpark, WorkerPython};
pub use redaction::{Redaction, gives_access, redact_arguments, redacted, redacted_code, redacted_value};
pub use resources::Resources;
pub use secret::{Secret, names_a_secret};
pub use states::{ApplicationState, ExecutorState, ProcessEnd, WorkerStatus};
