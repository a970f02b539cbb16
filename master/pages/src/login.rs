//! Who looks at the pages: a token opens a session, kept here and named by a cookie; programs send their token with each request.

use super::layout::{Live, Page, Section};
use super::{View, WebContext};
use axum::body::{Body, to_bytes};
use axum::extract::{Query, Request, State};
use axum::http::{HeaderMap, HeaderName, HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Redirect, Response};
use firesteel_common::Secret;
use firesteel_master_node::access::Principal;
use firesteel_master_node::audit::By;
use firesteel_proto::channel::bearer;
use firesteel_security::{Denied, Tokens, new_token};
use maud::html;
use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};
use url::form_urlencoded;

const SESSION_TIME: Duration = Duration::from_secs(12 * 3600);
/// With more, the oldest end.
const SESSIONS_MAX: usize = 1000;
const FORM_BYTES_MAX: usize = 8 << 10;

/// Lets people in. Cloning shares the sessions.
#[derive(Debug, Clone)]
pub struct Door {
    /// `None`: it stands open.
    tokens: Option<Tokens>,
    sessions: Arc<Mutex<HashMap<String, Session>>>,
}

#[derive(Debug)]
struct Session {
    /// Looked up again with each request, so that a revoked token ends it.
    token: Secret,
    since: Instant,
}

/// Why somebody has to log in first.
#[derive(Debug, thiserror::Error)]
pub enum Stranger {
    #[error("a token is needed: Authorization: Bearer TOKEN")]
    Nothing,
    #[error(transparent)]
    Denied(Denied),
}

impl Door {
    pub fn new(tokens: Option<Tokens>) -> Self {
        Self { tokens, sessions: Arc::default() }
    }

    /// Who sends a request with these headers. `cookie` is the session cookie's name.
    pub(super) fn who(&self, headers: &HeaderMap, cookie: &str) -> Result<Principal, Stranger> {
        let Some(tokens) = &self.tokens else { return Ok(Principal::anonymous()) };
        let principal = |token: &str| {
            let user = tokens.check(token).map_err(Stranger::Denied)?;
            Ok(Principal { name: user.name, access: user.access })
        };
        if let Some(token) = bearer(headers) {
            return principal(token);
        }
        let token = {
            let mut sessions = self.sessions.lock().unwrap_or_else(PoisonError::into_inner);
            sessions.retain(|_, session| session.since.elapsed() < SESSION_TIME);
            let id = cookies(headers).find_map(|(name, id)| (name == cookie).then_some(id));
            // 256 random bits: how long a look-up takes tells nothing about others.
            id.and_then(|id| sessions.get(id)).map(|session| session.token.clone())
        };
        token.map_or(Err(Stranger::Nothing), |token| principal(token.expose()))
    }

    /// Opens a session; its id.
    fn open(&self, token: &str) -> Result<(Principal, Secret), Denied> {
        let Some(tokens) = &self.tokens else { return Err(Denied::Unknown) };
        let user = tokens.check(token)?;
        let id = new_token().map_err(|_| Denied::Unreadable)?;
        let mut sessions = self.sessions.lock().unwrap_or_else(PoisonError::into_inner);
        if sessions.len() >= SESSIONS_MAX
            && let Some(oldest) = sessions.iter().min_by_key(|(_, s)| s.since).map(|(id, _)| id.clone())
        {
            sessions.remove(&oldest);
        }
        let session = Session { token: Secret::new(token), since: Instant::now() };
        sessions.insert(id.expose().to_owned(), session);
        Ok((Principal { name: user.name, access: user.access }, id))
    }

    fn close(&self, headers: &HeaderMap, cookie: &str) {
        let mut sessions = self.sessions.lock().unwrap_or_else(PoisonError::into_inner);
        for (_, id) in cookies(headers).filter(|(name, _)| *name == cookie) {
            sessions.remove(id);
        }
    }
}

fn cookies(headers: &HeaderMap) -> impl Iterator<Item = (&str, &str)> {
    let all = headers.get_all(header::COOKIE).iter().filter_map(|value| value.to_str().ok());
    all.flat_map(|value| value.split(';')).filter_map(|pair| pair.trim().split_once('='))
}

/// Cookies know no ports, and several masters may share a host.
pub fn cookie_name(ui_url: &str) -> String {
    let port: String = ui_url.chars().rev().take_while(char::is_ascii_digit).collect();
    format!("__Host-firesteel-{}", port.chars().rev().collect::<String>())
}

fn set_cookie(name: &str, value: &str, max_age: Duration) -> [(HeaderName, HeaderValue); 1] {
    let cookie =
        format!("{name}={value}; Path=/; Max-Age={}; HttpOnly; Secure; SameSite=Strict", max_age.as_secs());
    // Names and ids are letters and digits.
    [(header::SET_COOKIE, HeaderValue::from_str(&cookie).unwrap_or(HeaderValue::from_static("")))]
}

/// What may be looked at by everybody.
pub(super) fn is_open(path: &str) -> bool {
    matches!(path, "/healthz" | "/readyz" | "/login") || path.starts_with("/assets/")
}

/// The answer to somebody who has to log in first.
pub(super) fn turn_away(request: &Request, stranger: &Stranger) -> Response {
    let accepts = request.headers().get(header::ACCEPT).and_then(|accept| accept.to_str().ok());
    let is_page = request.method().is_safe() && accepts.is_some_and(|accept| accept.contains("text/html"));
    if is_page && bearer(request.headers()).is_none() {
        let path = request.uri().path_and_query().map_or("/", |path| path.as_str());
        let next: String = form_urlencoded::byte_serialize(path.as_bytes()).collect();
        return Redirect::to(&format!("/login?next={next}")).into_response();
    }
    let challenge = [(header::WWW_AUTHENTICATE, "Bearer realm=\"firesteel\"")];
    (StatusCode::UNAUTHORIZED, challenge, format!("{stranger}\n")).into_response()
}

/// A path on this page alone: no other site may be behind a login.
pub fn local(next: &str) -> &str {
    let is_local = next.starts_with('/')
        && !next.starts_with("//")
        && !next.contains(['\\', '\r', '\n', '\t'])
        && next.is_ascii();
    if is_local { next } else { "/" }
}

#[derive(Debug, Default, serde::Deserialize)]
#[serde(default)]
pub(super) struct Wanted {
    next: String,
}

pub(super) async fn page(
    State(context): State<WebContext>,
    Query(wanted): Query<Wanted>,
    headers: HeaderMap,
) -> Response {
    render(&context, &headers, local(&wanted.next), None)
}

fn render(context: &WebContext, headers: &HeaderMap, next: &str, why: Option<&Denied>) -> Response {
    let who = context.door.who(headers, &cookie_name(&context.ui_url));
    let body = html! {
        section.card {
            h1 { "Log in" }
            @if let Ok(principal) = &who {
                p { "You are " strong { (principal.name) } ", with " (principal.access) " access." }
                @if context.door.tokens.is_some() {
                    form method="post" action="/logout" { button type="submit" { "Log out" } }
                }
            } @else {
                @if let Some(why) = why { p.notice.bad role="alert" { "Not let in: " (why) "." } }
                form method="post" action="/login" {
                    p {
                        label for="token" { "Token" } " "
                        input #token name="token" type="password" autocomplete="current-password" required autofocus;
                        input name="next" type="hidden" value=(next);
                        " " button type="submit" { "Log in" }
                    }
                }
                p { "It is in the file " code { "token" } " of the directory that the cluster's operator has given to you." }
            }
        }
    };
    let status = if why.is_some() { StatusCode::UNAUTHORIZED } else { StatusCode::OK };
    (
        status,
        View::of(context, By::nobody())
            .page(Page::new("Log in", Section::None, Live::Never).part("login", &body)),
    )
        .into_response()
}

pub(super) async fn log_in(State(context): State<WebContext>, request: Request<Body>) -> Response {
    let mut by = By::of_page(&request, Principal::nobody());
    let headers = request.headers().clone();
    let Ok(body) = to_bytes(request.into_body(), FORM_BYTES_MAX).await else {
        return (StatusCode::PAYLOAD_TOO_LARGE, "that is no login\n").into_response();
    };
    let field = |wanted: &str| {
        form_urlencoded::parse(&body).find(|(name, _)| name == wanted).map(|(_, value)| value.into_owned())
    };
    let next = field("next").unwrap_or_default();
    let next = local(&next);
    if context.door.tokens.is_none() {
        return Redirect::to(next).into_response();
    }
    match context.door.open(field("token").unwrap_or_default().trim()) {
        Ok((principal, id)) => {
            by.principal = principal;
            context.audit.record(&by, "login", "", "ok");
            let cookie = set_cookie(&cookie_name(&context.ui_url), id.expose(), SESSION_TIME);
            (cookie, Redirect::to(next)).into_response()
        }
        Err(denied) => {
            context.audit.refused(&by, "login", "", &denied.to_string());
            render(&context, &headers, next, Some(&denied))
        }
    }
}

pub(super) async fn log_out(State(context): State<WebContext>, request: Request<Body>) -> Response {
    let cookie = cookie_name(&context.ui_url);
    context.door.close(request.headers(), &cookie);
    let by = request.extensions().get::<By>().cloned();
    context.audit.record(&by.unwrap_or_else(By::nobody), "logout", "", "ok");
    (set_cookie(&cookie, "", Duration::ZERO), Redirect::to("/login")).into_response()
}
