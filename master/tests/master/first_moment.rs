//! Whoever submits to a new cluster before it has its feature level is served like everybody after.

use crate::harness::{Master, client_spec, soon};
use firesteel_proto::v1;
use tonic::Status;

/// As `submit` does: a slow disk may hold the level back for longer than the master waits.
async fn insist(master: &Master, spec: v1::ApplicationSpec) -> Result<v1::SubmitApplicationResponse, Status> {
    let answered = async {
        loop {
            match master.submit(spec.clone()).await {
                Err(status) if status.code() == tonic::Code::Unavailable => {}
                answer => return answer,
            }
        }
    };
    soon("an answer", answered).await
}

#[tokio::test]
async fn programs_are_taken() {
    let master = Master::just_elected(&[]).await;
    let program = v1::Program { name: "job".into(), ..Default::default() };
    let program = v1::ApplicationSpec { program: Some(program), ..client_spec(0) };
    // One of so many is under way while the level rises.
    let answers = futures::future::join_all((0..16).map(|_| insist(&master, program.clone()))).await;
    for answer in answers {
        answer.unwrap();
    }
    assert_eq!(master.list().await.len(), 16);
    master.stop().await;
}

#[tokio::test]
async fn the_rules_of_the_queues_file_hold() {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, "night users=ben\n").unwrap();
    let master = Master::just_elected(&["--queues-file", file.path().to_str().unwrap()]).await;
    let of = |user: &str| v1::ApplicationSpec { user: user.into(), queue: "night".into(), ..client_spec(1) };
    let refused = insist(&master, of("ana")).await.unwrap_err();
    assert!(refused.message().contains("ana"), "{refused}");
    let id = insist(&master, of("ben")).await.unwrap().application_id;
    assert_eq!(master.status(&id).await.queue, "night");
    master.stop().await;
}
