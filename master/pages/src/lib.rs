//! The master's web pages, its JSON and its metrics. Rendered here, complete without script; one small module keeps a page
//! that is open up to date.

mod actions;
pub mod api;
mod application;
mod applications;
pub mod assets;
mod console;
mod curve;
mod environment;
mod events;
mod executors;
pub mod figures;
pub mod format;
mod health;
pub mod history;
mod job;
mod json;
mod last_run;
pub mod layout;
mod live;
pub mod login;
pub mod logs;
mod masters;
mod memory;
mod metrics;
mod overview;
pub mod panics;
mod queue_form;
mod queues;
mod run;
mod schedules;
pub mod security;
mod stage;
mod stage_graph;
mod streams;
mod task;
mod usage;
mod work;
mod workers;

pub use environment::Environment;
pub use login::Door;
pub use security::{AllowedHosts, CONTENT_SECURITY_POLICY};

use axum::Router;
use axum::extract::FromRequestParts;
use axum::http::request::Parts as RequestParts;
use axum::http::{Method, StatusCode};
use axum::response::{IntoResponse, Redirect, Response};
use axum::routing::{get, post};
use firesteel_common::{ApplicationId, MasterUrl};
use firesteel_master_core::{Application, ClusterState, Reasons};
use firesteel_master_node::access::{Access, Principal};
use firesteel_master_node::audit::{Audit, By};
use firesteel_master_node::cluster::{Cluster, Explanations, application_path, now_ms};
use firesteel_master_node::consensus::{MembersView, Published};
use firesteel_master_node::history::{History, HistoryError};
use firesteel_master_node::owners::Owned;
use firesteel_master_node::privacy::{self, Reader};
use firesteel_master_node::soft::Soft;
use firesteel_proto::v1::Progress;
use firesteel_security::OwnCertificate;
use layout::{Live, Page, Role, Section};
use live::Picture;
use maud::{Html, html};
use std::convert::Infallible;
use std::sync::{Arc, OnceLock};
use std::time::Instant;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

/// What the pages are made from. Cloning shares it.
#[derive(Clone)]
pub struct WebContext {
    pub published: watch::Receiver<Published>,
    pub members: watch::Receiver<Arc<MembersView>>,
    pub soft: Soft,
    /// What ended applications have done; `None` where there are no records.
    pub history: Option<History>,
    /// For logs and changes; `None` where there are none.
    pub cluster: Option<Cluster>,
    pub master_url: MasterUrl,
    /// The pages' own base, without a slash at its end: `http://HOST:PORT`.
    pub ui_url: String,
    pub hosts: AllowedHosts,
    pub door: Door,
    pub audit: Audit,
    /// `None`: the cluster has no security.
    pub certificate: Option<OwnCertificate>,
    /// When this process started, in milliseconds since 1970.
    pub started_ms: u64,
    pub environment: Arc<Environment>,
    /// Ends streams.
    pub stopping: CancellationToken,
}

/// What a handler answers.
type Answer = Result<Response, Refusal>;

/// An answer that is not what was asked for: that there is no such thing, that it is elsewhere, or not allowed.
#[derive(Debug)]
pub struct Refusal(Box<Response>);

impl From<Response> for Refusal {
    fn from(response: Response) -> Self {
        Self(Box::new(response))
    }
}

impl IntoResponse for Refusal {
    fn into_response(self) -> Response {
        *self.0
    }
}

/// All pages. Every answer carries a content security policy; a request under a foreign host name is refused.
pub fn router(context: WebContext) -> Router {
    pages(&context)
        .merge(live_and_downloads())
        .merge(actions())
        .merge(
            api::routes(&context).layer(axum::middleware::from_fn_with_state(context.clone(), history::load)),
        )
        .route("/assets/{name}", get(assets::serve))
        .route("/json", get(json::master))
        .route("/json/", get(json::master))
        .route("/state", get(health::state))
        .route("/healthz", get(health::healthz))
        .route("/login", get(login::page).post(login::log_in))
        .route("/logout", post(login::log_out))
        .route("/readyz", get(health::readyz))
        .route("/metrics", get(metrics::metrics))
        .layer(axum::middleware::from_fn(panics::catch))
        .layer(axum::middleware::from_fn_with_state(context.clone(), security::guard))
        .with_state(context)
}

/// Spark's submission API alone, for the port on which its clients expect it. They may send the token as a password.
pub fn submissions_router(context: WebContext) -> Router {
    let as_bearer = async |mut request: axum::extract::Request| {
        let login = firesteel_security::BasicLogin::of(request.headers());
        if let Some(Ok(value)) = login.map(|login| format!("Bearer {}", login.password.expose()).parse()) {
            request.headers_mut().insert(axum::http::header::AUTHORIZATION, value);
        }
        request
    };
    Router::new()
        .nest("/v1/submissions", api::submissions::routes())
        .layer(axum::middleware::from_fn(panics::catch))
        .layer(axum::middleware::from_fn_with_state(context.clone(), security::guard))
        .layer(axum::middleware::map_request(as_bearer))
        .with_state(context)
}

/// What can be looked at, and be kept up to date by [`live`].
fn pages(context: &WebContext) -> Router<WebContext> {
    Router::new()
        .route("/", get(overview::page))
        .route("/apps", get(applications::page))
        .route("/app/{id}", get(application::page))
        .route("/app/{id}/statement/{number}", get(job::page))
        .route("/app/{id}/statement/{number}/stage/{stage}", get(stage::page))
        .route("/app/{id}/statement/{number}/stage/{stage}/task/{task}", get(task::page))
        .route("/app/{id}/log/{process}", get(logs::page))
        .route(
            "/sql/{id}/{number}/{format}",
            get(console::download::file).layer(axum::Extension(live::Slots::default())),
        )
        .route("/executors", get(executors::page))
        .route("/workers", get(workers::list_page))
        .route("/worker/{id}", get(workers::page))
        .route("/queues", get(queues::page))
        .route(schedules::PATH, get(schedules::page))
        .route(streams::PATH, get(streams::page))
        .route("/source/{name}", get(streams::source::page))
        .route("/sync/{name}", get(streams::sync::page))
        .route("/app/{id}/stream/{run}", get(streams::query::page))
        .route("/usage", get(usage::page))
        .route("/masters", get(masters::page))
        .route("/events", get(events::page))
        .route("/environment", get(environment::page))
        .route("/sql/{id}", get(console::result_page))
        .route("/sql/{id}/catalog", get(console::catalog::run_page))
        .fallback(unknown_page)
        .layer(axum::middleware::from_fn_with_state(context.clone(), history::load))
}

fn live_and_downloads() -> Router<WebContext> {
    Router::new()
        .route("/live", get(live::stream))
        .route("/usage.csv", get(usage::csv))
        .route("/app/{id}/log/{process}/raw", get(logs::download))
        .route("/app/{id}/log/{process}/follow", get(logs::follow))
        .layer(axum::Extension(live::Slots::default()))
}

/// What changes something: a form by GET, the act by POST from that form alone.
fn actions() -> Router<WebContext> {
    Router::new()
        .route("/app/{id}/kill", get(actions::kill_page).merge(post(actions::kill)))
        .route("/app/{id}/hold", post(actions::hold))
        .route("/app/{id}/resume", post(actions::resume))
        .route("/worker/{id}/drain", get(actions::drain_page).merge(post(actions::drain)))
        .route("/worker/{id}/undrain", get(actions::undrain_page).merge(post(actions::undrain)))
        .route("/queues/edit", get(queue_form::page).merge(post(queue_form::save)))
        .route(schedules::PATH, post(schedules::change))
        .route("/schedules/remove", get(schedules::remove_page).merge(post(schedules::remove)))
        .route(streams::PATH, post(streams::change))
        .route(streams::source::NEW, get(streams::source::new_page).post(streams::source::create))
        .route("/source/{name}/edit", get(streams::source::edit_page).post(streams::source::edit))
        .route("/source/{name}/delete", get(streams::source::delete_page).post(streams::source::delete))
        .route(streams::sync_form::PATH, get(streams::sync_form::page).post(streams::sync_form::submit))
        .route("/sync/{name}/drop", get(streams::sync::drop_page).post(streams::sync::drop))
        .route("/sql", get(console::page).merge(post(console::submit)))
        // It only reads, but starts an application for that: no page to be kept up to date.
        .route(console::catalog::PATH, get(console::catalog::page))
}

/// Everything as of one moment, so that the parts of a page agree.
pub struct View {
    /// As the reader may see it.
    published: Published,
    /// Only for why applications wait, which all readers share.
    whole_state: Arc<ClusterState>,
    members: Arc<MembersView>,
    soft: Soft,
    history: Option<History>,
    before_record: Option<history::BeforeRecord>,
    now_ms: u64,
    now: Instant,
    master_url: String,
    started_ms: u64,
    cluster: Option<Cluster>,
    environment: Arc<Environment>,
    audit: Audit,
    certificate: Option<OwnCertificate>,
    by: By,
    /// The path and query that were asked for.
    path: String,
    /// A form was sent, and not a page asked for.
    posted: bool,
    why: OnceLock<Arc<Explanations>>,
}

impl View {
    fn of(context: &WebContext, by: By) -> Self {
        let published = context.published.borrow().clone();
        let mut view = Self {
            whole_state: published.state.clone(),
            published: published.clone(),
            members: context.members.borrow().clone(),
            soft: context.soft.clone(),
            history: context.history.clone(),
            before_record: None,
            now_ms: now_ms(),
            now: Instant::now(),
            master_url: context.master_url.to_string(),
            started_ms: context.started_ms,
            cluster: context.cluster.clone(),
            environment: context.environment.clone(),
            audit: context.audit.clone(),
            certificate: context.certificate.clone(),
            by,
            path: "/".to_owned(),
            posted: false,
            why: OnceLock::new(),
        };
        view.move_to(published);
        view
    }

    fn move_to(&mut self, mut published: Published) {
        self.whole_state = published.state.clone();
        if let Some(reader) = self.reader() {
            published.state = reader.state(published.state);
        }
        self.published = published;
    }

    fn reader(&self) -> Option<Reader<'_>> {
        Some(Reader::new(self.cluster.as_ref()?, &self.by.principal))
    }

    /// What the application's driver has told of its work. Of one that has ended: once its record was [loaded](history::load).
    pub(crate) fn progress(&self, id: &ApplicationId) -> Option<Arc<Progress>> {
        let progress = match self.recorded(id) {
            Some(Ok(progress)) => Some(progress).filter(|progress| **progress != Progress::default()),
            _ => self.soft.latest_progress(id).or_else(|| Some(self.before_record(id)?.progress.clone())),
        };
        Some(privacy::progress(self.published.state.application(id)?, progress?))
    }

    fn consumption(&self, app: &Application) -> Arc<firesteel_master_node::consumption::Consumption> {
        self.history
            .as_ref()
            .and_then(|history| history.consumption(app))
            .or_else(|| Some(self.before_record(&app.id)?.consumption.clone()))
            .unwrap_or_else(|| self.soft.consumption(&app.id))
    }

    fn before_record(&self, id: &ApplicationId) -> Option<&history::BeforeRecord> {
        self.before_record.as_ref().filter(|before| before.id == *id)
    }

    /// What a process takes, or has taken.
    fn usage(
        &self,
        app: &Application,
        id: &firesteel_common::ProcessId,
    ) -> Option<firesteel_proto::v1::ProcessUsage> {
        let live = app
            .process(id)
            .filter(|process| process.is_live())
            .and_then(|process| self.soft.process_usage(&process.worker, id));
        live.or_else(|| self.consumption(app).processes.get(&id.name()).copied())
    }

    /// Why the record of an ended application does not answer.
    pub(crate) fn progress_error(&self, id: &ApplicationId) -> Option<HistoryError> {
        self.recorded(id)?.err()
    }

    fn recorded(&self, id: &ApplicationId) -> Option<Result<Arc<Progress>, HistoryError>> {
        self.history.as_ref()?.loaded(self.published.state.application(id)?.record.as_ref()?)
    }

    /// Why applications wait.
    fn why(&self) -> &Reasons<'_> {
        let explanations = self.why.get_or_init(|| match &self.cluster {
            Some(cluster) => cluster.explanations(&self.whole_state),
            None => Arc::new(Explanations::of(self.published.state.clone(), self.now_ms)),
        });
        explanations.reasons()
    }

    /// Whether the reader has a name of their own here.
    fn has_logged_in(&self) -> bool {
        self.by.principal != Principal::anonymous() && self.by.principal != Principal::nobody()
    }

    fn may(&self, access: Access) -> bool {
        self.by.principal.may(access)
    }

    /// Whether the reader may treat the application as their own.
    fn owns(&self, app: &Application) -> bool {
        self.must_own(app, "").is_ok()
    }

    /// `action` completes "may …".
    fn must_own(&self, app: &Application, action: &str) -> Result<(), Refusal> {
        let Some(cluster) = &self.cluster else { return Ok(()) };
        let checked = Owned::application(app).check(cluster, &self.by.principal, action);
        checked.map_err(|error| actions::failure(self, "Not allowed", &error).into())
    }

    fn role(&self) -> Role {
        match self.published.leader_id {
            _ if self.published.leader => Role::Leader,
            Some(leader) if leader != self.published.member_id && self.members.quorum => Role::Follower,
            _ => Role::NoLeader,
        }
    }

    /// The pages of the master that leads, if another one does.
    fn leader_ui(&self) -> Option<&str> {
        let leader = self.published.leader_id.filter(|id| *id != self.published.member_id)?;
        self.published.state.member(leader).map(|member| member.ui_url.as_str())
    }

    /// The application with this id, or the answer to whoever asked for it: the way to it if the id was only a piece of one,
    /// else that there is none. `rest`: what follows the id in the path.
    fn application(&self, id: &str, rest: &str) -> Result<Arc<Application>, Refusal> {
        match self.published.state.find_application(id) {
            // An unambiguous piece of an id will do, as on the command line.
            Ok(app) if app.id.as_str() != id => {
                Err(Redirect::temporary(&format!("{}{rest}", application_path(&app.id)))
                    .into_response()
                    .into())
            }
            Ok(app) => Ok(app.clone()),
            Err(error) => {
                let remembered = firesteel_master_core::MAX_FINISHED_APPLICATIONS;
                let text = html! { p { (error) "." } p { "The cluster remembers the last " (remembered) " that ended." } };
                Err(self.not_found("No such application", &text).into())
            }
        }
    }

    fn not_found(&self, title: &str, text: &Html) -> Response {
        self.message(StatusCode::NOT_FOUND, title, text)
    }

    /// A page that only says something.
    fn message(&self, status: StatusCode, title: &str, text: &Html) -> Response {
        let body = html! { section.card { h1 { (title) } (text) p { a href="/" { "To the overview" } } } };
        let page = Page::new(title, Section::None, Live::Never).part("message", &body);
        (status, self.page(page)).into_response()
    }

    fn page(&self, page: Page) -> Response {
        let text = page.render(self).into_string();
        let mut response = axum::response::Html(text).into_response();
        if page.live != Live::Never {
            let settled = page.live == Live::Settled;
            let parts = page.parts.into_iter().filter(|part| page.fixed != Some(part.name)).collect();
            response.extensions_mut().insert(Arc::new(Picture { parts, settled }));
        }
        response
    }

    /// Heartbeats and progress come to the leader alone.
    fn role_notice(&self) -> Html {
        html! {
            @match self.role() {
                Role::Leader => {},
                Role::Follower => p.notice {
                    "This master follows. Heartbeats and progress are known to the leader only, and changes are made there"
                    @if let Some(leader) = self.published.leader_id.and_then(|id| self.published.state.member(id)) {
                        ": " a href=(format!("{}{}", leader.ui_url, self.path)) { (leader.client_address) }
                    }
                    "."
                },
                Role::NoLeader => p.notice.bad {
                    "The masters have no leader now. What is shown is the last known state; nothing can be submitted or \
                     changed until a majority of the masters is up."
                },
            }
        }
    }
}

impl FromRequestParts<WebContext> for View {
    type Rejection = Infallible;

    async fn from_request_parts(parts: &mut RequestParts, context: &WebContext) -> Result<Self, Infallible> {
        // Whoever is nobody may only look.
        let mut view = Self::of(context, parts.extensions.get().cloned().unwrap_or_else(By::nobody));
        view.posted = parts.method == Method::POST;
        view.before_record = parts.extensions.get().cloned();
        if let Some(path) = parts.uri.path_and_query() {
            view.path = path.as_str().to_owned();
        }
        Ok(view)
    }
}

async fn unknown_page(view: View) -> Response {
    view.not_found("No such page", &html! { p { "There is nothing at this address." } })
}
