//! What names of directories say of a table.

use firesteel_sources::files::hive::{NULL_NAME, Partition, directory, is_same, unescape};

/// As Spark writes them, and as it reads them.
#[test]
fn values_survive_as_names_of_directories() {
    for text in [
        "a/b",
        "100%",
        "a=b",
        "12:30",
        "two\nlines",
        "Žluťoučký 🦀",
        "%2F",
        "a b",
        "..",
        "'\"\\{}[]^#*?\u{7f}",
    ] {
        let name = directory("p", Some(text));
        assert!(!name.contains('/') && !name.chars().any(char::is_control), "{name}");
        assert_eq!(Partition::parse(&name).and_then(|found| found.value).as_deref(), Some(text), "{name}");
    }
    assert_eq!(directory("at", Some("2024-01-05 12:30:00")), "at=2024-01-05 12%3A30%3A00");
    assert_eq!(directory("p", Some("Ž")), "p=Ž");
    assert_eq!(directory("p", None), format!("p={NULL_NAME}"));
}

#[test]
fn escapes_of_other_writers_are_understood() {
    // A character as its bytes, as its number, and no escape at all.
    assert_eq!(unescape("%C5%BD"), "Ž");
    assert_eq!(unescape("caf%E9"), "café");
    assert_eq!(unescape("100%"), "100%");
    assert_eq!(unescape("%zz%4"), "%zz%4");
    assert_eq!(unescape("%žž"), "%žž");
}

#[test]
fn names_of_directories_are_compared_by_what_they_mean() {
    assert_eq!(directory("k", Some("{a}")), "k=%7Ba}");
    for (one, other) in
        [("k=a%7Db", "k=a}b"), ("k=a%7db", "K=a}b"), ("k=a%20b", "k=a b"), ("k=%C5%BD", "k=Ž")]
    {
        assert!(is_same(one, other), "{one} {other}");
    }
    let null = format!("k={NULL_NAME}");
    for (one, other) in [("k=a", "k=A"), ("k=", &null), ("k=%257D", "k=}"), ("k=a", "j=a"), ("a%20b", "a b")]
    {
        assert!(!is_same(one, other), "{one} {other}");
    }
}
