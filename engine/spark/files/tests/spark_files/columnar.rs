//! Values of Parquet, ORC and Avro files as Spark reads them.

use crate::read;
use arrow::array::*;
use arrow::datatypes::Float32Type;
use datafusion::parquet::arrow::ArrowWriter;
use firesteel_spark_tree::{Condition, Options};
use std::sync::Arc;

/// 0001-01-01 as the Julian calendar counts it.
const JULIAN_YEAR_1: i64 = -719_164;

/// The types and rows of a directory with these files, for a script in this zone.
async fn read_in(
    zone: &str,
    format: &str,
    files: &[Vec<u8>],
    options: &[(&str, &str)],
) -> Result<String, String> {
    let (context, directory) = (read::context(), tempfile::tempdir().expect("a directory"));
    for (number, file) in files.iter().enumerate() {
        std::fs::write(directory.path().join(format!("{number}.{format}")), file).expect("a file");
    }
    let options: Options =
        options.iter().map(|(name, value)| (name.to_lowercase(), value.to_string())).collect();
    let settings = [("firesteel.submit.timeZone".to_owned(), zone.to_owned())].into();
    let paths = [directory.path().display().to_string()];
    let scan = read::with_settings(&context, settings, async |files| {
        files.read(Some(format), None, &options, &paths).await
    });
    let scan = scan.await.map_err(|refusal: Condition| format!("{}: {}", refusal.name, refusal.message))?;
    let batches = read::run(&context, scan.plan).await.map_err(|error| error.to_string())?;
    let mut rows: Vec<String> = read::rows(&batches).iter().map(|row| row.join(",")).collect();
    rows.sort();
    let types: Vec<String> = scan.schema.iter().map(|column| column.data_type.simple_string()).collect();
    Ok(format!("{}: {}", types.join(","), rows.join(" ")))
}

async fn rows(format: &str, files: &[Vec<u8>], options: &[(&str, &str)]) -> String {
    read_in("UTC", format, files, options).await.expect("rows")
}

fn varint(value: u64) -> Vec<u8> {
    let mut bytes = Vec::new();
    prost::encoding::encode_varint(value, &mut bytes);
    bytes
}

fn zigzag(value: i64) -> Vec<u8> {
    varint((value << 1 ^ value >> 63) as u64)
}

/// A field of a Protobuf message.
fn number(tag: u64, value: usize) -> Vec<u8> {
    [varint(tag << 3), varint(value as u64)].concat()
}

fn bytes(tag: u64, value: &[u8]) -> Vec<u8> {
    [&varint(tag << 3 | 2), &varint(value.len() as u64), value].concat()
}

/// An ORC file of one value. `column` is its type, `writer` the footer's fields about who has written it.
fn orc(column: &[u8], value: i64, zone: &str, writer: &[u8]) -> Vec<u8> {
    let (data, nanos) = ([vec![0xff], zigzag(value)].concat(), [0xff, 0]);
    let stream = |kind, length| bytes(1, &[number(1, kind), number(2, 1), number(3, length)].concat());
    let encodings = bytes(2, &number(1, 0)).repeat(2);
    let stripe_footer = [stream(1, data.len()), stream(5, 2), encodings, bytes(3, zone.as_bytes())].concat();
    let stripe =
        [number(1, 3), number(3, data.len() + 2), number(4, stripe_footer.len()), number(5, 1)].concat();
    let row = [number(1, 12), number(2, 1), bytes(3, b"v")].concat();
    let footer = [&bytes(3, &stripe), &bytes(4, &row), &bytes(4, column), writer].concat();
    let script = [number(1, footer.len()), bytes(8000, b"ORC")].concat();
    [b"ORC", &data[..], &nanos, &stripe_footer, &footer, &script, &[script.len() as u8]].concat()
}

#[tokio::test]
async fn orc_timestamps_are_clock_times_in_the_writers_calendar() {
    let (timestamp, date, instant) = (number(1, 9), number(1, 15), number(1, 18));
    let (java, cpp) = ([number(9, 0), number(11, 1)].concat(), number(9, 1));
    // From 2015-01-01 00:00 in Los Angeles to noon on 1 July, in summer time.
    let (noon, los_angeles) = ((181 * 24 + 11) * 3600, "America/Los_Angeles");
    let year_1 = (JULIAN_YEAR_1 - 16_436) * 86_400;
    let months = [bytes(1, b"spark.sql.catalyst.type"), bytes(2, b"interval year to month")].concat();
    let cases = [
        ("UTC", orc(&timestamp, noon, los_angeles, &java), "timestamp: 2015-07-01T12:00:00"),
        ("Europe/Berlin", orc(&timestamp, noon, los_angeles, &java), "timestamp: 2015-07-01T10:00:00"),
        ("Europe/Berlin", orc(&timestamp, 0, "GMT", &cpp), "timestamp: 2014-12-31T23:00:00"),
        ("Europe/Berlin", orc(&instant, 0, los_angeles, &java), "timestamp: 2015-01-01T00:00:00"),
        // As Firesteel 0.1.0 wrote it.
        ("UTC", orc(&timestamp, noon, los_angeles, &number(11, 2)), "timestamp: 2015-07-01T19:00:00"),
        ("UTC", orc(&timestamp, year_1, los_angeles, &java), "timestamp: 0001-01-01T00:00:00"),
        ("UTC", orc(&date, JULIAN_YEAR_1, "", &java), "date: 0001-01-01"),
        ("UTC", orc(&date, JULIAN_YEAR_1, "", &[]), "date: 0001-01-01"),
        ("UTC", orc(&date, JULIAN_YEAR_1 + 2, "", &cpp), "date: 0001-01-01"),
        (
            "UTC",
            orc(&[number(1, 3), bytes(7, &months)].concat(), 14, "", &java),
            "interval year to month: 1 years 2 mons",
        ),
    ];
    for (zone, file, expected) in cases {
        assert_eq!(read_in(zone, "orc", &[file], &[]).await.expect("rows"), expected);
    }
}

fn text(value: &str) -> Vec<u8> {
    [&zigzag(value.len() as i64), value.as_bytes()].concat()
}

/// An Avro file of one column and one block.
fn avro(column: &str, metadata: &[(&str, &str)], count: i64, values: &[u8]) -> Vec<u8> {
    let schema = format!(r#"{{"type":"record","name":"r","fields":[{{"name":"v","type":{column}}}]}}"#);
    let pairs = [("avro.schema", schema.as_str())].into_iter().chain(metadata.iter().copied());
    let pairs: Vec<u8> = pairs.flat_map(|(key, value)| [text(key), text(value)].concat()).collect();
    let header = [b"Obj\x01", &zigzag(metadata.len() as i64 + 1)[..], &pairs, &[0], &[7; 16]].concat();
    [&header, &zigzag(count), &zigzag(values.len() as i64), values, &[7; 16]].concat()
}

#[tokio::test]
async fn avro_has_sparks_types_and_calendar() {
    let dates = r#"{"type":"array","items":{"type":"int","logicalType":"date"}}"#;
    let year_1 = [zigzag(1), zigzag(JULIAN_YEAR_1), zigzag(0)].concat();
    let legacy = [("org.apache.spark.version", "4.0.0"), ("org.apache.spark.legacyDateTime", "")];
    let millis = r#"{"type":"long","logicalType":"timestamp-millis"}"#;
    let months = r#"{"type":"int","spark.sql.catalyst.type":"interval year to month"}"#;
    let three = [zigzag(0), zigzag(1), zigzag(5), zigzag(2)].concat();
    let cases = [
        (avro(dates, &legacy, 1, &year_1), "array<date>: [0001-01-01]"),
        (avro(dates, &[], 1, &year_1), "array<date>: [0000-12-30]"),
        (avro(millis, &legacy, 1, &zigzag(JULIAN_YEAR_1 * 86_400_000)), "timestamp: 0001-01-01T00:00:00"),
        (avro(r#"{"type":"string","logicalType":"uuid"}"#, &[], 1, &text("0-A")), "string: 0-A"),
        (avro(months, &[], 1, &zigzag(14)), "interval year to month: 1 years 2 mons"),
        (
            avro(r#"["null","int","long"]"#, &[], 3, &[&three[..], &zigzag(1 << 40)].concat()),
            "bigint: 1099511627776 5 NULL",
        ),
        (
            avro(r#"["null","int","string"]"#, &[], 3, &[three, text("x")].concat()),
            "struct<member0:int,member1:string>: NULL {member0: 5, member1: NULL} {member0: NULL, member1: x}",
        ),
    ];
    for (file, expected) in cases {
        assert_eq!(rows("avro", &[file], &[]).await, expected);
    }
    let unmarked = [avro(dates, &[], 1, &year_1)];
    assert_eq!(
        rows("avro", &unmarked, &[("datetimeRebaseMode", "legacy")]).await,
        "array<date>: [0001-01-01]"
    );
    let refusal = read_in("UTC", "avro", &unmarked, &[("datetimeRebaseMode", "exception")]).await;
    assert!(refusal.is_err_and(|text| text.contains("0.avro") && text.contains("LEGACY")));
}

#[tokio::test]
async fn damaged_files_are_named_and_empty_ones_have_no_columns() {
    let good = avro(r#""int""#, &[], 2, &[2, 4]);
    let (too_few, too_many) = (avro(r#""int""#, &[], 1, &[2, 4, 6, 8]), avro(r#""int""#, &[], 3, &[2, 4]));
    for damaged in [too_few, too_many, good[..good.len() - 1].to_vec(), [&good[..], &[0; 18]].concat()] {
        let error = read_in("UTC", "avro", &[good.clone(), damaged], &[]).await.expect_err("an error");
        assert!(error.contains("1.avro: cannot be read as Avro"), "{error}");
    }
    for format in ["parquet", "orc", "avro"] {
        let error = read_in("UTC", format, &[Vec::new()], &[]).await.expect_err("an error");
        assert!(error.starts_with("UNABLE_TO_INFER_SCHEMA"), "{error}");
        let error = read_in("UTC", format, &[vec![1; 40]], &[]).await.expect_err("an error");
        assert!(error.starts_with("FAILED_READ_FILE") && error.contains(&format!("0.{format}")), "{error}");
    }
}

fn parquet(column: impl Array + 'static) -> Vec<u8> {
    let rows = RecordBatch::try_from_iter([("v", Arc::new(column) as ArrayRef)]).expect("rows");
    let mut writer = ArrowWriter::try_new(Vec::new(), rows.schema(), None).expect("a writer");
    writer.write(&rows).expect("a row group");
    writer.into_inner().expect("a file")
}

#[tokio::test]
async fn merge_schema_reaches_into_structs_lists_and_maps() {
    let fields = |names: &[&str]| {
        let field = |name| (name, Arc::new(Int32Array::from(vec![names.len() as i32])) as ArrayRef);
        StructArray::try_from(names.iter().copied().map(field).collect::<Vec<_>>()).expect("a struct")
    };
    let nested = |names: &[&str]| {
        let map = MapArray::new_from_strings(["k"].into_iter(), &fields(names), &[0, 1]).expect("a map");
        let item = Arc::new(arrow::datatypes::Field::new("item", map.data_type().clone(), true));
        ListArray::new(item, arrow::buffer::OffsetBuffer::from_lengths([1]), Arc::new(map), None)
    };
    let merge = [("mergeSchema", "true")];
    assert_eq!(
        rows("parquet", &[parquet(fields(&["a"])), parquet(fields(&["b", "A"]))], &merge).await,
        "struct<a:int,b:int>: {a: 1, b: NULL} {a: 2, b: 2}"
    );
    assert_eq!(
        rows("parquet", &[parquet(nested(&["a"])), parquet(nested(&["b", "c"]))], &merge).await,
        "array<map<string,struct<a:int,b:int,c:int>>>: [{k: {a: 1, b: NULL, c: NULL}}] [{k: {a: NULL, b: 2, c: 2}}]"
    );
}

#[tokio::test]
async fn parquets_own_types_count_and_not_arrows() {
    let embedding =
        FixedSizeListArray::from_iter_primitive::<Float32Type, _, _>([Some([Some(1.0), Some(2.0)])], 2);
    let decimal =
        Decimal256Array::from(vec![arrow::datatypes::i256::from(150)]).with_precision_and_scale(20, 2);
    let cases = [
        (parquet(embedding), "array<float>: [1.0, 2.0]"),
        (parquet(DurationNanosecondArray::from(vec![1500])), "bigint: 1500"),
        (parquet(Date64Array::from(vec![86_400_000])), "date: 1970-01-02"),
        (parquet(decimal.expect("a decimal")), "decimal(20,2): 1.50"),
    ];
    for (file, expected) in cases {
        assert_eq!(rows("parquet", &[file], &[]).await, expected);
    }
}

#[tokio::test]
async fn a_nan_with_a_sign_is_greater_than_all_numbers() {
    use datafusion::common::tree_node::{Transformed, TreeNode};
    use datafusion::functions::core::expr_ext::FieldAccessor;
    use datafusion::logical_expr::{LogicalPlanBuilder, col, lit};

    let values = || Float64Array::from(vec![1.0, -f64::NAN]);
    let nested = StructArray::try_from(vec![("x", Arc::new(values()) as ArrayRef)]).expect("a struct");
    let cases = [
        ("parquet", parquet(values()), col("v")),
        ("parquet", parquet(nested), col("v").field("x")),
        ("avro", avro(r#""double""#, &[], 2, values().values().inner()), col("v")),
    ];
    let (context, directory) = (read::context(), tempfile::tempdir().expect("a directory"));
    for (number, (format, file, value)) in cases.into_iter().enumerate() {
        let path = [format!("{}/{number}.{format}", directory.path().display())];
        std::fs::write(&path[0], file).expect("a file");
        let scan = read::read(&context, format, None, &Options::new(), &path).await.expect("a scan");
        let query = LogicalPlanBuilder::from(scan.plan).filter(value.clone().gt(lit(100.0)));
        let query = query.and_then(|rows| rows.project([value])?.build()).expect("a query");
        for is_selective in [false, true] {
            let plan = context.state().create_physical_plan(&query).await.expect("a plan");
            let plan = plan.transform_up(|node| {
                let scan = firesteel_parquet::selective(&node, Vec::new()).filter(|_| is_selective);
                Ok(scan.map_or(Transformed::no(node), Transformed::yes))
            });
            let batches = datafusion::physical_plan::collect(plan.expect("a plan").data, context.task_ctx());
            assert_eq!(read::rows(&batches.await.expect("rows")), [["NaN"]], "case {number}");
        }
    }
}
