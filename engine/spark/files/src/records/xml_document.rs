//! An XML file as one document, which becomes rows or tells their types.

use super::RecordOptions;
use super::read::declared_charset;
use super::xml_tags::{Found, next_row};
use crate::infer;
use crate::options::raised;
use crate::rows::Parser;
use crate::text::{Charset, Decoder};
use arrow::array::{Array, RecordBatch, RecordBatchOptions};
use arrow::datatypes::SchemaRef;
use datafusion::error::{DataFusionError, Result};
use firesteel_spark_functions::{XmlFile, XmlPart, XmlSchema};
use firesteel_spark_tree::{Condition, DataType};
use std::sync::Arc;

/// Spark gives the whole file as each of its malformed records. So much of one is held for that.
const WHOLE_BYTES_MAX: usize = 64 << 20;

enum Goal {
    Rows { schema: SchemaRef, batch_size: usize },
    Types(XmlSchema),
    Done,
}

pub struct XmlDocument {
    options: Arc<RecordOptions>,
    goal: Goal,
    file: XmlFile,
    /// Follows the XML declaration, once that has been seen.
    decoder: Option<Decoder>,
    /// Bytes of a character that is not complete yet.
    undecoded: Vec<u8>,
    text: String,
    /// How much of the text is done with.
    position: usize,
    is_held_whole: bool,
}

fn failure(message: &str) -> DataFusionError {
    raised(Condition::new("FAILED_READ_FILE.NO_HINT", "KD001", message))
}

impl XmlDocument {
    pub fn of_rows(options: Arc<RecordOptions>, schema: SchemaRef, batch_size: usize) -> Self {
        let is_held_whole = schema.index_of(&options.corrupt_column).is_ok();
        Self { goal: Goal::Rows { schema, batch_size }, is_held_whole, ..Self::of_types(options) }
    }

    pub fn of_types(options: Arc<RecordOptions>) -> Self {
        Self {
            options,
            goal: Goal::Types(XmlSchema(DataType::Null)),
            file: XmlFile::default(),
            decoder: None,
            undecoded: Vec::new(),
            text: String::new(),
            position: 0,
            is_held_whole: false,
        }
    }

    /// Spark drops the rows behind an error in the markup without a word.
    fn refuse_lost_rows(&mut self) -> Result<()> {
        let row_tag = self.options.text("rowtag", "ROW").as_bytes();
        match next_row(self.text.as_bytes(), self.position, row_tag) {
            Found::Nothing(start) => self.position = start,
            _ if self.options.ignored.corrupt => self.position = self.text.len(),
            _ => {
                return Err(failure(
                    "it is no well-formed XML with one root, and the rows behind its first error would be lost; \
                     spark.sql.legacy.useLegacyXMLParser=true reads each row by itself",
                ));
            }
        }
        Ok(())
    }
}

impl Parser for XmlDocument {
    fn read(&mut self, bytes: &[u8], last: bool) -> Result<usize> {
        if self.decoder.is_none() && !last && !bytes.contains(&b'>') {
            return Ok(0);
        }
        let declared = || declared_charset(bytes).filter(|_| self.options.follows_declaration());
        let decoder = self.decoder.get_or_insert_with(|| declared().unwrap_or(Charset::Utf8).decoder());
        decoder.push(bytes, last, &mut self.undecoded);

        self.is_held_whole &= self.text.len() <= WHOLE_BYTES_MAX;
        if !self.is_held_whole {
            self.text.drain(..std::mem::take(&mut self.position));
        }
        let valid = self.undecoded.utf8_chunks().next().map_or("", |chunk| chunk.valid());
        self.text.push_str(valid);
        let taken = valid.len();
        self.undecoded.drain(..taken);
        if self.undecoded.len() >= if last { 1 } else { char::MAX.len_utf8() } {
            return Err(failure(
                "it has bytes that are not UTF-8; name their character set with the option encoding",
            ));
        }
        Ok(bytes.len())
    }

    fn note_mark(&mut self) {
        self.text.push('\u{feff}');
        self.position = self.text.len();
    }

    fn take(&mut self, last: bool) -> Result<Option<RecordBatch>> {
        let whole = self.is_held_whole.then_some(self.text.as_str());
        let part = XmlPart { text: &self.text[self.position..], is_last: last, whole };
        match &mut self.goal {
            Goal::Rows { .. } if self.is_held_whole && !last => Ok(None),
            Goal::Rows { schema, batch_size } => {
                let schema = Arc::clone(schema);
                let (rows, done) = self.file.rows(&self.options.codec, part, schema.fields(), *batch_size)?;
                self.position += done;
                if self.file.is_broken {
                    self.refuse_lost_rows()?;
                }

                let count = RecordBatchOptions::new().with_row_count(Some(rows.len()));
                let batch = RecordBatch::try_new_with_options(schema, rows.into_parts().1, &count)?;
                Ok(Some(batch).filter(|batch| batch.num_rows() > 0))
            }
            Goal::Types(schema) => {
                let done = self.file.types(&self.options.codec, part, schema)?;
                self.position = if self.file.is_broken { self.text.len() } else { self.position + done };
                let seen = last.then(|| infer::row(&schema.0.json())).transpose()?;
                if last {
                    self.goal = Goal::Done;
                }
                Ok(seen)
            }
            Goal::Done => Ok(None),
        }
    }
}
