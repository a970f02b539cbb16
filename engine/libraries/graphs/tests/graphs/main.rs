//! Graph kernels against plain implementations, on random graphs that are spread over tasks in any way.

mod algorithms;
mod cluster;
mod results;
mod vertices;
mod wire;
