//! Dense matrices and their decompositions.

use crate::{Result, invalid};
use nalgebra::DMatrix;
use serde::{Deserialize, Serialize};

/// A pivot below this part of its diagonal entry is what rounding has left of a zero.
const PIVOT_MIN: f64 = 1e-13;

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Matrix {
    pub rows: usize,
    pub columns: usize,
    /// Row by row.
    pub values: Vec<f64>,
}

impl Matrix {
    pub fn zeros(rows: usize, columns: usize) -> Self {
        Self { rows, columns, values: vec![0.0; rows * columns] }
    }

    pub fn from_fn(rows: usize, columns: usize, mut value: impl FnMut(usize, usize) -> f64) -> Self {
        Self {
            rows,
            columns,
            values: (0..rows * columns).map(|at| value(at / columns, at % columns)).collect(),
        }
    }

    pub fn from_rows(rows: Vec<Vec<f64>>) -> Result<Self> {
        let columns = rows.first().map_or(0, Vec::len);
        rows.iter().try_for_each(|row| crate::same_size(columns, row.len()))?;
        Ok(Self { rows: rows.len(), columns, values: rows.concat() })
    }

    #[inline]
    pub fn row(&self, row: usize) -> &[f64] {
        &self.values[row * self.columns..][..self.columns]
    }

    #[inline]
    pub fn row_mut(&mut self, row: usize) -> &mut [f64] {
        &mut self.values[row * self.columns..][..self.columns]
    }

    pub fn iter_rows(&self) -> impl Iterator<Item = &[f64]> {
        (0..self.rows).map(|row| self.row(row))
    }

    #[must_use]
    pub fn transposed(&self) -> Self {
        Self::from_fn(self.columns, self.rows, |row, column| self[(column, row)])
    }

    /// `self += blockᵀ · block`, for a block of rows as wide as this matrix.
    pub(crate) fn add_gram(&mut self, block: &[f64]) {
        let width = self.columns;
        assert!(self.rows == width && self.values.len() == width * width);
        let (rows, stride) = (block.len().checked_div(width).unwrap_or(0), width as isize);
        let (from, to) = (block.as_ptr(), self.values.as_mut_ptr());
        // SAFETY: `block` has `rows × width` numbers and `self` has `width × width`; the strides stay inside them.
        unsafe {
            matrixmultiply::dgemm(
                width, rows, width, 1.0, from, 1, stride, from, stride, 1, 1.0, to, stride, 1,
            );
        }
    }

    /// Of a symmetric matrix. `None` unless it is positive definite.
    pub fn cholesky(&self) -> Option<Cholesky> {
        let factor = DMatrix::from_row_slice(self.rows, self.columns, &self.values).cholesky()?;
        let is_regular = |at: usize| factor.l_dirty()[(at, at)].powi(2) > PIVOT_MIN * self[(at, at)];
        (0..self.rows).all(is_regular).then_some(Cholesky(factor))
    }

    /// Of a symmetric matrix: the eigenvalues, largest first, and their eigenvectors as rows.
    pub fn eigen(&self) -> Result<(Vec<f64>, Self)> {
        let matrix = DMatrix::from_row_slice(self.rows, self.columns, &self.values);
        let is_usable = self.rows > 0 && self.values.iter().all(|value| value.is_finite());
        let eigen = is_usable.then(|| matrix.try_symmetric_eigen(f64::EPSILON, 1000 * self.rows)).flatten();
        let Some(eigen) = eigen else {
            return invalid("the covariance matrix has no eigenvalues; are features NaN or infinite?");
        };
        let mut order: Vec<usize> = (0..self.rows).collect();
        order.sort_by(|one, other| eigen.eigenvalues[*other].total_cmp(&eigen.eigenvalues[*one]));
        let vectors = Self::from_fn(self.rows, self.rows, |row, at| eigen.eigenvectors[(at, order[row])]);
        Ok((order.iter().map(|at| eigen.eigenvalues[*at]).collect(), vectors))
    }
}

impl std::ops::Index<(usize, usize)> for Matrix {
    type Output = f64;

    #[inline]
    fn index(&self, (row, column): (usize, usize)) -> &f64 {
        &self.values[row * self.columns + column]
    }
}

impl std::ops::IndexMut<(usize, usize)> for Matrix {
    #[inline]
    fn index_mut(&mut self, (row, column): (usize, usize)) -> &mut f64 {
        &mut self.values[row * self.columns + column]
    }
}

pub struct Cholesky(nalgebra::Cholesky<f64, nalgebra::Dyn>);

impl Cholesky {
    pub fn solve(&self, right: &[f64]) -> Vec<f64> {
        self.0.solve(&DMatrix::from_column_slice(right.len(), 1, right)).as_slice().to_vec()
    }

    pub fn inverse_diagonal(&self) -> Vec<f64> {
        self.0.inverse().diagonal().as_slice().to_vec()
    }
}
