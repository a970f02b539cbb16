SET spark.sql.catalog.lake=org.apache.iceberg.spark.SparkCatalog;
SET spark.sql.catalog.lake.type=hadoop;
SET spark.sql.catalog.lake.warehouse=$DIR/lake;
CREATE NAMESPACE lake.db;
CREATE TABLE lake.db.t (id INT NOT NULL COMMENT 'key', y TINYINT, v VARCHAR(3), m DECIMAL(9, 2), big DECIMAL(38, 10), f FLOAT, d DATE, ts TIMESTAMP,
  n TIMESTAMP_NTZ, b BINARY, o BOOLEAN, s STRUCT<a: INT, l: ARRAY<STRUCT<x: INT>>>, k MAP<STRING, ARRAY<INT>>) USING iceberg
;
DESCRIBE lake.db.t;
SELECT count(*) FROM lake.db.t;
INSERT INTO lake.db.t VALUES (1, 2, 'longer', -1.5, 1234567890123456789012345678.0123456789, float('NaN'), DATE '1500-03-01',
  TIMESTAMP '1969-12-31 23:59:59.999999', TIMESTAMP_NTZ '2026-01-01 01:02:03.000004', X'00FF', true, struct(1, array(struct(2), NULL)), map('a', array(1, NULL))),
  (2, NULL, NULL, NULL, NULL, 1.5, NULL, NULL, NULL, NULL, NULL, NULL, NULL)
;
SELECT * FROM lake.db.t;
SELECT id FROM lake.db.t WHERE m < 0 AND big > 1234567890123456789012345678.0123456788 AND ts < TIMESTAMP '1970-01-01' AND o;
INSERT INTO lake.db.t (id) VALUES (CAST(NULL AS INT));
INSERT INTO lake.db.t (o, id) VALUES (false, 3);

-- Values follow their ids.
ALTER TABLE lake.db.t RENAME COLUMN v TO text;
ALTER TABLE lake.db.t RENAME COLUMN s.a TO first;
ALTER TABLE lake.db.t DROP COLUMNS (y, s.l);
ALTER TABLE lake.db.t ADD COLUMNS (y INT AFTER id, v STRING, s.l STRING FIRST);
ALTER TABLE lake.db.t ALTER COLUMN id TYPE BIGINT;
ALTER TABLE lake.db.t ALTER COLUMN f TYPE DOUBLE;
ALTER TABLE lake.db.t ALTER COLUMN m TYPE DECIMAL(20, 2);
ALTER TABLE lake.db.t ALTER COLUMN id DROP NOT NULL;
INSERT INTO lake.db.t (id, y, v, m, s) VALUES (9999999999, 7, 'new', 123456789012.34, struct('l', 5)), (NULL, 8, NULL, NULL, NULL);
SELECT id, y, text, v, m, f, s FROM lake.db.t;
SELECT id FROM lake.db.t WHERE y IS NULL AND m < 0 OR id > 2;
SELECT id FROM lake.db.t WHERE v IS NOT NULL OR s.first = 1;
UPDATE lake.db.t SET s.l = 'set', text = upper(text) WHERE id = 1;
SELECT id, y, text, m, f, s, k FROM lake.db.t WHERE id <= 2;

-- Hidden partitioning.
CREATE TABLE lake.db.p (id BIGINT, ts TIMESTAMP, d DATE, s STRING, m DECIMAL(10, 2), r STRUCT<c: STRING>) USING iceberg
  PARTITIONED BY (days(ts), bucket(4, id), truncate(2, s), months(d), truncate(50, m), r.c)
;
DESCRIBE lake.db.p;
INSERT INTO lake.db.p VALUES (1, TIMESTAMP '1969-12-31 23:59:59.999999', DATE '1969-12-31', 'é€abc', -0.01, struct('a b/c%20=é:+')),
  (34, TIMESTAMP '2026-02-28 12:00:00', DATE '2026-02-28', '', 10.65, struct('')), (NULL, NULL, NULL, NULL, NULL, NULL)
;
SELECT partition, record_count FROM lake.db.p.files;
SELECT id FROM lake.db.p WHERE id IN (34, 5) OR r.c = 'a b/c%20=é:+';
SELECT id FROM lake.db.p WHERE id = 34;
SELECT id FROM lake.db.p WHERE ts < TIMESTAMP '1970-01-01';
CREATE TABLE lake.db.b USING iceberg PARTITIONED BY (bucket(100, s), bucket(100, m), bucket(100, d), bucket(100, ts), bucket(100, b), years(d), hours(ts), truncate(10, i))
  AS SELECT 'iceberg' AS s, 14.20 AS m, DATE '1917-11-16' AS d, TIMESTAMP '1917-11-16 22:31:08' AS ts, X'00010203' AS b, -1 AS i
;
SELECT partition FROM lake.db.b.partitions;

-- The partitioning changes, and old files stay as they are.
CREATE TABLE lake.db.e (id INT, c STRING, ts TIMESTAMP) USING iceberg PARTITIONED BY (c);
INSERT INTO lake.db.e VALUES (1, 'a', TIMESTAMP '2026-01-01'), (2, 'a', TIMESTAMP '2026-01-02'), (3, '', NULL), (4, NULL, NULL);
ALTER TABLE lake.db.e ADD PARTITION FIELD days(ts);
INSERT INTO lake.db.e VALUES (5, 'a', TIMESTAMP '2026-01-01');
ALTER TABLE lake.db.e DROP PARTITION FIELD c;
ALTER TABLE lake.db.e REPLACE PARTITION FIELD ts_day WITH bucket(2, id) AS half;
INSERT INTO lake.db.e VALUES (6, 'b', NULL);
SELECT * FROM lake.db.e WHERE c = 'a' OR c IS NULL;
DELETE FROM lake.db.e WHERE id IN (1, 5);
SELECT * FROM lake.db.e;
SELECT operation, summary['total-records'] AS total FROM lake.db.e.snapshots ORDER BY committed_at;
SELECT count(*), count_if(is_current_ancestor) FROM lake.db.e.history;
SELECT name, type FROM lake.db.e.refs;

-- Overwrites.
CREATE TABLE lake.db.o USING iceberg PARTITIONED BY (p) AS SELECT id, id % 3 AS p FROM range(6);
INSERT OVERWRITE lake.db.o PARTITION (p = 1) VALUES (100);
SELECT * FROM lake.db.o;
SET spark.sql.sources.partitionOverwriteMode=dynamic;
INSERT OVERWRITE lake.db.o VALUES (200, 2), (300, NULL);
SELECT * FROM lake.db.o;
SET spark.sql.sources.partitionOverwriteMode=static;
INSERT OVERWRITE lake.db.o SELECT * FROM lake.db.o WHERE id >= 200;
SELECT * FROM lake.db.o;
CREATE OR REPLACE TABLE lake.db.o USING iceberg AS SELECT string(id) AS id, 1 AS other FROM lake.db.o;
SELECT * FROM lake.db.o;
TRUNCATE TABLE lake.db.o;
SELECT count(*) FROM lake.db.o;
CREATE TABLE lake.db.o (id INT) USING iceberg;
CREATE TABLE IF NOT EXISTS lake.db.o (id INT) USING iceberg;

-- Names.
SHOW TABLES IN lake.db;
SHOW NAMESPACES IN lake;
USE lake.db;
SELECT current_catalog(), current_database(), count(*) FROM e;
SELECT count(lake.db.e.id), count(db.e.c) FROM db.e;
DROP TABLE o;
SELECT * FROM o;
USE spark_catalog;
SELECT * FROM e;
