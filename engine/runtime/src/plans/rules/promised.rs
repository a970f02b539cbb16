//! Functions of DataFusion that promise one type of text and give another for constants.
//!
//! A scan turns a column that has one value in a file into a constant, after all types are settled. Other functions trust those types.

use datafusion::arrow::datatypes::{DataType, FieldRef};
use datafusion::error::Result;
use datafusion::logical_expr::{
    ColumnarValue, Documentation, ReturnFieldArgs, ScalarFunctionArgs, ScalarUDF, ScalarUDFImpl, Signature,
};
use std::sync::Arc;

/// The test `functions_give_the_type_that_they_promise` looks for more.
const UNRELIABLE: [&str; 1] = ["split_part"];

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

    fn invoke_with_args(&self, call: ScalarFunctionArgs) -> Result<ColumnarValue> {
        let promised = call.return_type().clone();
        self.0.inner().invoke_with_args(call)?.cast_to(&promised, None)
    }
}
