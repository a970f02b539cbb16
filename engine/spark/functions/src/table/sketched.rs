//! Functions of sketches.

use super::{Entry, operator, rows};
use crate::build;
use crate::kernels::{sketches, tuples};
use arrow::datatypes::{Float32Type, Float64Type, Int64Type};
use firesteel_spark_tree::DataType;

pub(crate) const SKETCHES: &[Entry] = &[
    rows("hll_sketch_estimate", "(binary) -> bigint", sketches::hll_estimate),
    rows("theta_sketch_estimate", "(binary) -> bigint", sketches::theta_estimate),
    rows("hll_union", "(binary, binary, boolean = false) -> binary", |call| {
        sketches::of_two(call, sketches::hll_union)
    }),
    rows("theta_union", "(binary, binary, int = 12) -> binary", |call| {
        sketches::of_two(call, sketches::theta_union)
    }),
    rows("theta_intersection", "(binary, binary) -> binary", |call| {
        sketches::of_two(call, sketches::theta_intersection)
    }),
    rows("theta_difference", "(binary, binary) -> binary", sketches::theta_difference),
    rows("kll_sketch_merge_bigint", "(binary, binary) -> binary", |call| {
        sketches::of_two(call, sketches::kll_merge::<Int64Type>)
    }),
    rows("kll_sketch_get_n_bigint", "(binary) -> bigint", sketches::kll_count::<Int64Type>),
    rows("kll_sketch_to_string_bigint", "(binary) -> string", sketches::kll_text::<Int64Type>),
    operator("kll_sketch_get_quantile_bigint", |a, s| {
        build::ask_sketch("kll_quantile_bigint", a, [DataType::Double, DataType::Long], s)
    }),
    operator("kll_sketch_get_rank_bigint", |a, s| {
        build::ask_sketch("kll_rank_bigint", a, [DataType::Long, DataType::Double], s)
    }),
    rows("kll_sketch_merge_float", "(binary, binary) -> binary", |call| {
        sketches::of_two(call, sketches::kll_merge::<Float32Type>)
    }),
    rows("kll_sketch_get_n_float", "(binary) -> bigint", sketches::kll_count::<Float32Type>),
    rows("kll_sketch_to_string_float", "(binary) -> string", sketches::kll_text::<Float32Type>),
    operator("kll_sketch_get_quantile_float", |a, s| {
        build::ask_sketch("kll_quantile_float", a, [DataType::Double, DataType::Float], s)
    }),
    operator("kll_sketch_get_rank_float", |a, s| {
        build::ask_sketch("kll_rank_float", a, [DataType::Float, DataType::Double], s)
    }),
    rows("kll_sketch_merge_double", "(binary, binary) -> binary", |call| {
        sketches::of_two(call, sketches::kll_merge::<Float64Type>)
    }),
    rows("kll_sketch_get_n_double", "(binary) -> bigint", sketches::kll_count::<Float64Type>),
    rows("kll_sketch_to_string_double", "(binary) -> string", sketches::kll_text::<Float64Type>),
    operator("kll_sketch_get_quantile_double", |a, s| {
        build::ask_sketch("kll_quantile_double", a, [DataType::Double, DataType::Double], s)
    }),
    operator("kll_sketch_get_rank_double", |a, s| {
        build::ask_sketch("kll_rank_double", a, [DataType::Double, DataType::Double], s)
    }),
    rows("tuple_sketch_estimate_double", "(binary) -> double", tuples::estimate::<false>),
    rows("tuple_sketch_theta_double", "(binary) -> double", tuples::theta::<false>),
    rows("tuple_sketch_summary_double", "(binary, string = 'sum') -> double", tuples::summary::<false>),
    rows(
        "tuple_union_double tuple_union_theta_double",
        "(binary, binary, int = 12, string = 'sum') -> binary",
        |call| tuples::of_two(call, tuples::union::<false>),
    ),
    rows(
        "tuple_intersection_double tuple_intersection_theta_double",
        "(binary, binary, string = 'sum') -> binary",
        |call| tuples::of_two(call, tuples::intersection::<false>),
    ),
    rows(
        "tuple_difference_double tuple_difference_theta_double",
        "(binary, binary) -> binary",
        tuples::difference::<false>,
    ),
    rows("tuple_sketch_estimate_integer", "(binary) -> double", tuples::estimate::<true>),
    rows("tuple_sketch_theta_integer", "(binary) -> double", tuples::theta::<true>),
    rows("tuple_sketch_summary_integer", "(binary, string = 'sum') -> bigint", tuples::summary::<true>),
    rows(
        "tuple_union_integer tuple_union_theta_integer",
        "(binary, binary, int = 12, string = 'sum') -> binary",
        |call| tuples::of_two(call, tuples::union::<true>),
    ),
    rows(
        "tuple_intersection_integer tuple_intersection_theta_integer",
        "(binary, binary, string = 'sum') -> binary",
        |call| tuples::of_two(call, tuples::intersection::<true>),
    ),
    rows(
        "tuple_difference_integer tuple_difference_theta_integer",
        "(binary, binary) -> binary",
        tuples::difference::<true>,
    ),
];
