//! The scan of text files: where their bytes come from, how they are cut, how the scan travels. What the text means is the formats' part.

mod blocks;
mod charset;
mod format;
mod lines;

pub use blocks::{begin, skipped};
pub use charset::{Charset, Decoder};
pub use format::Format;
pub use lines::TextReadOptions;
