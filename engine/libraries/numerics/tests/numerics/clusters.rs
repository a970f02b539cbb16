//! k-means, the silhouette and Gaussian mixtures against naive versions.

use crate::dataset::*;
use firesteel_numerics::kernels::Predictor;
use firesteel_numerics::passes::clusters::{
    Centers, ClusterSums, Hierarchy, Oversample, Silhouette, SplitSums,
};
use firesteel_numerics::passes::mixture::{Expectation, Gaussian};
use firesteel_numerics::random::unit_of;
use firesteel_numerics::{Kernel, Matrix, VectorRef};

fn matrix_of(values: &[f64]) -> Matrix {
    Matrix { rows: values.len() / FEATURES, columns: FEATURES, values: values.to_vec() }
}

fn euclidean(values: &[f64]) -> Centers {
    Centers::new(matrix_of(values), false)
}

fn nearest(centers: &[f64], point: &[f64]) -> usize {
    let cost = |center: &usize| squared_distance(point, &centers[center * FEATURES..]);
    (0..centers.len() / FEATURES).min_by(|a, b| cost(a).total_cmp(&cost(b))).unwrap()
}

fn centroid(data: &Dataset) -> Vec<f64> {
    table(data.rows[0].features.len(), &|index| data.mean(&|row| row.features[index]))
}

#[test]
fn a_step_of_k_means_moves_each_center_to_the_mean_of_its_points() {
    for_datasets(3 * FEATURES, &|data, values| {
        // The last center gets no point.
        let values = [values, &[99.0; FEATURES]].concat();
        let centers = euclidean(&values);
        let totals = data.run(&ClusterSums(centers.clone()));
        let (moved, _) = centers.moved(&totals);

        for (index, center) in values.chunks(FEATURES).enumerate() {
            let own = data.filter(&|row| nearest(&values, &row.features) == index);
            let expected = if own.weight() > 0.0 { centroid(&own) } else { center.to_vec() };
            assert_close(moved.matrix().row(index), &expected, EXACT);

            let cost = own.sum(&|row| squared_distance(&row.features, center));
            assert_close(
                &[totals.counts.0[index], totals.costs.0[index]],
                &[own.rows.len() as f64, cost],
                EXACT,
            );
        }

        let no_rows = Dataset::new(Vec::new()).run(&ClusterSums(centers.clone()));
        assert_eq!(centers.moved(&no_rows).0.matrix(), centers.matrix());
        data.assert_kernel(Kernel::Score(Predictor::Nearest(centers)), &|x| vec![nearest(&values, x) as f64]);
    });
}

#[test]
fn cosine_k_means_is_k_means_on_the_unit_sphere() {
    let unit = |x: &[f64]| table(FEATURES, &|index| x[index] / dot(x, x).sqrt());
    for_datasets(2 * FEATURES, &|data, values| {
        let data = data.with(&|row| row.features[0] += 0.1);
        let centers = Centers::new(matrix_of(values), true);
        let (moved, _) = centers.moved(&data.run(&ClusterSums(centers.clone())));

        let directions: Vec<f64> = values.chunks(FEATURES).flat_map(unit).collect();
        let sphere = data.with(&|row| row.features = unit(&row.features));
        for index in 0..2 {
            let own = sphere.filter(&|row| nearest(&directions, &row.features) == index);
            assert_close(moved.matrix().row(index), &unit(&centroid(&own)), EXACT);
        }
        assert!(centers.nearest(VectorRef::dense(&[0.0; FEATURES])).is_err());
    });
}

#[test]
fn candidates_in_distant_groups_are_reduced_to_their_means() {
    for_datasets(0, &|data, _| {
        let data = data.with(&|row| row.features[0] += 1000.0 * row.label);
        let candidates = euclidean(&flatten(&data.features()));
        let reduced = candidates.reduced(&data.each(&|row| row.weight), 3, 7).unwrap();

        for label in [0.0, 1.0, 2.0] {
            let mean = centroid(&data.filter(&|row| row.label == label));
            assert_close(reduced.matrix().row(nearest(&reduced.matrix().values, &mean)), &mean, EXACT);
        }
    });
}

#[test]
fn oversampling_draws_points_by_their_weighted_cost() {
    for_datasets(FEATURES, &|data, center| {
        let stakes = data.each(&|row| row.weight * squared_distance(&row.features, center));
        let mut keys = table(stakes.len(), &|id| unit_of(5, id as i64) / stakes[id]);
        keys.sort_by(f64::total_cmp);

        let pass = Oversample { centers: euclidean(center), count: 3, seed: 5 };
        let mut found = data.run(&pass);
        pass.best(&mut found);
        assert_close(&table(found.len(), &|index| found[index].0), &keys[..3], EXACT);
    });
}

#[test]
fn a_point_descends_a_hierarchy_by_the_nearer_child() {
    for_datasets(5 * FEATURES, &|data, values| {
        let children = vec![vec![1, 2], vec![], vec![3, 4], vec![], vec![]];
        let leaf = |x: &[f64]| match nearest(&values[FEATURES..3 * FEATURES], x) {
            0 => 1,
            _ => 3 + nearest(&values[3 * FEATURES..], x),
        };

        let totals = data.run(&SplitSums(Hierarchy { centers: euclidean(values), children }));
        assert_eq!(
            totals.weights.0,
            table(5, &|node| data.sum(&|row| f64::from(leaf(&row.features) == node)))
        );
    });
}

#[test]
fn the_silhouette_is_that_of_all_pairs() {
    for_datasets(0, &|data, _| {
        let mut data = data.clone();
        data.rows.push(Row { label: 3.0, ..Row::new(&[1.0; FEATURES]) });
        let labels = [0.0, 1.0, 2.0, 3.0];
        let clusters = labels.map(|label| data.filter(&|row| row.label == label));
        let distance = |x: &[f64], to: usize| clusters[to].mean(&|row| squared_distance(x, &row.features));

        let expected = data.sum(&|row| {
            let own = row.label as usize;
            let share_of_others = 1.0 - row.weight / clusters[own].weight();
            let inside = distance(&row.features, own) / share_of_others;
            let others = (0..4).filter(|other| *other != own);
            let outside = others.map(|other| distance(&row.features, other)).fold(f64::MAX, f64::min);
            if share_of_others == 0.0 { 0.0 } else { (outside - inside) / outside.max(inside) }
        });

        let means = clusters.each_ref().map(centroid);
        let pass = Silhouette {
            labels: labels.to_vec(),
            weights: table(4, &|index| clusters[index].weight()),
            means: euclidean(&means.concat()),
            spreads: table(4, &|index| distance(&means[index], index)),
        };
        assert_close(&data.run(&pass).0, &[expected, data.weight()], EXACT);
    });
}

/// Weighted, in two dimensions.
fn density(gaussian: &Gaussian, point: &[f64]) -> f64 {
    let [a, b, c] = [0, 1, 3].map(|index| gaussian.covariance.values[index]);
    let [x, y] = [0, 1].map(|index| point[index] - gaussian.mean[index]);
    let determinant = a * c - b * b;
    let distance = (c * x * x - 2.0 * b * x * y + a * y * y) / determinant;
    gaussian.weight * (-distance / 2.0).exp() / (std::f64::consts::TAU * determinant.sqrt())
}

#[test]
fn a_step_of_a_mixture_weighs_rows_by_their_posteriors() {
    for_datasets(6, &|data, values| {
        let data = data.with(&|row| row.features.truncate(2));
        let gaussian = |weight, own: &[f64]| {
            let covariance = Matrix { rows: 2, columns: 2, values: vec![2.0, own[2], own[2], 3.0] };
            Gaussian::new(weight, own[..2].to_vec(), covariance).unwrap()
        };
        let pass = Expectation(vec![gaussian(0.3, &values[..3]), gaussian(0.7, &values[3..])]);
        let likelihood = |x: &[f64]| total(2, &|index| density(&pass.0[index], x));

        let sums = data.run(&pass);
        assert_close(&[sums.log_likelihood], &[data.sum(&|row| likelihood(&row.features).ln())], EXACT);

        let maximized = pass.maximized(&sums).unwrap();
        for (index, old) in pass.0.iter().enumerate() {
            let own = data.with(&|row| row.weight *= density(old, &row.features) / likelihood(&row.features));
            let covariance =
                |cell: usize| own.covariance(&|row| row.features[cell / 2], &|row| row.features[cell % 2]);

            assert_close(&[maximized[index].weight], &[own.weight() / data.weight()], EXACT);
            assert_close(&maximized[index].mean, &centroid(&own), EXACT);
            assert_close(&maximized[index].covariance.values, &table(4, &covariance), EXACT);
        }
    });
}
