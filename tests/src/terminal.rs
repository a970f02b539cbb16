//! A program in a terminal of its own, for what it shows to people alone.

use crate::cluster::Started;
use crate::procs::wait_for;
use std::fs::File;
use std::io::{Read, Write};
use std::os::fd::{AsRawFd, FromRawFd};
use std::os::unix::fs::OpenOptionsExt;
use std::os::unix::process::CommandExt;
use std::process::Command;
use std::sync::{Arc, Mutex};
use std::time::Duration;

pub struct Terminal {
    pub program: Started,
    keyboard: File,
    screen: Arc<Mutex<Vec<u8>>>,
}

impl Terminal {
    pub fn start(mut command: Command) -> Self {
        let keyboard = File::options()
            .read(true)
            .write(true)
            .custom_flags(libc::O_NOCTTY)
            .open("/dev/ptmx")
            .expect("a terminal");
        // SAFETY: the calls take an open descriptor and numbers; the new descriptor is checked, and nobody else's.
        let side = unsafe {
            libc::unlockpt(keyboard.as_raw_fd());
            let side = libc::ioctl(
                keyboard.as_raw_fd(),
                libc::TIOCGPTPEER,
                libc::O_RDWR | libc::O_NOCTTY | libc::O_CLOEXEC,
            );
            assert!(side >= 0, "{}", std::io::Error::last_os_error());
            File::from_raw_fd(side)
        };
        let size = rustix::termios::Winsize { ws_row: 50, ws_col: 160, ws_xpixel: 0, ws_ypixel: 0 };
        rustix::termios::tcsetwinsize(&side, size).expect("a size");
        let copy = |file: &File| file.try_clone().expect("a descriptor");
        command.stdin(copy(&side)).stdout(copy(&side)).stderr(copy(&side)).env("TERM", "xterm");
        // SAFETY: two system calls, which allocate nothing. They make Ctrl-C reach the program.
        unsafe {
            command.pre_exec(move || {
                Ok(rustix::process::setsid().and_then(|_| rustix::process::ioctl_tiocsctty(&side))?)
            })
        };
        let screen = Arc::new(Mutex::new(Vec::new()));
        let (mut output, written) = (copy(&keyboard), Arc::clone(&screen));
        std::thread::spawn(move || {
            let mut piece = [0; 4096];
            while let Ok(length @ 1..) = output.read(&mut piece) {
                written.lock().expect("the screen").extend(&piece[..length]);
            }
        });
        Self { program: Started::as_it_is(&mut command), keyboard, screen }
    }

    pub fn press(&mut self, keys: &str) {
        self.keyboard.write_all(keys.as_bytes()).expect("the program listens");
    }

    /// Waits for the text; returns all that came up to its end, which the next call does not see again.
    pub fn until(&self, text: &str) -> String {
        wait_for(text, Duration::from_secs(120), || {
            let mut screen = self.screen.lock().expect("the screen");
            match screen.windows(text.len()).position(|window| window == text.as_bytes()) {
                Some(at) => {
                    Ok(String::from_utf8_lossy(screen.drain(..at + text.len()).as_slice()).into_owned())
                }
                None => Err(String::from_utf8_lossy(&screen).into_owned()),
            }
        })
    }
}
