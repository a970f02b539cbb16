//! Logging in and out with a browser, over TLS, and what each access is shown.

use crate::browser::{LIVE, open_live};
use crate::harness::{FakeWorker, client_spec};
use crate::security::Secured;
use firesteel_tests::chromium::{Browser, Look, program};

/// Everything on a page that only somebody who may operate can use.
const ACTS: &str = "[...document.querySelectorAll('form[method=post], a[href$=\"/kill\"], a[href$=\"/drain\"], a[href=\"/sql\"]')]
    .map((e) => e.outerHTML).join(' ')";

async fn log_in(browser: &mut Browser, secured: &Secured, name: &str) {
    let token = secured.user(name).token.unwrap();
    browser.write("#token", token.expose()).await;
    browser.follow("Log in").await;
}

#[tokio::test]
async fn a_page_leads_to_the_login_and_back_and_shows_what_the_reader_may_do() {
    let Some(program) = program("the login in a browser") else { return };
    let mut secured = Secured::start().await;
    let operate = secured.user("operate");
    let submitted = secured.as_(operate).await.submit(client_spec(1)).await.unwrap();
    // Without it the application fails after a minute.
    let _driver = secured.master.driver(&submitted).await.unwrap();
    let app = submitted.application_id;
    let worker = secured.worker();
    let _worker = FakeWorker::attach(secured.as_(worker).await, "worker-1", 1).await.unwrap();
    let ui = secured.master.ui_url().to_owned();
    assert!(ui.starts_with("https://"), "{ui}");
    let mut browser = Browser::start(&program).await;
    browser.look(Look { dark: false, width: 1280, script: true }).await;

    let wanted = format!("/app/{app}?from=mail");
    browser.open(&format!("{ui}{wanted}")).await;
    assert!(browser.at().await.starts_with("/login?next=%2Fapp%2F"), "{}", browser.at().await);
    browser.write("#token", "guess").await;
    browser.follow("Log in").await;
    let said = browser.eval("document.querySelector('[role=alert]').innerText").await;
    assert!(said.as_str().unwrap().contains("Not let in: "), "{said}");
    log_in(&mut browser, &secured, "view").await;
    assert_eq!(browser.at().await, wanted, "the way back is not forgotten by a wrong token");
    browser.until(LIVE).await;
    assert_eq!(browser.eval("document.cookie").await, "", "no script sees the session");

    let pages = ["/", "/apps", "/workers", "/worker/worker-1", "/executors", "/events", &wanted];
    for page in pages {
        open_live(&mut browser, &format!("{ui}{page}")).await;
        assert_eq!(browser.eval(ACTS).await, "", "{page}");
        assert_eq!(browser.complaints(&ui), Vec::<String>::new(), "{page}");
    }
    for page in ["/sql", &format!("/app/{app}/kill"), "/worker/worker-1/drain"] {
        browser.open(&format!("{ui}{page}")).await;
        assert_eq!(browser.eval("document.querySelector('h1').innerText").await, "Not allowed", "{page}");
        assert_eq!(browser.eval(ACTS).await, "", "{page}");
    }

    // Who leaves in one window has left in all.
    open_live(&mut browser, &format!("{ui}{wanted}")).await;
    let app_window = browser.new_window().await;
    browser.open(&ui).await;
    browser.follow("view").await;
    browser.follow("Log out").await;
    assert_eq!(browser.at().await, "/login");
    let login_window = browser.turn_to(app_window);
    browser.open(&format!("{ui}{wanted}")).await;
    assert!(browser.at().await.starts_with("/login?next="), "{}", browser.at().await);
    browser.turn_to(login_window);

    log_in(&mut browser, &secured, "operate").await;
    assert_eq!(browser.at().await, "/");
    open_live(&mut browser, &format!("{ui}{wanted}")).await;
    let acts = browser.eval(ACTS).await;
    let acts = acts.as_str().unwrap();
    assert!(acts.contains("/kill") && acts.contains("/sql"), "{acts}");
    open_live(&mut browser, &format!("{ui}/worker/worker-1")).await;
    assert!(!browser.eval(ACTS).await.as_str().unwrap().contains("/drain"), "that is for admins");
    browser.close().await;
    secured.master.stop().await;
}
