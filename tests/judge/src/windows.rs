//! Window functions: every frame, order, FILTER and treatment of NULL.

use crate::aggregates::{Aggregate, aggregates, call};
use crate::queries::named;
use crate::relation::{Generator, Query};
use crate::sql::{Sql, sql, sql_in};
use crate::types::Type;

const DIRECTIONS: [&str; 4] =
    ["{} ASC NULLS LAST", "{} DESC NULLS FIRST", "{} ASC NULLS FIRST", "{} DESC NULLS LAST"];

/// The frames that any order allows.
const FRAMES_OF_PEERS: [&str; 4] = [
    "RANGE BETWEEN UNBOUNDED PRECEDING AND CURRENT ROW",
    "RANGE BETWEEN UNBOUNDED PRECEDING AND UNBOUNDED FOLLOWING",
    "RANGE BETWEEN CURRENT ROW AND UNBOUNDED FOLLOWING",
    "RANGE BETWEEN CURRENT ROW AND CURRENT ROW",
];

/// Functions that take a row of the frame, or at a distance, with the place of IGNORE NULLS: behind the parentheses in
/// Firesteel, within them in DuckDB.
const VALUES: [&str; 8] = [
    "lag({}~)^",
    "lead({}~)^",
    "first_value({}~)^",
    "last_value({}~)^",
    "lag({}, 2~)^",
    "lead({}, 2~)^",
    "nth_value({}, 2~)^",
    "nth_value({}, 3~)^",
];

impl Generator<'_> {
    pub fn windowed(&mut self, depth: u32, wanted: Option<&[Type]>) -> Query {
        let (from, rows) = self.from(depth);
        let filter = self.filtered(depth);
        let (mut items, mut columns, key) = self.key_items(wanted);
        for kind in wanted.map_or_else(|| self.some_types(), <[Type]>::to_vec) {
            let begin = self.choices.begin();
            let item = if self.choices.chance(85) { self.window(kind) } else { self.value(kind, 1) };
            self.choices.end(begin);
            items.push(item);
            columns.push(kind);
        }
        self.scopes.pop();
        Query { sql: sql("SELECT {} FROM {}{}", &[named(&items), from, filter]), columns, key, rows }
    }

    fn window(&mut self, kind: Type) -> Sql {
        // Without a total order it must not matter which of several equal rows comes first.
        let total = self.key();
        match self.choices.weighted(&[(5, 0), (4, 1), (2, 2)]) {
            1 if total.is_some() => {
                let form = self.choices.pick(&VALUES);
                let value = self.value(kind, 1);
                let over = self.over(total, form.contains("_value"));
                let ignore = if self.choices.chance(30) { " IGNORE NULLS" } else { "" };
                let call = form.replace('~', "{}").replace('^', "{}{}");
                sql_in(&call, &call, &[value, Sql::differing("", ignore), Sql::differing(ignore, ""), over])
            }
            2 if kind == Type::Int => match (self.choices.below(4), total) {
                (0, Some(total)) => sql("CAST(row_number(){} AS BIGINT)", &[self.over(Some(total), false)]),
                (1, Some(total)) => sql("CAST(ntile(3){} AS BIGINT)", &[self.over(Some(total), false)]),
                (2, _) => sql("CAST(dense_rank(){} AS BIGINT)", &[self.over(None, false)]),
                _ => sql("CAST(rank(){} AS BIGINT)", &[self.over(None, false)]),
            },
            _ => {
                let fit = |Aggregate(form, _): &&Aggregate| {
                    !["DISTINCT", "ORDER BY", "median"].iter().any(|part| form.contains(part))
                };
                let all: Vec<&Aggregate> = aggregates(kind).iter().filter(fit).collect();
                if all.is_empty() {
                    return self.value(kind, 1);
                }
                let Aggregate(form, argument) = all[self.choices.below(all.len() as u32) as usize];
                let argument = argument.map(|kind| self.value(kind, 1));
                let filter = if self.choices.chance(20) {
                    sql(" FILTER (WHERE {})", &[self.predicate(1)])
                } else {
                    "".into()
                };
                let total = total.filter(|_| self.choices.chance(60));
                let over = self.over(total, true);
                call(form, argument, &sql("{}{}", &[filter, over]))
            }
        }
    }

    /// ` OVER (…)`. With `total`, the order is one in which no two rows are equal.
    fn over(&mut self, total: Option<Vec<Sql>>, framed: bool) -> Sql {
        let mut parts = Vec::new();
        if self.choices.chance(55) {
            let kind = self.some_type();
            parts.push(sql("PARTITION BY {}", &[self.simple(kind)]));
        }
        let mut order = Vec::new();
        // A frame of values, not of rows, needs one number to count from.
        if framed && !self.columns(Type::Int).is_empty() && self.choices.chance(20) && total.is_none() {
            let direction = self.choices.pick(&DIRECTIONS);
            let columns = self.columns(Type::Int);
            let column = columns[self.choices.below(columns.len() as u32) as usize].clone();
            parts.push(sql(&format!("ORDER BY {direction}"), &[column]));
            parts.push(self.frame("RANGE").into());
            return sql(" OVER ({})", &[Sql::join(&parts, " ")]);
        }
        while order.len() < 2 && self.choices.chance(50) {
            let kind = self.some_type();
            let value = self.simple(kind);
            order.push(sql(self.choices.pick(&DIRECTIONS), &[value]));
        }
        let is_total = total.is_some();
        for key in total.into_iter().flatten() {
            order.push(sql(self.choices.pick(&DIRECTIONS), &[key]));
        }
        if order.is_empty() {
            // The ranks of rows without an order are all the same, and some engines ask for one.
            order.push(sql(DIRECTIONS[0], &[self.some_order()]));
        }
        parts.push(sql("ORDER BY {}", &[Sql::join(&order, ", ")]));
        if framed && self.choices.chance(60) {
            let of_rows = is_total && self.choices.chance(70);
            parts.push(if of_rows {
                self.frame("ROWS").into()
            } else {
                self.choices.pick(&FRAMES_OF_PEERS).into()
            });
        }
        sql(" OVER ({})", &[Sql::join(&parts, " ")])
    }

    fn some_order(&mut self) -> Sql {
        let kind = self.some_type();
        self.simple(kind)
    }

    fn frame(&mut self, unit: &str) -> String {
        let begins = ["UNBOUNDED PRECEDING", "3 PRECEDING", "1 PRECEDING", "CURRENT ROW", "1 FOLLOWING"];
        let ends = ["UNBOUNDED FOLLOWING", "4 FOLLOWING", "1 FOLLOWING", "CURRENT ROW", "1 PRECEDING"];
        let begin = self.choices.below(begins.len() as u32);
        // A frame must not end before it begins.
        let end = self.choices.below([5, 5, 5, 4, 3][begin as usize]);
        format!("{unit} BETWEEN {} AND {}", begins[begin as usize], ends[end as usize])
    }
}
