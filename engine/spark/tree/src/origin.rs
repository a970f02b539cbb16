//! Where a script has built an expression, for the error of a row that fails in it.

use crate::{Expression, Literal};
use std::fmt;
use std::sync::Arc;

/// Deeper parts of an expression are shown as `…`.
const LEVELS_SHOWN: usize = 3;
const ARGUMENTS_SHOWN: usize = 3;

/// A file's name and a line, as in `job.py:12`. It means nothing for the result, so all origins are equal.
#[derive(Clone, Default)]
pub struct Origin(Option<Arc<str>>);

impl Origin {
    pub const UNKNOWN: Self = Self(None);

    /// PySpark sends a path and a line for each frame of the stack, the innermost first.
    pub fn of_call_site(call_site: &str) -> Self {
        let innermost = call_site.lines().next().and_then(|frame| frame.rsplit('/').next());
        Self(innermost.filter(|frame| !frame.is_empty()).map(Arc::from))
    }
}

impl PartialEq for Origin {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

/// Some keys are made of a tree's debug text.
impl fmt::Debug for Origin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Origin")
    }
}

impl Expression {
    /// As in `amount / quantity at job.py:12`, if its origin is known.
    pub fn with_its_line(&self) -> Option<String> {
        let (Self::Function { origin, .. } | Self::Cast { origin, .. }) = self else { return None };
        origin.0.as_ref().map(|line| format!("{} at {line}", self.outline(0)))
    }

    /// Without strings, which may be secrets.
    fn outline(&self, level: usize) -> String {
        let part = |part: &Self| part.outline(level + 1);
        match self {
            Self::Column { parts, .. } => parts.join("."),
            Self::Literal(Literal::Integer(number)) => number.to_string(),
            Self::Literal(Literal::Long(number)) => number.to_string(),
            Self::Literal(Literal::Double(number)) => number.to_string(),
            _ if level >= LEVELS_SHOWN => "…".to_owned(),
            Self::Alias { child, .. } => part(child),
            Self::Cast { child, to, .. } => format!("CAST({} AS {})", part(child), to.sql()),
            Self::Function { name, arguments, .. } => match arguments.as_slice() {
                [left, right] if !name.contains(char::is_alphabetic) => {
                    let infix = format!("{} {name} {}", part(left), part(right));
                    if level == 0 { infix } else { format!("({infix})") }
                }
                _ => {
                    let more = (arguments.len() > ARGUMENTS_SHOWN).then(|| "…".to_owned());
                    let shown = arguments.iter().take(ARGUMENTS_SHOWN).map(part).chain(more);
                    format!("{name}({})", Vec::from_iter(shown).join(", "))
                }
            },
            _ => "…".to_owned(),
        }
    }
}
