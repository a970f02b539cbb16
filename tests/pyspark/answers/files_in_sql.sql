-- spark.sql.runSQLOnFiles=false forbids reading files by their path.
INSERT OVERWRITE DIRECTORY '$DIR/t' USING parquet SELECT 1 AS n;
SELECT * FROM parquet.`$DIR/t`;
SET spark.sql.runSQLOnFiles=false;
SELECT * FROM parquet.`$DIR/t`;
CREATE TEMPORARY VIEW v USING parquet OPTIONS (path '$DIR/t');
SELECT * FROM v;
