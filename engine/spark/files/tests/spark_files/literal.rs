//! `FROM 'file'`: a file as people save it gives the clean file's rows, or an error that names the cause.

use crate::read::{context, rows, run, with_files};
use firesteel_spark_files::{Files, literal};
use firesteel_spark_tree::Options;
use std::sync::Mutex;

/// The columns, then a line for each row, then the notices. Or the error.
async fn read_files(contents: &[(&str, &[u8])], options: &[(&str, &str)]) -> String {
    let (context, directory) = (context(), tempfile::tempdir().unwrap());
    for (name, content) in contents {
        let path = directory.path().join(name);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, content).unwrap();
    }
    let format = literal::format_of(contents[0].0).unwrap();
    let options: Options =
        options.iter().map(|(name, value)| (name.to_lowercase(), (*value).to_owned())).collect();

    let notices = Mutex::new(Vec::new());
    let notify = |notice: String| notices.lock().unwrap().push(format!("notice: {notice}"));
    let scan = with_files(&context, async |files| {
        let (options, paths) = (literal::marked(format, options), [directory.path().display().to_string()]);
        Files { notify: &notify, ..files }.read(Some(format), None, &options, &paths).await
    });
    let scan = match scan.await {
        Ok(scan) => scan,
        Err(error) => return format!("error: {}", error.message),
    };

    let columns = scan.schema.iter().map(|field| format!("{} {}", field.name, field.data_type.sql()));
    let mut lines = vec![Vec::from_iter(columns).join(", ")];
    lines.extend(rows(&run(&context, scan.plan).await.unwrap()).iter().map(|row| row.join("|")));
    lines[1..].sort();
    lines.extend(notices.into_inner().unwrap());
    lines.join("\n")
}

async fn read_csv(text: &str, options: &[(&str, &str)]) -> String {
    read_files(&[("t.csv", text.as_bytes())], options).await
}

#[track_caller]
fn assert_refused(answer: &str, cause: &str) {
    assert!(answer.starts_with("error: ") && answer.contains(cause), "{cause}: {answer}");
}

#[tokio::test]
async fn saved_files_give_the_clean_rows() {
    let clean = "shop STRING, day DATE, amount DOUBLE\nGraz|2026-01-15|1250.5\nWien|2026-02-03|-7.25";
    let rows = "Graz,2026-01-15,1250.5\nWien,2026-02-03,-7.25";
    for text in [
        format!("shop,day,amount\n{rows}"),
        format!("\u{feff}shop,day,amount\r\n{rows}\r\n\r\n,,\r\n"),
        format!("shop,day,amount\n{rows}").replace('\n', "\r"),
        format!("shop,day,amount\n{rows}").replace(',', "\t"),
        format!("shop,day,amount\n{rows}").replace(',', " | "),
        format!("shop,day,amount,\n{rows},").replace("5\nW", "5,\nW"),
        "sep=;\nshop;day;amount\nGraz;15.01.2026;1.250,50\nWien;3.2.2026;-7,25".to_owned(),
        "shop;day;amount\nGraz;15/01/2026;1\u{a0}250,5\nWien;03/02/2026;\u{2212}7,25".to_owned(),
        "\"shop\",\"day\",\"amount\"\n\"Graz\",\"Jan 15, 2026\",\"1,250.50\"\nWien,\"February 3, 2026\",-7.25".to_owned(),
        "shop,day,amount\nGraz,1/15/2026,1.2505E+03\nWien,2/3/2026,-7.25".to_owned(),
    ] {
        assert_eq!(read_csv(&text, &[]).await, clean, "{text:?}");
    }

    let titled = read_csv(&format!("Sales,,\nExported\n\nshop,day,amount\n{rows}"), &[]).await;
    assert_eq!(titled, format!("{clean}\nnotice: t.csv: the title above the header is left out: 'Sales'"));
    let utf16 =
        Vec::from_iter(format!("\u{feff}shop,day,amount\n{rows}").encode_utf16().flat_map(u16::to_le_bytes));
    assert_eq!(read_files(&[("t.CSV", &utf16)], &[]).await, clean);
}

#[tokio::test]
async fn a_column_has_a_type_only_if_its_values_come_back() {
    for (values, expected) in [
        ("1 NA -20", "INT -20 1 NULL"),
        ("1 3000000000", "BIGINT 1 3000000000"),
        ("18446744073709551615 1", "DECIMAL(20,0) 1 18446744073709551615"),
        ("9007199254740993 0.5", "DECIMAL(17,1) 0.5 9007199254740993.0"),
        ("0 12.50 3.75", "DOUBLE 0.0 12.5 3.75"),
        ("0.30000000000000004 1e-05 NaN -inf", "DOUBLE -inf 0.00001 0.30000000000000004 NaN"),
        ("TRUE false", "BOOLEAN false true"),
        ("01234 1234", "STRING 01234 1234"),
        ("+4930123456 NA", "STRING +4930123456 NA"),
        ("12E3 1200E1", "STRING 1200E1 12E3"),
        ("1.10 1.1", "STRING 1.1 1.10"),
        ("192.168.100.200", "STRING 192.168.100.200"),
        ("2026-03-08T02:30 2026-03-09", "TIMESTAMP_NTZ 2026-03-08T02:30:00 2026-03-09T00:00:00"),
        ("2026-01-01T23:30:00-05:00", "TIMESTAMP 2026-01-02T04:30:00"),
        ("2026-01-01T23:30Z 2026-01-01T23:30", "STRING 2026-01-01T23:30 2026-01-01T23:30Z"),
        ("2026-01-01T23:30:00.123456789", "STRING 2026-01-01T23:30:00.123456789"),
        ("2026-02-30 01/02/03", "STRING 01/02/03 2026-02-30"),
    ] {
        let answer = read_csv(&format!("v\n{}", values.replace(' ', "\n")), &[]).await;
        let lines = Vec::from_iter(answer.lines().filter(|line| !line.starts_with("notice")));
        assert_eq!(lines.join(" "), format!("v {expected}"), "{values}");
    }
}

#[tokio::test]
async fn a_late_record_counts_as_much_as_the_first() {
    let start = format!("id,note\n{}", "1,plain\n".repeat(40_000));
    for (last, expected) in [
        ("007,x", "id STRING, note STRING\n007|x\n"),
        ("0,\"two\nlines\"\r\n", "id INT, note STRING\n0|two\nlines\n"),
        ("0,\"a \"\"b\"\", c\"", "id INT, note STRING\n0|a \"b\", c\n"),
        ("0,\"a \\\"b\\\", c\"", "id INT, note STRING\n0|a \"b\", c\n"),
        ("0,\"C:\\dir\\\"", "id INT, note STRING\n0|C:\\dir\\\n"),
        ("0,5\" disk", "id INT, note STRING\n0|5\" disk\n"),
    ] {
        let answer = read_csv(&format!("{start}{last}"), &[]).await;
        assert!(answer.starts_with(expected), "{last}: {}", &answer[..200]);
        assert_eq!(answer.matches("1|plain").count(), 40_000);
    }
    assert!(
        read_csv(&format!("{start}n.a.,x"), &[])
            .await
            .ends_with("id is read as text, because of the value 'n.a.'")
    );
}

#[tokio::test]
async fn an_ambiguous_file_is_refused_until_its_option_decides() {
    for (text, option, expected) in [
        ("shop;amount\na;1.250\nb;12.000", ("decimal", ","), "shop STRING, amount INT\na|1250\nb|12000"),
        ("shop,amount\na,\"1,250\"", ("decimal", "."), "shop STRING, amount INT\na|1250"),
        ("v;n\n2.1;1.250", ("decimal", "."), "v DOUBLE, n DOUBLE\n2.1|1.25"),
        ("v;n\n2.1;1,250", ("decimal", "."), "v DOUBLE, n INT\n2.1|1250"),
        (
            "sizes,kg\n\"38,39\",1.250",
            ("decimal", "."),
            "sizes STRING, kg DOUBLE\n38,39|1.25\nnotice: t.csv: sizes is read as text, because of the value '38,39'",
        ),
        ("1,150\n2,50", ("header", "false"), "_c0 INT, _c1 INT\n1|150\n2|50"),
        ("shop,2026\na,1", ("header", "true"), "shop STRING, 2026 INT\na|1"),
        (
            "n\nEUR\n1\n2",
            ("header", "true"),
            "n STRING\n1\n2\nEUR\nnotice: t.csv: n is read as text, because of the value 'EUR'",
        ),
        ("day\n01/02/2026", ("dateFormat", "d/M/yyyy"), "day DATE\n2026-02-01"),
        ("a,b;c\nx,y;z", ("sep", ";"), "a,b STRING, c STRING\nx,y|z"),
        ("amount\n1,50\n2,75", ("sep", ";"), "amount DOUBLE\n1.5\n2.75"),
        ("shop,n\na,1\nb,2\nTotal,3", ("totals", "skip"), "shop STRING, n INT\na|1\nb|2"),
        ("a,b\n1,\"x\n2,y", ("quote", ""), "a INT, b STRING\n1|\"x\n2|y"),
    ] {
        assert_refused(&read_csv(text, &[]).await, &format!("({} ", option.0));
        assert_eq!(read_csv(text, &[option]).await, expected);
    }

    let cyrillic: [(&str, &[u8]); 1] = [("t.csv", b"city\n\xcc\xee\xf1\xea\xe2\xe0")];
    assert_refused(&read_files(&cyrillic, &[]).await, "(encoding ");
    assert_eq!(read_files(&cyrillic, &[("encoding", "windows-1251")]).await, "city STRING\nМосква");
    assert_refused(&read_csv("a,b,c\n1,2,3\n4,5", &[]).await, "'4,5' has 2 values");
    assert_refused(&read_csv("\n", &[]).await, "is empty");
}

#[tokio::test]
async fn no_file_of_a_directory_is_left_out_or_misread() {
    let first = ("a.csv", &b"id,net\n1,100\n2,200"[..]);
    let both = "id INT, net INT\n1|100\n2|200\n3|7";
    assert_eq!(read_files(&[first, ("b.csv", b"May\nid,net\n3,7"), ("c.csv", b"")], &[]).await, both);
    assert_refused(&read_files(&[first, ("b.csv", b"net,id\n7,3")], &[]).await, "b.csv: the record 'net,id'");

    let nested = [first, ("2026/b.csv", b"id,net\n3,7")];
    assert_refused(&read_files(&nested, &[]).await, "2026/b.csv is in a directory that is no partition");
    assert_eq!(read_files(&nested, &[("recursiveFileLookup", "true")]).await, both);

    let names = |names: &[&str]| Vec::from_iter(names.iter().map(|name| format!("t/{name}")));
    assert_eq!(literal::common_format("t/", &names(&["a.csv.gz", "b.TSV"])).unwrap(), "csv");
    assert!(
        literal::common_format("t/", &names(&["a.csv", "b.json"])).unwrap_err().message.contains("b.json")
    );
}

#[tokio::test]
async fn json_loses_neither_records_nor_digits() {
    let read = async |text: &str| read_files(&[("t.json", text.as_bytes())], &[]).await;
    for text in [
        "{\"n\": 1}\n{\"n\": 2}\n",
        "{\"n\": 1} {\"n\": 2}",
        "[{\"n\": 1}, {\"n\": 2}]",
        "\u{feff}[\r\n  {\"n\": 1},\r\n  {\"n\": 2}\r\n]\r\n",
        "{\n  \"n\": 1\n}\n{\n  \"n\": 2\n}\n",
    ] {
        assert_eq!(read(text).await, "n BIGINT\n1\n2", "{text}");
    }

    for (values, expected) in [
        (
            "18446744073709551615 18446744073709551614",
            "DECIMAL(20,0) 18446744073709551614 18446744073709551615",
        ),
        ("1 9007199254740993", "BIGINT 1 9007199254740993"),
        ("0.5 9007199254740993", "STRING 0.5 9007199254740993"),
        ("0.5 0.12345678901234567891", "STRING 0.12345678901234567891 0.5"),
        ("0.30000000000000004 NaN", "DOUBLE 0.30000000000000004 NaN"),
    ] {
        let text = String::from_iter(values.split(' ').map(|value| format!("{{\"n\": {value}}}\n")));
        assert_eq!(read(&text).await.replace('\n', " "), format!("n {expected}"));
    }

    assert_refused(&read("{\"n\": 1}\n{\"n\": 2,}").await, "'{\"n\": 2,}' is no valid JSON");
    assert_refused(&read("{\"n\": 1} and more").await, "'and more' is no valid JSON");
    assert_refused(&read_files(&[("t.json", b"{\"s\": \"caf\xe9\"}")], &[]).await, "(encoding ");
}

#[tokio::test]
async fn prices_that_look_like_versions_are_numbers_with_a_given_mark() {
    let text = "price\n9.90\n12.5";
    assert!(read_csv(text, &[]).await.ends_with("WITH (decimal '.') reads numbers"));
    assert_eq!(read_csv(text, &[("decimal", ".")]).await, "price DOUBLE\n12.5\n9.9");
}

#[tokio::test]
async fn a_partition_is_a_number_only_if_its_values_come_back() {
    let files = ["zip=01234/v=1.10/n=1/a.csv", "zip=1234/v=1.1/n=20/a.csv"].map(|name| (name, &b"id\n7"[..]));
    let expected = "id INT, zip STRING, v STRING, n INT\n7|01234|1.10|1\n7|1234|1.1|20";
    assert_eq!(read_files(&files, &[]).await, expected);
}

#[tokio::test]
async fn only_an_option_says_whether_a_tasks_file_of_texts_has_a_header() {
    let file = [("part-00000-7489b336-b305-4244-840f-f40d44a2df02-c000.csv", &b"north,x\nsouth,y"[..])];
    assert_refused(&read_files(&file, &[]).await, "(header false)");
    assert_eq!(read_files(&file, &[("header", "false")]).await, "_c0 STRING, _c1 STRING\nnorth|x\nsouth|y");
}

#[tokio::test]
async fn a_file_is_surveyed_again_only_when_it_has_changed() {
    let (context, directory) = (context(), tempfile::tempdir().unwrap());
    let (path, surveys) = (directory.path().join("t.csv"), Mutex::new(0));
    let look = async || {
        let scan = with_files(&context, async |files| {
            let run = |plan| {
                *surveys.lock().unwrap() += 1;
                (files.run)(plan)
            };
            let (options, paths) = (literal::marked("csv", Options::new()), [path.display().to_string()]);
            Files { run: &run, ..files }.read(Some("csv"), None, &options, &paths).await
        });
        let data_type = scan.await.unwrap().schema[0].data_type.sql();
        format!("{data_type} after {}", surveys.lock().unwrap())
    };

    std::fs::write(&path, "n\n1").unwrap();
    assert_eq!([look().await, look().await], ["INT after 1", "INT after 1"]);
    std::fs::write(&path, "n\n1.5").unwrap();
    assert_eq!(look().await, "DOUBLE after 2");
}
