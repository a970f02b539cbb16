//! The columns that a scan is asked for, of those in a file and in the names of its directories.

use datafusion::arrow::array::{RecordBatch, RecordBatchOptions};
use datafusion::arrow::datatypes::SchemaRef;
use datafusion::datasource::listing::PartitionedFile;
use datafusion::datasource::physical_plan::{FileOpenFuture, FileOpener};
use datafusion::datasource::projection::{ProjectionOpener, SplitProjection};
use datafusion::datasource::table_schema::TableSchema;
use datafusion::error::Result;
use futures::StreamExt;
use std::sync::Arc;

/// Gives the batches of all files one schema. DataFusion's opener says that a directory's column is never NULL where it is not in this
/// directory, and a sort takes the first batch's schema for all.
pub fn projected(
    files: Arc<dyn FileOpener>,
    projection: &SplitProjection,
    table: &TableSchema,
) -> Result<Arc<dyn FileOpener>> {
    let files = ProjectionOpener::try_new(projection.clone(), files, table.file_schema())?;
    Ok(Arc::new(Projected {
        files,
        schema: Arc::new(projection.source.project_schema(table.table_schema())?),
    }))
}

struct Projected {
    files: Arc<dyn FileOpener>,
    schema: SchemaRef,
}

impl FileOpener for Projected {
    fn open(&self, file: PartitionedFile) -> Result<FileOpenFuture> {
        let (batches, schema) = (self.files.open(file)?, Arc::clone(&self.schema));
        let alike = move |batch: Result<RecordBatch>| {
            let (_, columns, rows) = batch?.into_parts();
            let options = RecordBatchOptions::new().with_row_count(Some(rows));
            Ok(RecordBatch::try_new_with_options(Arc::clone(&schema), columns, &options)?)
        };
        Ok(Box::pin(async move { Ok(batches.await?.map(alike).boxed()) }))
    }
}
