//! Conditionals as calls of functions, which DataFusion's simplifier leaves alone.

use crate::evaluate::LazyExpr;
use datafusion::arrow::array::RecordBatch;
use datafusion::arrow::datatypes::{DataType, Field, FieldRef, Schema};
use datafusion::common::tree_node::{TreeNode, TreeNodeRecursion};
use datafusion::common::{internal_err, plan_datafusion_err, plan_err};
use datafusion::error::Result;
use datafusion::logical_expr::binary::try_type_union_resolution;
use datafusion::logical_expr::expr::ScalarFunction;
use datafusion::logical_expr::type_coercion::other::get_coerce_type_for_case_expression;
use datafusion::logical_expr::{
    BinaryExpr, Case, ColumnarValue, Expr, Operator, ReturnFieldArgs, ScalarFunctionArgs, ScalarUDF,
    ScalarUDFImpl, Signature, Volatility,
};
use datafusion::physical_expr::PhysicalExpr;
use datafusion::physical_expr::expressions::Column;
use std::collections::HashSet;
use std::sync::{Arc, LazyLock};

/// An expression that evaluates its first operand for all rows, and each other one for the rows that are undecided.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum LazyKind {
    /// Its operands are a condition and a value for each `WHEN`, and then perhaps the value of `ELSE`.
    Case,
    Coalesce,
    And,
    Or,
    /// The `AND` of a filter: NULL decides as false does.
    AllTrue,
}

static FUNCTIONS: LazyLock<[Arc<ScalarUDF>; 5]> = LazyLock::new(|| {
    let kinds = [LazyKind::Case, LazyKind::Coalesce, LazyKind::And, LazyKind::Or, LazyKind::AllTrue];
    let signature = Signature::user_defined(Volatility::Immutable);
    kinds.map(|kind| Arc::new(LazyFunction { kind, signature: signature.clone() }.into()))
});

pub(crate) fn functions() -> impl Iterator<Item = Arc<ScalarUDF>> {
    FUNCTIONS.iter().cloned()
}

impl LazyKind {
    pub fn function(self) -> Arc<ScalarUDF> {
        Arc::clone(&FUNCTIONS[self as usize])
    }

    pub fn call(self, operands: Vec<Expr>) -> Expr {
        Expr::ScalarFunction(ScalarFunction::new_udf(self.function(), operands))
    }

    pub(crate) fn of_function(function: &ScalarUDF) -> Option<Self> {
        function.inner().downcast_ref::<LazyFunction>().map(|function| function.kind)
    }

    /// Of a lazy call.
    pub fn of_call(expr: &Expr) -> Option<Self> {
        let Expr::ScalarFunction(call) = expr else { return None };
        Self::of_function(&call.func)
    }

    /// Of a lazy call, or of the same in DataFusion's form. The operands are the expression's children.
    pub fn of(expr: &Expr) -> Option<Self> {
        match expr {
            Expr::BinaryExpr(BinaryExpr { op: Operator::And, .. }) => Some(Self::And),
            Expr::BinaryExpr(BinaryExpr { op: Operator::Or, .. }) => Some(Self::Or),
            Expr::Case(Case { expr: None, .. }) => Some(Self::Case),
            Expr::ScalarFunction(call) if matches!(call.name(), "coalesce" | "nvl") => Some(Self::Coalesce),
            _ => Self::of_call(expr),
        }
    }

    /// Whether an operand, of `count`, decides which rows get to later ones.
    pub fn is_condition(self, index: usize, count: usize) -> bool {
        index + 1 < count && (self != Self::Case || index.is_multiple_of(2))
    }

    /// A test, which is never NULL, for the rows that a condition leaves undecided.
    pub fn undecided_by(self, condition: Expr) -> Expr {
        match self {
            Self::Case | Self::Or => condition.is_not_true(),
            Self::Coalesce => condition.is_null(),
            Self::And => condition.is_not_false(),
            Self::AllTrue => condition.is_true(),
        }
    }

    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Case => "lazy_case",
            Self::Coalesce => "lazy_coalesce",
            Self::And => "lazy_and",
            Self::Or => "lazy_or",
            Self::AllTrue => "lazy_all_true",
        }
    }
}

/// `CASE WHEN condition THEN value END`
pub fn only_where(condition: Expr, value: Expr) -> Expr {
    LazyKind::Case.call(vec![condition, value])
}

pub(crate) fn children(expr: &Expr) -> Vec<&Expr> {
    let mut children = Vec::new();
    let _never_fails = expr.apply_children(|child| {
        children.push(child);
        Ok(TreeNodeRecursion::Continue)
    });
    children
}

/// The expression, and all its parts that are evaluated for each row that it is evaluated for.
pub fn eager_parts(expr: &Expr) -> HashSet<&Expr> {
    let mut parts = HashSet::new();
    let mut open = vec![expr];
    while let Some(part) = open.pop() {
        if !parts.insert(part) {
            continue;
        }

        let eager_children = match part {
            Expr::Lambda(_) => 0,
            _ if part.short_circuits() => 1,
            _ => usize::MAX,
        };
        open.extend(children(part).into_iter().take(eager_children));
    }
    parts
}

#[derive(Debug, PartialEq, Eq, Hash)]
struct LazyFunction {
    kind: LazyKind,
    signature: Signature,
}

impl LazyFunction {
    /// Those of its operands that can be the result.
    fn values<'a, T>(&self, operands: &'a [T]) -> impl Iterator<Item = &'a T> {
        let is_case = self.kind == LazyKind::Case;
        let is_value = move |index| !is_case || !LazyKind::Case.is_condition(index, operands.len());
        operands.iter().enumerate().filter(move |(index, _)| is_value(*index)).map(|(_, operand)| operand)
    }
}

impl ScalarUDFImpl for LazyFunction {
    fn name(&self) -> &str {
        self.kind.name()
    }

    fn signature(&self) -> &Signature {
        &self.signature
    }

    fn coerce_types(&self, types: &[DataType]) -> Result<Vec<DataType>> {
        let values = Vec::from_iter(self.values(types).cloned());
        let common = match (self.kind, values.first()) {
            (_, None) => return plan_err!("{} needs a value", self.name()),
            (LazyKind::And | LazyKind::Or | LazyKind::AllTrue, _) => DataType::Boolean,
            (_, Some(first)) if values.iter().all(|value| value == first) => first.clone(),
            (LazyKind::Coalesce, _) => return try_type_union_resolution(types),
            (LazyKind::Case, _) => {
                let (branches, otherwise) = values.split_at(types.len() / 2);
                get_coerce_type_for_case_expression(branches, otherwise.first()).ok_or_else(|| {
                    let names = Vec::from_iter(values.iter().map(DataType::to_string)).join(", ");
                    plan_datafusion_err!("the values of a CASE have no type in common: {names}")
                })?
            }
        };

        let is_condition = |index| self.kind == LazyKind::Case && self.kind.is_condition(index, types.len());
        let wanted = |index| if is_condition(index) { DataType::Boolean } else { common.clone() };
        Ok((0..types.len()).map(wanted).collect())
    }

    fn return_type(&self, _types: &[DataType]) -> Result<DataType> {
        internal_err!("the result of {} follows from its operands' fields", self.name())
    }

    fn return_field_from_args(&self, call: ReturnFieldArgs) -> Result<FieldRef> {
        let values = Vec::from_iter(self.values(call.arg_fields));
        let Some(first) = values.first() else { return plan_err!("{} needs a value", self.name()) };

        let is_nullable = match self.kind {
            LazyKind::Case if call.arg_fields.len().is_multiple_of(2) => true,
            LazyKind::Coalesce => values.iter().all(|value| value.is_nullable()),
            _ => values.iter().any(|value| value.is_nullable()),
        };
        Ok(Arc::new(Field::new(self.name(), first.data_type().clone(), is_nullable)))
    }

    fn short_circuits(&self) -> bool {
        true
    }

    fn conditional_arguments<'a>(&self, operands: &'a [Expr]) -> Option<(Vec<&'a Expr>, Vec<&'a Expr>)> {
        let (first, others) = operands.split_first()?;
        Some((vec![first], others.iter().collect()))
    }

    /// For the simplifier, which computes constants. If one of the operands fails there, it leaves the call as it is.
    fn invoke_with_args(&self, call: ScalarFunctionArgs) -> Result<ColumnarValue> {
        let columns = call.args.into_iter().map(|value| value.into_array(call.number_rows));
        let columns = columns.collect::<Result<Vec<_>>>()?;
        let fields = columns.iter().map(|column| Field::new("", column.data_type().clone(), true));
        let batch = RecordBatch::try_new(Arc::new(Schema::new(Vec::from_iter(fields))), columns)?;

        let operands = (0..batch.num_columns()).map(|index| Arc::new(Column::new("", index)) as _);
        LazyExpr::new(self.kind, operands.collect(), call.return_field).evaluate(&batch)
    }
}
