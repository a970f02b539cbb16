//! What a launch costs: a payload that does nothing, through the whole sandbox, beside a supervisor without isolation and a bare fork
//! and exec.

use crate::{median, percentile};
use firesteel_common::{ProcessId, Resources, Secret};
use firesteel_worker::probe::{Isolation, LaunchLimits, Places, Wishes, probe};
use firesteel_worker::programs::Programs;
use firesteel_worker::shuffle::Limits;
use firesteel_worker::supervisor::spec::{Report, Spec};
use firesteel_worker::workdir::WorkDir;
use std::io::{BufRead, BufReader, Write};
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Instant;

const PAYLOAD: &str = "/bin/true";

pub fn run(rounds: usize) {
    println!("== launches: {PAYLOAD}, {rounds} times each, in ms (median, 95th percentile)");
    let executable = std::env::current_exe().expect("own path");
    let supervisor = executable.with_file_name("firesteel-supervisor");
    let dir = tempfile::tempdir().expect("a directory");
    let workdir = WorkDir::open(dir.path()).expect("a work directory");
    let programs = Programs::open(&supervisor, Path::new(PAYLOAD));
    let places = Places { workdir: &workdir, programs: &programs };
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
    let sandbox = |wishes| runtime.block_on(probe(&wishes, &places)).expect("a sandbox");
    let isolation = sandbox(Wishes::default());
    for (axis, effect) in isolation.table().iter() {
        println!("  {axis:<9} {:<9} {}", effect.state.to_string(), effect.reason);
    }
    let bare: Vec<f64> = (0..rounds)
        .map(|_| {
            let begin = Instant::now();
            let _ = Command::new(PAYLOAD).status();
            begin.elapsed().as_secs_f64() * 1e3
        })
        .collect();
    line("bare fork and exec, to its end", bare);
    let none = Isolation::none();
    let refusing = sandbox(Wishes { refused_ports: [7078].into(), ..Wishes::default() });
    for (name, isolation) in [
        ("supervisor, --sandbox none", &none),
        ("supervisor, whole sandbox", &isolation),
        ("supervisor, --refuse-port 7078", &refusing),
    ] {
        let times: Vec<_> = (0..rounds).map(|_| launch(isolation, &workdir, &supervisor)).collect();
        line(&format!("{name}: to exec"), times.iter().map(|times| times.0).collect());
        line(&format!("{name}: to the end of all"), times.iter().map(|times| times.1).collect());
    }
}

fn line(what: &str, mut times: Vec<f64>) {
    println!("  {what:<48} {:6.2} {:6.2}", median(&mut times), percentile(&mut times, 0.95));
}

/// Milliseconds from the supervisor's start to the payload's exec, and to the supervisor's end.
fn launch(isolation: &Isolation, workdir: &WorkDir, supervisor: &Path) -> (f64, f64) {
    let id = ProcessId::from_name("app-1".parse().expect("an id"), "executor-1").expect("a name");
    workdir.prepare(&id).expect("directories");
    let scratch = workdir.scratch(&id);
    let limits = LaunchLimits {
        id: &id,
        resources: Resources::new(1, 512),
        conf: &Default::default(),
        scratch: &scratch,
        map_outputs: None,
        ports: None,
        is_program: false,
        scratch_bytes_max: u64::MAX,
        shuffle: Limits { quota_bytes: u64::MAX, free_floor_bytes: 0 },
    };
    let spec = Spec {
        argv: vec![PAYLOAD.to_owned()],
        program: None,
        env: Default::default(),
        scratch_dir: workdir.scratch(&id),
        stdout: workdir.logs(&id).join("stdout"),
        stderr: workdir.logs(&id).join("stderr"),
        logs: Default::default(),
        launch: Secret::new(String::new()),
        ready: false,
        open_files_max: 4096,
        grace_ms: 1000,
        lock: workdir.supervisors_lock(),
        keep: None,
        sandbox: isolation.sandbox(&limits, workdir).expect("orders"),
    };
    let mut orders = serde_json::to_vec(&spec).expect("orders");
    orders.push(b'\n');
    let begin = Instant::now();
    let mut child =
        Command::new(supervisor).stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().expect("a supervisor");
    let mut control = child.stdin.take().expect("a pipe");
    control.write_all(&orders).expect("a reader");
    let mut started = f64::NAN;
    for line in BufReader::new(child.stdout.take().expect("a pipe")).lines().map_while(Result::ok) {
        match serde_json::from_str(&line) {
            Ok(Report::Started { .. }) => started = begin.elapsed().as_secs_f64() * 1e3,
            Ok(Report::Ended(_)) => {}
            other => panic!("{line}: {other:?}"),
        }
    }
    child.wait().expect("its end");
    (started, begin.elapsed().as_secs_f64() * 1e3)
}
