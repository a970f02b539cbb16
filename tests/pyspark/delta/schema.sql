-- Constraints and properties.
CREATE TABLE t (id INT, name VARCHAR(3) COMMENT 'short') USING delta COMMENT 'people';
INSERT INTO t VALUES (1, 'a'), (-1, 'b');
ALTER TABLE t ADD CONSTRAINT positive CHECK (id > 0);
DELETE FROM t WHERE id < 0;
ALTER TABLE t ADD CONSTRAINT positive CHECK (id > 0);
INSERT INTO t VALUES (0, 'c');
INSERT INTO t VALUES (NULL, 'c');
UPDATE t SET id = -id;
ALTER TABLE t DROP CONSTRAINT positive;
INSERT INTO t VALUES (0, 'c');
ALTER TABLE t SET TBLPROPERTIES ('delta.appendOnly' = 'true', 'team' = 'sales');
DELETE FROM t WHERE id = 0;
INSERT OVERWRITE t VALUES (5, 'e');
ALTER TABLE t SET TBLPROPERTIES ('delta.appendOnli' = 'true');
ALTER TABLE t UNSET TBLPROPERTIES ('delta.appendOnly');
ALTER TABLE t ADD COLUMNS (born DATE);
INSERT INTO t VALUES (6, 'f', DATE '2000-01-01');
SELECT * FROM t;
SELECT * FROM t VERSION AS OF 1;
ALTER TABLE t RENAME COLUMN name TO other;
ALTER TABLE t DROP COLUMN name;

-- With column mapping, values follow a column and not its name.
CREATE TABLE m (id INT, a STRING, s STRUCT<x: INT, y: INT>, p INT) USING delta PARTITIONED BY (p);
INSERT INTO m VALUES (1, 'one', named_struct('x', 1, 'y', 2), 1);
ALTER TABLE m SET TBLPROPERTIES ('delta.columnMapping.mode' = 'name');
ALTER TABLE m RENAME COLUMN a TO `a b`;
ALTER TABLE m RENAME COLUMN p TO q;
INSERT INTO m VALUES (2, 'two', named_struct('x', 3, 'y', 4), 2);
SELECT * FROM m;
SELECT id FROM m WHERE `a b` = 'one' AND q = 1;
ALTER TABLE m DROP COLUMN `a b`;
ALTER TABLE m ADD COLUMN a STRING;
INSERT INTO m VALUES (3, named_struct('x', 5, 'y', 6), 3, 'three');
SELECT * FROM m;
SELECT id FROM m WHERE a IS NULL;
ALTER TABLE m RENAME COLUMN s.x TO z;
ALTER TABLE m DROP COLUMN s.y;
ALTER TABLE m ADD COLUMNS (s.y INT FIRST, b INT AFTER id);
UPDATE m SET a = 'again' WHERE id = 2;
SELECT * FROM m;
SELECT id FROM m WHERE s.z = 3 OR s.y = 2;

-- Every type comes back as it was written.
CREATE TABLE types USING delta AS SELECT 1Y AS a, 2S AS b, 1.5F AS c, X'00ff' AS d, TIMESTAMP_NTZ '2024-03-31 02:30:00' AS e,
  array(named_struct('k', 1)) AS f, map('a', array(1, NULL)) AS g, DATE '1500-02-03' AS h
;
SELECT * FROM types;
