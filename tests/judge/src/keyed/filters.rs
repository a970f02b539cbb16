//! Conditions on columns, with values that the tables hold.

use super::from::{Column, Generator, Joined};
use super::kinds::{Class, KEY};
use crate::sql::{Sql, sql};

impl<'t> Generator<'t> {
    /// Adds conditions, in so many of a hundred cases.
    pub(super) fn filter(&mut self, joined: &mut Joined<'t>, percent: u32) {
        for percent in [percent, 35, 20] {
            let begin = self.choices.begin();
            if !self.choices.chance(percent) {
                break;
            }
            let one = self.predicate(&joined.columns);
            joined.conditions.push(match self.choices.weighted(&[(12, 0), (2, 1), (1, 2)]) {
                0 => one,
                1 => sql("({} OR {})", &[one, self.predicate(&joined.columns)]),
                _ => {
                    let [b, c, d] = [(); 3].map(|()| self.predicate(&joined.columns));
                    sql("({} AND {} OR {} AND {})", &[one, b, c, d])
                }
            });
            self.choices.end(begin);
        }
    }

    /// Many drop most rows.
    pub(super) fn predicate(&mut self, columns: &[Column<'t>]) -> Sql {
        let column = self.one_of(columns);
        let mut cells: Vec<String> = column.cells().map(str::to_owned).collect();
        if cells.is_empty() {
            return sql("({} IS NULL)", &[column.sql()]);
        }
        let at = self.choices.below(cells.len() as u32) as usize;
        let others = [(); 2].map(|()| column.kind.literal(&self.one_of(&cells)));
        column.kind.sort(&mut cells);
        let near =
            |share: usize| column.kind.literal(&cells[(at + cells.len() / share).min(cells.len() - 1)]);
        let (name, value) = (column.sql(), column.kind.literal(&cells[at]));
        let is_text = matches!(column.kind.class, Class::Text { .. });
        match self.choices.weighted(&[(3, 0), (6, 1), (3, 2), (2, 3), (2, 4), (6, 5), (1, 6)]) {
            0 => sql("({} = {})", &[name, value]),
            2 => sql("({} BETWEEN {} AND {})", &[name, value, near(self.choices.pick(&[10, 4, 50]))]),
            3 => {
                let form = self.choices.weighted(&[(3, "({} IN ({}, {}))"), (1, "({} NOT IN ({}, {}))")]);
                sql(form, &[name, value, Sql::join(&others, ", ")])
            }
            4 if cells.len() < column.rows() => {
                sql(self.choices.pick(&["({} IS NULL)", "({} IS NOT NULL)"]), &[name])
            }
            5 if is_text => {
                let part: String = cells[at].chars().filter(char::is_ascii_alphabetic).take(2).collect();
                let form = self.choices.pick(&["({} LIKE '{}%')", "({} LIKE '%{}%')", "({} NOT LIKE '%{}')"]);
                sql(form, &[name, part.into()])
            }
            // No statistics say anything about these rows, which are scattered.
            5 if *column.kind == KEY => {
                sql(self.choices.pick(&["({} % 7 = 3)", "({} % 3 = 1)", "({} % 50 = 1)"]), &[name])
            }
            // A NULL passes.
            6 => sql(
                self.choices.pick(&["(({} > {}) IS NOT TRUE)", "({} IS DISTINCT FROM {})"]),
                &[name, value],
            ),
            _ => sql(
                self.choices.pick(&["({} <= {})", "({} >= {})", "({} < {})", "({} > {})", "({} <> {})"]),
                &[name, value],
            ),
        }
    }
}
