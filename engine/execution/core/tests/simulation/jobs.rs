//! Random queries.

use firesteel_engine_core::{Input, InputKind, JobId, JobSpec, StageId, StageSpec};
use rand::RngExt;
use rand::rngs::StdRng;
use std::collections::BTreeSet;

/// Mostly trees with a few joins and shared branches; now and then nonsense.
pub fn any(dice: &mut StdRng, id: JobId) -> JobSpec {
    let count = dice.random_range(1..7u32);
    let unrepeatable = if dice.random_bool(0.5) { 0.3 } else { 0.0 };
    let mut unread: BTreeSet<u32> = BTreeSet::new();
    let mut stages = Vec::new();
    for n in 0..count {
        let last = n == count - 1;
        let mut inputs: BTreeSet<u32> = BTreeSet::new();
        if last {
            inputs.clone_from(&unread);
        } else {
            for _ in 0..dice.random_range(0..3) {
                if n > 0 {
                    inputs.insert(dice.random_range(0..n));
                }
            }
        }
        for input in &inputs {
            unread.remove(input);
        }
        unread.insert(n);
        let tasks = dice.random_range(1..6);
        let near = match dice.random_bool(0.2) {
            true => (0..tasks).map(|_| ["w0", "w1", "nowhere", ""][dice.random_range(0..4)]).collect(),
            false => Vec::new(),
        };
        let waits = n > 0 && dice.random_bool(0.2);
        let after = waits.then(|| StageId(dice.random_range(0..n) * 10));
        stages.push(StageSpec {
            id: StageId(n * 10),
            tasks,
            inputs: inputs.into_iter().map(|stage| input(dice, stage)).collect(),
            asks: !last && dice.random_bool(0.3),
            after: after.into_iter().collect(),
            repeatable: !dice.random_bool(unrepeatable),
            has_effects: false,
            near: near.into_iter().map(|place| (!place.is_empty()).then(|| place.into())).collect(),
        });
    }
    let mut results = vec![StageId((count - 1) * 10)];
    if count > 1 && dice.random_bool(0.1) {
        results.push(StageId(0));
    }
    if dice.random_bool(0.02) {
        results.clear();
    }
    JobSpec { id, pool: ["a", "b", "c"][dice.random_range(0..3)].to_owned(), stages, results }
}

fn input(dice: &mut StdRng, stage: u32) -> Input {
    let kind = if dice.random_bool(0.5) { InputKind::Shuffle } else { InputKind::Broadcast };
    Input { stage: StageId(stage * 10), kind }
}
