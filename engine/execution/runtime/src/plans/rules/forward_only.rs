//! `array_agg` and `string_agg` over a window. DataFusion saves a sort by running them backwards, which
//! reverses their results.

use datafusion::arrow::datatypes::{DataType, FieldRef};
use datafusion::error::Result;
use datafusion::logical_expr::function::{AccumulatorArgs, StateFieldsArgs};
use datafusion::logical_expr::{Accumulator, AggregateUDF, AggregateUDFImpl, ReversedUDAF, Signature};
use std::fmt;
use std::sync::Arc;

/// `None` if reversing the function does no harm.
pub(super) fn forward_only(function: &Arc<AggregateUDF>) -> Option<Arc<AggregateUDF>> {
    let is_ordered = matches!(function.name(), "array_agg" | "string_agg");
    let is_reversible = !matches!(function.reverse_udf(), ReversedUDAF::NotSupported);
    (is_ordered && is_reversible).then(|| Arc::new(ForwardOnly(Arc::clone(function)).into()))
}

/// It lacks `reverse_expr`. Executors find the original by its name.
#[derive(PartialEq, Eq, Hash)]
struct ForwardOnly(Arc<AggregateUDF>);

/// It restricts only the planner, so a plan shows the function that executors run.
impl fmt::Debug for ForwardOnly {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.inner().fmt(formatter)
    }
}

impl AggregateUDFImpl for ForwardOnly {
    fn name(&self) -> &str {
        self.0.name()
    }

    fn aliases(&self) -> &[String] {
        self.0.aliases()
    }

    fn signature(&self) -> &Signature {
        self.0.signature()
    }

    fn return_type(&self, types: &[DataType]) -> Result<DataType> {
        self.0.return_type(types)
    }

    fn state_fields(&self, call: StateFieldsArgs<'_>) -> Result<Vec<FieldRef>> {
        self.0.state_fields(call)
    }

    fn accumulator(&self, call: AccumulatorArgs<'_>) -> Result<Box<dyn Accumulator>> {
        self.0.accumulator(call)
    }

    fn create_sliding_accumulator(&self, call: AccumulatorArgs<'_>) -> Result<Box<dyn Accumulator>> {
        self.0.create_sliding_accumulator(call)
    }
}
