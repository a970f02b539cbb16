//! A cluster with TLS and authentication on every port: it does what any other does, and for nobody else.

use firesteel_common::Secret;
use firesteel_proto::channel::connect_transport;
use firesteel_proto::v1;
use firesteel_proto::v1::client_client::ClientClient;
use firesteel_proto::v1::shuffle_client::ShuffleClient;
use firesteel_proto::v1::tasks_client::TasksClient;
use firesteel_proto::v1::worker_logs_client::WorkerLogsClient;
use firesteel_security::{Access, ApplicationIdentity, ClientTls, Roots, User, WORKERS_NAME, add_token};
use firesteel_tests::cluster::{Cluster, Run, Started, binary};
use firesteel_tests::procs::wait_for;
use firesteel_tests::suite::{TPCH, endless};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;
use tonic::Code;

const LIMIT: Duration = Duration::from_secs(60);
/// A join and a grouping: rows travel between executors, as map outputs over workers, and to the driver.
fn query(cluster: &Cluster) -> PathBuf {
    let sql = format!(
        "{}SELECT l_linenumber AS k, count(*) AS n, sum(o_shippriority + l_quantity) AS q
           FROM lineitem JOIN orders ON l_orderkey = o_orderkey GROUP BY k ORDER BY k;\n",
        TPCH.views(&TPCH.data(0.01))
    );
    cluster.script("join.sql", &sql)
}

/// A cluster whose jobs reach the tables of [`query`].
fn with_tables(masters: usize, workers: usize) -> Cluster {
    let mut cluster = Cluster::start_secured(masters, 0, 2);
    cluster.worker_args.push(format!("--data-dir={}", TPCH.data(0.01).display()));
    for _ in 0..workers {
        cluster.add_worker();
    }
    cluster
}

/// The rows of one process.
fn expected(script: &Path) -> String {
    let local = Command::new(binary("firesteel-engine")).args(["local", "-o", "csv"]).arg(script).output();
    let rows = Run::of(local.unwrap());
    assert_eq!(rows.code, 0, "{}", rows.stderr);
    rows.stdout
}

#[test]
fn queries_run_in_every_mode() {
    let cluster = with_tables(1, 2);
    let script = query(&cluster);
    let rows = expected(&script);
    assert!(rows.lines().count() > 2, "{rows}");
    for mode in ["client", "cluster"] {
        for execution in ["pipelined", "staged"] {
            let execution = format!("firesteel.execution.mode={execution}");
            let flags = ["--conf", &execution, "--conf", "firesteel.shuffle.inlineSize=0"];
            assert_eq!(cluster.csv(mode, &script, &flags), rows, "{mode} {execution}");
        }
    }
    cluster.assert_clean();
}

#[test]
fn several_masters_trust_each_other_and_take_over() {
    let mut cluster = with_tables(3, 1);
    let script = query(&cluster);
    let rows = expected(&script);
    assert_eq!(cluster.csv("cluster", &script, &[]), rows);
    let leader = cluster.leader();
    cluster.masters[leader].kill();
    assert_eq!(cluster.csv("cluster", &script, &[]), rows);
    cluster.start_master_again(leader, &[]);
    cluster.wait_for_voters(3);
}

fn submit(cluster: &Cluster, security: &Path, arguments: &[&str]) -> Run {
    let mut command = Command::new(binary("submit"));
    command.env("FIRESTEEL_SECURITY_DIR", security).args(["--master", &cluster.url]);
    Run::of(command.args(arguments).output().unwrap())
}

#[test]
fn whoever_may_not_is_told_so_with_code_3() {
    let cluster = Cluster::start_secured(1, 0, 1);
    let script = cluster.script("one.sql", "SELECT 1");
    let script = script.to_str().unwrap();
    let files = |name: &str| cluster.security(name).unwrap();
    let root = files("");
    let late = User { name: "late".into(), access: Access::Admin, until: Some(1) };
    add_token(&root, late).unwrap();
    let other = tempfile::tempdir().unwrap();
    firesteel_security::init(other.path(), &[]).unwrap();
    for (security, arguments, words) in [
        (files("view"), &["--deploy-mode", "cluster", script][..], "view may view"),
        (files("view"), &["kill", "app-1", "--yes"], "somebody who may operate"),
        (files("operate"), &["workers", "drain", "w"], "somebody who may admin"),
        (files("late"), &["list"], "has expired"),
        (other.path().join("admin"), &["list"], "another authority"),
        ("none".into(), &["list"], "takes only TLS"),
    ] {
        let run = submit(&cluster, &security, arguments);
        assert_eq!(run.code, 3, "{security:?} {arguments:?}: {}", run.stderr);
        assert!(run.stderr.contains(words) && run.stderr.contains("hint:"), "{security:?}: {}", run.stderr);
    }
    assert_eq!(submit(&cluster, &files("view"), &["list"]).code, 0);
    assert_eq!(submit(&cluster, &files("worker"), &["list"]).code, 2, "a worker's files are no person's");
    let plain = Cluster::start(0, 1);
    if plain.security("admin").is_none() {
        let run = submit(&plain, &files("admin"), &["list"]);
        assert!(run.code == 3 && run.stderr.contains("does not speak TLS"), "{}", run.stderr);
    }
}

#[test]
fn tokens_and_keys_stay_in_their_files() {
    let cluster = with_tables(1, 1);
    let script = endless(&cluster);
    let child =
        Started::of(cluster.submit(["--deploy-mode", "cluster", "--num-executors", "1"]).arg(&script));
    wait_for("driver and executor", LIMIT, || {
        match (cluster.engines("driver").len(), cluster.engines("executor").len()) {
            (1, 1) => Ok(()),
            other => Err(format!("{other:?}\n{}", cluster.logs())),
        }
    });
    let is_secret = |text: &str| {
        text.contains("PRIVATE KEY")
            || text.split(|c: char| !c.is_ascii_hexdigit()).any(|run| run.len() >= 64)
    };
    for process in cluster.payloads() {
        let environment = std::fs::read(format!("/proc/{}/environ", process.pid)).unwrap_or_default();
        assert!(!is_secret(&String::from_utf8_lossy(&environment)) && !is_secret(&process.command));
    }
    assert!(!is_secret(&cluster.logs()));
    let trail = std::fs::read_to_string(cluster.master_dir(0).join("audit.jsonl")).unwrap();
    assert!(trail.contains(r#""action":"submit""#) && trail.contains(r#""principal":"admin""#), "{trail}");
    assert!(!is_secret(&trail));
    cluster.run(["kill", &firesteel_tests::status::only_application(&cluster), "--yes"]);
    drop(child);
}

/// What a call without a proof gets: at a worker's logs and map outputs, and at an executor.
#[test]
fn workers_and_executors_answer_their_own_alone() {
    let cluster = with_tables(1, 1);
    let script = endless(&cluster);
    let child =
        Started::of(cluster.submit(["--deploy-mode", "cluster", "--num-executors", "1"]).arg(&script));
    let executor = wait_for("an executor that listens", LIMIT, || {
        let list = cluster.with_leader(|leader| async move {
            let mut client = ClientClient::new(leader.channel);
            client.list_applications(v1::ListApplicationsRequest {}).await.map(tonic::Response::into_inner)
        })?;
        let executors = list.applications.iter().flat_map(|app| &app.executors);
        let address = executors.map(|executor| executor.address.clone()).find(|address| !address.is_empty());
        address.ok_or_else(|| format!("{list:?}"))
    });
    let pem = std::fs::read(cluster.security("worker").unwrap().join("workers.pem")).unwrap();
    let workers = Roots::from_pem(&pem).unwrap();
    // Trusts the workers, and has nothing to show itself.
    let bare = ClientTls::new(&workers, None, WORKERS_NAME).unwrap();
    let worker = &cluster.workers[0];
    let port = worker.ready["port"].as_u64().unwrap();
    let address = format!("{}:{port}", worker.ready_text("host"));
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    runtime.block_on(async {
        let channel = connect_transport(&address, Some(&bare)).await.unwrap();
        let log = WorkerLogsClient::new(channel.clone()).read_log(v1::ReadLogRequest::default()).await;
        assert_eq!(log.err().unwrap().code(), Code::Unauthenticated);
        let fetched = ShuffleClient::new(channel).discard(v1::DiscardRequest::default()).await;
        assert!(fetched.is_err());
        let plain = connect_transport(&address, None).await.unwrap();
        assert!(WorkerLogsClient::new(plain).read_log(v1::ReadLogRequest::default()).await.is_err());
        // A stranger trusts nobody there, and shows the certificate of another application.
        let identity = ApplicationIdentity::new(&Secret::new("another application's token")).unwrap();
        for tls in [Some(identity.client()), Some(&bare)] {
            let error = connect_transport(&executor, tls).await.err().unwrap();
            assert!(error.to_string().contains("another authority"), "{error}");
        }
        let plain = connect_transport(&executor, None).await.unwrap();
        assert!(TasksClient::new(plain).forget(v1::ForgetRequest::default()).await.is_err());
    });
    cluster.run(["kill", &firesteel_tests::status::only_application(&cluster), "--yes"]);
    drop(child);
}
