//! What Tab offers: files inside of single quotes; tables after FROM; elsewhere columns, tables and keywords.

use firesteel_common::shell::Tables;
use rustyline::completion::{Completer, FilenameCompleter};
use std::collections::BTreeSet;

const KEYWORDS: &str = "ANALYZE BETWEEN CACHE CREATE DESCRIBE DISTINCT DROP EXPLAIN EXTERNAL FROM GROUP HAVING INSERT INTERVAL JOIN \
    LIMIT LOCATION ORDER PARQUET PARTITION SELECT SHOW STORED TABLE UNION VALUES VIEW WHERE WITH";

pub struct Completion(pub Tables);

impl Completion {
    /// Where the word before the cursor begins, and what it may become.
    fn words(&self, line: &str, cursor: usize) -> (usize, Vec<String>) {
        let is_part = |c: char| c.is_alphanumeric() || c == '_';
        let before = line[..cursor].trim_end_matches(is_part);
        let begun = line[before.len()..cursor].to_lowercase();
        let last = before.split_whitespace().next_back().unwrap_or_default().to_uppercase();
        let mut names: Vec<&String> = self.0.keys().filter(|_| !before.ends_with('.')).collect();
        if !["FROM", "JOIN", "DESCRIBE", "TABLE", "INTO"].contains(&last.as_str()) {
            // The tables that the line names narrow the columns down.
            let is_named =
                |table: &str| line.split(|c| !is_part(c)).any(|word| word.eq_ignore_ascii_case(table));
            let names_any = self.0.keys().any(|table| is_named(table));
            names.extend(
                self.0
                    .iter()
                    .filter(|(table, _)| !names_any || is_named(table))
                    .flat_map(|(_, columns)| columns),
            );
        }
        let fits = |word: &str| word.to_lowercase().starts_with(&begun) && !word.contains(char::is_control);
        let written = |name: &String| match name.chars().all(|c| is_part(c) && !c.is_uppercase()) {
            true => name.clone(),
            false => format!("`{}`", name.replace('`', "``")),
        };
        let mut found: BTreeSet<String> = names.into_iter().filter(|name| fits(name)).map(written).collect();
        if found.is_empty() {
            found.extend(KEYWORDS.split_whitespace().filter(|word| fits(word)).map(str::to_owned));
        }
        (before.len(), found.into_iter().collect())
    }
}

impl Completer for Completion {
    type Candidate = String;

    fn complete(
        &self,
        line: &str,
        cursor: usize,
        _: &rustyline::Context<'_>,
    ) -> rustyline::Result<(usize, Vec<String>)> {
        if line[..cursor].matches('\'').count().is_multiple_of(2) {
            return Ok(self.words(line, cursor));
        }
        let (start, files) = FilenameCompleter::new().complete_path(line, cursor)?;
        Ok((start, files.into_iter().map(|file| file.replacement).collect()))
    }
}

impl rustyline::hint::Hinter for Completion {
    type Hint = String;
}

impl rustyline::highlight::Highlighter for Completion {}

impl rustyline::validate::Validator for Completion {}

impl rustyline::Helper for Completion {}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_place_in_the_statement_decides_what_is_offered() {
        let table = |name: &str, columns: [&str; 2]| (name.to_owned(), columns.map(str::to_owned).to_vec());
        let known =
            Completion([table("sales", ["region", "Sum due"]), table("regions", ["rank", "seat"])].into());
        let offered = |line: &str| known.words(line, line.len()).1;
        assert_eq!(offered("SELECT 1 FROM r"), ["regions"]);
        assert_eq!(offered("SELECT r"), ["rank", "region", "regions"]);
        assert_eq!(offered("FROM sales WHERE sales.s"), ["`Sum due`"]);
        assert_eq!(offered("sel"), ["SELECT"]);
    }
}
