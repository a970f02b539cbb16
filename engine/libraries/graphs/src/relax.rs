//! Rules that are applied until nothing changes, and whose end does not depend on the order of the vertices.
//!
//! So a task uses a new value at once, and sweeps a small share of the graph many times: a long path does not cost a query per hop.

use crate::blocks::Block;
use crate::index::mix;
use crate::{Address, Kernel, MISSING, Packets};

/// A task keeps so many words of blocks to sweep them again.
const KEPT_WORDS_MAX: usize = 1 << 20;
/// These sweeps stop after so many words, which take about as long as starting a query.
const SWEPT_WORDS_MAX: usize = 1 << 24;

pub(crate) const UNDECIDED: u32 = 0;
pub(crate) const CHOSEN: u32 = 1;
pub(crate) const EXCLUDED: u32 = 2;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Rule {
    /// One more than the nearest neighbour has, for each of `width` landmarks.
    Distance { width: u32 },
    /// The largest k for which k neighbours have at least k.
    Core,
    /// A vertex is removed, which makes it [`MISSING`], when all its neighbours are.
    Trim,
    /// The smallest value around, among the vertices that are not removed.
    Smallest,
    /// A value is twice a colour, plus one until the vertex is reached. It is reached from a neighbour of its colour.
    Reach,
    /// A vertex is chosen unless a neighbour is that comes before it in a random order.
    Independent { seed: u64 },
}

pub(crate) struct Relax<'a> {
    rule: Rule,
    before: &'a [u32],
    values: Vec<u32>,
    kept: Vec<Vec<u32>>,
    words: usize,
    has_changed: bool,
    scratch: Vec<u32>,
}

impl<'a> Relax<'a> {
    pub fn new(rule: Rule, before: &'a [u32]) -> Self {
        let (values, kept, scratch) = (before.to_vec(), Vec::new(), Vec::new());
        Self { rule, before, values, kept, words: 0, has_changed: false, scratch }
    }

    fn width(&self) -> usize {
        if let Rule::Distance { width } = self.rule { width as usize } else { 1 }
    }

    fn sweep<'b>(&mut self, lists: impl Iterator<Item = (u32, &'b [u32])>) {
        let width = self.width();
        for (vertex, neighbours) in lists {
            for lane in 0..width {
                let place = vertex as usize * width + lane;
                let own = self.values[place];
                let new = self.apply(vertex, own, neighbours, lane);
                if new != own {
                    (self.values[place], self.has_changed) = (new, true);
                }
            }
        }
    }

    #[inline]
    fn apply(&mut self, vertex: u32, own: u32, neighbours: &[u32], lane: usize) -> u32 {
        let (values, width) = (&self.values, self.width());
        let mut around = neighbours.iter().map(|neighbour| values[*neighbour as usize * width + lane]);
        match self.rule {
            Rule::Distance { .. } if own <= 1 => own,
            Rule::Distance { .. } => around.fold(MISSING, u32::min).saturating_add(1).min(own),
            Rule::Core => {
                self.scratch.clear();
                self.scratch.resize(own as usize + 1, 0);
                around.for_each(|core| self.scratch[core.min(own) as usize] += 1);
                let mut at_least = 0;
                let holds = |core: &u32| {
                    at_least += self.scratch[*core as usize];
                    at_least >= *core
                };
                (0..=own).rev().find(holds).unwrap_or(0)
            }
            Rule::Trim | Rule::Smallest | Rule::Reach if own == MISSING => own,
            Rule::Trim if around.all(|value| value == MISSING) => MISSING,
            Rule::Smallest => around.fold(own, u32::min),
            Rule::Reach if own % 2 == 1 && around.any(|value| value == own - 1) => own - 1,
            Rule::Independent { seed } if own == UNDECIDED => {
                let turn = |vertex: u32| mix(mix(seed) ^ u64::from(vertex));
                let earlier = neighbours.iter().zip(around).filter(|(other, _)| turn(**other) < turn(vertex));
                earlier.fold(CHOSEN, |own, (_, other)| match (own, other) {
                    (EXCLUDED, _) | (_, CHOSEN) => EXCLUDED,
                    (_, UNDECIDED) => UNDECIDED,
                    _ => own,
                })
            }
            Rule::Trim | Rule::Reach | Rule::Independent { .. } => own,
        }
    }
}

impl Kernel for Relax<'_> {
    fn take(&mut self, _to: Address, words: &[u32], _out: &mut Packets) {
        self.sweep(Block::of(words).lists());
        self.words += words.len();
        match self.words <= KEPT_WORDS_MAX {
            true => self.kept.push(words.to_vec()),
            false => self.kept.clear(),
        }
    }

    fn finish(&mut self, out: &mut Packets) {
        let mut kept = std::mem::take(&mut self.kept);
        kept.sort_unstable_by_key(|words| words[0]);
        for sweep in 0..SWEPT_WORDS_MAX / (self.words * self.width()).max(1) {
            if !std::mem::take(&mut self.has_changed) {
                break;
            }
            let lists = kept.iter().flat_map(|words| Block::of(words).lists());
            if sweep % 2 == 0 { self.sweep(lists.rev()) } else { self.sweep(lists) }
        }
        let changed = (0..).zip(&self.values).zip(self.before).filter(|((_, new), old)| new != old);
        out.push_pairs(&changed.flat_map(|((place, new), _)| [place, *new]).collect::<Vec<_>>());
    }

    fn bytes(&self) -> usize {
        (self.values.len() + self.words.min(KEPT_WORDS_MAX)) * 4
    }
}
