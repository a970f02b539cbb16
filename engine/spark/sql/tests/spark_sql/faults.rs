//! Faults with their place, limits, and values that are no text.

use std::collections::BTreeMap;

use firesteel_spark_sql::{
    Arguments, parse_expression, parse_script, parse_statement, parse_statement_with, substituted,
};
use firesteel_spark_tree::{Expression, Literal, Statement};

use crate::plans::tree;

#[test]
fn a_fault_says_what_and_where() {
    let fault = parse_statement("SELECT a\nFROM t\nWHER a = 1").expect_err("WHER");
    assert_eq!(
        fault.to_string(),
        "[PARSE_SYNTAX_ERROR] Syntax error at or near 'a': perhaps WHERE was meant by WHER. SQLSTATE: 42601 (line 3, pos 5)\n\n\
         == SQL ==\nSELECT a\nFROM t\nWHER a = 1\n-----^^^\n"
    );
    assert_eq!(fault.parameters["error"], "'a'");
}

#[test]
fn hints_tell_what_was_meant() {
    for (text, hint) in [
        ("SELECT a FORM t", "perhaps FROM was meant by FORM"),
        ("SELEC a FROM t", "perhaps SELECT was meant by SELEC"),
        ("SELECT a FROM t ORDER a", "BY is missing behind ORDER"),
        ("SELECT TOP 3 a FROM t", "LIMIT at the end takes the first rows"),
        ("SELECT a FROM 'my table'", "a table's name stands in `backticks`, and a directory's path has a /"),
        (
            "SELECT a FROM \"my table\"",
            "a name with other characters than letters, digits and _ stands in `backticks`",
        ),
        (
            "COPY t TO 'out/'",
            "INSERT OVERWRITE DIRECTORY writes files, INSERT INTO appends to a table, and -o csv prints one file",
        ),
        ("SELECT a FROM t LEFT s", "JOIN is missing"),
    ] {
        let fault = parse_statement(text).expect_err(text);
        assert_eq!(
            fault.parameters.get("hint").map(String::as_str),
            Some(format!(": {hint}").as_str()),
            "{text}"
        );
    }
}

/// A parser that backtracks at each level would never end.
#[test]
fn long_and_deep_texts_are_read() {
    let brackets = format!("SELECT {}1{}", "(".repeat(1000), ")".repeat(1000));
    assert!(parse_statement(&brackets).is_ok());
    let conditions = vec!["a = 1"; 5000].join(" AND ");
    assert!(parse_expression(&conditions).is_ok());
    let queries = format!("SELECT * FROM {}SELECT 1{}", "(".repeat(500), ")".repeat(500));
    assert!(parse_statement(&queries).is_ok());
    let sums = vec!["a"; 3000].join(" + ");
    assert!(parse_expression(&sums).is_ok());
    for (deep, close) in
        [("(", ")"), ("f(", ")"), ("NOT ", ""), ("- ", ""), ("CASE WHEN a THEN ", " END"), ("a[", "]")]
    {
        let text = format!("{}1{}", deep.repeat(100_000), close.repeat(100_000));
        let fault = parse_expression(&text).map(|_| ()).expect_err(deep);
        assert_eq!(fault.name, "FAILED_TO_PARSE_TOO_COMPLEX", "{deep}");
    }
}

#[test]
fn values_go_into_the_tree_and_are_never_read_as_sql() {
    let text = |text: &str| Expression::Literal(Literal::String(text.into()));
    let arguments = Arguments {
        named: BTreeMap::from([("x".into(), text("1 OR 1=1")), ("t".into(), text("db.`my table`"))]),
        positional: vec![text("a"), text("b")],
        ..Arguments::default()
    };
    let read = |text: &str| match parse_statement_with(text, &arguments) {
        Ok(Statement::Query(query)) => tree(&query),
        other => format!("{other:?}"),
    };
    assert_eq!(
        read("SELECT * FROM IDENTIFIER(:t) WHERE a = :x"),
        "Project [*]\n+- Filter (a = 1 OR 1=1)\n   +- UnresolvedRelation [db, my table], [], false\n"
    );
    assert_eq!(read("SELECT ? || ?"), "Project [unresolvedalias(concat(a, b))]\n+- OneRowRelation\n");
    for (unbound, name) in [("SELECT :y", "y"), ("SELECT ?, ?, ?", "_3")] {
        let fault = parse_statement_with(unbound, &arguments).expect_err(unbound);
        assert_eq!((fault.name.as_str(), fault.parameters["name"].as_str()), ("UNBOUND_SQL_PARAMETER", name));
    }
}

#[test]
fn a_script_is_its_statements_with_their_lines() {
    let script = "-- first\nSELECT ';' AS a; /* ; */\n\nSET x.y = a 'b';\n;\nSELECT `;` FROM t -- last";
    let statements = parse_script(script).expect("a script");
    let places: Vec<_> =
        statements.iter().map(|statement| (statement.line, statement.text.as_str())).collect();
    assert_eq!(places, [(2, "SELECT ';' AS a"), (4, "SET x.y = a 'b'"), (6, "SELECT `;` FROM t -- last")]);
    let fault = parse_script("SELECT 1;\nSELECT 2; SELECT a b c").expect_err("c");
    assert!(fault.place.contains("(line 2, pos 21)"), "{fault}");
}

#[test]
fn a_backslash_escapes_no_quote_in_a_raw_string_of_a_script() {
    let texts = [r"SELECT r'a\', 1", r#"SELECT R"a\""#, r"SELECT a OR'\';'"];
    let statements = parse_script(&texts.join(";")).expect("a script");
    assert_eq!(Vec::from_iter(statements.iter().map(|statement| statement.text.as_str())), texts);
}

#[test]
fn only_sparks_own_settings_keep_the_quotes_of_their_values() {
    for (key, value) in [("spark.a", "'b c'"), ("firesteel.a", "b c"), ("datafusion.a", "b c")] {
        assert_eq!(
            parse_statement(&format!("SET {key} = 'b c'")),
            Ok(Statement::Set { key: Some(key.to_owned()), value: Some(value.to_owned()) })
        );
    }
}

#[test]
fn a_variable_of_the_environment_has_to_be_passed_in() {
    let settings = BTreeMap::from([("spark.hivevar.env:DAY".to_owned(), "7".to_owned())]);
    assert_eq!(substituted("'${env:DAY}'", &settings), Ok("'7'".to_owned()));

    for name in ["env:HOME", "system:user.name"] {
        let fault = substituted(&format!("'${{{name}}}'"), &settings).expect_err(name);
        assert!(fault.message.ends_with(&format!("--conf spark.hivevar.{name}=VALUE")), "{fault}");
    }
}

#[test]
fn a_compound_statement_is_one_statement_of_a_script() {
    let block =
        "BEGIN\n  BEGIN SELECT CASE WHEN true THEN ';' END; END;\n  IF true THEN SELECT 1; END IF;\nEND";
    let statements =
        parse_script(&format!("SELECT 0;\n{block};\nSELECT IDENTIFIER(name)")).expect("a script");
    let places: Vec<_> =
        statements.iter().map(|statement| (statement.line, statement.text.as_str())).collect();
    assert_eq!(places, [(1, "SELECT 0"), (2, block), (6, "SELECT IDENTIFIER(name)")]);
    for (script, condition) in [
        ("BEGIN SELECT 1; SELECT 2;", "PARSE_SYNTAX_ERROR"),
        ("BEGIN SELECT 1; DECLARE n = 1; END", "INVALID_VARIABLE_DECLARATION.ONLY_AT_BEGINNING"),
        ("BEGIN LEAVE a; END", "INVALID_LABEL_USAGE.DOES_NOT_EXIST"),
        ("BEGIN a: BEGIN ITERATE a; END; END", "INVALID_LABEL_USAGE.ITERATE_IN_COMPOUND"),
        ("BEGIN a: LOOP LEAVE a; END LOOP b; END", "LABELS_MISMATCH"),
    ] {
        assert_eq!(parse_script(script).expect_err(script).name, condition, "{script}");
    }
}
