//! Aggregates over sliding frames, where DataFusion's function cannot take back a row, or does so by subtracting floats.
//!
//! `bool_and(b) OVER (ROWS 2 PRECEDING)` starts anew for each frame, with what is in it. Floats go through [two stacks](stacks).

mod distinct;
mod stacks;

pub(super) use stacks::TwoStacks;

use datafusion::arrow::array::{Array, ArrayRef};
use datafusion::arrow::datatypes::{DataType, FieldRef, Schema};
use datafusion::common::{ScalarValue, not_impl_err};
use datafusion::error::Result;
use datafusion::logical_expr::expr::AggregateFunction;
use datafusion::logical_expr::function::{AccumulatorArgs, AggregateFunctionSimplification, StateFieldsArgs};
use datafusion::logical_expr::utils::AggregateOrderSensitivity;
use datafusion::logical_expr::{
    Accumulator, AggregateUDF, AggregateUDFImpl, Documentation, Expr, GroupsAccumulator, Operator,
    ReversedUDAF, SetMonotonicity, Signature, StatisticsArgs,
};
use datafusion::physical_expr::{PhysicalExpr, PhysicalSortExpr};
use distinct::DistinctRows;
use firesteel_operators::batches::array_bytes;
use std::collections::VecDeque;
use std::sync::Arc;

const FUNCTIONS: [&str; 11] = [
    "approx_distinct",
    "approx_median",
    "approx_percentile_cont",
    "approx_percentile_cont_with_weight",
    "avg",
    "bit_and",
    "bit_or",
    "bit_xor",
    "bool_and",
    "bool_or",
    "string_agg",
];

/// Whether a function subtracts the rows that leave a frame.
fn subtracts(name: &str) -> bool {
    matches!(name, "avg" | "corr" | "covar_pop" | "covar_samp" | "stddev" | "stddev_pop" | "var" | "var_pop")
        || name.starts_with("regr_")
}

/// Lets those of the functions move that cannot, or not without harm.
pub fn let_move(functions: &mut [Arc<AggregateUDF>]) {
    let needs_help = |name: &str| FUNCTIONS.contains(&name) || subtracts(name);
    for function in functions.iter_mut().filter(|function| needs_help(function.name())) {
        *function = Arc::new(AggregateUDF::from(Movable(Arc::clone(function))));
    }
}

/// The function itself but for frames, and for `DISTINCT` where it lacks that.
#[derive(Debug, PartialEq, Eq, Hash)]
struct Movable(Arc<AggregateUDF>);

impl Movable {
    fn lacks_distinct(&self) -> bool {
        let name = self.0.name();
        name != "avg" && subtracts(name) || ["bit_xor", "approx_median"].contains(&name)
    }
}

impl AggregateUDFImpl for Movable {
    fn create_sliding_accumulator(&self, call: AccumulatorArgs) -> Result<Box<dyn Accumulator>> {
        if subtracts(self.name()) && call.return_type().is_floating() && !call.is_distinct {
            return Ok(Box::new(TwoStacks::new(Arc::clone(&self.0), &call)?));
        }
        // Once it has had a value, `bit_xor` is 0 for a frame of NULLs.
        let starts_anew = self.name() == "bit_xor" || call.is_distinct && self.lacks_distinct();
        if !starts_anew {
            let accumulator = self.0.create_sliding_accumulator(Call::of(&call).args())?;
            if accumulator.supports_retract_batch() {
                return Ok(accumulator);
            }
        }
        let function = Arc::new(AggregateUDF::from(Self(Arc::clone(&self.0))));
        Ok(Box::new(Frame { function, call: Call::of(&call), rows: VecDeque::new() }))
    }

    fn name(&self) -> &str {
        self.0.name()
    }

    fn aliases(&self) -> &[String] {
        self.0.aliases()
    }

    fn signature(&self) -> &Signature {
        self.0.signature()
    }

    fn return_type(&self, arguments: &[DataType]) -> Result<DataType> {
        self.0.return_type(arguments)
    }

    fn return_field(&self, arguments: &[FieldRef]) -> Result<FieldRef> {
        self.0.return_field(arguments)
    }

    fn is_nullable(&self) -> bool {
        self.0.is_nullable()
    }

    fn accumulator(&self, call: AccumulatorArgs) -> Result<Box<dyn Accumulator>> {
        if call.is_distinct && self.lacks_distinct() {
            return Ok(Box::new(DistinctRows::new(Arc::clone(&self.0), &call)));
        }
        self.0.accumulator(call)
    }

    fn state_fields(&self, call: StateFieldsArgs) -> Result<Vec<FieldRef>> {
        if call.is_distinct && self.lacks_distinct() {
            return Ok(DistinctRows::state_fields(&call));
        }
        self.0.state_fields(call)
    }

    fn groups_accumulator_supported(&self, call: AccumulatorArgs) -> bool {
        !(call.is_distinct && self.lacks_distinct()) && self.0.groups_accumulator_supported(call)
    }

    fn create_groups_accumulator(&self, call: AccumulatorArgs) -> Result<Box<dyn GroupsAccumulator>> {
        self.0.create_groups_accumulator(call)
    }

    fn order_sensitivity(&self) -> AggregateOrderSensitivity {
        self.0.order_sensitivity()
    }

    fn simplify(&self) -> Option<AggregateFunctionSimplification> {
        self.0.simplify()
    }

    fn simplify_expr_op_literal(
        &self,
        call: &AggregateFunction,
        argument: &Expr,
        operator: Operator,
        literal: &Expr,
        argument_is_left: bool,
    ) -> Result<Option<Expr>> {
        self.0.simplify_expr_op_literal(call, argument, operator, literal, argument_is_left)
    }

    fn reverse_expr(&self) -> ReversedUDAF {
        self.0.reverse_udf()
    }

    fn coerce_types(&self, arguments: &[DataType]) -> Result<Vec<DataType>> {
        self.0.coerce_types(arguments)
    }

    fn is_descending(&self) -> Option<bool> {
        self.0.is_descending()
    }

    fn value_from_stats(&self, call: &StatisticsArgs) -> Option<ScalarValue> {
        self.0.value_from_stats(call)
    }

    fn default_value(&self, kind: &DataType) -> Result<ScalarValue> {
        self.0.default_value(kind)
    }

    fn supports_null_handling_clause(&self) -> bool {
        self.0.supports_null_handling_clause()
    }

    fn supports_within_group_clause(&self) -> bool {
        self.0.supports_within_group_clause()
    }

    fn documentation(&self) -> Option<&Documentation> {
        self.0.documentation()
    }

    fn set_monotonicity(&self, kind: &DataType) -> SetMonotonicity {
        self.0.inner().set_monotonicity(kind)
    }
}

/// What a function is told of its call, kept for the next frame.
#[derive(Debug)]
struct Call {
    return_field: FieldRef,
    schema: Schema,
    ignore_nulls: bool,
    order_bys: Vec<PhysicalSortExpr>,
    is_reversed: bool,
    name: String,
    is_distinct: bool,
    exprs: Vec<Arc<dyn PhysicalExpr>>,
    expr_fields: Vec<FieldRef>,
}

impl Call {
    fn of(args: &AccumulatorArgs) -> Self {
        Self {
            return_field: Arc::clone(&args.return_field),
            schema: args.schema.clone(),
            ignore_nulls: args.ignore_nulls,
            order_bys: args.order_bys.to_vec(),
            is_reversed: args.is_reversed,
            name: args.name.to_owned(),
            is_distinct: args.is_distinct,
            exprs: args.exprs.to_vec(),
            expr_fields: args.expr_fields.to_vec(),
        }
    }

    fn args(&self) -> AccumulatorArgs<'_> {
        AccumulatorArgs {
            return_field: Arc::clone(&self.return_field),
            schema: &self.schema,
            ignore_nulls: self.ignore_nulls,
            order_bys: &self.order_bys,
            is_reversed: self.is_reversed,
            name: &self.name,
            is_distinct: self.is_distinct,
            exprs: &self.exprs,
            expr_fields: &self.expr_fields,
        }
    }
}

/// The rows that are in a frame, which enter at its end and leave at its beginning.
#[derive(Debug)]
struct Frame {
    function: Arc<AggregateUDF>,
    call: Call,
    rows: VecDeque<Vec<ArrayRef>>,
}

fn rows_of(values: &[ArrayRef]) -> usize {
    values.first().map_or(0, |values| values.len())
}

impl Accumulator for Frame {
    fn update_batch(&mut self, values: &[ArrayRef]) -> Result<()> {
        if rows_of(values) > 0 {
            self.rows.push_back(values.to_vec());
        }
        Ok(())
    }

    fn retract_batch(&mut self, values: &[ArrayRef]) -> Result<()> {
        let mut gone = rows_of(values);
        while gone > 0 {
            let Some(first) = self.rows.pop_front() else { break };
            let rows = rows_of(&first);
            if rows > gone {
                self.rows.push_front(first.iter().map(|values| values.slice(gone, rows - gone)).collect());
            }
            gone = gone.saturating_sub(rows);
        }
        Ok(())
    }

    fn supports_retract_batch(&self) -> bool {
        true
    }

    fn evaluate(&mut self) -> Result<ScalarValue> {
        let mut accumulator = self.function.accumulator(self.call.args())?;
        self.rows.iter().try_for_each(|values| accumulator.update_batch(values))?;
        accumulator.evaluate()
    }

    fn state(&mut self) -> Result<Vec<ScalarValue>> {
        not_impl_err!("a state of {} over a frame", self.function.name())
    }

    fn merge_batch(&mut self, _states: &[ArrayRef]) -> Result<()> {
        not_impl_err!("states of {} over a frame", self.function.name())
    }

    fn size(&self) -> usize {
        let values = self.rows.iter().flatten().map(|values| array_bytes(values));
        size_of_val(self) + values.sum::<usize>()
    }
}
