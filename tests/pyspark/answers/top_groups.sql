-- A limit above a window counts for the window's result, not for the groups below it.
CREATE TEMP VIEW v AS SELECT id % 300 AS k, id FROM range(900);
SELECT k, count(*) OVER () AS n FROM v GROUP BY k ORDER BY k LIMIT 2;
SELECT k, lead(k, 5) OVER (ORDER BY k) AS n FROM (SELECT DISTINCT k FROM v) ORDER BY k LIMIT 2;
SELECT k, max(id) AS m, sum(max(id)) OVER () AS total FROM v GROUP BY k ORDER BY m DESC LIMIT 2;
SELECT abs(k - 150) AS k FROM (SELECT DISTINCT k FROM v) ORDER BY 1 LIMIT 3;
SELECT k, max(id) AS m FROM v GROUP BY k ORDER BY m DESC LIMIT 2;
