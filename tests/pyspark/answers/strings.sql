-- Formats of numbers, URLs, encodings and the edges of string functions.
SELECT array(to_char(-45, '999'), to_char(0.5, '9.99'), to_char(5, '990'), to_char(5, '099'), to_char(1.234, '9.99'), to_char(12, '9,999'),
  to_char(12, '0,000'), to_char(12345, '9,999.9'), to_char(-5, 'S999'), to_char(5, 'MI999'), to_char(5, '999MI'), to_char(-5, '999PR'), to_char(5, '$999'),
  to_char(-5, 'S$999'), to_char(1, '9.'), to_char(-0.1, 'S9.9'), to_char(1.1F, '9.9'), to_char(0, '99.'), to_char(0, 'S99'), to_char(1, NULL)) a,
  array(try_to_number('5', '000'), try_to_number('1,234', '9,999'), try_to_number('1234', '9,999'), try_to_number('', '9'), try_to_number('1 2', '99'),
  try_to_number('+5', 'MI9'), try_to_number('1.5', '9'), try_to_number('.5', '9.9'), try_to_number('1.5', '9.00'), try_to_number('<5>', '9PR'),
try_to_number('5', '$9'), try_to_number('-$5', 'S$9'), try_to_number('5-', '9MI'), try_to_number('0005', '99'), try_to_number('.', '9.9')) b;
SELECT to_number('1', '9,,9');
SELECT array(format_number(0.125, 2), format_number(2.675D, 2), format_number(1.1F, 10), format_number(-0.001, 2), format_number(1e20, 1),
  format_number(0.5, '#.##'), format_number(0.256, '#.0%'), format_number(1234.5, '$#,##0.00'), format_number(-5, '0.0;(0.0)'),
  format_number(12345.678, '0.00E0'), format_number(1234567, '#,####'), format_number(1234.5, ''), format_number(5, "'#'000. x"), format_number(0.00012, '##0.#E00')) a,
  format_string('%x|%X|%#o|%08.2f|%,.2f|%(d|% d|%.2E|%g|%g|%10.3s|%b|%c|%<d|%5%', -1, 255, 8, -1.5D, 1234567.891D, -5, 5, 0.000125D, 12345.678D, 1e-5, 'abcdef', NULL, 65) b,
format_string('%s|%.2f|%.0f|%f|%.1f|%.2f|%.1e|%2$s', DATE'2024-01-01', 0.125D, 2.5D, double('nan'), -0.04D, double(NULL), 9.99D) c;
SELECT n, try_parse_url(u, 'HOST') host, try_parse_url(u, 'FILE') file, try_parse_url(u, 'AUTHORITY') authority, try_parse_url(u, 'QUERY', 'a') a FROM VALUES
  (1, 'http://a_b.com/x'), (2, 'http://u:p@[::1]:80/x?b=1&a=2'), (3, 'mailto:a@b?a=1'), (4, 'file:///x'), (5, 'http://h/%zz'), (6, 'http://h/a[1]'),
  (7, 'http://h?a=[1]'), (8, 'http://h:x/'), (9, 'http://'), (10, 'http://1.2.3.999/'), (11, 'example.org/x')
t(n, u) ORDER BY n;
SELECT array(try_to_binary('YWJj\nZGVm', 'base64'), try_to_binary('YQ', 'base64'), try_to_binary('YQ=', 'base64'), try_to_binary('Y*Q=', 'base64')) a,
  length(base64(repeat('a', 60))) b, array(conv('-10', 10, -16), conv('-FFFFFFFFFFFFFFFF', 16, 10), conv('-0', 10, -10)) c,
  array(soundex('A-c c'), initcap('ßb éÉ'), quote('a\\b\'c'), overlay('abc', 'X', 0), overlay('äbc', 'X', 2), substring_index('aaa', 'aa', 2), url_decode('%ff')) d,
  array(locate('', 'abc', 9), locate('a', 'abc', NULL), xpath_short('<a>70000</a>', 'a')) e, overlay(X'010203', X'FF', 2) f,
sentences('Hi Mr. Smith, it costs 3.50. e-mail me! don\'t wait') g, lpad(X'41', 3, 'a') h;
SELECT encode('é', 'US-ASCII');
SELECT decode(X'FF', 'UTF-8');
SET spark.sql.legacy.codingErrorAction=true;
SET spark.sql.function.concatBinaryAsString=true;
SET spark.sql.function.eltOutputAsString=true;
SET spark.sql.chunkBase64String.enabled=false;
SELECT hex(initcap('İI İSTANBUL')) a, hex(initcap('aİ')) b;
SELECT map_from_arrays(array(1, 2), array('a'));
SET spark.sql.legacy.truncateForEmptyRegexSplit=true;
SELECT encode('é', 'US-ASCII') a, concat(X'41', X'42') b, elt(1, X'41') c, length(base64(repeat('a', 60))) d, split('abc', '', 2) e;
SET spark.sql.timeType.enabled=true;
SELECT TIME'10:00:00' + INTERVAL 2 HOURS a, TIME'10:00:00' - TIME'09:00:01.5' b, CAST(TIME'00:01:52.7' AS INT) c, CAST('10:11:12.987' AS TIME(1)) d,
CAST('10:11:12 PM' AS TIME) e, date_format(TIME'10:11:12.5', 'hh:mm a') f, CAST(TIMESTAMP'2024-01-01 10:11:12' AS TIME) g;
SELECT format_string('%-6s|%6s|%1s', 'a😀b', '😀😀', '😀') AS padded;
