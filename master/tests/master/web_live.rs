//! Streams of a page's parts, and the pages of a large cluster.

use crate::demo::Demo;
use crate::shown_cluster::Cluster;
use axum::body::Body;
use axum::http::{Request, StatusCode, header};
use firesteel_master::web::router;
use firesteel_proto::v1::{JobProgress, Progress, StageProgress, TaskProgress, TaskState};
use serde_json::Value;
use std::time::Duration;
use tokio::sync::watch;
use tokio_stream::StreamExt;
use tower::ServiceExt;

const DEADLINE: Duration = Duration::from_secs(20);

fn get(path: &str) -> Request<Body> {
    Request::get(path).header(header::HOST, "127.0.0.1:8080").body(Body::empty()).unwrap()
}

/// Events of a stream, one by one.
struct Events {
    body: axum::body::BodyDataStream,
    text: String,
}

impl Events {
    fn of(body: Body) -> Self {
        Self { body: body.into_data_stream(), text: String::new() }
    }

    /// The name and the data of the next; `None` at the end.
    async fn next(&mut self) -> Option<(String, Value)> {
        loop {
            if let Some((event, rest)) = self.text.split_once("\n\n") {
                let field = |name: &str| {
                    event.lines().find_map(|line| line.strip_prefix(name)).unwrap_or_default().trim()
                };
                let parsed = (field("event:").to_owned(), serde_json::from_str(field("data:")).unwrap());
                self.text = rest.to_owned();
                return Some(parsed);
            }
            let piece = tokio::time::timeout(DEADLINE, self.body.next()).await.expect("something comes")?;
            self.text.push_str(std::str::from_utf8(&piece.unwrap()).unwrap());
        }
    }

    /// The html of the part, as soon as it holds `text`.
    async fn until(&mut self, name: &str, text: &str) {
        loop {
            let (event, data) = self.next().await.expect("the stream goes on");
            let parts = data["parts"].as_array().cloned().unwrap_or_default();
            let held = |part: &Value| part["name"] == name && part["html"].as_str().unwrap().contains(text);
            if event == "parts" && parts.iter().any(held) {
                return;
            }
        }
    }
}

#[tokio::test]
async fn a_stream_says_everything_once_and_then_what_changes() {
    let mut demo = Demo::new();
    let (published, receiver) = watch::channel(demo.cluster.published());
    let context = demo.cluster.context(receiver);
    let stopping = context.stopping.clone();
    let response = router(context).oneshot(get("/live?page=%2Fapps%3Fstate%3Dactive")).await.unwrap();
    assert_eq!(response.headers()[header::CONTENT_TYPE], "text/event-stream");
    let mut events = Events::of(response.into_body());
    let (first, data) = events.next().await.unwrap();
    assert!(first == "hello" && data["assets"].as_str().unwrap().starts_with("/assets/live-"));
    let (_, data) = events.next().await.unwrap();
    let names: Vec<_> = data["parts"].as_array().unwrap().iter().map(|part| part["name"].clone()).collect();
    assert_eq!(names, ["head", "filter", "table"]);
    demo.cluster.submit("just arrived", 1);
    published.send_replace(demo.cluster.published());
    events.until("table", "just arrived").await;
    stopping.cancel();
    while events.next().await.is_some() {}
}

#[tokio::test]
async fn what_does_not_change_is_no_stream() {
    let demo = Demo::new();
    let (_published, receiver) = watch::channel(demo.cluster.published());
    let pages = router(demo.cluster.context(receiver));
    let kill = format!("/live?page=/app/{}/kill", demo.running);
    for path in [
        "/live?page=/sql",
        "/live?page=/nothing",
        "/live?page=%20",
        "/live?page=/live",
        "/live?page=//x",
        &kill,
    ] {
        let response = pages.clone().oneshot(get(path)).await.unwrap();
        assert_eq!(response.status(), StatusCode::NOT_FOUND, "{path}");
    }
    let response = pages.oneshot(get("/live")).await.unwrap();
    assert_eq!(response.status(), StatusCode::BAD_REQUEST);
}

/// 1,000 applications, one of which has a stage of 10,000 tasks; and the pages that show them.
pub fn large() -> (Cluster, Vec<String>) {
    let mut cluster = Cluster::new();
    cluster.worker("one", 64, 1 << 20);
    let ids: Vec<_> = (0..1000).map(|n| cluster.submit(&format!("application {n}"), 1)).collect();
    cluster.grant();
    let task = |index: u32| TaskProgress {
        index,
        state: if index < 9000 { TaskState::Succeeded } else { TaskState::Running }.into(),
        executor: index % 16,
        started_ms: cluster.now_ms + u64::from(index),
        ended_ms: if index < 9000 {
            cluster.now_ms + u64::from(index) + 400 + u64::from(index % 97)
        } else {
            0
        },
        attempts: 1,
        ..Default::default()
    };
    let stage = StageProgress {
        id: 1,
        tasks: (0..10_000).map(task).collect(),
        task_count: 10_000,
        ..Default::default()
    };
    let state = TaskState::Running.into();
    let job = JobProgress { id: 1, state, stages: vec![stage], ..Default::default() };
    let progress = Progress {
        jobs: vec![job],
        at_ms: cluster.now_ms,
        notices: vec![],
        cached: Vec::new(),
        console: None,
        ..Default::default()
    };
    cluster.soft.set_progress(&ids[0], progress);
    let app = format!("/app/{}", ids[0]);
    let (job, stage) = (format!("{app}/statement/2"), format!("{app}/statement/2/stage/1"));
    (cluster, vec!["/".into(), "/apps".into(), "/usage".into(), "/events".into(), app, job, stage])
}

#[tokio::test]
async fn pages_of_a_large_cluster_stay_small() {
    let (cluster, paths) = large();
    let (_published, receiver) = watch::channel(cluster.published());
    let pages = router(cluster.context(receiver));
    for path in paths {
        let response = pages.clone().oneshot(get(&path)).await.unwrap();
        assert_eq!(response.status(), StatusCode::OK);
        let bytes = axum::body::to_bytes(response.into_body(), usize::MAX).await.unwrap().len();
        assert!(bytes < 1 << 20, "{path} has {bytes} bytes");
    }
}
