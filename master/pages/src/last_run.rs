//! An application beside the last run of its name: what has changed since yesterday.

use super::View;
use super::format::{bytes, count, decimal, duration, moment};
use super::layout::{application_state, cell, head, number_cell};
use firesteel_master_core::{Application, ClusterState, spent};
use firesteel_master_node::status::shown_spec;
use firesteel_proto::v1::{JobProgress, Progress, StageWork};
use maud::{Html, html};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// A smaller change of a statement's time is noise.
const CHANGE_MS_MIN: u64 = 1000;
const SETTINGS_SHOWN: usize = 10;

/// The last one of the same user and name that was submitted before it, and has ended. Sessions are no runs of a job.
pub fn before<'a>(state: &'a ClusterState, app: &Application) -> Option<&'a Arc<Application>> {
    let is_earlier_run = |other: &&Arc<Application>| {
        other.sequence < app.sequence && other.spec.name == app.spec.name && other.spec.user == app.spec.user
    };
    state
        .finished()
        .filter(is_earlier_run)
        .max_by_key(|other| other.sequence)
        .filter(|_| !app.spec.is_session())
}

struct Run<'a> {
    app: &'a Application,
    progress: Option<Arc<Progress>>,
}

impl Run<'_> {
    fn jobs(&self) -> impl Iterator<Item = &JobProgress> {
        self.progress.iter().flat_map(|progress| &progress.jobs)
    }

    /// `None` if its driver's report is not at hand.
    fn sum(&self, figure: impl Fn(&JobProgress) -> u64) -> Option<u64> {
        self.progress.as_ref().map(|_| self.jobs().map(figure).fold(0, u64::saturating_add))
    }

    fn sum_of_stages(&self, figure: impl Fn(&StageWork) -> u64) -> Option<u64> {
        self.sum(|job| {
            job.stages
                .iter()
                .filter_map(|stage| stage.work.as_ref())
                .map(&figure)
                .fold(0, u64::saturating_add)
        })
    }

    /// Each with its title and the way to show it.
    fn figures(&self, now_ms: u64) -> [Figure; 6] {
        let app = self.app;
        let spilled = |work: &StageWork| {
            work.operators.iter().map(|one| one.spilled_bytes).fold(0, u64::saturating_add)
        };
        let figure = |title, value, shown| Figure { title, value, shown };
        [
            figure(
                "Waited",
                app.started_ms.map(|started| started.saturating_sub(app.submitted_ms) / 1000 * 1000),
                duration as fn(u64) -> String,
            ),
            figure(
                "Ran",
                app.started_ms.zip(app.ended_ms).map(|(started, ended)| ended.saturating_sub(started)),
                duration,
            ),
            figure("Core-seconds", Some((spent(app, now_ms).core_seconds() * 1000.0) as u64), |ms| {
                decimal(ms as f64 / 1000.0)
            }),
            figure(
                "Read from files",
                self.sum_of_stages(|work| work.scanned.map_or(0, |scanned| scanned.bytes)),
                bytes,
            ),
            figure("Rows written", self.sum(|job| job.written_rows.unwrap_or(0)), count),
            figure("Spilled", self.sum_of_stages(spilled), bytes),
        ]
    }

    /// By their descriptions, which name a script's line.
    fn statement_times(&self) -> BTreeMap<&str, u64> {
        let mut times = BTreeMap::<&str, u64>::new();
        for job in self.jobs().filter(|job| job.started_ms > 0) {
            let time = times.entry(&job.description).or_default();
            *time = time.saturating_add(job.ended_ms.saturating_sub(job.started_ms));
        }
        times
    }

    /// What was submitted, by name and without secrets.
    fn submission(&self) -> BTreeMap<String, String> {
        let spec = shown_spec(&self.app.spec);
        let arguments =
            spec.program.map(|program| program.arguments.join(" ")).filter(|text| !text.is_empty());
        let own = [
            ("arguments", arguments),
            ("executors", Some(self.app.executor_target().to_string())),
            ("each executor", Some(self.app.spec.executor.to_string())),
        ];
        own.into_iter().filter_map(|(name, value)| Some((name.to_owned(), value?))).chain(spec.conf).collect()
    }
}

struct Figure {
    title: &'static str,
    value: Option<u64>,
    shown: fn(u64) -> String,
}

fn change(before: u64, now: u64) -> String {
    let ratio = now as f64 / before as f64;
    match () {
        () if before == 0 || before == now => String::new(),
        () if ratio >= 2.0 => format!("{ratio:.1} times"),
        () => format!("{:+.0} %", (ratio - 1.0) * 100.0),
    }
}

/// The statement whose time has changed most, with its time before and now.
fn most_changed<'a>(last: &Run<'_>, this: &'a Run<'_>) -> Option<(&'a str, u64, u64)> {
    let before = last.statement_times();
    let both =
        this.statement_times().into_iter().filter_map(|(name, now)| Some((name, *before.get(name)?, now)));
    both.filter(|(_, before, now)| before.abs_diff(*now) >= CHANGE_MS_MIN)
        .max_by_key(|(_, before, now)| before.abs_diff(*now))
}

pub fn section(view: &View, app: &Application) -> Option<Html> {
    let earlier = before(&view.published.state, app).filter(|_| app.state.is_final())?;
    let last = Run { app: earlier, progress: view.progress(&earlier.id) };
    let this = Run { app, progress: view.progress(&app.id) };

    let figures = last.figures(view.now_ms).into_iter().zip(this.figures(view.now_ms));
    let figures = figures
        .filter_map(|(before, now)| Some((before.value?, now.value?, now)))
        .filter(|(before, now, _)| before.max(now) > &0);
    let (submitted_before, submitted_now) = (last.submission(), this.submission());
    let names = BTreeSet::from_iter(submitted_before.keys().chain(submitted_now.keys()));
    let changed = names.into_iter().filter(|name| submitted_before.get(*name) != submitted_now.get(*name));
    let setting = |all: &BTreeMap<String, String>, name: &str| html! { @match all.get(name) { Some(value) => code.value { (value) }, None => "not set" } };
    // Only cluster mode uploads it.
    let scripts = [&earlier.spec.artifact, &app.spec.artifact];
    let is_script_changed = scripts[0] != scripts[1] && scripts.iter().all(|script| !script.is_empty());

    Some(html! { section #last-run {
        h2 { "Beside the last run" }
        p {
            a href=(super::application_path(&earlier.id)) { "The last run of this name" } " was submitted "
            (moment(earlier.submitted_ms, view.now_ms)) ": " (application_state(earlier.state))
            @if is_script_changed { " The script has changed since." }
        }
        table {
            (head("This run beside the last one", &["What", "#Last run", "#This run", "#Change"]))
            tbody {
                @for (before, now, figure) in figures { tr {
                    (cell("What", figure.title))
                    (number_cell("Last run", (figure.shown)(before)))
                    (number_cell("This run", (figure.shown)(now)))
                    (number_cell("Change", change(before, now)))
                } }
                @if let Some((statement, before, now)) = most_changed(&last, &this) { tr {
                    (cell("What", html! { "Most changed statement: " code { (super::applications::first_line(statement)) } }))
                    (number_cell("Last run", duration(before)))
                    (number_cell("This run", duration(now)))
                    (number_cell("Change", change(before, now)))
                } }
                @for name in changed.take(SETTINGS_SHOWN) { tr {
                    (cell("What", html! { code { (name) } }))
                    (number_cell("Last run", setting(&submitted_before, name)))
                    (number_cell("This run", setting(&submitted_now, name)))
                    (number_cell("Change", "changed"))
                } }
            }
        }
    } })
}
