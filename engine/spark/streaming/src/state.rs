//! The stores of a query's stateful operators, and their segments in the checkpoint: `state/firesteel/STORE/BATCH`.
//!
//! Batch N's segment is written before `commits/N`, and again if the batch runs again.

use firesteel_spark_plans::Clock;
use firesteel_spark_session::directory::Directory;
use firesteel_spark_session::errors::{invalid_stream, of_engine};
use firesteel_spark_tree::Condition;
use firesteel_state::{Segment, Store};

/// A restart reads at most so many segments of a store, and a snapshot comes after at least so many.
const CHAIN_MAX: u64 = 100;
const CHAIN_MIN: u64 = 10;

pub struct OperatorState {
    pub name: &'static str,
    pub stores: Vec<Store>,
    pub clock: Clock,
}

/// A snapshot and the segments after it.
struct Chain {
    directory: Directory,
    snapshot: Option<u64>,
    rows: usize,
}

pub struct State {
    pub operators: Vec<OperatorState>,
    /// One for each store.
    chains: Vec<Chain>,
}

impl State {
    /// As it was after the batch before `next_batch`.
    pub fn load(
        checkpoint: &Directory,
        mut operators: Vec<OperatorState>,
        next_batch: u64,
    ) -> Result<Self, Condition> {
        let (all, own) = (checkpoint.below("state"), checkpoint.below("state").below("firesteel"));
        if !all.numbers()?.is_empty() {
            return Err(checkpoint
                .unusable("Spark has written its state, and only checkpoints without state move over"));
        }
        let stores: Vec<&mut Store> =
            operators.iter_mut().flat_map(|operator| &mut operator.stores).collect();
        if next_batch > 0 && own.numbers()?.len() != stores.len() {
            return Err(checkpoint.unusable(
                "the query has other aggregations, deduplications or joins of streams than it had",
            ));
        }
        let mut chains = Vec::new();
        for (number, store) in stores.into_iter().enumerate() {
            let mut chain = Chain { directory: own.below(number), snapshot: None, rows: 0 };
            if let Some(last) = next_batch.checked_sub(1) {
                chain.restore(store, last)?;
            }
            chains.push(chain);
        }
        Ok(Self { operators, chains })
    }

    /// Whether a later watermark may change it.
    pub fn evicts(&self) -> bool {
        self.operators.iter().any(|operator| operator.clock == Clock::EventTime)
    }

    /// Whether a timer of processing time has expired.
    pub fn is_due(&mut self, now_ms: i64) -> bool {
        let timed = self.operators.iter_mut().filter(|operator| operator.clock == Clock::ProcessingTime);
        timed.flat_map(|operator| &mut operator.stores).any(|store| store.is_due(now_ms.saturating_mul(1000)))
    }

    pub fn save(&mut self, batch: u64) -> Result<(), Condition> {
        let stores = self.operators.iter_mut().flat_map(|operator| &mut operator.stores);
        self.chains.iter_mut().zip(stores).try_for_each(|(chain, store)| chain.append(store, batch))
    }
}

impl Chain {
    fn segment(&self, batch: u64) -> Result<Segment, Condition> {
        let file = self.directory.below(batch);
        let bytes = self.directory.read(batch)?.ok_or_else(|| file.unusable("the file is missing"))?;
        Segment::decode(&bytes).map_err(|error| file.unusable(error.message()))
    }

    fn restore(&mut self, store: &mut Store, last: u64) -> Result<(), Condition> {
        let newest = self.segment(last)?;
        self.snapshot = Some(newest.snapshot);
        let earlier: Vec<_> =
            (newest.snapshot..last).map(|batch| self.segment(batch)).collect::<Result<_, _>>()?;
        for segment in earlier.into_iter().chain([newest]) {
            if !store.fits(&segment) {
                let message = format!(
                    "{} has the state of {}, and the query now has other keys, aggregates or types; change it back, or start anew with another checkpointLocation",
                    self.directory.address(),
                    segment.signature()
                );
                let condition = match store.has_key_types_of(&segment) {
                    true => "STATE_STORE_VALUE_SCHEMA_NOT_COMPATIBLE",
                    false => "STATE_STORE_KEY_SCHEMA_NOT_COMPATIBLE",
                };
                return Err(invalid_stream(condition, message));
            }
            store.restore(&segment).map_err(|error| self.directory.unusable(error.message()))?;
            self.rows += segment.rows();
        }
        Ok(())
    }

    fn append(&mut self, store: &mut Store, batch: u64) -> Result<(), Condition> {
        self.rows += store.changes();
        let is_half_garbage = self.rows > 2 * store.rows();
        let goes_on = |snapshot: &u64| batch - snapshot < if is_half_garbage { CHAIN_MIN } else { CHAIN_MAX };
        let snapshot = self.snapshot.filter(goes_on).unwrap_or(batch);
        self.directory.overwrite(batch, store.encode(batch, snapshot).map_err(|error| of_engine(&error))?)?;
        if snapshot == batch {
            self.rows = store.rows();
            // The last chain stays: this batch is not committed yet.
            if let Some(needed) = self.snapshot.replace(batch) {
                self.directory
                    .numbers()?
                    .into_iter()
                    .filter(|old| *old < needed)
                    .for_each(|old| self.directory.delete(old));
            }
        }
        Ok(())
    }
}
