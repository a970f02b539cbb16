//! One JSON file, or a piece of it, as batches.

use super::bytes::{self, Head, Rewrite, has_lines, rewritten};
use super::csv::EXPLAINED_BYTES_MAX;
use super::error::{file_name, problem_in};
use super::integers;
use super::objects::{Object, Objects};
use crate::error_text::friendly;
use ::bytes::Bytes;
use arrow::array::RecordBatch;
use arrow::datatypes::SchemaRef;
use arrow::json::ReaderBuilder;
use arrow::json::reader::Decoder;
use datafusion::datasource::file_format::json::JsonDecoder;
use datafusion::error::{DataFusionError, Result};
use datafusion::physical_plan::metrics::Count;
use datafusion_datasource::boundary_stream::AlignedBoundaryStream;
use datafusion_datasource::decoder::{DecoderDeserializer, deserialize_stream};
use firesteel_sources::files::compression::Codec;
use firesteel_sources::files::error::{FileError, is_transient};
use firesteel_text_formats::encoding::ToUtf8;
use firesteel_text_formats::json::{Layout, Options, Values};
use firesteel_text_formats::{Encoding, Problem};
use futures::stream::BoxStream;
use futures::{StreamExt, TryStreamExt};
use object_store::path::Path;
use object_store::{ObjectMeta, ObjectStore};
use serde::de::IgnoredAny;
use std::ops::Range;
use std::sync::Arc;

/// What is read of each file of a table.
#[derive(Debug, Clone)]
pub struct JsonScan {
    pub options: Options,
    pub compression: Option<Codec>,
    /// Of what is wanted.
    pub schema: SchemaRef,
    pub batch_size: usize,
    /// A key that is no column is an error.
    pub checks_keys: bool,
}

pub async fn head(store: &Arc<dyn ObjectStore>, file: &Path, compression: Option<Codec>) -> Result<Head> {
    Head::of(bytes::read(store, file, compression).await?, has_lines(1)).await
}

impl JsonScan {
    pub async fn open(
        self,
        store: Arc<dyn ObjectStore>,
        file: ObjectMeta,
        range: Option<Range<u64>>,
        read_bytes: Count,
    ) -> Result<BoxStream<'static, Result<RecordBatch>>> {
        let location = file.location.clone();
        let (pieces, text) = match range {
            None => {
                let head = Head::of(
                    bytes::read_counted(&store, &location, self.compression, read_bytes).await?,
                    has_lines(1),
                )
                .await?;
                let text = Text::new(&Layout::of(head.bytes(), &self.options), &location);
                (head.into_pieces(), text)
            }
            // Only files with an object in each line are cut.
            Some(range) => {
                let pieces = AlignedBoundaryStream::new(
                    Arc::clone(&store),
                    location.clone(),
                    range.start,
                    range.end,
                    file.size,
                    b'\n',
                )
                .await?;
                let mut text = Text::of_lines(&location);
                if range.start == 0 {
                    text.mark =
                        Encoding::of(&first_bytes(&store, &location).await?, self.options.encoding).mark;
                }
                (bytes::counted(pieces.err_into(), read_bytes), text)
            }
        };
        let input = rewritten(pieces, text).fuse();
        let decoder = DecoderDeserializer::new(JsonDecoder::new(self.decoder(self.batch_size)?));
        let schema = Arc::clone(&self.schema);
        let batches =
            deserialize_stream(input, decoder).map(move |batch| Ok(integers::restored(&batch?, &schema)?));
        let batches = batches.or_else(move |error| {
            let (scan, store, file) = (self.clone(), Arc::clone(&store), file.clone());
            async move { Err(scan.explain(error, &store, &file).await) }
        });
        Ok(batches.boxed())
    }

    fn decoder(&self, batch_size: usize) -> Result<Decoder> {
        // In a column of text, a number is one, too.
        let builder = ReaderBuilder::new(integers::as_text(&self.schema)).with_coerce_primitive(true);
        Ok(builder.with_strict_mode(self.checks_keys).with_batch_size(batch_size).build_decoder()?)
    }

    /// The parser says neither which file it is nor which line.
    async fn explain(
        &self,
        error: DataFusionError,
        store: &Arc<dyn ObjectStore>,
        file: &ObjectMeta,
    ) -> DataFusionError {
        if FileError::find(&error).is_some() || is_transient(&error) {
            return error;
        }
        let found = match file.size <= EXPLAINED_BYTES_MAX {
            true => self.first_problem(store, &file.location).await,
            false => Ok(()),
        };
        found
            .err()
            .unwrap_or_else(|| FileError::new(file_name(&file.location), None, described(&error)).into())
    }

    async fn first_problem(&self, store: &Arc<dyn ObjectStore>, file: &Path) -> Result<()> {
        let mut objects = Objects::new(file, head(store, file, self.compression).await?, &self.options);
        while let Some(Object { line, text, .. }) = objects.next::<IgnoredAny>().await? {
            let mut decoder = self.decoder(1)?;
            let row = decoder.decode(text).and_then(|_| decoder.flush());
            if let Err(error) =
                row.and_then(|row| row.map(|row| integers::restored(&row, &self.schema)).transpose())
            {
                let what = described(&error.into());
                return Err(FileError::new(file_name(file), Some(line), what).into());
            }
        }
        Ok(())
    }
}

fn described(error: &DataFusionError) -> String {
    let text = friendly(error);
    let key = text.split_once("column '").and_then(|(_, rest)| rest.split_once("' missing from schema"));
    let Some((key, _)) = key else { return text };
    format!(
        "the key '{key}' is not in the rows that the columns come from, so * would leave it out\n\
         hint: name or declare the columns, or set 'format.schema_infer_max_rec' to the number of rows"
    )
}

async fn first_bytes(store: &Arc<dyn ObjectStore>, file: &Path) -> Result<Vec<u8>> {
    let mut pieces = bytes::read(store, file, None).await?;
    Ok(pieces.try_next().await?.unwrap_or_default().to_vec())
}

/// From the bytes of a file to objects one after another.
pub struct Text {
    file: Path,
    mark: usize,
    decoder: Option<ToUtf8>,
    values: Option<Values>,
}

impl Text {
    pub fn new(layout: &Layout, file: &Path) -> Self {
        Self {
            file: file.clone(),
            mark: layout.mark,
            decoder: (layout.encoding != Encoding::UTF_8).then(|| ToUtf8::new(layout.encoding)),
            // The parser takes objects in lines as they are.
            values: (!layout.has_object_lines).then(Values::default),
        }
    }

    fn of_lines(file: &Path) -> Self {
        Self { file: file.clone(), mark: 0, decoder: None, values: None }
    }

    fn read(&mut self, mut piece: Bytes) -> Result<Bytes, Problem> {
        let mark = self.mark.min(piece.len());
        self.mark -= mark;
        let _ = piece.split_to(mark);
        if self.decoder.is_none() && self.values.is_none() {
            return Ok(piece);
        }
        let mut text = match &mut self.decoder {
            None => Vec::from(piece),
            Some(decoder) => {
                let mut text = Vec::new();
                decoder.push(&piece, false, &mut text)?;
                text
            }
        };
        if let Some(values) = &mut self.values {
            values.push(&mut text)?;
        }
        Ok(text.into())
    }

    fn end(&mut self) -> Result<Bytes, Problem> {
        if let Some(decoder) = &mut self.decoder {
            decoder.push(&[], true, &mut Vec::new())?;
        }
        self.values.as_ref().map_or(Ok(()), Values::finish)?;
        Ok(Bytes::new())
    }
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
