//! Plans over few rows that several tasks are worth.

use crate::encoding::{csv_view, tables};
use arrow::datatypes::Schema;
use datafusion::datasource::listing::PartitionedFile;
use datafusion::datasource::physical_plan::{FileGroup, FileScanConfigBuilder, ParquetSource};
use datafusion::datasource::source::DataSourceExec;
use datafusion::execution::object_store::ObjectStoreUrl;
use datafusion::physical_plan::ExecutionPlan;
use datafusion_distributed::{DistributedLeafExec, NetworkBoundaryExt, Stage};
use firesteel_engine::driver::planning::Planned;
use firesteel_engine::driver::stages::show_plan;
use firesteel_runtime::plans::scan::{files, split_scan};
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
    for (name, option) in [("g", ", multiLine true"), ("h", "")] {
        csv_view(&ctx, name, &dir.path().join("t/0.csv"), option).await;
    }
    for repartition in [true, false] {
        ctx.set("optimizer.repartition_file_scans", repartition);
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

/// A file of one row group has all its rows in its first range.
#[test]
fn the_first_ranges_of_files_go_to_different_tasks() {
    for sizes in [[3000, 3000], [3300, 2300], [2300, 3300]] {
        let groups = sizes.iter().enumerate().map(|(number, size)| {
            FileGroup::new(vec![PartitionedFile::new(format!("{number}.parquet"), *size)])
        });
        let source = Arc::new(ParquetSource::new(Arc::new(Schema::empty())));
        let config = FileScanConfigBuilder::new(ObjectStoreUrl::local_filesystem(), source)
            .with_file_groups(groups.collect())
            .build();
        let scan: Arc<dyn ExecutionPlan> = DataSourceExec::from_data_source(config);

        let tasks = split_scan(&scan).unwrap().split(2).unwrap();
        assert_eq!(tasks.len(), 2);
        for task in tasks {
            let splits = Vec::from_iter(files(&task).unwrap().file_groups.iter().flat_map(FileGroup::iter));
            let first_ranges = splits.iter().filter(|split| split.range().0 == 0).count();
            let bytes: u64 = splits.iter().map(|split| split.effective_size()).sum();

            assert_eq!((first_ranges, bytes), (1, (sizes[0] + sizes[1]) / 2), "{sizes:?}");
        }
    }
}
