//! How many cores were granted over time, as far as the state remembers the processes.

use firesteel_master_core::Application;

pub const MINUTE_MS: u64 = 60_000;

/// When cores were granted (positive) and given back (negative), in order. Ends come before beginnings of the same moment.
fn changes<'a>(apps: impl Iterator<Item = &'a Application>) -> Vec<(u64, i64)> {
    let mut changes = Vec::new();
    for app in apps {
        for process in app.drivers.values().chain(app.executors.values()) {
            let end = process.ended_ms.or(app.ended_ms).unwrap_or(u64::MAX);
            let cores = i64::from(process.resources.cores);
            changes.extend([(process.granted_ms, cores), (end.max(process.granted_ms), -cores)]);
        }
    }
    changes.sort_unstable();
    changes
}

/// The most cores that the application had at one time.
pub fn peak_cores(app: &Application) -> u64 {
    let held = changes(std::iter::once(app)).into_iter().scan(0, |held, (_, change)| {
        *held += change;
        Some(*held)
    });
    held.max().unwrap_or(0).max(0) as u64
}

/// The most cores that were granted at one time in each of the last `minutes`, the current one last.
pub fn peak_cores_by_minute<'a>(
    apps: impl Iterator<Item = &'a Application>,
    now_ms: u64,
    minutes: u64,
) -> Vec<u64> {
    let end = now_ms / MINUTE_MS + 1;
    let first = end.saturating_sub(minutes);
    let recent = apps.filter(|app| app.ended_ms.is_none_or(|ended| ended >= first * MINUTE_MS));
    let (mut changes, mut held) = (changes(recent).into_iter().peekable(), 0);
    let peak = |minute: u64| {
        while let Some((_, change)) = changes.next_if(|(at_ms, _)| *at_ms <= minute * MINUTE_MS) {
            held += change;
        }
        let mut most = held;
        while let Some((_, change)) = changes.next_if(|(at_ms, _)| *at_ms < (minute + 1) * MINUTE_MS) {
            held += change;
            most = most.max(held);
        }
        most.max(0) as u64
    };
    (first..end).map(peak).collect()
}
