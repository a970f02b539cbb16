//! Columns of text that their owner may have meant otherwise. JSON says itself what is a text and what a number, but not every writer does.

use crate::csv::is_plain_number;
use crate::labels::Labels;
use crate::problem::shown;
use std::collections::BTreeMap;

/// Looks at the members of a file's objects.
#[derive(Debug, Default)]
pub struct Texts {
    members: BTreeMap<String, ColumnSample>,
}

#[derive(Debug, Default)]
struct ColumnSample {
    /// Numbers, true and false.
    others: usize,
    texts: usize,
    /// Texts that are numbers.
    numbers: usize,
    /// The first text that is none, or the first at all.
    first: Option<(u64, String)>,
    labels: Labels,
}

impl Texts {
    pub fn text(&mut self, name: &str, value: &str, line: u64) {
        let seen = self.member(name);
        let is_number = is_plain_number(value);
        if seen.first.is_none() || (!is_number && seen.texts == seen.numbers) {
            seen.first = Some((line, value.to_owned()));
        }
        seen.texts += 1;
        seen.numbers += usize::from(is_number);
        seen.labels.look_at(value, line);
    }

    /// A value that is neither a text nor null.
    pub fn other(&mut self, name: &str) {
        self.member(name).others += 1;
    }

    fn member(&mut self, name: &str) -> &mut ColumnSample {
        self.members.entry(name.to_owned()).or_default()
    }

    /// What the owner should know.
    pub fn notes(&self, file: &str) -> Vec<String> {
        self.members.iter().filter_map(|(name, seen)| seen.note(name, file)).collect()
    }
}

impl ColumnSample {
    fn note(&self, name: &str, file: &str) -> Option<String> {
        let (line, value) = self.first.as_ref()?;
        let because = format!("{file}: {name} is text because of line {line}: '{}'", shown(value));
        match self.numbers == self.texts {
            _ if self.others > 0 => Some(because),
            true => {
                Some(format!("{because} stands in quotes; for numbers declare the columns with their types"))
            }
            false => self.labels.note(name).map(|note| format!("{file}: {note}")),
        }
    }
}
