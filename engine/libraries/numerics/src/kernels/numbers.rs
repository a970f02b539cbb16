//! Kernels of one number.

use crate::columns::{VectorsBuilder, numbers};
use crate::glm::Glm;
use crate::{Result, invalid};
use arrow::array::{ArrayRef, Float64Array, StringArray};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// `handleInvalid`. A row that is to be skipped gets NULL.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Unseen {
    Error,
    Skip,
    Keep,
}

impl Unseen {
    pub(super) fn handle(self, kept: f64, what: impl FnOnce() -> String) -> Result<Option<f64>> {
        match self {
            Self::Error => invalid(format!("{}; handleInvalid=\"keep\" lets such rows through", what())),
            Self::Skip => Ok(None),
            Self::Keep => Ok(Some(kept)),
        }
    }
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum NumberKernel {
    /// NULL stays NULL; NaN is invalid.
    Bucketize(Vec<f64>, Unseen),
    /// Gives a vector of `size`, in which the categories from `size` on have no entry.
    OneHot {
        categories: usize,
        size: usize,
        unseen: Unseen,
    },
    /// Gives a text.
    Label(Vec<String>),
    /// By ascending categories, where −1 stands for NULL; `other` is for those that are unseen.
    Encode {
        values: Vec<(f64, f64)>,
        other: f64,
        unseen: Unseen,
    },
    Mean(Glm),
    /// Boundaries and predictions.
    Interpolate(Vec<f64>, Vec<f64>),
}

impl NumberKernel {
    pub(super) fn apply(&self, column: &ArrayRef) -> Result<ArrayRef> {
        let numbers = numbers(column)?;
        let present = |number: Option<f64>| {
            number.map_or_else(|| invalid("a number is NULL; drop such rows, or fill them in"), Ok)
        };
        let index =
            |number: f64, count: usize| (number >= 0.0 && number < count as f64).then_some(number as usize);
        let each = |row: &dyn Fn(Option<f64>) -> Result<Option<f64>>| {
            Ok(Arc::new(numbers.iter().map(row).collect::<Result<Float64Array>>()?) as ArrayRef)
        };
        match self {
            Self::Bucketize(splits, unseen) => {
                each(&|number| number.map_or(Ok(None), |number| bucket(splits, *unseen, number)))
            }
            Self::Mean(glm) => each(&|number| Ok(Some(glm.mean(present(number)?)))),
            Self::Interpolate(xs, ys) => {
                each(&|number| Ok(Some(crate::isotonic::interpolate(xs, ys, present(number)?))))
            }
            Self::Encode { values, other, unseen } => each(&|number| {
                let category = number.unwrap_or(-1.0) + 0.0;
                match values.binary_search_by(|(own, _)| own.total_cmp(&category)) {
                    Ok(at) => Ok(Some(values[at].1)),
                    Err(_) => unseen
                        .handle(*other, || format!("the category {category} was not in the training data")),
                }
            }),
            Self::Label(labels) => {
                let label = |number| match index(present(number)?, labels.len()) {
                    Some(at) => Ok(Some(labels[at].as_str())),
                    None => invalid(format!(
                        "there are {} labels, and a row has the index {}",
                        labels.len(),
                        present(number)?
                    )),
                };
                Ok(Arc::new(numbers.iter().map(label).collect::<Result<StringArray>>()?))
            }
            Self::OneHot { categories, size, unseen } => {
                let mut built = VectorsBuilder::default();
                for number in numbers {
                    let number = present(number)?;
                    let at = index(number, *categories);
                    if at.is_none() {
                        unseen.handle(0.0, || {
                            format!("there are {categories} categories, and a row has {number}")
                        })?;
                    }
                    built.sparse(*size, Some((at.unwrap_or(*categories), 1.0)).filter(|(at, _)| at < size));
                }
                built.finish()
            }
        }
    }
}

/// There are at least two splits.
fn bucket(splits: &[f64], unseen: Unseen, number: f64) -> Result<Option<f64>> {
    let (first, last) = (splits[0], splits[splits.len() - 1]);
    if number.is_nan() {
        return unseen.handle((splits.len() - 1) as f64, || "a number for Bucketizer is NaN".to_owned());
    } else if number < first || number > last {
        return invalid(format!(
            "{number} is outside of the splits, {first} to {last}; begin and end them with infinities"
        ));
    }
    Ok(Some((splits.partition_point(|split| *split <= number).min(splits.len() - 1) - 1) as f64))
}

pub(super) fn residuals(glm: Glm, kind: &str, columns: &[ArrayRef]) -> Result<ArrayRef> {
    let [labels, means, weights] = columns else {
        return Err(crate::columns::mistyped("labels, predictions and weights"));
    };
    let residual = |y: f64, mean: f64, weight: f64| match kind {
        "deviance" => glm.family.deviance(y, mean, weight).max(0.0).sqrt().copysign(y - mean),
        "pearson" => (y - mean) * weight.sqrt() / glm.family.variance(mean).sqrt(),
        "working" => (y - mean) * glm.link.derivative(mean),
        _ => y - mean,
    };
    let rows = numbers(labels)?.iter().zip(numbers(means)?).zip(numbers(weights)?);
    Ok(Arc::new(rows.map(|((y, mean), weight)| Some(residual(y?, mean?, weight?))).collect::<Float64Array>()))
}
