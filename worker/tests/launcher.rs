//! The launcher with the real supervisor, where the daemon's own limits would take too long.

mod support;

use firesteel_common::{ProcessEnd, ProcessId, Resources, Secret};
use firesteel_proto::masters::Masters;
use firesteel_tests::cluster::binary;
use firesteel_worker::launcher::{Context, Launcher, Stop};
use firesteel_worker::probe::Isolation;
use firesteel_worker::processes::{Event, Launch};
use firesteel_worker::programs::Programs;
use firesteel_worker::shuffle::Limits;
use firesteel_worker::supervisor::spec::Report;
use firesteel_worker::workdir::WorkDir;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use support::LIMIT;
use support::master::Master;
use support::worker::Bench;
use tokio::sync::mpsc;

async fn next(events: &mut mpsc::Receiver<(ProcessId, Event)>) -> Event {
    tokio::time::timeout(LIMIT, events.recv()).await.unwrap().unwrap().1
}

fn launch(mode: &str) -> Launch {
    Launch {
        id: ProcessId::from_name("app-1".parse().unwrap(), "executor-1").unwrap(),
        resources: Resources::new(1, 512),
        token: Secret::new("t"),
        spec: None,
        conf: [("mode".to_owned(), mode.to_owned())].into(),
        grant_index: 1,
        addresses: Default::default(),
        incarnation: 0,
        ends_with_lease: false,
        user: None,
        warehouse: String::new(),
    }
}

struct Fixture {
    bench: Bench,
    _master: Master,
    launcher: Launcher,
    events: mpsc::Receiver<(ProcessId, Event)>,
}

impl Fixture {
    async fn new(change: impl FnOnce(&Bench, &mut Context)) -> Self {
        let bench = Bench::new();
        let master = Master::start().await;
        let master_url = master.url().parse().unwrap();
        let workdir = Arc::new(WorkDir::open(&bench.path("w")).unwrap());
        let mut context = Context {
            worker: "worker-1".parse().unwrap(),
            workdir,
            programs: Arc::new(Programs::open(&binary("firesteel-supervisor"), &bench.engine())),
            host: "127.0.0.1".into(),
            executor_ports: None,
            python: tokio::sync::watch::channel(None).1,
            inventory: Default::default(),
            masters: Masters::new(&master_url),
            authorities: None,
            master_url,
            environment: [("PATH".to_owned(), "/usr/bin:/bin".to_owned())].into(),
            start_timeout: LIMIT,
            ready_timeout: LIMIT,
            end_timeout: LIMIT,
            starting: Default::default(),
            logs: Default::default(),
            adopt_within: Duration::ZERO,
            shuffle: Limits { quota_bytes: 7, free_floor_bytes: 5 },
            isolation: Isolation::none(),
        };
        change(&bench, &mut context);
        let (sender, events) = mpsc::channel(16);
        let launcher = Launcher::new(Arc::new(context), sender);
        Self { bench, _master: master, launcher, events }
    }

    fn launch(&mut self, mode: &str) {
        self.launcher.launch(launch(mode));
    }

    async fn end(&mut self) -> ProcessEnd {
        loop {
            if let Event::Ended { end } = next(&mut self.events).await {
                self.bench.assert_no_scratch();
                return end;
            }
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_executor_that_never_listens_is_given_up() {
    let mut fixture = Fixture::new(|_, context| context.ready_timeout = Duration::from_millis(500)).await;
    fixture.launch("silent");
    let reason = "it was not ready within 0.5 s".to_owned();
    assert_eq!(fixture.end().await, ProcessEnd::LaunchFailed { reason });
}

#[tokio::test(flavor = "multi_thread")]
async fn an_address_that_is_none_ends_the_executor() {
    let mut fixture = Fixture::new(|_, _| ()).await;
    fixture.launch("nonsense");
    let reason = "it announced \"<script>\", which is not HOST:PORT".to_owned();
    assert_eq!(fixture.end().await, ProcessEnd::LaunchFailed { reason });
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stop_before_the_start_starts_nothing_that_stays() {
    let mut fixture = Fixture::new(|_, _| ()).await;
    fixture.launch("");
    fixture.launcher.stop(&launch("").id, Stop::Now);
    fixture.end().await;
}

/// A program that hangs in the supervisor's place.
fn hang(bench: &Bench, context: &mut Context, says: &str) {
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/support/hanging-supervisor.sh");
    context.programs = Arc::new(Programs::open(Path::new(script), &bench.engine()));
    let mark = bench.path("pids").display().to_string();
    context.environment.extend([("SAYS".to_owned(), says.to_owned()), ("MARK".to_owned(), mark)]);
    // What it leaves is handed to this process, as to a worker.
    rustix::process::set_child_subreaper(Some(rustix::process::getpid())).unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_supervisor_that_does_not_come_to_start_anything_is_given_up() {
    let mut fixture = Fixture::new(|bench, context| {
        hang(bench, context, "");
        context.start_timeout = Duration::from_millis(500);
    })
    .await;
    fixture.launch("");
    let ProcessEnd::LaunchFailed { reason } = fixture.end().await else { panic!("it ended otherwise") };
    assert!(
        reason.starts_with("its supervisor did not come to start it") && reason.contains("mount"),
        "{reason}"
    );
    assert!(fixture.bench.runaways().is_empty());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_supervisor_that_does_not_come_to_end_anything_is_given_up() {
    let started = Report::Started { pid: 1, facts: Box::default() };
    let mut fixture = Fixture::new(|bench, context| {
        hang(bench, context, &serde_json::to_string(&started).unwrap());
        // Also of what is left, to be killed.
        context.end_timeout = Duration::from_secs(3);
    })
    .await;
    fixture.launch("");
    assert_eq!(next(&mut fixture.events).await, Event::Started { pid: 1 });
    fixture.bench.runaway();
    fixture.launcher.stop(&launch("").id, Stop::Now);
    let ProcessEnd::Killed { reason } = fixture.end().await else { panic!("it ended otherwise") };
    assert!(
        reason.starts_with("its supervisor did not come to end it") && reason.contains("mount"),
        "{reason}"
    );
    assert!(fixture.bench.runaways().is_empty());
}
