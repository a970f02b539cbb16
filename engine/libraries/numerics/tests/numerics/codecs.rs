//! Vectors in Arrow, LIBSVM's lines, and the bytes between a driver and its tasks. The other modules send
//! all their passes, states and kernels through those bytes.

use crate::dataset::*;
use crate::statistics::MOMENTS;
use crate::text::{texts, vocabulary};
use arrow::array::AsArray;
use firesteel_numerics::columns::{VectorsBuilder, present_vectors, vectors};
use firesteel_numerics::kernels::TextKernel;
use firesteel_numerics::passes::moments::Moments;
use firesteel_numerics::passes::perceptron::{Network, PerceptronLoss};
use firesteel_numerics::passes::{Registered, decode};
use firesteel_numerics::{Error, Kernel, Matrix, Result, Vector, VectorRef};
use proptest::prelude::*;

#[test]
fn vectors_and_nulls_round_trip_through_a_slice_of_a_column() {
    for_datasets(0, &|data, _| {
        let expected: Vec<_> = data.rows.iter().map(|row| (row.label > 0.0).then(|| row.vector())).collect();
        let mut builder = VectorsBuilder::default();
        for vector in &expected {
            match vector {
                Some(vector) => builder.push(vector.view()),
                None => builder.null(),
            }
        }

        let column = builder.finish().unwrap().slice(3, 20);
        let found = vectors(&column).unwrap().into_iter().map(|vector| vector.map(VectorRef::to_owned));
        assert_eq!(Vec::from_iter(found), expected[3..23]);
        assert_eq!(present_vectors(&column).is_err(), expected[3..23].contains(&None));
    });
}

#[test]
fn a_vector_with_an_index_outside_its_size_is_refused() {
    for index in [3, usize::MAX] {
        assert!(vectors(&vector_column(&[Vector::sparse(3, [(index, 1.0)])])).is_err());
    }
    assert!(!Vector { size: 3, indices: Some(vec![0, 1]), values: vec![1.0] }.is_valid());
    assert!(vectors(&doubles(&[1.0])).is_err());
}

fn parse_line(line: &str, size: Option<usize>) -> Result<Vector> {
    let parsed = apply(Kernel::ParseLibsvm { size, is_dense: false }, &[texts(&[line])])?;
    Ok(present_vectors(parsed.as_struct().column(1)).unwrap()[0].to_owned())
}

#[test]
fn libsvm_indices_ascend_from_one() {
    assert_eq!(parse_line(" +1  2:.5\t7:-1e3 ", None), Ok(Vector::sparse(7, [(1, 0.5), (6, -1000.0)])));
    assert_eq!(parse_line("0", Some(4)), Ok(Vector::sparse(4, [])));
    assert_eq!(parse_line("0 2147483647:1", None).unwrap().size, i32::MAX as usize);

    for line in
        ["", "x", "1 0:1", "1 -1:1", "1 2:1 2:1", "1 2:1 1:1", "1 2", "1 2:", "1 5:1", "1 4294967297:1"]
    {
        assert!(parse_line(line, Some(4)).is_err(), "{line}");
    }
    assert!(parse_line(&"€".repeat(10_000), None).unwrap_err().to_string().len() < 400);
}

#[test]
fn libsvm_round_trips_to_the_last_bit() {
    for_datasets(FEATURES, &|data, exponents| {
        let data = data
            .with(&|row| row.features = table(FEATURES, &|i| row.features[i] * 1e300f64.powf(exponents[i])));
        let labels = data.each(&|row| row.features[0] / 3.0);
        let lines = [apply(Kernel::FormatLibsvm, &[doubles(&labels), data.features()]).unwrap()];

        for is_dense in [false, true] {
            let parsed = apply(Kernel::ParseLibsvm { size: Some(FEATURES), is_dense }, &lines).unwrap();
            assert_eq!(flatten(parsed.as_struct().column(0)), labels);
            assert_eq!(flatten(parsed.as_struct().column(1)), flatten(&data.features()));
        }
    });
}

proptest! {
    #[test]
    fn any_line_gives_a_valid_vector_or_an_error(line in "1( [0-9]{1,10}:[0-9][-:.e é]?){0,3}") {
        match parse_line(&line, None) {
            Ok(vector) => {
                assert_eq!(vector.values.len(), line.matches(':').count());
                assert!(vector.indices.unwrap().is_sorted_by(|a, b| a < b));
            }
            Err(error) => assert!(error.to_string().contains(&line)),
        }
    }
}

/// There is no checksum, so damage may decode. A damaged length must not be allocated.
fn check_damage(bytes: &[u8], error_of: &dyn Fn(&[u8]) -> Option<Error>) {
    assert_eq!(error_of(bytes), None);
    for end in 1..bytes.len() {
        assert!(matches!(error_of(&bytes[..end]), Some(Error::Encoding(_))), "{end}");
    }

    for index in 0..bytes.len() {
        for mask in [0x01, 0x40, 0xff] {
            let mut damaged = bytes.to_vec();
            damaged[index] ^= mask;
            assert!(matches!(error_of(&damaged), None | Some(Error::Encoding(_))));
        }
    }
}

#[test]
fn cut_kernels_passes_and_states_are_refused_and_damaged_ones_do_not_panic() {
    let kernel = Kernel::OfText(TextKernel::Average(vocabulary(), Matrix::zeros(2, 2)));
    check_damage(&kernel.encode().unwrap(), &|bytes| Kernel::decode(bytes).err());

    let pass = PerceptronLoss(Network { layers: vec![1, 2], weights: vec![0.5; 4] });
    check_damage(&pass.encode().unwrap(), &|bytes| decode(bytes).err());

    let data = Dataset::new(vec![Row::new(&[1.0])]);
    let states = data.task_states(&MOMENTS.encode().unwrap(), data.features()).unwrap();
    check_damage(&states[0], &|bytes| Moments::merged(bytes).err());
}

#[test]
fn the_order_in_which_tasks_end_changes_no_bit() {
    for_datasets(0, &|data, _| {
        let mut states = data.task_states(&MOMENTS.encode().unwrap(), data.features()).unwrap();
        let expected = Moments::merged(&states.concat()).unwrap().features.variance();

        states.reverse();
        assert_eq!(Moments::merged(&states.concat()).unwrap().features.variance(), expected);
    });
}
