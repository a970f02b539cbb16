//! Where chance comes from: a list of small numbers, drawn from a seed or given.

use std::ops::Range;

/// A source of choices that remembers them. 0 is always the simplest one, and what stands after the end of a given list.
#[derive(Debug, Default)]
pub struct Choices {
    given: Vec<u32>,
    random: Option<Random>,
    taken: Vec<u32>,
    /// What belongs together, as `begin` and `end` tell: whole parts are what shrinking tries to leave out.
    spans: Vec<Range<usize>>,
}

impl Choices {
    pub fn seeded(seed: u64) -> Self {
        Self { random: Some(Random(seed)), ..Self::default() }
    }

    pub fn given(choices: &[u32]) -> Self {
        Self { given: choices.to_vec(), ..Self::default() }
    }

    /// All that were made, and the spans of them that belong together.
    pub fn taken(self) -> (Vec<u32>, Vec<Range<usize>>) {
        (self.taken, self.spans)
    }

    fn take(&mut self, count: u32, draw: impl FnOnce(&mut Random) -> u32) -> u32 {
        let choice = match &mut self.random {
            Some(random) => draw(random),
            None => self.given.get(self.taken.len()).copied().unwrap_or_default(),
        };
        let choice = choice.min(count.saturating_sub(1));
        self.taken.push(choice);
        choice
    }

    /// One of `0..count`.
    pub fn below(&mut self, count: u32) -> u32 {
        self.take(count, |random| random.below(count))
    }

    /// True in so many of a hundred cases; false is simpler.
    pub fn chance(&mut self, percent: u32) -> bool {
        self.take(2, |random| u32::from(random.below(100) < percent)) == 1
    }

    /// The first one is the simplest.
    pub fn pick<T: Copy>(&mut self, options: &[T]) -> T {
        options[self.below(options.len() as u32) as usize]
    }

    /// As [`Self::pick`], each as often as its weight says.
    pub fn weighted<T: Copy>(&mut self, options: &[(u32, T)]) -> T {
        let total = options.iter().map(|(weight, _)| weight).sum();
        let draw = |random: &mut Random| {
            let mut rest = random.below(total);
            let reached = options.iter().position(|(weight, _)| {
                let reached = rest < *weight;
                rest = rest.saturating_sub(*weight);
                reached
            });
            reached.unwrap_or_default() as u32
        };
        options[self.take(options.len() as u32, draw) as usize].1
    }

    /// How many of something there are: each one is announced by a choice of its own, so that it can be left out alone.
    pub fn repeat<T>(&mut self, percent: u32, most: usize, mut one: impl FnMut(&mut Self) -> T) -> Vec<T> {
        let mut all = Vec::new();
        while all.len() < most {
            let begin = self.begin();
            if !self.chance(percent) {
                break;
            }
            all.push(one(self));
            self.end(begin);
        }
        all
    }

    pub fn begin(&self) -> usize {
        self.taken.len()
    }

    /// What was chosen since `begin` belongs together.
    pub fn end(&mut self, begin: usize) {
        self.spans.push(begin..self.taken.len());
    }
}

/// SplitMix64 (Steele, Lea, Flood: Fast splittable pseudorandom number generators, 2014): the same numbers on every machine and
/// with every version of anything.
#[derive(Debug, Clone)]
pub struct Random(pub u64);

impl Random {
    pub fn bits(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut z = self.0;
        z = (z ^ (z >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        z ^ (z >> 31)
    }

    pub fn below(&mut self, count: u32) -> u32 {
        ((u64::from(count) * (self.bits() >> 32)) >> 32) as u32
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn some(choices: &mut Choices) -> (Vec<u32>, u32, bool) {
        let all = choices.repeat(80, 9, |choices| choices.below(1000));
        (all, choices.weighted(&[(1, 10), (0, 20), (9, 30)]), choices.chance(50))
    }

    #[test]
    fn what_was_chosen_can_be_chosen_again() {
        let mut empty = 0;
        for seed in 0..100 {
            let mut choices = Choices::seeded(seed);
            let made = some(&mut choices);
            assert_ne!(made.1, 20, "it has no weight");
            empty += usize::from(made.0.is_empty());
            let (taken, spans) = choices.taken();
            assert_eq!(spans.len(), made.0.len());
            assert_eq!(some(&mut Choices::given(&taken)), made);
        }
        assert!((5..40).contains(&empty), "{empty} of 100 are empty");
    }

    #[test]
    fn a_list_that_ends_early_makes_the_simplest() {
        assert_eq!(some(&mut Choices::given(&[])), (Vec::new(), 10, false));
        assert_eq!(some(&mut Choices::given(&[1, 5000])), (vec![999], 10, false));
    }
}
