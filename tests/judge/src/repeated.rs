//! Queries that read a table several times, or choose its partitions by a join: what `SubplanFusion` and `DynamicPartitionPruning` look
//! for, beside the shapes that they must leave alone.

use crate::choices::Choices;
use crate::relation::{Generator, Query, Relation};
use crate::rewritten::Rewritable;
use crate::tables::Table;
use crate::types::Type::Int;

// In these forms, `$` is an integer of the rows, and `#` is a small one.

const AGGREGATES: [&str; 9] = [
    "count(*)",
    "sum($)",
    "min($)",
    "max($)",
    "count($)",
    "count(DISTINCT $)",
    "round(avg($) * 100)",
    "bit_or($)",
    "sum(12 div ($ - #))",
];

const CONDITIONS: [&str; 8] = [
    "$ = #",
    "$ > #",
    "$ IN (#, #)",
    "$ IS NULL",
    "$ <> #",
    "$ BETWEEN # AND 9",
    "($ < # OR $ IS NULL)",
    "$ > 99",
];

/// `{large}` is a table that may be partitioned by `k`, and `{keys}` a query with the column `c0`.
const CHOICES_OF_PARTITIONS: [&str; 16] = [
    "SELECT a.id, b.c0 FROM {large} a JOIN ({keys}) b ON a.k = b.c0",
    "SELECT a.id, b.c0 FROM ({keys}) b LEFT JOIN {large} a ON a.k = b.c0 + 1",
    "SELECT a.id, b.c0 FROM {large} a LEFT JOIN ({keys}) b ON a.k = b.c0",
    "SELECT a.id, b.c0 FROM {large} a RIGHT JOIN ({keys}) b ON a.k % 3 = b.c0 AND a.id > #",
    "SELECT a.id, b.c0 FROM {large} a FULL JOIN ({keys}) b ON a.k = b.c0",
    "SELECT a.id, b.c0 FROM {large} a JOIN ({keys}) b ON a.k IS NOT DISTINCT FROM b.c0",
    "SELECT a.id, b.c0 FROM {large} a JOIN ({keys}) b ON a.k BETWEEN b.c0 - 1 AND b.c0",
    "SELECT a.id, b.c0 FROM ({keys}) b JOIN {large} a ON b.c0 < coalesce(a.k, #)",
    "SELECT id, k FROM {large} WHERE k IN ({keys})",
    "SELECT id, k FROM {large} WHERE k NOT IN ({keys})",
    "SELECT c0, c0 FROM ({keys}) b WHERE NOT EXISTS (SELECT 1 FROM {large} a WHERE a.k = b.c0)",
    "SELECT a.id, b.m FROM {large} a JOIN (SELECT max(c0) AS m FROM ({keys}) c) b ON a.k >= b.m",
    "SELECT a.n, b.c0 FROM (SELECT k, count(*) AS n FROM {large} GROUP BY k) a JOIN ({keys}) b ON a.k = b.c0",
    "SELECT a.id, b.c0 FROM (SELECT id, k FROM {large} UNION ALL SELECT k, id FROM t1) a JOIN ({keys}) b ON a.k = b.c0",
    "SELECT a.id, b.c0 FROM (SELECT id, k FROM {large} ORDER BY id LIMIT 9) a JOIN ({keys}) b ON a.k = b.c0",
    "SELECT a.id, c.id FROM t1 c LEFT JOIN ({keys}) b ON c.k = b.c0 JOIN {large} a ON a.k = coalesce(b.c0, #)",
];

/// One of these queries by itself.
pub fn repeating(choices: Choices, tables: &[Table]) -> (Rewritable, Choices) {
    let mut generator = Generator::new(choices, tables);
    let query = generator.repeating_query().sql.firesteel;
    (Rewritable { query, is_ordered: false, partitions: None }, generator.choices)
}

impl Generator<'_> {
    pub fn repeating_query(&mut self) -> Query {
        let text =
            if self.choices.chance(50) { self.related_groupings() } else { self.choice_of_partitions() };
        let text = format!(
            "SELECT CAST(c0 AS BIGINT) AS c0, CAST(c1 AS BIGINT) AS c1 FROM ({text}) {}(c0, c1)",
            self.alias()
        );
        Query { sql: text.into(), columns: vec![Int, Int], key: None, rows: 100 }
    }

    fn with_numbers(&mut self, form: &str, values: &[String]) -> String {
        let mut text = form.to_owned();
        while text.contains('#') {
            text = text.replacen('#', &self.choices.below(6).to_string(), 1);
        }
        let value = values.get(self.choices.below(values.len().max(1) as u32) as usize);
        value.map_or(text.clone(), |value| text.replace('$', value))
    }

    /// Makes the table's columns nameable.
    fn in_scope(&mut self, number: usize) -> (String, String) {
        let table = &self.tables[number];
        let columns = table.columns.iter().map(|(name, kind)| ((*name).to_owned(), *kind)).collect();
        let alias = self.alias();
        let relation = Relation { alias: alias.clone(), columns, key: None, has_solid_key: false, rows: 24 };
        self.scopes.last_mut().into_iter().for_each(|scope| scope.push(relation.clone()));
        (table.name.clone(), alias)
    }

    fn some_condition(&mut self, values: &[String]) -> String {
        if self.choices.chance(25) {
            return self.predicate(0).firesteel;
        }
        let form = self.choices.pick(&CONDITIONS);
        self.with_numbers(form, values)
    }

    fn related_groupings(&mut self) -> String {
        self.scopes.push(Vec::new());
        let first = self.choices.below(3) as usize;
        let (name, alias) = self.in_scope(first);
        let mut from = format!("{name} {alias}");
        if self.choices.chance(50) {
            let (other, own) = self.in_scope((first + 1) % 3);
            let kind = self.choices.weighted(&[(8, "JOIN"), (1, "LEFT JOIN")]);
            from +=
                &format!(" {kind} {other} {own} ON {alias}.k = {own}.{}", self.choices.pick(&["k", "id"]));
        }

        let values = Vec::from_iter(self.columns(Int).into_iter().map(|column| column.firesteel));
        let key = self.choices.pick(&["", "$", "$ % 2", "$ > #"]);
        let key = self.with_numbers(key, &values);
        let common = self.choices.chance(40).then(|| self.some_condition(&values));
        let usual = self.choices.pick(&AGGREGATES);
        let usual = self.with_numbers(usual, &values);

        let mut copies = Vec::new();
        while copies.len() < 2 || (copies.len() < 4 && self.choices.chance(40)) {
            let mut conditions = Vec::from_iter(common.clone());
            while conditions.len() < 3 && self.choices.chance(55) {
                let is_of_key = !key.is_empty() && !key.contains('>') && self.choices.chance(50);
                let values = if is_of_key { std::slice::from_ref(&key) } else { &values[..] };
                conditions.push(self.some_condition(values));
            }
            let other = self.choices.pick(&AGGREGATES);
            let aggregate =
                if self.choices.chance(60) { usual.clone() } else { self.with_numbers(other, &values) };

            let rows = format!(
                "FROM {from} WHERE {}",
                if conditions.is_empty() { "true".to_owned() } else { conditions.join(" AND ") }
            );
            copies.push(match key.is_empty() {
                true => format!("SELECT {} AS g, CAST({aggregate} AS BIGINT) AS v {rows}", copies.len()),
                false => format!("SELECT CAST({key} AS BIGINT) AS g, CAST({aggregate} AS BIGINT) AS v {rows} GROUP BY {key}"),
            });
        }
        self.scopes.pop();

        match (&copies[..], self.choices.pick(&["JOIN", "LEFT JOIN", "FULL JOIN"])) {
            ([one, other], kind) => {
                format!("SELECT a.v AS one, b.v FROM ({one}) a {kind} ({other}) b ON a.g <= b.g")
            }
            _ => copies.join(" UNION ALL "),
        }
    }

    fn choice_of_partitions(&mut self) -> String {
        self.scopes.push(Vec::new());
        let small = self.choices.below(3) as usize;
        let (name, alias) = self.in_scope(small);
        let values = Vec::from_iter(self.columns(Int).into_iter().map(|column| column.firesteel));
        let key = self.choices.pick(&["$", "$ % 7", "DISTINCT $"]);
        let key = self.with_numbers(key, &values);
        let keys = format!("SELECT {key} AS c0 FROM {name} {alias} WHERE {}", self.some_condition(&values));
        self.scopes.pop();

        let large = self.tables.iter().find(|table| table.is_partitioned).unwrap_or(&self.tables[0]);
        let form = self.choices.pick(&CHOICES_OF_PARTITIONS);
        let form = form.replacen(", ", " AS one, ", 1).replace("{large}", &large.name);
        self.with_numbers(&form, &[]).replace("{keys}", &keys)
    }
}
