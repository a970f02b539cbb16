-- Wrong results that DataFusion has had. The numbers are those of its issues and pull requests.
CREATE TEMPORARY VIEW p AS SELECT * FROM VALUES (1, 1, 'x'), (2, 0, 'y'), (2, NULL, NULL), (NULL, 3, 'x'), (3, 4, 'z'), (3, 4, 'z'), (5, 0, '') t(a, b, s);
CREATE TEMPORARY VIEW q AS SELECT * FROM VALUES (1, 2), (3, NULL), (3, 4), (4, 4), (NULL, 0) t(a, c);
CREATE TEMPORARY VIEW n AS SELECT * FROM VALUES (1, 2), (3, 4), (9, 9) t(a, d);
CREATE TEMPORARY VIEW e AS SELECT * FROM n WHERE a > 99;

-- What our rules repair.
-- #24686
SELECT a + 1 AS a FROM (SELECT a + 1 AS a FROM (SELECT 1 AS a));
SELECT a + 1 AS a FROM (SELECT a + 1 AS a FROM (SELECT a + 1 + 1 AS a FROM (SELECT a + 0 AS a FROM n)));
SELECT b AS a, a AS b FROM (SELECT b AS a, a AS b FROM (SELECT a + 0 AS a, d AS b FROM n));
-- #25445
SELECT a, r['f'] FROM (SELECT -a AS a, r FROM (SELECT a, named_struct('f', d) AS r FROM n LIMIT 9) t WHERE a = 3) u;
-- #25122, #25389
SELECT r.f FROM (SELECT CASE WHEN a > 1 THEN r END AS r FROM (VALUES (1, named_struct('f', 1)), (2, named_struct('f', 2))) t(a, r)) u;
SELECT array_append(CASE WHEN a > 1 THEN l END, 3) FROM (VALUES (1, array(1)), (2, array(2))) t(a, l);
-- #25140, #26995
SELECT extract(year FROM x) < 9999, extract(year FROM x) BETWEEN 1 AND 2020 FROM (VALUES (TIMESTAMP '2020-01-01')) t(x);
SELECT count(*) < 2000 FROM range(10000) WHERE floor(rand() * 10) = 5;
-- #24380, #25138
SELECT s RLIKE '.*', regexp_like(s, '.*') FROM p WHERE a = 2;
SELECT power(x, log(x, y)) FROM (VALUES (1e0, 5e0)) t(x, y);
-- #26445
SELECT x, max(k) m FROM (VALUES (1, 1e0), (2, 'NaN'::double), (3, 'NaN'::double)) t(k, x) GROUP BY x ORDER BY m DESC LIMIT 2;
-- #26150
SELECT count(*) FROM (SELECT a, max(b) m FROM (VALUES (1.1e0, 1), (1.2e0, 2)) z(a, b) GROUP BY a) t GROUP BY CAST(a AS INT), m;
-- #25416
SELECT count(*) FROM (SELECT rand() < 0.5 AS k FROM range(1000) GROUP BY 1) WHERE k;
-- #25964
SELECT nvl(x, 0), ifnull(x, 0) FROM (VALUES ('12345678901234567.89'::decimal(20, 2))) t(x);
-- #24953, #24997
SELECT round(corr(x + 1e9, y + 1e9), 3) FROM (VALUES (0, 1, 2), (0, 2, 4), (0, 3, 7)) t(k, x, y) GROUP BY k;

-- Functions and aggregates are right in every form.
SELECT date_trunc('millisecond', TIMESTAMP '1969-12-31 23:59:59.9995');
SELECT date_trunc('day', NULL), to_char(NULL::date, '%Y');
SELECT x FROM (SELECT a::double AS x FROM n ORDER BY x LIMIT 9) ORDER BY log(0.5, x) LIMIT 1;
SELECT regr_count(DISTINCT a, b), regr_count(a, b), regr_avgx(DISTINCT a, b) FROM p;
SELECT a, regr_count(DISTINCT a, b), bit_xor(DISTINCT b), count(DISTINCT s) FROM p WHERE a = 3 GROUP BY a;
SELECT round(corr(DISTINCT x, y), 3) FROM (VALUES (1, 2), (1, 2), (2, 4), (3, 7)) t(x, y);
SELECT corr(DISTINCT a, d), regr_count(DISTINCT a, d) FROM e;
SELECT k, bit_xor(x) OVER (ORDER BY k ROWS 1 PRECEDING) FROM (VALUES (1, 5), (2, NULL), (3, NULL)) t(k, x);

-- What needs no repair.
-- #24248
SELECT a, (a ^ d) ^ a FROM (SELECT p.a, 1 AS d FROM p WHERE b = 3) t;
-- #24422
SELECT a, b, count(*) FROM (SELECT * FROM p ORDER BY a, b LIMIT 20) t GROUP BY ROLLUP (a, b);
-- #24516
SELECT (SELECT 1 FROM e) IS NULL, coalesce((SELECT 1 FROM e), 7);
-- #24516
SELECT a FROM n WHERE (SELECT 1 FROM e) IS NULL;
-- #24932
SELECT DISTINCT a FROM p ORDER BY a NULLS FIRST LIMIT 3;
-- #24932
SELECT DISTINCT b FROM p ORDER BY b DESC NULLS LAST LIMIT 3;
-- #24258
SELECT a, a IN (1, 2, 7, 8) AND a IN (3, 4, 5, 6), a * 0, a & 0 FROM q;
-- #24958
SELECT * FROM (SELECT a FROM n ORDER BY a LIMIT 2 OFFSET 1) t ORDER BY a DESC LIMIT 2;
-- #25143
SELECT b, CASE WHEN b <> 0 THEN 8 div b > 2 ELSE false END FROM p;
-- #25348
SELECT a FROM n WHERE 7 NOT IN (SELECT a FROM q);
-- #25339
SELECT a, d FROM n WHERE d NOT IN (SELECT c FROM q WHERE q.a > n.a);
-- #25560
SELECT a FROM p WHERE (a IN (SELECT a FROM q)) IS NULL;
-- #25284
SELECT a FROM n WHERE EXISTS (SELECT 1 FROM q WHERE q.a = n.a LIMIT 5 OFFSET 1);
-- #25838
SELECT a FROM n WHERE EXISTS (SELECT 1 FROM (SELECT row_number() OVER (ORDER BY c) AS r FROM q WHERE q.a = n.a) t WHERE r = 2);
-- #25838
SELECT a FROM n WHERE EXISTS (SELECT c FROM q WHERE q.a = n.a EXCEPT SELECT 2);
-- #25961
SELECT x % 1 FROM (VALUES (CAST(1.25 AS DECIMAL(5, 2)))) t(x);
-- #24668
SELECT a & -a, a | -a FROM n;
-- #26083
SELECT a FROM n WHERE a IN (CASE WHEN d > 3 THEN a ELSE 0 END, 20, 21, 22);
-- #25892
SELECT DISTINCT a FROM (SELECT a, explode(array(1, 2)) AS u FROM (SELECT a FROM q GROUP BY a) t) v;
-- #25408
SELECT * FROM (SELECT a, d FROM n ORDER BY a DESC LIMIT 2) t ORDER BY d LIMIT 1;
-- #26763
SELECT d FROM (SELECT d FROM n ORDER BY a DESC LIMIT 2) t ORDER BY d;
-- #26763
SELECT b FROM (SELECT b FROM p ORDER BY a DESC NULLS LAST, s LIMIT 2 OFFSET 1) t ORDER BY b;
-- #25391
SELECT a FROM n WHERE EXISTS (SELECT count(*) FROM q WHERE q.a = n.a);
-- #25391
SELECT a FROM n WHERE NOT EXISTS (SELECT count(*) FROM q WHERE q.a = n.a HAVING count(*) = 0);
-- #25861
SELECT count(n.d), count(*) FROM p LEFT JOIN n ON p.a = n.a;
-- #26544
SELECT a, (SELECT sum(k) FROM (SELECT count(*) AS k FROM q WHERE q.a = n.a) t) FROM n;
-- #25966
SELECT sum(DISTINCT a + 1), sum(DISTINCT a + 2), sum(a + 1) FILTER (WHERE b > 0), sum(a + 2) FILTER (WHERE b > 0) FROM p;
-- #26557
SELECT a, d FROM n WHERE false UNION ALL SELECT d, a FROM n;
-- #26557
SELECT a FROM (SELECT a, d FROM n WHERE false UNION ALL SELECT d, a FROM n) t WHERE d > 2;
-- #26459
SELECT n.a, t.c FROM n LEFT JOIN (SELECT * FROM q WHERE c = 4) t ON n.a = t.a ORDER BY t.c NULLS LAST, n.a LIMIT 1;
-- #26551
SELECT a FROM n WHERE EXISTS (SELECT 1 FROM (SELECT * FROM q WHERE q.a = n.a) t WHERE t.c = n.d);
-- #26455
SELECT * FROM (SELECT 2 AS k, a FROM n UNION ALL SELECT 1, a FROM q) t ORDER BY k, a DESC NULLS LAST LIMIT 2;
-- #26220
SELECT count(*) FROM (SELECT a, c FROM (SELECT a, count(*) AS c FROM q GROUP BY ROLLUP (a)) t GROUP BY a, c) u;
-- #26220
SELECT DISTINCT t.a FROM n LEFT JOIN (SELECT a FROM e GROUP BY a) t ON n.a = t.a;
-- #26721
SELECT p.a, count(*) OVER (ORDER BY t.a) FROM p JOIN (SELECT a FROM q GROUP BY a) t ON p.a = t.a;
-- #26721
SELECT a, count(*) OVER (ORDER BY a) FROM (SELECT a, explode(array(1, 2)) AS u FROM (SELECT a FROM n GROUP BY a) t) v;
-- #26721
SELECT a, count(*) OVER (ORDER BY a NULLS LAST) FROM (SELECT a FROM q GROUP BY ROLLUP (a)) t;
-- #26067
SELECT i, count(*) OVER (ORDER BY l) FROM (VALUES (1, array(1, NULL)), (2, array(1, NULL)), (3, array(1, 2)), (4, array(NULL)), (5, array(NULL))) t(i, l);
-- #26677
SELECT a FROM n WHERE 0 IN (SELECT count(*) FROM q WHERE q.a = n.a);
-- #26677
SELECT a FROM n WHERE d NOT IN (SELECT max(c) FROM q WHERE q.a = n.a);
-- #26669
WITH RECURSIVE r(k) AS (SELECT 1 UNION ALL SELECT n.d + 1 FROM r JOIN n ON n.a = r.k) SELECT * FROM r;
-- #26640
SELECT a FROM n WHERE EXISTS (SELECT 1 FROM (SELECT c FROM q WHERE q.a = n.a ORDER BY c NULLS FIRST LIMIT 1) t WHERE c = 4);
-- #26640
SELECT a FROM n WHERE EXISTS (SELECT count(*) FROM (SELECT c FROM q WHERE q.a = n.a LIMIT 1) t HAVING count(*) > 1);
-- #26150
SELECT DISTINCT CAST(a AS INT) FROM (SELECT a FROM (VALUES (1.1e0), (1.2e0)) z(a) GROUP BY a) t;
-- #19857
SELECT a, d FROM n WHERE (a, d) NOT IN (SELECT a, c FROM q);
-- #25472
SELECT i, lead(x) IGNORE NULLS OVER (ORDER BY i) FROM (VALUES (1, 1), (2, NULL), (3, NULL), (4, 4)) t(i, x) ORDER BY i LIMIT 1;
-- #24242
SELECT x.r['f'], y.r['f'] FROM (VALUES (1, named_struct('f', 7)), (2, named_struct('f', 8))) x(a, r) JOIN (VALUES (1, named_struct('f', 5)), (2, named_struct('f', 6))) y(a, r) ON x.a < y.a;
-- #26421
SELECT a, r['f'] FROM (SELECT a, r FROM (VALUES (1, named_struct('f', 7))) x(a, r) UNION ALL SELECT -a, r FROM (VALUES (2, named_struct('f', 8))) y(a, r)) u WHERE r['f'] > 0;
-- #24686
SELECT a + 1 AS a FROM (SELECT a + 1 AS a FROM (SELECT a + 1 AS a FROM n) x) y;
-- #26385
SELECT count(DISTINCT k), min(k) FROM (SELECT CAST(NULL AS INT) AS k FROM n) t;
-- #26763
SELECT sum(b) FROM (SELECT b FROM p ORDER BY a DESC NULLS LAST LIMIT 3 OFFSET 1) t WHERE b > 0;
-- #24206
SELECT x FROM (SELECT a > c AS x FROM (SELECT a, 2 AS c FROM q ORDER BY a NULLS FIRST LIMIT 9) t) u ORDER BY x NULLS LAST LIMIT 1;
