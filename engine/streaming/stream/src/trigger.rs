//! When a query looks for data again, and when it ends.

/// An idle query without an interval looks at least this often.
const IDLE_DELAY_MAX_MS: i64 = 250;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Trigger {
    /// At multiples of the interval; with 0, one batch after another.
    ProcessingTime { interval_ms: i64 },
    /// One batch, whatever its size.
    Once,
    /// All that is there at the start, in batches of the usual size.
    AvailableNow,
}

/// What a trigger has found.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Outcome {
    Ran,
    /// Nothing, for so many triggers in a row.
    Idle(u32),
}

impl Trigger {
    /// The time of the trigger after the one that began at `began_ms`, which may have passed; `None` if the query is over.
    pub fn next_ms(self, began_ms: i64, outcome: Outcome, polling_delay_ms: i64) -> Option<i64> {
        match (self, outcome) {
            (Self::Once, _) | (Self::AvailableNow, Outcome::Idle(_)) => None,
            (Self::ProcessingTime { interval_ms: interval @ 1.. }, _) => {
                Some((began_ms / interval + 1).saturating_mul(interval))
            }
            (_, Outcome::Ran) => Some(began_ms),
            // Listing a directory a hundred times a second would keep a core busy.
            (_, Outcome::Idle(times)) => {
                let delay = polling_delay_ms.max(1).saturating_mul(times.into()).min(IDLE_DELAY_MAX_MS);
                Some(began_ms.saturating_add(delay.max(polling_delay_ms)))
            }
        }
    }
}
