//! Files as Spark reads and writes them.
//!
//! Everything here looks at files before it makes a plan, so it is async and belongs before the resolver, or on a thread that may block.

mod avro;
mod codec;
mod columns;
mod csv;
mod infer;
mod instants;
mod json;
mod options;
mod orc;
mod patterns;
mod place;
mod rows;
mod scan;
mod text;
mod typed;
mod write;

pub use codec::FilesCodec;
pub use place::directory;
pub use scan::{KeysAsViews, Scan, check_names, files_of};
pub use write::{STATIC_PARTITION, Writing};

use arrow::record_batch::RecordBatch;
use datafusion::error::DataFusionError;
use datafusion::execution::SessionState;
use datafusion::logical_expr::LogicalPlan;
use firesteel_spark_functions::Session;
use firesteel_spark_tree::{Condition, DataType, Field, Options, Write};
use futures::future::BoxFuture;
use std::collections::BTreeMap;

/// Runs a plan on executors for what has to be known before the query has one: the types of a text file's columns.
pub type Run<'a> =
    dyn Fn(LogicalPlan) -> BoxFuture<'static, Result<Vec<RecordBatch>, DataFusionError>> + Send + Sync + 'a;

/// Whether files can be of this format.
pub fn is_format(name: &str) -> bool {
    scan::Kind::of(name).is_ok()
}

/// Fails unless files can be of this format.
pub fn check_format(name: &str) -> Result<(), Condition> {
    scan::Kind::of(name).map(drop)
}

/// A path as [`files_of`] spells it.
pub fn address_of(path: &str) -> Result<String, Condition> {
    let address = place::Address::parse(path)?;
    Ok(format!("{}{}", address.store.as_str(), address.path()?))
}

/// A session's way to files.
#[derive(Clone, Copy)]
pub struct Files<'a> {
    pub session: &'a Session,
    /// Its runtime has the object stores.
    pub state: &'a SessionState,
    /// `spark.sql.…`, as far as they were set.
    pub settings: &'a BTreeMap<String, String>,
    pub run: &'a Run<'a>,
}

impl Files<'_> {
    /// `spark.read`: finds the files and what columns they have. Fails where Spark would before any row is read.
    pub async fn read(
        &self,
        format: Option<&str>,
        schema: Option<&DataType>,
        options: &Options,
        paths: &[String],
    ) -> Result<Scan, Condition> {
        scan::read(self, format, schema, options, paths).await
    }

    /// `df.write`: `input` has the rows, with `columns` in the same order. What comes back is to be run, then [finished](Writing::finish).
    pub async fn write(
        &self,
        input: LogicalPlan,
        columns: &[Field],
        arrangement: firesteel_operators::Arrangement,
        write: &Write,
    ) -> Result<Writing, Condition> {
        write::write(self, input, columns, arrangement, write).await
    }
}
