//! A cluster without security, as another account of its machine meets it. Only root can become another account.

use firesteel_tests::cluster::{Cluster, Run};
use firesteel_tests::not_tested;
use rustix::process::{Uid, geteuid};
use std::io::{Read, Write};
use std::net::TcpStream;
use std::os::unix::process::CommandExt;

const BEN: u32 = 700_100;

fn submit_as_ben(cluster: &Cluster, sql: &str) -> Run {
    let mut command = cluster.submit(["--deploy-mode=cluster", "-o", "csv", "-e", sql]);
    Run::of(command.uid(BEN).gid(BEN).env("HOME", "/nonexistent").current_dir("/").output().unwrap())
}

/// Each port understands a request for a page well enough to refuse it.
fn page_for_ben(url: &str) -> String {
    let address = url.rsplit('/').next().unwrap();
    let connect = || {
        rustix::thread::set_thread_uid(Uid::from_raw(BEN)).unwrap();
        TcpStream::connect(address).unwrap()
    };
    let mut connection = std::thread::scope(|scope| scope.spawn(connect).join().unwrap());
    write!(connection, "GET / HTTP/1.1\r\nHost: {address}\r\nConnection: close\r\n\r\n").unwrap();

    let mut answer = String::new();
    connection.read_to_string(&mut answer).unwrap();
    answer
}

fn cluster_with(flags: &[&str]) -> Cluster {
    let mut cluster = Cluster::start_replicated_with(1, 0, 2, &[flags, &["--rest-port=0"]].concat());
    cluster.open_to_others();
    cluster.worker_args.extend(flags.iter().map(|flag| (*flag).to_owned()));
    cluster.add_worker();
    cluster
}

#[test]
fn another_account_is_refused_on_every_port() {
    if !geteuid().is_root() {
        return not_tested("another account: the tests do not run as root");
    }
    let cluster = cluster_with(&[]);

    let refused = submit_as_ben(&cluster, "SELECT 1");
    assert_eq!((refused.code, refused.stdout.as_str()), (3, ""), "{}", refused.stderr);
    assert!(
        refused.stderr.contains("init-security") && refused.stderr.contains("700100"),
        "{}",
        refused.stderr
    );

    let (master, worker) = (&cluster.masters[0], &cluster.workers[0]);
    let ports = ["master", "ui", "connect", "rest", "raft"].map(|port| master.ready_text(port));
    for url in
        ports.into_iter().chain([format!("127.0.0.1:{}", worker.ready["port"]), worker.ready_text("ui")])
    {
        let answer = page_for_ben(&url);
        assert!(answer.starts_with("HTTP/1.1 403") && answer.contains("init-security"), "{url}: {answer}");
    }
}

#[test]
fn a_trusted_account_is_served() {
    if !geteuid().is_root() {
        return not_tested("another account: the tests do not run as root");
    }
    let cluster = cluster_with(&[&format!("--trust-accounts={BEN}")]);

    let served = submit_as_ben(&cluster, "SELECT 1 AS one");
    assert_eq!(served.stdout, "one\n1\n", "{}", served.stderr);
    for url in [cluster.ui(), cluster.workers[0].ready_text("ui")] {
        assert!(page_for_ben(&url).starts_with("HTTP/1.1 200"), "{url}");
    }
}
