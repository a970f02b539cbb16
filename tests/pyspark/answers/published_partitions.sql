-- An external table has the partitions that were added to it, whatever else its directory has.
INSERT OVERWRITE DIRECTORY '$DIR/sales/day=1' USING parquet SELECT 10 AS id;
INSERT OVERWRITE DIRECTORY '$DIR/sales/day=2' USING parquet SELECT 20 AS id;
CREATE TABLE sales (id INT, day INT) USING parquet PARTITIONED BY (day) LOCATION '$DIR/sales';
SELECT * FROM sales;
ALTER TABLE sales ADD PARTITION (day = 1);
SELECT * FROM sales;
SHOW PARTITIONS sales;
INSERT OVERWRITE DIRECTORY '$DIR/sales/day=unfinished' USING text SELECT 'no Parquet';
INSERT INTO sales VALUES (30, 3);
SELECT * FROM sales;
ALTER TABLE sales ADD IF NOT EXISTS PARTITION (day = 1) PARTITION (day = 4) LOCATION '$DIR/sales/day=4';
INSERT OVERWRITE DIRECTORY '$DIR/sales/day=4' USING parquet SELECT 40 AS id;
REFRESH TABLE sales;
SELECT * FROM sales;

-- A new file does not bring a dropped partition back.
ALTER TABLE sales DROP PARTITION (day = 1);
INSERT OVERWRITE DIRECTORY '$DIR/sales/day=1' USING parquet SELECT 11 AS id;
REFRESH TABLE sales;
SELECT * FROM sales;
ALTER TABLE sales RENAME TO renamed;
SET spark.sql.sources.partitionOverwriteMode = dynamic;
INSERT OVERWRITE renamed VALUES (31, 3), (50, 5);
SELECT * FROM renamed;
SET spark.sql.sources.partitionOverwriteMode = static;
INSERT OVERWRITE renamed VALUES (60, 6);
SELECT * FROM renamed;
SHOW PARTITIONS renamed;

-- Columns that the files tell, two levels, and names that another program has spelt.
INSERT OVERWRITE DIRECTORY '$DIR/log/month=01/shop=a b' USING json SELECT 1 AS id;
INSERT OVERWRITE DIRECTORY '$DIR/log/month=02/shop=c' USING json SELECT 2 AS id;
CREATE TABLE log USING json LOCATION '$DIR/log';
SELECT * FROM log;
MSCK REPAIR TABLE log;
INSERT OVERWRITE DIRECTORY '$DIR/log/month=02/shop=d' USING json SELECT 3 AS id;
REFRESH TABLE log;
SELECT * FROM log;
SHOW PARTITIONS log;

-- A table from a query has the partitions that the query has written.
CREATE TABLE made USING csv PARTITIONED BY (day) LOCATION '$DIR/made' AS SELECT 1 AS id, 1 AS day;
INSERT OVERWRITE DIRECTORY '$DIR/made/day=2' USING csv SELECT 2 AS id;
REFRESH TABLE made;
SELECT * FROM made;
ALTER TABLE made RECOVER PARTITIONS;
SELECT * FROM made;

SET spark.sql.hive.manageFilesourcePartitions = false;
CREATE TABLE untracked (id INT, day INT) USING csv PARTITIONED BY (day) LOCATION '$DIR/made';
SELECT * FROM untracked;
