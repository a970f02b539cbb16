//! A scan of topics: each range of offsets is a split.

mod columns;
pub(crate) mod fetch;

pub use columns::columns;
pub(crate) use columns::headers_type;

use crate::FORMAT;
use crate::error::{in_task, other};
use crate::offsets::OffsetRange;
use crate::options::KafkaReadOptions;
use arrow::datatypes::SchemaRef;
use async_trait::async_trait;
use columns::BatchBuilder;
use datafusion::catalog::{Session, TableProvider};
use datafusion::common::Statistics;
use datafusion::common::stats::Precision;
use datafusion::error::Result;
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::logical_expr::{Expr, TableType};
use datafusion::physical_plan::ExecutionPlan;
use datafusion::physical_plan::stream::RecordBatchReceiverStream;
use fetch::Fetch;
use firesteel_macros::outline_futures;
use firesteel_sources::codec::{from_json, to_json};
use firesteel_sources::scan::{Split, SplitReader, SplitScanExec};
use rdkafka::message::BorrowedMessage;
use serde::{Deserialize, Serialize};
use std::ops::ControlFlow;
use std::sync::Arc;

/// A guess: brokers do not tell the size of a range.
const MESSAGE_BYTES: u64 = 200;

pub struct KafkaTable {
    pub options: Arc<KafkaReadOptions>,
    /// Those of a micro-batch. Without them, each query reads what the options say at that time.
    pub ranges: Option<Vec<OffsetRange>>,
    pub notify: Box<dyn Fn(String) + Send + Sync>,
}

impl std::fmt::Debug for KafkaTable {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("KafkaTable")
            .field("options", &self.options)
            .field("ranges", &self.ranges)
            .finish_non_exhaustive()
    }
}

#[async_trait]
#[outline_futures]
impl TableProvider for KafkaTable {
    fn schema(&self) -> SchemaRef {
        columns(self.options.includes_headers).1
    }

    fn table_type(&self) -> TableType {
        TableType::Base
    }

    fn statistics(&self) -> Option<Statistics> {
        let messages = self.ranges.as_ref()?.iter().map(OffsetRange::size).fold(0, u64::saturating_add);
        let bytes = messages.saturating_mul(MESSAGE_BYTES).try_into().ok()?;
        Some(Statistics::new_unknown(&self.schema()).with_total_byte_size(Precision::Inexact(bytes)))
    }

    async fn scan(
        &self,
        session: &dyn Session,
        projection: Option<&Vec<usize>>,
        _: &[Expr],
        _: Option<usize>,
    ) -> Result<Arc<dyn ExecutionPlan>> {
        let ranges = match &self.ranges {
            Some(ranges) => ranges.clone(),
            None => {
                let options = Arc::clone(&self.options);
                let planned = tokio::task::spawn_blocking(move || options.plan_whole()).await;
                let planned = planned.map_err(other).flatten().map_err(in_task)?;
                planned.notices.into_iter().for_each(&self.notify);
                planned.ranges
            }
        };
        let split = |range: &OffsetRange| {
            let address = String::from_utf8_lossy(&to_json(range)?).into_owned();
            Ok(Split { bytes: range.size().saturating_mul(MESSAGE_BYTES), address })
        };
        let splits = ranges.iter().map(split).collect::<Result<_>>()?;
        let reader =
            KafkaReader { fetch: Fetch::of(&self.options), name: self.options.subscription.to_string() };
        let schema = datafusion::common::project_schema(&self.schema(), projection)?;
        Ok(Arc::new(SplitScanExec::new(
            Arc::new(reader),
            schema,
            splits,
            session.config().target_partitions(),
        )))
    }
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct KafkaReader {
    fetch: Fetch,
    name: String,
}

#[async_trait]
impl SplitReader for KafkaReader {
    fn format(&self) -> &str {
        FORMAT
    }

    fn encode(&self) -> Result<Vec<u8>> {
        to_json(self)
    }

    fn table_name(&self) -> String {
        self.name.clone()
    }

    fn is_repeatable(&self) -> bool {
        true
    }

    async fn read(
        &self,
        split: &Split,
        schema: &SchemaRef,
        context: &Arc<TaskContext>,
    ) -> Result<SendableRecordBatchStream> {
        let (range, fetch) = (from_json::<OffsetRange>(split.address.as_bytes())?, self.fetch.clone());
        let (mut stream, rows_max) = (
            RecordBatchReceiverStream::builder(Arc::clone(schema), 2),
            context.session_config().batch_size(),
        );
        let (sender, mut batch) =
            (stream.tx(), BatchBuilder::new(Arc::clone(schema), range.partition.clone()));
        stream.spawn_blocking(move || {
            let take = |message: Option<&BorrowedMessage<'_>>| {
                let is_cancelled = match message {
                    Some(message) => {
                        batch.push(message)?;
                        batch.is_full(rows_max) && sender.blocking_send(Ok(batch.finish()?)).is_err()
                    }
                    None => sender.is_closed(),
                };
                Ok(if is_cancelled { ControlFlow::Break(()) } else { ControlFlow::Continue(()) })
            };
            fetch.run(&range, take).map_err(in_task)?;
            if !batch.is_empty() {
                // Nobody may want it any more.
                let _ = sender.blocking_send(batch.finish().map_err(in_task));
            }
            Ok(())
        });
        Ok(stream.build())
    }
}
