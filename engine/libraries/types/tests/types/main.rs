//! Spellings of types, as Spark writes and reads them.

use firesteel_types::{DataType, quoted_if_needed};

const COLUMNS: &str = "a INT NOT NULL,b ARRAY<BIGINT>,c MAP<STRING, STRUCT<x: INT, `y z`: DECIMAL(5,2) NOT NULL>>,d INTERVAL DAY,\
    e INTERVAL YEAR TO MONTH,f TIMESTAMP_NTZ,g CHAR(3),`1a` VOID,h STRING COMMENT 'it\\'s',i TIME(6),j INTERVAL,k BINARY";

fn read(text: &str) -> DataType {
    DataType::from_ddl(text).unwrap_or_else(|fault| panic!("{text}: {fault}"))
}

#[test]
fn columns_come_back_as_they_were_written() {
    assert_eq!(read(COLUMNS).ddl(), COLUMNS);
    assert_eq!(read("a: int, b string").ddl(), "a INT,b STRING");
    assert_eq!(
        read("a decimal, b dec(3), c timestamp without time zone, d long").ddl(),
        "a DECIMAL(10,0),b DECIMAL(3,0),c TIMESTAMP_NTZ,d BIGINT"
    );
}

#[test]
fn types_have_three_names() {
    let nested = read("array<struct<a int, b: map<tinyint,interval day to second>>>");
    assert_eq!(nested.simple_string(), "array<struct<a:int,b:map<tinyint,interval day to second>>>");
    assert_eq!(nested.sql(), "ARRAY<STRUCT<a: INT, b: MAP<TINYINT, INTERVAL DAY TO SECOND>>>");
    assert_eq!(nested.type_name(), "array");
    assert_eq!(read("bigint").type_name(), "long");
}

#[test]
fn a_schema_is_drawn_as_a_tree() {
    let tree = "root\n |-- a: integer (nullable = false)\n |-- b: array (nullable = true)\n |    |-- element: map (containsNull = true)\n \
        |    |    |-- key: string\n |    |    |-- value: struct (valueContainsNull = true)\n |    |    |    |-- x: long (nullable = true)\n";
    let schema = read("a int not null, b array<map<string,struct<x:bigint>>>");
    assert_eq!(schema.tree_string(None), tree);
    assert_eq!(
        schema.tree_string(Some(1)),
        "root\n |-- a: integer (nullable = false)\n |-- b: array (nullable = true)\n"
    );
}

#[test]
fn json_goes_both_ways() {
    let written = r#"{"type":"struct","fields":[{"name":"a","type":{"type":"array","elementType":"integer","containsNull":true},"nullable":false,"metadata":{}},{"name":"b","type":"decimal(5,2)","nullable":true,"metadata":{"comment":"x"}}]}"#;
    let schema = read("a array<int> not null, b decimal(5,2) comment 'x'");
    assert_eq!(schema.json(), written);
    assert_eq!(DataType::from_json(written), Ok(schema));
    let all = read(COLUMNS);
    assert_eq!(DataType::from_json(&all.json()), Ok(all));
    for wrong in ["", "{}", r#""foo""#, r#"{"type":"array"}"#, r#"{"type":"struct","fields":1}"#] {
        assert_eq!(
            DataType::from_json(wrong).map_err(|fault| fault.name),
            Err("INVALID_JSON_DATA_TYPE".into()),
            "{wrong}"
        );
    }
}

#[test]
fn faults_say_what_and_where() {
    for (text, name, place) in [
        ("a int b int", "PARSE_SYNTAX_ERROR", "(line 1, pos 6)"),
        ("a int,", "PARSE_SYNTAX_ERROR", "(line 1, pos 6)"),
        ("a int,\n b foo", "UNSUPPORTED_DATATYPE", "(line 2, pos 3)"),
        ("array", "INCOMPLETE_TYPE_DEFINITION.ARRAY", "(line 1, pos 0)"),
        ("varchar", "DATATYPE_MISSING_SIZE", "(line 1, pos 0)"),
        ("interval second to day", "PARSE_SYNTAX_ERROR", "(line 1, pos 16)"),
        ("", "PARSE_EMPTY_STATEMENT", "(line 1, pos 0)"),
        ("a 'x", "PARSE_SYNTAX_ERROR", "(line 1, pos 2)"),
        ("decimal(39,1)", "DECIMAL_PRECISION_EXCEEDS_MAX_PRECISION", ""),
        ("decimal(5,6)", "DECIMAL_SCALE_EXCEEDS_PRECISION", ""),
    ] {
        let fault = DataType::from_ddl(text).expect_err(text);
        assert_eq!(fault.name, name, "{text}");
        assert!(fault.place.contains(place), "{text}: {fault}");
    }
    let deep = format!("{}int{}", "array<".repeat(100_000), ">".repeat(100_000));
    assert_eq!(
        DataType::from_ddl(&deep).map_err(|fault| fault.name),
        Err("FAILED_TO_PARSE_TOO_COMPLEX".into())
    );
}

#[test]
fn names_are_quoted_where_sql_needs_it() {
    for (name, written) in
        [("a_1", "a_1"), ("1a", "`1a`"), ("a b", "`a b`"), ("a`b", "`a``b`"), ("", "``"), ("é", "`é`")]
    {
        assert_eq!(quoted_if_needed(name), written);
    }
}
