//! A seed: its tables, its statements, and what comes of them.

use super::compare::{Difference, Kind, Verdict, essence, is_overflow, verdict};
use super::duckdb::DuckDb;
use super::engine::{Engine, OneProcess, Question};
use super::ledger::{Count, Seed};
use super::reduce::{Case, Options, Pair};
use super::rules;
use super::world::World;
use crate::statements::Outcome;
use firesteel_common::settings::Rules;
use firesteel_judge::choices::Choices;
use firesteel_judge::{Statement, statement};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write;
use std::ops::Range;
use std::path::Path;

/// Who answers the same questions.
pub struct Panel<'c> {
    pub reference: OneProcess,
    pub others: Vec<Other<'c>>,
    pub options: Options,
}

/// Who is compared with the reference.
pub enum Other<'c> {
    /// It is right about the reference.
    Right(DuckDb),
    /// The reference is right about it.
    Tested(Box<dyn Engine + 'c>),
}

struct Tried {
    number: u64,
    statement: Statement,
    choices: Vec<u32>,
    rules_off: Rules,
}

/// The choices of a statement: the same for everybody who asks for this seed and number.
pub fn choices(seed: u64, number: u64) -> Choices {
    Choices::seeded(seed.wrapping_mul(1_000_003).wrapping_add(number + 1))
}

impl Panel<'_> {
    /// The names of all who are tested.
    pub fn tested(&mut self) -> Vec<String> {
        (0..self.others.len()).map(|other| self.pair(other).tested.name()).collect()
    }

    /// Runs statements of these numbers over the tables of a seed. What differs is made smaller and kept below `dir`, but for
    /// errors that are `known`.
    pub fn try_seed(&mut self, seed: u64, numbers: Range<u64>, known: &BTreeSet<String>, dir: &Path) -> Seed {
        let place = tempfile::tempdir().expect("temporary directory");
        let world = World::of(seed, self.options.tables, self.options.copies, place.path());
        let tried = numbers.clone().map(|number| {
            let (statement, choices) = statement(choices(seed, number), &world.tables);
            let rules_off = self.options.rules_off.unwrap_or_else(|| rules::off(seed, number));
            Tried { number, statement, choices: choices.taken().0, rules_off }
        });
        let tried: Vec<Tried> = tried.filter(|tried| self.options.takes(&tried.statement)).collect();
        let questions: Vec<Question<'_>> = tried
            .iter()
            .map(|tried| Question { world: &world, statement: &tried.statement, rules_off: tried.rules_off })
            .collect();

        let mut result = Seed { seed, numbers, ..Seed::default() };
        let mut different: Vec<(usize, &Tried, Difference)> = Vec::new();
        let verdicts = self.verdicts(&questions);
        result.changed = self.changed_plans(&questions, &verdicts);
        for (other, verdicts) in verdicts.into_iter().enumerate() {
            let (name, mut count) = (self.pair(other).tested.name(), Count::default());
            for ((tried, question), verdict) in tried.iter().zip(&questions).zip(verdicts) {
                count.add(&verdict);
                if let Some(difference) = verdict.difference() {
                    let (number, rules_off) =
                        (tried.number, rules::text(self.pair(other).tested.rules_off(question)));
                    println!(
                        "seed {seed}, statement {number}, {name}, rules off: {rules_off}: {:?}",
                        difference.kind
                    );
                    different.push((other, tried, difference));
                }
            }
            result.counts.insert(name, count);
        }
        // Of a statement that has other rows in several modes, one is enough.
        let mut explained = BTreeSet::new();
        for (other, tried, difference) in different {
            let is_new = match &difference.kind {
                Kind::Rows => explained.insert(tried.number),
                Kind::Fails(error) => result.errors.insert(error.clone()) && !known.contains(error),
            };
            if is_new {
                let (statement, choices) = (tried.statement.clone(), tried.choices.clone());
                let case = Case { choices, statement, rules_off: tried.rules_off, difference };
                let script = self.pair(other).explain(seed, tried.number, case, &world, dir);
                result.findings.push(script);
            }
        }
        result
    }

    /// Has everybody answer once: a verdict on each question, for each of the others.
    fn verdicts(&mut self, questions: &[Question<'_>]) -> Vec<Vec<Verdict>> {
        let known = self.reference.answer(questions);
        let is_asked = |question: &Question<'_>, known: &Outcome| {
            known.as_ref().err().is_none_or(|error| question.statement.must_fail_alike && is_overflow(error))
        };
        let answered = questions.iter().zip(&known).filter(|(question, known)| is_asked(question, known));
        let asked: Vec<Question<'_>> = answered.map(|(question, _)| *question).collect();
        let mut verdicts = Vec::new();
        for other in &mut self.others {
            let pairs = questions.iter().zip(&known);
            verdicts.push(match other {
                Other::Right(duckdb) => {
                    let right = duckdb.answer(questions);
                    pairs
                        .zip(&right)
                        .map(|((question, tested), right)| verdict(question, tested, right))
                        .collect()
                }
                Other::Tested(mode) => {
                    let mut answers = mode.answer(&asked).into_iter();
                    let one = |(question, right): (&Question<'_>, &Outcome)| match right {
                        Err(error) if !is_asked(question, right) => Verdict::Nothing(essence(error)),
                        _ => verdict(question, &answers.next().expect("an answer to each question"), right),
                    };
                    pairs.map(one).collect()
                }
            });
        }
        verdicts
    }

    /// For how many statements each rule has changed the plan, of those that the last who is tested has got right.
    fn changed_plans(
        &mut self,
        questions: &[Question<'_>],
        verdicts: &[Vec<Verdict>],
    ) -> BTreeMap<String, u64> {
        match (self.others.last_mut(), verdicts.last()) {
            (Some(Other::Tested(tested)), Some(verdicts)) if self.options.counts_rules => {
                let right =
                    questions.iter().zip(verdicts).filter(|(_, verdict)| matches!(verdict, Verdict::Same(_)));
                rules::count(tested.as_mut(), right.map(|(question, _)| *question))
            }
            _ => BTreeMap::new(),
        }
    }

    fn pair(&mut self, other: usize) -> Pair<'_> {
        let options = &self.options;
        match &mut self.others[other] {
            Other::Right(duckdb) => Pair { tested: &mut self.reference, right: duckdb, options },
            Other::Tested(mode) => Pair { tested: mode.as_mut(), right: &mut self.reference, options },
        }
    }
}

impl Pair<'_> {
    /// The case made small, as a script that shows it.
    fn explain(&mut self, seed: u64, number: u64, mut case: Case, world: &World, dir: &Path) -> String {
        let (tested, right) = (self.tested.name(), self.right.name());
        let dir = dir.join(format!("found-{seed}-{number}-{}", tested.replace(' ', "-")));
        case = self.smaller_statement(world, case);
        self.fewer_rules(world, &mut case);
        let world = self.smaller_tables(world, &mut case, &dir);
        let text = case.statement.text(&dir.join("written").display().to_string());
        let mut script = format!("-- seed {seed}, statement {number}: {tested} differs from {right}:\n");
        for line in case.difference.text.lines() {
            let _ = writeln!(script, "--   {line}");
        }
        let _ = writeln!(script, "-- {}", self.tested.command());
        script += &world.declarations();
        let question = Question { world: &world, statement: &case.statement, rules_off: case.rules_off };
        let _ = writeln!(script, "{}{};", rules::set(self.tested.rules_off(&question)), text.firesteel);
        let _ = writeln!(script, "-- the same for DuckDB:");
        for statement in world.duckdb().into_iter().chain([text.duckdb]) {
            let _ = writeln!(script, "--   {statement};");
        }
        std::fs::create_dir_all(&dir).expect("a directory");
        std::fs::write(dir.join("script.sql"), &script).expect("a script");
        println!("{script}");
        script
    }
}
