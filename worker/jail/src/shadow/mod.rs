//! The supervisor of a shadow run: the engine and all that it starts see overlays in the place of the disks, and only the engine has a
//! network. `common/shadow/README.md` has the reasons.

mod lookups;
pub(crate) mod network;
mod notifications;
mod overlays;
mod upper;

use crate::sandbox::spec::Namespaces;
use crate::supervisor::in_words;
use crate::supervisor::isolation::{namespaces, privileges, seccomp};
use firesteel_shadow::{Event, Orders, ShadowDirectory};
use network::{Gate, GateRules, Isolated};
use rustix::process::{Pid, PidfdFlags, Signal, WaitOptions};
use rustix::thread::CapabilitySet;
use std::convert::Infallible;
use std::ffi::{OsStr, OsString};
use std::io;
use std::os::unix::net::UnixStream;
use std::os::unix::process::CommandExt;
use std::process::{Command, ExitCode};
use std::sync::atomic::{AtomicI32, Ordering};

/// `submit`'s code for a mistake of the user's.
const CANNOT_START: u8 = 2;

/// The engine, for the handler of signals.
static ENGINE: AtomicI32 = AtomicI32::new(0);

pub fn run(orders: &OsStr, command: &[OsString]) -> ExitCode {
    let orders: Result<Orders, _> = serde_json::from_slice(orders.as_encoded_bytes());
    let opened = orders.map_err(|error| error.to_string()).and_then(|orders| {
        Ok((ShadowDirectory::open(&orders.directory).map_err(|error| error.to_string())?, orders))
    });
    ExitCode::from(match opened {
        Ok((shadow, orders)) => {
            supervise(&shadow, &orders, command).unwrap_or_else(|why| give_up(&shadow, &why))
        }
        Err(why) => {
            eprintln!("{why}");
            CANNOT_START
        }
    })
}

fn give_up(shadow: &ShadowDirectory, why: &str) -> u8 {
    if std::fs::write(shadow.failure_file(), why).is_err() {
        eprintln!("{why}");
    }
    CANNOT_START
}

fn failed<E: Into<io::Error>>(what: &str) -> impl Fn(E) -> String {
    move |error| format!("cannot {what}: {}", in_words(&error.into()))
}

/// Returns the engine's exit code.
fn supervise(shadow: &ShadowDirectory, orders: &Orders, command: &[OsString]) -> Result<u8, String> {
    let is_root = rustix::process::geteuid().is_root();
    // Root without the right to mount, as in a container, may still have a user namespace.
    let privileged = is_root.then(|| namespaces::make_pid_namespace(Namespaces::Privileged));
    if privileged.is_none_or(|made| made.is_err()) {
        namespaces::make_pid_namespace(Namespaces::User)?;
    }
    let init = namespaces::start_init()?;

    let (ours, theirs) = UnixStream::pair().map_err(failed("make a socket"))?;
    // SAFETY: this process has one thread, so the child may do anything. It never returns from here.
    let engine = match unsafe { libc::fork() } {
        0 => {
            drop(ours);
            let Err(why) = become_engine(shadow, orders, command, theirs);
            std::process::exit(give_up(shadow, &why).into())
        }
        child => Pid::from_raw(child.max(0)).ok_or_else(|| failed("fork")(io::Error::last_os_error()))?,
    };
    drop(theirs);
    pass_signals_to(engine);

    let ended =
        rustix::process::pidfd_open(engine, PidfdFlags::empty()).map_err(failed("watch the engine"))?;
    // Nothing comes from a child that has failed, and that has said why.
    if let Some(isolated) = Isolated::receive(&ours).map_err(failed("take over the network"))? {
        let rules = GateRules::new(shadow, orders.allowed_hosts.clone(), None)?;
        Gate::new(rules, engine, isolated).serve(&ended).map_err(failed("guard the network"))?;
    }

    let status = wait(engine)?;
    // With it ends whatever the job has left running, and with that the mounts.
    let _ = rustix::process::kill_process(init, Signal::KILL);
    wait(init)?;
    upper::remove_placeholders(shadow).map_err(failed("clean up the shadow"))?;

    shadow.note(&end_of_run(status)).map_err(|error| error.to_string())?;
    Ok(status)
}

/// Its exit code, as a shell shows it.
fn wait(child: Pid) -> Result<u8, String> {
    let waited = rustix::io::retry_on_intr(|| rustix::process::waitpid(Some(child), WaitOptions::empty()));
    let status = waited.map_err(failed("wait for the engine"))?.map(|(_, status)| status);
    let code = status
        .and_then(|status| status.exit_status().or(status.terminating_signal().map(|signal| 128 + signal)));
    Ok(code.unwrap_or(1) as u8)
}

fn end_of_run(exit_code: u8) -> Event {
    // SAFETY: all zeros are a valid `rusage`, and the call writes only to it.
    let usage = unsafe {
        let mut usage: libc::rusage = std::mem::zeroed();
        libc::getrusage(libc::RUSAGE_CHILDREN, &raw mut usage);
        usage
    };
    let milliseconds = |time: libc::timeval| time.tv_sec as u64 * 1000 + time.tv_usec as u64 / 1000;
    Event::Ended {
        exit_code,
        cpu_ms: milliseconds(usage.ru_utime) + milliseconds(usage.ru_stime),
        peak_memory_bytes: usage.ru_maxrss as u64 * 1024,
    }
}

/// The supervisor has to outlive the engine, to note its end. Ctrl-C reaches a shell by the terminal's process group.
fn pass_signals_to(engine: Pid) {
    extern "C" fn pass_on(signal: libc::c_int) {
        // SAFETY: `kill` may be called in a handler.
        unsafe { libc::kill(ENGINE.load(Ordering::Relaxed), signal) };
    }

    ENGINE.store(engine.as_raw_nonzero().get(), Ordering::Relaxed);
    // SAFETY: the handler only reads an atomic and makes one system call.
    unsafe {
        libc::signal(libc::SIGTERM, pass_on as *const () as libc::sighandler_t);
        libc::signal(libc::SIGINT, libc::SIG_IGN);
    }
}

/// In the child, which is in the new pid namespace.
fn become_engine(
    shadow: &ShadowDirectory,
    orders: &Orders,
    command: &[OsString],
    supervisor: UnixStream,
) -> Result<Infallible, String> {
    let working_directory = std::env::current_dir().map_err(failed("find the working directory"))?;
    // SAFETY: the process has one thread, and the flags change neither memory nor descriptors.
    if unsafe { libc::unshare(libc::CLONE_NEWNS | libc::CLONE_NEWIPC) } != 0 {
        return Err(failed("make namespaces")(io::Error::last_os_error()));
    }

    upper::prepare(shadow, orders, &working_directory).map_err(failed("prepare the shadow's disk"))?;
    let name_servers = network::leave().map_err(failed("make a network namespace"))?;
    overlays::enter(shadow)?;
    // The old one is outside of the overlays.
    std::env::set_current_dir(&working_directory).map_err(failed("enter the working directory"))?;

    // Root still reads and writes the files of others, as in a real run. Others lose all capabilities with `exec`.
    let over_files = CapabilitySet::CHOWN | CapabilitySet::DAC_OVERRIDE | CapabilitySet::FOWNER;
    privileges::narrow_bounding_set(over_files).map_err(failed("drop capabilities"))?;
    let sets = rustix::thread::CapabilitySets {
        effective: over_files,
        permitted: over_files,
        inheritable: CapabilitySet::empty(),
    };
    rustix::thread::set_capabilities(None, sets).map_err(failed("drop capabilities"))?;
    rustix::thread::set_no_new_privs(true).map_err(failed("forbid new privileges"))?;

    Isolated::hand_over(name_servers, &supervisor).map_err(failed("hand its sockets to the supervisor"))?;
    close_on_exec_all_but(orders.launch_fd).map_err(failed("close descriptors"))?;
    seccomp::restrict(&seccomp::programs(&[])?)?;

    let [program, arguments @ ..] = command else { return Err("no command is given".to_owned()) };
    Err(failed("start the engine")(Command::new(program).args(arguments).exec()))
}

/// One that the shell has left open could lead out of the overlays.
fn close_on_exec_all_but(kept: Option<i32>) -> io::Result<()> {
    // SAFETY: the calls take plain numbers, and close nothing now.
    let is_done = unsafe {
        libc::syscall(libc::SYS_close_range, 3, libc::c_uint::MAX, libc::CLOSE_RANGE_CLOEXEC) == 0
            && kept.is_none_or(|kept| libc::fcntl(kept, libc::F_SETFD, 0) == 0)
    };
    if is_done { Ok(()) } else { Err(io::Error::last_os_error()) }
}
