//! How much the tests do. `scripts/test.sh --long` runs more rounds, and every case in every configuration.

pub fn is_long() -> bool {
    std::env::var_os("FIRESTEEL_TEST_LONG").is_some_and(|value| !value.is_empty())
}

/// A number of rounds, seeds or tasks.
pub fn rounds<T>(short: T, long: T) -> T {
    if is_long() { long } else { short }
}

/// Where several tests run the same cases in different configurations, each takes a share, so that every case runs once.
#[derive(Debug, Clone, Copy)]
pub struct Share {
    index: usize,
    count: usize,
}

impl Share {
    pub const ALL: Self = Self { index: 0, count: 1 };

    /// `index` is from 0. A long run takes all cases.
    pub fn of(index: usize, count: usize) -> Self {
        assert!(index < count);
        rounds(Self { index, count }, Self::ALL)
    }

    pub fn take<I: IntoIterator>(self, cases: I) -> impl Iterator<Item = I::Item> {
        cases.into_iter().skip(self.index).step_by(self.count)
    }
}
