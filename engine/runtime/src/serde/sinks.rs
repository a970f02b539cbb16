//! How files are written.

use arrow::csv::WriterBuilder;
use datafusion::common::file_options::csv_writer::CsvWriterOptions;
use datafusion::common::file_options::json_writer::JsonWriterOptions;
use datafusion::common::internal_err;
use datafusion::datasource::file_format::csv::CsvSink;
use datafusion::datasource::file_format::json::JsonSink;
use datafusion::datasource::file_format::parquet::ParquetSink;
use datafusion::datasource::physical_plan::FileSink;
use datafusion::datasource::sink::{DataSink, DataSinkExec};
use datafusion::error::Result;
use datafusion::physical_plan::ExecutionPlan;
use std::collections::BTreeMap;
use std::sync::Arc;

/// What the encoding of an operator that writes files drops, or takes for an empty text where nothing is said.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct FileOptions {
    pub date_format: Option<String>,
    pub datetime_format: Option<String>,
    pub time_format: Option<String>,
    pub timestamp_format: Option<String>,
    pub timestamp_tz_format: Option<String>,
    pub compression_level: Option<u32>,
    /// Keys and values in the footer of Parquet files.
    pub metadata: BTreeMap<String, Option<String>>,
}

/// Of an operator that writes files, if it would lose any.
pub(super) fn options(plan: &Arc<dyn ExecutionPlan>) -> Option<FileOptions> {
    let sink = plan.downcast_ref::<DataSinkExec>()?.sink();
    if let Some(csv) = sink.downcast_ref::<CsvSink>() {
        let CsvWriterOptions { writer_options, compression_level, .. } = csv.writer_options();
        let text = |format: Option<&str>| format.map(str::to_owned);
        return Some(FileOptions {
            date_format: text(writer_options.date_format()),
            datetime_format: text(writer_options.datetime_format()),
            time_format: text(writer_options.time_format()),
            timestamp_format: text(writer_options.timestamp_format()),
            timestamp_tz_format: text(writer_options.timestamp_tz_format()),
            compression_level: *compression_level,
            metadata: BTreeMap::new(),
        });
    }
    let options = if let Some(json) = sink.downcast_ref::<JsonSink>() {
        FileOptions { compression_level: json.writer_options().compression_level, ..FileOptions::default() }
    } else {
        let metadata = &sink.downcast_ref::<ParquetSink>()?.parquet_options().key_value_metadata;
        let metadata = metadata.iter().map(|(key, value)| (key.clone(), value.clone())).collect();
        FileOptions { metadata, ..FileOptions::default() }
    };
    (options != FileOptions::default()).then_some(options)
}

/// The same operator, with these options.
pub(super) fn with_options(
    plan: &Arc<dyn ExecutionPlan>,
    options: &FileOptions,
) -> Result<Arc<dyn ExecutionPlan>> {
    let Some(exec) = plan.downcast_ref::<DataSinkExec>() else {
        return internal_err!("{} writes no files", plan.name());
    };
    let sink = exec.sink();
    let sink: Arc<dyn DataSink> = if let Some(csv) = sink.downcast_ref::<CsvSink>() {
        Arc::new(CsvSink::new(csv.config().clone(), csv_options(csv.writer_options(), options)))
    } else if let Some(json) = sink.downcast_ref::<JsonSink>() {
        let mut writing: JsonWriterOptions = json.writer_options().clone();
        writing.compression_level = options.compression_level;
        Arc::new(JsonSink::new(json.config().clone(), writing))
    } else if let Some(parquet) = sink.downcast_ref::<ParquetSink>() {
        let mut writing = parquet.parquet_options().clone();
        writing.key_value_metadata = options.metadata.clone().into_iter().collect();
        Arc::new(ParquetSink::new(parquet.config().clone(), writing))
    } else {
        return internal_err!("a file format that has lost nothing");
    };
    Ok(Arc::new(DataSinkExec::new(Arc::clone(exec.input()), sink, exec.sort_order().clone())))
}

/// A format that nothing is said of cannot be taken back from a builder: so it is a new one.
fn csv_options(arrived: &CsvWriterOptions, options: &FileOptions) -> CsvWriterOptions {
    let known = &arrived.writer_options;
    let mut builder = WriterBuilder::new()
        .with_header(known.header())
        .with_delimiter(known.delimiter())
        .with_quote(known.quote())
        .with_escape(known.escape())
        .with_double_quote(known.double_quote())
        .with_quote_style(known.quote_style())
        .with_null(known.null().to_owned())
        .with_ignore_leading_whitespace(known.ignore_leading_whitespace())
        .with_ignore_trailing_whitespace(known.ignore_trailing_whitespace());
    type SetFormat = fn(WriterBuilder, String) -> WriterBuilder;
    let formats: [(&Option<String>, SetFormat); 5] = [
        (&options.date_format, WriterBuilder::with_date_format),
        (&options.datetime_format, WriterBuilder::with_datetime_format),
        (&options.time_format, WriterBuilder::with_time_format),
        (&options.timestamp_format, WriterBuilder::with_timestamp_format),
        (&options.timestamp_tz_format, WriterBuilder::with_timestamp_tz_format),
    ];
    for (format, set) in formats {
        if let Some(format) = format {
            builder = set(builder, format.clone());
        }
    }
    let mut writing = arrived.clone();
    writing.writer_options = builder;
    writing.compression_level = options.compression_level;
    writing
}
