//! What settings may be, and how their texts are read.

use crate::{DeployMode, MemorySize};
use std::ops::RangeInclusive;

/// How queries run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ExecutionMode {
    /// Whichever of the others fits the query.
    Auto,
    /// All stages at once, joined by streams.
    Pipelined,
    /// Stage after stage, joined by map outputs that survive executors.
    Staged,
}

/// Compression of batches on their way between executors.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Compression {
    /// None while all executors are on one machine, LZ4 otherwise.
    Auto,
    None,
    Lz4,
    Zstd,
}

/// Whose tasks come first when several statements run at once.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SchedulerMode {
    Fifo,
    Fair,
}

/// A type of values.
pub(super) struct Type<T> {
    /// As in "expected …".
    pub words: &'static str,
    pub example: &'static str,
    pub read: fn(&str) -> Option<T>,
}

pub(super) const TEXT: Type<String> =
    Type { words: "a text", example: "x", read: |text| Some(text.to_owned()) };
pub(super) const FLAG: Type<bool> =
    Type { words: "true or false", example: "true", read: |text| text.to_ascii_lowercase().parse().ok() };
pub(super) const COUNT: Type<u32> =
    Type { words: "a whole number", example: "2", read: |text| text.parse().ok() };
pub(super) const TASKS: Type<usize> =
    Type { words: "a whole number from 1 to 100000", example: "200", read: |text| within(text, 1..=100_000) };
pub(super) const EXECUTOR_COUNT: Type<u32> =
    Type { words: "a whole number from 1 to 100000", example: "4", read: |text| within(text, 1..=100_000) };
pub(super) const TIME: Type<std::time::Duration> =
    Type { words: "a time like 90s or 10min", example: "30s", read: |text| crate::parse_duration(text).ok() };
/// Whole MiB, as of processes.
pub(super) const MEMORY: Type<MemorySize> =
    Type { words: "a size like 512m or 2g, at least 1m", example: "2g", read: |text| text.parse().ok() };
pub(super) const BYTES: Type<usize> = Type { words: "a size like 64k or 16m", example: "16m", read: bytes };
pub(super) const DEPLOY_MODES: Type<DeployMode> = Type {
    words: "client or cluster",
    example: "cluster",
    read: |text| match text {
        "client" => Some(DeployMode::Client),
        "cluster" => Some(DeployMode::Cluster),
        _ => None,
    },
};
pub(super) const EXECUTION_MODES: Type<ExecutionMode> = Type {
    words: "auto, pipelined or staged",
    example: "staged",
    read: |text| match text {
        "auto" => Some(ExecutionMode::Auto),
        "pipelined" => Some(ExecutionMode::Pipelined),
        "staged" => Some(ExecutionMode::Staged),
        _ => None,
    },
};
pub(super) const COMPRESSIONS: Type<Compression> = Type {
    words: "auto, none, lz4 or zstd",
    example: "zstd",
    read: |text| match text {
        "auto" => Some(Compression::Auto),
        "none" => Some(Compression::None),
        "lz4" => Some(Compression::Lz4),
        "zstd" => Some(Compression::Zstd),
        _ => None,
    },
};
pub(super) const SCHEDULER_MODES: Type<SchedulerMode> = Type {
    words: "FIFO or FAIR",
    example: "FAIR",
    read: |text| match text.to_ascii_uppercase().as_str() {
        "FIFO" => Some(SchedulerMode::Fifo),
        "FAIR" => Some(SchedulerMode::Fair),
        _ => None,
    },
};

pub(super) fn within<T: std::str::FromStr + PartialOrd>(text: &str, range: RangeInclusive<T>) -> Option<T> {
    text.parse().ok().filter(|number| range.contains(number))
}

/// `65536`, `64k`, `16m`, `1g`; at least one byte.
pub(super) fn bytes(text: &str) -> Option<usize> {
    let digits = text.find(|c: char| !c.is_ascii_digit()).unwrap_or(text.len());
    let (number, unit) = text.split_at(digits);
    let factor = match unit {
        "" => 1,
        "k" => 1 << 10,
        "m" => 1 << 20,
        "g" => 1 << 30,
        _ => return None,
    };
    number.parse::<usize>().ok()?.checked_mul(factor).filter(|&bytes| bytes > 0)
}
