//! Adds up what tasks have measured, and weighs it against what is to come. Pure.
//!
//! A stage's work is the rows that enter it. Tables say how many they have; a stage that has begun lets one guess how many it will hand
//! on. A row costs what the stage's rows have cost so far, and the query's average before the stage has begun.

use super::outline::Load;
use crate::stages::StageShape;
use firesteel_proto::progress::scanned;
use firesteel_proto::v1::{OperatorMeasurement, OperatorWork, Scanned, StageWork, TaskMeasurement};
use std::collections::{BTreeMap, HashMap};

/// A guess for a text file of which nothing has been read.
const ROW_BYTES: f64 = 100.0;
/// A smaller share of a stage says little about the rest.
const TELLING_SHARE: f64 = 0.02;

/// A sort does most of its work when it merges what it has taken.
const MERGE_WEIGHT: f64 = 2.0;

pub struct Work {
    /// Producers first.
    stages: Vec<StageShape>,
    /// By stage and task: the attempt that has come furthest.
    tasks: BTreeMap<(u32, u32), TaskMeasurement>,
}

/// What a stage has behind it and before it.
#[derive(Default)]
struct Estimate {
    rows_done: f64,
    rows: f64,
    share: f64,
    compute_us: f64,
    output_rows: f64,
}

impl Work {
    pub fn new(stages: Vec<StageShape>) -> Self {
        Self { stages, tasks: BTreeMap::new() }
    }

    /// Stages may run with more or fewer tasks than were planned.
    pub fn resize(&mut self, task_counts: &BTreeMap<u32, u32>) {
        for stage in &mut self.stages {
            stage.tasks = task_counts.get(&(stage.id as u32)).map_or(stage.tasks, |count| *count as usize);
        }
    }

    pub fn add(&mut self, task: TaskMeasurement) {
        let name = task.name.unwrap_or_default();
        let how_far = |task: &TaskMeasurement| {
            (task.is_complete, task.operators.iter().map(|step| step.rows).sum::<u64>())
        };
        let known = self.tasks.entry((name.stage, name.task)).or_default();
        if how_far(&task) >= how_far(known) {
            *known = task;
        }
    }

    /// The work of each stage by its id, and the share of the query's that is done.
    pub fn sum(&self) -> (BTreeMap<u32, StageWork>, f64) {
        let (mut stages, mut estimates) = (BTreeMap::new(), BTreeMap::new());
        for shape in &self.stages {
            let (work, estimate) = self.of_stage(shape, &estimates);
            stages.insert(shape.id as u32, work);
            estimates.insert(shape.id as u32, estimate);
        }
        let spent: f64 = estimates.values().map(|stage| stage.compute_us).sum();
        let row_cost = spent / estimates.values().map(|stage| stage.rows_done).sum::<f64>().max(1.0);
        let cost = |stage: &Estimate| match stage.share >= TELLING_SHARE {
            true => stage.compute_us / stage.share,
            false => (stage.rows * row_cost).max(stage.compute_us),
        };
        let done: f64 = estimates.values().map(|stage| cost(stage) * stage.share).sum();
        (stages, done / estimates.values().map(cost).sum::<f64>().max(1.0))
    }

    /// Among the rows that a stage receives, with their number.
    fn frequent_key(&self, shape: &StageShape) -> Option<(String, u64)> {
        let mut rows = BTreeMap::<&str, u64>::new();
        for step in &shape.steps {
            let Load::Stage { id, .. } = step.load else { continue };
            for (_, task) in self.tasks.range((id, 0)..=(id, u32::MAX)) {
                *rows.entry(&task.frequent_key).or_default() += task.frequent_key_rows;
            }
        }
        rows.into_iter().max_by_key(|(_, rows)| *rows).map(|(key, rows)| (key.to_owned(), rows))
    }

    fn of_stage(&self, shape: &StageShape, inputs: &BTreeMap<u32, Estimate>) -> (StageWork, Estimate) {
        let id = shape.id as u32;
        let tasks: Vec<_> = self.tasks.range((id, 0)..=(id, u32::MAX)).map(|(_, task)| task).collect();
        let sums = by_operator(&tasks);
        let measured: Vec<_> =
            shape.steps.iter().map(|step| sums.get(&step.key).copied().unwrap_or_default()).collect();
        let (mut estimate, mut scans, mut received_rows) = (Estimate::default(), Vec::new(), 0);
        let (mut sorted, mut held, mut largest) = (0.0, 0.0, 0.0);
        for (at, (step, numbers)) in shape.steps.iter().zip(&measured).enumerate() {
            let done = (numbers.rows + numbers.dropped_rows) as f64;
            let rows = match step.load {
                Load::Table { rows, bytes } => {
                    let (scan, rows) = of_table(rows, bytes, numbers);
                    scans.push(StageWork { scanned: Some(scan), ..Default::default() });
                    rows
                }
                Load::Stage { id, is_broadcast } => {
                    received_rows += numbers.rows;
                    let readers = if is_broadcast { shape.tasks as f64 } else { 1.0 };
                    inputs.get(&id).map_or(0.0, |input| input.output_rows * readers)
                }
                Load::Held => {
                    sorted += done * MERGE_WEIGHT;
                    held +=
                        measured.get(at + 1).map_or(0.0, |input| input.rows as f64).max(done) * MERGE_WEIGHT;
                    continue;
                }
                Load::Passing | Load::Reducing => continue,
            };
            estimate.rows_done += done;
            estimate.rows += rows.max(done);
            largest = rows.max(largest);
        }
        let complete = tasks.iter().filter(|task| task.is_complete).count() as f64
            / shape.tasks.max(tasks.len()).max(1) as f64;
        let taken = (estimate.rows_done / estimate.rows.max(1.0)).max(complete).max(f64::EPSILON);
        estimate.share =
            ((estimate.rows_done + sorted) / (estimate.rows + held / taken).max(1.0)).max(complete);
        let reduces = shape.steps.iter().any(|step| step.load == Load::Reducing);
        estimate.output_rows = match tasks.iter().map(|task| task.rows).sum::<u64>() {
            // A join has one row for each of its larger side, as a rule.
            0 if !reduces && complete == 0.0 => largest * (1.0 - estimate.share),
            rows => rows as f64 / estimate.share.max(TELLING_SHARE / 100.0),
        };
        let compute_us =
            |task: &&TaskMeasurement| task.operators.iter().map(|step| step.compute_us).sum::<u64>();
        estimate.compute_us = tasks.iter().map(compute_us).sum::<u64>() as f64;
        let operators = shape.steps.iter().zip(measured).map(|(step, numbers)| OperatorWork {
            name: step.name.clone(),
            details: step.details.clone(),
            depth: step.depth,
            rows: numbers.rows,
            compute_ms: numbers.compute_us / 1000,
            spilled_bytes: numbers.spilled_bytes,
            peak_memory_bytes: numbers.peak_memory_bytes,
        });
        let (frequent_key, frequent_key_rows) = self.frequent_key(shape).unwrap_or_default();
        let work = StageWork {
            frequent_key,
            frequent_key_rows,
            scanned: Some(scanned(&scans)),
            max_task_received_rows: tasks.iter().map(|task| received_by(task, shape)).max().unwrap_or(0),
            received_rows,
            compute_ms: estimate.compute_us as u64 / 1000,
            waited_ms: tasks.iter().map(|task| task.elapsed_us.saturating_sub(compute_us(task))).sum::<u64>()
                / 1000,
            permille: ((estimate.share * 1000.0) as u32).min(if complete < 1.0 { 990 } else { 1000 }),
            operators: operators.collect(),
        };
        (work, estimate)
    }
}

fn received_by(task: &TaskMeasurement, stage: &StageShape) -> u64 {
    let exchanges = stage.steps.iter().filter(|step| matches!(step.load, Load::Stage { .. }));
    exchanges
        .filter_map(|step| task.operators.iter().find(|one| one.key == step.key))
        .map(|one| one.rows)
        .sum()
}

fn by_operator(tasks: &[&TaskMeasurement]) -> HashMap<u64, OperatorMeasurement> {
    let mut sums: HashMap<u64, OperatorMeasurement> = HashMap::new();
    for one in tasks.iter().flat_map(|task| &task.operators) {
        let sum = sums.entry(one.key).or_default();
        sum.rows += one.rows;
        sum.compute_us += one.compute_us;
        sum.spilled_bytes += one.spilled_bytes;
        sum.peak_memory_bytes = sum.peak_memory_bytes.max(one.peak_memory_bytes);
        sum.dropped_rows += one.dropped_rows;
        sum.read_bytes += one.read_bytes;
        sum.skipped_bytes += one.skipped_bytes;
    }
    sums
}

/// What has been read of a table of so many rows and bytes, and how many rows will have been. Text counts bytes, Parquet rows.
fn of_table(table_rows: u64, table_bytes: u64, read: &OperatorMeasurement) -> (Scanned, f64) {
    let (rows, total_bytes) = (read.rows + read.dropped_rows, table_bytes.saturating_sub(read.skipped_bytes));
    let wanted = if table_bytes == 0 { 1.0 } else { total_bytes as f64 / table_bytes as f64 };
    let total_rows = match table_rows {
        _ if table_bytes > 0 && read.read_bytes >= total_bytes => rows,
        0 => 0,
        _ => rows.max((table_rows as f64 * wanted) as u64),
    };
    let (bytes, expected) = match (total_rows, read.read_bytes) {
        (1.., _) => ((total_bytes as f64 * (rows as f64 / total_rows as f64)) as u64, total_rows as f64),
        (0, bytes) if bytes == 0 || rows == 0 => (bytes, total_bytes as f64 / ROW_BYTES),
        (0, bytes) => (bytes, rows as f64 * total_bytes as f64 / bytes as f64),
    };
    (Scanned { rows, total_rows, bytes, total_bytes }, expected)
}
