//! The parsers of Spark's text formats, for its file readers and for `from_csv` and `from_json` alike. Pure.

pub mod bytes;
pub mod clock;
pub mod columns;
pub mod csv;
pub mod csv_quoting;
pub mod csv_values;
mod json_recovery;
mod json_tokens;
pub mod json_values;
pub mod locale;
pub mod numbers;
pub mod options;
pub mod tape;
pub mod variant;
pub(crate) mod xml;
pub(crate) mod xml_events;
