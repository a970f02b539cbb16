//! Many short applications: nothing is lost, and what is kept of them stays within its bounds.

use crate::harness::{FakeWorker, Master, client_spec, soon};
use firesteel_proto::channel::Channel;
use firesteel_proto::v1;
use futures::StreamExt;
use std::collections::BTreeSet;
use std::path::Path;
use std::time::{Duration, SystemTime};
use v1::client_client::ClientClient;
use v1::drivers_client::DriversClient;
use v1::{ApplicationState, JobProgress, Progress};

const AT_ONCE: usize = 64;
const WORKERS: u64 = 8;
const REMEMBERED: usize = 100;
/// State, log, snapshots and records: several times what they take.
const DISK_MIB_MAX: u64 = 64;

/// From its submission to its end; its id.
async fn live(channel: Channel, number: u32) -> String {
    let mut client = ClientClient::new(channel.clone());
    // A file of its own, which nobody needs afterwards.
    let chunk = v1::ArtifactChunk { data: format!("SELECT {number}").into_bytes() };
    let uploaded = client.upload_artifact(tokio_stream::iter([chunk])).await.unwrap().into_inner();
    let spec = v1::ApplicationSpec { artifact: uploaded.sha256, ..client_spec(1) };
    // Without a key: one that comes after others were forgotten needs a ticket.
    let request = v1::SubmitApplicationRequest { spec: Some(spec), ..Default::default() };
    let submitted = client.submit_application(request).await.unwrap().into_inner();
    let request = v1::WatchApplicationRequest { application_id: submitted.application_id.clone() };
    let mut watch = client.watch_application(request).await.unwrap().into_inner();
    while watch.message().await.unwrap().expect("it runs").state() != ApplicationState::Running {}
    let job = JobProgress { id: number, description: "SELECT".into(), ..Default::default() };
    let request = v1::FinishRequest {
        application_id: submitted.application_id.clone(),
        token: submitted.token,
        success: true,
        message: String::new(),
        progress: Some(Progress {
            jobs: vec![job],
            at_ms: 1,
            notices: vec![],
            cached: Vec::new(),
            console: None,
            ..Default::default()
        }),
    };
    DriversClient::new(channel).finish(request).await.unwrap();
    submitted.application_id
}

fn bytes_below(dir: &Path) -> u64 {
    let entries = std::fs::read_dir(dir).into_iter().flatten().flatten();
    // What goes meanwhile is not counted.
    let bytes = |entry: std::fs::DirEntry| {
        let metadata = entry.metadata().ok()?;
        Some(if metadata.is_dir() { bytes_below(&entry.path()) } else { metadata.len() })
    };
    entries.filter_map(bytes).sum()
}

fn artifacts(master: &Master) -> BTreeSet<String> {
    let entries = std::fs::read_dir(master.data_dir().join("data/artifacts")).unwrap();
    entries.map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn many_short_applications_leave_only_what_is_to_be_kept() {
    let applications: u32 = firesteel_tests::rounds(300, 2000);
    let master = Master::start_with(&["--history-max-applications", &REMEMBERED.to_string()]).await;
    for number in 0..WORKERS {
        FakeWorker::attach(&master, &format!("worker-{number}"), 1).await.unwrap().obey();
    }
    let channel = master.channel().await;
    let mut lives = futures::stream::iter((0..applications).map(|number| live(channel.clone(), number)))
        .buffer_unordered(AT_ONCE);
    let mut ids = BTreeSet::new();
    while let Some(id) = soon("the end of one of those that run", lives.next()).await {
        assert!(ids.insert(id.clone()), "{id} is two applications");
    }
    assert_eq!(ids.len(), applications as usize);

    // What ends is counted for ever, and remembered for a while.
    let kept = |p: &firesteel_master::consensus::Published| {
        let state = &p.state;
        state.finished().count() == REMEMBERED && state.finished().all(|app| app.record.is_some())
    };
    let mut seen = master.knows("the state", |_| true).await;
    while !kept(&seen) {
        // One record after the other, however slow the disk is.
        let applied = seen.applied;
        seen = master.knows("that records go on to be kept", |p| p.applied > applied).await;
    }
    let state = seen.state;
    assert_eq!(state.forgotten_applications() + REMEMBERED as u64, u64::from(applications));
    assert_eq!(state.active().count(), 0);
    let workers =
        master.knows("that nothing runs", |p| p.state.workers().all(|w| w.live.is_empty())).await.state;
    assert!(workers.alive_workers().count() == WORKERS as usize);
    assert!(workers.alive_workers().all(|worker| worker.used == Default::default()));
    let records: BTreeSet<String> =
        state.finished().map(|app| app.record.as_ref().unwrap().sha256.clone()).collect();
    assert_eq!(records.len(), REMEMBERED);
    for app in master.list().await {
        assert!(ids.contains(&app.application_id) && app.state() == ApplicationState::Finished, "{app:?}");
    }
    let last = ids.last().unwrap();
    let recorded = master.status(last).await.progress.unwrap();

    // The log is cut, snapshots replace each other, records of what is forgotten go.
    let mib = bytes_below(&master.data_dir().join("data")) >> 20;
    assert!(mib <= DISK_MIB_MAX, "{mib} MiB on the disk");

    // Records of those that are forgotten leave at once, scripts an hour later; a start sweeps.
    soon("the forgotten ones' records to leave the disk", async {
        while artifacts(&master).len() != REMEMBERED + applications as usize {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    })
    .await;
    assert!(artifacts(&master).is_superset(&records));
    for name in artifacts(&master) {
        let file = std::fs::File::open(master.data_dir().join("data/artifacts").join(name)).unwrap();
        file.set_modified(SystemTime::now() - Duration::from_secs(7200)).unwrap();
    }
    let master = master.restart().await;
    soon("only the records to be left", async {
        while artifacts(&master) != records {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    })
    .await;
    assert_eq!(master.status(last).await.progress, Some(recorded));
    let again = master.knows("the same state", |p| p.leader).await.state;
    assert_eq!(again.forgotten_applications(), state.forgotten_applications());
    assert_eq!(again.finished().count(), REMEMBERED);
    master.stop().await;
}
