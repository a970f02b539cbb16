//! What transformers and models compute for each row.

mod checks;
mod libsvm;
mod numbers;
mod predict;
mod statistics;
mod text;
mod vectors;

pub use checks::Rule;
pub use numbers::{NumberKernel, Unseen};
pub use predict::{Decision, Predictor, Probability};
pub use statistics::Statistic;
pub use text::TextKernel;
pub use vectors::VectorKernel;

use crate::columns::{VectorsBuilder, mistyped};
use crate::passes::als::Factors;
use crate::trees::Binning;
use crate::{Result, VectorRef};
use arrow::array::{ArrayRef, Float64Array};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// A function of columns. Numbers arrive as doubles.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum Kernel {
    /// Gives its column unchanged, or fails. Errors call a value by the name.
    Check(String, Rule),
    OfNumber(NumberKernel),
    OfVector(VectorKernel),
    OfText(TextKernel),
    /// Concatenates numbers and vectors. NULL becomes NaN where the lengths are given.
    Assemble {
        names: Vec<String>,
        lengths: Option<Vec<usize>>,
        rejects_nan: bool,
    },
    /// For each column and each of its features: the number of categories, or 1.
    Interact(Vec<Vec<usize>>),
    /// Texts are categories, and doubles are numbers.
    HashFeatures {
        names: Vec<String>,
        size: usize,
    },
    /// Between two vectors: Jaccard's, or Euclid's.
    Distance {
        is_jaccard: bool,
    },
    /// Of the states of the pass `Moments`: a vector, or the count.
    Statistic(Statistic),
    /// Of a label, a prediction and a weight: `deviance`, `pearson`, `working` or `response`.
    Residual(crate::glm::Glm, String),
    ParseLibsvm {
        size: Option<usize>,
        is_dense: bool,
    },
    /// Of a label and a vector.
    FormatLibsvm,
    Bin(Binning),
    /// A vector for each row.
    Scores(Predictor),
    /// The first of the scores.
    Score(Predictor),
    Probability(Probability),
    Decide(Decision),
    /// Of a user and an item; NaN if one is unknown.
    Rate(Factors, Factors),
    /// Of an array of factors: the best so many of these, as structs of an id and a rating.
    Recommend(Factors, usize),
}

impl Kernel {
    pub fn encode(&self) -> Result<Vec<u8>> {
        Ok(bincode::serialize(self)?)
    }

    pub fn decode(bytes: &[u8]) -> Result<Self> {
        Ok(bincode::deserialize(bytes)?)
    }

    pub fn apply(&self, columns: &[ArrayRef]) -> Result<ArrayRef> {
        let (Some(first), Some(last)) = (columns.first(), columns.last()) else {
            return Err(mistyped("anything"));
        };
        match self {
            Self::Check(name, rule) => rule.check(name, first).map(|()| Arc::clone(first)),
            Self::OfNumber(kernel) => kernel.apply(first),
            Self::OfVector(kernel) => kernel.apply(first),
            Self::OfText(kernel) => kernel.apply(first),
            Self::Assemble { names, lengths, rejects_nan } => {
                vectors::assemble(columns, names, lengths.as_deref(), *rejects_nan)
            }
            Self::Interact(categories) => vectors::interact(columns, categories),
            Self::HashFeatures { names, size } => text::hash_features(columns, names, *size),
            Self::Distance { is_jaccard } => vectors::distances(first, last, *is_jaccard),
            Self::Statistic(statistic) => statistic.apply(first),
            Self::Residual(glm, kind) => numbers::residuals(*glm, kind, columns),
            Self::ParseLibsvm { size, is_dense } => libsvm::parse(first, *size, *is_dense),
            Self::FormatLibsvm => libsvm::format(first, last),
            Self::Bin(binning) => binning.apply(first),
            Self::Scores(predictor) => predictor.scores(first),
            Self::Score(predictor) => predictor.first_scores(first),
            Self::Probability(probability) => probability.apply(first),
            Self::Decide(decision) => number_of_each(first, |scores| Ok(decision.of(scores.values))),
            Self::Rate(users, items) => predict::rate(users, items, first, last),
            Self::Recommend(targets, count) => predict::recommend(targets, *count, first),
        }
    }
}

fn vector_of_each(
    column: &ArrayRef,
    mut row: impl FnMut(VectorRef<'_>, &mut VectorsBuilder) -> Result<()>,
) -> Result<ArrayRef> {
    let mut built = VectorsBuilder::default();
    crate::columns::present_vectors(column)?.into_iter().try_for_each(|vector| row(vector, &mut built))?;
    built.finish()
}

fn number_of_each(column: &ArrayRef, row: impl FnMut(VectorRef<'_>) -> Result<f64>) -> Result<ArrayRef> {
    let numbers: Vec<f64> =
        crate::columns::present_vectors(column)?.into_iter().map(row).collect::<Result<_>>()?;
    Ok(Arc::new(Float64Array::from(numbers)))
}

/// Sorts entries by their index, and adds those that have the same.
fn summed(entries: &mut Vec<(usize, f64)>) {
    entries.sort_by_key(|(at, _)| *at);
    entries.dedup_by(|next, kept| (next.0 == kept.0).then(|| kept.1 += next.1).is_some());
}
