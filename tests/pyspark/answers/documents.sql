-- JSON, CSV and XML in texts, with their options.
SELECT n, get_json_object(j, p) found FROM VALUES
  (1, '{"a":[1.50,1e400,-0,1e3]}', '$.a'), (2, '{"a":1,"a":2}', '$.a'), (3, '{"a":null,"a":2}', '$.a'), (4, '{"a":[{"b":1},{"b":2}]}', '$.a.b'),
  (5, '{"a":[{"b":"x"}]}', '$.a[*].b'), (6, '{"a":[{"b":[1,2]},{"b":[3]}]}', '$.a[*].b[*]'), (7, '[[1,2],[3]]', '$[*][*]'), (8, '[null]', '$[0]'),
  (9, '{"a":{"b":1}}', '$.a.*'), (10, '{"a]":1} x', "$['a]']"), (11, '[[1],[2]]', '$[0][*]'), (12, '{"a":1}', '$["a"]')
t(n, j, p) ORDER BY n;
SELECT from_json('{"a":1.50,"b":[1e3]}', 'a string, b string') a, from_json('[1, "x"]', 'array<int>') b, json_array_length('[1,2] x') c,
  from_json('{"a":""}', 'a int, _corrupt_record string') d, from_json('{"a":200}', 'a byte', map('header', 'true')) e,
  from_json('{"d":"1","y":"1-2"}', 'd interval day, y interval year to month') f, from_json('{"a":1}', 'v variant', map('singleVariantColumn', 'v')) g,
  from_json('{"a":"5. März 2024"}', 'a date', map('dateFormat', 'd. MMMM yyyy', 'locale', 'de-DE')) h,
  from_json('{"a":"2024-01-05","b":"05.01.2024"}', 'a timestamp, b timestamp_ntz',
map('timestampFormat', 'dd.MM.yyyy', 'timestampNTZFormat', 'dd.MM.yyyy', 'enableDateTimeParsingFallback', 'true')) i;
SELECT j, from_json(j, 'a double') AS a, from_json(j, 'a float') AS b, from_json(j, 'a string') AS c FROM VALUES
  ('{"a":NaN}'), ('{"a":+Infinity}'), ('{"a":-INF}'), ('{"a":INF}'), ('{"a":"INF"}'), ('{"a":"+INF"}'), ('{"a":[NaN,+INF]}')
t(j);
SELECT to_json(named_struct('a', array(1, 2), 'b', named_struct('c', 1), 'e', array(), 'n', array(map(1, 2))), map('pretty', 'true')) a,
  to_json(map('é', '😀', 'a', NULL), map('writeNonAsciiCharacterAsCodePoint', 'true', 'sortKeys', 'true')) b,
  to_json(named_struct('a', 0.00000001, 'c', float('nan'), 'i', INTERVAL 1 DAY, 'y', INTERVAL 2 MONTHS)) c,
to_json(map(named_struct('a', 1, 'b', DATE'2024-01-01'), 1)) d;
SELECT schema_of_json('{"b":null,"c":[],"d":{},"f":[1,1.5],"g":[1,100000000000000000000],"h":[{"a":null},{"a":1}]}') a,
  schema_of_json('{"a":1.50,"b":null,"e":"2024-01-01 00:00:00"}', map('prefersDecimal', 'true', 'dropFieldIfAllNull', 'true', 'inferTimestamp', 'true')) b,
  schema_of_json('{"a":1.5,"c":[true]}', map('primitivesAsString', 'true')) c,
  schema_of_csv('1,3000000000,100000000000000000000,1.5,2024-01-01,2024-1-1,true,,x') d, schema_of_csv('05.01.2024', map('dateFormat', 'dd.MM.yyyy')) e,
schema_of_xml('<r z="1"><a>1</a><a>1.5</a><b/><c>2024-01-01</c><e>true</e><g x="1">t</g></r>') f;
SELECT from_csv(',""', 'a string, b string', map('emptyValue', 'E', 'nullValue', 'N')) a, from_csv('n,m', 'a double, c double', map('nanValue', 'n', 'negativeInf', 'm')) b,
  from_csv(' 1, 2.5,200, 3', 'a int, b double, e byte, i interval day') c,
  to_csv(named_struct('a', '', 'b', NULL, 'c', 'x"y', 'd', ' a\\,b ', 'f', array(1, NULL), 'g', map('a', 1), 'i', X'4142', 'j', INTERVAL 1 DAY)) d,
to_csv(named_struct('a', 1, 'b', NULL), map('quoteAll', 'true')) e, to_csv(named_struct('a', array(DATE'2024-01-02', NULL)), map('dateFormat', 'dd', 'nullValue', 'N')) f;
SELECT from_xml('<r><a> 1 </a><b></b><d>x</d><l>1</l><l>x</l><l/></r>', 'a int, b string, d int, l array<int>') a,
  from_xml('<r><a> x </a><b>N</b></r>', 'a string, b string', map('ignoreSurroundingSpaces', 'false', 'nullValue', 'N')) b,
  from_xml('<r xmlns:n="u"><n:a>1</n:a><s x="1">t<b>2</b></s><m y="3"><k>1</k></m></r>', 'a int, `n:a` int, s string, m map<string,int>') c,
  to_xml(named_struct('a', NULL, 'c', array(array(1)), 'd', map('k', binary('x')), 'e', '', 'f', named_struct('_x', 1, '_VALUE', 'v'), 'j', '<&>')) d,
to_xml(named_struct('a', NULL, 'c', array(array(1))), map('nullValue', 'N', 'indent', '', 'arrayElementName', 'el', 'rowTag', 'R')) e;
SELECT from_json('{}', 'a int', map('mode', 'dropMalformed'));
SELECT from_json('1', 'int');
SET spark.sql.jsonGenerator.ignoreNullFields=false;
SET spark.sql.columnNameOfCorruptRecord=bad;
SET spark.sql.binaryOutputStyle=BASE64;
SET spark.sql.legacy.castComplexTypesToString.enabled=true;
SELECT to_json(named_struct('a', int(NULL))) a, from_json('x', 'a int, bad string').bad b, to_csv(named_struct('i', X'4142')) c,
array(NULL, 1, NULL) d, map(1, NULL, 2, 3) e, named_struct('a', NULL, 'b', 1) f;
SELECT array(try_parse_json("{'a':1}"), try_parse_json('{"a":1,"a":2}'), try_parse_json('1 x')) a, from_json('{"a":"1,5"}', 'a decimal(5,1)', map('locale', 'de')) b,
  array(xpath_string('<a xmlns="u"><b>1&amp;&#65;</b></a>', 'a/b'), xpath_string('<a><n:b c="x:y">1</n:b></a>', 'a/child::b[@c="x:y"]')) c,
from_xml('<a xmlns="u"><n:b><![CDATA[<]]></n:b><l>1</l><l>x</l><c>2</c></a>', '_xmlns string, `n:b` string, l array<int>, c int') d;
SELECT to_xml(parse_json('{"a":[1,2],"b":{"_x":"y","c":1.5}}')) a;
