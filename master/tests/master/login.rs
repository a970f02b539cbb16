//! Who is let in to the pages, and what they may send.

use super::shown_cluster::Cluster;
use crate::harness::soon;
use axum::Router;
use axum::body::{Body, to_bytes};
use axum::http::{Request, Response, StatusCode, header};
use firesteel_master::audit::Audit;
use firesteel_master::web::Door;
use firesteel_security::{Access, Tokens, User, UserSecurity, add_token, init, revoke_token};
use std::path::PathBuf;
use tempfile::TempDir;
use tokio_stream::StreamExt;
use tower::ServiceExt;

const HOST: &str = "127.0.0.1:8080";

struct Page {
    dir: TempDir,
    router: Router,
    audit: Audit,
}

impl Page {
    fn new() -> Self {
        let dir = tempfile::tempdir().unwrap();
        init(dir.path(), &[]).unwrap();
        let door = Door::new(Some(Tokens::open(dir.path().join("master/tokens")).unwrap()));
        let audit = Audit::in_memory();
        Self { router: Cluster::new().router_behind(door, audit.clone()), audit, dir }
    }

    fn token(&self, name: &str) -> String {
        let user = UserSecurity::load(&self.path(name)).unwrap();
        user.token.expose().to_owned()
    }

    fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    async fn ask(&self, method: &str, path: &str, headers: &[(&str, &str)], body: &str) -> Response<Body> {
        let mut request = Request::builder().method(method).uri(path).header(header::HOST, HOST);
        for (name, value) in headers {
            request = request.header(*name, *value);
        }
        self.router.clone().oneshot(request.body(Body::from(body.to_owned())).unwrap()).await.unwrap()
    }

    async fn get(&self, path: &str, headers: &[(&str, &str)]) -> StatusCode {
        self.ask("GET", path, headers, "").await.status()
    }

    /// The cookie of a new session.
    async fn log_in(&self, token: &str) -> Option<String> {
        let body = format!("token={token}&next=%2Fapp%2Fx");
        let answer = self.ask("POST", "/login", &[("sec-fetch-site", "same-origin")], &body).await;
        let cookie = answer.headers().get(header::SET_COOKIE)?.to_str().unwrap().to_owned();
        assert_eq!(answer.status(), StatusCode::SEE_OTHER);
        assert_eq!(answer.headers()[header::LOCATION], "/app/x");
        for attribute in ["HttpOnly", "Secure", "SameSite=Strict", "Path=/", "__Host-"] {
            assert!(cookie.contains(attribute), "{cookie}");
        }
        assert!(!cookie.contains(token), "the token itself stays here");
        Some(cookie.split(';').next().unwrap().to_owned())
    }
}

#[tokio::test]
async fn strangers_see_whether_the_master_lives_and_nothing_else() {
    let page = Page::new();
    for open in ["/healthz", "/login"] {
        assert_eq!(page.get(open, &[]).await, StatusCode::OK, "{open}");
    }
    for closed in ["/", "/json/", "/metrics", "/state", "/app/x", "/nothing"] {
        assert_eq!(page.get(closed, &[]).await, StatusCode::UNAUTHORIZED, "{closed}");
        let sent = page.ask("GET", closed, &[("accept", "text/html,*/*")], "").await;
        assert_eq!(sent.status(), StatusCode::SEE_OTHER);
        assert!(sent.headers()[header::LOCATION].to_str().unwrap().starts_with("/login?next=%2F"));
    }
    let bearer = |token: &str| format!("Bearer {token}");
    assert_eq!(page.get("/metrics", &[("authorization", &bearer("guess"))]).await, StatusCode::UNAUTHORIZED);
    assert_eq!(
        page.get("/metrics", &[("authorization", &bearer(&page.token("view")))]).await,
        StatusCode::OK
    );
    let refused = page.audit.recent();
    assert!(refused.iter().any(|record| record.outcome.contains("not known")), "{refused:?}");
}

#[tokio::test]
async fn a_session_lasts_until_the_logout_or_the_end_of_the_token() {
    let page = Page::new();
    assert_eq!(page.log_in("guess").await, None);
    let cookie = page.log_in(&page.token("operate")).await.unwrap();
    assert_eq!(page.get("/", &[("cookie", &cookie)]).await, StatusCode::OK);
    let forged = format!("{}{}", &cookie[..cookie.len() - 2], "zz");
    assert_eq!(page.get("/", &[("cookie", &forged)]).await, StatusCode::UNAUTHORIZED);
    let shown = page.ask("GET", "/login", &[("cookie", &cookie)], "").await;
    let shown = to_bytes(shown.into_body(), usize::MAX).await.unwrap();
    assert!(String::from_utf8_lossy(&shown).contains("with operate access"));
    let leave = [("cookie", cookie.as_str()), ("sec-fetch-site", "same-origin")];
    assert_eq!(page.ask("POST", "/logout", &leave, "").await.status(), StatusCode::SEE_OTHER);
    assert_eq!(page.get("/", &[("cookie", &cookie)]).await, StatusCode::UNAUTHORIZED);

    let late = User { name: "late".into(), access: Access::Admin, until: Some(1) };
    add_token(page.dir.path(), late).unwrap();
    assert_eq!(page.log_in(&page.token("late")).await, None);
    let cookie = page.log_in(&page.token("admin")).await.unwrap();
    revoke_token(page.dir.path(), "admin").unwrap();
    assert_eq!(page.get("/", &[("cookie", &cookie)]).await, StatusCode::UNAUTHORIZED);

    let trail: Vec<_> = page.audit.recent();
    let told = |action: &str, outcome: &str| {
        trail.iter().any(|record| record.action == action && record.outcome.contains(outcome))
    };
    assert!(told("login", "ok") && told("login", "not known") && told("login", "expired"), "{trail:?}");
    assert!(told("logout", "ok"));
}

#[tokio::test]
async fn a_page_that_is_open_is_not_kept_up_to_date_for_whoever_may_not_see_it_any_more() {
    let page = Page::new();
    let cookies = [page.log_in(&page.token("view")).await, page.log_in(&page.token("operate")).await];
    let mut streams = Vec::new();
    for cookie in &cookies {
        let answer = page.ask("GET", "/live?page=/", &[("cookie", cookie.as_ref().unwrap())], "").await;
        assert_eq!(answer.status(), StatusCode::OK);
        streams.push(answer.into_body().into_data_stream());
    }
    let said = soon("a part", streams[0].next()).await.unwrap().unwrap();
    assert!(said.starts_with(b"event: hello"), "{said:?}");
    // One's token goes, the other's session.
    revoke_token(page.dir.path(), "view").unwrap();
    let leave = [("cookie", cookies[1].as_deref().unwrap()), ("sec-fetch-site", "same-origin")];
    page.ask("POST", "/logout", &leave, "").await;
    for (mut stream, why) in streams.into_iter().zip(["not known", "a token is needed"]) {
        let end = async {
            loop {
                match stream.next().await {
                    Some(Ok(_)) => {}
                    end => break end,
                }
            }
        };
        let end = soon("the end of the stream", end).await.expect("an error");
        assert!(end.unwrap_err().to_string().contains(why), "{why}");
    }
    let trail = page.audit.recent();
    assert!(trail.iter().any(|r| r.principal == "view" && r.outcome.contains("not known")), "{trail:?}");
}

#[tokio::test]
async fn what_another_site_has_sent_is_refused() {
    let page = Page::new();
    let cookie = page.log_in(&page.token("admin")).await.unwrap();
    let send = async |more: &[(&str, &str)]| {
        let headers = [&[("cookie", cookie.as_str())], more].concat();
        page.ask("POST", "/nothing", &headers, "").await.status()
    };
    let reached = StatusCode::NOT_FOUND;
    assert_eq!(send(&[("sec-fetch-site", "same-origin")]).await, reached);
    assert_eq!(send(&[("origin", "https://127.0.0.1:8080")]).await, reached);
    for forged in [
        &[("sec-fetch-site", "cross-site")][..],
        &[("sec-fetch-site", "same-site")],
        &[("sec-fetch-site", "none")],
        &[("origin", "https://evil.example")],
        &[("origin", "https://127.0.0.1:9090")],
        &[("origin", "null")],
        &[("sec-fetch-site", "cross-site"), ("origin", "https://127.0.0.1:8080")],
        &[],
    ] {
        assert_eq!(send(forged).await, StatusCode::FORBIDDEN, "{forged:?}");
    }
    // A program has no cookie, and says who it is; one that may only look changes nothing.
    let program = async |name: &str| {
        let bearer = format!("Bearer {}", page.token(name));
        page.ask("POST", "/nothing", &[("authorization", &bearer)], "").await.status()
    };
    assert_eq!(program("operate").await, reached);
    assert_eq!(program("view").await, StatusCode::FORBIDDEN);
}

#[tokio::test]
async fn who_may_not_is_in_the_audit_trail_by_name() {
    let page = Page::new();
    let ask = async |name: &str, method: &str, path: &str| {
        let bearer = format!("Bearer {}", page.token(name));
        page.ask(method, path, &[("authorization", &bearer)], "").await.status()
    };
    // Stopped at the door, by a page, and by the API.
    for (name, method, path) in [
        ("view", "POST", "/app/x/kill"),
        ("view", "GET", "/sql"),
        ("view", "GET", "/sql/catalog"),
        ("operate", "POST", "/api/firesteel/v1/workers/w/drain"),
    ] {
        assert_eq!(ask(name, method, path).await, StatusCode::FORBIDDEN, "{name} {path}");
        let trail = page.audit.recent();
        let last = trail.last().unwrap();
        let told = (last.principal.as_str(), last.action.as_str(), last.outcome.as_str());
        assert_eq!(told, (name, format!("{method} {path}").as_str(), "not allowed"));
    }
    let before = page.audit.recent().len();
    assert_eq!(ask("operate", "POST", "/nothing").await, StatusCode::NOT_FOUND);
    assert_eq!(page.audit.recent().len(), before, "who may is not refused");
    page.ask("POST", "/nothing", &[("sec-fetch-site", "cross-site")], "").await;
    let trail = page.audit.recent();
    assert_eq!((trail.len(), trail.last().unwrap().principal.as_str()), (before + 1, ""));
}
