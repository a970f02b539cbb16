//! Seccomp's user notifications: `socket` and `connect` wait for the supervisor's answer.

use rustix::io::Errno;
use std::io;
use std::os::fd::{AsFd, AsRawFd, BorrowedFd, FromRawFd, OwnedFd};

pub struct Listener(pub OwnedFd);

/// A thread that waits in a system call.
pub struct Call(libc::seccomp_notif);

impl Call {
    pub fn is_socket(&self) -> bool {
        libc::c_long::from(self.0.data.nr) == libc::SYS_socket
    }

    /// In the supervisor's pid namespace.
    pub fn thread(&self) -> u32 {
        self.0.pid
    }

    pub fn argument(&self, index: usize) -> u64 {
        self.0.data.args[index]
    }
}

impl Listener {
    /// For this thread and all that it starts. The supervisor's other filter ends calls of another architecture.
    pub fn install() -> io::Result<Self> {
        let step = |code: u32, k: u32, jt: u8| libc::sock_filter { code: code as u16, jt, jf: 0, k };
        let jump_if_equal = libc::BPF_JMP | libc::BPF_JEQ | libc::BPF_K;
        let mut filter = [
            step(
                libc::BPF_LD | libc::BPF_W | libc::BPF_ABS,
                std::mem::offset_of!(libc::seccomp_data, nr) as u32,
                0,
            ),
            step(jump_if_equal, libc::SYS_socket as u32, 2),
            step(jump_if_equal, libc::SYS_connect as u32, 1),
            step(libc::BPF_RET, libc::SECCOMP_RET_ALLOW, 0),
            step(libc::BPF_RET, libc::SECCOMP_RET_USER_NOTIF, 0),
        ];
        let program = libc::sock_fprog { len: filter.len() as u16, filter: filter.as_mut_ptr() };

        // Once the supervisor has taken a call, a signal does not interrupt it. Linux has that since 5.19.
        for flags in [libc::SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV, 0] {
            let flags = flags | libc::SECCOMP_FILTER_FLAG_NEW_LISTENER | libc::SECCOMP_FILTER_FLAG_SPEC_ALLOW;
            // SAFETY: `program` and its filter outlive the call.
            let fd = unsafe {
                libc::syscall(libc::SYS_seccomp, libc::SECCOMP_SET_MODE_FILTER, flags, &raw const program)
            };
            if fd >= 0 {
                // SAFETY: the call has made this descriptor, and nobody else knows it.
                return Ok(Self(unsafe { OwnedFd::from_raw_fd(fd as i32) }));
            }
        }
        Err(io::Error::last_os_error())
    }

    fn control<T>(&self, request: libc::Ioctl, argument: &mut T) -> io::Result<()> {
        // SAFETY: each caller passes the structure that its request reads and writes.
        let result = unsafe { libc::ioctl(self.0.as_raw_fd(), request, std::ptr::from_mut(argument)) };
        if result >= 0 { Ok(()) } else { Err(io::Error::last_os_error()) }
    }

    /// Fails if the thread has stopped waiting.
    pub fn next(&self) -> io::Result<Call> {
        // SAFETY: all zeros are a valid value, and the kernel asks for them.
        let mut call: libc::seccomp_notif = unsafe { std::mem::zeroed() };
        self.control(libc::SECCOMP_IOCTL_NOTIF_RECV, &mut call).map(|()| Call(call))
    }

    fn answer(&self, call: &Call, error: i32, flags: u32) -> io::Result<()> {
        let mut answer = libc::seccomp_notif_resp { id: call.0.id, val: 0, error: -error, flags };
        self.control(libc::SECCOMP_IOCTL_NOTIF_SEND, &mut answer)
    }

    /// The kernel carries the call out.
    pub fn let_pass(&self, call: &Call) -> io::Result<()> {
        self.answer(call, 0, libc::SECCOMP_USER_NOTIF_FLAG_CONTINUE as u32)
    }

    pub fn fail(&self, call: &Call, error: Errno) -> io::Result<()> {
        self.answer(call, error.raw_os_error(), 0)
    }

    fn add(
        &self,
        call: &Call,
        source: BorrowedFd<'_>,
        flags: u32,
        number: u32,
        closes_on_exec: bool,
    ) -> io::Result<()> {
        let newfd_flags = if closes_on_exec { libc::O_CLOEXEC as u32 } else { 0 };
        let srcfd = source.as_raw_fd() as u32;
        let mut added = libc::seccomp_notif_addfd { id: call.0.id, flags, srcfd, newfd: number, newfd_flags };
        self.control(libc::SECCOMP_IOCTL_NOTIF_ADDFD, &mut added)
    }

    /// The call returns a copy of this socket.
    pub fn return_socket(&self, call: &Call, socket: impl AsFd, closes_on_exec: bool) -> io::Result<()> {
        self.add(call, socket.as_fd(), libc::SECCOMP_ADDFD_FLAG_SEND as u32, 0, closes_on_exec)
    }

    /// The call succeeds, and this socket takes the place of its first argument.
    pub fn replace_socket(&self, call: &Call, socket: impl AsFd) -> io::Result<()> {
        self.add(call, socket.as_fd(), libc::SECCOMP_ADDFD_FLAG_SETFD as u32, call.argument(0) as u32, true)?;
        self.answer(call, 0, 0)
    }
}
