//! Tables that class the options and settings of other systems: followed, without effect, ignored, or unsupported.
//!
//! A rule is a line `SCOPES | CLASS | NOTE`, and indented lines of names. A `*` in a name stands for any
//! text. `name=a,b` lists the values of an ignored or unsupported name that are supported all the same. Letter
//! case does not matter, and the first name that fits counts.

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum KeyClass {
    Followed,
    NoEffect,
    /// It has an effect there and none here, but the rows are right without it. The user is told.
    Ignored,
    Unsupported,
}

#[derive(Debug, Clone)]
pub struct KeyRule {
    scopes: &'static str,
    pub class: KeyClass,
    pub note: &'static str,
    pub pattern: &'static str,
    supported_values: &'static str,
}

#[derive(Debug)]
pub struct KeyTable(Vec<KeyRule>);

impl KeyTable {
    pub fn parse(text: &'static str) -> Self {
        let mut rules = Vec::new();
        let mut heading = [""; 3];

        for line in text.lines().filter(|line| !line.starts_with('#')) {
            if !line.starts_with(' ') {
                let mut cells = line.split(" | ");
                heading = std::array::from_fn(|_| cells.next().unwrap_or_default());
                continue;
            }

            let [scopes, class, note] = heading;
            let class = match class {
                "followed" => KeyClass::Followed,
                "no effect" => KeyClass::NoEffect,
                "ignored" => KeyClass::Ignored,
                _ => KeyClass::Unsupported,
            };
            for name in line.split_whitespace() {
                let (pattern, supported_values) = name.split_once('=').unwrap_or((name, ""));
                rules.push(KeyRule { scopes, class, note, pattern, supported_values });
            }
        }
        Self(rules)
    }

    pub fn rules(&self, scope: &str) -> impl Iterator<Item = &KeyRule> {
        self.0.iter().filter(move |rule| rule.scopes.split(' ').any(|own| own == scope))
    }

    pub fn find(&self, scope: &str, name: &str) -> Option<&KeyRule> {
        self.rules(scope).find(|rule| matches(rule.pattern.as_bytes(), name.as_bytes()))
    }
}

impl KeyRule {
    fn supports(&self, value: &str) -> bool {
        self.supported_values.split(',').any(|own| matches(own.as_bytes(), value.trim().as_bytes()))
    }

    /// The warning for a value that is ignored, about `subject`.
    pub fn warning(&self, subject: &str, value: &str) -> Option<String> {
        let is_ignored = self.class == KeyClass::Ignored && !self.supports(value);
        is_ignored.then(|| format!("{subject} is ignored: {}", self.note))
    }

    /// The error for an unsupported value, about `subject`. It leaves out the value, which may be a secret.
    pub fn refusal(&self, subject: &str, value: &str) -> Option<String> {
        if self.class != KeyClass::Unsupported || self.supports(value) {
            return None;
        }

        let way_out = match self.supported_values {
            "" => "leave it out".to_owned(),
            values => format!("it can only be {}", values.trim_matches(',').replace(',', " or ")),
        };
        Some(format!("{subject} is not supported ({}); {way_out}", self.note))
    }
}

fn matches(pattern: &[u8], text: &[u8]) -> bool {
    match (pattern, text) {
        ([b'*', rest @ ..], _) => (0..=text.len()).any(|skipped| matches(rest, &text[skipped..])),
        ([wanted, rest @ ..], [found, text @ ..]) => {
            wanted.eq_ignore_ascii_case(found) && matches(rest, text)
        }
        _ => pattern.is_empty() && text.is_empty(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_rule_of_a_scope_decides() {
        let table = KeyTable::parse(
            "write | unsupported | branches\n  x.*.branch=main\nread write | no effect | tuning\n  x.*",
        );
        let refusal = |scope, value| table.find(scope, "X.t.Branch").unwrap().refusal("it", value);

        assert_eq!(refusal("write", "trial").unwrap(), "it is not supported (branches); it can only be main");
        assert_eq!(refusal("write", " MAIN"), None);
        assert_eq!(refusal("read", "trial"), None);
        assert!(table.find("read", "y.branch").is_none());
    }
}
