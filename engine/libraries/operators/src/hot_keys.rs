//! Salting: the rows of a hot key get the numbers of several *pieces*, by which a shuffle then spreads them.
//! The optimizer's `skew` module finds such keys, and keeps the result of the join or window above right.

use crate::batches::{row_bytes, rows_per_batch};
use crate::planner::properties_with;
use crate::{PlansItself, RangeKey, encoded_keys, one_input};
use datafusion::arrow::array::{BooleanArray, Int32Array, RecordBatch, UInt32Array};
use datafusion::arrow::compute::take_arrays;
use datafusion::arrow::datatypes::{DataType, Field, FieldRef, SchemaRef};
use datafusion::arrow::row::Rows;
use datafusion::error::{DataFusionError, Result};
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::physical_plan::stream::RecordBatchStreamAdapter;
use datafusion::physical_plan::{DisplayAs, DisplayFormatType, ExecutionPlan, PlanProperties};
use futures::{StreamExt, TryStreamExt, stream};
use serde::{Deserialize, Serialize};
use std::fmt;
use std::ops::Range;
use std::sync::Arc;

/// The piece of all rows whose key is not hot.
pub const UNSPLIT: i32 = 0;

/// The pieces that get a row.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Destination {
    pub pieces: Range<i32>,
    /// In the other pieces the row is marked as a copy.
    pub owner: Option<i32>,
}

impl Destination {
    pub fn only(piece: i32) -> Self {
        Self { pieces: piece..piece + 1, owner: Some(piece) }
    }
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum Routing {
    All(Destination),
    RoundRobin(Range<i32>),
    /// The least order key of each segment, ascending. The first is empty.
    ByOrder(Vec<(Vec<u8>, Destination)>),
}

/// Values of keys are in Arrow's row format. Without `keys`, all rows have the empty one.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct SplitHotKeys {
    pub keys: Vec<RangeKey>,
    pub order: Vec<RangeKey>,
    /// Ascending.
    pub hot: Vec<(Vec<u8>, Routing)>,
    pub piece_column: String,
    pub copy_column: String,
}

impl SplitHotKeys {
    fn destinations(&self, batch: &RecordBatch, turns: &mut [usize]) -> Result<Vec<Destination>> {
        fn key_of(keys: Option<&Rows>, row: usize) -> &[u8] {
            keys.map_or(&[], |keys| keys.row(row).data())
        }
        let encoded = |keys: &[RangeKey]| (!keys.is_empty()).then(|| encoded_keys(keys, batch)).transpose();
        let keys = encoded(&self.keys)?;
        let order = encoded(&self.order)?;

        let destination = |row| {
            let key = key_of(keys.as_ref(), row);
            let Ok(at) = self.hot.binary_search_by(|(hot, _)| hot.as_slice().cmp(key)) else {
                return Destination::only(UNSPLIT);
            };

            match &self.hot[at].1 {
                Routing::All(destination) => destination.clone(),
                Routing::RoundRobin(pieces) => {
                    turns[at] = (turns[at] + 1) % pieces.len();
                    Destination::only(pieces.start + turns[at] as i32)
                }
                Routing::ByOrder(segments) => {
                    let order = key_of(order.as_ref(), row);
                    let begun = segments.partition_point(|(least, _)| least.as_slice() <= order);
                    segments[begun - 1].1.clone()
                }
            }
        };
        Ok((0..batch.num_rows()).map(destination).collect())
    }
}

fn routed(
    batch: RecordBatch,
    destinations: Vec<Destination>,
    schema: SchemaRef,
    batch_size: usize,
) -> impl Iterator<Item = Result<RecordBatch>> {
    let has_copies = destinations.iter().any(|destination| destination.pieces.len() != 1);
    let count = if has_copies { rows_per_batch(row_bytes(&batch), batch_size) } else { batch.num_rows() };
    let mut routes = (0u32..).zip(destinations).flat_map(|(row, Destination { pieces, owner })| {
        pieces.map(move |piece| (row, piece, owner != Some(piece)))
    });

    let output = move |rows: Vec<u32>, pieces: Vec<i32>, are_copies: Vec<bool>| {
        let mut columns = batch.columns().to_vec();
        if has_copies {
            columns = take_arrays(&columns, &UInt32Array::from(rows), None)?;
        }
        columns.push(Arc::new(Int32Array::from(pieces)));
        columns.push(Arc::new(BooleanArray::from(are_copies)));
        Ok(RecordBatch::try_new(Arc::clone(&schema), columns)?)
    };
    std::iter::from_fn(move || {
        let (rows, pieces, are_copies): (Vec<_>, Vec<_>, Vec<_>) = routes.by_ref().take(count).collect();
        (!rows.is_empty()).then(|| output(rows, pieces, are_copies))
    })
}

impl PlansItself for SplitHotKeys {
    fn name(&self) -> &str {
        "SplitHotKeys"
    }

    fn reads(&self) -> Vec<String> {
        self.keys.iter().chain(&self.order).map(|key| key.column.clone()).collect()
    }

    fn makes(&self) -> Vec<FieldRef> {
        vec![
            Arc::new(Field::new(&self.piece_column, DataType::Int32, false)),
            Arc::new(Field::new(&self.copy_column, DataType::Boolean, false)),
        ]
    }

    fn lets_limit_pass(&self) -> bool {
        false
    }

    fn operator(&self, input: Arc<dyn ExecutionPlan>) -> Result<Arc<dyn ExecutionPlan>> {
        Ok(Arc::new(SplitHotKeysExec::new(input, self.clone())))
    }
}

#[derive(Debug)]
pub struct SplitHotKeysExec {
    input: Arc<dyn ExecutionPlan>,
    pub(crate) how: SplitHotKeys,
    properties: Arc<PlanProperties>,
}

impl SplitHotKeysExec {
    pub(crate) fn new(input: Arc<dyn ExecutionPlan>, how: SplitHotKeys) -> Self {
        Self { properties: properties_with(&input, how.makes()), input, how }
    }

    fn above(&self, input: Arc<dyn ExecutionPlan>) -> Result<Self> {
        Ok(Self::new(input, self.how.clone()))
    }

    /// Whether a row gets the same pieces in each run.
    pub fn is_deterministic(&self) -> bool {
        !self.how.hot.iter().any(|(_, routing)| matches!(routing, Routing::RoundRobin(_)))
    }
}

impl DisplayAs for SplitHotKeysExec {
    fn fmt_as(&self, _: DisplayFormatType, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "SplitHotKeysExec: keys={}", self.how.hot.len())
    }
}

impl ExecutionPlan for SplitHotKeysExec {
    one_input!("SplitHotKeysExec", false);

    fn properties(&self) -> &Arc<PlanProperties> {
        &self.properties
    }

    fn execute(&self, partition: usize, context: Arc<TaskContext>) -> Result<SendableRecordBatchStream> {
        let how = self.how.clone();
        let schema = self.schema();
        let batch_size = context.session_config().batch_size();
        let mut turns = vec![0; how.hot.len()];

        let rows = self.input.execute(partition, context)?.map(move |batch| {
            let batch = batch?;
            let destinations = how.destinations(&batch, &mut turns)?;
            Ok::<_, DataFusionError>(stream::iter(routed(
                batch,
                destinations,
                Arc::clone(&schema),
                batch_size,
            )))
        });
        Ok(Box::pin(RecordBatchStreamAdapter::new(self.schema(), rows.try_flatten())))
    }
}
