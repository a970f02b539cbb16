//! Whose socket the other end of a connection is, by sock_diag(7).
//!
//! `/proc/net/tcp` says the same, but takes milliseconds, and may leave out a socket while others come and go.

use std::io;
use tokio::net::TcpStream;

/// `None` if no process on this machine has that socket open.
#[cfg(target_os = "linux")]
pub fn account(connection: &TcpStream) -> io::Result<Option<u32>> {
    use rustix::net::{AddressFamily, RecvFlags, SendFlags, SocketFlags, SocketType, netlink};

    let (Ok(peer), Ok(own)) = (connection.peer_addr(), connection.local_addr()) else { return Ok(None) };
    let kernel = rustix::net::socket_with(
        AddressFamily::NETLINK,
        SocketType::DGRAM,
        SocketFlags::CLOEXEC,
        Some(netlink::SOCK_DIAG),
    )?;
    rustix::net::send(&kernel, &message::request(peer, own), SendFlags::empty())?;

    let mut reply = [0; 1024];
    rustix::net::recv(&kernel, &mut reply[..], RecvFlags::DONTWAIT)?;
    let found = message::account(&reply, own.port())?;

    // After a reset, another connection may have taken the same addresses.
    Ok(found.filter(|_| connection.peer_addr().is_ok()))
}

#[cfg(not(target_os = "linux"))]
pub fn account(_: &TcpStream) -> io::Result<Option<u32>> {
    Err(io::Error::new(io::ErrorKind::Unsupported, "only Linux tells"))
}

#[cfg(target_os = "linux")]
mod message {
    use rustix::net::AddressFamily;
    use std::io;
    use std::net::{IpAddr, SocketAddr};

    const SOCK_DIAG_BY_FAMILY: u16 = 20;
    const NLM_F_REQUEST: u16 = 1;
    const IPPROTO_TCP: u8 = 6;
    const REQUEST_BYTES: u32 = 72;
    const ANY: [u8; 4] = [0xff; 4];

    /// Offsets in a reply: an `nlmsghdr`, and then an error or an `inet_diag_msg`.
    const TYPE: usize = 4;
    const ERROR: usize = 16;
    const REMOTE_PORT: usize = 22;
    const UID: usize = 80;
    const INODE: usize = 84;

    /// An `nlmsghdr` and an `inet_diag_req_v2`, for the one socket with these addresses.
    pub fn request(local: SocketAddr, remote: SocketAddr) -> Vec<u8> {
        let family =
            if local.ip().to_canonical().is_ipv4() { AddressFamily::INET } else { AddressFamily::INET6 };
        let address = |end: SocketAddr| match end.ip().to_canonical() {
            IpAddr::V4(ip) => (u128::from(ip.to_bits()) << 96).to_be_bytes(),
            IpAddr::V6(ip) => ip.octets(),
        };
        let (sequence_and_sender, states, interface, cookie) = ([0; 8], ANY, [0; 4], [ANY, ANY].concat());

        let fields: [&[u8]; _] = [
            &REQUEST_BYTES.to_ne_bytes(),
            &SOCK_DIAG_BY_FAMILY.to_ne_bytes(),
            &NLM_F_REQUEST.to_ne_bytes(),
            &sequence_and_sender,
            &[family.as_raw() as u8, IPPROTO_TCP, 0, 0],
            &states,
            &local.port().to_be_bytes(),
            &remote.port().to_be_bytes(),
            &address(local),
            &address(remote),
            &interface,
            &cookie,
        ];
        fields.concat()
    }

    pub fn account(reply: &[u8; 1024], remote_port: u16) -> io::Result<Option<u32>> {
        fn field<const N: usize>(reply: &[u8], at: usize) -> [u8; N] {
            std::array::from_fn(|index| reply[at + index])
        }

        if u16::from_ne_bytes(field(reply, TYPE)) != SOCK_DIAG_BY_FAMILY {
            let error =
                io::Error::from_raw_os_error(i32::from_ne_bytes(field(reply, ERROR)).saturating_neg());
            return if error.kind() == io::ErrorKind::NotFound { Ok(None) } else { Err(error) };
        }

        // Without such a connection the kernel may name a listener. A closed socket has no inode, and seems to be root's.
        let is_open = u16::from_be_bytes(field(reply, REMOTE_PORT)) == remote_port
            && u32::from_ne_bytes(field(reply, INODE)) != 0;
        Ok(is_open.then(|| u32::from_ne_bytes(field(reply, UID))))
    }
}
