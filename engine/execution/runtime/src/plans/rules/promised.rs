//! Functions of DataFusion that promise one type and give another: another text for constants, times without their zone for columns.
//! Others give another value for a constant than for a column, or promise an order that they do not keep.
//!
//! A scan turns a column that has one value in a file into a constant, after all types are settled. Other functions trust those types.

use datafusion::arrow::array::{Array, make_array};
use datafusion::arrow::datatypes::{DataType, FieldRef};
use datafusion::common::ScalarValue;
use datafusion::common::config::ConfigOptions;
use datafusion::error::Result;
use datafusion::logical_expr::sort_properties::{ExprProperties, SortProperties};
use datafusion::logical_expr::{
    ColumnarValue, Documentation, ReturnFieldArgs, ScalarFunctionArgs, ScalarUDF, ScalarUDFImpl, Signature,
};
use std::sync::Arc;

/// These are right only for columns. `to_char` takes one row's format for all, `date_trunc` rounds up before 1970, and `floor` and `ceil`
/// panic for a decimal where a batch has no rows. Each has the index of the argument that has to be one.
const ONLY_OF_COLUMNS: [(&str, usize); 4] = [("to_char", 0), ("date_trunc", 1), ("floor", 0), ("ceil", 0)];

const ORDER_KEEPING: [&str; 3] = ["date_trunc", "floor", "ceil"];

/// The tests of `promised.rs` look for more. `log` takes itself for rising with any base.
const UNRELIABLE: [&str; 11] = [
    "ceil",
    "date_trunc",
    "floor",
    "log",
    "split_part",
    "to_char",
    "to_timestamp",
    "to_timestamp_seconds",
    "to_timestamp_millis",
    "to_timestamp_micros",
    "to_timestamp_nanos",
];

pub fn replace(functions: &mut [Arc<ScalarUDF>]) {
    for function in functions.iter_mut().filter(|function| UNRELIABLE.contains(&function.name())) {
        *function = Arc::new(AsPromised(Arc::clone(function)).into());
    }
}

#[derive(Debug, PartialEq, Eq, Hash)]
struct AsPromised(Arc<ScalarUDF>);

impl ScalarUDFImpl for AsPromised {
    fn name(&self) -> &str {
        self.0.name()
    }

    fn aliases(&self) -> &[String] {
        self.0.aliases()
    }

    fn signature(&self) -> &Signature {
        self.0.signature()
    }

    fn documentation(&self) -> Option<&Documentation> {
        self.0.documentation()
    }

    fn return_type(&self, arguments: &[DataType]) -> Result<DataType> {
        self.0.return_type(arguments)
    }

    fn return_field_from_args(&self, arguments: ReturnFieldArgs) -> Result<FieldRef> {
        self.0.return_field_from_args(arguments)
    }

    /// With the session's time zone.
    fn with_updated_config(&self, config: &ConfigOptions) -> Option<ScalarUDF> {
        Some(Self(Arc::new(self.0.inner().with_updated_config(config)?)).into())
    }

    fn output_ordering(&self, inputs: &[ExprProperties]) -> Result<SortProperties> {
        if ORDER_KEEPING.contains(&self.name()) {
            self.0.output_ordering(inputs)
        } else {
            Ok(SortProperties::Unordered)
        }
    }

    fn invoke_with_args(&self, mut call: ScalarFunctionArgs) -> Result<ColumnarValue> {
        let Some((_, at)) = ONLY_OF_COLUMNS.iter().find(|(name, _)| *name == self.name()) else {
            return self.with_promised_type(call);
        };

        let is_constant = call.args.iter().all(|value| matches!(value, ColumnarValue::Scalar(_)));
        let rows = if is_constant { 1 } else { call.number_rows };
        if let Some(value) = call.args.get_mut(*at).filter(|value| !value.data_type().is_null()) {
            *value = ColumnarValue::Array(value.to_array(rows)?);
        }
        match self.with_promised_type(call)? {
            ColumnarValue::Array(one) if is_constant => Ok(ScalarValue::try_from_array(&one, 0)?.into()),
            value => Ok(value),
        }
    }
}

impl AsPromised {
    fn with_promised_type(&self, call: ScalarFunctionArgs) -> Result<ColumnarValue> {
        let promised = call.return_type().clone();
        match (self.0.inner().invoke_with_args(call)?, &promised) {
            // These are instants already, which a cast would take for times of day in that zone.
            (ColumnarValue::Array(instants), DataType::Timestamp(unit, Some(_)))
                if *instants.data_type() == DataType::Timestamp(*unit, None) =>
            {
                let labelled = instants.to_data().into_builder().data_type(promised).build()?;
                Ok(ColumnarValue::Array(make_array(labelled)))
            }
            (value, _) => value.cast_to(&promised, None),
        }
    }
}
