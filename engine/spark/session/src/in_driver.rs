//! An engine session without executors, for analysis: it lists files, and runs small plans in this process.

use crate::client::JobProgress;
use crate::engine::{Cache, EngineSession, Explained, Query};
use datafusion::common::not_impl_err;
use datafusion::error::Result;
use datafusion::execution::SendableRecordBatchStream;
use datafusion::prelude::SessionContext;
use firesteel_operators::UpdateOwner;
use firesteel_sources::file_counts::CommittedFiles;
use firesteel_spark_python::{Environment, Language};
use futures::future::BoxFuture;
use std::collections::BTreeMap;
use std::sync::Arc;

pub struct InDriver {
    pub context: SessionContext,
    pub notify: Box<dyn Fn(String) + Send + Sync>,
}

impl EngineSession for InDriver {
    fn for_operation(self: Arc<Self>, _properties: &str) -> Arc<dyn EngineSession> {
        self
    }

    fn with_settings(self: Arc<Self>, _settings: &BTreeMap<String, String>) -> Arc<dyn EngineSession> {
        self
    }

    fn context(&self) -> &SessionContext {
        &self.context
    }

    fn notify(&self, notice: String) {
        (self.notify)(notice);
    }

    fn stream_changed(&self, _status: &crate::StreamStatus) {}

    fn result_max(&self) -> Option<u64> {
        None
    }

    fn run(
        &self,
        query: Query,
        _label: &str,
        _source_line: &str,
    ) -> BoxFuture<'static, Result<SendableRecordBatchStream>> {
        let context = self.context.clone();
        Box::pin(async move { context.execute_logical_plan(query.plan).await?.execute_stream().await })
    }

    fn begin_loop(&self) -> bool {
        false
    }

    fn iteration_ended(&self, _done: usize, _total: usize, _loss: Option<f64>) {}

    fn end_loop(&self, _error: Option<&str>) {}

    fn committed(&self, _files: CommittedFiles<'_>, _label: &str, _source_line: &str) {}

    fn environment(&self, _artifacts: &[crate::Artifact], _language: Language) -> Result<Environment> {
        not_impl_err!("Python functions need executors")
    }

    fn accumulator_updates(&self, _: UpdateOwner) -> BoxFuture<'_, Vec<Vec<u8>>> {
        Box::pin(async { Vec::new() })
    }

    fn progress(&self, _label: &str) -> JobProgress {
        JobProgress::default()
    }

    fn explain(&self, _query: Query) -> BoxFuture<'_, Result<Explained>> {
        Box::pin(async { not_impl_err!("a physical plan needs executors") })
    }

    fn cache(&self, _name: &str, _query: Query) -> Result<Arc<dyn Cache>> {
        not_impl_err!("a cache needs executors")
    }
}
