//! Our reader of Parquet, with the library's as the judge.

use crate::sql::Sql;
use ::parquet::arrow::ArrowWriter;
use ::parquet::arrow::arrow_reader::ParquetRecordBatchReaderBuilder;
use ::parquet::basic::{Compression, Encoding};
use ::parquet::file::properties::{
    EnabledStatistics, WriterProperties, WriterPropertiesBuilder, WriterVersion,
};
use arrow::array::*;
use arrow::buffer::BooleanBuffer;
use arrow::compute::{cast, concat_batches, filter};
use arrow::datatypes::{DataType, TimeUnit};
use bytes::Bytes;
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::physical_plan::{ExecutionPlan, collect};
use datafusion::prelude::{SessionConfig, SessionContext};
use firesteel_parquet::decode::hybrid::{self, Hybrid, SLACK};
use firesteel_parquet::decode::{Column, Selection, snappy};
use std::sync::Arc;

const ROWS: usize = 3000;

/// The same numbers in every run.
pub fn chance(seed: u64) -> impl FnMut(u64) -> u64 {
    let mut state = seed;
    move |below| {
        state = state.wrapping_mul(6364136223846793005).wrapping_add(1442695040888963407);
        (state >> 24) % below
    }
}

/// Every flat type, with few values and many, in runs and scattered, and with no, some, many and only NULLs.
fn table() -> RecordBatch {
    let (mut next, mut columns) = (chance(1), Vec::new());
    for (shape, (distinct, run, nulls)) in
        [(3, 1, 0), (200, 13, 4), (100_000, 1, 60), (1, 1, 100), (100_000, 1, 0)].into_iter().enumerate()
    {
        let mut value = 0;
        let numbers = (0..ROWS).map(|row| {
            value = if row % run == 0 { next(distinct) as i64 - distinct as i64 / 2 } else { value };
            let is_gap = nulls > 0 && (1000..1500).contains(&row);
            (next(100) >= nulls && !is_gap).then_some(value)
        });
        let numbers: Int64Array = numbers.collect();
        let text = |value: i64| {
            format!(
                "{}{value}",
                ["", "é", "a text that is too long for a view "][value.rem_euclid(3) as usize]
            )
        };
        let texts: StringArray = numbers.iter().map(|value| value.map(text)).collect();
        let flags: BooleanArray = numbers.iter().map(|value| value.map(|value| value % 2 == 0)).collect();
        let days = cast(&numbers, &DataType::Int32).unwrap();
        let mut all: Vec<ArrayRef> = vec![Arc::new(flags), cast(&days, &DataType::Date32).unwrap()];
        use DataType::*;
        let instant = Timestamp(TimeUnit::Microsecond, Some("UTC".into()));
        for to in [Int8, Int16, Int32, Int64, UInt8, UInt16, UInt32, UInt64, Float32, Float64, instant] {
            all.push(cast(&numbers, &to).unwrap());
        }
        all.extend(
            [(9, 2), (18, 3), (21, 4), (38, 30)]
                .map(|(digits, scale)| cast(&numbers, &Decimal128(digits, scale)).unwrap()),
        );
        all.extend([Utf8, Utf8View, Binary, BinaryView].map(|to| cast(&texts, &to).unwrap()));
        let named = |array: ArrayRef| {
            let name: String = array
                .data_type()
                .to_string()
                .to_lowercase()
                .chars()
                .filter(char::is_ascii_alphanumeric)
                .collect();
            (format!("{name}_{shape}"), array)
        };
        columns.extend(all.into_iter().map(named));
    }
    columns.push(("id".to_owned(), Arc::new(Int32Array::from_iter_values(0..ROWS as i32))));
    RecordBatch::try_from_iter(columns).unwrap()
}

fn layouts() -> Vec<WriterPropertiesBuilder> {
    let paged =
        |rows| WriterProperties::builder().set_write_batch_size(rows).set_data_page_row_count_limit(rows);
    // The second version would otherwise take deltas, which are the library's.
    let second = |rows| {
        let builder =
            paged(rows).set_writer_version(WriterVersion::PARQUET_2_0).set_encoding(Encoding::PLAIN);
        (0..5).fold(builder, |builder, shape| {
            builder.set_column_encoding(format!("boolean_{shape}").into(), Encoding::RLE)
        })
    };
    vec![
        WriterProperties::builder().set_compression(Compression::SNAPPY),
        paged(37).set_dictionary_page_size_limit(400).set_max_row_group_row_count(Some(1700)),
        paged(700).set_dictionary_enabled(false).set_compression(Compression::SNAPPY),
        second(211).set_dictionary_page_size_limit(900).set_compression(Compression::SNAPPY),
        second(1000).set_compression(Compression::ZSTD(Default::default())),
    ]
}

fn written(batch: &RecordBatch, layout: WriterPropertiesBuilder) -> Bytes {
    let mut writer = ArrowWriter::try_new(Vec::new(), batch.schema(), Some(layout.build())).unwrap();
    writer.write(batch).unwrap();
    writer.into_inner().unwrap().into()
}

#[test]
fn any_rows_of_any_layout_are_those_that_were_written() {
    let (table, mut next) = (table(), chance(2));
    for (layout, file) in layouts().into_iter().map(|layout| written(&table, layout)).enumerate() {
        let footer = Arc::clone(ParquetRecordBatchReaderBuilder::try_new(file.clone()).unwrap().metadata());
        let mut first = 0;
        for group in footer.row_groups() {
            let rows = group.num_rows() as usize;
            for (chunk, whole) in group.columns().iter().zip(table.columns()) {
                let name = format!("{} in layout {layout}", chunk.column_path());
                assert!(Column::can_read(chunk, whole.data_type()), "{name}");
                let (start, length) = chunk.byte_range();
                let bytes = file.slice(start as usize..(start + length) as usize);
                let (mut column, mut selection) =
                    (Column::new(bytes, chunk, whole.data_type()).unwrap(), Selection::default());
                let size = [5, 64, 333, ROWS][next(4) as usize];
                for window in (0..rows).step_by(size).map(|from| from..rows.min(from + size)) {
                    let mut expected = whole.slice(first + window.start, window.len());
                    selection.reset(window);
                    // A window is loaded for some rows, and then asked for fewer.
                    for _ in 0..2 {
                        let part = [0, 1, 6, 50, 100, 100][next(6) as usize];
                        let kept = BooleanBuffer::collect_bool(selection.len(), |_| next(100) < part);
                        selection.keep(&kept);
                        expected = filter(&expected, &kept.into()).unwrap();
                        if selection.is_empty() {
                            break;
                        }
                        column.load(&selection).unwrap();
                        let found = column.array(&selection).unwrap();
                        found.to_data().validate_full().unwrap();
                        assert_eq!(&found, &expected, "{name}");
                    }
                }
            }
            first += rows;
        }
    }
}

#[test]
fn codes_of_every_width_are_read_with_and_without_vector_instructions() {
    let mut next = chance(7);
    for width in 0..=32usize {
        let (mut bytes, mut expected) = (Vec::new(), Vec::new());
        for _ in 0..40 {
            let (count, is_packed) = (1 + next(20) as usize, next(2) == 0);
            let codes = Vec::from_iter((0..count * 8).map(|_| next(1 << width) as u32));
            bytes.push(count as u8 * 2 + u8::from(is_packed));
            if is_packed {
                let bits = (0..codes.len() * width).map(|bit| codes[bit / width] >> (bit % width) & 1 == 1);
                bytes.extend_from_slice(&BooleanBuffer::from_iter(bits).values()[..count * width]);
                expected.extend(codes);
            } else {
                bytes.extend_from_slice(&codes[0].to_le_bytes()[..width.div_ceil(8)]);
                expected.extend(std::iter::repeat_n(codes[0], count));
            }
        }

        let decoder = || Hybrid::new(bytes.clone().into(), width as u8);
        for mut decoder in [decoder(), decoder().portable()] {
            let mut out = [0; 77 + SLACK];
            for part in expected.chunks(77) {
                if next(2) == 0 {
                    decoder.read(&mut out, part.len()).unwrap();
                    assert_eq!(&out[..part.len()], part, "{width} bits");
                    continue;
                }
                let mut picked = Vec::from_iter((0..part.len() as u32).filter(|_| next(3) == 0));
                let wanted = Vec::from_iter(picked.iter().map(|place| part[*place as usize]));
                decoder.pick(&mut picked, part.len()).unwrap();
                assert_eq!(picked, wanted, "{width} bits");
            }
            assert!(decoder.pick(&mut [], 9).is_err() && decoder.read(&mut out, 9).is_err());
        }
    }
}

#[test]
fn values_get_the_rows_between_nulls_with_and_without_vector_instructions() {
    let mut next = chance(8);
    for (rows, percent) in (1..200).flat_map(|rows| [3, 50, 100].map(|percent| (rows, percent))) {
        let nulls = BooleanBuffer::collect_bool(rows + 3, |_| next(100) < percent).slice(3, rows);
        let dense = Vec::from_iter(0..(rows + SLACK) as u32);
        let mut values = dense.iter().copied();
        let expected = Vec::from_iter(
            nulls.iter().map(|is_null| if is_null { u32::MAX } else { values.next().unwrap() }),
        );
        for expand in [hybrid::expand, hybrid::expand_portably] {
            let mut slots = vec![0; rows + SLACK];
            expand(&nulls, &dense, &mut slots);
            assert_eq!(slots[..rows], expected);
        }
    }
}

#[tokio::test]
async fn texts_of_one_length_may_have_others_among_them() {
    // Two lengths may add up to twice the usual one.
    let length = |row: usize| match row % 701 {
        300 => 35,
        301 => 37,
        600 => 0,
        _ => 36 + row / 2000,
    };
    let texts = StringArray::from_iter_values(
        (0..ROWS).map(|row| format!("{row:0>40}")[40 - length(row)..].to_owned()),
    );
    let table = RecordBatch::try_from_iter([("key", Arc::new(texts) as ArrayRef)]).unwrap();
    let file = written(&table, WriterProperties::builder().set_dictionary_enabled(false));
    assert_eq!(scanned(&file, "SELECT key FROM t").await.0, ROWS);
}

#[test]
fn a_damaged_chunk_is_an_error_or_valid_arrays() {
    let (table, mut next, mut errors) = (table().slice(900, 300), chance(3), 0);
    for file in layouts()
        .into_iter()
        .map(|layout| written(&table, layout.set_statistics_enabled(EnabledStatistics::None)))
    {
        let footer = Arc::clone(ParquetRecordBatchReaderBuilder::try_new(file.clone()).unwrap().metadata());
        for (chunk, whole) in footer.row_group(0).columns().iter().zip(table.columns()) {
            for _ in 0..12 {
                let (start, length) = chunk.byte_range();
                let mut bytes = file[start as usize..(start + length) as usize].to_vec();
                bytes[next(length) as usize] = next(256) as u8;
                let (mut column, mut selection) =
                    (Column::new(bytes.into(), chunk, whole.data_type()).unwrap(), Selection::default());
                selection.reset(0..whole.len());
                match column.load(&selection).and_then(|()| column.array(&selection)) {
                    Ok(array) => array.to_data().validate_full().unwrap(),
                    Err(_) => errors += 1,
                }
            }
        }
    }
    assert!(errors > 500, "{errors}");
}

#[test]
fn a_value_is_text_only_if_it_is_utf8() {
    let middles: [&[u8]; 8] = [
        b"\xc3\xa9",
        b"\xe2\x82\xac",
        b"\xc3",
        b"\xa9",
        b"\xc1\xa9",
        b"\xe2\x82",
        b"\xc3\xc3",
        b"\xc3\xa9\xa9",
    ];
    for (middle, margins) in
        middles.into_iter().flat_map(|middle| (0..170).map(move |margins| (middle, margins)))
    {
        let value = [&vec![b'x'; margins / 10], middle, &vec![b'y'; margins % 10]].concat();
        let table =
            RecordBatch::try_from_iter([("a", Arc::new(BinaryArray::from_vec(vec![&value])) as ArrayRef)]);
        let file = written(&table.unwrap(), WriterProperties::builder());
        let footer = Arc::clone(ParquetRecordBatchReaderBuilder::try_new(file.clone()).unwrap().metadata());
        let chunk = footer.row_group(0).column(0);
        let ((start, length), mut selection) = (chunk.byte_range(), Selection::default());
        let mut column =
            Column::new(file.slice(start as usize..(start + length) as usize), chunk, &DataType::Utf8View)
                .unwrap();
        selection.reset(0..1);
        let read = column.load(&selection).and_then(|()| column.array(&selection));
        assert_eq!(read.is_ok(), str::from_utf8(&value).is_ok(), "{value:?}");
    }
}

#[test]
fn snappy_agrees_with_its_library_on_whole_and_damaged_blocks() {
    let mut next = chance(4);
    for round in 0..240 {
        let count = [0, 3, 40, 700, 700, 9000][round % 6];
        let plain: Vec<u8> = match round / 6 % 5 {
            0 => (0..count).flat_map(|_| next(3_000_000).to_le_bytes()).collect(),
            1 => (0..count as u64).flat_map(|at| (at * 3 + 70_000).to_le_bytes()).collect(),
            2 => (0..count)
                .flat_map(|_| {
                    ["slyly ", "ab", "furiously final packages are long ", "\0"][next(4) as usize].bytes()
                })
                .collect(),
            3 => (0..count).map(|_| next(256) as u8).collect(),
            _ => (0..count / 3).flat_map(|_| vec![next(3) as u8; next(150) as usize]).collect(),
        };
        let mut block = snap::raw::Encoder::new().compress_vec(&plain).unwrap();
        for damage in 0..6 {
            let expected = snap::raw::Decoder::new().decompress_vec(&block).ok();
            assert!(damage > 0 || expected.as_ref() == Some(&plain));
            for has_numbers in [false, true] {
                let found = snappy::decompress(&block.clone().into(), has_numbers);
                assert!(found.as_deref() == expected.as_deref(), "round {round}, damage {damage}");
            }
            // The length stays: the library would ask for any memory.
            if let Some(body) = block.get_mut(3..).filter(|body| !body.is_empty()) {
                body[next(body.len() as u64) as usize] = next(256) as u8;
            }
        }
    }
}

/// The rows, which are the library's, and how many the scan has looked at and dropped.
async fn scanned(file: &Bytes, query: &str) -> (usize, usize) {
    scanned_up_to(file, query, None).await
}

/// A limit in the query itself would have ties broken by the rows' positions.
async fn scanned_up_to(file: &Bytes, query: &str, limit: Option<usize>) -> (usize, usize) {
    let dir = tempfile::tempdir().unwrap();
    std::fs::create_dir(dir.path().join("part=7")).unwrap();
    std::fs::write(dir.path().join("part=7/one.parquet"), file).unwrap();
    let config = SessionConfig::new().with_target_partitions(1).with_batch_size(500);
    let context = Sql::of(SessionContext::new_with_config(config));
    let table = format!("CREATE TEMPORARY VIEW t USING parquet OPTIONS (path '{}')", dir.path().display());
    context.execute(table).await.unwrap();
    let rows = context.sql(query).await.unwrap().limit(0, limit).unwrap();
    let plan = async || rows.clone().create_physical_plan().await.unwrap();
    let mut scans: Vec<Arc<dyn ExecutionPlan>> = Vec::new();
    let ours = plan().await.transform_up(|node| {
        let scan = firesteel_parquet::selective(&node, Vec::new());
        scans.extend(scan.clone());
        Ok(scan.map_or(Transformed::no(node), Transformed::yes))
    });
    let mut results = Vec::new();
    for plan in [ours.unwrap().data, plan().await] {
        results
            .push(concat_batches(&plan.schema(), &collect(plan, context.task_ctx()).await.unwrap()).unwrap());
    }
    assert_eq!(results[0], results[1], "{query}");
    let sum = |name| {
        scans
            .iter()
            .filter_map(|scan| scan.metrics()?.sum_by_name(name))
            .map(|sum| sum.as_usize())
            .sum::<usize>()
    };
    (sum("pushdown_rows_matched") + sum("pushdown_rows_pruned"), sum("pushdown_rows_pruned"))
}

#[tokio::test]
async fn filters_drop_rows_in_the_scan_and_change_no_result() {
    let table = table();
    for file in layouts().into_iter().take(4).map(|layout| written(&table, layout)) {
        for condition in [
            "int32_0 = 1",
            "int64_1 IS NULL",
            "coalesce(int16_1, 5) = 5 AND boolean_0",
            "utf8view_1 LIKE 'é%' OR int64_2 > 40000",
            "int64_4 % 7 = 0 AND decimal128214_0 < 0 AND int32_4 + CAST(part AS INT) > 0",
        ] {
            let query =
                format!("SELECT id + 1, utf8_2, decimal1283830_1, float64_3, part FROM t WHERE {condition}");
            let (seen, dropped) = scanned(&file, &query).await;
            assert!(seen == ROWS && dropped > ROWS / 2, "{condition}: {dropped} of {seen}");
        }
    }
}

#[tokio::test]
async fn a_condition_that_fails_on_rows_which_another_drops_does_not_fail_the_scan() {
    let file = written(&table(), layouts().remove(0));
    // No row has the first, so the library never asks the second; the dictionary has its zero.
    assert_eq!(
        scanned(&file, "SELECT id FROM t WHERE int64_4 % 2 = 5 AND 10 div int32_0 > 1").await,
        (ROWS, ROWS)
    );
}

#[tokio::test]
async fn joins_and_sorts_tell_the_scan_what_they_want() {
    let file = written(&table(), layouts().remove(0));
    let join =
        "SELECT id, utf8_4 FROM (VALUES (7), (-20), (NULL)) AS k(key) JOIN t ON key = int64_1 ORDER BY id";
    assert!(scanned(&file, join).await.1 > ROWS * 9 / 10);
    let with_nulls = join.replace("key = int64_1", "(key IS NOT DISTINCT FROM int64_1)");
    assert_eq!(scanned(&file, &with_nulls).await.0, ROWS);
    assert!(
        scanned_up_to(&file, "SELECT id, utf8_4 FROM t ORDER BY int64_4 NULLS LAST, id", Some(3)).await.1
            > ROWS / 2
    );
}

#[tokio::test]
async fn row_groups_are_pruned_and_the_library_reads_what_it_reads_better() {
    let table = table();
    let groups = || WriterProperties::builder().set_max_row_group_row_count(Some(1000));
    assert_eq!(scanned(&written(&table, groups()), "SELECT utf8_4 FROM t WHERE id > 2500").await.0, 1000);
    let blooms = written(&table, groups().set_column_bloom_filter_enabled("int64_4".into(), true));
    let value = table["int64_4"].as_primitive::<arrow::datatypes::Int64Type>().value(1200);
    assert_eq!(scanned(&blooms, &format!("SELECT id FROM t WHERE int64_4 = {value}")).await.0, 1000);
    // One page of many, which a small file is not searched for; and deltas.
    let notes = StringArray::from_iter_values((0..ROWS).map(|row| format!("{row:>2000}")));
    let large =
        RecordBatch::try_from_iter([("id", Arc::clone(&table["id"])), ("note", Arc::new(notes))]).unwrap();
    let paged = |table| written(table, layouts().remove(1));
    assert_eq!(scanned(&paged(&large), "SELECT note FROM t WHERE id = 77").await.0, 0);
    assert_eq!(scanned(&paged(&large.slice(0, 500)), "SELECT note FROM t WHERE id = 77").await.0, 500);
    let deltas = WriterProperties::builder()
        .set_writer_version(WriterVersion::PARQUET_2_0)
        .set_dictionary_enabled(false);
    assert_eq!(scanned(&written(&table, deltas), "SELECT utf8_4 FROM t WHERE int64_0 = 1").await.0, 0);
}

#[tokio::test]
async fn a_text_is_read_and_pruned_in_whichever_form_its_writer_had_it() {
    let text = |row: usize| (!row.is_multiple_of(9)).then(|| format!("{row:04}{}", "é".repeat(row % 7)));
    let texts: StringArray = (0..ROWS).map(text).collect();
    for form in [DataType::Utf8, DataType::LargeUtf8, DataType::Utf8View] {
        let batch = RecordBatch::try_from_iter([("text", cast(&texts, &form).unwrap())]).unwrap();
        let file = written(&batch, WriterProperties::builder().set_max_row_group_row_count(Some(1000)));
        let found = scanned(&file, "SELECT text FROM t WHERE text > '2500'").await;
        assert_eq!(found.0, 1000, "{form}");
        scanned(&file, "SELECT text FROM t").await;
    }
}
