use firesteel_common::exclusion::ExclusionReason;
use firesteel_common::{ExecutorState, Resources};
use firesteel_engine::driver::fleet::{
    Executor, Fleet, LOOK_AGAIN, MOVE_PATIENCE, Readiness, STRAGGLER_PATIENCE,
};
use firesteel_engine::version::BUILD;
use std::collections::BTreeSet;
use std::time::{Duration, Instant};

fn executor(number: u32, state: ExecutorState) -> Executor {
    Executor {
        has_notice: false,
        number,
        state,
        address: if state == ExecutorState::Running { format!("h:{number}") } else { String::new() },
        worker: "w".into(),
        host: "h".into(),
        resources: Resources::new(1, 1024),
        message: "was killed by signal 9 (SIGKILL)".into(),
    }
}

fn fleet(now: Instant) -> Fleet {
    Fleet::new(now, Duration::from_secs(120))
}

#[test]
fn a_queued_application_waits_without_end() {
    let t = Instant::now();
    let mut f = fleet(t);
    f.update(vec![], 2, "no room".into(), t);
    assert_eq!(f.readiness(t + Duration::from_secs(9999)), Readiness::Wait(None));
    assert_eq!(f.planned(), 2);
}

#[test]
fn stragglers_hold_a_query_back_only_for_a_while() {
    use ExecutorState::{Launching, Running};
    let t = Instant::now();
    let mut f = fleet(t);
    f.update(vec![executor(0, Running), executor(1, Launching)], 2, String::new(), t);
    assert_eq!(f.readiness(t), Readiness::Wait(Some(STRAGGLER_PATIENCE)));
    assert_eq!(f.planned(), 2);
    let late = t + STRAGGLER_PATIENCE;
    assert!(matches!(f.readiness(late), Readiness::Ready(r) if r.len() == 1));
    f.update(vec![executor(0, Running), executor(1, Running)], 2, String::new(), t);
    assert!(matches!(f.readiness(t), Readiness::Ready(r) if r.len() == 2));
}

#[test]
fn executors_out_of_reach_end_in_an_error_that_says_so() {
    let t = Instant::now();
    let mut f = fleet(t);
    f.update(vec![executor(0, ExecutorState::Running)], 1, String::new(), t);
    assert!(f.lost(0, t + Duration::from_secs(10)));
    assert!(!f.lost(0, t + Duration::from_secs(11)), "no news");
    assert_eq!(f.readiness(t + Duration::from_secs(20)), Readiness::Wait(Some(LOOK_AGAIN)));
    f.found(0, t + Duration::from_secs(30));
    assert!(matches!(f.readiness(t + Duration::from_secs(30)), Readiness::Ready(_)));
    f.lost(0, t + Duration::from_secs(40));
    f.lost(0, t + Duration::from_secs(150));
    let Readiness::GaveUp(text) = f.readiness(t + Duration::from_secs(161)) else { panic!("must give up") };
    assert!(text.contains("executor 0 at h:0") && text.contains("--host"), "{text}");
}

#[test]
fn an_executor_out_of_reach_is_told_of_once_it_is_no_dead_one() {
    use ExecutorState::{Failed, Running};
    let t = Instant::now();
    let mut f = fleet(t);
    f.update(vec![executor(0, Running), executor(1, Running)], 2, String::new(), t);
    f.lost(1, t);
    assert!(f.notices(t).is_empty(), "the master may be about to say that it is dead");
    let notices = f.notices(t + LOOK_AGAIN);
    assert!(notices.len() == 1 && notices[0].contains("executor 1 at h:1 does not answer"), "{notices:?}");
    f.update(vec![executor(0, Running), executor(1, Failed)], 2, String::new(), t);
    assert!(f.notices(t + LOOK_AGAIN).is_empty());
}

#[test]
fn executors_of_another_build_get_nothing() {
    use ExecutorState::Running;
    let t = Instant::now();
    let mut f = fleet(t);
    f.update(vec![executor(0, Running), executor(1, Running)], 2, String::new(), t);
    f.met(0, BUILD.clone(), t);
    f.met(1, "0.0.9".into(), t);
    assert_eq!(Vec::from_iter(f.running().map(|executor| executor.number)), [0]);
    assert!(matches!(f.readiness(t), Readiness::Ready(r) if r.len() == 1 && r[0].number == 0));
    assert!(f.notices(t)[0].contains("0.0.9"), "{:?}", f.notices(t));
    // None is left, and no other will come: nobody has to wait for that.
    f.update(vec![executor(1, Running)], 1, String::new(), t);
    let Readiness::GaveUp(text) = f.readiness(t) else { panic!("must give up") };
    assert!(text.contains("0.0.9") && text.contains("hint: install the same version"), "{text}");
}

#[test]
fn losing_the_last_executor_ends_in_a_clear_error_after_the_grace_period() {
    use ExecutorState::{Failed, Running};
    let t = Instant::now();
    let mut f = fleet(t);
    f.update(vec![executor(0, Running)], 1, String::new(), t);
    f.lost(0, t + Duration::from_secs(10));
    assert_eq!(
        f.readiness(t + Duration::from_secs(11)),
        Readiness::Wait(Some(LOOK_AGAIN)),
        "it may come back"
    );
    f.update(vec![executor(0, Failed)], 1, "1 worker lacks memory".into(), t + Duration::from_secs(12));
    let Readiness::GaveUp(text) = f.readiness(t + Duration::from_secs(130)) else { panic!("must give up") };
    assert!(text.contains("120 s") && text.contains("SIGKILL") && text.contains("lacks memory"), "{text}");
}

#[test]
fn a_replacement_is_used_and_who_is_out_of_reach_is_not() {
    use ExecutorState::Running;
    let t = Instant::now();
    let mut f = fleet(t);
    f.update(vec![executor(0, Running), executor(1, Running)], 2, String::new(), t);
    f.lost(1, t);
    f.update(vec![executor(0, Running), executor(1, Running), executor(2, Running)], 2, String::new(), t);
    let Readiness::Ready(ready) = f.readiness(t) else { panic!("ready") };
    assert_eq!(ready.iter().map(|e| e.number).collect::<Vec<_>>(), [0, 2]);
}

#[test]
fn one_that_was_only_out_of_reach_is_used_again() {
    use ExecutorState::{Failed, Running};
    let t = Instant::now();
    let mut f = fleet(t);
    f.update(vec![executor(0, Running)], 1, String::new(), t);
    f.lost(0, t);
    assert!(f.misses(0) && matches!(f.readiness(t), Readiness::Wait(_)));
    f.found(0, t + LOOK_AGAIN);
    assert!(!f.misses(0) && matches!(f.readiness(t + LOOK_AGAIN), Readiness::Ready(_)));
    f.lost(0, t);
    f.update(vec![executor(0, Failed)], 1, String::new(), t);
    assert!(!f.misses(0), "the master says that it is dead");
}

#[test]
fn why_workers_kill_executors_is_told_and_who_has_not_been_heard_of_is_known() {
    let t = Instant::now();
    let mut f = fleet(t);
    let with = |number, state, message: &str| Executor { message: message.into(), ..executor(number, state) };
    let reason =
        "was killed: executor 1 exceeded 512 MiB (+384 MiB overhead, peak 896 MiB): raise --executor-memory";
    f.update(
        vec![executor(1, ExecutorState::Running), executor(2, ExecutorState::Running)],
        2,
        String::new(),
        t,
    );
    assert!(!f.misses_any());
    f.lost(1, t);
    assert!(f.misses_any());
    assert_eq!(f.killings(&BTreeSet::new()), "");
    // Killed by somebody with a signal is another matter.
    let ended = vec![with(1, ExecutorState::Failed, reason), executor(2, ExecutorState::Failed)];
    f.update(ended, 2, String::new(), t);
    assert!(!f.misses_any());
    assert_eq!(f.killings(&BTreeSet::new()), format!("executor 1 {reason}"));
    // It is not the reason of what fails in a later statement.
    let before = f.killed_so_far();
    assert_eq!(f.killings(&before), "");
}

#[test]
fn one_with_notice_is_offered_only_for_lack_of_others_and_a_released_one_cannot_be_pinned() {
    let (t, noticed) = (Instant::now(), Executor { has_notice: true, ..executor(0, ExecutorState::Running) });
    let mut f = fleet(t);
    for (state, offered) in [(ExecutorState::Launching, 0), (ExecutorState::Running, 1)] {
        f.update(vec![noticed.clone(), executor(1, state)], 1, String::new(), t);
        assert_eq!(f.offered().map(|e| e.number).collect::<Vec<_>>(), [offered]);
    }
    f.release(&[0], t);
    assert!(!f.pin(&[0, 1]) && f.pin(&[1]));
    f.unpin(&[1]);
    assert_eq!([f.take_activity().1, f.take_activity().1], [BTreeSet::from([1]), BTreeSet::new()]);
    f.release(&[1], t);
    assert_eq!(f.readiness(t + Duration::from_secs(9999)), Readiness::Wait(None), "nothing was lost");
}

#[test]
fn losses_name_only_the_executors_that_a_query_has_used() {
    use ExecutorState::{Failed, Running};
    let t = Instant::now();
    let mut f = fleet(t);
    let noticed = Executor { has_notice: true, ..executor(2, Running) };
    f.update(vec![executor(0, Running), executor(1, Failed), noticed], 3, String::new(), t);
    let losses = |f: &Fleet, number| f.losses(&[executor(number, Running)]);
    assert_eq!((losses(&f, 0), losses(&f, 2)), (None, None));
    assert_eq!(losses(&f, 1).unwrap(), "executor 1 was killed by signal 9 (SIGKILL)");
    f.lost(0, t);
    f.lost(2, t);
    assert_eq!(losses(&f, 0).unwrap(), "executor 0 does not answer");
    assert_eq!(losses(&f, 2).unwrap(), "executor 2 was preempted, or its worker drained");
}

#[test]
fn an_excluded_worker_is_named_comes_back_and_is_never_the_last() {
    let t = Instant::now();
    let on =
        |number: u32| Executor { worker: format!("w{number}"), ..executor(number, ExecutorState::Running) };
    let running = |f: &Fleet| Vec::from_iter(f.running().map(|e| e.number));
    let mut f = fleet(t);
    f.update((0..4).map(on).collect(), 4, String::new(), t);

    let first = f.exclude("w1", ExclusionReason::CutOff).unwrap();
    assert_eq!(running(&f), [0, 2, 3]);
    assert!(f.notices(t)[0].contains("host h (w1) gets no tasks for 5 minutes: it is cut off"));
    f.readmit("w1");
    assert!(running(&f).len() == 4 && f.notices(t).is_empty());
    assert_eq!(f.exclude("w1", ExclusionReason::CutOff), Some(first * 2));

    assert_eq!(f.exclude("w2", ExclusionReason::CutOff), Some(first));
    assert_eq!(f.exclude("w3", ExclusionReason::CutOff), None, "half of them stay");
    f.update(vec![on(1), on(2)], 4, String::new(), t);
    assert_eq!(running(&f), [1, 2]);
}

#[test]
fn the_only_host_is_left_on_a_suspicion_and_taken_back_if_the_next_does_no_better() {
    use ExclusionReason::Stuck;
    let t = Instant::now();
    let on =
        |number: u32| Executor { worker: format!("w{number}"), ..executor(number, ExecutorState::Running) };
    let mut f = fleet(t);
    f.update(vec![on(0)], 1, String::new(), t);
    assert_eq!(f.exclude("w0", Stuck), None, "there is no other host");

    f.has_spare_host = true;
    assert!(f.exclude("w0", Stuck).is_some());
    f.update(vec![on(0)], 1, String::new(), t);
    assert!(f.running().next().is_none());
    assert!(f.notices(t)[0].contains("if another host does better"));

    f.update(vec![on(1)], 1, String::new(), t);
    for _ in 0..2 {
        assert_eq!(f.exclude("w1", Stuck), None);
        assert!(f.exclusions().is_empty());
    }
}

#[test]
fn an_application_goes_back_to_its_only_host_if_it_gets_no_other() {
    let t = Instant::now();
    let mut f = fleet(t);
    f.has_spare_host = true;
    f.update(vec![executor(0, ExecutorState::Running)], 1, String::new(), t);
    f.lost(0, t);
    let t = t + MOVE_PATIENCE;
    assert!(f.suspect("w", ExclusionReason::NoAnswer).is_some());
    f.release(&[0], t);

    assert!(!f.readmit_if_lacking(t + MOVE_PATIENCE / 2));
    assert!(f.readmit_if_lacking(t + MOVE_PATIENCE) && f.exclusions().is_empty());
}

#[test]
fn a_trial_that_has_ended_bears_on_no_later_one() {
    use ExclusionReason::FailsTasks;
    let t = Instant::now();
    let on =
        |number: u32| Executor { worker: format!("w{number}"), ..executor(number, ExecutorState::Running) };
    let mut f = fleet(t);
    f.has_spare_host = true;
    for (number, is_confirmed) in [(0, false), (1, true), (2, false)] {
        f.update(vec![on(number)], 1, String::new(), t);
        assert!(f.suspect(&format!("w{number}"), FailsTasks).is_some());
        assert_eq!(f.finishing(), BTreeSet::from([number]));
        f.update(vec![on(number + 1)], 1, String::new(), t);
        f.end_trial(FailsTasks, is_confirmed);
    }
    assert_eq!(Vec::from_iter(f.exclusions().keys()), ["w1"]);
}

#[tokio::test]
async fn another_server_at_a_workers_port_is_no_answer_of_the_worker() {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let without_services = firesteel_proto::channel::server().add_routes(tonic::service::Routes::default());
    tokio::spawn(without_services.serve_with_incoming(firesteel_proto::channel::incoming(
        listener,
        None,
        firesteel_security::Accounts::own(),
    )));
    let token = firesteel_common::Secret::new("token");
    let network = tokio::runtime::Handle::current();
    let channels = firesteel_engine::transport::ApplicationChannels::new(&token, None, network).unwrap();

    assert!(!channels.worker_answers(&address, String::new()).await);
}
