//! `firesteel`: this program under the one name that a newcomer has to learn. It finds the cluster that it has
//! started, and runs in local mode without one. Pure: its command lines become `submit`'s.

use crate::check::CheckFlags;
use crate::cli::{self, Cli, Common, Submission};
use crate::compare::{self, CompareFlags};
use crate::invocation::Invocation;
use clap::error::ErrorKind;
use clap::{Args, CommandFactory, FromArgMatches, Parser};
use firesteel_common::nearest;
use std::ffi::{OsStr, OsString};

pub const NAME: &str = "firesteel";

pub const HELP: &str = "\
Runs Spark jobs without a JVM

Usage: firesteel COMMAND [OPTIONS]

Commands:
  run      Run a PySpark script, a jar or a file of Spark's SQL
  sql      Run Spark's SQL: -e \"SELECT …\", a file, or a shell
  check    List what would be refused in your jobs, without running them
  compare  Compare the outputs of `run --shadow DIR` with Spark's, or any two tables
  start    Start a cluster on this machine, with a web UI
  stop     Stop that cluster
  list     List the cluster's applications
  logs     Show what an application wrote
  doctor   Check this machine and the cluster, or the access to a store

Commands use the cluster that --master or FIRESTEEL_MASTER names, or else the one that `firesteel start` has
started. Without a cluster, run and sql use local mode. `firesteel COMMAND --help` shows a command's options.

Every other command of submit works here too, such as status, why, kill and ui.
After `pip install`, `firesteel on` makes `python job.py` use Firesteel beside a full PySpark; `off` undoes that.
";

pub const FOR_A_CLUSTER: &str = "`firesteel start` starts one; --master or FIRESTEEL_MASTER names another";

const OWN_COMMANDS: [&str; 7] = ["run", "sql", "shell", "check", "compare", "start", "stop"];

/// `arguments` begin with the program's name.
pub fn parse(mut arguments: Vec<OsString>) -> Result<Invocation, clap::Error> {
    let word = arguments.get(1).map_or("help".into(), |word| word.to_string_lossy().into_owned());
    let mut definition = definition(&word);
    match word.as_str() {
        "help" | "-h" | "--help" => return Ok(Invocation::Help),
        "start" => return Ok(Invocation::Script("start-all.sh", arguments.split_off(2))),
        "stop" => return Ok(Invocation::Script("stop-all.sh", arguments.split_off(2))),
        "check" => return CheckFlags::try_parse_from(&arguments[1..]).map(Invocation::Check),
        "compare" => return parse_comparison(&arguments[1..]),
        "run" | "sql" | "shell" => drop(arguments.remove(1)),
        _ => {}
    }

    let mut cli = cli::parse_with(definition.clone(), arguments)?;
    let submission = &mut cli.submission;
    let has_work = !submission.words.is_empty() || submission.execute.is_some();
    let mistake = match (word.as_str(), &cli.command) {
        ("run" | "sql" | "shell", Some(command)) => {
            Some(format!("{0} is a command: firesteel {0}. A script of that name is ./{0}", command.name()))
        }
        ("run", None) if !has_work => Some("no script is given: firesteel run job.py".to_owned()),
        ("run", None) | (_, Some(_)) => None,
        ("sql", None) => {
            submission.shell = !has_work;
            None
        }
        ("shell", None) => {
            submission.python_shell = true;
            None
        }
        (_, None) => Some(not_a_command(&word)),
    };
    match mistake {
        Some(message) => Err(definition.error(ErrorKind::InvalidSubcommand, message)),
        None => Ok(Invocation::Submit(Box::new(cli))),
    }
}

/// `arguments` begin with the command's name.
fn parse_comparison(arguments: &[OsString]) -> Result<Invocation, clap::Error> {
    let of_submission = Submission::augment_args(clap::Command::new(NAME));
    let is_shared = |flag: &&clap::Arg| compare::SUBMISSION_FLAGS.contains(&flag.get_id().as_str());
    let shared =
        of_submission.get_arguments().filter(is_shared).map(|flag| flag.clone().help_heading("Running it"));

    let definition = CompareFlags::augment_args(clap::Command::new(NAME)).args(shared);
    let definition = Common::augment_args(definition.next_help_heading("Running it"))
        .bin_name("firesteel compare")
        .about(compare::ABOUT)
        .after_help(compare::EXIT_CODES)
        .max_term_width(110)
        .mut_arg("output", |flag| flag.help("table, or json").hide_possible_values(true).help_heading(None));
    let matches = definition.try_get_matches_from(arguments)?;

    // The other parser makes the submission, so that the shared flags mean the same in both.
    let mut line = vec![OsString::from(NAME)];
    for flag in of_submission.get_arguments().filter(is_shared) {
        let values = matches.get_raw(flag.get_id().as_str()).into_iter().flatten();
        line.extend(values.map(|value| {
            [OsStr::new("--"), flag.get_long().unwrap_or_default().as_ref(), "=".as_ref(), value]
                .into_iter()
                .collect()
        }));
    }
    let mut cli = cli::parse(line)?;
    cli.common = Common::from_arg_matches(&matches)?;
    Ok(Invocation::Compare(Box::new(cli), Box::new(CompareFlags::from_arg_matches(&matches)?)))
}

/// `submit`'s, with the help that fits the command.
fn definition(command: &str) -> clap::Command {
    let definition = Cli::command().name(NAME).bin_name(NAME).override_usage("firesteel COMMAND [OPTIONS]");
    let (about, usage) = match command {
        "run" => ("Run a PySpark script, a jar or a file of Spark's SQL", "run [OPTIONS] SCRIPT [ARGS]…"),
        "sql" => (
            "Run Spark's SQL; without statements, open a shell",
            "sql [OPTIONS] [-e \"SELECT …\" | FILE.sql]",
        ),
        "shell" => ("Open PySpark's shell", "shell [OPTIONS]"),
        _ => return definition,
    };

    definition
        .about(about)
        .override_usage(format!("{NAME} {usage}"))
        .mut_subcommands(|command| command.hide(true))
}

fn not_a_command(word: &str) -> String {
    let commands = cli::commands().into_iter().chain(OWN_COMMANDS.map(str::to_owned));
    match word {
        _ if word.starts_with('-') => "the command comes first: firesteel run [OPTIONS] job.py".to_owned(),
        "on" | "off" => {
            format!("firesteel {word} switches a Python environment, so it needs the installation by pip")
        }
        _ if word.contains(['.', '/']) => format!("{word} is no command; firesteel run {word} runs it"),
        _ => match nearest(word, commands) {
            Some(meant) => format!("{word} is no command; did you mean {meant}?"),
            None => format!("{word} is no command; firesteel --help lists them"),
        },
    }
}

/// `origin` is where the URL was said.
pub fn on_cluster(url: &str, origin: &str) -> String {
    format!("cluster: {url} (from {origin})")
}

/// Hints, the masters' too, recommend commands of `submit`, which would not find the cluster that this command has chosen.
pub fn in_own_words(hint: &str) -> String {
    let commands = cli::commands();
    let mut parts = hint.split("submit ");
    let mut text = parts.next().unwrap_or_default().to_owned();
    for rest in parts {
        let word = rest.split(|c: char| !c.is_ascii_alphanumeric() && c != '-').next().unwrap_or_default();
        let program = match word {
            _ if text.ends_with(['-', '/']) => "submit ",
            "sql" | "shell" => "firesteel ",
            _ if commands.iter().any(|command| command == word) => "firesteel ",
            _ => "submit ",
        };
        text.extend([program, rest]);
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parsed(line: &str) -> Result<Invocation, String> {
        parse(line.split_whitespace().map(OsString::from).collect()).map_err(|error| error.to_string())
    }

    fn cli(line: &str) -> Cli {
        let Ok(Invocation::Submit(cli)) = parsed(line) else { panic!("{line}") };
        *cli
    }

    #[test]
    fn its_commands_become_those_of_submit() {
        assert_eq!(cli("firesteel run --master m job.py run -v").submission.words, ["job.py", "run", "-v"]);
        assert!(cli("firesteel sql -q").submission.shell);
        assert!(!cli("firesteel sql report.sql").submission.shell);
        assert!(cli("firesteel shell").submission.python_shell);
        assert!(matches!(cli("firesteel --master m list").command, Some(cli::Command::List { .. })));
        assert!(
            matches!(parsed("firesteel start -c 2"), Ok(Invocation::Script("start-all.sh", rest)) if rest == ["-c", "2"])
        );
        assert!(matches!(parsed("firesteel"), Ok(Invocation::Help)));
    }

    #[test]
    fn a_comparison_takes_flags_of_a_submission_and_tables_named_like_commands() {
        let line = "firesteel compare usage list --key a,b -c x=1 -c y=2 --master m --num-executors 3";
        let Ok(Invocation::Compare(cli, flags)) = parsed(line) else { panic!("{:?}", parsed(line)) };

        assert_eq!([flags.a, flags.b.unwrap(), flags.key.join("+")], ["usage", "list", "a+b"]);
        assert_eq!(cli.submission.conf, ["x=1", "y=2"]);
        assert_eq!((cli.common.master.as_deref(), cli.submission.num_executors), (Some("m"), Some(3)));
    }

    #[test]
    fn a_mistake_is_answered_with_the_right_line() {
        for (line, answer) in [
            ("firesteel job.py", "firesteel run job.py"),
            ("firesteel startt", "did you mean start?"),
            ("firesteel --master m run job.py", "the command comes first"),
            ("firesteel run", "no script is given"),
            ("firesteel run list", "./list"),
            ("firesteel on", "pip"),
            ("firesteel compare a b --detach", "unexpected argument"),
            ("firesteel compare a b --rtol=-1", "0 or more"),
        ] {
            let error = parsed(line).unwrap_err();
            assert!(error.contains(answer), "{line}: {error}");
        }
    }

    #[test]
    fn hints_recommend_its_own_commands() {
        assert_eq!(in_own_words("`submit logs a` or submit list"), "`firesteel logs a` or firesteel list");
        for hint in ["spark-submit list", "submit it again", "bin/submit list"] {
            assert_eq!(in_own_words(hint), hint);
        }
    }
}
