-- Conditions that keep others from rows that they would fail for. ANSI mode is on.
CREATE TEMPORARY VIEW t AS SELECT id, IF(id = 1, 'n/a', CAST(id * 4 AS STRING)) s, id % 3 b, IF(id % 3 = 0 OR id = 1, NULL, id) n FROM range(6);
SELECT id FROM (SELECT id, CASE WHEN s NOT RLIKE '^[0-9]+$' THEN 'bad' WHEN CAST(s AS INT) > 9 THEN 'large' ELSE 'small' END k FROM t) WHERE k = 'large';
SELECT id, CASE WHEN trim(s) IN ('', 'n/a') THEN false WHEN CAST(s AS INT) > 9 THEN true ELSE false END v FROM t;
SELECT id FROM t WHERE CASE WHEN upper(s) = 'N/A' THEN false WHEN b = 0 THEN NULL WHEN 10 div b > CAST(s AS INT) THEN false ELSE true END;
SELECT id, coalesce(IF(b = 0, true, NULL), 10 div b > 5) v, nvl2(nullif(b, 0), 10 % b, -1) w FROM t;
SELECT id, b <> 0 AND 10 div b > 5 v, b = 0 OR 11 div b > 5 w, n > 2 AND (b = 0 OR 12 div b > 5) x FROM t;
SELECT CAST(s AS INT) v FROM (SELECT * FROM t ORDER BY id LIMIT 1);
SELECT b, (id + length(s)) div b v FROM t WHERE b <> 0;
SELECT t.id, r.id other FROM t LEFT JOIN range(11) r ON (b <> 0 AND 10 div b = r.id) OR r.id = t.id + 7;
SELECT t.id, r.id other FROM t JOIN range(11) r ON CASE WHEN b > r.id THEN 10 div b ELSE 0 END > 4;
SELECT id FROM t WHERE id = 9 OR (b <> 0 AND (10 div b = 1 OR (b <> 1 AND (10 div (b - 1) = 3 OR (id <> 2 AND (10 div (id - 2) = 5 OR (id <> 4 AND (10 div (id - 4) = 7 OR (id <> 0 AND 10 div id = 2)))))))));
SELECT id, transform(array(0, 2), x -> x <> 0 AND id div x > 1) v, filter(array(b, 1), x -> IF(x = 0, false, 4 div x > 2)) w FROM t;
SELECT id, n + 10 div b v, n * CAST(s AS INT) w, n < 11 div b x, n = CAST(s AS SMALLINT) y, (12 div b) / n z FROM t;
SELECT id, n IN (10 div b, 5) v, b IN (0, 11 div b) w FROM t;
SELECT (SELECT 1 WHERE false) IN (SELECT id FROM t) a, (SELECT id FROM t LIMIT 0) IN (SELECT id FROM t) b, (SELECT id FROM t WHERE 1 = 0) + 1 NOT IN (SELECT id FROM t) c;
SELECT (SELECT id FROM t WHERE id > 99) IN (SELECT id FROM t) a, (SELECT max(id) FROM t WHERE false) IN (SELECT id FROM t) b, (SELECT 1 WHERE false) IN (SELECT id FROM t WHERE id > 99) c;
