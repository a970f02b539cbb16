//! The scan of a cached table: which outputs, where, and which columns. The driver plans it, executors run it.

use crate::cached::reader::CachedReader;
use arrow::array::{RecordBatch, RecordBatchOptions};
use arrow::datatypes::SchemaRef;
use datafusion::common::stats::Precision;
use datafusion::common::tree_node::TreeNodeRecursion;
use datafusion::common::{exec_err, internal_err};
use datafusion::error::Result;
use datafusion::execution::TaskContext;
use datafusion::physical_expr::{EquivalenceProperties, Partitioning, PhysicalExpr};
use datafusion::physical_plan::execution_plan::{Boundedness, EmissionType};
use datafusion::physical_plan::metrics::{
    BaselineMetrics, ExecutionPlanMetricsSet, MetricBuilder, MetricsSet,
};
use datafusion::physical_plan::stream::RecordBatchStreamAdapter;
use datafusion::physical_plan::{
    DisplayAs, DisplayFormatType, ExecutionPlan, PlanProperties, SendableRecordBatchStream, Statistics,
    StatisticsArgs,
};
use firesteel_common::shuffle::OutputId;
use futures::{StreamExt, TryStreamExt};
use std::fmt;
use std::sync::Arc;

/// One partition of one output.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Piece {
    pub output: OutputId,
    pub partition: u32,
    /// Index of its [`Place`].
    pub place: usize,
    /// On the disk.
    pub bytes: u64,
}

/// A worker that serves outputs.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Place {
    pub worker: String,
    pub address: String,
    /// Where they are on its machine.
    pub dir: String,
    /// The boot id of that.
    pub machine: String,
}

/// Reads a cached table, or one task's share of it.
#[derive(Debug, Clone)]
pub struct CachedScanExec {
    table: String,
    /// Of the outputs.
    schema: SchemaRef,
    columns: Vec<usize>,
    partitions: Vec<Vec<Piece>>,
    places: Arc<Vec<Place>>,
    /// Of the whole table, where it was planned.
    statistics: Option<Arc<Statistics>>,
    properties: Arc<PlanProperties>,
    metrics: ExecutionPlanMetricsSet,
}

impl CachedScanExec {
    /// `columns` are indexes into `schema`. There is at least one partition.
    pub fn try_new(
        table: String,
        schema: SchemaRef,
        columns: Vec<usize>,
        mut partitions: Vec<Vec<Piece>>,
        places: Arc<Vec<Place>>,
    ) -> Result<Self> {
        if partitions.is_empty() {
            partitions.push(Vec::new());
        }
        if partitions.iter().flatten().any(|piece| piece.place >= places.len()) {
            return internal_err!("a piece of {table} is nowhere");
        }
        let projected = Arc::new(schema.project(&columns)?);
        let properties = PlanProperties::new(
            EquivalenceProperties::new(projected),
            Partitioning::UnknownPartitioning(partitions.len()),
            EmissionType::Incremental,
            Boundedness::Bounded,
        );
        Ok(Self {
            table,
            schema,
            columns,
            partitions,
            places,
            statistics: None,
            properties: Arc::new(properties),
            metrics: ExecutionPlanMetricsSet::new(),
        })
    }

    /// With what was measured when the table was made.
    pub fn with_rows(mut self, rows: u64) -> Self {
        let mut statistics = Statistics::new_unknown(self.properties.eq_properties.schema());
        statistics.num_rows = Precision::Exact(rows as usize);
        let wanted = self.columns.len() as u64 * self.bytes() / (self.schema.fields().len() as u64).max(1);
        statistics.total_byte_size = Precision::Inexact(wanted as usize);
        self.statistics = Some(Arc::new(statistics));
        self
    }

    /// Of the whole table, where it was planned.
    pub fn rows(&self) -> Option<usize> {
        self.statistics.as_ref()?.num_rows.get_value().copied()
    }

    pub fn table(&self) -> &str {
        &self.table
    }

    /// Of the outputs, whatever the columns wanted.
    pub fn stored_schema(&self) -> &SchemaRef {
        &self.schema
    }

    pub fn columns(&self) -> &[usize] {
        &self.columns
    }

    pub fn partitions(&self) -> &[Vec<Piece>] {
        &self.partitions
    }

    pub fn places(&self) -> &[Place] {
        &self.places
    }

    /// The worker that has most of it.
    pub fn favourite(&self) -> Option<&str> {
        let mut bytes = vec![0; self.places.len()];
        for piece in self.partitions.iter().flatten() {
            bytes[piece.place] += piece.bytes;
        }
        let (most, place) = bytes.iter().zip(self.places.iter()).max_by_key(|(bytes, _)| **bytes)?;
        (*most > 0).then_some(place.worker.as_str())
    }

    pub fn pieces(&self) -> usize {
        self.partitions.iter().map(Vec::len).sum()
    }

    /// Bytes of all columns on the disk.
    pub fn bytes(&self) -> u64 {
        self.partitions.iter().flatten().map(|piece| piece.bytes).sum()
    }

    /// The shares of `tasks` tasks, each with as many partitions as the whole, and with the pieces of as few places as can be.
    /// The same pieces always give the same shares, so that whoever has one in memory is asked for it again.
    pub fn over_tasks(&self, tasks: usize) -> Result<Vec<Self>> {
        let mut pieces: Vec<Piece> = self.partitions.iter().flatten().cloned().collect();
        pieces.sort_by(|a, b| (a.place, &a.output, a.partition).cmp(&(b.place, &b.output, b.partition)));
        let weight = |piece: &Piece| u128::from(piece.bytes.max(1));
        let total: u128 = pieces.iter().map(weight).sum();
        let mut shares = vec![Vec::new(); tasks.max(1)];
        let mut before = 0;
        for piece in pieces {
            // Where its middle falls when all of them lie in a row that is cut into equal parts.
            let middle = (2 * before + weight(&piece)) * shares.len() as u128 / (2 * total);
            before += weight(&piece);
            shares[middle as usize].push(piece);
        }
        let share = |pieces| {
            let partitions = spread_pieces(pieces, self.partitions.len());
            let (table, columns) = (self.table.clone(), self.columns.clone());
            Self::try_new(table, Arc::clone(&self.schema), columns, partitions, Arc::clone(&self.places))
        };
        shares.into_iter().map(share).collect()
    }

    /// A batch as the plan promises it.
    fn project(&self, batch: &RecordBatch) -> Result<RecordBatch> {
        let columns = self
            .columns
            .iter()
            .map(|&column| match batch.columns().get(column) {
                Some(column) => Ok(Arc::clone(column)),
                None => exec_err!("a cached output of {} lacks column {column}", self.table),
            })
            .collect::<Result<Vec<_>>>()?;
        let schema = Arc::clone(self.properties.eq_properties.schema());
        let options = RecordBatchOptions::new().with_row_count(Some(batch.num_rows()));
        Ok(RecordBatch::try_new_with_options(schema, columns, &options)?)
    }
}

/// Puts each piece, the largest first, into the group that has the least so far.
pub fn spread_pieces(mut pieces: Vec<Piece>, groups: usize) -> Vec<Vec<Piece>> {
    let mut spread = vec![(0u64, Vec::new()); groups.max(1)];
    pieces.sort_by(|a, b| {
        let (order_a, order_b) = ((&a.output, a.partition), (&b.output, b.partition));
        b.bytes.cmp(&a.bytes).then_with(|| order_a.cmp(&order_b))
    });
    for piece in pieces {
        if let Some((bytes, group)) = spread.iter_mut().min_by_key(|(bytes, _)| *bytes) {
            // Also one without bytes takes a turn.
            *bytes += piece.bytes.max(1);
            group.push(piece);
        }
    }
    spread.into_iter().map(|(_, group)| group).collect()
}

impl DisplayAs for CachedScanExec {
    fn fmt_as(&self, _t: DisplayFormatType, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let schema = self.properties.eq_properties.schema();
        let columns: Vec<&str> = schema.fields().iter().map(|field| field.name().as_str()).collect();
        write!(
            f,
            "CachedScanExec: table={}, columns=[{}], pieces={}, bytes={}",
            self.table,
            columns.join(", "),
            self.pieces(),
            self.bytes()
        )?;
        match self.statistics.as_ref().map(|statistics| statistics.num_rows) {
            Some(Precision::Exact(rows)) => write!(f, ", rows={rows}"),
            _ => Ok(()),
        }
    }
}

impl ExecutionPlan for CachedScanExec {
    fn name(&self) -> &str {
        "CachedScanExec"
    }

    fn properties(&self) -> &Arc<PlanProperties> {
        &self.properties
    }

    fn children(&self) -> Vec<&Arc<dyn ExecutionPlan>> {
        Vec::new()
    }

    fn apply_expressions(
        &self,
        _f: &mut dyn FnMut(&Arc<dyn PhysicalExpr>) -> Result<TreeNodeRecursion>,
    ) -> Result<TreeNodeRecursion> {
        Ok(TreeNodeRecursion::Continue)
    }

    fn with_new_children(
        self: Arc<Self>,
        children: Vec<Arc<dyn ExecutionPlan>>,
    ) -> Result<Arc<dyn ExecutionPlan>> {
        match children.is_empty() {
            true => Ok(self),
            false => internal_err!("CachedScanExec has no inputs"),
        }
    }

    fn execute(&self, partition: usize, context: Arc<TaskContext>) -> Result<SendableRecordBatchStream> {
        let Some(reader) = context.session_config().get_extension::<CachedReader>() else {
            return exec_err!("cached tables are read by executors only");
        };
        let Some(pieces) = self.partitions.get(partition).cloned() else {
            return internal_err!("partition {partition} of {}", self.partitions.len());
        };
        let baseline = BaselineMetrics::new(&self.metrics, partition);
        let read = MetricBuilder::new(&self.metrics).counter("pieces_read", partition);
        let remembered = MetricBuilder::new(&self.metrics).counter("pieces_from_memory", partition);
        let (scan, inputs) = (self.clone(), self.partitions.len());
        let batches = futures::stream::iter(pieces).flat_map(move |piece| {
            read.add(1);
            // Checked when the scan was made.
            let nowhere = Place::default();
            let place = scan.places.get(piece.place).unwrap_or(&nowhere);
            let (scan, baseline) = (scan.clone(), baseline.clone());
            reader.read(&piece, place, inputs, &remembered).map(move |batch| {
                let batch = scan.project(&batch?)?;
                baseline.record_output(batch.num_rows());
                Ok(batch)
            })
        });
        Ok(firesteel_operators::in_time_slices(Box::pin(RecordBatchStreamAdapter::new(
            self.schema(),
            batches.into_stream(),
        ))))
    }

    fn metrics(&self) -> Option<MetricsSet> {
        Some(self.metrics.clone_inner())
    }

    fn statistics_from_inputs(
        &self,
        _inputs: &[Arc<Statistics>],
        args: &StatisticsArgs,
    ) -> Result<Arc<Statistics>> {
        match (&self.statistics, args.partition()) {
            (Some(statistics), None) => Ok(Arc::clone(statistics)),
            // Rows are known of whole outputs only.
            _ => Ok(Arc::new(Statistics::new_unknown(&self.schema()))),
        }
    }
}
