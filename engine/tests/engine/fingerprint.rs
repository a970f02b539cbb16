use arrow::array::{ArrayRef, Float64Array, Int64Array, ListArray, RecordBatch, StructArray};
use arrow::datatypes::Float64Type;
use firesteel_runtime::tasks::Fingerprint;
use std::sync::Arc;

type Row = (Option<i64>, Option<i64>, f64);

/// Its double is also in a list, and in a struct.
fn of(rows: &[Row], columns: usize) -> Fingerprint {
    let doubles: ArrayRef = Arc::new(Float64Array::from_iter_values(rows.iter().map(|row| row.2)));
    let lists = rows.iter().map(|row| Some([None, Some(row.2)]));
    let arrays: [(&str, ArrayRef); 5] = [
        ("a", Arc::new(Int64Array::from_iter(rows.iter().map(|row| row.0)))),
        ("b", Arc::new(Int64Array::from_iter(rows.iter().map(|row| row.1)))),
        ("x", Arc::clone(&doubles)),
        ("list", Arc::new(ListArray::from_iter_primitive::<Float64Type, _, _>(lists))),
        ("struct", Arc::new(StructArray::try_from(vec![("x", doubles)]).unwrap())),
    ];
    let batch = RecordBatch::try_from_iter(arrays).unwrap();
    let half = rows.len() / 2;
    let parts = [batch.slice(0, half), batch.slice(half, rows.len() - half)];
    parts
        .iter()
        .map(|part| Fingerprint::of(part, columns).unwrap())
        .fold(Fingerprint::default(), Fingerprint::and)
}

#[test]
fn order_partitions_and_rounding_change_no_fingerprint() {
    let sums = Vec::from_iter((0..20_000).map(|key| (Some(key), None, (key % 500 * key) as f64 / 10.0)));
    let rounded = |(at, row): (usize, &Row)| (row.0, row.1, row.2 * (1.0 + 1e-14) + (at % 7) as f64 * 1e-11);
    let others = Vec::from_iter(sums.iter().enumerate().rev().map(rounded));
    assert!(of(&sums, 5).matches(of(&others, 5), 20_000));

    assert!(of(&[(None, None, 1.0)], 2).matches(of(&[(None, None, 7.0)], 2), 1));
    assert!(of(&[], 5).matches(Fingerprint::default(), 0));
}

#[test]
fn other_rows_have_another_fingerprint() {
    let rows = [(Some(1), None, 100_000.0), (Some(2), Some(3), 1.0)];
    let others: [&[_]; 6] = [
        &rows[..1],
        &[rows[0], rows[0], rows[1]],
        &[(None, Some(1), 100_000.0), rows[1]],
        &[(Some(2), None, 100_000.0), (Some(1), Some(3), 1.0)],
        &[(Some(1), None, 100_000.01), rows[1]],
        &[(Some(1), None, f64::NAN), rows[1]],
    ];
    for other in others {
        assert!(!of(&rows, 3).matches(of(other, 3), 2), "{other:?}");
    }
}
