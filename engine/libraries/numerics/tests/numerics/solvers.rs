//! Optimizers and solvers, on problems whose answers are known or can be checked.

use crate::dataset::*;
use firesteel_numerics::Matrix;
use firesteel_numerics::glm::{Family, Glm, Link};
use firesteel_numerics::isotonic::{Pools, interpolate};
use firesteel_numerics::least_squares::LeastSquares;
use firesteel_numerics::optimize::{Constraint, Lbfgs, Minimum, Objective};
use firesteel_numerics::passes::gram::{GlmFit, GlmStatistics, Gram};

const ORDINARY: LeastSquares = LeastSquares {
    fits_intercept: true,
    penalty: 0.0,
    l1_share: 0.0,
    standardizes_features: false,
    standardizes_label: false,
    iterations_max: 500,
    tolerance: 1e-12,
};

struct Function<'a>(&'a dyn Fn(&[f64]) -> f64);

impl Objective for Function<'_> {
    type Error = ();

    fn evaluate(&mut self, x: &[f64]) -> Result<(f64, Vec<f64>), ()> {
        Ok((self.0(x), gradient(self.0, x)))
    }
}

fn minimize(function: &dyn Fn(&[f64]) -> f64, constraint: Constraint, start: &[f64]) -> Minimum {
    let optimizer = Lbfgs { iterations_max: 500, tolerance: 1e-12, constraint };
    optimizer.minimize(&mut Function(function), start.to_vec()).unwrap()
}

fn rosenbrock(x: &[f64]) -> f64 {
    (1.0 - x[0]).powi(2) + 100.0 * (x[1] - x[0] * x[0]).powi(2)
}

#[test]
fn lbfgs_descends_rosenbrocks_valley() {
    let free = minimize(&rosenbrock, Constraint::None, &[-1.2, 1.0]);
    assert_close(&free.x, &[1.0, 1.0], APPROXIMATE);
    assert!(free.history.is_sorted_by(|before, after| before >= after));
    // Steepest descent would take thousands.
    assert!(free.history.len() < 100);

    let bounds = Constraint::Bounds { lower: vec![-2.0; 2], upper: vec![0.5, f64::INFINITY] };
    assert_close(&minimize(&rosenbrock, bounds, &[0.0, 1.0]).x, &[0.5, 0.25], APPROXIMATE);
}

#[test]
fn lbfgs_stops_at_its_limit_and_on_nan() {
    for iterations_max in [0, 3] {
        let optimizer = Lbfgs { iterations_max, tolerance: 0.0, constraint: Constraint::None };
        let minimum = optimizer.minimize(&mut Function(&rosenbrock), vec![-1.2, 1.0]).unwrap();
        assert_eq!(minimum.history.len(), iterations_max + 1);
    }

    assert_eq!(minimize(&|_| f64::NAN, Constraint::None, &[2.0]).x, [2.0]);
}

#[test]
fn an_l1_penalty_shrinks_a_separable_minimum_and_bounds_clamp_it() {
    for_datasets(FEATURES, &|data, center| {
        let start = &data.rows[0].features;
        let curvature = |index: usize| (1 + index * index) as f64;
        let bowl = |x: &[f64]| total(FEATURES, &|i| curvature(i) * (x[i] - center[i]).powi(2) / 2.0);

        let shrunk =
            table(FEATURES, &|i| center[i].signum() * (center[i].abs() - 0.8 / curvature(i)).max(0.0));
        let found = minimize(&bowl, Constraint::L1(vec![0.8; FEATURES]), start).x;
        assert_close(&found, &shrunk, APPROXIMATE);
        assert!((0..FEATURES).all(|i| (found[i] == 0.0) == (shrunk[i] == 0.0)));

        let bounds = Constraint::Bounds { lower: vec![-0.2; FEATURES], upper: vec![0.5; FEATURES] };
        let clamped = table(FEATURES, &|i| center[i].clamp(-0.2, 0.5));
        assert_close(&minimize(&bowl, bounds, start).x, &clamped, APPROXIMATE);
    });
}

#[test]
fn decompositions_solve_their_equations() {
    for_datasets(FEATURES, &|data, x| {
        let matrix =
            Matrix::from_fn(FEATURES, FEATURES, |i, j| data.sum(&|row| row.features[i] * row.features[j]));
        let times = |x: &[f64]| table(FEATURES, &|row| dot(matrix.row(row), x));
        assert_close(&matrix.cholesky().unwrap().solve(&times(x)), x, EXACT);

        let (values, vectors) = matrix.eigen().unwrap();
        assert!(values.len() == FEATURES && values.is_sorted_by(|a, b| a > b));
        for (value, vector) in values.iter().zip(vectors.iter_rows()) {
            assert_close(&times(vector), &table(FEATURES, &|i| value * vector[i]), APPROXIMATE);
            assert_close(&[dot(vector, vector)], &[1.0], EXACT);
        }

        assert!(Matrix::from_fn(FEATURES, FEATURES, |i, j| x[i] * x[j]).cholesky().is_none());
    });

    assert!(Matrix::from_fn(2, 2, |_, _| f64::NAN).eigen().is_err());
    assert!(Matrix::zeros(0, 0).eigen().is_err());
}

/// At the minimum, the slope of the error balances that of the penalty.
fn assert_optimal(data: &Dataset, solver: LeastSquares) {
    let found = solver.solve(&data.run(&Gram::Plain)).unwrap();
    let residual =
        |row: &Row| row.label - row.extra - dot(&row.features, &found.coefficients) - found.intercept;
    assert_close(
        &[if solver.fits_intercept { data.mean(&residual) } else { found.intercept }],
        &[0.0],
        EXACT,
    );

    for (index, coefficient) in found.coefficients.iter().enumerate() {
        let unit =
            if solver.standardizes_features { data.variance(&|row| row.features[index]).sqrt() } else { 1.0 };
        let l1 = solver.penalty * solver.l1_share * unit;
        let l2 = solver.penalty * (1.0 - solver.l1_share) * unit * unit;
        let pull = data.mean(&|row| residual(row) * row.features[index]) - l2 * coefficient;

        let expected = if *coefficient == 0.0 { pull.clamp(-l1, l1) } else { l1.copysign(*coefficient) };
        assert_close(&[pull], &[expected], APPROXIMATE);
    }
}

#[test]
fn least_squares_minimizes_the_elastic_net() {
    for_datasets(0, &|data, _| {
        for (penalty, l1_share) in [(0.0, 0.0), (0.3, 0.0), (0.1, 0.5), (0.1, 1.0)] {
            let solver = LeastSquares { penalty, l1_share, ..ORDINARY };
            assert_optimal(data, solver);
            assert_optimal(data, LeastSquares { fits_intercept: false, ..solver });
            assert_optimal(data, LeastSquares { standardizes_features: true, ..solver });
        }
    });
}

#[test]
fn least_squares_copes_with_repeated_and_constant_columns() {
    for_datasets(0, &|data, _| {
        assert_optimal(&data.with(&|row| row.features[1] = row.features[0]), ORDINARY);
        assert_optimal(&data.with(&|row| row.features[1] = 0.3), ORDINARY);
        assert_optimal(&data.with(&|row| row.label = row.extra + 2.0), ORDINARY);
        assert!(ORDINARY.solve(&data.with(&|row| row.weight = 0.0).run(&Gram::Plain)).is_err());
    });
}

#[test]
fn standard_errors_of_a_line_are_the_textbooks() {
    for_datasets(0, &|data, _| {
        let data = data.with(&|row| row.features.truncate(1));
        let of_slope = 1.0 / (data.weight() * data.variance(&|row| row.features[0]));
        let of_intercept = of_slope * data.mean(&|row| row.features[0].powi(2));

        let found = ORDINARY.solve(&data.run(&Gram::Plain)).unwrap();
        assert_close(&found.inverse_diagonal.unwrap(), &[of_slope, of_intercept], EXACT);
    });
}

#[test]
fn reweighting_reaches_the_smallest_deviance() {
    for (family, link) in [
        (Family::Binomial, Link::Logit),
        (Family::Binomial, Link::Probit),
        (Family::Tweedie(1.0), Link::Power(0.0)),
    ] {
        for_datasets(0, &|data, _| {
            let glm = Glm { family, link };
            let data = data.with(&|row| row.label = (row.label + 1.0) / 4.0);
            let step = |pass| {
                let solution = ORDINARY.solve(&data.run(&pass)).unwrap();
                GlmFit { glm, coefficients: solution.coefficients, intercept: solution.intercept }
            };
            let fit = (0..15).fold(step(Gram::Initial(glm)), |fit, _| step(Gram::Reweighted(fit)));

            let point = [&fit.coefficients[..], &[fit.intercept]].concat();
            let deviance = |point: &[f64]| {
                let mean = |row: &Row| glm.mean(dot(&row.features, point) + point[FEATURES] + row.extra);
                data.sum(&|row| family.deviance(row.label, mean(row), 1.0))
            };
            assert_close(&gradient(&deviance, &point), &[0.0; FEATURES + 1], APPROXIMATE);

            let sums = data.run(&GlmStatistics { fit, dispersion: 1.0 }).0;
            assert_close(&sums[1..3], &[data.weight(), deviance(&point)], EXACT);
        });
    }
}

#[test]
fn isotonic_regression_follows_the_max_min_formula() {
    for_datasets(12, &|data, labels| {
        let weights = data.each(&|row| row.weight + 0.5);
        let mut pools = Pools::default();
        for (index, label) in labels.iter().enumerate() {
            pools.push(index as f64, weights[index] * label, weights[index]);
        }
        let (boundaries, predictions) = pools.finish();
        let predict = |x| interpolate(&boundaries, &predictions, x);

        let mean = |from: usize, to: usize| {
            dot(&labels[from..=to], &weights[from..]) / weights[from..=to].iter().sum::<f64>()
        };
        let expected = table(12, &|index| {
            let lowest = |from| (index..12).map(|to| mean(from, to)).fold(f64::MAX, f64::min);
            (0..=index).map(lowest).fold(f64::MIN, f64::max)
        });
        assert_close(&table(12, &|index| predict(index as f64)), &expected, EXACT);

        let between = 0.75 * expected[3] + 0.25 * expected[4];
        assert_close(&[-9.0, 3.25, 99.0].map(predict), &[expected[0], between, expected[11]], EXACT);
    });
}
