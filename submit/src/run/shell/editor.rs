//! The shell's prompt, on a thread of its own: reading a line blocks.

use super::completion::Completion;
use super::statements::{Typed, classify, holds_a_secret};
use firesteel_common::shell::Tables;
use rustix::termios::{OptionalActions, Termios, tcgetattr, tcsetattr};
use rustyline::error::ReadlineError;
use rustyline::history::FileHistory;
use rustyline::{Behavior, CompletionType, Config};
use std::io::{self, Write};
use std::path::Path;

/// In the home directory.
const HISTORY_FILE: &str = ".firesteel/sql-history";
const HISTORY_MAX: usize = 2000;
const HELP: &str = "\
SELECT * FROM 'sales.csv' LIMIT 10;           files are tables; so are 'data/' and 'data/*.parquet'
DESCRIBE 'sales.csv';                         columns and their types
CREATE TEMP VIEW sales AS FROM 'sales.csv';   a name that stays until you leave
SHOW TABLES;

Tab completes tables, columns and files. Up and Ctrl-R find earlier statements.
Ctrl-C cancels a statement. Ctrl-D or quit leaves.";

type Lines = rustyline::Editor<Completion, FileHistory>;

pub struct Editor {
    prompts: std::sync::mpsc::Sender<Tables>,
    typed: tokio::sync::mpsc::UnboundedReceiver<String>,
    /// The terminal's modes before the first prompt.
    modes: Termios,
}

impl Editor {
    pub fn start() -> io::Result<Self> {
        let modes = tcgetattr(io::stdin())?;
        let config = Config::builder()
            .behavior(Behavior::PreferTerm)
            .completion_type(CompletionType::List)
            .max_history_size(HISTORY_MAX);
        let mut lines =
            config.and_then(|config| Lines::with_config(config.build())).map_err(io::Error::other)?;
        let history = std::env::home_dir().map(|home| home.join(HISTORY_FILE));
        // The shell works without a history, too.
        if let Some(history) = &history {
            drop(history.parent().map(std::fs::create_dir_all));
            drop(lines.load_history(history));
        }
        let ((prompts, asked), (sender, typed)) =
            (std::sync::mpsc::channel(), tokio::sync::mpsc::unbounded_channel());
        std::thread::spawn(move || {
            asked.into_iter().try_for_each(|tables| {
                lines.set_helper(Some(Completion(tables)));
                sender.send(read(&mut lines, history.as_deref())?).ok()
            })
        });
        Ok(Self { prompts, typed, modes })
    }

    /// Asks for the next statement.
    pub fn prompt(&self, tables: Tables) {
        drop(self.prompts.send(tables));
    }

    /// `None` when the user leaves.
    pub async fn typed(&mut self) -> Option<String> {
        self.typed.recv().await
    }
}

impl Drop for Editor {
    /// The application may end while the prompt has the terminal in raw mode.
    fn drop(&mut self) {
        let _ = tcsetattr(io::stdin(), OptionalActions::Now, &self.modes);
    }
}

fn read(lines: &mut Lines, history: Option<&Path>) -> Option<String> {
    let mut text = String::new();
    loop {
        match lines.readline(if text.is_empty() { "sql> " } else { "  -> " }) {
            Ok(line) => text += &line,
            Err(ReadlineError::Interrupted) => text.clear(),
            Err(_) => return None,
        }
        match classify(&text) {
            Typed::Nothing => text.clear(),
            Typed::Unfinished => text.push('\n'),
            Typed::Quit => return None,
            Typed::Help => {
                drop(writeln!(io::stderr(), "{HELP}"));
                text.clear();
            }
            Typed::Statements => break,
        }
    }
    if !holds_a_secret(&text) {
        drop(lines.add_history_entry(&text));
        drop(history.map(|history| lines.append_history(history)));
    }
    Some(text)
}
