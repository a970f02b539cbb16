//! Excel's workbooks, read with the options of `spark-excel`. One task reads one sheet of one file.

mod address;
mod header;
mod infer;
mod notices;
mod options;
mod read;
mod sheet;
mod surroundings;
mod value;
mod workbook;

pub use infer::{SeenColumns, columns};
pub use notices::NOTICES_MAX;
pub use options::ExcelReadOptions;
pub use workbook::check_size;

use datafusion::datasource::physical_plan::FileOpenFuture;
use datafusion::error::{DataFusionError, Result};
use datafusion::object_store::ObjectStoreExt;
use firesteel_sources::SourceError;
use firesteel_sources::files::error::FileError;
use firesteel_sources::files::source::FileSplit;
use firesteel_spark_tree::Condition;
use futures::{StreamExt, stream};
use sheet::Sheet;
use std::sync::Arc;

/// The rows of a file.
pub fn rows(split: FileSplit, options: Arc<ExcelReadOptions>) -> FileOpenFuture {
    options.ignored.apply(Box::pin(async move {
        let sheet = load(&split, &options).await?;
        Ok(stream::iter(read::Batches::new(sheet, options, &split)?).boxed())
    }))
}

/// One row that says which columns a file has.
pub fn seen_columns(split: FileSplit, options: Arc<ExcelReadOptions>) -> FileOpenFuture {
    options.ignored.apply(Box::pin(async move {
        let seen = SeenColumns::of(&load(&split, &options).await?, &options)?;
        Ok(stream::iter([crate::infer::row(&seen)]).boxed())
    }))
}

pub fn no_writing() -> Condition {
    let message = "writing as excel is not supported; write csv, or use toPandas().to_excel(…)".to_owned();
    Condition { message, ..Condition::unsupported("writing as excel") }
}

/// A task's error arrives as text, behind DataFusion's words for it.
pub fn without_wrappers(mut error: Condition) -> Condition {
    if let Some((_, own)) = error.message.rsplit_once("External error: ") {
        error.message = own.to_owned();
    }
    error
}

async fn load(split: &FileSplit, options: &Arc<ExcelReadOptions>) -> Result<Sheet> {
    let file = split.address();
    // Excel keeps such a file beside a workbook that is open.
    if split.file.location.filename().is_some_and(|name| name.starts_with("~$")) {
        return Ok(Sheet::new(file, String::new()));
    }
    let bytes = split.store.get(&split.file.location).await?.bytes().await?;
    split.bytes_read.add(bytes.len());
    let (options, name) = (Arc::clone(options), file.clone());
    let loaded = tokio::task::spawn_blocking(move || workbook::load(bytes, name, &options)).await;
    loaded.map_err(|error| FileError::new(file, None, format!("the workbook is damaged: {error}")))?
}

/// For a sound workbook that cannot be read as asked. `ignoreCorruptFiles` does not skip it.
fn refusal(message: String) -> DataFusionError {
    SourceError::new("KD001", message).into()
}
