//! Functions of DataFusion that promise one type and give another: another text for constants, times without their zone for columns.
//!
//! A scan turns a column that has one value in a file into a constant, after all types are settled. Other functions trust those types.

use datafusion::arrow::array::{Array, make_array};
use datafusion::arrow::datatypes::{DataType, FieldRef};
use datafusion::common::config::ConfigOptions;
use datafusion::error::Result;
use datafusion::logical_expr::{
    ColumnarValue, Documentation, ReturnFieldArgs, ScalarFunctionArgs, ScalarUDF, ScalarUDFImpl, Signature,
};
use std::sync::Arc;

/// The test `functions_give_the_type_that_they_promise` looks for more.
const UNRELIABLE: [&str; 6] = [
    "split_part",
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

    fn invoke_with_args(&self, call: ScalarFunctionArgs) -> Result<ColumnarValue> {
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
