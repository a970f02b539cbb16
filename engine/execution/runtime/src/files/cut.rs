//! Which files may be read in pieces.
//!
//! A piece begins after a line break, so each line has to be a row: in an encoding where a line break is one byte, not compressed, and
//! without line breaks in values. The beginning of a file says so; if it is not true for the rest, the pieces fail instead of giving
//! other rows.

use super::bytes::has_parts;
use super::options::{Format, ReadOptions};
use super::{csv, json};
use datafusion::datasource::physical_plan::{FileGroup, FileScanConfig};
use datafusion::error::Result;
use firesteel_operators::file_lists::is_bundle;
use firesteel_text_formats::Encoding;
use firesteel_text_formats::csv::{Column, Layout};
use futures::{StreamExt, TryStreamExt, stream};
use object_store::ObjectStore;
use object_store::path::Path;
use std::collections::HashSet;
use std::sync::Arc;

/// Of more files than this those that are small stay whole,
const FEW_FILES: usize = 32;
const SMALL_BYTES: u64 = 1 << 20;
/// and those that are a smaller part of all, so that no more than this many are looked at.
const PARTS_MAX: u64 = 1024;
const LOOKED_AT_AT_ONCE: usize = 32;

/// Files that may be cut.
pub type Divisible = Arc<HashSet<Path>>;

pub async fn divisible(
    store: &Arc<dyn ObjectStore>,
    files: &FileScanConfig,
    reading: &ReadOptions,
    columns: &[Column],
) -> Result<Divisible> {
    let all = Vec::from_iter(files.file_groups.iter().flat_map(FileGroup::iter));
    let bytes: u64 = all.iter().map(|file| file.object_meta.size).sum();
    let bytes_min = if all.len() > FEW_FILES { SMALL_BYTES.max(bytes / PARTS_MAX) } else { 1 };
    let large = all.into_iter().filter(|file| file.object_meta.size >= bytes_min && !is_bundle(file));
    let large = large.map(|file| file.object_meta.clone());
    let looked_at = large.map(|file| async move {
        let is_divisible = is_divisible(store, &file.location, reading, columns).await?;
        Ok::<_, datafusion::error::DataFusionError>(is_divisible.then_some(file.location))
    });
    let found: Vec<Option<Path>> =
        stream::iter(looked_at.collect::<Vec<_>>()).buffer_unordered(LOOKED_AT_AT_ONCE).try_collect().await?;
    Ok(Arc::new(found.into_iter().flatten().collect()))
}

async fn is_divisible(
    store: &Arc<dyn ObjectStore>,
    file: &Path,
    reading: &ReadOptions,
    columns: &[Column],
) -> Result<bool> {
    let compression = reading.compression()?;
    if compression.is_some() || !has_parts(store, file).await {
        return Ok(false);
    }
    match &reading.format {
        Format::Csv(options) => {
            let head = csv::head(store, file, compression, options.lines_above() + 1).await?;
            // What is wrong with it is said when it is read.
            let layout = Layout::of(head.bytes(), head.is_whole(), options, Some(columns));
            Ok(options.terminator.is_none()
                && options.has_plain_quotes()
                && layout.is_ok_and(|layout| layout.encoding == Encoding::UTF_8 && !layout.has_line_breaks))
        }
        Format::Json(options) => {
            let head = json::head(store, file, compression).await?;
            Ok(firesteel_text_formats::json::Layout::of(head.bytes(), options).has_object_lines)
        }
    }
}
