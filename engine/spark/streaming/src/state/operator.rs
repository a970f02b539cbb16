//! One stateful operator from batch to batch.
//!
//! A batch tries the cheapest way that may fit. An attempt changes nothing until its changes are applied, so
//! one that turns out too large is dropped for the next way.

use super::compaction::Compaction;
use super::files::{NOT_SHARED, OperatorFiles};
use super::in_driver::InDriver;
use super::jobs::{Job, KeptOutput};
use super::placement::{Estimate, Limits};
use super::recovery::OperatorSchema;
use crate::batch::{changed_plan, failed};
use arrow::array::RecordBatch;
use firesteel_spark_plans::{Clock, StateInput, StateOutput, scan_of};
use firesteel_spark_session::StatementContext;
use firesteel_spark_tree::Condition;
use firesteel_state::{Changes, Epoch, HashRanges, StatefulOperator, StoreManifest};
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

/// From so many bytes on, the user hears that the state stays with the driver.
const NOTICE_BYTES: u64 = 32 << 20;

pub struct OperatorState {
    pub name: &'static str,
    pub clock: Clock,
    pub stores: Vec<StoreManifest>,
    pub metrics: OperatorMetrics,
    pub(super) files: OperatorFiles,
    pub(super) sharing: Sharing,
    /// By the number of their store.
    pub(super) compactions: BTreeMap<usize, Compaction>,
    wrong_estimate: Option<Estimate>,
    kept: Option<KeptOutput>,
}

/// Whether executors can use the checkpoint.
#[derive(PartialEq, Eq)]
pub(super) enum Sharing {
    Shared,
    /// With the cause, until the user is told.
    DriverOnly(Option<String>),
}

/// Of the last batch.
#[derive(Default)]
pub struct OperatorMetrics {
    pub updated_rows: u64,
    pub removed_rows: u64,
    pub late_rows: u64,
    pub ranges: usize,
    pub time: Duration,
}

/// A batch whose output is in the driver.
pub(super) struct Collected {
    pub rows: RecordBatch,
    pub changes: Vec<Changes>,
}

enum Output {
    InInputOrder(Collected),
    Collected(Collected),
    Kept(Box<KeptOutput>),
}

/// One operator's part of a batch.
pub(super) struct OperatorBatch<'a> {
    pub cx: &'a StatementContext<'a>,
    pub operator: &'a dyn StatefulOperator,
    pub inputs: &'a [StateInput],
    pub epoch: Epoch,
    pub limits: Limits,
}

impl OperatorState {
    pub(super) fn new(schema: OperatorSchema, files: OperatorFiles) -> Self {
        let sharing = match files.directory.is_in_memory() {
            true => Sharing::DriverOnly(Some("it has no checkpointLocation".to_owned())),
            false => Sharing::Shared,
        };
        Self {
            name: schema.name,
            clock: schema.clock,
            stores: schema.stores.into_iter().map(StoreManifest::new).collect(),
            metrics: OperatorMetrics::default(),
            files,
            sharing,
            compactions: BTreeMap::new(),
            wrong_estimate: None,
            kept: None,
        }
    }

    pub fn bytes(&self) -> u64 {
        self.stores.iter().map(|store| store.bytes).sum()
    }

    pub fn run(
        &mut self,
        cx: &StatementContext<'_>,
        operator: &dyn StatefulOperator,
        inputs: &[StateInput],
        epoch: Epoch,
    ) -> Result<StateOutput, Condition> {
        if self.stores.iter().map(|store| &store.schema).ne(&operator.stores()) {
            return Err(changed_plan());
        }
        let began = Instant::now();
        self.files.batch = epoch.batch;
        self.files.drop_unused_copies(&self.stores);

        let batch = OperatorBatch { cx, operator, inputs, epoch, limits: Limits::of(&cx.functions.conf) };
        let output = match self.place(&batch) {
            Err(error) if self.stop_sharing(&error) => self.place(&batch)?,
            output => output?,
        };
        self.metrics.time = began.elapsed();

        let is_in_input_order = matches!(output, Output::InInputOrder(_));
        let scan = match output {
            Output::InInputOrder(collected) | Output::Collected(collected) => {
                self.apply(&collected.changes);
                scan_of(collected.rows).map_err(failed)?
            }
            Output::Kept(kept) => self.kept.insert(*kept).rows()?,
        };
        Ok(StateOutput { scan, is_in_input_order })
    }

    fn place(&mut self, batch: &OperatorBatch<'_>) -> Result<Output, Condition> {
        let OperatorBatch { cx, operator, inputs, epoch, ref limits } = *batch;
        let estimate = Estimate {
            batch: epoch.batch,
            input: inputs.iter().try_fold(0u64, |sum, input| Some(sum.saturating_add(input.bytes()? as u64))),
            scanned: self.stores.iter().map(|store| store.scanned_bytes(operator.scan(epoch))).sum(),
            state: self.bytes(),
        };
        let encoded = if self.sharing == Sharing::Shared { operator.encode().map_err(failed)? } else { None };
        let job = |state: &mut Self, encoded, is_small| {
            let has_keys = state.stores[0].schema.hashed_keys > 0;
            let ranges = if has_keys { estimate.ranges(limits, is_small) } else { HashRanges(1) };
            Job::of_batch(batch, encoded, &state.stores, state.files.address()?, ranges)
        };

        if estimate.looks_small(limits, self.wrong_estimate) {
            let output = match &encoded {
                None => InDriver::new(batch, self).run_unsorted(u64::MAX)?.map(Output::InInputOrder),
                Some(_) if estimate.state <= limits.driver_bytes => {
                    InDriver::new(batch, self).run_unsorted(limits.driver_bytes)?.map(Output::InInputOrder)
                }
                Some(encoded) => {
                    job(self, encoded.clone(), true)?.collect(cx, limits.driver_bytes)?.map(Output::Collected)
                }
            };
            match output {
                Some(output) => return Ok(output),
                None => self.wrong_estimate = Some(estimate),
            }
        }

        match encoded {
            Some(encoded) => Ok(Output::Kept(Box::new(job(self, encoded, false)?.keep(cx)?))),
            None => InDriver::new(batch, self).run_sorted().map(Output::Collected),
        }
    }

    /// True if the error says that an executor cannot use the checkpoint.
    pub(super) fn stop_sharing(&mut self, error: &Condition) -> bool {
        if error.name == NOT_SHARED && self.sharing == Sharing::Shared {
            self.sharing = Sharing::DriverOnly(Some(error.message.clone()));
        }
        error.name == NOT_SHARED
    }

    pub(super) fn finish_batch(&mut self, cx: &StatementContext<'_>) -> Result<(), Condition> {
        // Only now: output that was lost under the sink has been made again, and so have its changes.
        if let Some(kept) = self.kept.take() {
            self.apply(&kept.changes(cx)?);
        }

        if self.bytes() >= NOTICE_BYTES
            && let Sharing::DriverOnly(cause) = &mut self.sharing
            && let Some(cause) = cause.take()
        {
            cx.engine.notify(format!(
                "{}: the driver alone works on the query's large state, because {cause}; put the checkpoint in an object store or on a shared mount",
                cx.label
            ));
        }
        Ok(())
    }

    fn apply(&mut self, ranges: &[Changes]) {
        Changes::apply(ranges, &mut self.stores);
        self.metrics = OperatorMetrics {
            updated_rows: ranges.iter().map(Changes::updated_rows).sum(),
            removed_rows: ranges.iter().map(Changes::removed_rows).sum(),
            late_rows: ranges.iter().map(|range| range.late_rows).sum(),
            ranges: ranges.len(),
            time: self.metrics.time,
        };
    }
}
