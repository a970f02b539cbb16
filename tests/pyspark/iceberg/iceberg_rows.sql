SET spark.sql.catalog.rows=org.apache.iceberg.spark.SparkCatalog;
SET spark.sql.catalog.rows.type=hadoop;
SET spark.sql.catalog.rows.warehouse=$DIR/lake;
CREATE TABLE rows.db.t (id INT, name STRING, n INT) USING iceberg PARTITIONED BY (bucket(2, id));
INSERT INTO rows.db.t VALUES (1, 'a', 10), (2, 'b', NULL), (3, 'c', 30), (NULL, 'null', 0);
CREATE TEMP VIEW s AS SELECT * FROM VALUES (1, 'A', 1), (2, 'B', 2), (4, 'D', NULL), (NULL, 'NULL', 5) AS v(id, name, n);
MERGE INTO rows.db.t USING s ON t.id = s.id WHEN MATCHED THEN UPDATE SET * WHEN NOT MATCHED THEN INSERT *;
SELECT * FROM rows.db.t;
MERGE INTO rows.db.t USING s ON t.id = s.id
  WHEN MATCHED AND s.n > 1 THEN DELETE
  WHEN MATCHED AND s.n > 0 THEN UPDATE SET n = t.n + s.n, id = 11
  WHEN NOT MATCHED THEN INSERT (name, id) VALUES (s.name || '!', 50)
  WHEN NOT MATCHED BY SOURCE AND t.n = 0 THEN DELETE
;
SELECT * FROM rows.db.t;
SELECT name FROM rows.db.t WHERE id = 11;
MERGE INTO rows.db.t USING (SELECT * FROM VALUES (3, 'x'), (3, 'y') AS v(id, name)) s ON t.id = s.id WHEN MATCHED THEN UPDATE SET name = s.name;
UPDATE rows.db.t SET n = -n WHERE n > 3 OR id IN (SELECT id FROM s);
DELETE FROM rows.db.t WHERE id NOT IN (SELECT id FROM s);
DELETE FROM rows.db.t AS x WHERE EXISTS (SELECT 1 FROM s WHERE s.id = x.id);
DELETE FROM rows.db.t WHERE rand() < 2;
SELECT * FROM rows.db.t;

-- Upkeep.
CREATE TABLE rows.db.u (id BIGINT) USING iceberg TBLPROPERTIES ('commit.manifest.min-count-to-merge' = 3);
INSERT INTO rows.db.u VALUES (1);
INSERT INTO rows.db.u VALUES (2);
INSERT INTO rows.db.u VALUES (3);
INSERT INTO rows.db.u VALUES (4);
INSERT INTO rows.db.u VALUES (5);
SELECT count(*) < 4 AS merged, sum(added_data_files_count + existing_data_files_count) AS files FROM rows.db.u.manifests;
SELECT count(*) FROM rows.db.u TIMESTAMP AS OF '2200-01-01';
SELECT count(*) FROM rows.db.u VERSION AS OF 'main';
CALL rows.system.expire_snapshots('db.u');
CALL rows.system.remove_orphan_files(table => 'db.u', dry_run => true);
