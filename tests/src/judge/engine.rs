//! Who answers: one process, or a cluster in one of its modes.

use super::kills::{has_given_up, run_amid_kills};
use super::rules;
use super::world::World;
use crate::cluster::{Cluster, Run, binary};
use crate::statements::{Outcome, run_all};
use firesteel_common::settings::{Rule, Rules};
use firesteel_judge::Statement;
use firesteel_judge::choices::Choices;
use std::cell::RefCell;
use std::ffi::OsStr;
use std::path::Path;
use std::process::Command;

/// A statement over the tables of a world.
#[derive(Clone, Copy)]
pub struct Question<'a> {
    pub world: &'a World,
    pub statement: &'a Statement,
    /// For whoever is tested.
    pub rules_off: Rules,
}

pub trait Engine {
    fn name(&self) -> String;
    /// What runs a script as it does.
    fn command(&self) -> String;
    /// An outcome for each question.
    fn answer(&mut self, questions: &[Question<'_>]) -> Vec<Outcome>;
    /// Those that are off when it answers.
    fn rules_off(&self, question: &Question<'_>) -> Rules {
        question.rules_off
    }
}

/// DataFusion in one process.
#[derive(Debug)]
pub enum OneProcess {
    /// With all rules off: what the others have to agree with.
    Reference,
    WithRules,
}

impl OneProcess {
    fn run(script: &Path) -> Run {
        let mut command = Command::new(binary("firesteel-engine"));
        command.args(["local", "--cores", "2", "-o", "csv"]).arg(warehouse(script));
        Run::of(command.arg(script).output().expect("it runs"))
    }
}

impl Engine for OneProcess {
    fn name(&self) -> String {
        match self {
            Self::Reference => "reference".to_owned(),
            Self::WithRules => "one process".to_owned(),
        }
    }

    fn command(&self) -> String {
        "firesteel-engine local".to_owned()
    }

    fn answer(&mut self, questions: &[Question<'_>]) -> Vec<Outcome> {
        ask(questions, |question| self.rules_off(question), Self::run)
    }

    fn rules_off(&self, question: &Question<'_>) -> Rules {
        match self {
            Self::Reference => Rule::ALL.iter().copied().collect(),
            Self::WithRules => question.rules_off,
        }
    }
}

/// Executors of a cluster.
pub struct Distributed<'c> {
    cluster: &'c RefCell<Cluster>,
    mode: String,
    /// Further flags of `submit`.
    flags: Vec<String>,
    /// Has something die while statements run.
    kills: Option<Choices>,
}

/// So that tables of a few rows are read by several tasks, and all that follows is spread over several, too.
pub const SPREAD: [&str; 5] = [
    "spark.sql.files.openCostInBytes=0",
    "firesteel.scan.bytesPerPartition=300",
    "firesteel.staged.bytesPerTask=300",
    "firesteel.staged.maxTasks=4",
    "firesteel.staged.maxShuffleTasks=3",
];

impl<'c> Distributed<'c> {
    pub fn new(cluster: &'c RefCell<Cluster>, mode: &str, settings: &[String]) -> Self {
        let set_mode = format!("firesteel.execution.mode={mode}");
        let settings =
            SPREAD.iter().copied().chain(settings.iter().map(String::as_str)).chain([set_mode.as_str()]);
        let flags = settings.flat_map(|setting| ["--conf".to_owned(), setting.to_owned()]).collect();
        Self { cluster, mode: mode.to_owned(), flags, kills: None }
    }

    /// The same, whose executors and workers die at moments that the seed chooses.
    pub fn with_kills(mut self, seed: u64) -> Self {
        self.kills = Some(Choices::seeded(seed));
        self
    }
}

impl Engine for Distributed<'_> {
    fn name(&self) -> String {
        self.mode.clone()
    }

    fn command(&self) -> String {
        format!("submit {}", self.flags.join(" "))
    }

    fn answer(&mut self, questions: &[Question<'_>]) -> Vec<Outcome> {
        let mut kills = self.kills.take();
        let mut outcomes = self.run(questions, kills.as_mut());
        for (question, outcome) in questions.iter().zip(&mut outcomes).filter(|_| kills.is_some()) {
            if let Some(error) = outcome.as_ref().err().filter(|error| has_given_up(error)) {
                // An error that the deaths have not caused comes again.
                println!("{}, asked again without deaths: {error}", self.mode);
                *outcome = self.run(&[*question], None).swap_remove(0);
            }
        }
        self.kills = kills;
        outcomes
    }
}

impl Distributed<'_> {
    fn run(&self, questions: &[Question<'_>], mut kills: Option<&mut Choices>) -> Vec<Outcome> {
        let (cluster, flags) = (self.cluster, &self.flags);
        ask(
            questions,
            |question| question.rules_off,
            |script| {
                let warehouse = warehouse(script);
                let flags =
                    ["-q", "-o", "csv", &warehouse].into_iter().chain(flags.iter().map(String::as_str));
                let mut command = cluster.borrow().submit(flags.map(OsStr::new).chain([script.as_os_str()]));
                match kills.as_mut() {
                    Some(kills) => run_amid_kills(&mut cluster.borrow_mut(), &mut command, kills),
                    None => Run::of(command.output().expect("submit runs")),
                }
            },
        )
    }
}

/// The flag of a script whose tables lie beside it.
fn warehouse(script: &Path) -> String {
    format!("--conf=spark.sql.warehouse.dir={}", script.with_file_name("warehouse").display())
}

/// All questions as one script, as long as none fails.
fn ask(
    questions: &[Question<'_>],
    rules_off: impl Fn(&Question<'_>) -> Rules,
    run: impl FnMut(&Path) -> Run,
) -> Vec<Outcome> {
    let dir = tempfile::tempdir().expect("temporary directory");
    let Some(first) = questions.first() else { return Vec::new() };
    let header = if first.statement.is_explained() { "plan" } else { "c0" };
    let place = |index| dir.path().join(format!("written-{index}")).display().to_string();
    let texts = questions.iter().enumerate().map(|(index, question)| {
        rules::set(rules_off(question)) + &question.statement.text(&place(index)).firesteel
    });
    if questions.iter().all(|question| std::ptr::eq(question.world, first.world)) {
        return run_all(dir.path(), &first.world.declarations(), &texts.collect::<Vec<_>>(), header, run);
    }
    // Any of them may be the first of a script.
    let queries: Vec<String> =
        questions.iter().zip(texts).map(|(question, text)| question.world.declarations() + &text).collect();
    run_all(dir.path(), "", &queries, header, run)
}
