//! Connections to a port, with TLS or without it. Handshakes go on side by side: one that hangs holds nobody up.
//!
//! # What strangers can take
//! - An account that the port does not serve gets a refusal, and no service sees its connection.
//! - Where too many handshakes are unfinished, the oldest of whoever has most of them makes room.
//! - So many connections are open at a time, of one other machine half of them; more are closed at once.
//! - Who says nothing is let go; on a page's port also who has stopped saying or taking anything ([`Listener::without_idle`]).

use crate::accounts::{Accounts, Stranger};
use crate::open_connections::Open;
use crate::socket::{Io, Socket};
use crate::tls::ServerTls;
use std::collections::VecDeque;
use std::future::{Future, poll_fn};
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;
use tokio::net::TcpListener;
use tokio::task::{AbortHandle, Id, JoinSet};
use tokio::time::{Instant, Sleep, sleep, timeout};

/// A peer that does not get through its handshake by then is let go.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);
/// The first byte of a client that speaks TLS.
const TLS_HANDSHAKE: u8 = 0x16;
/// Beyond these an old one makes room.
const HANDSHAKES_MAX: usize = 256;
/// A page's connection over which nothing has gone for so long is closed. Live pages hear something every few seconds.
const IDLE_TIMEOUT: Duration = Duration::from_secs(600);
/// No descriptor may be free for a moment.
const ACCEPT_PAUSE: Duration = Duration::from_millis(500);
/// Refused peers are logged at most this often.
const LOG_PAUSE: Duration = Duration::from_secs(1);

/// Who is at the other end, as far as the connection tells. An extension of every request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Caller {
    pub address: SocketAddr,
    /// It has shown a certificate of the authority that the port asks for.
    pub certified: bool,
    pub is_encrypted: bool,
}

/// Accepts connections; a stream for gRPC servers, a listener for web servers.
pub struct Listener {
    tcp: TcpListener,
    tls: Option<ServerTls>,
    accounts: Accounts,
    lets_plain_in: bool,
    /// One that ends with a refusal gives no socket.
    handshakes: JoinSet<Result<Option<Socket>, (SocketAddr, io::Error)>>,
    /// Those, oldest first.
    begun: VecDeque<Handshake>,
    open: Open,
    idle: Option<Duration>,
    pause: Option<Pin<Box<Sleep>>>,
    logged: Option<Instant>,
    unlogged: u64,
}

struct Handshake {
    task: Id,
    from: IpAddr,
    abort: AbortHandle,
}

impl Listener {
    /// Without `tls`, connections are plain.
    pub fn new(tcp: TcpListener, tls: Option<ServerTls>, accounts: Accounts) -> Self {
        Self {
            tcp,
            tls,
            accounts,
            lets_plain_in: false,
            handshakes: JoinSet::new(),
            begun: VecDeque::new(),
            open: Open::for_this_process(),
            idle: None,
            pause: None,
            logged: None,
            unlogged: 0,
        }
    }

    /// Closes connections over which nothing goes any more. For pages: calls between daemons are kept alive by their protocol.
    #[must_use]
    pub fn without_idle(self) -> Self {
        Self { idle: Some(IDLE_TIMEOUT), ..self }
    }

    /// Takes callers without TLS, too, so that the service can tell them what they lack. It has to look at [`Caller::is_encrypted`].
    #[must_use]
    pub fn letting_plain_in(self) -> Self {
        Self { lets_plain_in: true, ..self }
    }

    pub async fn accept(&mut self) -> (Socket, SocketAddr) {
        let socket = poll_fn(|cx| self.poll_accept(cx)).await;
        let address = socket.caller().address;
        (socket, address)
    }

    fn poll_accept(&mut self, cx: &mut Context<'_>) -> Poll<Socket> {
        loop {
            while let Poll::Ready(Some(done)) = self.handshakes.poll_join_next_with_id(cx) {
                let task = done.as_ref().map_or_else(|error| error.id(), |(task, _)| *task);
                self.begun.retain(|handshake| handshake.task != task);
                match done {
                    Ok((_, Ok(Some(socket)))) => return Poll::Ready(socket),
                    Ok((_, Ok(None))) => {}
                    Ok((_, Err((peer, error)))) => self.log(peer, &error),
                    // It had to make room.
                    Err(error) if error.is_cancelled() => {}
                    // It panicked: the connection is closed.
                    Err(error) => tracing::error!("a handshake ended: {error}"),
                }
            }
            if let Some(pause) = &mut self.pause {
                ready!(pause.as_mut().poll(cx));
                self.pause = None;
            }
            let (tcp, address) = match ready!(self.tcp.poll_accept(cx)) {
                Ok(accepted) => accepted,
                Err(error) if is_of_one_connection(&error) => continue,
                Err(error) => {
                    tracing::error!("cannot accept a connection: {error}");
                    self.pause = Some(Box::pin(sleep(ACCEPT_PAUSE)));
                    continue;
                }
            };
            let Some(place) = self.open.take(address.ip()) else {
                self.log(address, &io::Error::other("too many connections are open"));
                continue;
            };
            // Without it, Nagle and delayed acknowledgements hold small answers back for 40 ms.
            let _ = tcp.set_nodelay(true);
            let plain = Caller { address, certified: false, is_encrypted: false };
            let stranger = self.accounts.check(&tcp).err();
            match &stranger {
                None if self.tls.is_none() => {
                    return Poll::Ready(Socket::new(Io::Plain(tcp), plain, self.idle, place));
                }
                // Whoever only looks whether the port is open has gone by now.
                None | Some(Stranger::Elsewhere) => {}
                Some(stranger) => self.log(address, stranger),
            }

            let acceptor = self.tls.as_ref().map(ServerTls::acceptor);
            let (idle, lets_plain_in) = (self.idle, self.lets_plain_in);
            if self.begun.len() >= HANDSHAKES_MAX {
                self.make_room();
            }
            let handshake = async move {
                let Some(acceptor) = acceptor else {
                    return Ok(Socket::new(Io::Plain(tcp), plain, idle, place));
                };
                let mut first = [0];
                if lets_plain_in && tcp.peek(&mut first).await? > 0 && first != [TLS_HANDSHAKE] {
                    return Ok(Socket::new(Io::Plain(tcp), plain, idle, place));
                }
                let tls = acceptor.accept(tcp).await?;
                let certified = tls.get_ref().1.peer_certificates().is_some_and(|chain| !chain.is_empty());
                let caller = Caller { address, certified, is_encrypted: true };
                Ok(Socket::new(Io::Tls(Box::new(tls)), caller, idle, place))
            };
            let abort = self.handshakes.spawn(async move {
                if let Some(stranger) = stranger {
                    let _ =
                        timeout(HANDSHAKE_TIMEOUT, async { stranger.refuse(handshake.await?).await }).await;
                    return Ok(None);
                }
                let done = timeout(HANDSHAKE_TIMEOUT, handshake).await;
                let done: io::Result<_> = done.unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into()));
                done.map(Some).map_err(|error| (address, error))
            });
            self.begun.push_back(Handshake { task: abort.id(), from: address.ip(), abort });
        }
    }

    /// Handshakes take milliseconds: whoever has most unfinished ones does not want to finish them.
    fn make_room(&mut self) {
        let all = self.begun.iter();
        let of = |from: IpAddr| all.clone().filter(|handshake| handshake.from == from).count();
        // Of those with equally many, the one that has begun first.
        let most = all.clone().enumerate().rev().max_by_key(|(_, handshake)| of(handshake.from));
        let oldest = most.and_then(|(_, most)| all.clone().position(|other| other.from == most.from));
        if let Some(handshake) = oldest.and_then(|at| self.begun.remove(at)) {
            handshake.abort.abort();
        }
    }

    fn log(&mut self, peer: SocketAddr, error: &dyn std::error::Error) {
        if self.logged.is_some_and(|last| last.elapsed() < LOG_PAUSE) {
            self.unlogged += 1;
            return;
        }
        self.logged = Some(Instant::now());
        let before = std::mem::take(&mut self.unlogged);
        tracing::warn!(%peer, before, "refused a connection: {error}");
    }
}

/// The connection was closed before it was taken.
fn is_of_one_connection(error: &io::Error) -> bool {
    use io::ErrorKind::{ConnectionAborted, ConnectionRefused, ConnectionReset, Interrupted};
    matches!(error.kind(), ConnectionAborted | ConnectionRefused | ConnectionReset | Interrupted)
}

impl tokio_stream::Stream for Listener {
    type Item = io::Result<Socket>;

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        self.poll_accept(cx).map(|socket| Some(Ok(socket)))
    }
}

impl axum::serve::Listener for Listener {
    type Io = Socket;
    type Addr = SocketAddr;

    fn accept(&mut self) -> impl Future<Output = (Socket, SocketAddr)> + Send {
        Self::accept(self)
    }

    fn local_addr(&self) -> io::Result<SocketAddr> {
        self.tcp.local_addr()
    }
}

/// For `into_make_service_with_connect_info::<Caller>()`.
impl axum::extract::connect_info::Connected<axum::serve::IncomingStream<'_, Listener>> for Caller {
    fn connect_info(stream: axum::serve::IncomingStream<'_, Listener>) -> Self {
        stream.io().caller()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Authority, Identity, Roots, Validity, WORKERS_NAME};
    use tokio::io::AsyncReadExt;
    use tokio::net::TcpStream;

    fn tls() -> ServerTls {
        let authority = Authority::new("test", Validity::days(1)).unwrap();
        let issued = authority.issue(&[WORKERS_NAME], Validity::days(1)).unwrap();
        let identity = Identity::from_pem(issued.certificate.as_bytes(), issued.key.as_bytes()).unwrap();
        let roots = Roots::from_pem(authority.certificate().as_bytes()).unwrap();
        ServerTls::asking(&identity, &roots).unwrap()
    }

    /// The bytes that a closed connection still had; it fails the test where it stays open.
    async fn closed(stream: &mut TcpStream) -> usize {
        let read = timeout(Duration::from_secs(30), stream.read(&mut [0; 8])).await;
        read.expect("it is closed").unwrap_or(0)
    }

    #[tokio::test]
    async fn silent_peers_make_room_for_each_other() {
        let tcp = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = tcp.local_addr().unwrap();
        let mut listener = Listener::new(tcp, Some(tls()), Accounts::All);
        let mut silent = Vec::new();
        // One at a time: what waits in the kernel is bounded, too.
        while silent.len() <= HANDSHAKES_MAX {
            silent.push(TcpStream::connect(address).await.unwrap());
            while listener.begun.len() < silent.len().min(HANDSHAKES_MAX) {
                tokio::select! { biased; _ = listener.accept() => panic!("nobody said anything"), () = tokio::task::yield_now() => {} }
            }
        }
        tokio::select! {
            _ = listener.accept() => panic!("nobody said anything"),
            read = closed(&mut silent[0]) => assert_eq!(read, 0),
        }
        assert_eq!(listener.begun.len(), HANDSHAKES_MAX);
    }

    #[tokio::test]
    async fn the_oldest_of_whoever_has_most_goes_first() {
        let tcp = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let mut listener = Listener::new(tcp, None, Accounts::own());
        let hosts: [IpAddr; 3] = ["10.0.0.1", "10.0.0.2", "10.0.0.3"].map(|host| host.parse().unwrap());
        for host in [0, 1, 1, 2, 1, 0] {
            let abort = listener.handshakes.spawn(std::future::pending());
            listener.begun.push_back(Handshake { task: abort.id(), from: hosts[host], abort });
        }
        let mut left = Vec::new();
        for _ in 0..3 {
            listener.make_room();
            left.push(listener.begun.iter().map(|handshake| handshake.from).collect::<Vec<_>>());
        }
        let of = |all: &[usize]| all.iter().map(|host| hosts[*host]).collect::<Vec<_>>();
        assert_eq!(left, [of(&[0, 1, 2, 1, 0]), of(&[1, 2, 1, 0]), of(&[2, 1, 0])]);
    }

    #[tokio::test]
    async fn connections_beyond_the_bound_are_closed_until_one_ends() {
        let tcp = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = tcp.local_addr().unwrap();
        let mut listener = Listener { open: Open::new(1), ..Listener::new(tcp, None, Accounts::own()) };
        let _first = TcpStream::connect(address).await.unwrap();
        let (open, _) = listener.accept().await;
        let mut second = TcpStream::connect(address).await.unwrap();
        tokio::select! {
            _ = listener.accept() => panic!("there is one too many"),
            read = closed(&mut second) => assert_eq!(read, 0),
        }
        drop(open);
        let _third = TcpStream::connect(address).await.unwrap();
        timeout(Duration::from_secs(30), listener.accept()).await.expect("there is a place again");
    }

    #[tokio::test]
    async fn who_goes_silent_is_let_go_where_that_is_wanted() {
        let tcp = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = tcp.local_addr().unwrap();
        let idle = Some(Duration::from_millis(20));
        let mut listener = Listener { idle, ..Listener::new(tcp, None, Accounts::own()) };
        let client = TcpStream::connect(address).await.unwrap();
        let (mut socket, _) = listener.accept().await;
        client.try_write(b"x").unwrap();
        assert_eq!(socket.read_u8().await.unwrap(), b'x');
        let read = timeout(Duration::from_secs(20), socket.read_u8())
            .await
            .expect("not after the first byte's time");
        assert_eq!(read.unwrap_err().kind(), io::ErrorKind::TimedOut);
        listener.idle = None;
        let client = TcpStream::connect(address).await.unwrap();
        let (mut socket, _) = listener.accept().await;
        client.try_write(b"x").unwrap();
        socket.read_u8().await.unwrap();
        assert!(socket.may_be_silent(), "as calls are");
    }
}
