//! What a table format implements, so that statements can name it and executors can read and write it.

use crate::SourceError;
use crate::scan::SplitReader;
use crate::write::{DataWriter, WritePlan};
use arrow::array::RecordBatch;
use arrow::datatypes::SchemaRef;
use async_trait::async_trait;
use datafusion::catalog::TableProvider;
use datafusion::common::{internal_datafusion_err, internal_err};
use datafusion::error::Result;
use datafusion::execution::SessionState;
use datafusion::logical_expr::LogicalPlan;
use futures::future::BoxFuture;
use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

/// The option with the `predicates` of `spark.read.jdbc`, as a JSON array.
pub const PREDICATES: &str = "jdbc predicates";

/// A way to store tables. Executors call the two decoders. The driver calls `read` and `write`, unless the format's connector
/// plans its statements itself.
#[async_trait]
pub trait TableFormat: fmt::Debug + Send + Sync {
    /// In lower case, as users write it after `USING` and in `format(…)`.
    fn name(&self) -> &str;

    /// The table as it is now. Called again for each query.
    async fn read(&self, _table: &TableSpec, _state: &SessionState) -> Result<LoadedTable> {
        Err(no_plain_table(self.name()).into())
    }

    /// Plans a write of rows with `table.schema`, and changes nothing yet. `None`: the mode says to leave the table alone.
    async fn write(
        &self,
        _table: &TableSpec,
        _mode: &SaveMode,
        _state: &SessionState,
    ) -> Result<Option<WritePlan>> {
        Err(no_plain_table(self.name()).into())
    }

    /// The inverse of [`DataWriter::encode`].
    fn decode_writer(&self, bytes: &[u8]) -> Result<Arc<dyn DataWriter>>;

    /// The inverse of [`SplitReader::encode`]. Formats that plan DataFusion's own file scans need none.
    fn decode_reader(&self, _bytes: &[u8]) -> Result<Arc<dyn SplitReader>> {
        internal_err!("the format {} has no split reader", self.name())
    }
}

fn no_plain_table(format: &str) -> SourceError {
    let message = format!(
        "the format {format} is not supported here; in PySpark, use format(\"{format}\") with its options"
    );
    SourceError::new("0A000", message)
}

/// A table as a statement or a catalog describes it.
#[derive(Clone, Default)]
pub struct TableSpec {
    pub format: String,
    /// Absolute paths or URLs.
    pub paths: Vec<String>,
    /// Keys are in lower case.
    pub options: BTreeMap<String, String>,
    /// With the partition columns. `None` has the format infer it.
    pub schema: Option<SchemaRef>,
    pub partition_by: Vec<String>,
}

/// Options and URLs may hold secrets.
impl fmt::Debug for TableSpec {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("TableSpec").field("format", &self.format).finish_non_exhaustive()
    }
}

impl TableSpec {
    /// The one path that a write needs.
    pub fn path(&self) -> Result<&str, SourceError> {
        match self.paths.as_slice() {
            [path] => Ok(path),
            paths => {
                let message = format!("{} needs one path here, and there are {}", self.format, paths.len());
                Err(SourceError::new("42K03", message))
            }
        }
    }

    /// The columns of the rows that a write gets.
    pub fn write_schema(&self) -> Result<&SchemaRef> {
        self.schema.as_ref().ok_or_else(|| internal_datafusion_err!("a write needs a schema"))
    }
}

/// A table as it was found.
#[derive(Debug, Clone)]
pub struct LoadedTable {
    pub provider: Arc<dyn TableProvider>,
    /// Also where the spec has named none: inserts keep this layout.
    pub partition_by: Vec<String>,
}

/// What a write does with rows that are there. A format refuses the modes that it lacks.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SaveMode {
    Append,
    Overwrite,
    /// Static partition overwrite: replaces the partitions with these values, given as text.
    OverwriteWhere(Vec<(String, String)>),
    /// Dynamic partition overwrite: replaces the partitions that get new rows.
    OverwritePartitions,
    ErrorIfExists,
    Ignore,
}

/// Runs a query on executors while another is planned, as schema inference does.
pub type Run<'a> = dyn Fn(LogicalPlan) -> BoxFuture<'static, Result<Vec<RecordBatch>>> + Send + Sync + 'a;
