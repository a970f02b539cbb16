//! Whole statements over keyed tables.

use super::from::{Column, Generator, Joined};
use super::measures::{decimal, widened};
use super::tables::REFERENCES;
use crate::aggregates::having;
use crate::choices::Choices;
use crate::queries::{Statement, named, order};
use crate::sql::{Sql, sql};
use crate::tables::Table;
use crate::types::Type;

const TABLES_MAX: usize = 6;

/// What a SELECT lists, and as what each is compared.
type Items = Vec<(Sql, Type)>;

pub(crate) fn statement(choices: Choices, tables: &[Table]) -> (Statement, Choices) {
    let mut generator = Generator { choices, tables, aliases: 0 };
    let settings = settings(&mut generator.choices);
    let mut statement =
        match generator.choices.weighted(&[(19, 0), (15, 1), (20, 2), (15, 3), (12, 4), (16, 5), (3, 6)]) {
            0 => generator.scan(),
            1 => {
                let joined = generator.joined(TABLES_MAX);
                generator.rows(&joined, 4)
            }
            2 => {
                let joined = generator.joined(TABLES_MAX);
                generator.groups(&joined)
            }
            3 => generator.beside_its_grouping(),
            4 => generator.twice(),
            5 => generator.by_parent(),
            _ => generator.beyond_limits(),
        };
    if !statement.must_fail_alike && generator.choices.chance(15) {
        // The order is total: rows that are equal in all columns cannot be told apart.
        let order = order(&mut generator.choices, statement.columns.len());
        statement.query = sql("{}{} LIMIT 20", &[statement.query, order.into()]);
    }
    // Otherwise Spark rounds a product that does not fit.
    let rounds = !statement.must_fail_alike;
    let settings = format!("{settings}SET spark.sql.decimalOperations.allowPrecisionLoss = {rounds};\n");
    (Statement { settings, ..statement }, generator.choices)
}

/// Tables this small would always be broadcast, no part of a query would be dear enough to be shared, and a row group would be one batch.
fn settings(choices: &mut Choices) -> String {
    let (bytes, rows) = if choices.chance(40) { (0, 0) } else { (1 << 20, 1 << 17) };
    let settings = [
        ("optimizer.hash_join_single_partition_threshold", bytes),
        ("optimizer.hash_join_single_partition_threshold_rows", rows),
        ("optimizer.repartition_file_min_size", if choices.chance(70) { 1 } else { 1 << 20 }),
        ("execution.batch_size", choices.weighted(&[(6, 8192), (2, 250), (1, 64)])),
    ];
    settings.map(|(name, value)| format!("SET datafusion.{name} = {value};\n")).concat()
}

fn select(items: Items, rest: Sql) -> Statement {
    let (items, columns): (Vec<Sql>, Vec<Type>) = items.into_iter().unzip();
    Statement::of(sql("SELECT {} {}", &[named(&items), rest]), columns)
}

fn shown(column: &Column) -> (Sql, Type) {
    column.kind.shown(column.sql())
}

impl<'t> Generator<'t> {
    /// Many columns of the rows that filters leave of one table.
    fn scan(&mut self) -> Statement {
        let mut table = self.some_table();
        self.filter(&mut table, 92);
        self.rows(&table, 10)
    }

    fn rows(&mut self, joined: &Joined<'t>, most: usize) -> Statement {
        let mut items = vec![shown(&self.key(&joined.columns))];
        while items.len() < most && self.choices.chance(85) {
            let product = if self.choices.chance(12) { self.product(&joined.columns, 38) } else { None };
            items.push(
                product
                    .map_or_else(|| shown(&self.one_of(&joined.columns)), |product| (product, Type::Decimal)),
            );
        }
        select(items, joined.sql())
    }

    /// Grouped by keys of joins, other columns of a key's table, or any.
    fn groups(&mut self, joined: &Joined<'t>) -> Statement {
        let mut keys: Vec<Column> = Vec::new();
        while keys.len() < 4 && self.choices.chance(if keys.is_empty() { 88 } else { 45 }) {
            let key = match (self.choices.chance(60), keys.last()) {
                (true, None) => Some(self.key(&joined.columns)),
                (true, Some(last)) => self.column(&joined.columns, |column| column.alias == last.alias),
                (false, _) => Some(self.one_of(&joined.columns)),
            };
            keys.extend(key.filter(|key| keys.iter().all(|other| other.sql() != key.sql())));
        }
        // What one table alone is summed of can be grouped before it is joined.
        let largest = joined.columns.iter().max_by_key(|column| column.rows()).unwrap_or(&joined.columns[0]);
        let alias =
            if self.choices.chance(30) { self.one_of(&joined.columns).alias } else { largest.alias.clone() };
        let of_all = self.choices.chance(25);
        let measured: Vec<Column> =
            joined.columns.iter().filter(|column| of_all || column.alias == alias).cloned().collect();
        self.grouped(joined, &keys, Vec::new(), &measured)
    }

    /// With `measures`, and more of the `measured` columns.
    fn grouped(
        &mut self,
        joined: &Joined<'t>,
        keys: &[Column],
        mut measures: Items,
        measured: &[Column<'t>],
    ) -> Statement {
        while measures.is_empty() || (measures.len() < 4 && self.choices.chance(50)) {
            measures.push(self.measure(measured));
        }
        let (mut rest, mut is_plain) = (joined.sql(), true);
        if !keys.is_empty() {
            let sets = [(8, "{} GROUP BY {}"), (1, "{} GROUP BY ROLLUP ({})"), (1, "{} GROUP BY CUBE ({})")];
            let form = self.choices.weighted(&sets);
            is_plain = form == sets[0].1;
            rest = sql(form, &[rest, Sql::join(&keys.iter().map(Column::sql).collect::<Vec<_>>(), ", ")]);
        }
        let condition = self.choices.chance(12).then(|| sql("{} > 1", &[self.counting(measured)]));
        let rest = sql("{}{}", &[rest, having(condition, is_plain)]);
        select(keys.iter().map(shown).chain(measures).collect(), rest)
    }

    /// The table that a column refers to, if it does.
    fn parent(&mut self, reference: &Column) -> Option<Joined<'t>> {
        REFERENCES.iter().position(|name| *name == reference.name).map(|number| self.table(number))
    }

    /// Figures of a table's rows, by columns of the table that they refer to, or of the one beyond: many rows have one partner.
    fn by_parent(&mut self) -> Statement {
        let mut joined = self.some_table();
        self.filter(&mut joined, 15);
        let (measured, mut last) = (joined.columns.clone(), joined.columns.clone());
        for percent in [100, 30] {
            let reference = self.column(&last, |column| REFERENCES.contains(&column.name));
            let Some(reference) = reference.filter(|_| percent == 100 || self.choices.chance(percent)) else {
                break;
            };
            let Some(mut parent) = self.parent(&reference) else { break };
            self.filter(&mut parent, 20);
            let kind = self.choices.weighted(&[(10, "INNER"), (4, "LEFT"), (4, "RIGHT"), (1, "FULL")]);
            let parts = [joined.from, kind.into(), parent.from, reference.sql(), parent.columns[0].sql()];
            joined.from = sql("{} {} JOIN {} ON {} = {}", &parts);
            joined.conditions.extend(parent.conditions);
            last = parent.columns;
        }
        let mut keys = vec![last[0].clone(), self.one_of(&last[1..])];
        keys.retain(|_| !self.choices.chance(30));
        self.grouped(&joined, &keys, Vec::new(), &measured)
    }

    /// A table whose rows are chosen by a grouping of itself, or meet their group's figure. Both may differ a little, in a filter or
    /// in what they compute, and are not the same then.
    fn beside_its_grouping(&mut self) -> Statement {
        let mut table = self.some_table();
        self.filter(&mut table, 20);
        let (key, figure) = (self.key(&table.columns), self.counting(&table.columns));
        // The same alias means the inner table inside the parentheses.
        let mut inner = table.clone();
        self.filter(&mut inner, 12);
        self.filter(&mut table, 12);
        let having =
            sql(self.choices.pick(&["{} > 2", "{} % 3 = 1", "{} < 40"]), std::slice::from_ref(&figure));
        let grouped = sql("{} GROUP BY {} HAVING {}", &[inner.sql(), key.sql(), having]);
        let (mut chosen, mut keys) = (key.clone(), vec![key.clone()]);
        if let Some(mut parent) = self.parent(&key).filter(|_| self.choices.chance(60)) {
            self.filter(&mut parent, 25);
            chosen = parent.columns[0].clone();
            keys = vec![chosen.clone(), self.one_of(&parent.columns[1..])];
            table.from = sql("{}, {}", &[parent.from, table.from]);
            table.conditions.push(sql("{} = {}", &[chosen.sql(), key.sql()]));
            table.conditions.extend(parent.conditions);
        }
        if self.choices.chance(30) {
            table.from =
                sql("{}, (SELECT {} AS k, {} AS n {}) g", &[table.from, key.sql(), figure.clone(), grouped]);
            table.conditions.push(sql("g.k = {}", &[chosen.sql()]));
            if self.choices.chance(40) {
                table.conditions.push(sql("{} % 5 < g.n", &[self.key(&table.columns).sql()]));
            }
        } else {
            table.conditions.push(sql("{} IN (SELECT {} {})", &[chosen.sql(), key.sql(), grouped]));
        }
        match self.choices.weighted(&[(7, 0), (2, 1), (1, 2)]) {
            0 => self.grouped(&table, &keys, vec![(figure, Type::Int)], &table.columns),
            1 => self.groups(&table),
            _ => self.rows(&table, 4),
        }
    }

    /// One query in two places, by a name or written out.
    fn twice(&mut self) -> Statement {
        let joined = self.joined(3);
        let (key, figure) = (self.key(&joined.columns), self.counting(&joined.columns));
        let (other, kind) = self.measure(&joined.columns);
        let parts = [key.sql(), figure, other, joined.sql(), key.sql()];
        let body = sql("(SELECT {} AS k, CAST({} AS BIGINT) AS n, {} AS v {} GROUP BY {})", &parts);
        let is_named = self.choices.chance(60);
        let both = [(); 2].map(|()| if is_named { "w".into() } else { body.clone() });
        let rest = self.choices.pick(&[
            "FROM {} a WHERE a.n = (SELECT max(n) FROM {} b)",
            "FROM {} a WHERE a.n * 50 > (SELECT sum(n) FROM {} b)",
            "FROM {} a JOIN {} b ON a.k = b.k",
            "FROM {} a JOIN {} b ON a.n = b.n WHERE a.k < 9 AND b.k BETWEEN 5 AND 30",
            "FROM {} a JOIN {} b ON a.k = b.k + 1 WHERE b.n > 1",
            "FROM {} a LEFT JOIN {} b ON a.k = b.k AND b.n % 2 = 0 WHERE a.k % 3 <> 0",
            "FROM {} a WHERE a.k IN (SELECT k FROM {} b WHERE b.n > 2)",
            "FROM (SELECT * FROM {} b WHERE k % 2 = 0 UNION ALL SELECT * FROM {} c WHERE n > 2) a",
            "FROM (SELECT * FROM {} b UNION ALL (SELECT * FROM {} c ORDER BY k NULLS FIRST LIMIT 3)) a",
        ]);
        let mut items = vec![("a.k".into(), Type::Int), ("a.n".into(), Type::Int), ("a.v".into(), kind)];
        items.extend(rest.contains("JOIN").then(|| ("b.v".into(), kind)));
        let with = if is_named { sql("WITH w AS {} ", &[body]) } else { "".into() };
        Statement { with, ..select(items, sql(rest, &both)) }
    }

    /// Products of decimals that may not fit. Every row's is needed, so that no rule may spare a statement its error.
    fn beyond_limits(&mut self) -> Statement {
        let table = self.some_table();
        let wide =
            self.column(&table.columns, |column| decimal(column).is_some_and(|(digits, _)| digits >= 15));
        let (Some(wide), Some(product)) = (wide, self.product(&table.columns, 38)) else {
            return self.scan();
        };
        let product = match self.choices.chance(50) {
            true => sql("{} * {}", &[widened(&wide), wide.sql()]),
            false => sql("{} * ({})", &[widened(&wide), product]),
        };
        let items = vec![shown(&table.columns[0]), (product, Type::Decimal)];
        Statement { must_fail_alike: true, ..select(items, table.sql()) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn statements_have_every_shape() {
        let tables = crate::keyed::tables(&mut Choices::seeded(1));
        let texts: Vec<String> =
            (0..300).map(|seed| statement(Choices::seeded(seed), &tables).0.text("").firesteel).collect();
        for part in ["WITH w", ") g WHERE", "ANTI JOIN", "FULL JOIN", "NOT EXISTS", "avg(", "(1 - ", " LIKE "]
        {
            assert!(texts.iter().any(|text| text.contains(part)), "no {part}");
        }
        assert!(texts.iter().any(|text| text.matches(" JOIN ").count() == TABLES_MAX - 1));
    }
}
