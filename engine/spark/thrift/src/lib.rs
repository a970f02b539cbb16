//! A HiveServer2 gateway, as Spark's Thrift server. It is a client of Spark Connect, and passes each user's token on.
//!
//! Each user gets one application, and each connection a session of its own in it.

mod calls;
mod columns;
mod cursor;
mod http;
mod metadata;
mod operation;
mod sessions;
mod socket;
pub mod wire;

use firesteel_common::ThriftLaunch;
use firesteel_proto::channel::connect_transport;
use firesteel_security::{ClientTls, GatewayError, GatewayListener, MASTERS_NAME, Roots, TlsError};
use firesteel_spark_connect::client::Connections;
use sessions::Sessions;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use tokio::signal::unix::{SignalKind, signal};

/// For ending the users' applications when the gateway stops.
const STOP_TIME_MAX: Duration = Duration::from_secs(5);

#[derive(Debug, thiserror::Error)]
pub enum ThriftError {
    #[error(transparent)]
    Listen(#[from] GatewayError),
    #[error("the masters' certificate: {0}")]
    Tls(#[from] TlsError),
    #[error(transparent)]
    Io(#[from] std::io::Error),
}

/// Serves until SIGTERM or SIGINT.
pub async fn serve(launch: ThriftLaunch) -> Result<(), ThriftError> {
    let roots = launch.authorities.map(|authorities| Roots::from_pem(authorities.masters.as_bytes()));
    let tls = roots.transpose()?.map(|roots| ClientTls::new(&roots, None, MASTERS_NAME)).transpose()?;
    let has_security = tls.is_some();
    let masters = launch.masters.join(", ");
    let sessions = Arc::new(Sessions::new(connections(launch.masters, tls), launch.conf, has_security));

    let mut terminated = signal(SignalKind::terminate())?;
    let GatewayListener { listener, address } = GatewayListener::open(&launch.port).await?;
    tracing::info!("the Thrift server listens at {address}, for Spark Connect at {masters}");
    let served = async {
        match &launch.http_path {
            Some(path) => http::serve(listener, path, Arc::clone(&sessions)).await,
            None => socket::serve(listener, Arc::clone(&sessions)).await,
        }
    };
    tokio::select! {
        failed = served => failed?,
        () = sessions.look_after() => {}
        _ = terminated.recv() => {}
        _ = tokio::signal::ctrl_c() => {}
    }

    let _ = tokio::time::timeout(STOP_TIME_MAX, sessions.end_all()).await;
    Ok(())
}

/// Stays with a master for as long as it answers.
fn connections(masters: Vec<String>, tls: Option<ClientTls>) -> Connections {
    let shared = Arc::new((masters, tls, AtomicUsize::new(0)));
    Connections::new(move || {
        let shared = Arc::clone(&shared);
        Box::pin(async move {
            let (masters, tls, preferred) = &*shared;
            let mut failures = Vec::new();
            let in_turn = masters.iter().enumerate().cycle().skip(preferred.load(Ordering::Relaxed));
            for (index, address) in in_turn.take(masters.len()) {
                match connect_transport(address, tls.as_ref()).await {
                    Ok(channel) => {
                        preferred.store(index, Ordering::Relaxed);
                        return Ok(channel);
                    }
                    Err(error) => failures.push(error.to_string()),
                }
            }
            let hint = "the gateway's --connect-port has to be the masters' port for Spark Connect";
            Err(firesteel_common::with_hint(failures.join("; "), hint))
        })
    })
}
