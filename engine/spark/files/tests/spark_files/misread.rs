//! Notices for CSV files that look misread.

use crate::read::{context, with_files};
use firesteel_spark_files::Files;
use firesteel_spark_tree::Options;
use std::sync::Mutex;

#[tokio::test]
async fn a_separator_or_a_title_is_told_and_an_ordinary_file_is_not() {
    let context = context();
    let directory = tempfile::tempdir().unwrap();
    for (number, (text, separator, columns, expected)) in [
        ("id;amount\n1;2,50\n2;3\n", ",", 1, "0.csv is read as one column"),
        ("a\tb\r\n1\t2\r\n", ",", 1, "sep='\\t'"),
        ("a,b\n1,2\n", ";", 1, "sep=','"),
        ("Sales 2026\n\nid,amount\n1,2\n", ",", 1, "title"),
        ("Sales,,\nid,shop,amount\n1,2,3\n", ",", 3, "title"),
        ("id;amount\n1;2,50\n", ";", 2, ""),
        ("a,b\n1,2\n", "\u{1}", 1, ""),
        ("note\none; two\nthree\n", ",", 1, ""),
        ("\"a;b\"\n\"c;d\"\n", ",", 1, ""),
        ("1,\n2,3\n4,5\n", ",", 2, ""),
        ("", ",", 0, ""),
    ]
    .into_iter()
    .enumerate()
    {
        let path = directory.path().join(format!("{number}.csv"));
        std::fs::write(&path, text).unwrap();
        let options = Options::from([("sep".to_owned(), separator.to_owned())]);

        let told = Mutex::new(String::new());
        let notify = |notice: String| told.lock().unwrap().push_str(&notice);
        let scan = with_files(&context, async |files| {
            let files = Files { notify: &notify, ..files };
            files.read(Some("csv"), None, &options, &[path.display().to_string()]).await
        });
        assert_eq!(scan.await.unwrap().schema.len(), columns, "{text:?}");

        let told = told.lock().unwrap();
        assert!(told.contains(expected) && told.is_empty() == expected.is_empty(), "{text:?}: {told}");
    }
}
