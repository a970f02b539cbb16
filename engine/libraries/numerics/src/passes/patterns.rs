//! Frequent itemsets and sequences, by pattern growth. Each row has all transactions with one item, and is mined by itself.

use super::{Instances, Pass};
use crate::columns::{elements, lists, mistyped};
use crate::{Result, invalid};
use arrow::array::AsArray;
use arrow::datatypes::Int32Type;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Ends each itemset of a sequence.
pub const SEPARATOR: i32 = -1;
/// Of one task. Their number can grow exponentially.
const PATTERNS_MAX: usize = 10_000_000;

type Found = Vec<(Vec<i32>, i64)>;

/// The id of a row is an item, and its features are a list of lists of items.
#[derive(Serialize, Deserialize)]
pub struct Mine {
    pub count_min: usize,
    /// For sequences, with the most items in a pattern. Otherwise the lists hold the items before the row's own, ascending.
    pub sequence_max: Option<usize>,
}

impl Mine {
    fn emit(pattern: &[i32], count: usize, found: &mut Found) -> Result<()> {
        found.push((pattern.to_vec(), count as i64));
        if found.len() > PATTERNS_MAX {
            invalid(format!("there are more than {PATTERNS_MAX} frequent patterns; raise minSupport"))
        } else {
            Ok(())
        }
    }

    fn itemsets(&self, pattern: &mut Vec<i32>, prefixes: &[&[i32]], found: &mut Found) -> Result<()> {
        Self::emit(pattern, prefixes.len(), found)?;
        let mut by_item = BTreeMap::<i32, Vec<&[i32]>>::new();
        for prefix in prefixes {
            prefix
                .iter()
                .enumerate()
                .for_each(|(at, item)| by_item.entry(*item).or_default().push(&prefix[..at]));
        }
        for (item, prefixes) in by_item.into_iter().filter(|(_, prefixes)| prefixes.len() >= self.count_min) {
            pattern.push(item);
            self.itemsets(pattern, &prefixes, found)?;
            pattern.pop();
        }
        Ok(())
    }

    /// `matches` has each sequence with the positions at which the pattern can end.
    fn sequences(&self, pattern: &[i32], matches: &[(&[i32], Vec<usize>)], found: &mut Found) -> Result<()> {
        Self::emit(pattern, matches.len(), found)?;
        if Some(pattern.iter().filter(|item| **item != SEPARATOR).count()) >= self.sequence_max {
            return Ok(());
        }
        // By whether the item begins a new itemset.
        let mut longer = BTreeMap::<(bool, i32), Vec<(&[i32], Vec<usize>)>>::new();
        for (sequence, ends) in matches {
            let mut own = BTreeMap::<(bool, i32), Vec<usize>>::new();
            let rest_of_itemset =
                |end: usize| (end + 1..sequence.len()).take_while(|at| sequence[*at] != SEPARATOR);
            let beside = ends.iter().flat_map(|end| rest_of_itemset(*end)).map(|at| (false, at));
            let later =
                ends.first().map_or(0..0, |end| end + 1 + rest_of_itemset(*end).count()..sequence.len());
            for (is_new, at) in
                beside.chain(later.map(|at| (true, at))).filter(|(_, at)| sequence[*at] != SEPARATOR)
            {
                own.entry((is_new, sequence[at])).or_default().push(at);
            }
            own.into_iter().for_each(|(step, ends)| longer.entry(step).or_default().push((sequence, ends)));
        }
        for ((is_new, item), matches) in
            longer.into_iter().filter(|(_, matches)| matches.len() >= self.count_min)
        {
            self.sequences(
                &[pattern, &[SEPARATOR][..usize::from(is_new)], &[item]].concat(),
                &matches,
                found,
            )?;
        }
        Ok(())
    }
}

impl Pass for Mine {
    type State = Found;

    fn update(&self, found: &mut Found, rows: &Instances<'_>) -> Result<()> {
        let groups = lists(rows.features())?;
        let members = lists(groups.values())?;
        let items =
            members.values().as_primitive_opt::<Int32Type>().ok_or_else(|| mistyped("items"))?.values();
        for (row, id) in rows.ids.iter().enumerate() {
            let (item, lists) =
                (*id as i32, elements(groups, row).map(|member| &items[elements(members, member)]));
            if self.sequence_max.is_some() {
                let ends = |list: &[i32]| (0..list.len()).filter(|at| list[*at] == item).collect();
                self.sequences(&[item], &lists.map(|list| (list, ends(list))).collect::<Vec<_>>(), found)?;
            } else {
                self.itemsets(&mut vec![item], &lists.collect::<Vec<_>>(), found)?;
            }
        }
        Ok(())
    }
}
