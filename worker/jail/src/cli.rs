//! The command line of `firesteel-supervisor`.

use crate::sandbox::inside;
use std::io::IsTerminal;
use std::path::Path;
use std::process::ExitCode;

pub fn main() -> ExitCode {
    let arguments: Vec<_> = std::env::args_os().skip(1).collect();
    if let [flag, hidden, program] = arguments.as_slice()
        && flag == inside::PROBE_FLAG
    {
        return look_around(hidden.as_ref(), program.as_ref());
    }
    if let [flag, orders, command @ ..] = arguments.as_slice()
        && flag == firesteel_shadow::SUPERVISOR_FLAG
    {
        return crate::shadow::run(orders, command);
    }
    if !arguments.is_empty() || std::io::stdin().is_terminal() {
        eprintln!(
            "firesteel-supervisor is started by firesteel-worker, one per driver and executor.\n\
             It takes its orders from standard input and no arguments."
        );
        return ExitCode::from(2);
    }
    crate::supervisor::run()
}

/// As a payload: says what of the isolation does not hold.
fn look_around(hidden: &Path, program: &Path) -> ExitCode {
    match inside::look_around(hidden, program).map(|complaints| serde_json::to_string(&complaints)) {
        Ok(Ok(text)) => {
            println!("{text}");
            ExitCode::SUCCESS
        }
        Ok(Err(error)) => fail(&error),
        Err(reason) => fail(&reason),
    }
}

fn fail(reason: &dyn std::fmt::Display) -> ExitCode {
    eprintln!("{reason}");
    ExitCode::FAILURE
}
