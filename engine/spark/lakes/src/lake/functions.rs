//! The two functions that plans over lake tables need, and that no query can name.

use arrow::array::{Array, ArrayRef, AsArray, Int32Array, StringArray, make_array, new_empty_array};
use arrow::buffer::NullBuffer;
use arrow::compute::cast;
use arrow::datatypes::{DataType, Field, FieldRef};
use datafusion::common::{ScalarValue, exec_datafusion_err, internal_datafusion_err, internal_err};
use datafusion::error::Result;
use datafusion::logical_expr::{
    ColumnarValue, Expr, ReturnFieldArgs, ScalarFunctionArgs, ScalarUDF, ScalarUDFImpl, Signature,
    Volatility, create_udf, lit,
};
use firesteel_lake::{Datum, Transform};
use std::sync::Arc;

/// For executors.
pub fn functions() -> [Arc<ScalarUDF>; 2] {
    [ScalarUDF::from(PartitionValue(Signature::variadic_any(Volatility::Immutable))), uuid_function()]
        .map(Arc::new)
}

/// The transform of a column, or of the field at `path` in it.
pub fn partition_value(column: Expr, transform: &Transform, path: &[String]) -> Expr {
    functions()[0]
        .call([column, lit(transform.to_string())].into_iter().chain(path.iter().map(lit)).collect())
}

/// The text of a UUID's 16 bytes.
pub fn uuid_text(bytes: Expr) -> Expr {
    uuid_function().call(vec![bytes])
}

fn uuid_function() -> ScalarUDF {
    let texts = |arguments: &[ColumnarValue]| {
        let text = |bytes: &[u8]| {
            uuid::Uuid::from_slice(bytes)
                .map(|id| id.to_string())
                .map_err(|error| exec_datafusion_err!("{error}"))
        };
        let all = ColumnarValue::values_to_arrays(arguments)?;
        let texts: StringArray = all[0]
            .as_binary::<i32>()
            .iter()
            .map(|bytes| bytes.map(text).transpose())
            .collect::<Result<_>>()?;
        Ok(ColumnarValue::Array(Arc::new(texts)))
    };
    create_udf("uuid text", vec![DataType::Binary], DataType::Utf8, Volatility::Immutable, Arc::new(texts))
}

#[derive(Debug, PartialEq, Eq, Hash)]
struct PartitionValue(Signature);

fn evaluate(mut values: ArrayRef, constants: &[Option<&ScalarValue>]) -> Result<ArrayRef> {
    let texts: Option<Vec<&str>> = constants.iter().map(|constant| (*constant)?.try_as_str()?).collect();
    let Some([transform, path @ ..]) = texts.as_deref() else {
        return internal_err!("a partition value lacks its transform");
    };
    for name in path {
        let field = values.as_struct_opt().and_then(|fields| fields.column_by_name(name));
        let field =
            field.ok_or_else(|| internal_datafusion_err!("a partition value lacks its field {name}"))?;
        values = make_array(
            field.to_data().into_builder().nulls(NullBuffer::union(values.nulls(), field.nulls())).build()?,
        );
    }
    let (transform, source) = (Transform::from((*transform).to_owned()), values.data_type());
    let failed = || {
        exec_datafusion_err!(
            "the partition transform {transform} is not defined for a value of the type {source}"
        )
    };
    let results = (0..values.len()).map(|row| {
        Datum::of(&values, row).and_then(|value| transform.apply(value, *source == DataType::Date32))
    });
    match transform {
        Transform::Identity => Ok(values),
        Transform::Truncate(_) | Transform::Void if values.is_empty() => Ok(values),
        Transform::Truncate(_) | Transform::Void => ScalarValue::iter_to_array(
            results.map(|result| result?.scalar(source)).collect::<Option<Vec<_>>>().ok_or_else(failed)?,
        ),
        _ => {
            let number = |result: Option<Datum>| match result? {
                Datum::Long(number) => i32::try_from(number).ok().map(Some),
                _ => Some(None),
            };
            let numbers: Int32Array = results.map(number).collect::<Option<_>>().ok_or_else(failed)?;
            Ok(cast(
                &numbers,
                if transform == Transform::Day { &DataType::Date32 } else { &DataType::Int32 },
            )?)
        }
    }
}

impl ScalarUDFImpl for PartitionValue {
    fn name(&self) -> &str {
        "partition value"
    }

    fn signature(&self) -> &Signature {
        &self.0
    }

    fn return_type(&self, _: &[DataType]) -> Result<DataType> {
        internal_err!("the type of a partition value depends on its transform")
    }

    fn return_field_from_args(&self, args: ReturnFieldArgs<'_>) -> Result<FieldRef> {
        let ([column, ..], [_, constants @ ..]) = (args.arg_fields, args.scalar_arguments) else {
            return internal_err!("no column");
        };
        Ok(Arc::new(Field::new(
            self.name(),
            evaluate(new_empty_array(column.data_type()), constants)?.data_type().clone(),
            true,
        )))
    }

    fn invoke_with_args(&self, args: ScalarFunctionArgs) -> Result<ColumnarValue> {
        let [column, constants @ ..] = &args.args[..] else { return internal_err!("no column") };
        let constants: Vec<_> = constants
            .iter()
            .map(|value| if let ColumnarValue::Scalar(value) = value { Some(value) } else { None })
            .collect();
        evaluate(column.to_array(args.number_rows)?, &constants).map(ColumnarValue::Array)
    }
}
