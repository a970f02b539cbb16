//! SQL that is in no file: `-e`, standard input, and the shell.

use crate::application::{Application, Work, read_script};
use crate::cli::Submission;
use crate::exit::Failure;
use firesteel_common::shell::{COMMAND_LINE, SHELL, STANDARD_INPUT};
use std::io::IsTerminal;
use std::path::Path;

const NAME_CHARS_MAX: usize = 60;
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

/// The beginning of a typed statement. Everybody sees names, so it ends before any string but a path, which could be a secret.
pub fn default_name(application: &Application) -> Option<String> {
    let Work::Script { text } = &application.work else { return None };
    if application.resource != COMMAND_LINE {
        return None;
    }
    let (text, mut words) = (firesteel_common::redacted(text), Vec::<&str>::new());
    for word in text.split_whitespace().take(NAME_CHARS_MAX) {
        let is_path = words.last().is_some_and(|last| last.eq_ignore_ascii_case("from"));
        if !is_path && (word.contains(['\'', '"', '$']) || word.eq_ignore_ascii_case("set")) {
            words.push("…");
            break;
        }
        words.push(word);
    }
    let name = crate::display::shorten(&crate::display::one_line(&words.join(" ")), NAME_CHARS_MAX);
    Some(name).filter(|name| !name.is_empty() && name != "…")
}

fn is_statement(text: &str) -> bool {
    text.trim_start()
        .split_once(char::is_whitespace)
        .is_some_and(|(first, _)| FIRST_WORDS.contains(&first.to_lowercase().as_str()))
        && !text.ends_with(".sql")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_default_name_ends_before_what_could_be_a_secret() {
        let name = |text: &str| {
            let work = Work::Script { text: text.to_owned() };
            default_name(&Application { path: Default::default(), resource: COMMAND_LINE.to_owned(), work })
        };
        assert_eq!(name("SELECT a\n  FROM 'sales.csv'").unwrap(), "SELECT a FROM 'sales.csv'");
        assert_eq!(name("SELECT * FROM t WHERE pin = '1234'").unwrap(), "SELECT * FROM t WHERE pin = …");
        assert_eq!(name("SET a.key = 1234; SELECT 1"), None);
        assert!(!name("FROM 's3://me:hunter2@b/t'").unwrap().contains("hunter2"));
    }
}
