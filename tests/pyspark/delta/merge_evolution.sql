-- A table gets only the fields that a clause assigns.
CREATE TABLE t USING delta AS SELECT 1 AS id, named_struct('y', 1, 'z', 2, 'deep', named_struct('a', 1)) AS r;
CREATE TEMP VIEW s AS SELECT id, named_struct('w', 6, 'x', 7, 'y', 8, 'deep', named_struct('a', 2, 'b', 3, 'c', 4)) AS r, named_struct('m', 1, 'n', 2) AS other, 5 AS plain FROM VALUES (1), (2) AS v(id);
MERGE WITH SCHEMA EVOLUTION INTO t USING s ON t.id = s.id WHEN MATCHED THEN UPDATE SET r.y = 0;
SELECT * FROM t;
MERGE WITH SCHEMA EVOLUTION INTO t USING s ON t.id = s.id WHEN MATCHED THEN UPDATE SET t.r.y = s.r.y, r.deep.b = s.r.deep.b;
SELECT * FROM t;
MERGE WITH SCHEMA EVOLUTION INTO t USING s ON t.id = s.id WHEN MATCHED THEN UPDATE SET r.x = 70, other.n = s.other.n;
SELECT * FROM t;
MERGE WITH SCHEMA EVOLUTION INTO t USING s ON t.id = s.id WHEN NOT MATCHED THEN INSERT (id) VALUES (s.id);
SELECT * FROM t;
MERGE WITH SCHEMA EVOLUTION INTO t USING s ON t.id = s.id WHEN MATCHED THEN UPDATE SET r.deep = named_struct('a', 9, 'b', 9, 'c', 9);
SELECT * FROM t;
MERGE WITH SCHEMA EVOLUTION INTO t USING s ON t.id = s.id + 5 WHEN NOT MATCHED BY SOURCE THEN UPDATE SET plain = 1;
MERGE WITH SCHEMA EVOLUTION INTO t USING s ON t.id = s.id WHEN MATCHED THEN UPDATE SET r = s.r;
SELECT * FROM t;

-- A struct that lacks a field.
CREATE TABLE people USING delta AS SELECT 1 AS id, named_struct('street', 'Old', 'zip', 10) AS address, array(named_struct('a', 1, 'b', 2)) AS pairs;
CREATE TEMP VIEW moved AS SELECT id, named_struct('street', 'New') AS address, array(named_struct('a', 3, 'b', 4)) AS pairs FROM VALUES (1), (2) AS v(id);
UPDATE people SET address = named_struct('street', 'New');
UPDATE people SET pairs = array(named_struct('a', 5));
MERGE INTO people USING moved ON people.id = moved.id WHEN MATCHED THEN UPDATE SET address = moved.address;
MERGE INTO people USING moved ON people.id = moved.id + 5 WHEN NOT MATCHED BY SOURCE THEN UPDATE SET address = named_struct('street', 'New');
SELECT * FROM people;
MERGE WITH SCHEMA EVOLUTION INTO people USING moved ON people.id = moved.id WHEN MATCHED THEN UPDATE SET address = moved.address;
SELECT * FROM people;
UPDATE people SET address.zip = 11;
SET spark.databricks.delta.schema.autoMerge.enabled = true;
UPDATE people SET address = named_struct('street', 'Third');
SELECT * FROM people;
