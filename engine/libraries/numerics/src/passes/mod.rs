//! Passes over the training data. Each task folds its rows into a state, and the driver merges the states.

pub mod als;
pub mod clusters;
pub mod distinct;
pub mod factorization;
pub mod gram;
pub mod linear;
pub mod mixture;
pub mod moments;
pub mod patterns;
pub mod perceptron;
pub mod quantiles;
pub mod sample;
pub mod topics;
pub mod words;

use crate::columns::{mistyped, numbers, present_vectors};
use crate::{Error, Result, VectorRef, add_scaled, invalid, same_size};
use arrow::array::{ArrayRef, AsArray};
use arrow::datatypes::Int64Type;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

/// A batch of training rows. The columns are `features, label, weight, extra, id`.
pub struct Instances<'a> {
    features: &'a ArrayRef,
    pub labels: &'a [f64],
    pub weights: &'a [f64],
    /// The algorithm's own number: an offset, a censor, a margin.
    pub extras: &'a [f64],
    /// The same in each pass.
    pub ids: &'a [i64],
}

impl<'a> Instances<'a> {
    pub fn of(columns: &'a [ArrayRef]) -> Result<Self> {
        let [features, labels, weights, extras, ids] = columns else { return Err(mistyped("instances")) };
        if [labels, weights, extras, ids].iter().any(|column| column.null_count() > 0) {
            return invalid("a label, prediction or weight is NULL; drop such rows, or fill them in");
        }
        Ok(Self {
            features,
            labels: numbers(labels)?.values(),
            weights: numbers(weights)?.values(),
            extras: numbers(extras)?.values(),
            ids: ids.as_primitive_opt::<Int64Type>().ok_or_else(|| mistyped("ids"))?.values(),
        })
    }

    pub fn vectors(&self) -> Result<Vec<VectorRef<'a>>> {
        present_vectors(self.features)
    }

    /// Fails unless all have this size.
    pub fn vectors_of(&self, size: usize) -> Result<Vec<VectorRef<'a>>> {
        let vectors = self.vectors()?;
        vectors.iter().try_for_each(|vector| same_size(size, vector.size))?;
        Ok(vectors)
    }

    pub(crate) fn features(&self) -> &'a ArrayRef {
        self.features
    }
}

pub trait State: Default + Serialize + DeserializeOwned + Send + Sync {
    /// Either side may have seen no row.
    fn merge(&mut self, other: Self) -> Result<()>;
}

pub trait Pass: Serialize + DeserializeOwned + Send + Sync + 'static {
    type State: State;

    fn update(&self, state: &mut Self::State, rows: &Instances<'_>) -> Result<()>;

    /// The last step of a task.
    fn finish(&self, _state: &mut Self::State) {}
}

/// Numbers that are added one by one.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Sums(pub Vec<f64>);

impl Sums {
    pub fn sized(&mut self, size: usize) -> &mut [f64] {
        self.0.resize(size, 0.0);
        &mut self.0
    }
}

impl State for Sums {
    fn merge(&mut self, other: Self) -> Result<()> {
        let size = self.0.len().max(other.0.len());
        add_scaled(self.sized(size), 1.0, &other.0);
        Ok(())
    }
}

impl<T: Serialize + DeserializeOwned + Send + Sync> State for Vec<T> {
    fn merge(&mut self, other: Self) -> Result<()> {
        self.extend(other);
        Ok(())
    }
}

/// A pass with its state, in a task.
pub trait Fold: Send + Sync {
    fn update(&mut self, columns: &[ArrayRef]) -> Result<()>;

    /// Appends the state, behind its length.
    fn write_state(&mut self, to: &mut Vec<u8>) -> Result<()>;
}

impl<P: Pass> Fold for (P, P::State) {
    fn update(&mut self, columns: &[ArrayRef]) -> Result<()> {
        self.0.update(&mut self.1, &Instances::of(columns)?)
    }

    fn write_state(&mut self, to: &mut Vec<u8>) -> Result<()> {
        self.0.finish(&mut self.1);
        to.extend(bincode::serialized_size(&self.1)?.to_le_bytes());
        Ok(bincode::serialize_into(to, &self.1)?)
    }
}

/// A pass that executors know. These functions are not generic, so that they are compiled here, with optimizations.
pub trait Registered: Pass {
    fn encode(&self) -> Result<Vec<u8>>;

    /// Of what [`Fold::write_state`] has written in each task.
    fn merged(states: &[u8]) -> Result<Self::State>;
}

fn merged<S: State>(mut bytes: &[u8]) -> Result<S> {
    let mut states = Vec::new();
    while !bytes.is_empty() {
        let state: &[u8] = bincode::deserialize(bytes)?;
        bytes = &bytes[size_of::<u64>() + state.len()..];
        states.push(state);
    }
    // Sums of floats depend on their order, and tasks end in any.
    states.sort_unstable();
    let mut all = S::default();
    states.into_iter().try_for_each(|state| all.merge(bincode::deserialize(state)?))?;
    Ok(all)
}

macro_rules! register {
    ($($pass:ty),* $(,)?) => {
        $(impl Registered for $pass {
            fn encode(&self) -> Result<Vec<u8>> {
                Ok(bincode::serialize(&(stringify!($pass), self))?)
            }

            fn merged(states: &[u8]) -> Result<Self::State> {
                merged(states)
            }
        })*

        /// The inverse of [`Registered::encode`].
        pub fn decode(bytes: &[u8]) -> Result<Box<dyn Fold>> {
            let name: &str = bincode::deserialize(bytes)?;
            $(if name == stringify!($pass) {
                let (_, pass): (&str, $pass) = bincode::deserialize(bytes)?;
                return Ok(Box::new((pass, <$pass as Pass>::State::default())));
            })*
            Err(Error::Encoding(format!("there is no pass {name}")))
        }
    };
}

register!(
    als::SolveFactors,
    clusters::ClusterSums,
    clusters::Oversample,
    clusters::Silhouette,
    clusters::SplitSums,
    crate::trees::BoostingErrors,
    crate::trees::Histograms,
    distinct::ValueCounts,
    factorization::FactorizationLoss,
    gram::GlmStatistics,
    gram::Gram,
    linear::LinearLoss,
    mixture::Expectation,
    moments::ClassMoments,
    patterns::Mine,
    moments::Moments,
    perceptron::PerceptronLoss,
    quantiles::Quantiles,
    sample::Sample,
    topics::TopicCounts,
    words::SkipGram,
);
