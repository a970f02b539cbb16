//! `array_agg` and `string_agg` over a window, or with `DISTINCT`. DataFusion saves a sort by running them backwards, which
//! reverses their results.

use datafusion::arrow::datatypes::{DataType, FieldRef};
use datafusion::error::Result;
use datafusion::functions_aggregate::correlation::corr_udaf;
use datafusion::logical_expr::function::{AccumulatorArgs, StateFieldsArgs};
use datafusion::logical_expr::utils::AggregateOrderSensitivity;
use datafusion::logical_expr::{Accumulator, AggregateUDF, AggregateUDFImpl, ReversedUDAF, Signature};
use std::fmt;
use std::sync::Arc;

/// `None` if reversing the function does no harm.
pub(super) fn forward_only(function: &Arc<AggregateUDF>) -> Option<Arc<AggregateUDF>> {
    let is_ordered = matches!(function.name(), "array_agg" | "string_agg");
    let is_reversible = !matches!(function.reverse_udf(), ReversedUDAF::NotSupported);
    (is_ordered && is_reversible).then(|| Arc::new(ForwardOnly(Arc::clone(function)).into()))
}

/// For all groups at once, DataFusion's `corr` adds up squares, and large numbers cancel out (apache/datafusion#24953).
pub(super) fn stable_correlation() -> Arc<AggregateUDF> {
    Arc::new(ForwardOnly(corr_udaf()).into())
}

/// It lacks `reverse_expr`, and has an accumulator for each group. Executors find the original by its name.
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

    fn order_sensitivity(&self) -> AggregateOrderSensitivity {
        self.0.order_sensitivity()
    }

    /// It sorts its values whether or not they come in order.
    fn with_beneficial_ordering(
        self: Arc<Self>,
        _is_sorted: bool,
    ) -> Result<Option<Arc<dyn AggregateUDFImpl>>> {
        Ok(Some(self))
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
