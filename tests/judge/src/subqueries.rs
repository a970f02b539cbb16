//! Subqueries: in conditions, in select lists, and lateral ones.

use crate::queries::order;
use crate::relation::{Generator, Query, Relation, columns};
use crate::sql::{Sql, sql, sql_in};
use crate::types::{TYPES, Type};

/// Equality often: an optimizer may make it a key of the join that replaces the subquery, where NULLs are equal.
const COMPARISONS: [&str; 7] = ["=", "=", "=", "<", ">=", "<>", ">"];
/// Between a column of the subquery and one of the outer query.
const CORRELATIONS: [(u32, &str); 5] =
    [(6, "{} = {}"), (2, "{} < {}"), (1, "{} >= {}"), (1, "{} <> {}"), (1, "({} IS NOT DISTINCT FROM {})")];

/// Expressions that are not NULL over no rows, as the outer join of a decorrelation would make them (the COUNT bug).
fn over_counts(kind: Type) -> &'static [&'static str] {
    match kind {
        Type::Bool => &["(count(*) IS NULL)", "(count(*) IS NOT NULL)", "(count(*) = 0)", "(max(1) IS NULL)"],
        Type::Int => &["(count(*) + 1)", "coalesce(max(1), 7)", "nullif(count(*), 1)"],
        _ => &[],
    }
}

impl Generator<'_> {
    /// A condition of a WHERE clause.
    pub fn condition_with_subqueries(&mut self, depth: u32) -> Sql {
        if depth == 0 || !self.choices.chance(40) {
            return self.predicate(2);
        }
        let one = self.asking(depth - 1);
        match self.choices.weighted(&[(5, 0), (3, 1), (3, 2), (1, 3)]) {
            0 => one,
            1 => sql("{} AND {}", &[one, self.predicate(1)]),
            2 => sql("({} OR {})", &[one, self.predicate(1)]),
            _ => sql("({} OR {})", &[one, self.asking(depth - 1)]),
        }
    }

    fn asking(&mut self, depth: u32) -> Sql {
        let begin = self.choices.begin();
        let kind = self.some_type();
        let comparison = self.choices.pick(&COMPARISONS);
        let condition = match self.choices.weighted(&[(4, 0), (4, 1), (4, 2), (4, 3), (6, 4), (1, 5)]) {
            0 => sql("{} IN ({})", &[self.value(kind, 1), self.one_column(kind, depth)]),
            1 => sql("{} NOT IN ({})", &[self.value(kind, 1), self.one_column(kind, depth)]),
            2 => sql("EXISTS ({})", &[self.existence()]),
            3 => sql("NOT EXISTS ({})", &[self.existence()]),
            4 => {
                let value = self.value(kind, 1);
                sql("{} {} {}", &[value, comparison.into(), self.scalar_subquery(kind)])
            }
            _ => {
                // Spark has no ANY and ALL. No NOT stands above this, so that NULL counts as false.
                let (quantifier, in_spark) = self.choices.pick(&[
                    ("ANY", "EXISTS (SELECT 1 FROM ($) q WHERE {} {} q.c0)"),
                    ("ALL", "NOT EXISTS (SELECT 1 FROM ($) q WHERE ({} {} q.c0) IS NOT TRUE)"),
                ]);
                let (parts, query) = ([self.value(kind, 1), comparison.into()], self.one_column(kind, depth));
                let in_duckdb = format!("{{}} {{}} {quantifier} (SELECT c0 FROM ({}) q)", query.duckdb);
                sql_in(&in_spark.replace('$', &query.firesteel), &in_duckdb, &parts)
            }
        };
        self.choices.end(begin);
        condition
    }

    fn one_column(&mut self, kind: Type, depth: u32) -> Sql {
        self.query(depth, Some(&[kind])).sql
    }

    fn existence(&mut self) -> Sql {
        self.correlated(|_| ("1".into(), String::new()))
    }

    pub fn scalar_subquery(&mut self, kind: Type) -> Sql {
        sql("({})", &[self.few_values(kind, 1)])
    }

    /// `LATERAL (…) alias`, whose query sees the relations on its left.
    pub fn lateral(&mut self, left: &[Relation]) -> (Sql, Relation) {
        self.scopes.push(left.to_vec());
        let (kind, rows) = (self.some_type(), self.choices.pick(&[1, 2]));
        let query = Query { sql: self.few_values(kind, rows), columns: vec![kind], key: None, rows };
        self.scopes.pop();
        let relation = self.relation(&query);
        (sql("LATERAL ({}) {}", &[query.sql, relation.alias.as_str().into()]), relation)
    }

    /// A correlated query of one column and at most `limit` rows.
    fn few_values(&mut self, kind: Type, limit: u64) -> Sql {
        self.correlated(|this| {
            let (item, end) = match this.choices.weighted(&[(5, 0), (3, 1), (3, 2)]) {
                1 => (this.simple(kind), format!("{} LIMIT {limit}", order(&mut this.choices, 1))),
                2 if !over_counts(kind).is_empty() => {
                    (this.choices.pick(over_counts(kind)).into(), String::new())
                }
                _ => (this.aggregate(kind), String::new()),
            };
            (sql("{} AS c0", &[item]), end)
        })
    }

    /// A query about the rows that belong to one of the outer query. `select` gives its select list and its last clauses.
    fn correlated(&mut self, select: impl FnOnce(&mut Self) -> (Sql, String)) -> Sql {
        let outer = self.scopes.last().cloned().unwrap_or_default();
        let (from, _) = self.from(0);
        let inner = self.scopes.last().cloned().unwrap_or_default();
        let mut conditions = Vec::new();
        let common: Vec<Type> = TYPES
            .into_iter()
            .filter(|kind| !columns(&outer, *kind).is_empty() && !columns(&inner, *kind).is_empty())
            .collect();
        if !common.is_empty() && self.choices.chance(75) {
            let kind = self.choices.pick(&common);
            let (inner, outer) = (columns(&inner, kind), columns(&outer, kind));
            let pair = [
                inner[self.choices.below(inner.len() as u32) as usize].clone(),
                outer[self.choices.below(outer.len() as u32) as usize].clone(),
            ];
            conditions.push(sql(self.choices.weighted(&CORRELATIONS), &pair));
        }
        if conditions.is_empty() || self.choices.chance(40) {
            conditions.push(self.predicate(1));
        }
        let (item, end) = select(self);
        self.scopes.pop();
        sql("SELECT {} FROM {} WHERE {}{}", &[item, from, Sql::join(&conditions, " AND "), end.into()])
    }
}
