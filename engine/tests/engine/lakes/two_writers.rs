//! Which tables on S3 count as written by both Spark and Firesteel.

use firesteel_lake::SnapshotInfo;
use firesteel_lake::two_writers::{Writers, writers};

#[test]
fn a_table_is_taken_over_unless_both_engines_keep_writing() {
    let of = |commits: &[(&str, i64)]| {
        let commit = |(writer, hours): &(&str, i64)| SnapshotInfo {
            id: 0,
            parent_id: None,
            timestamp_ms: -hours * 3_600_000,
            operation: String::new(),
            summary: Default::default(),
            writer: Some((*writer).to_owned()),
        };
        let is_sparks = |commit: &SnapshotInfo| commit.writer.as_deref() != Some("delta-rs");
        writers(&Vec::from_iter(commits.iter().map(commit)), is_sparks, 0)
    };

    assert_eq!(of(&[("Apache-Spark/4", 0), ("Apache-Spark/4", 1)]), Writers::Unknown);
    assert_eq!(of(&[("spark", 1), ("spark", 2), ("Firesteel/0.4", 30)]), Writers::Both);
    assert_eq!(of(&[("spark", 25), ("firesteel-0.4", 26)]), Writers::One);
    assert_eq!(of(&[("spark", 1), ("firesteel-0.4", 200)]), Writers::One);
    assert_eq!(of(&[("delta-rs", 0), ("spark", 1), ("firesteel-0.4", 2)]), Writers::Both);
    assert_eq!(of(&[("delta-rs", 0), ("spark", 25), ("firesteel-0.4", 26)]), Writers::One);
    assert_eq!(of(&[("delta-rs", 0), ("firesteel-0.4", 1), ("spark", 2)]), Writers::One);
}
