//! The optimizer's own rules: which are off for a statement, and which have changed its plan.

use super::engine::{Engine, Question};
use firesteel_common::settings::{EXCLUDED_RULES, InvalidSetting, Property, Rule, Rules};
use std::collections::BTreeMap;

/// Half of all statements run as users run them. A rule may hide another's fault, or rely on another: so each is also the only one
/// that is off, and the only one that is on.
pub fn off(seed: u64, number: u64) -> Rules {
    let chosen =
        |every: u64| Rule::ALL[(seed.wrapping_add(number / every) % Rule::ALL.len() as u64) as usize];
    let is_off = |rule: &Rule| match number % 8 {
        1 | 5 => *rule == chosen(4),
        3 => *rule != chosen(8),
        7 => true,
        _ => false,
    };
    Rule::ALL.iter().copied().filter(is_off).collect()
}

pub fn parse(text: &str) -> Result<Rules, InvalidSetting> {
    EXCLUDED_RULES.value(&Property::of(EXCLUDED_RULES.about.name, text))
}

/// As [`parse`] reads it.
pub fn text(rules: Rules) -> String {
    if Rule::ALL.iter().all(|rule| rules.contains(*rule)) { "all".to_owned() } else { rules.to_string() }
}

/// The statement that switches these off, and all others on.
pub fn set(off: Rules) -> String {
    format!("SET {} = {};\n", EXCLUDED_RULES.about.name, text(off))
}

/// In how many plans of these statements each rule has a part.
pub fn count<'a>(
    engine: &mut dyn Engine,
    questions: impl Iterator<Item = Question<'a>>,
) -> BTreeMap<String, u64> {
    let explained: Vec<_> = questions.map(|question| (question, question.statement.explained())).collect();
    let questions: Vec<_> =
        explained.iter().map(|(question, statement)| Question { statement, ..*question }).collect();
    let mut counts = BTreeMap::new();
    for plan in engine.answer(&questions).into_iter().flatten() {
        for rule in named_in(&plan.rows.concat().join("\n")) {
            *counts.entry(rule.to_owned()).or_default() += 1;
        }
    }
    counts
}

fn named_in(plan: &str) -> impl Iterator<Item = &str> {
    plan.lines().filter_map(|line| line.strip_prefix("rules: ")).flat_map(|names| names.split(", "))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_rule_is_the_only_one_off_and_the_only_one_on() {
        let all: Vec<Rules> = (0..8 * Rule::ALL.len() as u64).map(|number| off(5, number)).collect();
        for rule in Rule::ALL {
            assert!(all.contains(&parse(rule.name()).unwrap()));
            assert!(all.contains(&Rule::ALL.iter().copied().filter(|other| other != rule).collect()));
        }
        assert!(all.contains(&parse("none").unwrap()) && all.contains(&parse("all").unwrap()));
    }
}
