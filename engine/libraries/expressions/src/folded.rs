//! A part of an expression as the body of a function. For the optimizer it is one call, whatever its size.

use crate::lazy::{children, eager_parts};
use crate::nodes::rewrite_expressions;
use datafusion::arrow::datatypes::{DataType, Field, FieldRef};
use datafusion::common::config::ConfigOptions;
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::common::{Column, DFSchema, internal_err};
use datafusion::error::Result;
use datafusion::logical_expr::simplify::SimplifyContext;
use datafusion::logical_expr::{
    BinaryExpr, ColumnarValue, Expr, ExprSchemable, LogicalPlan, Operator, ReturnFieldArgs,
    ScalarFunctionArgs, ScalarUDF, ScalarUDFImpl, Signature, TypeSignature, Volatility,
};
use datafusion::optimizer::AnalyzerRule;
use datafusion::optimizer::simplify_expressions::ExprSimplifier;
use std::collections::{HashMap, HashSet};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;

/// A level takes two or three of the 100 nested messages that an executor reads. The operators above take up to 40.
pub const LEVELS_MAX: usize = 20;

/// The top of a deeper expression stays as it is, so that filters are pushed down and joins find their keys.
const TOP_LEVELS: usize = 6;

const BODY_LEVELS: usize = 12;

/// A folded part that all rows evaluate is an argument of the next one, up to this height. In its body, it would pass all
/// its columns on: a sum of 2,000 columns would have 170,000 arguments.
const ARGUMENT_LEVELS: usize = 6;

/// Stands in a body for an argument.
pub fn parameter(index: usize) -> Expr {
    Expr::Column(Column::new_unqualified(format!("${index}")))
}

/// The columns of a body.
pub(crate) fn parameters(types: &[DataType]) -> Result<DFSchema> {
    let field =
        |(index, data_type): (usize, &DataType)| Field::new(format!("${index}"), data_type.clone(), true);
    DFSchema::from_unqualified_fields(types.iter().enumerate().map(field).collect(), HashMap::new())
}

/// The value of `body`, in which each [`parameter`] stands for an argument of that type. Arguments are evaluated once, for all rows.
pub fn bind(body: Expr, arguments: Vec<Expr>, types: Vec<DataType>) -> Result<Expr> {
    Ok(ScalarUDF::from(Folded::new(body, types, Stage::Resolved)?).call(arguments))
}

/// Which rules a body has seen.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum Stage {
    Resolved,
    Optimized,
}

#[derive(Debug)]
pub(crate) struct Folded {
    pub body: Expr,
    pub stage: Stage,
    /// Of the arguments when it was folded. Type coercion may still change them.
    types: Vec<DataType>,
    /// For these types.
    result: FieldRef,
    /// Of the body, whose own hash would take long.
    digest: u64,
    signature: Signature,
}

impl Folded {
    fn new(body: Expr, types: Vec<DataType>, stage: Stage) -> Result<Self> {
        let mut hasher = DefaultHasher::new();
        body.hash(&mut hasher);

        let volatility = if body.is_volatile() { Volatility::Volatile } else { Volatility::Immutable };
        let any = if types.is_empty() { TypeSignature::Nullary } else { TypeSignature::VariadicAny };
        Ok(Self {
            result: result_of(&body, &types)?,
            digest: hasher.finish(),
            signature: Signature::new(any, volatility),
            body,
            stage,
            types,
        })
    }

    pub fn of(expr: &Expr) -> Option<&Self> {
        let Expr::ScalarFunction(call) = expr else { return None };
        call.func.inner().downcast_ref()
    }

    pub fn result_for(&self, types: &[DataType]) -> Result<FieldRef> {
        if types == self.types { Ok(Arc::clone(&self.result)) } else { result_of(&self.body, types) }
    }
}

/// Before coercion, DataFusion takes the type of a `CASE` from its first value.
fn result_of(body: &Expr, types: &[DataType]) -> Result<FieldRef> {
    let schema = parameters(types)?;
    let body = ExprSimplifier::new(SimplifyContext::default()).coerce(body.clone(), &schema)?;

    let (_, field) = body.to_field(&schema)?;
    Ok(Arc::new(Field::new("folded", field.data_type().clone(), field.is_nullable())))
}

impl PartialEq for Folded {
    fn eq(&self, other: &Self) -> bool {
        let is_alike =
            self.digest == other.digest && self.stage == other.stage && self.result == other.result;
        std::ptr::eq(self, other) || (is_alike && self.body == other.body)
    }
}

impl Eq for Folded {}

impl Hash for Folded {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.digest.hash(state);
    }
}

impl ScalarUDFImpl for Folded {
    fn name(&self) -> &str {
        "folded"
    }

    fn signature(&self) -> &Signature {
        &self.signature
    }

    /// DataFusion tells keys and aggregates apart by their names.
    fn schema_name(&self, arguments: &[Expr]) -> Result<String> {
        let names = Vec::from_iter(arguments.iter().map(|argument| argument.schema_name().to_string()));
        Ok(format!("folded_{:x}({})", self.digest, names.join(",")))
    }

    fn return_type(&self, types: &[DataType]) -> Result<DataType> {
        Ok(self.result_for(types)?.data_type().clone())
    }

    fn return_field_from_args(&self, call: ReturnFieldArgs) -> Result<FieldRef> {
        self.result_for(&Vec::from_iter(call.arg_fields.iter().map(|field| field.data_type().clone())))
    }

    /// The simplifier tries this for constants, and then leaves the call as it is.
    fn invoke_with_args(&self, _call: ScalarFunctionArgs) -> Result<ColumnarValue> {
        internal_err!("a folded expression is evaluated before it is lowered")
    }
}

/// Folds a whole expression. Its arguments are what it reads, and those of its parts that are `hoisted`.
pub(crate) fn fold(expr: Expr, hoisted: &HashSet<Expr>, schema: &DFSchema, stage: Stage) -> Result<Expr> {
    let mut arguments = Arguments { hoisted, indexes: HashMap::new(), variables: Vec::new() };
    let body = arguments.take_from(expr)?.data;

    let mut arguments = Vec::from_iter(arguments.indexes);
    arguments.sort_by_key(|(_, index)| *index);
    let arguments = Vec::from_iter(arguments.into_iter().map(|(argument, _)| argument));

    let types = arguments.iter().map(|argument| argument.get_type(schema)).collect::<Result<_>>()?;
    Ok(ScalarUDF::from(Folded::new(body, types, stage)?).call(arguments))
}

struct Arguments<'a> {
    hoisted: &'a HashSet<Expr>,
    indexes: HashMap<Expr, usize>,
    /// Those of the lambdas inside the body, around the part that is looked at.
    variables: Vec<String>,
}

impl Arguments<'_> {
    /// Puts parameters in their place.
    #[recursive::recursive]
    fn take_from(&mut self, expr: Expr) -> Result<Transformed<Expr>> {
        if self.is_argument(&expr) {
            let next = self.indexes.len();
            return Ok(Transformed::yes(parameter(*self.indexes.entry(expr).or_insert(next))));
        }

        let outer = self.variables.len();
        if let Expr::Lambda(lambda) = &expr {
            self.variables.extend(lambda.params.iter().cloned());
        }
        let expr = expr.map_children(|part| self.take_from(part));
        self.variables.truncate(outer);
        expr
    }

    fn is_argument(&self, expr: &Expr) -> bool {
        match expr {
            Expr::LambdaVariable(variable) => !self.variables.contains(&variable.name),
            Expr::Literal(..) => false,
            _ => is_from_the_plan(expr) || (self.variables.is_empty() && self.hoisted.contains(expr)),
        }
    }
}

/// Whether an operator has to supply its value.
fn is_from_the_plan(expr: &Expr) -> bool {
    matches!(
        expr,
        Expr::Column(_)
            | Expr::OuterReferenceColumn(..)
            | Expr::Placeholder(_)
            | Expr::ScalarVariable(..)
            | Expr::ScalarSubquery(_)
            | Expr::Exists(_)
            | Expr::InSubquery(_)
            | Expr::SetComparison(_)
            | Expr::AggregateFunction(_)
            | Expr::WindowFunction(_)
            | Expr::Unnest(_)
    )
}

/// Whether it continues a chain of `AND`s or `OR`s, which is encoded as one list.
fn continues_chain(expr: &Expr) -> bool {
    let Expr::BinaryExpr(BinaryExpr { left, op: op @ (Operator::And | Operator::Or), .. }) = expr else {
        return false;
    };
    matches!(left.as_ref(), Expr::BinaryExpr(below) if below.op == *op)
}

fn own_levels(expr: &Expr) -> usize {
    usize::from(!continues_chain(expr) && !matches!(expr, Expr::Alias(_)))
}

#[recursive::recursive]
fn levels(expr: &Expr) -> usize {
    own_levels(expr) + children(expr).into_iter().map(levels).max().unwrap_or(0)
}

pub(crate) fn is_deep(expr: &Expr) -> bool {
    levels(expr) > LEVELS_MAX
}

/// The same value in at most [`LEVELS_MAX`] levels.
pub(crate) fn fold_deep_parts(expr: Expr, schema: &DFSchema, stage: Stage) -> Result<Expr> {
    if is_deep(&expr) { fold_below(expr, 0, schema, stage) } else { Ok(expr) }
}

/// For whoever builds a plan: to find an expression's type, DataFusion takes time in the cube of its depth. Chains of `AND` and `OR`
/// stay, and so does what is only somewhat deep.
#[recursive::recursive]
pub fn folded_early(expr: Expr, schema: &DFSchema) -> Result<Expr> {
    match expr {
        Expr::BinaryExpr(BinaryExpr { op: Operator::And | Operator::Or, .. }) => {
            Ok(expr.map_children(|term| folded_early(term, schema).map(Transformed::yes))?.data)
        }
        _ if levels(&expr) > 2 * LEVELS_MAX => fold_below(expr, 0, schema, Stage::Resolved),
        _ => Ok(expr),
    }
}

#[recursive::recursive]
fn fold_below(expr: Expr, levels_above: usize, schema: &DFSchema, stage: Stage) -> Result<Expr> {
    let level = levels_above + own_levels(&expr);
    let expr = expr.map_children(|part| fold_below(part, level, schema, stage).map(Transformed::yes))?.data;

    let is_a_value = !is_from_the_plan(&expr) && !matches!(expr, Expr::Lambda(_) | Expr::Alias(_));
    if levels_above < TOP_LEVELS || !is_a_value || levels(&expr) < BODY_LEVELS {
        return Ok(expr);
    }

    let is_hoisted =
        |part: &&Expr| Folded::of(part).is_some() && levels(part) < ARGUMENT_LEVELS && !part.is_volatile();
    let hoisted = eager_parts(&expr).into_iter().filter(is_hoisted).cloned().collect();
    fold(expr, &hoisted, schema, stage)
}

/// Runs before the other rules, whose time grows with the cube of an expression's depth.
#[derive(Debug)]
pub struct FoldDeepExpressions;

impl AnalyzerRule for FoldDeepExpressions {
    fn name(&self) -> &str {
        "fold_deep_expressions"
    }

    fn analyze(&self, plan: LogicalPlan, _config: &ConfigOptions) -> Result<LogicalPlan> {
        let plan = plan.transform_up_with_subqueries(|node| {
            rewrite_expressions(node, is_deep, |expr, schema| {
                fold_deep_parts(expr, schema, Stage::Resolved).map(Transformed::yes)
            })
        })?;
        Ok(plan.data)
    }
}
