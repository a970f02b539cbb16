use crate::sql::Sql;
use datafusion::common::tree_node::{TreeNode, TreeNodeRecursion};
use datafusion::error::Result;
use datafusion::execution::SessionStateBuilder;
use datafusion::physical_plan::sorts::sort_preserving_merge::SortPreservingMergeExec;
use datafusion::physical_plan::{ExecutionPlan, ExecutionPlanProperties};
use datafusion::prelude::{SessionConfig, SessionContext, col};
use datafusion_distributed::{
    DistributedExt, NetworkBoundaryExt, SessionStateBuilderExt, Stage, WorkerResolver,
};
use firesteel_engine::driver::jobs::graph;
use firesteel_engine::driver::stages::show_plan;
use firesteel_engine::driver::stages::{
    keep_results_on_executors, keep_work_off_the_driver, merge_within_tasks, stages,
};
use std::path::Path;
use std::sync::Arc;
use url::Url;

struct TwoExecutors;
impl WorkerResolver for TwoExecutors {
    fn get_urls(&self) -> Result<Vec<Url>> {
        Ok(["http://a:1", "http://b:1"].iter().filter_map(|u| Url::parse(u).ok()).collect())
    }
}

async fn planned(sql: &str) -> Arc<dyn ExecutionPlan> {
    keep_work_off_the_driver(unplaced(sql).await, false).unwrap()
}

/// As the planner leaves it.
async fn unplaced(sql: &str) -> Arc<dyn ExecutionPlan> {
    unplaced_with(SessionConfig::new(), sql).await
}

async fn unplaced_with(config: SessionConfig, sql: &str) -> Arc<dyn ExecutionPlan> {
    let dir = tempfile::tempdir().unwrap();
    with_table(config, dir.path()).await.plan(sql).await
}

async fn with_table(config: SessionConfig, dir: &Path) -> Sql {
    for file in ["a", "b", "c", "d"] {
        std::fs::write(dir.join(format!("{file}.csv")), "k,v\n1,2\n3,4\n").unwrap();
    }
    let state = SessionStateBuilder::new()
        .with_default_features()
        .with_config(config.with_target_partitions(2))
        .with_distributed_worker_resolver(TwoExecutors)
        .with_distributed_file_scan_config_bytes_per_partition(1)
        .unwrap()
        .with_distributed_planner()
        .build();
    let ctx = Sql::of(SessionContext::new_with_state(state));
    ctx.create_view("t", ctx.read_csv(dir.to_str().unwrap(), Default::default()).await.unwrap()).await;
    ctx
}

/// What the driver itself would execute.
fn head(plan: &Arc<dyn ExecutionPlan>) -> Vec<String> {
    let mut names = vec![plan.name().to_owned()];
    if !plan.is_network_boundary() {
        names.extend(plan.children().iter().flat_map(|child| head(child)));
    }
    names
}

#[tokio::test]
async fn the_driver_only_merges_and_limits() {
    for sql in [
        "SELECT 1",
        "SELECT * FROM t",
        "SELECT * FROM t LIMIT 1",
        "SELECT k, v FROM t ORDER BY v",
        "SELECT sum(v) FROM t",
        "SELECT k, count(*) FROM t GROUP BY k HAVING count(*) > (SELECT avg(v) FROM t)",
        "SELECT a.k FROM t a JOIN t b ON a.k = b.v UNION ALL SELECT v FROM t",
        "SELECT row_number() OVER (ORDER BY k) FROM t",
    ] {
        let plan = planned(sql).await;
        let allowed = [
            "DistributedExec",
            "CoalescePartitionsExec",
            "SortPreservingMergeExec",
            "GlobalLimitExec",
            "LocalLimitExec",
            "NetworkCoalesceExec",
        ];
        let head = head(&plan);
        assert!(head.iter().all(|name| allowed.contains(&name.as_str())), "{sql}: {head:?}");
        let stages = stages(&plan).unwrap();
        assert!(!stages.is_empty(), "{sql}");
        let numbers: Vec<usize> = stages.iter().map(|s| s.id).collect();
        assert_eq!(numbers, (1..=stages.len()).collect::<Vec<_>>(), "{sql}: numbers are unique");
    }
}

/// One call brings all partitions of a task, so that merging them on the other side could wait for ever.
#[tokio::test]
async fn a_task_merges_its_own_sorted_partitions() {
    for (sql, fetch) in
        [("SELECT k, v FROM t ORDER BY v", None), ("SELECT k, v FROM t ORDER BY v LIMIT 3", Some(3))]
    {
        let plan = merge_within_tasks(planned(sql).await).unwrap();
        let mut boundaries = 0;
        plan.apply(|node| {
            if let Some(Stage::Local(stage)) =
                node.as_network_boundary().map(|boundary| boundary.input_stage())
            {
                boundaries += 1;
                assert!(
                    stage.tasks == 1 || stage.plan.is::<SortPreservingMergeExec>(),
                    "{}",
                    show_plan(plan.as_ref())
                );
                assert_eq!(stage.plan.output_partitioning().partition_count(), 1);
                assert!(stage.tasks == 1 || stage.plan.fetch() == fetch);
            }
            Ok(TreeNodeRecursion::Continue)
        })
        .unwrap();
        assert!(boundaries > 0, "{sql}");
    }
}

/// Each share of a task's work makes the build side anew.
#[tokio::test]
async fn only_a_build_side_that_is_the_same_each_time_is_made_several_times() {
    let mut config = SessionConfig::new();
    let options = &mut config.options_mut().optimizer;
    (options.hash_join_single_partition_threshold, options.hash_join_single_partition_threshold_rows) =
        (0, 0);
    let numbered = "SELECT k, v, row_number() OVER (PARTITION BY k ORDER BY v) AS n FROM t";
    for (build, is_shared) in [
        ("SELECT k, v FROM t".to_owned(), true),
        (format!("SELECT k, v FROM ({numbered}) WHERE n = 1"), false),
    ] {
        let sql = format!("SELECT b.v, count(*) FROM ({build}) b JOIN t f ON f.k = b.k GROUP BY b.v");
        let plan = keep_work_off_the_driver(unplaced_with(config.clone(), &sql).await, false).unwrap();
        let shared = graph(&plan).unwrap().stages.values().any(|stage| stage.probe.is_some());
        assert_eq!(shared, is_shared, "{}", show_plan(plan.as_ref()));
    }
}

/// A task that takes chance rows as a whole may have to run again itself, after some who read what it made of them.
#[tokio::test]
async fn chance_is_harmless_only_while_nobody_shares_what_comes_of_it() {
    let mut config = SessionConfig::new();
    let options = &mut config.options_mut().optimizer;
    (options.hash_join_single_partition_threshold, options.hash_join_single_partition_threshold_rows) =
        (0, 0);
    let counted = |condition: &str| format!("SELECT count(*) AS k FROM t WHERE {condition}");
    let joined = |condition: &str| {
        format!("SELECT b.k, count(*) FROM ({}) b JOIN t f ON f.k = b.k GROUP BY b.k", counted(condition))
    };
    for (sql, is_repeatable) in
        [(counted("random() < 0.5"), true), (joined("v > 0"), true), (joined("random() < 0.5"), false)]
    {
        let plan = keep_work_off_the_driver(unplaced_with(config.clone(), &sql).await, false).unwrap();
        let graph = graph(&plan).unwrap();
        let all = graph.stages.values().all(|stage| stage.repeatable);
        assert_eq!(all, is_repeatable, "{}", show_plan(plan.as_ref()));
        assert!(graph.results.iter().all(|id| graph.stages[id].repeatable), "the driver reads one run");
    }
}

/// What is shown of a plan is what runs.
#[tokio::test]
async fn every_stage_is_shown() {
    for sql in ["SELECT 1", "SELECT sum(v) FROM t", "SELECT k, count(*) FROM t GROUP BY k LIMIT 2"] {
        let plan = planned(sql).await;
        let shown = show_plan(plan.as_ref());
        for stage in stages(&plan).unwrap() {
            assert!(shown.contains(&format!("───── Stage {} ", stage.id)), "{sql}: {shown}");
        }
    }
}

#[tokio::test]
async fn kept_rows_lose_no_limit_and_are_not_read_by_the_driver() {
    for (sql, in_one_task) in [
        ("SELECT * FROM t", false),
        ("SELECT k, v FROM t ORDER BY v LIMIT 3", true),
        ("SELECT sum(v) FROM t", true),
        ("SELECT 1", true),
    ] {
        let plan = keep_results_on_executors(unplaced(sql).await).unwrap();
        assert_eq!(
            head(&plan),
            ["DistributedExec", "CoalescePartitionsExec", "NetworkCoalesceExec"],
            "{sql}"
        );
        let last = stages(&plan).unwrap().pop().unwrap();
        assert_eq!(last.tasks == 1, in_one_task, "{sql}: {last:?}");
    }
}

#[tokio::test]
async fn kept_rows_are_not_merged_into_one_order() {
    let dir = tempfile::tempdir().unwrap();
    let rows = with_table(SessionConfig::new(), dir.path()).await.sql("SELECT k, v FROM t").await.unwrap();
    let sorted = rows.sort_by(vec![col("v")]).unwrap().create_physical_plan().await.unwrap();

    let last = stages(&keep_results_on_executors(sorted).unwrap()).unwrap().pop().unwrap();
    assert!(last.tasks > 1, "{last:?}");
}
