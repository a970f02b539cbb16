//! A worker that is killed and started again, with the real supervisor and a master of the test's own.

use crate::support::master::{Master, TOKEN, bound, executor};
use crate::support::sandbox::copy;
use crate::support::worker::{Bench, Worker, exists};
use crate::support::{LIMIT, eventually, is_alive, kill};
use firesteel_proto::v1;
use firesteel_proto::v1::ExecutorState::{Failed, Running};
use firesteel_proto::v1::process_end::Kind;
use firesteel_proto::v1::worker_logs_client::WorkerLogsClient;
use firesteel_tests::cluster::binary;
use firesteel_worker::records::RecordDir;
use firesteel_worker::supervisor::spec::Report;
use rustix::process::Signal;
use std::io::{Read, Write};
use std::os::unix::fs::{PermissionsExt, symlink};
use std::os::unix::net::UnixStream;
use std::os::unix::process::CommandExt;
use std::process::{Child, Command};

fn start(bench: &Bench, master: &Master, adopt_within: &str) -> Worker {
    let mut command = bench.command(&master.url());
    command.args(["--adopt-within", adopt_within]);
    Worker::start(command, bench.path("ready"))
}

/// As a crash would end it: what it has started goes on.
fn crash(worker: &mut Worker, bench: &Bench) {
    worker.child.kill().unwrap();
    worker.child.wait().unwrap();
    // It may not have come to write it.
    let _ = std::fs::remove_file(bench.path("ready"));
}

fn record(bench: &Bench, process: &str) -> std::path::PathBuf {
    bench.path("w/run/app-1").join(process)
}

async fn stdout_of(worker: &Worker, process: &str) -> String {
    let address = format!("127.0.0.1:{}", worker.ready()["port"]);
    let mut client = WorkerLogsClient::new(
        firesteel_proto::channel::connect(&address, &Default::default()).await.unwrap(),
    );
    let process = Some(v1::ProcessId { application_id: "app-1".into(), name: process.into() });
    let request = v1::ReadLogRequest { process, stream: v1::LogStream::Stdout.into(), ..Default::default() };
    let mut stream = client.read_log(request).await.unwrap().into_inner();
    let mut all = String::new();
    while let Some(chunk) = tokio::time::timeout(LIMIT, stream.message()).await.unwrap().unwrap() {
        all.push_str(&String::from_utf8(chunk.data).unwrap());
    }
    all
}

#[tokio::test(flavor = "multi_thread")]
async fn payload_21_a_restarted_worker_adopts_what_runs_and_tells_how_the_rest_ended() {
    let (master, bench) = (Master::start().await, Bench::new());
    let mut worker = start(&bench, &master, "60s");
    let launches = vec![executor(1, ""), executor(2, "leave"), executor(3, "runaway")];
    master.assign(launches.clone());
    let mut pids = Vec::new();
    for name in ["executor-1", "executor-2", "executor-3"] {
        pids.push(master.state(name, Running).await.pid);
    }
    let runaway = bench.runaway();
    let before = worker.ready();
    crash(&mut worker, &bench);
    // One ends while nobody looks.
    std::fs::write(bench.path("go"), "").unwrap();
    eventually("the record of its end", || exists(&record(&bench, "executor-2").join("end")).then_some(()));

    let reports = master.heard().reports;
    let worker = start(&bench, &master, "60s");
    let heard = master.hears("a report of the next run", |h| {
        h.registrations.len() == 2
            && h.reports > reports
            && h.state("executor-1") == Some(Running)
            && h.state("executor-2") == Some(Failed)
            && h.state("executor-3") == Some(Running)
    });
    let heard = heard.await;
    let process = |name: &str| heard.process(name).unwrap();
    assert_eq!((process("executor-1").pid, process("executor-3").pid), (pids[0], pids[2]));
    assert_eq!(process("executor-1").address, "127.0.0.1:4242");
    assert_eq!(process("executor-2").end.as_ref().unwrap().kind, Some(Kind::ExitCode(7)));
    assert!(is_alive(pids[0]) && is_alive(runaway));
    let after = worker.ready();
    assert_eq!((&before["port"], &before["ui"]), (&after["port"], &after["ui"]), "others know these");
    let incarnations: Vec<u64> = heard.registrations.iter().map(|r| r.incarnation).collect();
    assert_eq!(incarnations[0], incarnations[1], "the same life");
    let text = stdout_of(&worker, "executor-2").await;
    assert!(text.ends_with("app-1/executor-2\nleaving\n"), "{text:?}");

    // It is as much its own as if it had started it.
    master.assign(vec![executor(1, "")]);
    master.hears("executor-3 gone", |h| h.process("executor-3").is_none()).await;
    assert!(!is_alive(pids[2]) && !is_alive(runaway));
    master.assign(vec![]);
    master.hears("executor-1 gone", |h| h.process("executor-1").is_none()).await;
    assert!(!is_alive(pids[0]));
    bench.assert_no_scratch();
    eventually("no record left", || (!exists(&bench.path("w/run/app-1"))).then_some(()));
    assert!(!worker.log().contains(TOKEN));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_worker_may_be_killed_again_and_again() {
    let (master, bench) = (Master::start().await, Bench::new());
    let mut worker = start(&bench, &master, "60s");
    master.assign(vec![executor(1, "")]);
    let pid = master.state("executor-1", Running).await.pid;
    for round in 2..5 {
        crash(&mut worker, &bench);
        worker = start(&bench, &master, "60s");
        let heard = master
            .hears("it runs", |h| h.registrations.len() == round && h.state("executor-1") == Some(Running))
            .await;
        assert_eq!(heard.process("executor-1").unwrap().pid, pid);
        worker.logs("adopted");
        worker.ready();
    }
    assert!(is_alive(pid));
}

/// Children that have ended and that it has not waited for.
fn zombies(worker: &Worker) -> Vec<u32> {
    let pids = std::fs::read_dir("/proc").unwrap().filter_map(|e| e.ok()?.file_name().to_str()?.parse().ok());
    let state_and_parent = |pid: &u32| {
        let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).unwrap_or_default();
        stat.rsplit_once(')').is_some_and(|(_, rest)| rest.starts_with(&format!(" Z {} ", worker.pid())))
    };
    pids.filter(state_and_parent).collect()
}

/// How often it holds open what it locks and what it starts.
fn held(worker: &Worker, bench: &Bench) -> [usize; 3] {
    let descriptors = std::fs::read_dir(format!("/proc/{}/fd", worker.pid())).unwrap().flatten();
    let paths: Vec<_> = descriptors.filter_map(|entry| std::fs::read_link(entry.path()).ok()).collect();
    let supervisor = binary("firesteel-supervisor");
    [bench.path("w/lock"), bench.engine(), supervisor].map(|file| {
        let file = file.canonicalize().unwrap();
        paths.iter().filter(|path| **path == file).count()
    })
}

#[tokio::test(flavor = "multi_thread")]
async fn a_worker_that_restarts_itself_loses_nothing_and_may_come_back_as_another_version() {
    let (master, bench) = (Master::start().await, Bench::new());
    let program = bench.path("worker");
    symlink(binary("firesteel-worker"), &program).unwrap();
    let mut command = bench.command(&master.url());
    command.args(["--adopt-within", "60s"]).arg0(&program);
    let mut worker = Worker::start(command, bench.path("ready"));
    master.lend(60_000);
    let launches = vec![bound(executor(1, "")), executor(2, "leave"), executor(3, "")];
    master.assign(launches[..2].to_vec());
    let mut pids = Vec::new();
    for name in ["executor-1", "executor-2"] {
        pids.push(master.state(name, Running).await.pid);
    }
    let before = worker.ready();

    std::fs::remove_file(&program).unwrap();
    kill(worker.pid(), Signal::HUP);
    worker.logs("this worker goes on as it is: cannot execute");
    master.assign(launches.clone());
    pids.push(master.state("executor-3", Running).await.pid);

    let text = bench.path("text");
    let real = binary("firesteel-worker").display().to_string();
    std::fs::write(&text, format!("#!/bin/sh\necho another version >&2\nexec {real} \"$@\"\n")).unwrap();
    std::fs::set_permissions(&text, std::fs::Permissions::from_mode(0o755)).unwrap();
    copy(&text, &program);
    std::fs::remove_file(bench.path("ready")).unwrap();
    kill(worker.pid(), Signal::HUP);
    worker.logs("another version");
    assert_eq!(worker.ready(), before, "the same process at the same ports");
    let reports = master.heard().reports;
    master.hears("reports of the next run", |heard| heard.reports > reports + 1).await;
    for (name, pid) in ["executor-1", "executor-2", "executor-3"].into_iter().zip(&pids) {
        assert_eq!(master.state(name, Running).await.pid, *pid);
    }
    std::fs::write(bench.path("go"), "").unwrap();
    let ended = master.state("executor-2", Failed).await;
    assert_eq!(ended.end.unwrap().kind, Some(Kind::ExitCode(7)));

    // One that runs nothing is the same as well: it may keep map outputs.
    master.assign(vec![]);
    master.hears("nothing left", |heard| heard.report.as_ref().unwrap().processes.is_empty()).await;
    assert!(!is_alive(pids[0]) && !is_alive(pids[2]));
    eventually("the burial of its supervisors", || zombies(&worker).is_empty().then_some(()));
    std::fs::remove_file(bench.path("ready")).unwrap();
    kill(worker.pid(), Signal::HUP);
    assert_eq!(worker.ready(), before);
    let registrations = master.heard().registrations;
    assert_eq!(registrations.len(), 3);
    assert!(registrations.iter().all(|one| one.incarnation == registrations[0].incarnation));
    assert_eq!(held(&worker, &bench), [1, 1, 1]);
    kill(worker.pid(), Signal::TERM);
    assert_eq!(worker.wait().0.code(), Some(0));
}

#[tokio::test(flavor = "multi_thread")]
async fn without_a_worker_it_ends_with_the_grace_and_is_another_life() {
    let (master, bench) = (Master::start().await, Bench::new());
    let mut worker = start(&bench, &master, "1");
    master.assign(vec![executor(1, "runaway")]);
    let pid = master.state("executor-1", Running).await.pid;
    let runaway = bench.runaway();
    crash(&mut worker, &bench);
    eventually("its end", || (!is_alive(pid) && !is_alive(runaway)).then_some(()));
    let said = eventually("the record of its end", || {
        RecordDir::open(&record(&bench, "executor-1")).ok()?.end().ok()?
    });
    let waited = said.iter().find_map(|report| match report {
        Report::Abandoned { after_ms, lease_is_over: false } => Some(*after_ms),
        _ => None,
    });
    assert!(waited >= Some(1000), "not at once: {said:?}");
    master.assign(vec![]);
    let worker = start(&bench, &master, "1");
    worker.ready();
    let registrations = master.heard().registrations;
    assert_ne!(registrations[0].incarnation, registrations[1].incarnation);
    bench.assert_no_scratch();
    assert!(!exists(&record(&bench, "executor-1")));
}

#[tokio::test(flavor = "multi_thread")]
async fn what_is_bound_to_the_lease_ends_with_it_also_without_a_worker() {
    let (master, bench) = (Master::start().await, Bench::new());
    let mut worker = start(&bench, &master, "1h");
    master.lend(60_000);
    master.assign(vec![bound(executor(1, "")), executor(2, "")]);
    let pid = master.state("executor-1", Running).await.pid;
    let free = master.state("executor-2", Running).await.pid;
    bench.shorten_lease(&master, 1500);
    crash(&mut worker, &bench);
    eventually("the end of the one that must not run twice", || (!is_alive(pid)).then_some(()));
    assert!(is_alive(free), "the other may wait for its worker");
    let worker = start(&bench, &master, "1h");
    let report = master.state("executor-1", v1::ExecutorState::Failed).await;
    let Some(Kind::Killed(reason)) = report.end.unwrap().kind else { panic!("not killed") };
    assert_eq!(reason, "its worker was gone, and the worker's lease ran out");
    worker.ready();
    // It would wait for another worker for an hour.
    master.assign(vec![]);
    master.hears("executor-2 gone", |heard| heard.process("executor-2").is_none()).await;
    assert!(!is_alive(free));
}

#[tokio::test(flavor = "multi_thread")]
async fn who_does_not_know_the_key_is_not_listened_to() {
    let (master, bench) = (Master::start().await, Bench::new());
    let mut worker = start(&bench, &master, "60s");
    master.assign(vec![executor(1, "")]);
    let pid = master.state("executor-1", Running).await.pid;
    let socket = record(&bench, "executor-1").join("control");
    assert_eq!(socket.metadata().unwrap().permissions().mode() & 0o777, 0o600);
    let shut_out = |says: &[u8]| {
        let mut stranger = UnixStream::connect(&socket).unwrap();
        stranger.set_read_timeout(Some(LIMIT)).unwrap();
        stranger.write_all(says).unwrap();
        let mut answer = Vec::new();
        // Closed, with or without what it still had to say.
        let _ = stranger.read_to_end(&mut answer);
        assert!(answer.is_empty(), "{answer:?}");
    };
    shut_out(b"guess\nK");
    shut_out(&[b'x'; 10_000]);
    crash(&mut worker, &bench);
    shut_out(b"guess\nK");
    assert!(is_alive(pid));
    // One that says nothing keeps nobody out.
    let _silent = UnixStream::connect(&socket).unwrap();
    let worker = start(&bench, &master, "60s");
    worker.logs("adopted");
    assert!(is_alive(pid));
}

struct Innocent(Child);

impl Drop for Innocent {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// Records as a worker and a supervisor write them, about a process that is neither.
fn forge(bench: &Bench, name: &str, pid: u32, start_ticks: u64) {
    let dir = record(bench, name);
    std::fs::create_dir_all(&dir).unwrap();
    let launch = serde_json::json!({
        "resources": {"cores": 1, "memory_mib": 512}, "application_name": null, "user": null,
        "grant_index": 1, "launched_ms": 1, "bound_to_lease": false, "key": "k",
    });
    let boot_id = std::fs::read_to_string("/proc/sys/kernel/random/boot_id").unwrap();
    let uid = rustix::process::getuid().as_raw();
    let supervisor = serde_json::json!({
        "boot_id": boot_id.trim(), "pid": pid, "start_ticks": start_ticks, "uid": uid, "groups": null,
    });
    std::fs::write(dir.join("launch"), launch.to_string()).unwrap();
    std::fs::write(dir.join("supervisor"), supervisor.to_string()).unwrap();
}

fn start_ticks(pid: u32) -> u64 {
    let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).unwrap();
    stat.rsplit_once(')').unwrap().1.split_whitespace().nth(19).unwrap().parse().unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn payload_22_a_process_that_a_record_was_forged_about_is_neither_adopted_nor_signalled() {
    let (master, bench) = (Master::start().await, Bench::new());
    let mut worker = start(&bench, &master, "60s");
    master.assign(vec![executor(1, "")]);
    let own = master.state("executor-1", Running).await.pid;
    crash(&mut worker, &bench);
    let innocent = Innocent(Command::new("sleep").arg("1000").spawn().unwrap());
    let pid = innocent.0.id();
    // A process id that has been used again, and one whose every trait is right; and one who also holds the lock, for a while.
    forge(&bench, "executor-2", pid, start_ticks(pid) - 1);
    forge(&bench, "executor-3", pid, start_ticks(pid));
    forge(&bench, "executor-4", pid, start_ticks(pid) - 1);
    let lock = std::fs::File::create(record(&bench, "executor-4").join("lock")).unwrap();
    rustix::fs::flock(&lock, rustix::fs::FlockOperation::LockShared).unwrap();
    master.assign(vec![executor(1, ""), executor(2, ""), executor(3, ""), executor(4, "")]);

    let worker = start(&bench, &master, "60s");
    // It starts nothing as long as it cannot know whether that lives.
    tokio::task::yield_now().await;
    assert!(!exists(&bench.path("ready")));
    drop(lock);
    for name in ["executor-2", "executor-3", "executor-4"] {
        let report = master.state(name, Failed).await;
        let Some(Kind::LaunchFailure(reason)) = report.end.unwrap().kind else {
            panic!("{name} ended otherwise")
        };
        assert_eq!(reason, "it was lost with the run of its worker before");
        assert_eq!(report.pid, 0, "not adopted");
    }
    assert_eq!(master.state("executor-1", Running).await.pid, own);
    assert!(is_alive(pid), "not signalled");
    worker.ready();
}
