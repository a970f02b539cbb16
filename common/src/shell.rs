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
/// The console adds a last line to a script: this, and the user's tables as JSON. As a comment it leaves the numbers of lines alone, and
/// older drivers pass over it.
pub const CONSOLE_TABLES: &str = "\n-- tables of the console: ";

/// What stands in the place of a script's path where there is none.
pub const COMMAND_LINE: &str = "command line";
pub const STANDARD_INPUT: &str = "stdin";
pub const SHELL: &str = "shell";
