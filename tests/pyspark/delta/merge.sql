CREATE TABLE t (id INT, name STRING, n INT) USING delta TBLPROPERTIES (delta.enableChangeDataFeed = true);
INSERT INTO t VALUES (1, 'a', 10), (2, 'b', NULL), (3, 'c', 30), (NULL, 'null', 0);
CREATE TEMP VIEW s AS SELECT * FROM VALUES (1, 'A', 1), (2, 'B', 2), (4, 'D', NULL), (NULL, 'NULL', 5) AS v(id, name, n);
MERGE INTO t USING s ON t.id = s.id WHEN MATCHED THEN UPDATE SET * WHEN NOT MATCHED THEN INSERT *;
SELECT * FROM t;
SELECT id, name, n, _change_type, _commit_version FROM table_changes('t', 1);

-- The first clause whose condition is true counts, and NULL is not true.
MERGE INTO t USING s ON t.id = s.id
  WHEN MATCHED AND s.n > 1 THEN DELETE
  WHEN MATCHED AND s.n > 0 THEN UPDATE SET n = t.n + s.n
  WHEN NOT MATCHED AND s.n > 10 THEN INSERT (id) VALUES (99)
  WHEN NOT MATCHED THEN INSERT (name, id) VALUES (s.name || '!', 50)
  WHEN NOT MATCHED BY SOURCE AND t.id = 3 THEN UPDATE SET name = 'alone'
  WHEN NOT MATCHED BY SOURCE AND t.n = 0 THEN DELETE
;
SELECT * FROM t;
SELECT id, name, n, _change_type FROM table_changes('t', 3, 3);

-- Two rows of the source match one of the table.
CREATE TEMP VIEW twice AS SELECT * FROM VALUES (1, 'x', 1), (1, 'y', 2), (7, 'z', 3), (7, 'z', 3) AS v(id, name, n);
MERGE INTO t USING twice s ON t.id = s.id WHEN MATCHED THEN UPDATE SET *;
MERGE INTO t USING twice s ON t.id = s.id WHEN NOT MATCHED THEN INSERT *;
MERGE INTO t USING twice s ON t.id = s.id AND t.id = 1 WHEN MATCHED THEN DELETE;
SELECT * FROM t;

-- Equal rows of the table stay two, and a source may be the table itself, or empty.
MERGE INTO t USING (SELECT DISTINCT id FROM t WHERE id = 7) s ON t.id = s.id WHEN MATCHED THEN UPDATE SET n = n + 1;
MERGE INTO t USING (SELECT * FROM s WHERE false) s ON t.id = s.id WHEN MATCHED THEN DELETE WHEN NOT MATCHED THEN INSERT *;
MERGE INTO t a USING (SELECT * FROM s WHERE id IS NULL) b ON a.id <=> b.id WHEN MATCHED THEN UPDATE SET a.n = -1;
MERGE INTO t USING (SELECT 40 AS low) s ON t.id > s.low WHEN MATCHED THEN UPDATE SET name = 'high';
SELECT * FROM t;
DELETE FROM t WHERE id = 7;
UPDATE t SET n = 0 WHERE id = 3;
SELECT _change_type, count(*) FROM table_changes('t', 0) GROUP BY 1;

-- Mistakes.
MERGE INTO t USING s ON id = id WHEN MATCHED THEN DELETE;
MERGE INTO t USING (SELECT 1 AS id) s ON t.id = s.id WHEN NOT MATCHED THEN INSERT *;
MERGE INTO t USING s ON t.id = s.id WHEN MATCHED THEN DELETE WHEN MATCHED AND s.n > 1 THEN UPDATE SET n = 1;
MERGE WITH SCHEMA EVOLUTION INTO t USING (SELECT 3 AS id, 'e' AS name, 1 AS n, true AS extra) s ON t.id = s.id WHEN MATCHED THEN UPDATE SET *;
SELECT * FROM t;

-- Files of more than one batch.
CREATE TABLE big USING delta PARTITIONED BY (k) AS SELECT id, id % 2 AS k, 0L AS v FROM range(16386);
MERGE INTO big USING (SELECT id, id % 3 AS k, id AS v FROM range(8000, 20000, 3)) s ON big.id = s.id
  WHEN MATCHED AND s.id % 5 = 0 THEN DELETE WHEN MATCHED THEN UPDATE SET * WHEN NOT MATCHED THEN INSERT *
;
SELECT k, count(*), count(DISTINCT id), sum(v) FROM big GROUP BY k;
