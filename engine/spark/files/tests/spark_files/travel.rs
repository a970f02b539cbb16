//! Scans on their way to executors, in pieces.

use crate::read;
use arrow::array::AsArray;
use arrow::datatypes::Int32Type;
use datafusion::datasource::physical_plan::FileScanConfig;
use datafusion::datasource::source::{DataSource, DataSourceExec};
use datafusion::physical_plan::{ExecutionPlan, collect};
use datafusion::prelude::SessionContext;
use datafusion_proto::bytes::{
    physical_plan_from_bytes_with_extension_codec, physical_plan_to_bytes_with_extension_codec,
};
use firesteel_spark_files::FILES_CODEC;
use firesteel_spark_tree::Options;
use std::fmt::Write;
use std::sync::Arc;

async fn plan(context: &SessionContext, format: &str, path: &str) -> Arc<dyn ExecutionPlan> {
    let options: Options = [("inferschema".to_owned(), "true".to_owned())].into();
    let scan = read::read(context, format, None, &options, &[path.to_owned()]).await.expect("a scan");
    context.state().create_physical_plan(&scan.plan).await.expect("a plan")
}

fn files(plan: &Arc<dyn ExecutionPlan>) -> &FileScanConfig {
    let scan = plan.downcast_ref::<DataSourceExec>().expect("a scan at the top");
    scan.data_source().downcast_ref().expect("a scan of files")
}

#[tokio::test]
async fn every_line_is_read_once_however_a_file_is_cut() {
    let context = read::context();
    let directory = tempfile::tempdir().expect("a directory");
    for (name, line_end) in [("feeds", "\n"), ("both", "\r\n"), ("returns", "\r")] {
        let mut text = String::new();
        for number in 0..1000 {
            write!(text, "{number},{}{line_end}", "x".repeat(number % 23)).expect("text");
        }
        let path = directory.path().join(name);
        std::fs::write(&path, &text).expect("a file");
        let whole = plan(&context, "csv", &path.display().to_string()).await;
        for pieces in [1, 2, 7, 97] {
            let cut = files(&whole).repartitioned(pieces, 0, None).expect("pieces");
            let cut: Arc<dyn ExecutionPlan> = match cut {
                Some(cut) => Arc::new(DataSourceExec::new(cut)),
                None => Arc::clone(&whole),
            };
            assert!(
                pieces == 1 || files(&cut).file_groups.len() == pieces,
                "{name} is not cut into {pieces}"
            );
            let sent = physical_plan_to_bytes_with_extension_codec(cut, &FILES_CODEC).expect("bytes");
            let arrived =
                physical_plan_from_bytes_with_extension_codec(&sent, &context.task_ctx(), &FILES_CODEC);
            let batches = collect(arrived.expect("a plan"), context.task_ctx()).await.expect("rows");
            let numbers = batches
                .iter()
                .flat_map(|batch| batch.column(0).as_primitive::<Int32Type>().values().to_vec());
            let mut found: Vec<i32> = numbers.collect();
            found.sort_unstable();
            assert_eq!(found, (0..1000).collect::<Vec<i32>>(), "{name} in {pieces} pieces");
        }
    }
}

#[tokio::test]
async fn pieces_of_bundles_have_each_line_once_here_and_after_the_journey() {
    const FILES: i32 = firesteel_operators::file_lists::UNBUNDLED_FILES_MAX as i32 + 9;
    let context = read::context();
    let directory = tempfile::tempdir().expect("a directory");
    for file in 0..FILES {
        let text = format!("{}\n{}\n", 2 * file, 2 * file + 1);
        std::fs::write(directory.path().join(format!("{file:05}")), text).expect("a file");
    }
    let whole = plan(&context, "text", &directory.path().display().to_string()).await;
    let entries: usize = files(&whole).file_groups.iter().map(|group| group.len()).sum();
    assert!(entries < FILES as usize / 2, "{entries} entries");

    let cut = files(&whole).repartitioned(97, 0, None).expect("pieces").expect("they are cut");
    let mut first_groups = cut.downcast_ref::<FileScanConfig>().expect("a scan of files").clone();
    first_groups.file_groups.truncate(2);
    let here: Arc<dyn ExecutionPlan> = DataSourceExec::from_data_source(first_groups);
    let sent = physical_plan_to_bytes_with_extension_codec(Arc::clone(&here), &FILES_CODEC).expect("bytes");
    let arrived = physical_plan_from_bytes_with_extension_codec(&sent, &context.task_ctx(), &FILES_CODEC);
    for scan in [here, arrived.expect("a plan")] {
        let batches = collect(scan, context.task_ctx()).await.expect("rows");
        let lines = batches.iter().flat_map(|batch| batch.column(0).as_string::<i32>().iter().flatten());
        let mut found = Vec::from_iter(lines.map(|line| line.parse::<i32>().expect("a number")));
        found.sort_unstable();
        assert!(found.len() > 400, "{found:?}");
        assert_eq!(found, Vec::from_iter(0..found.len() as i32));
    }
}
