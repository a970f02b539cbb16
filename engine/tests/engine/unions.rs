//! What a union costs in Spark's SQL.

use crate::spark_answers::{printed, start_application};

#[tokio::test(flavor = "multi_thread")]
async fn a_chain_of_unions_drops_duplicates_once() {
    const A: &str = "SELECT int(id % 4) AS k FROM range(9)";
    const B: &str = "SELECT nullif(id % 6, 0) FROM range(9)";
    const C: &str = "SELECT id % 3 + 4.5 FROM range(9)";

    let directory = tempfile::tempdir().unwrap();
    let session = start_application(directory.path());
    for (chain, groupings, rows) in [
        (format!("{A} UNION {B} UNION {C}"), 1, "10"),
        (format!("{A} UNION ({B} UNION {C}) UNION {A}"), 1, "10"),
        (format!("{A} UNION {B} UNION ALL {A}"), 1, "16"),
        (format!("{A} UNION {B} EXCEPT ALL {A}"), 1, "3"),
        (format!("({A} UNION {B} ORDER BY k LIMIT 3) UNION {C}"), 2, "6"),
    ] {
        let counted = printed(&session, &format!("SELECT count(*) FROM ({chain})")).await.unwrap();
        assert_eq!(counted.lines().last(), Some(rows), "{chain}");
        let plan = printed(&session, &format!("EXPLAIN EXTENDED {chain}")).await.unwrap();
        assert_eq!(plan.matches("Aggregate: ").count(), groupings, "{plan}");
    }
}
