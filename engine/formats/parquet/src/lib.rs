//! How Parquet is read: footers whose statistics can be trusted, and a decoder that filters first. See the README.

mod compatibility;
pub mod decode;
mod field_ids;
mod file;
pub mod footer;
mod format;
mod scan;
mod schema;
mod statistics;
mod thrift;

pub use compatibility::{Promotions, check_columns, fits};
pub use field_ids::{FieldIds, TableField};
pub use file::ReadOptions;
pub use format::ParquetFileFormat;
pub use scan::lossy::INVALID_UTF8_KEY;
pub use scan::{AdoptLibraryScans, ParquetCodec, ROW_INDEX, RowTest, can_read, is_shredded, selective};
pub use schema::map_fields;
