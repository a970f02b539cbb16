//! The SQL console: editor, progress and results on one page. Each script goes the way of any other submission; its driver tells where
//! the results are in its output, and which tables the warehouse has.

pub mod catalog;
mod catalog_lake;
mod catalog_script;
mod chart;
pub mod download;
mod form;
mod results;
mod rows;
mod workplace;

pub(crate) use workplace::user;

use super::actions::{cluster, error_text, must_be_able_to, must_lead};
use super::application::job_path;
use super::applications::{first_line, job_progress};
use super::format::{duration, plural};
use super::layout::{Live, Page, Section, application_state, task_state};
use super::{Answer, View, application_path};
use axum::body::Bytes;
use axum::extract::{Path, Query};
use axum::http::{HeaderMap, StatusCode, header};
use axum::response::{IntoResponse, Redirect, Response};
use catalog_script::Target;
use firesteel_common::shell::CONSOLE_MARK;
use firesteel_common::{ApplicationState, OutputFormat, split_hint};
use firesteel_master_core::Application;
use firesteel_master_node::access::Access;
use firesteel_master_node::{actions, syncs};
use firesteel_proto::progress::statement_number;
use firesteel_proto::v1::{Progress, SyncAnswer, TaskState};
use form::Form;
use maud::{Html, html};
use tonic::{Code, Status};

const STATEMENTS_SHOWN: usize = 20;
/// How the excerpt of a script begins in a message.
const EXCERPT: &str = "\n\n== SQL ==\n";
const ROWS_SUGGESTED: usize = 100;

/// With a table in its address, the editor begins with a query of that.
pub async fn page(view: View, headers: HeaderMap, Query(target): Query<Target>) -> Answer {
    must_be_able_to(&view, Access::Operate)?;
    must_lead(&view, "/sql")?;
    let mut form = Form::empty(&view, workplace::user(&view, &headers));
    match workplace::runs(&view, &form.user).first() {
        Some(last) => form.take_settings(&last.spec),
        None => form.directory = workplace::last_directory(&view, &form.user),
    }
    if let Some(query) = target.first_rows(ROWS_SUGGESTED) {
        form.script = query;
    }
    Ok(form_page(&view, &form, &[], None).await)
}

async fn form_page(view: &View, form: &Form, answers: &[SyncAnswer], error: Option<&Status>) -> Response {
    let page = Page::new("SQL", Section::Sql, Live::Never)
        .part("head", &html! { h1 { "SQL" } (view.role_notice()) })
        .part("editor", &form.editor(view))
        .part(
            "outcome",
            &html! {
                @for answer in answers { (crate::streams::answer(answer)) }
                @if let Some(error) = error { section.notice.bad role="alert" { (error_text(error)) } }
            },
        )
        .part("aside", &workplace::aside(view, &form.user, None).await);
    (if error.is_some() { StatusCode::BAD_REQUEST } else { StatusCode::OK }, view.page(page)).into_response()
}

pub async fn submit(view: View, headers: HeaderMap, body: Bytes) -> Answer {
    must_be_able_to(&view, Access::Operate)?;
    must_lead(&view, "/sql")?;
    let cluster = cluster(&view)?;
    let mut form = Form::read(&view, workplace::user(&view, &headers), &body);
    if let Some(request) = form.sync_statements() {
        let by = view.by.clone().called(&form.user);
        let running =
            async { syncs::run_statements(cluster, &by, &request.map_err(Status::invalid_argument)?).await };
        let (answers, error) = match running.await {
            Ok(done) => (done.answers, (!done.error.is_empty()).then(|| Status::unknown(done.error))),
            Err(error) => (Vec::new(), Some(error)),
        };
        return Ok(form_page(&view, &form, &answers, error.as_ref()).await);
    }
    let submitting = async {
        let (mut script, mut spec) = form.submission().map_err(Status::invalid_argument)?;
        if spec.output == OutputFormat::Json {
            script += CONSOLE_MARK;
        }
        spec.artifact = actions::store(cluster, script.as_bytes()).await?;
        actions::submit(cluster, &view.by.clone().called(&form.user), spec, form.key.clone(), form.ticket)
            .await
    };
    Ok(match submitting.await {
        Ok(submitted) => {
            let name =
                (!view.has_logged_in()).then(|| [(header::SET_COOKIE, workplace::name_cookie(&form.user))]);
            (name, Redirect::to(&format!("/sql/{}", submitted.application_id))).into_response()
        }
        Err(error) => {
            // Also where the form was sent before and its answer got lost, or the browser went back to it: another script needs another key.
            if matches!(error.code(), Code::OutOfRange | Code::AlreadyExists) {
                form.renew(&view);
            }
            form_page(&view, &form, &[], Some(&error)).await
        }
    })
}

/// An application with its results as they come; one from the console also with its script, ready to be changed.
pub async fn result_page(
    view: View,
    headers: HeaderMap,
    Path(id): Path<String>,
    Query(shown): Query<results::Shown>,
) -> Answer {
    let app = view.application(&id, "")?;
    view.must_own(&app, "read its results")?;
    let progress = workplace::told(&view, &app).await.unwrap_or_default();
    let (is_editable, is_over) = (workplace::is_run(&app) && view.may(Access::Operate), app.state.is_final());
    let head = html! {
        h1 {
            span.name { @if is_editable { "SQL" } @else { (app.spec.name) } } " " (application_state(app.state))
            a.sub href=(application_path(&app.id)) { (app.id) }
        }
        (view.role_notice())
    };
    let mut page = Page::new(&app.spec.name, Section::Sql, if is_over { Live::Settled } else { Live::Often })
        .part("head", &head);
    if is_editable {
        let mut form = Form::empty(&view, workplace::user(&view, &headers));
        form.take_settings(&app.spec);
        form.script = workplace::script(&view, &app, &form.user, &progress).await;
        page = page.fixed("editor", &form.editor(&view));
    }
    let outcome =
        html! { (course(&view, &app, &progress)) (results::section(&view, &app, &progress, &shown).await) };
    page = page.part("outcome", &outcome);
    if is_editable {
        page = page.part("aside", &workplace::aside(&view, &app.spec.user, Some(&app)).await);
    }
    Ok(view.page(page))
}

/// Why it waits, how far it is, how it ended.
fn course(view: &View, app: &Application, progress: &Progress) -> Html {
    let is_over = app.state.is_final();
    let begun: Vec<_> = progress.jobs.iter().filter(|job| job.started_ms > 0).collect();
    html! {
        (why_and_ending(view, app, progress))
        @if !begun.is_empty() {
            ul.plain.course #course { @for job in &begun[begun.len().saturating_sub(STATEMENTS_SHOWN)..] { li {
                a href=(job_path(app, job.id)) { "Statement " (statement_number(job.id)) }
                @if !is_over || job.ended_ms > 0 { (task_state(job.state())) }
                code { (first_line(&job.description)) }
                @if job.state() == TaskState::Succeeded {
                    span.quiet { @if job.rows > 0 { (plural(job.rows, "row")) " in " } (duration(job.ended_ms.saturating_sub(job.started_ms))) }
                }
                @if job.state() == TaskState::Running && !is_over { div { (job_progress(job, true)) } }
            } } }
        }
        @if !is_over && view.may(Access::Operate) {
            div.actions { a.button.danger href=(format!("{}/kill", application_path(&app.id))) { "Kill …" } }
        }
    }
}

fn why_and_ending(view: &View, app: &Application, progress: &Progress) -> Html {
    let is_over = app.state.is_final();
    html! {
        @if let Some(why) = view.why().explain(&app.id).filter(|_| !is_over) { section.card.why-panel { h2 { "Why it waits" } p { (why.text) } } }
        @if !app.message.is_empty() { (ending(app, progress)) }
        @for notice in &progress.notices { p.notice { (notice) } }
    }
}

/// The message, and the script's line with the word marked at which it went wrong.
fn ending(app: &Application, progress: &Progress) -> Html {
    let (message, hint) = split_hint(&app.message);
    let place = progress.console.as_ref().and_then(|run| {
        let line = run.script.lines().nth((run.error_line as usize).checked_sub(1)?)?;
        let Some(column) = (run.error_column as usize).checked_sub(1) else {
            return Some((run.error_line, "", line, ""));
        };
        let (before, rest) = line.split_at(line.char_indices().nth(column).map_or(line.len(), |(at, _)| at));
        let end = rest.char_indices().skip(1).find(|(_, c)| c.is_whitespace() || "(),;".contains(*c));
        let (word, after) = rest.split_at(end.map_or(rest.len(), |(at, _)| at));
        Some((run.error_line, before, word, after))
    });
    html! {
        section.card.final.bad[app.state == ApplicationState::Failed] #ending role="alert" {
            @if let Some((line, before, word, after)) = place {
                // The terminal's excerpt would say the same again.
                pre { (message.split(EXCERPT).next().unwrap_or(message)) }
                pre.sql #mistake data-line=(line) tabindex="0" { span { (before) } mark { (word) } (after) }
            } @else { pre { (message) } }
            @if !hint.is_empty() { p { strong { "Hint: " } (hint) } }
        }
    }
}
