//! What is done in a browser, by clicks, against a whole master.

use crate::browser::{LIVE, open_live};
use crate::harness::{FakeLogs, FakeWorker, Master, client_spec};
use firesteel_proto::v1;
use firesteel_tests::chromium::{Browser, Look, program};

const RUNNING: v1::ExecutorState = v1::ExecutorState::Running;
const SCRIPTED: Look = Look { dark: false, width: 1280, script: true };

/// Until the row, or another element, of this id holds the text.
fn holds(id: &str, text: &str) -> String {
    format!("document.getElementById('{id}').innerText.includes('{text}')")
}

#[tokio::test]
async fn what_is_clicked_in_one_window_is_shown_in_another() {
    let Some(program) = program("clicks in a browser") else { return };
    let master = Master::start_patient().await;
    let ui = master.ui_url().to_owned();
    let mut worker = FakeWorker::attach(&master, "worker-1", 1).await.unwrap();
    let runs = master.submit(client_spec(1)).await.unwrap();
    let too_big = v1::Resources { cores: 64, memory_mib: 1024 };
    let waits = v1::ApplicationSpec { executor: Some(too_big), ..client_spec(1) };
    let waits = master.submit(waits).await.unwrap();
    // Without them the applications fail after a minute.
    let _drivers = (master.driver(&runs).await.unwrap(), master.driver(&waits).await.unwrap());
    let (runs, waits) = (runs.application_id, waits.application_id);
    worker.until(|a| a.processes.len() == 1).await;
    worker.report(&[(&runs, "executor-0", RUNNING)]).await;

    let mut browser = Browser::start(&program).await;
    browser.look(SCRIPTED).await;
    open_live(&mut browser, &format!("{ui}/apps")).await;
    browser.eval("window.same = true").await;
    let list = browser.new_window().await;
    browser.look(SCRIPTED).await;

    browser.open(&format!("{ui}/app/{waits}")).await;
    browser.follow("Hold").await;
    let acts = browser.turn_to(list);
    browser.until(&holds(&waits, "Held")).await;
    let list = browser.turn_to(acts);
    browser.follow("Resume").await;
    assert_eq!(browser.complaints(&ui), Vec::<String>::new());
    let acts = browser.turn_to(list);
    browser.until(&format!("!{}", holds(&waits, "Held"))).await;

    // Looking at the question alone does nothing.
    let list = browser.turn_to(acts);
    browser.open(&format!("{ui}/app/{runs}")).await;
    browser.follow("Kill …").await;
    assert_eq!(browser.eval("document.querySelector('h1').innerText").await, "Kill this application?");
    browser.follow("No").await;
    assert_ne!(master.status(&runs).await.state(), v1::ApplicationState::Killed);

    // A worker that is drained stays as long as something runs on it.
    browser.open(&format!("{ui}/worker/worker-1")).await;
    browser.follow("Drain …").await;
    browser.follow("Drain it").await;
    let acts = browser.turn_to(list);
    open_live(&mut browser, &format!("{ui}/workers")).await;
    browser.until(&holds("worker-1", "draining")).await;
    let list = browser.turn_to(acts);
    browser.follow("Take work again …").await;
    browser.follow("Take work again").await;
    let acts = browser.turn_to(list);
    browser.until(&format!("!{}", holds("worker-1", "draining"))).await;

    open_live(&mut browser, &format!("{ui}/apps")).await;
    browser.eval("window.same = true").await;
    let list = browser.turn_to(acts);
    browser.open(&format!("{ui}/app/{runs}")).await;
    browser.follow("Kill …").await;
    browser.follow("Kill it").await;
    browser.until(LIVE).await;
    assert_eq!(browser.at().await, format!("/app/{runs}"));
    // The worker has still to do it: what it says then comes to the page as it is.
    browser.eval("window.same = true").await;
    worker.until(|a| a.processes.is_empty()).await;
    let killed = v1::process_end::Kind::Signal(15);
    worker.report_end(&runs, "executor-0", killed).await;
    browser.until(&holds("part-executors", "killed")).await;
    assert_eq!(browser.eval("window.same").await, true);
    assert_eq!(browser.complaints(&ui), Vec::<String>::new());
    browser.turn_to(list);
    browser.until(&holds(&runs, "killed")).await;
    assert_eq!(browser.eval("window.same").await, true);
    assert_eq!(browser.complaints(&ui), Vec::<String>::new());
    browser.close().await;
    master.stop().await;
}

#[tokio::test]
async fn a_page_that_is_open_goes_on_after_a_restart_of_the_master() {
    let Some(program) = program("a restart under an open page") else { return };
    let master = Master::start_patient().await;
    master.submit(v1::ApplicationSpec { name: "before".into(), ..client_spec(1) }).await.unwrap();
    let mut browser = Browser::start(&program).await;
    browser.look(SCRIPTED).await;
    open_live(&mut browser, &format!("{}/apps", master.ui_url())).await;
    browser.eval("window.same = true").await;

    let halted = master.halt().await;
    browser.until("document.querySelector('#updated').dataset.state === 'lost'").await;
    let said = browser
        .eval("document.querySelector('#updated').innerText + document.querySelector('table').innerText");
    let said = said.await.as_str().unwrap().to_owned();
    assert!(said.contains("reconnecting") && said.contains("before"), "{said}");

    let master = halted.start().await;
    master.submit(v1::ApplicationSpec { name: "after".into(), ..client_spec(1) }).await.unwrap();
    browser.until("document.querySelector('table').innerText.includes('after')").await;
    browser.until(LIVE).await;
    assert_eq!(browser.eval("window.same").await, true, "it is still the same page");
    browser.close().await;
    master.stop().await;
}

#[tokio::test]
async fn the_editor_colours_text_and_completes_with_tab() {
    let Some(program) = program("the editor in a browser") else { return };
    let master = Master::start_patient().await;
    let mut browser = Browser::start(&program).await;
    browser.look(SCRIPTED).await;
    browser.open(&format!("{}/sql", master.ui_url())).await;
    browser.until("document.querySelector('.colours') !== null").await;
    browser.write("#script", "SELECT '<b>' AS revenue ORDER BY rev").await;
    browser.key("Tab", false).await;
    let script = browser.eval("document.getElementById('script').value").await;
    assert_eq!(script, "SELECT '<b>' AS revenue ORDER BY revenue");
    assert_eq!(browser.eval("document.querySelector('.colours .string').textContent").await, "'<b>'");
    browser.key("Tab", false).await;
    assert_eq!(browser.eval("document.activeElement.innerText").await, "Run", "Tab leaves a whole word");
    assert_eq!(browser.complaints(master.ui_url()), Vec::<String>::new());
    browser.close().await;
    master.stop().await;
}

const RESULT: &str = "n_name,revenue\n<b>PERU</b>,12\n";

/// From the empty form to the downloaded result, with a driver of 0.1.0, which does not tell where its results are.
async fn run_in_the_console(browser: &mut Browser, look: Look) {
    let master = Master::start_patient().await;
    let logs = FakeLogs::serve().await;
    let mut worker = FakeWorker::attach_at(&master, "worker-1", 1, logs.port).await.unwrap();
    let ui = master.ui_url().to_owned();
    browser.look(look).await;
    browser.open(&format!("{ui}/sql")).await;
    browser.write("#script", "SELECT n_name, revenue FROM nations;").await;
    browser.click("Executors and settings").await;
    browser.write("[name=name]", "by nation").await;
    browser.follow("Run").await;
    let at = browser.at().await;
    let id = at.strip_prefix("/sql/").expect("the page of what was submitted").to_owned();
    let spec = master.status(&id).await.spec.unwrap();
    assert_eq!(
        master.artifact(&spec.artifact).await.unwrap(),
        b"SELECT n_name, revenue FROM nations;\n-- tables of the console: []"
    );
    assert_eq!(spec.name, "by nation");

    let driver = |launch: &v1::Launch| launch.process.as_ref().is_some_and(|p| p.name == "driver-0");
    let assignment = worker.until(|a| a.processes.iter().any(driver)).await;
    let token = assignment.processes.into_iter().find(driver).unwrap().token;
    worker.report(&[(&id, "driver-0", RUNNING), (&id, "executor-0", RUNNING)]).await;
    logs.put(RESULT);
    shows(browser, look, "document.querySelector('#result')?.innerText.includes('<b>PERU</b>,12')").await;
    let application = v1::SubmitApplicationResponse { application_id: id, token, ..Default::default() };
    master.finish(&application, true).await.unwrap();
    shows(browser, look, "document.querySelector('h1').innerText.includes('finished')").await;
    assert_eq!(browser.complaints(&ui), Vec::<String>::new());
    assert_eq!(browser.at().await, at);
    let (name, result) = browser.download("Download").await;
    assert_eq!(result, RESULT.as_bytes());
    assert_eq!(name, format!("{}-driver-0.stdout.txt", application.application_id));
    drop(worker);
    master.stop().await;
    logs.stop().await;
}

/// Waits until the page shows it: without script, by loading itself again.
async fn shows(browser: &mut Browser, look: Look, expression: &str) {
    if look.script {
        browser.until(expression).await;
    } else {
        while browser.eval(expression).await != true {
            browser.loaded().await;
        }
    }
}

#[tokio::test]
async fn a_script_is_run_and_its_result_is_downloaded_with_and_without_script() {
    let Some(program) = program("the console in a browser") else { return };
    let mut browser = Browser::start(&program).await;
    for script in [true, false] {
        run_in_the_console(&mut browser, Look { script, ..SCRIPTED }).await;
    }
    browser.close().await;
}
