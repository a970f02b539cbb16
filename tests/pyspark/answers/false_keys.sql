-- A column that was unique before a join is not unique after grouping by it and another.
CREATE TEMP VIEW r AS VALUES (0, 0), (1, 1), (2, 2), (3, 0), (4, 1), (5, 2), (6, 0) AS r(id, g);
CREATE TEMP VIEW o AS VALUES (0), (1), (1), (9) AS o(p);
CREATE TEMP VIEW j AS SELECT p, id, count(*) n FROM (SELECT p FROM o GROUP BY p) JOIN r ON g = p GROUP BY p, id;
CREATE TEMP VIEW d AS SELECT DISTINCT p, id FROM (SELECT DISTINCT p FROM o) JOIN r ON g = p;
SELECT count(*) FROM (SELECT DISTINCT p FROM j);
SELECT count(*) FROM (SELECT DISTINCT p, id FROM j);
SELECT count(*) FROM (SELECT p FROM j GROUP BY p, id);
SELECT count(*) FROM (SELECT p FROM d GROUP BY p, id);
SELECT count(*) FROM (SELECT p FROM j UNION SELECT 7);
SELECT max(c) FROM (SELECT p, count(*) c FROM j GROUP BY p, id);
SELECT p, count(*), count(DISTINCT id) FROM j GROUP BY p;
SELECT count(*) FROM o JOIN j USING (p);
SELECT count(*) FROM o LEFT JOIN j USING (p);
SELECT count(*) FROM o LEFT JOIN d USING (p);
SELECT (SELECT count(*) FROM (SELECT p FROM j GROUP BY p, id)) n;
-- The values for which a correlated subquery is answered are such a column.
SELECT p FROM o WHERE EXISTS (SELECT DISTINCT id FROM r WHERE g = p);
SELECT p FROM o WHERE EXISTS (SELECT id FROM r WHERE g = p GROUP BY id HAVING count(*) = 1);
SELECT p FROM o WHERE EXISTS (SELECT g FROM r WHERE id > p + 3 GROUP BY g);
SELECT p, (SELECT count(*) FROM (SELECT DISTINCT id FROM r WHERE g = p)) n FROM o;
-- Nor is a key unique above a generator.
CREATE TEMP VIEW k AS SELECT p, count(*) n FROM o GROUP BY p;
CREATE TEMP VIEW e AS SELECT p, x FROM k LATERAL VIEW explode(array(1, 2, 2)) z AS x;
SELECT count(*) FROM (SELECT DISTINCT p FROM e);
SELECT p, count(*) FROM e GROUP BY p, x;
SELECT count(*) FROM (SELECT p FROM e GROUP BY p, x);
SELECT count(*) FROM o LEFT JOIN e USING (p);
SELECT count(*) FROM (SELECT p FROM e INTERSECT SELECT p FROM o);
SELECT p, (SELECT count(*) FROM (SELECT x FROM e WHERE e.p = o.p GROUP BY x, e.p)) n FROM o;
SELECT count(*) FROM (SELECT DISTINCT p FROM k UNPIVOT (v FOR c IN (n AS n1, n AS n2)));
