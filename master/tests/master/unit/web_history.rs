use crate::shown_cluster::Cluster;
use axum::body::Body;
use axum::http::{Request, header};
use firesteel_common::ApplicationId;
use firesteel_master::artifacts::Artifacts;
use firesteel_master::history::History;
use firesteel_master::web::history::application_in;
use firesteel_master::web::{WebContext, router};
use firesteel_master_core::Command;
use tokio::sync::watch;
use tower::ServiceExt;

#[test]
fn applications_are_found_in_addresses() {
    assert_eq!(application_in("/app/app-1"), Some("app-1"));
    assert_eq!(application_in("/app/0001/job/3"), Some("0001"));
    assert_eq!(application_in("/api/v1/applications/app-1/jobs"), Some("app-1"));
    for none in ["/", "/app", "/app/", "/api/v1/applications", "/api/v1/applications/"] {
        assert_eq!(application_in(none), None, "{none}");
    }
}

#[tokio::test]
async fn a_page_has_the_statements_although_the_record_is_made_while_it_is_asked_for() {
    fn record(cluster: &mut Cluster, id: &ApplicationId) {
        let (application, at_ms) = (id.clone(), cluster.now_ms);
        cluster.apply(Command::RecordApplication { application, sha256: "0".repeat(64), bytes: 1, at_ms });
        cluster.soft.forget_progress(id);
    }

    let mut cluster = Cluster::new();
    let [earlier, id] = ["nightly"; 2].map(|name| cluster.submit(name, 1));
    for application in [earlier.clone(), id.clone()] {
        cluster.progress(&application, 2);
        let (message, at_ms) = (String::new(), cluster.now_ms);
        cluster.apply(Command::FinishApplication { application, success: true, message, at_ms });
    }
    record(&mut cluster, &earlier);

    let directory = tempfile::tempdir().unwrap();
    let history = Some(History::new(Artifacts::open(directory.path()).await.unwrap()));
    let (publisher, published) = watch::channel(cluster.published());
    let router = router(WebContext { history, ..cluster.context(published) });
    let request = Request::get(format!("/app/{id}")).header(header::HOST, "127.0.0.1:8080");
    // The request waits for the disk to load the earlier run's record, and the other one is made meanwhile.
    let (response, ()) = tokio::join!(router.oneshot(request.body(Body::empty()).unwrap()), async {
        record(&mut cluster, &id);
        publisher.send_replace(cluster.published());
    });
    let page = axum::body::to_bytes(response.unwrap().into_body(), usize::MAX).await.unwrap();
    let page = String::from_utf8_lossy(&page);
    assert!(page.contains(&format!("/app/{id}/statement/4")), "{page}");
}
