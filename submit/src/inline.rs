//! SQL that is in no file: `-e`, standard input, and the shell.

use crate::application::{Application, Work, read_script};
use crate::cli::Submission;
use crate::exit::Failure;
use firesteel_common::shell::{COMMAND_LINE, SHELL, STANDARD_INPUT};
use std::io::IsTerminal;
use std::path::Path;

const FIRST_WORDS: [&str; 9] =
    ["select", "with", "from", "values", "create", "copy", "show", "describe", "explain"];

/// `None` if the command line names a file.
pub fn of(flags: &Submission) -> Result<Option<Application>, Failure> {
    let word = flags.words.first().and_then(|word| word.to_str()).unwrap_or_default();
    let typed = flags
        .execute
        .as_deref()
        .or(Some(word).filter(|word| is_statement(word) && !Path::new(word).exists()));
    let is_piped = matches!(word, "-" | "/dev/stdin");
    if typed.is_none() && !is_piped && !flags.shell {
        return Ok(None);
    }
    if let Some(more) = flags.words.get(usize::from(typed.is_some() || is_piped)) {
        return Err(Failure::usage(format!("statements take no arguments, but {more:?} is given"))
            .hint("submit [OPTIONS] -e \"SELECT …\""));
    }
    if let Some(flag) = crate::pyspark::flag_for_scripts(flags).or(flags.files.first().map(|_| "--files")) {
        return Err(Failure::usage(format!("{flag} is not for SQL"))
            .hint("a statement names its files: FROM 'sales.csv'"));
    }
    let (resource, work) = match typed {
        Some(text) => (COMMAND_LINE, read_script(text.as_bytes(), "the statement")?),
        None if !is_piped && std::io::stdin().is_terminal() => (SHELL, Work::Shell),
        None => (STANDARD_INPUT, read_script(std::io::stdin(), "standard input")?),
    };
    Ok(Some(Application { path: Default::default(), resource: resource.to_owned(), work }))
}

fn is_statement(text: &str) -> bool {
    text.trim_start()
        .split_once(char::is_whitespace)
        .is_some_and(|(first, _)| FIRST_WORDS.contains(&first.to_lowercase().as_str()))
        && !text.ends_with(".sql")
}
