use firesteel_master::services::workers::*;
use firesteel_proto::v1;
use tonic::Code;

#[test]
fn a_sandbox_table_is_bounded() {
    let axis = |reason: &str| v1::SandboxAxis { reason: reason.into(), ..Default::default() };
    let table = |axes| v1::Sandbox { label: "namespaces+cgroup".into(), axes, ..Default::default() };
    assert!(check_sandbox(&table(vec![axis("memory control group"); 9])).is_ok());
    assert!(check_sandbox(&table(vec![axis(""); 1000])).is_err());
    assert!(check_sandbox(&table(vec![axis(&"x".repeat(1 << 20))])).is_err());
    assert!(check_sandbox(&table(vec![axis("a\nb")])).is_err());
}

fn wire() -> v1::RegisterWorker {
    v1::RegisterWorker {
        worker_id: "worker-1".into(),
        incarnation: 1,
        host: "127.0.0.1".into(),
        port: 7079,
        capacity: Some(v1::Resources { cores: 2, memory_mib: 2048 }),
        version: "0.1.0".into(),
        ui_url: "http://127.0.0.1:8081".into(),
        sandbox: None,
        epoch: 0,
        equipment: None,
    }
}

#[test]
fn registrations_are_checked_before_they_enter_the_log() {
    assert!(Registration::check(wire()).is_ok());
    let check = |change: fn(&mut v1::RegisterWorker)| {
        let mut w = wire();
        change(&mut w);
        match Registration::check(w) {
            Ok(_) => panic!("accepted"),
            Err(error) => (error.code(), error.message().to_owned()),
        }
    };
    let (code, message) = check(|w| w.capacity = Some(v1::Resources { cores: 0, memory_mib: 2048 }));
    assert_eq!(code, Code::InvalidArgument);
    assert!(message.contains("\nhint: ") && message.contains("--cores"), "{message}");
    assert!(check(|w| w.worker_id = "../x".into()).1.contains("not a worker id"));
    assert!(check(|w| w.port = 70_000).1.contains("not a port"));
    assert!(check(|w| w.port = 0).1.contains("not a port"));
    assert!(check(|w| w.host = "h/x".into()).1.contains("HOST:PORT"));
    assert!(check(|w| w.host = "a\nb".into()).1.contains("host"));
    assert!(check(|w| w.ui_url = "javascript:alert(1)".into()).1.contains("not an http URL"));
    assert!(check(|w| w.version = "x".repeat(600)).1.contains("version"));
    assert!(check(|w| w.capacity = None).1.contains("lacks capacity"));
}
