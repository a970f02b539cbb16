//! Which accounts of this machine a port serves. Without security, a connection's account is all that a daemon knows of its caller.

mod peer;
mod refusal;

pub(crate) use refusal::Stranger;

use std::ops::RangeInclusive;
use tokio::net::TcpStream;

const ROOT: u32 = 0;
const ALL: &str = "all";

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Accounts {
    /// For a port that asks for a token or a certificate, or that its operator has opened.
    All,
    /// Those with these user ids, and nobody on another machine.
    Only(Vec<RangeInclusive<u32>>),
}

impl Accounts {
    /// This process's account and root.
    pub fn own() -> Self {
        let own = rustix::process::geteuid().as_raw();
        Self::Only(vec![ROOT..=ROOT, own..=own])
    }

    /// Also those of `--trust-accounts`: names, ids, ranges of ids, or `all`.
    ///
    /// An unknown name is only logged, because a unit file names the other daemon's account on machines that lack it, too.
    pub fn trusting(list: &str) -> Self {
        let words = list.split(',').map(str::trim).filter(|word| !word.is_empty());
        words.fold(Self::own(), |accounts, word| match ids_of(word) {
            _ if word == ALL => Self::All,
            Some(ids) => accounts.and(ids),
            None => {
                tracing::warn!("--trust-accounts names {word:?}, and this machine has no such account");
                accounts
            }
        })
    }

    #[must_use]
    pub fn and(mut self, ids: RangeInclusive<u32>) -> Self {
        if let Self::Only(served) = &mut self {
            served.push(ids);
        }
        self
    }

    /// Asks the kernel, which answers at once.
    pub(crate) fn check(&self, connection: &TcpStream) -> Result<(), Stranger> {
        let Self::Only(served) = self else { return Ok(()) };
        match peer::account(connection) {
            Ok(Some(id)) if served.iter().any(|ids| ids.contains(&id)) => Ok(()),
            Ok(Some(id)) => Err(Stranger::Account(id)),
            Ok(None) => Err(Stranger::Elsewhere),
            Err(error) => Err(Stranger::Unknown(error)),
        }
    }
}

fn ids_of(word: &str) -> Option<RangeInclusive<u32>> {
    let (first, last) = word.split_once('-').unwrap_or((word, word));
    match (first.parse(), last.parse()) {
        (Ok(first), Ok(last)) => Some(first..=last),
        _ => uzers::get_user_by_name(word).map(|user| user.uid()..=user.uid()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Listener;
    use std::net::SocketAddr;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::TcpListener;

    /// The accepted end, and the caller's.
    async fn connection(host: &str, dialled: &str) -> (TcpStream, TcpStream) {
        let port = TcpListener::bind((host, 0)).await.unwrap();
        let caller = TcpStream::connect((dialled, port.local_addr().unwrap().port())).await.unwrap();
        (port.accept().await.unwrap().0, caller)
    }

    fn port_for_nobody() -> SocketAddr {
        let tcp = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        tcp.set_nonblocking(true).unwrap();
        let address = tcp.local_addr().unwrap();
        let mut listener =
            Listener::new(TcpListener::from_std(tcp).unwrap(), None, Accounts::Only(Vec::new()));
        tokio::spawn(async move { listener.accept().await });
        address
    }

    async fn answer_to(request: &[u8]) -> Vec<u8> {
        let mut caller = TcpStream::connect(port_for_nobody()).await.unwrap();
        caller.write_all(request).await.unwrap();

        let mut answer = vec![0; 4096];
        let length = caller.read(&mut answer).await.unwrap();
        answer.truncate(length);
        answer
    }

    #[test]
    fn the_list_takes_names_ids_and_ranges() {
        let named = Accounts::own().and(0..=0).and(1001..=1001).and(70_000..=70_009);
        assert_eq!(Accounts::trusting("root, 1001,70000-70009,no-such-account"), named);
        assert_eq!(Accounts::trusting(""), Accounts::own());
        assert_eq!(Accounts::trusting("all,1001"), Accounts::All);
    }

    #[tokio::test]
    async fn the_kernel_names_the_account_of_a_caller() {
        let own = rustix::process::geteuid().as_raw();
        // Java dials an IPv4 address through a socket of IPv6.
        for (host, dialled) in
            [("127.0.0.1", "127.0.0.1"), ("127.0.0.2", "127.0.0.2"), ("127.0.0.1", "::ffff:127.0.0.1")]
        {
            let (accepted, _caller) = connection(host, dialled).await;
            assert!(Accounts::own().check(&accepted).is_ok(), "{dialled}");
            let others = Accounts::Only(Vec::new()).and(own + 1..=own + 1);
            assert!(matches!(others.check(&accepted), Err(Stranger::Account(id)) if id == own), "{dialled}");
        }
    }

    /// The kernel gives root as the account of a socket that has been closed.
    #[tokio::test]
    async fn a_caller_that_has_sent_its_request_and_gone_is_not_served() {
        let (accepted, mut caller) = connection("127.0.0.1", "127.0.0.1").await;
        caller.write_all(b"POST / HTTP/1.1\r\n\r\n").await.unwrap();
        drop(caller);
        assert!(matches!(Accounts::own().check(&accepted), Err(Stranger::Elsewhere)));
    }

    #[tokio::test]
    async fn a_refusal_comes_in_the_callers_protocol() {
        let page = String::from_utf8(answer_to(b"GET / HTTP/1.1\r\nHost: localhost\r\n\r\n").await).unwrap();
        assert!(page.starts_with("HTTP/1.1 403") && page.contains("init-security"), "{page}");

        let login = answer_to(b"\x01\0\0\0\x05PLAIN").await;
        assert_eq!((login[0], login[1..5].to_vec()), (3, (login.len() as u32 - 5).to_be_bytes().to_vec()));
        assert!(String::from_utf8_lossy(&login).contains("init-security"));
    }
}
