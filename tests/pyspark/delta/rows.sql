-- INSERT, DELETE and UPDATE, and old versions.
CREATE TABLE t (id INT NOT NULL, name STRING, price DECIMAL(8, 2), day DATE) USING delta PARTITIONED BY (day);
SELECT * FROM t;
INSERT INTO t VALUES (1, 'a', 1.5, DATE '2024-01-01'), (2, 'b', NULL, DATE '2024-01-02'), (3, NULL, 3, NULL);
INSERT INTO t (id, name) VALUES (4, 'd');
INSERT INTO t PARTITION (day = '2024-01-02') VALUES (5, 'e', 5);
INSERT INTO t VALUES (NULL, 'x', 1, NULL);
SELECT * FROM t;
SELECT count(*), min(id), max(day) FROM t;
UPDATE t SET price = price * 2, name = upper(name) WHERE price > 2;
UPDATE t SET day = DATE '2024-02-01' WHERE id = 1;
UPDATE t SET id = NULL WHERE id = 2;
UPDATE t SET nothing = 1;
UPDATE t SET price = 1 WHERE id > 100;
SELECT * FROM t;
DELETE FROM t WHERE price < 4;
SELECT * FROM t;
DELETE FROM t WHERE id = 100;
DELETE FROM t AS old WHERE old.name <> 'b';
SELECT * FROM t;
SELECT * FROM t VERSION AS OF 1;
SELECT * FROM t VERSION AS OF 4;
SELECT now.id, old.name FROM t now JOIN t VERSION AS OF 1 old ON now.id = old.id;
SELECT * FROM t VERSION AS OF 99;
SELECT count(*) FROM t TIMESTAMP AS OF '2001-01-01';
INSERT OVERWRITE t PARTITION (day = '2024-01-02') VALUES (6, 'f', 6);
SELECT * FROM t;
INSERT INTO t REPLACE WHERE id >= 6 VALUES (7, 'g', 7, DATE '2024-03-01');
INSERT INTO t REPLACE WHERE id >= 6 VALUES (1, 'g', 7, DATE '2024-03-01');
SELECT * FROM t;
INSERT OVERWRITE t SELECT id + 10, name, price, day FROM t;
SELECT * FROM t;
UPDATE t SET price = 0;
DELETE FROM t;
SELECT count(*) FROM t;

-- Values of partitions that a path does not hold as they are.
CREATE TABLE odd (id INT, text STRING, at TIMESTAMP, n DECIMAL(5, 2), flag BOOLEAN) USING delta PARTITIONED BY (text, at, n, flag);
INSERT INTO odd VALUES
  (1, 'a b/c%20=é:+', TIMESTAMP '2024-01-02 03:04:05.678901', 1.5, true), (2, NULL, NULL, NULL, NULL),
  (3, '', TIMESTAMP '1969-12-31 23:59:59', -0.01, false)
;
SELECT * FROM odd;
SELECT id FROM odd WHERE text = 'a b/c%20=é:+';
SELECT id FROM odd WHERE text IS NULL;
SELECT id FROM odd WHERE at > TIMESTAMP '2024-01-02 03:04:05.6789';
UPDATE odd SET id = id + 10 WHERE id < 3;
SELECT * FROM odd;

-- Data skipping must not lose a row at the edge of a file's statistics.
CREATE TABLE edges (id INT, at TIMESTAMP, text STRING, big DECIMAL(38, 2), x DOUBLE, n BIGINT, s STRUCT<a: INT>) USING delta;
INSERT INTO edges VALUES
  (1, TIMESTAMP '2024-01-01 00:00:00.000999', repeat('z', 40) || 'b', 123456789012345678901234567890123456.78, 1.0, 9007199254740993, named_struct('a', 1)),
  (2, TIMESTAMP '2024-01-01 00:00:00.000001', repeat('z', 40) || 'a', -123456789012345678901234567890123456.78, double('NaN'), NULL, NULL)
;
INSERT INTO edges VALUES (3, NULL, NULL, NULL, NULL, NULL, named_struct('a', NULL));
SELECT id FROM edges WHERE at > TIMESTAMP '2024-01-01 00:00:00.0005';
SELECT id FROM edges WHERE text > repeat('z', 40) || 'a';
SELECT id FROM edges WHERE text = repeat('z', 40) || 'a';
SELECT id FROM edges WHERE big = 123456789012345678901234567890123456.78;
SELECT id FROM edges WHERE big < -123456789012345678901234567890123456.77;
SELECT id FROM edges WHERE x > 100;
SELECT id FROM edges WHERE n > 9007199254740992;
SELECT id FROM edges WHERE n IS NULL;
SELECT id FROM edges WHERE NOT (id = 3) AND s.a IS NULL;
SELECT id FROM edges WHERE id NOT IN (1, 2) OR id <=> 1;
UPDATE edges SET s.a = id * 10;
SELECT id, s FROM edges;

-- A table that is only a directory.
CREATE TABLE delta.`$DIR/numbers` USING delta AS SELECT id, id % 3 AS k FROM range(20000);
DELETE FROM delta.`$DIR/numbers` WHERE id % 7 = 0;
SELECT k, count(*), sum(id) FROM delta.`$DIR/numbers` GROUP BY k;
CREATE TABLE numbers USING delta LOCATION '$DIR/numbers';
TRUNCATE TABLE delta.`$DIR/numbers`;
DROP TABLE numbers;
SELECT count(*) FROM delta.`$DIR/numbers` VERSION AS OF 0;
CREATE OR REPLACE TABLE t USING delta AS SELECT 1 AS other;
SELECT * FROM t;
SELECT count(*) FROM t VERSION AS OF 1;
