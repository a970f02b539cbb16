-- Texts that only look like numbers, times or JSON.
SELECT v, try_parse_json(v) AS j FROM VALUES ('2031-01-02'), ('12:30'), ('15%'), ('10.0.0.1'), ('3 apples'), ('1,50'), ('true,') t(v);
SELECT get_json_object('12:30', '$') AS a, from_json('7-1', 'VARIANT') AS b;
SELECT v, try_cast(v AS DECIMAL(5, 1)) AS d, try_cast(v AS INT) AS i, try_cast(v AS DOUBLE) AS f
FROM VALUES ('１２'), ('٣.٥'), ('-nan'), ('0x1.8p1'), ('1e'), ('+inf') t(v);
SELECT v, try_cast(v AS TIMESTAMP) AS t, try_cast(v AS DATE) AS d FROM VALUES ('0002031-02-03'), ('002031-02-03') t(v);
SELECT schema_of_csv('1,50;1,000;1e3;１２;2031-1-2', map('sep', ';')) AS s;
SELECT from_csv('1,50;１２', 'a DECIMAL(5,0), b INT', map('sep', ';')) AS r;

-- Spark reads on behind an error in a field.
SELECT from_json(v, 'a INT, r STRUCT<a: INT>, z INT') AS r FROM VALUES ('{"r": {"a": 1,}, "z": 1}'),
('{"a": 1, "r": {"a": oops}, "z": 2}'), ('{"a": 3, "r": {"a":'), ('{"a": 4, "z": oops}'), ('{"a": 5, "a": "x"}') t(v);
SELECT m['a'] AS first, size(m) AS entries, map_values(m) AS all FROM (SELECT from_json('{"a":1,"a":2}', 'map<string,int>') AS m);
SELECT schema_of_xml('<r zip=""><e/><n>NA</n></r>', map('nullValue', 'NA')) AS s;
SELECT from_xml(v, 'a INT, b STRING, z INT') AS r
FROM VALUES ('<r><a>1</a><b>x & y</b><z>2</z></r>'), ('<r><a>2</a><b>x&y</b><z>2</z></r>'), ('<r><a>-+3</a><z>x</z></r>') t(v);

-- An escape stands only before a wildcard or itself.
SELECT 'C:\\data' LIKE 'C:\\data%';
SELECT 'a' LIKE 'a\\';
SELECT 'a' ILIKE 'a#b' ESCAPE '#';
SELECT v LIKE p FROM VALUES ('ab', 'a\\b') t(v, p);
SELECT v LIKE p AS a, v LIKE 'C:\\\\d%' AS b, 'a#_' LIKE 'a###_' ESCAPE '#' AS c FROM VALUES ('C:\\data', 'C:\\\\%') t(v, p);

SELECT initcap('a-b _c o\'neil 1a ß a.b ΑΣ' COLLATE UTF8_LCASE) AS words, initcap('a-b _c') AS plain;
SELECT replace(s, 'AN', '-') AS r, instr(s, 'NA') AS i, locate('a', s, 2) AS l, s RLIKE '^an' AS m, regexp_replace(s, 'A', 'ö') AS x,
greatest(s, 'anz', NULL) AS g, least(s, 'ANA') AS e FROM (SELECT v COLLATE UTF8_LCASE AS s FROM VALUES ('Ana'), ('bÄnAna'), ('İNA'), (NULL) t(v));

-- A day on the session's clocks may have 23 or 25 hours.
SET spark.sql.session.timeZone = Europe/Vienna;
CREATE TEMPORARY VIEW events AS SELECT n, CAST(t || 'Z' AS TIMESTAMP) AS t FROM VALUES (1, '2031-03-29 11:00:00'), (2, '2031-03-29 11:30:00'),
(4, '2031-03-30 10:30:00'), (8, '2031-03-30 11:00:00'), (16, NULL), (32, '2031-03-31 00:30:00'), (64, '2031-03-30 01:15:00'),
(128, '2031-04-29 10:15:00') t(n, t);
SELECT n, count(*) OVER w AS c, sum(n) OVER w AS s, avg(n * 0.5D) OVER w AS a, first(n) OVER w AS f, nth_value(n, 2) OVER w AS second,
sort_array(collect_list(n) OVER w) AS l, max(n) OVER w AS m FROM events WINDOW w AS (ORDER BY t RANGE INTERVAL 1 DAY PRECEDING) ORDER BY n;
SELECT n, sum(n) OVER (ORDER BY t DESC RANGE BETWEEN INTERVAL 1 DAY FOLLOWING AND UNBOUNDED FOLLOWING) AS a,
sum(n) OVER (PARTITION BY n > 0 ORDER BY t RANGE BETWEEN UNBOUNDED PRECEDING AND INTERVAL 1 MONTH PRECEDING) AS b FROM events ORDER BY n;
SELECT sum(n) OVER (ORDER BY CAST(t AS DATE) RANGE INTERVAL 1 HOUR PRECEDING) FROM events;

SELECT from_json('{"a": ["😀é"], "b": "😀"}', 'a STRING, b STRING') AS r;
SELECT get_json_object('{"a": ["😀é"]}', '$.a') AS r, json_tuple('{"a": ["😀é"]}', 'a') AS t;
SELECT get_json_object('{"a": ["😀", "é"]}', '$.a[*]') AS r;
SELECT CAST(870109873578688.25D AS STRING) AS tie, CAST(-1.5E300D AS STRING) AS large;
SELECT CAST(1.25E-4D AS STRING) AS small, CAST(1E7F AS STRING) AS round, CAST(1E-7F AS STRING) AS tiny;
SELECT from_csv(v, 'a INT, _corrupt_record STRING', map('comment', '#')) AS r FROM VALUES ('#1'), (''), ('x') AS t(v);
SELECT window(TIMESTAMP '2024-01-01', '1 hour', '1 hour', '1 hour') AS w;
SELECT to_number('१.९६', '99.99') AS r;
SELECT to_date('Mon, 01 Jan 2024', 'EEE, dd MMM yyyy') AS r;
SET spark.sql.ansi.enabled = false;
SELECT DATE '2031-01-01' - '2030-12-30';
SELECT DATE '2031-01-01' + '1';
SELECT TIMESTAMP '2031-01-01' - '2030-12-30';
SELECT '2031-01-01' - DATE '2030-12-30' AS days;
