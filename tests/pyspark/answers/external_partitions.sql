-- DROP PARTITION of an external table keeps its files.
CREATE TABLE outside (id INT, day STRING, shop INT) USING parquet PARTITIONED BY (day, shop) LOCATION '$DIR/outside';
INSERT INTO outside VALUES (1, 'mon', 1), (2, 'mon', 2), (3, 'a*b c', 1), (4, NULL, 1);
CACHE TABLE outside;
ALTER TABLE outside DROP PARTITION (day = 'mon', shop = 1);
SELECT * FROM outside ORDER BY id;
UNCACHE TABLE outside;
SHOW PARTITIONS outside;
SELECT count(*) FROM parquet.`$DIR/outside`;
ALTER TABLE outside DROP PARTITION (day = 'mon', shop = 1);
ALTER TABLE outside ADD PARTITION (day = 'mon', shop = 1);
SELECT * FROM outside ORDER BY id;

-- A write brings the partition back.
ALTER TABLE outside DROP PARTITION (day = 'mon', shop = 1), PARTITION (day = 'mon', shop = 2);
SELECT * FROM outside ORDER BY id;
INSERT INTO outside VALUES (5, 'mon', 1);
INSERT OVERWRITE outside PARTITION (day = 'mon', shop = 2) VALUES (6);
SELECT * FROM outside ORDER BY id;

CREATE TABLE single (id INT, day INT) USING csv PARTITIONED BY (day) LOCATION '$DIR/single';
INSERT INTO single VALUES (1, 1);
ALTER TABLE single DROP PARTITION (day = 1);
SELECT * FROM single;
MSCK REPAIR TABLE single;
SELECT * FROM single;
DROP TABLE single;
DROP TABLE outside;
