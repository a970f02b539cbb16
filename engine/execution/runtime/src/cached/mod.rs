//! Cached tables as executors see them: a scan of map outputs that are kept ([`scan`]), read through a memory of decoded
//! batches that all tasks of an executor share ([`reader`], [`memory`]).
//!
//! The outputs on the workers' disks are the table; memory only spares reading and decoding them. So an executor may forget
//! anything at any time, and its death loses nothing.

mod codec;
mod memory;
mod pool;
mod reader;
mod scan;

pub use memory::{BatchMemory, PieceKey};
pub use pool::YieldingPool;
pub use reader::CachedReader;
pub use scan::{CachedScanExec, Piece, Place, spread_pieces};
