//! Objects one after another, or in an array.

use firesteel_text_formats::json::{Layout, Options, Texts, Values, why_not_json};

fn objects(text: &str, size: usize) -> Result<String, String> {
    let (mut values, mut out) = (Values::default(), Vec::new());
    for piece in text.as_bytes().chunks(size) {
        let mut piece = piece.to_vec();
        values.push(&mut piece).map_err(|e| format!("{}: {e}", e.line().unwrap_or(0)))?;
        out.append(&mut piece);
    }
    values.finish().map_err(|e| format!("{}: {e}", e.line().unwrap_or(0)))?;
    Ok(String::from_utf8(out).expect("text"))
}

#[test]
fn an_array_becomes_objects_in_the_same_places() {
    let array = "[\n {\"a\": [1, 2]},\n {\"a\": \"],\\\"[{\"} ]\n";
    for size in [1, 5, 1000] {
        assert_eq!(objects(array, size).as_deref(), Ok(" \n {\"a\": [1, 2]} \n {\"a\": \"],\\\"[{\"}  \n"));
        assert_eq!(objects("{\"a\":\n1}\n{}", size).as_deref(), Ok("{\"a\":\n1}\n{}"));
        assert_eq!(objects("[]", size).as_deref(), Ok("  "));
    }
}

#[test]
fn what_is_no_table_is_named() {
    let refused = |text: &str, part: &str| {
        let error = objects(text, 1000).expect_err("refused");
        assert!(error.contains(part), "{error}");
    };
    refused("[{\"a\": 1},\n]", "2: there is a comma behind the last object");
    refused("// exported\n{\"a\": 1}", "1: there is a comment");
    refused("```json\n{\"a\": 1}", "1: there is a line of Markdown");
    refused("{\"a\": 1},\n{\"a\": 2}", "1: there is a comma between objects that are in no array");
    refused("[1, 2]", "'{' is expected, not '1'");
    refused("[{\"a\": 1},\n{\"a\"", "2: the file ends in the middle");
}

#[test]
fn the_beginning_says_whether_lines_are_objects() {
    let layout = |text: &str| Layout::of(text.as_bytes(), &Options::default());
    assert!(layout("{\"a\": 1}\n{\"a\": 2}\n").has_object_lines);
    assert!(layout("{\"a\": 1}\n{\"a\": ").has_object_lines, "the last line may go on");
    assert!(!layout("{\n\"a\": 1}\n{\"a\": 2}\n").has_object_lines);
    assert!(layout(" [{\"a\": 1}]").is_array);
    assert!(layout("\u{feff}[").is_array);
}

#[test]
fn words_of_other_languages_are_named() {
    let why =
        |text: &str, word: &str| why_not_json(text.as_bytes(), text.find(word).expect("it is there") + 1);
    for (text, word, hint) in [
        ("{\"a\": NaN}", "NaN", "write null"),
        ("{\"a\": -Infinity}", "-Infinity", "write null"),
        ("{\"a\": True}", "True", "write true"),
        ("{'a': 1}", "'a'", "double quotes"),
    ] {
        assert!(why(text, word).is_some_and(|why| why.contains(hint)), "{text}");
    }
    assert_eq!(why("{\"a\": @}", "@"), None);
    assert_eq!(why_not_json(b"{", 5), None);
}

#[test]
fn texts_that_may_be_meant_as_numbers_are_told() {
    let mut texts = Texts::default();
    for (line, price) in [(1, "7.25"), (2, "11")] {
        texts.text("price", price, line);
        texts.text("town", "Graz", line);
        texts.other("weight");
    }
    texts.text("weight", "n/a", 3);
    assert_eq!(
        texts.notes("f.json"),
        [
            "f.json: price is text because of line 1: '7.25' stands in quotes; for numbers declare the columns with their types",
            "f.json: weight is text because of line 3: 'n/a'"
        ]
    );
}
