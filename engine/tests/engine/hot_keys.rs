//! Joins and windows whose hot keys are split give the rows of the plain plan.

use crate::sql::{Sql, join};
use crate::tuned::{context, over, sorted_rows};
use arrow::array::RecordBatch;
use arrow::compute::concat_batches;
use datafusion::datasource::MemTable;
use datafusion::error::Result;
use datafusion::execution::{SessionState, SessionStateBuilder};
use datafusion::logical_expr::LogicalPlan;
use datafusion::physical_plan::collect;
use firesteel_engine::rules::with_rules;
use firesteel_runtime::plans::optimized::{
    Prelude, Shared, Sharing, SkewPlanner, SplitsHotKeys, Splittable, optimized,
};
use firesteel_runtime::plans::physical::physical_plan;
use firesteel_runtime::plans::rules::with_functions;
use firesteel_sources::PlanTarget;
use std::sync::Arc;

/// Two hot keys, of which one is NULL, and many others.
const ROWS: &str = "WITH r AS (
    SELECT CASE WHEN many < 180 THEN 7 WHEN many > 340 THEN many END AS k, nullif(many div 9, 5) AS n,
        CASE WHEN many % 97 = 0 THEN text END AS rare, scattered * 2000 + sorted AS id, few, text
    FROM t WHERE sorted % 8 = 0)";

struct InProcess(SessionState, Sql);

impl InProcess {
    async fn new() -> Self {
        let context = context().await;
        let mut state = context.state();
        state.config_mut().set_extension(Arc::new(SplitsHotKeys));
        state.config_mut().options_mut().optimizer.hash_join_single_partition_threshold = 0;
        Self(
            with_rules(
                with_functions(SessionStateBuilder::new_from_existing(state)),
                PlanTarget::ThisProcess,
            )
            .build(),
            context,
        )
    }

    async fn rows(&self, plan: &LogicalPlan) -> Vec<RecordBatch> {
        let plan = physical_plan(plan, &self.0).await.unwrap();
        collect(plan, self.0.task_ctx()).await.unwrap()
    }

    /// Says whether anything was split.
    async fn assert_same_rows(&mut self, query: &str) -> bool {
        let state = self.0.clone();
        let plan = self.1.sql(&format!("{ROWS} {query}")).await.expect(query).into_unoptimized_plan();
        let plan = optimized(&state, &plan, Sharing::Required, None).await.unwrap().plan;
        let expected = sorted_rows(&self.rows(&plan).await);

        let split = SkewPlanner {
            session: &state,
            slots: 8,
            bytes_min: 1.0,
            splittable: Splittable::JoinsAndWindows,
        }
        .split(plan, self)
        .await
        .unwrap();
        assert!(sorted_rows(&self.rows(&split).await) == expected, "{query}");
        split.to_string().contains("SplitHotKeys")
    }
}

#[async_trait::async_trait]
impl Prelude for InProcess {
    async fn collect(&mut self, plan: LogicalPlan) -> Option<RecordBatch> {
        let rows = self.rows(&self.0.optimizer().optimize(plan, &self.0, |_, _| {}).unwrap()).await;
        Some(concat_batches(rows.first()?.schema_ref(), &rows).unwrap())
    }

    async fn keep(&mut self, part: &Shared) -> Result<u64> {
        let rows = self.rows(&part.plan).await;
        let count = rows.iter().map(|batch| batch.num_rows() as u64).sum();
        part.rows.are(Arc::new(MemTable::try_new(rows[0].schema(), vec![rows])?));
        Ok(count)
    }
}

#[tokio::test]
async fn windows_in_pieces() {
    let mut engine = InProcess::new().await;
    let totals = "count(rare); sum(few); max(rare); min(id)";
    let edges =
        "first_value(few); last_value(few); first_value(rare) IGNORE NULLS; last_value(rare) IGNORE NULLS";
    let ranks = "rank(); dense_rank(); percent_rank(); cume_dist()";

    for keys in ["", "PARTITION BY k"] {
        for (order, others) in [
            ("", "bit_xor(id)"),
            ("ORDER BY n DESC, text", ranks),
            ("ORDER BY id", edges),
            (
                "ORDER BY n, id",
                "row_number(); ntile(7); ntile(5000); lag(text, 3); lead(few, 2, 9); lag(n, -4)",
            ),
            ("ORDER BY id ROWS BETWEEN 3 PRECEDING AND 2 FOLLOWING", edges),
            ("ORDER BY id ROWS BETWEEN UNBOUNDED PRECEDING AND 2 PRECEDING", edges),
            ("ORDER BY id ROWS BETWEEN 2 FOLLOWING AND UNBOUNDED FOLLOWING", edges),
            ("ORDER BY id ROWS BETWEEN UNBOUNDED PRECEDING AND UNBOUNDED FOLLOWING", edges),
            ("ORDER BY n RANGE BETWEEN 2 PRECEDING AND 1 FOLLOWING", ranks),
            ("ORDER BY n DESC RANGE BETWEEN 1 PRECEDING AND UNBOUNDED FOLLOWING", "rank()"),
        ] {
            let calls = Vec::from_iter(totals.split("; ").chain(others.split("; ")));
            let query = format!("SELECT id{} FROM r", over(calls.iter(), &format!("{keys} {order}")));
            assert!(engine.assert_same_rows(&query).await, "not split: {query}");
        }
    }
}

#[tokio::test]
async fn only_windows_that_gain_and_stay_right_are_split() {
    let mut engine = InProcess::new().await;
    for (query, is_split) in [
        ("SELECT id, rank() OVER (ORDER BY n), sum(few) OVER (PARTITION BY k ORDER BY id) FROM r", true),
        ("SELECT id, rank() OVER (PARTITION BY n ORDER BY id) FROM r", false),
        ("SELECT id, lag(rare, 1) IGNORE NULLS OVER (ORDER BY id) FROM r", false),
        ("SELECT count(DISTINCT v) FROM (SELECT first_value(id) OVER (ORDER BY n) AS v FROM r)", false),
        ("SELECT id FROM r QUALIFY row_number() OVER (PARTITION BY k ORDER BY id) = 1", false),
        ("SELECT count(v) FROM (SELECT sum(n) OVER () AS v FROM r WHERE id % 2 = 5)", false),
    ] {
        assert_eq!(engine.assert_same_rows(query).await, is_split, "{query}");
    }
}

#[tokio::test]
async fn joins_of_every_type_with_hot_keys_on_either_side() {
    let mut engine = InProcess::new().await;
    let even = "(SELECT nullif(many, 3) AS k, few FROM t WHERE sorted % 5 = 1)";
    // Fewer rows than the key has pieces.
    let few = "(SELECT k, few FROM r WHERE id % 19 = 0)";

    for kind in ["", "LEFT", "RIGHT", "FULL", "LEFT SEMI", "LEFT ANTI", "RIGHT SEMI", "RIGHT ANTI"] {
        for (left, right) in [("r", even), (even, few), (few, few)] {
            let sides = join(&format!("{left} a"), kind, &format!("{right} b"));
            for condition in ["a.k = b.k", "a.k = b.k AND a.few < b.few", "a.k IS NOT DISTINCT FROM b.k"] {
                let query = format!("SELECT * FROM {sides} ON {condition}");
                let is_split = engine.assert_same_rows(&query).await;
                assert!(is_split || left != "r" || condition != "a.k = b.k", "not split: {query}");
            }
        }
    }
}
