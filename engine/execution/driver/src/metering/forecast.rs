//! The time that a query has left, from how its share of work done has grown. Pure.

use firesteel_proto::v1::{Forecast, Scanned};
use std::collections::VecDeque;
use std::time::Duration;

/// A guess from less would be noise.
const SHARE_MIN: f64 = 0.01;
const ELAPSED_MIN: Duration = Duration::from_secs(1);
/// Beyond this share the rest is work that no rows measure, such as the last step of an aggregate.
const SHARE_MAX: f64 = 0.995;
/// "Lately" is the last third of the run, within these bounds.
const LATELY: (Duration, Duration) = (Duration::from_secs(2), Duration::from_secs(300));
/// The range is this much wider at each end than the two paces say.
const MARGIN: f64 = 0.1;

#[derive(Default)]
pub struct Forecaster {
    lately: VecDeque<(Duration, f64, Scanned)>,
    /// A bar does not go back when more work turns up.
    permille: u32,
}

impl Forecaster {
    /// The pace since the start and the pace of late give the two ends of the range.
    pub fn next(&mut self, elapsed: Duration, share: f64, scanned: Scanned) -> Forecast {
        let since = elapsed.saturating_sub((elapsed / 3).clamp(LATELY.0, LATELY.1));
        while self.lately.get(1).is_some_and(|(at, ..)| *at <= since) {
            self.lately.pop_front();
        }
        let (then, share_then, scanned_then) = self.lately.front().copied().unwrap_or_default();
        self.lately.push_back((elapsed, share, scanned));
        self.permille = self.permille.max((share * 1000.0) as u32).min(990);
        let seconds = elapsed.saturating_sub(then).as_secs_f64().max(0.001);
        let per_second = |now: u64, then: u64| (now.saturating_sub(then) as f64 / seconds) as u64;
        let mut forecast = Forecast {
            permille: self.permille,
            bytes_per_second: per_second(scanned.bytes, scanned_then.bytes),
            rows_per_second: per_second(scanned.rows, scanned_then.rows),
            ..Default::default()
        };
        if elapsed >= ELAPSED_MIN && (SHARE_MIN..SHARE_MAX).contains(&share) {
            let overall = share / elapsed.as_secs_f64();
            let lately = ((share - share_then) / seconds).max(overall / 4.0);
            let left_ms = |pace: f64| (1.0 - share) / pace * 1000.0;
            forecast.least_ms = (left_ms(overall.max(lately)) * (1.0 - MARGIN)) as u64;
            forecast.most_ms = (left_ms(overall.min(lately)) * (1.0 + MARGIN)).ceil() as u64;
        }
        forecast
    }
}
