//! How many tasks per second one core schedules, with executors that answer at once.
//!
//! `cargo run --release -p firesteel-engine-core --example throughput`
//!
//! An attempt that is launched ends as soon as all that were launched before it have ended. So the slots are always full,
//! and every event is a success that makes room for one launch.

use firesteel_engine_core::{
    Action, AttemptId, Event, ExecutorId, Failure, Input, InputKind, JobId, JobOrder, JobSpec, Output, Place,
    Policy, Scheduler, StageId, StageSpec, WorkerKey,
};
use std::collections::VecDeque;
use std::time::{Duration, Instant};

const EXECUTORS_PER_WORKER: u32 = 4;
const RUNS: u32 = 5;

struct Shape {
    name: &'static str,
    executors: u32,
    slots: u32,
    jobs: u32,
    /// Tasks of each stage; each reads the one before.
    stages: Vec<u32>,
    /// Tasks would like to be on a certain worker, each on another.
    near: bool,
    order: JobOrder,
    /// The first attempt at every task fails.
    fails_once: bool,
}

fn main() {
    let fifo = |name, executors, slots, jobs, stages| Shape {
        name,
        executors,
        slots,
        jobs,
        stages,
        near: false,
        order: JobOrder::Fifo,
        fails_once: false,
    };
    let shapes = [
        fifo("one stage, 10,000 tasks", 100, 4, 1, vec![10_000]),
        fifo("one stage, 100,000 tasks", 100, 4, 1, vec![100_000]),
        fifo("10,000 × 10,000 shuffle", 100, 4, 1, vec![10_000, 10_000]),
        Shape { near: true, ..fifo("each near its own input, 10,000", 100, 4, 1, vec![10_000]) },
        fifo("1,000 executors of 16 slots", 1_000, 16, 1, vec![100_000]),
        fifo("one executor of one slot", 1, 1, 1, vec![10_000]),
        fifo("1,000 jobs of 3 × 10 tasks", 100, 4, 1_000, vec![10, 10, 10]),
        Shape {
            order: JobOrder::Fair,
            ..fifo("100 jobs of 1,000, 10 fair pools", 100, 4, 100, vec![900, 100])
        },
        Shape {
            fails_once: true,
            ..fifo("10,000 × 10,000, each fails once", 100, 4, 1, vec![10_000, 10_000])
        },
    ];
    println!("{:<36} {:>9} {:>9} {:>12} {:>10}", "shape", "tasks", "ms", "tasks/s", "µs/task");
    for shape in shapes {
        // The best of some: a machine with other work to do says nothing about the scheduler.
        let Some((tasks, elapsed)) = (0..RUNS).map(|_| run(&shape)).min_by_key(|run| run.1) else { return };
        let seconds = elapsed.as_secs_f64();
        println!(
            "{:<36} {:>9} {:>9.1} {:>12.0} {:>10.2}",
            shape.name,
            tasks,
            seconds * 1e3,
            tasks as f64 / seconds,
            seconds * 1e6 / tasks as f64
        );
    }
    let elapsed = lose_a_worker();
    println!("\na worker with 5,000 of 10,000 needed outputs is lost: {:.1} ms", elapsed.as_secs_f64() * 1e3);
}

fn output(place: Place) -> Output {
    Output { place, bytes: 1_000_000, rows: 10_000 }
}

fn workers(shape: &Shape) -> Vec<WorkerKey> {
    let names =
        (0..shape.executors.div_ceil(EXECUTORS_PER_WORKER)).map(|n| format!("worker-20261121074500-{n}"));
    names.map(|name| WorkerKey::from(name.as_str())).collect()
}

fn run(shape: &Shape) -> (u64, Duration) {
    let exclusion = Policy::default().exclusion.filter(|_| !shape.fails_once);
    let mut scheduler = Scheduler::new(Policy { order: shape.order, exclusion, ..Policy::default() });
    let workers = workers(shape);
    let worker_of = |executor: ExecutorId| workers[(executor.0 / EXECUTORS_PER_WORKER) as usize].clone();
    for executor in (0..shape.executors).map(ExecutorId) {
        let event = Event::ExecutorUp { executor, worker: worker_of(executor), slots: shape.slots };
        scheduler.handle(Duration::ZERO, event);
    }

    let begin = Instant::now();
    let mut running: VecDeque<(AttemptId, ExecutorId)> = VecDeque::new();
    let mut finished = 0;
    for n in 0..shape.jobs {
        let actions = scheduler.handle(begin.elapsed(), Event::Submit(job(shape, n)));
        take(actions, &mut running, &mut finished);
    }
    while let Some((attempt, executor)) = running.pop_front() {
        let event = if shape.fails_once && attempt.attempt == 0 {
            Event::Failed { attempt, failure: Failure::Retryable("disk full".to_owned()) }
        } else {
            Event::Succeeded { attempt, output: output(Place::Worker(worker_of(executor))) }
        };
        let actions = scheduler.handle(begin.elapsed(), event);
        take(actions, &mut running, &mut finished);
    }
    let elapsed = begin.elapsed();
    assert_eq!(finished, shape.jobs, "{}: jobs were left", shape.name);
    let tasks = shape.stages.iter().map(|&tasks| u64::from(tasks)).sum::<u64>() * u64::from(shape.jobs);
    let launches = tasks * if shape.fails_once { 2 } else { 1 };
    assert_eq!(scheduler.counters().launched, launches, "{}: tasks ran again", shape.name);
    (launches, elapsed)
}

/// How long the scheduler needs to find out what is to be done.
fn lose_a_worker() -> Duration {
    let shape = Shape {
        name: "",
        executors: 2,
        slots: 4,
        jobs: 1,
        stages: vec![10_000, 10_000],
        near: false,
        order: JobOrder::Fifo,
        fails_once: false,
    };
    let mut scheduler = Scheduler::new(Policy::default());
    let workers = [WorkerKey::from("worker-a"), WorkerKey::from("worker-b")];
    for (n, worker) in (0..).zip(&workers) {
        let event = Event::ExecutorUp { executor: ExecutorId(n), worker: worker.clone(), slots: shape.slots };
        scheduler.handle(Duration::ZERO, event);
    }
    let (mut running, mut finished) = (VecDeque::new(), 0);
    take(scheduler.handle(Duration::ZERO, Event::Submit(job(&shape, 0))), &mut running, &mut finished);
    while let Some((attempt, executor)) = running.pop_front() {
        if attempt.task.stage == StageId(1) {
            break;
        }
        let output = output(Place::Worker(workers[executor.0 as usize].clone()));
        take(
            scheduler.handle(Duration::ZERO, Event::Succeeded { attempt, output }),
            &mut running,
            &mut finished,
        );
    }
    let begin = Instant::now();
    let event = Event::WorkerLost { worker: workers[0].clone(), reason: "no heartbeat".to_owned() };
    scheduler.handle(Duration::ZERO, event);
    let elapsed = begin.elapsed();
    let stage = &scheduler.progress(JobId(0)).expect("the job").stages[0];
    assert_eq!(stage.tasks - stage.done, 5_000, "half of the outputs are to be made again");
    elapsed
}

fn take(actions: Vec<Action>, running: &mut VecDeque<(AttemptId, ExecutorId)>, finished: &mut u32) {
    for action in actions {
        match action {
            Action::Launch { attempt, executor, .. } => running.push_back((attempt, executor)),
            Action::JobFinished { .. } => *finished += 1,
            _ => {}
        }
    }
}

fn job(shape: &Shape, number: u32) -> JobSpec {
    let workers = if shape.near { workers(shape) } else { Vec::new() };
    let stages = (0..).zip(&shape.stages).map(|(id, &tasks)| StageSpec {
        id: StageId(id),
        tasks,
        inputs: (0..id)
            .last()
            .map(|before| Input { stage: StageId(before), kind: InputKind::Shuffle })
            .into_iter()
            .collect(),
        after: Vec::new(),
        asks: false,
        repeatable: true,
        has_effects: false,
        near: workers.iter().cycle().take(tasks as usize).cloned().map(Some).collect(),
    });
    JobSpec {
        id: JobId(number),
        pool: format!("pool-{}", number % 10),
        stages: stages.collect(),
        results: vec![StageId(shape.stages.len() as u32 - 1)],
    }
}
