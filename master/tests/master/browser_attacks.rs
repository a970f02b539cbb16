//! What a hostile site, a hostile name for this host and hostile text can do in a browser: nothing.

use crate::browser::open_live;
use crate::harness::{FakeLogs, FakeWorker, Master, client_spec, cluster_spec};
use axum::Router;
use axum::response::Html;
use axum::routing::get;
use firesteel_proto::v1;
use firesteel_tests::chromium::{Browser, Look, program};
use tokio::net::TcpListener;

const SCRIPTED: Look = Look { dark: false, width: 1280, script: true };

/// A site of somebody else, with this page: its origin. It lives as long as the test.
async fn site(page: String) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let port = listener.local_addr().unwrap().port();
    let pages = Router::new().route("/", get(|| async move { Html(page) }));
    tokio::spawn(async move { axum::serve(listener, pages).await.unwrap() });
    format!("http://evil.example:{port}")
}

#[tokio::test]
async fn another_site_neither_acts_nor_reads_nor_frames() {
    let Some(program) = program("forged requests in a browser") else { return };
    let master = Master::start_patient().await;
    let ui = master.ui_url().to_owned();
    let submitted = master.submit(client_spec(1)).await.unwrap();
    // Without it the application fails after a minute.
    let _driver = master.driver(&submitted).await.unwrap();
    let app = submitted.application_id;
    let kill = format!("{ui}/app/{app}/kill");
    let evil = site(format!(
        "<!doctype html><title>You have won</title>
         <form method=post action='{kill}'><button>Take your prize</button></form>
         <form method=post action='{ui}/v1/submissions/kill/{app}' enctype=text/plain><button>Or this one</button></form>
         <script>
           const read = (url, how) => fetch(url, how).then((answer) => answer.text(), () => 'refused');
         </script>"
    ))
    .await;
    let mut browser = Browser::start(&program).await;
    browser.look(SCRIPTED).await;

    for prize in ["Take your prize", "Or this one"] {
        browser.open(&evil).await;
        browser.follow(prize).await;
        let said = browser.eval("document.body.innerText").await;
        assert!(said.as_str().unwrap().contains("not sent from one of these pages"), "{prize}: {said}");
    }
    browser.open(&evil).await;
    let read = browser.eval(&format!("read('{ui}/app/{app}', {{ credentials: 'include' }})")).await;
    assert_eq!(read, "refused", "a page is not read");
    let blind = format!("read('{kill}', {{ method: 'POST', mode: 'no-cors', credentials: 'include' }})");
    browser.eval(&blind).await;
    let asked_for =
        format!("read('{kill}', {{ method: 'POST', headers: {{ 'content-type': 'application/json' }} }})");
    assert_eq!(browser.eval(&asked_for).await, "refused");

    // Neither in a frame, where clicks could be stolen, nor as a script or a picture.
    browser
        .eval(&format!(
            "new Promise((done) => {{
            const frame = document.createElement('iframe');
            frame.onload = () => done(0);
            frame.src = '{ui}/app/{app}/kill';
            document.body.append(frame);
        }})"
        ))
        .await;
    let complaints = browser.complaints(&evil).join("\n");
    assert!(complaints.contains("frame-ancestors 'none'"), "{complaints}");
    let icon = firesteel_master::web::assets::icon_url();
    let shown = format!(
        "new Promise((done) => {{
            const picture = new Image();
            picture.onload = () => done('shown');
            picture.onerror = () => done('refused');
            picture.src = '{ui}{icon}';
        }})"
    );
    assert_eq!(browser.eval(&shown).await, "refused");
    assert_ne!(master.status(&app).await.state(), v1::ApplicationState::Killed);

    // A name of the attacker's that leads here (DNS rebinding).
    let port = ui.rsplit(':').next().unwrap();
    browser.open(&format!("http://rebound.example:{port}/app/{app}")).await;
    let said = browser.eval("document.documentElement.innerText").await;
    let said = said.as_str().unwrap();
    assert!(said.contains("does not answer to that host name") && !said.contains(&app), "{said}");

    // The same act from our own page is done.
    browser.open(&kill).await;
    browser.follow("Kill it").await;
    assert_eq!(master.status(&app).await.state(), v1::ApplicationState::Killed);
    browser.close().await;
    master.stop().await;
}

/// Breaks out of attributes, text areas and preformatted text, if anything lets it.
const HOSTILE: &str = "</pre></textarea></title>\"'><img src=/x onerror=alert(1)><script>alert(2)</script><svg onload=alert(3)>&amp;";

/// What only markup in the text could have made.
const MADE: &str =
    "document.querySelectorAll('[onerror], [onload], [src=\"/x\"], main script, svg[onload]').length";

fn hostile_progress() -> v1::Progress {
    let text = || HOSTILE.to_owned();
    let failed = i32::from(v1::TaskState::Failed);
    let attempt = v1::AttemptProgress { state: failed, error: text(), ..Default::default() };
    let task = v1::TaskProgress {
        state: failed,
        started_ms: 1,
        ended_ms: 900,
        attempts: 1,
        chain: vec![attempt],
        ..Default::default()
    };
    let stage = v1::StageProgress {
        id: 1,
        description: text(),
        task_count: 1,
        tasks: vec![task],
        ..Default::default()
    };
    let job = v1::JobProgress {
        id: 1,
        description: text(),
        statement: text(),
        plan: text(),
        error: text(),
        mode: text(),
        state: failed,
        started_ms: 1,
        ended_ms: 999,
        stages: vec![stage],
        ..Default::default()
    };
    v1::Progress {
        jobs: vec![job],
        at_ms: 1000,
        notices: vec![text()],
        cached: Vec::new(),
        console: None,
        ..Default::default()
    }
}

#[tokio::test]
async fn hostile_text_is_text_on_every_page() {
    let Some(program) = program("hostile text in a browser") else { return };
    let master = Master::start_patient().await;
    let ui = master.ui_url().to_owned();
    let logs = FakeLogs::serve().await;
    logs.put(&format!("first\n{HOSTILE}\nlast\n"));
    let axis =
        v1::SandboxAxis { axis: HOSTILE.into(), state: "OFF".into(), reason: HOSTILE.into(), best: false };
    let sandbox = v1::Sandbox { label: HOSTILE.into(), axes: vec![axis], ..Default::default() };
    let mut worker = FakeWorker::attach_with(&master, "worker-1", 1, logs.port, Some(sandbox)).await.unwrap();
    let hash = master.upload(HOSTILE.as_bytes()).await.unwrap();
    let spec = v1::ApplicationSpec {
        name: HOSTILE.into(),
        user: HOSTILE.into(),
        resource: HOSTILE.into(),
        conf: [("datafusion.execution.batch_size".to_owned(), HOSTILE.to_owned())].into(),
        ..cluster_spec(&hash)
    };
    let submitted = master.submit(spec).await.unwrap();
    let id = &submitted.application_id;
    worker.until(|a| !a.processes.is_empty()).await;
    worker.report(&[(id, "driver-0", v1::ExecutorState::Running)]).await;
    let driver = master.driver(&submitted).await.unwrap();
    driver.progress(hostile_progress()).await;
    let mut watch = master.watch(id).await.unwrap();
    master.until(&mut watch, |status| status.progress.is_some()).await;

    let mut browser = Browser::start(&program).await;
    browser.look(SCRIPTED).await;
    let app = format!("/app/{id}");
    let job = format!("{app}/statement/2");
    let live = [
        "/".to_owned(),
        "/apps".into(),
        app.clone(),
        job.clone(),
        format!("{job}/stage/1"),
        format!("{job}/stage/1/task/0"),
        format!("/sql/{id}"),
        "/workers".into(),
        "/worker/worker-1".into(),
        "/usage?by=user".into(),
        "/usage?by=application".into(),
        "/events".into(),
    ];
    let query: String = url::form_urlencoded::byte_serialize(HOSTILE.as_bytes()).collect();
    let still = [
        format!("{app}/kill"),
        format!("{app}/log/driver-0?stream=stdout"),
        format!("{app}/log/driver-0?q={query}"),
        format!("/apps?q={query}&user={query}&state={query}"),
    ];
    for (path, is_live) in live.iter().map(|p| (p, true)).chain(still.iter().map(|p| (p, false))) {
        match is_live {
            true => open_live(&mut browser, &format!("{ui}{path}")).await,
            false => browser.open(&format!("{ui}{path}")).await,
        }
        assert_eq!(browser.eval(MADE).await, 0, "{path}");
        assert_eq!(browser.complaints(&ui), Vec::<String>::new(), "{path}");
        let shown = browser.eval("[document.body.innerText, ...[...document.querySelectorAll('input')].map((i) => i.value)].join(' ')");
        assert!(
            shown.await.as_str().unwrap().contains("<img src=/x onerror=alert(1)>"),
            "it is shown on {path}"
        );
    }
    for path in [
        format!("/nothing/{query}"),
        format!("/app/{query}"),
        format!("/login?next={query}"),
        format!("/worker/{query}"),
    ] {
        browser.open(&format!("{ui}{path}")).await;
        assert_eq!(browser.eval(MADE).await, 0, "{path}");
    }
    let script = "document.querySelector('#script').value";
    browser.open(&format!("{ui}/sql")).await;
    browser.write("#script", HOSTILE).await;
    browser.eval("document.querySelector('[name=memory]').value = 'much'; 0").await;
    browser.follow("Run").await;
    assert_eq!(browser.eval(script).await, HOSTILE, "what was written is kept");
    assert_eq!(browser.eval(MADE).await, 0);

    // As it comes while the page is open, and as a message at the end.
    open_live(&mut browser, &format!("{ui}{app}")).await;
    master.finish_with(&submitted, false, HOSTILE, None).await.unwrap();
    browser.until("document.querySelector('.final')?.innerText.includes('<img src=/x')").await;
    assert_eq!(browser.eval(MADE).await, 0);
    assert_eq!(browser.complaints(&ui), Vec::<String>::new());
    browser.close().await;
    drop((driver, worker));
    master.stop().await;
    logs.stop().await;
}
