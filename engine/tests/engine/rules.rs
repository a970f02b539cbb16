//! What SQL means, whatever DataFusion plans: in one process, without an executor.

use crate::sql::{check, rows, session};
use datafusion::optimizer::{Analyzer, Optimizer};
use datafusion::physical_optimizer::optimizer::PhysicalOptimizer;
use firesteel_engine::rules::{LEFT_OUT, analyzer_rules, optimizer_rules, physical_rules};
use firesteel_sources::PlanTarget;

/// After an upgrade of DataFusion, this shows which of its rules are new, gone or moved.
#[test]
fn our_lists_have_datafusions_rules_in_its_order() {
    macro_rules! assert_same_order {
        ($ours:expr, $theirs:expr) => {
            let (ours, theirs) = ($ours, $theirs);
            let theirs =
                Vec::from_iter(theirs.iter().map(|rule| rule.name()).filter(|name| !LEFT_OUT.contains(name)));
            let ours = ours.iter().map(|rule| rule.name());
            assert_eq!(Vec::from_iter(ours.filter(|name| theirs.contains(name))), theirs);
        };
    }

    assert_same_order!(optimizer_rules(), Optimizer::new().rules);
    for target in [PlanTarget::ThisProcess, PlanTarget::Executors] {
        assert_same_order!(analyzer_rules(target), Analyzer::new().rules);
        assert_same_order!(physical_rules(target), PhysicalOptimizer::new().rules);
    }
}

#[tokio::test]
async fn sets_with_all_count_how_often_a_row_is_there() {
    check(&[
        ("SELECT a FROM p EXCEPT ALL SELECT a FROM q", "2 2 5"),
        ("SELECT a FROM p INTERSECT ALL SELECT a FROM q", "- 1 3 3"),
        ("SELECT a, b FROM p INTERSECT ALL SELECT a, c FROM q", "3,4"),
        ("SELECT a, b FROM p EXCEPT ALL SELECT a, c FROM q", "-,3 1,1 2,- 2,0 3,4 5,0"),
        ("SELECT a FROM p EXCEPT SELECT a FROM q", "2 5"),
        ("SELECT DISTINCT a FROM p EXCEPT ALL SELECT a FROM q", "2 5"),
        ("SELECT a + 1 AS x FROM p EXCEPT ALL SELECT a + 1 AS x FROM q", "3 3 6"),
        ("SELECT a FROM p EXCEPT ALL SELECT CAST(a AS DOUBLE) FROM q", "2 2 5"),
        ("SELECT a FROM p EXCEPT ALL (SELECT a FROM q INTERSECT ALL SELECT a FROM n)", "- 2 2 3 5"),
        ("(SELECT a FROM p EXCEPT ALL SELECT a FROM q) UNION ALL SELECT a FROM e", "2 2 5"),
        ("SELECT a FROM p EXCEPT ALL SELECT a FROM q ORDER BY a LIMIT 2", "2 2"),
        ("WITH x AS (SELECT a FROM p EXCEPT ALL SELECT a FROM e) SELECT count(*) FROM x", "7"),
        ("SELECT count(*) FROM p WHERE a IN (SELECT a FROM p INTERSECT ALL SELECT a FROM q)", "3"),
    ])
    .await;
}

#[tokio::test]
async fn integers_do_not_wrap_around() {
    let large =
        "(VALUES (4611686018427387904, 1), (4611686018427387904, 1), (4611686018427387904, 2)) AS t(x, k)";
    let totals = format!("SELECT sum(x) FROM {large}");
    let by_group = format!("SELECT k, sum(x) FROM {large} GROUP BY k");
    let fits = format!("SELECT k, sum(x - 4611686018427387904), count(*) FROM {large} GROUP BY k");
    let running = format!("SELECT sum(x) OVER () FROM {large}");
    let distinct = format!("SELECT sum(DISTINCT x + k) FROM {large}");
    let there_and_back =
        format!("SELECT sum(x) FROM (SELECT x FROM {large} UNION ALL SELECT 0 - x FROM {large}) AS u");
    let wide = format!("SELECT sum(CAST(x AS DECIMAL(38, 0))) FROM {large}");
    let doubled = format!("SELECT x + x FROM {large}");
    let times = format!("SELECT x * 4 FROM {large}");
    let column = format!("SELECT \"t.x + Int64(1)\" FROM (SELECT x + 1 FROM {large}) AS u");
    check(&[
        (&totals, "error: does not fit into BIGINT\nhint: sum(CAST(… AS DECIMAL(38, 0)))"),
        (&by_group, "error: does not fit into BIGINT"),
        (&fits, "1,0,2 2,0,1"),
        (&running, "error: does not fit into BIGINT"),
        (&distinct, "error: does not fit into BIGINT"),
        (&there_and_back, "0"),
        (&wide, "13835058055282163712"),
        (&doubled, "error: does not fit into BIGINT\nhint: "),
        (&times, "error: does not fit into BIGINT\nhint: "),
        (&column, "4611686018427387905 4611686018427387905 4611686018427387905"),
        ("SELECT 9223372036854775807 + 1", "error: does not fit into BIGINT"),
        ("SELECT CAST(d AS DATE) - DATE '2024-01-01' FROM (VALUES ('2024-03-01')) AS t(d)", "60"),
        ("SELECT sum(a), sum(a + 1), sum(b) OVER () FROM p GROUP BY b", "-,-,8 1,2,8 2,3,8 6,8,8 7,9,8"),
        (
            "SELECT b, sum(a), sum(a + 1), sum(DISTINCT a) FROM p GROUP BY b",
            "-,2,3,2 0,7,9,7 1,1,2,1 3,-,-,- 4,6,8,3",
        ),
        ("SELECT sum(a) OVER (ORDER BY a NULLS LAST, b ROWS 1 PRECEDING) FROM p", "1 3 4 5 5 6 8"),
    ])
    .await;
}

#[tokio::test]
async fn sums_of_decimals_with_fewer_digits_are_right_or_an_error() {
    let sums = |digits: usize, rows: u32| {
        let value = format!("CAST('{}' AS DECIMAL(37, 0))", "9".repeat(digits));
        let of_rows =
            format!("SELECT value % 2 AS k, CASE WHEN value >= 0 THEN {value} END AS x FROM range({rows})");
        format!("SELECT k, CAST(sum(x) AS TEXT) FROM ({of_rows}) GROUP BY k")
    };
    let nine_times = format!("8{}1", "9".repeat(36));
    check(&[
        (&sums(3, 5), "0,2997 1,1998"),
        (&sums(37, 18), &format!("0,{nine_times} 1,{nine_times}")),
        // In 128 bits these would wrap around to a number of 38 digits.
        (&sums(37, 70), "error: a sum does not fit"),
    ])
    .await;
}

#[tokio::test]
async fn subqueries_in_conditions_have_three_answers() {
    check(&[
        ("SELECT a FROM p WHERE a > ANY (SELECT a FROM p)", "2 2 3 3 5"),
        ("SELECT a FROM p WHERE a >= ALL (SELECT a FROM p WHERE a IS NOT NULL)", "5"),
        ("SELECT a FROM p WHERE a >= ALL (SELECT a FROM p)", ""),
        ("SELECT a FROM p WHERE a >= ALL (SELECT a FROM e)", "- 1 2 2 3 3 5"),
        ("SELECT a FROM p WHERE a = ANY (SELECT a FROM q)", "1 3 3"),
        ("SELECT a FROM p WHERE a <> ALL (SELECT a FROM n)", "2 2 5"),
        ("SELECT a FROM p WHERE a <> ANY (SELECT a FROM n WHERE a = 3)", "1 2 2 5"),
        ("SELECT a FROM p WHERE a = ALL (SELECT a FROM n WHERE a = 3)", "3 3"),
        ("SELECT a, a > ANY (SELECT a FROM q) FROM p", "-,- 1,- 2,true 2,true 3,true 3,true 5,true"),
        ("SELECT a, a IN (SELECT a FROM q) FROM p", "-,- 1,true 2,- 2,- 3,true 3,true 5,-"),
        ("SELECT a, a NOT IN (SELECT a FROM n) FROM p", "-,- 1,false 2,true 2,true 3,false 3,false 5,true"),
        (
            "SELECT a, a IN (SELECT a FROM e) FROM p WHERE b IS NULL OR b > 0",
            "-,false 1,false 2,false 3,false 3,false",
        ),
        ("SELECT a FROM p WHERE a NOT IN (SELECT a FROM n) OR b > 3", "2 2 3 3 5"),
        ("SELECT a FROM p WHERE a NOT IN (SELECT a FROM q) OR b > 3", "3 3"),
        ("SELECT a FROM p WHERE NOT (a IN (SELECT a FROM n) OR b > 3)", "2 5"),
        ("SELECT a FROM p WHERE (a IN (SELECT a FROM q)) IS NULL", "- 2 2 5"),
        (
            "SELECT a FROM p WHERE CASE WHEN a NOT IN (SELECT a FROM q) THEN false ELSE true END",
            "- 1 2 2 3 3 5",
        ),
        ("SELECT a FROM p WHERE a NOT IN (SELECT a FROM n LIMIT 3) OR b > 3", "2 2 3 3 5"),
        ("SELECT a FROM p WHERE a NOT IN (SELECT a FROM n GROUP BY a HAVING count(*) = 1)", "2 2 5"),
        ("SELECT count(*) FILTER (WHERE a IN (SELECT a FROM q)) FROM p", "3"),
        ("SELECT sum(CASE WHEN a IN (SELECT a FROM q) THEN 1 ELSE 0 END) FROM p", "3"),
        ("SELECT a FROM p ORDER BY a IN (SELECT a FROM q), a", "- 1 2 2 3 3 5"),
        (
            "SELECT p.a, q.a FROM p LEFT JOIN q ON p.a = q.a AND p.a NOT IN (SELECT a FROM n)",
            "-,- 1,- 2,- 2,- 3,- 3,- 5,-",
        ),
        (
            "SELECT p.a, q.a FROM p LEFT JOIN q ON p.a = q.a AND q.a IN (SELECT a FROM n WHERE a = 1)",
            "-,- 1,1 2,- 2,- 3,- 3,- 5,-",
        ),
    ])
    .await;
}

#[tokio::test]
async fn correlated_subqueries_may_refer_to_anything_around_them() {
    check(&[
        ("SELECT a FROM p WHERE a NOT IN (SELECT a FROM q WHERE q.c = p.b)", "- 1 2"),
        ("SELECT a FROM p WHERE a IN (SELECT a FROM q WHERE q.c = p.b) OR b = 0", "2 3 3 5"),
        ("SELECT a FROM p WHERE a NOT IN (SELECT a FROM q WHERE q.c > p.b) OR b = 0", "2 2 3 3 5"),
        ("SELECT a, EXISTS (SELECT 1 FROM q WHERE q.a = p.a) FROM p", "-,false 1,true 2,false 2,false 3,true 3,true 5,false"),
        ("SELECT a, (SELECT count(*) FROM q WHERE q.a > p.a) FROM p", "-,0 1,3 2,3 2,3 3,1 3,1 5,0"),
        ("SELECT a, (SELECT max(k) FROM (SELECT a AS k FROM q WHERE q.c = p.b) r) FROM p", "-,- 1,- 2,- 2,- 3,4 3,4 5,-"),
        ("SELECT a, (SELECT c FROM q WHERE q.a = p.a ORDER BY c NULLS LAST LIMIT 1) FROM p", "-,- 1,2 2,- 2,- 3,4 3,4 5,-"),
        ("SELECT a FROM p WHERE EXISTS (SELECT count(*) FROM q WHERE q.a = p.a)", "- 1 2 2 3 3 5"),
        ("SELECT a FROM p WHERE b IN (SELECT q.c FROM q WHERE q.a IN (SELECT n.a FROM n WHERE n.d = p.b))", "3 3"),
        ("SELECT sum((SELECT count(*) FROM q WHERE q.a = p.a)) FROM p", "5"),
        ("SELECT (SELECT count(*) AS a FROM q WHERE q.a = p.a) AS m FROM p", "0 0 0 0 1 2 2"),
        ("SELECT (SELECT count(*) FROM q WHERE q.a = p.a) AS m, count(*) FROM p GROUP BY 1", "0,4 1,1 2,2"),
        ("SELECT a, (SELECT c FROM q WHERE q.a = p.a) FROM p", "error: more than one row"),
        ("SELECT count(*) FROM p WHERE a IS NULL AND a = (SELECT max(q.a) FROM q WHERE q.a < p.a)", "0"),
        ("SELECT DISTINCT (SELECT count(*) IS NULL FROM q WHERE q.a = p.a) FROM p", "false"),
        ("SELECT a, b > ALL (SELECT c FROM q WHERE q.a = p.a) FROM p", "-,true 1,false 2,true 2,true 3,false 3,false 5,true"),
        ("SELECT a FROM p WHERE EXISTS (SELECT 1 FROM q JOIN n ON q.a = n.a AND n.d > p.b)", "- 1 2 5"),
        ("SELECT a FROM p WHERE 1 < (SELECT count(*) FROM (SELECT a FROM q WHERE a = p.a UNION ALL SELECT a FROM n WHERE a = p.a) u)", "1 3 3"),
    ])
    .await;
}

#[tokio::test]
async fn what_a_condition_keeps_out_is_not_computed() {
    check(&[
        ("SELECT a FROM p WHERE CASE WHEN b = 0 THEN true ELSE 10 / b > 2 END", "- 1 2 5"),
        ("SELECT a, sum(60 / b) FILTER (WHERE b <> 0) FROM p GROUP BY a", "-,20 1,60 2,- 3,30 5,-"),
        ("SELECT sum(CASE WHEN b <> 0 AND 10 / b > 2 THEN 1 END) FILTER (WHERE a <> 3) FROM p", "1"),
        ("SELECT sum(60 / b) FILTER (WHERE b <> 0 AND 10 / b > 2) FROM p", "80"),
        ("SELECT a FROM p WHERE b <> 0 AND 10 / b > 2", "- 1"),
        ("SELECT a FROM p WHERE 10 / b > 2 AND b <> 0", "- 1"),
        ("SELECT a FROM p WHERE b = 0 OR 10 / b > 2", "- 1 2 5"),
        ("SELECT a, b <> 0 AND 10 / b > 2 FROM p", "-,true 1,true 2,- 2,false 3,false 3,false 5,false"),
        ("SELECT a, b = 0 OR 10 / b > 2 FROM p", "-,true 1,true 2,- 2,true 3,false 3,false 5,true"),
        ("SELECT a FROM (SELECT * FROM p WHERE b <> 0) AS t WHERE 10 / b > 2", "- 1"),
        ("SELECT a FROM p WHERE s = '' AND CAST(s AS INT) = 1", "error: "),
        (
            "SELECT v FROM (VALUES ('n', '5'), ('t', 'x')) AS t(k, v) WHERE k = 'n' AND CAST(v AS INT) > 4",
            "5",
        ),
        ("SELECT a FROM p WHERE b <> 0 AND CASE WHEN a IS NULL THEN 0 ELSE 10 / b END > 2", "1"),
        ("SELECT a FROM p WHERE b <> 0 AND (a = 3 OR 10 / b > 2)", "- 1 3 3"),
        ("SELECT a, a < 5 AND (b = 0 OR 10 / b > 2) FROM p", "-,- 1,true 2,- 2,true 3,false 3,false 5,false"),
        (
            "SELECT a, a > 4 OR (b <> 0 AND 10 / b > 3) FROM p",
            "-,- 1,true 2,- 2,false 3,false 3,false 5,true",
        ),
        ("SELECT 10 / b FROM p", "error: Divide by zero"),
    ])
    .await;
}

/// A CASE for each level would take memory that doubles with each.
#[tokio::test]
async fn deeply_nested_conditions_are_guarded() {
    let nest = |inner: String, level: i32| format!("b <> -{level} AND (b = 10{level} OR {inner})");
    let nested = (1..=14).fold("10 / b > 2".to_owned(), nest);

    let append = |inner: String, level: i32| {
        format!("({inner} OR 10 / (b + {level}) > 10) AND 10 / (b + {level}) >= 0")
    };
    let appended = (1..=14).fold("10 / (b + 1) > 2".to_owned(), append);

    check(&[
        (&format!("SELECT a, {appended} FROM p"), "-,false 1,true 2,- 2,true 3,false 3,false 5,true"),
        (&format!("SELECT a FROM p WHERE b <> 0 AND {nested}"), "- 1"),
        (
            &format!("SELECT a, b <> 0 AND {nested} FROM p"),
            "-,true 1,true 2,- 2,false 3,false 3,false 5,false",
        ),
    ])
    .await;
}

/// Filters that a join or a sort makes while it runs reach a file's statistics.
#[tokio::test]
async fn filters_find_their_columns_where_names_are_the_same() {
    let ctx = session().await;
    let dir = tempfile::tempdir().unwrap();
    for (table, values) in [
        ("ta", "SELECT 'a1' AS id, 'x1' AS ty"),
        ("tb", "SELECT 'x1' AS id"),
        ("orders", "SELECT * FROM (VALUES (1, 100), (2, 200), (3, 300)) AS t(id, amount)"),
        ("payments", "SELECT * FROM (VALUES (1, 30), (2, 20), (3, 10)) AS t(id, amount)"),
        ("customers", "SELECT * FROM (VALUES (1), (2), (3)) AS t(id)"),
    ] {
        let file = dir.path().join(format!("{table}.parquet"));
        let file = file.display();
        rows(&ctx, &format!("COPY ({values}) TO '{file}' STORED AS PARQUET")).await;
        rows(&ctx, &format!("CREATE EXTERNAL TABLE {table} STORED AS PARQUET LOCATION '{file}'")).await;
    }
    let nested = "SELECT a.id, b.id, a.ty || '!' AS tag FROM ta a LEFT JOIN tb b ON a.ty = b.id";
    for (sql, expected) in [
        (
            "SELECT s.id, a.id, b.id FROM tb s JOIN (SELECT a.id, b.id FROM ta a LEFT JOIN tb b ON a.ty = b.id \
             GROUP BY a.id, b.id) ON s.id = b.id",
            "x1,a1,x1",
        ),
        (&format!("SELECT s.id, a.id, b.id, tag FROM ta s JOIN ({nested}) ON s.id = a.id"), "a1,a1,x1,x1!"),
        (&format!("SELECT s.id, a.id, b.id, tag FROM tb s JOIN ({nested}) ON s.id = b.id"), "x1,a1,x1,x1!"),
        (
            "SELECT o.amount, p.amount FROM orders o JOIN payments p ON o.id = p.id JOIN customers c ON p.id = c.id \
             ORDER BY p.amount LIMIT 1",
            "300,10",
        ),
    ] {
        assert_eq!(rows(&ctx, sql).await, expected, "{sql}");
    }
}

#[tokio::test]
async fn conditions_stay_above_totals() {
    check(&[
        ("SELECT c FROM (SELECT count(*) AS c FROM p WHERE a = 0) q WHERE CAST(NULL AS BIGINT) = 0 AND c = 0", ""),
        ("SELECT c FROM (SELECT count(*) AS c FROM p) q WHERE (SELECT max(a) FROM n) > 99", ""),
        ("SELECT c FROM (SELECT a, count(*) AS c FROM p GROUP BY ROLLUP (a)) q WHERE (SELECT max(a) FROM n) > 99", ""),
        ("SELECT a FROM p WHERE 'b' IN (SELECT 'a' FROM (SELECT count(*) FROM q) r)", ""),
        ("SELECT count(*) FROM (SELECT 5 AS v, count(*) AS n FROM p) r WHERE 1 < ALL (SELECT a FROM n)", "0"),
        ("SELECT a FROM p JOIN n USING (a) WHERE (CAST(NULL AS DOUBLE) = 0.0) IN (SELECT false FROM (SELECT count(*) FROM q) r)", ""),
    ])
    .await;
}

#[tokio::test]
async fn a_column_that_was_unique_before_a_join_or_an_unnest_is_no_key_after_it() {
    let groups = "(SELECT a, c FROM (SELECT a FROM n GROUP BY a) u JOIN q USING (a) GROUP BY a, c) g";

    check(&[
        (&format!("SELECT count(*) FROM (SELECT DISTINCT a FROM {groups}) d"), "2"),
        (&format!("SELECT count(*) FROM n LEFT JOIN {groups} USING (a)"), "4"),
        (&format!("SELECT a, count(*) FROM {groups} GROUP BY a"), "1,1 3,2"),
        ("SELECT count(*) FROM (SELECT DISTINCT a FROM (SELECT a, unnest([1, 2]) FROM (SELECT a FROM n GROUP BY a) u) e) d", "3"),
    ])
    .await;
}

#[tokio::test]
async fn a_false_key_costs_no_group_and_no_tie() {
    let unnested =
        "(SELECT a, unnest(bs) AS b FROM (SELECT a, array_agg(c) AS bs FROM q WHERE a = 3 GROUP BY a))";
    let joined =
        "(SELECT t.a, q.c FROM (SELECT a FROM n GROUP BY a) t JOIN q ON t.a = q.a GROUP BY t.a, q.c)";
    check(&[
        (&format!("SELECT count(*) FROM (SELECT DISTINCT a, b FROM {unnested})"), "2"),
        (&format!("SELECT a, count(*) FROM {joined} GROUP BY a, c"), "1,1 3,1 3,1"),
        (&format!("SELECT sum(a) OVER (ORDER BY a) FROM {joined}"), "1 7 7"),
    ])
    .await;
}

#[tokio::test]
async fn an_argument_under_two_filters_is_computed_only_for_their_rows() {
    check(&[("SELECT sum(12 / b) FILTER (WHERE b <> 0), max(12 / b) FILTER (WHERE b <> 0) FROM p", "22,12")])
        .await;
}

#[tokio::test]
async fn casts_that_lose_something_are_compared_as_they_are() {
    check(&[
        ("SELECT x FROM (VALUES (CAST(19.25 AS DECIMAL(10, 2)))) t(x) WHERE CAST(x AS INT) = 19", "19.25"),
        ("SELECT x FROM (VALUES (CAST(19.25 AS DECIMAL(10, 2)))) t(x) WHERE CAST(x AS INT) IN (19, 20, 21, 22)", "19.25"),
        ("SELECT x FROM (VALUES (CAST(19.25 AS DECIMAL(10, 2)))) t(x) WHERE CAST(x AS DECIMAL(10, 1)) < 19.3", ""),
        ("SELECT TRY_CAST(x AS SMALLINT) <> 5 FROM (VALUES (70000), (5), (6)) t(x)", "- false true"),
        ("SELECT (t AT TIME ZONE 'America/New_York') = CAST('2023-12-30 12:00:00Z' AS TIMESTAMPTZ) FROM (VALUES (TIMESTAMP '2023-12-30 07:00:00')) v(t)", "true"),
        ("SELECT (t AT TIME ZONE 'America/New_York') IN (CAST('2023-12-30 07:00:00Z' AS TIMESTAMPTZ), CAST('2023-12-31 07:00:00Z' AS TIMESTAMPTZ)) FROM (VALUES (TIMESTAMP '2023-12-30 07:00:00')) v(t)", "false"),
    ])
    .await;
}

#[tokio::test]
async fn every_aggregate_moves() {
    check(&[
        ("SELECT a, bool_and(a < 9) OVER (ORDER BY a ROWS 1 PRECEDING) AS x, bool_or(a > 1) OVER (ORDER BY a ROWS 1 PRECEDING) AS y FROM n", "1,true,false 3,true,true 9,false,true"),
        ("SELECT a, string_agg(d::VARCHAR, '+') OVER (ORDER BY a ROWS 1 PRECEDING) AS x FROM n", "1,2 3,2+4 9,4+9"),
        (
            "SELECT value, string_agg(value::VARCHAR, '+') OVER (ORDER BY value DESC) AS x FROM range(3)",
            "0,2+1+0 1,2+1 2,2",
        ),
        ("SELECT (array_agg(value) OVER (ORDER BY value DESC))[1] AS x FROM range(3)", "2 2 2"),
        ("SELECT a, bit_or(d) OVER (ORDER BY a ROWS 1 PRECEDING) AS x, avg(DISTINCT d) OVER (ORDER BY a ROWS 1 PRECEDING) AS y FROM n", "1,2,2.0 3,6,3.0 9,13,6.5"),
        ("SELECT a, sum(x) OVER w AS s, avg(x) OVER w AS m, var_samp(x) OVER w AS v FROM (SELECT a, CASE a WHEN 1 THEN 'NaN'::DOUBLE ELSE a END AS x FROM n) WINDOW w AS (ORDER BY a ROWS 1 PRECEDING)", "1,NaN,NaN,- 3,NaN,NaN,NaN 9,12.0,6.0,18.0"),
        ("SELECT a, bool_and(a < 9) OVER (ORDER BY a ROWS BETWEEN 1 FOLLOWING AND 2 FOLLOWING) AS x FROM n", "1,false 3,false 9,-"),
    ])
    .await;
}

#[tokio::test]
async fn lateral_subqueries_refer_to_anything() {
    check(&[
        ("SELECT a, x FROM n, LATERAL (SELECT a + d AS x) l", "1,3 3,7 9,18"),
        ("SELECT a, x FROM n CROSS JOIN LATERAL (SELECT max(c) AS x FROM q WHERE q.a <= n.a) l", "1,2 3,4 9,4"),
        ("SELECT a, x FROM n LEFT JOIN LATERAL (SELECT c AS x FROM q WHERE q.a <= n.a ORDER BY c DESC NULLS LAST LIMIT 1) l ON x > 2", "1,- 3,4 9,4"),
        ("SELECT a, x, y FROM n, LATERAL (SELECT a + 1 AS x) l, LATERAL (SELECT x + 1 AS y) m", "1,2,3 3,4,5 9,10,11"),
        ("SELECT n.a, x FROM n LEFT JOIN LATERAL (SELECT count(*) AS x FROM q WHERE q.a = n.a) l(x) ON true", "1,1 3,2 9,0"),
    ])
    .await;
}

#[tokio::test]
async fn subqueries_have_any_form() {
    check(&[
        ("SELECT a FROM p WHERE a IN (SELECT max(a) FROM n) OR a = 5", "5"),
        ("SELECT a FROM p WHERE a IN (SELECT a FROM n UNION SELECT c FROM q) OR a = 5", "1 2 2 3 3 5"),
        ("SELECT a FROM p WHERE a IN (VALUES (1), (2)) OR b = 3", "- 1 2 2"),
        ("SELECT a FROM p WHERE a NOT IN (VALUES (1), (2))", "3 3 5"),
        ("SELECT DISTINCT (a = b) IS TRUE FROM p", "false true"),
        ("SELECT DISTINCT a IS NOT DISTINCT FROM b FROM p", "false true"),
    ])
    .await;
}

/// Of the files of a table, each is read for all aggregates, though it cannot have a smaller minimum than those before.
#[tokio::test]
async fn an_aggregate_drops_no_rows_of_another() {
    let (dir, ctx) = (tempfile::tempdir().unwrap(), session().await);
    for (file, n) in [5, 1, 9, 8].into_iter().enumerate() {
        let path = dir.path().join(format!("{file}.parquet"));
        rows(&ctx, &format!("COPY (SELECT {n} AS n) TO '{}'", path.display())).await;
    }
    let table = format!("CREATE EXTERNAL TABLE f STORED AS PARQUET LOCATION '{}/'", dir.path().display());
    rows(&ctx, &table).await;
    assert_eq!(rows(&ctx, "SELECT max(n + 1), min(n) FROM f").await, "10,1");
}

#[tokio::test]
async fn a_constant_may_stand_on_either_side() {
    check(&[
        ("SELECT a FROM n WHERE 3 IN (SELECT a FROM n WHERE a = 3)", "1 3 9"),
        ("SELECT x.a FROM p x JOIN (SELECT a FROM n WHERE a = 3) y ON 3 = y.a AND x.b = 0", "2 5"),
        ("SELECT x.a FROM p x JOIN (SELECT a FROM n WHERE a >= 3) y ON 3 < y.a AND x.b = 0", "2 5"),
    ])
    .await;
}

#[tokio::test]
async fn rows_are_in_the_order_of_all_keys() {
    let ctx = session().await;
    for grouped in ["SELECT g.b, t.i FROM {} GROUP BY g.b, t.i", "SELECT DISTINCT g.b, t.i FROM {}"] {
        let from = "(SELECT b FROM p GROUP BY b) g JOIN (VALUES (3, 4), (1, 4), (2, 4), (4, 0)) t(i, b) ON t.b = g.b";
        let sql = format!("SELECT array_agg(i) FROM ({} ORDER BY b, i LIMIT 3)", grouped.replace("{}", from));
        assert_eq!(rows(&ctx, &sql).await, "[4, 1, 2]", "{sql}");
    }
}

/// The subqueries have limits or windows, so that they must not run twice.
#[tokio::test]
async fn a_null_lets_nothing_pass_whatever_is_compared() {
    check(&[
        ("SELECT a FROM n WHERE 8 NOT IN (SELECT lag(a) OVER (ORDER BY a) FROM n)", ""),
        ("SELECT a FROM n WHERE 8 NOT IN (SELECT a FROM n LIMIT 9)", "1 3 9"),
        ("SELECT a FROM n WHERE 9 NOT IN (SELECT a FROM n LIMIT 9)", ""),
        ("SELECT a FROM n WHERE nullif(a, 1) NOT IN (SELECT d FROM n WHERE d > 2 LIMIT 9)", "3"),
        ("SELECT a FROM n WHERE nullif(a, 1) NOT IN (SELECT d FROM n WHERE d > 99 LIMIT 9)", "1 3 9"),
        ("SELECT a FROM n WHERE a < 9 AND a + 1 NOT IN (SELECT d FROM n LIMIT 9)", ""),
        ("SELECT a FROM n WHERE a + 2 NOT IN (SELECT lag(a) OVER (ORDER BY a) FROM n WHERE a < 0)", "1 3 9"),
    ])
    .await;
}

#[tokio::test]
async fn tables_in_a_list_are_joined_by_their_keys_beside_a_subquery() {
    let ctx = session().await;
    for (subquery, expected) in [
        ("EXISTS (SELECT 1 FROM q WHERE q.a = x.a)", "1 3"),
        ("x.a NOT IN (SELECT a FROM q WHERE a > 0)", "9"),
        ("(x.a IN (SELECT a + 2 FROM q) OR y.a = 9)", "3 9"),
        ("x.a = (SELECT max(a) FROM q WHERE q.a = y.a)", "1 3"),
    ] {
        let sql = format!("SELECT x.a FROM n x, n y, n z WHERE x.a = z.a AND {subquery} AND y.a = z.a");
        assert_eq!(rows(&ctx, &sql).await, expected, "{sql}");
        let plan = ctx.sql(&sql).await.unwrap().into_optimized_plan().unwrap().to_string();
        assert!(!plan.contains("Cross Join"), "{plan}");
    }
}

#[tokio::test]
async fn a_sum_of_decimals_keeps_its_type_beside_a_distinct_count() {
    check(&[(
        "SELECT count(DISTINCT a) FROM (SELECT a, CAST(a AS DECIMAL(10, 2)) AS price FROM n) HAVING sum(price) = 13",
        "3",
    )])
    .await;
}

#[tokio::test]
async fn two_lists_of_one_value_are_both_asked() {
    check(&[
        ("SELECT a FROM p WHERE a IN (b, 7) AND a IN (1, 6)", "1"),
        ("SELECT a FROM p WHERE a IN (1, 2, 3, 7) AND a NOT IN (2, 4, 6, NULL)", ""),
        ("SELECT a FROM p WHERE a NOT IN (b, 8, 9, 10) AND a IN (1, 5, 11, 12)", "5"),
        ("SELECT count(*) FROM p WHERE a NOT IN (1, 3, 5, 9) OR a NOT IN (2, 4, 6, 8)", "6"),
        ("SELECT DISTINCT a IN (1, 2, 7, 8) AND a IN (3, 4, 5, 6) FROM p", "- false"),
        ("SELECT DISTINCT (a = 1 OR a = 2) AND (a = 3 OR a = 4) FROM p", "- false"),
        ("SELECT DISTINCT NOT (a <> 1 AND a <> 2) AND NOT (a <> 3 AND a <> 4) FROM p", "- false"),
        ("SELECT count(*) FROM p WHERE NOT (a IN (1, 2, 7, 8) AND a IN (3, 4, 5, 6))", "6"),
        ("SELECT count(*) FILTER (WHERE a IN (b, 7) AND a IN (1, 6)) FROM p", "1"),
        ("SELECT sum(b + 1), sum(b + 2), bool_or(a IN (b, 7) AND a IN (1, 6)) FROM p", "18,24,true"),
        ("SELECT count(*) FROM p GROUP BY ROLLUP (a IN (b, 7) AND a IN (1, 6))", "1 1 5 7"),
        ("SELECT p.a FROM p JOIN n ON p.a IN (n.a, n.d) AND p.a IN (2, 9)", "2 2"),
    ])
    .await;
}

#[tokio::test]
async fn lists_still_merge_and_common_conditions_still_leave_an_or() {
    let ctx = session().await;
    let plan = rows(&ctx, "EXPLAIN SELECT b FROM p WHERE a = 1 OR a = 2 OR a = 3 OR a = 4").await;
    assert!(plan.contains(" IN (") && !plan.contains("mask"), "{plan}");

    let either = "(p.a = q.a AND b IN (1, 2, 3, 4)) OR (p.a = q.a AND b IN (5, 6, 7, 8) AND c = 1)";
    let plan = rows(&ctx, &format!("EXPLAIN SELECT s FROM p, q WHERE {either}")).await;
    assert!(plan.contains("HashJoinExec") && !plan.contains("mask"), "{plan}");
}

#[tokio::test]
async fn bits_and_remainders_keep_their_values() {
    let six = "(SELECT value AS x FROM generate_series(6, 6)) AS t";
    check(&[
        (&format!("SELECT x & -x, x | -x, -(x & 3), -(x | 1) FROM {six}"), "2,-2,-2,-7"),
        (&format!("SELECT CAST(x AS DECIMAL(5, 1)) * 0.25 % 1 = 0.5 FROM {six}"), "true"),
        ("SELECT DISTINCT a ^ a FROM p", "- 0"),
        ("SELECT 6 & 3, -(6 | 1)", "2,-7"),
    ])
    .await;
}

#[tokio::test]
async fn a_limit_reaches_a_grouping_only_through_what_keeps_its_rows_and_its_key() {
    let keys = "(SELECT value % 300 AS k FROM generate_series(1, 900)) AS t";
    let groups = format!("(SELECT DISTINCT k FROM {keys}) AS g");
    let largest = "SELECT k, max(value) AS m FROM (SELECT value % 300 AS k, value FROM generate_series(1, 900)) AS t \
                   GROUP BY k ORDER BY m DESC NULLS LAST LIMIT 2";
    check(&[
        (&format!("SELECT k, count(*) OVER () FROM {keys} GROUP BY k ORDER BY k LIMIT 2"), "0,300 1,300"),
        (&format!("SELECT k, max(k) OVER () FROM {groups} ORDER BY k LIMIT 2"), "0,299 1,299"),
        (&format!("SELECT k FROM (SELECT abs(k - 150) AS k FROM {groups}) AS d ORDER BY k LIMIT 2"), "0 1"),
        (&format!("SELECT k FROM {groups} ORDER BY k DESC LIMIT 2"), "298 299"),
        (largest, "0,900 299,899"),
    ])
    .await;

    let plan = rows(&session().await, &format!("EXPLAIN {largest}")).await;
    assert_eq!(plan.matches("lim=[2]").count(), 2, "{plan}");
}
