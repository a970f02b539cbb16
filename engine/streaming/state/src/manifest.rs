//! Which files are the state after a batch.

use crate::operators::Scan;
use crate::schema::StoreSchema;
use datafusion::common::{exec_datafusion_err, exec_err, internal_datafusion_err};
use datafusion::error::Result;
use serde::{Deserialize, Serialize};
use std::ops::{Range, RangeInclusive};

const VERSION: &str = "firesteel-state-2";

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Manifest {
    pub operators: Vec<Vec<StoreManifest>>,
    /// A file that a job of an earlier batch has written is named here, or by no later manifest.
    pub first_open_batch: u64,
}

impl Manifest {
    /// One line: the version, a CRC-32 and JSON.
    pub fn text(&self) -> Result<String> {
        let json = serde_json::to_string(self).map_err(|error| internal_datafusion_err!("{error}"))?;
        Ok(format!("{VERSION} {} {json}", crc32fast::hash(json.as_bytes())))
    }

    pub fn parse(line: &str) -> Result<Self> {
        let [version, checksum, json] = Vec::from_iter(line.splitn(3, ' '))[..] else {
            return exec_err!("it has been cut short");
        };
        if version != VERSION {
            return exec_err!("its version {version:?} is not supported");
        }
        if checksum.parse() != Ok(crc32fast::hash(json.as_bytes())) {
            return exec_err!("it is damaged: its checksum does not match");
        }

        serde_json::from_str(json).map_err(|error| exec_datafusion_err!("it is damaged: {error}"))
    }
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct StoreManifest {
    pub schema: StoreSchema,
    /// The oldest first.
    pub runs: Vec<Run>,
    /// Of the entries that count, and what they would take in memory.
    pub rows: u64,
    pub bytes: u64,
}

/// At most one version of each entry, ordered by their hashes.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Run {
    pub files: Vec<RunFile>,
    /// Later runs replace all of its entries that expire at or before this.
    pub expired_through: Option<i64>,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct RunFile {
    pub name: String,
    /// It ends with the file.
    pub footer: Range<u64>,
    pub hashes: RangeInclusive<u64>,
    pub expiries: Option<RangeInclusive<i64>>,
    /// With tombstones, and what they would take in memory.
    pub rows: u64,
    pub bytes: u64,
}

impl Run {
    pub fn rows(&self) -> u64 {
        self.files.iter().map(|file| file.rows).sum()
    }

    pub fn bytes(&self) -> u64 {
        self.files.iter().map(|file| file.bytes).sum()
    }

    /// The expiries up to `now` that no batch has dealt with.
    pub(crate) fn open_expiries(&self, now: i64) -> RangeInclusive<i64> {
        self.expired_through.map_or(i64::MIN, |time| time.saturating_add(1))..=now
    }
}

impl RunFile {
    /// The share of its span of expiries that lies in `times`. Only 0 is exact.
    pub(crate) fn share_expiring(&self, times: &RangeInclusive<i64>) -> f64 {
        let Some(own) = &self.expiries else { return 0.0 };
        let length = |first: &i64, last: &i64| (i128::from(*last) - i128::from(*first) + 1).max(0) as f64;

        length(own.start().max(times.start()), own.end().min(times.end())) / length(own.start(), own.end())
    }
}

impl StoreManifest {
    pub fn new(schema: StoreSchema) -> Self {
        Self { schema, runs: Vec::new(), rows: 0, bytes: 0 }
    }

    pub fn files(&self) -> impl Iterator<Item = &RunFile> {
        self.runs.iter().flat_map(|run| &run.files)
    }

    /// An estimate.
    pub fn scanned_bytes(&self, scan: Scan) -> u64 {
        let expiring = |run: &Run, now| -> f64 {
            run.files
                .iter()
                .map(|file| file.bytes as f64 * file.share_expiring(&run.open_expiries(now)))
                .sum()
        };
        match scan {
            Scan::Nothing => 0,
            Scan::ExpiredBy(now) => {
                self.bytes.min(self.runs.iter().map(|run| expiring(run, now) as u64).sum())
            }
            Scan::All => self.bytes,
        }
    }

    pub fn mark_expired(&mut self, now: i64) {
        self.runs.iter_mut().for_each(|run| run.expired_through = run.expired_through.max(Some(now)));
    }

    /// Puts the result of a compaction in the place of its runs, or a new run in that of none.
    pub fn replace_runs(&mut self, runs: Range<usize>, files: Vec<RunFile>) {
        let expired_through = self.runs[runs.clone()].iter().map(|run| run.expired_through).min().flatten();
        self.runs.splice(runs, (!files.is_empty()).then_some(Run { files, expired_through }));
    }

    pub(crate) fn push_run(&mut self, files: Vec<RunFile>) {
        self.replace_runs(self.runs.len()..self.runs.len(), files);
    }
}

#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize)]
pub(crate) struct Counts {
    pub added_rows: i64,
    pub added_bytes: i64,
    pub updated: u64,
    pub removed: u64,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct StoreChanges {
    pub files: Vec<RunFile>,
    pub counts: Counts,
}

/// What a batch has done to one range of an operator's state.
#[derive(Debug, Serialize, Deserialize)]
pub struct Changes {
    pub(crate) stores: Vec<StoreChanges>,
    pub(crate) scan: Scan,
    pub late_rows: u64,
}

impl Changes {
    pub fn updated_rows(&self) -> u64 {
        self.stores.iter().map(|store| store.counts.updated).sum()
    }

    pub fn removed_rows(&self) -> u64 {
        self.stores.iter().map(|store| store.counts.removed).sum()
    }

    /// `ranges` has each range once, in their order.
    pub fn apply(ranges: &[Self], manifests: &mut [StoreManifest]) {
        for (index, manifest) in manifests.iter_mut().enumerate() {
            if let Some(Self { scan: Scan::ExpiredBy(now), .. }) = ranges.first() {
                manifest.mark_expired(*now);
            }

            let mut files = Vec::new();
            for changes in ranges.iter().map(|range| &range.stores[index]) {
                manifest.rows = manifest.rows.saturating_add_signed(changes.counts.added_rows);
                manifest.bytes = manifest.bytes.saturating_add_signed(changes.counts.added_bytes);
                files.extend_from_slice(&changes.files);
            }
            manifest.push_run(files);
        }
    }
}
