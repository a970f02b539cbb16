//! A cached table as the driver knows it: map outputs that stay on the workers, by the name of the run that wrote them.

use crate::cached_table::KeptResult;
use crate::jobs::{Command, Jobs, KeptOutput};
use crate::kept_places::{KeptPlaces, Mover};
use crate::link::MasterView;
use crate::progress::{Listed, ProgressBoard};
use crate::reach::Reach;
use arrow::datatypes::SchemaRef;
use datafusion::catalog::{Session, TableProvider};
use datafusion::common::runtime::SpawnedTask;
use datafusion::datasource::TableType;
use datafusion::error::Result;
use datafusion::execution::TaskContext;
use datafusion::logical_expr::Expr;
use datafusion::physical_plan::ExecutionPlan;
use firesteel_common::ApplicationId;
use firesteel_common::shuffle::OutputId;
use firesteel_macros::outline_futures;
use firesteel_proto::v1;
use firesteel_proto::v1::shuffle_client::ShuffleClient;
use firesteel_runtime::cached::{CachedScanExec, spread_pieces};
use firesteel_runtime::transport::ApplicationChannels;
use std::collections::BTreeMap;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use tokio::sync::watch;

/// A worker that says nothing about an output within this is taken for dead.
const PROBE_TIMEOUT: Duration = Duration::from_secs(3);
/// Outputs asked about at once.
const PROBES_MAX: usize = 32;

/// Dropped, it has its files and what executors remember of them removed.
pub struct KeptOutputs {
    table: String,
    schema: SchemaRef,
    places: Arc<KeptPlaces>,
    application: ApplicationId,
    channels: ApplicationChannels,
    view: watch::Receiver<MasterView>,
    jobs: Jobs,
    listed: Option<Arc<Listed>>,
    mover: Option<SpawnedTask<()>>,
    /// Where the workers were when a scan was last planned.
    told: Mutex<BTreeMap<String, String>>,
}

impl std::fmt::Debug for KeptOutputs {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("KeptOutputs").field("table", &self.table).finish_non_exhaustive()
    }
}

impl KeptOutputs {
    /// `outputs` are those of one run of a query; none if it has no rows.
    pub fn new(
        table: &str,
        schema: SchemaRef,
        outputs: Vec<KeptOutput>,
        application: ApplicationId,
        channels: ApplicationChannels,
        view: watch::Receiver<MasterView>,
        jobs: Jobs,
    ) -> Self {
        Self {
            table: table.to_owned(),
            schema,
            places: Arc::new(KeptPlaces::new(outputs)),
            application,
            channels,
            view,
            jobs,
            listed: None,
            mover: None,
            told: Mutex::default(),
        }
    }

    /// For as long as it is kept, the pages show the table, and it keeps no worker from being drained.
    pub fn cached(mut self, board: &ProgressBoard, reach: &Reach, context: Arc<TaskContext>) -> Self {
        let listed = Arc::new(board.cached(v1::CachedTable {
            name: self.table.clone(),
            rows: self.rows(),
            partitions: self.places.outputs().iter().map(|output| output.partition_bytes.len() as u32).sum(),
            bytes: self.places.bytes_by_worker(),
            ..Default::default()
        }));
        let mover = Mover {
            table: self.table.clone(),
            schema: Arc::clone(&self.schema),
            places: Arc::clone(&self.places),
            listed: Arc::downgrade(&listed),
            context,
            channels: self.channels.clone(),
            view: self.view.clone(),
            reach: reach.clone(),
            jobs: self.jobs.clone(),
        };
        self.listed = Some(listed);
        self.mover = Some(SpawnedTask::spawn(mover.follow_drains()));
        self
    }

    pub fn rows(&self) -> u64 {
        self.places.outputs().iter().map(|output| output.rows).sum()
    }

    pub fn bytes(&self) -> u64 {
        self.places.bytes_by_worker().values().sum()
    }

    /// Where the workers of these outputs are now; those that are gone are missing.
    fn addresses(&self) -> BTreeMap<String, String> {
        let workers = self.places.workers().into_iter();
        let view = self.view.borrow();
        workers.filter_map(|worker| Some((worker.clone(), view.hosts.get(&worker)?.clone()))).collect()
    }

    /// Whether its worker says that it has it.
    async fn is_there(&self, output: &OutputId, address: Option<&String>) -> bool {
        let Some(address) = address else { return false };
        let request = v1::FetchRequest {
            application_id: self.application.to_string(),
            output: output.to_string(),
            partition: 0,
            offset: 0,
            max_bytes: 0,
            next: Vec::new(),
        };
        let answer = async {
            let channel = self.channels.worker(address).await.ok()?;
            let mut answer = ShuffleClient::new(channel).fetch(request).await.ok()?.into_inner();
            answer.message().await.ok()?
        };
        matches!(tokio::time::timeout(PROBE_TIMEOUT, answer).await, Ok(Some(_)))
    }
}

impl Drop for KeptOutputs {
    fn drop(&mut self) {
        if let Some(output) = self.places.outputs().first() {
            self.jobs.send(Command::Forget { query: output.output.query });
        }
    }
}

#[async_trait::async_trait]
#[outline_futures]
impl TableProvider for KeptOutputs {
    fn schema(&self) -> SchemaRef {
        Arc::clone(&self.schema)
    }

    fn table_type(&self) -> TableType {
        TableType::Base
    }

    async fn scan(
        &self,
        state: &dyn Session,
        projection: Option<&Vec<usize>>,
        _filters: &[Expr],
        _limit: Option<usize>,
    ) -> Result<Arc<dyn ExecutionPlan>> {
        let hosts = self.view.borrow().hosts.clone();
        let (pieces, places) = self.places.for_scan(&hosts);
        *self.told.lock().unwrap_or_else(PoisonError::into_inner) = self.addresses();
        let partitions = state.config().target_partitions().min(pieces.len()).max(1);
        let columns = match projection {
            Some(columns) => columns.clone(),
            None => (0..self.schema.fields().len()).collect(),
        };
        let partitions = spread_pieces(pieces, partitions);
        let (table, schema) = (self.table.clone(), Arc::clone(&self.schema));
        let scan = CachedScanExec::try_new(table, schema, columns, partitions, places)?;
        Ok(Arc::new(scan.with_rows(self.rows())))
    }
}

#[async_trait::async_trait]
#[outline_futures]
impl KeptResult for KeptOutputs {
    fn is_lost(&self) -> bool {
        // The master has given a worker up: its outputs count as lost, as those of running jobs do.
        let workers = self.places.workers();
        let view = self.view.borrow();
        self.places.is_lost.load(Ordering::Relaxed)
            || workers.iter().any(|worker| !view.hosts.contains_key(worker))
    }

    async fn look_after(&self, failure: &str) -> bool {
        // Who could not read an output names it, also in a text that has lost its type. The file may be there and damaged.
        let all = self.places.outputs();
        let ours = all.first().map(|kept| format!("map output {:032x}/", kept.output.query));
        if ours.is_some_and(|ours| failure.contains(&ours)) {
            tracing::warn!("cached table {} is lost: {failure}", self.table);
            self.places.is_lost.store(true, Ordering::Relaxed);
            return true;
        }
        let addresses = self.addresses();
        let moved = addresses != *self.told.lock().unwrap_or_else(PoisonError::into_inner);
        addresses.values().for_each(|address| self.channels.forget(address));
        for outputs in all.chunks(PROBES_MAX) {
            let looks = outputs.iter().map(|kept| self.is_there(&kept.output, addresses.get(&kept.worker)));
            let there = futures::future::join_all(looks).await;
            if let Some((missing, _)) = outputs.iter().zip(there).find(|(_, there)| !there) {
                tracing::warn!("cached table {} is lost with its output {}", self.table, missing.output);
                self.places.is_lost.store(true, Ordering::Relaxed);
                return true;
            }
        }
        moved
    }
}
