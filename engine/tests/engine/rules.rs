//! The optimizer's rules where a plan or a file matters. Those whose rows say all are in `tests/pyspark/answers`.

use crate::sql::Sql;
use datafusion::common::tree_node::TreeNode;
use datafusion::optimizer::{Analyzer, Optimizer};
use datafusion::physical_optimizer::optimizer::PhysicalOptimizer;
use datafusion::physical_plan::displayable;
use datafusion::physical_plan::filter::FilterExec;
use firesteel_engine::rules::{LEFT_OUT, analyzer_rules, optimizer_rules, physical_rules};
use firesteel_runtime::filters::with_selective_scans;
use firesteel_sources::PlanTarget;

/// After an upgrade of DataFusion, this shows which of its rules are new, gone or moved.
#[test]
fn our_lists_have_datafusions_rules_in_its_order() {
    macro_rules! assert_same_order {
        ($ours:expr, $theirs:expr) => {
            let (ours, theirs) = ($ours, $theirs);
            let theirs =
                Vec::from_iter(theirs.iter().map(|rule| rule.name()).filter(|name| !LEFT_OUT.contains(name)));
            let ours = ours.iter().map(|rule| rule.name());
            assert_eq!(Vec::from_iter(ours.filter(|name| theirs.contains(name))), theirs);
        };
    }

    assert_same_order!(optimizer_rules(), Optimizer::new().rules);
    for target in [PlanTarget::ThisProcess, PlanTarget::Executors] {
        assert_same_order!(analyzer_rules(target), Analyzer::new().rules);
        assert_same_order!(physical_rules(target), PhysicalOptimizer::new().rules);
    }
}

async fn session() -> Sql {
    let sql = Sql::of_engine();
    let views = "
        CREATE TEMPORARY VIEW p AS SELECT * FROM VALUES
            (1, 1, 'x'), (2, 0, 'y'), (2, NULL, NULL), (NULL, 3, 'x'), (3, 4, 'z'), (3, 4, 'z'), (5, 0, '') t(a, b, s);
        CREATE TEMPORARY VIEW q AS SELECT * FROM VALUES (1, 2), (3, NULL), (3, 4), (4, 4), (NULL, 0) t(a, c);
        CREATE TEMPORARY VIEW n AS SELECT * FROM VALUES (1, 2), (3, 4), (9, 9) t(a, d)";
    sql.execute(views).await.unwrap();
    sql
}

/// Makes a view over a directory that has a Parquet file for each query.
async fn files(sql: &Sql, directory: &tempfile::TempDir, name: &str, queries: &[&str]) {
    let path = format!("{}/{name}", directory.path().display());
    for (number, query) in queries.iter().enumerate() {
        sql.execute(format!("INSERT OVERWRITE DIRECTORY '{path}/{number}' USING parquet {query}"))
            .await
            .unwrap();
    }
    sql.execute(format!("CREATE TEMPORARY VIEW {name} USING parquet OPTIONS (path '{path}/*')"))
        .await
        .unwrap();
}

async fn physical_plan(sql: &Sql, query: &str) -> String {
    displayable(sql.plan(query).await.as_ref()).indent(true).to_string()
}

/// These follow the standard. Spark 4.3 divides by zero in the first two, counts 0 for the last row of the third, and
/// gives the fourth's column another name.
#[tokio::test]
async fn rows_are_right_where_spark_is_no_judge() {
    let sql = session().await;
    let doubles = "(SELECT 1 AS x UNION ALL SELECT 2.5e0)";
    for (query, expected) in [
        ("SELECT a FROM p WHERE 10 div b > 2 AND b <> 0", "- 1"),
        ("SELECT sum(12 div b) FILTER (WHERE b <> 0), max(12 div b) FILTER (WHERE b <> 0) FROM p", "22,12"),
        ("SELECT a, (SELECT count(*) FROM (SELECT max(c) FROM q WHERE q.a = n.a)) FROM n", "1,1 3,1 9,1"),
        (&format!("SELECT x, count(*) OVER (ORDER BY x RANGE 1 PRECEDING) FROM {doubles}"), "1.0,1 2.5,1"),
    ] {
        assert_eq!(sql.rows(query).await, expected, "{query}");
    }
}

/// A CASE for each level would take memory that doubles with each.
#[tokio::test]
async fn deeply_nested_conditions_are_guarded() {
    let nest = |inner: String, level: i32| format!("b <> -{level} AND (b = 10{level} OR {inner})");
    let nested = (1..=14).fold("10 div b > 2".to_owned(), nest);

    let append = |inner: String, level: i32| {
        format!("({inner} OR 10 div (b + {level}) > 10) AND 10 div (b + {level}) >= 0")
    };
    let appended = (1..=14).fold("10 div (b + 1) > 2".to_owned(), append);

    let sql = session().await;
    for (query, expected) in [
        (format!("SELECT a, {appended} FROM p"), "-,false 1,true 2,- 2,true 3,false 3,false 5,true"),
        (format!("SELECT a FROM p WHERE b <> 0 AND {nested}"), "- 1"),
        (
            format!("SELECT a, b <> 0 AND {nested} FROM p"),
            "-,true 1,true 2,- 2,false 3,false 3,false 5,false",
        ),
    ] {
        assert_eq!(sql.rows(&query).await, expected, "{query}");
    }
}

/// Filters that a join or a sort makes while it runs reach a file's statistics.
#[tokio::test]
async fn filters_find_their_columns_where_names_are_the_same() {
    let (directory, sql) = (tempfile::tempdir().unwrap(), Sql::of_engine());
    for (table, values) in [
        ("ta", "SELECT 'a1' AS id, 'x1' AS ty"),
        ("tb", "SELECT 'x1' AS id"),
        ("orders", "SELECT * FROM VALUES (1, 100), (2, 200), (3, 300) t(id, amount)"),
        ("payments", "SELECT * FROM VALUES (1, 30), (2, 20), (3, 10) t(id, amount)"),
        ("customers", "SELECT * FROM VALUES (1), (2), (3) t(id)"),
    ] {
        files(&sql, &directory, table, &[values]).await;
    }

    let nested = "(SELECT a.id, b.id, a.ty || '!' FROM ta a LEFT JOIN tb b ON a.ty = b.id) u(a, b, tag)";
    let grouped = "(SELECT a.id, b.id FROM ta a LEFT JOIN tb b ON a.ty = b.id GROUP BY a.id, b.id) u(a, b)";
    let payments = "orders o JOIN payments p ON o.id = p.id JOIN customers c ON p.id = c.id";
    for (query, expected) in [
        (format!("SELECT id, a, b FROM tb JOIN {grouped} ON id = b"), "x1,a1,x1"),
        (format!("SELECT id, a, b, tag FROM ta JOIN {nested} ON id = a"), "a1,a1,x1,x1!"),
        (format!("SELECT id, a, b, tag FROM tb JOIN {nested} ON id = b"), "x1,a1,x1,x1!"),
        (format!("SELECT o.amount, p.amount FROM {payments} ORDER BY p.amount LIMIT 1"), "300,10"),
    ] {
        assert_eq!(sql.rows(&query).await, expected, "{query}");
    }
}

/// Of the files of a table, each is read for all aggregates, though it cannot have a smaller minimum than those before.
#[tokio::test]
async fn an_aggregate_drops_no_rows_of_another() {
    let (directory, sql) = (tempfile::tempdir().unwrap(), Sql::of_engine());
    files(&sql, &directory, "f", &["SELECT 5 AS n", "SELECT 1 AS n", "SELECT 9 AS n", "SELECT 8 AS n"]).await;
    assert_eq!(sql.rows("SELECT max(n + 1), min(n) FROM f").await, "10,1");
}

#[tokio::test]
async fn a_scan_gets_the_threshold_of_a_sort_whose_ties_keep_their_order() {
    let (directory, sql) = (tempfile::tempdir().unwrap(), Sql::of_engine());
    sql.set("execution.batch_size", 10);
    let parts = [0, 100, 200].map(|first| {
        format!(
            "SELECT id, nullif(id % 50, 7) AS k, string(id) AS s FROM range({first}, {first} + 100, 1, 1)"
        )
    });
    files(&sql, &directory, "f", &parts.each_ref().map(String::as_str)).await;
    let is_sent = async |query: &str| {
        let plan = physical_plan(&sql, query).await;
        assert!(plan.contains("NumberRowsExec"), "{plan}");
        plan.lines().any(|line| line.contains("DataSourceExec") && line.contains("DynamicFilter"))
    };

    for (query, expected) in [
        ("SELECT id FROM f ORDER BY k LIMIT 4", "107 157 57 7"),
        ("SELECT id FROM f ORDER BY k DESC LIMIT 8", "149 199 249 299 48 49 98 99"),
        ("SELECT s FROM f WHERE id > 0 ORDER BY k NULLS LAST LIMIT 3", "100 150 50"),
    ] {
        assert!(is_sent(query).await, "{query}");
        assert_eq!(sql.rows(query).await, expected, "{query}");
    }
    for query in [
        "SELECT id, monotonically_increasing_id() FROM f ORDER BY k LIMIT 4",
        "SELECT id FROM f WHERE rand() < 0.5 ORDER BY k LIMIT 4",
        "SELECT id FROM f WHERE k <> 0 ORDER BY 10 div k LIMIT 4",
    ] {
        assert!(!is_sent(query).await, "{query}");
    }

    // A filter that collects a whole batch would keep the first rows from the sort.
    let plan =
        with_selective_scans(sql.plan("SELECT id FROM f WHERE k > 1 ORDER BY k LIMIT 4").await).unwrap();
    let hands_on_at_once = plan
        .exists(|node| Ok(node.downcast_ref::<FilterExec>().is_some_and(|filter| filter.batch_size() == 1)));
    assert!(hands_on_at_once.unwrap());
}

/// The numbers are those of DataFusion's issues.
#[tokio::test]
async fn what_parquet_files_say_of_their_bounds_is_not_misread() {
    let (directory, sql) = (tempfile::tempdir().unwrap(), Sql::of_engine());
    let sorted = |values: &str| format!("SELECT * FROM VALUES {values} t(a) ORDER BY a NULLS LAST");

    // #26280
    let runs = [1, 3, 5].map(|first| sorted(&format!("({first}), ({first} + 1), (NULL)")));
    files(&sql, &directory, "runs", &runs.each_ref().map(String::as_str)).await;
    assert_eq!(sql.rows("SELECT a FROM runs ORDER BY a NULLS LAST LIMIT 6").await, "1 2 3 4 5 6");

    // #25227
    files(&sql, &directory, "texts", &[&sorted("('2'), ('10'), ('100')")]).await;
    assert_eq!(sql.rows("SELECT min(a::int), max(a::int) FROM texts").await, "2,100");
}

#[tokio::test]
async fn tables_in_a_list_are_joined_by_their_keys_beside_a_subquery() {
    let sql = session().await;
    for (subquery, expected) in [
        ("EXISTS (SELECT 1 FROM q WHERE q.a = x.a)", "1 3"),
        ("x.a NOT IN (SELECT a FROM q WHERE a > 0)", "9"),
        ("(x.a IN (SELECT a + 2 FROM q) OR y.a = 9)", "3 9"),
        ("x.a = (SELECT max(a) FROM q WHERE q.a = y.a)", "1 3"),
    ] {
        let query = format!("SELECT x.a FROM n x, n y, n z WHERE x.a = z.a AND {subquery} AND y.a = z.a");
        assert_eq!(sql.rows(&query).await, expected, "{query}");
        let plan = sql.sql(&query).await.unwrap().into_optimized_plan().unwrap().to_string();
        assert!(!plan.contains("Cross Join"), "{plan}");
    }
}

#[tokio::test]
async fn lists_still_merge_and_common_conditions_still_leave_an_or() {
    let sql = session().await;
    let plan = physical_plan(&sql, "SELECT b FROM p WHERE a = 1 OR a = 2 OR a = 3 OR a = 4").await;
    assert!(plan.contains(" IN (") && !plan.contains("mask"), "{plan}");

    let either = "(p.a = q.a AND b IN (1, 2, 3, 4)) OR (p.a = q.a AND b IN (5, 6, 7, 8) AND c = 1)";
    let plan = physical_plan(&sql, &format!("SELECT s FROM p, q WHERE {either}")).await;
    assert!(plan.contains("HashJoinExec") && !plan.contains("mask"), "{plan}");
}
