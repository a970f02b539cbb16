-- Two lists of one value, whose items may be columns or NULL.
CREATE TEMP VIEW v AS SELECT * FROM VALUES (6, 6, 0), (1, 2, 3), (5, NULL, 5), (NULL, 1, 1), (2, 2, NULL) AS t(a, b, c);
SELECT a, a IN (b, c) AND a IN (5, 6) AS p, a IN (1, 2, 3, 7) AND NOT a IN (2, 4, 6, NULL) AS q,
a NOT IN (1, 3, 5, 9) OR a NOT IN (2, 4, 6, 8) AS r, a IN (1, 2, 7, 8) AND a IN (3, 4, 5, 6) AS s,
(a = 1 OR a = 2) AND (a = 5 OR a = 6) AS t, a NOT IN (b, c, 8, 9) AND a IN (1, 2, 5, 6) AS u FROM v;
SELECT a FROM v WHERE a IN (b, c) AND a IN (5, 6);
SELECT a FROM v WHERE a IN (1, 2, 3, 7) AND NOT a IN (2, 4, 6, NULL);
SELECT a FROM v WHERE a NOT IN (1, 3, 5, 9) OR a NOT IN (2, 4, 6, 8);
SELECT a FROM (SELECT * FROM v WHERE a IN (b, c)) WHERE a IN (5, 6);
SELECT v.a, w.b FROM v LEFT JOIN v AS w ON v.a IN (w.b, w.c) AND v.a IN (5, 6);
-- The value need not be a column.
SELECT a, 2 IN (a, b) AND 2 IN (b, c) AS p, 1 + 1 IN (a, 7) AND 2 NOT IN (b, 9) AS q FROM v;
SELECT a FROM v WHERE exists(array(3, 0, 2), x -> x IN (a, b) AND x IN (1, 2));
SELECT transform(array(1, NULL), x -> x IN (1, 2, 3, 7) AND x NOT IN (2, 4, 6, NULL)) AS p, transform(array(a), x -> x NOT IN (1, 3, 5, 9) OR x NOT IN (2, 4, 6, 8)) AS q FROM v;
SELECT a FROM v WHERE EXISTS (SELECT 1 FROM v AS w WHERE v.a IN (w.b, w.c) AND v.a IN (5, 6));
SELECT a FROM v WHERE (SELECT min(a) FROM v) IN (1, 2, 3, 7) AND (SELECT min(a) FROM v) NOT IN (2, 4, 6, NULL);
-- Bits beside a minus sign, and remainders of decimals.
SELECT id & -id AS a, id | -id AS b, -(id & 3) AS c, -(id | 1) AS d, CAST(id AS DECIMAL(5, 1)) * 0.25 % 1 AS e FROM range(5, 8);
SELECT a ^ a AS z FROM v;
