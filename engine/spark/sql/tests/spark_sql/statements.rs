//! What statements become, and what has no counterpart in Spark's trees.

use firesteel_spark_sql::{parse_name, parse_statement};
use firesteel_spark_tree::{
    CatalogCommand, DataType, GroupKind, InsertTarget, Node, Relation, SaveMode, Statement, TableDefinition,
    ViewDefinition, Write, WriteTarget,
};

use crate::expressions::{expression, list};
use crate::plans::tree;

fn read(text: &str) -> Statement {
    parse_statement(text).unwrap_or_else(|fault| panic!("{fault}"))
}

fn query(text: &str) -> Relation {
    match read(text) {
        Statement::Query(query) => query,
        other => panic!("{other:?}"),
    }
}

fn table(text: &str) -> TableDefinition {
    match read(text) {
        Statement::CreateTable(table) => table,
        other => panic!("{other:?}"),
    }
}

#[test]
fn create_table_describes_all_of_it() {
    let new = table(
        "CREATE TABLE IF NOT EXISTS db.t (a INT NOT NULL COMMENT 'x') USING csv OPTIONS (Header 'true', 'sep' = ';') \
         PARTITIONED BY (d DATE) LOCATION '/data' COMMENT 'y'",
    );
    assert_eq!(new.name, ["db", "t"]);
    assert_eq!(new.schema.as_ref().map(DataType::ddl).as_deref(), Some("a INT NOT NULL COMMENT 'x',d DATE"));
    assert_eq!(
        new.options,
        [("header", "true"), ("sep", ";")].map(|(key, value)| (key.into(), value.into())).into()
    );
    assert_eq!(
        (new.format.as_deref(), new.location.as_deref(), new.comment.as_deref()),
        (Some("csv"), Some("/data"), Some("y"))
    );
    assert_eq!(new.partition_by, ["d"]);
    assert!(new.if_not_exists && !new.replace && !new.temporary_view && new.query.is_none());

    let copy = table(
        "CREATE OR REPLACE TABLE t USING parquet PARTITIONED BY (a) OPTIONS (path '/x') AS SELECT * FROM s",
    );
    assert_eq!(
        copy.query.map(|query| tree(&query)).as_deref(),
        Some("Project [*]\n+- UnresolvedRelation [s], [], false\n")
    );
    assert_eq!((copy.replace, copy.location.as_deref(), copy.schema), (true, Some("/x"), None));

    let files = table("CREATE TEMP VIEW v (a INT) USING csv OPTIONS (path '/x', header true)");
    assert!(files.temporary_view);
    assert_eq!(files.options, [("header".into(), "true".into())].into());
}

#[test]
fn views_are_of_the_session_or_of_all() {
    let Statement::CreateView(ViewDefinition {
        name,
        columns,
        text,
        temporary,
        global,
        replace,
        if_not_exists,
        ..
    }) = read("CREATE OR REPLACE GLOBAL TEMPORARY VIEW v (x, y COMMENT 'z') AS SELECT 1, 2")
    else {
        panic!("no view");
    };
    assert_eq!((name, text.as_str()), (vec!["v".to_owned()], "SELECT 1, 2"));
    assert_eq!(columns, [("x".to_owned(), None), ("y".to_owned(), Some("z".to_owned()))]);
    assert!(temporary && global && replace && !if_not_exists);
}

#[test]
fn insert_names_table_columns_and_partition() {
    let Statement::Write(Write { input, target: WriteTarget::Insert(target), mode, .. }) =
        read("INSERT OVERWRITE TABLE db.t PARTITION (d = '2020-01-01', e) (a, b) SELECT 1, 2, 3")
    else {
        panic!("no insert");
    };
    let InsertTarget { table, columns, partition, by_name } = target;
    assert_eq!(
        (table.join("."), columns.join(","), mode, by_name),
        ("db.t".into(), "a,b".into(), SaveMode::Overwrite, false)
    );
    let partition: Vec<_> =
        partition.iter().map(|(name, value)| (name.as_str(), value.as_ref().map(expression))).collect();
    assert_eq!(partition, [("d", Some("2020-01-01".to_owned())), ("e", None)]);
    assert!(matches!(input.node, Node::Project { .. }));

    let Statement::Write(write) =
        read("INSERT OVERWRITE LOCAL DIRECTORY '/x' USING csv OPTIONS (header true) SELECT 1")
    else {
        panic!("no insert");
    };
    assert_eq!((write.target, write.format.as_deref()), (WriteTarget::Path("file:/x".into()), Some("csv")));
}

#[test]
fn settings_are_text() {
    let set = |key: Option<&str>, value: Option<&str>| Statement::Set {
        key: key.map(Into::into),
        value: value.map(Into::into),
    };
    for (text, meant) in [
        ("SET", set(None, None)),
        ("set a.b", set(Some("a.b"), None)),
        ("SET a.b=c d 'e' /* f", set(Some("a.b"), Some("c d 'e' /* f"))),
        ("-- note\nSET `a b` = `1`;", set(Some("a b"), Some("1"))),
        ("SET TIME ZONE 'Europe/Berlin'", set(Some("spark.sql.session.timeZone"), Some("Europe/Berlin"))),
        ("SET TIME ZONE INTERVAL -2 HOURS", set(Some("spark.sql.session.timeZone"), Some("-02:00"))),
        ("SET timestamps = 1", set(Some("timestamps"), Some("1"))),
        ("RESET a.b", Statement::Reset { key: Some("a.b".into()) }),
    ] {
        assert_eq!(read(text), meant, "{text}");
    }
}

#[test]
fn questions_about_names_go_to_the_catalog() {
    for (text, command, arguments) in [
        (
            "SHOW TABLES IN `my db` LIKE 'a*'",
            CatalogCommand::ShowTables,
            &[("database", "`my db`"), ("pattern", "a*")][..],
        ),
        ("SHOW COLUMNS FROM t IN db", CatalogCommand::ShowColumns, &[("database", "db"), ("table", "t")]),
        ("DESC EXTENDED db.t", CatalogCommand::DescribeTable, &[("extended", "true"), ("table", "db.t")]),
        ("DESCRIBE t a.b", CatalogCommand::DescribeColumn, &[("column", "a.b"), ("table", "t")]),
        ("DESCRIBE SELECT 1", CatalogCommand::DescribeQuery, &[("query", "SELECT 1")]),
        ("MSCK REPAIR TABLE t", CatalogCommand::RecoverPartitions, &[("table", "t")]),
    ] {
        let meant = Node::Catalog {
            command,
            arguments: arguments.iter().map(|(name, value)| ((*name).into(), (*value).into())).collect(),
        };
        assert_eq!(query(text).node, meant, "{text}");
    }
}

#[test]
fn qualify_filters_by_a_column_that_nobody_sees() {
    let Node::Drop { input, names, .. } =
        query("SELECT a FROM t QUALIFY row_number() OVER (ORDER BY b) = 1").node
    else {
        panic!("nothing dropped");
    };
    assert_eq!(
        tree(&input),
        format!(
            "Filter {0}\n+- Project [a, (row_number() windowspecdefinition(b ASC NULLS FIRST, unspecifiedframe$()) = 1) AS {0}]\n   \
             +- UnresolvedRelation [t], [], false\n",
            names[0]
        )
    );
}

#[test]
fn groups_combine() {
    let Node::Aggregate { kind: GroupKind::GroupingSets(sets), grouping, .. } =
        query("SELECT 1 FROM t GROUP BY a, ROLLUP((b, c), d)").node
    else {
        panic!("no sets");
    };
    let sets: Vec<String> = sets.iter().map(|set| list(set)).collect();
    assert_eq!(sets, ["a, b, c, d", "a, b, c", "a"]);
    assert_eq!(list(&grouping), "a, b, c, d");
}

#[test]
fn names_have_parts() {
    assert_eq!(parse_name("cat.`my db`.t"), Ok(vec!["cat".into(), "my db".into(), "t".into()]));
    assert!(parse_name("a b").is_err());
}
