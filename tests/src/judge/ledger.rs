//! What has been tried: a line for each seed, so that a run that was stopped goes on.

use super::compare::Verdict;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::fs::File;
use std::io::Write;
use std::ops::Range;
use std::path::Path;

/// What came of many statements.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Count {
    /// Their rows are the right ones.
    pub same: u64,
    /// As many of these have no rows: little is proven by them.
    pub without_rows: u64,
    pub different: u64,
    /// Why others could not be compared, and how many.
    pub nothing: BTreeMap<String, u64>,
}

impl Count {
    pub fn add(&mut self, verdict: &Verdict) {
        match verdict {
            Verdict::Same(rows) => {
                self.same += 1;
                self.without_rows += u64::from(*rows == 0);
            }
            Verdict::Different(_) => self.different += 1,
            Verdict::Nothing(why) => *self.nothing.entry(why.clone()).or_default() += 1,
        }
    }

    fn add_all(&mut self, other: &Self) {
        self.same += other.same;
        self.without_rows += other.without_rows;
        self.different += other.different;
        for (why, count) in &other.nothing {
            *self.nothing.entry(why.clone()).or_default() += count;
        }
    }

    pub fn not_compared(&self) -> u64 {
        self.nothing.values().sum()
    }
}

impl fmt::Display for Count {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (same, empty, different) = (self.same, self.without_rows, self.different);
        write!(
            out,
            "{same} right ({empty} without rows), {different} different, {} not compared",
            self.not_compared()
        )
    }
}

/// What came of the statements of one seed.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Seed {
    pub seed: u64,
    /// Which of its statements.
    pub numbers: Range<u64>,
    /// By who was tested.
    pub counts: BTreeMap<String, Count>,
    /// The kinds of errors that there should not have been.
    pub errors: BTreeSet<String>,
    /// How many statements' plans each rule has changed.
    #[serde(default)]
    pub changed: BTreeMap<String, u64>,
    /// Differences, each as small as it gets, with all that is needed to see it again.
    #[serde(skip)]
    pub findings: Vec<String>,
}

/// All seeds so far.
#[derive(Debug)]
pub struct Ledger {
    file: File,
    seeds: BTreeMap<u64, Seed>,
}

impl Ledger {
    /// That of a directory, with what earlier runs have written there.
    pub fn open(dir: &Path) -> std::io::Result<Self> {
        std::fs::create_dir_all(dir)?;
        let path = dir.join("seeds.jsonl");
        let mut file = File::options().create(true).append(true).open(&path)?;
        let text = std::fs::read_to_string(&path)?;
        if !text.is_empty() && !text.ends_with('\n') {
            // Whoever wrote it was stopped: that seed is tried again.
            file.write_all(b"\n")?;
        }
        let seeds = text.lines().filter_map(|line| serde_json::from_str::<Seed>(line).ok());
        Ok(Self { file, seeds: seeds.map(|seed| (seed.seed, seed)).collect() })
    }

    /// Whether these statements of a seed have been tried on all of `tested`.
    pub fn has(&self, seed: u64, numbers: &Range<u64>, tested: &[String]) -> bool {
        let known = self.seeds.get(&seed).filter(|known| known.numbers == *numbers);
        known.is_some_and(|known| tested.iter().all(|name| known.counts.contains_key(name)))
    }

    pub fn add(&mut self, seed: Seed) -> std::io::Result<()> {
        self.file.write_all(format!("{}\n", serde_json::to_string(&seed)?).as_bytes())?;
        self.seeds.insert(seed.seed, seed);
        Ok(())
    }

    pub fn errors(&self) -> BTreeSet<String> {
        self.seeds.values().flat_map(|seed| seed.errors.iter().cloned()).collect()
    }

    pub fn changed_by(&self, rule: &str) -> u64 {
        self.seeds.values().filter_map(|seed| seed.changed.get(rule)).sum()
    }

    /// Of everybody who was tested.
    pub fn totals(&self) -> BTreeMap<String, Count> {
        let mut totals: BTreeMap<String, Count> = BTreeMap::new();
        for (name, count) in self.seeds.values().flat_map(|seed| &seed.counts) {
            totals.entry(name.clone()).or_default().add_all(count);
        }
        totals
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_run_that_was_stopped_goes_on() {
        let dir = tempfile::tempdir().unwrap();
        let seed = |seed| {
            let mut count = Count::default();
            for verdict in [Verdict::Same(3), Verdict::Same(0), Verdict::Nothing("not supported".to_owned())]
            {
                count.add(&verdict);
            }
            let counts = BTreeMap::from([("staged".to_owned(), count)]);
            Seed { seed, numbers: 0..3, counts, errors: ["lost".to_owned()].into(), ..Seed::default() }
        };
        let mut ledger = Ledger::open(dir.path()).unwrap();
        ledger.add(seed(4)).unwrap();
        ledger.add(seed(5)).unwrap();
        let path = dir.path().join("seeds.jsonl");
        let text = std::fs::read_to_string(&path).unwrap();
        std::fs::write(&path, &text[..text.len() - 9]).unwrap();

        let mut ledger = Ledger::open(dir.path()).unwrap();
        let staged = ["staged".to_owned()];
        assert!(ledger.has(4, &(0..3), &staged));
        assert!(!ledger.has(5, &(0..3), &staged), "it was cut off");
        assert!(!ledger.has(4, &(0..9), &staged) && !ledger.has(4, &(0..3), &["auto".to_owned()]));
        ledger.add(seed(5)).unwrap();
        let ledger = Ledger::open(dir.path()).unwrap();
        assert_eq!(ledger.errors(), ["lost".to_owned()].into());
        assert_eq!(
            ledger.totals()["staged"].to_string(),
            "4 right (2 without rows), 0 different, 2 not compared"
        );
    }
}
