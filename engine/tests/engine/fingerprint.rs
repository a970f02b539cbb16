use arrow::array::{ArrayRef, Float64Array, Int64Array, RecordBatch};
use firesteel_runtime::tasks::Fingerprint;
use std::sync::Arc;

fn of(rows: &[(Option<i64>, Option<i64>, f64)], columns: usize) -> Fingerprint {
    let arrays: [(&str, ArrayRef); 3] = [
        ("a", Arc::new(Int64Array::from_iter(rows.iter().map(|row| row.0)))),
        ("b", Arc::new(Int64Array::from_iter(rows.iter().map(|row| row.1)))),
        ("x", Arc::new(Float64Array::from_iter_values(rows.iter().map(|row| row.2)))),
    ];
    Fingerprint::of(&RecordBatch::try_from_iter(arrays).unwrap(), columns).unwrap()
}

#[test]
fn order_partitions_and_rounding_change_no_fingerprint() {
    let (first, second) = ((Some(1), None, 0.3), (Some(2), Some(3), 1.0));
    assert_eq!(of(&[first, second], 3), of(&[second], 3).and(of(&[first], 3)).and(of(&[], 3)));
    assert_eq!(of(&[first], 3), of(&[(Some(1), None, 0.1 + 0.2)], 3));
    assert_eq!(of(&[second], 3), of(&[(Some(2), Some(3), 1.0_f64.next_down())], 3));
    assert_eq!(of(&[first], 2), of(&[(Some(1), None, 7.0)], 2));
}

#[test]
fn other_rows_have_another_fingerprint() {
    let rows = [(Some(1), None, 100_000.0), (Some(2), Some(3), 1.0)];
    let others: [&[_]; 5] = [
        &rows[..1],
        &[rows[0], rows[0], rows[1]],
        &[(None, Some(1), 100_000.0), rows[1]],
        &[(Some(2), None, 100_000.0), (Some(1), Some(3), 1.0)],
        &[(Some(1), None, 100_000.01), rows[1]],
    ];
    for other in others {
        assert_ne!(of(&rows, 3), of(other, 3), "{other:?}");
    }
}
