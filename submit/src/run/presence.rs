//! The sign of life of a client-mode program: it need not know of masters, so `submit`, which it ends with, tells that it is
//! there. (The engine's driver does so itself.)

use crate::exit::is_worth_repeating;
use crate::master::{Cluster, master_backoff};
use firesteel_proto::channel::MAX_MESSAGE_BYTES;
use firesteel_proto::masters::Leader;
use firesteel_proto::v1::driver_message::Kind;
use firesteel_proto::v1::drivers_client::DriversClient;
use firesteel_proto::v1::{DriverHeartbeat, DriverHello, DriverMessage};
use firesteel_retry::Backoff;
use std::time::Duration;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::Status;

const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(2);

/// Until it is dropped or the application has ended. What goes wrong is told by those who watch the application.
pub async fn keep(cluster: Cluster, hello: DriverHello) {
    let mut backoff = master_backoff();
    loop {
        if let Ok(leader) = cluster.look().await {
            match attach(&leader, hello.clone(), &mut backoff).await {
                Ok(true) => return,
                Ok(false) => cluster.failed(&leader, None),
                Err(status) if is_worth_repeating(&status) => cluster.failed(&leader, Some(&status)),
                Err(_) => return,
            }
        }
        tokio::time::sleep(backoff.pause()).await;
    }
}

/// Whether the master has said that it is over.
async fn attach(leader: &Leader, hello: DriverHello, backoff: &mut Backoff) -> Result<bool, Status> {
    let (sender, receiver) = mpsc::channel(1);
    let message = |kind| DriverMessage { kind: Some(kind) };
    // There is room for one.
    let _ = sender.send(message(Kind::Hello(hello))).await;
    let mut client = DriversClient::new(leader.channel.clone()).max_decoding_message_size(MAX_MESSAGE_BYTES);
    let mut updates = client.attach(ReceiverStream::new(receiver)).await?.into_inner();
    let mut beat = tokio::time::interval(HEARTBEAT_INTERVAL);
    loop {
        tokio::select! {
            update = updates.message() => match update? {
                Some(update) if update.stop => return Ok(true),
                Some(_) => backoff.reset(),
                None => return Ok(false),
            },
            _ = beat.tick() => {
                if sender.send(message(Kind::Heartbeat(DriverHeartbeat {}))).await.is_err() {
                    return Ok(false);
                }
            }
        }
    }
}
