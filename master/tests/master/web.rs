//! Every page through the router, over a state made with real commands.

use crate::shown_cluster::{Cluster, HOSTILE, TOKEN};
use axum::body::{Body, to_bytes};
use axum::http::{HeaderMap, Method, Request, StatusCode, header};
use firesteel_common::{ProcessEnd, ProcessId};
use firesteel_master::consensus::MembersView;
use firesteel_master::web::{CONTENT_SECURITY_POLICY, WebContext, assets, router};
use firesteel_master_core::Command;
use firesteel_security::{Authority, Identity, MASTERS_NAME, OwnCertificate, RENEW_DAYS, Roots, Validity};
use serde_json::Value;
use tokio::sync::watch;
use tower::ServiceExt;

impl Cluster {
    async fn ask(&self, request: Request<Body>) -> Answer {
        let response = self.router().oneshot(request).await.unwrap();
        let (parts, body) = response.into_parts();
        let body = String::from_utf8(to_bytes(body, usize::MAX).await.unwrap().to_vec()).unwrap();
        Answer { status: parts.status, headers: parts.headers, body }
    }

    async fn get(&self, path: &str) -> Answer {
        self.ask(request(Method::GET, path, "127.0.0.1:8080")).await
    }
}

struct Answer {
    status: StatusCode,
    headers: HeaderMap,
    body: String,
}

impl Answer {
    #[track_caller]
    fn has(&self, texts: &[&str]) {
        for text in texts {
            assert!(self.body.contains(text), "{text:?} is missing in\n{}", self.body);
        }
    }
    #[track_caller]
    fn has_not(&self, texts: &[&str]) {
        for text in texts {
            assert!(!self.body.contains(text), "{text:?} is in\n{}", self.body);
        }
    }
}

fn request(method: Method, path: &str, host: &str) -> Request<Body> {
    Request::builder().method(method).uri(path).header(header::HOST, host).body(Body::empty()).unwrap()
}

const REFRESH: &str = r#"http-equiv="refresh""#;

#[tokio::test]
async fn an_empty_cluster_says_how_to_begin() {
    let page = Cluster::new().get("/").await;
    assert_eq!(page.status, StatusCode::OK);
    page.has(&[
        "start-worker.sh firesteel://127.0.0.1:7077",
        "submit --master firesteel://127.0.0.1:7077",
        "No worker is alive",
        "leader",
    ]);
    page.has_not(&[REFRESH, "<table"]);
}

#[tokio::test]
async fn the_overview_shows_workers_and_applications() {
    let mut cluster = Cluster::new();
    cluster.worker("one", 4, 4096);
    let page = cluster.get("/").await;
    page.has(&["Ready", "submit --master"]);
    page.has_not(&[REFRESH, "start-worker.sh"]);

    let running = cluster.submit("daily report", 3);
    cluster.grant();
    let waiting = cluster.submit("too big", 9);
    cluster.grant();
    let waiting_too = cluster.submit("behind it", 1);
    let page = cluster.get("/").await;
    page.has(&[
        REFRESH,
        "host-one:7079",
        "just now",
        "3 / 3",
        "1 / 9",
        "ana",
        &format!(r#"href="/app/{running}""#),
        &format!(r#"href="/app/{waiting}""#),
        "daily report",
        "Waiting, 1st in queue",
        "4 / 4",
        "4 GiB",
    ]);
    page.has(&[waiting_too.as_str(), "#1"]);
    page.has_not(&["Ready", TOKEN, "conf-secret", "style=", "<script>"]);
}

#[tokio::test]
async fn the_overview_tells_of_certificates_before_they_end() {
    let authority = Authority::new("masters", Validity::days(3650)).unwrap();
    let roots = Roots::from_pem(authority.certificate().as_bytes()).unwrap();
    for (days, told) in [(RENEW_DAYS - 1, true), (RENEW_DAYS + 1, false)] {
        let issued = authority.issue(&[MASTERS_NAME], Validity::days(days)).unwrap();
        let own = Identity::from_pem(issued.certificate.as_bytes(), issued.key.as_bytes()).unwrap();
        let certificate = Some(OwnCertificate::new(&own, &roots, MASTERS_NAME).unwrap());
        let cluster = Cluster::new();
        let (_publisher, published) = watch::channel(cluster.published());
        let router = router(WebContext { certificate, ..cluster.context(published) });
        let response = router.oneshot(request(Method::GET, "/", "127.0.0.1:8080")).await.unwrap();
        let page = to_bytes(response.into_body(), usize::MAX).await.unwrap();
        let page = String::from_utf8(page.to_vec()).unwrap();
        assert_eq!(page.contains("certificates end within 60 days"), told, "{days}");
    }
}

#[tokio::test]
async fn finished_applications_stay_and_stop_the_reloading() {
    let mut cluster = Cluster::new();
    cluster.worker("one", 4, 4096);
    let id = cluster.submit("fails", 1);
    cluster.grant();
    let message = "report.sql:3:7: no such table\nhint: check the name".to_owned();
    let at_ms = cluster.now_ms + 2500;
    cluster.apply(Command::FinishApplication { application: id.clone(), success: false, message, at_ms });
    let page = cluster.get("/").await;
    page.has(&["Finished applications", "failed", "report.sql:3:7: no such table", "2.5 s"]);
    page.has_not(&[REFRESH, "hint: check", "Active applications"]);
    let page = cluster.get(&format!("/app/{id}")).await;
    page.has(&["How it ended", "hint: check the name"]);
    page.has_not(&[REFRESH]);
}

#[tokio::test]
async fn an_application_page_shows_why_executors_jobs_and_tasks() {
    let mut cluster = Cluster::new();
    cluster.worker("one", 2, 4096);
    let id = cluster.submit("wants more", 5);
    cluster.grant();
    let executor = ProcessId::Executor(firesteel_common::ExecutorId {
        application: id.clone(),
        number: *cluster.state.application(&id).unwrap().executors.keys().next().unwrap(),
    });
    cluster.apply(Command::ProcessEnded {
        process: executor,
        state: firesteel_common::ExecutorState::Failed,
        end: ProcessEnd::Signaled { signal: 9 },
        at_ms: cluster.now_ms + 1000,
    });
    cluster.grant();
    let path = format!("/app/{id}");
    cluster.get(&path).await.has(&["The driver has not reported yet"]);
    cluster.progress(&id, 450);
    let page = cluster.get(&path).await;
    assert_eq!(page.status, StatusCode::OK);
    page.has(&[
        REFRESH,
        "Why it waits",
        "of 5",
        "SIGKILL",
        "host-one",
        "12,345 rows",
        "started again once",
        r#"<p class="notice">out of reach "#,
        "1 done, 449 running",
        &format!(r#"href="{path}/statement/4""#),
    ]);

    let job = cluster.get(&format!("{path}/statement/4")).await;
    job.has(&["1 done, 449 running", "When they ran", &format!(r#"href="{path}/statement/4/stage/2""#)]);
    let stage = format!("{path}/statement/4/stage/2");
    let first = cluster.get(&stage).await;
    first.has(&["tasks 1 to 200 of 450", "1.5 s", "page=1", "How evenly they run", "95 % within"]);
    let last = cluster.get(&format!("{stage}?page=99")).await;
    last.has(&["tasks 401 to 450 of 450", "page=1"]);
    last.has_not(&["after →"]);
    let done = cluster.get(&format!("{stage}?state=succeeded&sort=duration")).await;
    done.has(&[&format!(r#"href="{stage}/task/0""#)]);
    done.has_not(&["tasks 1 to", r#"id="task-1""#]);
    cluster.get(&format!("{stage}/task/0")).await.has(&["succeeded", "1.5 s", "Attempts"]);
    for (missing, text) in [
        (format!("{path}/statement/10"), "No such statement"),
        (format!("{path}/statement/4/stage/9"), "No such stage"),
        (format!("{stage}/task/999"), "No such task"),
    ] {
        let page = cluster.get(&missing).await;
        assert_eq!(page.status, StatusCode::NOT_FOUND, "{missing}");
        page.has(&[text]);
    }
    let odd = cluster.get(&format!("{path}/statement/x")).await;
    assert_eq!(odd.status, StatusCode::BAD_REQUEST);
}

#[tokio::test]
async fn hostile_text_is_inert_everywhere() {
    let mut cluster = Cluster::new();
    cluster.worker("one", 2, 4096);
    let id = cluster.submit(HOSTILE, 1);
    cluster.grant();
    cluster.progress(&id, 2);
    let at_ms = cluster.now_ms;
    let app = format!("/app/{id}");
    for path in
        ["/".to_owned(), app.clone(), format!("{app}/statement/4"), format!("{app}/statement/4/stage/2")]
    {
        let page = cluster.get(&path).await;
        page.has(&["&lt;script&gt;alert(1)&lt;/script&gt;&quot;"]);
        page.has_not(&["<script>", "alert(1)</"]);
        assert_eq!(page.body.matches("<script").count(), 1, "but our own");
        let policy = page.headers[header::CONTENT_SECURITY_POLICY].to_str().unwrap();
        assert!(policy.starts_with("default-src 'none'") && !policy.contains("unsafe"), "{policy}");
    }
    let message = HOSTILE.to_owned();
    cluster.apply(Command::FinishApplication { application: id.clone(), success: false, message, at_ms });
    for path in ["/".to_owned(), format!("/app/{id}")] {
        cluster.get(&path).await.has_not(&["<script>"]);
    }
    for path in ["/app/%3Cscript%3Ealert(1)", "/%3Cscript%3E"] {
        let page = cluster.get(path).await;
        assert_eq!(page.status, StatusCode::NOT_FOUND);
        page.has_not(&["<script>"]);
    }
}

#[tokio::test]
async fn ids_may_be_shortened_and_unknown_ones_are_not_found() {
    let mut cluster = Cluster::new();
    let id = cluster.submit("a", 1);
    let short = id.as_str().rsplit('-').next().unwrap();
    let redirect = cluster.get(&format!("/app/{short}")).await;
    assert_eq!(redirect.status, StatusCode::TEMPORARY_REDIRECT);
    assert_eq!(redirect.headers[header::LOCATION], format!("/app/{id}").as_str());
    for (path, text) in [("/app/app-0", "No such application"), ("/elsewhere", "No such page")] {
        let page = cluster.get(path).await;
        assert_eq!(page.status, StatusCode::NOT_FOUND, "{path}");
        page.has(&[text, r#"<a href="/">"#]);
        assert!(page.headers.contains_key(header::CONTENT_SECURITY_POLICY));
    }
}

#[tokio::test]
async fn forged_hosts_and_writes_are_refused() {
    let mut cluster = Cluster::new();
    let id = cluster.submit("private", 1);
    for path in ["/", "/json/", "/metrics", "/healthz", &format!("/app/{id}")] {
        let answer = cluster.ask(request(Method::GET, path, "evil.example:8080")).await;
        assert_eq!(answer.status, StatusCode::MISDIRECTED_REQUEST, "{path}");
        answer.has(&["http://127.0.0.1:8080"]);
        answer.has_not(&["private"]);
        for method in [Method::POST, Method::DELETE, Method::PUT, Method::OPTIONS] {
            let answer = cluster.ask(request(method, path, "localhost:8080")).await;
            assert_eq!(answer.status, StatusCode::METHOD_NOT_ALLOWED, "{path}");
        }
    }
    let none = Request::builder().uri("/").body(Body::empty()).unwrap();
    assert_eq!(cluster.ask(none).await.status, StatusCode::BAD_REQUEST);
    let absolute = request(Method::GET, "http://evil.example/", "127.0.0.1");
    assert_eq!(cluster.ask(absolute).await.status, StatusCode::MISDIRECTED_REQUEST);
    let mut twice = request(Method::GET, "/", "127.0.0.1");
    twice.headers_mut().append(header::HOST, "evil.example".parse().unwrap());
    assert_eq!(cluster.ask(twice).await.status, StatusCode::BAD_REQUEST);
    let head = cluster.ask(request(Method::HEAD, "/", "localhost")).await;
    assert_eq!((head.status, head.body.as_str()), (StatusCode::OK, ""));
}

#[tokio::test]
async fn every_answer_is_guarded_and_assets_are_cached() {
    let cluster = Cluster::new();
    for path in ["/", "/json/", "/metrics", "/healthz", "/readyz", "/nothing"] {
        let headers = cluster.get(path).await.headers;
        assert_eq!(headers[header::CONTENT_SECURITY_POLICY], CONTENT_SECURITY_POLICY, "{path}");
        assert_eq!(headers[header::X_CONTENT_TYPE_OPTIONS], "nosniff");
        assert_eq!(headers[header::REFERRER_POLICY], "same-origin");
        assert_eq!(headers[header::CACHE_CONTROL], "no-store");
    }
    cluster.get("/").await.has(&[assets::style_url(), assets::icon_url()]);
    for (url, content_type) in [(assets::style_url(), "text/css"), (assets::icon_url(), "image/svg+xml")] {
        let asset = cluster.get(url).await;
        assert_eq!(asset.status, StatusCode::OK);
        assert!(asset.headers[header::CONTENT_TYPE].to_str().unwrap().starts_with(content_type));
        assert!(asset.headers[header::CACHE_CONTROL].to_str().unwrap().contains("immutable"));
        // A page renders without the internet.
        for outside in ["@import", "url(", "//fonts", "https:"] {
            assert!(!asset.body.contains(outside), "{outside} in {url}");
        }
    }
    let missing = cluster.get("/assets/style-00000000.css").await;
    assert_eq!(missing.status, StatusCode::NOT_FOUND);
    assert_eq!(missing.headers[header::CACHE_CONTROL], "no-store");
}

/// Field names and JSON types of the Spark master's document.
#[tokio::test]
async fn the_json_has_sparks_shape() {
    let mut cluster = Cluster::new();
    let worker = cluster.worker("one", 4, 4096);
    let app = cluster.submit("t.py", 2);
    cluster.grant();
    let killed = cluster.submit("k", 1);
    let at_ms = cluster.now_ms + 10;
    cluster.apply(Command::KillApplication { application: killed.clone(), by: "ana".into(), at_ms });
    let answer = cluster.get("/json/").await;
    assert_eq!(answer.headers[header::CONTENT_TYPE], "application/json");
    answer.has_not(&[TOKEN, "conf-secret"]);
    let json: Value = serde_json::from_str(&answer.body).unwrap();

    let reference: Value = serde_json::from_str(
        r#"{"url":"","workers":[{"id":"","host":"","port":0,"webuiaddress":"","cores":0,"coresused":0,"coresfree":0,
        "memory":0,"memoryused":0,"memoryfree":0,"resources":{},"resourcesused":{},"resourcesfree":{},"state":"",
        "lastheartbeat":0}],"aliveworkers":0,"cores":0,"coresused":0,"memory":0,"memoryused":0,"resources":[{}],
        "resourcesused":[{}],"activeapps":[{"id":"","starttime":0,"name":"","cores":0,"user":"","memoryperexecutor":0,
        "memoryperslave":0,"resourcesperexecutor":[],"resourcesperslave":[],"submitdate":"","state":"","duration":0}],
        "completedapps":[],"activedrivers":[],"completeddrivers":[],"status":""}"#,
    )
    .unwrap();
    fn same_shape(ours: &Value, theirs: &Value, at: &str) {
        match (ours, theirs) {
            (Value::Object(a), Value::Object(b)) => {
                assert!(a.keys().eq(b.keys()), "{at}: {:?} and {:?}", a.keys(), b.keys());
                a.iter().for_each(|(key, value)| same_shape(value, &b[key], &format!("{at}.{key}")));
            }
            (Value::Array(a), Value::Array(b)) => {
                let model = b.first();
                a.iter().for_each(|value| {
                    if let Some(model) = model {
                        same_shape(value, model, at);
                    }
                });
            }
            (Value::Number(a), Value::Number(_)) => assert!(a.is_u64(), "{at}"),
            (a, b) => assert_eq!(std::mem::discriminant(a), std::mem::discriminant(b), "{at}"),
        }
    }
    same_shape(&json, &reference, "");
    assert_eq!(json["url"], "firesteel://127.0.0.1:7077");
    assert_eq!(json["status"], "ALIVE");
    assert_eq!(json["workers"][0]["id"], worker.as_str());
    assert_eq!(json["workers"][0]["state"], "ALIVE");
    assert!(json["workers"][0]["lastheartbeat"].as_u64().unwrap() > cluster.now_ms);
    let totals =
        ["aliveworkers", "cores", "coresused", "memory", "memoryused"].map(|k| json[k].as_u64().unwrap());
    assert_eq!(totals, [1, 4, 2, 4096, 2048]);
    assert_eq!(json["activeapps"][0]["id"], app.as_str());
    assert_eq!(json["activeapps"][0]["state"], "RUNNING");
    assert_eq!(json["completedapps"][0]["id"], killed.as_str());
    assert_eq!(json["completedapps"][0]["duration"], 10);
}

/// Every line is a comment or `name{labels} number`, every sample has HELP and TYPE before it, none comes twice.
#[tokio::test]
async fn the_metrics_parse() {
    let mut cluster = Cluster::new();
    cluster.worker("one", 4, 4096);
    cluster.submit(HOSTILE, 2);
    cluster.grant();
    let answer = cluster.get("/metrics").await;
    assert!(answer.headers[header::CONTENT_TYPE].to_str().unwrap().starts_with("text/plain; version=0.0.4"));
    let mut described = std::collections::BTreeSet::new();
    let mut samples = std::collections::BTreeMap::new();
    for line in answer.body.lines() {
        if let Some(help) = line.strip_prefix("# HELP ") {
            let (name, text) = help.split_once(' ').unwrap();
            assert!(!text.is_empty() && described.insert(name.to_owned()), "{line}");
        } else if let Some(kind) = line.strip_prefix("# TYPE ") {
            let (name, kind) = kind.split_once(' ').unwrap();
            assert!(described.contains(name) && matches!(kind, "gauge" | "counter"), "{line}");
            assert_eq!(kind == "counter", name.ends_with("_total"), "{line}");
        } else {
            let (series, value) = line.rsplit_once(' ').unwrap();
            let name = series.split('{').next().unwrap();
            assert!(described.contains(name), "{line}");
            assert!(
                name.bytes().all(|b| b.is_ascii_lowercase() || b.is_ascii_digit() || b == b'_'),
                "{line}"
            );
            let value: f64 = value.parse().unwrap();
            assert_eq!(samples.insert(series.to_owned(), value), None, "{line}");
        }
    }
    let expect = [
        (r#"firesteel_workers{status="alive"}"#, 1.0),
        (r#"firesteel_workers{status="dead"}"#, 0.0),
        ("firesteel_cluster_cores", 4.0),
        ("firesteel_cluster_cores_used", 2.0),
        ("firesteel_cluster_memory_bytes", 4_294_967_296.0),
        ("firesteel_cluster_memory_used_bytes", 2_147_483_648.0),
        (r#"firesteel_applications{state="running"}"#, 1.0),
        (r#"firesteel_applications{state="killed"}"#, 0.0),
        (r#"firesteel_executors{state="running"}"#, 2.0),
        ("firesteel_queue_depth", 0.0),
        ("firesteel_executors_missing", 0.0),
        ("firesteel_applications_submitted_total", 1.0),
        (r#"firesteel_launches_total{kind="executor"}"#, 0.0),
        ("firesteel_history_applications", 0.0),
        ("firesteel_raft_term", 4.0),
        ("firesteel_raft_is_leader", 1.0),
        ("firesteel_raft_applied_index", cluster.index as f64),
        (concat!(r#"firesteel_build_info{version=""#, env!("CARGO_PKG_VERSION"), r#""}"#), 1.0),
    ];
    for (series, value) in expect {
        assert_eq!(samples.get(series), Some(&value), "{series}");
    }
    assert!(samples["process_resident_memory_bytes"] > 1e6);
    assert!(samples["process_start_time_seconds"] > 1.7e9);
    answer.has_not(&["app-", "script"]);
}

#[tokio::test]
async fn readiness_needs_a_leader_and_an_up_to_date_state() {
    let mut cluster = Cluster::new();
    assert_eq!(cluster.get("/healthz").await.status, StatusCode::OK);
    assert_eq!(cluster.get("/readyz").await.status, StatusCode::OK);
    let cases: [(Option<u64>, bool, u64, bool); 5] = [
        (None, false, 0, false),
        (Some(7), false, 0, false),
        (Some(7), true, 1, false),
        (Some(8), false, 3, false),
        (Some(8), false, 0, true),
    ];
    for (leader_id, leader, lag, ready) in cases {
        (cluster.leader_id, cluster.leader, cluster.lag) = (leader_id, leader, lag);
        let expected = if ready { StatusCode::OK } else { StatusCode::SERVICE_UNAVAILABLE };
        assert_eq!(cluster.get("/readyz").await.status, expected, "{leader_id:?} {leader} {lag}");
        assert_eq!(cluster.get("/healthz").await.status, StatusCode::OK);
    }
}

#[tokio::test]
async fn a_master_that_does_not_lead_says_so() {
    let mut cluster = Cluster::new();
    (cluster.leader_id, cluster.leader) = (Some(8), false);
    cluster.get("/").await.has(&["This master follows", "follower"]);
    let status = |body: &str| serde_json::from_str::<Value>(body).unwrap()["status"].clone();
    assert_eq!(status(&cluster.get("/json").await.body), "STANDBY");
    cluster.leader_id = None;
    cluster.get("/").await.has(&["no leader", "nothing can be submitted"]);
    assert_eq!(status(&cluster.get("/json").await.body), "RECOVERING");
}

#[tokio::test]
async fn the_masters_are_shown_once_there_are_several() {
    let mut cluster = Cluster::new();
    cluster.get("/").await.has_not(&["Behind"]);
    cluster.three_masters(90, None);
    let page = cluster.get("/").await;
    page.has(&["Masters", "http://10.0.0.8:8080", "silent", ">10<", "No master may be lost now"]);
    cluster
        .get("/metrics")
        .await
        .has(&["firesteel_raft_member_lag_entries{member=\"8\"} 10", "firesteel_raft_voters 3"]);

    // Seen from a follower, with a way to the leader.
    cluster.leader = false;
    cluster.leader_id = Some(8);
    cluster.members =
        MembersView { leading: false, leader_id: Some(8), peers: Default::default(), ..cluster.members };
    cluster.get("/").await.has(&["This master follows", "href=\"http://10.0.0.8:8080\"", "the leader knows"]);
    cluster.members.quorum = false;
    cluster.get("/").await.has(&["nothing can be submitted"]);
}
