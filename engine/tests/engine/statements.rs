//! Statements that DataFusion refuses or misreads as they are written.

use crate::sql::{check, rows, session};

#[tokio::test]
async fn columns_may_have_one_name() {
    check(&[
        ("SELECT max(CAST(a AS VARCHAR)) AS t, max(a) AS m FROM (VALUES (9), (10)) t(a)", "9,10"),
        ("SELECT min(CAST(t AS DATE)) AS day, min(t) > min(CAST(t AS DATE)) AS later FROM (VALUES (TIMESTAMP '2024-01-01 10:00:00')) v(t)", "2024-01-01,true"),
        ("SELECT sum(CAST(a AS DOUBLE)) AS x, sum(a) AS m FROM p", "16.0,16"),
        ("SELECT CAST(a AS VARCHAR) AS t, a FROM n GROUP BY CAST(a AS VARCHAR), a", "1,1 3,3 9,9"),
        ("SELECT a::VARCHAR AS t, count(*) FROM p GROUP BY a ORDER BY a", "-,1 1,1 2,2 3,2 5,1"),
        ("SELECT CAST(a AS VARCHAR) FROM (VALUES (9), (10)) t(a) ORDER BY a DESC LIMIT 1", "10"),
        ("SELECT CAST(a AS VARCHAR) AS a FROM (VALUES (9), (10)) t(a) ORDER BY t.a DESC LIMIT 1", "10"),
        ("SELECT upper(s) AS s FROM (VALUES ('a'), ('B')) t(s) ORDER BY t.s LIMIT 1", "B"),
        ("SELECT sum((a + b) * 2) AS x, sum(a + b * 2) AS y FROM p", "46,32"),
        ("SELECT max(t AT TIME ZONE 'UTC') = max(t AT TIME ZONE 'Asia/Tokyo') AS a FROM (VALUES (TIMESTAMP '2024-01-01 10:00:00')) v(t)", "false"),
        ("SELECT sum(CASE WHEN a IN (SELECT a FROM n) THEN 1 END) AS x, sum(CASE WHEN a IN (SELECT a FROM q) THEN 1 END) AS y FROM p", "3,3"),
        ("SELECT sum((SELECT max(a) FROM n)) AS x, sum((SELECT max(a) FROM q)) AS y FROM p", "63,28"),
        ("SELECT a, max(b) OVER (ORDER BY a) AS x, max(CAST(b AS VARCHAR)) OVER (ORDER BY a) AS y FROM n JOIN p USING (a)", "1,1,1 3,4,4 3,4,4"),
        ("SELECT b, max(a) FROM p GROUP BY b HAVING max(CAST(a AS VARCHAR)) = '5'", "0,5"),
        ("SELECT *, a FROM n", "1,2,1 3,4,3 9,9,9"),
        ("SELECT a, a, d FROM n", "1,1,2 3,3,4 9,9,9"),
        ("SELECT a AS x, d AS x FROM n ORDER BY x LIMIT 1", "1,2"),
        ("SELECT *, -a AS a FROM n", "1,2,-1 3,4,-3 9,9,-9"),
        ("SELECT x FROM (SELECT a AS x, d AS x FROM n)", "1 3 9"),
        ("SELECT count(*) FROM (SELECT a, CAST(a AS VARCHAR) FROM n)", "3"),
        ("SELECT a, a FROM p EXCEPT SELECT a, a FROM q", "2,2 5,5"),
        ("SELECT EXISTS (SELECT a FROM e), EXISTS (SELECT a FROM n)", "false,true"),
        ("SELECT 1, 1", "1,1"),
    ])
    .await;
}

#[tokio::test]
async fn merged_columns_are_those_of_the_side_that_has_them() {
    check(&[
        ("SELECT a FROM p WHERE 1 IN (SELECT a FROM n JOIN q USING (a))", "- 1 2 2 3 3 5"),
        ("SELECT a FROM p WHERE 1 IN (SELECT a FROM n NATURAL JOIN q)", "- 1 2 2 3 3 5"),
        ("SELECT a, (SELECT sum(a) FROM n JOIN q USING (a)) FROM e FULL JOIN n USING (a)", "1,7 3,7 9,7"),
        ("SELECT a, (SELECT max(a + i) FROM (VALUES (1)) u(i)) FROM p FULL JOIN n USING (a)", "-,- 1,2 2,3 2,3 3,4 3,4 5,6 9,10"),
        ("SELECT a, b, d FROM p FULL JOIN n USING (a) WHERE EXISTS (SELECT 1 FROM (VALUES (1), (9)) u(i) WHERE i = a)", "1,1,2 9,-,9"),
        ("SELECT a, b, d FROM p RIGHT JOIN n USING (a) WHERE a IN (SELECT a FROM q WHERE c = d)", "1,1,2 3,4,4 3,4,4"),
        ("SELECT a, d FROM p JOIN n USING (a) WHERE (SELECT count(*) FROM q WHERE c = a) = 0", ""),
        ("SELECT a, b, d FROM p NATURAL FULL JOIN n", "-,3,- 1,1,2 2,-,- 2,0,- 3,4,4 3,4,4 5,0,- 9,-,9"),
        ("SELECT a, b, d FROM p NATURAL RIGHT JOIN n", "1,1,2 3,4,4 3,4,4 9,-,9"),
        ("SELECT a + 1 AS x, count(*) FROM p FULL JOIN n USING (a) GROUP BY a + 1", "-,1 10,1 2,1 3,2 4,2 6,1"),
        ("SELECT * FROM p LEFT JOIN n USING (a)", "-,3,x,- 1,1,x,2 2,-,-,- 2,0,y,- 3,4,z,4 3,4,z,4 5,0,,-"),
        ("SELECT * FROM n LEFT JOIN q USING (a) LEFT JOIN e USING (a)", "1,2,2,- 3,4,-,- 3,4,4,- 9,9,-,-"),
        ("SELECT * FROM p FULL JOIN q USING (a) FULL JOIN n USING (a) WHERE a > 3", "4,-,-,4,- 5,0,,-,- 9,-,-,-,9"),
        ("SELECT *, p.b + 1 AS x FROM p JOIN n USING (a)", "1,1,x,2,2 3,4,z,4,5 3,4,z,4,5"),
        ("SELECT * FROM p FULL JOIN n USING (a)", "-,3,x,- 1,1,x,2 2,-,-,- 2,0,y,- 3,4,z,4 3,4,z,4 5,0,,- 9,-,-,9"),
        ("SELECT * FROM p RIGHT JOIN n USING (a)", "1,1,x,2 3,4,z,4 3,4,z,4 9,-,-,9"),
        ("SELECT a FROM p FULL JOIN q USING (a) LEFT JOIN n USING (a)", "- - 1 2 2 3 3 3 3 4 5"),
        ("SELECT a, count(*) FROM n FULL JOIN q USING (a) GROUP BY a", "-,1 1,1 3,2 4,1 9,1"),
        ("SELECT d FROM p JOIN (SELECT c, a AS k FROM q) r ON p.b = r.c FULL JOIN n USING (a)", "- - 2 4 4 4 4 9"),
    ])
    .await;
}

#[tokio::test]
async fn rows_are_compared_with_rows() {
    check(&[
        ("SELECT a, b FROM p WHERE (a, b) IN (SELECT a, c FROM q)", "3,4 3,4"),
        ("SELECT a, b FROM p WHERE (a, b) NOT IN (SELECT a, c FROM q)", "1,1"),
        (
            "SELECT a, b, (a, b) IN (SELECT a, c FROM q) FROM p",
            "-,3,- 1,1,false 2,-,- 2,0,- 3,4,true 3,4,true 5,0,-",
        ),
        ("SELECT a, b FROM p WHERE (a, b) IN (SELECT a, c FROM q) OR b = 0", "2,0 3,4 3,4 5,0"),
        ("SELECT (a, b + 0) IN (SELECT a, d FROM n) AS x, count(*) FROM p GROUP BY 1", "false,5 true,2"),
    ])
    .await;
}

#[tokio::test]
async fn keys_need_not_be_selected() {
    check(&[
        ("SELECT a FROM n ORDER BY (SELECT -d) LIMIT 1", "9"),
        ("SELECT a FROM n ORDER BY (SELECT max(c) FROM q WHERE q.a = n.a) NULLS FIRST LIMIT 1", "9"),
        ("SELECT a FROM n ORDER BY EXISTS (SELECT 1 FROM q WHERE q.a = n.d), a LIMIT 1", "1"),
    ])
    .await;
}

#[tokio::test]
async fn aliases_and_fetch_are_known() {
    check(&[
        ("SELECT a + d AS total, total * 2 AS twice FROM n", "18,36 3,6 7,14"),
        ("SELECT sum(a) AS s, s - 1 AS t FROM n", "13,12"),
        ("SELECT a + 1 AS x FROM n WHERE x > 3", "10 4"),
        ("SELECT -a AS a, a + 1 AS b FROM n", "-1,2 -3,4 -9,10"),
        ("SELECT a FROM n ORDER BY a DESC FETCH FIRST 2 ROWS ONLY", "3 9"),
        ("SELECT a FROM n ORDER BY a OFFSET 1 ROW FETCH NEXT ROW ONLY", "3"),
    ])
    .await;
}

#[tokio::test]
async fn other_forms_are_known() {
    check(&[
        ("SELECT a FROM n SEMI JOIN q ON n.a = q.a AND q.c > 2", "3"),
        ("SELECT a FROM n ANTI JOIN q ON n.a = q.a", "9"),
        ("SELECT sum(a) FROM n GROUP BY a WITH ROLLUP", "1 13 3 9"),
        ("SELECT count(*) FROM (SELECT 1 FROM n GROUP BY a, d WITH CUBE)", "10"),
        ("SELECT s FROM (VALUES ('ab'), ('a%b'), ('a_b'), ('a\\b')) t(s) WHERE s LIKE 'a!_b' ESCAPE '!' OR s LIKE 'a\\!%' ESCAPE '!'", "a_b"),
        ("SELECT s FROM (VALUES ('ab'), ('a%b'), ('a\\b')) t(s) WHERE s LIKE 'a\\%' ESCAPE '!'", "a\\b"),
        ("SELECT DATE '2024-03-10' + INTERVAL '25 hours' = TIMESTAMP '2024-03-11 01:00:00' AS a, d - INTERVAL '1 hour' < d AS b FROM (VALUES (DATE '2024-03-10')) t(d)", "true,true"),
    ])
    .await;
}

#[tokio::test]
async fn no_clause_is_passed_over() {
    check(&[
        ("SELECT a FROM n TABLESAMPLE (1 PERCENT)", "error: TABLESAMPLE is not supported"),
        (
            "SELECT 1 WHERE 1 IN (SELECT a FROM (SELECT a FROM n) x TABLESAMPLE (1 ROWS))",
            "error: TABLESAMPLE",
        ),
        ("SELECT * FROM range(2) WITH ORDINALITY", "error: WITH ORDINALITY is not supported"),
        ("SELECT a FROM n PARTITION (x)", "error: hint: WHERE chooses partitions"),
        ("SELECT a FROM n PREWHERE a > 2", "error: PREWHERE is not supported"),
        ("SELECT a FROM n START WITH a = 1 CONNECT BY a = PRIOR d", "error: CONNECT BY is not supported"),
        ("SELECT a FROM n GROUP BY a WITH TOTALS", "error: hint: write GROUP BY ROLLUP"),
        ("SELECT a FROM n GROUP BY 1 WITH ROLLUP", "error: hint: write GROUP BY ROLLUP"),
        ("SELECT a FROM n GROUP BY a GROUPING SETS ((a), ())", "error: hint: write GROUP BY ROLLUP"),
        ("SELECT * ILIKE 'a' FROM n", "error: * ILIKE is not supported"),
        ("SELECT COALESCE(sum(a), 0) FILTER (WHERE a > 1) FROM n", "error: right after the aggregate"),
        ("SELECT abs(a) OVER () FROM n", "error: right after the aggregate"),
        ("SELECT abs(sum(a) FILTER (WHERE a > 1) OVER ()) FROM n", "12 12 12"),
    ])
    .await;
}

#[tokio::test]
async fn patterns_match_the_whole_text() {
    check(&[(
        "SELECT 'abc' SIMILAR TO 'b', 'abc' SIMILAR TO 'a(b|x)c', 'a.c' SIMILAR TO 'abc' FROM (SELECT 1)",
        "false,true,false",
    )])
    .await;
}

/// Scripts know the columns of their results.
#[tokio::test]
async fn columns_keep_their_names() {
    let ctx = session().await;
    for (sql, names) in [
        (
            "SELECT max(CAST(a AS VARCHAR)), (a + d) * 2 FROM n GROUP BY (a + d) * 2",
            "max(n.a)|n.a + n.d * Int64(2)",
        ),
        ("SELECT a, d + 1 FROM n JOIN p USING (a)", "a|n.d + Int64(1)"),
        ("SELECT *, a FROM n", "a|d|a_1"),
        ("SELECT a AS x, d AS x, d AS x FROM n", "x|x_1|x_2"),
        ("SELECT max(CAST(a AS VARCHAR)), max(a) FROM n", "max(CAST(n.a AS Utf8View))|max(n.a)"),
    ] {
        let copy = format!("CREATE VIEW named AS {sql}");
        assert_eq!(rows(&ctx, &copy).await, "", "{sql}");
        let view = ctx.table("named").await.unwrap();
        let actual: Vec<&str> = view.schema().fields().iter().map(|field| field.name().as_str()).collect();
        assert_eq!(actual.join("|"), names, "{sql}");
        rows(&ctx, "DROP VIEW named").await;
    }
}

#[tokio::test]
async fn a_merged_column_without_a_side_is_refused() {
    let ctx = session().await;
    for sql in [
        "SELECT * FROM p NATURAL LEFT JOIN q",
        "SELECT * FROM p JOIN q ON p.b = q.c FULL JOIN (SELECT a AS c FROM n) n USING (c)",
    ] {
        let error = rows(&ctx, sql).await;
        assert!(error.contains("\nhint: write ON x.id = y.id"), "{sql}: {error}");
    }
}
