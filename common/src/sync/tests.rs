use super::*;

fn sync(rest: &str) -> Result<SyncDefinition> {
    match parse_statement(&format!("create sync s from shop into {rest}"))? {
        SyncStatement::CreateSync(definition) => Ok(*definition),
        other => panic!("{other:?}"),
    }
}

#[test]
fn a_syncs_text_reads_back_as_the_same_sync() {
    let full = sync(
        r"EXISTING lake.db.t (id long, ts timestamp PATH 'at.utc', price DECIMAL(9, 2) PATH '$[''it\\\'s; a.b'']')
          cores 3 using Delta location 's3://b/it''s' start at '2026-12-01' levels 2 except (a.b, '$.c') -- ;
          partitioned by (days(ts), id) every '90 seconds' queue etl.a on loss stop format debezium keys (id);",
    )
    .unwrap();
    assert_eq!(full.columns[2].path.0, ["it's; a.b"]);
    assert_eq!(
        (full.every_ms, full.partitioned_by[0].transform, full.into_existing),
        (90_000, Transform::Day, true)
    );
    for definition in [
        full,
        sync("t").unwrap(),
        sync("t on loss continue").unwrap(),
        sync("db.* except (a.b)").unwrap(),
        sync("t (a int path 'a' or 'A')").unwrap(),
        sync("existing.t").unwrap(),
        sync("`existing` using paimon").unwrap(),
    ] {
        let task = SyncTask { id: "a-1".to_owned(), definition: Box::new(definition), copies: 2 };
        for task in [DriverTask::Sync(task.clone()), DriverTask::Verify(task)] {
            assert_eq!(DriverTask::of_script(&task.script()), Ok(task));
        }
    }
}

#[test]
fn mistakes_are_named_with_their_line() {
    for (rest, words) in [
        ("t\nUSNIG delta", "line 2: expected USING, LOCATION"),
        ("t USING hudi", "none of iceberg, paimon, delta"),
        ("t LEVELS 5", "0 to 4"),
        ("db.* EXCEPT (card)", "table.column"),
        ("db.* (a INT)", "no column list"),
        ("t LEVELS 1 LEVELS 2", "twice"),
        ("t (a INT, A INT PATH 'b')", "two columns are named"),
        ("t (a ARRAY)", "no type ARRAY"),
        ("t (__offset__ INT)", "the sync's own"),
        ("t (a STRING) PARTITIONED BY (day(a))", "needs a TIMESTAMP"),
        ("t EXCEPT (card.number)", "cannot be left out"),
        ("t FORMAT debezium", "go together"),
        ("t LOCATION '/a/../b'", "without dots"),
        ("t START AT 'yesterday'", "starts at earliest"),
        ("t EVERY 'often'", "5 minutes"),
        ("t LOCATION '/a", "does not end"),
        ("t; SELECT 1", "a script of their own"),
    ] {
        let error = sync(rest).unwrap_err().0;
        assert!(error.contains(words), "{rest}: {error}");
    }
    let error = parse_statement("CREATE SOURCE s OPTIONS ('kafka.a' 'b' 'hunter2')").unwrap_err().0;
    assert!(!error.contains("hunter2"), "{error}");
}

#[test]
fn other_scripts_are_not_ours() {
    for script in
        ["", "SELECT '; DROP SYNC a'", "DESCRIBE sync", "DESCRIBE sync.t", "-- SHOW SYNCS\nSHOW TABLES", "'"]
    {
        assert_eq!(parse_script(script), None, "{script}");
    }
}

#[test]
fn names_that_collide_get_a_number() {
    let paths = ["a.b", "A_b", "$['a b']", "__key__", "$['']", "a.b"];
    let types = [ColumnType::BigInt; 5].into_iter().chain([ColumnType::Double]);
    let mut columns = Vec::new();
    add_columns(&mut columns, paths.map(|path| path.parse().unwrap()).into_iter().zip(types));
    let names: Vec<_> = columns.iter().map(|column| column.name.as_str()).collect();
    assert_eq!(names, ["a_b", "A_b_2", "a_b_3", "__key___2", "_"]);
    assert_eq!(columns[0].data_type, ColumnType::Double);
}

#[test]
fn locations_overlap_by_whole_segments() {
    assert!(locations_overlap("/a/b", "file:///a//b/c/") && locations_overlap("s3a://b/x", "s3://b"));
    assert!(!locations_overlap("/a/b", "/a/bc") && !locations_overlap("s3://a/b", "/a/b"));
}

#[test]
fn a_merged_type_takes_both() {
    for [one, other, both] in [
        ["INT", "BIGINT", "BIGINT"],
        ["BIGINT", "DECIMAL(4,2)", "DECIMAL(21,2)"],
        ["DECIMAL(8,2)", "DECIMAL(4,4)", "DECIMAL(10,4)"],
        ["DECIMAL(38,0)", "DECIMAL(2,1)", "STRING"],
        ["DECIMAL(15,2)", "DOUBLE", "DOUBLE"],
        ["DECIMAL(16,2)", "DOUBLE", "STRING"],
        ["DATE", "TIMESTAMP_NTZ", "TIMESTAMP_NTZ"],
        ["BOOLEAN", "INT", "STRING"],
    ] {
        let [one, other, both] = [one, other, both].map(|name| name.parse::<ColumnType>().unwrap());
        assert_eq!([one.merged(other), other.merged(one)], [both; 2]);
    }
}

#[test]
fn an_altered_column_keeps_its_path_unless_it_gets_others() {
    let columns = parse_columns("PRICE DOUBLE, a INT PATH 'a' OR 'A'").unwrap();
    let altered = SyncChange { columns, ..SyncChange::default() }
        .applied_to(sync("t (price INT PATH 'p', a INT, a_2 INT PATH 'A')").unwrap());
    assert_eq!(altered, sync("t (price DOUBLE PATH 'p', a INT PATH 'a' OR 'A')").unwrap());
}

#[test]
fn a_password_does_not_follow_to_other_servers() {
    let options = [("password".to_owned(), "old".to_owned())].into();
    let source = SourceDefinition { options, ..SourceDefinition::default() };
    let mut change = SourceChange { servers: Some("other".to_owned()), ..SourceChange::default() };
    assert!(change.check_secrets(&source).is_err());

    change.options.clone_from(&source.options);
    assert_eq!(change.check_secrets(&source), Ok(()));
}
