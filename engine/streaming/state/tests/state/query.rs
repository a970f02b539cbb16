//! A streaming query of one operator with its checkpoint in memory, and random streams for it.

use arrow::array::{ArrayRef, AsArray, Int64Array, RecordBatch};
use arrow::compute::{cast, concat_batches};
use arrow::datatypes::{DataType, Int64Type, TimeUnit, UInt64Type};
use datafusion::error::{DataFusionError, Result};
use datafusion::execution::{SessionState, SessionStateBuilder};
use firesteel_state::{
    BlockCache, Changes, EncodedOperator, Epoch, HashRanges, InputColumns, InputLayout, Manifest, OutputMode,
    PartialAggregate, RangeTask, ReadAt, Sizes, SortedInput, StateFiles, StatefulOperator, StoreManifest,
    compact, schema_of,
};
use proptest::collection::vec;
use proptest::option::weighted;
use proptest::prelude::*;
use std::cell::RefCell;
use std::ops::Range;
use std::rc::Rc;
use std::sync::{Arc, LazyLock};

pub static SESSION: LazyLock<SessionState> =
    LazyLock::new(|| SessionStateBuilder::new().with_default_features().build());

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
    /// Without, the rows are not sorted.
    pub ranges: Option<u16>,
    pub sizes: Sizes,
    /// Two runs, modulo their number. They are merged afterwards, with those between them.
    pub compacts: Option<[usize; 2]>,
    /// Whether the stores are read back from the checkpoint afterwards.
    pub restarts: bool,
    /// Whether it reads through the block cache, which keeps its blocks from batch to batch.
    pub is_cached: bool,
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

    // The entries of one key span blocks and files.
    let sizes = (1..400usize, 1..800usize, 1..1500usize).prop_map(|(block, file, slice)| Sizes {
        block,
        file,
        slice,
        ..Sizes::default()
    });
    let course = (weighted(0.7, 1..5u16), sizes, weighted(0.4, any::<[usize; 2]>()), any::<[bool; 2]>());

    vec((vec(chunk, 0..4), 0..5i64, course), 1..8).prop_map(|plans| {
        let mut batches = Vec::new();
        let mut late = -6;
        for (mut chunks, advance, (ranges, sizes, compacts, [restarts, is_cached])) in plans {
            for event in chunks.iter_mut().flat_map(|chunk| &mut chunk.events) {
                event.time = event.time.map(|offset| late + offset);
            }
            batches.push(MicroBatch {
                chunks,
                late,
                watermark: late + advance,
                ranges,
                sizes,
                compacts,
                restarts,
                is_cached,
            });
            late += advance;
        }

        batches.push(MicroBatch { late, watermark: 1000, ..MicroBatch::default() });
        batches
    })
}

/// A file's name is its index.
#[derive(Default)]
pub struct Files {
    pub contents: RefCell<Vec<Vec<u8>>>,
    pub bytes_read: Rc<std::cell::Cell<u64>>,
    cache: BlockCache,
    is_cached: bool,
}

struct Counted(Vec<u8>, Rc<std::cell::Cell<u64>>);

impl ReadAt for Counted {
    fn read_at(&self, range: Range<u64>) -> Result<Vec<u8>> {
        self.1.update(|bytes| bytes + range.end - range.start);
        self.0.read_at(range)
    }
}

impl StateFiles for Files {
    fn open(&self, name: &str) -> Result<Box<dyn ReadAt>> {
        Ok(Box::new(Counted(
            self.contents.borrow()[name.parse::<usize>().unwrap()].clone(),
            self.bytes_read.clone(),
        )))
    }

    fn create(&self, bytes: Vec<u8>) -> Result<String> {
        self.contents.borrow_mut().push(bytes);
        Ok((self.contents.borrow().len() - 1).to_string())
    }

    fn damaged(&self, name: &str, cause: &str) -> DataFusionError {
        DataFusionError::Execution(format!("file {name}: {cause}"))
    }

    fn cache(&self) -> Option<&BlockCache> {
        self.is_cached.then_some(&self.cache)
    }
}

#[derive(Debug)]
pub struct Output {
    pub rows: RecordBatch,
    pub late_rows: u64,
    pub updated: u64,
    pub removed: u64,
}

pub struct Query {
    pub stores: Vec<StoreManifest>,
    pub files: Files,
    pub next_batch: u64,
    mode: OutputMode,
}

impl Query {
    pub fn new(operator: &dyn StatefulOperator, mode: OutputMode) -> Self {
        let stores = operator.stores().into_iter().map(StoreManifest::new).collect();
        Self { stores, files: Files::default(), next_batch: 0, mode }
    }

    pub fn rows(&self) -> usize {
        self.stores.iter().map(|store| store.rows as usize).sum()
    }

    pub fn run(
        &mut self,
        operator: &dyn StatefulOperator,
        batch: &MicroBatch,
        input: impl Fn(&[Event]) -> RecordBatch,
    ) -> Output {
        self.try_run(operator, batch, input).unwrap()
    }

    pub fn try_run(
        &mut self,
        operator: &dyn StatefulOperator,
        batch: &MicroBatch,
        input: impl Fn(&[Event]) -> RecordBatch,
    ) -> Result<Output> {
        self.files.is_cached = batch.is_cached;
        let epoch =
            Epoch { batch: self.next_batch, mode: self.mode, late: batch.late, evict: batch.watermark };
        let mut encoded = operator.encode()?;
        let inputs = if matches!(encoded, None | Some(EncodedOperator::Join(_))) { 2 } else { 1 };
        let mut chunks =
            Vec::from_iter(batch.chunks.iter().map(|chunk| (chunk.input % inputs, input(&chunk.events))));

        let mut output = Vec::new();
        let mut emit = |rows| {
            output.push(rows);
            Ok(())
        };
        let mut changes = Vec::new();
        if let Some(ranges) = batch.ranges {
            let context = SESSION.task_ctx();
            if ranges % 2 == 0
                && encoded.as_mut().is_some_and(EncodedOperator::expect_partial_states)
                && let Some(EncodedOperator::Aggregate(aggregate)) = &encoded
            {
                let aggregate = aggregate.decode(&context)?;
                for (_, rows) in &mut chunks {
                    let mut partial = PartialAggregate::new(&aggregate)?;
                    partial.update(rows)?;
                    *rows = partial.take()?;
                }
            }

            let decoded = encoded.map(|encoded| encoded.decode(&context)).transpose()?;
            let types = chunks
                .iter()
                .take(1)
                .flat_map(|(_, rows)| rows.columns())
                .map(|column| column.data_type().clone());
            let inputs = vec![InputColumns { types: types.collect(), order: Vec::new() }; inputs];
            let layout = InputLayout {
                ranges: HashRanges(ranges),
                hashed_keys: self.stores[0].schema.hashed_keys,
                inputs,
            };
            let mut sorted = sorted(&layout, &chunks)?;
            while let Some(range) = sorted.next_range()? {
                let task = RangeTask::new(
                    decoded.as_deref().unwrap_or(operator),
                    &self.stores,
                    &self.files,
                    epoch,
                    batch.sizes,
                )?;
                changes.push(task.run_sorted(layout.ranges.range(range), &mut sorted, &mut emit)?);
            }
            assert_eq!(changes.len(), usize::from(ranges));
        } else {
            let task = RangeTask::new(
                operator,
                &self.stores,
                &self.files,
                epoch,
                Sizes { slice: usize::MAX, ..batch.sizes },
            )?;
            changes.push(task.run_unsorted(&chunks, &mut emit)?.unwrap());
        }

        Changes::apply(&changes, &mut self.stores);
        self.commit(batch)?;
        Ok(Output {
            rows: concat_batches(&Arc::new(schema_of(&operator.output_types())), &output)?,
            late_rows: changes.iter().map(|range| range.late_rows).sum(),
            updated: changes.iter().map(Changes::updated_rows).sum(),
            removed: changes.iter().map(Changes::removed_rows).sum(),
        })
    }

    fn commit(&mut self, batch: &MicroBatch) -> Result<()> {
        for store in self.stores.iter_mut().filter(|store| !store.runs.is_empty()) {
            let Some([one, other]) = batch.compacts.map(|runs| runs.map(|run| run % store.runs.len())) else {
                break;
            };
            let runs = one.min(other)..one.max(other) + 1;
            let merged = (0..3).map(|range| {
                compact(store, runs.clone(), HashRanges(3).range(range), &self.files, batch.sizes)
            });
            let merged = merged.collect::<Result<Vec<_>>>()?;
            store.replace_runs(runs, merged.concat());
        }

        self.next_batch += 1;
        if batch.restarts {
            let manifest =
                Manifest { operators: vec![self.stores.clone()], first_open_batch: self.next_batch };
            self.stores = Manifest::parse(&manifest.text()?)?.operators.remove(0);
        }
        Ok(())
    }
}

/// In batches of three rows.
fn sorted<'a>(layout: &'a InputLayout, chunks: &[(usize, RecordBatch)]) -> Result<SortedInput<'a>> {
    let hashed = chunks.iter().map(|(input, rows)| layout.hashed(*input, rows)).chain([layout.markers()]);
    let all = concat_batches(&Arc::new(layout.schema()), &hashed.collect::<Result<Vec<_>>>()?)?;

    let mut rows = Vec::from_iter((0..all.num_rows()).map(|row| all.slice(row, 1)));
    rows.sort_by_key(|row| row.column(layout.sort_keys()[0].0).as_primitive::<UInt64Type>().value(0));
    let batches = Vec::from_iter(rows.chunks(3).map(|rows| Ok(concat_batches(all.schema_ref(), rows)?)));
    Ok(SortedInput::new(layout, batches.into_iter()))
}

/// A batch of one chunk of the first input, at the watermark 0.
pub fn batch_of(events: impl IntoIterator<Item = [i64; 3]>) -> MicroBatch {
    let event = |[key, time, value]: [i64; 3]| Event { key: Some(key), time: Some(time), value: Some(value) };
    let chunk = Chunk { input: 0, events: events.into_iter().map(event).collect() };
    MicroBatch { chunks: vec![chunk], ..MicroBatch::default() }
}
