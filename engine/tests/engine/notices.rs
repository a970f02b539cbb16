use datafusion::prelude::SessionContext;
use firesteel_engine::driver::progress::ProgressBoard;
use firesteel_engine::notices::{Notices, say};
use firesteel_engine::sql::spark_differences::{Difference, differences};

#[test]
fn a_notice_is_told_once_and_stays_beside_those_of_the_fleet() {
    let board = ProgressBoard::default();
    let told = board.clone();
    let session = SessionContext::new();
    Notices::attach(&session, move |notice| told.notice(notice));
    board.set_notices(vec!["executor 1 does not answer".to_owned()]);
    say(&session.state(), "orders: notes.txt is no part of it");
    say(&session.state(), "orders: notes.txt is no part of it");
    assert_eq!(board.picture().notices, ["executor 1 does not answer", "orders: notes.txt is no part of it"]);
    board.set_notices(Vec::new());
    assert_eq!(board.picture().notices, ["orders: notes.txt is no part of it"]);
}

#[tokio::test]
async fn forms_that_mean_something_else_in_spark_are_found_and_their_neighbours_are_not() {
    let session = SessionContext::new();
    session.sql("CREATE TABLE t (n INT, x DOUBLE, s TEXT, d DATE, k INT NOT NULL, a INT[])").await.unwrap();
    let cases = [
        (Difference::IntegerDivision, "SELECT sum(n) / count(*) FROM t", "SELECT n / x FROM t"),
        (Difference::IntegerDivision, "SELECT 1 WHERE 1 IN (SELECT n / 2 FROM t)", "SELECT 7 / 2.0"),
        (
            Difference::DatePattern,
            "SELECT date_format(d, 'yyyy-MM') FROM t",
            "SELECT to_char(d, '%Y') FROM t",
        ),
        (
            Difference::FirstMatchOnly,
            "SELECT regexp_replace('a', '-', '')",
            "SELECT regexp_replace('a', '-', '', 'g')",
        ),
        (Difference::ConcatOfNull, "SELECT concat('a', s) FROM t", "SELECT concat('a', k) FROM t"),
        (Difference::Logarithm, "SELECT log(100)", "SELECT log(2, 8), ln(3)"),
        (Difference::SubstringFromTheEnd, "SELECT substr('hello', -3)", "SELECT substr('hello', 0)"),
        (Difference::SubstringFromTheEnd, "SELECT substring('hello', 0, 2)", "SELECT substr('hello', 1, 2)"),
        (Difference::ArrayIndex, "SELECT a[1] FROM t", "SELECT a FROM t"),
        (Difference::DayOfWeek, "SELECT extract(dow FROM d) FROM t", "SELECT extract(day FROM d) FROM t"),
        (Difference::Backslash, r"SELECT s ~ '\\d' FROM t", "SELECT s ~ '[0-9]' FROM t"),
        (
            Difference::NullOrder,
            "SELECT s FROM t ORDER BY x DESC LIMIT 1",
            "SELECT s FROM t ORDER BY k LIMIT 1",
        ),
        (
            Difference::NullOrder,
            "SELECT x FROM t ORDER BY x LIMIT 1",
            "SELECT x FROM t ORDER BY x NULLS LAST LIMIT 1",
        ),
        (Difference::ViewNotStored, "CREATE VIEW v AS SELECT 1", "CREATE TEMPORARY VIEW v AS SELECT 1"),
    ];

    let found = async |sql| {
        Vec::from_iter(differences(&session.state().create_logical_plan(sql).await.unwrap(), sql))
    };
    for (difference, differs, is_same) in cases {
        assert_eq!(found(differs).await, [difference], "{differs}");
        assert_eq!(found(is_same).await, [], "{is_same}");
    }
}
