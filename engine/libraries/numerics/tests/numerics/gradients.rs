//! Losses against their formulas, and gradients against finite differences of those.

use crate::dataset::*;
use firesteel_numerics::glm::{Family, Glm, Link};
use firesteel_numerics::kernels::Predictor;
use firesteel_numerics::passes::factorization::{FactorizationLoss, Machine};
use firesteel_numerics::passes::linear::{LinearLoss, Loss};
use firesteel_numerics::passes::perceptron::{Network, PerceptronLoss};
use firesteel_numerics::{Kernel, Matrix};

fn cross_entropy(margins: &[f64], label: f64) -> f64 {
    total(margins.len(), &|class| margins[class].exp()).ln() - margins[label as usize]
}

fn row_loss(loss: Loss, row: &Row, margins: &[f64], scale: f64) -> f64 {
    let margin = margins[0];
    match loss {
        Loss::Squared(factor) => (factor * row.label - margin).powi(2) / 2.0,
        Loss::Logistic => cross_entropy(&[0.0, margin], row.label),
        Loss::Multinomial => cross_entropy(margins, row.label),
        Loss::Hinge => (if row.label == 1.0 { 1.0 - margin } else { 1.0 + margin }).max(0.0),
        Loss::Huber(epsilon) => {
            let error = ((row.label - margin) / scale).abs();
            let huber = error.powi(2) - (error - epsilon).max(0.0).powi(2);
            (scale + huber * scale) / 2.0
        }
        Loss::Survival => {
            let cumulative_hazard = (row.label / margin.exp()).powf(1.0 / scale.exp());
            cumulative_hazard - row.extra * (cumulative_hazard / scale.exp()).ln()
        }
    }
}

fn check_linear(loss: Loss, outputs: usize, label: fn(f64) -> f64) {
    // A point has the coefficients, the intercepts, and the scale less 1.5.
    let size = outputs * FEATURES;
    for_datasets(size + outputs + 1, &|data, point| {
        let data = data.with(&|row| row.label = label(row.label));
        let model = |point: &[f64]| {
            data.sum(&|row| {
                let margin = |output| dot(&row.features, &point[output * FEATURES..]) + point[size + output];
                row_loss(loss, row, &table(outputs, &margin), point[size + outputs] + 1.5)
            })
        };

        let coefficients = Matrix { rows: outputs, columns: FEATURES, values: point[..size].to_vec() };
        let intercepts = point[size..size + outputs].to_vec();
        let found =
            data.run(&LinearLoss { loss, coefficients, intercepts, scale: point[size + outputs] + 1.5 });
        assert_close(&[found.weight, found.loss], &[data.weight(), model(point)], EXACT);

        let slopes = [found.coefficients.0, found.intercepts.0, vec![found.scale]].concat();
        assert_close(&slopes, &gradient(&model, point), APPROXIMATE);
    });
}

#[test]
fn of_linear_regressions() {
    check_linear(Loss::Squared(0.7), 1, |label| label);
    check_linear(Loss::Huber(1.35), 1, |label| label);
    check_linear(Loss::Survival, 1, |label| label + 0.5);
}

#[test]
fn of_linear_classifiers() {
    check_linear(Loss::Logistic, 1, |label| label % 2.0);
    check_linear(Loss::Hinge, 1, |label| label % 2.0);
    check_linear(Loss::Multinomial, 3, |label| label);
}

#[test]
fn huge_margins_do_not_overflow() {
    let data = Dataset::new(vec![Row::new(&[1e4]), Row::new(&[-1e4])]);
    for (loss, values) in [(Loss::Logistic, vec![1.0]), (Loss::Multinomial, vec![0.0, 1.0])] {
        let intercepts = vec![0.0; values.len()];
        let coefficients = Matrix { rows: values.len(), columns: 1, values };
        let found = data.run(&LinearLoss { loss, coefficients, intercepts, scale: 1.0 });

        assert_eq!(found.loss, 1e4);
        assert_eq!(found.coefficients.0.last(), Some(&1e4));
    }
}

#[test]
fn of_factorization_machines() {
    // A point has two factors for each feature, the linear terms, and the intercept.
    let margin = |point: &[f64], x: &[f64]| {
        let pair = |i: usize, j: usize| dot(&point[2 * i..][..2], &point[2 * j..]) * x[i] * x[j];
        total(FEATURES, &|i| total(i, &|j| pair(i, j))) + dot(x, &point[2 * FEATURES..]) + point[3 * FEATURES]
    };

    for_datasets(3 * FEATURES + 1, &|data, point| {
        let data = data.with(&|row| row.weight = 1.0).with(&|row| row.label %= 2.0);
        let factors = Matrix { rows: FEATURES, columns: 2, values: point[..2 * FEATURES].to_vec() };
        let linear = point[2 * FEATURES..3 * FEATURES].to_vec();
        let machine = Machine { factors, linear, intercept: point[3 * FEATURES] };
        data.assert_kernel(Kernel::Score(Predictor::Machine(machine.clone())), &|x| vec![margin(point, x)]);

        for (loss, factor) in [(Loss::Logistic, 1.0), (Loss::Squared(1.0), 2.0)] {
            let model = |point: &[f64]| {
                factor * data.sum(&|row| row_loss(loss, row, &[margin(point, &row.features)], 0.0))
            };
            let is_logistic = loss == Loss::Logistic;
            let found =
                data.run(&FactorizationLoss { machine: machine.clone(), is_logistic, batch: (1, 1.0) });

            assert_close(&[found.weight, found.loss], &[data.weight(), model(point)], EXACT);
            assert_close(
                &[found.coefficients.0, found.intercepts.0].concat(),
                &gradient(&model, point),
                APPROXIMATE,
            );
        }
    });
}

/// `sizes` are those of the layers above the input.
fn forward(sizes: &[usize], weights: &[f64], input: &[f64]) -> Vec<f64> {
    let input = [input, &[1.0]].concat();
    let (own, later) = weights.split_at(input.len() * sizes[0]);
    let margin = |unit| total(input.len(), &|from| input[from] * own[from * sizes[0] + unit]);
    if sizes.len() == 1 {
        return table(sizes[0], &margin);
    }
    forward(&sizes[1..], later, &table(sizes[0], &|unit| 1.0 / (1.0 + (-margin(unit)).exp())))
}

#[test]
fn of_perceptrons() {
    for layers in [vec![FEATURES, 3], vec![FEATURES, 4, 2, 3]] {
        for_datasets(Network::weight_count(&layers), &|data, point| {
            let data = data.with(&|row| row.weight = 1.0);
            let model = |point: &[f64]| {
                data.sum(&|row| cross_entropy(&forward(&layers[1..], point, &row.features), row.label))
            };
            let network = Network { layers: layers.clone(), weights: point.to_vec() };

            let found = data.run(&PerceptronLoss(network.clone()));
            assert_close(&[found.weight, found.loss], &[data.weight(), model(point)], EXACT);
            assert_close(&found.coefficients.0, &gradient(&model, point), APPROXIMATE);
            data.assert_kernel(Kernel::Scores(Predictor::Network(network)), &|x| {
                forward(&layers[1..], point, x)
            });
        });
    }
}

#[test]
fn links_have_their_inverses_and_derivatives() {
    let powers = [0.0, 1.0, -1.0, 0.5].map(Link::Power);
    for link in powers.into_iter().chain([Link::Logit, Link::Probit, Link::CLogLog]) {
        for mean in [0.01, 0.3, 0.5, 0.95] {
            assert_close(&[Glm { family: Family::Binomial, link }.mean(link.of(mean))], &[mean], EXACT);
            assert_close(&[link.derivative(mean)], &gradient(&|x| link.of(x[0]), &[mean]), APPROXIMATE);
        }
    }
}

#[test]
fn a_deviance_is_zero_at_the_label_and_its_slope_follows_the_variance() {
    for family in [0.0, 1.0, 1.5, 2.0, 3.0].map(Family::Tweedie).into_iter().chain([Family::Binomial]) {
        assert_close(&[family.deviance(0.4, 0.4, 3.0)], &[0.0], EXACT);

        for mean in [0.1, 0.8] {
            let slope = gradient(&|x| family.deviance(0.4, x[0], 3.0), &[mean]);
            assert_close(&slope, &[2.0 * 3.0 * (mean - 0.4) / family.variance(mean)], APPROXIMATE);
        }
    }
}
