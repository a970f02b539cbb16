//! Applications that always run, and the room that syncs need.

use crate::lab::{Lab, small};
use firesteel_common::sync::{NOT_RETRYABLE, SourceDefinition, SyncDefinition};
use firesteel_common::{ApplicationSpec, DeployMode, Resources, Secret, with_hint};
use firesteel_master_core::{
    AlwaysChange, AlwaysOn, AlwaysState, Command, ManagedSync, Rejection, Source, SourceCommand,
};

fn change(lab: &mut Lab, name: &str, change: AlwaysChange) -> Result<(), Rejection> {
    lab.now_ms += 1;
    lab.apply(Command::ChangeAlwaysOn { name: name.into(), change, by: "ana".into(), at_ms: lab.now_ms })
        .map(drop)
}

fn put(lab: &mut Lab, name: &str, queue: &str, sync: Option<ManagedSync>) -> Result<(), Rejection> {
    let spec = ApplicationSpec {
        name: name.into(),
        deploy_mode: DeployMode::Cluster,
        driver: Resources::new(0, 256),
        ..small(queue, 1)
    };
    change(lab, name, AlwaysChange::Put { spec: spec.into(), sync: sync.map(Box::new) })
}

fn found(lab: &Lab) -> AlwaysOn {
    AlwaysOn::clone(lab.state.find_always_on("a").unwrap())
}

/// As the leader does. Returns how long it has waited.
fn restart(lab: &mut Lab) -> u64 {
    let (one, since_ms) = (found(lab), lab.now_ms);
    while !one.is_due(&lab.state, false, lab.now_ms) {
        lab.now_ms += 250;
    }
    let (waited_ms, changed_ms) = (lab.now_ms - since_ms, one.changed_ms);
    let restart = || AlwaysChange::Restart { changed_ms, has_progressed: false, token: Secret::new("t") };
    change(lab, "a", restart()).unwrap();
    assert_eq!(change(lab, "a", restart()), Err(Rejection::Outdated), "the next leader says it again");
    waited_ms
}

fn fail(lab: &mut Lab, message: &str) {
    let application = found(lab).run.unwrap();
    lab.apply(Command::FinishApplication {
        application,
        success: false,
        message: message.into(),
        at_ms: lab.now_ms,
    })
    .unwrap();
}

#[test]
fn pauses_grow_until_it_is_given_up() {
    let mut lab = Lab::new(1, &[]);
    put(&mut lab, "a", "", None).unwrap();
    let mut pauses = Vec::new();
    for _ in 0..10 {
        pauses.push(restart(&mut lab));
        assert_eq!(lab.state.active().count(), 1);
        fail(&mut lab, "NameError");
    }
    assert_eq!(pauses, [0, 500, 1000, 2000, 4000, 8000, 16_000, 32_000, 60_000, 60_000]);
    restart(&mut lab);
    assert_eq!(
        (found(&lab).state(&lab.state), found(&lab).problem(&lab.state)),
        (AlwaysState::Failed, "NameError")
    );

    change(&mut lab, "a", AlwaysChange::Start).unwrap();
    assert_eq!(restart(&mut lab), 0);
    fail(&mut lab, &with_hint("the login is refused", NOT_RETRYABLE));
    restart(&mut lab);
    assert_eq!(found(&lab).state(&lab.state), AlwaysState::Failed);

    change(&mut lab, "a", AlwaysChange::Start).unwrap();
    restart(&mut lab);
    change(&mut lab, "a", AlwaysChange::Stop).unwrap();
    assert_eq!((found(&lab).state(&lab.state), lab.state.active().count()), (AlwaysState::Stopped, 0));
    assert!(!found(&lab).is_due(&lab.state, false, u64::MAX));
}

#[test]
fn started_syncs_have_to_fit_into_their_queue() {
    let mut lab = Lab::new(1, &["etl max-cores=4"]);
    let definition =
        SourceDefinition { name: "s".into(), servers: "h:1".into(), topic: "t".into(), ..Default::default() };
    lab.apply(Command::ChangeSource(SourceCommand::Create(Box::new(Source {
        grantees: Default::default(),
        definition,
        user: "ana".into(),
        created_ms: 0,
    }))))
    .unwrap();
    for name in ["a", "b"] {
        let definition = SyncDefinition {
            name: name.into(),
            source: "s".into(),
            table: name.into(),
            cores: 3,
            ..Default::default()
        };
        put(
            &mut lab,
            name,
            "etl",
            Some(ManagedSync { id: name.to_owned(), definition, location: String::new(), copies: 0 }),
        )
        .unwrap();
    }
    change(&mut lab, "a", AlwaysChange::Start).unwrap();
    let refusal = change(&mut lab, "b", AlwaysChange::Start).unwrap_err().to_string();
    assert!(refusal.contains("at most 4 cores: its started syncs have 3, and this one needs 3"), "{refusal}");
    change(&mut lab, "a", AlwaysChange::Remove).unwrap();
    change(&mut lab, "b", AlwaysChange::Start).unwrap();
}

#[test]
fn a_script_that_has_worked_outlasts_an_outage() {
    let mut lab = Lab::new(1, &[]);
    put(&mut lab, "a", "", None).unwrap();
    restart(&mut lab);
    fail(&mut lab, "connection lost");
    let changed_ms = found(&lab).changed_ms;
    change(
        &mut lab,
        "a",
        AlwaysChange::Restart { changed_ms, has_progressed: true, token: Secret::new("t") },
    )
    .unwrap();

    for _ in 0..20 {
        fail(&mut lab, "connection refused");
        restart(&mut lab);
    }

    let one = found(&lab);
    assert!(one.is_started);
    assert!(
        one.past_failures
            .iter()
            .map(|failure| &failure.message)
            .eq(["connection lost", "connection refused"])
    );
}
