//! Frequent patterns against counting every candidate. An itemset is a mask of bits.

use crate::dataset::{list_column, run_over_lists};
use arrow::array::Int32Array;
use firesteel_numerics::passes::patterns::{Mine, SEPARATOR};
use proptest::collection::vec;
use proptest::prelude::*;
use std::collections::BTreeMap;
use std::sync::Arc;

const ITEMS: i32 = 4;
const ALL: u8 = (1 << ITEMS) - 1;

/// How often each sequence of itemsets occurs.
type Supports = BTreeMap<Vec<u8>, usize>;

fn items(itemset: u8) -> Vec<i32> {
    (0..ITEMS).filter(|item| itemset >> item & 1 == 1).collect()
}

fn mine(pass: Mine, lists_with: &dyn Fn(i32) -> Vec<Vec<i32>>) -> Supports {
    let rows: Vec<_> = (0..ITEMS).map(lists_with).collect();
    let lists = rows.concat();
    let column = list_column(&rows, list_column(&lists, Arc::new(Int32Array::from(lists.concat()))));

    let mut supports = Supports::new();
    for (pattern, count) in run_over_lists(&pass, column).unwrap() {
        // A fit makes no row for a rare item.
        if pattern.len() > 1 || count as usize >= pass.count_min {
            let itemsets = pattern.split(|item| *item == SEPARATOR);
            let masks = itemsets.map(|itemset| itemset.iter().map(|item| 1u8 << item).sum()).collect();
            assert_eq!(supports.insert(masks, count as usize), None);
        }
    }
    supports
}

fn count_candidates(sequences: &[Vec<u8>], count_min: usize, items_max: u32) -> Supports {
    let mut supports = Supports::new();
    let mut prefixes = vec![Vec::new()];
    while let Some(prefix) = prefixes.pop() {
        for last in 1..=ALL {
            let pattern = [&prefix[..], &[last]].concat();
            let contains = |sequence: &&Vec<u8>| {
                let mut rest = sequence.iter();
                pattern.iter().all(|wanted| rest.any(|itemset| itemset & wanted == *wanted))
            };

            let count = sequences.iter().filter(contains).count();
            if count >= count_min && pattern.iter().map(|own| own.count_ones()).sum::<u32>() <= items_max {
                supports.insert(pattern.clone(), count);
                prefixes.push(pattern);
            }
        }
    }
    supports
}

proptest! {
    #[test]
    fn all_frequent_itemsets_are_found(baskets in vec(vec(0..=ALL, 1), 0..12), count_min in 1..4usize) {
        let found = mine(Mine { count_min, sequence_max: None }, &|item| {
            let own = baskets.concat().into_iter().filter(|basket| basket >> item & 1 == 1);
            own.map(|basket| items(basket % (1 << item))).collect()
        });

        assert_eq!(found, count_candidates(&baskets, count_min, u32::MAX));
    }

    #[test]
    fn all_frequent_sequences_are_found(sequences in vec(vec(1..=ALL, 0..5), 0..6), count_min in 1..4usize) {
        let found = mine(Mine { count_min, sequence_max: Some(4) }, &|item| {
            let ended = |itemset: &u8| [items(*itemset), vec![SEPARATOR]].concat();
            let lists = sequences.iter().map(|sequence| Vec::from_iter(sequence.iter().flat_map(ended)));
            lists.filter(|list| list.contains(&item)).collect()
        });

        assert_eq!(found, count_candidates(&sequences, count_min, 4));
    }
}
