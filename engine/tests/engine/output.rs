use arrow::array::{ArrayRef, Float64Array, Int64Array, ListArray, RecordBatch, StringArray, StructArray};
use arrow::datatypes::{DataType, Field, Int64Type, Schema};
use firesteel_common::OutputFormat;
use firesteel_engine::driver::output::{OutputError, ResultWriter};
use firesteel_engine::spark::one_process;
use firesteel_spark_session::Batches;
use std::io::{self, Write};
use std::sync::Arc;

fn batch(numbers: Vec<Option<i64>>, texts: Vec<&str>) -> RecordBatch {
    let schema =
        Schema::new(vec![Field::new("n", DataType::Int64, true), Field::new("text", DataType::Utf8, false)]);
    RecordBatch::try_new(
        Arc::new(schema),
        vec![Arc::new(Int64Array::from(numbers)), Arc::new(StringArray::from(texts))],
    )
    .unwrap()
}

fn written(format: OutputFormat, batches: &[RecordBatch]) -> String {
    let mut out = Vec::new();
    let mut writer = ResultWriter::new(&mut out, format);
    let mut result = writer.begin(batch(vec![], vec![]).schema()).unwrap();
    for b in batches {
        writer.write(&mut result, b).unwrap();
    }
    writer.end(result).unwrap();
    String::from_utf8(out).unwrap()
}

#[test]
fn tables_align_and_count() {
    let text = written(OutputFormat::Table, &[batch(vec![Some(1), None], vec!["a", "żółć\u{1b}[31m"])]);
    assert_eq!(
        text,
        "+------+-----------+\n| n    | text      |\n+------+-----------+\n|    1 | a         |\n| NULL | żółć\u{fffd}[31m |\n+------+-----------+\n(2 rows)\n"
    );
}

#[test]
fn csv_and_json_are_the_data_alone() {
    let batches = [batch(vec![Some(1)], vec!["a,\"b\""]), batch(vec![None], vec!["c"])];
    assert_eq!(written(OutputFormat::Csv, &batches), "n,text\n1,\"a,\"\"b\"\"\"\n,c\n");
    assert_eq!(
        written(OutputFormat::Json, &batches),
        "{\"n\":1,\"text\":\"a,\\\"b\\\"\"}\n{\"n\":null,\"text\":\"c\"}\n"
    );
}

fn of(columns: Vec<(&str, ArrayRef)>) -> RecordBatch {
    let fields = columns.iter().map(|(name, values)| Field::new(*name, values.data_type().clone(), true));
    let schema = Schema::new(fields.collect::<Vec<_>>());
    RecordBatch::try_new(Arc::new(schema), columns.into_iter().map(|(_, values)| values).collect()).unwrap()
}

fn shown(format: OutputFormat, batch: &RecordBatch) -> String {
    let mut out = Vec::new();
    let mut writer = ResultWriter::new(&mut out, format);
    let mut result = writer.begin(batch.schema()).unwrap();
    writer.write(&mut result, batch).unwrap();
    writer.end(result).unwrap();
    String::from_utf8(out).unwrap()
}

/// Programs see only the last of two keys of one name.
#[test]
fn json_has_a_key_for_each_column() {
    let n = |n: i64| Arc::new(Int64Array::from(vec![n])) as ArrayRef;
    let same = of(vec![("a", n(1)), ("a", n(2)), ("a_1", n(3)), ("b", n(4)), ("a", n(5)), ("A", n(6))]);
    let text = shown(OutputFormat::Json, &same);
    assert_eq!(text, "{\"a\":1,\"a_2\":2,\"a_1\":3,\"b\":4,\"a_3\":5,\"A\":6}\n");
    let twice = [Field::new("x", DataType::Int64, true), Field::new("x", DataType::Int64, true)];
    let inside = StructArray::new(twice.to_vec().into(), vec![n(1), n(2)], None);
    assert_eq!(
        shown(OutputFormat::Json, &of(vec![("s", Arc::new(inside))])),
        "{\"s\":{\"x\":1,\"x_1\":2}}\n"
    );
}

#[test]
fn json_keeps_the_numbers_that_it_has_no_signs_for() {
    let odd = [Some(f64::NAN), Some(f64::INFINITY), Some(f64::NEG_INFINITY), None, Some(0.5)];
    let text = shown(OutputFormat::Json, &of(vec![("x", Arc::new(Float64Array::from(odd.to_vec())))]));
    let values = ["\"NaN\"", "\"Infinity\"", "\"-Infinity\"", "null", "0.5"];
    assert_eq!(text, values.map(|value| format!("{{\"x\":{value}}}\n")).concat());
}

#[test]
fn csv_tells_null_from_empty_text_and_keeps_line_breaks() {
    let texts = vec![Some(""), None, Some("a\r\nb"), Some(" x "), Some("007"), Some("=1+1")];
    let column = Arc::new(StringArray::from(texts.clone())) as ArrayRef;
    let text = shown(OutputFormat::Csv, &of(vec![("a", column.clone()), ("b,\"", column.clone())]));
    let rows = ["a,\"b,\"\"\"", "\"\",\"\"", ",", "\"a\r\nb\",\"a\r\nb\"", " x , x ", "007,007", "=1+1,=1+1"];
    assert_eq!(text, rows.map(|row| format!("{row}\n")).concat());
    assert!(shown(OutputFormat::Csv, &of(vec![("a", column)])).starts_with("a\n\"\"\n\n"));
}

#[test]
fn csv_has_lists_as_json() {
    let lists = ListArray::from_iter_primitive::<Int64Type, _, _>([Some(vec![Some(1), None]), None]);
    let two = of(vec![("l", Arc::new(lists)), ("n", Arc::new(Int64Array::from(vec![1, 2])))]);
    assert_eq!(shown(OutputFormat::Csv, &two), "l,n\n\"[1,null]\",1\n,2\n");
}

#[test]
fn names_of_columns_cannot_drive_a_terminal() {
    let odd = of(vec![("a\u{1b}[31m\nb", Arc::new(StringArray::from(vec!["x\r\ny"])))]);
    let text = shown(OutputFormat::Table, &odd);
    assert_eq!(
        text,
        "+--------+\n| a\u{fffd}[31m |\n| b      |\n+--------+\n| x      |\n| y      |\n+--------+\n(1 row)\n"
    );
}

#[test]
fn an_empty_result_still_has_its_header() {
    assert_eq!(written(OutputFormat::Csv, &[]), "n,text\n");
    assert!(written(OutputFormat::Table, &[]).ends_with("(0 rows)\n"));
    assert_eq!(written(OutputFormat::Json, &[]), "");
}

/// The reader of a pipe that is gone.
struct Closed;

impl Write for Closed {
    fn write(&mut self, _: &[u8]) -> io::Result<usize> {
        Err(io::ErrorKind::BrokenPipe.into())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[test]
fn a_reader_that_went_away_is_known_as_such_in_every_format() {
    for format in [OutputFormat::Csv, OutputFormat::Json, OutputFormat::Table] {
        let mut writer = ResultWriter::new(Closed, format);
        let rows = batch(vec![Some(1)], vec!["a"]);
        let mut result = writer.begin(rows.schema()).unwrap();
        let written = writer.write(&mut result, &rows).and_then(|()| writer.end(result).map(drop));
        assert!(written.as_ref().is_err_and(OutputError::is_closed), "{format:?}: {written:?}");
    }
}

/// The spellings are those of Spark 4.3's `CAST(… AS STRING)` and `to_json`.
#[tokio::test(flavor = "multi_thread")]
async fn variants_intervals_and_maps_are_printed_as_their_values() {
    let query = r#"SELECT parse_json('{"a":1}') AS v, parse_json('"x"') AS s, CAST(NULL AS VARIANT) AS none,
        DATE '2020-01-04' - DATE '2020-01-01' AS d, array(INTERVAL '1-2' YEAR TO MONTH) AS a,
        map(1, 'one', 2, NULL) AS m, map('k', array(parse_json('[true]'), NULL)) AS deep,
        named_struct('v', parse_json('2.5'), 'keys', map(array('a'), 1)) AS o"#;
    let printed = async |format| {
        let (sender, receiver) = std::sync::mpsc::channel();
        let print = move |schema, batches: Batches<'_>| {
            let mut writer = ResultWriter::new(Vec::new(), format);
            let mut result = writer.begin(schema).unwrap();
            batches.for_each(|batch| writer.write(&mut result, &batch.unwrap()).unwrap());
            writer.end(result).unwrap();
            sender.send(String::from_utf8(writer.into_inner()).unwrap()).unwrap();
            Ok(())
        };
        one_process::session(Default::default(), 1).run_printable(query.to_owned(), print).await.unwrap();
        receiver.recv().unwrap()
    };

    assert_eq!(
        printed(OutputFormat::Json).await.trim_end(),
        concat!(
            r#"{"v":{"a":1},"s":"x","none":null,"d":"INTERVAL '3' DAY","a":["INTERVAL '1-2' YEAR TO MONTH"],"#,
            r#""m":{"1":"one","2":null},"deep":{"k":[[true],null]},"o":{"v":2.5,"keys":{"[\"a\"]":1}}}"#
        )
    );
    let csv = printed(OutputFormat::Csv).await;
    assert!(csv.contains(r#""{""a"":1}","""x""",,INTERVAL '3' DAY,"#), "{csv}");
    let table = printed(OutputFormat::Table).await;
    assert!(table.contains(r#"| {"a":1} | "x" | NULL | INTERVAL '3' DAY |"#), "{table}");
}
