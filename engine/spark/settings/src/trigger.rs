//! Which queries depend on a setting.

use crate::any_of;
use std::collections::BTreeSet;
use std::fmt;

/// Something that a query uses: its kind and, for some kinds, a name. `("function", "concat")`, `("join", "")`.
pub type Feature = (&'static str, String);

/// Each kind, with its wording alone and before a name.
const KINDS: [(&str, &str, &str); 22] = [
    ("query", "any relation", ""),
    ("function", "", "the function"),
    ("literal", "", "a literal of type"),
    ("cast", "", "a cast to"),
    ("type", "", "an expression of type"),
    ("column", "", "a column of type"),
    ("read", "a read of files", "a read of"),
    ("write", "a write of files", "a write of"),
    ("statement", "", "the statement"),
    ("table", "a table or view", ""),
    ("python", "a Python UDF", ""),
    ("subquery", "a subquery", ""),
    ("subscript", "a subscript", ""),
    ("join", "a join", "a join that is"),
    ("group", "an aggregation", ""),
    ("grouping-sets", "grouping sets", ""),
    ("having", "HAVING", ""),
    ("sort", "a sort", ""),
    ("with", "WITH", ""),
    ("show", "show()", ""),
    ("set-operation", "a set operation", "the operation"),
    ("pivot", "a pivot", ""),
];

/// `function:lpad|rpad&type:binary read:csv`: one of the triggers, with all of its terms, each with one of its names.
#[derive(Debug)]
pub struct Triggers(Vec<Vec<Term>>);

#[derive(Debug)]
struct Term {
    kind: &'static str,
    wording: &'static str,
    /// None: any feature of the kind.
    names: Vec<&'static str>,
}

impl Triggers {
    pub(crate) fn parse(text: &'static str) -> Option<Self> {
        let trigger = |text: &'static str| text.split('&').map(Term::parse).collect();
        text.split_whitespace().map(trigger).collect::<Option<_>>().map(Self)
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn are_met(&self, used: &BTreeSet<Feature>) -> bool {
        self.0.iter().any(|terms| terms.iter().all(|term| used.iter().any(|feature| term.matches(feature))))
    }
}

impl Term {
    fn parse(text: &'static str) -> Option<Self> {
        let (kind, names) = text.split_once(':').unwrap_or((text, ""));
        let names: Vec<_> = names.split_terminator('|').collect();
        let (_, alone, named) = KINDS.iter().find(|(known, ..)| *known == kind)?;
        let wording = if names.is_empty() { alone } else { named };
        (!wording.is_empty()).then_some(Self { kind, wording, names })
    }

    fn matches(&self, (kind, name): &Feature) -> bool {
        self.kind == *kind && (self.names.is_empty() || self.names.contains(&name.as_str()))
    }
}

impl fmt::Display for Triggers {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let term = |term: &Term| match any_of(term.names.iter().map(|name| format!("`{name}`"))).as_str() {
            "" => term.wording.to_owned(),
            names => format!("{} {names}", term.wording),
        };
        let trigger = |terms: &Vec<Term>| terms.iter().map(term).collect::<Vec<_>>().join(" and ");
        write!(f, "queries with {}", self.0.iter().map(trigger).collect::<Vec<_>>().join(", or with "))
    }
}
