//! How much the tests do. `scripts/test.sh --long` runs more rounds, and every case in every configuration.

use crate::not_tested;
use std::fmt::Display;

pub fn is_long() -> bool {
    std::env::var_os("FIRESTEEL_TEST_LONG").is_some_and(|value| !value.is_empty())
}

/// A number of rounds, seeds or tasks.
pub fn rounds<T>(short: T, long: T) -> T {
    if is_long() { long } else { short }
}

/// The argument of `scripts/test.sh --case`.
pub fn chosen_case() -> Option<String> {
    std::env::var("FIRESTEEL_TEST_CASE").ok().filter(|name| !name.is_empty())
}

/// The argument of `scripts/test.sh --seed`, which changes daily with `--all`. A run of all cases has none.
fn seed() -> Option<usize> {
    match std::env::var("FIRESTEEL_TEST_SEED").as_deref() {
        Ok("all") => None,
        Ok(seed) => Some(seed.parse().expect("the seed is a number")),
        Err(_) => (!is_long() && chosen_case().is_none()).then_some(0),
    }
}

/// Where several tests run the same cases in different configurations, each takes a share, so that every case runs once.
#[derive(Debug, Clone, Copy)]
pub struct Share {
    index: usize,
    count: usize,
}

impl Share {
    pub const ALL: Self = Self { index: 0, count: 1 };

    /// `index` is from 0, and the run's seed shifts it. A long run takes all cases, as does a run of suites,
    /// tests or cases that are chosen by name.
    pub fn of(index: usize, count: usize) -> Self {
        assert!(index < count);
        seed().map_or(Self::ALL, |seed| Self { index: (index + seed % count) % count, count })
    }

    /// For a costly test with many cases of one kind. The next seed runs the other half.
    pub fn half() -> Self {
        Self::of(0, 2)
    }

    /// Splits a test that would take too long. Unlike [`Share::of`], it stays a part in a long run.
    pub fn part(index: usize, count: usize) -> Self {
        Self::ALL.split(index, count)
    }

    /// A [part](Share::part) of this share.
    pub fn split(self, index: usize, count: usize) -> Self {
        assert!(index < count);
        Self { index: self.index + index * self.count, count: self.count * count }
    }

    /// A case is named by its text.
    pub fn take<T: Display>(self, cases: impl IntoIterator<Item = T>) -> Vec<T> {
        let mut cases: Vec<T> = cases.into_iter().skip(self.index).step_by(self.count).collect();

        if let Some(name) = chosen_case() {
            cases.retain(|case| case.to_string().contains(&name));
            if cases.is_empty() {
                not_tested(&format!("no case is named like {name}"));
            }
        }
        cases
    }
}

/// As `--share` of `tests/pyspark/checks/run_pytest.py` takes it.
impl Display for Share {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}/{}", self.index, self.count)
    }
}

#[cfg(test)]
mod tests {
    use super::Share;

    #[test]
    fn the_parts_of_a_share_have_each_of_its_cases_once() {
        let cases = |share: Share| Vec::from_iter((0..20).filter(|case| case % share.count == share.index));
        let share = Share::part(1, 3);

        let mut parts = [0, 1].map(|index| cases(share.split(index, 2))).concat();
        parts.sort_unstable();

        assert_eq!(parts, cases(share));
    }
}
