//! See [`firesteel_submit`].

use std::process::ExitCode;

fn main() -> ExitCode {
    firesteel_submit::main()
}
