//! Keys that compare in Arrow as their values do in Spark.
//!
//! Arrow compares floats by their bits, maps in the order of their entries, and puts a nested NULL where the sort puts an outer one. In
//! Spark all NaNs are one value above infinity, both zeros are equal, and a nested NULL is the smallest value. Values are normalized where
//! they are compared, so arithmetic stays DataFusion's and keys of other types cost nothing.

use crate::call::Call;
use crate::conform::{conform, plain};
use crate::error::{Result, engine};
use crate::{Typed, is_floating, is_integral};
use arrow::array::*;
use arrow::compute::take;
use arrow::datatypes::{DataType as Arrow, Field, FieldRef, Float32Type, Float64Type};
use arrow::row::{RowConverter, Rows, SortField};
use datafusion::common::{ScalarValue, plan_err};
use datafusion::error::Result as EngineResult;
use datafusion::logical_expr::{
    ColumnarValue, Expr, ReturnFieldArgs, ScalarFunctionArgs, ScalarUDF, ScalarUDFImpl, Signature, Volatility,
};
use firesteel_spark_tree::DataType;
use std::sync::{Arc, LazyLock};

pub(crate) static FUNCTIONS: LazyLock<[Arc<ScalarUDF>; 2]> = LazyLock::new(|| {
    [false, true].map(|encodes| {
        let function = KeyFunction { encodes, signature: Signature::any(1, Volatility::Immutable) };
        Arc::new(firesteel_expressions::Infallible(function.into()).into())
    })
});

/// Whether equal values of this type may differ in their bits.
pub fn needs_equality_key(data_type: &DataType) -> bool {
    match data_type {
        DataType::Array { element, .. } => needs_equality_key(element),
        DataType::Struct(fields) => fields.iter().any(|field| needs_equality_key(&field.data_type)),
        DataType::UserDefined(own) => needs_equality_key(&own.stored),
        other => is_floating(other) || matches!(other, DataType::Map { .. } | DataType::Collated(_)),
    }
}

pub(crate) fn is_nested(data_type: &DataType) -> bool {
    match data_type {
        DataType::UserDefined(own) => is_nested(&own.stored),
        other => matches!(other, DataType::Array { .. } | DataType::Struct(_) | DataType::Map { .. }),
    }
}

/// The value to group, join, partition or compare by. It has the value's type, and can take its place unless that has a collation.
pub fn equality_key(value: &Typed) -> Expr {
    match &value.expr {
        expr if let Some(collation) = value.data_type.collation() => {
            crate::collations::key(expr.clone(), collation)
        }
        _ if !needs_equality_key(&value.data_type) => value.expr.clone(),
        Expr::Literal(ScalarValue::Float64(x), _) => Expr::Literal(x.map(one_double).into(), None),
        Expr::Literal(ScalarValue::Float32(x), _) => Expr::Literal(x.map(one_float).into(), None),
        Expr::ScalarFunction(call) if call.func == FUNCTIONS[0] => value.expr.clone(),
        Expr::Cast(cast) if cast.expr.as_literal().is_some_and(is_whole) => value.expr.clone(),
        expr => FUNCTIONS[0].call(vec![expr.clone()]),
    }
}

fn is_whole(constant: &ScalarValue) -> bool {
    crate::spark_type(&constant.data_type()).is_ok_and(|data_type| is_integral(&data_type))
}

pub(crate) fn normalized(value: Typed) -> Typed {
    if needs_equality_key(&value.data_type) { Typed { expr: equality_key(&value), ..value } } else { value }
}

/// The value to sort by: bytes for a nested one.
pub fn sort_key(value: &Typed) -> Expr {
    match is_nested(&value.data_type) {
        true => FUNCTIONS[1].call(vec![value.expr.clone()]),
        false => equality_key(value),
    }
}

#[derive(Debug, PartialEq, Eq, Hash)]
struct KeyFunction {
    /// Whether it gives Arrow's row format.
    encodes: bool,
    signature: Signature,
}

impl ScalarUDFImpl for KeyFunction {
    fn name(&self) -> &str {
        if self.encodes { "sort_key" } else { "equality_key" }
    }

    fn signature(&self) -> &Signature {
        &self.signature
    }

    fn return_type(&self, types: &[Arrow]) -> EngineResult<Arrow> {
        match types {
            [_] if self.encodes => Ok(Arrow::Binary),
            [same] => Ok(same.clone()),
            _ => plan_err!("{} takes one value", self.name()),
        }
    }

    fn return_field_from_args(&self, args: ReturnFieldArgs<'_>) -> EngineResult<FieldRef> {
        let types: Vec<_> = args.arg_fields.iter().map(|field| field.data_type().clone()).collect();
        let nullable = args.arg_fields.iter().any(|field| field.is_nullable());
        Ok(Arc::new(Field::new(self.name(), self.return_type(&types)?, nullable)))
    }

    fn is_strict(&self) -> bool {
        true
    }

    fn invoke_with_args(&self, args: ScalarFunctionArgs) -> EngineResult<ColumnarValue> {
        let key = |array: &ArrayRef| if self.encodes { encode(&normalize(array)?) } else { normalize(array) };
        Ok(match args.args.as_slice() {
            [ColumnarValue::Array(array)] => ColumnarValue::Array(key(array)?),
            [ColumnarValue::Scalar(value)] => {
                ColumnarValue::Scalar(ScalarValue::try_from_array(&key(&value.to_array()?)?, 0)?)
            }
            _ => return plan_err!("{} takes one value", self.name()),
        })
    }
}

fn one_double(x: f64) -> f64 {
    if x.is_nan() { f64::NAN } else { x + 0.0 }
}

fn one_float(x: f32) -> f32 {
    if x.is_nan() { f32::NAN } else { x + 0.0 }
}

/// The same values with one NaN, one zero, and the entries of maps in the order of their keys.
pub(crate) fn normalize(array: &ArrayRef) -> Result<ArrayRef> {
    // Most columns need no copy. Without an early exit, the search is vectorized.
    macro_rules! floats {
        ($type:ty, $one:ident) => {{
            let floats = array.as_primitive::<$type>();
            match floats.values().iter().fold(false, |odd, x| odd | ($one(*x).to_bits() != x.to_bits())) {
                true => Arc::new(floats.unary::<_, $type>($one)),
                false => Arc::clone(array),
            }
        }};
    }
    Ok(match array.data_type() {
        Arrow::Float64 => floats!(Float64Type, one_double),
        Arrow::Float32 => floats!(Float32Type, one_float),
        Arrow::List(_) => {
            let (item, offsets, values, nulls) = array.as_list::<i32>().clone().into_parts();
            Arc::new(ListArray::try_new(item, offsets, normalize(&values)?, nulls)?)
        }
        Arrow::Struct(_) => {
            let (fields, columns, nulls) = array.as_struct().clone().into_parts();
            let columns = columns.iter().map(normalize).collect::<Result<_>>()?;
            Arc::new(StructArray::try_new_with_length(fields, columns, nulls, array.len())?)
        }
        Arrow::Map(..) => sorted_entries(array.as_map())?,
        other if other.is_nested() || matches!(other, Arrow::Dictionary(..)) => {
            conform(normalize(&plain(Arc::clone(array))?)?, other)?
        }
        _ => Arc::clone(array),
    })
}

fn sorted_entries(map: &MapArray) -> Result<ArrayRef> {
    let (field, offsets, entries, nulls, is_sorted) = map.clone().into_parts();
    let mut places: Vec<u32> = (0..entries.len() as u32).collect();
    let entries = normalize(&(Arc::new(entries) as ArrayRef))?;
    let keys = rows(entries.as_struct().column(0))?;
    for ends in offsets.windows(2) {
        places[ends[0] as usize..ends[1] as usize].sort_by_key(|at| keys.row(*at as usize));
    }
    let entries = take(&entries, &UInt32Array::from(places), None)?.as_struct().clone();
    Ok(Arc::new(MapArray::try_new(field, offsets, entries, nulls, is_sorted)?))
}

fn converter(data_type: &Arrow) -> Result<RowConverter> {
    Ok(RowConverter::new(vec![SortField::new(data_type.clone())])?)
}

fn rows(array: &ArrayRef) -> Result<Rows> {
    Ok(converter(array.data_type())?.convert_columns(std::slice::from_ref(array))?)
}

/// Bytes in the order of the values, with NULLs first inside them. A NULL stays one.
fn encode(array: &ArrayRef) -> Result<ArrayRef> {
    let (offsets, bytes, _) = rows(array)?.try_into_binary()?.into_parts();
    Ok(Arc::new(BinaryArray::try_new(offsets, bytes, array.logical_nulls())?))
}

/// `pack(value)`: bytes in the order of the values, which [`unpack`] reads.
pub(crate) fn pack(call: &Call<'_>) -> Result<ArrayRef> {
    encode(&call.column(0)?.array)
}

pub(crate) fn unpack(call: &Call<'_>) -> Result<ArrayRef> {
    let (packed, converter) = (call.bytes(0)?, converter(call.result)?);
    let (parser, null) = (converter.parser(), rows(&new_null_array(call.result, 1))?);
    let null = null.row(0).data();
    let columns =
        converter.convert_rows((0..call.rows).map(|row| parser.parse(packed.get(row).unwrap_or(null))))?;
    columns.into_iter().next().ok_or_else(|| engine("packed values have no column"))
}
