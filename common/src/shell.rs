//! What the two interactive doors, `submit sql` and the pages' console, say to their drivers.
//!
//! The shell and its driver exchange a JSON document per line over a socket, which is the driver's standard input.

use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Request {
    /// Statements; answered by [`Answer::Done`].
    Run(String),
    /// Of the statements that run; without any it means nothing.
    Cancel,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Answer {
    /// A piece of the results.
    Output(String),
    Done {
        error: Option<String>,
        notices: Vec<String>,
        tables: Tables,
    },
}

/// The names of a session's tables, each with those of its columns.
pub type Tables = BTreeMap<String, Vec<String>>;

/// The name of each script from the console.
pub const CONSOLE_SCRIPT: &str = "console.sql";
/// The last line that the console adds to a script. As a comment it leaves the numbers of lines alone.
pub const CONSOLE_MARK: &str = "\n-- tables of the console: []";

/// The script as it was typed, if it comes from the console. Masters of release 0.5 list tables in the brackets.
pub fn typed_in_console(script: &str) -> Option<&str> {
    let (typed, rest) = script.rsplit_once(CONSOLE_MARK.trim_end_matches(']'))?;
    (!rest.contains('\n')).then_some(typed)
}

/// What stands in the place of a script's path where there is none.
pub const COMMAND_LINE: &str = "command line";
pub const STANDARD_INPUT: &str = "stdin";
pub const SHELL: &str = "shell";
