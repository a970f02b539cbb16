//! Functions that take lambdas: `transform(a, x -> x + 1)`.
//!
//! A lambda's body is an expression of the plan. It is evaluated once for all elements of all rows, side by side, with the columns that it
//! mentions repeated for each element; only `aggregate` goes element by element.

mod run;

use crate::conform::conform;
use crate::signature::{unexpected, wrong_count};
use crate::{Argument, Session, Typed, arrow_type, cast, udf};
use arrow::datatypes::{DataType as Arrow, Field as ArrowField, FieldRef};
use datafusion::error::Result as EngineResult;
use datafusion::logical_expr::expr::{HigherOrderFunction, Lambda, LambdaVariable};
use datafusion::logical_expr::{
    ColumnarValue, Expr, HigherOrderFunctionArgs, HigherOrderReturnFieldArgs, HigherOrderSignature,
    HigherOrderUDF, HigherOrderUDFImpl, LambdaParametersProgress, ValueOrLambda, Volatility,
};
use firesteel_spark_tree::{CastMode, Condition, DataType};
use std::sync::{Arc, LazyLock};

/// A function with lambdas, and how many values stand before the first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum Kind {
    Transform,
    Filter,
    Exists,
    Forall,
    Aggregate,
    ZipWith,
    MapFilter,
    TransformKeys,
    TransformValues,
    MapZipWith,
    ArraySort,
}

const TABLE: &[(&str, Kind)] = &[
    ("transform", Kind::Transform),
    ("filter", Kind::Filter),
    ("exists", Kind::Exists),
    ("forall", Kind::Forall),
    ("aggregate", Kind::Aggregate),
    ("reduce", Kind::Aggregate),
    ("zip_with", Kind::ZipWith),
    ("map_filter", Kind::MapFilter),
    ("transform_keys", Kind::TransformKeys),
    ("transform_values", Kind::TransformValues),
    ("map_zip_with", Kind::MapZipWith),
    ("array_sort", Kind::ArraySort),
];

fn find(name: &str) -> Option<Kind> {
    TABLE.iter().find(|(known, _)| *known == name).map(|(_, kind)| *kind)
}

pub(crate) fn names() -> impl Iterator<Item = &'static str> {
    TABLE.iter().map(|(name, _)| *name)
}

pub(crate) fn has(name: &str) -> bool {
    find(name).is_some()
}

static FUNCTIONS: LazyLock<Vec<(Kind, Arc<HigherOrderUDF>)>> = LazyLock::new(|| {
    let function = |(name, kind): &(&str, Kind)| {
        let signature = HigherOrderSignature::variadic_any(Volatility::Immutable);
        let function = LambdaFunction { name: format!("spark_{name}"), kind: *kind, signature };
        (*kind, Arc::new(HigherOrderUDF::new_from_impl(function)))
    };
    TABLE.iter().filter(|(name, _)| *name != "reduce").map(function).collect()
});

pub(crate) fn functions() -> Vec<Arc<HigherOrderUDF>> {
    FUNCTIONS.iter().map(|(_, function)| Arc::clone(function)).collect()
}

/// A parameter of a lambda, where its body names it.
pub fn lambda_variable(name: &str, data_type: &DataType, nullable: bool) -> Typed {
    let field = Arc::new(ArrowField::new(name, arrow_type(data_type), true));
    let expr = Expr::LambdaVariable(LambdaVariable::new(name.to_owned(), Some(field)));
    Typed { expr, data_type: data_type.clone(), nullable }
}

fn value(arguments: &[Argument], at: usize) -> Option<&Typed> {
    match arguments.get(at) {
        Some(Argument::Value(value)) => Some(value),
        _ => None,
    }
}

fn body(arguments: &[Argument], at: usize) -> Option<&Typed> {
    match arguments.get(at) {
        Some(Argument::Lambda { body, .. }) => Some(body),
        _ => None,
    }
}

/// The types (with whether they may be NULL) of the parameters of the lambda that is argument `position`; the arguments before it are known.
/// `arity` is how many parameters the user wrote.
pub fn lambda_parameters(
    name: &str,
    before: &[Argument],
    position: usize,
    arity: usize,
) -> Result<Vec<(DataType, bool)>, Condition> {
    let name = name.to_lowercase();
    let kind = find(&name).ok_or_else(|| crate::unresolved(&name))?;
    let element = |at: usize| match value(before, at).map(|value| &value.data_type) {
        Some(DataType::Array { element, contains_null }) => Ok(((**element).clone(), *contains_null)),
        Some(DataType::Null) => Ok((DataType::Null, true)),
        Some(other) => Err(unexpected(&name, at, "\"ARRAY\"", other)),
        None => Err(wrong_count(&name, "other", before.len())),
    };
    let entry = |at: usize| match value(before, at).map(|value| &value.data_type) {
        Some(DataType::Map { key, value, value_contains_null }) => {
            Ok([((**key).clone(), false), ((**value).clone(), *value_contains_null)])
        }
        Some(other) => Err(unexpected(&name, at, "\"MAP\"", other)),
        None => Err(wrong_count(&name, "other", before.len())),
    };
    let index = (DataType::Integer, false);
    let found = match kind {
        Kind::Transform | Kind::Filter => vec![element(0)?, index],
        Kind::Exists | Kind::Forall => vec![element(0)?],
        Kind::ArraySort => vec![element(0)?, element(0)?],
        Kind::Aggregate if position == 2 => {
            let start = value(before, 1).ok_or_else(|| wrong_count(&name, "[3, 4]", before.len()))?;
            vec![(start.data_type.clone(), true), element(0)?]
        }
        Kind::Aggregate => {
            let start = value(before, 1).ok_or_else(|| wrong_count(&name, "[3, 4]", before.len()))?;
            vec![(start.data_type.clone(), true)]
        }
        Kind::ZipWith => vec![(element(0)?.0, true), (element(1)?.0, true)],
        Kind::MapFilter | Kind::TransformKeys | Kind::TransformValues => entry(0)?.to_vec(),
        Kind::MapZipWith => {
            let ([key, left], [_, right]) = (entry(0)?, entry(1)?);
            vec![key, (left.0, true), (right.0, true)]
        }
    };
    let least = if matches!(kind, Kind::Transform | Kind::Filter) { 1 } else { found.len() };
    if !(least..=found.len()).contains(&arity) {
        let message = format!("the lambda of `{name}` takes {} parameters, not {arity}", found.len());
        return Err(Condition::new("INVALID_LAMBDA_FUNCTION_CALL.NUM_ARGS_MISMATCH", "42K0D", message)
            .with("expectedNumArgs", arity.to_string())
            .with("actualNumArgs", found.len().to_string()));
    }
    Ok(found.into_iter().take(arity).collect())
}

/// A function some of whose arguments are lambdas: `transform(a, x -> x + 1)`.
pub fn higher_order(name: &str, mut arguments: Vec<Argument>, session: &Session) -> Result<Typed, Condition> {
    let name = name.to_lowercase();
    let kind = find(&name).ok_or_else(|| crate::unresolved(&name))?;
    let wrong = || wrong_count(&name, "other", 0);
    let array = |element: &Typed| {
        let contains_null = element.nullable;
        DataType::Array { element: Box::new(element.data_type.clone()), contains_null }
    };
    // The body in another type than the one that it has.
    let converted = |argument: &mut Argument, to: &DataType| -> Result<(), Condition> {
        if let Argument::Lambda { body, .. } = argument {
            *body = cast(body.clone(), to, CastMode::Session, session)?;
        }
        Ok(())
    };
    let last = arguments.len().saturating_sub(1);
    let container = value(&arguments, 0).ok_or_else(wrong)?.clone();
    let mut nullable = container.nullable;
    let data_type = match kind {
        Kind::Transform => array(body(&arguments, 1).ok_or_else(wrong)?),
        Kind::Filter | Kind::MapFilter => {
            converted(&mut arguments[last], &DataType::Boolean)?;
            container.data_type.clone()
        }
        Kind::Exists | Kind::Forall => {
            converted(&mut arguments[last], &DataType::Boolean)?;
            nullable = true;
            DataType::Boolean
        }
        Kind::ArraySort => {
            converted(&mut arguments[last], &DataType::Integer)?;
            container.data_type.clone()
        }
        Kind::Aggregate => {
            let start = value(&arguments, 1).ok_or_else(wrong)?.data_type.clone();
            let merge = arguments.get_mut(2).ok_or_else(wrong)?;
            converted(merge, &start)?;
            nullable = true;
            body(&arguments, 3).map_or(start, |finish| finish.data_type.clone())
        }
        Kind::ZipWith => {
            nullable |= value(&arguments, 1).ok_or_else(wrong)?.nullable;
            array(body(&arguments, 2).ok_or_else(wrong)?)
        }
        Kind::TransformKeys | Kind::TransformValues | Kind::MapZipWith => {
            let made = body(&arguments, last).ok_or_else(wrong)?;
            let DataType::Map { key, value, value_contains_null } = container.data_type.clone() else {
                return Err(unexpected(&name, 0, "\"MAP\"", &container.data_type));
            };
            let made = (Box::new(made.data_type.clone()), made.nullable);
            match kind {
                Kind::TransformKeys => DataType::Map { key: made.0, value, value_contains_null },
                _ => DataType::Map { key, value: made.0, value_contains_null: made.1 },
            }
        }
    };
    let function =
        FUNCTIONS.iter().find(|(known, _)| *known == kind).ok_or_else(|| crate::unresolved(&name))?;
    let mut args = udf::header(&data_type, session)?.to_vec();
    for argument in arguments {
        args.push(match argument {
            // Lambdas are planned for elements in the form that `arrow_type` says: files may have others.
            Argument::Value(value) => {
                let kind = (value.data_type.clone(), value.nullable);
                crate::table::call("plain", vec![value], kind, session)?.expr
            }
            Argument::Lambda { parameters, body } => Expr::Lambda(Lambda::new(parameters, body.expr)),
        });
    }
    let expr = Expr::HigherOrderFunction(HigherOrderFunction::new(Arc::clone(&function.1), args));
    Ok(Typed { expr, data_type, nullable })
}

#[derive(Debug, PartialEq, Eq, Hash)]
struct LambdaFunction {
    name: String,
    kind: Kind,
    signature: HigherOrderSignature,
}

impl HigherOrderUDFImpl for LambdaFunction {
    fn name(&self) -> &str {
        &self.name
    }

    fn signature(&self) -> &HigherOrderSignature {
        &self.signature
    }

    fn lambda_parameters(
        &self,
        _step: usize,
        fields: &[ValueOrLambda<FieldRef, Option<FieldRef>>],
    ) -> EngineResult<LambdaParametersProgress> {
        let types: Vec<&Arrow> = fields
            .iter()
            .filter_map(|field| match field {
                ValueOrLambda::Value(field) => Some(field.data_type()),
                ValueOrLambda::Lambda(_) => None,
            })
            .skip(2)
            .collect();
        Ok(LambdaParametersProgress::Complete(run::parameters(self.kind, &types)?))
    }

    fn return_field_from_args(&self, args: HigherOrderReturnFieldArgs<'_>) -> EngineResult<FieldRef> {
        match args.arg_fields.first() {
            Some(ValueOrLambda::Value(first)) => {
                Ok(Arc::new(ArrowField::new(&self.name, first.data_type().clone(), true)))
            }
            _ => Err(datafusion::error::DataFusionError::Plan(format!("{} takes its type first", self.name))),
        }
    }

    /// Which elements are read is decided here: those behind a NULL are none.
    fn clear_null_values(&self) -> bool {
        false
    }

    fn invoke_with_args(&self, args: HigherOrderFunctionArgs) -> EngineResult<ColumnarValue> {
        let result = args.return_field.data_type().clone();
        let found = run::run(self.kind, &args)?;
        Ok(ColumnarValue::Array(conform(found, &result)?))
    }
}
