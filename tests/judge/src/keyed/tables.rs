//! Six tables, each smaller than the one before. `id` is a table's key, mostly, and `k3` refers to that of `t3`.

use super::kinds::{KEY, KINDS, Kind};
use super::layout::{Layout, Stored};
use crate::choices::Choices;
use crate::tables::{Format, Row, Table};

/// The most rows of each table; the least are half of that.
const ROWS_MAX: [u32; 6] = [3000, 800, 200, 50, 16, 6];
/// The first table of some seeds is so many times larger: more than a batch.
const LARGER: u32 = 6;
pub(super) const REFERENCES: [&str; 6] = ["k0", "k1", "k2", "k3", "k4", "k5"];

type Cells = Vec<Option<String>>;

pub fn tables(choices: &mut Choices) -> Vec<Table> {
    let mut sizes = ROWS_MAX.map(|most| most / 2 + choices.below(most / 2));
    sizes[0] *= if choices.chance(20) { LARGER } else { 1 };
    // Keys that lie far apart fit into no array.
    let steps = sizes.map(|_| choices.weighted(&[(6, 1), (2, 4), (2, 100_003)]));
    let key_storage = choices.pick(KEY.storages);
    let table = |number: usize| {
        let rows = sizes[number];
        let key = |table: usize, number: u32| (i64::from(number) * steps[table] - 2).to_string();
        let ids = ids(choices, rows).into_iter().map(|id| key(number, id)).collect();
        let mut columns = vec![("id", &KEY, with_nulls(choices, ids, 10))];
        for other in number + 1..sizes.len() {
            if other == number + 1 || choices.chance(50) {
                // Some have no partner.
                let keys = values(choices, &KEY, rows, sizes[other] + sizes[other] / 8 + 1, |number| {
                    key(other, number)
                });
                columns.push((REFERENCES[other], &KEY, with_nulls(choices, keys, 40)));
            }
        }
        for kind in KINDS {
            if choices.chance(if number == 0 { 90 } else { 55 }) {
                let (count, has_limits) = (choices.pick(&[20, 3, 200, rows, rows, 2]), choices.chance(40));
                let cells = values(choices, kind, rows, count, |number| kind.value(number, has_limits));
                columns.push((kind.name, kind, with_nulls(choices, cells, 60)));
            }
        }
        stored(choices, number, &columns, key_storage)
    };
    (0..sizes.len()).map(table).collect()
}

/// In order or not. Some tables have a few twice, with the least and the greatest that a key would have.
fn ids(choices: &mut Choices, rows: u32) -> Vec<u32> {
    let mut ids: Vec<u32> = (0..rows).collect();
    if choices.chance(20) {
        (1..rows - 1).step_by(5).for_each(|id| ids[id as usize] = id - 1);
    }
    if choices.chance(40) {
        (1..rows).for_each(|at| ids.swap(at as usize, choices.below(at + 1) as usize));
    }
    ids
}

/// Of up to `count` different ones: scattered, skewed, in runs, few at first and many later, or sorted.
fn values(
    choices: &mut Choices,
    kind: &Kind,
    rows: u32,
    count: u32,
    value: impl Fn(u32) -> String,
) -> Vec<String> {
    let (order, mut last) = (choices.weighted(&[(4, 0), (2, 1), (2, 2), (1, 3), (2, 4)]), 0);
    let number = |row: u32| {
        last = match order {
            1 => choices.below(count).min(choices.below(count)).min(choices.below(count)),
            2 if !choices.chance(1 + 1000 / rows) => last,
            3 if row < rows / 3 => choices.below(count.min(3)),
            _ => choices.below(count),
        };
        last
    };
    let mut cells: Vec<String> = (0..rows).map(number).map(value).collect();
    if order == 4 {
        kind.sort(&mut cells);
    }
    cells
}

/// In so many of a hundred columns there are NULLs: few, many, or whole pages of them.
fn with_nulls(choices: &mut Choices, cells: Vec<String>, percent: u32) -> Cells {
    let way = choices.chance(percent).then(|| choices.weighted(&[(6, 0), (1, 1), (2, 2)]));
    let run = cells.len() / 7 + 1;
    let cell = |(row, cell): (usize, String)| {
        let is_null = match way {
            None => false,
            Some(0) => choices.chance(10),
            Some(1) => choices.chance(70),
            Some(_) => (row / run).is_multiple_of(4),
        };
        (!is_null).then_some(cell)
    };
    cells.into_iter().enumerate().map(cell).collect()
}

fn stored(
    choices: &mut Choices,
    number: usize,
    columns: &[(&'static str, &'static Kind, Cells)],
    key_storage: &'static str,
) -> Table {
    let count = columns[0].2.len();
    let row = |row: usize| columns.iter().map(|(.., cells)| cells[row].clone()).collect::<Row>();
    let rare = choices.chance(20);
    let store = |(_, kind, cells): &(&str, &'static Kind, Cells)| {
        let is_required = cells.iter().all(Option::is_some) && choices.chance(65);
        let stored = Stored::choose(choices, kind, is_required, rare);
        // Keys of unlike types are cast for a join, which few are.
        if **kind == KEY && !choices.chance(15) { Stored { storage: key_storage, ..stored } } else { stored }
    };
    let stored = columns.iter().map(store).collect();
    Table {
        name: format!("t{number}"),
        columns: columns.iter().map(|(name, kind, _)| (*name, kind.shown("".into()).1)).collect(),
        rows: (0..count).map(row).collect(),
        format: Format::Parquet,
        files: choices.repeat(50, 2, |choices| choices.below(count as u32 / 2) as usize),
        row_group: count as u32 / choices.pick(&[3, 1, 5, 9]) + 1,
        is_partitioned: false,
        is_sorted: false,
        copies: 1,
        layout: Some(Layout::choose(choices, stored, count)),
    }
}
