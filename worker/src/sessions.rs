//! `WorkerSessions`: connects a master to a socket of the driver of a session or of a remote client.

use crate::log_files::open_directory;
use crate::node::Snapshot;
use crate::workdir::WorkDir;
use firesteel_common::ProcessId;
use firesteel_common::remote_client::CONTROL_SOCKET;
use firesteel_common::sessions::{SOCKET, SOCKETS};
use firesteel_proto::v1::worker_sessions_server::WorkerSessions;
use firesteel_proto::{convert, tunnel, v1};
use futures::StreamExt;
use futures::stream::BoxStream;
use rustix::fs::{FileType, Mode, OFlags, fstat, openat};
use std::io::{self, ErrorKind};
use std::os::fd::AsRawFd;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use tokio::net::UnixStream;
use tokio::sync::{mpsc, watch};
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Request, Response, Status, Streaming};

/// A driver listens within milliseconds of its start.
const PATIENCE: Duration = Duration::from_secs(30);
const LOOK: Duration = Duration::from_millis(10);

#[derive(Debug, Clone)]
pub struct SessionService {
    pub workdir: Arc<WorkDir>,
    pub snapshots: watch::Receiver<Arc<Snapshot>>,
}

#[tonic::async_trait]
impl WorkerSessions for SessionService {
    type TunnelStream = BoxStream<'static, Result<v1::TunnelChunk, Status>>;

    async fn tunnel(
        &self,
        request: Request<Streaming<v1::TunnelChunk>>,
    ) -> Result<Response<Self::TunnelStream>, Status> {
        let mut inbound = request.into_inner();
        let opening = async {
            let first = inbound.message().await?.unwrap_or_default();
            let socket = if first.is_control { CONTROL_SOCKET } else { SOCKET[1] };
            self.reach(&convert::process_id(first.driver)?, socket).await
        };
        let socket = tokio::time::timeout(PATIENCE, opening)
            .await
            .map_err(|_| Status::deadline_exceeded("the driver does not listen"))??;
        let (outbound, chunks) = mpsc::channel(2);
        tokio::spawn(tunnel::splice(socket, inbound, outbound));
        Ok(Response::new(ReceiverStream::new(chunks).map(Ok).boxed()))
    }
}

impl SessionService {
    async fn reach(&self, driver: &ProcessId, socket: &str) -> Result<UnixStream, Status> {
        while self.snapshots.borrow().is_live(driver) {
            match connect(&self.workdir.scratch(driver), socket).await {
                Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::ConnectionRefused) => {
                    tokio::time::sleep(LOOK).await;
                }
                connected => {
                    return connected
                        .map_err(|error| Status::internal(format!("the socket of {driver}: {error}")));
                }
            }
        }
        Err(Status::not_found(format!("{driver} does not run here")))
    }
}

/// The payload owns the directory, and could link to a socket that only the worker may reach: no link is followed, soft or hard.
async fn connect(scratch: &Path, socket: &str) -> io::Result<UnixStream> {
    let mut names = std::fs::read_dir(scratch.join(SOCKET[0]))?
        .flatten()
        .filter_map(|entry| entry.file_name().into_string().ok());
    // A driver that was taken over from release 0.5 has no such directory.
    let sockets = names.find(|name| name.starts_with(SOCKETS));
    let mut found = open_directory(scratch)?;
    for name in [SOCKET[0]].into_iter().chain(sockets.as_deref()).chain([socket]) {
        found = openat(&found, name, OFlags::PATH | OFlags::NOFOLLOW | OFlags::CLOEXEC, Mode::empty())?;
    }
    let facts = fstat(&found)?;
    if FileType::from_raw_mode(facts.st_mode) != FileType::Socket || facts.st_nlink != 1 {
        return Err(io::Error::other("something else is in its place"));
    }
    UnixStream::connect(format!("/proc/self/fd/{}", found.as_raw_fd())).await
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::symlink;
    use tokio::net::UnixListener;

    #[tokio::test]
    async fn no_link_leads_to_another_socket() {
        let dir = tempfile::tempdir().unwrap();
        let [private, name] = SOCKET;
        let [own, soft, hard, through] = ["own", "soft", "hard", "through"].map(|case| dir.path().join(case));
        for scratch in [&own, &soft, &hard] {
            std::fs::create_dir_all(scratch.join(private)).unwrap();
        }
        std::fs::create_dir(&through).unwrap();
        let socket = own.join(private).join(name);
        let _listener = UnixListener::bind(&socket).unwrap();
        let connect = async |scratch: &Path| connect(scratch, name).await;
        connect(&own).await.unwrap();
        symlink(&socket, soft.join(private).join(name)).unwrap();
        symlink(own.join(private), through.join(private)).unwrap();
        assert!(connect(&soft).await.is_err() && connect(&through).await.is_err());
        std::fs::hard_link(&socket, hard.join(private).join(name)).unwrap();
        assert!(connect(&hard).await.is_err());
    }
}
