//! Filters of partitions as Glue is asked for them.

use firesteel_hive::glue_expression;
use firesteel_hive::model::Column;
use firesteel_sources::partitions::PartitionFilter;

fn text(filter: PartitionFilter) -> Option<String> {
    let key = |name: &str, data_type: &str| Column {
        name: name.into(),
        data_type: data_type.into(),
        ..Column::default()
    };
    glue_expression(&filter, &[key("n", "int"), key("s", "string"), key("x", "double")])
}

fn equals(column: usize, value: &str) -> PartitionFilter {
    PartitionFilter::Compare { column, operator: "=", value: value.to_owned() }
}

#[test]
fn what_cannot_be_said_widens_the_expression() {
    for unsayable in [equals(2, "1.0"), equals(1, "it's"), equals(0, "1 OR 1"), equals(1, &"a".repeat(2048))]
    {
        let parts = vec![equals(0, "05"), unsayable];
        assert_eq!(text(PartitionFilter::And(parts.clone())).as_deref(), Some("n = 5"));
        assert_eq!(text(PartitionFilter::Or(parts)), None);
    }
}

#[test]
fn parts_keep_their_precedence() {
    let list = PartitionFilter::In { column: 1, values: vec!["a".into(), "b".into()] };
    let filter = PartitionFilter::And(vec![PartitionFilter::Or(vec![equals(0, "1"), equals(0, "2")]), list]);
    assert_eq!(text(filter).unwrap(), "((n = 1) OR (n = 2)) AND (s IN ('a', 'b'))");
}
