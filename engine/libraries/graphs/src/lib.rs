//! The loops over vertices and edges of graph algorithms, over slices. See `engine/spark/graph/README.md`.
//!
//! A [`Step`] is one pass of the tasks over rows of 32-bit words. The functions of [`algorithms`] are the driver's side: they keep a
//! value for each vertex, and ask a [`Graph`](algorithms::Graph) to run steps.

pub mod algorithms;
mod blocks;
mod forest;
mod index;
mod line;
mod neighbours;
mod packets;
mod relax;
mod sparse;
mod step;
mod triangles;
mod vertices;
mod wire;

pub use blocks::Sides;
pub use index::{Ids, Index, Keys, MISSING};
pub use line::cluster_bounds;
pub use packets::{Address, Packets, Remarks};
pub use relax::Rule;
pub use sparse::Sparse;
pub use step::{Kernel, Step};
pub use vertices::Vertices;
