//! What the runs of a shadow have done: one [`Event`] a line, in JSON. `firesteel/compare/manifest.py` reads it too.

use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, Write};
use std::time::{SystemTime, UNIX_EPOCH};

/// One run follows another, so each event belongs to the last `Started` before it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "event", rename_all = "snake_case")]
pub enum Event {
    Started {
        job: String,
        time_ms: u64,
        #[serde(default)]
        is_on_cluster: bool,
    },
    Read {
        location: String,
    },
    /// Noted before the write begins, so that one that is killed is known too.
    Wrote {
        #[serde(flatten)]
        output: Output,
        source_line: String,
        time_ms: u64,
    },
    /// The first rows for an output are planned. A column without a `Varies` after it is the same in every run.
    Planned {
        location: String,
    },
    /// A column of an output that another run would fill differently.
    Varies {
        location: String,
        column: String,
        /// From 0, for files that have no names of columns.
        position: usize,
        variation: Variation,
    },
    /// `what` follows "the shadow run has refused".
    Refused {
        what: String,
    },
    /// A run that was killed has none.
    Ended {
        exit_code: u8,
        cpu_ms: u64,
        /// Of its largest process.
        peak_memory_bytes: u64,
    },
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Output {
    pub kind: OutputKind,
    /// An absolute path, a URL, or the address of a database's table or a topic. Without a login.
    pub location: String,
    /// Its name in a catalog, where the location alone does not tell the current version.
    pub table: Option<String>,
    pub format: Option<String>,
    /// What a reader needs of the options and settings. None of them is a secret.
    pub options: BTreeMap<String, String>,
    pub settings: BTreeMap<String, String>,
    /// Whether the result depends on the rows that were there, as for an append or a `MERGE`.
    pub is_append: bool,
    /// Of a database's table that is appended to.
    pub rows_before: Option<u64>,
    /// For a database's table or a topic: the path or URL of the Parquet files with the rows.
    pub recording: Option<String>,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum OutputKind {
    #[default]
    Files,
    /// Of a streaming query. It is not compared.
    Checkpoint,
    Database,
    Topic,
}

/// Ordered by how little of the value can be compared.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Variation {
    /// An array of `collect_list` or `collect_set`, whose elements come in any order.
    ElementOrder,
    /// A value that depends on such an order.
    RowOrder,
    /// A value that depends on random numbers without a seed.
    Random,
    /// A value that depends on the time of the run.
    Clock,
    /// Nothing but `rand()` or `uuid()`.
    OnlyRandom,
    /// Nothing but the time of the run.
    OnlyClock,
}

impl Variation {
    /// The variation of a value that is computed from this one, or that may also be something else.
    pub fn derived(self) -> Self {
        match self {
            Self::OnlyRandom => Self::Random,
            Self::OnlyClock => Self::Clock,
            other => other,
        }
    }

    /// The variation of a column that has the rows of two others.
    pub fn of_union(one: Option<Self>, other: Option<Self>) -> Option<Self> {
        if one == other { one } else { one.map(Self::derived).max(other.map(Self::derived)) }
    }
}

impl Event {
    /// One call of the kernel appends the line, so several processes may note at once.
    pub fn append_to(&self, mut manifest: &File) -> io::Result<()> {
        let mut line = serde_json::to_vec(self)?;
        line.push(b'\n');
        manifest.write_all(&line)
    }
}

impl Output {
    pub fn files(location: &str) -> Self {
        Self { location: location.to_owned(), ..Self::default() }
    }
}

pub fn now_ms() -> u64 {
    SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |since| since.as_millis() as u64)
}
