//! `docs/reference/configuration.md` says what the programs say. After a change:
//! `FIRESTEEL_WRITE_DOCS=1 scripts/test.sh reference::`.

use firesteel_common::settings::{ALL, Reader};
use firesteel_tests::cluster::binary;
use std::fmt::Write;
use std::path::Path;
use std::process::Command;

const FILE: &str = "docs/reference/configuration.md";
const HEAD: &str = "# Configuration

Made from the programs themselves by `tests/tests/cluster/reference.rs`, which fails when this page is not what they say.

Flags win over `--conf`, that over `--properties-file`, that over the environment, that over `~/.firesteel/defaults.conf` (`submit`), that
over the defaults. `submit config show --origin` says what applies and where it comes from.
";
const SETTINGS: &str = "
## Settings of an application (`--conf`, properties files)

`submit` and the masters refuse a name that there is not, and a value that a setting cannot have, before anything is sent.
`submit config list` shows these tables and the options of DataFusion.

These say what is submitted. `spark.NAME` is the same as `firesteel.NAME`.

| setting | flag, variable | default | meaning |
|---|---|---|---|
";
const TRAVELLING: &str = "
These go along with the application.

| setting | value | default | meaning |
|---|---|---|---|
";
const FOREIGN: &str = "
`datafusion.*` settings are [DataFusion's](https://datafusion.apache.org/user-guide/configs.html). SQL and DataFrames take those that
tune how a query runs, which `submit config list` marks, and a Rust program takes all. `firesteel.store.NAME` is an option of the object
store, such as `firesteel.store.aws_region`. A program may have settings of its own that begin with `firesteel.`.

## Spark's settings

An application takes all `spark.*` settings along, so that a script can read them.
[Some have a name of ours](../start/from-spark.md#settings). [spark-settings.md](spark-settings.md) says what each `spark.sql.*` setting does here.
";
const COMMON_FLAGS: [&str; 7] =
    ["--master", "--properties-file", "--security-dir", "--quiet", "--verbose", "--color", "--help"];
const SUBMIT_COMMANDS: [&str; 37] = [
    "list",
    "status",
    "why",
    "wait",
    "result",
    "logs",
    "kill",
    "hold",
    "resume",
    "usage",
    "prices",
    "standing",
    "source",
    "source create",
    "source edit",
    "source sample",
    "sync",
    "sync create",
    "queues",
    "queues set",
    "queues remove",
    "workers",
    "workers drain",
    "workers undrain",
    "masters",
    "masters add",
    "masters remove",
    "masters transfer",
    "masters snapshot",
    "ui",
    "history",
    "doctor",
    "config list",
    "config show",
    "spark-commands",
    "thrift-server",
    "livy-server",
];

/// What a program prints with these arguments, in an environment that says nothing.
fn said_by(program: &str, arguments: &[&str]) -> String {
    let output = Command::new(binary(program))
        .args(arguments)
        .env_clear()
        .env("COLUMNS", "110")
        .env("HOME", "/home/you")
        .output()
        .expect("it runs");
    assert!(output.status.success(), "{program} {arguments:?}: {}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).expect("text")
}

fn help(program: &str, command: &str) -> String {
    let arguments: Vec<&str> = command.split_whitespace().chain(["--help"]).collect();
    said_by(program, &arguments)
}

fn section(page: &mut String, title: &str, text: &str) {
    let lines = text.trim_end().lines().map(str::trim_end).collect::<Vec<_>>().join("\n");
    writeln!(page, "\n{title}\n\n```text\n{lines}\n```").unwrap();
}

/// Splits the help of a command of `submit` into the entries of [`COMMON_FLAGS`] and the rest.
fn split_common_flags(help: &str) -> (String, String) {
    let mut common = String::new();
    let mut own = String::new();
    let mut is_common = false;
    for line in help.lines() {
        // A flag's description is indented further than any flag.
        if !line.is_empty() && !line.starts_with("        ") {
            let mut words = line.split_whitespace().take(2);
            is_common = line.starts_with(' ') && words.any(|word| COMMON_FLAGS.contains(&word));
        }
        let part = if is_common { &mut common } else { &mut own };
        writeln!(part, "{line}").unwrap();
    }
    (common, own.trim_end().trim_end_matches("Options:").to_owned())
}

/// The tables of settings, as `submit config list` has them, too.
fn settings() -> String {
    let mut text = SETTINGS.to_owned();
    let cell = |text: &str| text.replace('|', "\\|");
    let public = || ALL.iter().map(|setting| setting.about()).filter(|about| !about.is_hidden());
    for about in public().filter(|about| about.reader == Reader::Submission) {
        let said: Vec<String> = [about.flag, about.variable]
            .iter()
            .filter(|name| !name.is_empty())
            .map(|name| format!("`{name}`"))
            .collect();
        let (said, default, meaning) = (said.join(", "), cell(about.default), cell(about.meaning));
        writeln!(text, "| `{}` | {said} | {default} | {meaning} |", about.name).unwrap();
    }
    text.push_str(TRAVELLING);
    for about in public().filter(|about| about.travels()) {
        let [values, default, meaning] = [about.values, about.default, about.meaning].map(cell);
        writeln!(text, "| `{}` | {values} | {default} | {meaning} |", about.name).unwrap();
    }
    text.push_str(FOREIGN);
    text
}

fn page() -> String {
    let mut page = HEAD.to_owned();
    page.push_str(&settings());

    section(&mut page, "## `submit`", &help("submit", ""));
    let (common, _) = split_common_flags(&help("submit", "doctor"));
    section(&mut page, "### Flags of every command below", &common);
    for command in SUBMIT_COMMANDS {
        let (_, own) = split_common_flags(&help("submit", command));
        section(&mut page, &format!("### `submit {command}`"), &own);
    }

    section(&mut page, "## `firesteel-master`", &help("firesteel-master", ""));
    for command in ["init-security", "token add", "token revoke", "token list", "owners", "restore"] {
        section(&mut page, &format!("### `firesteel-master {command}`"), &help("firesteel-master", command));
    }
    section(&mut page, "## `firesteel-worker`", &help("firesteel-worker", ""));
    page
}

#[test]
fn the_configuration_page_says_what_the_programs_say() {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("..").join(FILE);
    let now = page();
    if std::env::var_os("FIRESTEEL_WRITE_DOCS").is_some() {
        std::fs::write(&path, &now).unwrap();
    }
    let written = std::fs::read_to_string(&path).unwrap_or_default();
    let differs = written.lines().zip(now.lines()).position(|(a, b)| a != b);
    assert!(
        written == now,
        "{FILE} is not what the programs say, from line {:?} on; run again with FIRESTEEL_WRITE_DOCS=1",
        differs.map(|n| n + 1)
    );
}

#[test]
fn every_command_of_submit_is_on_the_page() {
    let listed = said_by("submit", &["--help"]);
    let commands =
        listed.lines().skip_while(|line| *line != "Commands:").skip(1).take_while(|line| !line.is_empty());
    let names = commands.filter(|line| line.starts_with("  ") && !line.starts_with("   "));
    let names: Vec<&str> = names.filter_map(|line| line.split_whitespace().next()).collect();
    assert!(names.len() > 10, "{listed}");
    for name in names.into_iter().filter(|name| !["help", "completion", "man", "config"].contains(name)) {
        assert!(SUBMIT_COMMANDS.contains(&name), "{name}");
    }
}
