-- Columns of one name, columns that a join merges, and keys that are not selected.
CREATE TEMPORARY VIEW p AS SELECT * FROM VALUES (1, 1, 'x'), (2, 0, 'y'), (2, NULL, NULL), (NULL, 3, 'x'), (3, 4, 'z'), (3, 4, 'z'), (5, 0, '') t(a, b, s);
CREATE TEMPORARY VIEW q AS SELECT * FROM VALUES (1, 2), (3, NULL), (3, 4), (4, 4), (NULL, 0) t(a, c);
CREATE TEMPORARY VIEW n AS SELECT * FROM VALUES (1, 2), (3, 4), (9, 9) t(a, d);
CREATE TEMPORARY VIEW e AS SELECT * FROM n WHERE a > 99;

-- Columns may have one name.
SELECT max(CAST(a AS STRING)) AS t, max(a) AS m FROM (VALUES (9), (10)) t(a);
SELECT min(CAST(t AS DATE)) AS day, min(t) > min(CAST(t AS DATE)) AS later FROM (VALUES (TIMESTAMP '2024-01-01 10:00:00')) v(t);
SELECT sum(CAST(a AS DOUBLE)) AS x, sum(a) AS m FROM p;
SELECT CAST(a AS STRING) AS t, a FROM n GROUP BY CAST(a AS STRING), a;
SELECT a::STRING AS t, count(*) FROM p GROUP BY a ORDER BY a;
SELECT CAST(a AS STRING) FROM (VALUES (9), (10)) t(a) ORDER BY a DESC LIMIT 1;
SELECT CAST(a AS STRING) AS a FROM (VALUES (9), (10)) t(a) ORDER BY t.a DESC LIMIT 1;
SELECT upper(s) AS s FROM (VALUES ('a'), ('B')) t(s) ORDER BY t.s LIMIT 1;
SELECT sum((a + b) * 2) AS x, sum(a + b * 2) AS y FROM p;
SELECT sum(CASE WHEN a IN (SELECT a FROM n) THEN 1 END) AS x, sum(CASE WHEN a IN (SELECT a FROM q) THEN 1 END) AS y FROM p;
SELECT sum((SELECT max(a) FROM n)) AS x, sum((SELECT max(a) FROM q)) AS y FROM p;
SELECT a, max(b) OVER (ORDER BY a) AS x, max(CAST(b AS STRING)) OVER (ORDER BY a) AS y FROM n JOIN p USING (a);
SELECT b, max(a) FROM p GROUP BY b HAVING max(CAST(a AS STRING)) = '5';
SELECT *, a FROM n;
SELECT a, a, d FROM n;
SELECT *, -a AS a FROM n;
SELECT x FROM (SELECT a AS x, d AS x FROM n);
SELECT count(*) FROM (SELECT a, CAST(a AS STRING) FROM n);
SELECT a, a FROM p EXCEPT SELECT a, a FROM q;
SELECT EXISTS (SELECT a FROM e), EXISTS (SELECT a FROM n);
SELECT 1, 1;

-- Merged columns are those of the side that has them.
SELECT a FROM p WHERE 1 IN (SELECT a FROM n JOIN q USING (a));
SELECT a FROM p WHERE 1 IN (SELECT a FROM n NATURAL JOIN q);
SELECT a, (SELECT sum(a) FROM n JOIN q USING (a)) FROM e FULL JOIN n USING (a);
SELECT a, b, d FROM p FULL JOIN n USING (a) WHERE EXISTS (SELECT 1 FROM (VALUES (1), (9)) u(i) WHERE i = a);
SELECT a, b, d FROM p RIGHT JOIN n USING (a) WHERE a IN (SELECT a FROM q WHERE c = d);
SELECT a, d FROM p JOIN n USING (a) WHERE (SELECT count(*) FROM q WHERE c = a) = 0;
SELECT a, b, d FROM p NATURAL FULL JOIN n;
SELECT a, b, d FROM p NATURAL RIGHT JOIN n;
SELECT a + 1 AS x, count(*) FROM p FULL JOIN n USING (a) GROUP BY a + 1;
SELECT * FROM p LEFT JOIN n USING (a);
SELECT * FROM n LEFT JOIN q USING (a) LEFT JOIN e USING (a);
SELECT * FROM p FULL JOIN q USING (a) FULL JOIN n USING (a) WHERE a > 3;
SELECT *, p.b + 1 AS x FROM p JOIN n USING (a);
SELECT * FROM p FULL JOIN n USING (a);
SELECT * FROM p RIGHT JOIN n USING (a);
SELECT a FROM p FULL JOIN q USING (a) LEFT JOIN n USING (a);
SELECT a, count(*) FROM n FULL JOIN q USING (a) GROUP BY a;
SELECT d FROM p JOIN (SELECT c, a AS k FROM q) r ON p.b = r.c FULL JOIN n USING (a);

-- Rows are compared with rows.
SELECT a, b FROM p WHERE (a, b) IN (SELECT a, c FROM q);
SELECT a, b FROM p WHERE (a, b) NOT IN (SELECT a, c FROM q);
SELECT a, b, (a, b) IN (SELECT a, c FROM q) FROM p;
SELECT a, b FROM p WHERE (a, b) IN (SELECT a, c FROM q) OR b = 0;
SELECT (a, b + 0) IN (SELECT a, d FROM n) AS x, count(*) FROM p GROUP BY 1;

-- Aliases and fetch are known.
SELECT a + d AS total, total * 2 AS twice FROM n;
SELECT sum(a) AS s, s - 1 AS t FROM n;
SELECT -a AS a, a + 1 AS b FROM n;

-- Other forms are known.
SELECT a FROM n SEMI JOIN q ON n.a = q.a AND q.c > 2;
SELECT a FROM n ANTI JOIN q ON n.a = q.a;
SELECT sum(a) FROM n GROUP BY a WITH ROLLUP;
SELECT count(*) FROM (SELECT 1 FROM n GROUP BY a, d WITH CUBE);
SELECT s FROM (VALUES ('ab'), ('a%b'), ('a_b'), ('a\b')) t(s) WHERE s LIKE 'a!_b' ESCAPE '!' OR s LIKE 'a\!%' ESCAPE '!';
SELECT s FROM (VALUES ('ab'), ('a%b'), ('a\b')) t(s) WHERE s LIKE 'a\%' ESCAPE '!';
SELECT DATE '2024-03-10' + INTERVAL '25 hours' = TIMESTAMP '2024-03-11 01:00:00' AS a, d - INTERVAL '1 hour' < d AS b FROM (VALUES (DATE '2024-03-10')) t(d);
