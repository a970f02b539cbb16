//! FROM clauses.

use crate::relation::{Generator, Relation, columns};
use crate::sql::{Sql, sql, sql_in};
use crate::types::{TYPES, Type};

/// Joins of joins would have millions of rows.
const ROWS_MAX: u64 = 5_000;
/// One of so many pairs has equal values: there are few different ones.
const EQUAL: u64 = 4;

#[derive(Clone, Copy, PartialEq)]
enum Join {
    Inner,
    Left,
    Right,
    Full,
    Semi,
    Anti,
    Cross,
}

const JOINS: &[(u32, Join)] = &[
    (6, Join::Inner),
    (4, Join::Left),
    (2, Join::Right),
    (3, Join::Full),
    (2, Join::Semi),
    (2, Join::Anti),
    (1, Join::Cross),
];
const LATERAL_JOINS: &[(u32, Join)] = &[(4, Join::Inner), (1, Join::Left), (2, Join::Cross)];

impl Generator<'_> {
    /// A FROM clause whose relations become the innermost scope, and how many rows it may have. `depth` is how deep queries may be
    /// nested in it.
    pub fn from(&mut self, depth: u32) -> (Sql, u64) {
        let (mut text, first) = self.source(depth);
        let mut rows = first.rows;
        let mut scope = vec![first];
        while scope.len() < 4 && self.choices.chance(if scope.len() == 1 { 55 } else { 30 }) {
            let begin = self.choices.begin();
            let is_lateral = depth > 0 && self.choices.chance(10);
            let (right, mut relation) = if is_lateral { self.lateral(&scope) } else { self.source(depth) };
            let join = self.choices.weighted(if is_lateral { LATERAL_JOINS } else { JOINS });
            let (on, share) = match join {
                Join::Cross => ("".into(), 1),
                _ => {
                    let (condition, share) = self.condition(&scope, &relation);
                    (sql(" ON {}", &[condition]), share)
                }
            };
            let partners = rows * relation.rows / share;
            if partners > ROWS_MAX * self.copies {
                break;
            }
            let (firesteel, duckdb) = match join {
                Join::Inner => ("{} JOIN {}{}", "{} JOIN {}{}"),
                Join::Left => ("{} LEFT JOIN {}{}", "{} LEFT JOIN {}{}"),
                Join::Right => ("{} RIGHT JOIN {}{}", "{} RIGHT JOIN {}{}"),
                Join::Full => ("{} FULL JOIN {}{}", "{} FULL JOIN {}{}"),
                Join::Semi => ("{} LEFT SEMI JOIN {}{}", "{} SEMI JOIN {}{}"),
                Join::Anti => ("{} LEFT ANTI JOIN {}{}", "{} ANTI JOIN {}{}"),
                Join::Cross => ("{} CROSS JOIN {}{}", "{} CROSS JOIN {}{}"),
            };
            text = sql_in(firesteel, duckdb, &[text, right, on]);
            // A row that has no partner could be mistaken for one whose key is NULL.
            if join == Join::Full && !relation.has_solid_key {
                relation.key = None;
            }
            if !matches!(join, Join::Semi | Join::Anti) {
                rows = partners.max(rows).max(relation.rows);
                scope.push(relation);
            }
            self.choices.end(begin);
        }
        self.scopes.push(scope);
        (text, rows)
    }

    /// A table, a common table expression or a query in parentheses.
    pub fn source(&mut self, depth: u32) -> (Sql, Relation) {
        let nested = depth > 0 && self.choices.chance(35);
        if nested {
            let query = self.query(depth - 1, None);
            let relation = self.relation(&query);
            return (sql("({}) {}", &[query.sql, relation.alias.as_str().into()]), relation);
        }
        let which = self.choices.below((self.tables.len() + self.named.len() + 1) as u32) as usize;
        if let Some(table) = self.tables.get(which) {
            let columns = table.columns.iter().map(|(name, kind)| ((*name).to_owned(), *kind)).collect();
            let (alias, rows) = (self.alias(), table.rows.len() as u64 * self.copies);
            let relation = Relation { alias, columns, key: Some(vec![0]), has_solid_key: true, rows };
            return (format!("{} {}", table.name, relation.alias).into(), relation);
        }
        if which == self.tables.len() + self.named.len() {
            return self.values();
        }
        let named = self.named[which - self.tables.len()].clone();
        let relation = self.relation(&named.query);
        (format!("{} {}", named.name, relation.alias).into(), relation)
    }

    /// Rows that the statement itself has.
    fn values(&mut self) -> (Sql, Relation) {
        let columns = self.few_types();
        let mut rows = Vec::new();
        while rows.is_empty() || (rows.len() < 4 && self.choices.chance(60)) {
            let cells: Vec<Sql> = columns.iter().map(|kind| self.literal(*kind)).collect();
            rows.push(sql("({})", &[Sql::join(&cells, ", ")]));
        }
        let alias = self.alias();
        let names: Vec<String> = (0..columns.len()).map(|i| format!("c{i}")).collect();
        let text = sql(
            "(VALUES {}) {}({})",
            &[Sql::join(&rows, ", "), alias.as_str().into(), names.join(", ").into()],
        );
        let columns = names.into_iter().zip(columns).collect();
        (text, Relation { alias, columns, key: None, has_solid_key: false, rows: rows.len() as u64 })
    }

    /// What a join compares, mostly something equal on both sides, often more; and the share of all pairs that it lets through: one of
    /// so many.
    pub fn condition(&mut self, left: &[Relation], right: &Relation) -> (Sql, u64) {
        let right = std::slice::from_ref(right);
        // Numbers more often than the rest, as people do.
        let common: Vec<Type> = [Type::Int; 4]
            .into_iter()
            .chain(TYPES)
            .filter(|kind| !columns(left, *kind).is_empty() && !columns(right, *kind).is_empty())
            .collect();
        if common.is_empty() {
            return ("true".into(), 1);
        }
        let pair = |this: &mut Self, forms: &[&str]| {
            let kind = this.choices.pick(&common);
            let mut one_of =
                |columns: Vec<Sql>| columns[this.choices.below(columns.len() as u32) as usize].clone();
            let sides = [one_of(columns(left, kind)), one_of(columns(right, kind))];
            let copies = if matches!(kind, Type::Int | Type::Text) { this.copies } else { 1 };
            (sql(this.choices.pick(forms), &sides), EQUAL * copies)
        };
        let equal = ["{} = {}", "{} = {}", "({} IS NOT DISTINCT FROM {})"];
        let other = ["{} < {}", "{} >= {}", "{} <> {}", "({} IS DISTINCT FROM {})"];
        let (first, share) = pair(self, &equal);
        match self.choices.weighted(&[(8, 0), (3, 1), (4, 2), (2, 3), (2, 4), (1, 5)]) {
            0 => (first, share),
            1 => (sql("{} AND {}", &[first, pair(self, &equal).0]), share),
            2 => (sql("{} AND {}", &[first, pair(self, &other).0]), share),
            3 => (sql("({} OR {})", &[first, pair(self, &other).0]), 1),
            4 => {
                // Any condition on both sides, functions and all.
                self.scopes.push(left.iter().chain(right).cloned().collect());
                let more = self.predicate(1);
                self.scopes.pop();
                (sql("{} AND {}", &[first, more]), share)
            }
            _ => (pair(self, &other).0, 1),
        }
    }
}
