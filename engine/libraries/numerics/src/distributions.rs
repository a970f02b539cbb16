//! The distributions behind p-values. Arguments without a meaning give NaN.

use statrs::function::{beta, erf, gamma};
use std::f64::consts::{PI, SQRT_2};

pub fn ln_gamma(x: f64) -> f64 {
    libm::lgamma(x)
}

pub fn digamma(x: f64) -> f64 {
    gamma::digamma(x)
}

pub fn trigamma(x: f64) -> f64 {
    // The recurrence, up to where the asymptotic series is exact.
    let (near, x) = (0..20).fold((0.0, x), |(sum, x), _| (sum + 1.0 / (x * x), x + 1.0));
    near + 1.0 / x + 0.5 / x.powi(2) + 1.0 / (6.0 * x.powi(3)) - 1.0 / (30.0 * x.powi(5))
}

pub fn normal_cdf(x: f64) -> f64 {
    0.5 * libm::erfc(-x / SQRT_2)
}

pub fn normal_density(x: f64) -> f64 {
    (-0.5 * x * x).exp() / (2.0 * PI).sqrt()
}

pub fn normal_quantile(p: f64) -> f64 {
    -SQRT_2 * erf::erfc_inv(2.0 * p)
}

/// The chance of a statistic at least this large. As in Spark it is 1 − cdf, and so 0 below 1e-16.
pub fn chi_squared_tail(statistic: f64, degrees: f64) -> f64 {
    match statistic {
        _ if statistic <= 0.0 => 1.0,
        _ => 1.0 - gamma::checked_gamma_lr(degrees / 2.0, statistic / 2.0).unwrap_or(f64::NAN),
    }
}

pub fn f_tail(statistic: f64, between: f64, within: f64) -> f64 {
    1.0 - regularized_beta(between / 2.0, within / 2.0, 1.0 / (1.0 + within / (between * statistic.max(0.0))))
}

/// Two-sided.
pub fn t_tail(statistic: f64, degrees: f64) -> f64 {
    2.0 * (1.0
        - (1.0 - 0.5 * regularized_beta(degrees / 2.0, 0.5, degrees / (degrees + statistic * statistic))))
}

fn regularized_beta(a: f64, b: f64, x: f64) -> f64 {
    if x.is_nan() { x } else { beta::checked_beta_reg(a, b, x).unwrap_or(f64::NAN) }
}

/// Of the Kolmogorov-Smirnov statistic of so many values.
pub fn kolmogorov_tail(statistic: f64, count: usize) -> f64 {
    let n = count as f64;
    if count <= 140 {
        return 1.0 - kolmogorov_exact(statistic, count);
    }
    // Pelz and Good's expansion in powers of 1/√n.
    let z = statistic * n.sqrt();
    let series = |first: f64, term: &dyn Fn(f64) -> f64| -> f64 {
        let squares = (0..200).map(|k| (PI * (f64::from(k) + first)).powi(2));
        squares.map(|square| term(square) * (-square / (2.0 * z * z)).exp()).sum::<f64>() * (2.0 * PI).sqrt()
    };
    let power = |exponent: i32| z.powi(exponent);
    let second = |s: f64| {
        6.0 * power(6)
            + 2.0 * power(4)
            + (2.0 * power(4) - 5.0 * power(2)) * s
            + (1.0 - 2.0 * power(2)) * s * s
    };
    let third = |s: f64| {
        (5.0 - 30.0 * power(2)) * s.powi(3)
            + (212.0 * power(4) - 60.0 * power(2)) * s * s
            + (135.0 * power(4) - 96.0 * power(6)) * s
            - 30.0 * power(6)
            - 90.0 * power(8)
    };
    let terms = [
        series(0.5, &|_| 1.0) / z,
        series(0.5, &|s| s - power(2)) / (6.0 * power(4)),
        series(0.5, &second) / (72.0 * power(7)) - series(1.0, &|s| s) / (36.0 * power(3)),
        series(0.5, &third) / (6480.0 * power(10))
            + series(1.0, &|s| 3.0 * s * power(2) - s * s) / (216.0 * power(6)),
    ];
    (1.0 - (0..).zip(terms).map(|(at, term)| term / n.sqrt().powi(at)).sum::<f64>()).clamp(0.0, 1.0)
}

/// Durbin's matrix, as Marsaglia, Tsang and Wang evaluate it.
fn kolmogorov_exact(statistic: f64, count: usize) -> f64 {
    let scaled = count as f64 * statistic;
    if statistic >= 1.0 || scaled <= 0.5 || scaled.is_nan() {
        return f64::from(statistic >= 1.0);
    }
    let k = scaled.ceil() as usize;
    let (size, h) = (2 * k - 1, k as f64 - scaled);
    let matrix = crate::Matrix::from_fn(size, size, |row, column| {
        let Some(steps) = (row + 1).checked_sub(column) else { return 0.0 };
        let edges = f64::from(column == 0) + f64::from(row == size - 1);
        let corner = if edges == 2.0 { (2.0 * h - 1.0).max(0.0).powi(size as i32) } else { 0.0 };
        (1.0 - edges * h.powi(steps as i32) + corner) / ln_gamma(steps as f64 + 1.0).exp()
    });
    let mut vector: Vec<f64> = (0..size).map(|at| f64::from(at == k - 1)).collect();
    for step in 1..=count {
        vector =
            matrix.iter_rows().map(|row| crate::dot(row, &vector) * step as f64 / count as f64).collect();
    }
    vector[k - 1]
}
