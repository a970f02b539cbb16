//! The cluster of `firesteel start`. The scripts alone know where its files are, because `firesteel-env.sh` may move them.

use crate::exit::{Exit, Failure};
use firesteel_common::settings::{MASTER, Property};
use std::ffi::OsString;
use std::os::unix::process::CommandExt;
use std::process::{Command, Stdio};

const OF_WHEEL: &str = "../share/firesteel/scripts";
/// Relative to this program's directory: in a wheel, an archive, and a clone.
const SCRIPT_DIRECTORIES: [&str; 3] = [OF_WHEEL, "../scripts", "../../scripts"];
/// Has the scripts name our commands in their hints.
const IS_ONE_COMMAND: &str = "FIRESTEEL_ONE_COMMAND";

fn script(name: &str) -> Option<Command> {
    let program = std::env::current_exe().ok()?;
    let programs = program.parent()?;
    // Spark and Hadoop have scripts of the same names.
    let is_ours = |directory: &&str| {
        let common = std::fs::read_to_string(programs.join(directory).join("common.sh"));
        common.is_ok_and(|text| text.contains(IS_ONE_COMMAND))
    };
    let directory = SCRIPT_DIRECTORIES.into_iter().find(is_ours)?;

    let mut command = Command::new(programs.join(directory).join(name));
    command.env(IS_ONE_COMMAND, "1");
    if directory == OF_WHEEL {
        command.env("FIRESTEEL_PREFIX", programs.parent()?);
    }
    if std::env::var_os("FIRESTEEL_BIN_DIR").is_none() {
        command.env("FIRESTEEL_BIN_DIR", programs);
    }
    Some(command)
}

/// The script takes the place of this process, so it returns only with a failure.
pub fn run_script(name: &str, arguments: &[OsString]) -> Failure {
    match script(name) {
        Some(mut script) => {
            let error = script.args(arguments).exec();
            Failure::new(Exit::ApplicationFailed, format!("cannot run {name}: {error}"))
        }
        None => Failure::new(Exit::ApplicationFailed, format!("this installation has no {name}"))
            .hint("the wheel and the archive have it; in a clone it is in scripts/"),
    }
}

/// As a setting, if its master runs.
pub fn master() -> Option<Property> {
    let answer = script("start-all.sh")?.arg("--print-master").stdin(Stdio::null()).output().ok()?;
    // The user's firesteel-env.sh may print, too.
    let text = String::from_utf8_lossy(&answer.stdout);
    let url = text.lines().last().filter(|url| answer.status.success() && !url.is_empty())?;
    Some(Property { origin: "firesteel start".to_owned(), ..Property::of(MASTER.about.name, url) })
}
