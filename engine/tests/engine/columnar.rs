//! Parquet and Arrow files whose metadata misleads, through SQL. Each query runs with both of Parquet's decoders, after its plan has been
//! encoded and decoded.

use crate::encoding::task_context;
use crate::sql::Sql;
use ::parquet::arrow::ArrowWriter;
use ::parquet::data_type::{ByteArray, FixedLenByteArray, Int96, Int96Type};
use ::parquet::file::metadata::{
    ColumnChunkMetaData, FileMetaData, KeyValue, ParquetMetaData, ParquetMetaDataReader,
    ParquetMetaDataWriter, SortingColumn,
};
use ::parquet::file::properties::{WriterProperties, WriterPropertiesBuilder};
use ::parquet::file::statistics::Statistics;
use ::parquet::file::writer::SerializedFileWriter;
use ::parquet::schema::parser::parse_message_type;
use arrow::array::*;
use arrow::datatypes::Date32Type;
use arrow::ipc::writer::{FileWriter, StreamWriter};
use arrow::util::display::array_value_to_string;
use bytes::Bytes;
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::error::Result;
use datafusion::execution::SessionStateBuilder;
use datafusion::physical_plan::collect;
use datafusion::prelude::{SessionConfig, SessionContext};
use datafusion_distributed::DistributedCodec;
use datafusion_proto::bytes::{
    physical_plan_from_bytes_with_extension_codec, physical_plan_to_bytes_with_extension_codec,
};
use firesteel_engine::registry::registry;
use firesteel_proto::v1::task_failure::Kind;
use firesteel_runtime::error_text::{friendly, shortened};
use firesteel_runtime::tasks::classify;
use firesteel_sources::PlanTarget;
use firesteel_sources::columnar::{Zone, gregorian_day};
use std::sync::Arc;

/// 0001-01-01 and 1500-03-01 as the Julian calendar counts them, and 9999-12-31.
const DAYS: [i32; 3] = [-719_164, -171_595, 2_932_896];
const DAY_MICROS: i64 = 86_400_000_000;

struct Table {
    context: Sql,
    directory: tempfile::TempDir,
}

impl Table {
    async fn try_new(format: &str, files: &[Vec<u8>]) -> Result<Self> {
        let directory = tempfile::tempdir()?;
        for (number, file) in files.iter().enumerate() {
            std::fs::write(directory.path().join(format!("{number}.{format}")), file)?;
        }
        let config = SessionConfig::new().with_target_partitions(2).with_repartition_file_min_size(1);
        let builder = SessionStateBuilder::new().with_default_features().with_config(config);
        let builder = registry(&Default::default()).for_planning(builder, PlanTarget::ThisProcess);
        let context = Sql::of(SessionContext::new_with_state(builder.build()));
        let options = format!("path '{}', mergeSchema true", directory.path().display());
        context.execute(format!("CREATE TEMPORARY VIEW t USING {format} OPTIONS ({options})")).await?;
        Ok(Self { context, directory })
    }

    async fn parquet(files: &[Vec<u8>]) -> Self {
        Self::try_new("parquet", files).await.unwrap()
    }

    async fn run(&self, query: &str, is_selective: bool) -> Result<String> {
        let task = task_context(&self.context);
        let codec = DistributedCodec::new_combined_with_user(&self.context.copied_config());
        let plan = self.context.sql(query).await?.create_physical_plan().await?;
        let sent = physical_plan_to_bytes_with_extension_codec(plan, &codec)?;
        let plan = physical_plan_from_bytes_with_extension_codec(&sent, &task, &codec)?;
        let plan = plan.transform_up(|node| {
            let scan = firesteel_parquet::selective(&node, Vec::new()).filter(|_| is_selective);
            Ok(scan.map_or(Transformed::no(node), Transformed::yes))
        })?;
        let mut rows = Vec::new();
        for batch in collect(plan.data, self.context.task_ctx()).await? {
            for row in 0..batch.num_rows() {
                let values = batch.columns().iter().map(|column| array_value_to_string(column, row));
                rows.push(values.collect::<Result<Vec<_>, _>>()?.join(","));
            }
        }
        if !query.contains("ORDER BY") {
            rows.sort();
        }
        Ok(rows.join(" "))
    }

    async fn check(&self, cases: &[(&str, &str)]) {
        for (query, rows) in cases {
            for is_selective in [false, true] {
                assert_eq!(self.run(query, is_selective).await.expect(query), *rows, "{query}");
            }
        }
    }
}

fn batch(columns: &[(&str, ArrayRef)]) -> RecordBatch {
    RecordBatch::try_from_iter(columns.iter().cloned()).unwrap()
}

fn integers(values: impl IntoIterator<Item = i32>) -> ArrayRef {
    Arc::new(Int32Array::from_iter_values(values))
}

fn written(columns: &[(&str, ArrayRef)], properties: WriterPropertiesBuilder) -> Vec<u8> {
    let rows = batch(columns);
    let mut writer = ArrowWriter::try_new(Vec::new(), rows.schema(), Some(properties.build())).unwrap();
    writer.write(&rows).unwrap();
    writer.into_inner().unwrap()
}

fn in_groups_of(rows: usize) -> WriterPropertiesBuilder {
    WriterProperties::builder().set_max_row_group_row_count(Some(rows))
}

/// The file with other statistics in one column of one row group, and a footer that counts no rows.
fn with_statistics(file: &[u8], group: usize, column: usize, statistics: Statistics) -> Vec<u8> {
    let footer = ParquetMetaDataReader::new().parse_and_finish(&Bytes::copy_from_slice(file)).unwrap();
    let (mut groups, old) = (footer.row_groups().to_vec(), footer.file_metadata());
    let chunk: &mut ColumnChunkMetaData = &mut groups[group].columns_mut()[column];
    let changed = chunk.clone().into_builder().set_statistics(statistics);
    *chunk = changed.set_column_index_offset(None).set_column_index_length(None).build().unwrap();
    let new = FileMetaData::new(1, 0, None, None, old.schema_descr_ptr(), None);
    let mut file = file.to_vec();
    ParquetMetaDataWriter::new(&mut file, &ParquetMetaData::new(new, groups)).finish().unwrap();
    file
}

#[tokio::test]
async fn no_use_of_statistics_loses_nan() {
    let values = [1.0, f64::NAN, 1.0, 2.0, 3.0, 4.0, 5.0, -f64::NAN, 5.0];
    for data_type in [arrow::datatypes::DataType::Float32, arrow::datatypes::DataType::Float64] {
        let file = |rows: std::ops::Range<usize>| {
            let x =
                arrow::compute::cast(&Float64Array::from(values[rows.clone()].to_vec()), &data_type).unwrap();
            let pages = in_groups_of(3).set_data_page_row_count_limit(2).set_write_batch_size(2);
            let nested = Arc::new(StructArray::from(batch(&[("x", Arc::clone(&x))])));
            written(
                &[("id", integers(rows.map(|id| id as i32))), ("x", x), ("s", nested)],
                pages.set_bloom_filter_enabled(true),
            )
        };
        let table = Table::parquet(&[file(0..3), file(3..9)]).await;
        let location = format!("{}/", table.directory.path().display());
        let of_a_program = table.context.read_parquet(location, Default::default()).await.unwrap();
        table.context.create_view("of_a_program", of_a_program).await;
        let cases = [
            ("SELECT id FROM t WHERE x > 100", "1 7"),
            ("SELECT id FROM of_a_program WHERE x > 100", "1 7"),
            ("SELECT id FROM t WHERE x <> 1 AND x <> 5", "1 3 4 5 7"),
            ("SELECT id FROM t WHERE x IN ('NaN'::double, 2)", "1 3 7"),
            ("SELECT id FROM t WHERE s['x'] > 100", "1 7"),
            ("SELECT x > 100 FROM t WHERE id = 7", "true"),
            ("SELECT min(x), max(x) FROM t", "1.0,NaN"),
            ("SELECT x FROM t WHERE id < 3 LIMIT 10", "1.0 1.0 NaN"),
            ("SELECT x FROM t ORDER BY x DESC LIMIT 3", "NaN NaN 5.0"),
        ];
        table.check(&cases).await;
    }
}

#[tokio::test]
async fn deprecated_and_missing_statistics_prune_nothing() {
    let decimals = Decimal128Array::from(vec![100, 200]).with_precision_and_scale(25, 2).unwrap();
    let columns: [(&str, ArrayRef); 4] = [
        ("d", Arc::new(decimals)),
        ("s", Arc::new(StringArray::from(vec!["a", "é"]))),
        ("u", Arc::new(UInt32Array::from(vec![1, u32::MAX]))),
        ("n", Arc::new(Int32Array::from(vec![Some(1), None]))),
    ];
    let file = written(&columns, in_groups_of(2));
    let digits = |value: i128| Some(FixedLenByteArray::from(value.to_be_bytes()[5..].to_vec()));
    let text = |value| Some(ByteArray::from(value));
    let cases = [
        (Statistics::fixed_len_byte_array(digits(200), digits(100), None, Some(0), true), "d <= 1"),
        (Statistics::byte_array(text("é"), text("a"), None, Some(0), true), "s = 'a'"),
        (Statistics::int32(Some(-1), Some(1), None, Some(0), true), "u = 1"),
        (Statistics::int32(Some(1), Some(1), None, None, false), "n IS NULL"),
    ];
    for (column, (statistics, filter)) in cases.into_iter().enumerate() {
        let table = Table::parquet(&[with_statistics(&file, 0, column, statistics)]).await;
        let count = format!("SELECT count(*) FROM t WHERE {filter}");
        table.check(&[(&count, "1"), ("SELECT s, n FROM t", "a,1 é,")]).await;
    }

    let file = written(&[("n", integers([1, 1, 8, 9]))], in_groups_of(2));
    let table =
        Table::parquet(&[with_statistics(&file, 1, 0, Statistics::int32(None, None, None, Some(0), false))])
            .await;
    table
        .check(&[
            ("SELECT n FROM t WHERE n > 8", "9"),
            ("SELECT max(n) FROM t", "9"),
            ("SELECT n FROM t", "1 1 8 9"),
        ])
        .await;
}

#[test]
fn a_footer_counts_the_rows_of_its_row_groups() {
    let file = Bytes::from(written(&[("n", integers(0..5))], in_groups_of(2)));
    let footer = ParquetMetaDataReader::new().parse_and_finish(&file).unwrap();
    let none = FileMetaData::new(1, 0, None, None, footer.file_metadata().schema_descr_ptr(), None);
    let footer = ParquetMetaData::new(none, footer.row_groups().to_vec());
    let sane = firesteel_parquet::footer::sanitize(footer.clone(), file.len() as u64).unwrap();
    assert_eq!(sane.file_metadata().num_rows(), 5);
    assert!(firesteel_parquet::footer::sanitize(footer, 20).is_err());
}

#[tokio::test]
async fn a_file_whose_row_groups_are_each_sorted_is_still_sorted_by_a_query() {
    let key = SortingColumn { column_idx: 0, descending: false, nulls_first: true };
    let file =
        written(&[("n", integers([1, 3, 2, 4]))], in_groups_of(2).set_sorting_columns(Some(vec![key])));
    let table = Table::parquet(&[file]).await;
    table.context.set("optimizer.repartition_file_scans", false);
    table.check(&[("SELECT n FROM t ORDER BY n", "1 2 3 4")]).await;
}

fn of_spark(version: &str, more: &[(&str, &str)]) -> WriterPropertiesBuilder {
    let pairs = [("org.apache.spark.version", version)].into_iter().chain(more.iter().copied());
    let pairs = pairs.map(|(key, value)| KeyValue::new(key.to_owned(), value.to_owned()));
    in_groups_of(1).set_key_value_metadata(Some(pairs.collect()))
}

#[tokio::test]
async fn julian_dates_and_timestamps_are_rebased_also_under_filters() {
    // Midnight in Los Angeles: 08:00 by the standard time that Java takes, 07:52:58 by local mean time.
    let instants = DAYS.map(|day| i64::from(day) * DAY_MICROS + DAY_MICROS / 3);
    let columns: [(&str, ArrayRef); 3] = [
        ("d", Arc::new(Date32Array::from(DAYS.to_vec()))),
        ("ts", Arc::new(TimestampMicrosecondArray::from(instants.to_vec()).with_timezone("UTC"))),
        (
            "list",
            Arc::new(ListArray::from_iter_primitive::<Date32Type, _, _>(DAYS.map(|day| Some([Some(day)])))),
        ),
    ];
    let zone = ("org.apache.spark.timeZone", "America/Los_Angeles");
    for writer in
        [of_spark("2.4.8", &[zone]), of_spark("4.0.0", &[zone, ("org.apache.spark.legacyDateTime", "")])]
    {
        let cases = [
            ("SELECT d FROM t", "0001-01-01 1500-03-01 9999-12-31"),
            ("SELECT list FROM t", "[0001-01-01] [1500-03-01] [9999-12-31]"),
            ("SELECT ts FROM t", "0001-01-01T07:52:58Z 1500-03-01T07:52:58Z 9999-12-31T08:00:00Z"),
            ("SELECT d FROM t WHERE d = '1500-03-01'", "1500-03-01"),
            ("SELECT d FROM t WHERE d >= '0001-01-01' AND d < '1500-03-02'", "0001-01-01 1500-03-01"),
            ("SELECT min(d) FROM t", "0001-01-01"),
        ];
        Table::parquet(&[written(&columns, writer)]).await.check(&cases).await;
    }
    let table = Table::parquet(&[written(&columns, of_spark("3.0.0", &[]))]).await;
    table.check(&[("SELECT d FROM t", "0000-12-30 1500-03-11 9999-12-31")]).await;
}

#[tokio::test]
async fn int96_reaches_from_year_1_to_9999() {
    for (version, first) in [("3.0.1", "0001-01-01"), ("3.1.0", "0000-12-30")] {
        let schema =
            Arc::new(parse_message_type("message m { required group s { required int96 ts; } }").unwrap());
        let mut file =
            SerializedFileWriter::new(Vec::new(), schema, Arc::new(of_spark(version, &[]).build())).unwrap();
        let mut group = file.next_row_group().unwrap();
        let mut column = group.next_column().unwrap().unwrap();
        let values = [DAYS[0], DAYS[2]].map(|day| Int96::from(vec![1000, 0, (day + 2_440_588) as u32]));
        column.typed::<Int96Type>().write_batch(&values, None, None).unwrap();
        column.close().unwrap();
        group.close().unwrap();
        let rows = format!("{first}T00:00:00.000001Z 9999-12-31T00:00:00.000001Z");
        Table::parquet(&[file.into_inner().unwrap()]).await.check(&[("SELECT s['ts'] FROM t", &rows)]).await;
    }
}

#[test]
fn every_julian_day_keeps_its_date() {
    let mut day = i64::from(DAYS[0]);
    for (year, month) in (1..1582).flat_map(|year| (1..=12).map(move |month| (year, month))) {
        let first = Date32Type::from_naive_date(chrono::NaiveDate::from_ymd_opt(year, month, 1).unwrap());
        let length =
            [31, 28 + i64::from(year % 4 == 0), 31, 30, 31, 30, 31, 31, 30, 31, 30, 31][month as usize - 1];
        for later in [0, length - 1] {
            assert_eq!(gregorian_day(day + later), i64::from(first) + later, "{year}-{month}");
        }
        day += length;
    }
}

#[test]
fn zones_have_summer_time_in_every_future_year() {
    let (berlin, last_day) = (Zone::parse("Europe/Berlin").unwrap(), i64::from(DAYS[2]) * 86_400);
    assert_eq!([berlin.offset(last_day), berlin.offset(last_day - 180 * 86_400)], [3600, 7200]);
    let offsets = ["GMT+8", "-03:30", "+0530", "JST", "UTC"].map(|name| Zone::parse(name).unwrap().offset(0));
    assert_eq!(offsets, [28_800, -12_600, 19_800, 32_400, 0]);
}

fn arrow_file(columns: &[(&str, ArrayRef)], is_stream: bool) -> Vec<u8> {
    let (rows, mut file) = (batch(columns), Vec::new());
    if is_stream {
        let mut writer = StreamWriter::try_new(&mut file, &rows.schema()).unwrap();
        writer.write(&rows).and_then(|()| writer.finish()).unwrap();
    } else {
        let mut writer = FileWriter::try_new(&mut file, &rows.schema()).unwrap();
        (0..rows.num_rows()).try_for_each(|row| writer.write(&rows.slice(row, 1))).unwrap();
        writer.finish().unwrap();
    }
    file
}

#[tokio::test]
async fn columns_and_nested_fields_are_matched_by_name() {
    let map = |fields: &[(&str, ArrayRef)]| -> ArrayRef {
        Arc::new(
            MapArray::new_from_strings(["k"].into_iter(), &StructArray::from(batch(fields)), &[0, 1])
                .unwrap(),
        )
    };
    let one = [("a", integers([1])), ("b", integers([2])), ("m", map(&[("x", integers([3]))]))];
    let other = [("m", map(&[("y", integers([4]))])), ("b", integers([5]))];
    let tables = [
        ("parquet", [written(&one, in_groups_of(1)), written(&other, in_groups_of(1))]),
        ("arrow", [arrow_file(&one, false), arrow_file(&other, true)]),
        ("arrow", [arrow_file(&one, true), arrow_file(&other, false)]),
    ];
    for (format, files) in tables {
        let cases = [
            ("SELECT * FROM t", ",5,{k: {x: , y: 4}} 1,2,{k: {x: 3, y: }}"),
            ("SELECT count(*) FROM t", "2"),
        ];
        Table::try_new(format, &files).await.unwrap().check(&cases).await;
    }
}

#[tokio::test]
async fn a_damaged_file_is_named_and_not_retried() {
    let columns = [("n", integers(0..200))];
    let files = [
        ("parquet", written(&columns, in_groups_of(50))),
        ("arrow", arrow_file(&columns, false)),
        ("arrow", arrow_file(&columns, true)),
    ];
    for (format, good) in files {
        let mut hole = good.clone();
        hole[4..good.len() / 3].fill(0);
        for damaged in [good[..good.len() / 2].to_vec(), good[..3].to_vec(), hole] {
            for is_selective in [false, true] {
                let files = [good.clone(), damaged.clone()];
                let rows = async {
                    Table::try_new(format, &files).await?.run("SELECT n FROM t", is_selective).await
                };
                let error = rows.await.expect_err(format);
                assert!(friendly(&error).contains(&format!("/1.{format}: cannot be read as ")), "{error}");
                assert_eq!(classify(&error).kind(), Kind::Fatal, "{error}");
            }
        }
    }
}

#[test]
fn a_long_condition_stays_json() {
    let long = "ü\"".repeat(9000);
    let condition = serde_json::json!({"condition": "NAME", "message": long, "parameters": {"value": long}});
    let text = format!("Execution error: spark:{condition}");
    let short = shortened(&text);
    let arrived: serde_json::Value =
        serde_json::from_str(short.strip_prefix("Execution error: spark:").unwrap()).unwrap();
    assert!(short.len() < 7 << 10 && arrived["condition"] == "NAME", "{short}");
}
