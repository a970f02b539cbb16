//! See [`firesteel_worker::cli`].

use std::process::ExitCode;

#[cfg(target_os = "linux")]
fn main() -> ExitCode {
    firesteel_worker::cli::main()
}

#[cfg(not(target_os = "linux"))]
fn main() -> ExitCode {
    eprintln!("error: workers run on Linux only, because their sandbox is built on its kernel");
    eprintln!("hint: `submit job.py` runs a job here without a cluster; --master sends it to one");
    ExitCode::from(2)
}
