//! The pure parts of `firesteel-jdbc`. What needs a server is in the cluster tests.

use datafusion::common::ScalarValue;
use datafusion::prelude::{Expr, col, lit};
use firesteel_common::key_table::KeyClass;
use firesteel_jdbc::driver::{Accessor, FilterColumn, Vendor, pushed};
use firesteel_jdbc::read::{boundaries, conditions};
use firesteel_jdbc::write::translate_condition;
use firesteel_jdbc::{Dialect, JdbcOptions, KEYS, TableName, find_password, without_password};
use firesteel_sources::columnar::Zone;
use std::collections::BTreeMap;

fn map(pairs: &[(&str, &str)]) -> BTreeMap<String, String> {
    pairs.iter().map(|(key, value)| (key.to_string(), value.to_string())).collect()
}

#[test]
fn names_of_tables_are_parsed_and_never_pasted() {
    let parsed = |text, dialect| TableName::parse(text, dialect).map(|name| name.sql(dialect)).ok();
    assert_eq!(parsed("Bank.Loans", Dialect::Postgres).unwrap(), r#""bank"."loans""#);
    assert_eq!(parsed(r#""a.""B""#, Dialect::Postgres).unwrap(), r#""a.""B""#);
    assert_eq!(parsed("Bank.`a``b`", Dialect::MySql).unwrap(), "`Bank`.`a``b`");
    for wrong in ["", "t; DROP TABLE t", "a b", "a.", "\"open", "a.b.c", "t--"] {
        assert_eq!(parsed(wrong, Dialect::Postgres), None, "{wrong}");
    }
}

#[test]
fn a_url_and_a_connection_give_the_login_and_print_no_password() {
    let settings = map(&[(
        "firesteel.connection.Bank.url",
        "jdbc:mariadb://u:p%40ss@[::1]/db?sslMode=VERIFY_IDENTITY&odd=1",
    )]);
    let options = JdbcOptions::parse(&map(&[("connection", "bank"), ("dbtable", "t")]), &settings).unwrap();
    let endpoint = &options.endpoint;
    assert_eq!((endpoint.host.as_str(), endpoint.port, endpoint.user.as_str()), ("::1", 3306, "u"));
    assert_eq!(endpoint.password.as_ref().unwrap().expose(), "p@ss");
    assert!(!format!("{options:?} {endpoint}").contains("p@ss"));
    assert_eq!(options.notices, ["the jdbc option odd is not supported and is ignored"]);
    // The connection's password must not go to another server.
    assert!(
        JdbcOptions::parse(
            &map(&[("connection", "bank"), ("url", "jdbc:mysql://h/d"), ("dbtable", "t")]),
            &settings
        )
        .is_err()
    );

    let stored =
        without_password(&map(&[("url", "jdbc:mysql://u:a@h/d?password=b&user=u"), ("password", "c")]));
    assert_eq!(stored, map(&[("url", "jdbc:mysql://u@h/d?user=u")]));
}

#[test]
fn the_first_matching_line_of_pgpass_counts() {
    let file = "# h:5432:db:u:comment\nh:5432:other:u:wrong\n*:5432:db:u:a\\:b\\\\\n*:*:*:*:last";
    assert_eq!(find_password(file, ["h", "5432", "db", "u"]).unwrap().expose(), "a:b\\");
    assert_eq!(find_password(file, ["h", "1", "db", "u"]).unwrap().expose(), "last");
    assert!(find_password("h:5432:db:u", ["h", "5432", "db", "u"]).is_none());
}

#[test]
fn ranges_cover_all_values_whatever_the_bounds() {
    assert_eq!(boundaries(0, 100, 4), [25, 50, 75]);
    assert_eq!(boundaries(0, 2, 8), [1]);
    assert_eq!(boundaries(5, 5, 8), [0; 0]);
    assert_eq!(boundaries(i64::MIN.into(), i64::MAX.into(), 2), [-1]);
    assert_eq!(
        conditions("c", &["1".into(), "2".into()]),
        ["c < 1 OR c IS NULL", "c >= 1 AND c < 2", "c >= 2"]
    );
}

#[test]
fn a_condition_is_printed_anew_or_refused() {
    let column = |is_new: bool, name: &str| Ok(format!("{}.[{name}]", if is_new { "n" } else { "o" }));
    let sql = |text| translate_condition(text, Dialect::Postgres, &column).ok();
    assert_eq!(sql("v < new.v or s = 'a''b\\' -- c").unwrap(), r"((o.[v] < n.[v]) OR (o.[s] = E'a''b\\'))");
    assert_eq!(sql("v - -1 <=> 2").unwrap(), "((o.[v] - (- 1)) IS NOT DISTINCT FROM 2)");
    for wrong in ["pg_sleep(1) = 1", "v IN (SELECT 1)", "true; DROP TABLE t", "other.v = 1", ""] {
        assert_eq!(sql(wrong), None, "{wrong}");
    }
}

#[test]
fn a_drivers_property_is_followed_harmless_or_refused() {
    let parse =
        |url: &str| JdbcOptions::parse(&map(&[("url", url), ("dbtable", "t"), ("password", "")]), &map(&[]));

    for dialect in ["PostgreSQL", "MySQL"] {
        for rule in KEYS.rules(dialect).filter(|rule| rule.class == KeyClass::Followed) {
            let parsed = parse(&format!("jdbc:{dialect}://h/d?{}=true", rule.pattern));
            assert!(
                parsed.iter().all(|options| options.notices.is_empty()),
                "nothing reads {}",
                rule.pattern
            );
        }
    }
    assert_eq!(parse("jdbc:mysql://h/d?useCompression=true&yearIsDateType=true").unwrap().notices, [""; 0]);
    assert!(
        parse("jdbc:mysql://h/d?yearIsDateType=false").unwrap_err().message.ends_with("it can only be true")
    );
    assert!(parse("jdbc:postgresql://h/d?PGDBNAME=other").is_err());
}

#[test]
fn a_filter_on_sql_servers_datetime_means_the_value_that_is_read() {
    let at = |micros: i64| {
        lit(ScalarValue::TimestampMicrosecond(Some(43_201_000_000 + micros), Some("UTC".into())))
    };
    let sent = |type_name: &str, filter: Expr| {
        let type_name = type_name.to_owned();
        let column = FilterColumn { sql: "t".to_owned(), accessor: Accessor::Instant, type_name };
        pushed(&filter, Vendor::SqlServer, Zone::Fixed(3600), &|_| Some(column.clone()))
            .map(|pushed| pushed.sql)
    };

    assert_eq!(sent("datetime", col("t").gt(at(3000))).unwrap(), "(t > '1970-01-01T13:00:01.003')");
    assert_eq!(sent("datetime", at(7000).eq(col("t"))).unwrap(), "(t = '1970-01-01T13:00:01.007')");
    assert_eq!(sent("datetime", col("t").gt_eq(at(6999))).unwrap(), "(t > '1970-01-01T13:00:01.003')");
    assert_eq!(sent("datetime", col("t").lt(at(2000))).unwrap(), "(t <= '1970-01-01T13:00:01')");
    assert_eq!(sent("datetime", col("t").eq(at(2000))), None);
    assert_eq!(sent("datetime", col("t").in_list(vec![at(0), at(1)], false)), None);
    assert_eq!(sent("datetime2", col("t").gt(at(3001))).unwrap(), "(t > '1970-01-01T13:00:01.003001')");
    assert_eq!(sent("smalldatetime", col("t").gt(at(0))).unwrap(), "(t > ?)");
}
