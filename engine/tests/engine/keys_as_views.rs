//! Text that is grouped by as views gives the same rows, of the same types.

use crate::sql::Sql;
use datafusion::prelude::{DataFrame, SessionContext};
use firesteel_spark_files::KeysAsViews;
use std::sync::Arc;

const ROWS: &str = "SELECT * FROM (VALUES ('a', 'x', 1), ('a', NULL, 2), (NULL, 'x', 3), ('', 'y', 4), ('a', 'x', 5),
    ('more than the twelve bytes of a view', 'y', 6), ('more than the twelve bytes of a view', 'y', 7)) AS t(s, u, n)";

/// With whether any key becomes views.
const QUERIES: [(&str, bool); 12] = [
    ("SELECT s, sum(n) FROM t GROUP BY s", true),
    ("SELECT u, s, n % 2, count(*) FROM t WHERE n > 1 GROUP BY u, s, n % 2", true),
    ("SELECT k, max(u) FROM (SELECT s AS k, u FROM t WHERE u <> 'y') AS named GROUP BY k", true),
    ("SELECT DISTINCT s FROM t", true),
    ("SELECT s, u, count(*) FROM t WHERE u LIKE 'x%' GROUP BY s, u", true),
    ("SELECT upper(s), c FROM (SELECT s, count(*) AS c FROM t GROUP BY s HAVING count(*) > 1)", true),
    ("SELECT t.n, c FROM t JOIN (SELECT s, count(*) AS c FROM t GROUP BY s) AS g ON g.s = t.s", false),
    ("SELECT s, count(*) FROM t WHERE s <> 'a' GROUP BY s", false),
    ("SELECT s, max(s) FROM t GROUP BY s", false),
    ("SELECT k, max(l) FROM (SELECT s AS k, length(s) AS l FROM t) GROUP BY k", false),
    ("SELECT upper(s), count(*) FROM t GROUP BY upper(s)", false),
    ("SELECT s, u, count(*) FROM t GROUP BY ROLLUP (s, u)", false),
];

#[tokio::test]
async fn keys_that_nothing_else_looks_at_are_grouped_as_views() {
    let directory = tempfile::tempdir().expect("a directory");
    let plain = Sql::of(SessionContext::new());
    let with_rule = plain.with(SessionContext::new());
    with_rule.add_optimizer_rule(Arc::new(KeysAsViews));
    let table = format!(
        "INSERT OVERWRITE DIRECTORY '{0}' USING parquet {ROWS}; CREATE TEMPORARY VIEW t USING parquet OPTIONS (path '{0}')",
        directory.path().display()
    );
    plain.execute(table).await.unwrap();

    for (query, has_views) in QUERIES {
        assert_eq!(plain.rows(query).await, with_rule.rows(query).await, "{query}");
        assert_eq!(plain.plan(query).await.schema(), with_rule.plan(query).await.schema(), "{query}");

        let plan = with_rule.sql(query).await.and_then(DataFrame::into_optimized_plan).expect(query);
        let plan = plan.display_indent_schema().to_string();
        let scans_views = plan.lines().any(|line| line.contains("TableScan") && line.contains("Utf8View"));
        assert_eq!(scans_views, has_views, "{query}\n{plan}");
    }
}
