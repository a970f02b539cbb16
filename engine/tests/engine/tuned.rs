//! Stand-ins, with the operators and expressions that they stand in for as judges.

use crate::parquet::chance;
use crate::spilling::Limit;
use arrow::array::{ArrayRef, Decimal128Array, Int32Array, Int64Array, RecordBatch, StringViewArray};
use arrow::compute::concat_batches;
use arrow::datatypes::DataType;
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::datasource::MemTable;
use datafusion::execution::runtime_env::RuntimeEnvBuilder;
use datafusion::logical_expr::Operator;
use datafusion::physical_expr::PhysicalExprRef;
use datafusion::physical_expr::expressions::{BinaryExpr, cast, col, lit};
use datafusion::physical_plan::aggregates::AggregateExec;
use datafusion::physical_plan::joins::HashJoinExec;
use datafusion::physical_plan::{ExecutionPlan, collect};
use datafusion::prelude::{SessionConfig, SessionContext};
use datafusion::scalar::ScalarValue;
use firesteel_engine::memory::ThresholdPool;
use firesteel_tuned::aggregate::WordAggregateExec;
use firesteel_tuned::decimals::narrow;
use firesteel_tuned::join::SpillingJoinExec;
use firesteel_tuned::sort::WordSortExec;
use firesteel_tuned::window::SortedWindowExec;
use std::sync::Arc;

const ROWS: usize = 6000;

pub fn context() -> SessionContext {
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
    let context = SessionContext::new_with_config(
        config.set_usize("datafusion.execution.skip_partial_aggregation_probe_rows_threshold", 1500),
    );
    context
        .register_table("t", Arc::new(MemTable::try_new(table.schema(), vec![batches, Vec::new()]).unwrap()))
        .unwrap();
    context
}

/// The plan with our operators, and the partial one.
async fn replaced(context: &SessionContext, query: &str) -> [Arc<dyn ExecutionPlan>; 2] {
    let (plan, mut ours) = (context.sql(query).await.unwrap().create_physical_plan().await.unwrap(), None);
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
    let context = context();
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
        let [plan, ours] = replaced(&context, &query).await;
        let schema = plan.schema();
        let found = concat_batches(&schema, &collect(plan, context.task_ctx()).await.unwrap()).unwrap();
        let expected = context.sql(&query).await.unwrap().collect().await.unwrap();
        assert_eq!(found, concat_batches(&schema, &expected).unwrap(), "{keys}");
        let rows = ours.metrics().unwrap().output_rows().unwrap();
        assert!(rows_out.contains(&rows), "{keys}: {rows}");
    }
}

#[tokio::test]
async fn a_key_that_a_filter_has_made_constant_is_a_key_like_others() {
    let query = "SELECT few, many, count(*) FROM t WHERE few = 1 GROUP BY few, many";
    let context = context();
    let [plan, _] = replaced(&context, query).await;
    let found = collect(plan, context.task_ctx()).await.unwrap();
    assert!(sorted_rows(&found) == sorted_rows(&context.sql(query).await.unwrap().collect().await.unwrap()));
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
    "CAST(many * few AS DECIMAL(38, 20)); text",
    "arrow_cast(repeat('\0', sorted / 40) || many, 'Utf8')",
    "arrow_cast(repeat('é', sorted / 80) || (many * few), 'Utf8View')",
    "arrow_cast(repeat('x', sorted / 20) || many, 'Utf8View')",
    "arrow_cast(left(text, many % 17), 'Utf8'); sorted",
    "text; many || text; sorted; few; many",
    "arrow_cast(repeat('digest', 11) || sorted, 'Utf8')",
    "repeat('x', sorted / 10) || nullif(many, CASE WHEN sorted > 900 THEN 7 END); text",
    "arrow_cast(repeat('a', 50 + many % 3), 'Utf8'); left('aab', many % 4); CAST(few AS TINYINT); many > 9; sorted",
    "few > 0; sorted",
];

/// The table with these keys as `k0`, `k1` and so on, and their names.
fn with_keys(keys: &str) -> (String, String) {
    let (columns, names): (Vec<_>, Vec<_>) =
        keys.split("; ").enumerate().map(|(at, key)| (format!("{key} AS k{at}"), format!("k{at}"))).unzip();
    (
        format!(
            "(SELECT {}, *, arrow_cast(repeat(text, many % 7), 'Utf8') AS note FROM t)",
            columns.join(", ")
        ),
        names.join(", "),
    )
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
    let context = context();
    let mut most_spills = 0;
    for (table, names) in KEYS.map(with_keys) {
        let query = format!("SELECT {names}, count(*), avg(few), max(sorted) FROM {table} GROUP BY {names}");
        let expected = sorted_rows(&context.sql(&query).await.unwrap().collect().await.unwrap());
        for memory in [usize::MAX, 30_000, 0] {
            let [mut plan, _] = replaced(&context, &query).await;
            while !plan.is::<WordAggregateExec>() {
                plan = Arc::clone(plan.children()[0]);
            }
            let runtime =
                RuntimeEnvBuilder::new().with_memory_pool(Arc::new(Limit(memory))).build_arc().unwrap();
            let limited = SessionContext::new_with_config_rt(context.copied_config(), runtime);
            let found = collect(Arc::clone(&plan), limited.task_ctx()).await.unwrap();
            assert!(sorted_rows(&found) == expected, "{memory} bytes: {query}");
            let metrics = plan.metrics().unwrap();
            assert_eq!(metrics.output_rows(), Some(expected.len()));
            assert_eq!(metrics.spill_count() > Some(0), memory < usize::MAX, "{memory} bytes: {query}");
            most_spills = most_spills.max(metrics.spill_count().unwrap());
        }
    }
    assert!(most_spills >= 2 * (8 + 64), "each level divides the keys anew");
}

#[tokio::test]
async fn grouping_sets_are_made_from_the_groups_of_larger_ones() {
    let context = context();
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
        let [plan, ours] = replaced(&context, &query).await;
        let found = collect(plan, context.task_ctx()).await.unwrap();
        let expected = context.sql(&query).await.unwrap().collect().await.unwrap();
        assert!(sorted_rows(&found) == sorted_rows(&expected), "{query}");

        let rows = ours.metrics().unwrap().output_rows().unwrap_or(0);
        assert!(rows_out.contains(&rows), "{sets}: {rows}");
    }
}

/// So many keys leave a slot few bits of their hashes, which other keys then share.
#[tokio::test]
async fn a_million_sparse_keys_stay_apart() {
    let context = SessionContext::new_with_config(SessionConfig::new().with_target_partitions(2));
    let groups = "SELECT count(*) AS n FROM range(2000000) GROUP BY value % 1000000 * 7919";
    let [plan, _] = replaced(&context, &format!("SELECT count(*), min(n), max(n) FROM ({groups})")).await;
    let expected = context.sql("SELECT 1000000, 2 AS least, 2").await.unwrap().collect().await.unwrap();
    assert_eq!(collect(plan, context.task_ctx()).await.unwrap()[0].columns(), expected[0].columns());
}

#[tokio::test]
async fn joins_give_the_same_rows_for_all_keys() {
    let (context, directory) = (context(), tempfile::tempdir().unwrap());
    let run = async |query: String| context.sql(&query).await.unwrap().collect().await.unwrap();
    // Scans apply the dynamic filters of broadcast joins to their rows.
    for option in [
        "optimizer.join_reordering = false",
        "execution.parquet.pushdown_filters = true",
        "execution.parquet.schema_force_view_types = false",
    ] {
        run(format!("SET datafusion.{option}")).await;
    }
    for (number, keys) in KEYS.into_iter().enumerate() {
        let ((table, names), file) =
            (with_keys(keys), format!("{}/{number}.parquet", directory.path().display()));
        run(format!("COPY {table} TO '{file}'")).await;
        run(format!("CREATE OR REPLACE EXTERNAL TABLE p STORED AS PARQUET LOCATION '{file}'")).await;
        let is_broadcast_too = number < 3 || keys.contains("text") || keys.contains("Utf8");
        for broadcast_max in [0, 1 << 30].into_iter().take(1 + usize::from(is_broadcast_too)) {
            for unit in ["", "_rows"] {
                run(format!(
                    "SET datafusion.optimizer.hash_join_single_partition_threshold{unit} = {broadcast_max}"
                ))
                .await;
            }
            for (kind, columns, built) in [
                ("", "b.note, p.note, p.scattered", "scattered % 9 > 0"),
                ("", "count(*)", "sorted < 500"),
                ("", "b.scattered, p.scattered", "sorted < 9"),
                ("RIGHT", "p.scattered, b.note, b.few", "sorted < 500"),
                ("RIGHT", "p.scattered, b.note", "scattered % 9 = 9"),
                ("RIGHT SEMI", "p.note, p.scattered", "sorted BETWEEN 200 AND 500"),
                ("RIGHT ANTI", "p.note, p.scattered", "sorted BETWEEN 200 AND 500"),
            ] {
                let on: Vec<_> = names.split(", ").map(|key| format!("b.{key} = p.{key}")).collect();
                let query = format!(
                    "SELECT {columns} FROM (SELECT * FROM p WHERE {built}) b {kind} JOIN p ON {}",
                    on.join(" AND ")
                );
                let plan = context.sql(&query).await.unwrap().create_physical_plan().await.unwrap();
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
                assert!(sorted_rows(&found) == sorted_rows(&run(query.clone()).await), "{keys}: {query}");
            }
        }
    }
}

#[tokio::test]
async fn the_texts_of_a_build_side_stay_the_same_when_they_get_a_dictionary() {
    let context = context();
    let run = async |query: &str| context.sql(query).await.unwrap().collect().await.unwrap();
    run("SET datafusion.optimizer.join_reordering = false").await;
    let text = |number: &str| format!("arrow_cast(repeat('é', 150) || {number}, 'Utf8')");
    let built = format!(
        "SELECT sorted, {} AS repeated, {} AS nullable, {} AS unique FROM (SELECT DISTINCT sorted FROM t WHERE sorted % 3 > 0)",
        text("(sorted % 70)"),
        text("nullif(sorted % 9, 4)"),
        text("sorted"),
    );
    for kind in ["INNER", "RIGHT"] {
        let query = format!("SELECT b.*, t.many FROM ({built}) b {kind} JOIN t ON b.sorted = t.sorted");
        let plan = context.sql(&query).await.unwrap().create_physical_plan().await.unwrap();
        let plan = plan.transform_up(|node| match node.downcast_ref::<HashJoinExec>() {
            Some(join) => Ok(Transformed::yes(Arc::new(SpillingJoinExec::new(join, true)?) as _)),
            None => Ok(Transformed::no(node)),
        });
        let found = collect(plan.unwrap().data, context.task_ctx()).await.unwrap();
        assert!(sorted_rows(&found) == sorted_rows(&run(&query).await), "{kind}");
    }
}

/// A join above may drop it unread, and a shuffle below has to hear of that.
#[tokio::test]
async fn a_join_starts_its_probe_side_before_it_is_polled() {
    let context = context();
    let query = "SELECT * FROM (SELECT * FROM t LIMIT 5) b JOIN (SELECT * FROM t WHERE many % 2 = 0) p ON b.text = p.text";
    let mut plan = context.sql(query).await.unwrap().create_physical_plan().await.unwrap();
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

async fn with_sorted_windows(
    context: &SessionContext,
    query: &str,
) -> datafusion::error::Result<Vec<RecordBatch>> {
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

#[tokio::test]
async fn windows_are_the_same_wherever_batches_end() {
    let context = context();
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
            ("CAST(nullif(many, 5) AS DATE) RANGE INTERVAL '7 days' PRECEDING", &[]),
            ("to_timestamp_micros(many * 3600000000) RANGE INTERVAL '1 day 2 hours' PRECEDING", &[]),
            ("sorted DESC", &["rank()", "dense_rank()"]),
            ("sorted / 400, few", &["rank()", "dense_rank()"]),
        ] {
            let calls: String = totals
                .iter()
                .chain(others)
                .enumerate()
                .map(|(at, call)| format!(", {call} OVER w AS c{at}"))
                .collect();
            let query = format!(
                "SELECT scattered, sorted{calls} FROM t WINDOW w AS ({partitions} ORDER BY {order}) ORDER BY 2, 1"
            );
            let found = with_sorted_windows(&context, &query).await.unwrap();
            let expected = context.sql(&query).await.unwrap().collect().await.unwrap();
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
    let context = context();
    let keys = [
        "few",
        "sorted",
        "CAST(few * many AS INT)",
        "CAST(few AS SMALLINT)",
        "few > 0",
        "CAST(few AS DOUBLE) / (many % 3 - 1)",
        "CAST(few * many AS DECIMAL(38, 19))",
        "text",
        "arrow_cast(left(text, many % 17) || repeat('\0', few), 'Utf8')",
        "struct(few, [text])",
    ];
    for (at, key) in keys.iter().enumerate() {
        for (way, memory) in [
            ("NULLS FIRST", 1 << 30),
            ("", 1 << 30),
            ("DESC NULLS LAST", 1 << 30),
            ("DESC", 1 << 30),
            ("", 600 << 10),
        ] {
            let query = format!(
                "SELECT * FROM t ORDER BY {key} {way}, {}, sorted, scattered",
                keys[(at + 7) % keys.len()]
            );
            let (plan, mut ours) =
                (context.sql(&query).await.unwrap().create_physical_plan().await.unwrap(), None);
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
            let expected = context.sql(&query).await.unwrap().collect().await.unwrap();
            let [found, expected] =
                [found, expected].map(|batches| concat_batches(batches[0].schema_ref(), &batches).unwrap());
            assert!(found == expected, "{query}");
            assert_eq!(ours.unwrap().metrics().unwrap().spill_count() > Some(0), memory < 1 << 30, "{query}");
        }
    }
}

#[tokio::test]
async fn without_memory_groups_are_handed_on_early() {
    let [_, ours] = replaced(&context(), "SELECT many, count(*) FROM t GROUP BY many").await;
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
