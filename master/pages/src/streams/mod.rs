//! What never ends: syncs and their sources, applications that always run, and streaming queries.

pub mod attention;
pub mod query;
pub mod source;
pub mod sync;
pub mod sync_form;

use crate::actions::{before, cluster, failure};
use crate::format::count;
use crate::layout::{Live, Page, Section, cell, command, head, mark, number_cell};
use crate::{Answer, View, application_path};
use axum::body::Bytes;
use axum::extract::Query;
use axum::response::{IntoResponse, Redirect, Response};
use firesteel_common::split_hint;
use firesteel_master_core::{AlwaysOn, AlwaysState, Application, ManagedSync};
use firesteel_master_node::access::Access;
use firesteel_master_node::owners::Owned;
use firesteel_master_node::standing;
use firesteel_proto::v1::{StandingChange, StreamProgress, SyncAnswer};
use maud::{Html, html};
use serde::Deserialize;
use serde_json::Value;
use std::collections::BTreeMap;
use url::form_urlencoded;

pub const PATH: &str = "/streams";

/// A form as it was sent. Of several fields of one name the last counts.
#[derive(Default)]
struct Fields(BTreeMap<String, String>);

impl Fields {
    fn of(body: &[u8]) -> Self {
        Self(form_urlencoded::parse(body).into_owned().collect())
    }

    fn get(&self, name: &str) -> &str {
        self.0.get(name).map_or("", |value| value.trim())
    }

    fn set(&mut self, name: &str, value: impl ToString) {
        self.0.insert(name.to_owned(), value.to_string());
    }

    fn input(&self, label: &str, name: &str, example: &str) -> Html {
        html! { label { (label) input name=(name) value=(self.get(name)) placeholder=(example) autocomplete="off" spellcheck="false"; } }
    }

    fn select<'a>(&self, label: &str, name: &str, words: impl IntoIterator<Item = &'a str>) -> Html {
        html! { label { (label) select name=(name) { @for word in words { option selected[self.get(name) == word] { (word) } } } } }
    }

    /// A text area with a `name=value` on each line.
    fn properties(&self, name: &str) -> Result<BTreeMap<String, String>, tonic::Status> {
        let lines =
            firesteel_common::properties(self.get(name)).map(|line| line.map(|(_, key, value)| (key, value)));
        let lines: Result<_, _> = lines.collect();
        lines.map_err(|error| {
            tonic::Status::invalid_argument(format!("line {} of the {name}: {error}", error.line))
        })
    }
}

fn path_of(kind: &str, name: &str) -> String {
    format!("/{kind}/{}", form_urlencoded::byte_serialize(name.as_bytes()).collect::<String>())
}

fn always_state(state: AlwaysState) -> Html {
    let (tone, icon) = match state {
        AlwaysState::Stopped => ("quiet", "■"),
        AlwaysState::Starting => ("wait", "◔"),
        AlwaysState::Running => ("run", "▶"),
        AlwaysState::Failed => ("bad", "✕"),
    };
    mark(tone, icon, state.as_str())
}

fn may_change(view: &View, owned: Owned<'_>) -> bool {
    let owns = |cluster| owned.check(cluster, &view.by.principal, "").is_ok();
    view.may(Access::Operate) && view.published.leader && view.cluster.as_ref().is_some_and(owns)
}

fn start_or_stop(view: &View, one: &AlwaysOn, back: &str) -> Html {
    let (act, text) = if one.is_started { ("stop", "Stop") } else { ("start", "Start") };
    html! { @if may_change(view, Owned::spec(&one.spec)) {
        form method="post" action=(PATH) {
            input type="hidden" name="name" value=(one.spec.name);
            input type="hidden" name="back" value=(back);
            button.button.primary[!one.is_started] type="submit" name="act" value=(act) aria-label=(format!("{text}: {}", one.spec.name)) { (text) }
        }
    } }
}

pub async fn change(view: View, body: Bytes) -> Answer {
    before(&view, Access::Operate, PATH)?;
    let fields = Fields::of(&body);
    let changes = [("start", StandingChange::Start), ("stop", StandingChange::Stop)];
    let change = changes.into_iter().find(|(act, _)| *act == fields.get("act")).map(|(_, change)| change);
    let back =
        if fields.get("back") == "sync" { path_of("sync", fields.get("name")) } else { PATH.to_owned() };
    Ok(
        match standing::change(cluster(&view)?, &view.by, fields.get("name"), change.unwrap_or_default())
            .await
        {
            Ok(()) => Redirect::to(&back).into_response(),
            Err(error) => failure(&view, "Nothing was changed", &error),
        },
    )
}

/// The query of its run that goes on.
fn running_stream(view: &View, one: &AlwaysOn) -> Option<StreamProgress> {
    let run = one.last_run(&view.published.state).filter(|run| !run.state.is_final())?;
    view.progress(&run.id)?.streams.last().cloned()
}

/// The queries that run, with their applications. Only the leader knows them.
pub fn active_streams(view: &View) -> Vec<(&Application, StreamProgress)> {
    let mut all = Vec::new();
    for app in view.published.state.active() {
        let progress = view.progress(&app.id).unwrap_or_default();
        all.extend(
            progress.streams.iter().filter(|stream| stream.is_active).map(|stream| (&**app, stream.clone())),
        );
    }
    all
}

fn state_with_problem(view: &View, one: &AlwaysOn, stream: Option<&StreamProgress>) -> Html {
    let state = &view.published.state;
    let problem = stream.map(|stream| stream.problem.as_str()).filter(|problem| !problem.is_empty());
    let problem = split_hint(problem.unwrap_or_else(|| one.problem(state))).0;
    html! { (always_state(one.state(state))) @if !problem.is_empty() { div.warn { (crate::job::short(problem, 200)) } } }
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct Search {
    q: String,
}

pub async fn page(view: View, Query(Search { q }): Query<Search>) -> Response {
    let (state, wanted) = (&view.published.state, q.trim().to_lowercase());
    let matches = |texts: &[&str]| texts.iter().any(|text| text.to_lowercase().contains(&wanted));
    let syncs = state.syncs().filter(|(one, ManagedSync { definition, .. })| {
        matches(&[
            &definition.name,
            &definition.source,
            &definition.table,
            &one.spec.user,
            one.state(state).as_str(),
        ])
    });
    let syncs: Vec<_> = syncs.collect();
    let sources = state.sources().filter(|source| {
        let own = &source.definition;
        matches(&[&own.name, &own.servers, &own.subject(), &own.comment])
    });
    let sources: Vec<_> = sources.collect();
    let scripts: Vec<_> =
        state.always_on().filter(|one| one.sync.is_none() && matches(&[&one.spec.name])).collect();
    let may_create = view.may(Access::Operate);
    let search = html! { form.filter method="get" action=(PATH) role="search" {
        label { "Search " input type="search" name="q" value=(q) placeholder="name, table, topic"; }
        button.button type="submit" { "Search" }
    } };
    let of_syncs = html! { section #syncs {
        div.title {
            h2 { "Syncs " span.count { (syncs.len()) } }
            @if may_create { div.actions { a.button.primary href=(sync_form::PATH) { "New sync" } } }
        }
        @if syncs.is_empty() { p.note { "A sync copies a Kafka topic or a PostgreSQL table into a lake table, and keeps it up to date." } }
        @else { table {
            (head("Syncs", &["Name", "State", "Source", "Table", "#Lag", ""]))
            tbody { @for (one, ManagedSync { definition, .. }) in syncs { tr {
                @let stream = running_stream(&view, one);
                (cell("Name", html! { a.name href=(path_of("sync", &definition.name)) { (definition.name) } div.id { (one.spec.user) } }))
                (cell("State", state_with_problem(&view, one, stream.as_ref())))
                (cell("Source", html! { a href=(path_of("source", &definition.source)) { (definition.source) } }))
                (cell("Table", html! { code { (definition.table) } div.id { (definition.using.as_str()) } }))
                (number_cell("Lag", stream.map(|stream| count(stream.lag_messages())).unwrap_or_default()))
                (cell("", html! { div.actions { (start_or_stop(&view, one, "")) } }))
            } } }
        } }
    } };
    let of_sources = html! { section #sources {
        div.title {
            h2 { "Sources " span.count { (sources.len()) } }
            @if may_create { div.actions { a.button href=(source::NEW) { "New source" } } }
        }
        @if sources.is_empty() { p.note { "A source is a Kafka topic or a PostgreSQL table, with its servers and its login." } }
        @else { table {
            (head("Sources", &["Name", "Servers", "Topic or table", "Read by"]))
            tbody { @for source in sources { tr {
                @let own = &source.definition;
                (cell("Name", html! { a.name href=(path_of("source", &own.name)) { (own.name) } div.id { (own.comment) } }))
                (cell("Servers", html! { code { (own.servers) } }))
                (cell("Topic or table", html! { code { (own.subject()) } }))
                (cell("Read by", state.syncs_of(&own.name).join(", ")))
            } } }
        } }
    } };
    let of_scripts = html! { section #always {
        h2 { "Applications that always run " span.count { (scripts.len()) } }
        @if scripts.is_empty() { (command("submit --always --name orders orders.py")) }
        @else { table {
            (head("Applications that always run", &["Name", "State", "Last run", ""]))
            tbody { @for one in scripts { tr {
                (cell("Name", html! { strong.name { (one.spec.name) } div.id { (one.spec.user) } }))
                (cell("State", state_with_problem(&view, one, None)))
                (cell("Last run", html! { @if let Some(run) = &one.run { a href=(application_path(run)) { (run) } } }))
                (cell("", html! { div.actions { (start_or_stop(&view, one, "")) } }))
            } } }
        } }
    } };
    let active = active_streams(&view);
    let queries: Vec<_> = active
        .iter()
        .map(|(app, stream)| (*app, stream))
        .filter(|(app, stream)| {
            app.spec.kind.uses_spark_connect() && matches(&[&stream.name, &app.spec.name])
        })
        .collect();
    let page = Page::new("Streams", Section::Streams, Live::Seldom)
        .part("head", &html! { h1 { "Streams" } (view.role_notice()) })
        .fixed("search", &search)
        .part("syncs", &of_syncs)
        .part("sources", &of_sources)
        .part("always", &of_scripts)
        .part("queries", &query::table(&queries));
    view.page(page)
}

/// What a statement about sources and syncs has said, for the console.
pub fn answer(answer: &SyncAnswer) -> Html {
    let rows: Vec<Value> = serde_json::from_str(&answer.rows_json).unwrap_or_default();
    let columns: Vec<&str> = answer.columns.iter().map(String::as_str).collect();
    html! { section {
        @if !answer.message.is_empty() { pre.card { (answer.message) } }
        @if !columns.is_empty() { table {
            (head("Result", &columns))
            tbody { @for row in &rows { tr { @for name in &columns { (cell(name, firesteel_proto::json::cell_text(&row[name]))) } } } }
        } }
    } }
}
