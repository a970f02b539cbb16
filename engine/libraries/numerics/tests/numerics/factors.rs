//! Alternating least squares against its objective. A row is a user, and its features are its ratings.

use crate::dataset::*;
use arrow::array::{ArrayRef, AsArray, Float32Array, Int32Array, StructArray};
use arrow::datatypes::{Float32Type, Int32Type};
use firesteel_numerics::Kernel;
use firesteel_numerics::passes::als::{Factors, SolveFactors};
use std::sync::Arc;

const RANK: usize = 2;
const PENALTY: f64 = 0.2;
/// Ids that lie close together are looked up in a table, and others by their hash.
const ITEM_IDS: [[i32; FEATURES]; 2] = [[3, -1, 0, 7, 4], [i32::MAX, 5, i32::MIN, 0, 1000]];

fn ratings(data: &Dataset, ids: &[i32]) -> ArrayRef {
    let rated: Vec<Vec<_>> = data.rows.iter().map(|row| row.vector().view().nonzeros().collect()).collect();
    let all = rated.concat();
    let items: ArrayRef = Arc::new(Int32Array::from_iter_values(all.iter().map(|(item, _)| ids[*item])));
    let values: ArrayRef = Arc::new(Float32Array::from_iter_values(all.iter().map(|(_, own)| *own as f32)));
    list_column(&rated, Arc::new(StructArray::try_from(vec![("id", items), ("rating", values)]).unwrap()))
}

fn factors(ids: &[i32], values: &[f64]) -> Factors {
    Factors::sorted(RANK, ids, &Vec::from_iter(values.iter().map(|value| *value as f32)))
}

/// With `alpha` it is that of implicit feedback, in which items without a rating count too.
fn objective(user: &[f64], items: &[f64], ratings: &[f64], alpha: Option<f64>) -> f64 {
    let penalty = PENALTY * dot(user, user);
    total(FEATURES, &|item| {
        let rating = ratings[item];
        let predicted = dot(user, &items[item * RANK..]);
        match alpha {
            None if rating == 0.0 => 0.0,
            None => (rating - predicted).powi(2) + penalty,
            Some(alpha) if rating > 0.0 => (1.0 + alpha * rating) * (1.0 - predicted).powi(2) + penalty,
            Some(alpha) => (1.0 - alpha * rating) * predicted.powi(2),
        }
    })
}

fn check_minimum(alpha: Option<f64>) {
    for_datasets(FEATURES * RANK, &|data, items| {
        for (ids, is_nonnegative) in ITEM_IDS.iter().zip([false, true]) {
            let fixed = factors(ids, items);
            let implicit = alpha.map(|alpha| (alpha, fixed.gram()));
            let pass = SolveFactors { fixed, penalty: PENALTY, implicit, is_nonnegative };
            let (users, _) = Factors::solved(RANK, data.run_over(&pass, ratings(data, ids)).unwrap());

            for (id, row) in (0..).zip(&data.rows) {
                let user = table(RANK, &|index| users.get(id).unwrap()[index].into());
                let slopes = gradient(&|user| objective(user, items, &row.features, alpha), &user);
                // Under the bound, both are at least 0 and one of them is 0.
                let violation = |i: usize| if is_nonnegative { slopes[i].min(user[i]) } else { slopes[i] };
                assert_close(&table(RANK, &violation), &[0.0; RANK], APPROXIMATE);
            }

            assert!(data.run_over(&pass, ratings(data, &[2; FEATURES])).is_err());
        }
    });
}

#[test]
fn factors_minimize_the_error_of_explicit_ratings() {
    check_minimum(None);
}

#[test]
fn factors_minimize_the_error_of_implicit_feedback() {
    check_minimum(Some(1.5));
}

#[test]
fn recommendations_are_the_best_rated_items() {
    let items = factors(&[30, 10, 20], &[1.0, 0.0, 0.0, 1.0, 1.0, 1.0]);
    let users = [vec![2.0, 1.0], vec![-1.0, 3.0]];
    let column = [list_column(&users, Arc::new(Float32Array::from(users.concat())))];

    for (count, expected) in [(1, &[20, 10][..]), (2, &[20, 30, 10, 20]), (9, &[20, 30, 10, 10, 20, 30])] {
        let found = apply(Kernel::Recommend(items.clone(), count), &column).unwrap();
        let ids = found.as_list::<i32>().values().as_struct().column(0).as_primitive::<Int32Type>();
        assert_eq!(&ids.values()[..], expected);
    }

    let kernel = Kernel::Rate(factors(&[1], &[2.0, 1.0]), items);
    let rated = apply(kernel, &[doubles(&[1.0, 1.0]), doubles(&[20.0, 21.0])]).unwrap();
    assert!(matches!(rated.as_primitive::<Float32Type>().values()[..], [3.0, unknown] if unknown.is_nan()));
}
