//! Tables joined by their keys.

use super::kinds::{KEY, Kind};
use super::tables::REFERENCES;
use crate::choices::Choices;
use crate::sql::{Sql, sql, sql_in};
use crate::tables::Table;
use std::collections::HashMap;

/// A join that would have more is left out.
const ROWS_MAX: usize = 25_000;

pub(super) struct Generator<'t> {
    pub choices: Choices,
    pub tables: &'t [Table],
    pub aliases: u32,
}

/// A column that is in scope.
#[derive(Clone)]
pub(super) struct Column<'t> {
    pub alias: String,
    pub name: &'static str,
    pub kind: &'static Kind,
    /// Where its values come from: the table, that one's number, and the column's.
    table: &'t Table,
    number: usize,
    at: usize,
}

impl<'t> Column<'t> {
    pub fn sql(&self) -> Sql {
        format!("{}.{}", self.alias, self.name).into()
    }

    pub fn cells(&self) -> impl Iterator<Item = &'t str> + use<'t> {
        let at = self.at;
        self.table.rows.iter().filter_map(move |row| row[at].as_deref())
    }

    pub fn rows(&self) -> usize {
        self.table.rows.len()
    }

    /// Columns of one domain have values in common.
    pub fn domain(&self) -> &'static str {
        if self.name == "id" { REFERENCES[self.number] } else { self.name }
    }

    /// How many rows of the other's table a row of this one's is equal to, on average.
    fn partners(&self, other: &Self) -> f64 {
        let mut counts: HashMap<&str, usize> = HashMap::new();
        other.cells().for_each(|cell| *counts.entry(cell).or_default() += 1);
        self.cells().filter_map(|cell| counts.get(cell)).sum::<usize>() as f64 / self.rows().max(1) as f64
    }
}

/// A FROM clause and the conditions of its WHERE.
#[derive(Clone)]
pub(super) struct Joined<'t> {
    pub from: Sql,
    pub conditions: Vec<Sql>,
    pub columns: Vec<Column<'t>>,
    /// Near enough, before any filter.
    pub rows: usize,
}

impl Joined<'_> {
    pub fn sql(&self) -> Sql {
        match self.conditions.as_slice() {
            [] => sql("FROM {}", std::slice::from_ref(&self.from)),
            all => sql("FROM {} WHERE {}", &[self.from.clone(), Sql::join(all, " AND ")]),
        }
    }
}

/// A table that can be joined, and by what.
struct Partner<'t> {
    table: Joined<'t>,
    left: Column<'t>,
    right: Column<'t>,
}

impl<'t> Generator<'t> {
    pub fn alias(&mut self) -> String {
        self.aliases += 1;
        format!("r{}", self.aliases)
    }

    pub fn one_of<T: Clone>(&mut self, options: &[T]) -> T {
        options[self.choices.below(options.len() as u32) as usize].clone()
    }

    /// One of the columns that suit, if there is any.
    pub fn column(&mut self, columns: &[Column<'t>], suits: impl Fn(&Column) -> bool) -> Option<Column<'t>> {
        let suitable: Vec<&Column> = columns.iter().filter(|column| suits(column)).collect();
        (!suitable.is_empty()).then(|| self.one_of(&suitable).clone())
    }

    /// Every table has one.
    pub fn key(&mut self, columns: &[Column<'t>]) -> Column<'t> {
        self.column(columns, |column| *column.kind == KEY).unwrap_or_else(|| columns[0].clone())
    }

    pub fn table(&mut self, number: usize) -> Joined<'t> {
        let (table, alias) = (&self.tables[number], self.alias());
        let stored = table.layout.iter().flat_map(|layout| &layout.columns);
        let columns = table.columns.iter().zip(stored).enumerate();
        let columns = columns.map(|(at, ((name, _), stored))| Column {
            alias: alias.clone(),
            name,
            kind: stored.kind,
            table,
            number,
            at,
        });
        Joined {
            columns: columns.collect(),
            from: format!("{} {alias}", table.name).into(),
            conditions: Vec::new(),
            rows: table.rows.len(),
        }
    }

    /// The larger ones more often.
    pub fn some_table(&mut self) -> Joined<'t> {
        let number = self.choices.weighted(&[(6, 0), (3, 1), (1, 2)]);
        self.table(number)
    }

    /// Up to so many tables, with filters and subqueries. The text's order is any, and often a bad one.
    pub fn joined(&mut self, most: usize) -> Joined<'t> {
        let first = self.choices.weighted(&[(4, 0), (2, 1), (2, 2), (1, 3), (1, 4)]);
        let mut joined = self.table(first);
        let (with_commas, mut listed) = (self.choices.chance(40), vec![joined.from.clone()]);
        let subqueries = self.choices.weighted(&[(15, 0), (4, 1), (1, 2)]);
        while listed.len() < most && self.choices.chance(if listed.len() < 3 { 90 } else { 60 }) {
            let begin = self.choices.begin();
            let Some(Partner { mut table, left, right }) = self.partner(&joined, true) else { break };
            let mut on = vec![sql("{} = {}", &[left.sql(), right.sql()])];
            on.extend(self.second_condition(&joined, &table));
            let rows = (joined.rows as f64 * left.partners(&right)) as usize;
            if with_commas {
                listed.insert(self.choices.below(listed.len() as u32 + 1) as usize, table.from);
                joined.from = Sql::join(&listed, ", ");
                joined.conditions.extend(on);
            } else {
                listed.push(table.from.clone());
                if !self.join(&mut joined, &table, on) {
                    table.columns.clear();
                }
            }
            joined.rows = joined.rows.max(rows).max(table.rows);
            joined.columns.extend(table.columns);
            self.choices.end(begin);
        }
        self.filter(&mut joined, 75);
        for _ in 0..subqueries {
            let begin = self.choices.begin();
            let subquery = self.subquery(&joined);
            joined.conditions.extend(subquery);
            self.choices.end(begin);
        }
        joined
    }

    /// Adds `JOIN … ON`, and says whether the table's columns come into scope.
    fn join(&mut self, joined: &mut Joined<'t>, table: &Joined<'t>, mut on: Vec<Sql>) -> bool {
        let kinds = [(14, "INNER"), (4, "LEFT"), (1, "RIGHT"), (1, "FULL"), (2, "SEMI"), (2, "ANTI")];
        let kind = self.choices.weighted(&kinds);
        // Nearly every row has a partner.
        if self.choices.chance(if kind == "ANTI" { 90 } else { 15 }) {
            on.push(self.predicate(&table.columns));
        }
        let is_filter = matches!(kind, "SEMI" | "ANTI");
        let form = |side: &str| format!("{{}} {side}{kind} JOIN {{}} ON {{}}");
        let parts = [joined.from.clone(), table.from.clone(), Sql::join(&on, " AND ")];
        joined.from = sql_in(&form(if is_filter { "LEFT " } else { "" }), &form(""), &parts);
        !is_filter
    }

    /// Mostly by a key and a reference to it, else by two references or two other columns of one name.
    fn partner(&mut self, joined: &Joined<'t>, likes_new: bool) -> Option<Partner<'t>> {
        for _ in 0..12 {
            let number = self.choices.below(self.tables.len() as u32) as usize;
            let is_new = joined.columns.iter().all(|column| column.number != number);
            if likes_new && !is_new && !self.choices.chance(15) {
                continue;
            }
            let (table, way) = (self.table(number), self.choices.weighted(&[(8, 0), (1, 1), (1, 2)]));
            let suits = |left: &Column, right: &Column| {
                let has_id = left.name == "id" || right.name == "id";
                left.domain() == right.domain() && [has_id, *left.kind == KEY, *left.kind != KEY][way]
            };
            let Some(left) =
                self.column(&joined.columns, |left| table.columns.iter().any(|right| suits(left, right)))
            else {
                continue;
            };
            let right = self.column(&table.columns, |right| suits(&left, right))?;
            if joined.rows as f64 * left.partners(&right) <= ROWS_MAX as f64 {
                return Some(Partner { table, left, right });
            }
        }
        None
    }

    /// Now and then, between any two tables: joins form cycles so.
    fn second_condition(&mut self, joined: &Joined<'t>, table: &Joined<'t>) -> Option<Sql> {
        if !self.choices.chance(20) {
            return None;
        }
        let right = self.column(&table.columns, |right| {
            joined.columns.iter().any(|left| left.domain() == right.domain())
        })?;
        let left = self.column(&joined.columns, |left| left.domain() == right.domain())?;
        let forms: &[&str] =
            if *left.kind == KEY { &["{} = {}", "{} = {}", "{} <> {}"] } else { &["{} <> {}", "{} <= {}"] };
        Some(sql(self.choices.pick(forms), &[left.sql(), right.sql()]))
    }

    /// A condition that asks a table about the rows with the same key.
    fn subquery(&mut self, joined: &Joined<'t>) -> Option<Sql> {
        let Partner { mut table, left, right } = self.partner(joined, false)?;
        self.filter(&mut table, 85);
        let form = self.choices.weighted(&[(3, 0), (3, 1), (3, 2), (1, 3), (2, 4)]);
        if matches!(form, 1 | 2 | 4) {
            table.conditions.push(sql("{} = {}", &[right.sql(), left.sql()]));
        }
        Some(match form {
            0 => sql("{} IN (SELECT {} {})", &[left.sql(), right.sql(), table.sql()]),
            1 => sql("EXISTS (SELECT 1 {})", &[table.sql()]),
            2 => sql("NOT EXISTS (SELECT 1 {})", &[table.sql()]),
            3 => sql("{} NOT IN (SELECT {} {})", &[left.sql(), right.sql(), table.sql()]),
            _ => {
                let (outer, measure) = (self.key(&joined.columns), self.counting(&table.columns));
                sql("{} % 5 < (SELECT {} {})", &[outer.sql(), measure, table.sql()])
            }
        })
    }
}
