-- q1: one small column
SELECT count(*) AS n FROM visits WHERE ad_id <> 0;

-- q2: sums of many small columns
SELECT sum(count_1) AS a, sum(count_5) AS b, sum(count_10) AS c, sum(count_15) AS d, sum(count_20) AS e, sum(count_25) AS f,
    sum(count_30) AS g, sum(flag_10) AS h, sum(flag_20) AS i, sum(flag_30) AS j, avg(screen_width) AS width
FROM visits;

-- q3: distinct numbers
SELECT count(DISTINCT user_id) AS users FROM visits;

-- q4: distinct texts
SELECT count(DISTINCT phrase) AS phrases FROM visits;

-- q5: distinct numbers in groups, beside other aggregates
SELECT region_id, count(*) AS n, count(DISTINCT user_id) AS users, avg(screen_width) AS width
FROM visits GROUP BY region_id ORDER BY n DESC, region_id LIMIT 10;

-- q6: few groups by a text that is mostly empty
SELECT phone_model, count(DISTINCT user_id) AS users
FROM visits WHERE phone_model <> '' GROUP BY phone_model ORDER BY users DESC, phone_model LIMIT 10;

-- q7: many groups by such a text
SELECT engine_id, phrase, count(*) AS n
FROM visits WHERE phrase <> '' GROUP BY engine_id, phrase ORDER BY n DESC, engine_id, phrase LIMIT 10;

-- q8: many groups by a number and a text
SELECT user_id, phrase, count(*) AS n FROM visits GROUP BY user_id, phrase ORDER BY n DESC, user_id, phrase LIMIT 10;

-- q9: a group for each row
SELECT visit_id, client_ip, count(*) AS n, sum(is_refresh) AS refreshes
FROM visits GROUP BY visit_id, client_ip ORDER BY n DESC, visit_id LIMIT 10;

-- q10: many groups by a long text
SELECT url, count(*) AS n FROM visits GROUP BY url ORDER BY n DESC, url LIMIT 10;

-- q11: all columns of few rows, which a number finds
SELECT * FROM visits WHERE site_id = 1234 ORDER BY visit_id LIMIT 100;

-- q12: a search in a long text
SELECT count(*) AS n FROM visits WHERE url LIKE '%zengor%';

-- q13: searches in two long texts, and aggregates of texts
SELECT phrase, min(url) AS url, min(title) AS title, count(*) AS n
FROM visits WHERE title LIKE '%quipel%' AND url NOT LIKE '%.example/kalo%' AND phrase <> ''
GROUP BY phrase ORDER BY n DESC, phrase LIMIT 10;

-- q14: all columns of the first rows that a search finds
SELECT * FROM visits WHERE url LIKE '%zengor%' ORDER BY event_time, visit_id LIMIT 10;

-- q15: the top rows by a nullable number, with long texts
SELECT visit_id, load_ms, url, title, referrer FROM visits WHERE load_ms IS NOT NULL ORDER BY load_ms DESC, visit_id LIMIT 10;

-- q16: the top rows by a text
SELECT phrase FROM visits WHERE phrase <> '' ORDER BY phrase LIMIT 10;

-- q17: a function of every long text
SELECT site_id, avg(length(url)) AS letters, count(*) AS n
FROM visits GROUP BY site_id HAVING count(*) > 100 ORDER BY n DESC, site_id LIMIT 25;

-- q18: groups by a part of a nullable text
SELECT split_part(referrer, '/', 3) AS host, count(*) AS n, min(referrer) AS referrer
FROM visits WHERE referrer IS NOT NULL GROUP BY 1 ORDER BY n DESC, host LIMIT 25;

-- q19: one site in one week: row groups are skipped, and several small columns drop most other rows
SELECT title, count(*) AS n
FROM visits WHERE site_id = 7 AND event_date BETWEEN DATE '2025-03-10' AND DATE '2025-03-16' AND is_refresh = 0 AND is_download = 0
GROUP BY title ORDER BY n DESC, title LIMIT 10;

-- q20: a series over time
SELECT CAST(date_trunc('hour', event_time) AS STRING) AS begins, count(*) AS n, avg(load_ms) AS load_ms, max(scroll_depth) AS depth
FROM visits WHERE is_mobile = 1 GROUP BY date_trunc('hour', event_time) ORDER BY 1;

-- q21: columns that are mostly NULL
SELECT tag_source, tag_medium, count(*) AS n, sum(price) AS revenue, avg(age) AS age
FROM visits WHERE tag_campaign IS NOT NULL GROUP BY tag_source, tag_medium ORDER BY n DESC, tag_source, tag_medium LIMIT 20;

-- q22: the pages of few users, whose keys come from the same table
SELECT url, count(*) AS n
FROM visits WHERE user_id IN (SELECT user_id FROM visits WHERE price > 1000 AND is_mobile = 1 AND age < 30)
GROUP BY url ORDER BY n DESC, url LIMIT 10;
