//! What was granted, for how long, to whom. Applications keep their own accounts; those of forgotten ones go into the [`Bill`].

use crate::command::Rejection;
use crate::process::Process;
use crate::state::{Application, ClusterState};
use firesteel_common::ApplicationId;
use firesteel_common::words::utc_day;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::sync::Arc;

const DAY_MS: u64 = 86_400_000;
/// The bill has a line for so many days. Older ones are added to day 0, so no sum changes, whatever a clock does.
const BILLED_DAYS: usize = 400;

/// Days (UTC) since 1970.
pub type Days = RangeInclusive<u32>;
pub const ALL_DAYS: Days = 0..=u32::MAX;

/// What a driver has told of its queries' bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Traffic {
    /// Handed on by stages.
    pub shuffle_bytes: u64,
    /// Read from files and stores.
    pub storage_bytes: u64,
}

impl Traffic {
    fn is_zero(&self) -> bool {
        *self == Self::default()
    }

    fn each(self, other: Self, with: fn(u64, u64) -> u64) -> Self {
        Self {
            shuffle_bytes: with(self.shuffle_bytes, other.shuffle_bytes),
            storage_bytes: with(self.storage_bytes, other.storage_bytes),
        }
    }
}

/// Grants times their lengths, from the grant to the end of the process. What was granted counts, used or not: nobody else
/// could have it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Spent {
    /// Cores × milliseconds.
    pub core_ms: u64,
    /// MiB × milliseconds.
    pub mib_ms: u64,
    #[serde(default, skip_serializing_if = "Traffic::is_zero")]
    pub traffic: Traffic,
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
        self.traffic = self.traffic.each(other.traffic, u64::saturating_add);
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
    /// How many applications it sums up: of a day all that held something, otherwise those that were submitted in the period.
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
            traffic: Traffic::default(),
        };
        days.entry(day_of(from)).or_default().plus(spent);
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

fn day_of(ms: u64) -> u32 {
    u32::try_from(ms / DAY_MS).unwrap_or(u32::MAX)
}

/// By day, user and queue.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Bill(BTreeMap<u32, Arc<BTreeMap<String, ByQueue>>>);

type ByQueue = BTreeMap<String, Line>;

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Line {
    spent: Spent,
    submitted: u32,
    /// Applications that held something.
    active: u32,
}

impl Line {
    fn plus(&mut self, other: Self) {
        self.spent.plus(other.spent);
        self.submitted = self.submitted.saturating_add(other.submitted);
        self.active = self.active.saturating_add(other.active);
    }
}

fn lines_of(app: &Application, now_ms: u64) -> impl Iterator<Item = (u32, Line)> {
    let days =
        by_day(app, now_ms).into_iter().map(|(day, spent)| (day, Line { spent, submitted: 0, active: 1 }));
    days.chain([(day_of(app.submitted_ms), Line { submitted: 1, ..Line::default() })])
}

impl Bill {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Takes over the account of an application that has ended.
    pub fn close(&mut self, app: &Application) {
        for (day, line) in lines_of(app, 0) {
            self.book(day, &app.spec.user, app.queue(), line);
        }
        while self.0.len() > BILLED_DAYS {
            let oldest = self.0.range(1..).next().map(|(day, _)| *day);
            let Some(users) = oldest.and_then(|day| self.0.remove(&day)) else { break };
            for (user, queues) in &*users {
                queues.iter().for_each(|(queue, line)| self.book(0, user, queue, *line));
            }
        }
    }

    fn book(&mut self, day: u32, user: &str, queue: &str, line: Line) {
        let users = Arc::make_mut(self.0.entry(day).or_default());
        users.entry(user.to_owned()).or_default().entry(queue.to_owned()).or_default().plus(line);
    }
}

impl Application {
    /// What of its driver's totals is not in its account yet.
    pub fn unmetered(&self, totals: Traffic) -> Option<Traffic> {
        Some(totals.each(self.metered_now(), u64::saturating_sub)).filter(|more| !more.is_zero())
    }

    /// A driver that is started again counts from zero.
    fn metered_now(&self) -> Traffic {
        self.metered.filter(|(starts, _)| *starts == self.driver_starts()).unwrap_or_default().1
    }
}

/// Totals may be told twice, as to two leaders: only what they have grown by counts.
pub(crate) fn meter(
    state: &mut ClusterState,
    id: ApplicationId,
    driver_starts: u32,
    totals: Traffic,
    at_ms: u64,
) -> Result<(), Rejection> {
    let app = state.applications.get_mut(&id).ok_or(Rejection::NoSuchApplication(id))?;
    let traffic =
        app.unmetered(totals).filter(|_| driver_starts == app.driver_starts()).ok_or(Rejection::Outdated)?;
    let app = Arc::make_mut(app);
    app.metered = Some((driver_starts, totals.each(app.metered_now(), u64::max)));
    app.spent_before.entry(day_of(at_ms)).or_default().plus(Spent { traffic, ..Spent::default() });
    Ok(())
}

/// The account of these days: by day the newest first, otherwise the largest first. Only applications that are remembered have
/// lines of their own.
pub fn usage(state: &ClusterState, by: UsageBy, days: &Days, now_ms: u64) -> Vec<UsageRow> {
    let mut rows: BTreeMap<String, UsageRow> = BTreeMap::new();
    let mut count = |day: u32, user: &str, queue: &str, app: Option<&Application>, line: Line| {
        let (key, name) = match (by, app) {
            _ if !days.contains(&day) => return,
            (UsageBy::User, _) => (user.to_owned(), ""),
            (UsageBy::Queue, _) => (queue.to_owned(), ""),
            (UsageBy::Application, Some(app)) => (app.id.to_string(), app.spec.name.as_str()),
            (UsageBy::Application, None) => return,
            (UsageBy::Day, _) if line.active == 0 => return,
            (UsageBy::Day, None) if day == 0 => ("earlier".to_owned(), ""),
            (UsageBy::Day, _) => (utc_day(u64::from(day) * DAY_MS), ""),
        };
        let new =
            || UsageRow { key: key.clone(), name: name.to_owned(), applications: 0, spent: Spent::default() };
        let row = rows.entry(key.clone()).or_insert_with(new);
        row.applications = match by {
            UsageBy::Application => 1,
            UsageBy::Day => row.applications.saturating_add(line.active),
            UsageBy::User | UsageBy::Queue => row.applications.saturating_add(line.submitted),
        };
        row.spent.plus(line.spent);
    };
    for app in state.applications() {
        lines_of(app, now_ms)
            .for_each(|(day, line)| count(day, &app.spec.user, app.queue(), Some(app), line));
    }
    for (day, users) in &state.bill.0 {
        for (user, queues) in &**users {
            queues.iter().for_each(|(queue, line)| count(*day, user, queue, None, *line));
        }
    }
    let mut rows: Vec<UsageRow> = rows.into_values().collect();
    match by {
        UsageBy::Day => {
            rows.reverse();
            rows.sort_by_key(|row| row.key == "earlier");
        }
        _ => rows.sort_by_key(|row| std::cmp::Reverse((row.spent.core_ms, row.spent.mib_ms))),
    }
    rows
}
