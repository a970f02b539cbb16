//! Wrong results that DataFusion has mended since our version. The numbers are those of its issues and pull requests.

use crate::sql::{check, rows, session};

#[tokio::test]
async fn what_our_rules_repair() {
    check(&[
        // #24686
        ("SELECT a + 1 AS a FROM (SELECT a + 1 AS a FROM (SELECT 1 AS a))", "3"),
        ("SELECT a + 1 AS a FROM (SELECT a + 1 AS a FROM (SELECT a + 1 + 1 AS a FROM (SELECT a + 0 AS a FROM n)))", "13 5 7"),
        ("SELECT b AS a, a AS b FROM (SELECT b AS a, a AS b FROM (SELECT a + 0 AS a, d AS b FROM n))", "1,2 3,4 9,9"),
        // #25445
        ("SELECT a, r['f'] FROM (SELECT -a AS a, r FROM (SELECT a, {f: d} AS r FROM n LIMIT 9) t WHERE a = 3) u", "-3,4"),
        // #25122, #25389
        ("SELECT r.f FROM (SELECT CASE WHEN a > 1 THEN r END AS r FROM (VALUES (1, {f: 1}), (2, {f: 2})) t(a, r)) u", "- 2"),
        ("SELECT array_append(CASE WHEN a > 1 THEN l END, 3) FROM (VALUES (1, [1]), (2, [2])) t(a, l)", "[2, 3] [3]"),
        // #26400
        ("SELECT a, sum(c) OVER (w ORDER BY c) FROM q WHERE c > 0 WINDOW w AS (PARTITION BY a)", "1,2 3,4 4,4"),
        ("SELECT count(*) OVER v FROM n WINDOW w AS (PARTITION BY a), v AS (w ORDER BY d)", "1 1 1"),
        ("SELECT count(*) OVER (typo ORDER BY a) FROM n", "error: typo"),
        // #25140, #26995
        ("SELECT extract(year FROM x) < 9999, extract(year FROM x) BETWEEN 1 AND 2020 FROM (VALUES (TIMESTAMP '2020-01-01')) t(x)", "true,true"),
        ("SELECT count(*) < 2000 FROM range(10000) WHERE floor(random() * 10) = 5", "true"),
        // #24380, #25138
        ("SELECT s ~ '.*', regexp_like(s, '.*') FROM p WHERE a = 2", "-,- true,true"),
        ("SELECT power(x, log(x, y)) FROM (VALUES (1e0, 5e0)) t(x, y)", "1.0"),
        // #26445
        ("SELECT x, max(k) m FROM (VALUES (1, 1e0), (2, 'NaN'::double), (3, 'NaN'::double)) t(k, x) GROUP BY x ORDER BY m DESC LIMIT 2", "1.0,1 NaN,3"),
        // #26150
        ("SELECT count(*) FROM (SELECT a, max(b) m FROM (VALUES (1.1e0, 1), (1.2e0, 2)) z(a, b) GROUP BY a) t GROUP BY CAST(a AS INT), m", "1 1"),
        // #26440
        ("SELECT array_agg(d ORDER BY a), array_agg(DISTINCT a ORDER BY a DESC) FROM n", "[2, 4, 9],[9, 3, 1]"),
        // #25416
        ("SELECT count(*) FROM (SELECT random() < 0.5 AS k FROM range(1000) GROUP BY 1) WHERE k", "1"),
        // #25964
        ("SELECT nvl(x, 0), ifnull(x, 0) FROM (VALUES ('12345678901234567.89'::decimal(20, 2))) t(x)", "12345678901234567.89,12345678901234567.89"),
        // #24953, #24997
        ("SELECT round(corr(x + 1e9, y + 1e9), 3) FROM (VALUES (0, 1, 2), (0, 2, 4), (0, 3, 7)) t(k, x, y) GROUP BY k", "0.993"),
        ("SELECT count(a ORDER BY d), avg(a ORDER BY d) FROM n GROUP BY d > 0", "3,4.333333333333333"),
    ])
    .await;
}

#[tokio::test]
async fn functions_and_aggregates_are_right_in_every_form() {
    check(&[
        ("SELECT to_char(DATE '2024-01-02', f) FROM (VALUES ('%Y'), ('%m')) t(f)", "01 2024"),
        ("SELECT date_trunc('millisecond', TIMESTAMP '1969-12-31 23:59:59.9995')", "1969-12-31T23:59:59.999"),
        ("SELECT date_trunc('day', NULL), to_char(NULL::date, '%Y')", "-,-"),
        ("SELECT x FROM (SELECT a::double AS x FROM n ORDER BY x LIMIT 9) ORDER BY log(0.5, x) LIMIT 1", "9.0"),
        ("SELECT regr_count(DISTINCT a, b), regr_count(a, b), regr_avgx(DISTINCT a, b) FROM p", "4,5,1.25"),
        ("SELECT a, regr_count(DISTINCT a, b), bit_xor(DISTINCT b), count(DISTINCT s) FROM p WHERE a = 3 GROUP BY a", "3,1,4,1"),
        ("SELECT round(corr(DISTINCT x, y), 3) FROM (VALUES (1, 2), (1, 2), (2, 4), (3, 7)) t(x, y)", "0.993"),
        ("SELECT corr(DISTINCT a, d), regr_count(DISTINCT a, d) FROM e", "-,0"),
        ("SELECT k, bit_xor(x) OVER (ORDER BY k ROWS 1 PRECEDING) FROM (VALUES (1, 5), (2, NULL), (3, NULL)) t(k, x)", "1,5 2,5 3,-"),
        ("SELECT DISTINCT ON (a) a, d FROM n ORDER BY a, a DESC", "1,2 3,4 9,9"),
        ("SELECT first_value(d ORDER BY a DESC, a, d), array_agg(d ORDER BY a, a * 1) FROM n", "9,[2, 4, 9]"),
    ])
    .await;
}

#[tokio::test]
async fn what_parquet_files_say_of_their_bounds_is_not_misread() {
    let directory = tempfile::tempdir().unwrap();
    let root = directory.path().display();
    let ctx = session().await;
    let write = async |values: &str, file: &str| {
        let said = rows(
            &ctx,
            &format!("COPY (SELECT * FROM (VALUES {values}) t(a) ORDER BY a) TO '{root}/{file}.parquet'"),
        )
        .await;
        assert!(!said.starts_with("error"), "{said}");
    };

    // #26280
    for first in [1, 3, 5] {
        write(&format!("({first}), ({first} + 1), (NULL)"), &format!("sorted/{first}")).await;
    }
    assert_eq!(
        rows(&ctx, &format!("SELECT a FROM '{root}/sorted/' ORDER BY a LIMIT 6")).await,
        "1 2 3 4 5 6"
    );

    // #25227
    write("('2'), ('10'), ('100')", "texts").await;
    assert_eq!(
        rows(&ctx, &format!("SELECT min(a::int), max(a::int) FROM '{root}/texts.parquet'")).await,
        "2,100"
    );

    // #26452
    write("(TIMESTAMP '2020-01-01 23:00:00'), (TIMESTAMP '2020-01-02 01:00:00'), (TIMESTAMP '2020-01-02 23:30:00')", "times").await;
    assert_eq!(
        rows(&ctx, &format!("SELECT count(*) FROM '{root}/times.parquet' WHERE a::time < TIME '02:00:00'"))
            .await,
        "1"
    );
}

#[tokio::test]
async fn what_needs_no_repair() {
    check(&[
        ("SELECT 'abc' SIMILAR TO 'a%', 'abc' SIMILAR TO 'b', 'abc' SIMILAR TO 'a_c', 'abc' SIMILAR TO 'a.c'", "true,false,true,false"), // #23188
        ("SELECT a, (a ^ d) ^ a FROM (SELECT p.a, 1 AS d FROM p WHERE b = 3) t", "-,-"), // #24248
        ("SELECT a, b, count(*) FROM (SELECT * FROM p ORDER BY a, b LIMIT 20) t GROUP BY ROLLUP (a, b)", "-,-,1 -,-,7 -,3,1 1,-,1 1,1,1 2,-,1 2,-,2 2,0,1 3,-,2 3,4,2 5,-,1 5,0,1"), // #24422
        ("SELECT (SELECT 1 FROM e) IS NULL, coalesce((SELECT 1 FROM e), 7)", "true,7"), // #24516
        ("SELECT a FROM n WHERE (SELECT 1 FROM e) IS NULL", "1 3 9"), // #24516
        ("SELECT DISTINCT a FROM p ORDER BY a NULLS FIRST LIMIT 3", "- 1 2"), // #24932
        ("SELECT DISTINCT b FROM p ORDER BY b DESC NULLS LAST LIMIT 3", "1 3 4"), // #24932
        ("SELECT a, a IN (1, 2, 7, 8) AND a IN (3, 4, 5, 6), a * 0, a & 0 FROM q", "-,-,-,- 1,false,0,0 3,false,0,0 3,false,0,0 4,false,0,0"), // #24258
        ("SELECT * FROM (SELECT a FROM n ORDER BY a LIMIT 2 OFFSET 1) t ORDER BY a DESC LIMIT 2", "3 9"), // #24958
        ("SELECT b, CASE WHEN b <> 0 THEN 8 / b > 2 ELSE false END FROM p", "-,false 0,false 0,false 1,true 3,false 4,false 4,false"), // #25143
        ("SELECT a FROM n WHERE 7 NOT IN (SELECT a FROM q)", ""), // #25348
        ("SELECT a, d FROM n WHERE d NOT IN (SELECT c FROM q WHERE q.a > n.a)", "9,9"), // #25339
        ("SELECT a FROM p WHERE (a IN (SELECT a FROM q)) IS NULL", "- 2 2 5"), // #25560
        ("SELECT a FROM n WHERE EXISTS (SELECT 1 FROM p LEFT JOIN (SELECT * FROM q WHERE q.a = n.a) t ON p.a = t.a WHERE t.a IS NULL AND p.a = 1)", "3 9"), // #25764
        ("SELECT a, (SELECT count(*) FROM p LEFT JOIN (SELECT * FROM q WHERE q.a = n.a) t ON p.a = t.a) FROM n", "1,7 3,9 9,7"), // #25764
        ("SELECT a FROM n WHERE EXISTS (SELECT 1 FROM q WHERE q.a = n.a LIMIT 5 OFFSET 1)", "3"), // #25284
        ("SELECT a FROM n WHERE EXISTS (SELECT 1 FROM (SELECT row_number() OVER (ORDER BY c) AS r FROM q WHERE q.a = n.a) t WHERE r = 2)", "3"), // #25838
        ("SELECT a FROM n WHERE EXISTS (SELECT c FROM q WHERE q.a = n.a EXCEPT SELECT 2)", "3"), // #25838
        ("SELECT x % 1 FROM (VALUES (CAST(1.25 AS DECIMAL(5, 2)))) t(x)", "0.25"), // #25961
        ("SELECT array_agg(a ORDER BY d, d DESC), first_value(a ORDER BY d DESC, d) FROM n", "[1, 3, 9],9"), // #25400
        ("SELECT a & -a, a | -a FROM n", "1,-1 1,-1 1,-1"), // #24668
        ("SELECT a FROM n WHERE a IN (CASE WHEN d > 3 THEN a ELSE 0 END, 20, 21, 22)", "3 9"), // #26083
        ("SELECT DISTINCT a FROM (SELECT a, unnest([1, 2]) AS u FROM (SELECT a FROM q GROUP BY a) t) v", "- 1 3 4"), // #25892
        ("SELECT * FROM (SELECT a, d FROM n ORDER BY a DESC LIMIT 2) t ORDER BY d LIMIT 1", "3,4"), // #25408
        ("SELECT d FROM (SELECT d FROM n ORDER BY a DESC LIMIT 2) t ORDER BY d", "4 9"), // #26763
        ("SELECT b FROM (SELECT b FROM p ORDER BY a DESC NULLS LAST, s LIMIT 2 OFFSET 1) t ORDER BY b", "4 4"), // #26763
        ("SELECT a FROM n WHERE EXISTS (SELECT count(*) FROM q WHERE q.a = n.a)", "1 3 9"), // #25391
        ("SELECT a FROM n WHERE NOT EXISTS (SELECT count(*) FROM q WHERE q.a = n.a HAVING count(*) = 0)", "1 3"), // #25391
        ("SELECT count(n.d), count(*) FROM p LEFT JOIN n ON p.a = n.a", "3,7"), // #25861
        ("SELECT a, (SELECT sum(k) FROM (SELECT count(*) AS k FROM q WHERE q.a = n.a) t) FROM n", "1,1 3,2 9,0"), // #26544
        ("SELECT a, (SELECT count(*) FROM (SELECT max(c) AS k FROM q WHERE q.a = n.a) t) FROM n", "1,1 3,1 9,1"), // #26544
        ("SELECT sum(DISTINCT a + 1), sum(DISTINCT a + 2), sum(a + 1) FILTER (WHERE b > 0), sum(a + 2) FILTER (WHERE b > 0) FROM p", "15,19,10,13"), // #25966
        ("SELECT a, d FROM n WHERE false UNION ALL SELECT d, a FROM n", "2,1 4,3 9,9"), // #26557
        ("SELECT a FROM (SELECT a, d FROM n WHERE false UNION ALL SELECT d, a FROM n) t WHERE d > 2", "4 9"), // #26557
        ("SELECT n.a, t.c FROM n LEFT JOIN (SELECT * FROM q WHERE c = 4) t ON n.a = t.a ORDER BY t.c NULLS LAST, n.a LIMIT 1", "3,4"), // #26459
        ("SELECT a FROM n WHERE EXISTS (SELECT 1 FROM (SELECT * FROM q WHERE q.a = n.a) t WHERE t.c = n.d)", "1 3"), // #26551
        ("SELECT * FROM (SELECT 2 AS k, a FROM n UNION ALL SELECT 1, a FROM q) t ORDER BY k, a DESC NULLS LAST LIMIT 2", "1,3 1,4"), // #26455
        ("SELECT count(*) FROM (SELECT a, c FROM (SELECT a, count(*) AS c FROM q GROUP BY ROLLUP (a)) t GROUP BY a, c) u", "5"), // #26220
        ("SELECT DISTINCT t.a FROM n LEFT JOIN (SELECT a FROM e GROUP BY a) t ON n.a = t.a", "-"), // #26220
        ("SELECT p.a, count(*) OVER (ORDER BY t.a) FROM p JOIN (SELECT a FROM q GROUP BY a) t ON p.a = t.a", "1,1 3,3 3,3"), // #26721
        ("SELECT a, count(*) OVER (ORDER BY a) FROM (SELECT a, unnest([1, 2]) AS u FROM (SELECT a FROM n GROUP BY a) t) v", "1,2 1,2 3,4 3,4 9,6 9,6"), // #26721
        ("SELECT a, count(*) OVER (ORDER BY a NULLS LAST) FROM (SELECT a FROM q GROUP BY ROLLUP (a)) t", "-,5 -,5 1,1 3,2 4,3"), // #26721
        ("SELECT i, count(*) OVER (ORDER BY l) FROM (VALUES (1, [1, NULL]), (2, [1, NULL]), (3, [1, 2]), (4, [NULL]), (5, [NULL])) t(i, l)", "1,3 2,3 3,1 4,5 5,5"), // #26067
        ("SELECT a FROM n WHERE 0 IN (SELECT count(*) FROM q WHERE q.a = n.a)", "9"), // #26677
        ("SELECT a FROM n WHERE d NOT IN (SELECT max(c) FROM q WHERE q.a = n.a)", ""), // #26677
        ("WITH RECURSIVE r(k) AS (SELECT 0 UNION ALL (SELECT n.a FROM n, r WHERE n.a > r.k ORDER BY n.a LIMIT 1)) SELECT * FROM r", "0 1 3 9"), // #26670
        ("WITH RECURSIVE r(k) AS (SELECT 1 UNION ALL SELECT n.d + 1 FROM r JOIN n ON n.a = r.k) SELECT * FROM r", "1 3 5"), // #26669
        ("SELECT a FROM n WHERE EXISTS (SELECT 1 FROM (SELECT c FROM q WHERE q.a = n.a ORDER BY c NULLS FIRST LIMIT 1) t WHERE c = 4)", ""), // #26640
        ("SELECT a FROM n WHERE EXISTS (SELECT count(*) FROM (SELECT c FROM q WHERE q.a = n.a LIMIT 1) t HAVING count(*) > 1)", ""), // #26640
        ("SELECT a FROM n WHERE a >= ALL (SELECT a FROM n)", "9"), // #25273
        ("SELECT DISTINCT CAST(a AS INT) FROM (SELECT a FROM (VALUES (1.1e0), (1.2e0)) z(a) GROUP BY a) t", "1"), // #26150
        ("SELECT a, d FROM n WHERE (a, d) NOT IN (SELECT a, c FROM q)", "9,9"), // #19857
        ("SELECT i, lead(x) IGNORE NULLS OVER (ORDER BY i) FROM (VALUES (1, 1), (2, NULL), (3, NULL), (4, 4)) t(i, x) ORDER BY i LIMIT 1", "1,4"), // #25472
        ("SELECT x.r['f'], y.r['f'] FROM (VALUES (1, named_struct('f', 7)), (2, named_struct('f', 8))) x(a, r) JOIN (VALUES (1, named_struct('f', 5)), (2, named_struct('f', 6))) y(a, r) ON x.a < y.a", "7,6"), // #24242
        ("SELECT a, r['f'] FROM (SELECT a, r FROM (VALUES (1, named_struct('f', 7))) x(a, r) UNION ALL SELECT -a, r FROM (VALUES (2, named_struct('f', 8))) y(a, r)) u WHERE r['f'] > 0", "-2,8 1,7"), // #26421
        ("SELECT a + 1 AS a FROM (SELECT a + 1 AS a FROM (SELECT a + 1 AS a FROM n) x) y", "12 4 6"), // #24686
        ("SELECT count(DISTINCT k), min(k) FROM (SELECT CAST(NULL AS INT) AS k FROM n) t", "0,-"), // #26385
        ("SELECT x, count(*) OVER (ORDER BY x RANGE BETWEEN 1 PRECEDING AND CURRENT ROW) FROM (SELECT 1 AS x UNION ALL SELECT 2.5e0) t", "1.0,1 2.5,1"), // #27139
        ("SELECT sum(b) FROM (SELECT b FROM p ORDER BY a DESC NULLS LAST LIMIT 3 OFFSET 1) t WHERE b > 0", "8"), // #26763
        ("SELECT x FROM (SELECT a > c AS x FROM (SELECT a, 2 AS c FROM q ORDER BY a NULLS FIRST LIMIT 9) t) u ORDER BY x NULLS LAST LIMIT 1", "false"), // #24206
    ])
    .await;
}
