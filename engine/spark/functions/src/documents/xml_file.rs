//! The rows of an XML file, which is one document, as they come.

use super::options::DocumentOptions;
use super::records::{RecordCodec, XmlSchema};
use super::results::{corrupt_field, malformed};
use super::xml::{malformed_type, row};
use super::xml_infer::XmlTypes;
use super::xml_read::{Miss, Read, XmlReader, next};
use crate::binary::datum::to_array;
use crate::error::{Result, runtime};
use crate::formats::xml_events::{Attributes, Event, Events, Nesting};
use arrow::array::{AsArray, StructArray};
use arrow::datatypes::{DataType, Fields};

/// So much of malformed records' texts ends a batch.
const BATCH_BYTES: usize = 16 << 20;

#[derive(Default)]
pub struct XmlFile {
    nesting: Nesting,
    /// Spark reads nothing behind an error that it does not get over.
    pub is_broken: bool,
}

/// What is there of a file.
#[derive(Clone, Copy)]
pub struct XmlPart<'a> {
    pub text: &'a str,
    pub is_last: bool,
    /// The whole file, which is what Spark gives as a malformed record. Without it, that is the record's own text.
    pub whole: Option<&'a str>,
}

impl XmlFile {
    /// Hands each complete row to `keep`, until that returns `false`. Returns how much of the text is done with.
    fn each<'t, T>(
        &mut self,
        part: XmlPart<'t>,
        (reader, options): (&XmlReader<'_>, &DocumentOptions),
        read: impl Fn(&mut Events<'t>, &Attributes<'t>) -> Read<T>,
        mut keep: impl FnMut(Read<T>, &'t str) -> Result<bool>,
    ) -> Result<usize> {
        let row_tag = options.text("rowtag").unwrap_or("ROW").trim();
        let (mut events, mut done) = (Events::new(part.text, self.nesting.clone()), 0);
        while !self.is_broken {
            let start = events.position;
            let found = match next(&mut events) {
                Ok(Event::Start(name, own)) if reader.name(name) == row_tag => Some(read(&mut events, &own)),
                Ok(_) => None,
                // The file may end anywhere between two rows.
                Err(_) if events.is_exhausted && part.is_last => return Ok(part.text.len()),
                Err(miss) => Some(Err(miss)),
            };
            if events.is_exhausted && !part.is_last {
                break;
            }

            self.is_broken = matches!(found, Some(Err(Miss::Syntax)));
            let record = part.whole.unwrap_or(&part.text[start..events.position]);
            let goes_on = found.map_or(Ok(true), |found| keep(found, record))?;
            if events.is_settled() || self.is_broken {
                done = events.position;
                self.nesting.clone_from(&events.nesting);
                if !goes_on {
                    break;
                }
            }
        }
        Ok(done)
    }

    /// Up to `most` rows of these columns, and how much of the text they were.
    pub fn rows(
        &mut self,
        codec: &RecordCodec,
        part: XmlPart<'_>,
        columns: &Fields,
        most: usize,
    ) -> datafusion::error::Result<(StructArray, usize)> {
        let (options, row_type) = (codec.document_options()?, DataType::Struct(columns.clone()));
        let (reader, corrupt) = (XmlReader::new(&options)?, corrupt_field(&row_type, &options));
        let drops = options.text("mode").is_some_and(|mode| mode.eq_ignore_ascii_case("dropmalformed"));

        let (mut rows, mut bytes) = (Vec::new(), 0);
        let keep = |found: Read<(Vec<_>, bool)>, record: &str| {
            reader.check()?;
            let (fields, fits) = match found {
                Err(Miss::Misfit | Miss::Unparsable) => return Err(unfitting_row().into()),
                found => found.unwrap_or_default(),
            };
            if !fits && options.fails_fast() {
                return Err(malformed(&record[..record.floor_char_boundary(1000)]));
            }
            if fits || !drops {
                rows.push(row(fields, (!fits).then_some(record), corrupt));
            }
            bytes += if fits || corrupt.is_none() { 0 } else { record.len() };
            Ok(rows.len() < most && bytes < BATCH_BYTES)
        };
        let done =
            self.each(part, (&reader, &options), |events, own| reader.record(events, columns, own), keep)?;
        Ok((to_array(&Vec::from_iter(&rows), &row_type)?.as_struct().clone(), done))
    }

    /// Adds the rows' types to a schema, and returns how much of the text they were.
    pub fn types(
        &mut self,
        codec: &RecordCodec,
        part: XmlPart<'_>,
        schema: &mut XmlSchema,
    ) -> datafusion::error::Result<usize> {
        let options = codec.document_options()?;
        let types = XmlTypes::new(&options)?;
        let keep = |found: Read<_>, record: &str| {
            schema.add(found.or_else(|_| malformed_type(record, &options))?, &types);
            Ok(true)
        };
        Ok(self.each(part, (&types.reader, &options), |events, own| types.record(events, own), keep)?)
    }
}

/// No mode of Spark's forgives this.
pub(super) fn unfitting_row() -> firesteel_spark_tree::Condition {
    let message =
        "an attribute or the text of a row's own element does not fit its column; declare it as a string";
    runtime("MALFORMED_RECORD_IN_PARSING.WITHOUT_SUGGESTION", "22023", message)
}
