//! Arrow's columns as rows of vectors, numbers and texts, and back.

use crate::vector::is_smaller_sparse;
use crate::{Error, Result, VectorRef, invalid};
use arrow::array::{
    Array, ArrayRef, AsArray, Float64Array, Int8Array, Int32Array, ListArray, NullBufferBuilder, StructArray,
};
use arrow::buffer::{NullBuffer, OffsetBuffer};
use arrow::datatypes::{DataType, Field, Float64Type, Int8Type, Int32Type};
use std::ops::Range;
use std::sync::Arc;

pub(crate) fn mistyped(wanted: &str) -> Error {
    Error::Invalid(format!("a column was expected to hold {wanted}"))
}

pub(crate) fn elements(lists: &ListArray, row: usize) -> Range<usize> {
    lists.value_offsets()[row] as usize..lists.value_offsets()[row + 1] as usize
}

pub fn numbers(column: &ArrayRef) -> Result<&Float64Array> {
    column.as_primitive_opt().ok_or_else(|| mistyped("doubles"))
}

/// Spark's `VectorUDT`: structs of a kind (1 is dense), a sparse one's size and indices, and the values.
pub fn vectors(column: &ArrayRef) -> Result<Vec<Option<VectorRef<'_>>>> {
    let parts = || {
        let [kinds, sizes, indices, values] = column.as_struct_opt()?.columns() else { return None };
        let (indices, values) = (indices.as_list_opt::<i32>()?, values.as_list_opt::<i32>()?);
        Some((
            (kinds.as_primitive_opt::<Int8Type>()?, sizes.as_primitive_opt::<Int32Type>()?),
            (indices, indices.values().as_primitive_opt::<Int32Type>()?.values()),
            (values, values.values().as_primitive_opt::<Float64Type>()?.values()),
        ))
    };
    let ((kinds, sizes), (indices, all_indices), (values, all_values)) =
        parts().ok_or_else(|| mistyped("vectors"))?;
    let (nulls, mut vectors) = (column.nulls(), Vec::with_capacity(column.len()));
    for row in 0..column.len() {
        if nulls.is_some_and(|nulls| nulls.is_null(row)) {
            vectors.push(None);
            continue;
        }
        let mut vector = VectorRef::dense(&all_values[elements(values, row)]);
        if kinds.value(row) != 1 {
            vector.indices = Some(&all_indices[elements(indices, row)]);
            vector.size = usize::try_from(sizes.value(row)).unwrap_or(0);
            if !vector.is_valid() {
                return invalid("a vector is damaged: its size, indices and values do not fit each other");
            }
        }
        vectors.push(Some(vector));
    }
    Ok(vectors)
}

pub fn present_vectors(column: &ArrayRef) -> Result<Vec<VectorRef<'_>>> {
    let vectors = vectors(column)?.into_iter().collect::<Option<_>>();
    vectors.map_or_else(|| invalid("a vector is NULL; drop such rows, or fill them in"), Ok)
}

pub(crate) fn list_of(values: ArrayRef, lengths: Vec<usize>, nulls: Option<NullBuffer>) -> Result<ArrayRef> {
    if i32::try_from(values.len()).is_err() {
        return invalid("a batch of rows has more than 2^31 elements; use sparse or shorter vectors");
    }
    let field = Arc::new(Field::new_list_field(values.data_type().clone(), true));
    Ok(Arc::new(ListArray::try_new(field, OffsetBuffer::from_lengths(lengths), values, nulls)?))
}

pub(crate) fn struct_of(parts: Vec<(&str, ArrayRef)>, nulls: Option<NullBuffer>) -> Result<ArrayRef> {
    let fields = parts.iter().map(|(name, part)| Field::new(*name, part.data_type().clone(), true)).collect();
    Ok(Arc::new(StructArray::try_new(fields, parts.into_iter().map(|(_, part)| part).collect(), nulls)?))
}

pub struct VectorsBuilder {
    /// `None` for a dense one.
    sizes: Vec<Option<i32>>,
    index_counts: Vec<usize>,
    indices: Vec<i32>,
    value_counts: Vec<usize>,
    values: Vec<f64>,
    nulls: NullBufferBuilder,
}

impl Default for VectorsBuilder {
    fn default() -> Self {
        let (sizes, index_counts, indices, value_counts, values) = Default::default();
        Self { sizes, index_counts, indices, value_counts, values, nulls: NullBufferBuilder::new(0) }
    }
}

impl VectorsBuilder {
    fn end(&mut self, size: Option<usize>, count: usize, is_valid: bool) {
        self.sizes.push(size.map(|size| size as i32));
        self.index_counts.push(size.map_or(0, |_| count));
        self.value_counts.push(count);
        self.nulls.append(is_valid);
    }

    pub fn null(&mut self) {
        self.end(None, 0, false);
    }

    pub fn dense(&mut self, values: impl IntoIterator<Item = f64>) {
        let before = self.values.len();
        self.values.extend(values);
        self.end(None, self.values.len() - before, true);
    }

    pub fn sparse(&mut self, size: usize, entries: impl IntoIterator<Item = (usize, f64)>) {
        let before = self.values.len();
        for (at, value) in entries {
            self.indices.push(at as i32);
            self.values.push(value);
        }
        self.end(Some(size), self.values.len() - before, true);
    }

    /// Dense or sparse, whichever Spark takes for smaller.
    pub fn compressed(&mut self, size: usize, nonzeros: &[(usize, f64)]) {
        if is_smaller_sparse(nonzeros.len(), size) {
            return self.sparse(size, nonzeros.iter().copied());
        }
        let before = self.values.len();
        self.dense(std::iter::repeat_n(0.0, size));
        nonzeros.iter().for_each(|(at, value)| self.values[before + at] = *value);
    }

    /// The same entries with other values.
    pub fn mapped(&mut self, vector: VectorRef<'_>, value: impl Fn(usize, f64) -> f64) {
        match vector.indices {
            None => self.dense(vector.values.iter().enumerate().map(|(at, own)| value(at, *own))),
            Some(_) => self.sparse(vector.size, vector.entries().map(|(at, own)| (at, value(at, own)))),
        }
    }

    pub fn push(&mut self, vector: VectorRef<'_>) {
        self.mapped(vector, |_, value| value);
    }

    pub fn finish(mut self) -> Result<ArrayRef> {
        let kinds = Int8Array::from_iter_values(self.sizes.iter().map(|size| i8::from(size.is_none())));
        let (sizes, nulls) = (Int32Array::from(self.sizes), self.nulls.finish());
        let indices =
            list_of(Arc::new(Int32Array::from(self.indices)), self.index_counts, sizes.nulls().cloned())?;
        let values = list_of(Arc::new(Float64Array::from(self.values)), self.value_counts, None)?;
        let parts = vec![("type", Arc::new(kinds) as _), ("size", Arc::new(sizes) as _)];
        struct_of([parts, vec![("indices", indices), ("values", values)]].concat(), nulls)
    }
}

/// Texts come as views, too.
pub(crate) fn plain_texts(column: &ArrayRef) -> Result<arrow::array::StringArray> {
    Ok(arrow::compute::cast(column, &DataType::Utf8)?.as_string().clone())
}

pub(crate) fn lists(column: &ArrayRef) -> Result<&ListArray> {
    column.as_list_opt().ok_or_else(|| mistyped("arrays"))
}
