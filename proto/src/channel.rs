//! Channels and servers: time limits, keep-alive, message sizes, TLS, in one place.

use firesteel_common::Secret;
use firesteel_security::{Accounts, ClientTls, Listener, Refusal, ServerTls, refusal};
use hyper_util::rt::TokioIo;
use std::net::IpAddr;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream};
use tokio::net::{TcpListener, TcpStream};
use tonic::metadata::{Ascii, MetadataValue};
use tonic::service::Interceptor;
use tonic::service::interceptor::InterceptedService;
use tonic::transport::{Endpoint, Server};
use tonic::{Request, Status};

/// A connection whose calls carry what the caller is known by.
pub type Channel = InterceptedService<tonic::transport::Channel, Bearer>;

/// Plans, statistics and status messages grow with the data; this is a bound against abuse, not a budget.
pub const MAX_MESSAGE_BYTES: usize = 256 << 20;
/// The most bytes of a call's or an answer's headers. Errors travel there, and hyper ends a connection beyond four times its own limit of
/// 16 KiB.
pub const MAX_HEADER_BYTES: u32 = 4 << 20;
/// The largest script, program or file that masters keep: a program that links the engine is some hundred MiB.
pub const MAX_ARTIFACT_BYTES: u64 = 512 << 20;
/// Files and snapshots travel in pieces of this size.
pub const CHUNK_BYTES: usize = 256 << 10;
const CALL_WINDOW_BYTES: u32 = 2 << 20;
/// A server writes each HTTP/2 frame by a system call of its own, and the default is 16 KiB.
const FRAME_BYTES_MAX: u32 = 256 << 10;
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// A peer that answers no ping for interval + timeout is gone, also when its machine vanished without a word.
const KEEP_ALIVE_INTERVAL: Duration = Duration::from_secs(5);
const KEEP_ALIVE_TIMEOUT: Duration = Duration::from_secs(5);
/// Between masters.
const PEER_CONNECT_TIMEOUT: Duration = Duration::from_secs(1);
const PEER_KEEP_ALIVE: Duration = Duration::from_secs(1);

/// Why a peer cannot be reached, in words for the person who gave its address.
#[derive(Debug, thiserror::Error)]
pub enum ConnectError {
    #[error("{address:?} is not HOST:PORT")]
    Address { address: String },
    #[error("cannot reach {address}: {reason}")]
    Unreachable { address: String, reason: String, hint: &'static str },
    /// One side does not trust the other, or speaks no TLS.
    #[error("{address} cannot be trusted or does not trust us: {}", .refusal.reason)]
    Refused { address: String, refusal: Refusal },
}

impl ConnectError {
    /// A way out; empty when there is none.
    pub fn hint(&self) -> &'static str {
        match self {
            Self::Address { .. } => "",
            Self::Unreachable { hint, .. } => hint,
            Self::Refused { refusal, .. } => refusal.hint,
        }
    }

    /// Whether trying again cannot help, because the address itself is wrong: no such host, or something else listens there. A name that
    /// nobody can look up now may be right.
    pub fn is_permanent(&self) -> bool {
        match self {
            Self::Address { .. } | Self::Refused { .. } => true,
            Self::Unreachable { reason, hint, .. } => reason == UNKNOWN_HOST || *hint == WRONG_PORT_HINT,
        }
    }

    /// Whether nothing was heard in time: what is there may only be slow.
    pub fn is_timeout(&self) -> bool {
        matches!(self, Self::Unreachable { reason, .. } if reason.starts_with(NO_ANSWER))
    }
}

fn endpoint(address: &str) -> Result<Endpoint, ConnectError> {
    Endpoint::from_shared(format!("http://{address}"))
        .map(|endpoint| {
            endpoint
                .connect_timeout(CONNECT_TIMEOUT)
                .tcp_nodelay(true)
                .http2_keep_alive_interval(KEEP_ALIVE_INTERVAL)
                .keep_alive_timeout(KEEP_ALIVE_TIMEOUT)
                .keep_alive_while_idle(true)
                .http2_adaptive_window(true)
                .max_frame_size(FRAME_BYTES_MAX)
                .http2_max_header_list_size(MAX_HEADER_BYTES)
        })
        .map_err(|_| ConnectError::Address { address: address.to_owned() })
}

/// What a process shows when it dials, and whom it expects. Empty in a cluster without security.
#[derive(Debug, Clone, Default)]
pub struct Credentials {
    pub tls: Option<ClientTls>,
    /// A person's token. Daemons have certificates, drivers say their application's token themselves.
    pub token: Option<Secret>,
}

impl Credentials {
    pub fn tls(tls: ClientTls) -> Self {
        Self { tls: Some(tls), token: None }
    }
}

/// Puts a person's token into every call that has none.
#[derive(Clone)]
pub struct Bearer {
    token: Option<MetadataValue<Ascii>>,
    is_relayed: bool,
}

const AUTHORIZATION: &str = "authorization";
/// A master that does not lead passes a call with this header on to the leader.
pub const RELAY: &str = "firesteel-relay";

impl Bearer {
    fn new(token: Option<&Secret>, is_relayed: bool) -> Self {
        // A token that no header can hold is none that opens anything; the server says so.
        let value = token.and_then(|token| format!("Bearer {}", token.expose()).parse().ok());
        let token = value.map(|mut value: MetadataValue<Ascii>| {
            value.set_sensitive(true);
            value
        });
        Self { token, is_relayed }
    }
}

impl Interceptor for Bearer {
    fn call(&mut self, mut request: Request<()>) -> Result<Request<()>, Status> {
        if self.is_relayed {
            request.metadata_mut().insert(RELAY, MetadataValue::from_static("1"));
        }
        if let Some(value) = self.token.as_ref().filter(|_| !request.metadata().contains_key(AUTHORIZATION)) {
            request.metadata_mut().insert(AUTHORIZATION, value.clone());
        }
        Ok(request)
    }
}

/// The token that a call carries.
pub fn bearer(headers: &http::HeaderMap) -> Option<&str> {
    headers.get(AUTHORIZATION)?.to_str().ok()?.strip_prefix("Bearer ").map(str::trim)
}

/// Connects to `HOST:PORT` now, so that an unreachable peer is reported with its cause.
pub async fn connect(address: &str, credentials: &Credentials) -> Result<Channel, ConnectError> {
    connect_master(address, credentials, false).await
}

/// As [`connect`], with the header [`RELAY`] if it `is_relayed`.
pub(crate) async fn connect_master(
    address: &str,
    credentials: &Credentials,
    is_relayed: bool,
) -> Result<Channel, ConnectError> {
    // A token would otherwise travel in the clear.
    let token = credentials.token.as_ref().filter(|_| credentials.tls.is_some());
    let channel = connect_transport(address, credentials.tls.as_ref()).await?;
    Ok(InterceptedService::new(channel, Bearer::new(token, is_relayed)))
}

/// As [`connect`], for calls that carry what they need themselves.
pub async fn connect_transport(
    address: &str,
    tls: Option<&ClientTls>,
) -> Result<tonic::transport::Channel, ConnectError> {
    connect_endpoint(endpoint(address)?, address, tls).await
}

/// As [`connect_transport`], for streams whose reader may pause for any time while other calls go on.
pub async fn connect_for_streams(
    address: &str,
    tls: Option<&ClientTls>,
) -> Result<tonic::transport::Channel, ConnectError> {
    connect_endpoint(with_a_window_for_each_call(endpoint(address)?), address, tls).await
}

/// An adaptive window is as large for one call as for its connection, so one call that nobody reads would stop all others.
fn with_a_window_for_each_call(endpoint: Endpoint) -> Endpoint {
    endpoint
        .http2_adaptive_window(false)
        .initial_stream_window_size(CALL_WINDOW_BYTES)
        .initial_connection_window_size(256 * CALL_WINDOW_BYTES)
}

/// Speaks gRPC over a connection that is there already, and ends with it.
pub async fn connect_over(connection: DuplexStream) -> Result<tonic::transport::Channel, ConnectError> {
    let mut connection = Some(TokioIo::new(connection));
    let once = tower::service_fn(move |_: http::Uri| {
        std::future::ready(connection.take().ok_or(std::io::Error::from(std::io::ErrorKind::NotConnected)))
    });
    let endpoint = with_a_window_for_each_call(Endpoint::from_static("http://localhost"));
    endpoint.connect_with_connector(once).await.map_err(|error| unreachable("the tunnel's end", &error))
}

async fn connect_endpoint(
    endpoint: Endpoint,
    address: &str,
    tls: Option<&ClientTls>,
) -> Result<tonic::transport::Channel, ConnectError> {
    let connected = match tls {
        None => endpoint.connect().await,
        Some(tls) => {
            let (tls, target) = (tls.clone(), address.to_owned());
            let dial = tower::service_fn(move |_: http::Uri| {
                let (tls, target) = (tls.clone(), target.clone());
                async move {
                    let tcp = TcpStream::connect(&target).await?;
                    tcp.set_nodelay(true)?;
                    tls.connect(tcp).await.map(TokioIo::new)
                }
            });
            endpoint.connect_with_connector(dial).await
        }
    };
    connected.map_err(|error| unreachable(address, &error))
}

fn unreachable(address: &str, error: &tonic::transport::Error) -> ConnectError {
    let address = address.to_owned();
    if let Some(refusal) = find_refusal(error) {
        return ConnectError::Refused { address, refusal };
    }
    let (reason, hint) = explain(error);
    ConnectError::Unreachable { address, reason, hint }
}

fn find_refusal(error: &tonic::transport::Error) -> Option<Refusal> {
    let mut source = std::error::Error::source(error);
    while let Some(error) = source {
        if let Some(refusal) = error.downcast_ref::<std::io::Error>().and_then(refusal) {
            return Some(refusal);
        }
        source = error.source();
    }
    None
}

/// As [`connect`], for the traffic between masters: a member that is cut off must be noticed before the next election is over.
pub async fn connect_peer(
    address: &str,
    tls: Option<&ClientTls>,
) -> Result<tonic::transport::Channel, ConnectError> {
    let endpoint = endpoint(address)?
        .connect_timeout(PEER_CONNECT_TIMEOUT)
        .http2_keep_alive_interval(PEER_KEEP_ALIVE)
        .keep_alive_timeout(PEER_KEEP_ALIVE);
    connect_endpoint(endpoint, address, tls).await
}

/// The deepest cause says the most: "connection refused", not "transport error".
fn explain(error: &tonic::transport::Error) -> (String, &'static str) {
    let mut source: &dyn std::error::Error = error;
    let mut kind = None;
    loop {
        if let Some(io) = source.downcast_ref::<std::io::Error>() {
            kind = Some(io.kind());
        }
        match source.source() {
            Some(next) => source = next,
            None => break,
        }
    }
    let text = source.to_string();
    // EAI_AGAIN, in the words of the C library: all that is left of it.
    if text.contains("Temporary failure in name resolution") {
        return (
            "no name server answers".into(),
            "check the host name in the URL, the network and /etc/resolv.conf",
        );
    }
    if text.contains("lookup") || text.contains("Name or service not known") {
        return (UNKNOWN_HOST.into(), "check the host name in the URL");
    }
    match kind {
        Some(std::io::ErrorKind::ConnectionRefused) => (
            "connection refused".into(),
            "is the master running there? start-master.sh starts one and prints its URL",
        ),
        Some(std::io::ErrorKind::TimedOut) => {
            (no_answer(CONNECT_TIMEOUT), "check the address and the firewall")
        }
        // So firewalls say that they let nothing through.
        Some(std::io::ErrorKind::HostUnreachable | std::io::ErrorKind::NetworkUnreachable) => {
            ("there is no way to it".into(), "check the address and the firewall of that machine")
        }
        _ if text.contains("deadline") || text.contains("timed out") => {
            (no_answer(CONNECT_TIMEOUT), "check the address and the firewall")
        }
        _ if text.contains("frame") || text.contains("h2") || text.contains("http2") => {
            (format!("the port does not speak Firesteel's protocol ({text})"), WRONG_PORT_HINT)
        }
        _ => (text, ""),
    }
}

const UNKNOWN_HOST: &str = "unknown host";
const NO_ANSWER: &str = "no answer in ";

/// The reason of a peer that was silent for so long.
pub(crate) fn no_answer(limit: Duration) -> String {
    format!("{NO_ANSWER}{} s", limit.as_secs())
}

/// What to say when a port answers, but not with gRPC.
pub const WRONG_PORT_HINT: &str =
    "the master's gRPC port is 7077 by default; 8080 is its web page, which is not the one to submit to";

/// Whether an answer came from something that is no gRPC server: an HTTP/1 page, whose "HTTP" reads as an absurd frame
/// length, or HTTP/2 without gRPC, such as a master's own page.
pub fn is_not_grpc(status: &tonic::Status) -> bool {
    use tonic::Code;
    // A gRPC service answers with other codes.
    if !matches!(status.code(), Code::Unknown | Code::Internal | Code::Unavailable | Code::Unimplemented) {
        return false;
    }
    let mut text = status.message().to_ascii_lowercase();
    let mut source = std::error::Error::source(status);
    while let Some(error) = source {
        text.push_str(&error.to_string().to_ascii_lowercase());
        source = error.source();
    }
    ["frame with invalid size", "invalid content-type", "invalid compression flag", "http status code"]
        .iter()
        .any(|sign| text.contains(sign))
}

/// Whether an HTTP/2 server listens at `HOST:PORT`; `None` when that cannot be told. For the cause of a connection that broke
/// before the first answer: what another service says to gRPC is often lost with the connection.
pub async fn speaks_http2(address: &str) -> Option<bool> {
    const SETTINGS: u8 = 4;
    let head = first_bytes(address).await?;
    // Zeros after the type: the stream of settings is 0.
    Some(head.len() == 9 && head[3] == SETTINGS && head[5..] == [0; 4])
}

/// What a server says to an HTTP/2 client first, as long as a frame's head; `None` if nothing.
async fn first_bytes(address: &str) -> Option<Vec<u8>> {
    // The client's preface with empty settings; a server's first frame must be its own settings (RFC 9113, 3.4).
    const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0";
    let exchange = async {
        let mut stream = TcpStream::connect(address).await.ok()?;
        stream.write_all(PREFACE).await.ok()?;
        let mut head = [0u8; 9];
        let mut got = 0;
        while got < head.len() {
            match stream.read(&mut head[got..]).await {
                Ok(n) if n > 0 => got += n,
                _ => break,
            }
        }
        (got > 0).then(|| head[..got].to_vec())
    };
    tokio::time::timeout(Duration::from_secs(2), exchange).await.ok().flatten()
}

/// A server with this project's limits; add services and serve it on [`incoming`] connections.
pub fn server() -> Server {
    Server::builder()
        .http2_keepalive_interval(Some(KEEP_ALIVE_INTERVAL))
        .http2_keepalive_timeout(Some(KEEP_ALIVE_TIMEOUT))
        .http2_adaptive_window(Some(true))
}

/// Connections for [`server`], plain without `tls`. Each request has a [`firesteel_security::Caller`] as an extension.
pub fn incoming(listener: TcpListener, tls: Option<&ServerTls>, accounts: Accounts) -> Listener {
    Listener::new(listener, tls.cloned(), accounts)
}

/// Whether what listens at `HOST:PORT` speaks TLS, which is why it does not understand us.
pub async fn wants_tls(address: &str) -> bool {
    // A TLS server answers plain text with an alert.
    const ALERT: [u8; 2] = [0x15, 0x03];
    first_bytes(address).await.is_some_and(|bytes| bytes.starts_with(&ALERT))
}

/// What to say then.
pub const WANTS_TLS: Refusal = Refusal {
    reason: "it takes only TLS connections",
    hint: "the cluster has security: give --security-dir, with the files that its operator has for you",
};

/// `HOST:PORT` for a URL or a socket, IPv6 hosts in brackets.
pub fn authority(host: &str, port: u16) -> String {
    match host.parse::<IpAddr>() {
        Ok(IpAddr::V6(v6)) => format!("[{v6}]:{port}"),
        _ => format!("{host}:{port}"),
    }
}

/// Whether only this machine can reach a server bound to `host`.
pub fn is_loopback(host: &str) -> bool {
    host == "localhost" || host.parse::<IpAddr>().is_ok_and(|ip| ip.is_loopback())
}

/// Whether a client of `host` stays on the loopback interface, as it may by this machine's name. No other name is looked up.
pub fn leads_to_loopback(host: &str) -> bool {
    let is_own = || rustix::system::uname().nodename().to_bytes().eq_ignore_ascii_case(host.as_bytes());
    let addresses = || std::net::ToSocketAddrs::to_socket_addrs(&(host, 0));
    is_loopback(host)
        || is_own() && addresses().is_ok_and(|mut all| all.all(|address| address.ip().is_loopback()))
}

/// Whether `host` was meant for other machines, and a server that is bound to it has got an address that they cannot reach.
pub fn is_cut_off(host: &str, bound: IpAddr) -> bool {
    bound.is_loopback() && !is_loopback(host)
}

/// What to say then.
pub const CUT_OFF_HINT: &str = "Debian's /etc/hosts gives a machine's own name to 127.0.1.1: put the machine's address there, or give that \
     address as --host";

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_refused_port_is_called_refused() {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        drop(listener);
        let error = connect(&address, &Credentials::default()).await.unwrap_err();
        assert!(error.to_string().ends_with("connection refused"), "{error}");
        assert!(error.hint().contains("start-master"));
    }

    #[tokio::test]
    async fn an_unknown_host_is_called_unknown() {
        // Longer than any label may be, so no name server is asked.
        let address = format!("{}:7077", "x".repeat(64));
        let error = connect(&address, &Credentials::default()).await.unwrap_err();
        assert!(error.to_string().ends_with("unknown host") && error.is_permanent(), "{error}");
    }

    #[tokio::test]
    async fn a_name_that_cannot_be_looked_up_now_may_be_right() {
        let said = "failed to lookup address information: Temporary failure in name resolution";
        let dial = tower::service_fn(move |_: http::Uri| async move {
            Err::<TokioIo<TcpStream>, _>(std::io::Error::other(said))
        });
        let failed = endpoint("h:1").unwrap().connect_with_connector(dial).await.unwrap_err();
        let error = unreachable("h:1", &failed);
        assert_eq!(error.to_string(), "cannot reach h:1: no name server answers");
        assert!(!error.is_permanent() && error.hint().contains("resolv.conf"));
    }

    #[tokio::test]
    async fn an_http2_server_is_told_from_others() {
        let (listener, address) = listen().await;
        tokio::spawn(async move {
            let (mut stream, _) = listener.accept().await.unwrap();
            let _ = stream.write_all(b"HTTP/1.1 400 Bad Request\r\n\r\n").await;
        });
        assert_eq!(speaks_http2(&address).await, Some(false));
        assert_eq!(speaks_http2(&address).await, None, "nobody listens any more");
        let (listener, address) = listen().await;
        tokio::spawn(async move {
            let (mut stream, _) = listener.accept().await.unwrap();
            let _ = stream.write_all(b"\0\0\x06\x04\0\0\0\0\0\0\x03\0\0\0\x64").await;
        });
        assert_eq!(speaks_http2(&address).await, Some(true));
    }

    async fn listen() -> (tokio::net::TcpListener, String) {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        (listener, address)
    }

    #[test]
    fn hosts_are_told_apart() {
        assert_eq!(authority("::1", 1), "[::1]:1");
        assert_eq!(authority("h", 1), "h:1");
        assert!(is_loopback("127.0.0.3") && is_loopback("::1") && is_loopback("localhost"));
        assert!(!is_loopback("0.0.0.0") && !is_loopback("10.0.0.1"));
        let (here, there) = ("127.0.1.1".parse().unwrap(), "10.0.0.1".parse().unwrap());
        assert!(is_cut_off("h2", here) && !is_cut_off("h2", there));
        assert!(!is_cut_off("localhost", here) && !is_cut_off("127.0.1.1", here));
    }
}
