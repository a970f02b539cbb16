//! `WorkerLogs`: reading and following what processes have written.

use crate::log_files;
use crate::node::Snapshot;
use firesteel_common::ProcessId;
use firesteel_proto::channel::CHUNK_BYTES;
use firesteel_proto::convert;
use firesteel_proto::v1;
use firesteel_proto::v1::worker_logs_server::WorkerLogs;
use rustix::fs::inotify::{self, CreateFlags, WatchFlags};
use rustix::fs::{Mode, OFlags};
use rustix::io::Errno;
use std::fs::File;
use std::io;
use std::os::fd::{AsFd, AsRawFd, OwnedFd};
use std::os::unix::fs::FileExt;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::Interest;
use tokio::io::unix::AsyncFd;
use tokio::sync::{mpsc, watch};
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Request, Response, Status};

/// Where the kernel has no watch to give (they are limited per user), a follower looks so often.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// The service.
#[derive(Debug, Clone)]
pub struct LogService {
    /// [`crate::workdir::WorkDir::logs_root`].
    pub root: PathBuf,
    pub snapshots: watch::Receiver<Arc<Snapshot>>,
}

type Sender = mpsc::Sender<Result<v1::LogChunk, Status>>;

#[tonic::async_trait]
impl WorkerLogs for LogService {
    type ReadLogStream = ReceiverStream<Result<v1::LogChunk, Status>>;

    async fn read_log(
        &self,
        request: Request<v1::ReadLogRequest>,
    ) -> Result<Response<Self::ReadLogStream>, Status> {
        let request = request.into_inner();
        let name = match v1::LogStream::try_from(request.stream) {
            Ok(v1::LogStream::Stdout) => "stdout",
            Ok(v1::LogStream::Stderr) => "stderr",
            Ok(v1::LogStream::Usage) => log_files::USAGE,
            _ => return Err(Status::invalid_argument("stream is neither stdout nor stderr")),
        };
        let id = convert::process_id(request.process.clone())?;
        let live = self.snapshots.borrow().is_live(&id);
        let log = self.open(&id, name)?;
        if log.is_none() && !live {
            return Err(Status::not_found(format!(
                "this worker has no log of {id}: it never ran here, or its log has been cleaned up"
            )));
        }
        let (sender, receiver) = mpsc::channel(4);
        let reader = Reader { service: self.clone(), id, name, sender, request };
        tokio::spawn(reader.run(log));
        Ok(Response::new(ReceiverStream::new(receiver)))
    }
}

impl LogService {
    /// `None` when there is no such log. Component by component, following no link; `id` has no separators in it.
    fn open(&self, id: &ProcessId, name: &'static str) -> Result<Option<Log>, Status> {
        let flags = OFlags::DIRECTORY | OFlags::NOFOLLOW | OFlags::CLOEXEC;
        let directory = || {
            let root = log_files::open_directory(&self.root)?;
            let app = rustix::fs::openat(&root, id.application().as_str(), flags, Mode::empty())?;
            rustix::fs::openat(&app, id.name(), flags, Mode::empty())
        };
        let opened = match directory() {
            Ok(directory) => {
                let mut log = Log { directory, name, current: None };
                // No file: it was never started, so that it has said nothing.
                log.seek(0).map(|_| Some(log))
            }
            Err(Errno::NOENT) => Ok(None),
            Err(error) => Err(error.into()),
        };
        opened.map_err(|error| Status::internal(format!("cannot read the log of {id}: {error}")))
    }
}

/// One stream of one process.
struct Log {
    directory: OwnedFd,
    name: &'static str,
    /// The file that is read, and where it begins in the stream.
    current: Option<(Arc<File>, u64)>,
}

impl Log {
    /// To the file that holds `offset`: the first if that has been removed, the last if it is not written yet. `false` when there
    /// is no file at all.
    fn seek(&mut self, offset: u64) -> io::Result<bool> {
        loop {
            let starts = log_files::starts(self.directory.as_fd(), self.name)?;
            let held = starts.iter().copied().rfind(|start| *start <= offset);
            let Some(start) = held.or_else(|| starts.first().copied()) else { return Ok(false) };
            // Else it was removed just now.
            if let Some(file) = log_files::open(self.directory.as_fd(), self.name, start)? {
                self.current = Some((Arc::new(file), start));
                return Ok(true);
            }
        }
    }

    /// Where the file behind the current one begins, if there is one: nothing more is added to the current one then.
    fn next(&self) -> io::Result<Option<u64>> {
        let current = self.current.as_ref().map(|(_, start)| *start);
        let starts = log_files::starts(self.directory.as_fd(), self.name)?;
        Ok(starts.into_iter().find(|start| Some(*start) > current))
    }

    /// Offset behind the last byte that has been written.
    fn end(&self) -> io::Result<u64> {
        let starts = log_files::starts(self.directory.as_fd(), self.name)?;
        let Some(start) = starts.last() else { return Ok(0) };
        let last = log_files::open(self.directory.as_fd(), self.name, *start)?;
        Ok(start + last.map_or(Ok(0), |file| file.metadata().map(|m| m.len()))?)
    }
}

struct Reader {
    service: LogService,
    id: ProcessId,
    name: &'static str,
    sender: Sender,
    request: v1::ReadLogRequest,
}

impl Reader {
    async fn run(mut self, mut log: Option<Log>) {
        let mut offset = None;
        let mut snapshots = self.service.snapshots.clone();
        let mut watcher = None;
        loop {
            // Before the read: what a process wrote before it ended is then in the file.
            let live = snapshots.borrow_and_update().is_live(&self.id);
            if log.is_none() {
                match self.service.open(&self.id, self.name) {
                    Ok(opened) => log = opened,
                    Err(status) => return self.fail(status).await,
                }
            }
            if let Some(log) = &mut log {
                if self.request.follow && live && watcher.is_none() {
                    watcher = Some(Watcher::new(&log.directory));
                }
                match self.send_from(log, offset).await {
                    Ok(Some(next)) => offset = Some(next),
                    Ok(None) => return,
                    Err(error) => {
                        let message = format!("cannot read the log of {}: {error}", self.id);
                        return self.fail(Status::internal(message)).await;
                    }
                }
            }
            if !self.request.follow || !live {
                return;
            }
            tokio::select! {
                () = self.sender.closed() => return,
                changed = snapshots.changed() => if changed.is_err() { return },
                () = watch(&mut watcher) => {}
            }
        }
    }

    /// Sends up to the end of what is there and returns the offset behind it; `None` when the reader has gone. `offset`: where to go
    /// on.
    async fn send_from(&self, log: &mut Log, offset: Option<u64>) -> io::Result<Option<u64>> {
        let mut offset = match (offset, self.request.tail_bytes) {
            (Some(offset), _) => offset,
            (None, 0) => self.request.offset,
            (None, tail) => log.end()?.saturating_sub(tail),
        };
        log.seek(offset)?;
        while let Some((file, start)) = log.current.clone() {
            // Before the read: only then is what is read all of it.
            let next = log.next()?;
            offset = offset.max(start);
            match self.send_file(&file, start, offset).await? {
                Some(behind) => offset = behind,
                None => return Ok(None),
            }
            let Some(next) = next else { break };
            // It may be gone by now, and then so are bytes behind the offset.
            log.seek(next)?;
        }
        Ok(Some(offset))
    }

    /// As [`Self::send_from`], of one file.
    async fn send_file(&self, file: &Arc<File>, start: u64, mut offset: u64) -> io::Result<Option<u64>> {
        loop {
            let (file, at) = (file.clone(), offset - start);
            let data = tokio::task::spawn_blocking(move || {
                let mut data = vec![0; CHUNK_BYTES];
                let n = file.read_at(&mut data, at)?;
                data.truncate(n);
                io::Result::Ok(data)
            });
            let data = data.await.map_err(io::Error::other)??;
            if data.is_empty() {
                return Ok(Some(offset));
            }
            offset += data.len() as u64;
            if self.sender.send(Ok(v1::LogChunk { data, next_offset: offset })).await.is_err() {
                return Ok(None);
            }
        }
    }

    async fn fail(&mut self, status: Status) {
        let _ = self.sender.send(Err(status)).await;
    }
}

/// Never, while there is no file yet: the process's next change says when there is.
async fn watch(watcher: &mut Option<Watcher>) {
    match watcher {
        Some(watcher) => watcher.changed().await,
        None => std::future::pending().await,
    }
}

/// Tells when a file of the directory has grown, or another has been begun.
struct Watcher(Option<AsyncFd<OwnedFd>>);

impl Watcher {
    fn new(directory: &OwnedFd) -> Self {
        let watch = || -> io::Result<_> {
            let fd = inotify::init(CreateFlags::NONBLOCK | CreateFlags::CLOEXEC)?;
            // By descriptor: the very directory that is read, whatever its path leads to by now.
            let path = format!("/proc/self/fd/{}", directory.as_raw_fd());
            inotify::add_watch(&fd, path, WatchFlags::MODIFY | WatchFlags::CREATE)?;
            // SAFETY: an `OwnedFd` names one open descriptor for as long as it lives.
            Ok(unsafe { AsyncFd::register_with_interest(fd, Interest::READABLE) }?)
        };
        Self(watch().ok())
    }

    async fn changed(&mut self) {
        let Some(fd) = &mut self.0 else { return tokio::time::sleep(POLL_INTERVAL).await };
        let Ok(mut ready) = fd.readable_mut().await else { return tokio::time::sleep(POLL_INTERVAL).await };
        // One event stands for all: the reader goes to the end of the file anyway.
        let mut buffer = [0u8; 4096];
        while rustix::io::read(ready.get_inner(), &mut buffer).is_ok_and(|n| n > 0) {}
        ready.clear_ready();
    }
}

impl Drop for Watcher {
    /// The kernel takes some 10 ms to close one. Neither the end of the log nor the other tasks of this thread shall wait for that.
    fn drop(&mut self) {
        if let (Some(fd), Ok(runtime)) = (self.0.take(), tokio::runtime::Handle::try_current()) {
            let fd = fd.into_inner();
            runtime.spawn_blocking(move || drop(fd));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::processes::{Assignment, Event, Launch, Processes};
    use firesteel_common::{Epoch, ProcessEnd, Resources, Secret};
    use std::io::Write;
    use tokio_stream::StreamExt;

    const LIMIT: Duration = Duration::from_secs(10);

    fn executor() -> ProcessId {
        ProcessId::from_name("app-1".parse().unwrap(), "executor-1").unwrap()
    }
    fn running() -> Processes {
        let mut processes = Processes::default();
        let launch = Launch {
            id: executor(),
            resources: Resources::new(1, 512),
            token: Secret::new("t"),
            spec: None,
            conf: Default::default(),
            grant_index: 1,
            addresses: Default::default(),
            incarnation: 0,
            ends_with_lease: false,
            user: None,
            warehouse: String::new(),
        };
        let assignment = Assignment {
            epoch: Epoch(1),
            processes: vec![launch],
            heartbeat: Duration::from_secs(1),
            heard: 0,
            lease: Duration::ZERO,
            shuffle_tenants: Default::default(),
        };
        processes.assign(assignment, false, 0).unwrap();
        processes
    }
    fn snapshot(processes: &Processes) -> Arc<Snapshot> {
        Arc::new(Snapshot { processes: processes.known().cloned().collect(), ..Snapshot::default() })
    }
    fn request(follow: bool) -> v1::ReadLogRequest {
        v1::ReadLogRequest {
            process: Some((&executor()).into()),
            stream: v1::LogStream::Stdout.into(),
            follow,
            ..Default::default()
        }
    }
    async fn read(service: &LogService, request: v1::ReadLogRequest) -> Result<Vec<u8>, Status> {
        let mut stream = service.read_log(Request::new(request)).await?.into_inner();
        let mut all = Vec::new();
        while let Some(chunk) = stream.next().await {
            let chunk = chunk?;
            all.extend(chunk.data);
            assert!(chunk.next_offset >= all.len() as u64);
        }
        Ok(all)
    }

    #[tokio::test]
    async fn offsets_tails_and_what_is_not_there() {
        let dir = tempfile::tempdir().unwrap();
        let (_sender, snapshots) = watch::channel(Arc::default());
        let service = LogService { root: dir.path().into(), snapshots };
        assert_eq!(read(&service, request(false)).await.unwrap_err().code(), tonic::Code::NotFound);
        let logs = dir.path().join("app-1/executor-1");
        std::fs::create_dir_all(&logs).unwrap();
        std::fs::write(logs.join("stdout"), "0123456789").unwrap();
        let with = |offset, tail_bytes| v1::ReadLogRequest { offset, tail_bytes, ..request(false) };
        assert_eq!(read(&service, with(0, 0)).await.unwrap(), b"0123456789");
        assert_eq!(read(&service, with(7, 0)).await.unwrap(), b"789");
        assert_eq!(read(&service, with(70, 0)).await.unwrap(), b"");
        assert_eq!(read(&service, with(7, 2)).await.unwrap(), b"89");
        assert_eq!(read(&service, with(0, 100)).await.unwrap(), b"0123456789");
        // The process has ended: following ends, too.
        assert_eq!(read(&service, request(true)).await.unwrap(), b"0123456789");
        let bad = v1::ReadLogRequest { stream: 0, ..request(false) };
        assert_eq!(read(&service, bad).await.unwrap_err().code(), tonic::Code::InvalidArgument);
        let process = Some(v1::ProcessId { application_id: "app-1".into(), name: "../executor-1".into() });
        let bad = v1::ReadLogRequest { process, ..request(false) };
        assert_eq!(read(&service, bad).await.unwrap_err().code(), tonic::Code::InvalidArgument);
    }

    #[tokio::test]
    async fn offsets_stay_what_they_are_when_a_log_is_in_several_files() {
        let dir = tempfile::tempdir().unwrap();
        let (_sender, snapshots) = watch::channel(Arc::default());
        let service = LogService { root: dir.path().into(), snapshots };
        let logs = dir.path().join("app-1/executor-1");
        std::fs::create_dir_all(&logs).unwrap();
        // The first ten bytes have been removed.
        for (name, text) in
            [("stdout.10", "abcdefghij"), ("stdout.20", "ABCDEFGHIJ"), ("stdout.30", "+"), ("stderr", "no")]
        {
            std::fs::write(logs.join(name), text).unwrap();
        }
        let with = |offset, tail_bytes| v1::ReadLogRequest { offset, tail_bytes, ..request(false) };
        assert_eq!(read(&service, with(0, 0)).await.unwrap(), b"abcdefghijABCDEFGHIJ+");
        assert_eq!(read(&service, with(15, 0)).await.unwrap(), b"fghijABCDEFGHIJ+");
        assert_eq!(read(&service, with(20, 0)).await.unwrap(), b"ABCDEFGHIJ+");
        assert_eq!(read(&service, with(31, 0)).await.unwrap(), b"");
        assert_eq!(read(&service, with(0, 3)).await.unwrap(), b"IJ+");
        assert_eq!(read(&service, with(0, 1000)).await.unwrap(), b"abcdefghijABCDEFGHIJ+");
    }

    #[tokio::test]
    async fn a_follower_goes_on_in_the_next_file() {
        let dir = tempfile::tempdir().unwrap();
        let processes = running();
        let (_sender, snapshots) = watch::channel(snapshot(&processes));
        let service = LogService { root: dir.path().into(), snapshots };
        let logs = dir.path().join("app-1/executor-1");
        std::fs::create_dir_all(&logs).unwrap();
        std::fs::write(logs.join("stdout"), "0123456789").unwrap();
        let mut stream = service.read_log(Request::new(request(true))).await.unwrap().into_inner();
        let mut next = async || tokio::time::timeout(LIMIT, stream.next()).await.unwrap().unwrap().unwrap();
        assert_eq!(next().await.data, b"0123456789");
        std::fs::write(logs.join("stdout.10"), "abc").unwrap();
        let chunk = next().await;
        assert_eq!((chunk.data.as_slice(), chunk.next_offset), (b"abc".as_slice(), 13));
        // It falls behind: what it would read next has been removed.
        std::fs::write(logs.join("stdout.50"), "xyz").unwrap();
        std::fs::remove_file(logs.join("stdout")).unwrap();
        std::fs::remove_file(logs.join("stdout.10")).unwrap();
        let chunk = next().await;
        assert_eq!((chunk.data.as_slice(), chunk.next_offset), (b"xyz".as_slice(), 53));
    }

    #[tokio::test]
    async fn links_and_pipes_are_not_logs() {
        let dir = tempfile::tempdir().unwrap();
        let (_sender, snapshots) = watch::channel(Arc::default());
        let service = LogService { root: dir.path().into(), snapshots };
        let logs = dir.path().join("app-1/executor-1");
        std::fs::create_dir_all(&logs).unwrap();
        std::os::unix::fs::symlink("/etc/passwd", logs.join("stdout")).unwrap();
        assert_eq!(read(&service, request(false)).await.unwrap_err().code(), tonic::Code::Internal);
        std::fs::remove_file(logs.join("stdout")).unwrap();
        rustix::fs::mkfifoat(rustix::fs::CWD, logs.join("stdout"), Mode::RWXU).unwrap();
        assert_eq!(read(&service, request(false)).await.unwrap_err().code(), tonic::Code::Internal);
    }

    #[tokio::test]
    async fn a_follower_gets_what_is_written_at_once_and_ends_with_the_process() {
        let dir = tempfile::tempdir().unwrap();
        let mut processes = running();
        let (sender, snapshots) = watch::channel(snapshot(&processes));
        let service = LogService { root: dir.path().into(), snapshots };
        let response = service.read_log(Request::new(request(true))).await.unwrap();
        let mut stream = response.into_inner();
        // The file appears with the start of the process.
        let logs = dir.path().join("app-1/executor-1");
        std::fs::create_dir_all(&logs).unwrap();
        let mut file = File::options().append(true).create(true).open(logs.join("stdout")).unwrap();
        processes.observe(&executor(), Event::Started { pid: 1 }, 1);
        sender.send_replace(snapshot(&processes));
        for line in ["one\n", "two\n"] {
            file.write_all(line.as_bytes()).unwrap();
            let chunk = tokio::time::timeout(LIMIT, stream.next()).await.unwrap().unwrap().unwrap();
            assert_eq!(chunk.data, line.as_bytes());
        }
        file.write_all(b"last").unwrap();
        processes.observe(&executor(), Event::Ended { end: ProcessEnd::Exited { code: 0 } }, 1);
        sender.send_replace(snapshot(&processes));
        let mut rest = Vec::new();
        while let Some(chunk) = tokio::time::timeout(LIMIT, stream.next()).await.unwrap() {
            rest.extend(chunk.unwrap().data);
        }
        assert_eq!(rest, b"last");
    }
}
