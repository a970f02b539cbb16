//! Random training rows, and passes over them as tasks run them.
//!
//! Each row is dense or sparse by chance, and so is its task. A model that sees plain rows therefore also
//! checks that sparse equals dense, and that merged states equal one pass.

use arrow::array::{ArrayRef, Float64Array, Int64Array, ListArray};
use arrow::buffer::OffsetBuffer;
use arrow::datatypes::Field;
use firesteel_numerics::columns::{VectorsBuilder, numbers, present_vectors};
use firesteel_numerics::passes::{Registered, decode};
use firesteel_numerics::{Kernel, Result, Vector};
use proptest::collection::vec;
use proptest::prelude::*;
use std::sync::Arc;

/// One more than the loops take side by side.
pub const FEATURES: usize = 5;
const TASKS: usize = 4;

#[derive(Debug, Clone)]
pub struct Row {
    pub features: Vec<f64>,
    pub is_sparse: bool,
    pub label: f64,
    pub weight: f64,
    pub extra: f64,
}

impl Row {
    pub fn new(features: &[f64]) -> Self {
        Self { features: features.to_vec(), is_sparse: false, label: 0.0, weight: 1.0, extra: 0.0 }
    }

    pub fn vector(&self) -> Vector {
        if self.is_sparse { Vector::sparse_of(&self.features) } else { Vector::dense(self.features.clone()) }
    }
}

#[derive(Debug, Clone)]
pub struct Dataset {
    pub rows: Vec<Row>,
    pub batch_rows: usize,
    /// The task of each batch, repeated as needed. A task may get none.
    pub placement: Vec<usize>,
}

impl Dataset {
    pub fn new(rows: Vec<Row>) -> Self {
        Self { rows, batch_rows: 10_000, placement: vec![0] }
    }

    pub fn with(&self, change: &dyn Fn(&mut Row)) -> Self {
        let mut changed = self.clone();
        changed.rows.iter_mut().for_each(change);
        changed
    }

    pub fn features(&self) -> ArrayRef {
        vector_column(&Vec::from_iter(self.rows.iter().map(Row::vector)))
    }

    pub fn each(&self, value: &dyn Fn(&Row) -> f64) -> Vec<f64> {
        self.rows.iter().map(value).collect()
    }

    /// Weighted.
    pub fn sum(&self, value: &dyn Fn(&Row) -> f64) -> f64 {
        self.rows.iter().map(|row| row.weight * value(row)).sum()
    }

    pub fn weight(&self) -> f64 {
        self.sum(&|_| 1.0)
    }

    pub fn mean(&self, value: &dyn Fn(&Row) -> f64) -> f64 {
        self.sum(value) / self.weight()
    }

    /// Of the population.
    pub fn covariance(&self, one: &dyn Fn(&Row) -> f64, other: &dyn Fn(&Row) -> f64) -> f64 {
        let means = [self.mean(one), self.mean(other)];
        self.mean(&|row| (one(row) - means[0]) * (other(row) - means[1]))
    }

    pub fn variance(&self, value: &dyn Fn(&Row) -> f64) -> f64 {
        self.covariance(value, value)
    }

    pub fn filter(&self, keeps: &dyn Fn(&Row) -> bool) -> Self {
        Self::new(self.rows.iter().filter(|row| keeps(row)).cloned().collect())
    }

    /// What each task sends to the driver. A row's id is its index.
    pub fn task_states(&self, pass: &[u8], features: ArrayRef) -> Result<Vec<Vec<u8>>> {
        let count = self.rows.len();
        let columns = [
            features,
            doubles(&self.each(&|row| row.label)),
            doubles(&self.each(&|row| row.weight)),
            doubles(&self.each(&|row| row.extra)),
            Arc::new(Int64Array::from_iter_values(0..count as i64)),
        ];

        let mut tasks = (0..TASKS).map(|_| decode(pass)).collect::<Result<Vec<_>>>()?;
        // The last batch may be empty.
        for (start, task) in (0..=count).step_by(self.batch_rows).zip(self.placement.iter().cycle()) {
            let length = self.batch_rows.min(count - start);
            tasks[*task].update(&columns.each_ref().map(|column| column.slice(start, length)))?;
        }

        let mut states = vec![Vec::new(); TASKS];
        for (task, state) in tasks.iter_mut().zip(&mut states) {
            task.write_state(state)?;
        }
        Ok(states)
    }

    pub fn run_over<P: Registered>(&self, pass: &P, features: ArrayRef) -> Result<P::State> {
        P::merged(&self.task_states(&pass.encode()?, features)?.concat())
    }

    pub fn run<P: Registered>(&self, pass: &P) -> P::State {
        self.run_over(pass, self.features()).unwrap()
    }

    /// Checks a kernel's numbers for each row's features.
    #[track_caller]
    pub fn assert_kernel(&self, kernel: Kernel, model: &dyn Fn(&[f64]) -> Vec<f64>) {
        let expected: Vec<f64> = self.rows.iter().flat_map(|row| model(&row.features)).collect();
        assert_close(&flatten(&apply(kernel, &[self.features()]).unwrap()), &expected, EXACT);
    }
}

/// For passes that read only ids, and features that are no vectors.
pub fn run_over_lists<P: Registered>(pass: &P, lists: ArrayRef) -> Result<P::State> {
    let rows = vec![Row::new(&[]); lists.len()];
    Dataset { rows, batch_rows: 2, placement: vec![0, 1] }.run_over(pass, lists)
}

/// Labels are 0, 1 and 2, and extras 0 and 1. A third of the features and a few weights are 0.
pub fn datasets() -> BoxedStrategy<Dataset> {
    let feature = (-1.0..1.0f64).prop_map(|draw| draw.signum() * (3.0 * draw.abs() - 1.0).max(0.0) + 0.0);
    let row = (vec(feature, FEATURES), 0..2u8, 0..3u8, 0..12u8, 0..2u8);
    let row = row.prop_map(|(features, sparse, label, quarters, extra)| Row {
        features,
        is_sparse: sparse == 1,
        label: label.into(),
        weight: f64::from(quarters) / 4.0,
        extra: extra.into(),
    });

    (vec(row, 30..50), 1..20usize, vec(0..TASKS, 1..6))
        .prop_map(|(rows, batch_rows, placement)| Dataset { rows, batch_rows, placement })
        .boxed()
}

pub fn parameters(count: usize) -> BoxedStrategy<Vec<f64>> {
    vec(-1.0..1.0, count).boxed()
}

/// Runs a property of a dataset and so many parameters. It is not generic, because this binary is
/// optimized and `proptest!` would compile its runner again for each test.
pub fn for_datasets(count: usize, property: &dyn Fn(&Dataset, &[f64])) {
    proptest!(ProptestConfig::with_cases(32), |(data in datasets(), values in parameters(count))| {
        property(&data, &values);
    });
}

/// As an executor does, with a kernel that it has decoded.
pub fn apply(kernel: Kernel, columns: &[ArrayRef]) -> Result<ArrayRef> {
    Kernel::decode(&kernel.encode()?)?.apply(columns)
}

pub fn doubles(values: &[f64]) -> ArrayRef {
    Arc::new(Float64Array::from(values.to_vec()))
}

pub fn vector_column(vectors: &[Vector]) -> ArrayRef {
    let mut builder = VectorsBuilder::default();
    vectors.iter().for_each(|vector| builder.push(vector.view()));
    builder.finish().unwrap()
}

/// A list for each of `shape`, as long as that.
pub fn list_column<T>(shape: &[Vec<T>], values: ArrayRef) -> ArrayRef {
    let field = Arc::new(Field::new_list_field(values.data_type().clone(), true));
    Arc::new(ListArray::new(field, OffsetBuffer::from_lengths(shape.iter().map(Vec::len)), values, None))
}

/// All numbers of a column of doubles or vectors, or of lists of them.
pub fn flatten(column: &ArrayRef) -> Vec<f64> {
    if let Some(lists) = column.as_any().downcast_ref::<ListArray>() {
        return flatten(lists.values());
    }
    match numbers(column) {
        Ok(numbers) => numbers.iter().map(Option::unwrap).collect(),
        Err(_) => present_vectors(column).unwrap().iter().flat_map(|vector| vector.to_dense()).collect(),
    }
}

pub fn table(count: usize, value: &dyn Fn(usize) -> f64) -> Vec<f64> {
    (0..count).map(value).collect()
}

pub fn total(count: usize, term: &dyn Fn(usize) -> f64) -> f64 {
    (0..count).map(term).sum()
}

pub fn dot(one: &[f64], other: &[f64]) -> f64 {
    total(one.len(), &|index| one[index] * other[index])
}

pub fn squared_distance(one: &[f64], other: &[f64]) -> f64 {
    total(one.len(), &|index| (one[index] - other[index]).powi(2))
}

/// By central differences.
pub fn gradient(function: &dyn Fn(&[f64]) -> f64, point: &[f64]) -> Vec<f64> {
    const STEP: f64 = 1e-6;
    let moved = |index: usize, step: f64| {
        let mut point = point.to_vec();
        point[index] += step;
        function(&point)
    };
    table(point.len(), &|index| (moved(index, STEP) - moved(index, -STEP)) / (2.0 * STEP))
}

/// The tolerance where only rounding differs.
pub const EXACT: f64 = 1e-9;
/// The tolerance for finite differences, iterative solvers and single precision.
pub const APPROXIMATE: f64 = 1e-4;

#[track_caller]
pub fn assert_close(found: &[f64], expected: &[f64], tolerance: f64) {
    let is_close = |(a, b): (&f64, &f64)| (a - b).abs() / (1.0 + b.abs()) <= tolerance;
    assert!(
        found.len() == expected.len() && found.iter().zip(expected).all(is_close),
        "{found:?} is not {expected:?}"
    );
}
