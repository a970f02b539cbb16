//! Rows that DataFusion alone gets wrong, on executors: tables of several files, so that each task sees a part of them.

use firesteel_tests::cluster::Cluster;
use firesteel_tests::hosts::{run_locally, write_parquet};
use firesteel_tests::matrix::{MODES, SPREAD};
use firesteel_tests::suite::{SPREAD_SMALL_TABLES, parquet_view};

const TABLES: [(&str, &str); 3] = [
    ("p", "(1, 1, 'x'), (2, 0, 'y'), (2, NULL, NULL), (NULL, 3, 'x'), (3, 4, 'z'), (3, 4, 'z'), (5, 0, '')"),
    ("q", "(1, 2, 'x'), (3, NULL, 'y'), (3, 4, 'z'), (4, 4, NULL), (NULL, 0, NULL)"),
    ("n", "(1, 2, 'x'), (3, 4, 'y'), (9, 9, 'z')"),
];

/// Statements with their rows as CSV, without the header.
const CASES: &[(&str, &str)] = &[
    ("SELECT count(*) AS m, sum(a) AS k FROM n GROUP BY GROUPING SETS (())", "3,13"),
    ("SELECT count(*) AS m FROM n WHERE a > 9 GROUP BY GROUPING SETS ((), ())", ""),
    ("SELECT 7 AS m FROM n GROUP BY GROUPING SETS (())", "7"),
    ("SELECT to_timestamp('2020-01-0' || a) AS m FROM n ORDER BY a LIMIT 1", "2020-01-01T00:00:00Z"),
    ("SELECT count(*) AS m FROM range(100000)", "100000"),
    ("SELECT 7 AS m FROM range(3)", "7 7 7"),
    ("SELECT count(*) AS m FROM explode(sequence(DATE '2020-01-01', DATE '2020-01-05'))", "5"),
    ("SELECT a FROM n, range(2) WHERE EXISTS (SELECT 1 FROM range(3)) ORDER BY a", "1 1 3 3 9 9"),
    (
        "SELECT 'a' AS k, a FROM p UNION ALL SELECT 'b', max(a) FROM n ORDER BY 1 DESC, 2 NULLS LAST LIMIT 2",
        "b,9 a,1",
    ),
    ("SELECT sum(b) AS m FROM (SELECT b FROM (SELECT a, b FROM n ORDER BY a DESC OFFSET 1) GROUP BY b)", "6"),
    (
        "SELECT m, a FROM (SELECT count(*) AS m, a FROM n GROUP BY a ORDER BY m, a LIMIT 5) ORDER BY m, a DESC",
        "1,9 1,3 1,1",
    ),
    (
        "SELECT count('x') OVER (PARTITION BY a ORDER BY b ROWS 3 PRECEDING) AS m FROM p ORDER BY m",
        "1 1 1 1 1 2 2",
    ),
    ("SELECT count(*) AS m FROM p JOIN q ON p.a = q.a JOIN n ON array(n.s) <=> array(p.s)", "5"),
    ("SELECT a FROM n WHERE s IN (SELECT 'x' AS c FROM q ORDER BY 1 LIMIT 3) OR a = 9 ORDER BY a", "1 9"),
    (
        "SELECT k FROM (SELECT p.a, 7 AS k FROM p JOIN q ON p.a = q.a) r JOIN n ON r.a = n.a WHERE n.b = 2 ORDER BY k",
        "7",
    ),
    ("SELECT sum(a) AS m, max(b) AS k FROM n HAVING min(a) > 0 EXCEPT ALL SELECT a, b FROM q", "13,9"),
    (
        "SELECT listagg(s) WITHIN GROUP (ORDER BY s) AS m, listagg(s) WITHIN GROUP (ORDER BY s DESC) AS k FROM n",
        "xyz,zyx",
    ),
    ("SELECT a FROM p EXCEPT ALL SELECT a FROM q ORDER BY a", "2 2 5"),
    ("SELECT a, b FROM p INTERSECT ALL SELECT a, b FROM q", "3,4"),
    ("SELECT a FROM p WHERE a NOT IN (SELECT a FROM n) OR b > 3 ORDER BY a", "2 2 3 3 5"),
    ("SELECT a FROM p WHERE a NOT IN (SELECT a FROM q) ORDER BY a", ""),
    ("SELECT a FROM p WHERE (a IN (SELECT a FROM q)) IS NULL AND a > 0 ORDER BY a", ""),
    (
        "SELECT a, a IN (SELECT a FROM n) AS f FROM p WHERE a > 1 ORDER BY a",
        "2,false 2,false 3,true 3,true 5,false",
    ),
    (
        "SELECT a, EXISTS (SELECT 1 FROM q WHERE q.a = p.a) AS f FROM p WHERE a < 3 ORDER BY a",
        "1,true 2,false 2,false",
    ),
    (
        "SELECT a, (SELECT count(*) FROM q WHERE q.a > p.a) AS m FROM p WHERE a > 1 ORDER BY a",
        "2,3 2,3 3,1 3,1 5,0",
    ),
    (
        "SELECT a, (SELECT b FROM q WHERE q.a = p.a ORDER BY b DESC NULLS LAST LIMIT 1) AS m FROM p WHERE a > 2 ORDER BY a",
        "3,4 3,4 5,",
    ),
    (
        "SELECT a, sum(60 div b) FILTER (WHERE b <> 0) AS m FROM p WHERE a < 5 GROUP BY a ORDER BY a",
        "1,60 2, 3,30",
    ),
    ("SELECT a FROM p WHERE b <> 0 AND 10 div b > 2 AND a IS NOT NULL ORDER BY a", "1"),
    ("SELECT a FROM p WHERE CASE WHEN b = 0 THEN true ELSE 10 div b > 2 END AND a > 0 ORDER BY a", "1 2 5"),
    (
        "SELECT b, sum(a) AS m, sum(a * 1000000000000 + 1) AS k FROM p WHERE b > 0 AND a > 0 GROUP BY b ORDER BY b",
        "1,1,1000000000001 4,6,6000000000002",
    ),
    ("SELECT sum(a) AS m, sum(DISTINCT a) AS k FROM p", "16,11"),
    (
        "SELECT a, sum(a) OVER (ORDER BY a, b ROWS 1 PRECEDING) AS m FROM p WHERE b > 0 AND a > 0 ORDER BY a, m",
        "1,1 3,4 3,6",
    ),
    (
        "SELECT s.s, u.a, c FROM q s JOIN (SELECT a.a, b.a FROM p a LEFT JOIN q b ON a.b = b.a GROUP BY a.a, b.a) u(a, c) ON s.a = c ORDER BY 1 NULLS LAST, 2",
        "x,1,1 y,,3 z,,3 ,3,4",
    ),
    (
        "SELECT a, max(CAST(b AS STRING)) AS m, max(b) AS k FROM p WHERE a < 5 GROUP BY a ORDER BY a",
        "1,1,1 2,0,0 3,4,4",
    ),
    ("SELECT a FROM p WHERE CAST(CAST(a AS DECIMAL(10, 2)) + 0.25 AS INT) = 3 ORDER BY a", "3 3"),
    (
        "SELECT b, sum(CAST(a AS DECIMAL(38, 2))) AS m FROM p WHERE a > 0 AND b IS NOT NULL GROUP BY b ORDER BY b",
        "0,7.00 1,1.00 4,6.00",
    ),
    (
        "SELECT a, bool_and(b > 2) OVER (ORDER BY a ROWS 1 PRECEDING) AS m FROM n ORDER BY a",
        "1,false 3,false 9,true",
    ),
    (
        "SELECT a FROM p WHERE 1 IN (SELECT a FROM n JOIN q USING (a)) AND (a, b) IN (SELECT a, b FROM q) ORDER BY a",
        "3 3",
    ),
    ("SELECT a, x FROM n, LATERAL (SELECT max(b) AS x FROM q WHERE q.a <= n.a) l ORDER BY a", "1,2 3,4 9,4"),
    ("SELECT m FROM (SELECT count(*) AS m FROM p) r WHERE (SELECT max(a) FROM n) > 99", ""),
];

/// Writes a file for each row, and returns the statements that declare the tables.
fn tables(cluster: &Cluster) -> String {
    let (mut writes, mut views) = (String::new(), SPREAD_SMALL_TABLES.to_owned());
    for (name, rows) in TABLES {
        let directory = cluster.dir().join(name);
        for (file, row) in rows.split("), (").map(|row| row.trim_matches(['(', ')'])).enumerate() {
            let row = format!(
                "SELECT bigint(a) AS a, bigint(b) AS b, string(s) AS s FROM VALUES ({row}) t(a, b, s)"
            );
            writes += &format!(
                "INSERT OVERWRITE DIRECTORY '{}/{file}' USING parquet {row};\n",
                directory.display()
            );
        }
        views += &parquet_view(name, &directory.join("*"));
    }
    run_locally(&writes);
    views
}

#[test]
fn rows_are_right_in_every_mode() {
    let cluster = Cluster::start(2, 2);
    let selects: Vec<&str> = CASES.iter().map(|(sql, _)| *sql).collect();
    let script = cluster.script("rows.sql", &format!("{}{}", tables(&cluster), selects.join(";\n")));
    for mode in MODES {
        let execution = format!("firesteel.execution.mode={mode}");
        let output = cluster.csv("client", &script, &[&["--conf", &execution], &SPREAD[..]].concat());
        // An empty line ends each result, and each starts with its header.
        let results: Vec<String> = output
            .split("\n\n")
            .map(|result| result.trim_end().lines().skip(1).collect::<Vec<_>>().join(" "))
            .collect();
        let wrong: Vec<String> = CASES
            .iter()
            .zip(&results)
            .filter(|((_, expected), actual)| expected != actual)
            .map(|((sql, expected), actual)| format!("{sql}\n  expected {expected}\n  actual   {actual}"))
            .collect();
        assert!(wrong.is_empty() && results.len() == CASES.len(), "{mode}:\n{}\n{output}", wrong.join("\n"));
    }
}

#[test]
fn integers_that_do_not_fit_are_errors_with_a_way_out() {
    let cluster = Cluster::start(1, 2);
    let tables = tables(&cluster);
    for query in [
        "SELECT sum(a + 4611686018427387904) FROM p",
        "SELECT b, sum(a + 4611686018427387904) FROM p WHERE b = 4 GROUP BY b",
        "SELECT (a + 4611686018427387904) * 2 FROM p",
    ] {
        let script = cluster.script("large.sql", &format!("{tables}{query}"));
        for mode in MODES {
            let mode = format!("firesteel.execution.mode={mode}");
            let run = cluster.run(["--conf".as_ref(), mode.as_ref(), script.as_os_str()]);
            let told = run.stderr.contains("ARITHMETIC_OVERFLOW") && run.stderr.contains("try_");
            assert!(run.code == 1 && told, "{mode}, {query}: {}", run.stderr);
        }
    }
}

/// The outer join's filter on `x` must not reach the semi join's other `x`.
#[test]
fn a_filter_crosses_a_semi_join_only_between_its_keys() {
    let cluster = Cluster::start(2, 1);
    let mut sql = SPREAD_SMALL_TABLES.to_owned();
    for (name, rows) in [
        ("a", "id AS x, id + 1000 AS y FROM range(100)"),
        ("b", "id + 1000 AS x, id AS y FROM range(200)"),
        ("c", "id AS k FROM range(3)"),
    ] {
        let file = cluster.dir().join(format!("{name}.parquet"));
        write_parquet(&format!("SELECT {rows}"), &file);
        sql += &parquet_view(name, &file);
    }
    let joined = [
        "SELECT x FROM a WHERE EXISTS (SELECT 1 FROM b WHERE a.x = b.y AND a.y = b.x)",
        "SELECT y FROM b WHERE EXISTS (SELECT 1 FROM a WHERE a.x = b.y AND a.y = b.x)",
        "SELECT x FROM a WHERE EXISTS (SELECT 1 FROM b WHERE a.x = b.x - 1000)",
        "SELECT x FROM a WHERE EXISTS (SELECT 1 FROM b WHERE a.x = b.y AND a.x < b.x)",
        "SELECT x FROM (SELECT x, y FROM a INTERSECT SELECT y, x FROM b)",
        "SELECT y FROM (SELECT x, y FROM a UNION ALL SELECT y, x FROM a) WHERE x + y > 0",
        "SELECT x - 1000 AS x FROM b GROUP BY b.x - 1000",
    ];
    for query in joined {
        sql += &format!("SELECT count(*) AS n FROM c JOIN ({query}) s(j) ON k = j;\n");
    }
    let (script, right) = (cluster.script("semi.sql", &sql), joined.map(|_| "n\n3\n").join("\n"));
    for mode in ["pipelined", "staged", "auto"] {
        assert_eq!(
            cluster.csv("client", &script, &["--conf", &format!("firesteel.execution.mode={mode}")]),
            right,
            "{mode}"
        );
    }
}
