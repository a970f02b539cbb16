//! The line to the worker: first a pair of pipes, later a socket by which the next run of a worker that was killed takes over.

use super::in_words;
use super::spec::{Keep, Report, Spec, command};
use crate::boot;
use crate::records::{RecordDir, SupervisorRecord};
use crate::sandbox::spec::Groups;
use firesteel_common::Secret;
use rustix::event::{PollFd, PollFlags, Timespec};
use rustix::io::Errno;
use std::io::{self, Write};
use std::os::fd::{AsFd, BorrowedFd};
use std::os::unix::net::{UnixListener, UnixStream};
use std::path::PathBuf;
use std::time::{Duration, Instant};

/// A bound against a broken worker; settings may take up to 1 MiB.
const SPEC_BYTES_MAX: usize = 16 << 20;
/// A key and its line feed fit.
const KEY_BYTES_MAX: usize = 256;
/// Times that go on while the machine sleeps are looked at so often.
const LEASE_INTERVAL: Duration = Duration::from_millis(250);

/// What the worker says, what it is told, and whether there is one.
#[derive(Default)]
pub struct Control {
    /// Commands of the worker that have not been obeyed yet.
    buffer: Vec<u8>,
    line: Line,
    door: Option<Door>,
    /// All that it was told, for its next run.
    said: Vec<Report>,
    alone: Option<Alone>,
}

#[derive(Default)]
enum Line {
    /// Standard input and output.
    #[default]
    Pipes,
    Socket(UnixStream),
    Down,
}

/// The socket by which the worker's next run takes over.
struct Door {
    listener: UnixListener,
    /// A connection that has not said the key yet.
    caller: Option<(UnixStream, Vec<u8>)>,
    records: RecordDir,
    key: Secret,
    grace: Duration,
    lease: PathBuf,
}

/// Since when and for how long there is no worker that looks after the lease.
struct Alone {
    since: Instant,
    /// `None`: there is one again, which still starts.
    until: Option<Instant>,
    /// Time since boot.
    lease_end: Option<Duration>,
}

impl Control {
    /// `None` when the pipe ends before the spec does: the worker died while it wrote.
    pub fn read_spec(&mut self) -> Result<Option<Spec>, String> {
        loop {
            if let Some(end) = self.buffer.iter().position(|b| *b == b'\n') {
                let rest = self.buffer.split_off(end + 1);
                let line = std::mem::replace(&mut self.buffer, rest);
                return serde_json::from_slice(&line)
                    .map(Some)
                    .map_err(|error| format!("the supervisor's orders are not valid: {error}"));
            }
            if self.buffer.len() > SPEC_BYTES_MAX {
                return Err(format!("the supervisor's orders are longer than {SPEC_BYTES_MAX} bytes"));
            }
            if self.fill() == 0 {
                return Ok(None);
            }
        }
    }

    /// From here on a worker that goes away may come back. Call before anything is started.
    pub fn keep(&mut self, keep: &Keep, groups: Option<Groups>) -> Result<(), String> {
        let words = |error: io::Error| {
            format!("cannot make a record of it in {}: {}", keep.dir.display(), in_words(&error))
        };
        let records = RecordDir::open(&keep.dir).map_err(words)?;
        let listener = UnixListener::bind(records.control()).map_err(words)?;
        records.close_control().map_err(words)?;
        listener.set_nonblocking(true).map_err(words)?;
        records.put_supervisor(&SupervisorRecord::own(groups)?).map_err(words)?;
        self.door = Some(Door {
            listener,
            caller: None,
            records,
            key: keep.key.clone(),
            grace: Duration::from_millis(keep.grace_ms),
            lease: keep.lease.clone(),
        });
        Ok(())
    }

    /// Tells the worker, or its next run. The last words are also written down: it may be killed before it has passed them on.
    pub fn report(&mut self, report: Report) {
        let is_last = report.is_last();
        self.said.push(report);
        if is_last && let Some(door) = &self.door {
            let words: Vec<Report> = self
                .said
                .iter()
                .filter(|report| !matches!(report, Report::Started { .. }))
                .cloned()
                .collect();
            // An error can be told to nobody. Without a record the worker's next run reports that it does not know the end.
            let _ = door.records.put_end(&words);
        }
        if let Some(report) = self.said.last() {
            self.line.say(std::slice::from_ref(report));
        }
    }

    /// Reads what there is; 0 is the end, and an error is as good as one.
    fn fill(&mut self) -> usize {
        let mut chunk = [0u8; 16 << 10];
        let read = match &self.line {
            // Past std's buffer, which poll could not see.
            Line::Pipes => read(io::stdin().as_fd(), &mut chunk),
            Line::Socket(stream) => read(stream.as_fd(), &mut chunk),
            Line::Down => 0,
        };
        self.buffer.extend_from_slice(&chunk[..read]);
        read
    }

    /// Before anything is started, when nobody can have come in by the door yet.
    pub fn worker_is_gone(&self) -> bool {
        let stdin = io::stdin();
        let mut fds = [PollFd::new(&stdin, PollFlags::empty())];
        rustix::event::poll(&mut fds, Some(&Timespec { tv_sec: 0, tv_nsec: 0 })).is_ok()
            && fds[0].revents().intersects(PollFlags::HUP | PollFlags::ERR)
    }

    /// What is readable when [`Self::hear`] has something to do.
    pub fn descriptors<'a>(&'a self, stdin: &'a io::Stdin) -> impl Iterator<Item = BorrowedFd<'a>> {
        let line = match &self.line {
            Line::Pipes => Some(stdin.as_fd()),
            Line::Socket(stream) => Some(stream.as_fd()),
            Line::Down => None,
        };
        let door = self.door.as_ref();
        let caller = door.and_then(|door| door.caller.as_ref()).map(|(stream, _)| stream.as_fd());
        line.into_iter().chain(door.map(|door| door.listener.as_fd())).chain(caller)
    }

    /// Takes in what has come.
    pub fn hear(&mut self) {
        let is_over = match &self.line {
            Line::Pipes => is_readable(io::stdin().as_fd()) && self.fill() == 0,
            Line::Socket(stream) => is_readable(stream.as_fd()) && self.fill() == 0,
            Line::Down => false,
        };
        if is_over {
            self.line = Line::Down;
            self.alone = Some(self.door.as_ref().map_or_else(Alone::for_good, Door::left));
        }
        // A supervisor that has given up is about to kill everything, and does not take that back.
        if self.given_up().is_some() {
            return;
        }
        if let Some(stream) = self.door.as_mut().and_then(Door::answer) {
            // Orders of the run before have been obeyed or are repeated.
            self.buffer.clear();
            self.line = Line::Socket(stream);
            // Until it has everything together it does not look after leases.
            if let Some(alone) = &mut self.alone {
                alone.until = None;
            }
            self.line.say(&self.said);
        }
    }

    /// What the worker has said since the last call.
    pub fn commands(&mut self) -> Vec<u8> {
        let commands = std::mem::take(&mut self.buffer);
        if commands.contains(&command::TENDED) {
            self.alone = None;
        }
        commands
    }

    /// When to look again whether there is still a worker to be waited for.
    pub fn next(&self) -> Option<Instant> {
        let alone = self.alone.as_ref()?;
        let lease = alone.lease_end.map(|_| Instant::now() + LEASE_INTERVAL);
        lease.into_iter().chain(alone.until).min()
    }

    /// Why no worker is waited for any more, once that is so.
    pub fn given_up(&self) -> Option<Report> {
        let alone = self.alone.as_ref()?;
        let lease_is_over = alone.lease_end.is_some_and(|end| end <= boot::now());
        if !lease_is_over && alone.until.is_none_or(|until| until > Instant::now()) {
            return None;
        }
        Some(Report::Abandoned { after_ms: alone.since.elapsed().as_millis() as u64, lease_is_over })
    }
}

impl Line {
    /// The worker may be gone; then there is nobody to tell.
    fn say(&mut self, reports: &[Report]) {
        for report in reports {
            let Ok(mut line) = serde_json::to_vec(report) else { continue };
            line.push(b'\n');
            let _ = match self {
                Self::Pipes => io::stdout().write_all(&line).and_then(|()| io::stdout().flush()),
                Self::Socket(stream) => stream.write_all(&line),
                Self::Down => Ok(()),
            };
        }
    }
}

impl Alone {
    fn for_good() -> Self {
        let now = Instant::now();
        Self { since: now, until: Some(now), lease_end: None }
    }
}

impl Door {
    /// The worker is gone.
    fn left(&self) -> Alone {
        let now = Instant::now();
        let bound = self.records.launch().ok().flatten().is_none_or(|launch| launch.bound_to_lease);
        // No lease that can be read is none that lasts.
        let lease_end = bound.then(|| read_lease(&self.lease).unwrap_or_default());
        Alone { since: now, until: Some(now + self.grace), lease_end }
    }

    /// The worker's next run, once somebody has said the key.
    fn answer(&mut self) -> Option<UnixStream> {
        if let Ok((stream, _)) = self.listener.accept() {
            let own = rustix::process::getuid();
            let is_own = rustix::net::sockopt::socket_peercred(&stream).is_ok_and(|peer| peer.uid == own);
            if is_own && stream.set_nonblocking(true).is_ok() {
                self.caller = Some((stream, Vec::new()));
            }
        }
        let (stream, said) = self.caller.as_mut()?;
        // One byte at a time, so that what follows stays for whoever reads commands.
        let mut byte = [0u8; 1];
        loop {
            match rustix::io::read(&*stream, &mut byte) {
                Ok(1) if byte[0] == b'\n' => break,
                Ok(1) if said.len() < KEY_BYTES_MAX => said.push(byte[0]),
                Err(Errno::INTR) => {}
                Err(Errno::AGAIN) => return None,
                _ => {
                    self.caller = None;
                    return None;
                }
            }
        }
        let (stream, said) = self.caller.take()?;
        let knows = std::str::from_utf8(&said).is_ok_and(|guess| self.key.matches(guess));
        (knows && stream.set_nonblocking(false).is_ok()).then_some(stream)
    }
}

/// When the worker's lease ends, by the clock of [`boottime`].
fn read_lease(path: &std::path::Path) -> Option<Duration> {
    std::fs::read_to_string(path).ok()?.trim().parse().ok().map(Duration::from_nanos)
}

fn read(fd: BorrowedFd<'_>, into: &mut [u8]) -> usize {
    loop {
        match rustix::io::read(fd, &mut *into) {
            Err(Errno::INTR) => {}
            result => return result.unwrap_or(0),
        }
    }
}

fn is_readable(fd: BorrowedFd<'_>) -> bool {
    let mut fds = [PollFd::from_borrowed_fd(fd, PollFlags::IN)];
    rustix::event::poll(&mut fds, Some(&Timespec { tv_sec: 0, tv_nsec: 0 })).is_ok_and(|n| n > 0)
}
