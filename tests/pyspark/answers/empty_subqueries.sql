-- A subquery that has no row by its constants is a NULL literal, and so is IN of it.
SELECT (SELECT x FROM (SELECT 1 x) WHERE x = 2) IN (SELECT id FROM range(3)) AS found;
SELECT (SELECT y FROM (SELECT x AS y FROM (SELECT 1 x)) WHERE y + 1 > 2) NOT IN (SELECT id FROM range(3)) AS found;
SELECT (SELECT x FROM (SELECT 1 x) WHERE x = 1) IN (SELECT id FROM range(3)) AS found;
SELECT (SELECT id FROM range(3) WHERE id = 7) IN (SELECT id FROM range(3)) AS found;
