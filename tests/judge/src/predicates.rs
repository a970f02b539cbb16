//! Conditions.

use crate::relation::Generator;
use crate::sql::{Sql, sql};
use crate::types::{TYPES, Type};

/// Equality is what joins are for; conditions that are rarely true leave nothing to compare.
const COMPARISONS: [(u32, &str); 8] = [
    (1, "({} = {})"),
    (4, "({} <> {})"),
    (3, "({} < {})"),
    (3, "({} >= {})"),
    (3, "({} > {})"),
    (3, "({} <= {})"),
    (2, "({} IS DISTINCT FROM {})"),
    (1, "({} IS NOT DISTINCT FROM {})"),
];

const PATTERNS: [&str; 6] = ["a%", "%b", "_", "%a%", "%", "A_"];

impl Generator<'_> {
    /// A condition on the rows in scope, without subqueries.
    pub fn predicate(&mut self, depth: u32) -> Sql {
        let begin = self.choices.begin();
        let is_mergeable = self.aims_at_rules && self.choices.chance(40);
        let predicate =
            match self.choices.weighted(&[(10, 0), (2, 1), (4, 2), (2, 3), (2, 4), (2, 5), (2, 6), (1, 7)]) {
                _ if is_mergeable => self.mergeable_predicate(),
                1 if depth > 0 => sql("({} AND {})", &[self.predicate(depth - 1), self.predicate(depth - 1)]),
                2 if depth > 0 => sql("({} OR {})", &[self.predicate(depth - 1), self.predicate(depth - 1)]),
                3 if depth > 0 => {
                    let form = self.choices.pick(&[
                        "(NOT {})",
                        "({} IS TRUE)",
                        "({} IS NOT TRUE)",
                        "({} IS NOT FALSE)",
                    ]);
                    sql(form, &[self.predicate(depth - 1)])
                }
                4 => {
                    let kind = self.some_type();
                    let form = self.choices.weighted(&[(3, "({} IS NOT NULL)"), (1, "({} IS NULL)")]);
                    sql(form, &[self.value(kind, depth)])
                }
                5 => {
                    let kind = self.some_type();
                    let form = self.choices.pick(&[
                        "({} NOT IN ({}, {}))",
                        "({} IN ({}, {}))",
                        "({} BETWEEN {} AND {})",
                    ]);
                    sql(form, &[self.value(kind, depth), self.literal(kind), self.literal(kind)])
                }
                6 => {
                    let (form, pattern) = (
                        self.choices.pick(&["({} NOT LIKE '{}')", "({} LIKE '{}')"]),
                        self.choices.pick(&PATTERNS),
                    );
                    sql(form, &[self.value(Type::Text, depth), pattern.into()])
                }
                7 => self.simple(Type::Bool),
                _ => {
                    let kind = self.some_type();
                    // A value compared with itself says little.
                    let (left, mut right) = (self.value(kind, depth), self.value(kind, depth));
                    if left == right {
                        right = self.literal(kind);
                    }
                    sql(self.choices.weighted(&COMPARISONS), &[left, right])
                }
            };
        self.choices.end(begin);
        predicate
    }

    /// A type, of which there mostly is a column in scope.
    pub fn some_type(&mut self) -> Type {
        let present: Vec<Type> = TYPES.into_iter().filter(|kind| !self.columns(*kind).is_empty()).collect();
        if present.is_empty() { self.choices.pick(&TYPES) } else { self.choices.pick(&present) }
    }
}
