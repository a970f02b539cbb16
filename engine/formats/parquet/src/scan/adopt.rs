//! Scans that a program has made with DataFusion's own `read_parquet`.

use super::ParquetFileSource;
use crate::file::ReadOptions;
use arrow::datatypes::Schema;
use datafusion::common::Statistics;
use datafusion::common::stats::Precision;
use datafusion::common::tree_node::{Transformed, TransformedResult, TreeNode};
use datafusion::config::ConfigOptions;
use datafusion::datasource::listing::PartitionedFile;
use datafusion::datasource::physical_plan::{FileGroup, FileScanConfigBuilder, ParquetSource};
use datafusion::datasource::source::DataSourceExec;
use datafusion::error::Result;
use datafusion::physical_optimizer::PhysicalOptimizerRule;
use datafusion::physical_plan::ExecutionPlan;
use std::sync::Arc;

/// Gives them our source. It runs first, before any rule believes the bounds that the library has taken from their footers.
#[derive(Debug)]
pub struct AdoptLibraryScans;

impl PhysicalOptimizerRule for AdoptLibraryScans {
    fn optimize(&self, plan: Arc<dyn ExecutionPlan>, _: &ConfigOptions) -> Result<Arc<dyn ExecutionPlan>> {
        plan.transform_up(|node| {
            let scan = node.downcast_ref::<DataSourceExec>();
            let Some((files, library)) =
                scan.and_then(|scan| scan.downcast_to_file_source::<ParquetSource>())
            else {
                return Ok(Transformed::no(node));
            };
            let columns = files.file_schema();
            let file = |file: &PartitionedFile| {
                let mut file = file.clone();
                file.statistics =
                    file.statistics.map(|known| Arc::new(trusted(known.as_ref().clone(), columns)));
                file
            };
            let groups =
                files.file_groups.iter().map(|group| FileGroup::new(group.iter().map(file).collect()));
            let adopted = FileScanConfigBuilder::from(files.clone())
                .with_source(Arc::new(ParquetFileSource::new(library.clone(), ReadOptions::default(), None)))
                .with_statistics(trusted(files.statistics(), columns))
                .with_file_groups(groups.collect());
            Ok(Transformed::yes(DataSourceExec::from_data_source(adopted.build()) as _))
        })
        .data()
    }

    fn name(&self) -> &str {
        "adopt_parquet_scans"
    }

    fn schema_check(&self) -> bool {
        true
    }
}

/// Keeps the bounds of signed integers, which every writer compares alike.
fn trusted(mut statistics: Statistics, columns: &Schema) -> Statistics {
    for (column, field) in statistics.column_statistics.iter_mut().zip(columns.fields()) {
        if !field.data_type().is_signed_integer() {
            (column.min_value, column.max_value) = (Precision::Absent, Precision::Absent);
        }
    }
    statistics
}
