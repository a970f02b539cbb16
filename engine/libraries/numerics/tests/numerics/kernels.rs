//! Kernels of numbers and vectors against their formulas.

use crate::dataset::*;
use arrow::array::{ArrayRef, Float64Array};
use firesteel_numerics::kernels::{
    Decision, NumberKernel, Predictor, Probability, Rule, Unseen, VectorKernel,
};
use firesteel_numerics::{Kernel, Matrix, Vector};
use std::f64::consts::PI;
use std::sync::Arc;

#[test]
fn elementwise_kernels() {
    for_datasets(FEATURES, &|data, scale| {
        let check = |kernel, model: &dyn Fn(&[f64], usize) -> f64| {
            data.assert_kernel(Kernel::OfVector(kernel), &|x| table(FEATURES, &|i| model(x, i)));
        };

        check(VectorKernel::Scale(scale.to_vec()), &|x, i| x[i] * scale[i]);
        check(VectorKernel::Slice((0..FEATURES).rev().collect()), &|x, i| x[FEATURES - 1 - i]);
        for threshold in [-0.5, 0.0, 0.5] {
            check(VectorKernel::Binarize(threshold), &|x, i| f64::from(x[i] > threshold));
        }
        for compresses in [false, true] {
            let [shift, offset] = [1.0, 3.0].map(|value| vec![value; FEATURES]);
            let kernel = VectorKernel::Affine { shift, scale: scale.to_vec(), offset, compresses };
            check(kernel, &|x, i| (x[i] - 1.0) * scale[i] + 3.0);
        }
        for power in [1.0, 2.0, 3.5] {
            let norm = |x: &[f64]| total(FEATURES, &|i| x[i].abs().powf(power)).powf(1.0 / power);
            check(VectorKernel::Normalize(power), &|x, i| if x[i] == 0.0 { 0.0 } else { x[i] / norm(x) });
        }
    });
}

#[test]
fn the_cosine_transform_and_its_inverse() {
    let size = FEATURES as f64;
    let transform = |x: &[f64]| {
        let wave = |k: usize| total(FEATURES, &|n| x[n] * (PI / size * (n as f64 + 0.5) * k as f64).cos());
        table(FEATURES, &|k| wave(k) * (if k == 0 { 1.0 } else { 2.0 } / size).sqrt())
    };

    for_datasets(0, &|data, _| {
        data.assert_kernel(Kernel::OfVector(VectorKernel::Dct { is_inverse: false }), &transform);

        let spectra = data.with(&|row| row.features = transform(&row.features)).features();
        let restored = apply(Kernel::OfVector(VectorKernel::Dct { is_inverse: true }), &[spectra]).unwrap();
        assert_close(&flatten(&restored), &flatten(&data.features()), EXACT);
    });
}

/// Spark's order is x, x², y, xy, y²: that of numbers whose digits are the exponents.
#[test]
fn a_polynomial_has_each_monomial_in_sparks_order() {
    for degree in 1..4u32 {
        let base = degree + 1;
        let digits = |number: u32| Vec::from_iter((0..FEATURES as u32).map(|i| number / base.pow(i) % base));
        let mut monomials: Vec<_> = (1..base.pow(FEATURES as u32)).map(digits).collect();
        monomials.retain(|exponents| exponents.iter().sum::<u32>() <= degree);

        for_datasets(0, &|data, _| {
            data.assert_kernel(Kernel::OfVector(VectorKernel::Polynomial(degree as usize)), &|x| {
                table(monomials.len(), &|term| {
                    x.iter().zip(&monomials[term]).map(|(x, n)| x.powi(*n as i32)).product()
                })
            });
        });
    }
}

#[test]
fn distances_and_projections() {
    for_datasets(FEATURES, &|data, values| {
        let key = [&[0.0], &values[1..]].concat();
        let to_key = |is_jaccard| {
            Kernel::OfVector(VectorKernel::DistanceTo { key: Vector::sparse_of(&key), is_jaccard })
        };
        data.assert_kernel(to_key(false), &|x| vec![squared_distance(x, &key).sqrt()]);
        data.assert_kernel(to_key(true), &|x| {
            let in_one = total(FEATURES, &|i| f64::from((x[i] == 0.0) != (key[i] == 0.0)));
            vec![in_one / total(FEATURES, &|i| f64::from(x[i] != 0.0 || key[i] != 0.0))]
        });

        let matrix = Matrix::from_rows(vec![key.clone(), values.to_vec()]).unwrap();
        let project = |x: &[f64]| [dot(x, &key), dot(x, values)];
        let buckets = |x: &[f64]| project(x).map(|length| (length / 0.3).floor()).to_vec();
        data.assert_kernel(Kernel::OfVector(VectorKernel::Multiply(matrix.clone())), &|x| {
            project(x).to_vec()
        });
        data.assert_kernel(Kernel::OfVector(VectorKernel::Buckets(matrix, 0.3)), &buckets);
    });
}

#[test]
fn columns_are_assembled_and_multiplied_out() {
    for_datasets(0, &|data, _| {
        let columns = [doubles(&data.each(&|row| row.label)), data.features()];
        let check = |kernel, model: &dyn Fn(&Row) -> Vec<f64>| {
            assert_eq!(
                flatten(&apply(kernel, &columns).unwrap()),
                Vec::from_iter(data.rows.iter().flat_map(model))
            );
        };

        let assemble = Kernel::Assemble { names: vec![String::new(); 2], lengths: None, rejects_nan: true };
        check(assemble, &|row| [&[row.label], &row.features[..]].concat());
        check(Kernel::Interact(vec![vec![3], vec![1; FEATURES]]), &|row| {
            table(3 * FEATURES, &|i| {
                f64::from(i / FEATURES == row.label as usize) * row.features[i % FEATURES]
            })
        });
    });
}

#[test]
fn margins_become_probabilities_and_classes() {
    for_datasets(FEATURES, &|data, values| {
        let linear = Predictor::Linear(Matrix::from_rows(vec![values.to_vec()]).unwrap(), vec![0.25]);
        let scores = apply(Kernel::Scores(Predictor::Binary(Box::new(linear))), &[data.features()]).unwrap();
        let found = apply(Kernel::Probability(Probability::Sigmoid(1.0)), &[scores]).unwrap();

        let chances = data.each(&|row| 1.0 / (1.0 + (-dot(&row.features, values) - 0.25).exp()));
        assert_close(&flatten(&found), &Vec::from_iter(chances.iter().flat_map(|p| [1.0 - p, *p])), EXACT);

        for (decision, threshold) in [
            (Decision::Largest, 0.5),
            (Decision::Above(0.3), 0.3),
            (Decision::Thresholds(vec![0.2, 0.8]), 0.8),
        ] {
            let classes = apply(Kernel::Decide(decision), std::slice::from_ref(&found)).unwrap();
            assert_eq!(flatten(&classes), table(chances.len(), &|row| f64::from(chances[row] > threshold)));
        }
    });
}

#[test]
fn a_bucket_includes_its_lower_split_and_the_last_one_both() {
    let bucketize = |unseen, values: &[f64]| {
        apply(Kernel::OfNumber(NumberKernel::Bucketize(vec![0.0, 1.0, 5.0], unseen)), &[doubles(values)])
    };

    let found = bucketize(Unseen::Keep, &[0.0, 0.9, 1.0, 5.0, f64::NAN]).unwrap();
    assert_eq!(flatten(&found), [0.0, 0.0, 1.0, 1.0, 2.0]);
    assert!(bucketize(Unseen::Skip, &[f64::NAN]).unwrap().is_null(0));
    assert!(bucketize(Unseen::Error, &[f64::NAN]).is_err());
    assert!(bucketize(Unseen::Keep, &[-0.1]).is_err() && bucketize(Unseen::Keep, &[5.1]).is_err());
}

#[test]
fn one_hot_drops_the_last_category_or_adds_one_for_the_unseen() {
    let encode = |size, unseen, values: &[f64]| {
        let kernel = Kernel::OfNumber(NumberKernel::OneHot { categories: 2, size, unseen });
        apply(kernel, &[doubles(values)]).map(|column| flatten(&column))
    };

    assert_eq!(encode(1, Unseen::Error, &[0.0, 1.0]).unwrap(), [1.0, 0.0]);
    assert_eq!(encode(3, Unseen::Keep, &[7.0]).unwrap(), [0.0, 0.0, 1.0]);
    assert!(encode(2, Unseen::Error, &[2.0]).is_err());
}

#[test]
fn checks_refuse_what_lies_just_outside_their_rule() {
    for (rule, inside, outside) in [
        (Rule::Finite, f64::MAX, f64::INFINITY),
        (Rule::NonNegative, 0.0, -1e-300),
        (Rule::Positive, 1e-300, 0.0),
        (Rule::Class(3), 2.0, 3.0),
        (Rule::Class(3), 0.0, 0.5),
        (Rule::Integer, -2_147_483_648.0, 2_147_483_648.0),
    ] {
        let check = |column: ArrayRef| apply(Kernel::Check("price".to_owned(), rule), &[column]);
        assert_eq!(flatten(&check(doubles(&[inside])).unwrap()), [inside]);

        let vector = vector_column(&[Vector::dense(vec![inside, outside])]);
        for column in [doubles(&[outside]), doubles(&[f64::NAN]), vector, Arc::new(Float64Array::new_null(1))]
        {
            assert!(check(column).unwrap_err().to_string().starts_with("price "));
        }
    }
}

#[test]
fn kernels_take_no_rows_and_refuse_a_vector_that_does_not_fit() {
    for kernel in [
        Kernel::OfVector(VectorKernel::Scale(vec![1.0])),
        Kernel::OfVector(VectorKernel::Slice(vec![1000])),
        Kernel::OfVector(VectorKernel::Element(1000)),
        Kernel::OfVector(VectorKernel::Multiply(Matrix::zeros(1, 1))),
        Kernel::OfVector(VectorKernel::Polynomial(50)),
        Kernel::OfVector(VectorKernel::MinHash(vec![(1, 1)])),
        Kernel::Scores(Predictor::Linear(Matrix::zeros(1, 1), vec![0.0])),
        Kernel::Interact(vec![vec![1]]),
    ] {
        assert!(kernel.apply(&[vector_column(&[])]).unwrap().is_empty());
        assert!(kernel.apply(&[vector_column(&[Vector::sparse(1000, [])])]).is_err(), "{kernel:?}");
    }
}

#[test]
fn a_vector_whose_size_does_not_fit_32_bits_is_refused() {
    let names = vec![String::new(); 3];
    let wide = vec![vector_column(&[Vector::sparse(i32::MAX as usize, [(5, 1.0)])]); 3];
    assert!(apply(Kernel::Assemble { names, lengths: None, rejects_nan: true }, &wide).is_err());

    for count in [2, 5] {
        let kernel = Kernel::Interact(vec![vec![70_000]; count]);
        assert!(apply(kernel, &vec![doubles(&[69_999.0]); count]).is_err());
    }
}
