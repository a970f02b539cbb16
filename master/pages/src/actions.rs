//! What can be done from the pages. Each is asked for by a form on a page of its own, so that it works without script, and is
//! done only by someone who may do it.

use super::layout::{Live, Page, Section, application_state};
use super::{Answer, Refusal, View, application_path, workers};
use axum::extract::Path;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Redirect, Response};
use firesteel_common::split_hint;
use firesteel_master_node::access::Access;
use firesteel_master_node::actions;
use firesteel_master_node::cluster::Cluster;
use maud::{Html, html};
use tonic::{Code, Status};

/// Who may not gets a page that says so.
pub fn must_be_able_to(view: &View, access: Access) -> Result<(), Refusal> {
    if view.may(access) {
        return Ok(());
    }
    let needed = match access {
        Access::View => "look at the cluster",
        Access::Operate => "submit and end applications",
        Access::Admin => "change the cluster",
    };
    let text = html! { p { "You are " strong { (view.by.principal.name) } ", and may not " (needed) "." } };
    Err(view.message(StatusCode::FORBIDDEN, "Not allowed", &text).into())
}

/// Whatever changes something goes to the leader: its own pages, by the same path.
pub fn must_lead(view: &View, path: &str) -> Result<(), Refusal> {
    if view.published.leader {
        return Ok(());
    }
    let elsewhere = match view.leader_ui().filter(|_| view.members.quorum) {
        // A form from here would be a stranger's there, and browsers follow none to another site.
        Some(leader) if view.posted => {
            let text = html! {
                p { "Another master leads now, and nothing was changed." }
                p { a href=(format!("{leader}{path}")) { "Do it there" } }
            };
            view.message(StatusCode::CONFLICT, "Not here", &text)
        }
        Some(leader) => Redirect::to(&format!("{leader}{path}")).into_response(),
        None => {
            let text = html! { p { "The masters have no leader now: nothing can be changed. Try again in a few seconds." } };
            view.message(StatusCode::SERVICE_UNAVAILABLE, "No leader", &text)
        }
    };
    Err(elsewhere.into())
}

pub fn cluster(view: &View) -> Result<&Cluster, Refusal> {
    let missing = || {
        let text = html! { p { "These pages change nothing." } };
        view.message(StatusCode::NOT_IMPLEMENTED, "Only for reading", &text).into()
    };
    view.cluster.as_ref().ok_or_else(missing)
}

/// An error from behind a page, with its way out.
pub fn failure(view: &View, what: &str, error: &Status) -> Response {
    let code = match error.code() {
        Code::NotFound => StatusCode::NOT_FOUND,
        Code::InvalidArgument | Code::OutOfRange => StatusCode::BAD_REQUEST,
        Code::FailedPrecondition | Code::AlreadyExists | Code::Aborted => StatusCode::CONFLICT,
        Code::ResourceExhausted => StatusCode::TOO_MANY_REQUESTS,
        Code::PermissionDenied | Code::Unauthenticated => StatusCode::FORBIDDEN,
        Code::Unavailable | Code::DeadlineExceeded | Code::Cancelled => StatusCode::SERVICE_UNAVAILABLE,
        _ => StatusCode::INTERNAL_SERVER_ERROR,
    };
    view.message(code, what, &error_text(error))
}

/// The message and, apart from it, the hint.
pub fn error_text(error: &Status) -> Html {
    let (message, hint) = split_hint(error.message());
    html! {
        p.error { (message) }
        @if !hint.is_empty() { p.note { "Hint: " (hint) } }
    }
}

/// The page that asks whether something shall be done.
pub struct Question<'a> {
    pub title: &'a str,
    pub text: Html,
    /// On the button that does it.
    pub act: &'a str,
    /// Where the form goes, and where to if not.
    pub path: String,
    pub back: String,
}

impl Question<'_> {
    pub fn page(self, view: &View, section: Section) -> Response {
        let body = html! {
            h1 { (self.title) }
            section.card.question {
                (self.text)
                form method="post" action=(self.path) {
                    button.button.danger type="submit" { (self.act) }
                    " " a.button href=(self.back) { "No" }
                }
            }
        };
        view.page(Page::new(self.title, section, Live::Never).part("question", &body))
    }
}

/// All that stands between someone and an act, in the order in which it matters to them.
pub fn before(view: &View, access: Access, path: &str) -> Result<(), Refusal> {
    must_be_able_to(view, access)?;
    must_lead(view, path)
}

pub async fn kill_page(view: View, Path(id): Path<String>) -> Answer {
    let app = view.application(&id, "/kill")?;
    let back = application_path(&app.id);
    let path = format!("{back}/kill");
    before(&view, Access::Operate, &path)?;
    view.must_own(&app, "kill it")?;
    if app.state.is_final() {
        return Ok(Redirect::to(&back).into_response());
    }
    let text = html! {
        p { strong.name { (app.spec.name) } " " (application_state(app.state)) }
        p { code { (app.id) } ", submitted by " (app.spec.user) "." }
        p { "Its driver and executors are stopped at once, and what they have not finished is lost." }
    };
    let title = "Kill this application?";
    Ok(Question { title, text, act: "Kill it", path, back }.page(&view, Section::Applications))
}

pub async fn kill(view: View, Path(id): Path<String>) -> Answer {
    before(&view, Access::Operate, &format!("/app/{id}/kill"))?;
    let cluster = cluster(&view)?;
    let done = actions::kill(cluster, &view.by, &id).await;
    Ok(match done {
        Ok(id) => Redirect::to(&format!("/app/{id}")).into_response(),
        Err(error) => failure(&view, "It was not killed", &error),
    })
}

pub async fn hold(view: View, Path(id): Path<String>) -> Answer {
    set_held(&view, &id, true).await
}

pub async fn resume(view: View, Path(id): Path<String>) -> Answer {
    set_held(&view, &id, false).await
}

/// Can be taken back, so nobody is asked twice.
async fn set_held(view: &View, id: &str, held: bool) -> Answer {
    before(view, Access::Operate, &format!("/app/{id}"))?;
    let cluster = cluster(view)?;
    Ok(match actions::set_held(cluster, &view.by, id, held).await {
        Ok(id) => Redirect::to(&format!("/app/{id}")).into_response(),
        Err(error) => failure(view, "Nothing was changed", &error),
    })
}

pub async fn drain_page(view: View, Path(id): Path<String>) -> Answer {
    ask_about_worker(&view, &id, true)
}

pub async fn undrain_page(view: View, Path(id): Path<String>) -> Answer {
    ask_about_worker(&view, &id, false)
}

fn ask_about_worker(view: &View, id: &str, draining: bool) -> Answer {
    let Some(worker) = workers::find(view, id) else {
        let text = html! { p { "The cluster does not remember such a worker." } };
        return Ok(view.not_found("No such worker", &text));
    };
    let back = format!("/worker/{}", worker.id);
    let path = format!("{back}/{}", if draining { "drain" } else { "undrain" });
    before(view, Access::Admin, &path)?;
    let named = html! { p { code { (worker.id) } " on " strong { (worker.host) } "." } };
    let (title, text, act) = match draining {
        true => (
            "Drain this worker?",
            html! {
                (named)
                p { "Nothing new is placed on it. Executors finish their tasks and move to other workers; when nothing is left that anybody needs, the worker leaves." }
                @if !worker.live.is_empty() { p { (worker.live.len()) " processes run there now." } }
            },
            "Drain it",
        ),
        false => ("Let this worker take work again?", html! { (named) }, "Take work again"),
    };
    Ok(Question { title, text, act, path, back }.page(view, Section::Workers))
}

pub async fn drain(view: View, Path(id): Path<String>) -> Answer {
    set_draining(&view, &id, true).await
}

pub async fn undrain(view: View, Path(id): Path<String>) -> Answer {
    set_draining(&view, &id, false).await
}

async fn set_draining(view: &View, id: &str, draining: bool) -> Answer {
    let path = format!("/worker/{id}/{}", if draining { "drain" } else { "undrain" });
    before(view, Access::Admin, &path)?;
    let cluster = cluster(view)?;
    let done = actions::set_draining(cluster, &view.by, id, draining).await;
    Ok(match done {
        Ok(id) => Redirect::to(&format!("/worker/{id}")).into_response(),
        Err(error) => failure(view, "Nothing was changed", &error),
    })
}
