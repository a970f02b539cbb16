//! Queries of every shape, and the statement around them.

use crate::choices::Choices;
use crate::keyed;
use crate::relation::{Generator, Named, Query};
use crate::sql::{Sql, sql};
use crate::tables::Table;
use crate::types::{TYPES, Type};
use crate::writes::Write;

/// A query whose rows, as a set, have one right answer.
#[derive(Debug, Clone)]
pub struct Statement {
    /// Statements that come first, for Firesteel alone.
    pub(crate) settings: String,
    pub(crate) with: Sql,
    pub(crate) query: Sql,
    pub columns: Vec<Type>,
    /// Whether an overflow is part of the right answer: no plan can leave out the rows that have one.
    pub must_fail_alike: bool,
    /// By all columns, if the order counts.
    pub(crate) order: Option<String>,
    /// Whether the rows go through files first. DuckDB, which is asked what is right, does without.
    pub(crate) write: Option<Write>,
}

impl Statement {
    pub(crate) fn of(query: Sql, columns: Vec<Type>) -> Self {
        let (settings, with) = (String::new(), "".into());
        Self { settings, with, query, columns, must_fail_alike: false, order: None, write: None }
    }

    /// Its text; what it writes lies below `place`.
    pub fn text(&self, place: &str) -> Sql {
        let without_empty = self.write.as_ref().is_some_and(Write::loses_empty_texts);
        let column = |(i, kind): (usize, &Type)| kind.shown(&format!("c{i}"), without_empty);
        let columns = named(&Vec::from_iter(self.columns.iter().enumerate().map(column)));
        let order = Sql::from(self.order.as_deref().unwrap_or_default());
        let whole = |with: Sql, from: Sql| {
            sql("{}SELECT {} FROM {}{}", &[with, columns.clone(), from, order.clone()])
        };
        let direct = whole(self.with.clone(), sql("({}) q", std::slice::from_ref(&self.query)));
        let firesteel = match &self.write {
            None => direct.firesteel,
            Some(write) => {
                let statements =
                    write.statements(&self.with.firesteel, &self.query.firesteel, &self.columns, place);
                statements + &whole("".into(), "written".into()).firesteel
            }
        };
        Sql::differing(self.settings.clone() + &firesteel, direct.duckdb)
    }

    /// The statement whose result is this one's plan, and which writes nothing.
    pub fn explained(&self) -> Self {
        Self { settings: self.settings.clone() + "EXPLAIN ", write: None, ..self.clone() }
    }

    pub fn is_explained(&self) -> bool {
        self.settings.ends_with("EXPLAIN ")
    }

    pub fn is_ordered(&self) -> bool {
        self.order.is_some()
    }
}

/// A statement over these tables.
pub fn statement(choices: Choices, tables: &[Table]) -> (Statement, Choices) {
    if tables.iter().any(|table| table.layout.is_some()) {
        return keyed::statement(choices, tables);
    }
    let mut generator = Generator::new(choices, tables);
    if generator.copies > 1 {
        // Nested queries may have columns of few values, and joins by them millions of rows.
        let query = generator.query(0, None);
        let query = generator.digest(&query);
        return (Statement::of(query.sql, query.columns), generator.choices);
    }
    let with = generator.common_tables();
    let query = generator.query(2, None);
    let order = generator.choices.chance(40).then(|| order(&mut generator.choices, query.columns.len()));
    let write = generator.choices.chance(10).then(|| Write::choose(&mut generator.choices, &query.columns));
    (Statement { with, order, write, ..Statement::of(query.sql, query.columns) }, generator.choices)
}

impl Generator<'_> {
    /// `WITH …`, now and then.
    pub fn common_tables(&mut self) -> Sql {
        while self.named.len() < 2 && self.choices.chance(15) {
            let begin = self.choices.begin();
            let query = self.query(1, None);
            let name = format!("w{}", self.named.len());
            self.named.push(Named { name, query });
            self.choices.end(begin);
        }

        let one = |named: &Named| sql("{} AS ({})", &[named.name.as_str().into(), named.query.sql.clone()]);
        match self.named.as_slice() {
            [] => "".into(),
            named => sql("WITH {} ", &[Sql::join(&named.iter().map(one).collect::<Vec<_>>(), ", ")]),
        }
    }

    /// A query with columns of the types that are wanted, or of any. `depth` is how deep others may be nested in it.
    pub fn query(&mut self, depth: u32, wanted: Option<&[Type]>) -> Query {
        let begin = self.choices.begin();
        let is_for_rules = self.aims_at_rules && wanted.is_none() && self.choices.chance(35);
        let mut query = match self.choices.weighted(&[(8, 0), (5, 1), (5, 2), (3, 3)]) {
            _ if is_for_rules => self.query_for_rules(depth),
            1 => self.grouped(depth, wanted),
            2 => self.windowed(depth, wanted),
            3 if depth > 0 => self.combined(depth - 1, wanted),
            _ => self.selected(depth, wanted),
        };
        if self.aims_at_rules && self.choices.chance(25) {
            self.first_by_key(&mut query);
        } else if self.choices.chance(12) {
            // The order is total: rows that are equal in all columns cannot be told apart.
            let order = order(&mut self.choices, query.columns.len());
            let limits = [(5, Some(13)), (5, Some(5)), (2, Some(2)), (2, Some(1)), (1, Some(0)), (1, None)];
            let limit = self.choices.weighted(&limits);
            let offset = if self.choices.chance(25) { " OFFSET 2" } else { "" };
            query.rows = query.rows.min(limit.unwrap_or(u64::MAX));
            let limit = limit.map_or_else(String::new, |limit| format!(" LIMIT {limit}"));
            query.sql = sql("{}{}", &[query.sql, format!("{order}{limit}{offset}").into()]);
        }
        self.choices.end(begin);
        query
    }

    /// One row about all rows of a query that has too many to be compared one by one.
    fn digest(&mut self, query: &Query) -> Query {
        let (mut items, mut columns) = (vec!["count(*)".into()], vec![Type::Int]);
        for (index, kind) in query.columns.iter().enumerate() {
            let mut add = |form: &str, kind| {
                items.push(sql(form, &[format!("q.c{index}").into()]));
                columns.push(kind);
            };
            add("count(DISTINCT {})", Type::Int);
            match kind {
                Type::Int => add("CAST(sum({} % 1009) AS BIGINT)", Type::Int),
                Type::Bool => add("count({})", Type::Int),
                kind => {
                    add("min({})", *kind);
                    add("max({})", *kind);
                }
            }
        }
        Query {
            sql: sql("SELECT {} FROM ({}) q", &[named(&items), query.sql.clone()]),
            columns,
            key: None,
            rows: 1,
        }
    }

    /// ` WHERE …`, mostly.
    pub fn filtered(&mut self, depth: u32) -> Sql {
        if self.choices.chance(35) {
            sql(" WHERE {}", &[self.condition_with_subqueries(depth)])
        } else {
            "".into()
        }
    }

    pub fn some_types(&mut self) -> Vec<Type> {
        let mut types = vec![self.some_type()];
        while types.len() < 4 && self.choices.chance(55) {
            types.push(self.some_type());
        }
        types
    }

    fn selected(&mut self, depth: u32, wanted: Option<&[Type]>) -> Query {
        let (from, rows) = self.from(depth);
        let filter = self.filtered(depth);
        let (mut items, mut columns, mut key) = self.key_items(wanted);
        for kind in wanted.map_or_else(|| self.some_types(), <[Type]>::to_vec) {
            let is_subquery = depth > 0 && self.choices.chance(8);
            items.push(if is_subquery { self.scalar_subquery(kind) } else { self.value(kind, 2) });
            columns.push(kind);
        }
        let distinct = self.choices.chance(15);
        if distinct {
            key = Some((0..columns.len()).collect());
        }
        self.scopes.pop();
        let head = if distinct { "SELECT DISTINCT" } else { "SELECT" };
        Query { sql: sql("{} {} FROM {}{}", &[head.into(), named(&items), from, filter]), columns, key, rows }
    }

    /// The columns that tell rows apart, where the query is free to have them: queries around it can do more then.
    pub fn key_items(&mut self, wanted: Option<&[Type]>) -> (Vec<Sql>, Vec<Type>, Option<Vec<usize>>) {
        match self.key() {
            Some(key) if wanted.is_none() && key.len() <= 3 && self.choices.chance(50) => {
                let types = self.types_of_key();
                let places = (0..key.len()).collect();
                (key, types, Some(places))
            }
            _ => (Vec::new(), Vec::new(), None),
        }
    }

    fn types_of_key(&self) -> Vec<Type> {
        let scope = self.scopes.last().map_or(&[][..], Vec::as_slice);
        scope.iter().flat_map(|r| r.key.iter().flatten().map(|column| r.columns[*column].1)).collect()
    }

    /// Two queries as one: UNION, INTERSECT, EXCEPT.
    fn combined(&mut self, depth: u32, wanted: Option<&[Type]>) -> Query {
        let types = wanted.map_or_else(|| self.few_types(), <[Type]>::to_vec);
        let sides = [self.query(depth, Some(&types)), self.query(depth, Some(&types))];
        let rows = sides.iter().map(|side| side.rows).sum();
        let (operation, distinct) = self.choices.weighted(&[
            (5, ("UNION ALL", false)),
            (3, ("UNION", true)),
            (2, ("INTERSECT", true)),
            (2, ("EXCEPT", true)),
            (1, ("INTERSECT ALL", false)),
            (1, ("EXCEPT ALL", false)),
        ]);
        let key = distinct.then(|| (0..types.len()).collect());
        // The names of both sides have to be those that everybody expects.
        Query {
            sql: sql(&format!("({{}}) {operation} ({{}})"), &sides.map(|side| side.sql)),
            columns: types,
            key,
            rows,
        }
    }

    pub fn few_types(&mut self) -> Vec<Type> {
        let mut types = vec![self.choices.pick(&TYPES)];
        while types.len() < 3 && self.choices.chance(50) {
            types.push(self.choices.pick(&TYPES));
        }
        types
    }
}

/// ` ORDER BY` all columns, each in a direction of its own.
pub fn order(choices: &mut Choices, columns: usize) -> String {
    let directions = ["ASC NULLS LAST", "DESC NULLS FIRST", "ASC NULLS FIRST", "DESC NULLS LAST"];
    let column = |i| format!("{} {}", i + 1, choices.pick(&directions));
    format!(" ORDER BY {}", (0..columns).map(column).collect::<Vec<_>>().join(", "))
}

/// A SELECT list, its columns called `c0`, `c1`, …
pub fn named(items: &[Sql]) -> Sql {
    let item = |(i, item): (usize, &Sql)| sql("{} AS {}", &[item.clone(), format!("c{i}").into()]);
    Sql::join(&items.iter().enumerate().map(item).collect::<Vec<_>>(), ", ")
}
