//! Runs statements in one process, without an executor.

use arrow::util::display::{ArrayFormatter, FormatOptions};
use datafusion::execution::SessionStateBuilder;
use datafusion::prelude::SessionContext;
use firesteel_engine::registry::registry;
use firesteel_engine::session::config;
use firesteel_engine::settings::Settings;
use firesteel_engine::sql::script::{Parsed, parse};
use firesteel_engine::sql::statement::{logical_plan, with_planners};
use firesteel_sources::PlanTarget;

const TABLES: [&str; 4] = [
    "CREATE VIEW p AS SELECT * FROM (VALUES (1, 1, 'x'), (2, 0, 'y'), (2, NULL, NULL), (NULL, 3, 'x'), (3, 4, 'z'), (3, 4, 'z'), \
     (5, 0, '')) AS t(a, b, s)",
    "CREATE VIEW q AS SELECT * FROM (VALUES (1, 2), (3, NULL), (3, 4), (4, 4), (NULL, 0)) AS t(a, c)",
    "CREATE VIEW n AS SELECT * FROM (VALUES (1, 2), (3, 4), (9, 9)) AS t(a, d)",
    "CREATE VIEW e AS SELECT * FROM n WHERE a > 99",
];

pub async fn session() -> SessionContext {
    let config = config(&Settings::default(), 2).unwrap();
    let builder = SessionStateBuilder::new().with_default_features().with_config(config);
    let ctx = SessionContext::new_with_state(
        registry(&Default::default()).for_planning(with_planners(builder), PlanTarget::ThisProcess).build(),
    );
    for table in TABLES {
        ctx.sql(table).await.unwrap().collect().await.unwrap();
    }
    ctx
}

/// The rows in order, values by commas, rows by spaces; or what went wrong.
pub async fn rows(ctx: &SessionContext, sql: &str) -> String {
    let Parsed::Sql(statement) = parse("test.sql", sql).unwrap().remove(0).parsed else { panic!("{sql}") };
    let batches = match logical_plan(&ctx.state(), statement).await {
        Ok(plan) => ctx.execute_logical_plan(plan).await,
        Err(error) => Err(error),
    };
    let batches = match batches {
        Ok(query) => query.collect().await,
        Err(error) => Err(error),
    };
    let batches = match batches {
        Ok(batches) => batches,
        Err(error) => return format!("error: {error}"),
    };
    let options = FormatOptions::default().with_null("-");
    let mut rows = Vec::new();
    for batch in &batches {
        let columns: Vec<ArrayFormatter> =
            batch.columns().iter().map(|c| ArrayFormatter::try_new(c, &options).unwrap()).collect();
        rows.extend((0..batch.num_rows()).map(|row| {
            columns.iter().map(|column| column.value(row).to_string()).collect::<Vec<_>>().join(",")
        }));
    }
    rows.sort();
    rows.join(" ")
}

pub async fn check(cases: &[(&str, &str)]) {
    let ctx = session().await;
    let mut wrong = Vec::new();
    for (sql, expected) in cases {
        let actual = rows(&ctx, sql).await;
        let is_right = match expected.strip_prefix("error: ") {
            Some(part) => actual.starts_with("error: ") && actual.contains(part),
            None => actual == *expected,
        };
        if !is_right {
            wrong.push(format!("{sql}\n  expected {expected}\n  actual   {actual}"));
        }
    }
    assert!(wrong.is_empty(), "{} of {}:\n{}", wrong.len(), cases.len(), wrong.join("\n"));
}
