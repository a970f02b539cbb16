//! Rows do not depend on how many tasks make them, nor on what a plan goes through on its way to them.

use firesteel_tests::cluster::{Cluster, Run, binary};
use firesteel_tests::hosts::write_parquet;
use firesteel_tests::matrix::{MODES, SPREAD};
use std::process::Command;

/// One file with few rows, which tasks of a small size still share.
const TABLES: &str = "
    SET spark.sql.files.openCostInBytes = 0;
    CREATE TEMPORARY VIEW docs USING parquet OPTIONS (path 'DIR/docs.parquet');
    CREATE TEMPORARY VIEW r (id INT, v INT) USING csv OPTIONS (path 'DIR/r.csv', header true);";

const QUERIES: &[(&str, &str)] = &[
    (
        "SELECT count(*) AS n FROM (SELECT row_number() OVER (PARTITION BY k ORDER BY v DESC, id) AS r FROM docs) WHERE r = 1",
        "n\n300\n",
    ),
    ("SELECT count(*) AS n FROM docs WHERE v > (SELECT avg(v) FROM docs)", "n\n2500\n"),
    (
        "SELECT sum(n) AS n FROM (SELECT k, count(*) AS n FROM (SELECT k FROM docs ORDER BY v, id LIMIT 100) GROUP BY k)",
        "n\n100\n",
    ),
    ("SELECT count(*) AS n FROM (SELECT k FROM docs WHERE v > 5 LIMIT 100) a JOIN (SELECT DISTINCT k FROM docs) b ON a.k = b.k", "n\n100\n"),
    ("SELECT count(*) AS n FROM ((SELECT id FROM docs ORDER BY id DESC LIMIT 2) UNION ALL (SELECT id FROM docs LIMIT 3))", "n\n5\n"),
    ("SELECT count(*) AS n, sum(d.id) AS s FROM docs d JOIN r ON d.k = r.id", "n,s\n68,163370\n"),
    (
        "SELECT id, lag(v) OVER (ORDER BY id) AS previous, row_number() OVER (ORDER BY id DESC) AS newest FROM r ORDER BY id",
        "id,previous,newest\n1,,4\n2,10,3\n3,,2\n4,30,1\n",
    ),
    (
        "SELECT id, sum(v) FILTER (WHERE v > 10) OVER () AS large, count(*) FILTER (WHERE id > 1) OVER (ORDER BY id) AS n,
                last_value(v) IGNORE NULLS OVER (ORDER BY id) AS last, lag(v) IGNORE NULLS OVER (ORDER BY id DESC) AS next
         FROM r ORDER BY id",
        "id,large,n,last,next\n1,60,0,10,30\n2,60,1,10,30\n3,60,2,30,30\n4,60,3,30,\n",
    ),
    ("SELECT count(*) AS n FROM (SELECT DISTINCT v FROM r LIMIT 1)", "n\n1\n"),
    ("SELECT count(*) AS n FROM docs WHERE EXISTS (SELECT 1 FROM r LIMIT 1)", "n\n5000\n"),
    ("SELECT count(*) AS n FROM (SELECT id FROM r LIMIT 3) a CROSS JOIN docs", "n\n15000\n"),
    ("SELECT NULL AS x FROM r ORDER BY id LIMIT 2", "x\n\n\n"),
    ("SELECT count(*) AS n FROM (SELECT id FROM docs LIMIT 2147483647)", "n\n5000\n"),
    // A page of what is sorted already.
    ("SELECT id FROM (SELECT id FROM docs ORDER BY id LIMIT 5 OFFSET 2) q ORDER BY id", "id\n2\n3\n4\n5\n6\n"),
    ("SELECT id FROM (SELECT id FROM r ORDER BY id OFFSET 2) q ORDER BY id DESC", "id\n4\n3\n"),
    ("SELECT id FROM (SELECT id, v FROM r ORDER BY v NULLS LAST, id OFFSET 2) q ORDER BY v NULLS LAST, id DESC LIMIT 1", "id\n4\n"),
    // One value in all rows is still a key, also on another executor than its own.
    (
        "SELECT max(s) AS n FROM (SELECT sum(c) OVER (PARTITION BY c ORDER BY b, a) AS s
         FROM (SELECT DISTINCT 1 AS c, k AS a, k > 9 AS b FROM docs) q) w",
        "n\n300\n",
    ),
    (
        "SELECT count(*) AS n FROM (SELECT row_number() OVER (PARTITION BY a, b ORDER BY id) AS r
         FROM (SELECT DISTINCT k AS a, v AS b, id FROM docs WHERE k = v) q) w WHERE r = 1",
        "n\n6\n",
    ),
    // Totals have NULL in the place of their keys.
    ("SELECT c, count(*) AS n FROM (SELECT sum(id) AS c FROM r) q GROUP BY ROLLUP (c) ORDER BY c NULLS LAST", "c,n\n10,1\n,1\n"),
    ("SELECT count(*) AS n FROM (SELECT c, k, count(*) FROM (SELECT 5 AS c, k FROM docs) q GROUP BY ROLLUP (c, k)) w", "n\n302\n"),
    // A running maximum begins with NULL.
    ("SELECT max(v) OVER (ORDER BY id <> 2, id) AS m FROM r ORDER BY m NULLS LAST", "m\n10\n30\n30\n\n"),
    ("SELECT min(v) OVER (ORDER BY id <> 2, id DESC) AS m FROM r ORDER BY m DESC NULLS LAST", "m\n30\n30\n10\n\n"),
    // Rows without a partner have no kind.
    (
        "SELECT r.id, b.kind, count(*) OVER (PARTITION BY b.kind) AS n
         FROM r LEFT JOIN (SELECT id, 5 AS kind FROM docs WHERE id IN (2, 4)) b ON r.id = b.id ORDER BY b.kind NULLS LAST, r.id",
        "id,kind,n\n2,5,2\n4,5,2\n1,,2\n3,,2\n",
    ),
    // NULL is NULL in the first condition, and nothing in the second.
    ("SELECT a.id, b.id AS other FROM r a JOIN r b ON a.v IS NOT DISTINCT FROM b.v JOIN r c ON c.v = a.v OR c.id = 1 WHERE a.id = 2", "id,other\n2,2\n"),
    ("SELECT count(*) AS n FROM r a, r b WHERE a.v IS NOT DISTINCT FROM b.v AND a.v = b.v", "n\n5\n"),
    ("SELECT id FROM r WHERE v IS DISTINCT FROM 10 AND id < 3 OR id = 4 ORDER BY id", "id\n2\n4\n"),
];

#[test]
fn rows_are_the_same_however_a_query_is_spread() {
    let cluster = Cluster::start(2, 1);
    std::fs::write(cluster.dir().join("r.csv"), "id,v\n1,10\n2,\n3,30\n4,30\n").unwrap();
    write_parquet(
        "SELECT id, id % 300 AS k, id * 7919 % 1000 AS v FROM range(5000)",
        &cluster.dir().join("docs.parquet"),
    );
    let queries: String = QUERIES.iter().map(|(sql, _)| format!("{sql};\n")).collect();
    let tables = TABLES.replace("DIR", &cluster.dir().display().to_string());
    let script = cluster.script("rows.sql", &format!("{tables}\n{queries}"));
    let expected: Vec<&str> = QUERIES.iter().map(|(_, expected)| *expected).collect();
    let mut local = Command::new(binary("firesteel-engine"));
    let run = Run::of(local.args(["local", "--cores", "2", "-o", "csv"]).arg(&script).output().unwrap());
    assert_eq!(run.stdout, expected.join("\n"), "one process: {}", run.stderr);
    for mode in MODES {
        let mode = format!("firesteel.execution.mode={mode}");
        let flags = [&SPREAD[..], &["--conf", &mode]].concat();
        assert_eq!(cluster.csv("client", &script, &flags), expected.join("\n"), "{mode}");
    }
}
