//! Options of stores (`firesteel.store.NAME`): those of `object_store`, and a few of our own.

use datafusion::error::{DataFusionError, Result};
use firesteel_common::MemorySize;
use std::time::Duration;

const READ_TIMEOUT: &str = "read_timeout";
const RETRY_TIMEOUT: &str = "retry_timeout";
const COPY_PART_SIZE: &str = "copy_part_size";

/// Whether `object_store` does not know this one.
pub fn is_own(name: &str) -> bool {
    [READ_TIMEOUT, RETRY_TIMEOUT, COPY_PART_SIZE].contains(&name)
}

/// `object_store` panics at its first request to an endpoint that is no URL.
pub fn check_endpoints(options: &[(String, String)]) -> Result<()> {
    let is_endpoint = |name: &str| name.contains("endpoint") && !name.contains("use_") && !name.contains('.');
    let is_url =
        |value: &str| url::Url::parse(value).is_ok_and(|url| matches!(url.scheme(), "http" | "https"));
    match options.iter().find(|(name, value)| is_endpoint(name) && !is_url(value)) {
        Some((name, _)) => Err(DataFusionError::Configuration(format!(
            "firesteel.store.{name} should be a URL such as https://host:9000"
        ))),
        None => Ok(()),
    }
}

/// How stores are waited for, and how much is asked of them at once.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Patience {
    /// How long a store may send nothing.
    pub silence: Duration,
    /// How long a request is tried again.
    pub retries: Duration,
    /// What is larger is copied within S3 in parts of this size. One request copies no more than 5 GiB.
    pub copy_part_bytes: u64,
}

impl Patience {
    pub fn parse(options: &[(String, String)]) -> Result<Self> {
        let mut patience = Self {
            silence: Duration::from_secs(60),
            retries: Duration::from_secs(180),
            copy_part_bytes: 1 << 30,
        };
        for (name, value) in options {
            let wrong = |expected: &str| {
                DataFusionError::Configuration(format!(
                    "firesteel.store.{name}={value:?}: expected {expected}"
                ))
            };
            let time = || humantime::parse_duration(value).map_err(|_| wrong("a time like 90s or 5m"));
            match name.as_str() {
                READ_TIMEOUT => patience.silence = time()?,
                RETRY_TIMEOUT => patience.retries = time()?,
                COPY_PART_SIZE => {
                    let size: MemorySize = value.parse().map_err(|_| wrong("a size from 5m to 5g"))?;
                    if !(5 << 20..=5 << 30).contains(&size.bytes()) {
                        return Err(wrong("a size from 5m to 5g"));
                    }
                    patience.copy_part_bytes = size.bytes();
                }
                _ => {}
            }
        }
        Ok(patience)
    }
}
