//! DataFusion's `nvl` makes doubles of decimals (apache/datafusion#25964). This one gives them the type that `coalesce` does.

use datafusion::arrow::datatypes::{DataType, Field, FieldRef};
use datafusion::error::Result;
use datafusion::functions::core::{coalesce, nvl};
use datafusion::logical_expr::simplify::{ExprSimplifyResult, SimplifyContext};
use datafusion::logical_expr::type_coercion::functions::fields_with_udf;
use datafusion::logical_expr::{
    ColumnarValue, Expr, ReturnFieldArgs, ScalarFunctionArgs, ScalarUDF, ScalarUDFImpl, Signature, Volatility,
};
use std::sync::Arc;

pub fn function() -> Arc<ScalarUDF> {
    Arc::new(Nvl { original: nvl(), signature: Signature::user_defined(Volatility::Immutable) }.into())
}

#[derive(Debug, PartialEq, Eq, Hash)]
struct Nvl {
    original: Arc<ScalarUDF>,
    signature: Signature,
}

impl ScalarUDFImpl for Nvl {
    fn name(&self) -> &str {
        self.original.name()
    }

    fn aliases(&self) -> &[String] {
        self.original.aliases()
    }

    fn signature(&self) -> &Signature {
        &self.signature
    }

    fn coerce_types(&self, types: &[DataType]) -> Result<Vec<DataType>> {
        let is_exact = |own: &DataType| own.is_decimal() || own.is_integer() || own.is_null();
        if types.len() == 2 && types.iter().any(DataType::is_decimal) && types.iter().all(is_exact) {
            return coalesce().coerce_types(types);
        }

        let fields = Vec::from_iter(types.iter().map(|own| Arc::new(Field::new("", own.clone(), true))));
        let fields = fields_with_udf(&fields, self.original.as_ref())?;
        Ok(fields.iter().map(|field| field.data_type().clone()).collect())
    }

    fn return_type(&self, types: &[DataType]) -> Result<DataType> {
        self.original.return_type(types)
    }

    fn return_field_from_args(&self, call: ReturnFieldArgs) -> Result<FieldRef> {
        self.original.return_field_from_args(call)
    }

    fn simplify(&self, arguments: Vec<Expr>, context: &SimplifyContext) -> Result<ExprSimplifyResult> {
        self.original.simplify(arguments, context)
    }

    fn short_circuits(&self) -> bool {
        true
    }

    fn invoke_with_args(&self, call: ScalarFunctionArgs) -> Result<ColumnarValue> {
        self.original.inner().invoke_with_args(call)
    }
}
