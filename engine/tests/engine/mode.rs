//! Which mode a query runs in, and into how many tasks it is cut.

use crate::sql::Sql;
use datafusion::arrow::error::ArrowError;
use datafusion::dataframe::DataFrameWriteOptions;
use datafusion::error::DataFusionError;
use datafusion::prelude::{ParquetReadOptions, SessionContext};
use firesteel_engine::driver::mode::{Choice, Files, Risk, is_retryable, stage_tasks, stages_would_help};
use firesteel_engine::settings::Mode;
use firesteel_runtime::error_text::KEPT_WAITING;

const GIB: u64 = 1 << 30;

#[test]
fn auto_stages_what_is_large_or_long() {
    let mode = |bytes, cores, memory| {
        Choice::of(
            Mode::Auto,
            Files { scanned: bytes, held: bytes, held_max: bytes, count: 1 },
            cores,
            memory,
        )
        .mode
    };
    assert_eq!(mode(GIB, 2, Some(4 * GIB)), Mode::Pipelined);
    assert_eq!(mode(2 * GIB, 2, Some(4 * GIB)), Mode::Staged, "three times what it holds does not fit");
    assert_eq!(mode(20 * GIB, 2, Some(100 * GIB)), Mode::Staged, "it takes minutes");
    assert_eq!(mode(20 * GIB, 64, Some(100 * GIB)), Mode::Pipelined, "many cores are quick");
    assert_eq!(mode(GIB, 0, None), Mode::Pipelined, "nothing is known yet");
}

#[test]
fn auto_stages_what_may_be_preempted_or_runs_udfs_on_several_executors() {
    let choice = |has_udfs, is_preemptible, executors, scanned| {
        Choice::for_risk(
            Risk { has_udfs, is_preemptible, executors },
            Files { scanned, count: 1, ..Files::default() },
        )
    };
    assert_eq!(choice(false, false, 3, GIB), None);
    assert_eq!(choice(true, false, 1, GIB), None, "one executor takes all its work along in any mode");
    assert_eq!(choice(true, false, 3, 1000), None);
    let task_mib = |choice: Option<Choice>| choice.unwrap().task_bytes(128 << 20, 48 << 20, 3) >> 20;
    assert_eq!(task_mib(choice(true, false, 3, GIB)), 128);
    assert_eq!(task_mib(choice(false, true, 3, 0)), 128);
    assert_eq!(task_mib(choice(true, true, 3, GIB)), 4, "a preempted executor loses a quarter of its work");
}

#[test]
fn tasks_come_in_whole_waves_and_are_smaller_where_rows_are_held() {
    let files = Files { scanned: 600 << 20, held: 9 * GIB, held_max: GIB, count: 1 };
    assert_eq!(Choice::of(Mode::Staged, files, 2, None).task_bytes(128 << 20, files.scanned, 2), 100 << 20);
    assert_eq!([256, 10].map(|most| files.shuffle_tasks(2, 2, most)), [48, 10]);
    assert_eq!(Files { held_max: 0, ..files }.shuffle_tasks(2, 2, 256), 2);
}

#[test]
fn a_scan_task_stays_below_a_gibibyte_however_large_the_table() {
    let tasks = |bytes| firesteel_engine::driver::mode::stage_tasks(bytes, 128 << 20, 40, 1000);
    assert_eq!([10 * GIB, 500 * GIB, 10_000 * GIB].map(tasks), [80, 1000, 10_000]);
}

#[test]
fn who_names_a_mode_gets_it() {
    let choice = Choice::of(Mode::Staged, Files::default(), 1, None);
    assert_eq!(choice.to_string(), "staged (firesteel.execution.mode says so)");
}

#[tokio::test]
async fn joins_hold_one_side_and_sorts_all_but_aggregates_little() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("t.parquet").display().to_string();
    let ctx = Sql::of(SessionContext::new());
    // In no order, or there would be nothing to sort.
    let mixed = "id * 7919 % 100003";
    let rows =
        ctx.sql(&format!("SELECT {mixed} AS a, id AS b, {mixed} AS c, id AS d FROM range(1, 100001)")).await;
    rows.unwrap().write_parquet(&path, DataFrameWriteOptions::new(), None).await.unwrap();
    ctx.create_view("t", ctx.read_parquet(&path, ParquetReadOptions::default()).await.unwrap()).await;
    let whole = std::fs::metadata(&path).unwrap().len();
    let (quarter, by_rows) = (whole / 4, 100_000 * 100 / 3);
    for (sql, scanned, held) in [
        ("SELECT sum(a) FROM t", whole, 0),
        ("SELECT a, sum(b) FROM t GROUP BY a ORDER BY a", whole, 0),
        ("SELECT a FROM t ORDER BY a", whole, by_rows),
        ("SELECT DISTINCT a, b FROM t", whole, by_rows),
        ("SELECT a FROM t ORDER BY a LIMIT 3", whole, 0),
        ("SELECT count(x.b) FROM t x JOIN t y ON x.a = y.a WHERE y.c > x.d", 2 * whole, by_rows),
        ("SELECT count(*) FROM t x JOIN t y ON x.a = y.a WHERE y.c > 5 AND x.d > 5", 2 * whole, 2 * quarter),
    ] {
        let plan = ctx.plan(sql).await;
        let files = Files::of(&plan).unwrap();
        assert_eq!(files.scanned, scanned, "{sql}");
        // Which side a join builds from is the optimizer's choice.
        let close = files.held.abs_diff(held) <= quarter + 4 && (held == 0) == (files.held == 0);
        assert!(close, "{sql}: {} of {whole} instead of {held}", files.held);
    }
}

#[test]
fn what_is_retryable_is_tried_again_and_what_stages_would_cure_in_stages() {
    let external = |text: &str| DataFusionError::External(text.into());
    let divided = DataFusionError::ArrowError(Box::new(ArrowError::DivideByZero), None);
    for (error, passes, helps) in [
        (external("connection reset"), true, true),
        (DataFusionError::Execution("the store did not answer".into()), true, true),
        (DataFusionError::Plan("no such column".into()), false, false),
        (divided, false, false),
        (DataFusionError::ResourcesExhausted("no memory".into()), false, true),
        (external(KEPT_WAITING), false, true),
        // Of a cached table.
        (external("map output 0/1-2-3 is lost: gone"), false, false),
    ] {
        assert_eq!((is_retryable(&error), stages_would_help(&error)), (passes, helps), "{error}");
    }
}

#[test]
fn stages_have_whole_waves_of_tasks() {
    assert_eq!(stage_tasks(0, 128, 4, 1000), 4);
    assert_eq!(stage_tasks(128 * 9, 128, 4, 1000), 12);
    assert_eq!(stage_tasks(u64::MAX, 1, 4, 1000), 100_000);
    assert_eq!(stage_tasks(1 << 30, 128, 64, 10), 64, "no slot stays empty for a limit");
    assert_eq!(stage_tasks(1, 0, 0, 0), 1);
}
