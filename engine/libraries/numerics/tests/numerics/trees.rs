//! Trees against an exhaustive search for each node's split.

use crate::dataset::*;
use firesteel_numerics::Kernel;
use firesteel_numerics::kernels::Predictor;
use firesteel_numerics::passes::sample::Sample;
use firesteel_numerics::trees::{
    Bagging, Binning, BoostingErrors, BoostingLoss, Ensemble, FeatureBins, Forest, Growth, Impurity, Target,
    Test, Tree,
};

/// There is a bin for each value, so no threshold is lost.
const GROWTH: Growth = Growth {
    impurity: Impurity::Variance,
    depth_max: 3,
    bins_max: 1000,
    rows_min: 1.0,
    weight_min: 0.0,
    gain_min: 1e-9,
    features_per_node: FEATURES,
    bagging: Bagging { rate: 1.0, with_replacement: false },
    prunes: false,
    memory_bytes: 1 << 20,
};

/// Of the first feature.
const CATEGORIES: usize = 4;

fn for_tree_data(property: &dyn Fn(&Dataset)) {
    for_datasets(0, &|data, _| {
        property(&data.with(&|row| {
            row.features[0] = (row.features[0] + 2.0).floor();
            row.weight += 0.25;
        }));
    });
}

fn binning(data: &Dataset, bins_max: usize) -> Binning {
    let mut arities = vec![None; data.rows[0].features.len()];
    arities[0] = Some(CATEGORIES);
    Binning::of(&data.run(&Sample { size: 10_000, seed: 1 }).rows, &arities, bins_max)
}

fn grow(data: &Dataset, growth: &Growth, target: Target, count: usize) -> Vec<Tree> {
    let binning = binning(data, growth.bins_max);
    let bins = apply(Kernel::Bin(binning.clone()), &[data.features()]).unwrap();

    let mut forest = Forest::new(growth, &binning, target, count, 7);
    while let Some(pass) = forest.next_pass() {
        forest.split(&data.run_over(&pass, bins.clone()).unwrap().0);
    }
    forest.finish().into_iter().map(|tree| binning.restored(tree)).collect()
}

fn class_shares(data: &Dataset) -> Vec<f64> {
    table(3, &|class| data.mean(&|row| f64::from(row.label == class as f64)))
}

fn impurity(data: &Dataset, kind: Impurity) -> f64 {
    let shares = class_shares(data);
    match kind {
        Impurity::Variance => data.variance(&|row| row.label),
        Impurity::Gini => data.mean(&|row| 1.0 - shares[row.label as usize]),
        Impurity::Entropy => data.mean(&|row| -shares[row.label as usize].log2()),
    }
}

fn sides(data: &Dataset, feature: usize, test: &Test) -> [Dataset; 2] {
    let goes_left = |row: &Row| match test {
        Test::Threshold(threshold) => row.features[feature] <= *threshold,
        Test::Categories(left, _) => left.contains(&row.features[feature]),
    };
    [data.filter(&goes_left), data.filter(&|row| !goes_left(row))]
}

fn gain(data: &Dataset, growth: &Growth, feature: usize, test: &Test) -> f64 {
    let sides = sides(data, feature, test);
    if sides
        .iter()
        .any(|side| (side.rows.len() as f64) < growth.rows_min || side.weight() < growth.weight_min)
    {
        return 0.0;
    }

    let remaining = total(2, &|side| sides[side].weight() * impurity(&sides[side], growth.impurity));
    impurity(data, growth.impurity) - remaining / data.weight()
}

fn best_gain(data: &Dataset, growth: &Growth) -> f64 {
    let mut best = 0.0f64;
    for subset in 0..1 << CATEGORIES {
        let left = (0..CATEGORIES).filter(|category| subset >> category & 1 == 1);
        let test = Test::Categories(left.map(|category| category as f64).collect(), CATEGORIES);
        best = best.max(gain(data, growth, 0, &test));
    }
    for row in &data.rows {
        for (feature, value) in row.features.iter().enumerate().skip(1) {
            best = best.max(gain(data, growth, feature, &Test::Threshold(*value)));
        }
    }
    best
}

/// Splits may tie, so it compares their gains. `data` has the rows that reach the node.
fn assert_greedy(tree: &Tree, index: usize, data: &Dataset, growth: &Growth) {
    let node = &tree.0[index];
    assert_eq!(node.count, data.rows.len() as i64);
    assert_close(&[node.impurity], &[impurity(data, growth.impurity)], EXACT);
    if growth.impurity == Impurity::Variance {
        assert_close(&[node.prediction], &[data.mean(&|row| row.label)], EXACT);
    } else {
        let shares = class_shares(data);
        assert!(shares.iter().all(|share| *share <= shares[node.prediction as usize]));
    }

    let best = if growth.depth_max == 0 { 0.0 } else { best_gain(data, growth) };
    let Some(split) = &node.split else {
        assert!(best < growth.gain_min, "a leaf could gain {best}");
        assert!(data.rows.iter().all(|row| tree.leaf(|feature| row.features[feature]) == index));
        return;
    };
    assert_close(&[split.gain, gain(data, growth, split.feature, &split.test)], &[best; 2], EXACT);
    assert!(split.gain >= growth.gain_min);

    for (child, side) in split.children.into_iter().zip(sides(data, split.feature, &split.test)) {
        assert_greedy(tree, child, &side, &Growth { depth_max: growth.depth_max - 1, ..*growth });
    }
}

#[test]
fn a_regression_tree_takes_the_best_split_at_each_node() {
    for_tree_data(&|data| {
        for growth in [GROWTH, Growth { depth_max: 0, ..GROWTH }] {
            assert_greedy(&grow(data, &growth, Target::Label, 1)[0], 0, data, &growth);
        }
    });
}

#[test]
fn a_classification_tree_takes_the_best_split_that_its_limits_allow() {
    for_tree_data(&|data| {
        for growth in [
            Growth { impurity: Impurity::Gini, rows_min: 4.0, gain_min: 0.0501, ..GROWTH },
            Growth { impurity: Impurity::Entropy, weight_min: 5.0, ..GROWTH },
        ] {
            assert_greedy(&grow(data, &growth, Target::Classes(3), 1)[0], 0, data, &growth);
        }
    });
}

#[test]
fn a_forest_is_the_same_on_any_tasks_and_with_any_memory() {
    let bagging = Bagging { rate: 1.0, with_replacement: true };
    let growth = Growth { impurity: Impurity::Gini, features_per_node: 2, bagging, ..GROWTH };
    for_tree_data(&|data| {
        let trees = grow(data, &growth, Target::Classes(3), 3);
        assert_ne!(trees[0], trees[1]);
        assert!(trees.iter().all(|tree| tree.is_valid(FEATURES, 3)));

        let one_task = Dataset::new(data.rows.clone());
        assert_eq!(trees, grow(&one_task, &Growth { memory_bytes: 0, ..growth }, Target::Classes(3), 3));
    });
}

fn predict(tree: &Tree, features: &[f64]) -> f64 {
    tree.0[tree.leaf(|feature| features[feature])].prediction
}

#[test]
fn pruning_removes_the_splits_that_change_no_prediction() {
    for_tree_data(&|data| {
        let [full, pruned] = [false, true].map(|prunes| {
            grow(data, &Growth { impurity: Impurity::Gini, prunes, ..GROWTH }, Target::Classes(3), 1)
                .remove(0)
        });

        assert!(data.rows.iter().all(|row| predict(&full, &row.features) == predict(&pruned, &row.features)));
        for split in pruned.0.iter().filter_map(|node| node.split.as_ref()) {
            let [left, right] = split.children.map(|child| &pruned.0[child]);
            assert!(left.split.is_some() || right.split.is_some() || left.prediction != right.prediction);
        }
    });
}

#[test]
fn boosting_fits_the_negative_gradient_of_its_loss() {
    for loss in [BoostingLoss::Squared, BoostingLoss::Absolute, BoostingLoss::Logistic] {
        let error = |label: f64, margin: f64| match loss {
            BoostingLoss::Squared => (label - margin).powi(2),
            BoostingLoss::Absolute => (label - margin).abs(),
            BoostingLoss::Logistic => 2.0 * (-2.0 * label * margin).exp().ln_1p(),
        };

        for_tree_data(&|data| {
            let data = data.with(&|row| row.label = (row.label - 0.5).signum()).with(&|row| row.extra -= 0.3);
            let trees = grow(&data, &GROWTH, Target::Residual(loss, Ensemble::default()), 1);
            let residual = data.mean(&|row| -gradient(&|x| error(row.label, x[0]), &[row.extra])[0]);
            assert_close(&[trees[0].0[0].prediction], &[residual], APPROXIMATE);

            let margin = |x: &[f64]| 0.1 * predict(&trees[0], x);
            let ensemble = Ensemble { trees: trees.clone(), weights: vec![0.1] };
            data.assert_kernel(Kernel::Score(Predictor::Sum(ensemble.clone(), 1.0)), &|x| vec![margin(x)]);

            let expected = [data.weight(), data.sum(&|row| error(row.label, margin(&row.features)))];
            assert_close(&data.run(&BoostingErrors { loss, ensemble }).0, &expected, EXACT);
        });
    }
}

/// The second feature counts to 1000, and the label steps up at 700.
fn step_function() -> Dataset {
    let row = |x: i32| Row { label: f64::from(x >= 700), ..Row::new(&[0.0, f64::from(x)]) };
    Dataset::new((0..1000).map(row).collect())
}

#[test]
fn bins_weigh_the_same_and_may_be_more_than_a_byte_counts() {
    let data = step_function();
    let quartiles = &binning(&data, 4).0[1];
    assert!(matches!(quartiles, FeatureBins::Continuous(thresholds) if *thresholds == [249.5, 499.5, 749.5]));

    let tree = &grow(&data, &GROWTH, Target::Label, 1)[0];
    assert_eq!(tree.0[0].split.as_ref().unwrap().test, Test::Threshold(699.5));
    assert_close(&tree.importances(2, Impurity::Variance), &[0.0, 1000.0 * 0.3 * 0.7], EXACT);
}

#[test]
fn bagging_draws_its_share_of_the_rows() {
    for with_replacement in [false, true] {
        let growth = Growth { bagging: Bagging { rate: 0.7, with_replacement }, depth_max: 0, ..GROWTH };
        let trees = grow(&step_function(), &growth, Target::Label, 20);

        assert_close(&[total(20, &|index| trees[index].0[0].count as f64)], &[14_000.0], 0.04);
    }
}

#[test]
fn a_damaged_tree_is_not_valid() {
    let mut tree = grow(&step_function(), &GROWTH, Target::Label, 1).remove(0);
    assert!(tree.is_valid(2, 3) && !tree.is_valid(1, 3) && !tree.is_valid(2, 2));

    for children in [[0, 2], [1, 3], [usize::MAX, 2]] {
        tree.0[0].split.as_mut().unwrap().children = children;
        assert!(!tree.is_valid(2, 3));
    }
    assert!(!Tree(Vec::new()).is_valid(2, 3));
}
