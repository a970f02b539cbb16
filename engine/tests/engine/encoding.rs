//! What arrives on an executor is what was sent: plans go through the encoding by which they travel, and are compared operator by operator.

use crate::sql::Sql;
use arrow::datatypes::{DataType, IntervalMonthDayNano, TimeUnit};
use datafusion::common::ScalarValue;
use datafusion::common::tree_node::{Transformed, TreeNode, TreeNodeRecursion};
use datafusion::execution::{SessionStateBuilder, TaskContext};
use datafusion::functions_aggregate::expr_fn::max;
use datafusion::physical_plan::empty::EmptyExec;
use datafusion::physical_plan::{ExecutionPlan, ExecutionPlanProperties};
use datafusion::prelude::{SessionConfig, SessionContext, abs, col};
use datafusion_distributed::{DistributedCodec, DistributedLeafExec, NetworkBoundaryExt, Stage};
use datafusion_proto::bytes::{
    physical_plan_from_bytes_with_proto_converter, physical_plan_to_bytes_with_proto_converter,
};
use datafusion_proto::physical_plan::DeduplicatingProtoConverter;
use firesteel_engine::driver::planning::planning_session;
use firesteel_engine::driver::stages::keep_work_off_the_driver;
use firesteel_engine::registry::registry;
use firesteel_engine::serde::{folded, with_knowledge};
use firesteel_engine::session;
use firesteel_engine::settings::Settings;
use std::path::Path;
use std::sync::Arc;

/// A session over two tables of several files, in which scans are cut as finely as can be.
pub async fn tables(dir: &Path) -> Sql {
    let settings = Settings { scan_bytes_per_partition: Some(1), ..Settings::default() };
    let runtime = session::runtime(&settings, None, dir).unwrap();
    let ctx = Sql::of(planning_session(&settings, runtime, &registry(&Default::default()), 3).unwrap());
    for table in ["t", "u"] {
        std::fs::create_dir(dir.join(table)).unwrap();
        for file in 0..3 {
            let rows = (0..5).map(|row| format!("{},{row},{},name {row}\n", file * 5 + row, row * 10));
            let text = format!("id,k,v,name\n{}", rows.collect::<String>());
            std::fs::write(dir.join(table).join(format!("{file}.csv")), text).unwrap();
        }
        csv_view(&ctx, table, &dir.join(table), "").await;
    }
    ctx
}

pub async fn csv_view(ctx: &Sql, name: &str, path: &Path, more_options: &str) {
    let options = format!("path '{}', header true{more_options}", path.display());
    let columns = "id BIGINT, k INT, v BIGINT, name STRING";
    ctx.execute(format!("CREATE TEMPORARY VIEW {name} ({columns}) USING csv OPTIONS ({options})"))
        .await
        .unwrap();
}

/// The fragments that travel to the first task of each stage.
fn fragments(plan: &Arc<dyn ExecutionPlan>) -> Vec<Arc<dyn ExecutionPlan>> {
    let mut fragments = Vec::new();
    plan.apply(|node| {
        if let Some(Stage::Local(stage)) = node.as_network_boundary().map(|boundary| boundary.input_stage()) {
            fragments.push(first_task(&stage.plan));
        }
        Ok(TreeNodeRecursion::Continue)
    })
    .unwrap();
    fragments
}

/// Its own scans, and nothing of the stages that it reads.
fn first_task(stage: &Arc<dyn ExecutionPlan>) -> Arc<dyn ExecutionPlan> {
    let task = Arc::clone(stage).transform_down(|node| {
        if let Some(leaf) = node.downcast_ref::<DistributedLeafExec>() {
            return Ok(Transformed::yes(Arc::clone(&leaf.variants()[0])));
        }
        if node.is_network_boundary() {
            let partitions = node.output_partitioning().partition_count();
            let empty = EmptyExec::new(node.schema()).with_partitions(partitions);
            return Ok(Transformed::yes(Arc::new(empty) as Arc<dyn ExecutionPlan>));
        }
        Ok(Transformed::no(node))
    });
    task.unwrap().data
}

/// With the functions that a task knows.
pub fn task_context(ctx: &SessionContext) -> Arc<TaskContext> {
    let config = SessionConfig::from(Arc::unwrap_or_clone(Arc::clone(ctx.state().config_options())));
    let builder = firesteel_expressions::register_for_tasks(
        SessionStateBuilder::new().with_default_features().with_config(config),
    );
    registry(&Default::default()).for_tasks(builder).build().task_ctx()
}

fn arrived(ctx: &SessionContext, plan: &Arc<dyn ExecutionPlan>) -> Arc<dyn ExecutionPlan> {
    let task = task_context(ctx);
    let codec = DistributedCodec::new_combined_with_user(task.session_config());
    let converter = DeduplicatingProtoConverter::default();
    let bytes = physical_plan_to_bytes_with_proto_converter(Arc::clone(plan), &codec, &converter).unwrap();
    let converter = DeduplicatingProtoConverter::default();
    physical_plan_from_bytes_with_proto_converter(&bytes, &task, &codec, &converter).unwrap()
}

/// What the operators were told: all of their fields but those that follow from them or say what has happened so far. (A window without
/// PARTITION BY cannot be spread, whatever it says; an aggregate that does not know that its rows are sorted sorts them.)
fn told(node: &Arc<dyn ExecutionPlan>) -> String {
    const NOT_TOLD: &[&str] = &[
        "metrics",
        "cache",
        "properties",
        "statistics",
        "schema",
        "can_repartition",
        "is_input_pre_ordered",
    ];
    let mut text = format!("{node:?}");
    for field in NOT_TOLD {
        text = without(&text, &format!("{field}: "));
    }
    text
}

/// The text without the values of a field, whose brackets are balanced.
fn without(text: &str, field: &str) -> String {
    let mut rest = text;
    let mut kept = String::new();
    while let Some(at) = rest.find(field) {
        kept.push_str(&rest[..at]);
        let value = &rest[at + field.len()..];
        let mut depth = 0_usize;
        let end = value.char_indices().find(|(_, c)| {
            match c {
                '{' | '[' | '(' => depth += 1,
                '}' | ']' | ')' if depth == 0 => return true,
                '}' | ']' | ')' => depth -= 1,
                ',' if depth == 0 => return true,
                _ => {}
            }
            false
        });
        rest = end.map_or("", |(end, _)| &value[end..]);
    }
    kept.push_str(rest);
    kept
}

#[tokio::test]
async fn what_arrives_is_what_was_sent() {
    let dir = tempfile::tempdir().unwrap();
    let ctx = tables(dir.path()).await;
    let statements = [
        "SELECT k, sum(v) FILTER (WHERE v > 10), count(DISTINCT name), max_by(id, v) FROM t GROUP BY k",
        "SELECT id, lag(v) OVER (ORDER BY id) AS a, row_number() OVER (ORDER BY id DESC) AS b FROM t",
        "SELECT id, lead(v, 2, 0) OVER (PARTITION BY k ORDER BY id DESC), first_value(v) OVER (PARTITION BY k ORDER BY id) FROM t",
        "SELECT id, last_value(v) IGNORE NULLS OVER (ORDER BY id), nth_value(v, 2) IGNORE NULLS OVER (ORDER BY id) FROM t",
        "SELECT id, sum(v) FILTER (WHERE v > 10) OVER (ORDER BY id ROWS BETWEEN 2 PRECEDING AND CURRENT ROW) FROM t",
        "SELECT id, last_value(v) OVER (ORDER BY id), last_value(v) OVER (ORDER BY id DESC) FROM t",
        "SELECT id, max(v) OVER (ORDER BY v RANGE BETWEEN 5 PRECEDING AND 5 FOLLOWING), ntile(3) OVER (ORDER BY id) FROM t",
        "SELECT t.id FROM t JOIN u ON t.k = u.k AND t.v + 5 < u.v ORDER BY t.id LIMIT 7 OFFSET 2",
        "SELECT t.id, u.id FROM t LEFT JOIN u ON t.id = u.id AND t.v > 3 WHERE t.name LIKE 'n%1'",
        "SELECT * FROM t WHERE NOT EXISTS (SELECT 1 FROM u WHERE u.k = t.k AND u.v > t.v)",
        "SELECT k, v, grouping(k), count(*) FROM t GROUP BY GROUPING SETS ((k, v), (k), ())",
        "SELECT k FROM t UNION ALL SELECT k FROM u LIMIT 5",
        "SELECT k FROM t INTERSECT SELECT k FROM u",
        "SELECT id FROM t LIMIT 2147483647",
        "SELECT count(*) FROM (SELECT id FROM t WHERE v > 5 LIMIT 2147483646)",
        "SELECT explode(array(k, id)) AS x, CASE WHEN v > 5 THEN 'a' ELSE name END FROM t",
        "SELECT CAST(v AS DECIMAL(20, 3)) * 1.25, TRY_CAST(name AS INT), v IN (1, 2, NULL) FROM t",
        "SELECT date_trunc('month', now()), to_timestamp(v), v % 3, -v FROM t",
        "SELECT x, y FROM (VALUES (1, 'a'), (2, NULL)) AS v(x, y) WHERE x > 1",
        "SELECT b.kind, t.id, count(*) OVER (PARTITION BY b.kind) FROM t LEFT JOIN (SELECT 5 AS kind, id FROM u) b ON t.id = b.id",
        "SELECT first_value(v) FILTER (WHERE v > 1), listagg(name, '; ') WITHIN GROUP (ORDER BY id), approx_percentile(v, 0.5) FROM t GROUP BY k",
        "SELECT id FROM t WHERE v > (SELECT avg(v) FROM u WHERE u.k = t.k) AND id NOT IN (SELECT v FROM u)",
        "SELECT t.id FROM t FULL JOIN u ON t.id = u.id + 1 WHERE t.name IS DISTINCT FROM u.name",
        "SELECT t.id FROM t, u WHERE t.v > u.v AND t.name || u.name = 'x' ORDER BY t.id DESC NULLS LAST LIMIT 3",
        "SELECT struct(id, name), named_struct('a', v), map('k', v), array(1, NULL, v)[2], name RLIKE '^n.*1$', name ILIKE '%N%' FROM t",
        "SELECT EXTRACT(year FROM TIMESTAMP '2024-01-05 10:00:00' + INTERVAL '1 month'), overlay(name PLACING 'x' FROM 2) FROM t",
    ];
    let mut differences = Vec::new();
    for sql in statements {
        let plan = ctx.plan(sql).await;
        for fragment in fragments(&keep_work_off_the_driver(plan, false).unwrap()) {
            let arrived = arrived(&ctx, &fragment);
            assert_eq!(arrived.schema(), fragment.schema(), "{sql}");
            let (sent, arrived) = (told(&fragment), told(&arrived));
            if sent != arrived {
                let at = sent.chars().zip(arrived.chars()).take_while(|(a, b)| a == b).count();
                let around =
                    |text: &str| text.chars().skip(at.saturating_sub(150)).take(350).collect::<String>();
                differences.push(format!(
                    "{sql}\nsent:    … {}\narrived: … {}\n",
                    around(&sent),
                    around(&arrived)
                ));
            }
        }
    }
    assert!(differences.is_empty(), "{}", differences.join("\n"));
}

#[tokio::test]
async fn a_plan_may_be_deeper_than_messages_can_be() {
    let dir = tempfile::tempdir().unwrap();
    let ctx = tables(dir.path()).await;
    // One after the other: the parser has a limit for what stands within each other.
    let steps = (1..=30).map(|level| {
        format!(", q{level} AS (SELECT k, max(v) + {level} AS v FROM q{} GROUP BY k)", level - 1)
    });
    let sql = format!("WITH q0 AS (SELECT k, v FROM t){} SELECT * FROM q30", steps.collect::<String>());
    let plan = ctx.plan(&sql).await;
    let plan = folded(keep_work_off_the_driver(plan, false).unwrap()).unwrap();
    let fragments = fragments(&plan);
    let deepest = fragments.iter().map(|fragment| told(fragment).matches("AggregateExec").count()).max();
    assert!(deepest > Some(25), "{deepest:?}");
    for fragment in fragments {
        assert_eq!(told(&arrived(&ctx, &fragment)), told(&fragment));
    }
}

#[tokio::test]
async fn a_deep_expression_may_be_in_any_operator_far_below_the_top_of_its_stage() {
    let dir = tempfile::tempdir().unwrap();
    let ctx = tables(dir.path()).await;
    let deep = (0..21).fold(col("v"), |inner, _| abs(inner - col("id")));

    let in_scan = ctx.sql("SELECT * FROM t").await.unwrap().select([deep.clone().alias("w")]);
    let shuffled = ctx.sql("SELECT k, max(id) AS id, max(v) AS v FROM t GROUP BY k").await.unwrap();
    let in_aggregate = shuffled.aggregate(vec![col("k")], vec![max(deep).alias("w")]);

    for frame in [in_scan, in_aggregate] {
        ctx.create_view("deep", frame.unwrap()).await;
        let query = (0..6)
            .fold("deep".to_owned(), |inner, _| format!("(SELECT explode(array(w)) AS w FROM {inner})"));

        let plan = ctx.plan(&query).await;
        let plan = folded(keep_work_off_the_driver(plan, false).unwrap()).unwrap();
        for fragment in fragments(&plan) {
            assert_eq!(told(&arrived(&ctx, &fragment)), told(&fragment));
        }
    }
}

/// Windows and aggregates that were planned for sorted rows ask on the executor whether they are.
#[tokio::test]
async fn what_was_known_of_other_stages_is_known_where_their_rows_are_read() {
    let dir = tempfile::tempdir().unwrap();
    let ctx = tables(dir.path()).await;
    let mut carried = 0;
    for sql in [
        "SELECT sum(c) OVER (PARTITION BY c ORDER BY b, a) FROM (SELECT DISTINCT 1 AS c, id AS a, id > 2 AS b FROM t) q",
        "SELECT rank() OVER (PARTITION BY a, b ORDER BY c) FROM (SELECT DISTINCT k AS a, v AS b, id AS c FROM t WHERE k = v) q",
        "SELECT rank() OVER (PARTITION BY c, a % 2 ORDER BY a) FROM (SELECT DISTINCT NULL AS c, id AS a FROM t WHERE id % 2 = 1) q",
        "SELECT k, id, count(*) FROM t WHERE k = 1 GROUP BY k, id",
        "SELECT a, count(*) FROM (SELECT k AS a, v AS b FROM t WHERE k = v ORDER BY a LIMIT 9) q GROUP BY b, a ORDER BY b",
    ] {
        let plan = ctx.plan(sql).await;
        let plan = with_knowledge(keep_work_off_the_driver(plan, false).unwrap()).unwrap();
        let stage = Arc::clone(plan.children()[0]).transform_down(|node| {
            Ok(match node.downcast_ref::<DistributedLeafExec>() {
                Some(leaf) => Transformed::yes(Arc::clone(&leaf.variants()[0])),
                None => Transformed::no(node),
            })
        });
        let stage = Arc::clone(stage.unwrap().data.children()[0]);
        let (sent, arrived) = (known(&stage), known(&arrived(&ctx, &stage)));
        assert_eq!(sent, arrived, "{sql}");
        carried += sent.iter().filter(|known| known.starts_with("KnownExec")).count();
    }
    assert!(carried > 3, "{carried}");
}

/// What each operator knows of its rows, but for those that read other stages.
fn known(plan: &Arc<dyn ExecutionPlan>) -> Vec<String> {
    let mut known = Vec::new();
    plan.apply(|node| {
        if !node.is_network_boundary() {
            known.push(format!("{}: {}", node.name(), node.equivalence_properties()));
        }
        Ok(TreeNodeRecursion::Continue)
    })
    .unwrap();
    known
}

/// Literals, keys of partitions and bounds of frames travel as values.
#[test]
fn every_value_arrives() {
    let text = || "a 'text' with\0 and\n".to_owned();
    let zone = Some(Arc::from("Europe/Vienna"));
    let values = [
        ScalarValue::Null,
        ScalarValue::Boolean(Some(true)),
        ScalarValue::Int8(Some(i8::MIN)),
        ScalarValue::Int64(Some(i64::MIN)),
        ScalarValue::UInt64(Some(u64::MAX)),
        ScalarValue::Float32(Some(f32::MIN_POSITIVE)),
        ScalarValue::Float64(Some(-0.0)),
        ScalarValue::Float64(Some(f64::INFINITY)),
        ScalarValue::Decimal128(Some(i128::MIN + 1), 38, 10),
        ScalarValue::Decimal128(None, 38, -2),
        ScalarValue::Decimal256(Some(arrow::datatypes::i256::MIN), 76, 10),
        ScalarValue::Utf8(Some(text())),
        ScalarValue::Utf8View(Some(text())),
        ScalarValue::LargeUtf8(None),
        ScalarValue::Binary(Some(vec![0, 255])),
        ScalarValue::FixedSizeBinary(2, Some(vec![0, 255])),
        ScalarValue::Date32(Some(-1)),
        ScalarValue::Date64(Some(i64::MAX)),
        ScalarValue::Time32Second(Some(1)),
        ScalarValue::Time32Millisecond(Some(1)),
        ScalarValue::Time64Microsecond(Some(1)),
        ScalarValue::Time64Nanosecond(None),
        ScalarValue::TimestampSecond(Some(-1), zone.clone()),
        ScalarValue::TimestampMillisecond(Some(1), None),
        ScalarValue::TimestampMicrosecond(None, zone.clone()),
        ScalarValue::TimestampNanosecond(Some(i64::MIN), zone),
        ScalarValue::IntervalYearMonth(Some(-13)),
        ScalarValue::IntervalMonthDayNano(Some(IntervalMonthDayNano::new(-1, 2, -3))),
        ScalarValue::DurationMicrosecond(Some(-5)),
        ScalarValue::List(ScalarValue::new_list_nullable(
            &[ScalarValue::Int32(Some(1)), ScalarValue::Int32(None)],
            &DataType::Int32,
        )),
        ScalarValue::Dictionary(
            Box::new(DataType::Int16),
            Box::new(ScalarValue::TimestampSecond(Some(1), None)),
        ),
    ];
    for value in values {
        let sent: datafusion_proto::protobuf::ScalarValue = (&value).try_into().unwrap();
        let arrived = ScalarValue::try_from(&sent).unwrap();
        assert_eq!((&arrived, arrived.data_type()), (&value, value.data_type()));
    }
    let zone = DataType::Timestamp(TimeUnit::Second, Some(Arc::from("+02:00")));
    let sent: datafusion_proto::protobuf::ArrowType = (&zone).try_into().unwrap();
    assert_eq!(DataType::try_from(&sent).unwrap(), zone);
}
