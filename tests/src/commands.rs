//! Commands that tests start, and what they have printed.

use std::process::{Child, Command, Output, Stdio};

/// A finished command.
#[derive(Debug)]
pub struct Run {
    /// 128 + signal for a command ended by one.
    pub code: i32,
    pub stdout: String,
    pub stderr: String,
}

impl Run {
    pub fn of(output: Output) -> Self {
        use std::os::unix::process::ExitStatusExt;
        let code = output.status.code().unwrap_or_else(|| 128 + output.status.signal().unwrap_or(0));
        let text = |bytes| String::from_utf8_lossy(bytes).into_owned();
        Self { code, stdout: text(&output.stdout), stderr: text(&output.stderr) }
    }
}

/// A started command; killed when dropped, so that a failing test leaves nothing running.
#[derive(Debug)]
pub struct Started(Option<Child>);

impl Started {
    /// Starts it; its output waits in pipes.
    pub fn of(command: &mut Command) -> Self {
        Self::as_it_is(command.stdout(Stdio::piped()).stderr(Stdio::piped()))
    }

    /// Starts it; its output goes where the command says.
    pub fn as_it_is(command: &mut Command) -> Self {
        let child = command.spawn();
        Self(Some(child.unwrap_or_else(|e| panic!("{command:?}: {e}"))))
    }

    fn child(&mut self) -> &mut Child {
        self.0.as_mut().expect("it has not been finished")
    }

    pub fn pid(&mut self) -> i32 {
        self.child().id() as i32
    }

    pub fn stdin(&mut self) -> std::process::ChildStdin {
        self.child().stdin.take().expect("a pipe, once")
    }

    pub fn stdout(&mut self) -> std::process::ChildStdout {
        self.child().stdout.take().expect("once")
    }

    pub fn ended(&mut self) -> Option<std::process::ExitStatus> {
        self.child().try_wait().expect("wait")
    }

    /// Waits for its end.
    pub fn finish(mut self) -> Run {
        let child = self.0.take().expect("once");
        Run::of(child.wait_with_output().expect("it ends"))
    }
}

impl Drop for Started {
    /// A test that has waited in vain may have waited for a command that had failed long before: its words say why.
    fn drop(&mut self) {
        let Some(child) = &mut self.0 else { return };
        let ended = child.try_wait().ok().flatten();
        let _ = child.kill();
        let _ = child.wait();
        if let Some(mut stderr) = child.stderr.take().filter(|_| std::thread::panicking()) {
            // Its children may still hold the pipe.
            let _ = rustix::io::ioctl_fionbio(&stderr, true);
            let mut said = Vec::new();
            let _ = std::io::Read::read_to_end(&mut stderr, &mut said);
            let state = ended.map_or("still ran".to_owned(), |status| format!("had ended ({status})"));
            eprintln!("--- a command {state}\n{}", String::from_utf8_lossy(&said));
        }
    }
}
