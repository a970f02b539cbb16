//! What is done from the pages, against a whole master.

use crate::harness::{FakeLogs, FakeWorker, Master, client_spec, cluster_spec};
use firesteel_proto::v1;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

const DEADLINE: Duration = Duration::from_secs(20);

struct Answer {
    status: u16,
    head: String,
    body: String,
}

/// One request of a plain client, which says only what it is told to say.
async fn ask(ui: &str, method: &str, path: &str, headers: &[(&str, &str)], body: &str) -> Answer {
    let host = ui.trim_start_matches("http://");
    let mut request = format!(
        "{method} {path} HTTP/1.1\r\nhost: {host}\r\nconnection: close\r\ncontent-length: {}\r\n",
        body.len()
    );
    for (name, value) in headers {
        request.push_str(&format!("{name}: {value}\r\n"));
    }
    request.push_str(&format!("\r\n{body}"));
    let mut text = String::new();
    let exchange = async {
        let mut stream = TcpStream::connect(host).await.unwrap();
        stream.write_all(request.as_bytes()).await.unwrap();
        stream.read_to_string(&mut text).await.unwrap();
    };
    tokio::time::timeout(DEADLINE, exchange).await.expect("an answer");
    let (head, body) = text.split_once("\r\n\r\n").unwrap();
    let status = head.split(' ').nth(1).unwrap().parse().unwrap();
    Answer { status, head: head.to_lowercase(), body: body.to_owned() }
}

#[tokio::test]
async fn a_kill_is_asked_for_and_done_only_by_our_own_form() {
    let master = Master::start().await;
    let ui = master.ui_url().to_owned();
    let submitted = master.submit(client_spec(1)).await.unwrap();
    let path = format!("/app/{}/kill", submitted.application_id);
    let page = ask(&ui, "GET", &path, &[], "").await;
    assert!(page.status == 200 && page.body.contains("Kill this application?"), "{}", page.body);
    assert!(page.body.contains(&format!("action=\"{path}\"")) && page.body.contains("method=\"post\""));

    for forged in [
        &[("origin", "http://evil.example")][..],
        &[("origin", "null"), ("sec-fetch-site", "cross-site")],
        &[("origin", ui.as_str()), ("sec-fetch-site", "same-site")],
    ] {
        let refused = ask(&ui, "POST", &path, forged, "").await;
        assert_eq!(refused.status, 403, "{forged:?}");
    }
    assert_eq!(ask(&ui, "GET", &path, &[], "").await.status, 200, "it still runs, or waits");
    let app = format!("/app/{}", submitted.application_id);
    let foreign = &[("origin", "http://evil.example")];
    assert_eq!(ask(&ui, "POST", &format!("{app}/hold"), foreign, "").await.status, 403);
    assert_eq!(ask(&ui, "POST", &format!("{app}/hold"), &[("origin", &ui)], "").await.status, 303);
    assert!(ask(&ui, "GET", &app, &[], "").await.body.contains("Resume"), "it is held");
    assert_eq!(ask(&ui, "POST", &format!("{app}/resume"), &[("origin", &ui)], "").await.status, 303);
    assert!(ask(&ui, "GET", &app, &[], "").await.body.contains("Hold"), "it waits again");
    let killed = ask(&ui, "POST", &path, &[("origin", &ui), ("sec-fetch-site", "same-origin")], "").await;
    assert_eq!(killed.status, 303);
    assert!(killed.head.contains(&format!("location: /app/{}", submitted.application_id)), "{}", killed.head);
    let status = master.status(&submitted.application_id).await;
    assert_eq!(status.state(), v1::ApplicationState::Killed);
    assert!(status.message.contains("anonymous"), "{}", status.message);
    let again = ask(&ui, "POST", &path, &[("origin", &ui)], "").await;
    assert_eq!(again.status, 409);
    assert_eq!(ask(&ui, "POST", "/app/app-0/kill", &[("origin", &ui)], "").await.status, 404);
    assert_eq!(ask(&ui, "POST", "/apps", &[("origin", &ui)], "").await.status, 405);
    master.stop().await;
}

#[tokio::test]
async fn a_worker_is_drained_and_takes_work_again() {
    let master = Master::start().await;
    let ui = master.ui_url().to_owned();
    let mut worker = FakeWorker::attach(&master, "worker-1", 1).await.unwrap();
    worker.next().await;
    let origin = [("origin", ui.as_str())];
    let forged = ask(&ui, "POST", "/worker/worker-1/drain", &[("origin", "null")], "").await;
    assert_eq!(forged.status, 403);
    assert!(ask(&ui, "GET", "/worker/worker-1/drain", &[], "").await.body.contains("Drain this worker?"));
    // A process keeps it from leaving at once.
    let submitted = master.submit(client_spec(1)).await.unwrap();
    worker.until(|a| a.processes.len() == 1).await;
    assert_eq!(ask(&ui, "POST", "/worker/worker-1/drain", &origin, "").await.status, 303);
    let page = ask(&ui, "GET", "/worker/worker-1", &[], "").await;
    assert!(
        page.body.contains("yes, 1 still run") && page.body.contains(&submitted.application_id),
        "{}",
        page.body
    );
    assert_eq!(ask(&ui, "POST", "/worker/worker-1/undrain", &origin, "").await.status, 303);
    assert!(ask(&ui, "GET", "/worker/worker-1", &[], "").await.body.contains("Drain …"));
    assert_eq!(ask(&ui, "GET", "/worker/worker-9", &[], "").await.status, 404);
    master.stop().await;
}

#[tokio::test]
async fn logs_come_through_the_master() {
    let master = Master::start().await;
    let ui = master.ui_url().to_owned();
    let logs = FakeLogs::serve().await;
    let mut worker = FakeWorker::attach_at(&master, "worker-1", 1, logs.port).await.unwrap();
    let hash = master.upload(b"SELECT 1").await.unwrap();
    let submitted = master.submit(cluster_spec(&hash)).await.unwrap();
    worker.until(|a| !a.processes.is_empty()).await;
    let path = format!("/app/{}/log/driver-0", submitted.application_id);
    let missing = ask(&ui, "GET", &path, &[], "").await;
    assert!(
        missing.body.contains("The log cannot be shown") && missing.body.contains("never run here"),
        "{}",
        missing.body
    );
    logs.put("first line\n<b>second</b> ERROR\nthird\n");
    let page = ask(&ui, "GET", &path, &[], "").await;
    assert!(page.body.contains("first line\n&lt;b&gt;second&lt;/b&gt; ERROR\nthird"), "{}", page.body);
    let found = ask(&ui, "GET", &format!("{path}?q=error"), &[], "").await;
    assert!(found.body.contains("&lt;b&gt;second") && !found.body.contains("first line"), "{}", found.body);
    let file = ask(&ui, "GET", &format!("{path}/raw?stream=stdout"), &[], "").await;
    assert!(file.body.contains("<b>second</b> ERROR"), "{}", file.body);
    assert!(file.head.contains("attachment; filename=") && file.head.contains("text/plain"), "{}", file.head);
    let followed = ask(&ui, "GET", &format!("{path}/follow?stream=stdout&offset=0"), &[], "").await;
    assert!(
        followed.body.contains("event: text") && followed.body.contains("event: end"),
        "{}",
        followed.body
    );
    for bad in ["/app/app-0/log/driver-0", &format!("/app/{}/log/other", submitted.application_id)] {
        assert_eq!(ask(&ui, "GET", bad, &[], "").await.status, 404, "{bad}");
    }
    drop(worker);
    master.stop().await;
    logs.stop().await;
}

/// What a browser sends when the console's form has been filled.
fn filled(form: &str) -> String {
    let hidden = |name: &str| {
        let (_, rest) = form.split_once(&format!("name=\"{name}\" value=\"")).unwrap();
        rest.split('"').next().unwrap()
    };
    format!(
        "script=SELECT+1%3B&executors=1&cores=1&memory=512m&output=csv&name=from+the+page&act=run&key={}&ticket={}",
        hidden("key"),
        hidden("ticket")
    )
}

#[tokio::test]
async fn a_form_that_has_stood_open_for_long_can_be_sent_again() {
    let master = Master::start().await;
    let ui = master.ui_url().to_owned();
    let headers = [("origin", ui.as_str()), ("content-type", "application/x-www-form-urlencoded")];
    let open = filled(&ask(&ui, "GET", "/sql", &[], "").await.body);
    // Meanwhile another one is submitted, ends and is forgotten.
    let other = filled(&ask(&ui, "GET", "/sql", &[], "").await.body);
    assert_eq!(ask(&ui, "POST", "/sql", &headers, &other).await.status, 303);
    master.kill(&master.list().await[0].application_id).await.unwrap();
    let cleared = ask(&ui, "POST", "/v1/submissions/clear", &headers, "").await;
    assert!(cleared.body.contains("1 forgotten"), "{}", cleared.body);

    let refused = ask(&ui, "POST", "/sql", &headers, &open).await;
    assert_eq!(refused.status, 400);
    assert!(
        refused.body.contains("too old") && refused.body.contains("SELECT 1;"),
        "it says why and keeps the script: {}",
        refused.body
    );
    assert_eq!(master.list().await.len(), 0);
    let again = ask(&ui, "POST", "/sql", &headers, &filled(&refused.body)).await;
    assert_eq!(again.status, 303, "{}", again.body);
    assert_eq!(master.list().await.len(), 1);
    master.stop().await;
}

#[tokio::test]
async fn a_script_from_the_console_is_submitted_once() {
    let master = Master::start().await;
    let ui = master.ui_url().to_owned();
    let body = filled(&ask(&ui, "GET", "/sql", &[], "").await.body);
    let from = |origin| [("origin", origin), ("content-type", "application/x-www-form-urlencoded")];
    let (headers, foreign) = (from(ui.as_str()), from("http://evil.example"));
    assert_eq!(ask(&ui, "POST", "/sql", &foreign, &body).await.status, 403, "from elsewhere");
    let submitted = ask(&ui, "POST", "/sql", &headers, &body).await;
    assert_eq!(submitted.status, 303, "{}", submitted.body);
    assert_eq!(ask(&ui, "POST", "/sql", &headers, &body).await.status, 303, "a second click");
    let apps = master.list().await;
    assert_eq!(apps.len(), 1);
    let spec = apps[0].spec.as_ref().unwrap();
    assert_eq!(
        (spec.name.as_str(), spec.output(), spec.deploy_mode()),
        ("from the page", v1::OutputFormat::Csv, v1::DeployMode::Cluster)
    );
    assert_eq!(master.artifact(&spec.artifact).await.unwrap(), b"SELECT 1;");
    let result = ask(&ui, "GET", &format!("/sql/{}", apps[0].application_id), &[], "").await;
    assert!(
        result.body.contains("There is none yet") && result.body.contains("Why it waits"),
        "{}",
        result.body
    );
    let wrong = ask(&ui, "POST", "/sql", &headers, "script=SELECT+%3Cb%3E&memory=much").await;
    assert_eq!(wrong.status, 400);
    assert!(
        wrong.body.contains("much") && wrong.body.contains("SELECT &lt;b&gt;"),
        "what was written is kept: {}",
        wrong.body
    );
    master.stop().await;
}

#[tokio::test]
async fn the_catalog_is_read_once_and_only_when_its_reader_asks() {
    let master = Master::start_with(&["--warehouse", "/tables"]).await;
    master.knows("the warehouse", |p| p.state.warehouse().location().is_some()).await;
    let (ui, path) = (master.ui_url().to_owned(), "/sql/catalog?database=shop&table=a%60b");
    for (method, header) in [
        ("GET", ("sec-fetch-site", "cross-site")),
        ("GET", ("sec-purpose", "prefetch")),
        ("HEAD", ("sec-fetch-site", "same-origin")),
    ] {
        assert_eq!(ask(&ui, method, path, &[header], "").await.status, 200);
    }
    assert_eq!(master.list().await, []);

    // There is no worker, so it waits.
    for _ in 0..2 {
        assert_eq!(ask(&ui, "GET", path, &[], "").await.status, 303);
    }
    let [app] = &master.list().await[..] else { panic!("a reload has started another") };
    let script = master.artifact(&app.spec.as_ref().unwrap().artifact).await.unwrap();
    assert!(String::from_utf8(script).unwrap().contains("SELECT * FROM `shop`.`a``b` LIMIT"));
    let follows = format!("/sql/{}/catalog?database=shop", app.application_id);
    assert!(ask(&ui, "GET", &format!("{follows}&table=a%60b"), &[], "").await.body.contains("Why it waits"));
    assert_eq!(ask(&ui, "GET", &follows, &[], "").await.status, 404);
    master.stop().await;
}
