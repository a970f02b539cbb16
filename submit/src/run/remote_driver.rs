//! Client mode with the driver on a worker: leads a [remote client](firesteel_common::remote_client)'s connections through the masters.

use crate::log::{Copied, Log};
use crate::master::{Cluster, client};
use crate::output::{Output, Stream};
use firesteel_common::remote_client::CONTROL_SOCKET;
use firesteel_common::sessions::SOCKET;
use firesteel_os::SocketPath;
use firesteel_proto::masters::Leader;
use firesteel_proto::tunnel;
use firesteel_proto::v1::{LogStream, ProcessId, TunnelChunk};
use std::io;
use std::path::Path;
use tokio::net::{UnixListener, UnixStream};
use tokio::sync::mpsc;
use tokio::task::spawn_local;
use tokio_stream::StreamExt;
use tokio_stream::wrappers::ReceiverStream;

/// The only attempt: nothing in client mode is supervised.
const DRIVER: &str = "driver-0";

/// Listens where a driver on this machine would, until `submit` ends.
pub fn stand_in(cluster: &Cluster, id: &str, scratch: &Path) -> io::Result<()> {
    let directory = scratch.join(SOCKET[0]);
    std::fs::create_dir(&directory)?;
    for name in [SOCKET[1], CONTROL_SOCKET] {
        let listener = UnixListener::bind(SocketPath::new(&directory, name)?.as_path())?;
        let (cluster, id) = (cluster.clone(), id.to_owned());
        spawn_local(async move {
            while let Ok((socket, _)) = listener.accept().await {
                spawn_local(relay(cluster.clone(), id.clone(), socket, name == CONTROL_SOCKET));
            }
        });
    }
    Ok(())
}

/// Closes the socket if the driver cannot be reached. The application's state says why.
pub async fn relay(cluster: Cluster, application_id: String, socket: UnixStream, is_control: bool) {
    let driver = Some(ProcessId { application_id, name: DRIVER.to_owned() });
    let open = async |leader: Leader| {
        let (outbound, chunks) = mpsc::channel(2);
        let first = TunnelChunk { driver: driver.clone(), is_control, data: Vec::new() };
        let inbound = client(&leader)
            .reach_driver(tokio_stream::once(first).chain(ReceiverStream::new(chunks)))
            .await?;
        Ok((inbound.into_inner(), outbound))
    };
    if let Ok((inbound, outbound)) = cluster.insist(|_| {}, open).await {
        tunnel::splice(socket, inbound, outbound).await;
    }
}

/// Shows the driver's warnings and what functions print, until the driver has ended.
pub async fn show_stderr(cluster: Cluster, id: String) {
    let (log, mut output) = (Log::new(&id, DRIVER, LogStream::Stderr), Output::new(Stream::Stderr, None));
    drop(log.follow(&cluster, 0, &mut output, &Copied::default(), |_| {}).await);
}
