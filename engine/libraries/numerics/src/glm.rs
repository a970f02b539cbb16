//! Families and links of generalized linear models.

use crate::distributions::{ln_gamma, normal_cdf, normal_density, normal_quantile};
use crate::{Result, invalid};
use serde::{Deserialize, Serialize};

const EPSILON: f64 = 1e-16;
/// Stands for a count of 0 where its logarithm is needed.
const NEAR_ZERO: f64 = 0.1;

#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
pub enum Family {
    Binomial,
    /// The variance is the mean to this power: 0 is Gaussian, 1 Poisson, 2 gamma.
    Tweedie(f64),
}

#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
pub enum Link {
    /// 0 is the logarithm.
    Power(f64),
    Logit,
    Probit,
    CLogLog,
}

#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
pub struct Glm {
    pub family: Family,
    pub link: Link,
}

impl Family {
    pub fn initial_mean(self, label: f64, weight: f64) -> Result<f64> {
        match self {
            Self::Binomial if (0.0..=1.0).contains(&label) => Ok((weight * label + 0.5) / (weight + 1.0)),
            Self::Binomial => invalid(format!("the binomial family takes labels from 0 to 1, not {label}")),
            Self::Tweedie(0.0) => Ok(label),
            Self::Tweedie(power) if label < 0.0 || (label == 0.0 && power >= 2.0) => {
                invalid(format!("a family with the variance power {power} cannot have the label {label}"))
            }
            Self::Tweedie(power) if label == 0.0 || power == 1.0 => Ok(label.max(NEAR_ZERO)),
            Self::Tweedie(_) => Ok(label),
        }
    }

    pub fn variance(self, mean: f64) -> f64 {
        match self {
            Self::Binomial => mean * (1.0 - mean),
            Self::Tweedie(power) => mean.powf(power),
        }
    }

    pub fn deviance(self, y: f64, mean: f64, weight: f64) -> f64 {
        let entropy = |y: f64, mean: f64| if y == 0.0 { 0.0 } else { y * (y / mean).ln() };
        let integral = |y: f64, power: f64| (y.powf(power) - mean.powf(power)) / power;
        weight
            * match self {
                Self::Binomial => 2.0 * (entropy(y, mean) + entropy(1.0 - y, 1.0 - mean)),
                Self::Tweedie(0.0) => (y - mean).powi(2),
                Self::Tweedie(1.0) => 2.0 * (entropy(y, mean) - (y - mean)),
                Self::Tweedie(2.0) => -2.0 * ((y / mean).ln() - (y - mean) / mean),
                Self::Tweedie(power) => {
                    let floored = if power < 2.0 { y.max(NEAR_ZERO) } else { y };
                    2.0 * (y * integral(floored, 1.0 - power) - integral(y, 2.0 - power))
                }
            }
    }

    /// What a row adds to the log-likelihood of the AIC. For the Gaussian family that is only half the logarithm of its weight.
    pub fn log_likelihood(self, y: f64, mean: f64, weight: f64, dispersion: f64) -> f64 {
        match self {
            Self::Binomial => {
                let (trials, hits) = (weight.round(), (y * weight).round());
                let ways = ln_gamma(trials + 1.0) - ln_gamma(hits + 1.0) - ln_gamma(trials - hits + 1.0);
                ways + hits * mean.ln() + (trials - hits) * (1.0 - mean).ln()
            }
            Self::Tweedie(0.0) => 0.5 * weight.ln(),
            Self::Tweedie(1.0) => weight * (y.trunc() * mean.ln() - mean - ln_gamma(y.trunc() + 1.0)),
            Self::Tweedie(_) => {
                let (shape, scale) = (1.0 / dispersion, mean * dispersion);
                weight * ((shape - 1.0) * y.ln() - y / scale - ln_gamma(shape) - shape * scale.ln())
            }
        }
    }
}

impl Link {
    pub fn of(self, mean: f64) -> f64 {
        match self {
            Self::Power(0.0) => mean.ln(),
            Self::Power(power) => mean.powf(power),
            Self::Logit => (mean / (1.0 - mean)).ln(),
            Self::Probit => normal_quantile(mean),
            Self::CLogLog => (-(-mean).ln_1p()).ln(),
        }
    }

    pub fn derivative(self, mean: f64) -> f64 {
        match self {
            Self::Power(0.0) => 1.0 / mean,
            Self::Power(power) => power * mean.powf(power - 1.0),
            Self::Logit => 1.0 / (mean * (1.0 - mean)),
            Self::Probit => 1.0 / normal_density(normal_quantile(mean)),
            Self::CLogLog => 1.0 / ((mean - 1.0) * (-mean).ln_1p()),
        }
    }
}

impl Glm {
    pub const GAUSSIAN: Self = Self { family: Family::Tweedie(0.0), link: Link::Power(1.0) };

    /// The inverse of the link, kept inside the family's range.
    pub fn mean(self, eta: f64) -> f64 {
        let mean = match self.link {
            Link::Power(0.0) => eta.exp(),
            Link::Power(power) => eta.powf(1.0 / power),
            Link::Logit => crate::vector::sigmoid(eta),
            Link::Probit => normal_cdf(eta),
            Link::CLogLog => 1.0 - (-eta.exp()).exp(),
        };
        match self.family {
            Family::Binomial => mean.clamp(EPSILON, 1.0 - EPSILON),
            Family::Tweedie(0.0) => mean.clamp(f64::MIN, f64::MAX),
            Family::Tweedie(_) => mean.clamp(EPSILON, f64::MAX),
        }
    }
}
