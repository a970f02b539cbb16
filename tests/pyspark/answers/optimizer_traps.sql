-- Queries whose rows DataFusion's own rules would change.
CREATE TEMPORARY VIEW p AS SELECT * FROM VALUES (1, 1, 'x'), (2, 0, 'y'), (2, NULL, NULL), (NULL, 3, 'x'), (3, 4, 'z'), (3, 4, 'z'), (5, 0, '') t(a, b, s);
CREATE TEMPORARY VIEW q AS SELECT * FROM VALUES (1, 2), (3, NULL), (3, 4), (4, 4), (NULL, 0) t(a, c);
CREATE TEMPORARY VIEW n AS SELECT * FROM VALUES (1, 2), (3, 4), (9, 9) t(a, d);
CREATE TEMPORARY VIEW e AS SELECT * FROM n WHERE a > 99;

-- Sets with all count how often a row is there.
SELECT a FROM p EXCEPT ALL SELECT a FROM q;
SELECT a FROM p INTERSECT ALL SELECT a FROM q;
SELECT a, b FROM p INTERSECT ALL SELECT a, c FROM q;
SELECT a, b FROM p EXCEPT ALL SELECT a, c FROM q;
SELECT a FROM p EXCEPT SELECT a FROM q;
SELECT DISTINCT a FROM p EXCEPT ALL SELECT a FROM q;
SELECT a + 1 AS x FROM p EXCEPT ALL SELECT a + 1 AS x FROM q;
SELECT a FROM p EXCEPT ALL SELECT CAST(a AS DOUBLE) FROM q;
SELECT a FROM p EXCEPT ALL (SELECT a FROM q INTERSECT ALL SELECT a FROM n);
(SELECT a FROM p EXCEPT ALL SELECT a FROM q) UNION ALL SELECT a FROM e;
SELECT a FROM p EXCEPT ALL SELECT a FROM q ORDER BY a LIMIT 2;
WITH x AS (SELECT a FROM p EXCEPT ALL SELECT a FROM e) SELECT count(*) FROM x;
SELECT count(*) FROM p WHERE a IN (SELECT a FROM p INTERSECT ALL SELECT a FROM q);

-- Integers do not wrap around.
SELECT 9223372036854775807 + 1;
SELECT CAST(d AS DATE) - DATE '2024-01-01' FROM (VALUES ('2024-03-01')) AS t(d);
SELECT sum(a), sum(a + 1), sum(b) OVER () FROM p GROUP BY b;
SELECT b, sum(a), sum(a + 1), sum(DISTINCT a) FROM p GROUP BY b;
SELECT sum(a) OVER (ORDER BY a NULLS LAST, b ROWS 1 PRECEDING) FROM p;
SELECT sum(x) FROM VALUES (4611686018427387904, 1), (4611686018427387904, 1), (4611686018427387904, 2) t(x, k);
SELECT k, sum(x) FROM VALUES (4611686018427387904, 1), (4611686018427387904, 1), (4611686018427387904, 2) t(x, k) GROUP BY k;
SELECT k, sum(x - 4611686018427387904), count(*) FROM VALUES (4611686018427387904, 1), (4611686018427387904, 1), (4611686018427387904, 2) t(x, k) GROUP BY k;
SELECT sum(x) OVER () FROM VALUES (4611686018427387904, 1), (4611686018427387904, 1), (4611686018427387904, 2) t(x, k);
SELECT sum(DISTINCT x + k) FROM VALUES (4611686018427387904, 1), (4611686018427387904, 1), (4611686018427387904, 2) t(x, k);
SELECT sum(CAST(x AS DECIMAL(38, 0))) FROM VALUES (4611686018427387904, 1), (4611686018427387904, 1), (4611686018427387904, 2) t(x, k);
SELECT x + x FROM VALUES (4611686018427387904, 1), (4611686018427387904, 1), (4611686018427387904, 2) t(x, k);
SELECT x * 4 FROM VALUES (4611686018427387904, 1), (4611686018427387904, 1), (4611686018427387904, 2) t(x, k);
SELECT x + 1 FROM VALUES (4611686018427387904, 1), (4611686018427387904, 1), (4611686018427387904, 2) t(x, k);

-- Sums of decimals with fewer digits are right or an error.
SELECT k, sum(x) AS s FROM (SELECT id % 2 AS k, IF(id >= 0, CAST('999' AS DECIMAL(37, 0)), NULL) AS x FROM range(5)) GROUP BY k;
SELECT k, sum(x) AS s FROM (SELECT id % 2 AS k, IF(id >= 0, CAST('9999999999999999999999999999999999999' AS DECIMAL(37, 0)), NULL) AS x FROM range(18)) GROUP BY k;
SELECT k, sum(x) AS s FROM (SELECT id % 2 AS k, IF(id >= 0, CAST('9999999999999999999999999999999999999' AS DECIMAL(37, 0)), NULL) AS x FROM range(70)) GROUP BY k;

-- Subqueries in conditions have three answers.
SELECT a, a IN (SELECT a FROM q) FROM p;
SELECT a, a NOT IN (SELECT a FROM n) FROM p;
SELECT a, a IN (SELECT a FROM e) FROM p WHERE b IS NULL OR b > 0;
SELECT a FROM p WHERE a NOT IN (SELECT a FROM n) OR b > 3;
SELECT a FROM p WHERE a NOT IN (SELECT a FROM q) OR b > 3;
SELECT a FROM p WHERE NOT (a IN (SELECT a FROM n) OR b > 3);
SELECT a FROM p WHERE (a IN (SELECT a FROM q)) IS NULL;
SELECT a FROM p WHERE CASE WHEN a NOT IN (SELECT a FROM q) THEN false ELSE true END;
SELECT a FROM p WHERE a NOT IN (SELECT a FROM n LIMIT 3) OR b > 3;
SELECT a FROM p WHERE a NOT IN (SELECT a FROM n GROUP BY a HAVING count(*) = 1);
SELECT count(*) FILTER (WHERE a IN (SELECT a FROM q)) FROM p;
SELECT sum(CASE WHEN a IN (SELECT a FROM q) THEN 1 ELSE 0 END) FROM p;
SELECT p.a, q.a FROM p LEFT JOIN q ON p.a = q.a AND p.a NOT IN (SELECT a FROM n);
SELECT p.a, q.a FROM p LEFT JOIN q ON p.a = q.a AND q.a IN (SELECT a FROM n WHERE a = 1);

-- Correlated subqueries may refer to anything around them.
SELECT a FROM p WHERE a NOT IN (SELECT a FROM q WHERE q.c = p.b);
SELECT a FROM p WHERE a IN (SELECT a FROM q WHERE q.c = p.b) OR b = 0;
SELECT a FROM p WHERE a NOT IN (SELECT a FROM q WHERE q.c > p.b) OR b = 0;
SELECT a, EXISTS (SELECT 1 FROM q WHERE q.a = p.a) FROM p;
SELECT a, (SELECT count(*) FROM q WHERE q.a > p.a) FROM p;
SELECT a, (SELECT max(k) FROM (SELECT a AS k FROM q WHERE q.c = p.b) r) FROM p;
SELECT a, (SELECT c FROM q WHERE q.a = p.a ORDER BY c NULLS LAST LIMIT 1) FROM p;
SELECT a FROM p WHERE EXISTS (SELECT count(*) FROM q WHERE q.a = p.a);
SELECT sum((SELECT count(*) FROM q WHERE q.a = p.a)) FROM p;
SELECT (SELECT count(*) AS a FROM q WHERE q.a = p.a) AS m FROM p;
SELECT (SELECT count(*) FROM q WHERE q.a = p.a) AS m, count(*) FROM p GROUP BY 1;
SELECT a, (SELECT c FROM q WHERE q.a = p.a) FROM p;
SELECT count(*) FROM p WHERE a IS NULL AND a = (SELECT max(q.a) FROM q WHERE q.a < p.a);
SELECT DISTINCT (SELECT count(*) IS NULL FROM q WHERE q.a = p.a) FROM p;
SELECT a FROM p WHERE EXISTS (SELECT 1 FROM q JOIN n ON q.a = n.a AND n.d > p.b);
SELECT a FROM p WHERE 1 < (SELECT count(*) FROM (SELECT a FROM q WHERE a = p.a UNION ALL SELECT a FROM n WHERE a = p.a) u);

-- What a condition keeps out is not computed.
SELECT a FROM p WHERE CASE WHEN b = 0 THEN true ELSE 10 div b > 2 END;
SELECT a, sum(60 div b) FILTER (WHERE b <> 0) FROM p GROUP BY a;
SELECT sum(CASE WHEN b <> 0 AND 10 div b > 2 THEN 1 END) FILTER (WHERE a <> 3) FROM p;
SELECT sum(60 div b) FILTER (WHERE b <> 0 AND 10 div b > 2) FROM p;
SELECT a FROM p WHERE b <> 0 AND 10 div b > 2;
SELECT a FROM p WHERE b = 0 OR 10 div b > 2;
SELECT a, b <> 0 AND 10 div b > 2 FROM p;
SELECT a, b = 0 OR 10 div b > 2 FROM p;
SELECT a FROM (SELECT * FROM p WHERE b <> 0) AS t WHERE 10 div b > 2;
SELECT a FROM p WHERE s = '' AND CAST(s AS INT) = 1;
SELECT v FROM (VALUES ('n', '5'), ('t', 'x')) AS t(k, v) WHERE k = 'n' AND CAST(v AS INT) > 4;
SELECT a FROM p WHERE b <> 0 AND CASE WHEN a IS NULL THEN 0 ELSE 10 div b END > 2;
SELECT a FROM p WHERE b <> 0 AND (a = 3 OR 10 div b > 2);
SELECT a, a < 5 AND (b = 0 OR 10 div b > 2) FROM p;
SELECT a, a > 4 OR (b <> 0 AND 10 div b > 3) FROM p;
SELECT 10 div b FROM p;

-- Conditions stay above totals.
SELECT c FROM (SELECT count(*) AS c FROM p WHERE a = 0) q WHERE CAST(NULL AS BIGINT) = 0 AND c = 0;
SELECT c FROM (SELECT count(*) AS c FROM p) q WHERE (SELECT max(a) FROM n) > 99;
SELECT c FROM (SELECT a, count(*) AS c FROM p GROUP BY ROLLUP (a)) q WHERE (SELECT max(a) FROM n) > 99;
SELECT a FROM p WHERE 'b' IN (SELECT 'a' FROM (SELECT count(*) FROM q) r);
SELECT a FROM p JOIN n USING (a) WHERE (CAST(NULL AS DOUBLE) = 0.0) IN (SELECT false FROM (SELECT count(*) FROM q) r);

-- A column that was unique before a join or an unnest is no key after it.
SELECT count(*) FROM (SELECT DISTINCT a FROM (SELECT a, explode(array(1, 2)) FROM (SELECT a FROM n GROUP BY a) u) e) d;
SELECT count(*) FROM (SELECT DISTINCT a FROM (SELECT a, c FROM (SELECT a FROM n GROUP BY a) u JOIN q USING (a) GROUP BY a, c) g) d;
SELECT count(*) FROM n LEFT JOIN (SELECT a, c FROM (SELECT a FROM n GROUP BY a) u JOIN q USING (a) GROUP BY a, c) g USING (a);
SELECT a, count(*) FROM (SELECT a, c FROM (SELECT a FROM n GROUP BY a) u JOIN q USING (a) GROUP BY a, c) g GROUP BY a;

-- A false key costs no group and no tie.
SELECT count(*) FROM (SELECT DISTINCT a, b FROM (SELECT a, explode(bs) AS b FROM (SELECT a, array_agg(c) AS bs FROM q WHERE a = 3 GROUP BY a)));
SELECT a, count(*) FROM (SELECT t.a, q.c FROM (SELECT a FROM n GROUP BY a) t JOIN q ON t.a = q.a GROUP BY t.a, q.c) GROUP BY a, c;
SELECT sum(a) OVER (ORDER BY a) AS s FROM (SELECT t.a, q.c FROM (SELECT a FROM n GROUP BY a) t JOIN q ON t.a = q.a GROUP BY t.a, q.c);

-- Casts that lose something are compared as they are.
SELECT x FROM (VALUES (CAST(19.25 AS DECIMAL(10, 2)))) t(x) WHERE CAST(x AS INT) = 19;
SELECT x FROM (VALUES (CAST(19.25 AS DECIMAL(10, 2)))) t(x) WHERE CAST(x AS INT) IN (19, 20, 21, 22);
SELECT x FROM (VALUES (CAST(19.25 AS DECIMAL(10, 2)))) t(x) WHERE CAST(x AS DECIMAL(10, 1)) < 19.3;
SELECT TRY_CAST(x AS SMALLINT) <> 5 FROM (VALUES (70000), (5), (6)) t(x);

-- Every aggregate moves.
SELECT a, bool_and(a < 9) OVER (ORDER BY a ROWS 1 PRECEDING) AS x, bool_or(a > 1) OVER (ORDER BY a ROWS 1 PRECEDING) AS y FROM n;
SELECT a, string_agg(d::STRING, '+') OVER (ORDER BY a ROWS 1 PRECEDING) AS x FROM n;
SELECT id, string_agg(id::STRING, '+') OVER (ORDER BY id DESC) AS x FROM range(3);
SELECT a, sum(x) OVER w AS s, avg(x) OVER w AS m, var_samp(x) OVER w AS v FROM (SELECT a, CASE a WHEN 1 THEN 'NaN'::DOUBLE ELSE a END AS x FROM n) WINDOW w AS (ORDER BY a ROWS 1 PRECEDING);
SELECT a, bool_and(a < 9) OVER (ORDER BY a ROWS BETWEEN 1 FOLLOWING AND 2 FOLLOWING) AS x FROM n;

-- Lateral subqueries refer to anything.
SELECT a, x FROM n, LATERAL (SELECT a + d AS x) l;
SELECT a, x FROM n CROSS JOIN LATERAL (SELECT max(c) AS x FROM q WHERE q.a <= n.a) l;
SELECT a, x FROM n LEFT JOIN LATERAL (SELECT c AS x FROM q WHERE q.a <= n.a ORDER BY c DESC NULLS LAST LIMIT 1) l ON x > 2;
SELECT a, x, y FROM n, LATERAL (SELECT a + 1 AS x) l, LATERAL (SELECT x + 1 AS y) m;
SELECT n.a, x FROM n LEFT JOIN LATERAL (SELECT count(*) AS x FROM q WHERE q.a = n.a) l(x) ON true;

-- Subqueries have any form.
SELECT a FROM p WHERE a IN (SELECT max(a) FROM n) OR a = 5;
SELECT a FROM p WHERE a IN (SELECT a FROM n UNION SELECT c FROM q) OR a = 5;
SELECT DISTINCT (a = b) IS TRUE FROM p;
SELECT DISTINCT a IS NOT DISTINCT FROM b FROM p;

-- A constant may stand on either side.
SELECT a FROM n WHERE 3 IN (SELECT a FROM n WHERE a = 3);
SELECT x.a FROM p x JOIN (SELECT a FROM n WHERE a = 3) y ON 3 = y.a AND x.b = 0;
SELECT x.a FROM p x JOIN (SELECT a FROM n WHERE a >= 3) y ON 3 < y.a AND x.b = 0;

-- Rows are in the order of all keys.
SELECT g.b, t.i FROM (SELECT b FROM p GROUP BY b) g JOIN VALUES (3, 4), (1, 4), (2, 4), (4, 0) t(i, b) ON t.b = g.b GROUP BY g.b, t.i ORDER BY b, i LIMIT 3;
SELECT DISTINCT g.b, t.i FROM (SELECT b FROM p GROUP BY b) g JOIN VALUES (3, 4), (1, 4), (2, 4), (4, 0) t(i, b) ON t.b = g.b ORDER BY b, i LIMIT 3;

-- A null lets nothing pass whatever is compared.
SELECT a FROM n WHERE 8 NOT IN (SELECT lag(a) OVER (ORDER BY a) FROM n);
SELECT a FROM n WHERE 8 NOT IN (SELECT a FROM n LIMIT 9);
SELECT a FROM n WHERE 9 NOT IN (SELECT a FROM n LIMIT 9);
SELECT a FROM n WHERE nullif(a, 1) NOT IN (SELECT d FROM n WHERE d > 2 LIMIT 9);
SELECT a FROM n WHERE nullif(a, 1) NOT IN (SELECT d FROM n WHERE d > 99 LIMIT 9);
SELECT a FROM n WHERE a < 9 AND a + 1 NOT IN (SELECT d FROM n LIMIT 9);
SELECT a FROM n WHERE a + 2 NOT IN (SELECT lag(a) OVER (ORDER BY a) FROM n WHERE a < 0);

-- A sum of decimals keeps its type beside a distinct count.
SELECT count(DISTINCT a) FROM (SELECT a, CAST(a AS DECIMAL(10, 2)) AS price FROM n) HAVING sum(price) = 13;

-- Two lists of one value are both asked.
SELECT a FROM p WHERE a IN (b, 7) AND a IN (1, 6);
SELECT a FROM p WHERE a IN (1, 2, 3, 7) AND a NOT IN (2, 4, 6, NULL);
SELECT a FROM p WHERE a NOT IN (b, 8, 9, 10) AND a IN (1, 5, 11, 12);
SELECT count(*) FROM p WHERE a NOT IN (1, 3, 5, 9) OR a NOT IN (2, 4, 6, 8);
SELECT DISTINCT a IN (1, 2, 7, 8) AND a IN (3, 4, 5, 6) FROM p;
SELECT DISTINCT (a = 1 OR a = 2) AND (a = 3 OR a = 4) FROM p;
SELECT DISTINCT NOT (a <> 1 AND a <> 2) AND NOT (a <> 3 AND a <> 4) FROM p;
SELECT count(*) FROM p WHERE NOT (a IN (1, 2, 7, 8) AND a IN (3, 4, 5, 6));
SELECT count(*) FILTER (WHERE a IN (b, 7) AND a IN (1, 6)) FROM p;
SELECT sum(b + 1), sum(b + 2), bool_or(a IN (b, 7) AND a IN (1, 6)) FROM p;
SELECT count(*) FROM p GROUP BY ROLLUP (a IN (b, 7) AND a IN (1, 6));
SELECT p.a FROM p JOIN n ON p.a IN (n.a, n.d) AND p.a IN (2, 9);

-- Bits and remainders keep their values.
SELECT DISTINCT a ^ a FROM p;
SELECT 6 & 3, -(6 | 1);
SELECT x & -x, x | -x, -(x & 3), -(x | 1) FROM (SELECT id AS x FROM range(6, 7));
SELECT CAST(x AS DECIMAL(5, 1)) * 0.25 % 1 = 0.5 AS v FROM (SELECT id AS x FROM range(6, 7));

-- A limit reaches a grouping only through what keeps its rows and its key.
SELECT k, count(*) OVER () AS c FROM (SELECT id % 300 AS k FROM range(1, 901)) GROUP BY k ORDER BY k LIMIT 2;
SELECT k, max(k) OVER () AS m FROM (SELECT DISTINCT k FROM (SELECT id % 300 AS k FROM range(1, 901))) ORDER BY k LIMIT 2;
SELECT k FROM (SELECT abs(k - 150) AS k FROM (SELECT DISTINCT k FROM (SELECT id % 300 AS k FROM range(1, 901)))) ORDER BY k LIMIT 2;
SELECT k FROM (SELECT DISTINCT k FROM (SELECT id % 300 AS k FROM range(1, 901))) ORDER BY k DESC LIMIT 2;
