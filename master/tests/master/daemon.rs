//! The real binary: how it starts, what it says, how it ends.

use firesteel_master::consensus::{Bootstrap, Consensus, Settings, Storage};
use firesteel_tests::cluster::binary;
use std::io::{BufRead, BufReader, Read};
use std::path::Path;
use std::process::{Child, Command, Output, Stdio};

fn command(data_dir: &Path, arguments: &[&str]) -> Command {
    let mut command = Command::new(binary("firesteel-master"));
    command
        .env_clear()
        .args(["--webui-port", "0", "--raft-port", "0", "--data-dir"])
        .arg(data_dir)
        .args(arguments)
        .args(if arguments.contains(&"--port") { &[][..] } else { &["--port", "0"] })
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped());
    command
}

/// Ends with the test, whatever the test does.
struct Running(Child);

impl Drop for Running {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

fn fails(data_dir: &Path, arguments: &[&str]) -> (i32, String) {
    let Output { status, stderr, stdout } = command(data_dir, arguments).output().unwrap();
    assert!(stdout.is_empty());
    (status.code().unwrap(), String::from_utf8(stderr).unwrap())
}

#[test]
fn it_says_when_it_is_ready_and_stops_on_sigterm() {
    let dir = tempfile::tempdir().unwrap();
    let (data_dir, ready_file) = (dir.path().join("data"), dir.path().join("ready.json"));
    let arguments = ["--ready-file", ready_file.to_str().unwrap()];
    let mut master = Running(command(&data_dir, &arguments).spawn().unwrap());
    let mut line = String::new();
    BufReader::new(master.0.stdout.take().unwrap()).read_line(&mut line).unwrap();
    let words: Vec<&str> = line.split_whitespace().collect();
    let ["master", url, "ready,", "web", "UI", ui] = words[..] else { panic!("{line:?}") };
    assert!(url.starts_with("firesteel://127.0.0.1:") && ui.starts_with("http://127.0.0.1:"), "{line}");

    let ready: serde_json::Value =
        serde_json::from_str(&std::fs::read_to_string(ready_file).unwrap()).unwrap();
    assert_eq!((ready["master"].as_str(), ready["ui"].as_str()), (Some(url), Some(ui)));
    assert_eq!(ready["pid"], master.0.id());
    for address in [url.trim_start_matches("firesteel://"), ui.trim_start_matches("http://")] {
        std::net::TcpStream::connect(address).unwrap_or_else(|e| panic!("{address}: {e}"));
    }

    let (code, message) = fails(&data_dir, &[]);
    assert_eq!(code, 1);
    assert!(message.contains("another master (pid") && message.contains("--data-dir"), "{message}");
    let port = url.rsplit(':').next().unwrap();
    let (code, message) = fails(&dir.path().join("other"), &["--port", port]);
    assert_eq!(code, 1);
    assert!(message.contains("the port is in use") && message.contains("hint: "), "{message}");

    let pid = rustix::process::Pid::from_child(&master.0);
    rustix::process::kill_process(pid, rustix::process::Signal::TERM).unwrap();
    let status = master.0.wait().unwrap();
    let mut log = String::new();
    master.0.stderr.take().unwrap().read_to_string(&mut log).unwrap();
    assert!(status.success(), "{status}: {log}");
    assert!(log.contains("SIGTERM: stopping"), "{log}");
}

#[test]
fn who_joins_at_a_port_that_is_not_for_masters_is_told_the_right_one() {
    let dir = tempfile::tempdir().unwrap();
    let ready_file = dir.path().join("ready.json");
    let arguments = ["--ready-file", ready_file.to_str().unwrap()];
    let mut master = Running(command(&dir.path().join("a"), &arguments).spawn().unwrap());
    BufReader::new(master.0.stdout.take().unwrap()).read_line(&mut String::new()).unwrap();
    let ready: serde_json::Value =
        serde_json::from_str(&std::fs::read_to_string(ready_file).unwrap()).unwrap();
    let address = |name: &str| ready[name].as_str().unwrap().rsplit('/').next().unwrap().to_owned();
    let (code, message) = fails(&dir.path().join("b"), &["--join", &address("master")]);
    assert_eq!(code, 1);
    assert!(message.contains(&format!("its port for masters is {}", address("raft"))), "{message}");
    let (code, message) = fails(&dir.path().join("b"), &["--join", &address("ui")]);
    assert_eq!(code, 1);
    assert!(message.contains("that is 7078 unless --raft-port"), "{message}");
}

#[test]
fn nonsense_is_refused_before_anything_is_touched() {
    let dir = tempfile::tempdir().unwrap();
    let data_dir = dir.path().join("data");
    let (code, message) = fails(&data_dir, &["--host", "0.0.0.0"]);
    assert_eq!(code, 2);
    assert!(message.contains("--insecure-bind") && message.contains("hint: "), "{message}");
    let (code, message) = fails(&data_dir, &["--worker-timeout-ms", "soon"]);
    assert_eq!(code, 2);
    assert!(message.contains("--worker-timeout-ms"), "{message}");
    let (code, message) = fails(&data_dir, &["--join", "h1,h2"]);
    assert_eq!(code, 2);
    assert!(message.contains("another master at h1:7078"), "{message}");
    assert!(!data_dir.exists());
}

#[tokio::test]
async fn one_of_several_does_not_come_back_where_the_others_cannot_reach_it() {
    let dir = tempfile::tempdir().unwrap();
    let (group, _thread) = Consensus::open(dir.path()).unwrap();
    group.stop().await;
    let known = r#"{"7":{"raft":"h2:7078","client":"h2:7077","ui_url":""}}"#;
    std::fs::write(dir.path().join("raft/addresses.json"), known).unwrap();
    let (code, message) = fails(dir.path(), &[]);
    assert_eq!(code, 1);
    assert!(message.contains("another master at h2:7078") && message.contains("--host"), "{message}");
}

/// So that its service manager does not start it again and again.
#[test]
fn a_removed_master_ends_with_a_code_of_its_own() {
    let dir = tempfile::tempdir().unwrap();
    let others = Bootstrap::founders("c".to_owned(), 1, vec![2]);
    let storage = Storage::open(dir.path()).unwrap();
    let opened = Consensus::open_storage(storage, others, |_| Settings::default());
    assert!(opened.is_err(), "it is none of the members");
    let (code, message) = fails(dir.path(), &[]);
    assert_eq!(code, 3);
    assert!(message.contains("removed from the cluster"), "{message}");
}

#[test]
fn a_directory_that_cannot_be_used_is_named() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("file");
    std::fs::write(&file, "").unwrap();
    let (code, message) = fails(&file.join("data"), &[]);
    assert_eq!(code, 1);
    assert!(message.contains("file/data") && message.contains("--data-dir"), "{message}");
}
