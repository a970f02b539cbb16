//! What was granted, for how long, to whom: the account of the applications that are remembered.

use crate::state::{Application, ClusterState, Process};
use firesteel_common::utc_date;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

const DAY_MS: u64 = 86_400_000;

/// Grants times their lengths, from the grant to the end of the process. What was granted counts, used or not: nobody else
/// could have it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Spent {
    /// Cores × milliseconds.
    pub core_ms: u64,
    /// MiB × milliseconds.
    pub mib_ms: u64,
}

impl Spent {
    pub fn core_seconds(self) -> f64 {
        self.core_ms as f64 / 1000.0
    }

    pub fn gib_seconds(self) -> f64 {
        self.mib_ms as f64 / 1024.0 / 1000.0
    }

    fn plus(&mut self, other: Self) {
        self.core_ms = self.core_ms.saturating_add(other.core_ms);
        self.mib_ms = self.mib_ms.saturating_add(other.mib_ms);
    }
}

/// What an account is broken down by.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum UsageBy {
    User,
    Application,
    /// UTC.
    Day,
    Queue,
}

/// One line of an account.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UsageRow {
    /// The user, the application's id, or `2026-11-22`.
    pub key: String,
    /// Of an application, its name; otherwise empty.
    pub name: String,
    /// How many applications it sums up.
    pub applications: u32,
    pub spent: Spent,
}

/// Adds a process's grant up to its end, or `now_ms` while it lives, to the days (since 1970) it has lasted on.
pub(crate) fn add(days: &mut BTreeMap<u32, Spent>, process: &Process, now_ms: u64) {
    let end = process.ended_ms.unwrap_or(now_ms);
    let mut from = process.granted_ms;
    while from < end {
        let day = from / DAY_MS;
        let until = end.min((day + 1) * DAY_MS);
        let spent = Spent {
            core_ms: (until - from).saturating_mul(process.resources.cores.into()),
            mib_ms: (until - from).saturating_mul(process.resources.memory_mib),
        };
        days.entry(u32::try_from(day).unwrap_or(u32::MAX)).or_default().plus(spent);
        // A clock that has leapt centuries ahead shall not make this walk through all of them.
        from = if days.len() > 4000 { end } else { until };
    }
}

fn by_day(app: &Application, now_ms: u64) -> BTreeMap<u32, Spent> {
    let mut days = app.spent_before.clone();
    for process in app.drivers.values().chain(app.executors.values()) {
        add(&mut days, process, now_ms);
    }
    days
}

/// What an application has been granted so far: its driver under a worker and its executors.
pub fn spent(app: &Application, now_ms: u64) -> Spent {
    let mut total = Spent::default();
    by_day(app, now_ms).into_values().for_each(|spent| total.plus(spent));
    total
}

/// The account of all applications that are remembered: by day the newest first, otherwise the largest first.
pub fn usage(state: &ClusterState, by: UsageBy, now_ms: u64) -> Vec<UsageRow> {
    let mut rows: BTreeMap<String, UsageRow> = BTreeMap::new();
    let mut count = |key: String, name: &str, spent: Spent| {
        let row = rows.entry(key.clone()).or_insert_with(|| UsageRow {
            key,
            name: name.to_owned(),
            applications: 0,
            spent: Spent::default(),
        });
        row.applications += 1;
        row.spent.plus(spent);
    };
    for app in state.applications() {
        match by {
            UsageBy::User => count(app.spec.user.clone(), "", spent(app, now_ms)),
            UsageBy::Application => count(app.id.to_string(), &app.spec.name, spent(app, now_ms)),
            UsageBy::Queue => count(app.queue().to_owned(), "", spent(app, now_ms)),
            UsageBy::Day => {
                for (day, spent) in by_day(app, now_ms) {
                    let (year, month, day) = utc_date(u64::from(day) * DAY_MS);
                    count(format!("{year:04}-{month:02}-{day:02}"), "", spent);
                }
            }
        }
    }
    let mut rows: Vec<UsageRow> = rows.into_values().collect();
    match by {
        UsageBy::Day => rows.reverse(),
        _ => rows.sort_by_key(|row| std::cmp::Reverse((row.spent.core_ms, row.spent.mib_ms))),
    }
    rows
}
