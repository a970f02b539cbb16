//! A driver is anybody's program: what it tells may be any number, and no page falls over it.

use crate::harness::{FakeWorker, Master, client_spec};
use crate::shown_cluster::Cluster;
use axum::body::Body;
use axum::http::{Request, header};
use firesteel_common::{ApplicationKind, ApplicationSpec, ProcessEnd, Program, Resources};
use firesteel_master::web::router;
use firesteel_master_core::{Command, FEATURE_LEVEL};
use firesteel_proto::v1;
use tokio::sync::watch;
use tower::ServiceExt;
use v1::{AttemptProgress, ExecutorState, JobProgress, Progress, StageProgress, TaskProgress, TaskState};

/// Every number is `n`, but for what begins at 1 where `early`, and what has not ended where `on`.
fn extreme(n: u64, early: bool, on: bool) -> Progress {
    let small = u32::try_from(n).unwrap_or(u32::MAX);
    let (started_ms, ended_ms) = (if early { 1 } else { n }, if on { 0 } else { n });
    let task = |index, state: TaskState| TaskProgress {
        index,
        state: state.into(),
        executor: 0,
        started_ms,
        ended_ms,
        attempts: small,
        rows: n,
        bytes: n,
        spilled_bytes: n,
        chain: vec![
            AttemptProgress {
                state: state.into(),
                executor: small,
                started_ms,
                ended_ms,
                ..Default::default()
            };
            2
        ],
    };
    let stage = |id| StageProgress {
        id,
        description: "Scan".into(),
        // Enough for a guess at the time that is left.
        tasks: (0..40)
            .map(|index| task(index, if index % 2 == 0 { TaskState::Succeeded } else { TaskState::Running }))
            .chain([task(u32::MAX, TaskState::Failed), task(u32::MAX - 1, TaskState::Pending)])
            .collect(),
        task_count: 60,
        attempts: small,
        again: small,
        output_rows: n,
        output_bytes: n,
        spilled_bytes: n,
        inputs: vec![u32::MAX, u32::MAX - 1],
        succeeded: 20,
        running: if on { 20 } else { 0 },
        started_ms: if early { 0 } else { n },
        ended_ms: if early { 1 } else { ended_ms },
        work: Some(v1::StageWork {
            scanned: Some(v1::Scanned { rows: n, total_rows: n, bytes: n, total_bytes: n }),
            received_rows: n,
            max_task_received_rows: n,
            frequent_key: "shop = 7".into(),
            frequent_key_rows: n,
            compute_ms: n,
            waited_ms: n,
            permille: small,
            operators: vec![
                v1::OperatorWork {
                    depth: small,
                    peak_memory_bytes: n,
                    rows: n,
                    compute_ms: n,
                    spilled_bytes: n,
                    ..Default::default()
                };
                2
            ],
        }),
    };
    let job = |id| JobProgress {
        id,
        description: "SELECT 1".into(),
        state: if on { TaskState::Running } else { TaskState::Failed }.into(),
        started_ms,
        ended_ms,
        stages: vec![stage(u32::MAX - 2), stage(u32::MAX - 1), stage(u32::MAX)],
        rows: n,
        restarts: small,
        restart_cause: String::new(),
        written_rows: None,
        commit: None,
        iterations: None,
        source_line: String::new(),
        files: vec![v1::FileCounts { read: n, skipped: n, added: n, removed: n, ..Default::default() }],
        forecast: early.then_some(v1::Forecast {
            permille: small,
            bytes_per_second: n,
            rows_per_second: n,
            least_ms: n,
            most_ms: n,
        }),
        mode: "staged (auto)".into(),
        statement: "SELECT 1;".into(),
        ..Default::default()
    };
    Progress {
        jobs: vec![job(u32::MAX - 1), job(u32::MAX)],
        at_ms: n,
        notices: vec![],
        cached: Vec::new(),
        console: None,
        ..Default::default()
    }
}

/// Ends before beginnings, too.
fn pictures() -> Vec<Progress> {
    let mut all = Vec::new();
    for n in [u64::MAX, u64::MAX / 2, 1 << 53] {
        for (early, on) in [(true, false), (true, true), (false, false), (false, true)] {
            all.push(extreme(n, early, on));
        }
    }
    let mut backwards = extreme(u64::MAX, false, false);
    for task in backwards.jobs.iter_mut().flat_map(|job| &mut job.stages).flat_map(|stage| {
        stage.ended_ms = 1;
        &mut stage.tasks
    }) {
        task.ended_ms = 1;
    }
    all.push(backwards);
    all
}

/// Where the application's numbers are shown.
fn addresses(id: &str) -> Vec<String> {
    let (job, stage) = (u32::MAX, u32::MAX);
    let spark_stage = u64::from(job) * 10_000 + u64::from(stage);
    let app = format!("/app/{id}");
    let api = format!("/api/v1/applications/{id}");
    let mut all: Vec<String> = [
        "/",
        "/apps",
        "/executors",
        "/queues",
        "/schedules",
        "/streams",
        "/workers",
        "/usage",
        "/events",
        "/metrics",
        "/json/",
    ]
    .map(str::to_owned)
    .into();
    all.extend([
        app.clone(),
        format!("{app}/statement/4294967296"),
        format!("{app}/statement/4294967296/stage/{stage}"),
        format!("{app}/statement/4294967296/stage/{stage}?sort=duration"),
        format!("{app}/statement/4294967296/stage/{stage}?sort=bytes"),
        format!("{app}/statement/4294967296/stage/{stage}/task/{}", u32::MAX),
        "/api/v1/applications".to_owned(),
        api.clone(),
        format!("{api}/jobs"),
        format!("{api}/jobs/{job}"),
        format!("{api}/stages"),
        format!("{api}/stages/{spark_stage}?details=true"),
        format!("{api}/stages/{spark_stage}/0?details=true"),
        format!("{api}/stages/{spark_stage}/0/taskSummary"),
        format!("{api}/stages/{spark_stage}/0/taskList?sortBy=-runtime"),
        format!("{api}/executors"),
        format!("{api}/allexecutors"),
        format!("{api}/environment"),
        format!("{api}/storage/rdd"),
        format!("{api}/logs"),
    ]);
    all
}

#[tokio::test]
async fn no_number_makes_a_page_fall_over() {
    let mut cluster = Cluster::new();
    cluster.worker("0001", 4, 8192);
    let id = cluster.submit("report", 1);
    cluster.grant();
    let router = router(cluster.context(watch::channel(cluster.published()).1));
    for (n, picture) in pictures().into_iter().enumerate() {
        // Past the bounds that a picture is cut to when it comes over the wire.
        cluster.soft.set_progress(&id, picture);
        for path in addresses(id.as_str()) {
            let request = Request::get(&path).header(header::HOST, "127.0.0.1:8080");
            let response = router.clone().oneshot(request.body(Body::empty()).unwrap()).await.unwrap();
            assert_eq!(response.status(), 200, "picture {n}, {path}");
        }
    }
}

#[tokio::test]
async fn neither_an_end_in_an_old_log_nor_the_largest_machines_make_a_page_fall_over() {
    let mut cluster = Cluster::new();
    cluster.three_masters(100, 100);
    cluster.apply(Command::SetFeatureLevel { level: FEATURE_LEVEL });
    let program = Program { pyspark: None, name: "job".into(), arguments: vec![], files: vec![] };
    let spec = ApplicationSpec { kind: ApplicationKind::Program(program), ..Cluster::spec("job", 0) };
    let ended = cluster.submit_as(spec);
    let end = ProcessEnd::Signaled { signal: i32::MAX };
    cluster.apply(Command::ProgramEnded { application: ended.clone(), end, at_ms: cluster.now_ms });
    for suffix in ["0001", "0002"] {
        cluster.worker(suffix, u32::MAX, u64::MAX);
    }
    let executor = Resources::new(u32::MAX, u64::MAX);
    let runs = cluster.submit_as(ApplicationSpec { executor, ..Cluster::spec("large", 2) });
    cluster.grant();
    assert_eq!(cluster.state.application(&runs).unwrap().live_executors().count(), 2);
    let router = router(cluster.context(watch::channel(cluster.published()).1));
    for path in ["/", "/apps", "/workers", "/usage", "/metrics", "/json/", "/api/v1/applications"]
        .map(str::to_owned)
        .into_iter()
        .chain([&ended, &runs].map(|id| format!("/app/{id}")))
    {
        let request = Request::get(&path).header(header::HOST, "127.0.0.1:8080");
        let response = router.clone().oneshot(request.body(Body::empty()).unwrap()).await.unwrap();
        assert_eq!(response.status(), 200, "{path}");
    }
}

#[tokio::test]
async fn what_a_driver_tells_is_cut_to_what_can_be() {
    let master = Master::start().await;
    let mut worker = FakeWorker::attach(&master, "worker-1", 1).await.unwrap();
    let submitted = master.submit(client_spec(1)).await.unwrap();
    let id = &submitted.application_id;
    worker.until(|a| !a.processes.is_empty()).await;
    worker.report(&[(id, "executor-0", ExecutorState::Running)]).await;
    let driver = master.driver(&submitted).await.unwrap();
    driver.progress(extreme(u64::MAX, false, true)).await;
    let mut watch = master.watch(id).await.unwrap();
    let status = master.until(&mut watch, |status| status.progress.is_some()).await;
    let tomorrow = |ms: u64| ms > status.submitted_ms && ms <= status.submitted_ms + 25 * 3_600_000;
    let check = |progress: &Progress| {
        assert!(tomorrow(progress.at_ms), "{}", progress.at_ms);
        for job in &progress.jobs {
            assert!(tomorrow(job.started_ms) && job.rows < 1 << 53, "{} {}", job.started_ms, job.rows);
            for stage in &job.stages {
                assert!(tomorrow(stage.started_ms));
                assert!(
                    [stage.output_rows, stage.output_bytes, stage.spilled_bytes].iter().all(|n| *n < 1 << 53)
                );
                for task in &stage.tasks {
                    assert!(tomorrow(task.started_ms) && tomorrow(task.chain[1].started_ms));
                    assert!([task.rows, task.bytes, task.spilled_bytes].iter().all(|n| *n < 1 << 53));
                }
            }
        }
    };
    check(&status.progress.unwrap());
    let mut addresses = addresses(id);
    for path in ["", "/events"] {
        addresses.push(format!("/api/firesteel/v1/applications/{id}{path}"));
    }
    addresses.extend(["/api/firesteel/v1/applications", "/api/firesteel/v1/usage"].map(str::to_owned));
    for path in &addresses {
        let (code, body) = master.get(path).await;
        assert_eq!(code, 200, "{path}: {body}");
    }
    // The last word, too, and the record that is made from it.
    let request = v1::FinishRequest {
        application_id: id.clone(),
        token: submitted.token.clone(),
        success: false,
        message: String::new(),
        progress: Some(extreme(u64::MAX, true, false)),
    };
    v1::drivers_client::DriversClient::new(master.channel().await).finish(request).await.unwrap();
    master.recorded(id).await;
    let ended = master.status(id).await.progress.unwrap();
    assert!(
        ended
            .jobs
            .iter()
            .flat_map(|job| &job.stages)
            .flat_map(|stage| &stage.tasks)
            .all(|task| tomorrow(task.ended_ms))
    );
    for path in &addresses {
        let (code, body) = master.get(path).await;
        assert_eq!(code, 200, "{path}: {body}");
    }
    master.stop().await;
}

#[tokio::test]
async fn a_jobs_page_names_memory_spills_and_skew_only_where_there_are_any() {
    let mut cluster = Cluster::new();
    cluster.worker("0001", 4, 8192);
    let id = cluster.submit("report", 1);
    cluster.grant();
    let router = router(cluster.context(watch::channel(cluster.published()).1));

    for number in [0, 5 << 20] {
        let mut picture = extreme(number, false, false);
        let stages = picture.jobs.iter_mut().flat_map(|job| &mut job.stages);
        stages.flat_map(|stage| &mut stage.work).for_each(|work| work.permille = 1000);
        cluster.soft.set_progress(&id, picture);

        let request =
            Request::get(format!("/app/{id}/statement/4294967296")).header(header::HOST, "127.0.0.1:8080");
        let response = router.clone().oneshot(request.body(Body::empty()).unwrap()).await.unwrap();
        let page = axum::body::to_bytes(response.into_body(), usize::MAX).await.unwrap();
        for words in ["held most: 5", "to disk, most of it by", "one task received"] {
            assert_eq!(String::from_utf8_lossy(&page).contains(words), number > 0, "{words}");
        }
    }
}
