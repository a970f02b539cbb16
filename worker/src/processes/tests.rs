use super::*;
use firesteel_common::ExecutorId;

fn executor(number: u32) -> ProcessId {
    ProcessId::Executor(ExecutorId { application: "app-1".parse().unwrap(), number })
}
fn driver(attempt: u32) -> ProcessId {
    ProcessId::Driver { application: "app-1".parse().unwrap(), attempt }
}
fn assignment(epoch: u64, ids: &[ProcessId]) -> Assignment {
    let launch = |id: &ProcessId| Launch {
        id: id.clone(),
        resources: Resources::new(1, 512),
        token: Secret::new("t"),
        spec: None,
        conf: BTreeMap::new(),
        grant_index: 7,
        addresses: Default::default(),
        incarnation: 0,
        ends_with_lease: false,
        user: None,
        warehouse: String::new(),
    };
    Assignment {
        epoch: Epoch(epoch),
        processes: ids.iter().map(launch).collect(),
        heartbeat: Duration::from_secs(1),
        heard: 0,
        lease: Duration::ZERO,
        shuffle_tenants: BTreeMap::new(),
    }
}
/// As [`assignment`], but nothing of it may outlive the lease.
fn bound(ids: &[ProcessId]) -> Assignment {
    let mut assignment = assignment(1, ids);
    for launch in &mut assignment.processes {
        launch.ends_with_lease = true;
    }
    assignment
}
fn supervised(supervise: bool) -> ApplicationSpec {
    ApplicationSpec {
        name: "q".into(),
        user: "ana".into(),
        deploy_mode: firesteel_common::DeployMode::Cluster,
        resource: "q.sql".into(),
        kind: Default::default(),
        artifact: "a".repeat(64),
        conf: BTreeMap::new(),
        output: firesteel_common::OutputFormat::Csv,
        driver: Resources::new(0, 512),
        executor: Resources::new(1, 512),
        executors: firesteel_common::ExecutorCount::Exactly(1),
        supervise,
        queue: String::new(),
    }
}
fn words(actions: Vec<Action>) -> Vec<String> {
    let word = |action| match action {
        Action::Launch(l) => format!("launch {}", l.id.name()),
        Action::Stop(id) => format!("stop {}", id.name()),
        Action::Kill(id) => format!("kill {}", id.name()),
        Action::Bind { id, to_lease } => format!("bind {} {to_lease}", id.name()),
        Action::Ignore { id, .. } => format!("ignore {}", id.name()),
        Action::Forget(id) => format!("forget {}", id.name()),
    };
    actions.into_iter().map(word).collect()
}
fn state(p: &Processes, id: &ProcessId) -> Option<ExecutorState> {
    p.known().find(|x| x.id == *id).map(|x| x.state)
}
const KILLED: Event = Event::Ended { end: ProcessEnd::Signaled { signal: 15 } };
const FAILED: Event = Event::Ended { end: ProcessEnd::Exited { code: 1 } };

#[test]
fn a_process_is_launched_once_and_stopped_when_it_is_no_longer_desired() {
    let mut p = Processes::default();
    let (e, d) = (executor(1), driver(0));
    assert_eq!(
        words(p.assign(assignment(1, &[e.clone(), d.clone()]), false, 1).unwrap()),
        ["launch executor-1", "launch driver-0"]
    );
    assert!(p.assign(assignment(1, &[e.clone(), d.clone()]), false, 2).unwrap().is_empty(), "repeated");
    p.observe(&e, Event::Started { pid: 5 }, 3);
    p.observe(&d, Event::Started { pid: 6 }, 3);
    assert_eq!(state(&p, &e), Some(ExecutorState::Launching), "an executor has to say where it listens");
    assert_eq!(state(&p, &d), Some(ExecutorState::Running));
    p.observe(&e, Event::Ready { address: "h:1".into() }, 4);
    assert_eq!(state(&p, &e), Some(ExecutorState::Running));
    assert_eq!(
        words(p.assign(assignment(1, std::slice::from_ref(&d)), false, 5).unwrap()),
        ["stop executor-1"]
    );
    assert!(p.assign(assignment(1, std::slice::from_ref(&d)), false, 6).unwrap().is_empty(), "stopped once");
    assert_eq!(state(&p, &e), Some(ExecutorState::Running), "reported until it has really ended");
    assert_eq!(words(p.observe(&e, KILLED, 7)), ["forget executor-1"]);
    assert_eq!(state(&p, &e), None);
    let last = p.forgotten().next().unwrap();
    assert_eq!((last.state, last.ended_ms), (ExecutorState::Killed, Some(7)));
}

#[test]
fn a_process_that_ended_stays_ended_while_it_is_desired() {
    let mut p = Processes::default();
    let e = executor(1);
    p.assign(assignment(1, std::slice::from_ref(&e)), false, 0).unwrap();
    p.observe(&e, Event::Started { pid: 1 }, 0);
    assert!(p.observe(&e, FAILED, 1).is_empty());
    assert!(p.assign(assignment(1, std::slice::from_ref(&e)), false, 2).unwrap().is_empty(), "never twice");
    assert_eq!(state(&p, &e), Some(ExecutorState::Failed));
    assert_eq!(words(p.assign(assignment(1, &[]), false, 3).unwrap()), ["forget executor-1"]);
}

#[test]
fn an_old_assignment_does_not_bring_back_the_dead() {
    let mut p = Processes::default();
    let e = executor(1);
    p.assign(assignment(1, std::slice::from_ref(&e)), false, 0).unwrap();
    p.observe(&e, FAILED, 1);
    p.assign(assignment(1, &[]), false, 2).unwrap();
    assert_eq!(state(&p, &e), None);
    // Reordered: the set from before arrives after the newer one.
    assert!(p.assign(assignment(1, std::slice::from_ref(&e)), false, 3).unwrap().is_empty());
    assert_eq!(state(&p, &e), Some(ExecutorState::Failed), "it is reported as it ended");
    assert_eq!(words(p.assign(assignment(1, &[]), false, 4).unwrap()), ["forget executor-1"]);
}

#[test]
fn reordered_sets_heal_and_a_stop_is_not_taken_back() {
    let mut p = Processes::default();
    let (a, b) = (executor(1), executor(2));
    assert_eq!(
        words(p.assign(assignment(1, std::slice::from_ref(&b)), false, 0).unwrap()),
        ["launch executor-2"]
    );
    // The older set without b arrives late, then the newer one again.
    assert_eq!(
        words(p.assign(assignment(1, std::slice::from_ref(&a)), false, 1).unwrap()),
        ["stop executor-2", "launch executor-1"]
    );
    assert!(p.assign(assignment(1, &[a, b.clone()]), false, 2).unwrap().is_empty());
    assert!(p.observe(&b, KILLED, 3).is_empty());
    assert_eq!(state(&p, &b), Some(ExecutorState::Killed), "the master learns that it is gone");
}

#[test]
fn an_older_epoch_changes_nothing() {
    let mut p = Processes::new(Epoch(4), 1, OnLeaseEnd::Stop);
    let e = executor(1);
    let stale = p.assign(assignment(3, std::slice::from_ref(&e)), false, 0).unwrap_err();
    assert_eq!(stale, StaleEpoch { got: Epoch(3), seen: Epoch(4) });
    assert_eq!(p.known().count(), 0);
    p.assign(assignment(5, std::slice::from_ref(&e)), false, 0).unwrap();
    assert!(p.assign(assignment(4, &[]), false, 0).is_err());
    assert!(p.any_live(), "the old leader cannot stop it");
    assert_eq!(p.epoch(), Epoch(5));
    assert_eq!(words(p.assign(assignment(5, &[]), false, 0).unwrap()), ["stop executor-1"]);
}

#[test]
fn the_end_can_come_in_any_state_and_only_once() {
    let mut p = Processes::default();
    let e = executor(1);
    p.assign(assignment(1, &[e.clone(), e.clone()]), false, 0).unwrap();
    assert_eq!(p.known().count(), 1, "named twice, launched once");
    let end = ProcessEnd::LaunchFailed { reason: "no".into() };
    p.observe(&e, Event::Ended { end: end.clone() }, 1);
    p.observe(&e, Event::Ready { address: "h:1".into() }, 2);
    p.observe(&e, Event::Ended { end: ProcessEnd::Exited { code: 0 } }, 3);
    p.observe(&executor(9), Event::Started { pid: 1 }, 3);
    let process = p.known().next().unwrap();
    assert_eq!((process.state, process.end.as_ref()), (ExecutorState::Failed, Some(&end)));
    assert_eq!((process.address.as_ref(), process.ended_ms), (None, Some(1)));
}

#[test]
fn a_draining_worker_stops_everything_and_launches_nothing() {
    let mut p = Processes::default();
    p.assign(assignment(1, &[executor(1)]), false, 0).unwrap();
    assert_eq!(words(p.drain(9)), ["stop executor-1"]);
    assert!(p.drain(9).is_empty());
    assert!(p.assign(assignment(1, &[executor(1), executor(2)]), false, 1).unwrap().is_empty());
    p.observe(&executor(1), KILLED, 2);
    assert!(!p.any_live());
}

#[test]
fn memory_of_the_dead_is_bounded() {
    let mut p = Processes::default();
    for n in 0..FORGOTTEN_MAX as u32 + 10 {
        p.assign(assignment(1, &[executor(n)]), false, 0).unwrap();
        p.observe(&executor(n), FAILED, 0);
    }
    p.assign(assignment(1, &[]), false, 0).unwrap();
    assert_eq!(p.forgotten().count(), FORGOTTEN_MAX);
    assert_eq!(p.forgotten().next().unwrap().id, executor(FORGOTTEN_MAX as u32 + 9));
}

const REASON: &str = "the worker's lease ran out: no master could be reached for 10 s";

#[test]
fn what_must_not_outlive_the_lease_waits_for_one() {
    let mut p = Processes::new(Epoch(0), 0, OnLeaseEnd::Stop);
    let e = executor(1);
    assert!(p.assign(bound(std::slice::from_ref(&e)), false, 0).unwrap().is_empty());
    assert_eq!(state(&p, &e), Some(ExecutorState::Launching), "the masters see that it is known");
    assert!(p.expire(REASON).is_empty(), "there is nothing to kill");
    let launched = p.assign(bound(std::slice::from_ref(&e)), true, 1).unwrap();
    assert_eq!(words(launched), ["launch executor-1"]);
    assert!(p.assign(bound(std::slice::from_ref(&e)), true, 2).unwrap().is_empty(), "once");
}

#[test]
fn what_waits_for_a_lease_and_is_no_longer_desired_is_over() {
    let mut p = Processes::new(Epoch(0), 0, OnLeaseEnd::Stop);
    let (a, b) = (executor(1), executor(2));
    p.assign(bound(&[a.clone(), b.clone()]), false, 0).unwrap();
    assert_eq!(words(p.assign(bound(std::slice::from_ref(&b)), false, 1).unwrap()), ["forget executor-1"]);
    assert_eq!(p.forgotten().next().unwrap().state, ExecutorState::Killed);
    assert_eq!(words(p.assign(bound(&[a, b]), true, 2).unwrap()), ["launch executor-2"], "never again");
    p.assign(bound(&[executor(3)]), false, 3).unwrap();
    p.drain(4);
    assert_eq!(state(&p, &executor(3)), Some(ExecutorState::Killed));
}

#[test]
fn a_lease_that_has_run_out_kills_what_is_bound_to_it_and_nothing_else() {
    let mut p = Processes::new(Epoch(0), 0, OnLeaseEnd::Stop);
    let (a, b, free) = (executor(1), executor(2), executor(3));
    let mut all = bound(&[a.clone(), b.clone(), free.clone()]);
    all.processes[2].ends_with_lease = false;
    p.assign(all.clone(), true, 0).unwrap();
    p.observe(&a, Event::Ready { address: "h:1".into() }, 1);
    assert_eq!(words(p.expire(REASON)), ["kill executor-1", "kill executor-2"]);
    assert!(p.expire(REASON).is_empty(), "killed once");
    p.observe(&a, Event::Ended { end: ProcessEnd::Signaled { signal: 9 } }, 2);
    let end = ProcessEnd::LaunchFailed { reason: "it was stopped before it started".into() };
    p.observe(&b, Event::Ended { end }, 2);
    for id in [&a, &b] {
        let process = p.known().find(|x| x.id == *id).unwrap();
        let killed = ProcessEnd::Killed { reason: REASON.into() };
        assert_eq!((process.state, process.end.as_ref()), (ExecutorState::Killed, Some(&killed)));
    }
    assert_eq!(state(&p, &free), Some(ExecutorState::Launching));
    assert!(p.assign(all, true, 3).unwrap().is_empty(), "a new lease does not bring them back");
}

#[test]
fn a_lease_that_has_run_out_ends_the_grace_of_what_is_being_stopped() {
    let mut p = Processes::new(Epoch(0), 0, OnLeaseEnd::Stop);
    p.assign(bound(&[executor(1)]), true, 0).unwrap();
    assert_eq!(words(p.assign(bound(&[]), true, 1).unwrap()), ["stop executor-1"]);
    assert_eq!(words(p.expire(REASON)), ["kill executor-1"]);
}

#[test]
fn an_end_of_its_own_is_reported_as_such_also_when_the_lease_ran_out() {
    let mut p = Processes::new(Epoch(0), 0, OnLeaseEnd::Stop);
    p.assign(bound(&[executor(1)]), true, 0).unwrap();
    p.expire(REASON);
    p.observe(&executor(1), Event::Ended { end: ProcessEnd::Exited { code: 0 } }, 1);
    assert_eq!(p.known().next().unwrap().end, Some(ProcessEnd::Exited { code: 0 }));
}

#[test]
fn under_keep_only_a_supervised_driver_ends_with_the_lease() {
    let mut p = Processes::new(Epoch(0), 1, OnLeaseEnd::Keep);
    let mut all = bound(&[executor(1), driver(0), driver(1)]);
    all.processes[1].spec = Some(supervised(false));
    all.processes[2].spec = Some(supervised(true));
    let launched = p.assign(all.clone(), false, 0).unwrap();
    assert_eq!(words(launched), ["launch executor-1", "launch driver-0"], "the other waits for a lease");
    assert_eq!(words(p.assign(all, true, 1).unwrap()), ["launch driver-1"]);
    assert_eq!(words(p.expire(REASON)), ["kill driver-1"]);
}

#[test]
fn a_grant_to_another_life_of_the_worker_is_ignored_and_told_once() {
    let mut p = Processes::new(Epoch(0), 5, OnLeaseEnd::Stop);
    let mut all = assignment(1, &[executor(1), executor(2), executor(3)]);
    for (launch, incarnation) in all.processes.iter_mut().zip([4, 5, 0]) {
        launch.incarnation = incarnation;
    }
    let first = p.assign(all.clone(), false, 0).unwrap();
    assert!(matches!(first[0], Action::Ignore { why: Ignored::Incarnation { granted: 4, own: 5 }, .. }));
    assert_eq!(words(first), ["ignore executor-1", "launch executor-2", "launch executor-3"]);
    assert!(p.assign(all, false, 1).unwrap().is_empty());
    assert_eq!(state(&p, &executor(1)), None);
}

#[test]
fn a_second_grant_of_a_known_id_changes_nothing() {
    let mut p = Processes::default();
    let e = executor(1);
    p.assign(assignment(1, std::slice::from_ref(&e)), false, 0).unwrap();
    let mut again = assignment(1, std::slice::from_ref(&e));
    again.processes[0].grant_index = 8;
    let actions = p.assign(again.clone(), false, 1).unwrap();
    assert!(matches!(actions[..], [Action::Ignore { why: Ignored::Grant { granted: 8, known: 7 }, .. }]));
    assert!(p.assign(again.clone(), false, 2).unwrap().is_empty(), "told once");
    assert_eq!(state(&p, &e), Some(ExecutorState::Launching), "what is there is kept");
    p.observe(&e, FAILED, 3);
    p.assign(assignment(1, &[]), false, 4).unwrap();
    assert_eq!(words(p.assign(again, false, 5).unwrap()), ["ignore executor-1"], "it is not launched again");
    assert_eq!(state(&p, &e), Some(ExecutorState::Failed));
}
