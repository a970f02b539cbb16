//! A streaming query of one operator with its checkpoint in memory, and random streams for it.

use arrow::array::{ArrayRef, AsArray, Int64Array, RecordBatch};
use arrow::compute::cast;
use arrow::datatypes::{DataType, Int64Type, TimeUnit};
use datafusion::execution::{SessionState, SessionStateBuilder};
use firesteel_state::{Epoch, Output, OutputMode, Segment, StatefulOperator, Store};
use proptest::collection::vec;
use proptest::option::weighted;
use proptest::prelude::*;
use std::sync::LazyLock;

pub static SESSION: LazyLock<SessionState> = LazyLock::new(|| SessionStateBuilder::new().build());

pub const TIMESTAMP: DataType = DataType::Timestamp(TimeUnit::Microsecond, None);

/// Models compute with integers, whatever type a column has.
pub type Cell = Option<i64>;
pub type Row = Vec<Cell>;

#[derive(Debug, Clone, Copy)]
pub struct Event {
    pub key: Cell,
    pub time: Cell,
    pub value: Cell,
}

impl Event {
    pub fn row(&self) -> Row {
        vec![self.key, self.time, self.value]
    }
}

pub const EVENT_TYPES: [DataType; 3] = [DataType::Utf8, TIMESTAMP, DataType::Int64];

/// The key, the time and the value.
pub fn event_columns(events: &[Event]) -> [ArrayRef; 3] {
    [0, 1, 2].map(|index| column(events.iter().map(|event| event.row()[index]), &EVENT_TYPES[index]))
}

pub fn column(cells: impl IntoIterator<Item = Cell>, data_type: &DataType) -> ArrayRef {
    cast(&Int64Array::from_iter(cells), data_type).unwrap()
}

pub fn record_batch(columns: impl IntoIterator<Item = ArrayRef>) -> RecordBatch {
    let named = columns.into_iter().enumerate().map(|(index, column)| (format!("c{index}"), column, true));
    RecordBatch::try_from_iter_with_nullable(named).unwrap()
}

/// A struct gives a cell for each field. Texts and bytes hold digits.
pub fn rows_of(batch: &RecordBatch) -> Vec<Row> {
    let mut rows = vec![Row::new(); batch.num_rows()];
    for column in batch.columns() {
        for mut leaf in column.as_struct_opt().map_or(vec![column.clone()], |own| own.columns().to_vec()) {
            if *leaf.data_type() == DataType::Binary {
                leaf = cast(&leaf, &DataType::Utf8).unwrap();
            }
            let cells = cast(&leaf, &DataType::Int64).unwrap();
            rows.iter_mut().zip(cells.as_primitive::<Int64Type>()).for_each(|(row, cell)| row.push(cell));
        }
    }
    rows
}

#[track_caller]
pub fn assert_same_rows(mut found: Vec<Row>, mut expected: Vec<Row>) {
    found.sort();
    expected.sort();
    assert_eq!(found, expected);
}

#[derive(Debug, Clone)]
pub struct Chunk {
    /// Operators with one input ignore it.
    pub input: usize,
    pub events: Vec<Event>,
}

#[derive(Debug, Clone, Default)]
pub struct MicroBatch {
    pub chunks: Vec<Chunk>,
    /// The watermark of the batch before.
    pub late: i64,
    pub watermark: i64,
    pub writes_snapshot: bool,
    /// Whether the stores are read back from the checkpoint afterwards.
    pub restarts: bool,
}

impl MicroBatch {
    pub fn events(&self) -> impl Iterator<Item = Event> {
        self.chunks.iter().flat_map(|chunk| chunk.events.clone())
    }

    pub fn is_late(&self, time: Cell) -> bool {
        time.is_some_and(|time| time <= self.late)
    }

    pub fn evicts(&self, expiry: Cell) -> bool {
        expiry.is_some_and(|expiry| expiry <= self.watermark)
    }
}

/// Times lie close around the watermark, which begins before 1970. The last batch moves it past them all.
pub fn streams() -> impl Strategy<Value = Vec<MicroBatch>> {
    // As texts, one key is a prefix of another.
    let key = weighted(0.85, proptest::sample::select(vec![1, 11, 2]));
    let event = (key, weighted(0.9, -4..12i64), weighted(0.85, -5..5i64));
    let event = event.prop_map(|(key, time, value)| Event { key, time, value });
    let chunk = (0..2usize, vec(event, 0..7)).prop_map(|(input, events)| Chunk { input, events });

    vec((vec(chunk, 0..4), 0..5i64, proptest::bool::weighted(0.25), any::<bool>()), 1..8).prop_map(|plans| {
        let mut batches = Vec::new();
        let mut late = -6;
        for (mut chunks, advance, writes_snapshot, restarts) in plans {
            for event in chunks.iter_mut().flat_map(|chunk| &mut chunk.events) {
                event.time = event.time.map(|offset| late + offset);
            }
            batches.push(MicroBatch { chunks, late, watermark: late + advance, writes_snapshot, restarts });
            late += advance;
        }

        batches.push(MicroBatch { late, watermark: 1000, ..MicroBatch::default() });
        batches
    })
}

pub struct Query {
    pub stores: Vec<Store>,
    /// For each batch, a segment of each store.
    pub checkpoint: Vec<Vec<Vec<u8>>>,
    mode: OutputMode,
    snapshot: u64,
}

impl Query {
    pub fn new(operator: &dyn StatefulOperator, mode: OutputMode) -> Self {
        Self { stores: operator.stores(&SESSION).unwrap(), checkpoint: Vec::new(), mode, snapshot: 0 }
    }

    pub fn run(
        &mut self,
        operator: &dyn StatefulOperator,
        batch: &MicroBatch,
        input: impl Fn(&[Event]) -> RecordBatch,
    ) -> Output {
        let number = self.checkpoint.len() as u64;
        let epoch = Epoch {
            batch: number,
            mode: self.mode,
            late: batch.late,
            evict: batch.watermark,
            session: &SESSION,
        };
        let mut run = operator.begin(&mut self.stores, epoch).unwrap();
        for chunk in &batch.chunks {
            run.update(chunk.input, &input(&chunk.events)).unwrap();
        }
        let output = run.finish().unwrap();

        if batch.writes_snapshot {
            self.snapshot = number;
        }
        let segments = self.stores.iter_mut().map(|store| store.encode(number, self.snapshot).unwrap());
        self.checkpoint.push(segments.collect());

        if batch.restarts {
            let sizes = |stores: &[Store]| Vec::from_iter(stores.iter().map(|own| [own.rows(), own.bytes()]));
            let before = sizes(&self.stores);
            self.restart(operator);
            assert_eq!(sizes(&self.stores), before);
        }
        output
    }

    /// Reads nothing from before the last snapshot.
    pub fn restart(&mut self, operator: &dyn StatefulOperator) {
        self.stores = operator.stores(&SESSION).unwrap();
        for (index, store) in self.stores.iter_mut().enumerate() {
            let newest = Segment::decode(&self.checkpoint.last().unwrap()[index]).unwrap();
            for segments in &self.checkpoint[newest.snapshot as usize..] {
                let segment = Segment::decode(&segments[index]).unwrap();
                assert!(store.fits(&segment), "{}", segment.signature());
                store.restore(&segment).unwrap();
            }

            assert_eq!(store.changes(), 0);
            assert_eq!(store.take_counts(), (0, 0));
        }
    }
}

/// A batch of one chunk of the first input, at the watermark 0.
pub fn batch_of(events: impl IntoIterator<Item = [i64; 3]>) -> MicroBatch {
    let event = |[key, time, value]: [i64; 3]| Event { key: Some(key), time: Some(time), value: Some(value) };
    let chunk = Chunk { input: 0, events: events.into_iter().map(event).collect() };
    MicroBatch { chunks: vec![chunk], ..MicroBatch::default() }
}
