//! Kernels and models of words.

use crate::dataset::*;
use arrow::array::{ArrayRef, Int32Array, Int64Array, StringArray};
use firesteel_numerics::columns::present_vectors;
use firesteel_numerics::distributions::digamma;
use firesteel_numerics::kernels::{Predictor, TextKernel, Unseen};
use firesteel_numerics::passes::topics::{TopicCounts, Topics};
use firesteel_numerics::passes::words::{SkipGram, huffman_parents};
use firesteel_numerics::{Kernel, Matrix};
use std::collections::HashMap;
use std::sync::Arc;

pub fn texts(values: &[&str]) -> ArrayRef {
    Arc::new(StringArray::from(values.to_vec()))
}

/// A row for each text, which is split at its commas.
fn word_lists(rows: &[&str]) -> ArrayRef {
    let lists: Vec<Vec<&str>> = rows.iter().map(|row| row.split(',').collect()).collect();
    list_column(&lists, texts(&lists.concat()))
}

pub fn vocabulary() -> HashMap<String, usize> {
    HashMap::from([("a".to_owned(), 0), ("b".to_owned(), 1)])
}

/// The indices are those of Python's `mmh3.hash(bytes, 42) % 1000`.
#[test]
fn terms_are_hashed_by_murmur3_with_sparks_seed() {
    let entries = |kernel, columns: &[ArrayRef]| {
        Vec::from_iter(present_vectors(&apply(kernel, columns).unwrap()).unwrap()[0].entries())
    };
    let hash = |terms| entries(Kernel::OfText(TextKernel::Hash { size: 1000, is_binary: false }), &[terms]);

    assert_eq!(hash(word_lists(&["a,spark,a,grüße"])), [(239, 1.0), (286, 1.0), (467, 2.0)]);
    assert_eq!(hash(list_column(&[vec![7]], Arc::new(Int32Array::from(vec![7])))), [(707, 1.0)]);
    assert_eq!(
        hash(list_column(&[vec![7]], Arc::new(Int64Array::from(vec![0, 7]).slice(1, 1)))),
        [(811, 1.0)]
    );

    let features = Kernel::HashFeatures { names: vec!["age".to_owned(), "city".to_owned()], size: 1000 };
    assert_eq!(entries(features, &[doubles(&[2.5]), texts(&["Oslo"])]), [(31, 1.0), (791, 2.5)]);
}

#[test]
fn words_are_filtered_and_combined() {
    let without_a =
        |is_case_sensitive| TextKernel::Without { words: ["a".to_owned()].into(), is_case_sensitive };
    let rules = [("a", "b"), ("a", "c"), ("b", "c"), ("x", "y")];
    let rules = rules.map(|(from, to)| (vec![from.to_owned()], to.to_owned())).to_vec();

    for (kernel, input, expected) in [
        (TextKernel::Tokens { length_min: 0, is_split: true }, ",a,,b,,", ",a,,b"),
        (TextKernel::Tokens { length_min: 2, is_split: false }, "é,ab,𝄞", "ab,𝄞"),
        (TextKernel::NGrams(2), "a,b,c", "a b,b c"),
        (without_a(true), "a,A,b", "A,b"),
        (without_a(false), "a,A,B", "B"),
        (TextKernel::Consequents(rules), "a,b", "c"),
    ] {
        let sliced = word_lists(&["not,this", input]).slice(1, 1);
        assert_eq!(&apply(Kernel::OfText(kernel), &[sliced]).unwrap(), &word_lists(&[expected]));
    }
}

#[test]
fn words_are_counted_and_indexed_by_a_vocabulary() {
    for (count_min, expected) in [(1.0, [1.0, 2.0]), (2.0, [0.0, 2.0]), (0.3, [0.0, 2.0])] {
        let kernel = TextKernel::Count { vocabulary: vocabulary(), count_min, is_binary: false };
        assert_eq!(flatten(&apply(Kernel::OfText(kernel), &[word_lists(&["b,a,x,b"])]).unwrap()), expected);
    }

    let index =
        |unseen| apply(Kernel::OfText(TextKernel::Index(vocabulary(), unseen)), &[texts(&["b", "x"])]);
    assert_eq!(flatten(&index(Unseen::Keep).unwrap()), [1.0, 2.0]);
    assert!(index(Unseen::Skip).unwrap().is_null(1));
    assert!(index(Unseen::Error).unwrap_err().to_string().contains("Unseen label: x"));
}

/// Where topics share no term, each token's topic is certain, and the posterior is the prior plus the counts.
#[test]
fn topics_without_common_terms_get_their_own_tokens() {
    let owns = |topic: usize, term: usize| f64::from(term % 2 == topic);
    let alpha = [0.5, 0.8];
    let topics =
        Topics::new(&Matrix::from_fn(2, FEATURES, |topic, term| 0.01 + owns(topic, term)), alpha.to_vec());
    let posterior =
        |x: &[f64], topic: usize| alpha[topic] + total(FEATURES, &|term| owns(topic, term) * x[term]);
    let mass = |x: &[f64]| posterior(x, 0) + posterior(x, 1);

    for_datasets(0, &|data, _| {
        let data = data.with(&|row| {
            row.features = table(FEATURES, &|term| row.features[term].abs().ceil() + f64::from(term == 0));
            row.weight = 1.0;
        });
        let found = data.run(&TopicCounts { topics: topics.clone(), batch: (1, 1.0) });

        let tokens = |cell: usize| owns(cell % 2, cell / 2) * data.sum(&|row| row.features[cell / 2]);
        let logs =
            |topic| data.sum(&|row| digamma(posterior(&row.features, topic)) - digamma(mass(&row.features)));
        assert_close(&found.counts.0, &table(2 * FEATURES, &tokens), EXACT);
        assert_close(&found.logs.0, &table(2, &logs), EXACT);

        let shares = |x: &[f64]| table(2, &|topic| posterior(x, topic) / mass(x));
        data.assert_kernel(Kernel::Scores(Predictor::Topics(topics.clone())), &shares);
    });
}

#[test]
fn a_word_of_half_the_frequency_has_a_code_one_bit_longer() {
    let counts = [2, 8, 1, 4, 1];
    let parents = huffman_parents(&counts);
    let up = |node: &usize| parents.get(*node).map(|(inner, _)| counts.len() + inner);
    let lengths = [0, 1, 2, 3, 4].map(|word| std::iter::successors(up(&word), up).count());

    assert_eq!(lengths, [3, 1, 4, 2, 4]);
    assert!(huffman_parents(&[]).is_empty() && huffman_parents(&[3]).is_empty());
}

#[test]
fn a_small_step_of_skip_gram_climbs_the_likelihood() {
    const RATE: f64 = 0.01;
    // Two numbers each for a, b and the one inner node, whose first child is a.
    let likelihood =
        |x: &[f64]| -dot(&x[..2], &x[4..]).exp().ln_1p() - (-dot(&x[2..4], &x[4..])).exp().ln_1p();
    let start = [0.5, -0.25, -0.75, 0.5, 1.0, 0.5];
    let mut pass = SkipGram {
        words: vocabulary(),
        parents: vec![(0, false), (0, true)],
        size: 2,
        vectors: start.map(|value| value as f32).to_vec(),
        window: 1,
        sentence_max: 10,
        seed: 1,
        rate: (RATE, 0.0),
    };

    // Each of two tasks gets the pair once, so their mean is one step.
    let trained = run_over_lists(&pass, word_lists(&["a,b", "x", "a,x,b"])).unwrap();
    pass.take(&trained);

    let steps = table(6, &|index| (f64::from(pass.vectors[index]) - start[index]) / RATE);
    assert_close(&steps, &gradient(&likelihood, &start), RATE);
}
