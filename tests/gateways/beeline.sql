SET spark.sql.session.timeZone = UTC;
SELECT * FROM orders ORDER BY id;
SELECT '${hivevar:day}' AS day, '${hiveconf:region}' AS region, current_database() AS db;
!tables big_orders
!columns big_orders
