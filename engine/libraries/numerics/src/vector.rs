//! Dense and sparse vectors.

use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Vector {
    pub size: usize,
    /// `None` if it is dense. Each is below `size`.
    pub indices: Option<Vec<i32>>,
    pub values: Vec<f64>,
}

#[derive(Debug, Clone, Copy)]
pub struct VectorRef<'a> {
    pub size: usize,
    pub indices: Option<&'a [i32]>,
    pub values: &'a [f64],
}

impl Vector {
    pub fn dense(values: Vec<f64>) -> Self {
        Self { size: values.len(), indices: None, values }
    }

    pub fn sparse(size: usize, entries: impl IntoIterator<Item = (usize, f64)>) -> Self {
        let (indices, values) = entries.into_iter().map(|(at, value)| (at as i32, value)).unzip();
        Self { size, indices: Some(indices), values }
    }

    /// Without the zeros.
    pub fn sparse_of(values: &[f64]) -> Self {
        Self::sparse(values.len(), values.iter().copied().enumerate().filter(|(_, value)| *value != 0.0))
    }

    /// Dense or sparse, whichever Spark takes for smaller.
    pub fn compressed(values: Vec<f64>) -> Self {
        let nonzeros = values.iter().filter(|value| **value != 0.0).count();
        if is_smaller_sparse(nonzeros, values.len()) { Self::sparse_of(&values) } else { Self::dense(values) }
    }

    pub fn view(&self) -> VectorRef<'_> {
        VectorRef { size: self.size, indices: self.indices.as_deref(), values: &self.values }
    }

    pub fn to_dense(&self) -> Vec<f64> {
        self.view().to_dense()
    }

    pub fn is_valid(&self) -> bool {
        self.view().is_valid()
    }
}

pub(crate) fn is_smaller_sparse(nonzeros: usize, size: usize) -> bool {
    3 * nonzeros + 4 < 2 * size
}

impl<'a> VectorRef<'a> {
    pub fn dense(values: &'a [f64]) -> Self {
        Self { size: values.len(), indices: None, values }
    }

    pub fn is_valid(self) -> bool {
        match self.indices {
            None => self.values.len() == self.size,
            Some(indices) => {
                indices.len() == self.values.len()
                    && indices.iter().all(|at| usize::try_from(*at).is_ok_and(|at| at < self.size))
            }
        }
    }

    /// The stored entries, which may be zeros.
    pub fn entries(self) -> impl Iterator<Item = (usize, f64)> + 'a {
        let index = move |at: usize| self.indices.map_or(at, |indices| indices[at] as usize);
        self.values.iter().enumerate().map(move |(at, value)| (index(at), *value))
    }

    pub fn nonzeros(self) -> impl Iterator<Item = (usize, f64)> + 'a {
        self.entries().filter(|(_, value)| *value != 0.0)
    }

    /// 0 beyond the end.
    #[inline]
    pub fn get(self, index: usize) -> f64 {
        let at = self.indices.map_or(Some(index), |indices| indices.binary_search(&(index as i32)).ok());
        at.and_then(|at| self.values.get(at)).copied().unwrap_or(0.0)
    }

    #[inline]
    pub fn dot(self, dense: &[f64]) -> f64 {
        match self.indices {
            None => dot(self.values, dense),
            Some(_) => self.entries().map(|(at, value)| value * dense[at]).fold(0.0, |sum, term| sum + term),
        }
    }

    /// `sum += factor · self`
    #[inline]
    pub fn add_to(self, sum: &mut [f64], factor: f64) {
        match self.indices {
            None => add_scaled(sum, factor, self.values),
            Some(_) => self.entries().for_each(|(at, value)| sum[at] += factor * value),
        }
    }

    pub fn squared_norm(self) -> f64 {
        dot(self.values, self.values)
    }

    pub fn to_dense(self) -> Vec<f64> {
        let mut dense = vec![0.0; self.size];
        self.entries().for_each(|(at, value)| dense[at] = value);
        dense
    }

    pub fn to_owned(self) -> Vector {
        Vector { size: self.size, indices: self.indices.map(<[i32]>::to_vec), values: self.values.to_vec() }
    }
}

/// Four sums side by side, which the compiler may keep in vector registers.
#[inline]
pub(crate) fn sum_of_pairs(one: &[f64], other: &[f64], term: impl Fn(f64, f64) -> f64) -> f64 {
    let length = one.len().min(other.len());
    let ((ones, one_rest), (others, other_rest)) =
        (one[..length].as_chunks::<4>(), other[..length].as_chunks::<4>());
    let mut sums = [0.0; 4];
    for (one, other) in ones.iter().zip(others) {
        for lane in 0..4 {
            sums[lane] += term(one[lane], other[lane]);
        }
    }
    let sum = sums[0] + sums[1] + sums[2] + sums[3];
    one_rest.iter().zip(other_rest).fold(sum, |sum, (one, other)| sum + term(*one, *other))
}

#[inline]
pub fn dot(one: &[f64], other: &[f64]) -> f64 {
    sum_of_pairs(one, other, |one, other| one * other)
}

pub fn norm(values: &[f64]) -> f64 {
    dot(values, values).sqrt()
}

#[inline]
pub fn add_scaled(sum: &mut [f64], factor: f64, values: &[f64]) {
    sum.iter_mut().zip(values).for_each(|(sum, value)| *sum += factor * value);
}

/// The first of the largest.
pub fn position_of_max(values: &[f64]) -> usize {
    (1..values.len()).fold(0, |best, at| if values[at] > values[best] { at } else { best })
}

/// Turns logarithms of weights into probabilities, and returns the logarithm of the weights' sum.
pub(crate) fn softmax(values: &mut [f64]) -> f64 {
    let top = position_of_max(values);
    let Some(&max) = values.get(top) else { return f64::NEG_INFINITY };
    if max == f64::INFINITY {
        values.iter_mut().enumerate().for_each(|(at, value)| *value = f64::from(at == top));
        return max;
    }
    values.iter_mut().for_each(|value| *value = (*value - max).exp());
    let sum: f64 = values.iter().sum();
    values.iter_mut().for_each(|value| *value /= sum);
    max + sum.ln()
}

pub(crate) fn sigmoid(x: f64) -> f64 {
    1.0 / (1.0 + (-x).exp())
}

/// ln(1 + eˣ), without overflow.
pub(crate) fn softplus(x: f64) -> f64 {
    x.max(0.0) + (-x.abs()).exp().ln_1p()
}
