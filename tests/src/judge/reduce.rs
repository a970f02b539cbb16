//! The smallest statement and the smallest tables that two engines still differ about.

use super::compare::{Difference, verdict};
use super::engine::{Engine, Question};
use super::world::{self, Tables, World};
use firesteel_common::settings::{Rule, Rules};
use firesteel_judge::choices::Choices;
use firesteel_judge::shrink::simpler;
use firesteel_judge::tables::{Format, Table};
use firesteel_judge::{Statement, statement};
use std::collections::HashSet;
use std::path::Path;
use std::time::{Duration, Instant};

/// How many smaller statements are tried in one script.
const AT_ONCE: usize = 30;
/// What is written in statements that are looked at and not run.
pub const PLACE: &str = "written";

/// What two engines differ about.
pub struct Case {
    pub choices: Vec<u32>,
    pub statement: Statement,
    pub rules_off: Rules,
    pub difference: Difference,
}

/// What is tried, and how hard.
#[derive(Debug, Clone)]
pub struct Options {
    /// Statements with one of these texts are left out: what is known to differ hides what is not.
    pub without: Vec<String>,
    pub tables: Tables,
    /// For all statements, instead of others for each.
    pub rules_off: Option<Rules>,
    /// Whether `EXPLAIN` is asked which rules change each statement's plan.
    pub counts_rules: bool,
    /// How many times larger small tables are than usual: for memory to be short there has to be something in it.
    pub copies: u32,
    /// How long to make a statement smaller, and then its tables.
    pub shrink: Duration,
}

impl Options {
    pub fn takes(&self, statement: &Statement) -> bool {
        let text = statement.text(PLACE).firesteel;
        !self.without.iter().any(|part| text.contains(part))
    }
}

/// Two engines, one of which is right.
pub struct Pair<'e> {
    pub tested: &'e mut dyn Engine,
    pub right: &'e mut dyn Engine,
    pub options: &'e Options,
}

impl Pair<'_> {
    fn differences(&mut self, questions: &[Question<'_>]) -> Vec<Option<Difference>> {
        let (tested, right) = (self.tested.answer(questions), self.right.answer(questions));
        let answers = tested.iter().zip(&right);
        questions.iter().zip(answers).map(|(q, (t, r))| verdict(q, t, r).difference()).collect()
    }

    /// A smaller statement that shows the same kind of difference, as long as one is found.
    pub fn smaller_statement(&mut self, world: &World, mut case: Case) -> Case {
        let begin = Instant::now();
        let mut tried: HashSet<String> = HashSet::new();
        while begin.elapsed() < self.options.shrink {
            let (_, choices) = statement(Choices::given(&case.choices), &world.tables);
            let (choices, spans) = choices.taken();
            let length = case.statement.text(PLACE).firesteel.len();
            let candidates: Vec<(Vec<u32>, Statement)> = simpler(&choices, &spans)
                .into_iter()
                .map(|choices| {
                    let statement = statement(Choices::given(&choices), &world.tables).0;
                    (choices, statement)
                })
                .filter(|(_, statement)| {
                    let text = statement.text(PLACE).firesteel;
                    text.len() <= length && self.options.takes(statement) && tried.insert(text)
                })
                .collect();
            let mut better = None;
            for candidates in candidates.chunks(AT_ONCE) {
                if begin.elapsed() > self.options.shrink {
                    break;
                }
                let questions: Vec<Question<'_>> = candidates
                    .iter()
                    .map(|(_, statement)| Question { world, statement, rules_off: case.rules_off })
                    .collect();
                let found = self.differences(&questions).into_iter().zip(candidates);
                let same = found.filter_map(|(difference, candidate)| Some((difference?, candidate)));
                better = same
                    .filter(|(difference, _)| difference.kind == case.difference.kind)
                    .min_by_key(|(_, (_, statement))| statement.text(PLACE).firesteel.len());
                if better.is_some() {
                    break;
                }
            }
            let Some((difference, (choices, statement))) = better else { break };
            case = Case { choices: choices.clone(), statement: statement.clone(), difference, ..case };
        }
        case
    }

    /// With as many rules off as can be: those that stay on make the difference.
    pub fn fewer_rules(&mut self, world: &World, case: &mut Case) {
        let begin = Instant::now();
        // All at once first: most differences are not the rules'.
        for more in [Rule::ALL].into_iter().chain(Rule::ALL.chunks(1)) {
            let is_off = |rule: &Rule| more.contains(rule) || case.rules_off.contains(*rule);
            let rules_off: Rules = Rule::ALL.iter().copied().filter(is_off).collect();
            if rules_off == case.rules_off || begin.elapsed() >= self.options.shrink {
                continue;
            }
            let found = self.differences(&[Question { world, statement: &case.statement, rules_off }]);
            if let Some(difference) =
                found.into_iter().flatten().find(|found| found.kind == case.difference.kind)
            {
                (case.rules_off, case.difference) = (rules_off, difference);
            }
        }
    }

    /// Tables with fewer rows, in fewer files, about which the engines still differ. They lie in `dir`.
    pub fn smaller_tables(&mut self, first: &World, case: &mut Case, dir: &Path) -> World {
        let mut best = World { tables: first.tables.clone(), dir: dir.to_owned() };
        let tried = tempfile::tempdir().expect("temporary directory");
        let text = case.statement.text(PLACE).firesteel;
        best.tables.retain(|table| text.contains(&format!(" {} ", table.name)));
        let begin = Instant::now();
        for round in 0.. {
            if begin.elapsed() > self.options.shrink {
                break;
            }
            let worlds: Vec<World> = smaller(&best.tables)
                .into_iter()
                .enumerate()
                .map(|(number, tables)| World { tables, dir: tried.path().join(format!("{round}-{number}")) })
                .collect();
            world::write(&worlds);
            let questions: Vec<Question<'_>> = worlds
                .iter()
                .map(|world| Question { world, statement: &case.statement, rules_off: case.rules_off })
                .collect();
            let found = self.differences(&questions);
            let same = |found: &Option<Difference>| {
                found.as_ref().is_some_and(|difference| difference.kind == case.difference.kind)
            };
            let Some(index) = found.iter().position(same) else { break };
            if let Some(difference) = found.into_iter().nth(index).flatten() {
                case.difference = difference;
            }
            let Some(world) = worlds.into_iter().nth(index) else { break };
            best.tables = world.tables;
        }
        world::write(std::slice::from_ref(&best));
        best
    }
}

/// The tables with one of them made smaller, the boldest first, as many as are tried at once.
fn smaller(tables: &[Table]) -> Vec<Vec<Table>> {
    let mut all: Vec<Vec<Table>> = Vec::new();
    let mut add = |index: usize, change: &dyn Fn(&mut Table)| {
        if all.len() == AT_ONCE {
            return;
        }
        let mut changed = tables.to_vec();
        change(&mut changed[index]);
        if changed != tables {
            all.push(changed);
        }
    };
    for parts in [1, 2, 4, 8, 16, 32] {
        for (index, table) in tables.iter().enumerate() {
            let length = table.rows.len().div_ceil(parts);
            // Single rows only once there are few.
            if table.rows.is_empty() || (length == 1 && parts > 2 * table.rows.len()) {
                continue;
            }
            for part in 0..parts {
                add(index, &|table| {
                    let mut number = 0;
                    table.rows.retain(|_| {
                        number += 1;
                        (number - 1) / length != part
                    });
                });
            }
        }
    }
    for index in 0..tables.len() {
        add(index, &|table| table.files.clear());
        add(index, &|table| table.format = Format::Parquet);
        add(index, &|table| table.row_group = 1000);
        add(index, &|table| table.is_partitioned = false);
        add(index, &|table| table.is_sorted = false);
        add(index, &|table| table.copies = table.copies.div_ceil(2));
    }
    all
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tables_get_smaller_until_nothing_is_left() {
        let mut tables = firesteel_judge::tables::tables(&mut Choices::seeded(3), 2, 30, 1);
        let mut rounds = 0;
        while let Some(next) = smaller(&tables).into_iter().next() {
            tables = next;
            rounds += 1;
            assert!(rounds < 20);
        }
        assert!(tables.iter().all(|table| table.rows.is_empty() && table.files.is_empty()));
    }
}
