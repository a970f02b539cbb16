//! Summaries, samples, metrics, distributions and random numbers.

use crate::dataset::*;
use firesteel_numerics::metrics::{Confusion, Curve, area_under};
use firesteel_numerics::passes::distinct::ValueCounts;
use firesteel_numerics::passes::gram::Gram;
use firesteel_numerics::passes::moments::{ClassMoments, Moments, Summary};
use firesteel_numerics::passes::quantiles::Quantiles;
use firesteel_numerics::passes::sample::Sample;
use firesteel_numerics::random::{JavaRandom, Random, XorShift, unit_of};
use firesteel_numerics::{Error, distributions};

pub const MOMENTS: Moments = Moments { counts_classes: true };
const QUANTILES: Quantiles = Quantiles { relative_error: 0.01 };
const COUNTS: ValueCounts = ValueCounts { pairs_max: 20 };

fn assert_summarizes(summary: &Summary, data: &Dataset) {
    let data = data.filter(&|row| row.weight > 0.0);
    assert_eq!(summary.count, data.rows.len() as u64);

    // The unbiased variance for reliability weights.
    let correction = 1.0 - data.sum(&|row| row.weight) / data.weight().powi(2);
    for index in 0..FEATURES {
        let x = |row: &Row| row.features[index];
        for (found, expected) in [
            (summary.mean(), data.mean(&x)),
            (summary.sum(), data.sum(&x)),
            (summary.variance(), if summary.count > 1 { data.variance(&x) / correction } else { 0.0 }),
            (summary.squares(), data.sum(&|row| x(row).powi(2))),
            (summary.magnitudes(), data.sum(&|row| x(row).abs())),
            (summary.nonzeros(), data.filter(&|row| x(row) != 0.0).rows.len() as f64),
            (summary.min(), data.each(&x).into_iter().fold(f64::MAX, f64::min)),
            (summary.max(), data.each(&x).into_iter().fold(f64::MIN, f64::max)),
        ] {
            assert_close(&[found[index]], &[expected], EXACT);
        }
    }
}

#[test]
fn moments_are_those_of_two_passes() {
    for_datasets(0, &|data, _| {
        // Zeros that are not stored are the extremes of these two.
        let data = data.with(&|row| {
            row.features[0] = row.features[0].abs();
            row.features[1] = -row.features[1].abs();
        });
        let overview = data.run(&MOMENTS);
        assert_summarizes(&overview.features, &data);

        let classes = data.run(&ClassMoments);
        assert_summarizes(&classes.total().unwrap(), &data);
        for (label, summary) in &classes.0 {
            let own = data.filter(&|row| row.label == *label);
            assert_summarizes(summary, &own);
            assert_eq!(overview.classes.0[*label as usize], own.weight());
        }
    });
}

fn assert_covariances(data: &Dataset, tolerance: f64) {
    let sums = data.run(&Gram::Plain);
    for i in 0..FEATURES {
        let x = |row: &Row| row.features[i];
        let expected = table(FEATURES, &|j| data.covariance(&x, &|row| row.features[j]));
        assert_close(&table(FEATURES, &|j| sums.covariance(i, j)), &expected, tolerance);

        let expected = [data.mean(&x), data.covariance(&x, &|row| row.label - row.extra)];
        assert_close(&[sums.mean(i), sums.covariance(i, sums.features() + 1)], &expected, tolerance);
    }
}

#[test]
fn covariances_are_those_of_two_passes() {
    for_datasets(0, &|data, _| {
        assert_covariances(data, EXACT);
        // Rows this sparse are added entry by entry.
        assert_covariances(&data.with(&|row| row.features.resize(30, 0.0)), EXACT);
    });

    // More rows in a batch than a block holds.
    let row = |id| Row::new(&table(FEATURES, &|seed| unit_of(seed as u64, id)));
    assert_covariances(&Dataset::new((0..6000).map(row).collect()), EXACT);
}

#[test]
fn a_large_mean_does_not_cancel_the_variance() {
    for_datasets(0, &|data, _| {
        let shifted = data.with(&|row| row.features[0] += 1e9);

        assert_close(&shifted.run(&MOMENTS).features.std(), &data.run(&MOMENTS).features.std(), APPROXIMATE);
        // The Gram matrix of sparse rows is not centred, so this holds only for dense ones.
        assert_covariances(&shifted.with(&|row| row.is_sparse = false), APPROXIMATE);
    });
}

#[test]
fn chi_squared_is_pearsons_sum_over_all_cells() {
    for_datasets(0, &|data, _| {
        let data = data.with(&|row| row.weight = 1.0).with(&|row| row.features[0] = row.features[0].round());
        let groups = |key: &dyn Fn(&Row) -> f64| {
            let all = (-2..=2).map(|value| data.filter(&|row| key(row) == f64::from(value)));
            Vec::from_iter(all.filter(|group| !group.rows.is_empty()))
        };
        let by_value = groups(&|row| row.features[0]);
        let by_label = groups(&|row| row.label);

        let mut statistic = 0.0;
        for value in &by_value {
            for label in &by_label {
                let observed = value.filter(&|row| row.label == label.rows[0].label).weight();
                let expected = value.weight() * label.weight() / data.weight();
                statistic += (observed - expected).powi(2) / expected;
            }
        }

        let (found, degrees) = data.run(&COUNTS).chi_squared(0).unwrap();
        assert_close(&[found], &[statistic], EXACT);
        assert_eq!(degrees, (by_value.len() - 1) * (by_label.len() - 1));
        assert_eq!(data.run(&ValueCounts { pairs_max: 3 }).chi_squared(1), None);
    });
}

#[test]
fn quantiles_of_few_rows_are_exact_and_skip_nan() {
    for_datasets(0, &|data, _| {
        let mut data = data.clone();
        let mut sorted = data.each(&|row| row.features[0]);
        sorted.sort_by(f64::total_cmp);
        data.rows.push(Row::new(&[f64::NAN; FEATURES]));

        let last = sorted.len() - 1;
        let found = data.run(&QUANTILES).0[0].quantiles(&[0.0, 0.5, 1.0]).unwrap();
        assert_eq!(found, [sorted[0], sorted[last / 2], sorted[last]]);
    });
}

#[test]
fn quantiles_of_many_rows_keep_their_relative_error() {
    // Each value is its own rank, in three orders.
    const COUNT: u32 = 50_000;
    let row = |i| Row::new(&[i, COUNT - i, i * 7919 % COUNT].map(|rank| f64::from(rank) / f64::from(COUNT)));
    let data = Dataset { rows: (0..COUNT).map(row).collect(), batch_rows: 777, placement: vec![0, 1, 1, 3] };
    let probabilities = table(21, &|step| step as f64 / 20.0);

    let sketches = data.run(&QUANTILES).0;
    assert_eq!(sketches.len(), 3);
    for sketch in sketches {
        assert_close(
            &sketch.quantiles(&probabilities).unwrap(),
            &probabilities,
            QUANTILES.relative_error / 2.0,
        );
    }
}

#[test]
fn a_sample_has_the_rows_with_the_smallest_draws() {
    for_datasets(0, &|data, _| {
        let mut drawn: Vec<_> = (0..).zip(&data.rows).filter(|(_, row)| row.weight > 0.0).collect();
        drawn.sort_by_key(|(id, _)| unit_of(9, *id).to_bits());

        for size in [0, 3, 100] {
            let found = data.run(&Sample { size, seed: 9 }).rows.into_iter().map(|row| row.features);
            assert!(found.eq(drawn.iter().take(size).map(|(_, row)| row.vector())));
        }
    });
}

#[test]
fn no_rows_give_empty_states() {
    let data = Dataset::new(Vec::new());

    assert_eq!(data.run(&MOMENTS).features.count, 0);
    assert_eq!(data.run(&Gram::Plain).weight(), 0.0);
    assert_eq!(data.run(&COUNTS).features(), None);
    assert!(data.run(&ClassMoments).0.is_empty());
    assert!(data.run(&QUANTILES).0.is_empty());
    assert!(data.run(&Sample { size: 3, seed: 1 }).rows.is_empty());
}

#[test]
fn unequal_sizes_are_an_error_within_a_task_and_between_tasks() {
    for placement in [vec![0], vec![0, 1]] {
        let data = Dataset { rows: vec![Row::new(&[1.0]), Row::new(&[1.0, 2.0])], batch_rows: 1, placement };
        for error in [
            data.run_over(&MOMENTS, data.features()).err(),
            data.run_over(&Gram::Plain, data.features()).err(),
            data.run_over(&COUNTS, data.features()).err(),
            data.run_over(&QUANTILES, data.features()).err(),
        ] {
            assert!(matches!(error, Some(Error::UnequalSizes(..))), "{error:?}");
        }
    }
}

#[test]
fn the_area_under_roc_is_the_chance_that_a_positive_outranks_a_negative() {
    for_datasets(0, &|data, _| {
        let [negatives, positives] = [0.0, 1.0].map(|class| data.filter(&|row| row.extra == class));
        let wins = |a: &Row, b: &Row| f64::from(a.label > b.label) + f64::from(a.label == b.label) / 2.0;
        let expected = positives.mean(&|positive| negatives.mean(&|negative| wins(positive, negative)));

        let mut curve = Curve::default();
        for score in [2.0, 1.0, 0.0] {
            let has_score = |row: &Row| f64::from(row.label == score);
            curve.push(score, positives.sum(&has_score), negatives.sum(&has_score));
        }
        assert_close(&[area_under(&curve.roc())], &[expected], EXACT);
    });
}

#[test]
fn metrics_of_a_confusion_matrix() {
    let cells = Confusion(vec![(0.0, 0.0, 4.0), (0.0, 1.0, 2.0), (1.0, 1.0, 3.0), (1.0, 0.0, 1.0)]);

    assert_eq!([cells.accuracy(), cells.error_rate()], [0.7, 0.3]);
    assert_eq!([cells.precision(1.0), cells.recall(1.0), cells.precision(2.0)], [0.6, 0.75, 0.0]);
    assert_close(
        &[cells.false_positive_rate(1.0), cells.f_measure(1.0, 2.0)],
        &[1.0 / 3.0, 5.0 / 7.0],
        EXACT,
    );
    assert_close(&[cells.weighted(|label| cells.recall(label))], &[0.7], EXACT);
}

/// The expected values are those of SciPy 1.17.
#[test]
fn distributions_agree_with_scipy() {
    for (found, expected) in [
        (distributions::normal_cdf(-1.3), 0.096_800_484_586),
        (distributions::normal_quantile(0.975), 1.959_963_984_540),
        (distributions::chi_squared_tail(7.5, 3.0), 0.057_558_451_973),
        (distributions::f_tail(2.5, 3.0, 17.0), 0.094_282_805_079),
        (distributions::t_tail(-2.1, 9.0), 0.065_118_282_412),
        (distributions::kolmogorov_tail(0.27, 10), 0.389_055_867_079),
        (distributions::kolmogorov_tail(0.1, 140), 0.113_536_572_901),
        (distributions::kolmogorov_tail(0.1, 141), 0.111_284_455_165),
        (distributions::kolmogorov_tail(0.02, 5000), 0.036_139_413_953),
        (distributions::digamma(0.3), -3.502_524_222_200),
        (distributions::trigamma(0.3), 12.245_364_546_108),
    ] {
        assert_close(&[found], &[expected], EXACT);
    }
}

/// The expected values are those of `Random` and `SplittableRandom` in Java 25, and of Spark's `rand(42)`.
#[test]
fn seeds_give_the_numbers_of_java_and_spark() {
    let mut java = JavaRandom::new(-42);
    assert_eq!(java.unit(), 0.272_615_468_639_747_6);
    assert_eq!([java.below(10), java.below(1024)], [2, 720]);
    // This bound rejects about half of the draws.
    assert_eq!([1_100_000_000; 3].map(|bound| java.below(bound)), [601_059_636, 736_493_986, 392_995_081]);
    assert_eq!([java.gaussian(), java.gaussian()], [0.620_157_962_241_871_3, -1.188_831_354_033_845_3]);

    assert_eq!([unit_of(7, 0), unit_of(7, 2)], [0.389_829_748_391_271_5, 0.900_760_680_606_883_4]);
    assert_close(&[XorShift::new(42).unit()], &[0.619_189], 1e-6);
}
