//! What a task's error means to the scheduler, and what a task reads that has run out of memory.

use arrow::array::{
    Array, ArrayRef, Int64Array, RecordBatch, RecordBatchOptions, StringArray, StringViewArray, StructArray,
};
use arrow::compute::concat_batches;
use arrow::datatypes::{DataType, Field, Schema};
use arrow::error::ArrowError;
use datafusion::datasource::memory::MemorySourceConfig;
use datafusion::error::DataFusionError;
use datafusion::physical_plan::collect;
use datafusion::prelude::SessionContext;
use firesteel_common::shuffle::OutputId;
use firesteel_engine::shuffle::ShuffleError;
use firesteel_engine::tasks::{classify, compact_scans, in_pieces};
use firesteel_proto::v1::task_failure::Kind;
use futures::{StreamExt, TryStreamExt, stream};
use std::io;
use std::sync::Arc;

fn kind(error: DataFusionError) -> Kind {
    // As it arrives: shared by the consumers of one stream, with context.
    classify(&DataFusionError::Shared(Arc::new(error.context("somewhere")))).kind()
}

#[test]
fn types_decide_what_is_tried_again() {
    assert_eq!(kind(DataFusionError::Plan("no such column".into())), Kind::Fatal);
    assert_eq!(kind(ArrowError::DivideByZero.into()), Kind::Fatal);
    assert_eq!(kind(DataFusionError::ResourcesExhausted("too much".into())), Kind::OutOfMemory);
    assert_eq!(kind(io::Error::from(io::ErrorKind::ConnectionReset).into()), Kind::Retryable);
    assert_eq!(kind(io::Error::from(io::ErrorKind::StorageFull).into()), Kind::NoSpace);
    let nested = ArrowError::ExternalError(Box::new(DataFusionError::ResourcesExhausted("too much".into())));
    assert_eq!(kind(nested.into()), Kind::OutOfMemory);
    assert_eq!(kind(DataFusionError::Execution("something".into())), Kind::Retryable);
}

#[test]
fn a_lost_output_is_named() {
    let output = OutputId { query: 1, stage: 2, task: 3, attempt: 4 };
    let error = ShuffleError::lost(output.clone(), "gone");
    let failure = classify(&DataFusionError::from(error).context("while joining"));
    assert_eq!(failure.kind(), Kind::FetchFailed);
    assert_eq!(failure.lost_output, output.to_string());
}

#[tokio::test]
async fn a_few_rows_of_a_large_page_are_charged_as_a_few_rows() {
    let texts = (0..10_000).map(|n| format!("a text that is too long to be kept inline, number {n}"));
    let page: ArrayRef = Arc::new(StringViewArray::from_iter_values(texts));
    let batch = RecordBatch::try_from_iter([("text", page)]).unwrap().slice(5000, 10);
    let scan = MemorySourceConfig::try_new_exec(&[vec![batch.clone()]], batch.schema(), None).unwrap();
    let read = collect(compact_scans(scan).unwrap(), SessionContext::new().task_ctx()).await.unwrap();
    assert_eq!(read, std::slice::from_ref(&batch));
    let (before, after) = (batch.get_array_memory_size(), read[0].get_array_memory_size());
    assert!(before > 500_000 && after < 5_000, "{before} -> {after}");
}

async fn cut(batch: &RecordBatch, rows: usize) -> Vec<RecordBatch> {
    in_pieces(stream::iter([Ok(batch.clone())]).boxed(), rows).try_collect().await.unwrap()
}

#[tokio::test]
async fn a_piece_of_a_large_batch_is_charged_as_a_piece() {
    let texts = || (0..8192).map(|n| format!("a text that is too long to be kept inline, number {n}"));
    let views: ArrayRef = Arc::new(StringViewArray::from_iter_values(texts()));
    let field = Arc::new(Field::new("text", DataType::Utf8View, false));
    let batch = RecordBatch::try_from_iter([
        ("number", Arc::new(Int64Array::from_iter_values(0..8192)) as ArrayRef),
        ("text", Arc::new(StringArray::from_iter_values(texts()))),
        ("nested", Arc::new(StructArray::from(vec![(field, Arc::clone(&views))]))),
        ("view", views),
    ])
    .unwrap();
    let pieces = cut(&batch, 1000).await;
    assert_eq!(
        pieces.iter().map(RecordBatch::num_rows).collect::<Vec<_>>(),
        [[1000; 8].as_slice(), &[192]].concat()
    );
    assert_eq!(concat_batches(&batch.schema(), &pieces).unwrap(), batch);
    let whole = batch.get_array_memory_size();
    for piece in &pieces {
        assert!(piece.get_array_memory_size() < whole / 6, "{} of {whole}", piece.get_array_memory_size());
    }
}

#[tokio::test]
async fn a_batch_that_is_small_enough_is_not_copied() {
    let numbers: ArrayRef = Arc::new(Int64Array::from_iter_values(0..1000));
    let batch = RecordBatch::try_from_iter([("number", Arc::clone(&numbers))]).unwrap();
    let pieces = cut(&batch, 1000).await;
    assert!(pieces.len() == 1 && pieces[0].column(0).to_data().ptr_eq(&numbers.to_data()));
    assert_eq!(cut(&batch.slice(0, 0), 1000).await, [batch.slice(0, 0)]);
}

#[tokio::test]
async fn rows_without_columns_are_cut_too() {
    let options = RecordBatchOptions::new().with_row_count(Some(2500));
    let batch = RecordBatch::try_new_with_options(Arc::new(Schema::empty()), vec![], &options).unwrap();
    let rows: Vec<usize> = cut(&batch, 1000).await.iter().map(RecordBatch::num_rows).collect();
    assert_eq!(rows, [1000, 1000, 500]);
}
