//! The loop, with crashes between any two of its steps.

use firesteel_stream::logs::{CommitEntry, OffsetEntry};
use firesteel_stream::metrics::{Metrics, Update, complete_pass};
use firesteel_stream::{
    Batch, CheckpointError, LastBatch, Offset, Outcome, Timeline, Trigger, WatermarkPolicy,
};
use serde_json::json;
use std::collections::BTreeMap;

/// What survives a crash.
#[derive(Default)]
struct World {
    seed: u64,
    /// The event time of each message.
    messages: Vec<i64>,
    offsets: Vec<String>,
    commits: BTreeMap<u64, String>,
    sink: BTreeMap<u64, Batch>,
}

fn position(offset: &Offset) -> usize {
    offset.as_ref().map_or(0, |offset| offset.as_u64().unwrap() as usize)
}

impl World {
    fn below(&mut self, bound: u64) -> u64 {
        self.seed = self.seed.wrapping_mul(6364136223846793005).wrapping_add(1442695040888963407);
        (self.seed >> 33) % bound
    }

    /// Runs until it crashes, or has nothing to do.
    fn run(&mut self, crashes: bool) {
        let entry = |id: usize| OffsetEntry::parse(&self.offsets[id]).unwrap();
        let last = self.offsets.len().checked_sub(1).map(|id| LastBatch {
            id: id as u64,
            entry: entry(id),
            previous: id.checked_sub(1).map(entry),
            commit: self.commits.get(&(id as u64)).map(|text| CommitEntry::parse(text).unwrap()),
        });
        let mut timeline = Timeline::recover(1, last).unwrap();
        loop {
            let batch = match timeline.unfinished() {
                Some(batch) => batch,
                None => {
                    let end = self.messages.len().min(position(&timeline.committed()[0]) + 3);
                    let now = self.below(1000) as i64;
                    let Some(batch) = timeline.plan(vec![Some(json!(end))], now, true) else { return };
                    assert_eq!(batch.id, self.offsets.len() as u64, "an entry is never overwritten");
                    self.offsets.push(batch.entry.text());
                    batch
                }
            };
            if crashes && self.below(4) == 0 {
                return;
            }
            assert_eq!(
                *self.sink.entry(batch.id).or_insert(batch.clone()),
                batch,
                "a batch runs again as it was"
            );
            if crashes && self.below(4) == 0 {
                return;
            }
            let times = &self.messages[position(&batch.starts[0])..position(&batch.entry.ends[0])];
            let commit = timeline.finish(&batch, &[times.iter().max().copied()], WatermarkPolicy::Min);
            assert!(self.commits.insert(batch.id, commit.text()).is_none());
            if crashes && self.below(4) == 0 {
                return;
            }
        }
    }
}

fn histories() -> impl Iterator<Item = World> {
    (0..200).map(|seed| {
        let mut world = World { seed, ..World::default() };
        for round in 0..30 {
            for _ in 0..world.below(5) {
                let time = round * 10 + world.below(50) as i64;
                world.messages.push(time);
            }
            world.run(true);
        }
        world.run(false);
        world
    })
}

#[test]
fn no_offset_twice_and_none_left_out() {
    for world in histories() {
        let read =
            world.sink.values().flat_map(|batch| position(&batch.starts[0])..position(&batch.entry.ends[0]));
        assert!(read.eq(0..world.messages.len()));
    }
}

#[test]
fn watermark_never_goes_back() {
    for world in histories() {
        let mut last = 0;
        for batch in world.sink.values() {
            let before = &world.messages[..position(&batch.starts[0])];
            assert_eq!(batch.entry.watermark_ms, before.iter().copied().max().unwrap_or(0));
            assert_eq!(batch.late_watermark_ms, last);
            last = batch.entry.watermark_ms;
        }
    }
}

#[test]
fn the_slowest_source_holds_the_watermark() {
    let mut timeline = Timeline::recover(1, None).unwrap();
    let mut after = |end: u64, seen: [Option<i64>; 2]| {
        let batch = timeline.plan(vec![Some(json!(end))], 0, true).unwrap();
        timeline.finish(&batch, &seen, WatermarkPolicy::Min).next_watermark_ms
    };
    assert_eq!(
        [after(1, [Some(9), None]), after(2, [None, Some(5)]), after(3, [Some(1), Some(20)])],
        [0, 5, 9]
    );
}

#[test]
fn damaged_checkpoints_are_errors() {
    assert_eq!(OffsetEntry::parse("v9\n{}"), Err(CheckpointError::Version("v9".to_owned())));
    for text in ["", "v1", "v1\n{}", "v1\n{\"batchWatermarkMs\":0,\"batchTimestampMs\":0}\n{"] {
        assert!(matches!(OffsetEntry::parse(text), Err(CheckpointError::Damaged(_))), "{text}");
    }
    let entry = OffsetEntry { watermark_ms: 0, timestamp_ms: 0, ends: vec![None] };
    let last = Some(LastBatch { id: 4, entry, previous: None, commit: None });
    assert_eq!(Timeline::recover(1, last.clone()).err(), Some(CheckpointError::MissingBatch(3)));
    assert_eq!(Timeline::recover(2, last).err(), Some(CheckpointError::OtherSources { logged: 1, now: 2 }));
}

#[test]
fn triggers() {
    let every = |interval_ms| Trigger::ProcessingTime { interval_ms };
    assert_eq!(every(1000).next_ms(5300, Outcome::Ran, 10), Some(6000));
    assert_eq!(every(0).next_ms(5300, Outcome::Ran, 10), Some(5300));
    assert_eq!([1, 1000].map(|times| every(0).next_ms(0, Outcome::Idle(times), 10)), [Some(10), Some(250)]);
    assert_eq!(Trigger::AvailableNow.next_ms(7, Outcome::Ran, 10), Some(7));
    assert_eq!(Trigger::AvailableNow.next_ms(7, Outcome::Idle(1), 10), None);
    assert_eq!(Trigger::Once.next_ms(7, Outcome::Ran, 10), None);
}

fn rows_of(updates: &[(u64, Option<u64>)]) -> Option<u64> {
    let update = |&(pass, rows): &(u64, Option<u64>)| Update {
        pass,
        metrics: rows.map(|rows| Metrics { rows, ..Metrics::default() }),
    };
    complete_pass(updates.iter().map(update).collect()).map(|metrics| metrics.rows)
}

#[test]
fn one_complete_pass_counts() {
    assert_eq!(rows_of(&[]), None);
    assert_eq!(rows_of(&[(1, None), (1, None), (1, Some(2))]), None);
    assert_eq!(rows_of(&[(1, None), (1, None), (1, Some(2)), (1, Some(3))]), Some(5));
    assert_eq!(rows_of(&[(1, None), (1, Some(5)), (2, None), (2, Some(5)), (3, None)]), Some(5));
}
