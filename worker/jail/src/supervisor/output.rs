//! What a payload writes, from pipes into the files of its log.
//!
//! The payload must not be able to stop the supervisor, nor a slow disk the payload. A write to a file cannot be made not to
//! block, so what is bounded is its share of the time: after a slow one the disk is left alone for a multiple of what it took,
//! what comes meanwhile is kept in memory up to a bound, and what comes beyond that is dropped, with a line that says how much.

use super::in_words;
use crate::log_files::{self, Limits};
use rustix::io::Errno;
use std::fs::File;
use std::io::{self, PipeReader, PipeWriter, Write};
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};
use std::path::Path;
use std::time::{Duration, Instant};

/// Of one read: as much as a pipe holds.
const CHUNK_BYTES: usize = 64 << 10;
/// Reads of one pipe before others get their turn.
const CHUNKS_MAX: usize = 4;
/// What is kept in memory while the disk is left alone.
const WAITING_BYTES_MAX: usize = 1 << 20;
/// A write that takes longer is slow.
const SLOW: Duration = Duration::from_millis(20);
/// After a slow write the disk is left alone for so many times what it took.
const REST_FACTOR: u32 = 4;
const REST_MAX: Duration = Duration::from_secs(5);
/// After one that failed.
const REST_AFTER_ERROR: Duration = Duration::from_secs(1);

/// One stream's way from the payload to the disk.
pub struct LogPipe {
    /// `None` when nobody can write to it any more.
    pipe: Option<PipeReader>,
    log: Log,
}

impl LogPipe {
    /// Also returns the payload's end.
    pub fn open(path: &Path, limits: Limits) -> Result<(Self, PipeWriter), String> {
        let words =
            |error: io::Error| format!("cannot open the log file {}: {}", path.display(), in_words(&error));
        let log = Log::open(path, limits).map_err(words)?;
        let (read, write) = io::pipe().map_err(words)?;
        // Of this end alone: the payload's own stays as a program expects it.
        rustix::io::ioctl_fionbio(&read, true).map_err(|error| words(error.into()))?;
        Ok((Self { pipe: Some(read), log }, write))
    }

    pub fn as_fd(&self) -> Option<BorrowedFd<'_>> {
        self.pipe.as_ref().map(AsFd::as_fd)
    }

    /// When [`Self::pump`] has to be called although nothing has come.
    pub fn next(&self) -> Option<Instant> {
        self.log.rests_until.filter(|_| !self.log.waiting.is_empty())
    }

    /// Takes what there is, but not for ever.
    pub fn pump(&mut self) {
        self.read(CHUNKS_MAX);
        self.log.flush(Instant::now());
    }

    /// Takes the rest; nothing of the payload lives any more, so that is at most what the pipe holds.
    pub fn finish(mut self) {
        self.read(usize::MAX);
        self.log.rests_until = None;
        self.log.flush(Instant::now());
    }

    fn read(&mut self, chunks_max: usize) {
        let mut chunk = [0u8; CHUNK_BYTES];
        for _ in 0..chunks_max {
            let Some(pipe) = &self.pipe else { return };
            match rustix::io::read(pipe, &mut chunk) {
                Ok(0) => self.pipe = None,
                Ok(n) => self.log.take(&chunk[..n]),
                Err(Errno::INTR) => {}
                Err(Errno::AGAIN) => return,
                Err(_) => self.pipe = None,
            }
        }
    }
}

/// The files of one stream.
struct Log {
    directory: OwnedFd,
    stream: String,
    limits: Limits,
    file: File,
    /// Offsets in the stream: of the file's first byte, and behind its last.
    start: u64,
    end: u64,
    waiting: Vec<u8>,
    dropped: u64,
    ends_line: bool,
    rests_until: Option<Instant>,
}

impl Log {
    fn open(path: &Path, limits: Limits) -> io::Result<Self> {
        let invalid = || io::Error::new(io::ErrorKind::InvalidInput, "it names no file");
        let stream = path.file_name().and_then(|name| name.to_str()).ok_or_else(invalid)?.to_owned();
        let directory = log_files::open_directory(path.parent().ok_or_else(invalid)?)?;
        let file = log_files::create(directory.as_fd(), &stream, 0)?;
        let end = file.metadata()?.len();
        Ok(Self {
            directory,
            stream,
            limits,
            file,
            start: 0,
            end,
            waiting: Vec::new(),
            dropped: 0,
            ends_line: true,
            rests_until: None,
        })
    }

    fn take(&mut self, data: &[u8]) {
        if self.rests_until.is_none() && self.dropped == 0 && self.waiting.is_empty() {
            let written = self.write(data);
            self.keep(&data[written..]);
        } else {
            self.keep(data);
        }
    }

    fn keep(&mut self, data: &[u8]) {
        let room = WAITING_BYTES_MAX - self.waiting.len();
        // Once something has been dropped, what follows would stand in the wrong place.
        let kept = if self.dropped > 0 { 0 } else { data.len().min(room) };
        self.waiting.extend_from_slice(&data[..kept]);
        self.dropped += (data.len() - kept) as u64;
    }

    /// Writes what waits, unless the disk is to be left alone.
    fn flush(&mut self, now: Instant) {
        if self.rests_until.is_some_and(|until| until > now) {
            return;
        }
        self.rests_until = None;
        let waiting = std::mem::take(&mut self.waiting);
        let written = self.write(&waiting);
        if written < waiting.len() {
            self.waiting = waiting;
            self.waiting.drain(..written);
        } else if self.dropped > 0 && self.rests_until.is_none() {
            let line_feed = if self.ends_line { "" } else { "\n" };
            let note = format!(
                "{line_feed}[firesteel: {} bytes of this log were dropped here: it could not be written as \
                         fast as it came]\n",
                self.dropped
            );
            if self.write(note.as_bytes()) == note.len() {
                self.dropped = 0;
            }
        }
    }

    /// Returns how much of it is on its way to the disk.
    fn write(&mut self, data: &[u8]) -> usize {
        let begin = Instant::now();
        let mut written = 0;
        while written < data.len() {
            match self.write_some(&data[written..]) {
                Ok(n) => written += n,
                Err(_) => {
                    self.rests_until = Some(Instant::now() + REST_AFTER_ERROR);
                    return written;
                }
            }
        }
        let took = begin.elapsed();
        if took > SLOW {
            self.rests_until = Some(Instant::now() + (took * REST_FACTOR).min(REST_MAX));
        }
        written
    }

    fn write_some(&mut self, data: &[u8]) -> io::Result<usize> {
        let room = self.limits.file_bytes_max.saturating_sub(self.end - self.start);
        if room == 0 && self.end > self.start {
            self.file = log_files::create(self.directory.as_fd(), &self.stream, self.end)?;
            self.start = self.end;
            log_files::remove_oldest(self.directory.as_fd(), &self.stream, self.limits.files_max.max(1))?;
            return Ok(0);
        }
        let length = data.len().min(usize::try_from(room.max(1)).unwrap_or(usize::MAX));
        let written = self.file.write(&data[..length])?;
        if written == 0 {
            return Err(io::ErrorKind::WriteZero.into());
        }
        self.end += written as u64;
        self.ends_line = data[written - 1] == b'\n';
        Ok(written)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LIMITS: Limits = Limits { file_bytes_max: 10, files_max: 3 };

    fn names(dir: &Path) -> Vec<String> {
        let mut names: Vec<_> = std::fs::read_dir(dir)
            .unwrap()
            .map(|entry| entry.unwrap().file_name().into_string().unwrap())
            .collect();
        names.sort();
        names
    }

    fn read(dir: &Path, name: &str) -> String {
        std::fs::read_to_string(dir.join(name)).unwrap()
    }

    #[test]
    fn full_files_are_followed_by_others_and_the_oldest_go() {
        let dir = tempfile::tempdir().unwrap();
        let (pipe, mut payload) = LogPipe::open(&dir.path().join("stderr"), LIMITS).unwrap();
        payload.write_all(b"0123456789abcdefghijABCDEFGHIJ+").unwrap();
        drop(payload);
        pipe.finish();
        assert_eq!(names(dir.path()), ["stderr.10", "stderr.20", "stderr.30"]);
        assert_eq!(read(dir.path(), "stderr.10"), "abcdefghij");
        assert_eq!(read(dir.path(), "stderr.30"), "+");
    }

    #[test]
    fn a_full_file_is_replaced_only_when_more_comes() {
        let dir = tempfile::tempdir().unwrap();
        let (pipe, mut payload) = LogPipe::open(&dir.path().join("stderr"), LIMITS).unwrap();
        payload.write_all(b"0123456789").unwrap();
        pipe.finish();
        assert_eq!(names(dir.path()), ["stderr"]);
    }

    #[test]
    fn what_comes_while_the_disk_rests_waits_and_what_is_too_much_is_counted() {
        let dir = tempfile::tempdir().unwrap();
        let mut log = Log::open(&dir.path().join("stdout"), Limits::default()).unwrap();
        let now = Instant::now();
        let rest = now + Duration::from_secs(60);
        log.rests_until = Some(rest);
        log.take(b"one\n");
        log.flush(now);
        assert_eq!(read(dir.path(), "stdout"), "");
        log.take(&vec![b'x'; WAITING_BYTES_MAX]);
        log.take(b"more");
        assert_eq!((log.waiting.len(), log.dropped), (WAITING_BYTES_MAX, 8));
        log.flush(rest);
        assert_eq!((log.waiting.len(), log.dropped), (0, 0));
        log.take(b"two\n");
        let text = read(dir.path(), "stdout");
        assert!(text.starts_with("one\nxxx") && text.ends_with("fast as it came]\ntwo\n"), "{}", text.len());
        assert!(text.contains("xxx\n[firesteel: 8 bytes of this log were dropped"), "on a line of its own");
    }

    #[test]
    fn a_disk_that_cannot_be_written_holds_nobody_up() {
        let dir = tempfile::tempdir().unwrap();
        let mut log = Log::open(&dir.path().join("stdout"), LIMITS).unwrap();
        log.file = File::options().append(true).open("/dev/full").unwrap();
        log.take(b"lost?");
        assert!(log.rests_until.is_some(), "it is not tried again at once");
        assert_eq!(log.waiting, b"lost?");
        log.file = log_files::create(log.directory.as_fd(), "stdout", 0).unwrap();
        log.rests_until = None;
        log.flush(Instant::now());
        assert_eq!(read(dir.path(), "stdout"), "lost?");
    }

    #[test]
    fn links_are_not_followed() {
        let dir = tempfile::tempdir().unwrap();
        std::os::unix::fs::symlink("/etc/passwd", dir.path().join("stdout")).unwrap();
        assert!(LogPipe::open(&dir.path().join("stdout"), LIMITS).is_err());
        std::os::unix::fs::symlink(dir.path(), dir.path().join("link")).unwrap();
        assert!(LogPipe::open(&dir.path().join("link/stderr"), LIMITS).is_err());
    }
}
