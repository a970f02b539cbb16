//! What happens in the child between fork and exec: an ordered list of named steps.
//!
//! A step of the base (session, descriptors, limits) that fails is a launch failure with the step's name. A means of isolation that
//! fails is noted in the [`Facts`]; before the payload is executed, what they amount to is compared with what the worker has
//! promised, and a payload never runs with less.

use super::isolation::{landlock, mounts, privileges, seccomp};
use super::spec::Spec;
use crate::sandbox::axis::Shortfall;
use crate::sandbox::cgroup::{Controller, Entry};
use crate::sandbox::facts::{Facts, Lost, Outcome};
use crate::sandbox::spec::{Namespaces, Sandbox};
use crate::shadow::network::{self, Isolated};
use rustix::event::{PollFd, PollFlags, Timespec};
use rustix::fs::{Mode, OFlags};
use rustix::io::FdFlags;
use rustix::process::{Resource, Rlimit, Signal};
use serde::{Deserialize, Serialize};
use std::ffi::CString;
use std::fs::File;
use std::io::{self, PipeReader, PipeWriter, Read, Write};
use std::net::UdpSocket;
use std::os::fd::{AsFd, AsRawFd, OwnedFd};
use std::os::unix::net::UnixStream;
use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

const NPROC_MARGIN: u64 = 16;
/// A program may still be open for writing: whatever its writer started meanwhile holds a copy of the descriptor until it executes
/// something.
const BUSY_TIMEOUT: Duration = Duration::from_secs(5);
const BUSY_INTERVAL: Duration = Duration::from_millis(2);
/// The size of /dev/shm where memory is not limited.
const SHM_BYTES_MAX: u64 = 1 << 30;

/// Descriptors 3 to 6, held by the supervisor so that nothing else (std's own exec pipe, say) gets these numbers.
pub struct Slots {
    pub launch: OwnedFd,
    pub ready: OwnedFd,
    pub rulesets: [OwnedFd; 2],
}

/// What the payload inherits.
pub struct Inherited {
    /// The program itself, where the worker holds it open.
    pub program: Option<OwnedFd>,
    pub launch: OwnedFd,
    pub ready: Option<OwnedFd>,
    pub stdout: Stdio,
    pub stderr: Stdio,
    /// The worker's.
    pub umask: Mode,
    /// In a shadow run, the way to the supervisor's gate.
    pub gate: Option<UnixStream>,
}

/// Why nothing was started.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum LaunchError {
    /// Less isolation than the worker has promised.
    Lacks(Lacks),
    /// In words for the user.
    Other(String),
}

/// The promises that a launch did not keep.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Lacks {
    pub shortfalls: Vec<Shortfall>,
    pub lost: Vec<Lost>,
}

impl From<String> for LaunchError {
    fn from(reason: String) -> Self {
        Self::Other(reason)
    }
}

/// What the child tells on a pipe that closes when the payload is executed.
#[derive(Debug, Serialize, Deserialize)]
enum Word {
    Failed { step: String },
    Lacks(Lacks),
    InForce(Box<Facts>),
}

struct Plan {
    image: Image,
    sandbox: Sandbox,
    scratch: PathBuf,
    groups: Vec<Entry>,
    open_files_max: u64,
    slots: Slots,
    launch: OwnedFd,
    ready: Option<OwnedFd>,
    umask: Mode,
    gate: Option<UnixStream>,
    name_servers: Vec<UdpSocket>,
    /// The supervisor's end, a copy of which the fork leaves here.
    words_read: i32,
    words: PipeWriter,
    filters: Option<[seccompiler::BpfProgram; 2]>,
    facts: Facts,
}

type Step = (&'static str, fn(&mut Plan) -> rustix::io::Result<()>);

/// In this order. The parent-death signal comes after the change of user, which clears it.
const STEPS: &[Step] = &[
    ("resetting signals", reset_signals),
    ("joining its control groups", join_groups),
    ("starting a session", start_session),
    ("handing over descriptors", hand_over_descriptors),
    ("setting limits", set_limits),
    ("arranging its file system", arrange_mounts),
    ("leaving the network for a shadow run", leave_network),
    ("giving up privileges", give_up_privileges),
    ("choosing who may read what it writes", set_umask),
    ("tying it to its supervisor", die_with_supervisor),
    ("giving up new privileges", give_up_new_privileges),
    ("handing its sockets to the supervisor", hand_over_sockets),
    ("restricting its files", restrict_files),
    ("restricting its system calls", restrict_calls),
];

/// Starts the payload, whose supervisor has done what `facts` say. Returns what is in force.
pub fn spawn(
    spec: &Spec,
    slots: Slots,
    inherited: Inherited,
    groups: Vec<Entry>,
    mut facts: Facts,
) -> Result<(Child, Facts), LaunchError> {
    let program = spec.argv.first().ok_or("the command to execute is empty".to_owned())?;
    let cannot = |error: io::Error| format!("cannot execute {program}: {}", in_words(&error));
    let image = Image::new(spec, inherited.program).map_err(cannot)?;
    let (words_read, words) =
        io::pipe().map_err(|error| format!("cannot make a pipe: {}", in_words(&error)))?;
    facts.landlock_abi = landlock::abi();
    let more = seccomp::beyond_landlock(&spec.sandbox, facts.landlock_abi);
    let filters = if spec.sandbox.seccomp { seccomp::programs(&more) } else { Err(String::new()) };
    if let Err(error) = &filters
        && spec.sandbox.seccomp
    {
        facts.seccomp = Outcome::Failed(error.clone());
    }
    facts.refused_ports = spec.sandbox.refused_ports.clone();
    facts.confined = spec.sandbox.files.data_dirs.is_some();
    let mut plan = Plan {
        image,
        sandbox: spec.sandbox.clone(),
        scratch: spec.scratch_dir.clone(),
        groups,
        open_files_max: spec.open_files_max,
        slots,
        launch: inherited.launch,
        ready: inherited.ready,
        umask: inherited.umask,
        gate: inherited.gate,
        name_servers: Vec::new(),
        words_read: words_read.as_raw_fd(),
        words,
        filters: filters.ok(),
        facts,
    };
    // Its arguments and its environment are the image's.
    let mut command = Command::new(program);
    command
        .current_dir(&spec.scratch_dir)
        .stdin(Stdio::null())
        .stdout(inherited.stdout)
        .stderr(inherited.stderr);
    // SAFETY: the supervisor is single-threaded, so no lock can be held by a thread that the fork left behind, and the child may
    // allocate; the steps are calls on values of its own.
    unsafe {
        command.pre_exec(move || {
            let (word, error) = match apply(&mut plan) {
                Ok(word @ Word::InForce(_)) => (word, None),
                Ok(word) => (word, Some(rustix::io::Errno::PERM)),
                Err((step, error)) => (Word::Failed { step: step.to_owned() }, Some(error)),
            };
            // std passes on the error number alone; this says what it was about.
            plan.words.write_all(&serde_json::to_vec(&word)?)?;
            Err(error.map_or_else(|| plan.image.execute(), io::Error::from))
        });
    }
    let spawned = command.spawn();
    // The child's end, of which the plan in the command holds a copy.
    drop(command);
    let word = last_word(words_read);
    match (spawned, word) {
        (Ok(child), Some(Word::InForce(facts))) => Ok((child, *facts)),
        (Ok(mut child), _) => {
            let _ = child.kill();
            let _ = child.wait();
            Err("it did not say what isolates it".to_owned().into())
        }
        (Err(_), Some(Word::Lacks(lacks))) => Err(LaunchError::Lacks(lacks)),
        (Err(error), Some(Word::Failed { step })) => {
            Err(format!("{step} failed: {}", in_words(&error)).into())
        }
        (Err(error), _) => Err(cannot(error).into()),
    }
}

fn last_word(mut pipe: PipeReader) -> Option<Word> {
    let mut text = Vec::new();
    pipe.read_to_end(&mut text).ok()?;
    serde_json::from_slice(&text).ok()
}

fn apply(plan: &mut Plan) -> Result<Word, (&'static str, rustix::io::Errno)> {
    for (name, step) in STEPS {
        step(plan).map_err(|error| (*name, error))?;
    }
    let shortfalls = plan.facts.table().shortfalls(&plan.sandbox.required);
    let lost = plan.facts.lost(&plan.sandbox.required_means);
    Ok(if shortfalls.is_empty() && lost.is_empty() {
        Word::InForce(Box::new(plan.facts.clone()))
    } else {
        Word::Lacks(Lacks { shortfalls, lost })
    })
}

/// What is executed. By its descriptor: whatever has taken the program's name since it was opened is another program.
struct Image {
    program: OwnedFd,
    /// A script's interpreter opens it once more, by its number.
    is_script: bool,
    argv: Vec<CString>,
    env: Vec<CString>,
}

impl Image {
    fn new(spec: &Spec, program: Option<OwnedFd>) -> io::Result<Self> {
        let program = match program {
            Some(program) => program,
            None => rustix::fs::open(&spec.argv[0], OFlags::PATH | OFlags::CLOEXEC, Mode::empty())?,
        };
        let mut begin = [0u8; 2];
        let read = File::open(format!("/proc/self/fd/{}", program.as_raw_fd()))
            .and_then(|mut file| file.read_exact(&mut begin));
        let words = |words: &mut dyn Iterator<Item = String>| {
            words.map(CString::new).collect::<Result<_, _>>().map_err(io::Error::from)
        };
        Ok(Self {
            program,
            // An unreadable file is no script: its interpreter could not read it either.
            is_script: read.is_ok() && begin == *b"#!",
            argv: words(&mut spec.argv.iter().cloned())?,
            env: words(&mut spec.env.iter().map(|(name, value)| format!("{name}={value}")))?,
        })
    }

    /// Returns only when that is not possible.
    fn execute(&self) -> io::Error {
        let pointers = |texts: &[CString]| {
            texts.iter().map(|text| text.as_ptr()).chain([std::ptr::null()]).collect::<Vec<_>>()
        };
        let (argv, env) = (pointers(&self.argv), pointers(&self.env));
        let begin = Instant::now();
        loop {
            // SAFETY: both lists end with a null and, as the texts that they lead to, outlive the call; the descriptor is open.
            unsafe {
                libc::syscall(
                    libc::SYS_execveat,
                    self.program.as_raw_fd(),
                    c"".as_ptr(),
                    argv.as_ptr(),
                    env.as_ptr(),
                    libc::AT_EMPTY_PATH,
                );
            }
            let error = io::Error::last_os_error();
            if error.raw_os_error() != Some(libc::ETXTBSY) || begin.elapsed() > BUSY_TIMEOUT {
                return error;
            }
            std::thread::sleep(BUSY_INTERVAL);
        }
    }
}

/// `No such file or directory`, without the `(os error 2)` that std adds.
pub fn in_words(error: &io::Error) -> String {
    let text = error.to_string();
    match text.rfind(" (os error") {
        Some(at) => text[..at].to_owned(),
        None => text,
    }
}

/// A daemon's ignored or blocked signals would survive exec: a payload must be able to be terminated and interrupted.
fn reset_signals(plan: &mut Plan) -> rustix::io::Result<()> {
    // SAFETY: plain calls on a signal set of our own; SIG_DFL is valid for every signal; those that
    // cannot be set (KILL, STOP, the C library's own) are refused.
    unsafe {
        for signal in 1..=64 {
            libc::signal(signal, libc::SIG_DFL);
        }
        if plan.sandbox.limits.file_bytes_max.is_some() {
            // A file that is too large is then an error of the write, not the end of the process.
            libc::signal(libc::SIGXFSZ, libc::SIG_IGN);
        }
        let mut none = std::mem::zeroed::<libc::sigset_t>();
        libc::sigemptyset(&mut none);
        libc::sigprocmask(libc::SIG_SETMASK, &none, std::ptr::null_mut());
    }
    Ok(())
}

/// First of all that costs anything, so that it is counted.
fn join_groups(plan: &mut Plan) -> rustix::io::Result<()> {
    let facts = &mut plan.facts;
    for entry in &plan.groups {
        let Err(error) = std::fs::write(&entry.join_file, "0") else { continue };
        let why = format!("cannot join {}: {}", entry.join_file.display(), in_words(&error));
        for controller in &entry.controllers {
            let outcome = match controller {
                Controller::Memory => &mut facts.memory_group,
                Controller::Pids => &mut facts.pids_group,
                Controller::Cpu => &mut facts.cpu_group,
            };
            if outcome.is_done() {
                *outcome = Outcome::Failed(why.clone());
            }
        }
        if entry.unified && facts.kill_group.is_done() {
            facts.kill_group = Outcome::Failed(why);
        }
    }
    Ok(())
}

fn start_session(_: &mut Plan) -> rustix::io::Result<()> {
    rustix::process::setsid().map(drop)
}

/// Everything else is close-on-exec; `dup2` clears that flag on its target.
fn hand_over_descriptors(plan: &mut Plan) -> rustix::io::Result<()> {
    rustix::io::dup2(&plan.launch, &mut plan.slots.launch)?;
    if let Some(ready) = &plan.ready {
        rustix::io::dup2(ready, &mut plan.slots.ready)?;
    }
    if plan.image.is_script {
        rustix::io::fcntl_setfd(&plan.image.program, FdFlags::empty())?;
    }
    Ok(())
}

fn set_limits(plan: &mut Plan) -> rustix::io::Result<()> {
    // A core file would hold the token and fill the disk.
    limit(Resource::Core, 0)?;
    limit(Resource::Nofile, plan.open_files_max)?;
    if let Some(max) = plan.sandbox.limits.file_bytes_max {
        limit(Resource::Fsize, max)?;
    }
    // Where no group counts, so that a fork bomb is held up until somebody looks. It counts per user and user namespace: elsewhere
    // it would count other applications, and for root it does not hold.
    if plan.sandbox.namespaces == Namespaces::User
        && !plan.facts.pids_group.is_done()
        && let Some(max) = plan.sandbox.limits.pids_max
    {
        // The supervisor and the init count as well; and what shall be seen to pass the limit has to be able to reach it.
        limit(Resource::Nproc, max.saturating_add(NPROC_MARGIN))?;
    }
    Ok(())
}

fn limit(resource: Resource, max: u64) -> rustix::io::Result<()> {
    let hard = rustix::process::getrlimit(resource).maximum.unwrap_or(u64::MAX);
    let limit = Some(max.min(hard)).filter(|limit| *limit != u64::MAX);
    rustix::process::setrlimit(resource, Rlimit { current: limit, maximum: limit })
}

fn arrange_mounts(plan: &mut Plan) -> rustix::io::Result<()> {
    if plan.sandbox.mounts {
        let memory = plan.sandbox.limits.memory.map_or(SHM_BYTES_MAX, |limit| limit.bytes());
        let arranged = mounts::isolate(&mounts::Plan {
            rules: &plan.sandbox.files,
            scratch: &plan.scratch,
            private_proc: plan.facts.pid_namespace.is_done(),
            shm_bytes: memory,
            run_as: plan.sandbox.run_as,
        });
        plan.facts.mounts = Outcome::of(arranged);
    }
    Ok(())
}

fn leave_network(plan: &mut Plan) -> rustix::io::Result<()> {
    if plan.gate.is_some() {
        plan.name_servers = network::leave().map_err(error_number)?;
    }
    Ok(())
}

fn hand_over_sockets(plan: &mut Plan) -> rustix::io::Result<()> {
    let Some(gate) = &plan.gate else { return Ok(()) };
    Isolated::hand_over(std::mem::take(&mut plan.name_servers), gate).map_err(error_number)
}

fn error_number(error: io::Error) -> rustix::io::Errno {
    rustix::io::Errno::from_io_error(&error).unwrap_or(rustix::io::Errno::IO)
}

fn give_up_privileges(plan: &mut Plan) -> rustix::io::Result<()> {
    plan.facts.is_root = rustix::process::getuid().is_root();
    if let Some(id) = plan.sandbox.run_as {
        // Before the user: it takes a right that goes with root.
        let group = plan.sandbox.warehouse_group;
        let become_user = privileges::empty_bounding_set().and_then(|()| privileges::become_user(id, group));
        plan.facts.own_user =
            Outcome::of(become_user.map_err(|error| format!("cannot become user {id}: {error}")));
    }
    if plan.sandbox.drop_privileges {
        let drop = || -> rustix::io::Result<()> {
            if !privileges::is_unprivileged() {
                if plan.sandbox.run_as.is_none() {
                    privileges::empty_bounding_set()?;
                    privileges::forget_root()?;
                }
                privileges::drop_capabilities()?;
            }
            Ok(())
        };
        let dropped =
            drop().map_err(|error| format!("cannot drop capabilities: {}", in_words(&error.into())));
        plan.facts.unprivileged = Outcome::of(dropped);
    }
    Ok(())
}

/// The worker's umask counts for tables. With a user for each application they are for everybody: a later one has another user.
fn set_umask(plan: &mut Plan) -> rustix::io::Result<()> {
    let is_shared = plan.sandbox.run_as.is_some() && plan.sandbox.files.data_dirs.is_some();
    rustix::process::umask(if is_shared { Mode::WGRP | Mode::WOTH } else { plan.umask });
    Ok(())
}

fn die_with_supervisor(plan: &mut Plan) -> rustix::io::Result<()> {
    rustix::process::set_parent_process_death_signal(Some(Signal::KILL))?;
    // A supervisor that died before the call sends no signal any more. Its process id cannot be asked for from within another
    // pid namespace; but with it the last reader of this pipe is gone.
    // SAFETY: this is the child's copy of a descriptor that only the supervisor uses.
    unsafe { libc::close(plan.words_read) };
    let mut fds = [PollFd::new(&plan.words, PollFlags::empty())];
    rustix::event::poll(&mut fds, Some(&Timespec { tv_sec: 0, tv_nsec: 0 }))?;
    if fds[0].revents().contains(PollFlags::ERR) { Err(rustix::io::Errno::SRCH) } else { Ok(()) }
}

fn give_up_new_privileges(_: &mut Plan) -> rustix::io::Result<()> {
    rustix::thread::set_no_new_privs(true)
}

fn restrict_files(plan: &mut Plan) -> rustix::io::Result<()> {
    if plan.sandbox.landlock {
        let grants = plan.sandbox.files.grants(plan.facts.mounts.is_done(), mounts::LOOK);
        let inner = plan.sandbox.files.engine_only.iter().flat_map(|only| only.grants(&grants, mounts::LOOK));
        for (grants, slot) in inner.zip(&mut plan.slots.rulesets) {
            let ruleset = landlock::inner_ruleset(&grants, &plan.sandbox).ok_or(rustix::io::Errno::NOSYS)?;
            rustix::io::dup2(ruleset, slot)?;
        }
        plan.facts.landlock =
            Outcome::of(landlock::restrict(&grants, plan.image.program.as_fd(), &plan.sandbox));
    }
    Ok(())
}

fn restrict_calls(plan: &mut Plan) -> rustix::io::Result<()> {
    if let Some(filters) = &plan.filters {
        plan.facts.seccomp = Outcome::of(seccomp::restrict(filters));
    }
    Ok(())
}
