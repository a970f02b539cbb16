//! Map outputs: what a task leaves for the tasks of later stages. Written beside the worker, which serves them, so that they
//! outlive their executor. What a file has around its partitions is `common::shuffle`, what a partition is `frame`.

mod decode;
mod error;
mod files;
mod frame;
mod local;
mod reader;
mod writer;

pub use error::{ShuffleError, find_shuffle_error};
pub use local::LocalOutputs;
pub use reader::{Block, OutputReader, Source};
pub use writer::{OutputDirectory, OutputWriter, Written};
