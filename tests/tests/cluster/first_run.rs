//! The README's first command, and the quickstart.

use firesteel_tests::cluster::{Run, binary};
use firesteel_tests::procs;
use firesteel_tests::pyspark::{environment, installed, printed};
use std::path::Path;
use std::process::Command;

const REPOSITORY: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/..");
const EXAMPLE: &str = "scripts/examples/orders.py";

fn run_example(home: &Path) -> Command {
    let mut command = Command::new(Path::new(REPOSITORY).join("scripts/run.sh"));
    command.arg(EXAMPLE).current_dir(REPOSITORY).env_clear().env("HOME", home);
    command.env("FIRESTEEL_CONF_DIR", home).env("CARGO_TARGET_DIR", home.join("target"));
    command
}

#[test]
fn the_example_prints_what_the_readme_shows() {
    let Some(programs) = installed("bin") else { return };
    let home = tempfile::tempdir().unwrap();
    let mut command = run_example(home.path());
    command.env("PATH", format!("{}:/usr/bin:/bin", programs.display()));
    command.env("FIRESTEEL_BIN_DIR", binary("submit").parent().unwrap());

    let table = printed(&mut command);

    let readme = std::fs::read_to_string(Path::new(REPOSITORY).join("README.md")).unwrap();
    assert!(readme.contains(&format!("scripts/run.sh {EXAMPLE}")));
    assert!(readme.contains(&format!("```text\n{}\n```", table.trim_end())), "{table}");
}

#[test]
fn all_missing_tools_are_named_before_anything_is_built() {
    let home = tempfile::tempdir().unwrap();
    for tool in ["bash", "dirname", "uname"] {
        let path = printed(Command::new("sh").args(["-c", &format!("command -v {tool}")]));
        std::os::unix::fs::symlink(path.trim(), home.path().join(tool)).unwrap();
    }

    let run = Run::of(run_example(home.path()).env("PATH", home.path()).output().unwrap());

    assert_eq!(run.code, 1, "{run:?}");
    for tool in ["cargo", "cc", "c++", "make", "perl", "python3"] {
        assert!(run.stderr.contains(&format!("there is no {tool},")), "{run:?}");
    }
    assert!(!home.path().join("target").exists());
}

#[test]
fn the_quickstart_takes_the_programs_and_the_pyspark_that_are_there() {
    let Some(_) = installed("versions") else { return };
    let home = tempfile::tempdir().unwrap();
    let target = home.path().join("target");
    std::fs::create_dir(&target).unwrap();
    std::os::unix::fs::symlink(binary("submit").parent().unwrap(), target.join("debug")).unwrap();
    std::os::unix::fs::symlink(environment(), target.join("pyspark")).unwrap();

    // A build would fail.
    let tools = home.path().join("bin");
    std::fs::create_dir(&tools).unwrap();
    std::os::unix::fs::symlink("/bin/false", tools.join("cargo")).unwrap();

    let mut command = Command::new(Path::new(REPOSITORY).join("scripts/quickstart.sh"));
    command
        .args(["--once", "--any-port", "--scale=0.01"])
        .env_clear()
        .env("HOME", home.path())
        .env("CARGO_TARGET_DIR", target);
    let shown = printed(command.env("PATH", format!("{}:/usr/bin:/bin", tools.display())));

    for part in ["quickstart.sh --release", "l_returnflag", "|Customer#", "stopped master"] {
        assert!(shown.contains(part), "{part}: {shown}");
    }
    assert_eq!(procs::under(home.path()), []);
}
