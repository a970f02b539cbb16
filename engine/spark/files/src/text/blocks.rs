//! A file's text, piece by piece, to a parser.

use super::charset::{Charset, Decoder};
use crate::options::raised;
use crate::rows::Parser;
use arrow::record_batch::RecordBatch;
use datafusion::error::{DataFusionError, Result};
use datafusion::object_store::{ObjectMeta, ObjectStore, ObjectStoreExt};
use firesteel_sources::SourceError;
use firesteel_sources::files::chunks::{self, Chunks};
use firesteel_sources::files::compression::{Codec, MAGIC_BYTES, decompress};
use firesteel_sources::files::error::{FileError, in_file, is_transient};
use firesteel_sources::files::ignored::IgnoredFiles;
use firesteel_sources::files::source::FileSplit;
use firesteel_spark_tree::Condition;
use futures::stream::BoxStream;
use futures::{StreamExt, TryStreamExt, stream};
use std::ops::Range;
use std::sync::Arc;

const REQUEST_BYTES: u64 = 1 << 20;
/// What some programs write before everything else in UTF-8.
const MARK: &[u8] = "\u{feff}".as_bytes();

/// Reads a file until `look` has found what it wants, or the file has ended.
pub async fn begin<T>(
    store: &Arc<dyn ObjectStore>,
    file: &ObjectMeta,
    encoding: &str,
    mut look: impl FnMut(&[u8], bool) -> Option<T>,
) -> Result<Option<T>> {
    let stored = chunks::on_demand(Arc::clone(store), file, 0, REQUEST_BYTES);
    let mut pieces = decompress(file.location.as_ref(), stored, None).await?;
    let (mut characters, mut text) = (Charset::named(encoding).map_err(raised)?.decoder(), Vec::new());
    loop {
        let piece = pieces.try_next().await?;
        characters.push(piece.as_deref().unwrap_or_default(), piece.is_none(), &mut text);
        let content = text.strip_prefix(MARK).unwrap_or(&text);
        match look(content, piece.is_none()) {
            None if piece.is_some() => {}
            found => return Ok(found),
        }
    }
}

struct State {
    pieces: Chunks,
    characters: Decoder,
    ignored: IgnoredFiles,
    parser: Box<dyn Parser>,
    text: Vec<u8>,
    /// Where the first byte of `text` is in the file. Only of use for ranges, which no other encoding has.
    at: u64,
    end: Option<u64>,
    /// Whether the line before the range is still to be passed.
    passes_line: bool,
    is_start: bool,
    has_mark: bool,
    /// Whether the text begins behind a line feed. Carriage returns end lines, too, but no file is cut at them.
    is_at_line: bool,
    has_ended: bool,
}

/// What [`batches`] reads, unless the split's last line is very long.
pub fn expected_reads(split: Range<u64>) -> Vec<Range<u64>> {
    vec![0..MAGIC_BYTES as u64, split.start.saturating_sub(1)..split.end + REQUEST_BYTES]
}

/// The rows of a file, or of the lines that begin in a range of it.
pub async fn batches(
    split: FileSplit,
    encoding: String,
    ignored: IgnoredFiles,
    parser: Box<dyn Parser>,
) -> Result<BoxStream<'static, Result<RecordBatch>>> {
    let address = split.address();
    let failed = move |error| unreadable(&address, error);
    let state = match State::open(split, &encoding, ignored, parser).await {
        Ok(state) => state,
        Err(error) => skipped(ignored, error).map(|()| None).map_err(&failed)?,
    };
    let Some(state) = state else { return Ok(stream::empty().boxed()) };
    let batches =
        stream::try_unfold(
            state,
            |mut state| async move { Ok(state.next().await?.map(|batch| (batch, state))) },
        );
    Ok(batches.map_err(failed).boxed())
}

/// For an error of fetching or decompressing: nothing, if such a file is ignored.
pub fn skipped(ignored: IgnoredFiles, error: DataFusionError) -> Result<()> {
    let is_damage = !is_transient(&error) && FileError::find(&error).is_none();
    if ignored.covers(&error) || ignored.corrupt && is_damage { Ok(()) } else { Err(error) }
}

/// What is wrong with a file, as Spark tells it. A task is retried for it only if another host may read the file otherwise.
fn unreadable(address: &str, error: DataFusionError) -> DataFusionError {
    if is_transient(&error) {
        return error;
    }
    let is_retryable = FileError::find(&error).is_some_and(FileError::is_retryable);
    let message = match Condition::found_in(&error.to_string()) {
        // It is about a pattern or a setting, not about the file.
        Some(cause) if cause.name.starts_with("INCONSISTENT_BEHAVIOR_CROSS_VERSION") => {
            return SourceError::new(cause.state, cause.carried()).into();
        }
        Some(cause) => format!("{address}: {}", cause.message),
        None => in_file(address, error).message().into_owned(),
    };
    let condition = Condition::new("FAILED_READ_FILE.NO_HINT", "KD001", message).with("path", address);
    SourceError { is_retryable, ..SourceError::new("KD001", condition.carried()) }.into()
}

impl State {
    /// `None` if the split has no rows.
    async fn open(
        split: FileSplit,
        encoding: &str,
        ignored: IgnoredFiles,
        parser: Box<dyn Parser>,
    ) -> Result<Option<Self>> {
        let address = split.address();
        let FileSplit { store, file, range, bytes_read, .. } = split;
        let mut range = range.filter(|range| *range != (0..file.size));
        // Files are split by their names. If one turns out to be compressed, its first split reads all of it.
        if let Some(start) = range.as_ref().map(|range| range.start) {
            let first = store.get_range(&file.location, 0..file.size.min(MAGIC_BYTES as u64)).await?;
            match Codec::detect(&address, &first, None)? {
                Some(_) if start > 0 => return Ok(None),
                Some(_) => range = None,
                None => {}
            }
        }
        // A line belongs to the range that has its first byte. The byte before says whether one begins there.
        let start = range.as_ref().map_or(0, |range| range.start.saturating_sub(1));
        let stored = chunks::on_demand(store, &file, start, REQUEST_BYTES);
        let stored = stored.inspect_ok(move |chunk| bytes_read.add(chunk.len())).boxed();
        Ok(Some(Self {
            pieces: if range.is_some() { stored } else { decompress(&address, stored, None).await? },
            characters: Charset::named(encoding).map_err(raised)?.decoder(),
            ignored,
            parser,
            text: Vec::new(),
            at: start,
            passes_line: range.as_ref().is_some_and(|range| range.start > 0),
            end: range.map(|range| range.end),
            is_start: start == 0,
            has_mark: false,
            is_at_line: true,
            has_ended: false,
        }))
    }

    async fn next(&mut self) -> Result<Option<RecordBatch>> {
        loop {
            if let Some(batch) = self.parser.take(self.has_ended)? {
                return Ok(Some(batch));
            }
            if self.has_ended {
                return Ok(None);
            }
            match self.pieces.try_next().await {
                // The rows before the damage count, and the unfinished one does not.
                Err(error) => {
                    skipped(self.ignored, error)?;
                    self.has_ended = true;
                    continue;
                }
                Ok(Some(piece)) => {
                    // A decoder may take the mark away.
                    self.has_mark |= self.is_start && self.text.is_empty() && piece.starts_with(MARK);
                    self.characters.push(&piece, false, &mut self.text);
                }
                Ok(None) => {
                    self.characters.push(&[], true, &mut self.text);
                    self.has_ended = true;
                }
            }
            // A compressed stream may begin with less than the mark.
            if self.is_start && self.text.len() < MARK.len() && !self.has_ended {
                continue;
            }
            if std::mem::take(&mut self.is_start) && self.text.starts_with(MARK) {
                self.text.drain(..MARK.len());
                self.has_mark = true;
                self.at += MARK.len() as u64;
            }
            if std::mem::take(&mut self.has_mark) {
                self.parser.note_mark();
            }
            if self.passes_line {
                let Some(line) = memchr::memchr(b'\n', &self.text) else {
                    self.at += self.text.len() as u64;
                    self.text.clear();
                    continue;
                };
                self.at += line as u64 + 1;
                self.text.drain(..=line);
                self.passes_line = false;
            }
            self.cut();
            let taken = self.parser.read(&self.text, self.has_ended)?;
            if let Some(last) = taken.checked_sub(1) {
                self.is_at_line = self.text.get(last) == Some(&b'\n');
            }
            self.at += taken as u64;
            self.text.drain(..taken);
        }
    }

    /// Ends the text where the last line ends that begins in the range.
    fn cut(&mut self) {
        let Some(end) = self.end else { return };
        if self.at >= end && self.is_at_line {
            self.text.clear();
            self.has_ended = true;
            return;
        }
        let Ok(last) = usize::try_from((end - 1).saturating_sub(self.at)) else { return };
        if let Some(line) = self.text.get(last..).and_then(|rest| memchr::memchr(b'\n', rest)) {
            self.text.truncate(last + line + 1);
            self.has_ended = true;
        }
    }
}
