SELECT CAST(1 AS DECIMAL(5, 0)) / CAST(3 AS INT) AS a, 1.0 / int(3) AS b, 1.0 / 3 AS c, 1.0 / NULL AS d, NULL div NULL AS e,
  CAST(double('NaN') AS DECIMAL(10, 2)) AS f, round(1.15F, 1) AS g, round(1, NULL) AS h, bit_count(true) AS i, ~NULL AS j, 1 & NULL AS k,
nanvl(1.0F, 2.0F) AS l, width_bucket(INTERVAL 1 DAY, INTERVAL 0 DAY, INTERVAL 10 DAY, 10) AS m, 2 > 1.1 AS n;
SELECT round(-0.0D, 2) AS zero, log(2, double('NaN')) AS nan, uniform(-20L, -10L, 0) AS a, uniform(10, 20.0F, 0) AS b, uniform(10, CAST(20 AS DECIMAL(10, 3)), 0) AS c, uniform(1Y, 10S, 0) AS d;
SELECT floor(double('NaN')) AS nan, ceil(-9.223372036854776E18) AS least;
SELECT floor(1E20) AS large;
SELECT id, format_number(max(d), 1) AS a, format_string('%s', max(d)) AS b, format_number(max_by(d, struct(id)), 0) AS c
FROM (SELECT id, CAST(nullif(id, 0) AS DECIMAL(10, 2)) AS d FROM range(2)) GROUP BY id;
SELECT ceil(double('-Infinity')) AS infinite;
SET spark.sql.decimalOperations.allowPrecisionLoss=false;
SELECT CAST(1.123456789012 AS DECIMAL(38, 12)) * CAST(1.000000001 AS DECIMAL(38, 9)) AS a, CAST(1 AS DECIMAL(38, 12)) / CAST(3 AS DECIMAL(38, 9)) AS b,
CAST(1 AS DECIMAL(38, 12)) + CAST(1 AS DECIMAL(38, 2)) AS c, CAST(1 AS DECIMAL(20, 2)) / CAST(3 AS DECIMAL(20, 2)) AS d;
SET spark.sql.legacy.literal.pickMinimumPrecision=false;
SET spark.sql.legacy.decimal.retainFractionDigitsOnTruncate=true;
SET spark.sql.legacy.typeCoercion.datetimeToString.enabled=true;
SET spark.sql.ansi.enabled=false;
SELECT 1.0 / 3 AS a, coalesce(CAST(1 AS DECIMAL(38, 0)), 0.5) AS b, DATE'2020-01-01' < '2020-01-01 10' AS c, '1.54' = 1.5 AS d, 1 = true AS e,
true <=> 2.0 AS f, round(127Y, -1) AS g, CAST(TIMESTAMP'2200-01-01' AS INT) AS h, coalesce(DATE'2020-01-01', 1, 'a') AS i;
SELECT k, sum(d) AS total, count(DISTINCT id) AS n, sum(d) > 3 AS is_large, coalesce(sum(d), 0.00) AS known
FROM (SELECT id, id % 2 AS k, CAST(id AS DECIMAL(10, 2)) AS d FROM range(5)) GROUP BY k HAVING sum(d) <> 1.5 ORDER BY k;
