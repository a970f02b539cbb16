//! One CSV file, or a piece of it, as batches.

use super::bytes::{self, Head, Rewrite, has_lines, rewritten};
use super::error::{file_name, problem_in};
use super::known::{self, Key};
use super::times;
use crate::error_text::friendly;
use ::bytes::Bytes;
use arrow::csv::ReaderBuilder;
use arrow::datatypes::{DataType, Schema, SchemaRef};
use datafusion::datasource::file_format::csv::CsvDecoder;
use datafusion::error::{DataFusionError, Result};
use datafusion::physical_plan::metrics::Count;
use datafusion_datasource::boundary_stream::AlignedBoundaryStream;
use datafusion_datasource::decoder::{DecoderDeserializer, deserialize_stream};
use firesteel_sources::files::chunks::{self, CHUNK_BYTES};
use firesteel_sources::files::compression::Codec;
use firesteel_sources::files::error::{FileError, is_transient};
use firesteel_text_formats::csv::{Column, Kind, Layout, Options, Quotes, Rewriter};
use firesteel_text_formats::encoding::ToUtf8;
use firesteel_text_formats::{Encoding, Problem};
use futures::stream::BoxStream;
use futures::{StreamExt, TryStreamExt};
use object_store::path::Path;
use object_store::{ObjectMeta, ObjectStore};
use std::ops::Range;
use std::sync::Arc;

/// A file is read once more to say where it is wrong, unless that takes long.
pub const EXPLAINED_BYTES_MAX: u64 = 4 << 30;

/// What is read of each file of a table.
#[derive(Debug, Clone)]
pub struct CsvScan {
    pub options: Options,
    pub compression: Option<Codec>,
    /// Of the files, without partition columns.
    pub schema: SchemaRef,
    pub projection: Vec<usize>,
    pub batch_size: usize,
    /// See [`times`].
    pub checks_times: bool,
}

/// How the texts of the schema's columns are to be read.
pub fn columns(schema: &Schema) -> Vec<Column> {
    let column = |field: &Arc<arrow::datatypes::Field>| Column {
        name: field.name().clone(),
        kind: kind(field.data_type()),
    };
    schema.fields().iter().map(column).collect()
}

fn kind(data_type: &DataType) -> Kind {
    match data_type {
        DataType::Boolean => Kind::Boolean,
        t if t.is_integer() => Kind::Integer,
        t if t.is_floating() || t.is_decimal() => Kind::Number,
        DataType::Date32 | DataType::Date64 => Kind::Date,
        DataType::Time32(_) | DataType::Time64(_) => Kind::Time,
        DataType::Timestamp(_, None) => Kind::Timestamp,
        DataType::Timestamp(_, Some(_)) => Kind::Instant,
        _ => Kind::Text,
    }
}

/// The beginning of a file that says what it is like.
pub async fn head(
    store: &Arc<dyn ObjectStore>,
    file: &Path,
    compression: Option<Codec>,
    lines: usize,
) -> Result<Head> {
    Head::of(bytes::read(store, file, compression).await?, has_lines(lines)).await
}

impl CsvScan {
    pub async fn open(
        self,
        store: Arc<dyn ObjectStore>,
        file: ObjectMeta,
        range: Option<Range<u64>>,
        read_bytes: Count,
    ) -> Result<BoxStream<'static, Result<arrow::array::RecordBatch>>> {
        let columns = columns(&self.schema);
        let location = file.location.clone();
        let key = range.as_ref().map(|_| Key::new(&store, &file, &self.options, &columns));
        let mut head = None;
        let layout = match key.as_ref().and_then(known::layout) {
            Some(layout) => layout,
            None => {
                let pieces = match range {
                    None => {
                        bytes::read_counted(&store, &location, self.compression, read_bytes.clone()).await?
                    }
                    Some(_) => chunks::on_demand(Arc::clone(&store), &file, 0, CHUNK_BYTES as u64),
                };
                let read = Head::of(pieces, has_lines(self.options.lines_above() + 1)).await?;
                let layout = Layout::of(read.bytes(), read.is_whole(), &self.options, Some(&columns))
                    .map_err(|problem| problem_in(&location, &problem))?;
                head = Some(read);
                if let Some(key) = key {
                    known::remember(key, &layout);
                }
                layout
            }
        };
        let mut text = Text::new(&layout, &columns, &self, &location, None)?;
        let (above, is_piece) = ((layout.mark + layout.start) as u64, range.is_some());
        text.is_piece = is_piece;
        let pieces = match (range, head) {
            (None, Some(head)) => head.into_pieces(),
            (None, None) => {
                bytes::read_counted(&store, &location, self.compression, read_bytes.clone()).await?
            }
            (Some(range), _) => {
                // The first row of data belongs to whoever has its first byte, whatever ends the line above it.
                let start = if range.start <= above { 0 } else { range.start };
                if start > 0 {
                    (text.mark, text.above) = (0, 0);
                }
                let end = if range.end <= above { start } else { range.end };
                let pieces = AlignedBoundaryStream::new(
                    Arc::clone(&store),
                    location.clone(),
                    start,
                    end,
                    file.size,
                    b'\n',
                );
                bytes::counted(pieces.await?.err_into(), read_bytes)
            }
        };
        let decoder = self.parser(&layout)?.build_decoder();
        let input = rewritten(pieces, text).fuse();
        let batches = deserialize_stream(input, DecoderDeserializer::new(CsvDecoder::new(decoder)));
        let (schema, checks_times) = (Arc::new(self.schema.project(&self.projection)?), self.checks_times);
        let batches =
            batches.map(move |batch| if checks_times { times::restored(&batch?, &schema) } else { batch });
        let batches = batches.map_err(DataFusionError::from).or_else(move |error| {
            let (scan, store, file) = (self.clone(), Arc::clone(&store), file.clone());
            async move { Err(scan.explain(error, is_piece, store, file).await) }
        });
        Ok(batches.boxed())
    }

    /// What comes to it has no header any more, and is ordinary CSV unless the file is so by itself.
    fn parser(&self, layout: &Layout) -> Result<ReaderBuilder> {
        let schema = if self.checks_times { times::as_text(&self.schema) } else { Arc::clone(&self.schema) };
        let mut parser = ReaderBuilder::new(schema)
            .with_batch_size(self.batch_size)
            .with_header(false)
            .with_projection(self.projection.clone());
        if !layout.is_plain {
            return Ok(parser);
        }
        let options = &self.options;
        parser = parser
            .with_delimiter(layout.delimiter)
            .with_quote(options.quote)
            .with_truncated_rows(options.truncated_rows);
        if let Some(escape) = options.escape {
            parser = parser.with_escape(escape);
        }
        if let Some(comment) = options.comment {
            parser = parser.with_comment(comment);
        }
        if let Some(terminator) = options.terminator {
            parser = parser.with_terminator(terminator);
        }
        if let Some(nulls) = options.nulls().map_err(|e| DataFusionError::External(Box::new(e)))? {
            parser = parser.with_null_regex(nulls);
        }
        Ok(parser)
    }

    /// The parser says neither which file it is nor which line, and knows no way out; a piece does not know its lines.
    async fn explain(
        self,
        error: DataFusionError,
        is_piece: bool,
        store: Arc<dyn ObjectStore>,
        file: ObjectMeta,
    ) -> DataFusionError {
        // Lines of a piece are not those of the file, and in a whole one nobody has counted them for quotes.
        let is_unclear = match FileError::find(&error) {
            Some(error) => error.line.is_some() == is_piece,
            None => !is_transient(&error),
        };
        let is_of_parser = FileError::find(&error).is_none();
        if is_of_parser && times::is_cut(&error) {
            return FileError::new(file_name(&file.location), None, friendly(&error)).into();
        }
        if !is_unclear || file.size > EXPLAINED_BYTES_MAX {
            return error;
        }
        match self.first_problem(&store, &file.location).await {
            Ok(Some(problem)) => problem_in(&file.location, &problem).into(),
            // As a whole it is right.
            Ok(None) if is_piece => problem_in(&file.location, &Problem::CutInQuotes).into(),
            _ if is_of_parser => FileError::new(file_name(&file.location), None, friendly(&error)).into(),
            _ => error,
        }
    }

    async fn first_problem(&self, store: &Arc<dyn ObjectStore>, file: &Path) -> Result<Option<Problem>> {
        let columns = columns(&self.schema);
        let head = head(store, file, self.compression, self.options.lines_above() + 1).await?;
        let mut layout = match Layout::of(head.bytes(), head.is_whole(), &self.options, Some(&columns)) {
            Ok(layout) => layout,
            Err(problem) => return Ok(Some(problem)),
        };
        layout.is_plain = false;
        let mut text = Text::new(&layout, &columns, self, file, Some(layout.line))?;
        let mut pieces = head.into_pieces();
        while let Some(piece) = pieces.try_next().await? {
            if let Err(problem) = text.read(piece) {
                return Ok(Some(problem));
            }
        }
        Ok(text.end().err())
    }
}

/// From the bytes of a file, or of a piece that begins with a row, to what the parser takes.
struct Text {
    file: Path,
    /// Of the file's bytes, and then of its text: what is above the data.
    mark: usize,
    above: usize,
    decoder: Option<ToUtf8>,
    quotes: Option<Quotes>,
    rewriter: Option<Rewriter>,
    is_piece: bool,
}

impl Text {
    /// `line` is that of the first row, for who wants to say where something is wrong.
    fn new(
        layout: &Layout,
        columns: &[Column],
        scan: &CsvScan,
        file: &Path,
        line: Option<u64>,
    ) -> Result<Self> {
        let options = &scan.options;
        let rewriter = (!layout.is_plain)
            .then(|| Rewriter::new(layout, columns, |column| scan.projection.contains(&column), options))
            .transpose()
            .map_err(|e| DataFusionError::External(Box::new(e)))?;
        Ok(Self {
            file: file.clone(),
            mark: layout.mark,
            above: layout.start,
            decoder: (layout.encoding != Encoding::UTF_8).then(|| ToUtf8::new(layout.encoding)),
            quotes: options.has_plain_quotes().then(|| Quotes::new(options, layout.delimiter, line)),
            rewriter,
            is_piece: false,
        })
    }

    fn read(&mut self, mut piece: Bytes) -> Result<Bytes, Problem> {
        let _ = piece.split_to(take(&mut self.mark, piece.len()));
        if let Some(decoder) = &mut self.decoder {
            let mut text = Vec::new();
            decoder.push(&piece, false, &mut text)?;
            piece = text.into();
        }
        let _ = piece.split_to(take(&mut self.above, piece.len()));
        if let Some(quotes) = &mut self.quotes {
            quotes.push(&piece);
        }
        match &mut self.rewriter {
            None => Ok(piece),
            Some(rewriter) => {
                let mut out = Vec::with_capacity(piece.len() + piece.len() / 8);
                rewriter.push(&piece, &mut out)?;
                Ok(out.into())
            }
        }
    }

    fn end(&mut self) -> Result<Bytes, Problem> {
        if let Some(decoder) = &mut self.decoder {
            decoder.push(&[], true, &mut Vec::new())?;
        }
        if let Some(quotes) = self.quotes.as_ref().filter(|quotes| quotes.are_open()) {
            return Err(match self.is_piece {
                true => Problem::CutInQuotes,
                false => Problem::OpenQuote { line: quotes.opened() },
            });
        }
        let mut out = Vec::new();
        if let Some(rewriter) = &mut self.rewriter {
            rewriter.finish(&mut out)?;
        }
        Ok(out.into())
    }
}

/// How many of `there` bytes go, of all that are left to go.
fn take(left: &mut usize, there: usize) -> usize {
    let taken = there.min(*left);
    *left -= taken;
    taken
}

impl Rewrite for Text {
    fn push(&mut self, piece: Bytes) -> Result<Bytes> {
        let file = &self.file.clone();
        Ok(self.read(piece).map_err(|problem| problem_in(file, &problem))?)
    }

    fn finish(&mut self) -> Result<Bytes> {
        let file = &self.file.clone();
        Ok(self.end().map_err(|problem| problem_in(file, &problem))?)
    }
}
