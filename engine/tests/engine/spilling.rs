//! Operators with little memory give the rows that DataFusion's give with plenty.

use crate::sql::{Sql, join};
use crate::tuned::{broadcast_up_to, context, over, sorted_rows};
use arrow::array::{AsArray, Int64Array, RecordBatch};
use arrow::compute::concat_batches;
use arrow::datatypes::Int64Type;
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::error::Result;
use datafusion::execution::memory_pool::{MemoryPool, MemoryReservation};
use datafusion::execution::runtime_env::RuntimeEnvBuilder;
use datafusion::functions_aggregate::expr_fn::array_agg;
use datafusion::functions_aggregate::median::median_udaf;
use datafusion::logical_expr::WindowFrameBound::{Following, Preceding};
use datafusion::logical_expr::expr::WindowFunction;
use datafusion::logical_expr::{Expr, ExprFunctionExt, WindowFrame, WindowFrameUnits, col};
use datafusion::physical_plan::{ExecutionPlan, collect};
use datafusion::prelude::SessionContext;
use datafusion::scalar::ScalarValue;
use firesteel_engine::memory::ThresholdPool;
use firesteel_engine::tasks::classify;
use firesteel_operators::batches::{BATCH_BYTES, used_bytes};
use firesteel_proto::v1::task_failure::Kind;
use firesteel_runtime::plans::tuned::with_bounded_memory;
use firesteel_tuned::join::SpillingJoinExec;
use std::sync::Arc;

/// Gives each of our joins, windows and final aggregates so many bytes, and other operators any.
#[derive(Debug)]
pub struct Limit(pub usize);

impl std::fmt::Display for Limit {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(self.name())
    }
}

impl MemoryPool for Limit {
    fn name(&self) -> &str {
        "limit"
    }

    fn grow(&self, _: &MemoryReservation, _: usize) {}

    fn shrink(&self, _: &MemoryReservation, _: usize) {}

    fn try_grow(&self, held: &MemoryReservation, more: usize) -> Result<()> {
        let is_ours = ["HashJoin[", "RangeJoin[", "Window[", "FinalAggregate["]
            .iter()
            .any(|name| held.consumer().name().starts_with(name));
        if is_ours && held.size() + more > self.0 {
            datafusion::common::resources_err!("{self}")
        } else {
            Ok(())
        }
    }

    fn reserved(&self) -> usize {
        0
    }
}

struct Outcome {
    rows: Vec<RecordBatch>,
    has_spilled: bool,
}

async fn bounded(context: &Sql, query: &str, memory: usize, disk: u64) -> Result<Outcome> {
    let plan = context.sql(query).await?.create_physical_plan().await?.transform_up(|node| {
        Ok(match node.downcast_ref().filter(|join| SpillingJoinExec::suits_words(join)) {
            Some(join) => {
                Transformed::yes(Arc::new(SpillingJoinExec::new(join, true)?) as Arc<dyn ExecutionPlan>)
            }
            None => Transformed::no(node),
        })
    })?;
    let plan = with_bounded_memory(plan.data)?;

    let runtime =
        RuntimeEnvBuilder::new().with_memory_pool(Arc::new(Limit(memory))).with_max_temp_directory_size(disk);
    let limited = SessionContext::new_with_config_rt(context.copied_config(), runtime.build_arc()?);
    let rows = collect(Arc::clone(&plan), limited.task_ctx()).await?;
    Ok(Outcome {
        rows,
        has_spilled: plan.exists(|node| Ok(node.metrics().and_then(|all| all.spill_count()) > Some(0)))?,
    })
}

async fn assert_same_rows(context: &Sql, query: &str) {
    let expected = sorted_rows(&context.batches(query).await);
    for memory in [usize::MAX, 4000] {
        let found = bounded(context, query, memory, u64::MAX).await.expect(query);
        assert!(sorted_rows(&found.rows) == expected, "{memory} bytes: {query}");
        assert_eq!(found.has_spilled, memory < usize::MAX, "{memory} bytes: {query}");
    }
}

async fn as_written(is_broadcast: bool) -> Sql {
    let context = context().await;
    context.set("optimizer.join_reordering", false);
    broadcast_up_to(&context, usize::from(is_broadcast) << 30);
    context
}

/// The table `t` in one partition, with batches of so many rows.
async fn in_one_partition(batch_size: usize) -> Sql {
    let context = context().await;
    context.set("execution.batch_size", batch_size);
    context.set("execution.target_partitions", 1);
    context
}

fn with_pool(context: &Sql, bytes: usize) -> Sql {
    let runtime = RuntimeEnvBuilder::new().with_memory_pool(Arc::new(ThresholdPool::new(bytes)));
    context.with(SessionContext::new_with_config_rt(context.copied_config(), runtime.build_arc().unwrap()))
}

/// A hot key, NULLs, and keys that only one side has.
const SIDES: &str = "WITH
    b AS (SELECT CASE WHEN many < 150 THEN 7 WHEN many < 350 THEN sorted END AS k, many, text FROM t WHERE sorted < 900),
    p AS (SELECT nullif(sorted * few, 3) AS k, many, scattered FROM t WHERE sorted % 3 = 1)";

#[tokio::test]
async fn hash_joins_of_every_type_spill() {
    for is_broadcast in [false, true] {
        let context = as_written(is_broadcast).await;
        for kind in ["", "LEFT", "RIGHT", "FULL", "LEFT SEMI", "LEFT ANTI", "RIGHT SEMI", "RIGHT ANTI"] {
            for on in [
                "b.k = p.k",
                "b.k = p.k AND b.many < p.many",
                "(b.k IS NOT DISTINCT FROM p.k) AND b.many div 50 = p.many",
            ] {
                let query = format!("{SIDES} SELECT * FROM {} ON {on}", join("b", kind, "p"));
                assert_same_rows(&context, &query).await;
            }
        }
        for rest in [
            "count(*) FROM b FULL JOIN p USING (k)",
            "p.many, text FROM b FULL JOIN (SELECT * FROM p WHERE scattered % 2 = 2) p USING (k)",
            "* FROM b WHERE many = 1 OR EXISTS (SELECT 1 FROM p WHERE p.k = b.k)",
            "* FROM b WHERE k NOT IN (SELECT k FROM p)",
            "* FROM b WHERE k NOT IN (SELECT k FROM p WHERE k > 100)",
            "count(*) FROM (SELECT text FROM b JOIN p USING (k) LIMIT 70)",
        ] {
            assert_same_rows(&context, &format!("{SIDES} SELECT {rest}")).await;
        }
    }
}

#[tokio::test]
async fn a_spilled_join_keeps_the_order_of_its_probe_side() {
    let context = as_written(true).await;
    for kind in ["", "RIGHT", "RIGHT SEMI"] {
        let sides = join("b", kind, "(SELECT * FROM p ORDER BY scattered LIMIT 1500) p");
        let query = format!("{SIDES} SELECT p.many FROM {sides} ON b.k = p.k ORDER BY scattered");
        let found = bounded(&context, &query, 4000, u64::MAX).await.unwrap();

        let [rows, expected] = [found.rows, context.batches(&query).await]
            .map(|all| concat_batches(all[0].schema_ref(), &all).unwrap());
        assert!(found.has_spilled && rows == expected, "{query}");
    }
}

/// The other partition waits for its part of the dynamic filter.
#[tokio::test]
async fn one_partition_spills_beside_one_that_filters_the_scan() {
    let context = as_written(false).await;
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("t.parquet").display().to_string();
    context.sql("FROM t").await.unwrap().write_parquet(&file, Default::default(), None).await.unwrap();
    context.set("execution.parquet.pushdown_filters", true);
    context.create_view("f", context.read_parquet(&file, Default::default()).await.unwrap()).await;

    let built = "(SELECT least(sorted, 9) AS k, many FROM t) b";
    let query = format!("SELECT k, f.many FROM {built} JOIN f ON k = f.sorted AND b.many < f.many");
    let found = bounded(&context, &query, 40_000, u64::MAX).await.unwrap();
    assert!(found.has_spilled && sorted_rows(&found.rows) == sorted_rows(&context.batches(&query).await));
}

#[tokio::test]
async fn range_joins_have_the_rows_of_a_nested_loop() {
    let context = as_written(true).await;
    for kind in ["", "RIGHT", "RIGHT SEMI", "RIGHT ANTI"] {
        for on in [
            "p.k BETWEEN b.k AND b.k + b.many % 5",
            "b.k < p.k + 3 AND p.k < b.k + 2 AND b.many <> p.many",
            "CAST(b.k - 7 AS DOUBLE) BETWEEN p.k * -1e0 AND p.k * -1e0",
            "'abcde' || p.many >= 'abcde' || b.many AND 'abcde' || p.many < 'abcde' || b.many || '1'",
        ] {
            let sides = join(
                "(SELECT * FROM b WHERE many % 6 = 0) b",
                kind,
                "(SELECT * FROM p WHERE many % 5 = 0) p",
            );
            assert_same_rows(&context, &format!("{SIDES} SELECT * FROM {sides} ON {on}")).await;
        }
    }
}

#[tokio::test]
async fn windows_spill_large_partitions() {
    let context = context().await;
    let totals = ["count(text)", "sum(few)", "max(text)", "avg(many)"];
    let values = ["first_value(few)", "last_value(nullif(few, 1)) IGNORE NULLS", "nth_value(text, 300)"];
    let ranks = ["percent_rank()", "cume_dist()", "rank()", "bit_xor(many)"];
    let unique = "ORDER BY scattered, sorted";

    for partitions in ["", "PARTITION BY CASE WHEN many < 300 THEN few div 2 * 350 ELSE many END"] {
        for (order, others) in [
            (String::new(), &["median(many)"][..]),
            ("ORDER BY few".to_owned(), &ranks),
            ("ORDER BY sorted div 125 DESC".to_owned(), &ranks),
            ("ORDER BY many RANGE BETWEEN 2 PRECEDING AND UNBOUNDED FOLLOWING".to_owned(), &[]),
            (
                "ORDER BY nullif(many, 5) DESC NULLS LAST RANGE BETWEEN 90 PRECEDING AND 2 FOLLOWING"
                    .to_owned(),
                &[],
            ),
            ("ORDER BY few NULLS FIRST RANGE BETWEEN UNBOUNDED PRECEDING AND 1 FOLLOWING".to_owned(), &[]),
            (format!("{unique} ROWS BETWEEN 300 FOLLOWING AND 900 FOLLOWING"), &["bit_xor(many)"]),
            (
                unique.to_owned(),
                &[
                    "ntile(7)",
                    "ntile(7000)",
                    "lead(text, 2)",
                    "lag(few) IGNORE NULLS",
                    "lead(few) IGNORE NULLS",
                    "lead(few, 3) IGNORE NULLS",
                    "nth_value(text, 300)",
                ],
            ),
            (format!("{unique} ROWS BETWEEN UNBOUNDED PRECEDING AND UNBOUNDED FOLLOWING"), &values),
            (format!("{unique} ROWS BETWEEN CURRENT ROW AND UNBOUNDED FOLLOWING"), &values),
            (format!("{unique} ROWS BETWEEN 2 FOLLOWING AND UNBOUNDED FOLLOWING"), &["bit_xor(many)"]),
        ] {
            let calls = over(totals.iter().chain(others), &format!("{partitions} {order}"));
            assert_same_rows(&context, &format!("SELECT scattered{calls} FROM t WHERE sorted % 2 = 0")).await;
        }
    }
}

#[tokio::test]
async fn the_frame_of_a_null_key_has_all_of_its_peers() {
    let context = context().await;
    for (key_type, nulls) in [("BIGINT", 600), ("BIGINT", 3000), ("DOUBLE", 600), ("DOUBLE", 3000)] {
        let keys =
            format!("SELECT CAST(CASE WHEN id < 9 THEN id END AS {key_type}) AS k FROM range(9 + {nulls})");
        let counts = format!(
            "SELECT k, count(*) OVER (ORDER BY k RANGE BETWEEN 9 PRECEDING AND 2 PRECEDING) AS n FROM ({keys})"
        );
        let query = format!("SELECT DISTINCT n FROM ({counts}) WHERE k IS NULL");

        let found = bounded(&context, &query, usize::MAX, u64::MAX).await.unwrap().rows;
        assert_eq!(
            sorted_rows(&found),
            sorted_rows(&context.batches(&format!("SELECT {nulls}L")).await),
            "{query}"
        );
    }
}

#[tokio::test]
async fn batches_of_large_rows_are_bounded_by_bytes() {
    let context = in_one_partition(8192).await;
    let documents = "WITH d AS (SELECT id AS k, repeat('x', 10000 + id % 2) AS body FROM range(2000))";
    for (rest, count) in [
        ("* FROM d", 2000),
        ("* FROM (SELECT * FROM d LIMIT 1999) WHERE k % 9 > 0", 1776),
        ("body, explode(sequence(1L, 20)) FROM d WHERE k < 100", 2000),
        ("body FROM (SELECT * FROM d LIMIT 2) JOIN range(2000) ON k = id % 2", 2000),
    ] {
        let found = bounded(&context, &format!("{documents} SELECT {rest}"), usize::MAX, u64::MAX)
            .await
            .unwrap()
            .rows;
        assert_eq!(found.iter().map(RecordBatch::num_rows).sum::<usize>(), count, "{rest}");
        assert!(found.iter().all(|batch| used_bytes(batch) <= 2 * BATCH_BYTES), "{rest}");
    }
}

#[tokio::test]
async fn the_limit_of_the_spill_disk_fails_once_and_names_its_setting() {
    let error =
        bounded(&context().await, "SELECT *, sum(many) OVER () FROM t", 0, 20_000).await.err().unwrap();
    let failure = classify(&error);
    assert_eq!(failure.kind(), Kind::Fatal);
    assert!(
        failure.message.contains("Window") && failure.message.contains("firesteel.executor.spillSize"),
        "{}",
        failure.message
    );
}

#[tokio::test]
async fn a_batch_of_small_computed_rows_stays_whole() {
    let context = Sql::of(SessionContext::new());
    let numbers = RecordBatch::try_from_iter([("id", Arc::new(Int64Array::from_iter_values(0..2000)) as _)]);
    context.create_view("numbers", context.read_batch(numbers.unwrap()).unwrap()).await;

    let query = "SELECT 'a' || id FROM numbers";
    let found = bounded(&context, query, usize::MAX, u64::MAX).await.unwrap().rows;
    assert_eq!(found.len(), 1);
    assert_eq!(found, context.batches(query).await);
}

#[tokio::test]
async fn what_has_to_fit_fails_once_with_its_size() {
    let context = with_pool(&in_one_partition(250).await, 1 << 20);

    let numbers = context.sql("FROM range(0, 1200000, 1, 1)").await.unwrap();
    let [whole, sliding] = [ScalarValue::UInt64(None), 2_000_000u64.into()].map(|following| {
        let preceding = if following.is_null() { following.clone() } else { 1u64.into() };
        let frame =
            WindowFrame::new_bounds(WindowFrameUnits::Rows, Preceding(preceding), Following(following));
        let call = Expr::from(WindowFunction::new(median_udaf(), vec![col("id")])).window_frame(frame);
        numbers.clone().window(vec![call.build().unwrap()])
    });
    let group = numbers.aggregate(Vec::new(), vec![array_agg(col("id"))]);

    for (query, what) in
        [(group, "one group"), (whole, "a window partition"), (sliding, "a window partition")]
    {
        let query = query.unwrap();
        let plan = with_bounded_memory(query.create_physical_plan().await.unwrap()).unwrap();
        let failure = classify(&collect(plan, context.task_ctx()).await.unwrap_err());

        assert_eq!(failure.kind(), Kind::Fatal, "{what}: {}", failure.message);
        assert!(
            [what, "it needs", "--executor-memory"].iter().all(|words| failure.message.contains(words)),
            "{}",
            failure.message
        );
    }
}

#[tokio::test]
async fn a_semi_join_of_hot_keys_stops_at_the_first_match() {
    // All pairs would be 10^10.
    let hot = "(SELECT id div 100000 AS k, id * 7919 % 100000 AS x FROM range(100000))";
    for is_broadcast in [false, true] {
        let context = as_written(is_broadcast).await;
        for (kind, count) in
            [("LEFT SEMI", 99_999), ("RIGHT SEMI", 99_999), ("LEFT ANTI", 1), ("RIGHT ANTI", 1)]
        {
            let sides = join(&format!("{hot} b"), kind, &format!("{hot} p"));
            let keys = "b.k = p.k AND (b.x < 0) = (p.x < 0)";
            let query = format!("SELECT * FROM {sides} ON {keys} AND b.x < p.x");
            let found = bounded(&context, &query, usize::MAX, u64::MAX).await.unwrap().rows;
            assert_eq!(found.iter().map(RecordBatch::num_rows).sum::<usize>(), count, "{query}");
        }
    }
}

#[tokio::test]
async fn one_long_list_is_repeated_in_small_batches() {
    let context = as_written(true).await;
    context.set("execution.batch_size", 8192);
    let lists = "WITH l AS (SELECT id AS k, array_repeat(id, CASE WHEN id = 700 THEN 3000 ELSE 0 END) AS list FROM range(900))";
    for rest in [
        "list, explode(list) FROM l",
        "list FROM l JOIN range(3000) ON k = 700 + id div 3000",
        "list FROM range(3000) JOIN l ON k = 700 + id div 3000",
        "list, id FROM l CROSS JOIN range(3000) WHERE k = 700",
        "array_agg(id) OVER () FROM range(3000)",
        "array_agg(id) OVER (ORDER BY id ROWS UNBOUNDED PRECEDING) FROM range(3000)",
    ] {
        let found =
            bounded(&context, &format!("{lists} SELECT {rest}"), usize::MAX, u64::MAX).await.unwrap().rows;
        assert_eq!(found.iter().map(RecordBatch::num_rows).sum::<usize>(), 3000, "{rest}");
        assert!(found.iter().all(|batch| used_bytes(batch) < 33 << 20), "{rest}");
    }
}

#[tokio::test]
async fn a_top_k_of_large_rows_spills() {
    let context = with_pool(&in_one_partition(250).await, 16 << 20);
    let query =
        "SELECT id * 7 % 4000 AS k, repeat('x', 10000 + id % 2) FROM range(4000) ORDER BY k LIMIT 2500";

    let plan = context.plan(query).await;
    let found = collect(with_bounded_memory(plan).unwrap(), context.task_ctx()).await.unwrap();
    let keys = found.iter().flat_map(|batch| batch.column(0).as_primitive::<Int64Type>().values().to_vec());
    assert!(keys.eq(0..2500));
}

#[tokio::test]
async fn a_large_partition_gives_no_slivers_of_batches() {
    let context = in_one_partition(100).await;
    let query = "SELECT id, sum(id) OVER (ORDER BY id) FROM range(3000)";
    let found = bounded(&context, query, usize::MAX, u64::MAX).await.unwrap().rows;
    assert_eq!(Vec::from_iter(found.iter().map(RecordBatch::num_rows)), [100; 30]);
}

#[tokio::test]
async fn an_anti_join_with_an_empty_build_side_keeps_all_rows() {
    let sides = join("(SELECT * FROM t WHERE many % 2 = 2) b", "RIGHT ANTI", "range(9)");
    let query = &format!("SELECT * FROM {sides} ON b.many = id");
    let found = bounded(&as_written(false).await, query, usize::MAX, u64::MAX).await.unwrap().rows;
    assert_eq!(found.iter().map(RecordBatch::num_rows).sum::<usize>(), 9);
}
