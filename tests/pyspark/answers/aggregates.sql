CREATE TEMP VIEW v AS SELECT * FROM VALUES (10, 2, 'b'), (20, 0, 'a'), (30, 1, NULL), (40, 3, 'a'), (9, 1, 'c'), (NULL, 1, 'c') t(v, n, c);
SELECT percentile_disc(array(0, 0.2, 0.5, 1)) WITHIN GROUP (ORDER BY v DESC) AS a, percentile_cont(array(0.1, 0.3)) WITHIN GROUP (ORDER BY v DESC) AS b,
  percentile(v, 0.4, n) AS c, median(make_ym_interval(0, v)) AS d, percentile(make_dt_interval(v), 0.3) AS e, avg(timestamp_seconds(v)) AS f,
  stddev(DISTINCT n) AS g, regr_avgx(n, v * 1.0) AS h, regr_r2(1, v) AS i, regr_intercept(n, v) AS j, bit_or(NULL) AS k
FROM v;
SELECT mode() WITHIN GROUP (ORDER BY c), mode() WITHIN GROUP (ORDER BY c DESC), mode(c, true) FROM v;
SELECT listagg(DISTINCT v, ',') WITHIN GROUP (ORDER BY v DESC) AS a, listagg(c, CAST(NULL AS STRING)) WITHIN GROUP (ORDER BY v NULLS LAST) AS b,
  sort_array(collect_union(array(c)) RESPECT NULLS) AS c, sort_array(collect_union(array(c))) AS d
FROM v;
SELECT v, listagg(c) WITHIN GROUP (ORDER BY c DESC) OVER (PARTITION BY n > 0) AS all FROM v;
SELECT try_sum(d) AS a, try_sum(d) FILTER (WHERE d <> 7) AS b, try_avg(d) FILTER (WHERE d = 7) AS c, try_avg(i) AS e
FROM VALUES (99999999999999999999999999999999999999BD, INTERVAL 2147483647 MONTH), (7BD, INTERVAL 1 MONTH), (-5BD, NULL) t(d, i);
SELECT avg(i) FROM VALUES (INTERVAL 2147483647 MONTH), (INTERVAL 1 MONTH) t(i);
SELECT approx_count_distinct(id % 100) AS a, approx_count_distinct(string(id)) AS b, approx_count_distinct(id % 700, 0.02) AS c,
  approx_count_distinct(id % 1000) AS d, abs(approx_count_distinct(id % 1800) - 1800) < 180 AS f, approx_count_distinct(NULL) AS e
FROM range(5000);
SELECT bool_and(n) FROM v;
SELECT stddev(n > 0) FROM v;
SELECT percentile(v, 1.5) FROM v;
SELECT percentile(v, 0.5, -n) FROM v;
SELECT mode(v) WITHIN GROUP (ORDER BY v) FROM v;
SELECT sort_array(collect_list(v div n) FILTER (WHERE n <> 0)) AS a, sort_array(collect_set(6 div n > 2) FILTER (WHERE n <> 0)) AS b,
  median(v / n) FILTER (WHERE n <> 0) AS c, mode(6 div n) FILTER (WHERE n <> 0) AS d, approx_count_distinct(6 div n) FILTER (WHERE n > 1) AS e,
  percentile_cont(0.5) WITHIN GROUP (ORDER BY v div n) FILTER (WHERE n <> 0) AS f, percentile_approx(v div n, 1 / 2) FILTER (WHERE n > 5) AS g,
  listagg(string(6 div n), ',') WITHIN GROUP (ORDER BY v) FILTER (WHERE n <> 0) AS h
FROM v;
SET spark.sql.legacy.statisticalAggregate=true;
SELECT n, stddev(v) AS a, corr(v, v) AS b, kurtosis(v) AS c FROM v WHERE n <> 1 OR v IS NULL GROUP BY n;
SET spark.sql.legacy.percentileDiscCalculation=true;
SET spark.sql.legacy.histogramNumericPropagateInputType=false;
SELECT percentile_disc(array(0.3, 0.6, 0.9)) WITHIN GROUP (ORDER BY v) AS a, histogram_numeric(v, 9) AS b FROM v;
