//! Every form in which people have a table gives the rows of the plain file, or says why not.

use firesteel_text_formats::csv::{
    Column, Decimal, Inference, Kind, Layout, Options, Quotes, Rewriter, Type,
};
use firesteel_text_formats::{Encoding, Problem};

const PLAIN: &str = "id,town,day,amount\n1,Graz,2024-03-12,1250.50\n2,Łódź,2024-03-13,12.00\n3,\"Brno, CZ\",2024-04-01,7.25\n";

fn columns() -> Vec<Column> {
    let column = |name: &str, kind| Column { name: name.to_owned(), kind };
    vec![
        column("id", Kind::Integer),
        column("town", Kind::Text),
        column("day", Kind::Date),
        column("amount", Kind::Number),
    ]
}

/// The table's rows as one reads them, in pieces of `size` bytes.
fn rows_in_pieces(file: &[u8], options: &Options, size: usize) -> Result<String, Problem> {
    let columns = columns();
    let layout = Layout::of(file, true, options, Some(&columns))?;
    let mut text = Vec::new();
    let body = &file[layout.mark..];
    if layout.encoding == Encoding::UTF_8 {
        text.extend_from_slice(body);
    } else {
        let mut decoder = firesteel_text_formats::encoding::ToUtf8::new(layout.encoding);
        for piece in body.chunks(size) {
            decoder.push(piece, false, &mut text)?;
        }
        decoder.push(&[], true, &mut text)?;
    }
    let mut rewriter = Rewriter::new(&layout, &columns, |_| true, options).expect("a pattern");
    let mut out = Vec::new();
    for piece in text[layout.start..].chunks(size) {
        rewriter.push(piece, &mut out)?;
    }
    rewriter.finish(&mut out)?;
    Ok(String::from_utf8(out).expect("text"))
}

fn rows(file: impl AsRef<[u8]>, options: &Options) -> Result<String, Problem> {
    let whole = rows_in_pieces(file.as_ref(), options, usize::MAX);
    for size in [1, 7] {
        assert_eq!(rows_in_pieces(file.as_ref(), options, size), whole, "in pieces of {size}");
    }
    whole
}

#[track_caller]
fn same(file: impl AsRef<[u8]>) {
    let plain = PLAIN.split_once('\n').expect("a header").1;
    assert_eq!(rows(file, &Options::default()).as_deref(), Ok(plain));
}

fn utf16(text: &str, to_bytes: fn(u16) -> [u8; 2]) -> Vec<u8> {
    text.encode_utf16().flat_map(to_bytes).collect()
}

#[test]
fn encodings_are_found() {
    same(PLAIN);
    same(format!("\u{feff}{PLAIN}"));
    same(utf16(&format!("\u{feff}{PLAIN}"), u16::to_le_bytes));
    same(utf16(&format!("\u{feff}{PLAIN}"), u16::to_be_bytes));
    same(utf16(PLAIN, u16::to_le_bytes));
    same(utf16(PLAIN, u16::to_be_bytes));
}

#[test]
fn a_code_page_is_a_guess_unless_it_is_named() {
    let file = b"id,town,day,amount\n1,K\xf6ln,,\n";
    let layout = Layout::of(file, true, &Options::default(), Some(&columns())).expect("readable");
    assert_eq!(layout.encoding, Encoding::WINDOWS_1252);
    assert!(layout.notes[0].contains("read as windows-1252"), "{:?}", layout.notes);
    assert_eq!(rows(file, &Options::default()).as_deref(), Ok("1,Köln,,\n"));
    let options =
        Options { encoding: Some("iso-8859-2".to_owned().try_into().expect("known")), ..Default::default() };
    assert_eq!(rows(b"id,town,day,amount\n1,\xa3\xf3d\xbc,,\n", &options).as_deref(), Ok("1,Łódź,,\n"));
    // One foreign byte among letters in UTF-8 is damage.
    let damaged = [PLAIN.as_bytes(), b"4,K\xf6ln,,\n"].concat();
    assert!(matches!(rows(damaged, &Options::default()), Err(Problem::NotOfEncoding { line: 5, .. })));
}

#[test]
fn separators_are_found() {
    for separator in [";", "\t", "|"] {
        let file = PLAIN.replace("\"Brno, CZ\"", "Brno# CZ").replace(',', separator).replace('#', ",");
        same(&file);
        same(format!("sep={separator}\r\n{file}"));
    }
    same(format!("sep=,\n{PLAIN}"));
    same(PLAIN.replace("\"Brno, CZ\"", "\"Brno# CZ\"").replace(',', ", ").replace('#', ","));
}

#[test]
fn lines_that_are_no_rows_are_left_out() {
    same(PLAIN.replace('\n', "\r\n"));
    same(PLAIN.replace('\n', "\r"));
    same(PLAIN.trim_end());
    same(format!("{PLAIN}\n\n"));
    same(PLAIN.replace("\n2,", "\n\n   \n2,"));
    same(PLAIN.replace('\n', ",\n"));
    same(format!("Sales of spring\n\n{PLAIN}"));
    same(format!("Sales of spring,,,\n,,,\n{PLAIN}"));
    same(format!("# Exported: today\n# By: me\n{PLAIN}"));
    let titled = format!("Sales of spring,,,\n,,,\n{PLAIN}");
    let layout =
        Layout::of(titled.as_bytes(), true, &Options::default(), Some(&columns())).expect("readable");
    assert_eq!(layout.notes, ["what is above the header in line 3 is left out: 'Sales of spring'"]);
    let options = Options { skip_rows: Some(3), ..Default::default() };
    let plain = PLAIN.split_once('\n').expect("a header").1;
    assert_eq!(rows(format!("a,b,c,d\n1,2,3,4\n\n{PLAIN}"), &options).as_deref(), Ok(plain));
}

#[test]
fn columns_are_found_by_their_names() {
    same(
        "town,ID , amount,day\nGraz,1,1250.50,2024-03-12\nŁódź,2,12.00,2024-03-13\n\"Brno, CZ\",3,7.25,2024-04-01\n",
    );
    let file = "id,remark,town,day,amount\n1,late,Graz,,\n";
    assert_eq!(rows(file, &Options::default()).as_deref(), Ok("1,Graz,,\n"));
    assert_eq!(rows("town,id\nGraz,1\n", &Options::default()).as_deref(), Ok("1,Graz,,\n"));
    // Other names are the owner's own; the places count.
    assert_eq!(rows("a,b,c,d\n1,Graz,,\n", &Options::default()).as_deref(), Ok("1,Graz,,\n"));
    assert!(matches!(
        rows("a,b,c\n1,Graz,\n", &Options::default()),
        Err(Problem::Width { line: 1, found: 3, expected: 4 })
    ));
}

#[test]
fn rows_without_values_stay_unless_one_says_otherwise() {
    let file = format!("{PLAIN},,,\n,,,\n");
    let plain = PLAIN.split_once('\n').expect("a header").1;
    assert_eq!(rows(&file, &Options::default()), Ok(format!("{plain},,,\n,,,\n")));
    let layout = Layout::of(file.as_bytes(), true, &Options::default(), Some(&columns())).expect("readable");
    assert!(
        layout.is_plain && layout.notes[0].starts_with("line 5 has separators and no value"),
        "{layout:?}"
    );
    let options = Options { skip_empty_rows: true, ..Default::default() };
    assert_eq!(rows(&file, &options).as_deref(), Ok(plain));
}

#[test]
fn numbers_and_dates_as_people_write_them() {
    same(PLAIN.replace("1250.50", "\"1,250.50\""));
    same(PLAIN.replace("1250.50", "1\u{a0}250.50"));
    same(PLAIN.replace("1250.50", "１２５０.５０"));
    same(PLAIN.replace("1250.50", " 1250.50 "));
    same(PLAIN.replace("2024-04-01", "2024/04/01"));
    same(PLAIN.replace("2024-04-01", "1 Apr 2024"));
    same(PLAIN.replace("2024-04-01", "01.04.2024"));
    assert_eq!(rows("id,town,day,amount\n1,NA,NA,N/A\n", &Options::default()).as_deref(), Ok("1,NA,,\n"));
    let options = Options { decimal: Some(Decimal::Comma), ..Default::default() };
    let file = "id;town;day;amount\n1.000;a;;1.250,50\n2;b;;1,250\n";
    assert_eq!(rows(file, &options).as_deref(), Ok("1000,a,,1250.50\n2,b,,1.250\n"));
    let options = Options { date_format: Some("%m/%d/%Y".to_owned()), ..Default::default() };
    assert_eq!(rows("id,town,day,amount\n1,a,03/12/2024,\n", &options).as_deref(), Ok("1,a,2024-03-12,\n"));
}

#[test]
fn what_can_be_two_things_is_refused_by_name() {
    let refused = |file: &str| rows(file, &Options::default()).expect_err("unclear").to_string();
    let comma = refused("id;town;day;amount\n1;a;;1,250\n");
    assert!(comma.contains("amount is '1,250'") && comma.contains("('format.decimal' ',')"), "{comma}");
    let date = refused("id,town,day,amount\n1,a,03/12/2024,\n");
    assert!(date.contains("day is '03/12/2024'") && date.contains("format.date_format"), "{date}");
    let text = refused("id,town,day,amount\nTotal,,,12\n");
    assert!(text.contains("id is 'Total', which is not a whole number"), "{text}");
    assert!(refused("id,town,day,amount\n1,a,,7\n2,b\n").starts_with("2 values in a row, but 4 columns"));
}

#[test]
fn the_parser_gets_plain_files_as_they_are() {
    let is_plain = |file: &str, options: &Options| {
        Layout::of(file.as_bytes(), true, options, Some(&columns())).expect("readable").is_plain
    };
    assert!(is_plain(PLAIN, &Options::default()));
    assert!(is_plain(&PLAIN.replace('\n', "\r\n"), &Options::default()));
    assert!(is_plain(&format!("sep=,\n{PLAIN}"), &Options::default()), "only its beginning differs");
    assert!(!is_plain(&PLAIN.replace("1250.50", "NA"), &Options::default()));
    assert!(!is_plain(PLAIN, &Options { decimal: Some(Decimal::Point), ..Default::default() }));
}

fn inferred(file: &str) -> (Vec<(String, Type)>, Option<Decimal>, Vec<String>) {
    let options = Options::default();
    let layout = Layout::of(file.as_bytes(), true, &options, None).expect("readable");
    let mut inference = Inference::new(&options).expect("no pattern");
    inference.add("f.csv", file.as_bytes(), true, &layout, 1000).expect("readable");
    let findings = inference.finish();
    (findings.columns, findings.decimal, findings.notes)
}

#[track_caller]
fn types(file: &str, expected: &[Type]) -> Vec<String> {
    let (columns, _, notes) = inferred(file);
    assert_eq!(columns.iter().map(|(_, kind)| *kind).collect::<Vec<_>>(), expected, "{notes:?}");
    notes
}

#[test]
fn types_are_those_of_the_plain_file() {
    use Type::{Boolean, Date, Float, Integer, Null, Text, Timestamp};
    let plain = [Integer, Text, Date, Float];
    assert!(types(PLAIN, &plain).is_empty());
    types(&PLAIN.replace("1250.50", "\"1,250.50\""), &plain);
    let commas = "id;town;day;amount\n1;Graz;2024-03-12;1.250,50\n2.000;Graz;2024-03-13;12,00\n";
    types(commas, &plain);
    assert_eq!(inferred(commas).1, Some(Decimal::Comma));
    let notes = types(&PLAIN.replace("12.00", "n/a"), &plain);
    assert_eq!(notes, ["f.csv: 'n/a' in amount is read as NULL, as in line 3"]);
    types(
        "a,b,c,d,e\ntrue,,2024-01-01T10:00:00,2024-01-01 10:00:00.123456Z,1e3\n",
        &[Boolean, Null, Timestamp(0), Timestamp(6), Float],
    );
    types("a,b\n1,99999999999999999999\n2,3\n", &[Integer, Text]);
    types("a,b\nNA,x\n", &[Text, Text]);
}

#[test]
fn a_column_that_is_text_has_a_reason() {
    use Type::{Date, Float, Integer, Text};
    let one = |file: &str, expected: &[Type], part: &str| {
        let notes = types(file, expected);
        assert!(notes.iter().any(|note| note.contains(part)), "{part} in {notes:?}");
    };
    one(
        &format!("{PLAIN}Total,,,1269.75\n"),
        &[Text, Text, Date, Float],
        "id is text because of line 5: 'Total'",
    );
    one(
        "a,b\n1,$12\n2,$13.5\n",
        &[Integer, Text],
        "b is text because of line 2: '$12'; for numbers: CAST(replace(b, '$', '')",
    );
    one("a;b\n1;1,250\n2;2,500\n", &[Integer, Text], "('format.decimal' ',')");
    one("a,b\n1,31/01/2024\n2,02/03/2024\n", &[Integer, Text], "('format.date_format' '%d/%m/%Y')");
    one("a,b\n01234,x\n2,y\n", &[Integer, Text], "'01234' in line 2 loses its zeros");
    // Names of things are nothing to wonder about.
    assert!(types("a,b\nA12,x\n13,y\nB7,z\n", &[Text, Text]).is_empty());
}

#[test]
fn an_end_inside_of_quotes_is_seen_wherever_the_text_is_cut() {
    let quotes = |text: &str, size: usize| {
        let mut quotes = Quotes::new(&Options::default(), b',', Some(1));
        text.as_bytes().chunks(size).for_each(|piece| quotes.push(piece));
        quotes.are_open().then(|| quotes.opened()).flatten()
    };
    for size in [1, 2, 3, 1000] {
        assert_eq!(quotes("a,\"b\nc\",d\n", size), None);
        assert_eq!(quotes("a,b\nc,\"d\n\n", size), Some(2));
        assert_eq!(quotes("a,\"b\"\"\nc\",d\n", size), None);
        assert_eq!(quotes("a,\"b\"\",\nc", size), Some(1));
        assert_eq!(quotes("a,5\" pipe,\"x\"\n", size), None, "a quote within a value is a letter");
    }
}

#[test]
fn line_breaks_in_quotes_keep_a_file_whole() {
    let file = PLAIN.replace("Graz", "\"Graz\nAustria\"");
    let layout = Layout::of(file.as_bytes(), true, &Options::default(), Some(&columns())).expect("readable");
    assert!(layout.has_line_breaks && layout.is_plain);
    assert!(
        !Layout::of(PLAIN.as_bytes(), true, &Options::default(), Some(&columns()))
            .expect("readable")
            .has_line_breaks
    );
}

#[test]
fn labels_that_look_alike_are_told() {
    let told = |other: &str| {
        let towns =
            ["Graz", "Brno", "Graz", "Brno", other, "Brno"].map(|town| format!("1,{town}\n")).concat();
        inferred(&format!("n,town\n{towns}")).2
    };
    for other in [" Graz ", "GRAZ", "Graz.", "Ｇraz"] {
        assert_eq!(
            told(other),
            [format!("f.csv: town has 'Graz' in line 2 and '{other}' in line 6, which are two values")]
        );
    }
    assert!(told("Graz").is_empty() && told("Cork").is_empty());
    assert!(inferred("n,name\n1,Ana\n2,ana\n3,Eva\n").2.is_empty(), "names are no labels");
    // As macOS has them in names of files.
    let accents = "f.csv: town has accents that are characters of their own, as 'Zu\u{308}rich' in line 6: it does not equal what keyboards type";
    assert_eq!(told("Zu\u{308}rich"), [accents]);
    assert_eq!(told("Zürich"), [""; 0]);
}
