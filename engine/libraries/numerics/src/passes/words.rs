//! Word2Vec: an epoch of skip-gram with hierarchical softmax. Each task trains a copy, and the copies are averaged.

use super::{Instances, Pass, State};
use crate::Result;
use crate::columns::{elements, lists, plain_texts};
use crate::random::{Random, XorShift};
use serde::{Deserialize, Serialize};
use std::cmp::Reverse;
use std::collections::{BinaryHeap, HashMap};

/// The features of a row are a list of words.
#[derive(Serialize, Deserialize)]
pub struct SkipGram {
    pub words: HashMap<String, usize>,
    /// For each node of the Huffman tree, words first: its parent among the inner nodes, and whether it is the second child.
    pub parents: Vec<(usize, bool)>,
    pub size: usize,
    /// The vectors of the words, and then those of the inner nodes.
    pub vectors: Vec<f32>,
    pub window: usize,
    pub sentence_max: usize,
    pub seed: i64,
    /// The learning rate at the start, and what each word takes from it.
    pub rate: (f64, f64),
}

pub fn huffman_parents(counts: &[i64]) -> Vec<(usize, bool)> {
    let mut heap: BinaryHeap<_> = counts.iter().copied().zip(0..).map(Reverse).collect();
    let (mut parents, mut inner) = (vec![(0, false); (2 * counts.len()).saturating_sub(2)], 0);
    while let (Some(Reverse(one)), Some(Reverse(other))) = (heap.pop(), heap.pop()) {
        (parents[one.1], parents[other.1]) = ((inner, false), (inner, true));
        heap.push(Reverse((one.0 + other.0, counts.len() + inner)));
        inner += 1;
    }
    parents
}

#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Trained {
    words: u64,
    sums: Vec<f32>,
    /// For each vector, how many tasks have changed it.
    tasks: Vec<u32>,
}

impl State for Trained {
    fn merge(&mut self, other: Self) -> Result<()> {
        if self.sums.is_empty() {
            *self = other;
        } else {
            self.sums.iter_mut().zip(other.sums).for_each(|(own, other)| *own += other);
            self.tasks.iter_mut().zip(other.tasks).for_each(|(own, other)| *own += other);
        }
        Ok(())
    }
}

impl SkipGram {
    pub fn take(&mut self, trained: &Trained) {
        for (at, tasks) in trained.tasks.iter().enumerate().filter(|(_, tasks)| **tasks > 0) {
            (at * self.size..(at + 1) * self.size)
                .for_each(|at| self.vectors[at] = trained.sums[at] / *tasks as f32);
        }
    }

    fn train(&self, state: &mut Trained, word: usize, context: usize, rate: f32, error: &mut [f32]) {
        let (words, inner) = state.sums.split_at_mut(self.words.len() * self.size);
        let (input, mut node) = (&mut words[context * self.size..][..self.size], word);
        error.fill(0.0);
        while let Some((parent, is_second)) = self.parents.get(node) {
            let output = &mut inner[parent * self.size..][..self.size];
            let score: f32 = input.iter().zip(&*output).map(|(one, other)| one * other).sum();
            let step = rate * (f32::from(!is_second) - 1.0 / (1.0 + (-score).exp()));
            for ((error, output), input) in error.iter_mut().zip(output).zip(&*input) {
                *error += step * *output;
                *output += step * input;
            }
            node = self.words.len() + parent;
            state.tasks[node] = 1;
        }
        input.iter_mut().zip(error).for_each(|(input, error)| *input += *error);
        state.tasks[context] = 1;
    }
}

impl Pass for SkipGram {
    type State = Trained;

    fn update(&self, state: &mut Trained, rows: &Instances<'_>) -> Result<()> {
        if state.sums.is_empty() {
            (state.sums, state.tasks) = (self.vectors.clone(), vec![0; self.vectors.len() / self.size]);
        }
        let lists = lists(rows.features())?;
        let (texts, mut error) = (plain_texts(lists.values())?, vec![0.0; self.size]);
        for (row, id) in rows.ids.iter().enumerate() {
            let known: Vec<usize> =
                elements(lists, row).filter_map(|at| self.words.get(texts.value(at)).copied()).collect();
            let mut random = XorShift::new(self.seed ^ id);
            for sentence in known.chunks(self.sentence_max) {
                let rate = (self.rate.0 - self.rate.1 * state.words as f64).max(1e-4 * self.rate.0) as f32;
                for (at, word) in sentence.iter().enumerate() {
                    let reach = self.window - random.below(self.window);
                    for other in (at.saturating_sub(reach)..sentence.len().min(at + reach + 1))
                        .filter(|other| *other != at)
                    {
                        self.train(state, *word, sentence[other], rate, &mut error);
                    }
                }
                state.words += sentence.len() as u64;
            }
        }
        Ok(())
    }

    fn finish(&self, state: &mut Trained) {
        let unchanged = state.sums.chunks_mut(self.size).zip(&state.tasks).filter(|(_, tasks)| **tasks == 0);
        unchanged.for_each(|(vector, _)| vector.fill(0.0));
    }
}
