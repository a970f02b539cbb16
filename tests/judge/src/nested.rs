//! Queries over a table of its own, for the rules about nested fields, JSON, text as keys, numbered rows.
//!
//! Every relation has the same columns, so any step can stand above any other.

use crate::choices::Choices;
use crate::rewritten::Rewritable;

const COLUMNS: &str = "id, k, s, j, r, xs";

/// The statement that makes the table `e`, in several files. Each of its columns has NULLs.
pub fn nested_table(seed: u64) -> String {
    let below = |salt: u32, count: u32| format!("pmod(hash(id, {seed}L, {salt}), {count})");
    let mostly = |salt: u32, value: String| format!("if({} = 0, NULL, {value})", below(salt, 6));

    let key = mostly(1, below(2, 5));
    let text = mostly(
        3,
        format!(
            "element_at(array('a', 'b', 'B', '', '7', 'a text of more than twelve bytes'), {} + 1)",
            below(4, 6)
        ),
    );
    let object = format!(
        "to_json(named_struct('a', {key}, 'b', named_struct('c', {text}), 'l', array(1, {})))",
        below(5, 3)
    );
    let json = mostly(6, format!("if({} = 0, '{{broken', {object})", below(7, 7)));
    let inner = mostly(8, format!("named_struct('x', {}, 'y', {text})", mostly(9, below(10, 4))));
    let record =
        mostly(11, format!("named_struct('a', {}, 'b', {text}, 'c', {inner})", mostly(12, below(13, 5))));
    let list =
        mostly(14, format!("slice(array({inner}, named_struct('x', 1, 'y', 'b')), 1, {})", below(15, 3)));

    format!(
        "CREATE TABLE e USING parquet AS SELECT /*+ REPARTITION(3) */ int(id) AS id, {key} AS k, {text} AS s, {json} AS j, \
         {record} AS r, {list} AS xs FROM range(24)"
    )
}

const NUMBERS: [&str; 12] = [
    "k",
    "id",
    "r.a",
    "r.c.x",
    "try_cast(s AS INT)",
    "int(get_json_object(j, '$.a'))",
    "int(get_json_object(j, '$.l[1]'))",
    "from_json(j, 'a INT').a",
    "named_struct('p', k, 'q', id).p",
    "get(xs, 0).x",
    "size(xs)",
    "aggregate(xs, 0, (total, e) -> total + coalesce(e.x, k))",
];

const TEXTS: [&str; 8] = [
    "s",
    "r.b",
    "r.c.y",
    "get_json_object(j, '$.b.c')",
    "get_json_object(j, '$.b')",
    "from_json(j, 'b STRUCT<c: STRING>').b.c",
    "named_struct('p', s, 'q', r).q.b",
    "array_join(xs.y, '-')",
];

// In these forms, `#` is any number of the row, `@` any text, and `?` any condition.

const CONDITIONS: [&str; 16] = [
    "# > 1",
    "# = #",
    "# IS NULL",
    "# IN (1, 2, NULL)",
    "@ = 'a'",
    "@ <> @",
    "@ LIKE 'a%'",
    "@ IS NOT NULL",
    "r IS NULL",
    "r.c IS NOT NULL",
    "exists(xs, e -> e.x = k)",
    "exists(array(k, 1), e -> e IN (#, #) AND e NOT IN (2, 3, 4, NULL))",
    "(1 IN (#, #) AND 1 IN (#, #))",
    "(k <> 0 AND 12 / k > 3)",
    "(s RLIKE '^[0-9]+$' AND int(s) > 3)",
    "(# > 2 OR @ = 'b')",
];

/// `$` is the relation below. Rows that tie in a sort are equal, and no window looks at ties.
const STEPS: [&str; 19] = [
    "SELECT * FROM $ WHERE ?",
    "SELECT * FROM $ WHERE ? AND ?",
    "SELECT id, # AS k, @ AS s, j, r, xs FROM $",
    "SELECT id, k, s, j, named_struct('a', #, 'b', @, 'c', r.c) AS r, xs FROM $",
    "SELECT id, k, s, j, if(?, r, NULL) AS r, filter(xs, e -> e.x > 0) AS xs FROM $",
    "SELECT id, k, s, to_json(named_struct('a', #, 'b', named_struct('c', @))) AS j, r, xs FROM $",
    "SELECT a.id, b.k, a.s, b.j, b.r, a.xs FROM $ a LEFT JOIN e b ON a.k = b.id",
    "SELECT a.id, a.k, a.s, a.j, a.r, b.xs FROM $ a RIGHT JOIN e b ON a.id = b.r.a AND a.s <> ''",
    "SELECT b.id, a.k, b.s, a.j, a.r, b.xs FROM $ a FULL JOIN e b ON a.id = b.id + 12",
    "SELECT * FROM $ a WHERE id IN (SELECT # FROM e WHERE ?)",
    "SELECT id, item.x AS k, item.y AS s, j, r, xs FROM $ LATERAL VIEW explode(xs) v AS item",
    "SELECT id, k, s, j, named_struct('a', r.a, 'b', s, 'c', item) AS r, xs FROM $ LATERAL VIEW OUTER explode(xs) v AS item",
    "SELECT id, int(count(#) OVER (PARTITION BY @)) AS k, s, j, r, xs FROM $",
    "SELECT id, rank() OVER (PARTITION BY @ ORDER BY #) AS k, s, j, r, xs FROM $",
    "SELECT * FROM $ ORDER BY id DESC, k, s, j, r, xs LIMIT 9",
    "SELECT DISTINCT * FROM $",
    "SELECT * FROM $ UNION ALL SELECT * FROM e WHERE ?",
    "SELECT id, k, s, j, r, xs FROM (SELECT *, monotonically_increasing_id() AS n FROM $) WHERE ?",
    "SELECT id, k, s, j, r, xs FROM (SELECT *, monotonically_increasing_id() AS n FROM $) WHERE n >= 0 AND ?",
];

const RESULTS: [&str; 7] = [
    "SELECT * FROM $",
    "SELECT #, @, @ FROM $",
    "SELECT id, r.c, xs.x, ? FROM $",
    "SELECT s, count(*), sum(#) FROM $ GROUP BY s",
    "SELECT @ AS key, count(DISTINCT #), max(@) FROM $ GROUP BY 1",
    "SELECT DISTINCT s FROM $",
    "SELECT count(*), min(#) FROM $",
];

fn filled(choices: &mut Choices, form: &str, below: &str) -> String {
    let mut text = String::new();
    let mut is_quoted = false;
    for character in form.chars() {
        is_quoted ^= character == '\'';
        match character {
            _ if is_quoted => text.push(character),
            '#' => text += choices.pick(&NUMBERS),
            '@' => text += choices.pick(&TEXTS),
            '?' => {
                let condition = choices.pick(&CONDITIONS);
                text += &filled(choices, condition, below);
            }
            '$' => text += below,
            other => text.push(other),
        }
    }
    text
}

pub(crate) fn nested_query(choices: &mut Choices) -> Rewritable {
    let mut relation = "e".to_owned();
    choices.repeat(65, 4, |choices| {
        let step = choices.pick(&STEPS);
        relation = format!("({})", filled(choices, step, &relation));
    });

    if choices.chance(25) {
        let all = format!("SELECT {COLUMNS} FROM {relation}");
        let condition = filled(choices, "?", "");
        let conditions =
            [format!("({condition})"), format!("NOT ({condition})"), format!("({condition}) IS NULL")];
        let partitions = Some(conditions.map(|condition| format!("{all} WHERE {condition}")));
        return Rewritable { query: all, is_ordered: false, partitions };
    }

    let result = choices.pick(&RESULTS);
    Rewritable { query: filled(choices, result, &relation), is_ordered: false, partitions: None }
}
