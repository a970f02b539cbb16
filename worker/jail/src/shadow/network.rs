//! All processes of a run are in a network namespace that has only loopback. The supervisor stays outside, and makes the engine's sockets
//! for it. So the namespace stops user code, whatever is decided here; the look at its `connect` calls serves the report.

use super::lookups::Resolver;
use super::notifications::{Call, Listener};
use firesteel_shadow::{AllowedHost, Event, ShadowDirectory};
use rustix::event::{PollFd, PollFlags, Timespec};
use rustix::io::Errno;
use rustix::net::{
    RecvAncillaryBuffer, RecvAncillaryMessage, RecvFlags, SendAncillaryBuffer, SendAncillaryMessage,
    SendFlags,
};
use rustix::process::Pid;
use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::fs::{self, File};
use std::io::{self, IoSlice, IoSliceMut};
use std::mem::MaybeUninit;
use std::net::{IpAddr, Ipv4Addr, SocketAddr, TcpStream, UdpSocket};
use std::os::fd::{AsFd, AsRawFd, BorrowedFd, FromRawFd, OwnedFd};
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::{FileExt, FileTypeExt};
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::time::Duration;

const DNS_PORT: u16 = 53;
/// As many as the C library asks.
const NAME_SERVERS_MAX: usize = 3;
/// All other calls wait meanwhile.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// The C library tries these by itself, and does without them.
const SYSTEM_SOCKETS: [&str; 5] =
    ["/nscd/", "/run/systemd/", "/sss/pipes/", "/run/dbus/", "/run/avahi-daemon/"];
/// A job that tries many addresses does not fill the manifest.
const REFUSALS_MAX: usize = 100;

fn resolver() -> Resolver {
    Resolver::parse(&fs::read_to_string("/etc/resolv.conf").unwrap_or_default())
}

/// Puts this process into a new namespace. Loopback there also gets the addresses of the machine's name servers; returns the sockets at them.
pub fn leave() -> io::Result<Vec<UdpSocket>> {
    // SAFETY: the flag changes neither memory nor descriptors.
    if unsafe { libc::unshare(libc::CLONE_NEWNET) } != 0 {
        return Err(io::Error::last_os_error());
    }

    // SAFETY: all zeros are a valid request.
    let mut request: libc::ifreq = unsafe { std::mem::zeroed() };
    request.ifr_ifru.ifru_flags = (libc::IFF_UP | libc::IFF_LOOPBACK | libc::IFF_RUNNING) as libc::c_short;
    configure("lo", libc::SIOCSIFFLAGS, request)?;

    let mut servers = Vec::from_iter(resolver().servers.into_iter().filter_map(|server| match server {
        IpAddr::V4(address) => Some(address),
        IpAddr::V6(_) => None,
    }));
    servers.push(Ipv4Addr::LOCALHOST);

    let mut sockets = Vec::new();
    for (number, server) in servers.into_iter().take(NAME_SERVERS_MAX).enumerate() {
        if !server.is_loopback() {
            let alias = format!("lo:{number}");
            // Without the mask, the address would bring its whole network onto loopback.
            for (call, address) in [(libc::SIOCSIFADDR, server), (libc::SIOCSIFNETMASK, Ipv4Addr::BROADCAST)]
            {
                let mut data = [0; 14];
                data[2..6].copy_from_slice(&address.octets().map(|byte| byte as libc::c_char));
                request.ifr_ifru.ifru_addr =
                    libc::sockaddr { sa_family: libc::AF_INET as u16, sa_data: data };
                // Without its server a lookup fails all the same.
                let _ = configure(&alias, call, request);
            }
        }
        sockets.extend(UdpSocket::bind((server, DNS_PORT)));
    }
    Ok(sockets)
}

fn configure(interface: &str, call: libc::c_ulong, mut request: libc::ifreq) -> io::Result<()> {
    request.ifr_name.iter_mut().zip(interface.bytes()).for_each(|(to, from)| *to = from as libc::c_char);
    let socket = new_socket(libc::AF_INET, libc::SOCK_DGRAM, 0)?;
    // SAFETY: each of the calls reads one `ifreq`.
    let result = unsafe { libc::ioctl(socket.as_raw_fd(), call as libc::Ioctl, &raw const request) };
    if result == 0 { Ok(()) } else { Err(io::Error::last_os_error()) }
}

fn new_socket(family: i32, kind: i32, protocol: i32) -> io::Result<OwnedFd> {
    // SAFETY: the call takes plain numbers.
    match unsafe { libc::socket(family, kind, protocol) } {
        // SAFETY: it has made this descriptor, and nobody else knows it.
        fd @ 0.. => Ok(unsafe { OwnedFd::from_raw_fd(fd) }),
        _ => Err(io::Error::last_os_error()),
    }
}

/// What the child makes inside, and hands to the supervisor.
pub struct Isolated {
    listener: Listener,
    name_servers: Vec<UdpSocket>,
}

impl Isolated {
    /// From now on the supervisor answers the calls of this process and its children. Needs `no_new_privs`.
    pub fn hand_over(name_servers: Vec<UdpSocket>, supervisor: &UnixStream) -> io::Result<()> {
        Self { listener: Listener::install()?, name_servers }.send(supervisor)
    }

    fn send(self, supervisor: &UnixStream) -> io::Result<()> {
        let descriptors = Vec::from_iter(
            [self.listener.0.as_fd()].into_iter().chain(self.name_servers.iter().map(AsFd::as_fd)),
        );
        let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(1 + NAME_SERVERS_MAX))];
        let mut control = SendAncillaryBuffer::new(&mut space);
        control.push(SendAncillaryMessage::ScmRights(&descriptors));
        rustix::net::sendmsg(supervisor, &[IoSlice::new(&[0])], &mut control, SendFlags::empty())?;
        Ok(())
    }

    pub fn receive(child: &UnixStream) -> io::Result<Option<Self>> {
        let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(1 + NAME_SERVERS_MAX))];
        let mut control = RecvAncillaryBuffer::new(&mut space);
        rustix::net::recvmsg(child, &mut [IoSliceMut::new(&mut [0])], &mut control, RecvFlags::CMSG_CLOEXEC)?;

        let Some(RecvAncillaryMessage::ScmRights(mut descriptors)) = control.drain().next() else {
            return Ok(None);
        };
        let listener = descriptors.next().map(Listener);
        Ok(listener
            .map(|listener| Self { listener, name_servers: descriptors.map(UdpSocket::from).collect() }))
    }
}

enum Peer {
    Internet(SocketAddr),
    Unix(PathBuf),
}

impl Peer {
    /// Of a `sockaddr`. Abstract Unix sockets belong to the network namespace, so they are left to it.
    fn parse(bytes: &[u8]) -> Option<Self> {
        let (family, rest) = bytes.split_first_chunk()?;
        let port = || rest.first_chunk().copied().map(u16::from_be_bytes);
        let address: IpAddr = match i32::from(u16::from_ne_bytes(*family)) {
            libc::AF_INET => (*rest.get(2..)?.first_chunk::<4>()?).into(),
            libc::AF_INET6 => (*rest.get(6..)?.first_chunk::<16>()?).into(),
            libc::AF_UNIX => {
                let path = rest.split(|byte| *byte == 0).next().filter(|path| !path.is_empty())?;
                return Some(Self::Unix(OsStr::from_bytes(path).into()));
            }
            _ => return None,
        };
        Some(Self::Internet(SocketAddr::new(address.to_canonical(), port()?)))
    }
}

pub struct GateRules {
    /// Opened before any user code runs, which could put a link in its place.
    manifest: File,
    /// Unix sockets below it are the run's own.
    own_directory: PathBuf,
    allowed_hosts: Vec<AllowedHost>,
    /// The payload's user, if that is not the supervisor's.
    run_as: Option<u32>,
}

impl GateRules {
    pub fn new(
        shadow: &ShadowDirectory,
        allowed_hosts: Vec<AllowedHost>,
        run_as: Option<u32>,
    ) -> Result<Self, String> {
        let manifest = shadow.open_manifest().map_err(|error| error.to_string())?;
        Ok(Self { manifest, own_directory: shadow.root().to_owned(), allowed_hosts, run_as })
    }

    /// A firewall may tell sockets by their owner, so they must not be root's where the payload is not.
    fn as_payload<T>(&self, make_socket: impl FnOnce() -> T) -> T {
        let Some(id) = self.run_as else { return make_socket() };
        // SAFETY: the calls take plain numbers, and return the ids that they replace.
        unsafe {
            let (group, user) = (libc::setfsgid(id), libc::setfsuid(id));
            let socket = make_socket();
            libc::setfsuid(user as u32);
            libc::setfsgid(group as u32);
            socket
        }
    }
}

/// Answers the calls of a run.
pub struct Gate {
    rules: GateRules,
    engine: Pid,
    isolated: Isolated,
    resolver: Resolver,
    refusals: BTreeSet<String>,
}

impl Gate {
    pub fn new(rules: GateRules, engine: Pid, isolated: Isolated) -> Self {
        Self { rules, engine, isolated, resolver: resolver(), refusals: BTreeSet::new() }
    }

    /// One of them is readable when somebody waits for an answer.
    pub fn descriptors(&self) -> impl Iterator<Item = BorrowedFd<'_>> {
        let Isolated { listener, name_servers } = &self.isolated;
        [listener.0.as_fd()].into_iter().chain(name_servers.iter().map(AsFd::as_fd))
    }

    /// Until the process of this pidfd has ended.
    pub fn serve(mut self, engine: &OwnedFd) -> io::Result<()> {
        loop {
            let sources = [engine.as_fd()].into_iter().chain(self.descriptors());
            match first_readable(sources, None)? {
                // Without an event, the listener has lost its last process.
                Some(0) | None => return Ok(()),
                Some(source) => self.answer(source - 1)?,
            }
        }
    }

    /// Answers one call or lookup, if one waits.
    pub fn answer_waiting(&mut self) -> io::Result<()> {
        let source = first_readable(self.descriptors(), Some(&Timespec::default()))?;
        source.map_or(Ok(()), |source| self.answer(source))
    }

    /// `source` is an index of [`Self::descriptors`].
    fn answer(&mut self, source: usize) -> io::Result<()> {
        match source.checked_sub(1) {
            None => self.answer_call(),
            Some(server) => self.answer_lookup(server),
        }
    }

    fn refuse(&mut self, what: String) -> io::Result<()> {
        if self.refusals.len() < REFUSALS_MAX && self.refusals.insert(what.clone()) {
            Event::Refused { what }.append_to(&self.rules.manifest)?;
        }
        Ok(())
    }

    fn answer_lookup(&mut self, server: usize) -> io::Result<()> {
        let socket = &self.isolated.name_servers[server];
        let mut query = [0; 512];
        let Ok((length, client)) = socket.recv_from(&mut query) else { return Ok(()) };
        let Some(lookup) = self.resolver.look_up(&query[..length], &self.rules.allowed_hosts) else {
            return Ok(());
        };

        // Loggers and the JVM look up the machine's own name, and go on without it.
        let name = self.resolver.without_domain(&lookup.name);
        let own = rustix::system::uname().nodename().to_string_lossy().to_lowercase();
        // It is noted first, because the task may end as soon as it has the answer.
        if lookup.is_refused && ![name, &lookup.name].contains(&own.as_str()) {
            self.refuse(format!("a connection of the job's own code to {name}"))?;
        }

        let _ = self.isolated.name_servers[server].send_to(&lookup.answer, client);
        Ok(())
    }

    fn answer_call(&mut self) -> io::Result<()> {
        let Ok(call) = self.isolated.listener.next() else { return Ok(()) };
        let is_engine =
            Path::new(&format!("/proc/{}/task/{}", self.engine.as_raw_nonzero(), call.thread())).exists();
        let refused = if call.is_socket() || is_engine { None } else { self.outside_peer(&call) };

        let listener = &self.isolated.listener;
        let answered = match refused {
            None if call.is_socket() => self.make_socket(&call, is_engine),
            None => listener.let_pass(&call),
            Some(Peer::Internet(address)) if self.is_allowed(address) => self.connect(&call, address),
            Some(peer) => {
                let peer = match peer {
                    Peer::Internet(address) => address.to_string(),
                    Peer::Unix(path) => path.display().to_string(),
                };
                self.refuse(format!("a connection of the job's own code to {peer}"))?;
                self.isolated.listener.fail(&call, Errno::ACCESS)
            }
        };
        if let Err(error) = answered {
            // This fails too if the thread has stopped waiting.
            let _ =
                self.isolated.listener.fail(&call, Errno::from_io_error(&error).unwrap_or(Errno::TIMEDOUT));
        }
        Ok(())
    }

    fn make_socket(&self, call: &Call, is_engine: bool) -> io::Result<()> {
        let listener = &self.isolated.listener;
        let [family, kind, protocol] = [0, 1, 2].map(|index| call.argument(index) as i32);
        // The supervisor may have rights that the engine lacks, so it makes no raw socket.
        let is_plain = matches!(kind & 0xF, libc::SOCK_STREAM | libc::SOCK_DGRAM);
        match family {
            libc::AF_INET | libc::AF_INET6 if is_engine && is_plain => listener.return_socket(
                call,
                self.rules.as_payload(|| new_socket(family, kind, protocol))?,
                kind & libc::SOCK_CLOEXEC != 0,
            ),
            libc::AF_INET | libc::AF_INET6 | libc::AF_UNIX | libc::AF_NETLINK => listener.let_pass(call),
            // Some, such as those to a hypervisor, know no namespaces.
            _ => listener.fail(call, Errno::AFNOSUPPORT),
        }
    }

    /// Whom a `connect` call wants to reach, unless that is a process of the run itself.
    fn outside_peer(&self, call: &Call) -> Option<Peer> {
        let process = PathBuf::from(format!("/proc/{}", call.thread()));
        let mut bytes = vec![0; (call.argument(2) as u32 as usize).min(size_of::<libc::sockaddr_storage>())];
        File::open(process.join("mem")).ok()?.read_exact_at(&mut bytes, call.argument(1)).ok()?;

        match Peer::parse(&bytes)? {
            Peer::Internet(address) => {
                let mut protocol = [0; 16];
                let socket = process.join(format!("fd/{}", call.argument(0) as i32));
                rustix::fs::getxattr(socket, "system.sockprotoname", &mut protocol).ok()?;
                // To connect a datagram socket sends nothing. The C library does it to sort addresses.
                let is_stream = protocol.starts_with(b"TCP") || protocol.starts_with(b"MPTCP");
                let is_own = (address.ip().is_loopback() || address.ip().is_unspecified())
                    && listens(&process, address.port());
                (is_stream && !is_own).then_some(Peer::Internet(address))
            }
            Peer::Unix(path) => {
                let real = fs::read_link(process.join("cwd")).ok()?.join(path).canonicalize().ok()?;
                let is_of_system = SYSTEM_SOCKETS.iter().any(|part| real.to_string_lossy().contains(part));
                let is_socket = fs::metadata(&real).ok()?.file_type().is_socket();
                (is_socket && !is_of_system && !real.starts_with(&self.rules.own_directory))
                    .then_some(Peer::Unix(real))
            }
        }
    }

    fn is_allowed(&self, address: SocketAddr) -> bool {
        self.rules
            .allowed_hosts
            .iter()
            .any(|host| host.port == address.port() && host.addresses.contains(&address.ip()))
    }

    fn connect(&self, call: &Call, address: SocketAddr) -> io::Result<()> {
        let about =
            fs::read_to_string(format!("/proc/{}/fdinfo/{}", call.thread(), call.argument(0) as i32))?;
        let flags =
            about.lines().find_map(|line| i32::from_str_radix(line.strip_prefix("flags:")?.trim(), 8).ok());

        let stream = self.rules.as_payload(|| TcpStream::connect_timeout(&address, CONNECT_TIMEOUT))?;
        stream.set_nonblocking(flags.is_some_and(|flags| flags & libc::O_NONBLOCK != 0))?;
        self.isolated.listener.replace_socket(call, stream)
    }
}

fn first_readable<'a>(
    sources: impl Iterator<Item = BorrowedFd<'a>>,
    timeout: Option<&Timespec>,
) -> io::Result<Option<usize>> {
    let mut polled = Vec::from_iter(sources.map(|source| PollFd::from_borrowed_fd(source, PollFlags::IN)));
    rustix::io::retry_on_intr(|| rustix::event::poll(&mut polled, timeout))?;
    Ok(polled.iter().position(|source| source.revents().contains(PollFlags::IN)))
}

/// Whether something listens at this port in the network namespace of a process.
fn listens(process: &Path, port: u16) -> bool {
    const LISTENING: &str = "0A";
    let ending = format!(":{port:04X}");
    ["net/tcp", "net/tcp6"].into_iter().any(|table| {
        fs::read_to_string(process.join(table)).unwrap_or_default().lines().any(|line| {
            matches!(Vec::from_iter(line.split_whitespace())[..], [_, local, _, LISTENING, ..] if local.ends_with(&ending))
        })
    })
}
