use firesteel_common::{ApplicationId, ProcessId, WorkerId};
use firesteel_master::soft::*;
use firesteel_proto::v1;
use std::collections::HashMap;
use std::time::{Duration, Instant};

fn worker() -> WorkerId {
    "worker-1".parse().unwrap()
}

#[test]
fn a_new_session_replaces_the_old_one_and_the_old_one_no_longer_counts() {
    let soft = Soft::new();
    let start = Instant::now();
    let old = soft.attach_worker(&worker(), 1, start);
    let new = soft.attach_worker(&worker(), 1, start);
    assert!(old.replaced.is_cancelled() && !new.replaced.is_cancelled());
    soft.heartbeat(&old, Usage::default(), start + Duration::from_secs(9));
    soft.detach_worker(&old);
    let signs = soft.worker(&worker()).unwrap();
    assert!(signs.attached);
    assert_eq!(signs.last_heartbeat, start);
}

#[test]
fn what_processes_take_is_as_their_worker_has_told_last() {
    let soft = Soft::new();
    let session = soft.attach_worker(&worker(), 1, Instant::now());
    let process = ProcessId::from_name("app-1".parse().unwrap(), "executor-1").unwrap();
    let usage = |cpu_ms| v1::ProcessUsage { cpu_ms, ..Default::default() };
    soft.set_process_usage(&session, [(process.clone(), usage(7))].into());
    assert_eq!(soft.process_usage(&worker(), &process), Some(usage(7)));
    soft.set_process_usage(&session, HashMap::new());
    assert_eq!(soft.process_usage(&worker(), &process), None);
    soft.attach_worker(&worker(), 1, Instant::now());
    soft.set_process_usage(&session, [(process.clone(), usage(8))].into());
    assert_eq!(soft.process_usage(&worker(), &process), None, "from a session that has been replaced");
}

#[test]
fn a_rival_is_another_incarnation_that_is_attached() {
    let soft = Soft::new();
    assert!(soft.rival(&worker(), 1).is_none());
    let session = soft.attach_worker(&worker(), 1, Instant::now());
    assert!(soft.rival(&worker(), 1).is_none(), "the same life reconnects");
    let signs = soft.rival(&worker(), 2).expect("a rival");
    assert!(!signs.has_changed().unwrap());
    soft.heartbeat(&session, Usage::default(), Instant::now());
    assert!(signs.has_changed().unwrap());
    soft.detach_worker(&session);
    assert!(soft.rival(&worker(), 2).is_none());
}

#[test]
fn a_driver_is_gone_when_its_last_stream_is() {
    let soft = Soft::new();
    let app: ApplicationId = "app-1".parse().unwrap();
    assert_eq!(soft.driver(&app), DriverSigns::NeverAttached);
    soft.attach_driver(&app);
    soft.attach_driver(&app);
    let now = Instant::now();
    soft.detach_driver(&app, now);
    assert_eq!(soft.driver(&app), DriverSigns::Attached);
    soft.detach_driver(&app, now);
    assert_eq!(soft.driver(&app), DriverSigns::GoneSince(now));
    soft.attach_driver(&app);
    assert_eq!(soft.driver(&app), DriverSigns::Attached);
}

#[test]
fn who_steps_down_forgets_what_gets_old() {
    let soft = Soft::new();
    let (goes_on, ended): (ApplicationId, ApplicationId) =
        ("app-1".parse().unwrap(), "app-2".parse().unwrap());
    for app in [&goes_on, &ended] {
        soft.set_progress(app, v1::Progress { at_ms: 7, ..Default::default() });
    }
    let session = soft.attach_worker(&worker(), 1, Instant::now());
    let process = ProcessId::from_name(goes_on.clone(), "executor-1").unwrap();
    soft.heartbeat(&session, Usage { cpu_percent: 50.0, memory_used_mib: 9 }, Instant::now());
    soft.set_process_usage(&session, [(process.clone(), v1::ProcessUsage::default())].into());
    soft.step_down(|id| *id == ended);
    assert!(soft.latest_progress(&goes_on).is_none());
    assert!(soft.latest_progress(&ended).is_some(), "nothing comes after the last word");
    assert_eq!(soft.process_usage(&worker(), &process), None);
    assert_eq!(soft.worker(&worker()).unwrap().usage, Usage::default());
}

#[test]
fn what_the_state_forgets_is_forgotten_here() {
    let soft = Soft::new();
    let app: ApplicationId = "app-1".parse().unwrap();
    let mut progress = soft.progress(&app);
    soft.set_progress(&app, v1::Progress { at_ms: 7, ..Default::default() });
    assert_eq!(progress.borrow_and_update().as_ref().unwrap().at_ms, 7);
    soft.retain(|_| true, |_| true);
    assert!(soft.latest_progress(&app).is_some());
    soft.retain(|_| false, |_| false);
    assert!(soft.latest_progress(&app).is_none());
}

#[test]
fn a_late_report_does_not_replace_the_final_one() {
    let soft = Soft::new();
    let app: ApplicationId = "app-1".parse().unwrap();
    let report = |at_ms| v1::Progress { at_ms, ..Default::default() };
    soft.attach_driver(&app);
    soft.set_final_progress(&app, report(8));
    soft.set_progress(&app, report(7));
    assert_eq!(soft.latest_progress(&app).unwrap().at_ms, 8);
    // The end was not committed, and the driver is started again.
    soft.attach_driver(&app);
    soft.set_progress(&app, report(9));
    assert_eq!(soft.latest_progress(&app).unwrap().at_ms, 9);
}
