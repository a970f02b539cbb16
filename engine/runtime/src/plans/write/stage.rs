//! Has a plan write its files beside their target.

use super::{Directory, STAGING};
use datafusion::common::internal_err;
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::datasource::file_format::csv::CsvSink;
use datafusion::datasource::file_format::json::JsonSink;
use datafusion::datasource::file_format::parquet::ParquetSink;
use datafusion::datasource::listing::ListingTableUrl;
use datafusion::datasource::physical_plan::{FileSink, FileSinkConfig};
use datafusion::datasource::sink::{DataSink, DataSinkExec};
use datafusion::error::{DataFusionError, Result};
use datafusion::execution::object_store::ObjectStoreUrl;
use datafusion::physical_plan::ExecutionPlan;
use firesteel_operators::WriteExec;
use object_store::path::Path;
use std::cell::Cell;
use std::sync::{Arc, Mutex, PoisonError};
use url::Url;

/// A plan whose directory output, if it has one, goes to a staging place first.
pub struct Staged {
    pub plan: Arc<dyn ExecutionPlan>,
    pub directories: Vec<Directory>,
}

/// Redirects the directory outputs of `plan`.
pub fn stage(plan: Arc<dyn ExecutionPlan>) -> Result<Staged> {
    let directories = Mutex::new(Vec::new());
    let plan = plan
        .transform_down(|node| {
            if let Some(write) = node.downcast_ref::<WriteExec>() {
                let planned = beside(write.place().store.clone(), &write.place().directory)?;
                let write = write.into_directory(planned.staging.clone());
                directories.lock().unwrap_or_else(PoisonError::into_inner).push(planned);
                return Ok(Transformed::yes(Arc::new(write) as _));
            }
            let Some(sink) = node.downcast_ref::<DataSinkExec>() else { return Ok(Transformed::no(node)) };
            let Some((redirected, planned)) = redirect(sink.sink())? else {
                return Ok(Transformed::no(node));
            };
            directories.lock().unwrap_or_else(PoisonError::into_inner).push(planned);
            let exec = DataSinkExec::new(Arc::clone(sink.input()), redirected, sink.sort_order().clone());
            Ok(Transformed::yes(Arc::new(exec) as Arc<dyn ExecutionPlan>))
        })?
        .data;
    Ok(Staged { plan, directories: directories.into_inner().unwrap_or_else(PoisonError::into_inner) })
}

/// Lets the directory outputs of one task's fragment go to a directory of this attempt, so that what an attempt leaves that
/// failed, or was not the first, can be told from the rest.
pub fn into_attempt(plan: Arc<dyn ExecutionPlan>, attempt: &str) -> Result<Arc<dyn ExecutionPlan>> {
    let plan = plan.transform_down(|node| {
        if let Some(write) = node.downcast_ref::<WriteExec>() {
            return Ok(Transformed::yes(Arc::new(
                write.into_directory(write.place().directory.clone().join(attempt)),
            ) as _));
        }
        let Some(sink) = node.downcast_ref::<DataSinkExec>() else { return Ok(Transformed::no(node)) };
        let config = |config: &FileSinkConfig| attempt_config(config, attempt);
        let Some(redirected) = with_config(sink.sink(), config)? else { return Ok(Transformed::no(node)) };
        let exec = DataSinkExec::new(Arc::clone(sink.input()), redirected, sink.sort_order().clone());
        Ok(Transformed::yes(Arc::new(exec) as Arc<dyn ExecutionPlan>))
    })?;
    Ok(plan.data)
}

/// The directory of an attempt.
pub fn attempt_name(stage: u32, task: u32, attempt: u32) -> String {
    format!("attempt-{stage}-{task}-{attempt}")
}

fn attempt_config(config: &FileSinkConfig, attempt: &str) -> Result<Option<FileSinkConfig>> {
    let [target] = config.table_paths.as_slice() else { return Ok(None) };
    if config.file_output_mode.single_file_output(target) {
        return Ok(None);
    }
    let segments: Vec<String> = target.prefix().parts().map(|part| part.as_ref().to_owned()).collect();
    Ok(Some(into_directory(config, segments.iter().map(String::as_str).chain([attempt]))?))
}

/// The same output in another directory of its store. The segments are names as they are: a `#` or `%` in one is no syntax.
fn into_directory<'a>(
    config: &FileSinkConfig,
    segments: impl IntoIterator<Item = &'a str>,
) -> Result<FileSinkConfig> {
    // The original URL does not travel with a fragment; the store's does.
    let mut url =
        Url::parse(config.object_store_url.as_str()).map_err(|e| DataFusionError::External(Box::new(e)))?;
    match url.path_segments_mut() {
        // The empty one at the end makes it a directory.
        Ok(mut path) => path.pop_if_empty().extend(segments).push(""),
        Err(()) => return internal_err!("{} has no paths", config.object_store_url),
    };
    let mut config = config.clone();
    config.original_url = url.to_string();
    config.table_paths = vec![ListingTableUrl::try_new(url, None)?];
    Ok(config)
}

/// The same sink with another configuration; `None` if it is of a kind that has none, or `change` leaves it alone.
fn with_config(
    sink: &dyn DataSink,
    change: impl Fn(&FileSinkConfig) -> Result<Option<FileSinkConfig>>,
) -> Result<Option<Arc<dyn DataSink>>> {
    if let Some(parquet) = sink.downcast_ref::<ParquetSink>() {
        let Some(config) = change(parquet.config())? else { return Ok(None) };
        return Ok(Some(Arc::new(ParquetSink::new(config, parquet.parquet_options().clone()))));
    }
    if let Some(csv) = sink.downcast_ref::<CsvSink>() {
        let Some(config) = change(csv.config())? else { return Ok(None) };
        return Ok(Some(Arc::new(CsvSink::new(config, csv.writer_options().clone()))));
    }
    if let Some(json) = sink.downcast_ref::<JsonSink>() {
        let Some(config) = change(json.config())? else { return Ok(None) };
        return Ok(Some(Arc::new(JsonSink::new(config, json.writer_options().clone()))));
    }
    Ok(None)
}

fn redirect(sink: &dyn DataSink) -> Result<Option<(Arc<dyn DataSink>, Directory)>> {
    let planned = Cell::new(None);
    let sink = with_config(sink, |config| {
        let Some((config, redirected)) = staged_config(config)? else { return Ok(None) };
        planned.set(Some(redirected));
        Ok(Some(config))
    })?;
    Ok(sink.zip(planned.into_inner()))
}

fn staged_config(config: &FileSinkConfig) -> Result<Option<(FileSinkConfig, Directory)>> {
    let [target] = config.table_paths.as_slice() else { return Ok(None) };
    if config.file_output_mode.single_file_output(target) {
        return Ok(None);
    }
    let planned = beside(config.object_store_url.clone(), target.prefix())?;
    let staged = into_directory(config, planned.staging.as_ref().split('/'))?;
    // All of it is removed in the end.
    if *staged.table_paths[0].prefix() != planned.staging {
        return internal_err!(
            "{} is not the directory {} that is meant",
            staged.original_url,
            planned.staging
        );
    }
    Ok(Some((staged, planned)))
}

/// A new staging directory for a target.
fn beside(store: ObjectStoreUrl, target: &Path) -> Result<Directory> {
    let (above, name) = target.as_ref().rsplit_once('/').unwrap_or(("", target.as_ref()));
    // Where the name is that of a partition, readers of the table must not take this for another one.
    let name = name.replace('%', "%25").replace('=', "%3D");
    let staging = Path::parse(format!("{above}/.{name}{STAGING}{}", uuid::Uuid::new_v4().simple()))?;
    Ok(Directory { store, staging, target: target.clone() })
}
