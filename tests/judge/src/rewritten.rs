//! Expressions and queries that an optimizer's rules look for, beside the shapes that make these rules go wrong. They are for one engine
//! that is compared with itself, so DuckDB need not know them.

use crate::choices::Choices;
use crate::nested::nested_query;
use crate::queries::{named, order};
use crate::relation::{Generator, Query};
use crate::sql::{Sql, sql};
use crate::tables::Table;
use crate::types::Type::{self, Bool, Date, Decimal, Double, Int, List, Text, Timestamp};

/// A query whose rows have one right answer, with or without any rule.
#[derive(Debug, Clone)]
pub struct Rewritable {
    pub query: String,
    pub is_ordered: bool,
    /// Its rows where some condition is true, false and NULL. Together they are all its rows (ternary logic partitioning: Rigger and Su,
    /// Finding bugs in database systems via query partitioning, 2020).
    pub partitions: Option<[String; 3]>,
}

pub fn rewritable(mut choices: Choices, tables: &[Table]) -> (Rewritable, Choices) {
    if choices.chance(20) {
        return (nested_query(&mut choices), choices);
    }

    let mut generator = Generator::new(choices, tables);
    generator.aims_at_rules = true;

    let with = generator.common_tables().firesteel;
    let depth = generator.choices.weighted(&[(3, 0), (5, 1), (2, 2)]);
    let query = generator.query(depth, None);
    let relation = generator.relation(&query);
    let all = format!("{with}SELECT * FROM ({}) {}", query.sql.firesteel, relation.alias);

    let partitions = generator.choices.chance(30).then(|| {
        generator.scopes.push(vec![relation]);
        let condition = generator.predicate(2).firesteel;
        [format!("({condition})"), format!("NOT ({condition})"), format!("({condition}) IS NULL")]
            .map(|condition| format!("{all} WHERE {condition}"))
    });

    let is_ordered = generator.choices.chance(25);
    let query = match is_ordered {
        true => all + &order(&mut generator.choices, query.columns.len()),
        false => with + &query.sql.firesteel,
    };
    (Rewritable { query, is_ordered, partitions }, generator.choices)
}

// In these forms, `$` is one value of the type, wherever it stands, `#` is any literal of it, and `@` is any value.

fn tests_of(kind: Type) -> &'static [&'static str] {
    match kind {
        Int => &[
            "$ NOT BETWEEN # AND #",
            "CAST($ AS INT) = #",
            "TRY_CAST($ * 20 AS TINYINT) >= 100",
            "CAST($ AS DOUBLE) > 2.5",
            "CAST($ AS STRING) = '01'",
            "CAST($ AS STRING) < '5'",
            "CAST($ AS DECIMAL(22,1)) <= 3.5",
            "$ + 1 = #",
            "array_contains(array(#, #, #), $)",
            "array_contains(array(#, NULL), $)",
            "(array_contains(array(#, #), $) AND $ IN (@, @))",
            "(2 IN ($, @) AND 2 IN (@, @))",
            "CASE $ WHEN 0 THEN false ELSE 12 / $ > @ END",
            "($ <> 0 AND 12 / $ > 2)",
            "($ = 0 OR 12 % $ = 0)",
            "CASE WHEN $ = 0 THEN false WHEN 12 / $ > 3 THEN true ELSE false END",
            "CASE WHEN $ = 0 THEN 'a' WHEN 12 / $ > 3 THEN 'b' ELSE 'c' END = 'b'",
        ],
        Text => &[
            "$ LIKE '%'",
            "$ NOT LIKE '%%'",
            "$ LIKE 'a'",
            "$ ILIKE 'b'",
            "$ LIKE 'a%%'",
            "$ NOT LIKE ''",
            "$ RLIKE '^a$'",
            "$ RLIKE '^(a|b|10)$'",
            "$ NOT RLIKE '^(a|ab|B|9)$'",
            "$ RLIKE '(?i)^b$'",
            "$ RLIKE '.*'",
            "$ NOT RLIKE '.*'",
            "$ RLIKE ''",
            "$ RLIKE 'a|b'",
            "$ NOT RLIKE '(?i)A|,'",
            "$ RLIKE '^a'",
            "startswith($, #)",
            "TRY_CAST($ AS BIGINT) = 9",
            "($ RLIKE '^[0-9]{1,9}$' AND CAST($ AS BIGINT) > 9)",
        ],
        Double => {
            &["floor($) = 1", "floor($) <= -1", "ceil($) > 1", "CAST($ AS BIGINT) = 1", "$ IN (#, #, 1, 2)"]
        }
        Decimal => &[
            "CAST($ AS BIGINT) = 1",
            "CAST($ AS DECIMAL(14,1)) = 1.0",
            "CAST($ AS DECIMAL(20,4)) > 1.0099",
            "floor($) = 1",
            "$ % 1 = 0",
            "$ > 1",
        ],
        Date => &[
            "extract(year FROM $) = 2024",
            "extract(year FROM $) NOT IN (2023, 2025)",
            "extract(year FROM $) IS DISTINCT FROM 2024",
            "CAST($ AS TIMESTAMP_NTZ) >= TIMESTAMP_NTZ '2024-01-10 07:00:00'",
            "CAST($ AS TIMESTAMP) = TIMESTAMP '2024-01-10 00:00:00'",
        ],
        Timestamp => &[
            "CAST($ AS DATE) = DATE '2023-12-30'",
            "CAST($ AS DATE) <= DATE '2023-12-30'",
            "extract(year FROM $) < 2024",
            "date_trunc('day', $) = TIMESTAMP '2023-12-31 00:00:00'",
        ],
        Bool => &["$ = true", "$ <> false", "$ IS UNKNOWN", "$ IN (true, NULL)", "NOT $"],
        _ => &[],
    }
}

const LISTS: [&str; 6] = [
    "$ IN (#, #, #, #)",
    "$ NOT IN (#, #, #, #)",
    "$ IN (@, @)",
    "$ NOT IN (@, #)",
    "$ IN (#, NULL, #, #, #)",
    "$ NOT IN (#, #, NULL, #)",
];

const TESTS_OF_ALL: [&str; 12] = [
    "$ = #",
    "$ <> #",
    "$ < #",
    "# <= $",
    "$ > #",
    "$ >= #",
    "$ = $",
    "$ = @",
    "$ IS NULL",
    "$ IS NOT NULL",
    "$ IS NOT DISTINCT FROM #",
    "$ BETWEEN # AND #",
];

/// `A`, `B` and `C` are tests of one value.
const COMBINATIONS: [&str; 18] = [
    "A",
    "A AND B",
    "A OR B",
    "A AND NOT B",
    "NOT (A AND B)",
    "NOT (A OR B)",
    "A AND B AND C",
    "A OR B OR C",
    "(A AND B) OR (A AND C)",
    "A OR (A AND B)",
    "A AND (B OR A)",
    "A OR NOT A",
    "A AND NOT A",
    "A = B",
    "(A AND B) IS NULL",
    "CASE WHEN A THEN B ELSE C END",
    "CASE WHEN A THEN true WHEN B THEN NULL WHEN C THEN false END",
    "CASE WHEN A THEN 1 WHEN B THEN 2 END <> 1",
];

fn values_of(kind: Type) -> &'static [&'static str] {
    match kind {
        Int => &[
            "$ * 0",
            "1 * $",
            "$ div 1",
            "$ % 1",
            "$ - $",
            "- (- $)",
            "$ & $",
            "$ ^ $",
            "$ | (- $)",
            "$ & (- $)",
            "- ($ & @)",
            "$ | ($ & @)",
            "$ & 0",
            "$ << 0",
            "CAST(power($ % 5, 0) AS BIGINT)",
            "CASE WHEN $ <> 0 THEN 12 div $ END",
            "coalesce(nullif($, 0), 12 div ($ + 1 - $))",
            "($ % 7 + 1) * ($ % 7 + 1)",
            "array($, @)[1]",
        ],
        Text => &["concat($, '', #, #)", "concat_ws('-', $, NULL, #)", "$ || ''", "concat(NULL, $)"],
        Decimal => &["CAST($ * 0 AS DECIMAL(12,2))", "CAST($ % 1 AS DECIMAL(12,2))", "- (- $)"],
        _ => &[],
    }
}

const VALUES_OF_ALL: [&str; 7] = [
    "named_struct('a', $, 'b', @).a",
    "coalesce(NULL, $, @)",
    "coalesce(coalesce(nullif($, #), @), #)",
    "nvl2($, @, #)",
    "CASE $ WHEN # THEN @ WHEN # THEN $ END",
    "CASE WHEN false THEN @ WHEN true THEN $ END",
    "CASE WHEN $ IS NULL THEN # WHEN $ = # THEN NULL ELSE $ END",
];

/// For rules that want one exact shape. `$` is a table, `^` a direction, and `#` a small number.
const OF_ONE_TABLE: [&str; 13] = [
    "SELECT id AS c0, row_number() OVER (ORDER BY id ^) AS c1 FROM $ LIMIT 99#",
    "SELECT id AS c0, sum(k) OVER (PARTITION BY k ORDER BY id ^ ROWS BETWEEN # PRECEDING AND # FOLLOWING) AS c1 FROM $ ORDER BY k ASC NULLS LAST, id LIMIT #",
    "SELECT count(*) AS c0, 1 AS c1 FROM (SELECT DISTINCT k FROM $ LIMIT #) d",
    "SELECT id AS c0, sum(k) OVER (ORDER BY id ^ ROWS BETWEEN # PRECEDING AND # FOLLOWING) AS c1 FROM $ ORDER BY id ^ LIMIT #",
    "SELECT id AS c0, lead(k, #) OVER (ORDER BY id ^) AS c1 FROM $ ORDER BY id ^ LIMIT 3 OFFSET #",
    "SELECT id AS c0, count(*) OVER (PARTITION BY k ORDER BY id ^ ROWS # PRECEDING) AS c1 FROM $ ORDER BY k, id ^ LIMIT #",
    "SELECT id AS c0, rank() OVER (PARTITION BY k ORDER BY id) AS c1 FROM $ ORDER BY k, id LIMIT #",
    "SELECT k AS c0, count(*) AS c1 FROM $ GROUP BY k, k % 2, k",
    "SELECT id AS c0, k AS c1 FROM $ WHERE k > # UNION SELECT id AS c0, k AS c1 FROM $ WHERE id < #",
    "SELECT min_by(k, id) AS c0, max_by(k, id) AS c1 FROM (SELECT * FROM $ ORDER BY id ^ LIMIT 1#) s",
    "SELECT id AS c0, k AS c1 FROM $ ORDER BY id ^ LIMIT #",
    "SELECT c0 + # AS c0, c1 FROM (SELECT c0 + # AS c0, c1 FROM (SELECT id + 0 AS c0, k AS c1 FROM $))",
    "SELECT min(CAST(CAST(id AS STRING) AS BIGINT)) AS c0, length(max(CAST(id AS STRING))) AS c1 FROM $",
];

impl Generator<'_> {
    fn filled(&mut self, form: &str, kind: Type, same: &Sql) -> String {
        let mut text = String::new();
        let mut is_quoted = false;
        for character in form.chars() {
            is_quoted ^= character == '\'';
            match character {
                '$' if !is_quoted => text += &format!("({})", same.firesteel),
                '#' => text += &self.literal(kind).firesteel,
                '@' => text += &self.simple(kind).firesteel,
                other => text.push(other),
            }
        }
        format!("({text})")
    }

    /// Often an integer.
    fn type_for_rules(&mut self) -> Type {
        if self.choices.chance(55) { self.some_type() } else { Int }
    }

    /// Several tests of one value, which a simplifier may merge.
    pub fn mergeable_predicate(&mut self) -> Sql {
        let kind = self.type_for_rules();
        let same = self.simple(kind);
        let combination = self.choices.pick(&COMBINATIONS);
        let has_lists = kind != List && self.choices.chance(30);

        let mut tests = Vec::new();
        for name in ["A", "B", "C"] {
            if combination.split([' ', '(', ')']).any(|word| word == name) {
                let forms = match self.choices.below(10) {
                    0..8 if has_lists => &LISTS[..],
                    0..6 if !tests_of(kind).is_empty() => tests_of(kind),
                    _ => &TESTS_OF_ALL,
                };
                let form = self.choices.pick(forms);
                tests.push((name, self.filled(form, kind, &same)));
            }
        }

        let word = |word: &str| {
            let name = word.trim_matches(['(', ')']);
            let test = tests.iter().find(|(own, _)| *own == name);
            test.map_or(word.to_owned(), |(_, test)| word.replacen(name, test, 1))
        };
        format!("({})", Vec::from_iter(combination.split(' ').map(word)).join(" ")).into()
    }

    pub fn reducible_value(&mut self, kind: Type) -> Sql {
        let same = self.simple(kind);
        if self.choices.chance(4) {
            return self.deep_value(kind, same);
        }

        let is_general = values_of(kind).is_empty() || self.choices.chance(35);
        let form = self.choices.pick(if is_general { &VALUES_OF_ALL } else { values_of(kind) });
        self.filled(form, kind, &same).into()
    }

    /// Deep enough to be folded.
    fn deep_value(&mut self, kind: Type, mut value: Sql) -> Sql {
        let condition = self.predicate(0);
        let other = self.simple(kind);
        for level in 0..24 {
            value = match level % 3 {
                0 => sql("CASE WHEN {} THEN {} ELSE {} END", &[condition.clone(), value, other.clone()]),
                1 => sql("coalesce({}, {})", &[value, other.clone()]),
                _ => sql("nullif({}, {})", &[value, other.clone()]),
            };
        }
        value
    }

    pub fn query_for_rules(&mut self, depth: u32) -> Query {
        match self.choices.below(13) {
            12 => self.repeating_query(),
            10 | 11 => self.of_one_table(),
            0 => self.window_over_groups(depth),
            1 => self.top_groups(depth),
            2 => self.top_rows_of_partitions(depth),
            3 => self.count_of_any_rows(depth),
            4 => self.unnested(depth),
            5 => self.regrouped(depth),
            6 => self.joined_in_where(depth),
            7 => self.outer_join_of_structs(),
            8 => self.guarded_by_where(depth),
            _ => self.first_of_each_key(depth),
        }
    }

    fn of_one_table(&mut self) -> Query {
        let table = self.choices.pick(&["t0", "t1", "t2"]);
        let mut text = self.choices.pick(&OF_ONE_TABLE).replace('$', table).replace('^', self.direction());
        while text.contains('#') {
            text = text.replacen('#', &self.choices.below(5).to_string(), 1);
        }

        let text = format!("SELECT c0, CAST(c1 AS BIGINT) AS c1 FROM ({text}) {}", self.alias());
        Query { sql: text.into(), columns: vec![Int, Int], key: None, rows: 24 }
    }

    /// ` ORDER BY` columns that tell the rows apart, and a limit.
    pub fn first_by_key(&mut self, query: &mut Query) {
        let Some(key) = query.key.as_ref().filter(|key| !key.is_empty()) else { return };
        let keys = Vec::from_iter(key.iter().map(|column| format!("{} {}", column + 1, self.direction())));
        let limit = self.choices.pick(&["LIMIT 2", "LIMIT 1", "LIMIT 5", "LIMIT 3 OFFSET 1", "OFFSET 2"]);

        query.sql = format!("{} ORDER BY {} {limit}", query.sql.firesteel, keys.join(", ")).into();
    }

    fn direction(&mut self) -> &'static str {
        self.choices.pick(&["ASC NULLS LAST", "DESC NULLS FIRST", "ASC NULLS FIRST", "DESC NULLS LAST"])
    }

    /// A column of the innermost query, or else a constant.
    fn key_column(&mut self) -> (String, Type) {
        let kind = self.type_for_rules();
        let columns = self.columns(kind);
        match columns.len() as u32 {
            0 => ("CAST(1 AS BIGINT)".to_owned(), Int),
            count => (columns[self.choices.below(count) as usize].firesteel.clone(), kind),
        }
    }

    /// `FROM … WHERE …`, and how many rows that may have. Its relations are the innermost scope.
    fn rows_text(&mut self, depth: u32) -> (String, u64) {
        let (from, rows) = self.from(depth);
        (format!("FROM {}{}", from.firesteel, self.filtered(depth).firesteel), rows)
    }

    fn finished(&mut self, text: String, columns: Vec<Type>, key: Option<Vec<usize>>, rows: u64) -> Query {
        self.scopes.pop();
        Query { sql: text.into(), columns, key, rows }
    }

    fn window_over_groups(&mut self, depth: u32) -> Query {
        let (from, rows) = self.rows_text(depth);
        let (key, kind) = self.key_column();
        let window = self.choices.pick(&[
            "count(*) OVER ()",
            "row_number() OVER (ORDER BY $ DESC)",
            "rank() OVER (ORDER BY $)",
            "sum(count(*)) OVER (ORDER BY $ ROWS BETWEEN CURRENT ROW AND 2 FOLLOWING)",
            "lead(count(*), 2) OVER (ORDER BY $)",
            "ntile(3) OVER (ORDER BY $)",
        ]);

        let window = window.replace('$', &key);
        let text = format!("SELECT {key} AS c0, CAST({window} AS BIGINT) AS c1 {from} GROUP BY {key}");
        self.finished(text, vec![kind, Int], Some(vec![0]), rows)
    }

    /// Only the extreme is selected, so groups that tie give the same rows.
    fn top_groups(&mut self, depth: u32) -> Query {
        let (from, _) = self.rows_text(depth);
        let (key, _) = self.key_column();
        let (value, kind) = self.key_column();
        let extreme = self.choices.pick(&["max", "min"]);

        let text = format!("SELECT {extreme}({value}) AS c0 {from} GROUP BY {key}");
        let text = format!("SELECT * FROM ({text} ORDER BY 1 {} LIMIT 3) {}", self.direction(), self.alias());
        self.finished(text, vec![kind], None, 3)
    }

    fn top_rows_of_partitions(&mut self, depth: u32) -> Query {
        let (from, rows) = self.rows_text(depth);
        let (key, key_kind) = self.key_column();
        let (value, kind) = self.key_column();
        let function = self.choices.pick(&["row_number", "rank", "dense_rank"]);
        let test = self.choices.pick(&["c2 <= 2", "c2 = 1", "c2 < 4 AND c0 IS NOT NULL", "c2 > 1"]);

        let rank = format!("{function}() OVER (PARTITION BY {key} ORDER BY {value} {})", self.direction());
        let ranked = format!("SELECT {key} AS c0, {value} AS c1, {rank} AS c2 {from}");
        let text =
            format!("SELECT c0, c1, CAST(c2 AS BIGINT) AS c2 FROM ({ranked}) {} WHERE {test}", self.alias());
        self.finished(text, vec![key_kind, kind, Int], None, rows)
    }

    /// Which rows a limit without an order takes is open, but not how many.
    fn count_of_any_rows(&mut self, depth: u32) -> Query {
        let inner = self.query(depth.saturating_sub(1), None).sql.firesteel;
        let distinct = self.choices.pick(&["*", "DISTINCT c0"]);
        let limit =
            self.choices.pick(&["LIMIT 3", "LIMIT 20", "LIMIT 4 OFFSET 5", "OFFSET 3", "OFFSET 0", ""]);

        let limited = format!("SELECT {distinct} FROM ({inner}) {} {limit}", self.alias());
        let text = format!("SELECT count(*) AS c0 FROM ({limited}) {}", self.alias());
        Query { sql: text.into(), columns: vec![Int], key: None, rows: 1 }
    }

    fn unnested(&mut self, depth: u32) -> Query {
        let (from, rows) = self.rows_text(depth);
        let (key, kind) = self.key_column();
        let lists = match self.choices.chance(50) {
            true => format!(
                "SELECT {key} AS c0, array_agg({}) AS c1 {from} GROUP BY {key}",
                self.simple(Int).firesteel
            ),
            false => format!("SELECT {key} AS c0, {} AS c1 {from}", self.value(List, 1).firesteel),
        };

        let text = format!("SELECT c0, explode(c1) AS c1 FROM ({lists}) {}", self.alias());
        self.finished(text, vec![kind, Int], None, rows * 2)
    }

    /// Groups by what may seem to be a key already, or to depend on one, or by a constant.
    fn regrouped(&mut self, depth: u32) -> Query {
        let inner = match self.choices.below(3) {
            0 => self.unnested(depth.saturating_sub(1)),
            1 => self.grouped(depth, None),
            _ => self.query(depth.saturating_sub(1), None),
        };
        let relation = self.relation(&inner);
        let from = format!("FROM ({}) {}", inner.sql.firesteel, relation.alias);
        let first = relation.column(0).firesteel;
        self.scopes.push(vec![relation]);

        let (second, _) = self.key_column();
        let more = self.choices.pick(&["", ", 'a'", ", $", ", $ IS NULL"]).replace('$', &first);
        let text = match self.choices.below(3) {
            0 => format!("SELECT {first} AS c0, count(*) AS c1 {from} GROUP BY {first}, {second}{more}"),
            1 => format!("SELECT c0, 1 AS c1 FROM (SELECT DISTINCT {first} AS c0, {second} AS c1 {from}) d"),
            _ => format!("SELECT {first} AS c0, count(*) OVER (ORDER BY {first}, {second}) AS c1 {from}"),
        };
        self.finished(text, vec![inner.columns[0], Int], None, inner.rows)
    }

    fn joined_in_where(&mut self, depth: u32) -> Query {
        let (mut sources, mut relations) = (Vec::new(), Vec::new());
        let mut rows = 1;
        while sources.len() < 2 || (sources.len() < 3 && rows < 200) {
            let (source, relation) = self.source(if sources.is_empty() { depth.min(1) } else { 0 });
            rows *= relation.rows.max(1);
            sources.push(source.firesteel);
            relations.push(relation);
        }

        let separator = self.choices.pick(&[", ", " CROSS JOIN "]);
        let mut conditions = Vec::new();
        for last in (1..relations.len()).rev() {
            conditions.push(self.condition(&relations[..1], &relations[last]).0.firesteel);
        }
        self.scopes.push(relations);
        conditions.extend(self.choices.chance(50).then(|| self.predicate(1).firesteel));

        let columns = self.some_types();
        let items = Vec::from_iter(columns.iter().map(|kind| self.value(*kind, 1)));
        let (items, from) = (named(&items).firesteel, sources.join(separator));
        self.finished(
            format!("SELECT {items} FROM {from} WHERE {}", conditions.join(" AND ")),
            columns,
            None,
            rows / 4,
        )
    }

    /// What a side computes is NULL for the rows without a partner, even if it is a constant. A side may also go unused.
    fn outer_join_of_structs(&mut self) -> Query {
        let (left, right) = (self.choices.pick(&["t0", "t1", "t2"]), self.choices.pick(&["t1", "t2", "t0"]));
        let join = self.choices.pick(&["LEFT", "FULL", "RIGHT", "INNER"]);
        let on =
            self.choices.pick(&["a.id = b.k", "a.k = b.r.k", "false", "true", "a.k = b.k AND b.r.one = 1"]);
        let value = self.choices.pick(&["b.r.one", "b.r.k", "coalesce(b.one, 2)", "b.one", "a.k"]);
        let test = self.choices.pick(&["true", "b.r.one IS NULL", "b.one = 1", "b.r.k > 1 OR a.k > 3"]);
        let distinct = self.choices.pick(&["", "DISTINCT "]);

        let side = format!("SELECT k, 1 AS one, named_struct('k', k, 'one', 1) AS r FROM {right} GROUP BY k");
        let text = format!(
            "SELECT {distinct}a.id AS c0, {value} AS c1 FROM {left} a {join} JOIN ({side}) b ON {on} WHERE {test}"
        );
        Query { sql: text.into(), columns: vec![Int, Int], key: None, rows: 60 }
    }

    fn guarded_by_where(&mut self, depth: u32) -> Query {
        let (from, rows) = self.from(depth);
        let divisor = self.simple(Int).firesteel;
        let others = [self.simple(Int), self.simple(Int)].map(|value| value.firesteel).join(" + ");
        let (from, quotient) = (from.firesteel, format!("({others}) div {divisor}"));

        // A query around this one would be free to compute the quotient for more rows.
        let text = match self.choices.chance(50) {
            true => format!(
                "SELECT sum(c0) AS c0, sum(c1) AS c1 \
                 FROM (SELECT {divisor} AS c0, {quotient} AS c1 FROM {from} WHERE {divisor} <> 0) g"
            ),
            false => format!(
                "SELECT sum({quotient}) FILTER (WHERE {divisor} <> 0) AS c0, \
                 max({quotient}) FILTER (WHERE {divisor} <> 0) AS c1 FROM {from}"
            ),
        };
        self.finished(text, vec![Int, Int], None, rows.min(1))
    }

    fn first_of_each_key(&mut self, depth: u32) -> Query {
        let (from, rows) = self.rows_text(depth);
        let (key, key_kind) = self.key_column();
        let (value, kind) = self.key_column();

        let number = format!("row_number() OVER (PARTITION BY {key} ORDER BY {value} {})", self.direction());
        let numbered = format!("SELECT {key} AS c0, {value} AS c1, {number} AS n {from}");
        let text = format!("SELECT c0, c1 FROM ({numbered}) {} WHERE n = 1", self.alias());
        self.finished(text, vec![key_kind, kind], Some(vec![0]), rows)
    }
}
