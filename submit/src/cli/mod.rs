//! The command line: names and shapes only. What the values mean together is decided in `settings`.

mod commands;
mod name_defaults;
mod submission;
mod syncs;
mod values;

pub use commands::{
    Command, ConfigCommand, ListFormat, MastersCommand, QueuesCommand, StandingCommand, UsageByArg,
    UsageFormat, WorkersCommand,
};
pub use name_defaults::{ClusterMode, DefaultMaster, NameDefaults};
pub use submission::{DeployModeArg, OwnModule, ResultFormat, Submission, is_built_in};
pub use syncs::{SourceCommand, SyncCommand};

use clap::parser::ValueSource;
use clap::{Args, CommandFactory, FromArgMatches, Parser, ValueEnum};
use std::ffi::OsString;
use std::path::PathBuf;

const EXIT_CODES: &str = "\
Exit codes: 0 success, 1 application failed, 2 usage, 3 master unreachable or unauthorised, 4 unschedulable, 5 killed, \
124 timeout, 130 interrupted.

Options must stand before the script or program; what follows is the program's. Either needs a path if it is named like a \
command: submit ./list

A program is any executable file that is not called .sql. It runs in a private directory with its --files, finds its \
application in FIRESTEEL_APPLICATION_ID, FIRESTEEL_MASTER and the descriptor FIRESTEEL_LAUNCH_FD, and its exit code is \
submit's: 128 and the number of a signal that ended it. Where that is one of the codes above, submit says on standard error \
\"the program exited with code N\", and `submit status ID -o json` has it as exit_code; without that it is submit's own.";

/// Submits PySpark scripts, SQL scripts and programs to a Firesteel cluster and looks after them.
#[derive(Debug, Parser)]
#[command(
    name = "submit",
    version,
    after_help = EXIT_CODES,
    override_usage = "submit [OPTIONS] SCRIPT.sql\n       submit [OPTIONS] -e \"SELECT …\" | - (standard input) | sql (a shell)\n       submit [OPTIONS] SCRIPT.py [ARGS]… | shell (PySpark's)\n       submit [OPTIONS] PROGRAM [ARGS]…\n       submit [OPTIONS] list | status ID | why ID | logs ID | result ID | wait ID… | kill ID… | hold ID… | resume ID…\n       submit [OPTIONS] usage | prices | queues | standing | workers | masters | ui [ID] | history DIR\n       submit [OPTIONS] doctor | config list | config show | completion SHELL | man | spark-commands\n       submit [OPTIONS] thrift-server | livy-server",
    subcommand_help_heading = "Commands",
    disable_help_subcommand = true,
    args_override_self = true,
    max_term_width = 110
)]
pub struct Cli {
    #[command(flatten)]
    pub common: Common,
    #[command(flatten)]
    pub submission: Submission,
    #[command(subcommand)]
    pub command: Option<Command>,
}

/// What every command takes.
#[derive(Debug, Clone, Args)]
pub struct Common {
    /// Master URL: firesteel://HOST:PORT[,HOST:PORT…], yarn, k8s://HOST:PORT, or local[N] to run without a cluster [env: FIRESTEEL_MASTER]
    #[arg(long, global = true, value_name = "URL")]
    pub master: Option<String>,
    /// key=value (or key value) lines with settings
    #[arg(long, global = true, value_name = "FILE")]
    pub properties_file: Option<PathBuf>,
    /// The directory with your token for a cluster with security, or none
    /// [default: ~/.config/firesteel/security if it is there] [env: FIRESTEEL_SECURITY_DIR]
    #[arg(long, global = true, value_name = "DIR")]
    pub security_dir: Option<String>,
    /// Say nothing but the result and errors
    #[arg(short, long, global = true, conflicts_with = "verbose")]
    pub quiet: bool,
    /// Show the settings used, and what the driver writes to its standard error
    #[arg(short, long, global = true)]
    pub verbose: bool,
    /// When to use colour; NO_COLOR is respected, too
    #[arg(long, global = true, value_name = "WHEN", default_value = "auto")]
    pub color: ColorWhen,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum ColorWhen {
    Auto,
    Always,
    Never,
}

/// The names of the commands, for suggestions.
pub fn commands() -> Vec<String> {
    Cli::command().get_subcommands().map(|command| command.get_name().to_owned()).collect()
}

/// Parses the command line; `--kill` and `--status` come back as the commands they stand for.
///
/// # Errors
/// clap's own, which print themselves (help and version are among them).
pub fn parse(args: impl IntoIterator<Item = OsString>) -> Result<Cli, clap::Error> {
    parse_with(Cli::command(), args.into_iter().collect())
}

/// As [`parse`], with a definition whose names and help may have been changed.
pub fn parse_with(definition: clap::Command, mut args: Vec<OsString>) -> Result<Cli, clap::Error> {
    let command = definition.color(clap_color(&args));
    let matches = command.clone().try_get_matches_from(&args)?;
    let mut cli = Cli::from_arg_matches(&matches)?;
    // The shells take a submission's options, also behind their names. A program of such a name is still submitted.
    let words = &cli.submission.words;
    if let Some(name @ ("sql" | "shell")) = words.first().and_then(|word| word.to_str())
        && !std::path::Path::new(name).is_file()
    {
        let is_sql = name == "sql";
        args.remove(args.len() - words.len());
        cli = parse_with(command, args)?;
        (cli.submission.shell, cli.submission.python_shell) = (is_sql, !is_sql);
        return Ok(cli);
    }
    if let Some(sub) = cli.command.as_ref().filter(|sub| !matches!(sub, Command::Config { .. })) {
        // clap lets an option of the submission stand before a command; it would do nothing there.
        let common = ["master", "properties_file", "security_dir", "quiet", "verbose", "color"];
        let stray = matches.ids().map(clap::Id::as_str).find(|id| {
            !common.contains(id)
                && command.get_arguments().any(|arg| arg.get_id() == id)
                && matches.value_source(id) == Some(ValueSource::CommandLine)
        });
        if let Some(id) = stray {
            let message = format!(
                "--{} is an option of a submission; `{} {}` does not take it there",
                id.replace('_', "-"),
                command.get_name(),
                sub.name()
            );
            return Err(command.clone().error(clap::error::ErrorKind::ArgumentConflict, message));
        }
    }
    // Not said to clap as a conflict: that would include the options that every command takes.
    if let Some(Command::Masters { output: Some(_), action: Some(_) }) = &cli.command {
        let message = "--output is for the list of the masters; a change of them has no format";
        return Err(command.clone().error(clap::error::ErrorKind::ArgumentConflict, message));
    }
    if let Some(Command::Workers { output: Some(_), action: Some(_) }) = &cli.command {
        let message = "--output is for the list of the workers; a change of one has no format";
        return Err(command.clone().error(clap::error::ErrorKind::ArgumentConflict, message));
    }
    if let Some(id) = cli.submission.kill.take() {
        cli.command = Some(Command::Kill { ids: vec![id], yes: false });
    } else if let Some(id) = cli.submission.status.take() {
        let output = match cli.submission.output {
            None | Some(ResultFormat::Table) => ListFormat::Table,
            Some(ResultFormat::Json) => ListFormat::Json,
            Some(ResultFormat::Csv) => {
                return Err(command
                    .clone()
                    .error(clap::error::ErrorKind::InvalidValue, "a status is a table or json"));
            }
        };
        cli.command = Some(Command::Status { id, output, watch: false });
    }
    Ok(cli)
}

/// clap colours its own errors before `--color` has been parsed, so the option is looked for by hand.
fn clap_color(args: &[OsString]) -> clap::ColorChoice {
    let mut words = args.iter().map(|word| word.to_string_lossy());
    let mut when = None;
    while let Some(word) = words.next() {
        if let Some(value) = word.strip_prefix("--color=") {
            when = Some(value.to_owned());
        } else if word == "--color" {
            when = words.next().map(|value| value.into_owned());
        }
    }
    match when.as_deref() {
        Some("never") => clap::ColorChoice::Never,
        Some("always") => clap::ColorChoice::Always,
        _ => clap::ColorChoice::Auto,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn cli(line: &str) -> Result<Cli, String> {
        parse(line.split_whitespace().map(OsString::from)).map_err(|error| error.to_string())
    }

    #[test]
    fn the_definition_is_consistent() {
        Cli::command().debug_assert();
    }

    #[test]
    fn options_after_the_script_belong_to_the_application() {
        let cli = cli("submit --master m -q x.sql --master other list").unwrap();
        assert!(cli.command.is_none());
        assert_eq!(cli.common.master.as_deref(), Some("m"));
        assert_eq!(cli.submission.words, ["x.sql", "--master", "other", "list"]);
    }

    #[test]
    fn a_programs_arguments_are_left_alone() {
        let cli = cli("submit --files a,b --files c ./job -- --files d -x --").unwrap();
        assert_eq!(cli.submission.words, ["./job", "--", "--files", "d", "-x", "--"]);
        assert_eq!(cli.submission.files, ["a", "b", "c"].map(PathBuf::from));
        let cli = super::parse(["submit", "--", "--odd", "-x"].map(OsString::from)).unwrap();
        assert_eq!(cli.submission.words, ["--odd", "-x"]);
    }

    #[test]
    fn a_script_named_like_a_command_needs_a_path() {
        assert!(matches!(cli("submit list").unwrap().command, Some(Command::List { .. })));
        assert_eq!(cli("submit ./list").unwrap().submission.words, ["./list"]);
    }

    #[test]
    fn common_options_stand_before_or_after_a_command() {
        for line in ["submit --master m status x", "submit status x --master m"] {
            let cli = cli(line).unwrap();
            assert_eq!(cli.common.master.as_deref(), Some("m"), "{line}");
            assert!(matches!(cli.command, Some(Command::Status { .. })), "{line}");
        }
        // All of them, those that come later too.
        for option in ["--master m", "--properties-file f", "--security-dir d", "--color never", "-q", "-v"] {
            assert!(cli(&format!("submit {option} list")).is_ok(), "{option}");
            assert!(cli(&format!("submit list {option}")).is_ok(), "{option}");
        }
    }

    /// Scripts put their own flags before those that they are given.
    #[test]
    fn the_last_of_a_repeated_option_counts() {
        let cli = cli("submit --master a --executor-memory 1g -q --conf a=1 --executor-memory 2g -q --conf a=2 --master b --supervise --supervise x.sql").unwrap();
        assert_eq!(cli.common.master.as_deref(), Some("b"));
        assert_eq!(cli.submission.executor_memory, "2g".parse().ok());
        assert_eq!(cli.submission.conf, ["a=1", "a=2"], "settings of all are looked at");
        assert!(cli.common.quiet && cli.submission.supervise);
        for line in ["submit --master a list --master b", "submit --master a list --master c --master b"] {
            assert_eq!(super::tests::cli(line).unwrap().common.master.as_deref(), Some("b"), "{line}");
        }
        let again = super::tests::cli("submit logs x --tail 1 --tail 2 -f -f").unwrap();
        assert!(matches!(again.command, Some(Command::Logs { tail: Some(2), follow: true, .. })));
    }

    #[test]
    fn options_that_would_do_nothing_are_refused() {
        let error = cli("submit --num-executors 3 list").unwrap_err();
        assert!(error.contains("--num-executors is an option of a submission"), "{error}");
        assert!(cli("submit --num-executors 3 --total-executor-cores 3 x.sql").is_err());
        assert!(cli("submit --files a,b list").unwrap_err().contains("--files is an option"));
        assert!(cli("submit kill").is_err());
        assert!(
            matches!(cli("submit hold a b").unwrap().command, Some(Command::Hold { ids }) if ids == ["a", "b"])
        );
        assert!(cli("submit resume").is_err() && cli("submit usage --by moon").is_err());
        assert!(cli("submit -q -v x.sql").is_err());
    }

    #[test]
    fn spark_spellings_of_kill_and_status_work() {
        assert!(
            matches!(cli("submit --kill a").unwrap().command, Some(Command::Kill { ids, .. }) if ids == ["a"])
        );
        assert!(
            matches!(cli("submit --status a").unwrap().command, Some(Command::Status { id, .. }) if id == "a")
        );
        assert!(cli("submit --status a x.sql").is_err());
        assert!(matches!(
            cli("submit --status a -o json").unwrap().command,
            Some(Command::Status { output: ListFormat::Json, .. })
        ));
        assert!(cli("submit --status a -o csv").is_err());
    }

    #[test]
    fn masters_are_listed_or_changed() {
        let action = |line: &str| match cli(line).unwrap().command {
            Some(Command::Masters { action, .. }) => action,
            other => panic!("{other:?}"),
        };
        assert!(action("submit masters -o json").is_none());
        assert!(
            matches!(action("submit masters remove ab --yes"), Some(MastersCommand::Remove { id, yes: true }) if id == "ab")
        );
        assert!(matches!(action("submit masters transfer"), Some(MastersCommand::Transfer { id: None })));
        assert!(matches!(action("submit masters --master m -q snapshot"), Some(MastersCommand::Snapshot)));
        assert!(matches!(action("submit --master m masters add a"), Some(MastersCommand::Add { .. })));
        assert!(cli("submit masters -o json snapshot").unwrap_err().contains("--output is for the list"));
        assert!(cli("submit masters add").is_err());
    }

    #[test]
    fn a_misspelt_option_is_answered_with_the_right_one() {
        let error = cli("submit --excutor-memory 2g x.sql").unwrap_err();
        assert!(error.contains("--executor-memory"), "{error}");
    }
}
