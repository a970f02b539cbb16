//! Reading the log of a process through the master, byte for byte, across lost connections.

use crate::exit::{Exit, Failure, is_break, is_connection_loss};
use crate::master::{Cluster, client, master_backoff, reason};
use crate::output::{Output, Stream};
use firesteel_proto::masters::Leader;
use firesteel_proto::v1::{LogChunk, LogStream, ProcessId, ReadLogRequest};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

/// The log of a process that has ended is all there; when no byte of it has come for so long, its worker must be gone.
pub const PATIENCE: Duration = Duration::from_secs(10);

/// Of a log that has not moved for [`PATIENCE`] although its process has ended.
pub fn endless() -> Failure {
    Failure::new(Exit::Unreachable, "its log does not come to an end: the worker that has it is out of reach")
}

/// Copies what a driver has written for its user, to the end: its standard output, and of one that writes freely its standard error,
/// which is as much its result. Whoever waits for it tells of lost connections.
pub async fn copy_result(
    cluster: &Cluster,
    (application_id, driver): (&str, &str),
    writes_freely: bool,
    stdout: &mut Output,
    copied: &Copied,
) -> Result<(), Failure> {
    let log = |stream| Log::new(application_id, driver, stream);
    let errors = async {
        if !writes_freely {
            return Ok(());
        }
        let mut stderr = Output::new(Stream::Stderr, None);
        log(LogStream::Stderr).follow(cluster, 0, &mut stderr, copied, |_| {}).await
    };
    let stdout_log = log(LogStream::Stdout);
    tokio::try_join!(stdout_log.follow(cluster, 0, stdout, copied, |_| {}), errors).map(|_| ())
}

/// One log file of one process.
#[derive(Debug, Clone)]
pub struct Log {
    pub process: ProcessId,
    pub stream: LogStream,
}

impl Log {
    pub fn new(application_id: &str, process: &str, stream: LogStream) -> Self {
        Self { process: ProcessId { application_id: application_id.into(), name: process.into() }, stream }
    }

    fn request(&self) -> ReadLogRequest {
        ReadLogRequest {
            process: Some(self.process.clone()),
            stream: self.stream.into(),
            offset: 0,
            tail_bytes: 0,
            follow: false,
        }
    }

    fn doing(&self) -> String {
        format!("read the log of {} {}", self.process.application_id, self.process.name)
    }

    fn failure(&self, status: &tonic::Status) -> Failure {
        Failure::from_status(status, &self.doing())
    }

    /// Copies everything from `offset` on until the process has ended and all it wrote has been copied. `copied` is for somebody
    /// who wonders whether the log still moves; `on_loss` is told once per break.
    pub async fn follow(
        &self,
        cluster: &Cluster,
        mut offset: u64,
        output: &mut Output,
        copied: &Copied,
        mut on_loss: impl FnMut(&str),
    ) -> Result<(), Failure> {
        let mut backoff = master_backoff();
        let mut lost = false;
        loop {
            let why = match cluster.look().await {
                Err(error) => error.to_string(),
                Ok(leader) => {
                    let request = ReadLogRequest { offset, follow: true, ..self.request() };
                    let mut on_chunk = async |chunk: LogChunk| {
                        copied.write(output, &chunk.data).await?;
                        offset = chunk.next_offset;
                        (backoff, lost) = (master_backoff(), false);
                        Ok(())
                    };
                    match self.copy(&leader, request, &mut on_chunk).await {
                        Ok(()) => return Ok(output.finish().await?),
                        Err(Broken::Here(failure)) => return Err(failure),
                        Err(Broken::There(status)) if !is_connection_loss(&status) => {
                            return Err(self.failure(&status));
                        }
                        Err(Broken::There(status)) => {
                            cluster.failed(&leader, Some(&status));
                            reason(&status)
                        }
                    }
                }
            };
            if !std::mem::replace(&mut lost, true) {
                on_loss(&why);
            }
            tokio::time::sleep(backoff.pause()).await;
        }
    }

    /// What is there now, or its last `lines` lines; and the offset after it.
    pub async fn read(
        &self,
        cluster: &Cluster,
        lines: Option<u32>,
        output: &mut Output,
        copied: &Copied,
    ) -> Result<u64, Failure> {
        let offset = match lines {
            None => {
                let mut offset = 0;
                self.at_leader(cluster, async |leader| {
                    // After a break it goes on from where it was.
                    let request = ReadLogRequest { offset, ..self.request() };
                    let mut on_chunk = async |chunk: LogChunk| {
                        copied.write(output, &chunk.data).await?;
                        offset = chunk.next_offset;
                        Ok(())
                    };
                    self.copy(&leader, request, &mut on_chunk).await
                })
                .await?;
                offset
            }
            Some(lines) => {
                let (data, offset) = self.tail(cluster, lines).await?;
                copied.write(output, &data).await?;
                offset
            }
        };
        output.finish().await?;
        Ok(offset)
    }

    /// The last `lines` lines, and the offset after them.
    pub async fn tail(&self, cluster: &Cluster, lines: u32) -> Result<(Vec<u8>, u64), Failure> {
        const TAIL_BYTES_MAX: u64 = 1 << 30;
        // The protocol counts bytes; a longer piece is asked for until it holds enough lines.
        let mut tail_bytes = (u64::from(lines) * 256).clamp(64 << 10, TAIL_BYTES_MAX);
        loop {
            let read = async |leader| {
                let (mut data, mut offset) = (Vec::new(), 0);
                let request = ReadLogRequest { tail_bytes, ..self.request() };
                let mut on_chunk = async |chunk: LogChunk| {
                    data.extend_from_slice(&chunk.data);
                    offset = chunk.next_offset;
                    Ok(())
                };
                self.copy(&leader, request, &mut on_chunk).await?;
                Ok((data, offset))
            };
            let (mut data, offset) = self.at_leader(cluster, read).await?;
            let whole = (data.len() as u64) < tail_bytes;
            match last_lines(&data, lines) {
                Some(start) => return Ok((data.split_off(start), offset)),
                None if whole || tail_bytes >= TAIL_BYTES_MAX => return Ok((data, offset)),
                None => tail_bytes *= 4,
            }
        }
    }

    /// Reads at the leader, again when another one takes over. A leader that cannot reach the log's worker is not asked
    /// again: that is the answer.
    async fn at_leader<T>(
        &self,
        cluster: &Cluster,
        mut read: impl AsyncFnMut(Leader) -> Result<T, Broken>,
    ) -> Result<T, Failure> {
        let outcome = cluster.request(async |leader| match read(leader).await {
            Ok(value) => Ok(Ok(value)),
            Err(Broken::Here(failure)) => Ok(Err(failure)),
            Err(Broken::There(status)) if is_break(&status) => Err(status),
            Err(Broken::There(status)) => Ok(Err(self.failure(&status))),
        });
        outcome.await.map_err(|error| error.failure(&self.doing()))?
    }

    /// Hands each piece to `on_chunk`, to the end of the answer.
    async fn copy(
        &self,
        leader: &Leader,
        request: ReadLogRequest,
        on_chunk: &mut impl AsyncFnMut(LogChunk) -> std::io::Result<()>,
    ) -> Result<(), Broken> {
        let mut stream = client(leader).read_log(request).await.map_err(Broken::There)?.into_inner();
        while let Some(chunk) = stream.message().await.map_err(Broken::There)? {
            on_chunk(chunk).await.map_err(|error| Broken::Here(error.into()))?;
        }
        Ok(())
    }
}

/// Which side could not go on.
enum Broken {
    There(tonic::Status),
    Here(Failure),
}

/// Where the last `lines` lines of `data` begin; `None` when it holds fewer.
fn last_lines(data: &[u8], lines: u32) -> Option<usize> {
    if lines == 0 {
        return Some(data.len());
    }
    // The newline that ends the last line does not begin another one.
    let end = data.len() - usize::from(data.last() == Some(&b'\n'));
    data[..end]
        .iter()
        .enumerate()
        .rev()
        .filter(|(_, byte)| **byte == b'\n')
        .nth(lines as usize - 1)
        .map(|(newline, _)| newline + 1)
}

/// How far a copy is. Cloning shares it.
#[derive(Debug, Clone, Default)]
pub struct Copied(Arc<Counters>);

#[derive(Debug, Default)]
struct Counters {
    bytes: AtomicU64,
    /// Writes that are under way: a reader behind a pipe may take its time, and then nothing is read of the log either.
    writes: AtomicU64,
}

impl Copied {
    async fn write(&self, output: &mut Output, data: &[u8]) -> std::io::Result<()> {
        self.begins();
        let written = output.write(data).await;
        self.ends(data.len() as u64);
        written
    }

    fn begins(&self) {
        self.0.writes.fetch_add(1, Ordering::Relaxed);
    }

    fn ends(&self, bytes: u64) {
        self.0.writes.fetch_sub(1, Ordering::Relaxed);
        self.0.bytes.fetch_add(bytes, Ordering::Relaxed);
    }
}

/// Tells whether a copy has moved since the last look, or could have if its reader had let it.
#[derive(Debug)]
pub struct Movement {
    copied: Copied,
    seen: u64,
}

impl Movement {
    pub fn new(copied: Copied) -> Self {
        Self { copied, seen: 0 }
    }

    pub fn moved(&mut self) -> bool {
        let now = self.copied.0.bytes.load(Ordering::Relaxed);
        let moved = std::mem::replace(&mut self.seen, now) != now;
        moved || self.copied.0.writes.load(Ordering::Relaxed) > 0
    }

    /// Returns once nothing has moved for so long.
    pub async fn stops(&mut self, silence: Duration) {
        const LOOKS: u32 = 10;
        let mut still = 0;
        while still < LOOKS {
            tokio::time::sleep(silence / LOOKS).await;
            still = if self.moved() { 0 } else { still + 1 };
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_are_counted_from_the_end() {
        let data = b"a\nbb\nccc\n";
        assert_eq!(last_lines(data, 1), Some(5));
        assert_eq!(last_lines(data, 2), Some(2));
        assert_eq!(last_lines(data, 3), None, "the first line may be cut: only its newline could tell");
        assert_eq!(last_lines(data, 0), Some(9));
        assert_eq!(last_lines(b"a\nunfinished", 1), Some(2));
        assert_eq!(last_lines(b"", 1), None);
        assert_eq!(last_lines(b"\n\n", 1), Some(1));
    }

    #[test]
    fn movement_is_seen_once_and_as_long_as_the_reader_lets_us_wait() {
        let copied = Copied::default();
        let mut movement = Movement::new(copied.clone());
        assert!(!movement.moved());
        copied.begins();
        assert!(movement.moved() && movement.moved());
        copied.ends(5);
        assert!(movement.moved());
        assert!(!movement.moved());
    }
}
