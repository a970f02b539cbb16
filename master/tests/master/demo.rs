//! A cluster with a bit of everything, for pages.

use crate::shown_cluster::{Cluster, HOSTILE};
use firesteel_common::{
    ApplicationId, DeployMode, ExecutorId, ExecutorState, ProcessEnd, ProcessId, WorkerId, WorkerStatus,
};
use firesteel_master::soft::Usage;
use firesteel_master_core::{Command, FEATURE_LEVEL};
use firesteel_proto::v1::{
    AttemptProgress, JobProgress, ProcessUsage, Progress, Sandbox, SandboxAxis, StageProgress, TaskProgress,
    TaskState,
};
use std::time::Instant;

pub struct Demo {
    pub cluster: Cluster,
    pub running: ApplicationId,
    pub hostile: ApplicationId,
    pub worker: WorkerId,
}

impl Demo {
    pub fn new() -> Self {
        let mut cluster = Cluster::new();
        let worker = cluster.worker("10.0.0.11-7079", 8, 16 << 10);
        cluster.three_masters(100, 97);
        cluster.apply(Command::SetFeatureLevel { level: FEATURE_LEVEL });
        let drained = cluster.worker("10.0.0.12-7079", 8, 16 << 10);
        let lost = cluster.worker("10.0.0.13-7079", 4, 8 << 10);
        let at_ms = cluster.now_ms + 5000;
        cluster.apply(Command::SetWorkerDraining { id: drained, incarnation: 1, draining: true, at_ms });
        cluster.apply(Command::SetWorkerStatus {
            id: lost,
            incarnation: 1,
            status: WorkerStatus::Dead,
            at_ms,
        });

        for (name, success, message) in [
            ("nightly load", true, ""),
            (
                "orders by region",
                false,
                "orders.sql:12:3: no such column: regoin\nhint: did you mean region?",
            ),
            ("cleanup", true, ""),
        ] {
            let id = cluster.submit(name, 2);
            cluster.grant();
            let at_ms = cluster.now_ms + 9_500;
            cluster.apply(Command::FinishApplication {
                application: id,
                success,
                message: message.into(),
                at_ms,
            });
        }
        let spec = firesteel_common::ApplicationSpec {
            deploy_mode: DeployMode::Cluster,
            artifact: "a".repeat(64),
            conf: [
                ("datafusion.execution.batch_size".to_owned(), "8192".to_owned()),
                ("aws.secret_access_key".to_owned(), "never shown".to_owned()),
            ]
            .into(),
            ..Cluster::spec("revenue by nation, 2024", 3)
        };
        let running = cluster.submit_as(spec);
        cluster.grant();
        let lost = ProcessId::Executor(ExecutorId { application: running.clone(), number: 1 });
        let (state, end) = (ExecutorState::Failed, ProcessEnd::Signaled { signal: 9 });
        cluster.apply(Command::ProcessEnded { process: lost, state, end, at_ms: cluster.now_ms + 20_000 });
        cluster.grant();
        let hostile = cluster.submit(HOSTILE, 2);
        cluster.grant();
        cluster.submit("a month of clicks", 12);
        cluster.grant();
        cluster.submit("behind it", 2);

        let demo = Self { cluster, running, hostile, worker };
        demo.soft();
        demo.cluster.soft.set_progress(
            &demo.running,
            progress(demo.cluster.now_ms, "SELECT n_name, sum(l_extendedprice)"),
        );
        demo.cluster.soft.set_progress(&demo.hostile, progress(demo.cluster.now_ms, HOSTILE));
        demo
    }

    fn soft(&self) {
        let soft = &self.cluster.soft;
        let session = soft.attach_worker(&self.worker, 1, Instant::now());
        soft.heartbeat(&session, Usage { cpu_percent: 63.0, memory_used_mib: 9100 }, Instant::now());
        let axis = |axis: &str, state: &str, reason: &str| SandboxAxis {
            axis: axis.into(),
            state: state.into(),
            reason: reason.into(),
            best: state == "ENFORCED",
        };
        let axes = vec![
            axis(
                "files",
                "ENFORCED",
                "mount namespace and Landlock: only its own directories and the tables",
            ),
            axis("memory", "ENFORCED", "control group memory.max"),
            axis("network", "OFF", "not asked for"),
            axis("disk", "POLLED", "its directories are measured four times a second"),
        ];
        soft.set_sandbox(&session, Sandbox { label: "namespaces+cgroup".into(), axes, ..Default::default() });
        let state = &self.cluster.state;
        let live = state.worker(&self.worker).unwrap().live.iter();
        let usage = ProcessUsage { cpu_ms: 41_200, memory_bytes: 610 << 20, memory_peak_bytes: 790 << 20 };
        soft.set_process_usage(&session, live.map(|id| (id.clone(), usage)).collect());
    }
}

/// One job of five stages, of which one is skewed, has had a failure and runs.
pub fn progress(now_ms: u64, statement: &str) -> Progress {
    let done = |stage: u64, index: u32| {
        let started_ms = now_ms + stage * 6000 + u64::from(index / 6) * 700;
        TaskProgress {
            index,
            state: TaskState::Succeeded.into(),
            executor: if index.is_multiple_of(2) { 0 } else { 2 },
            started_ms,
            ended_ms: started_ms + 600 + u64::from(index % 5) * 40,
            attempts: 1,
            rows: 125_000 + u64::from(index) * 31,
            bytes: 9_000_000 + u64::from(index) * 1000,
            ..Default::default()
        }
    };
    let stage = |id: u32, what: &str, inputs: &[u32], tasks: Vec<TaskProgress>| StageProgress {
        id,
        description: what.into(),
        task_count: tasks.len() as u32,
        attempts: tasks.len() as u32,
        output_rows: tasks.iter().map(|task| task.rows).sum(),
        output_bytes: tasks.iter().map(|task| task.bytes).sum(),
        inputs: inputs.to_vec(),
        tasks,
        ..Default::default()
    };
    let mut joined: Vec<_> = (0..30).map(|index| done(2, index)).collect();
    for task in joined.iter_mut().skip(22) {
        (task.state, task.ended_ms, task.rows, task.bytes) = (TaskState::Running.into(), 0, 0, 0);
    }
    if let Some(slow) = joined.get_mut(7) {
        slow.ended_ms += 9000;
        slow.attempts = 2;
        slow.spilled_bytes = 210 << 20;
        let failed = AttemptProgress {
            state: TaskState::Failed.into(),
            executor: 1,
            started_ms: slow.started_ms,
            ended_ms: slow.started_ms + 800,
            error: format!("executor 1 was killed by signal 9 (SIGKILL) {statement}"),
            is_speculative: false,
        };
        let again = AttemptProgress {
            state: TaskState::Succeeded.into(),
            executor: 2,
            started_ms: slow.started_ms + 900,
            ended_ms: slow.ended_ms,
            ..Default::default()
        };
        slow.chain = vec![failed, again];
    }
    let pending = |index| TaskProgress { index, state: TaskState::Pending.into(), ..Default::default() };
    let mut join = stage(3, "HashJoin on l_orderkey = o_orderkey", &[1, 2], joined);
    (join.again, join.spilled_bytes) = (1, 210 << 20);
    let stages = vec![
        stage(1, "Scan lineitem, filter l_shipdate", &[], (0..24).map(|n| done(0, n)).collect()),
        stage(2, &format!("Scan orders {statement}"), &[], (0..12).map(|n| done(1, n)).collect()),
        join,
        stage(4, "Aggregate by n_name", &[3], (0..8).map(pending).collect()),
        stage(5, "Sort, merge", &[4], vec![pending(0)]),
    ];
    let first = JobProgress {
        id: 0,
        description: "CREATE TEMPORARY VIEW lineitem".into(),
        state: TaskState::Succeeded.into(),
        started_ms: now_ms,
        ended_ms: now_ms + 40,
        ..Default::default()
    };
    let job = JobProgress {
        id: 1,
        description: statement.into(),
        statement: format!(
            "{statement}\nFROM lineitem JOIN orders ON l_orderkey = o_orderkey\nGROUP BY n_name ORDER BY 2 DESC"
        ),
        plan: format!(
            "SortExec: [sum DESC]\n  AggregateExec: mode=Final {statement}\n    HashJoinExec: Partitioned"
        ),
        state: TaskState::Running.into(),
        started_ms: now_ms + 100,
        mode: "staged (auto: 9000 MiB of files will take long, about 60 s)".into(),
        rows: 0,
        stages,
        ..Default::default()
    };
    Progress {
        jobs: vec![first, job],
        at_ms: now_ms,
        notices: vec![],
        cached: Vec::new(),
        console: None,
        ..Default::default()
    }
}

#[test]
fn the_demo_has_what_it_shows() {
    let demo = Demo::new();
    let app = demo.cluster.state.application(&demo.running).unwrap();
    assert!(app.live_driver().is_some() && app.live_executors().count() == 3);
}
