//! A process chooses its forms once, so each test starts this program again, once for each form.

use firesteel_os::{MemoryGauge, SocketPath, TiedChild};
use std::fs::File;
use std::io::{ErrorKind, Read};
use std::os::unix::fs::PermissionsExt;
use std::os::unix::net::{UnixListener, UnixStream};
use std::process::{Command, Output};

const PORTABLE: &str = "FIRESTEEL_TEST_PORTABLE";
const IS_INNER: &str = "FIRESTEEL_TEST_INNER";

fn is_portable() -> bool {
    std::env::var_os(PORTABLE).is_some()
}

/// Runs `body` in a new process for each form, and returns once all that these have started has closed its output.
fn outputs_of_both_forms(body: fn()) -> [Output; 2] {
    if std::env::var_os(IS_INNER).is_some() {
        body();
        std::process::exit(0);
    }

    let thread = std::thread::current();
    [None, Some((PORTABLE, "1"))].map(|form| {
        let mut command = Command::new(std::env::current_exe().unwrap());
        command.args(["--exact", "--nocapture", thread.name().unwrap()]);
        let output = command.env(IS_INNER, "1").env_remove(PORTABLE).envs(form).output().unwrap();
        assert!(String::from_utf8_lossy(&output.stdout).contains("running 1 test"), "{output:?}");
        output
    })
}

fn in_both_forms(body: fn()) {
    for output in outputs_of_both_forms(body) {
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    }
}

#[test]
fn a_child_ends_with_a_parent_that_is_killed() {
    let outputs = outputs_of_both_forms(|| {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        let _entered = runtime.enter();
        let mut command = tokio::process::Command::new("python3");
        command.args(["-c", "import time; time.sleep(60); print('the child has survived')"]);
        let _child = TiedChild::spawn(&mut command).unwrap();

        println!("the child has started");
        rustix::process::kill_process(rustix::process::getpid(), rustix::process::Signal::KILL).unwrap();
    });

    for output in outputs {
        let printed = String::from_utf8_lossy(&output.stdout);
        assert!(printed.ends_with("the child has started\n") && output.status.code().is_none(), "{output:?}");
    }
}

#[test]
fn a_socket_works_in_a_directory_of_any_length() {
    in_both_forms(|| {
        let home = tempfile::tempdir().unwrap();
        let directory = home.path().join("long ".repeat(40));
        std::fs::create_dir(&directory).unwrap();
        let _listener = UnixListener::bind(SocketPath::new(&directory, "socket").unwrap().as_path()).unwrap();

        let short = SocketPath::new(&directory, "socket").unwrap();
        UnixStream::connect(short.as_path()).unwrap();

        let path = short.as_path().to_owned();
        assert_eq!(path.starts_with("/proc"), !is_portable());
        drop(short);
        assert!(!path.exists() && directory.join("socket").exists());
    });
}

#[test]
fn secrets_can_be_read_and_only_by_this_user() {
    in_both_forms(|| {
        let mut text = String::new();
        firesteel_os::anonymous_file(b"launch").unwrap().read_to_string(&mut text).unwrap();
        assert_eq!(text, "launch");

        let scratch = tempfile::tempdir().unwrap();
        let path = firesteel_os::secret_file(b"token", scratch.path()).unwrap();
        for _ in 0..2 {
            assert_eq!(std::fs::read(&path).unwrap(), b"token");
        }
        let files = std::fs::read_dir(scratch.path()).unwrap();
        let modes = files.map(|file| file.unwrap().metadata().unwrap().permissions().mode() & 0o777);
        assert_eq!(Vec::from_iter(modes), if is_portable() { vec![0o600] } else { vec![] });
    });
}

#[test]
fn shared_memory_cannot_shrink_or_is_not_offered() {
    in_both_forms(|| {
        let shrunk = firesteel_os::sealed_memory(4096).and_then(|memory| File::from(memory).set_len(0));
        let expected = if is_portable() { ErrorKind::Unsupported } else { ErrorKind::PermissionDenied };
        assert_eq!(shrunk.unwrap_err().kind(), expected);
    });
}

#[test]
fn the_gauge_follows_what_the_process_holds() {
    in_both_forms(|| {
        let gauge = MemoryGauge::of_this_process();
        let before = gauge.bytes().unwrap();
        let held = std::hint::black_box(vec![1u8; 64 << 20]);

        let grown_mib = (gauge.bytes().unwrap() - before) >> 20;
        assert!((56..80).contains(&grown_mib), "{grown_mib}");
        assert!(firesteel_os::total_memory_bytes() > held.len() as u64);
    });
}
