//! How a scan is encoded: as the library's scan, below an operator that holds our options and exists only in the encoding.

use super::ParquetFileSource;
use crate::file::ReadOptions;
use datafusion::common::tree_node::TreeNodeRecursion;
use datafusion::common::{internal_err, not_impl_err};
use datafusion::datasource::physical_plan::{FileScanConfig, ParquetSource};
use datafusion::datasource::source::DataSourceExec;
use datafusion::error::{DataFusionError, Result};
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::physical_expr::PhysicalExpr;
use datafusion::physical_plan::{DisplayAs, DisplayFormatType, ExecutionPlan, PlanProperties};
use datafusion_proto::physical_plan::{PhysicalExtensionCodec, PhysicalProtoConverterExtension};
use std::fmt;
use std::sync::Arc;

pub fn packed(mut files: FileScanConfig, source: &ParquetFileSource) -> Arc<dyn ExecutionPlan> {
    files.file_source = Arc::new(source.library.clone());
    Arc::new(PackedParquetScan {
        scan: DataSourceExec::from_data_source(files),
        options: source.options.clone(),
    })
}

#[derive(Debug)]
pub struct ParquetCodec;

impl PhysicalExtensionCodec for ParquetCodec {
    fn try_decode(
        &self,
        bytes: &[u8],
        inputs: &[Arc<dyn ExecutionPlan>],
        context: &TaskContext,
        _converter: &dyn PhysicalProtoConverterExtension,
    ) -> Result<Arc<dyn ExecutionPlan>> {
        let options =
            serde_json::from_slice(bytes).map_err(|error| DataFusionError::External(Box::new(error)))?;
        let scan = inputs.first().and_then(|scan| scan.downcast_ref::<DataSourceExec>());
        let Some((files, library)) = scan.and_then(|scan| scan.downcast_to_file_source::<ParquetSource>())
        else {
            return internal_err!("options of Parquet came without their scan");
        };
        let footers = context.runtime_env().cache_manager.get_file_metadata_cache();
        let mut files = files.clone();
        files.file_source = Arc::new(ParquetFileSource::new(library.clone(), options, Some(footers)));
        Ok(DataSourceExec::from_data_source(files))
    }

    fn try_encode(
        &self,
        node: Arc<dyn ExecutionPlan>,
        bytes: &mut Vec<u8>,
        _converter: &dyn PhysicalProtoConverterExtension,
    ) -> Result<()> {
        let Some(scan) = node.downcast_ref::<PackedParquetScan>() else {
            return not_impl_err!("{} is no scan of Parquet", node.name());
        };
        serde_json::to_writer(bytes, &scan.options)
            .map_err(|error| DataFusionError::External(Box::new(error)))
    }
}

#[derive(Debug)]
struct PackedParquetScan {
    scan: Arc<dyn ExecutionPlan>,
    options: ReadOptions,
}

impl DisplayAs for PackedParquetScan {
    fn fmt_as(&self, _t: DisplayFormatType, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl ExecutionPlan for PackedParquetScan {
    fn name(&self) -> &str {
        "PackedParquetScan"
    }

    fn properties(&self) -> &Arc<PlanProperties> {
        self.scan.properties()
    }

    fn children(&self) -> Vec<&Arc<dyn ExecutionPlan>> {
        vec![&self.scan]
    }

    fn apply_expressions(
        &self,
        _visit: &mut dyn FnMut(&Arc<dyn PhysicalExpr>) -> Result<TreeNodeRecursion>,
    ) -> Result<TreeNodeRecursion> {
        Ok(TreeNodeRecursion::Continue)
    }

    fn with_new_children(self: Arc<Self>, _: Vec<Arc<dyn ExecutionPlan>>) -> Result<Arc<dyn ExecutionPlan>> {
        internal_err!("a packed scan is encoded, never planned")
    }

    fn execute(&self, _partition: usize, _context: Arc<TaskContext>) -> Result<SendableRecordBatchStream> {
        internal_err!("a packed scan is encoded, never run")
    }
}
