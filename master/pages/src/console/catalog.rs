//! The catalog browser: databases, tables, views, columns and sample rows. The master cannot read tables, so each visit runs a short
//! script as the reader's application, as the console does.

use super::catalog_script::{Answers, Target};
use super::{catalog_lake, results, workplace};
use crate::actions::{cluster, error_text, failure, must_be_able_to, must_lead};
use crate::format::{bytes, count, moment};
use crate::layout::{self, Live, Page, Section, cell, fact};
use crate::{Answer, View, application_path};
use axum::extract::{Path, Query};
use axum::http::{HeaderMap, Method, StatusCode};
use axum::response::{IntoResponse, Redirect, Response};
use firesteel_common::{ApplicationId, hadoop, redacted};
use firesteel_master_core::Application;
use firesteel_master_node::access::Access;
use firesteel_master_node::actions;
use firesteel_master_node::cluster::Cluster;
use firesteel_proto::convert;
use firesteel_proto::v1::ResultPlace;
use maud::{Html, html};
use std::sync::Arc;
use std::time::Duration;
use tonic::Status;

pub const PATH: &str = "/sql/catalog";
/// A script that takes longer gets a page of its own, which follows it.
const PATIENCE: Duration = Duration::from_secs(3);
/// The first rows of a view may take a whole query, which nobody may be waiting for any more.
const TIME_LIMIT_MS: u64 = 120_000;
/// A longer detail, such as a location or a view's text, gets a line of its own.
const SHORT_BYTES: usize = 32;

pub async fn page(
    mut view: View,
    method: Method,
    headers: HeaderMap,
    Query(target): Query<Target>,
) -> Answer {
    must_be_able_to(&view, Access::Operate)?;
    let user = workplace::user(&view, &headers);
    let has_metastore =
        workplace::runs(&view, &user).first().is_some_and(|app| hadoop::metastore(&app.spec.conf).is_some());
    if view.published.state.warehouse().location().is_none() && !has_metastore {
        return Ok(notice(&view, &no_warehouse()));
    }
    must_lead(&view, &target.url(PATH))?;
    if method != Method::GET || !is_asked_by_reader(&headers) {
        let text = html! {
            p { "Reading the catalog starts a short application in your name." }
            div.actions { a.button.primary href=(target.url(PATH)) { "Read the catalog" } }
        };
        return Ok(notice(&view, &text));
    }
    let cluster = cluster(&view)?.clone();
    let id = start(&view, &cluster, user, &target)
        .await
        .map_err(|error| failure(&view, "The catalog cannot be read", &error))?;
    let mut published = cluster.published();
    let ended = published.wait_for(|now| now.state.application(&id).is_none_or(|app| app.state.is_final()));
    if tokio::time::timeout(PATIENCE, ended).await.is_err() {
        return Ok(Redirect::to(&target.url(&format!("/sql/{id}/catalog"))).into_response());
    }
    view.move_to(published.borrow().clone());
    let app = view.application(id.as_str(), "")?;
    Ok(render(&view, &app, &target, Live::Never).await)
}

/// Shows what a script has found so far. It starts nothing, so it may be kept up to date.
pub async fn run_page(view: View, Path(id): Path<String>, Query(target): Query<Target>) -> Answer {
    must_be_able_to(&view, Access::Operate)?;
    let app = view.application(&id, "")?;
    view.must_own(&app, "read its results")?;
    if !target.is_read_by(&app.spec) {
        return Ok(view.not_found(
            "No such page",
            &html! { p { "That application has not read this part of the catalog." } },
        ));
    }
    Ok(render(&view, &app, &target, if app.state.is_final() { Live::Settled } else { Live::Often }).await)
}

/// Neither another site nor a browser that loads pages ahead starts applications.
fn is_asked_by_reader(headers: &HeaderMap) -> bool {
    headers.get("sec-fetch-site").is_none_or(|site| site == "same-origin" || site == "none")
        && !headers.contains_key("sec-purpose")
}

/// A reload joins the script that is still running.
async fn start(
    view: &View,
    cluster: &Cluster,
    user: String,
    target: &Target,
) -> Result<ApplicationId, Status> {
    let is_same = |app: &&Arc<Application>| {
        !app.state.is_final() && app.spec.user == user && target.is_read_by(&app.spec)
    };
    if let Some(app) = view.published.state.applications().find(is_same) {
        return Ok(app.id.clone());
    }
    let console = workplace::runs(view, &user).first().map(|app| &*app.spec);
    let mut spec = target.spec(&user, console).map_err(Status::invalid_argument)?;
    spec.artifact = actions::store(cluster, target.script().as_bytes()).await?;
    let submitted = actions::submit(cluster, &view.by.clone().called(&user), spec, String::new(), 0).await?;
    let id = convert::application_id(&submitted.application_id)?;
    actions::limit(cluster, id.clone(), TIME_LIMIT_MS).await?;
    Ok(id)
}

fn notice(view: &View, text: &Html) -> Response {
    let body = html! { h1 { "Catalog" } section.card { (text) } };
    view.page(Page::new("Catalog", Section::Catalog, Live::Never).part("message", &body))
}

fn metastore_advice() -> Html {
    html! {
        "To see a Hive Metastore, run a script in the " a href="/sql" { "console" } " with the setting "
        code { "spark.hadoop.hive.metastore.uris" } "."
    }
}

fn no_warehouse() -> Html {
    html! {
        p { "This cluster has no warehouse, so its applications share no tables. Start a master with one:" }
        (layout::command("start-master.sh --warehouse /data/warehouse"))
        p.note { "It is a directory that all machines see, or a URL like s3://bucket/warehouse. After an upgrade it counts once all masters are upgraded." }
        p { (metastore_advice()) }
    }
}

async fn render(view: &View, app: &Arc<Application>, target: &Target, live: Live) -> Response {
    let progress = workplace::told(view, app).await.unwrap_or_default();
    let places = progress.console.iter().flat_map(|run| &run.results).take_while(|place| place.is_complete);
    let places: Vec<&ResultPlace> = places.collect();
    let read =
        futures::future::try_join_all(places.iter().map(|place| results::read(view, app, place))).await;
    let answers = Answers::new(read.as_deref().unwrap_or_default());
    let kind = match &target.table {
        None => "database",
        Some(name) if answers.tables().unwrap_or_default().contains(&(name.as_str(), true)) => "view",
        Some(_) => "table",
    };
    let head = html! {
        h1 { span.name { (target.database) @if let Some(table) = &target.table { "." (table) } } span.sub { (kind) } }
        (view.role_notice())
    };
    let course = html! {
        @if let Err(error) = &read { section.notice.bad role="alert" { (error_text(error)) } }
        @if app.state.is_final() && app.message.is_empty() && progress.console.is_none() {
            p.notice { "The driver has told no results. A worker of an older release cannot read the catalog." }
        }
        @if !app.state.is_final() { p.note role="status" { "Reading the catalog …" } }
        (super::why_and_ending(view, app, &progress))
    };
    let content = match &target.table {
        None => tables(target, &answers),
        Some(_) => table(view, target, &answers, &places),
    };
    let page = Page::new(&format!("Catalog: {}", target.name()), Section::Catalog, live)
        .part("head", &head)
        .part("course", &course)
        .part("content", &content)
        .part("aside", &aside(view, app, target, &answers));
    (if answers.lacks(target) { StatusCode::NOT_FOUND } else { StatusCode::OK }, view.page(page))
        .into_response()
}

fn tables(target: &Target, answers: &Answers<'_>) -> Html {
    let Some(tables) = answers.tables() else { return html! {} };
    html! {
        section #tables {
            h2 { "Tables and views " span.count { (tables.len()) } }
            @if tables.is_empty() {
                div.card {
                    p { "This database is empty. A table is made by " code { "CREATE TABLE sales AS SELECT …" } " in the "
                        a href="/sql" { "console" } ", or by " code { "df.write.saveAsTable(\"sales\")" } "." }
                }
            } @else {
                table {
                    (layout::head("Tables and views", &["Name", "Kind"]))
                    tbody { @for (name, is_view) in &tables { tr {
                        (cell("Name", html! { a.name href=(Target::of(&target.database, Some(name)).url(PATH)) { (name) } }))
                        (cell("Kind", if *is_view { "view" } else { "table" }))
                    } } }
                }
            }
        }
    }
}

fn table(view: &View, target: &Target, answers: &Answers<'_>, places: &[&ResultPlace]) -> Html {
    let Some(description) = answers.description() else { return html! {} };
    let result = |at: usize| places.get(at).copied().zip(answers.rows(at));
    let tabs = catalog_lake::tabs(target, &description);
    if let Some(tab) = target.tab {
        let results = result(Answers::DETAIL).zip(result(Answers::LISTED));
        return html! { (tabs) @if let Some((detail, listed)) = results { (catalog_lake::content(tab, detail, listed)) } };
    }

    let stat = |column: usize| answers.rows(Answers::STATS)?.first()?.get(column)?.as_ref()?.parse().ok();
    let (properties, details): (Vec<_>, Vec<_>) =
        description.details.iter().copied().partition(|(name, _)| name.ends_with(" Properties"));
    html! {
        (tabs)
        @if !details.is_empty() {
            section #details {
                dl.facts {
                    @if let Some(rows) = stat(0) { (fact("Rows", count(rows))) }
                    @if let Some(size) = stat(1) { (fact("Size", bytes(size))) }
                    @if let Some(sync) = sync_of(view, target) { (fact("Sync", html! { a href=(format!("/sync/{sync}")) { (sync) } })) }
                    @for (name, value) in details { (fact(name, html! { span.long[value.len() > SHORT_BYTES] { (value) } })) }
                }
                @for (name, value) in properties { details { summary { (name) } p.name { code { (value) } } } }
            }
        }
        section #columns {
            h2 { "Columns " span.count { (description.columns.len()) } }
            table {
                (layout::head("Columns", &["Name", "Type", "Comment"]))
                tbody { @for column in &description.columns { tr {
                    (cell("Name", html! { span.name { (column.name) } @if column.is_partition { " " span.quiet { "(partition)" } } }))
                    (cell("Type", html! { code { (column.data_type) } }))
                    (cell("Comment", column.comment))
                } } }
            }
        }
        section #sample {
            div.title {
                h2 { "Sample rows" }
                div.actions { a.button href=(target.url("/sql")) { "Query in the console" } }
            }
            @match result(Answers::SAMPLE) {
                Some((_, [])) => p.note { "It has no rows." },
                Some((place, rows)) => (results::plain_table(&place.columns, rows)),
                None => {},
            }
        }
    }
}

fn sync_of<'a>(view: &'a View, target: &Target) -> Option<&'a str> {
    let name = format!("{}.{}", target.database, target.table.as_ref()?).to_lowercase();
    let mut all = firesteel_master_node::warehouse::sync_targets(&view.published.state);
    all.find(|(table, _)| *table == name).map(|(_, sync)| sync.spec.name.as_str())
}

fn aside(view: &View, app: &Application, target: &Target, answers: &Answers<'_>) -> Html {
    let link = |to: Target, name: &str, is_here: bool| {
        html! { li { a.name href=(to.url(PATH)) aria-current=[is_here.then_some("true")] { (name) } } }
    };
    let warehouse = view.published.state.warehouse();
    html! {
        section.card #databases {
            h2 { "Databases" }
            ul.plain.history { @for name in answers.databases() { (link(Target::of(name, None), name, name == target.database)) } }
        }
        @if let (Some(current), Some(tables)) = (&target.table, answers.tables()) {
            section.card #siblings {
                h2 { "In " span.name { (target.database) } }
                ul.plain.history { @for (name, _) in tables { (link(Target::of(&target.database, Some(name)), name, name == current)) } }
            }
        }
        section.card #warehouse {
            @if let Some(metastore) = hadoop::metastore(&app.spec.conf) {
                h2 { "Metastore" }
                p { code { @if metastore.contains("Glue") { "Glue" } @else { (redacted(metastore)) } } }
            } @else {
                h2 { "Warehouse" }
                p { code { (warehouse.location().unwrap_or("none")) } }
                p.note { (metastore_advice()) }
            }
            @for (member, named) in warehouse.dissenters() {
                p.note.warn { "Master " (format!("{member:x}")) " names " code { (named) } ". That counts once all masters agree." }
            }
            p.note {
                "Read " (moment(app.submitted_ms, view.now_ms)) " by " a href=(application_path(&app.id)) { "an application" } ". "
                a href=(target.url(PATH)) { "Read again" }
            }
        }
    }
}
