//! When a failed request is tried again, and after what pause.

use backon::{BackoffBuilder, ExponentialBackoff, ExponentialBuilder};
use std::time::Duration;

/// Whether an HTTP status says that the server, or a proxy before it, may answer the same request later.
pub fn is_retryable(status: u16) -> bool {
    matches!(status, 408 | 429 | 500 | 502 | 503 | 504)
}

/// Pauses whose limit doubles from `first` to `last`. Each lies in the upper half of its limit, so that clients
/// which have lost the same server do not come back in step.
#[derive(Debug)]
pub struct Backoff {
    builder: ExponentialBuilder,
    pauses: ExponentialBackoff,
}

impl Backoff {
    pub fn new(first: Duration, last: Duration) -> Self {
        // The jitter adds up to one more delay.
        let builder = ExponentialBuilder::new()
            .with_min_delay(first / 2)
            .with_max_delay(last / 2)
            .with_jitter()
            .without_max_times();
        Self { builder, pauses: builder.build() }
    }

    pub fn pause(&mut self) -> Duration {
        self.pauses.next().expect("the number of pauses has no limit")
    }

    /// Starts with short pauses again, after a success.
    pub fn reset(&mut self) {
        self.pauses = self.builder.build();
    }
}

/// The pauses before so many retries of a request to a catalog or a metastore.
pub fn request_pauses(retries: usize) -> impl Iterator<Item = Duration> {
    let mut backoff = Backoff::new(Duration::from_millis(100), Duration::from_secs(10));
    std::iter::repeat_with(move || backoff.pause()).take(retries)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pauses_double_up_to_the_last_and_start_over() {
        let mut backoff = Backoff::new(Duration::from_millis(100), Duration::from_secs(1));
        for limit_ms in [100, 200, 400, 800, 1000, 1000] {
            let pause_ms = backoff.pause().as_millis();
            assert!((limit_ms / 2 - 1..=limit_ms).contains(&pause_ms), "{pause_ms} for {limit_ms}");
        }

        backoff.reset();
        assert!(backoff.pause().as_millis() <= 100);
    }
}
