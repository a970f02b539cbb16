//! A fault as users of Spark know it: a condition with parameters, which scripts compare and clients turn into exceptions.

use std::collections::BTreeMap;
use std::fmt;

/// One fault. `name` and `state` are Spark's, so that `getCondition()` and `getSqlState()` give what scripts expect; the sentence is ours.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub struct Condition {
    /// For example `UNRESOLVED_COLUMN.WITH_SUGGESTION`.
    pub name: String,
    /// Five characters, for example `42703`.
    pub state: &'static str,
    pub parameters: BTreeMap<String, String>,
    /// One sentence, and a way out where there is one.
    pub message: String,
    /// The exception that the client raises, where the condition alone does not say it.
    pub class: Option<&'static str>,
    /// Where in a text it is: what follows the state, with the text and a caret below it.
    pub place: Box<str>,
}

impl Condition {
    pub fn new(name: impl Into<String>, state: &'static str, message: impl Into<String>) -> Self {
        Self {
            name: name.into(),
            state,
            parameters: BTreeMap::new(),
            message: message.into(),
            class: None,
            place: Box::default(),
        }
    }

    /// What we do not offer, named, with the nearest that exists.
    pub fn unsupported(what: impl Into<String>) -> Self {
        let what = what.into();
        Self::new("UNSUPPORTED_FEATURE", "0A000", format!("{what} is not supported here"))
            .with("feature", what)
            .raised_as("java.lang.UnsupportedOperationException")
    }

    /// Names the nearest that exists.
    #[must_use]
    pub fn instead(mut self, nearest: &str) -> Self {
        self.message = format!("{}; there is {nearest}", self.message);
        self
    }

    #[must_use]
    pub fn with(mut self, parameter: &str, value: impl Into<String>) -> Self {
        self.parameters.insert(parameter.to_owned(), value.into());
        self
    }

    /// The first place that is given counts: it is the nearest.
    #[must_use]
    pub fn at(mut self, place: &str) -> Self {
        if self.place.is_empty() {
            self.place = place.into();
        }
        self
    }

    #[must_use]
    pub fn raised_as(mut self, class: &'static str) -> Self {
        self.class = Some(class);
        self
    }
}

impl fmt::Display for Condition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let end = if self.message.ends_with(['.', '!', '?']) { "" } else { "." };
        write!(f, "[{}] {}{end} SQLSTATE: {}{}", self.name, self.message, self.state, self.place)
    }
}
