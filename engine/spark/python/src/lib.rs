//! Python and JVM functions in queries: the operator that calls them, and the processes in which they run. See the README.

mod area;
mod channel;
mod codec;
mod deal;
mod exchange;
mod exec;
mod failure;
mod fork_server;
mod interpreter;
pub mod jvm;
mod memory;
mod pool;
mod repeats;
mod rounds;
mod work;

pub use codec::PythonCodec;
pub use deal::deal;
pub use exec::python_tasks;
pub use failure::raised_in;
pub use interpreter::{Host, fitted};
pub use pool::Pool;
pub use work::{Column, Environment, Flow, Language, Meeting, Sorted, Work};
