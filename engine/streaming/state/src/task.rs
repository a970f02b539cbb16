//! One batch of one operator over a range of hashes.
//!
//! The range is worked off in slices. Each loads the entries that its rows and the watermark touch, runs the
//! operator on them, and appends the changes to the new run. A task changes no file, so it can run again.

use crate::files::{Sizes, StateFiles};
use crate::hash::{HashRanges, hash_keys};
use crate::input::SortedInput;
use crate::manifest::{Changes, StoreChanges, StoreManifest};
use crate::operators::{Emit, Epoch, OperatorRun, Scan, StatefulOperator};
use crate::run::{BlockCache, RunWriter, StoreReader};
use crate::store::Store;
use arrow::array::RecordBatch;
use datafusion::common::internal_err;
use datafusion::error::Result;
use std::ops::RangeInclusive;

pub struct RangeTask<'a> {
    operator: &'a dyn StatefulOperator,
    epoch: Epoch,
    slice_bytes: usize,
    hashed_keys: usize,
    readers: Vec<StoreReader<'a>>,
    stores: Vec<Store>,
    writers: Vec<RunWriter<'a>>,
    late_rows: u64,
}

impl<'a> RangeTask<'a> {
    pub fn new(
        operator: &'a dyn StatefulOperator,
        manifests: &'a [StoreManifest],
        files: &'a dyn StateFiles,
        epoch: Epoch,
        sizes: Sizes,
    ) -> Result<Self> {
        let schemas = operator.stores();
        if manifests.iter().map(|store| &store.schema).ne(&schemas) {
            return internal_err!("{} got the state of another operator", operator.name());
        }

        let is_cached = files.cache().is_some() && BlockCache::holds(manifests);
        let reader = |store: &'a StoreManifest| {
            StoreReader::new(&store.schema, &store.runs, files, operator.scan(epoch), sizes)
                .map(|reader| reader.with_cached_blocks(is_cached))
        };
        Ok(Self {
            operator,
            epoch,
            slice_bytes: sizes.slice,
            hashed_keys: schemas[0].hashed_keys,
            readers: manifests.iter().map(reader).collect::<Result<_>>()?,
            stores: schemas.iter().map(Store::new).collect::<Result<_>>()?,
            writers: schemas
                .iter()
                .map(|schema| RunWriter::new(schema, files, sizes))
                .collect::<Result<_>>()?,
            late_rows: 0,
        })
    }

    /// All hashes as one slice, so the rows need no sort and keep their order. `None`, before the operator has
    /// run, if they touch more state than a slice holds.
    pub fn run_unsorted(
        mut self,
        batches: &[(usize, RecordBatch)],
        emit: Emit<'_>,
    ) -> Result<Option<Changes>> {
        let mut lookups = Vec::new();
        for (input, rows) in batches {
            let hashes = hash_keys(&rows.columns()[..self.hashed_keys], rows.num_rows())?;
            lookups.extend(hashes.into_iter().map(|hash| (hash, self.operator.store_read_by(*input))));
        }
        lookups.sort_unstable();
        if self.load(lookups.into_iter(), HashRanges::ALL)? < u64::MAX {
            return Ok(None);
        }

        self.run_slice(emit, |run, emit| {
            batches.iter().try_for_each(|(input, rows)| run.update(*input, rows, emit))
        })?;
        self.finish().map(Some)
    }

    /// Takes the rows of the range from `input`.
    pub fn run_sorted(
        mut self,
        range: RangeInclusive<u64>,
        input: &mut SortedInput<'_>,
        emit: Emit<'_>,
    ) -> Result<Changes> {
        let operator = self.operator;
        let (mut first, end) = range.into_inner();

        // Without keys there is only the hash 0, and the operator has to run once.
        while self.hashed_keys > 0 || first == 0 {
            // More rows of this hash may follow, and they may read any store.
            let horizon = input.fill(self.slice_bytes)?;
            let unread = (0..self.stores.len()).filter_map(|store| Some((horizon?, store)));
            let lookups = input.buffered_keys().map(|(hash, input)| (hash, operator.store_read_by(input)));
            let last = self.load(lookups.chain(unread), first..=horizon.unwrap_or(end).min(end))?;

            self.run_slice(emit, |run, emit| {
                input.take_through(last, |input, rows| run.update(input, rows, emit))
            })?;
            if last == end {
                break;
            }
            first = last + 1;
        }

        input.take_through(end, |_, _| internal_err!("rows are left in a range of a stateful operator"))?;
        self.finish()
    }

    /// Reads the entries for `lookups`, which are ascending hashes with a store's number, and those that the
    /// operator scans. Returns the last hash of the slice.
    fn load(
        &mut self,
        lookups: impl Iterator<Item = (u64, usize)>,
        hashes: RangeInclusive<u64>,
    ) -> Result<u64> {
        let (mut first, end) = hashes.into_inner();
        let single_group = (self.hashed_keys == 0).then_some((0, 0));
        let mut lookups =
            single_group.into_iter().chain(lookups).take_while(|(hash, _)| *hash <= end).peekable();
        let mut wanted = vec![None; self.readers.len()];

        loop {
            for (wanted, reader) in wanted.iter_mut().zip(&mut self.readers) {
                *wanted = reader.next_scanned(first, end)?;
            }
            let looked_up = lookups.peek().map(|(hash, _)| *hash);
            let Some(hash) = wanted.iter().flatten().copied().chain(looked_up).min() else { return Ok(end) };

            while let Some((_, store)) = lookups.next_if(|(own, _)| *own == hash) {
                wanted[store] = Some(hash);
            }
            for (_, reader) in
                wanted.iter().zip(&mut self.readers).filter(|(wanted, _)| **wanted == Some(hash))
            {
                reader.read(hash..=hash)?;
            }

            if hash == end || self.readers.iter().map(StoreReader::bytes).sum::<usize>() >= self.slice_bytes {
                return Ok(hash);
            }
            first = hash + 1;
        }
    }

    fn run_slice(
        &mut self,
        emit: Emit<'_>,
        update: impl FnOnce(&mut dyn OperatorRun, Emit<'_>) -> Result<()>,
    ) -> Result<()> {
        for (store, reader) in self.stores.iter_mut().zip(&mut self.readers) {
            store.load(reader.take()?);
        }

        let mut run = self.operator.begin(&mut self.stores, self.epoch)?;
        update(run.as_mut(), emit)?;
        self.late_rows += run.finish(emit)?;

        for (store, writer) in self.stores.iter_mut().zip(&mut self.writers) {
            writer.write(writer.codec.hashed(store.take_changes())?)?;
        }
        Ok(())
    }

    fn finish(self) -> Result<Changes> {
        let mut stores = Vec::new();
        for (store, writer) in self.stores.into_iter().zip(self.writers) {
            stores.push(StoreChanges { files: writer.finish()?, counts: store.counts });
        }
        Ok(Changes { stores, scan: self.operator.scan(self.epoch), late_rows: self.late_rows })
    }
}

/// Whether an entry expires at or before these microseconds.
pub fn has_expired(store: &StoreManifest, now: i64, files: &dyn StateFiles) -> Result<bool> {
    let reader = StoreReader::new(&store.schema, &store.runs, files, Scan::ExpiredBy(now), Sizes::default())?;
    for records in reader.slices(HashRanges::ALL) {
        if records?.into_iter().filter_map(|record| record.entry).any(|entry| entry.expires <= now) {
            return Ok(true);
        }
    }
    Ok(false)
}
