//! See [`firesteel_jail::supervisor`].

use std::process::ExitCode;

#[cfg(target_os = "linux")]
fn main() -> ExitCode {
    firesteel_jail::cli::main()
}

#[cfg(not(target_os = "linux"))]
fn main() -> ExitCode {
    eprintln!("error: firesteel-supervisor is a part of the worker, which runs on Linux only");
    ExitCode::from(2)
}
