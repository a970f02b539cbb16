//! Gathers records into batches, which become rows or tell their types.

use super::RecordOptions;
use super::xml_tags::{Found, next_row};
use crate::infer;
use crate::options::Mode;
use crate::rows::{self, Parser};
use crate::text::Charset;
use arrow::array::{Array, ArrayBuilder, RecordBatch, RecordBatchOptions, StringArray, StringBuilder};
use arrow::compute::{filter_record_batch, is_null};
use arrow::datatypes::{DataType, Field, Fields, SchemaRef};
use datafusion::error::Result;
use firesteel_operators::batches::BATCH_BYTES;
use firesteel_spark_functions::XmlSchema;
use firesteel_spark_tree::hive_text::TextSerDe;
use std::collections::VecDeque;
use std::sync::Arc;

const INFERENCE_BATCH_ROWS: usize = 1024;

enum Goal {
    Rows { file: SchemaRef, wanted: SchemaRef },
    Types(XmlSchema),
    Done,
}

pub struct RecordReader {
    options: Arc<RecordOptions>,
    goal: Goal,
    batch_size: usize,
    records: StringBuilder,
    full: VecDeque<RecordBatch>,
    /// What the XML declaration names, if no option does.
    declared: Option<Charset>,
    header_lines_left: usize,
    /// Set for a file that has a header only if it begins with this line.
    own_header: Option<String>,
    footer_lines: usize,
    /// The last lines, which may be the footer.
    held: VecDeque<Vec<u8>>,
}

/// `part-00000-UUID-c000`, perhaps with `.txt` and a codec's ending. The files of Spark's CSV writer end with `.csv`.
fn is_named_by_insert(name: &str) -> bool {
    let is_count = |rest: &str| rest.bytes().take(3).filter(u8::is_ascii_digit).count() == 3;
    name.starts_with("part-")
        && ["-c", ".c"].iter().any(|mark| name.rsplit_once(mark).is_some_and(|(_, rest)| is_count(rest)))
        && ![".csv", ".tsv", ".json"].iter().any(|ending| name.contains(ending))
}

impl RecordReader {
    /// `name_at_start` is the file's name, if it is read from its start.
    pub fn of_rows(
        options: Arc<RecordOptions>,
        file: &SchemaRef,
        wanted: &[usize],
        batch_size: usize,
        name_at_start: Option<&str>,
    ) -> Result<Self> {
        let goal = Goal::Rows { file: Arc::clone(file), wanted: Arc::new(file.project(wanted)?) };
        // Spark's INSERT writes neither header nor footer, whatever the table says. Athena loses those rows.
        let is_inserted = name_at_start.is_some_and(is_named_by_insert);
        Ok(Self {
            goal,
            batch_size,
            header_lines_left: name_at_start.map_or(0, |_| options.header_lines),
            own_header: (is_inserted && options.header_lines > 0)
                .then(|| options.header_line(file))
                .transpose()?,
            footer_lines: if is_inserted { 0 } else { options.footer_lines },
            ..Self::of_types(options)
        })
    }

    pub fn of_types(options: Arc<RecordOptions>) -> Self {
        Self {
            options,
            goal: Goal::Types(XmlSchema(firesteel_spark_tree::DataType::Null)),
            batch_size: INFERENCE_BATCH_ROWS,
            records: StringBuilder::new(),
            full: VecDeque::new(),
            declared: None,
            header_lines_left: 0,
            own_header: None,
            footer_lines: 0,
            held: VecDeque::new(),
        }
    }

    fn add_line(&mut self, line: &[u8]) -> Result<()> {
        if self.header_lines_left > 0
            && self.own_header.as_ref().is_none_or(|own| own.as_bytes().eq_ignore_ascii_case(line))
        {
            self.header_lines_left -= 1;
            return Ok(());
        }
        self.header_lines_left = 0;
        if self.footer_lines == 0 {
            return self.add(line);
        }

        self.held.push_back(line.to_vec());
        match self.held.len() > self.footer_lines {
            true => self.held.pop_front().map_or(Ok(()), |row| self.add(&row)),
            false => Ok(()),
        }
    }

    fn add(&mut self, record: &[u8]) -> Result<()> {
        let mut decoded = Vec::new();
        if let Some(charset) = self.declared {
            charset.decoder().push(record, true, &mut decoded);
        }
        self.records.append_value(String::from_utf8_lossy(if self.declared.is_some() {
            &decoded
        } else {
            record
        }));

        if self.records.len() >= self.batch_size || self.records.values_slice().len() >= BATCH_BYTES {
            self.finish_batch()?;
        }
        Ok(())
    }

    fn finish_batch(&mut self) -> Result<()> {
        let records = self.records.finish();
        match &mut self.goal {
            _ if records.is_empty() => {}
            Goal::Rows { file, wanted } => self.full.push_back(parse(&self.options, records, file, wanted)?),
            Goal::Types(schema) => schema.add_records(&records, &self.options.codec)?,
            Goal::Done => {}
        }
        Ok(())
    }

    fn read_xml(&mut self, text: &[u8], last: bool) -> Result<usize> {
        if self.options.follows_declaration() {
            self.declared = self.declared.or_else(|| declared_charset(text));
        }

        let mut position = 0;
        loop {
            let row = match next_row(text, position, self.options.text("rowtag", "ROW").as_bytes()) {
                Found::Row(row) => row,
                // The file was cut off, which makes a malformed record.
                Found::OpenRow(start) if last => start..text.len(),
                Found::Nothing(_) if last => return Ok(text.len()),
                Found::OpenRow(start) | Found::Nothing(start) => return Ok(start),
            };
            position = row.end;
            self.add(&text[row])?;
        }
    }
}

pub(super) fn declared_charset(text: &[u8]) -> Option<Charset> {
    let declaration = text.strip_prefix(b"<?xml")?.split(|byte| *byte == b'>').next()?;
    let name = str::from_utf8(declaration).ok()?.split_once("encoding")?.1.split(['"', '\'']).nth(1)?;
    Charset::named(name).ok().filter(|charset| charset.has_plain_breaks() && *charset != Charset::Utf8)
}

fn parse(
    options: &RecordOptions,
    records: StringArray,
    file: &SchemaRef,
    wanted: &SchemaRef,
) -> Result<RecordBatch> {
    // Hive's values go by their places.
    let has_names =
        options.is_xml() || matches!(options.codec.serde(), Some(TextSerDe::OpenXJson | TextSerDe::HiveJson));
    let parsed = if has_names { wanted } else { file };
    let corrupt = &options.corrupt_column;
    let extra =
        parsed.index_of(corrupt).is_err().then(|| Arc::new(Field::new(corrupt, DataType::Utf8, true)));
    let fields: Fields = parsed.fields().iter().cloned().chain(extra).collect();

    let mut rows = RecordBatch::from(options.codec.parse(records, fields)?);
    if let (Mode::DropMalformed, Some(malformed)) =
        (Mode::of(&options.codec.options), rows.column_by_name(corrupt))
    {
        rows = filter_record_batch(&rows, &is_null(malformed)?)?;
    }

    let columns = wanted.fields().iter().filter_map(|field| rows.column_by_name(field.name()).cloned());
    let count = RecordBatchOptions::new().with_row_count(Some(rows.num_rows()));
    Ok(RecordBatch::try_new_with_options(Arc::clone(wanted), columns.collect(), &count)?)
}

impl Parser for RecordReader {
    fn read(&mut self, text: &[u8], last: bool) -> Result<usize> {
        if self.options.is_xml() {
            return self.read_xml(text, last);
        }

        let mut position = 0;
        while let Some(line) = rows::line(text, position, last, None) {
            self.add_line(&text[line.start..line.end])?;
            position = line.next;
        }
        Ok(position)
    }

    fn take(&mut self, last: bool) -> Result<Option<RecordBatch>> {
        if last {
            self.finish_batch()?;
            if let Goal::Types(schema) = std::mem::replace(&mut self.goal, Goal::Done) {
                return infer::row(&schema.0.json()).map(Some);
            }
        }
        Ok(self.full.pop_front())
    }
}
