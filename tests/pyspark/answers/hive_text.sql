-- Recorded with spark.sql.catalogImplementation=hive.
CREATE TABLE t (id INT, s STRING, a ARRAY<INT>, m MAP<STRING, ARRAY<INT>>, r STRUCT<x: DOUBLE, y: DATE>, at TIMESTAMP, b BINARY, d DECIMAL(5, 2))
ROW FORMAT DELIMITED FIELDS TERMINATED BY ',' ESCAPED BY '\\' COLLECTION ITEMS TERMINATED BY '|' MAP KEYS TERMINATED BY '='
STORED AS TEXTFILE LOCATION '$DIR/t';
INSERT INTO t VALUES (1, 'a,b\\', array(1, NULL), map('k', array(1, 2), 'l', NULL), (1.5, DATE '2024-01-02'), TIMESTAMP '2024-01-02 03:04:05.5', X'00FF', 1.25),
(NULL, '', array(), map(), NULL, NULL, NULL, NULL);
SELECT * FROM t;
SELECT d, id FROM t;
SELECT replace(value, char(4), '^') AS line FROM text.`$DIR/t`;
CREATE TABLE raw (value STRING) USING text LOCATION '$DIR/raw';
INSERT INTO raw VALUES ('1\t"q"\ttrue\textra'), ('x\t-\tno'), ('2.7'), (''), ('99999999999\t\\N\tFALSE');
CREATE EXTERNAL TABLE tabs (n INT, s STRING, f BOOLEAN) ROW FORMAT DELIMITED FIELDS TERMINATED BY '\t' LINES TERMINATED BY '\n'
LOCATION '$DIR/raw' TBLPROPERTIES ('serialization.null.format' = '-');
SELECT * FROM tabs;
CREATE TABLE parts (n INT, s STRING, p INT) USING hive PARTITIONED BY (p);
SELECT count(*) FROM parts;
INSERT INTO parts PARTITION (p = 1) VALUES (1, 'a,b');
INSERT OVERWRITE parts PARTITION (p = 2) VALUES (2, NULL);
SELECT * FROM parts;
CREATE TABLE classes (n INT) ROW FORMAT SERDE 'org.apache.hadoop.hive.ql.io.parquet.serde.ParquetHiveSerDe'
STORED AS INPUTFORMAT 'org.apache.hadoop.hive.ql.io.parquet.MapredParquetInputFormat'
OUTPUTFORMAT 'org.apache.hadoop.hive.ql.io.parquet.MapredParquetOutputFormat' LOCATION '$DIR/classes';
INSERT INTO classes VALUES (1);
SELECT * FROM parquet.`$DIR/classes`;
INSERT OVERWRITE DIRECTORY '$DIR/deep/p=1' USING text VALUES ('1,000.5');
INSERT OVERWRITE DIRECTORY '$DIR/deep/p=1/below' USING text VALUES ('2');
SET mapreduce.input.fileinputformat.input.dir.recursive = true;
CREATE EXTERNAL TABLE deep (d DECIMAL(9, 1)) STORED AS TEXTFILE LOCATION '$DIR/deep/p=1';
SELECT * FROM deep;
CREATE EXTERNAL TABLE deep_parts (d DECIMAL(9, 1)) PARTITIONED BY (p INT) STORED AS TEXTFILE LOCATION '$DIR/deep';
MSCK REPAIR TABLE deep_parts;
SELECT * FROM deep_parts;
SET hive.exec.compress.output = true;
SET mapreduce.output.fileoutputformat.compress.codec = org.apache.hadoop.io.compress.GzipCodec;
CREATE TABLE packed STORED AS TEXTFILE AS SELECT 1 AS n;
SELECT n, right(input_file_name(), 3) AS extension FROM packed;
