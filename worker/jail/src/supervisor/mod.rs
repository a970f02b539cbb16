//! `firesteel-supervisor`: one small single-threaded process per driver or executor.
//!
//! It starts the payload with its isolation, outlives it, and leaves nothing of it behind: no process, however it was
//! forked, and no scratch directory. It passes on what the payload writes to its log. It reports to its worker on standard
//! output and takes commands on standard input; when that pipe closes the worker is gone. Then the payload goes on for a grace
//! period, in which the worker's next run can take over by a socket, and ends with it.

mod child;
mod control;
pub(crate) mod isolation;
mod output;
mod reap;
pub mod spec;
mod taken;
mod watch;

pub use child::in_words;
pub use reap::children;

use crate::sandbox::cgroup::{Controller, Group};
use crate::sandbox::facts::{Facts, Outcome};
use crate::sandbox::spec::Namespaces;
use crate::scratch::ScratchDir;
use crate::shadow::network::{Gate, GateRules, Isolated};
use child::{Inherited, Lacks, LaunchError, Slots};
use control::Control;
use firesteel_common::RULESET_FDS;
use firesteel_shadow::ShadowDirectory;
use isolation::namespaces;
use output::LogPipe;
use reap::ChildEvents;
use rustix::event::{PollFd, PollFlags, Timespec};
use rustix::fs::{FlockOperation, MemfdFlags, Mode, OFlags};
use rustix::io::Errno;
use rustix::process::{Pid, Signal};
use spec::{End, LAUNCH_FD, READY_FD, Report, Spec, command};
use std::collections::BTreeMap;
use std::fs::{File, OpenOptions};
use std::io::{self, PipeReader, Read, Seek, Write};
use std::os::fd::{AsRawFd, FromRawFd, OwnedFd};
use std::os::unix::fs::OpenOptionsExt;
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::process::{ExitCode, Stdio};
use std::time::{Duration, Instant};
use watch::Watch;

/// `HOST:PORT\n` fits; anything longer is not an address.
const READY_BYTES_MAX: usize = 512;

/// The whole life of the supervisor. Must run in a process that has one thread.
pub fn run() -> ExitCode {
    let mut control = Control::default();
    match supervise(&mut control) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            control.report(match error {
                LaunchError::Other(reason) => {
                    Report::LaunchFailed { reason, shortfalls: Vec::new(), lost: Vec::new() }
                }
                LaunchError::Lacks(Lacks { shortfalls, lost }) => {
                    let each = shortfalls.iter().map(ToString::to_string);
                    let each: Vec<String> = each.chain(lost.iter().map(ToString::to_string)).collect();
                    let reason = format!("less isolation than the worker has promised: {}", each.join("; "));
                    Report::LaunchFailed { reason, shortfalls, lost }
                }
            });
            ExitCode::FAILURE
        }
    }
}

fn supervise(control: &mut Control) -> Result<(), LaunchError> {
    // Started by a descriptor, it would be called by its number.
    let _ = rustix::thread::set_name(c"firesteel-super");
    let outside = rustix::process::umask(Mode::RWXG | Mode::RWXO);
    rustix::process::set_child_subreaper(Some(rustix::process::getpid()))
        .map_err(|error| format!("cannot become a subreaper: {error}"))?;
    let Some(spec) = control.read_spec()? else { return Ok(()) };
    let (slots, program) = take_over_descriptors(spec.program)?;
    let scratch = ScratchDir::pin(&spec.scratch_dir)
        .map_err(|error| format!("cannot open {}: {}", spec.scratch_dir.display(), in_words(&error)))?;
    let group = spec.sandbox.groups.clone().map(|groups| Group::make(groups.home, groups.name));
    let outcome = launch(&spec, slots, program, outside, control, group.as_ref())
        .map(|payload| payload.map(|p| p.attend(control, group.as_ref().map(|(group, _)| group))));
    if let Some((group, _)) = &group
        && let Err(error) = group.remove()
    {
        complain(&format!("cannot remove a control group: {error}"));
    }
    if let Err(error) = scratch.remove() {
        complain(&format!("cannot remove {}: {error}", spec.scratch_dir.display()));
    }
    if let Some(end) = outcome? {
        // A full disk costs the numbers alone.
        drop(spec.stderr.parent().map(taken::write));
        control.report(Report::Ended(end));
    }
    Ok(())
}

/// Into the worker's log, if that is still there.
fn complain(what: &str) {
    let _ = writeln!(io::stderr(), "firesteel-supervisor: {what}");
}

/// Closes what the worker's own starter may have leaked to it, all but `program`, and reserves the payload's descriptor numbers.
fn take_over_descriptors(program: Option<i32>) -> Result<(Slots, Option<OwnedFd>), String> {
    let words = |error: io::Error| format!("cannot list open descriptors: {}", in_words(&error));
    let program = program.map(above_the_slots).transpose()?;
    let kept = program.as_ref().map(AsRawFd::as_raw_fd);
    let open: Vec<i32> = std::fs::read_dir("/proc/self/fd")
        .map_err(words)?
        .filter_map(|entry| entry.ok()?.file_name().to_str()?.parse().ok())
        .filter(|fd| *fd > 2 && Some(*fd) != kept)
        .collect();
    for fd in open {
        // SAFETY: this runs before anything else is opened in a single-threaded process, so no value of ours owns any of them
        // (the directory's own is closed already: an error without effect).
        unsafe { libc::close(fd) };
    }
    let reserve = |number: i32| match File::open("/dev/null") {
        Ok(file) if file.as_raw_fd() == number => Ok(OwnedFd::from(file)),
        Ok(file) => Err(format!("descriptor {number} is not free ({} is next)", file.as_raw_fd())),
        Err(error) => Err(format!("cannot open /dev/null: {}", in_words(&error))),
    };
    let (launch, ready) = (reserve(LAUNCH_FD)?, reserve(READY_FD)?);
    Ok((Slots { launch, ready, rulesets: [reserve(RULESET_FDS[0])?, reserve(RULESET_FDS[1])?] }, program))
}

/// A copy of an inherited descriptor that takes none of the payload's numbers.
fn above_the_slots(inherited: i32) -> Result<OwnedFd, String> {
    // SAFETY: a number that the worker has kept open for this process; if it is none, the call says so.
    let copy = unsafe { libc::fcntl(inherited, libc::F_DUPFD_CLOEXEC, RULESET_FDS[1] + 1) };
    if copy < 0 {
        return Err(format!("cannot take over the program: {}", in_words(&io::Error::last_os_error())));
    }
    // SAFETY: it was made by the call above, and nobody else knows it.
    Ok(unsafe { OwnedFd::from_raw_fd(copy) })
}

type MadeGroup = (Group, BTreeMap<Controller, String>);

/// `None` when the worker went away before the payload was started.
fn launch(
    spec: &Spec,
    slots: Slots,
    program: Option<OwnedFd>,
    umask: Mode,
    control: &mut Control,
    group: Option<&MadeGroup>,
) -> Result<Option<Payload>, LaunchError> {
    hold_lock(&spec.lock)?;
    if let Some(keep) = &spec.keep {
        control.keep(keep, spec.sandbox.groups.clone())?;
    }
    let mut logs = Vec::new();
    let mut log = |path: &Path| -> Result<Stdio, String> {
        let (pipe, payload_end) = LogPipe::open(path, spec.logs.limits)?;
        logs.push(pipe);
        Ok(payload_end.into())
    };
    let (stdout, result) = if spec.logs.keeps_stdout {
        let file = open_result(&spec.stdout)?;
        let words = |error: io::Error| format!("cannot watch its result: {}", in_words(&error));
        let watched = file.try_clone().map_err(words)?;
        (file.into(), Some(watched))
    } else {
        (log(&spec.stdout)?, None)
    };
    let stderr = log(&spec.stderr)?;
    let launch = memory_file(spec.launch.expose().as_bytes())
        .map_err(|error| format!("cannot hold the launch document: {}", in_words(&error)))?;
    let (ready_read, ready_write) = if spec.ready {
        let (read, write) =
            io::pipe().map_err(|error| format!("cannot make a pipe: {}", in_words(&error)))?;
        (Some(read), Some(OwnedFd::from(write)))
    } else {
        (None, None)
    };
    let events =
        ChildEvents::new().map_err(|error| format!("cannot watch children: {}", in_words(&error)))?;
    let mut facts = group_facts(spec, group);
    // The order matters: who holds the lock and still has a worker can be seen by the next worker; nobody else starts anything.
    if control.worker_is_gone() {
        return Ok(None);
    }
    let (future_gate, gate) = prepare_gate(spec)?.unzip();
    if let Some(id) = spec.sandbox.run_as {
        give_away(spec, id)?;
    }
    let init = make_namespace(spec, &mut facts);
    // From here on nobody of the same user can look into this process, which knows the token.
    rustix::process::set_dumpable_behavior(rustix::process::DumpableBehavior::NotDumpable)
        .map_err(|error| format!("cannot close itself to debuggers: {error}"))?;
    let entries = group.map(|(group, _)| group.entries()).unwrap_or_default();
    let inherited = Inherited { program, launch, ready: ready_write, stdout, stderr, umask, gate };
    let group = group.map(|(group, _)| group);
    let mut watch = Watch::new(&spec.sandbox.limits, &spec.scratch_dir, result, init, group);
    let started = child::spawn(spec, slots, inherited, entries, facts).and_then(|(child, facts)| {
        let gate = future_gate.map(|gate| gate.open(Pid::from_child(&child))).transpose()?;
        Ok((child, facts, gate))
    });
    let (child, facts, gate) = match started {
        Ok(started) => started,
        Err(error) => {
            // The init of its namespace, and what a child that failed may have left.
            reap::kill_all(None, init, group, &events);
            return Err(error);
        }
    };
    watch.begin(&facts);
    control.report(Report::Started { pid: child.id(), facts: Box::new(facts) });
    Ok(Some(Payload {
        leader: Pid::from_child(&child),
        init,
        ready: ready_read,
        ready_text: Vec::new(),
        events,
        grace: Duration::from_millis(spec.grace_ms),
        kill_at: None,
        watch,
        logs,
        gate,
    }))
}

/// The gate of a shadow run's executor, until the child has handed its sockets over.
struct FutureGate {
    rules: GateRules,
    child: UnixStream,
}

impl FutureGate {
    fn open(self, engine: Pid) -> Result<Gate, String> {
        let isolated = Isolated::receive(&self.child)
            .and_then(|isolated| isolated.ok_or_else(|| io::ErrorKind::UnexpectedEof.into()))
            .map_err(|error| format!("cannot take over its network: {}", in_words(&error)))?;
        Ok(Gate::new(self.rules, engine, isolated))
    }
}

/// With the child's end of the line.
fn prepare_gate(spec: &Spec) -> Result<Option<(FutureGate, UnixStream)>, String> {
    let Some(allowed_hosts) = spec.sandbox.shadow_hosts.clone() else { return Ok(None) };
    let shadow = ShadowDirectory::of_executor(&spec.scratch_dir);
    let rules = GateRules::new(&shadow, allowed_hosts, spec.sandbox.run_as)?;
    let (child, supervisor) =
        UnixStream::pair().map_err(|error| format!("cannot make a socket: {}", in_words(&error)))?;
    Ok(Some((FutureGate { rules, child }, supervisor)))
}

/// Limits the groups. What does not work is no error here: whether it may be missing is decided when everything is known.
fn group_facts(spec: &Spec, group: Option<&MadeGroup>) -> Facts {
    let limits = &spec.sandbox.limits;
    let mut facts = Facts {
        watched: limits.memory.is_some() || limits.pids_max.is_some() || !limits.disk.is_empty(),
        ..Facts::default()
    };
    let (Some((group, unmade)), Some(groups)) = (group, &spec.sandbox.groups) else { return facts };
    let unlimited = group.limit(limits);
    let outcome = |controller, wanted: bool| {
        if !wanted {
            return Outcome::Skipped;
        }
        if !groups.home.places.contains_key(&controller) {
            return Outcome::Failed(groups.home.why_not(controller));
        }
        match unmade.get(&controller).or_else(|| unlimited.get(&controller)) {
            Some(why) => Outcome::Failed(why.clone()),
            None => Outcome::Done,
        }
    };
    facts.memory_group = outcome(Controller::Memory, limits.memory.is_some());
    facts.pids_group = outcome(Controller::Pids, limits.pids_max.is_some());
    facts.cpu_group = outcome(Controller::Cpu, limits.cpu_cores.is_some());
    facts.kill_group = group
        .kill_file()
        .map_or(Outcome::Failed("this kernel has no cgroup.kill".to_owned()), |_| Outcome::Done);
    facts
}

/// The payload's own directories, to its own user.
fn give_away(spec: &Spec, id: u32) -> Result<(), String> {
    use rustix::process::{Gid, Uid};
    let (uid, gid) = (Some(Uid::from_raw(id)), Some(Gid::from_raw(id)));
    for path in std::iter::once(&spec.scratch_dir).chain(&spec.sandbox.files.own) {
        let words = |error: Errno| {
            format!("cannot give {} to user {id}: {}", path.display(), in_words(&error.into()))
        };
        let flags = OFlags::RDONLY | OFlags::DIRECTORY | OFlags::NOFOLLOW | OFlags::CLOEXEC;
        let dir = rustix::fs::open(path, flags, Mode::empty()).map_err(words)?;
        rustix::fs::fchown(&dir, uid, gid).map_err(words)?;
        // The files that the worker has put there, such as the script. Links are given away themselves, not followed.
        for entry in rustix::fs::Dir::read_from(&dir).map_err(words)?.flatten() {
            if entry.file_name() != c"." && entry.file_name() != c".." {
                let flags = rustix::fs::AtFlags::SYMLINK_NOFOLLOW;
                rustix::fs::chownat(&dir, entry.file_name(), uid, gid, flags).map_err(words)?;
            }
        }
    }
    Ok(())
}

/// Returns the namespace's init.
fn make_namespace(spec: &Spec, facts: &mut Facts) -> Option<Pid> {
    let how = spec.sandbox.namespaces;
    if how == Namespaces::None {
        return None;
    }
    facts.in_user_namespace = how == Namespaces::User;
    match namespaces::make_pid_namespace(how).and_then(|()| namespaces::start_init()) {
        Ok(init) => {
            facts.pid_namespace = Outcome::Done;
            Some(init)
        }
        Err(error) => {
            facts.pid_namespace = Outcome::Failed(error);
            None
        }
    }
}

/// Kept open, and thereby locked, until this process ends.
fn hold_lock(path: &Path) -> Result<(), String> {
    let words = |error: io::Error| format!("cannot lock {}: {}", path.display(), in_words(&error));
    let file = OpenOptions::new()
        .read(true)
        .write(true)
        .create(true)
        .mode(0o600)
        .custom_flags(OFlags::NOFOLLOW.bits() as i32)
        .open(path)
        .map_err(words)?;
    rustix::fs::flock(&file, FlockOperation::NonBlockingLockShared).map_err(|error| words(error.into()))?;
    std::mem::forget(file);
    Ok(())
}

fn open_result(path: &Path) -> Result<File, String> {
    OpenOptions::new()
        .append(true)
        .create(true)
        .mode(0o600)
        .custom_flags(OFlags::NOFOLLOW.bits() as i32)
        .open(path)
        .map_err(|error| format!("cannot open the log file {}: {}", path.display(), in_words(&error)))
}

/// Unlike a pipe it takes a document of any size without a reader, and unlike a file it leaves nothing on disk.
fn memory_file(content: &[u8]) -> io::Result<OwnedFd> {
    let mut file = File::from(rustix::fs::memfd_create("launch", MemfdFlags::CLOEXEC)?);
    file.write_all(content)?;
    file.rewind()?;
    Ok(file.into())
}

/// A payload that has been started.
struct Payload {
    leader: Pid,
    /// Of its pid namespace.
    init: Option<Pid>,
    ready: Option<PipeReader>,
    ready_text: Vec<u8>,
    events: ChildEvents,
    grace: Duration,
    kill_at: Option<Instant>,
    watch: Watch,
    logs: Vec<LogPipe>,
    gate: Option<Gate>,
}

impl Payload {
    /// Returns when nothing of the payload is left and all that it wrote is in its log.
    fn attend(mut self, control: &mut Control, group: Option<&Group>) -> End {
        let end = self.outlive(control, group);
        self.logs.into_iter().for_each(LogPipe::finish);
        end
    }

    fn outlive(&mut self, control: &mut Control, group: Option<&Group>) -> End {
        let killed = End::Signal(libc::SIGKILL);
        loop {
            self.events.clear();
            if let Some(end) = reap::has_ended(self.leader) {
                reap::kill_all(Some(self.leader), self.init, group, &self.events);
                return self.ended(end, control, group);
            }
            if let Some(end) = reap::reap_orphans(self.leader) {
                reap::kill_all(None, self.init, group, &self.events);
                return self.ended(end, control, group);
            }
            if let Some(excess) = self.watch.look(group) {
                control.report(Report::Exceeded(excess));
                let end = reap::kill_all(Some(self.leader), self.init, group, &self.events).unwrap_or(killed);
                self.watch.drop_flood();
                return end;
            }
            let commands = control.commands();
            let wanted_dead = self.obey(&commands) || self.kill_at.is_some_and(|at| at <= Instant::now());
            if wanted_dead {
                return reap::kill_all(Some(self.leader), self.init, group, &self.events).unwrap_or(killed);
            }
            if let Some(abandoned) = control.given_up() {
                control.report(abandoned);
                return reap::kill_all(Some(self.leader), self.init, group, &self.events).unwrap_or(killed);
            }
            self.wait(control);
        }
    }

    /// A payload that seems to end by itself may have been killed for a limit: the kernel's counters know before anybody is told.
    fn ended(&self, end: End, control: &mut Control, group: Option<&Group>) -> End {
        if end != End::ExitCode(0)
            && self.kill_at.is_none()
            && let Some(excess) = group.and_then(|group| self.watch.counted(group))
        {
            control.report(Report::Exceeded(excess));
        }
        end
    }

    /// Whether everything has to be killed now.
    fn obey(&mut self, commands: &[u8]) -> bool {
        for byte in commands {
            match *byte {
                command::KILL => return true,
                command::TERMINATE if self.kill_at.is_none() => {
                    let _ = rustix::process::kill_process(self.leader, Signal::TERM);
                    self.kill_at = Some(Instant::now() + self.grace);
                }
                _ => {}
            }
        }
        false
    }

    /// Sleeps until something happens. What the payload writes is passed on meanwhile: it may write very often, and the rest need
    /// not be looked at each time.
    fn wait(&mut self, control: &mut Control) {
        let until = self.kill_at.into_iter().chain(self.watch.next()).chain(control.next()).min();
        loop {
            let next = self.logs.iter().filter_map(LogPipe::next).chain(until).min();
            let timeout = next.map(|at| {
                let left = at.saturating_duration_since(Instant::now()) + Duration::from_millis(1);
                Timespec { tv_sec: left.as_secs() as i64, tv_nsec: i64::from(left.subsec_nanos()) }
            });
            let stdin = io::stdin();
            let mut fds = vec![PollFd::from_borrowed_fd(self.events.as_fd(), PollFlags::IN)];
            fds.extend(self.ready.iter().map(|ready| PollFd::new(ready, PollFlags::IN)));
            fds.extend(self.watch.descriptors().map(|(fd, flags)| PollFd::from_borrowed_fd(fd, flags)));
            fds.extend(control.descriptors(&stdin).map(|fd| PollFd::from_borrowed_fd(fd, PollFlags::IN)));
            let others = fds.len();
            let pipes = self.logs.iter().filter_map(LogPipe::as_fd);
            let calls = self.gate.iter().flat_map(Gate::descriptors);
            fds.extend(pipes.chain(calls).map(|fd| PollFd::from_borrowed_fd(fd, PollFlags::IN)));
            if rustix::event::poll(&mut fds, timeout.as_ref()).is_err() {
                return;
            }
            let happened = fds[..others].iter().any(|fd| !fd.revents().is_empty());
            let announced = self.ready.is_some() && !fds[1].revents().is_empty();
            self.logs.iter_mut().for_each(LogPipe::pump);
            if let Some(Err(error)) = self.gate.as_mut().map(Gate::answer_waiting) {
                // A refusal would go unreported otherwise.
                complain(&format!("cannot guard the network of a shadow run: {}", in_words(&error)));
                self.kill_at = Some(Instant::now());
                return;
            }
            if announced {
                self.read_ready(control);
            }
            if happened {
                control.hear();
            }
            if happened || until.is_some_and(|until| until <= Instant::now()) {
                return;
            }
        }
    }

    /// The pipe is closed after the first line: nothing more is expected on it.
    fn read_ready(&mut self, control: &mut Control) {
        let Some(pipe) = &mut self.ready else { return };
        let mut chunk = [0u8; READY_BYTES_MAX];
        match pipe.read(&mut chunk) {
            Ok(n) if n > 0 => self.ready_text.extend_from_slice(&chunk[..n]),
            Err(error) if error.kind() == io::ErrorKind::Interrupted => return,
            _ => self.ready = None,
        }
        if let Some(end) = self.ready_text.iter().position(|b| *b == b'\n') {
            let address = String::from_utf8_lossy(&self.ready_text[..end]).trim().to_owned();
            control.report(Report::Ready { address });
            self.ready = None;
        } else if self.ready_text.len() > READY_BYTES_MAX {
            self.ready = None;
        }
    }
}
