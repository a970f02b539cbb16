//! Plans over few rows that several tasks are worth.

use crate::encoding::tables;
use datafusion::physical_plan::ExecutionPlan;
use datafusion_distributed::{DistributedLeafExec, NetworkBoundaryExt, Stage};
use firesteel_engine::driver::planning::Planned;
use firesteel_engine::driver::stages::show_plan;
use std::sync::Arc;

/// Whether each scan is read by as many tasks as its stage has.
fn is_read_whole(node: &Arc<dyn ExecutionPlan>, tasks: usize) -> bool {
    if let Some(boundary) = node.as_network_boundary() {
        return match boundary.input_stage() {
            Stage::Local(stage) => is_read_whole(&stage.plan, stage.tasks),
            Stage::Remote(_) => false,
        };
    }
    // Each input of this one runs in tasks of its own.
    if node.name() == "ChildrenIsolatorUnionExec" {
        return true;
    }
    let leaf = node.downcast_ref::<DistributedLeafExec>();
    leaf.is_none_or(|leaf| leaf.variants().len() == tasks)
        && node.children().into_iter().all(|child| is_read_whole(child, tasks))
}

#[tokio::test]
async fn every_part_of_a_table_has_a_task_that_reads_it() {
    let dir = tempfile::tempdir().unwrap();
    let ctx = tables(dir.path()).await;
    // A file that cannot be cut, and one that may not be.
    for (name, option) in [("g", "'format.newlines_in_values' 'true'"), ("h", "'format.has_header' 'true'")] {
        let file = dir.path().join("t/0.csv");
        let sql = format!(
            "CREATE EXTERNAL TABLE {name} (id BIGINT, k INT, v BIGINT, name VARCHAR) STORED AS CSV LOCATION '{}' OPTIONS ({option})",
            file.display()
        );
        ctx.sql(&sql).await.unwrap();
    }
    for repartition in [true, false] {
        ctx.sql(&format!("SET datafusion.optimizer.repartition_file_scans = {repartition}")).await.unwrap();
        for from in
            ["t", "g", "h", "g JOIN u ON g.k = u.k", "h LEFT JOIN u ON h.id = u.id", "u JOIN g ON g.v < u.v"]
        {
            for sql in [
                format!("SELECT * FROM {from}"),
                format!("SELECT count(*) FROM {from}"),
                format!("SELECT row_number() OVER (ORDER BY 1) FROM {from}"),
                format!("SELECT * FROM (SELECT 1 FROM {from} LIMIT 4) CROSS JOIN t"),
            ] {
                let query = ctx.sql(&sql).await.unwrap().into_unoptimized_plan();
                let planned = Planned::of(&ctx.state(), &query).await.unwrap();
                let plan = planned.spread(&mut ctx.state(), 3).await.unwrap();
                assert!(is_read_whole(&plan, 1), "{sql}\n{}", show_plan(plan.as_ref()));
            }
        }
    }
}
