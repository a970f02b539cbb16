//! The ports of a master: which it takes, and what to say when it cannot have one.

use crate::config::{Config, RestPort};
use crate::daemon::DaemonError;
use firesteel_master_node::formation::DEFAULT_RAFT_PORT;
use firesteel_master_node::peers::addresses::Addresses;
use std::collections::BTreeMap;
use std::io;
use tokio::net::TcpListener;

/// Listens on `port`, 0 for any; `flag` is the one that sets it.
pub async fn bind(host: &str, port: u16, flag: &'static str) -> Result<TcpListener, DaemonError> {
    let what = match flag {
        "--port" => "gRPC",
        "--raft-port" => "other masters",
        "--connect-port" => "Spark Connect",
        "--rest-port" => "the submission API",
        _ => "web UI",
    };
    let listener = TcpListener::bind((host, port)).await.map_err(|error| {
        let hint = match (error.kind(), flag) {
            (io::ErrorKind::AddrInUse, "--port") => {
                "another program has this port, perhaps another master: give --port another one, or 0 for any"
            }
            (io::ErrorKind::AddrInUse, "--raft-port") => {
                "another program has this port, perhaps another master: give --raft-port another one, or 0 for any"
            }
            (io::ErrorKind::AddrInUse, "--connect-port") => {
                "another program has this port, perhaps another master: give --connect-port another one, 0 for any, or none"
            }
            (io::ErrorKind::AddrInUse, "--rest-port") => {
                "another program has this port, perhaps Spark's master: give --rest-port another one, or none"
            }
            (io::ErrorKind::AddrInUse, _) => {
                "another program has this port: give --webui-port another one, or 0 for any"
            }
            (io::ErrorKind::PermissionDenied, _) => "ports below 1024 are for the superuser: use another one",
            _ => "--host must be an address or a name of this machine",
        };
        DaemonError::Bind {
            what,
            address: firesteel_proto::channel::authority(host, port),
            reason: match error.kind() {
                io::ErrorKind::AddrInUse => "the port is in use".to_owned(),
                _ => error.to_string(),
            },
            hint,
        }
    })?;
    match listener.local_addr() {
        Ok(bound) if firesteel_proto::channel::is_cut_off(host, bound.ip()) => Err(DaemonError::Bind {
            what,
            address: firesteel_proto::channel::authority(host, port),
            reason: format!("that is {} here, which other machines cannot reach", bound.ip()),
            hint: firesteel_proto::channel::CUT_OFF_HINT,
        }),
        _ => Ok(listener),
    }
}

/// The ports for other masters, in the order in which they are tried; 0 is any. Nobody knows that of a master that is alone, so another
/// program on the default port does not keep it from starting; others learn it from `submit masters`. `me`: it has begun before.
pub fn raft_ports(config: &Config, me: Option<u64>, known: &BTreeMap<u64, Addresses>) -> Vec<u16> {
    if let Some(port) = config.raft_port {
        return vec![port];
    }
    let mut ports = vec![DEFAULT_RAFT_PORT];
    let last: Option<u16> = me.and_then(|me| known.get(&me)?.raft.rsplit(':').next()?.parse().ok());
    ports.extend(last.filter(|port| *port != DEFAULT_RAFT_PORT));
    let alone = match me {
        None => config.plan.join.is_empty(),
        Some(me) => config.force_new_cluster || (!known.is_empty() && known.keys().all(|id| *id == me)),
    };
    if alone {
        ports.push(0);
    }
    ports
}

/// Listens on the first of `ports` that is free.
pub async fn bind_first(host: &str, ports: &[u16], flag: &'static str) -> Result<TcpListener, DaemonError> {
    let mut refused = None;
    for port in ports {
        match bind(host, *port, flag).await {
            Ok(listener) => {
                if refused.is_some() {
                    let port = local_port(&listener)?;
                    tracing::info!(port, "{}, the default of {flag}, is taken: using another one", ports[0]);
                }
                return Ok(listener);
            }
            // That of the port that one would expect.
            Err(error) => refused = refused.or(Some(error)),
        }
    }
    Err(refused.unwrap_or_else(|| DaemonError::Server(format!("there is no port for {flag}"))))
}

pub async fn bind_rest(config: &Config) -> Result<Option<TcpListener>, DaemonError> {
    match config.rest_port {
        RestPort::Closed => Ok(None),
        RestPort::Required(port) => bind(&config.host, port, "--rest-port").await.map(Some),
        RestPort::IfFree(port) => {
            let bound = bind(&config.host, port, "--rest-port").await;
            let tell =
                |_: &_| tracing::info!("{port} is taken, so only the web UI's port has the submission API");
            Ok(bound.inspect_err(tell).ok())
        }
    }
}

pub fn local_port(listener: &TcpListener) -> Result<u16, DaemonError> {
    listener.local_addr().map(|a| a.port()).map_err(|e| DaemonError::Server(e.to_string()))
}
