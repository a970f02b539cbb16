//! CSV as Spark reads and writes it.

mod infer;
mod misread;
mod options;
mod read;
mod records;

pub use infer::{Columns, FirstRecord, SchemaInference, first_record, header};
pub use options::CsvReadOptions;
pub use read::Reader;
pub use records::{Record, Records};
