//! JSON, CSV and XML texts as values of types, and back: `from_json`, `to_csv`, `schema_of_xml` and their kin.
//!
//! JSON and CSV are read as their files are, by [`crate::formats`]. Hive's formats and a sync's messages make a
//! [`crate::json::Json`] of a text, and [`columns`] makes Arrow arrays of those.

mod columns;
pub(crate) mod csv;
mod hive_json;
mod hive_text;
pub(crate) mod infer;
pub(crate) mod json;
pub(crate) mod messages;
mod open_csv;
mod options;
pub(crate) mod records;
mod results;
mod values;
pub(crate) mod xml;
pub(crate) mod xml_file;
mod xml_infer;
mod xml_read;
