//! Kernels of vectors.

use super::{Unseen, number_of_each, summed, vector_of_each};
use crate::columns::{VectorsBuilder, list_of, numbers, present_vectors, vectors};
use crate::{Matrix, Result, VectorRef, invalid, same_size};
use arrow::array::{Array, ArrayRef, Float64Array};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// The prime of Spark's MinHash functions.
const HASH_PRIME: i64 = 2_038_074_743;

#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum VectorKernel {
    /// Keeps a sparse vector sparse.
    Scale(Vec<f64>),
    /// (x − shift) × scale + offset
    Affine {
        shift: Vec<f64>,
        scale: Vec<f64>,
        offset: Vec<f64>,
        compresses: bool,
    },
    Binarize(f64),
    Normalize(f64),
    Dct {
        is_inverse: bool,
    },
    Polynomial(usize),
    Slice(Vec<usize>),
    /// For each feature its categories in the order of their indices, if it has any.
    IndexCategories(Vec<Option<Vec<f64>>>, Unseen),
    /// With each row of the matrix.
    Multiply(Matrix),
    /// Gives an array of vectors, as `Buckets` does.
    MinHash(Vec<(i32, i32)>),
    Buckets(Matrix, f64),
    /// Gives a number.
    Element(usize),
    /// Gives a number, or NULL for NULL.
    Size,
    /// Gives a number.
    DistanceTo {
        key: crate::Vector,
        is_jaccard: bool,
    },
}

impl VectorKernel {
    pub(super) fn apply(&self, column: &ArrayRef) -> Result<ArrayRef> {
        let optional = |value: fn(VectorRef<'_>) -> f64| {
            Ok(Arc::new(
                vectors(column)?.into_iter().map(|vector| vector.map(value)).collect::<Float64Array>(),
            ) as ArrayRef)
        };
        match self {
            Self::Size => optional(|vector| vector.size as f64),
            Self::DistanceTo { key, is_jaccard } => {
                number_of_each(column, |vector| distance(vector, key.view(), *is_jaccard))
            }
            Self::Element(at) => {
                number_of_each(column, |vector| beyond(*at, vector).map(|()| vector.get(*at)))
            }
            Self::MinHash(functions) => hashes(column, functions.len(), |vector, table| {
                let (factor, offset) = functions[table];
                let hash = |(at, _): (usize, f64)| {
                    ((1 + at as i64) * i64::from(factor) + i64::from(offset)) % HASH_PRIME
                };
                let least = vector.nonzeros().map(hash).min();
                least.map_or_else(
                    || invalid("MinHash needs at least one entry other than 0 in each vector"),
                    |least| Ok(least as f64),
                )
            }),
            Self::Buckets(directions, length) => hashes(column, directions.rows, |vector, table| {
                same_size(directions.columns, vector.size)?;
                Ok((vector.dot(directions.row(table)) / length).floor())
            }),
            _ => {
                let mut entries = Vec::new();
                vector_of_each(column, |vector, built| {
                    entries.clear();
                    self.row(vector, built, &mut entries)
                })
            }
        }
    }

    fn row(
        &self,
        vector: VectorRef<'_>,
        built: &mut VectorsBuilder,
        entries: &mut Vec<(usize, f64)>,
    ) -> Result<()> {
        let size = vector.size;
        match self {
            Self::Scale(scale) => {
                same_size(scale.len(), size)?;
                built.mapped(vector, |at, value| value * scale[at]);
            }
            Self::Affine { shift, scale, offset, compresses } => {
                same_size(scale.len(), size)?;
                let values = (0..size).map(|at| (vector.get(at) - shift[at]) * scale[at] + offset[at]);
                if *compresses {
                    entries.extend(values.enumerate().filter(|(_, value)| *value != 0.0));
                    built.compressed(size, entries);
                } else {
                    built.dense(values);
                }
            }
            Self::Binarize(threshold) => {
                match *threshold < 0.0 {
                    true => entries
                        .extend((0..size).filter(|at| vector.get(*at) > *threshold).map(|at| (at, 1.0))),
                    false => entries.extend(
                        vector.entries().filter(|(_, value)| value > threshold).map(|(at, _)| (at, 1.0)),
                    ),
                }
                built.compressed(size, entries);
            }
            Self::Normalize(power) => {
                let magnitudes = vector.values.iter().map(|value| value.abs());
                let norm = match *power {
                    1.0 => magnitudes.sum(),
                    2.0 => magnitudes.map(|value| value * value).sum::<f64>().sqrt(),
                    f64::INFINITY => magnitudes.fold(0.0, f64::max),
                    power => magnitudes.map(|value| value.powf(power)).sum::<f64>().powf(1.0 / power),
                };
                built.mapped(vector, |_, value| if norm == 0.0 { value } else { value / norm });
            }
            Self::Dct { is_inverse } => built.dense(dct(vector, *is_inverse)),
            Self::Polynomial(degree) => {
                let length = monomials(size, *degree).filter(|count| i32::try_from(*count).is_ok());
                let Some(length) = length else {
                    return invalid(format!(
                        "{size} features of degree {degree} are too many terms; lower the degree"
                    ));
                };
                expand(&vector.entries().collect::<Vec<_>>(), *degree, 1.0, 0, entries);
                // The first is the constant term.
                let terms = entries.iter().skip(1).map(|(at, value)| (at - 1, *value));
                match vector.indices {
                    Some(_) => built.sparse(length - 1, terms),
                    None => built.dense(terms.map(|(_, value)| value)),
                }
            }
            Self::Slice(chosen) => {
                chosen.iter().try_for_each(|at| beyond(*at, vector))?;
                let values = chosen.iter().map(|at| vector.get(*at));
                match vector.indices {
                    Some(_) => {
                        built.sparse(chosen.len(), values.enumerate().filter(|(_, value)| *value != 0.0))
                    }
                    None => built.dense(values),
                }
            }
            Self::IndexCategories(features, unseen) => {
                same_size(features.len(), size)?;
                for (at, value) in vector.entries() {
                    let index = features[at].as_ref().map_or(Ok(Some(value)), |all| {
                        match all.iter().position(|own| *own == value) {
                            Some(index) => Ok(Some(index as f64)),
                            None => unseen.handle(all.len() as f64, || {
                                format!("the feature {at} has the unseen category {value}")
                            }),
                        }
                    });
                    let Some(index) = index? else {
                        built.null();
                        return Ok(());
                    };
                    entries.push((at, index));
                }
                let values: Vec<f64> = entries.iter().map(|(_, value)| *value).collect();
                built.push(VectorRef { values: &values, ..vector });
            }
            Self::Multiply(matrix) => {
                same_size(matrix.columns, size)?;
                built.dense(matrix.iter_rows().map(|row| vector.dot(row)));
            }
            Self::MinHash(_)
            | Self::Buckets(..)
            | Self::Element(_)
            | Self::Size
            | Self::DistanceTo { .. } => built.null(),
        }
        Ok(())
    }
}

fn beyond(at: usize, vector: VectorRef<'_>) -> Result<()> {
    if at < vector.size {
        Ok(())
    } else {
        invalid(format!("a vector of size {} has no index {at}", vector.size))
    }
}

fn hashes(
    column: &ArrayRef,
    tables: usize,
    hash: impl Fn(VectorRef<'_>, usize) -> Result<f64>,
) -> Result<ArrayRef> {
    let all = vector_of_each(column, |vector, built| {
        (0..tables).try_for_each(|table| hash(vector, table).map(|hash| built.dense([hash])))
    })?;
    list_of(all, vec![tables; column.len()], None)
}

/// The orthonormal DCT-II, or its inverse.
fn dct(vector: VectorRef<'_>, is_inverse: bool) -> Vec<f64> {
    let size = vector.size;
    let cosines: Vec<f64> =
        (0..4 * size).map(|at| (std::f64::consts::FRAC_PI_2 * at as f64 / size as f64).cos()).collect();
    let scales = [1.0, 2.0].map(|factor: f64| (factor / size as f64).sqrt());
    let basis = |frequency: usize, at: usize| {
        scales[frequency.min(1)] * cosines[frequency * (2 * at + 1) % (4 * size)]
    };
    let term = |to: usize, (from, value): (usize, f64)| {
        value * if is_inverse { basis(from, to) } else { basis(to, from) }
    };
    (0..size).map(|to| vector.nonzeros().fold(0.0, |sum, entry| sum + term(to, entry))).collect()
}

/// Of so many features up to this degree, with the constant.
fn monomials(features: usize, degree: usize) -> Option<usize> {
    (1..=degree).try_fold(1usize, |count, step| Some(count.checked_mul(features + step)? / step))
}

/// Adds the products of `entries` in Spark's order: by the power of the last feature, and within that alike.
fn expand(entries: &[(usize, f64)], degree: usize, factor: f64, from: usize, terms: &mut Vec<(usize, f64)>) {
    terms.push((from, factor));
    for (count, (feature, value)) in entries.iter().enumerate().take_while(|_| degree > 0) {
        let (mut product, mut from) = (factor, from);
        for power in 1..=degree {
            product *= value;
            from += monomials(*feature, degree - power + 1).unwrap_or(0);
            expand(&entries[..count], degree - power, product, from, terms);
        }
    }
}

/// A column of numbers, or of vectors.
enum Operand<'a> {
    Numbers(&'a Float64Array),
    Vectors(Vec<Option<VectorRef<'a>>>),
}

impl<'a> Operand<'a> {
    fn all(columns: &'a [ArrayRef]) -> Result<Vec<Self>> {
        columns
            .iter()
            .map(|column| numbers(column).map(Self::Numbers).or_else(|_| vectors(column).map(Self::Vectors)))
            .collect()
    }

    #[inline]
    fn get(&self, row: usize) -> Option<VectorRef<'a>> {
        match self {
            Self::Numbers(numbers) => {
                numbers.is_valid(row).then(|| VectorRef::dense(&numbers.values()[row..=row]))
            }
            Self::Vectors(vectors) => vectors[row],
        }
    }
}

/// A vector's size and indices are stored in 32 bits.
fn checked_size(size: usize) -> Result<usize> {
    if i32::try_from(size).is_err() {
        return invalid(format!("a vector has at most {} entries, not {size}; use fewer features", i32::MAX));
    }
    Ok(size)
}

pub(super) fn assemble(
    columns: &[ArrayRef],
    names: &[String],
    lengths: Option<&[usize]>,
    rejects_nan: bool,
) -> Result<ArrayRef> {
    let (operands, mut built, mut entries) = (Operand::all(columns)?, VectorsBuilder::default(), Vec::new());
    for row in 0..columns[0].len() {
        let mut size = 0;
        entries.clear();
        for (at, operand) in operands.iter().enumerate() {
            let refuse = |what: &str| {
                invalid(format!(
                    "`{}` is {what} in a row for VectorAssembler; handleInvalid=\"skip\" or \"keep\" handles such rows",
                    names[at]
                ))
            };
            size += match (operand.get(row), lengths) {
                (Some(own), _)
                    if rejects_nan && matches!(operand, Operand::Numbers(_)) && own.values[0].is_nan() =>
                {
                    return refuse("NaN");
                }
                (Some(own), _) => {
                    entries.extend(own.nonzeros().map(|(at, value)| (size + at, value)));
                    own.size
                }
                (None, Some(lengths)) => {
                    entries.extend((size..size + lengths[at]).map(|at| (at, f64::NAN)));
                    lengths[at]
                }
                (None, None) => return refuse("NULL"),
            };
        }
        built.compressed(checked_size(size)?, &entries);
    }
    built.finish()
}

pub(super) fn interact(columns: &[ArrayRef], categories: &[Vec<usize>]) -> Result<ArrayRef> {
    let (operands, mut built) = (Operand::all(columns)?, VectorsBuilder::default());
    for row in 0..columns[0].len() {
        let (mut size, mut products) = (1, vec![(0, 1.0)]);
        for (operand, counts) in operands.iter().zip(categories).rev() {
            let Some(vector) = operand.get(row) else { return invalid("a value for Interaction is NULL") };
            same_size(counts.len(), vector.size)?;
            let (mut offset, mut next) = (0, Vec::new());
            for (at, count) in counts.iter().enumerate() {
                let (index, factor) = match vector.get(at) {
                    value if *count == 1 => (offset, value),
                    value if super::Rule::is_class(value, *count) => (offset + value as usize, 1.0),
                    value => {
                        return invalid(format!("a feature has {count} categories, and a row has {value}"));
                    }
                };
                next.extend(
                    products
                        .iter()
                        .filter(|_| factor != 0.0)
                        .map(|(at, value)| (index * size + at, value * factor)),
                );
                offset += count;
            }
            (size, products) = (checked_size(size.saturating_mul(offset))?, next);
        }
        products.retain(|(_, value)| *value != 0.0);
        built.compressed(size, &products);
    }
    built.finish()
}

pub(super) fn distances(ones: &ArrayRef, others: &ArrayRef, is_jaccard: bool) -> Result<ArrayRef> {
    let mut others = present_vectors(others)?.into_iter();
    number_of_each(ones, |one| distance(one, others.next().unwrap_or(one), is_jaccard))
}

fn distance(one: VectorRef<'_>, other: VectorRef<'_>, is_jaccard: bool) -> Result<f64> {
    same_size(one.size, other.size)?;
    let mut entries: Vec<_> =
        one.nonzeros().chain(other.nonzeros().map(|(at, value)| (at, -value))).collect();
    let both = entries.len();
    summed(&mut entries);
    Ok(match is_jaccard {
        true => 1.0 - (both - entries.len()) as f64 / entries.len() as f64,
        false => entries.iter().fold(0.0, |sum, (_, value)| sum + value * value).sqrt(),
    })
}
