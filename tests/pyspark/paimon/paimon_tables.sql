SET spark.sql.catalog.paimon=org.apache.paimon.spark.SparkCatalog;
SET spark.sql.catalog.paimon.warehouse=$DIR/lake;
CREATE DATABASE paimon.db;
CREATE TABLE paimon.db.t (id INT NOT NULL, y TINYINT, v VARCHAR(3), m DECIMAL(9, 2), big DECIMAL(38, 10), f FLOAT, ts TIMESTAMP, n TIMESTAMP_NTZ,
  b BINARY, s STRUCT<a: INT, l: ARRAY<STRING>>, k MAP<STRING, INT>, p STRING, d DATE) PARTITIONED BY (p, d)
;
SELECT count(*) FROM paimon.db.t;
INSERT INTO paimon.db.t VALUES (1, -2, 'abc', -1.5, 1234567890123456789012345678.0123456789, 1.5, TIMESTAMP '2026-12-31 23:59:59.999999',
  TIMESTAMP_NTZ '2026-01-01 01:02:03.000004', X'00FF', struct(1, array('x', NULL)), map('a', 1), 'a b/c%20=é:+{}', DATE '1969-12-31'),
  (2, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL), (3, 3, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '', NULL)
;
SELECT * FROM paimon.db.t;
SELECT id FROM paimon.db.t WHERE y < 0 AND big > 1 AND ts > TIMESTAMP '2026-12-31 23:59:59.999998' AND d < DATE '1970-01-01';
SELECT id FROM paimon.db.t WHERE p = '';
ALTER TABLE paimon.db.t RENAME COLUMN v TO text;
ALTER TABLE paimon.db.t DROP COLUMN y;
ALTER TABLE paimon.db.t ADD COLUMNS (y INT, v STRING);
INSERT INTO paimon.db.t (id, y, v, text) VALUES (4, 4, 'v', 't');
SELECT id, y, v, text FROM paimon.db.t;
SELECT id, y, v FROM paimon.db.t VERSION AS OF 1;
UPDATE paimon.db.t SET y = id * 10 WHERE id < 3;
DELETE FROM paimon.db.t WHERE id = 3;
SELECT id, y, text, p FROM paimon.db.t;

USE paimon;
CREATE TABLE o PARTITIONED BY (p) AS SELECT id, id % 3 AS p FROM range(6);
INSERT OVERWRITE o PARTITION (p = 1) VALUES (100);
SET spark.sql.sources.partitionOverwriteMode=dynamic;
INSERT OVERWRITE o VALUES (200, 2);
MERGE INTO o USING (SELECT id, 0L AS p FROM range(2)) s ON o.id = s.id WHEN MATCHED THEN DELETE WHEN NOT MATCHED THEN INSERT *;
SELECT * FROM o;
SELECT snapshot_id, commit_kind, total_record_count FROM `o$snapshots`;
SHOW TABLES;
DROP TABLE o;
SELECT * FROM o;
