//! Stand-ins, with the operators and expressions that they stand in for as judges.

use crate::parquet::chance;
use crate::spilling::Limit;
use crate::sql::Sql;
use arrow::array::{ArrayRef, Decimal128Array, Int32Array, Int64Array, RecordBatch, StringViewArray};
use arrow::compute::concat_batches;
use arrow::datatypes::DataType;
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::datasource::MemTable;
use datafusion::execution::runtime_env::RuntimeEnvBuilder;
use datafusion::functions_aggregate::count::count_all;
use datafusion::functions_aggregate::expr_fn::{avg, max};
use datafusion::logical_expr::{self as logical, JoinType, Operator};
use datafusion::physical_expr::PhysicalExprRef;
use datafusion::physical_expr::expressions::{BinaryExpr, cast, col, lit};
use datafusion::physical_plan::aggregates::AggregateExec;
use datafusion::physical_plan::joins::HashJoinExec;
use datafusion::physical_plan::{ExecutionPlan, collect};
use datafusion::prelude::{DataFrame, ParquetReadOptions, SessionConfig, SessionContext};
use datafusion::scalar::ScalarValue;
use firesteel_engine::memory::ThresholdPool;
use firesteel_tuned::aggregate::WordAggregateExec;
use firesteel_tuned::decimals::narrow;
use firesteel_tuned::join::SpillingJoinExec;
use firesteel_tuned::sort::WordSortExec;
use firesteel_tuned::window::SortedWindowExec;
use std::sync::Arc;

const ROWS: usize = 6000;

pub async fn context() -> Sql {
    let mut next = chance(5);
    let mut numbers = |value: &mut dyn FnMut(usize, u64) -> Option<i64>| -> ArrayRef {
        Arc::new((0..ROWS).map(|row| value(row, next(1 << 30))).collect::<Int64Array>())
    };
    // NULLs and long texts come late, when the table of keys has been laid out without them.
    let text = |row: usize| {
        (row < 2000 || !row.is_multiple_of(7))
            .then(|| format!("{}{}", row % 5, if row > 4000 { " is a long text" } else { "" }))
    };
    let table = RecordBatch::try_from_iter([
        ("few", numbers(&mut |row, any| (row < 900 || any % 9 > 0).then_some(any as i64 % 4 - 1))),
        ("many", numbers(&mut |_, any| Some(any as i64 % 400))),
        ("sorted", numbers(&mut |row, _| Some(row as i64 / 4))),
        ("scattered", numbers(&mut |_, any| Some(any as i64))),
        ("text", Arc::new((0..ROWS).map(text).collect::<StringViewArray>())),
    ]);
    let table = table.unwrap();
    let batches: Vec<_> = (0..ROWS).step_by(250).map(|first| table.slice(first, 250)).collect();
    let config = SessionConfig::new().with_target_partitions(2).with_batch_size(250);
    let context = Sql::of(SessionContext::new_with_config(config));
    context.set("execution.skip_partial_aggregation_probe_rows_threshold", 1500);

    let table = MemTable::try_new(table.schema(), vec![batches, Vec::new()]).unwrap();
    context.create_view("t", context.read_table(Arc::new(table)).unwrap()).await;
    context
}

/// The plan with our operators, and the partial one.
fn replaced(plan: Arc<dyn ExecutionPlan>) -> [Arc<dyn ExecutionPlan>; 2] {
    let mut ours = None;
    let plan = plan.transform_up(|node| {
        match node.downcast_ref::<AggregateExec>().filter(|it| WordAggregateExec::can_replace(it)) {
            Some(aggregate) => {
                let own: Arc<dyn ExecutionPlan> = Arc::new(WordAggregateExec::new(aggregate, true)?);
                ours.get_or_insert(Arc::clone(&own));
                Ok(Transformed::yes(own))
            }
            None => Ok(Transformed::no(node)),
        }
    });
    [plan.unwrap().data, ours.expect("a partial aggregate")]
}

#[tokio::test]
async fn groups_are_the_same_whatever_the_effort() {
    let context = context().await;
    for (keys, rows_out) in [
        ("few", 5..12),
        ("many", 400..401),
        // These repeat too seldom for the first 1500 rows to pay.
        ("scattered % 5000", 3300..3700),
        ("sorted", 1500..1530),
        ("scattered", ROWS..ROWS + 1),
        ("text", 11..20),
        ("CAST(few AS TINYINT), CAST(many % 3 AS SMALLINT), CAST(-few AS DECIMAL(30, 2)), text", 100..400),
        ("CAST(many AS DOUBLE), few > 0", 800..1200),
    ] {
        let all =
            "count(*), sum(CAST(many AS DECIMAL(9, 2)) * 3), min(text), avg(few) FILTER (WHERE many > 9)";
        let query = format!("SELECT {keys}, {all} FROM t GROUP BY {keys} ORDER BY {keys}");
        let [plan, ours] = replaced(context.plan(&query).await);
        let schema = plan.schema();
        let found = concat_batches(&schema, &collect(plan, context.task_ctx()).await.unwrap()).unwrap();
        let expected = context.batches(&query).await;
        assert_eq!(found, concat_batches(&schema, &expected).unwrap(), "{keys}");
        let rows = ours.metrics().unwrap().output_rows().unwrap();
        assert!(rows_out.contains(&rows), "{keys}: {rows}");
    }
}

#[tokio::test]
async fn a_key_that_a_filter_has_made_constant_is_a_key_like_others() {
    let query = "SELECT few, many, count(*) FROM t WHERE few = 1 GROUP BY few, many";
    let context = context().await;
    let [plan, _] = replaced(context.plan(query).await);
    let found = collect(plan, context.task_ctx()).await.unwrap();
    assert!(sorted_rows(&found) == sorted_rows(&context.batches(query).await));
}

/// Dense and sparse numbers, the ends of their range, keys that share a word, and texts that outgrow their words.
const KEYS: [&str; 18] = [
    "CAST(nullif(sorted, 7) - 9 AS INT)",
    "CAST(few AS INT); CAST(-nullif(sorted, 3) AS INT)",
    "sorted",
    "9000 - sorted",
    "scattered",
    "sorted * sorted * sorted",
    "CASE WHEN sorted < 700 THEN -1 - many ELSE many * few END",
    "CAST(few AS TINYINT); CAST(-many AS INT); CAST(nullif(sorted % 7, 2) AS SMALLINT)",
    "CAST(many * few AS DECIMAL(38, 20)); view text",
    "repeat('\0', sorted div 40) || many",
    "view repeat('é', sorted div 80) || (many * few)",
    "view repeat('x', sorted div 20) || many",
    "left(text, many % 17); sorted",
    "view text; view many || text; sorted; few; many",
    "repeat('digest', 11) || sorted",
    "repeat('x', sorted div 10) || nullif(many, CASE WHEN sorted > 900 THEN 7 END); view text",
    "repeat('a', 50 + many % 3); left('aab', many % 4); CAST(few AS TINYINT); many > 9; sorted",
    "few > 0; sorted",
];

/// The table with these keys as `k0`, `k1` and so on, and their names. A text behind `view` has Arrow's type `Utf8View`.
async fn with_keys(context: &Sql, keys: &str) -> (DataFrame, Vec<String>) {
    let keys = Vec::from_iter(keys.split("; ").zip((0..).map(|at| format!("k{at}"))));
    let columns: String =
        keys.iter().map(|(key, name)| format!("{} AS {name}, ", key.trim_start_matches("view "))).collect();
    let mut table =
        context.sql(&format!("SELECT {columns}*, repeat(text, many % 7) AS note FROM t")).await.unwrap();

    for (_, name) in keys.iter().filter(|(key, _)| key.starts_with("view ")) {
        table = table.with_column(name, logical::cast(logical::col(name), DataType::Utf8View)).unwrap();
    }
    (table, keys.into_iter().map(|(_, name)| name).collect())
}

pub fn sorted_rows(batches: &[RecordBatch]) -> Vec<Vec<u8>> {
    let mut all = Vec::new();
    for batch in batches {
        let fields =
            batch.columns().iter().map(|column| arrow::row::SortField::new(column.data_type().clone()));
        let rows = arrow::row::RowConverter::new(fields.collect())
            .unwrap()
            .convert_columns(batch.columns())
            .unwrap();
        all.extend(rows.iter().map(|row| row.data().to_vec()));
    }
    all.sort();
    all
}

#[tokio::test]
async fn final_groups_are_the_same_in_memory_and_in_buckets() {
    let context = context().await;
    let mut most_spills = 0;
    for keys in KEYS {
        let (table, names) = with_keys(&context, keys).await;
        let totals = vec![count_all(), avg(logical::col("few")), max(logical::col("sorted"))];
        let groups = table.aggregate(names.iter().map(logical::col).collect(), totals).unwrap();
        let expected = sorted_rows(&groups.clone().collect().await.unwrap());
        for memory in [usize::MAX, 30_000, 0] {
            let [mut plan, _] = replaced(groups.clone().create_physical_plan().await.unwrap());
            while !plan.is::<WordAggregateExec>() {
                plan = Arc::clone(plan.children()[0]);
            }
            let runtime =
                RuntimeEnvBuilder::new().with_memory_pool(Arc::new(Limit(memory))).build_arc().unwrap();
            let limited = SessionContext::new_with_config_rt(context.copied_config(), runtime);
            let found = collect(Arc::clone(&plan), limited.task_ctx()).await.unwrap();
            assert!(sorted_rows(&found) == expected, "{memory} bytes: {keys}");
            let metrics = plan.metrics().unwrap();
            assert_eq!(metrics.output_rows(), Some(expected.len()));
            assert_eq!(metrics.spill_count() > Some(0), memory < usize::MAX, "{memory} bytes: {keys}");
            most_spills = most_spills.max(metrics.spill_count().unwrap());
        }
    }
    assert!(most_spills >= 2 * (8 + 64), "each level divides the keys anew");
}

#[tokio::test]
async fn grouping_sets_are_made_from_the_groups_of_larger_ones() {
    let context = context().await;
    for (sets, rows, rows_out) in [
        ("ROLLUP (few, text, many)", "t", 3000..6000),
        ("CUBE (few, text)", "t", 60..140),
        // The finest set leaves each row as it is.
        ("ROLLUP (few, repeat(text, 9), scattered)", "t", ROWS..ROWS + 140),
        ("GROUPING SETS ((few), (text), (few), (), ())", "t", 20..50),
        ("GROUPING SETS ((CAST(many AS DOUBLE), few), (few))", "t", 1500..2500),
        ("ROLLUP (few, text)", "t WHERE many < 0", 1..3),
        ("GROUPING SETS ((few), (text))", "t WHERE many < 0", 0..1),
    ] {
        let all = "count(*), sum(many), min(text), sum(sorted) FILTER (WHERE many > 9)";
        let query = format!("SELECT few, grouping(few), {all} FROM {rows} GROUP BY {sets}");
        let [plan, ours] = replaced(context.plan(&query).await);
        let found = collect(plan, context.task_ctx()).await.unwrap();
        let expected = context.batches(&query).await;
        assert!(sorted_rows(&found) == sorted_rows(&expected), "{query}");

        let rows = ours.metrics().unwrap().output_rows().unwrap_or(0);
        assert!(rows_out.contains(&rows), "{sets}: {rows}");
    }
}

/// So many keys leave a slot few bits of their hashes, which other keys then share.
#[tokio::test]
async fn a_million_sparse_keys_stay_apart() {
    let context = Sql::of(SessionContext::new_with_config(SessionConfig::new().with_target_partitions(2)));
    let groups = "SELECT count(*) AS n FROM range(0, 2000000, 1, 2) GROUP BY id % 1000000 * 7919";
    let [plan, _] = replaced(context.plan(&format!("SELECT count(*), min(n), max(n) FROM ({groups})")).await);
    let expected = context.batches("SELECT 1000000L, 2L AS least, 2L").await;
    assert_eq!(collect(plan, context.task_ctx()).await.unwrap()[0].columns(), expected[0].columns());
}

/// Joins broadcast a side of at most so many bytes and rows.
pub fn broadcast_up_to(context: &Sql, most: usize) {
    for unit in ["", "_rows"] {
        context.set(&format!("optimizer.hash_join_single_partition_threshold{unit}"), most);
    }
}

#[tokio::test]
async fn joins_give_the_same_rows_for_all_keys() {
    let (context, directory) = (context().await, tempfile::tempdir().unwrap());
    context.set("optimizer.join_reordering", false);
    // Scans apply the dynamic filters of broadcast joins to their rows.
    context.set("execution.parquet.pushdown_filters", true);
    context.set("execution.parquet.schema_force_view_types", false);

    let (scattered, sorted) = (logical::col("scattered") % logical::lit(9), logical::col("sorted"));
    let middle = sorted.clone().between(logical::lit(200), logical::lit(500));
    let joins: [(_, &[&str], _); 7] = [
        (JoinType::Inner, &["b.note", "p.note", "p.scattered"], scattered.clone().gt(logical::lit(0))),
        (JoinType::Inner, &[], sorted.clone().lt(logical::lit(500))),
        (JoinType::Inner, &["b.scattered", "p.scattered"], sorted.clone().lt(logical::lit(9))),
        (JoinType::Right, &["p.scattered", "b.note", "b.few"], sorted.lt(logical::lit(500))),
        (JoinType::Right, &["p.scattered", "b.note"], scattered.eq(logical::lit(9))),
        (JoinType::RightSemi, &["p.note", "p.scattered"], middle.clone()),
        (JoinType::RightAnti, &["p.note", "p.scattered"], middle),
    ];

    for (number, keys) in KEYS.into_iter().enumerate() {
        let (table, names) = with_keys(&context, keys).await;
        let file = format!("{}/{number}.parquet", directory.path().display());
        table.write_parquet(&file, Default::default(), None).await.unwrap();
        let options = ParquetReadOptions::default().skip_metadata(false);

        let is_broadcast_too = number < 3 || keys.contains("text") || keys.contains("repeat");
        for broadcast_max in [0, 1 << 30].into_iter().take(1 + usize::from(is_broadcast_too)) {
            broadcast_up_to(&context, broadcast_max);
            let table = context.read_parquet(&file, options.clone()).await.unwrap();
            for (kind, columns, condition) in &joins {
                let query = format!("{kind} join of {condition}");
                let built = table.clone().filter(condition.clone()).unwrap().alias("b").unwrap();
                let on = names
                    .iter()
                    .map(|key| logical::col(format!("b.{key}")).eq(logical::col(format!("p.{key}"))));
                let joined = built.join_on(table.clone().alias("p").unwrap(), *kind, on).unwrap();
                let rows = match columns {
                    [] => joined.aggregate(Vec::new(), vec![count_all()]).unwrap(),
                    names => joined.select(names.iter().map(|name| logical::col(*name))).unwrap(),
                };

                let plan = rows.clone().create_physical_plan().await.unwrap();
                let plan = plan
                    .transform_up(|node| {
                        match node
                            .downcast_ref::<HashJoinExec>()
                            .filter(|join| SpillingJoinExec::suits_words(join))
                        {
                            Some(join) => {
                                Ok(Transformed::yes(Arc::new(SpillingJoinExec::new(join, true)?) as _))
                            }
                            None => Ok(Transformed::no(node)),
                        }
                    })
                    .unwrap();
                assert!(plan.transformed, "{keys}: {query}");
                let found = collect(plan.data, context.task_ctx()).await.unwrap();
                assert!(found.iter().all(|batch| batch.num_rows() <= 250), "{keys}: {query}");
                assert!(
                    sorted_rows(&found) == sorted_rows(&rows.collect().await.unwrap()),
                    "{keys}: {query}"
                );
            }
        }
    }
}

#[tokio::test]
async fn the_texts_of_a_build_side_stay_the_same_when_they_get_a_dictionary() {
    let context = context().await;
    context.set("optimizer.join_reordering", false);
    let text = |number: &str| format!("repeat('é', 150) || {number}");
    let built = format!(
        "SELECT sorted, {} AS repeated, {} AS nullable, {} AS single FROM (SELECT DISTINCT sorted FROM t WHERE sorted % 3 > 0)",
        text("(sorted % 70)"),
        text("nullif(sorted % 9, 4)"),
        text("sorted"),
    );
    for kind in ["INNER", "RIGHT"] {
        let query = format!("SELECT b.*, t.many FROM ({built}) b {kind} JOIN t ON b.sorted = t.sorted");
        let plan = context.plan(&query).await;
        let plan = plan.transform_up(|node| match node.downcast_ref::<HashJoinExec>() {
            Some(join) => Ok(Transformed::yes(Arc::new(SpillingJoinExec::new(join, true)?) as _)),
            None => Ok(Transformed::no(node)),
        });
        let found = collect(plan.unwrap().data, context.task_ctx()).await.unwrap();
        assert!(sorted_rows(&found) == sorted_rows(&context.batches(&query).await), "{kind}");
    }
}

/// A join above may drop it unread, and a shuffle below has to hear of that.
#[tokio::test]
async fn a_join_starts_its_probe_side_before_it_is_polled() {
    let context = context().await;
    let query = "SELECT * FROM (SELECT * FROM t LIMIT 5) b JOIN (SELECT * FROM t WHERE many % 2 = 0) p ON b.text = p.text";
    let mut plan = context.plan(query).await;
    while !plan.is::<HashJoinExec>() {
        plan = Arc::clone(plan.children()[0]);
    }
    let has_started = || plan.children()[1].metrics().unwrap().iter().next().is_some();
    assert!(!has_started());
    drop(
        SpillingJoinExec::new(plan.downcast_ref().unwrap(), true)
            .unwrap()
            .execute(0, context.task_ctx())
            .unwrap(),
    );
    assert!(has_started());
}

async fn with_sorted_windows(context: &Sql, query: &str) -> datafusion::error::Result<Vec<RecordBatch>> {
    let overflow = |sum: i128| arrow::error::ArrowError::ArithmeticOverflow(sum.to_string());
    let plan = context.sql(query).await?.create_physical_plan().await?.transform_up(|node| {
        Ok(match node.name().contains("Window") {
            true => {
                Transformed::yes(Arc::new(SortedWindowExec::replacing(&node, overflow).expect(query)) as _)
            }
            false => Transformed::no(node),
        })
    })?;
    assert!(plan.transformed, "{query}");
    collect(plan.data, context.task_ctx()).await
}

/// More columns of a select list: the calls over this window. Ranks and offsets get it without its frame.
pub fn over<'a>(calls: impl Iterator<Item = &'a &'a str>, window: &str) -> String {
    let frameless = window.split(" ROWS ").next().unwrap().split(" RANGE ").next().unwrap();
    let column = |(at, call): (usize, &&str)| {
        let has_frame = !["rank()", "row_number", "cume_dist", "ntile", "lag", "lead"]
            .iter()
            .any(|name| call.contains(name));
        format!(", {call} OVER ({}) AS c{at}", if has_frame { window } else { frameless })
    };
    calls.enumerate().map(column).collect()
}

#[tokio::test]
async fn windows_are_the_same_wherever_batches_end() {
    let context = context().await;
    let totals = [
        "count(text)",
        "avg(few * 3)",
        "min(text)",
        "max(few)",
        "sum(few)",
        "sum(CAST(-few AS DOUBLE))",
        "sum(CAST(many AS DECIMAL(9, 2)))",
    ];
    let of_rows = [
        "row_number()",
        "last_value(few) IGNORE NULLS",
        "first_value(nullif(text, '1')) IGNORE NULLS",
        "first_value(few)",
        "lag(text)",
        "lead(text, 2, 'none')",
        "lag(few, 300, 7)",
        "lead(many, 600)",
        "lag(few, 0)",
    ];
    for partitions in ["", "PARTITION BY few", "PARTITION BY text, many"] {
        // Groups of peers of one row, of a few, and of several batches.
        for (order, others) in [
            ("scattered, sorted ROWS UNBOUNDED PRECEDING", &of_rows[..]),
            ("scattered, sorted", &of_rows),
            ("sorted ROWS BETWEEN UNBOUNDED PRECEDING AND UNBOUNDED FOLLOWING", &["max(text)"]),
            ("scattered, sorted ROWS 3 PRECEDING", &["max(text)", "lead(few, 5)"]),
            ("scattered, sorted ROWS BETWEEN 32 PRECEDING AND 30 PRECEDING", &[]),
            ("scattered, sorted ROWS BETWEEN 2 FOLLOWING AND 9 FOLLOWING", &[]),
            ("scattered, sorted ROWS BETWEEN 300 PRECEDING AND 40 FOLLOWING", &["lead(few, 5)"]),
            ("scattered, sorted ROWS BETWEEN UNBOUNDED PRECEDING AND 1 PRECEDING", &[]),
            ("nullif(many, 5) DESC RANGE BETWEEN 3 PRECEDING AND 1 FOLLOWING", &["rank()"]),
            ("date_from_unix_date(nullif(many, 5)) RANGE INTERVAL '7' DAY PRECEDING", &[]),
            ("timestamp_micros(many * 3600000000) RANGE INTERVAL '1 2' DAY TO HOUR PRECEDING", &[]),
            ("sorted DESC", &["rank()", "dense_rank()"]),
            ("sorted div 400, few", &["rank()", "dense_rank()"]),
        ] {
            let calls = over(totals.iter().chain(others), &format!("{partitions} ORDER BY {order}"));
            let query = format!("SELECT scattered, sorted{calls} FROM t ORDER BY 2, 1");
            let found = with_sorted_windows(&context, &query).await.unwrap();
            let expected = context.batches(&query).await;
            let [found, expected] =
                [found, expected].map(|batches| concat_batches(batches[0].schema_ref(), &batches).unwrap());
            assert_eq!(found, expected, "{query}");
        }
    }
    let too_large =
        with_sorted_windows(&context, "SELECT sum(scattered << 32) OVER (ORDER BY sorted) FROM t").await;
    assert!(too_large.unwrap_err().to_string().contains("overflow"));
}

#[tokio::test]
async fn sorts_give_the_same_order_in_memory_and_with_spills() {
    let context = context().await;
    let keys = [
        "few",
        "sorted",
        "CAST(few * many AS INT)",
        "CAST(few AS SMALLINT)",
        "few > 0",
        "few * element_at(array(-1D, 'inf'::double, 1D), int(many % 3 + 1))",
        "CAST(few * many AS DECIMAL(38, 19))",
        "view text",
        "left(text, many % 17) || repeat('\0', few)",
        "struct(few, array(text))",
    ];
    for (at, key) in keys.iter().enumerate() {
        let (table, _) = with_keys(&context, &format!("{key}; {}", keys[(at + 7) % keys.len()])).await;
        let table = table.drop_columns(&["note"]).unwrap();
        for (is_ascending, nulls_first, memory) in [
            (true, true, 1 << 30),
            (true, false, 1 << 30),
            (false, false, 1 << 30),
            (false, true, 1 << 30),
            (true, false, 600 << 10),
        ] {
            let query = format!("{key}, ascending: {is_ascending}, NULLs first: {nulls_first}");
            let mut order = vec![logical::col("k0").sort(is_ascending, nulls_first)];
            order.extend(["k1", "sorted", "scattered"].map(|name| logical::col(name).sort(true, false)));
            let rows = table.clone().sort(order).unwrap();

            let (plan, mut ours) = (rows.clone().create_physical_plan().await.unwrap(), None);
            let plan = plan.transform_up(|node| {
                let Some(sort) = node.downcast_ref().and_then(WordSortExec::replacing) else {
                    return Ok(Transformed::no(node));
                };
                Ok(Transformed::yes(Arc::clone(ours.insert(Arc::new(sort))) as _))
            });
            let runtime = RuntimeEnvBuilder::new()
                .with_memory_pool(Arc::new(ThresholdPool::new(memory)))
                .build_arc()
                .unwrap();
            let limited = SessionContext::new_with_config_rt(
                context.copied_config().with_sort_spill_reservation_bytes(0),
                runtime,
            );
            let found = collect(plan.unwrap().data, limited.task_ctx()).await.unwrap();
            let expected = rows.collect().await.unwrap();
            let [found, expected] =
                [found, expected].map(|batches| concat_batches(batches[0].schema_ref(), &batches).unwrap());
            assert!(found == expected, "{query}");
            assert_eq!(ours.unwrap().metrics().unwrap().spill_count() > Some(0), memory < 1 << 30, "{query}");
        }
    }
}

#[tokio::test]
async fn without_memory_groups_are_handed_on_early() {
    let [_, ours] = replaced(context().await.plan("SELECT many, count(*) FROM t GROUP BY many").await);
    let runtime = RuntimeEnvBuilder::new().with_memory_limit(1000, 1.0).build_arc().unwrap();
    let batches = collect(
        ours,
        SessionContext::new_with_config_rt(SessionConfig::new(), Arc::clone(&runtime)).task_ctx(),
    )
    .await
    .unwrap();
    let counts = batches
        .iter()
        .flat_map(|batch| batch.column(1).as_any().downcast_ref::<Int64Array>().unwrap().values().to_vec());
    assert_eq!(counts.sum::<i64>(), ROWS as i64);
    assert_eq!((batches.len(), runtime.memory_pool.reserved()), (ROWS / 250, 0));
}

#[test]
fn decimals_give_the_same_values_and_errors_at_all_widths() {
    let edges =
        [0, 1, -7, i64::MAX.into(), i64::MIN.into(), 1 << 63, -(1 << 63) - 1, 1 << 64, 10i128.pow(38) - 1];
    for (left, right) in edges.into_iter().flat_map(|left| edges.map(|right| (left, right))) {
        for scales in [(2, 2), (0, 18), (5, 1), (19, 0)] {
            let column = |value, scale| -> ArrayRef {
                Arc::new(
                    Decimal128Array::from(vec![Some(3), None, Some(value)])
                        .with_precision_and_scale(38, scale)
                        .unwrap(),
                )
            };
            let batch =
                RecordBatch::try_from_iter([("a", column(left, scales.0)), ("b", column(right, scales.1))])
                    .unwrap();
            let [a, b] = ["a", "b"].map(|name| col(name, batch.schema_ref()).unwrap());
            let constant = |value, scale| lit(ScalarValue::Decimal128(value, 38, scale));
            let sides = [
                (&a, &b),
                (&constant(Some(left), scales.0), &b),
                (&a, &constant(Some(right), scales.1)),
                (&a, &constant(None, scales.1)),
            ];
            for operator in [Operator::Plus, Operator::Minus, Operator::Multiply] {
                for (one, other) in sides {
                    let plain: PhysicalExprRef =
                        Arc::new(BinaryExpr::new(Arc::clone(one), operator, Arc::clone(other)));
                    let ours = narrow(&plain, batch.schema_ref()).unwrap();
                    assert!(ours.is_some() || scales.0 == 19, "{plain}");
                    let result = |expr: &PhysicalExprRef| {
                        expr.evaluate(&batch)
                            .and_then(|value| value.into_array(3))
                            .map_err(|error| error.to_string())
                    };
                    assert_eq!(
                        result(ours.as_ref().unwrap_or(&plain)),
                        result(&plain),
                        "{plain} of {left} and {right}"
                    );
                }
            }
        }
    }
}

#[test]
fn integers_become_decimals_unchecked_only_where_all_of_their_type_fit() {
    let batch = RecordBatch::try_from_iter([
        ("int", Arc::new(Int32Array::from(vec![Some(i32::MIN), None, Some(i32::MAX)])) as ArrayRef),
        ("long", Arc::new(Int64Array::from(vec![Some(i64::MIN), None, Some(i64::MAX)]))),
    ]);
    let batch = batch.unwrap();
    let schema = batch.schema();
    for (name, precision, scale, fits) in [
        ("int", 10, 0, true),
        ("int", 12, 2, true),
        ("int", 11, 2, false),
        ("int", 12, -2, false),
        ("long", 37, 18, true),
        ("long", 18, 0, false),
    ] {
        let plain =
            cast(col(name, &schema).unwrap(), &schema, DataType::Decimal128(precision, scale)).unwrap();
        let ours = narrow(&plain, &schema).unwrap();
        assert_eq!(ours.is_some(), fits, "{plain}");
        let values = |expr: &PhysicalExprRef| expr.evaluate(&batch).unwrap().into_array(3).unwrap();
        ours.iter().for_each(|ours| assert_eq!(&values(ours), &values(&plain), "{plain}"));
    }
}
