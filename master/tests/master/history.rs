//! Ended applications stay browsable.

use crate::harness::{FakeWorker, Master, client_spec, soon};
use firesteel_proto::v1;
use std::collections::BTreeSet;
use v1::masters_client::MastersClient;
use v1::{ApplicationState, JobProgress, Progress, StageProgress, TaskProgress, TaskState};

fn work() -> Progress {
    let task = |index| TaskProgress {
        index,
        state: TaskState::Succeeded.into(),
        started_ms: 10,
        ended_ms: 20,
        attempts: 1,
        rows: 3,
        ..Default::default()
    };
    let stage = StageProgress {
        id: 1,
        description: "Scan".into(),
        tasks: (0..3).map(task).collect(),
        task_count: 3,
        inputs: vec![7],
        ..Default::default()
    };
    let job = JobProgress {
        id: 4,
        description: "SELECT 1".into(),
        state: TaskState::Succeeded.into(),
        started_ms: 5,
        ended_ms: 25,
        stages: vec![stage],
        statement: "SELECT 1;".into(),
        plan: "Scan: t".into(),
        ..Default::default()
    };
    Progress {
        jobs: vec![job],
        at_ms: 30,
        notices: vec![],
        cached: Vec::new(),
        console: None,
        ..Default::default()
    }
}

/// An application that has run, told of its work, and ended.
async fn run(master: &Master) -> String {
    run_as(master, client_spec(1), work()).await
}

async fn run_as(master: &Master, spec: v1::ApplicationSpec, progress: Progress) -> String {
    let submitted = master.submit(spec).await.unwrap();
    let driver = master.driver(&submitted).await.unwrap();
    driver.progress(progress).await;
    let mut watch = master.watch(&submitted.application_id).await.unwrap();
    master.until(&mut watch, |status| status.progress.is_some()).await;
    master.finish(&submitted, true).await.unwrap();
    submitted.application_id
}

#[tokio::test]
async fn a_restarted_master_still_shows_jobs_stages_and_tasks() {
    let master = Master::start().await;
    let _worker = FakeWorker::attach(&master, "worker-1", 1).await.unwrap();
    let id = run(&master).await;
    master.recorded(&id).await;
    // The record answers already now, and the same afterwards.
    assert_eq!(master.status(&id).await.progress, Some(work()));
    let (code, before) = master.get(&format!("/app/{id}")).await;
    assert!(code == 200 && before.contains("SELECT 1"), "{before}");

    let master = master.restart().await;
    let status = master.status(&id).await;
    assert_eq!((status.state(), status.progress), (ApplicationState::Finished, Some(work())));
    assert_eq!(status.executors.len(), 1);
    let (_, page) = master.get(&format!("/app/{id}")).await;
    assert!(page.contains("SELECT 1"), "{page}");
    let (code, lines) = master.get(&format!("/api/firesteel/v1/applications/{id}/events")).await;
    assert_eq!(code, 200);
    assert!(lines.lines().count() > 8 && lines.contains("\"event\":\"task\""), "{lines}");
    master.stop().await;
}

#[tokio::test]
async fn a_run_is_shown_beside_the_last_one_of_its_name() {
    let master = Master::start().await;
    let _worker = FakeWorker::attach(&master, "worker-1", 1).await.unwrap();
    let mut ids = Vec::new();
    for (name, rows, took_ms) in [("nightly", 100, 1000), ("other", 1, 1), ("nightly", 350, 5000)] {
        let mut spec = client_spec(1);
        spec.name = name.to_owned();
        spec.conf.insert("spark.day".to_owned(), format!("day {}", ids.len()));
        let mut progress = work();
        progress.jobs[0].written_rows = Some(rows);
        progress.jobs[0].ended_ms = progress.jobs[0].started_ms + took_ms;
        ids.push(run_as(&master, spec, progress).await);
        master.recorded(&ids[ids.len() - 1]).await;
    }

    let master = master.restart().await;
    let (_, page) = master.get(&format!("/app/{}", ids[2])).await;
    let beside = page.rsplit_once("Beside the last run").unwrap().1.split_once("</section>").unwrap().0;
    for part in [&ids[0], "3.5 times", "Most changed statement", "5.0 times", "day 0", "day 2"] {
        assert!(beside.contains(part), "{part}: {beside}");
    }
    assert!(!master.get(&format!("/app/{}", ids[1])).await.1.contains("Beside the last run"));
    master.stop().await;
}

#[tokio::test]
async fn an_application_whose_driver_told_nothing_has_a_record_too() {
    let master = Master::start().await;
    let submitted = master.submit(client_spec(1)).await.unwrap();
    master.kill(&submitted.application_id).await.unwrap();
    master.recorded(&submitted.application_id).await;
    let status = master.status(&submitted.application_id).await;
    assert_eq!((status.progress, status.progress_error.as_str()), (None, ""));
    master.stop().await;
}

#[tokio::test]
async fn a_damaged_record_is_told_in_words() {
    let master = Master::start().await;
    let id = run(&master).await;
    let record = master.data_dir().join("data/artifacts").join(master.recorded(&id).await);
    std::fs::write(&record, "nonsense").unwrap();
    let status = master.status(&id).await;
    assert_eq!(status.state(), ApplicationState::Finished, "what the state knows is still known");
    assert!(status.progress_error.contains("is damaged"), "{}", status.progress_error);
    let (code, page) = master.get(&format!("/app/{id}")).await;
    assert!(code == 200 && page.contains("is damaged"), "{page}");
    let (code, body) = master.get(&format!("/api/v1/applications/{id}/jobs")).await;
    assert!(code == 500 && body.contains("is damaged"), "{code} {body}");
    std::fs::remove_file(&record).unwrap();
    assert!(master.status(&id).await.progress_error.contains("does not have the record"));
    let api = format!("/api/v1/applications/{id}");
    for path in ["/jobs", "/stages", "/allexecutors", "/logs"] {
        let (code, body) = master.get(&format!("{api}{path}")).await;
        assert!(code == 503 && body.contains("\"hint\""), "{path}: {code} {body}");
    }
    for path in ["", "/environment", "/storage/rdd"] {
        let (code, body) = master.get(&format!("{api}{path}")).await;
        assert_eq!(code, 200, "{path} needs no record: {body}");
    }
    master.stop().await;
}

#[tokio::test]
async fn the_history_is_bounded_and_what_is_forgotten_leaves_the_disk() {
    let master = Master::start_with(&["--history-max-applications", "2"]).await;
    let mut ids = Vec::new();
    let mut records = Vec::new();
    for _ in 0..3 {
        let id = run(&master).await;
        records.push(master.recorded(&id).await);
        ids.push(id);
    }
    let first = ids[0].parse().unwrap();
    master.knows("the first to be forgotten", |p| p.state.application(&first).is_none()).await;
    assert_eq!(master.list().await.len(), 2);
    soon("the first record to go", until(|| on_disk(&master) == BTreeSet::from_iter(records[1..].to_vec())))
        .await;
    let master = master.restart().await;
    assert_eq!(master.status(&ids[1]).await.progress, Some(work()), "what is remembered is read as before");
    master.stop().await;
}

fn on_disk(master: &Master) -> BTreeSet<String> {
    let names = std::fs::read_dir(master.data_dir().join("data/artifacts")).unwrap();
    names.map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect()
}

async fn until(condition: impl Fn() -> bool) {
    while !condition() {
        tokio::task::yield_now().await;
    }
}

#[tokio::test]
async fn a_record_that_is_damaged_or_lost_on_one_master_comes_back_from_another() {
    let first = Master::start().await;
    let second = first.start_beside().await;
    let id = run(&first).await;
    let name = second.recorded(&id).await;
    let file = second.data_dir().join("data/artifacts").join(&name);
    soon("the record on both disks", until(|| file.exists())).await;
    let whole = std::fs::read(&file).unwrap();
    for damage in ["cut", "lost"] {
        match damage {
            "cut" => std::fs::write(&file, &whole[..whole.len() / 2]).unwrap(),
            _ => std::fs::remove_file(&file).unwrap(),
        }
        // It is noticed when somebody wants to read it.
        let events = format!("/api/firesteel/v1/applications/{id}/events");
        assert_ne!(second.get(&events).await.0, 200, "{damage}");
        soon(damage, until(|| std::fs::read(&file).is_ok_and(|bytes| bytes == whole))).await;
        let (code, page) = second.get(&format!("/app/{id}")).await;
        assert!(code == 200 && page.contains("SELECT 1"), "{damage}: {page}");
    }
    second.stop().await;
    first.stop().await;
}

#[tokio::test]
async fn any_master_shows_it_also_after_the_leader_is_gone() {
    let first = Master::start().await;
    let _worker = FakeWorker::attach(&first, "worker-1", 1).await.unwrap();
    // While it is alone nobody can take the lead from it in the middle of this. The others fetch the record.
    let id = run(&first).await;
    let second = first.start_beside().await;
    let third = first.start_beside().await;
    for master in [&first, &second, &third] {
        let record = master.recorded(&id).await;
        let file = master.data_dir().join("data/artifacts").join(record);
        soon("the record on every disk", until(|| file.exists())).await;
        let (_, page) = master.get(&format!("/app/{id}")).await;
        assert!(page.contains("SELECT 1"), "{page}");
    }
    first.stop().await;
    second.knows("a new leader", |p| p.leader_id.is_some_and(|id| p.state.member(id).is_some())).await;
    let (_, page) = second.get(&format!("/app/{id}")).await;
    assert!(page.contains("SELECT 1"), "{page}");
    second.stop().await;
    third.stop().await;
}

#[tokio::test]
async fn who_leads_no_more_shows_no_old_pictures() {
    let first = Master::start().await;
    let second = first.start_beside().await;
    let submitted = first.submit(client_spec(1)).await.unwrap();
    let jobs = format!("/api/v1/applications/{}/jobs", submitted.application_id);
    let driver = first.driver(&submitted).await.unwrap();
    driver.progress(work()).await;
    shows(&first, &jobs, "SELECT 1").await;
    crate::harness::soon("a new leader", async {
        while first.knows("whether it leads", |_| true).await.leader {
            // Not before the other one has caught up.
            let request = v1::TransferLeadershipRequest::default();
            let _ = MastersClient::new(first.channel().await).transfer_leadership(request).await;
        }
    })
    .await;
    shows(&first, &jobs, "[]").await;
    second.knows("that it leads", |p| p.leader).await;
    let driver = second.driver(&submitted).await.unwrap();
    driver.progress(work()).await;
    shows(&second, &jobs, "SELECT 1").await;
    assert_eq!(first.get(&jobs).await, (200, "[]".to_owned()), "the leader alone is told");
    first.stop().await;
    second.stop().await;
}

async fn shows(master: &Master, path: &str, text: &str) {
    let mut body = String::new();
    let shown = async {
        while !body.contains(text) {
            (_, body) = master.get(path).await;
        }
    };
    crate::harness::soon(&format!("{path} to show {text}"), shown).await;
}
