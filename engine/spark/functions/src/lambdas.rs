//! Functions that take lambdas: `transform(a, x -> x + 1)`.
//!
//! A lambda's body is an expression of the plan. It is evaluated once for all elements of all rows, side by side, with the columns that it
//! mentions repeated for each element; only `aggregate` and `array_sort` go step by step.

pub(crate) mod captures;
mod run;

use crate::coerce::{common_type_without_text, is_integral, is_number};
use crate::conform::conform;
use crate::signature::{argument, unexpected, wrong_count};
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

/// A function with lambdas.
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

impl Kind {
    /// How many values stand before the lambdas, and the least number of parameters of each lambda. Only `aggregate` has a second one.
    fn shape(self) -> (usize, &'static [usize]) {
        match self {
            Self::Transform | Self::Filter | Self::Exists | Self::Forall => (1, &[1]),
            Self::MapFilter | Self::TransformKeys | Self::TransformValues | Self::ArraySort => (1, &[2]),
            Self::Aggregate => (2, &[2, 1]),
            Self::ZipWith => (2, &[2]),
            Self::MapZipWith => (2, &[3]),
        }
    }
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
            let ([(key, _), left], [(other, _), right]) = (entry(0)?, entry(1)?);
            vec![(common_key(key, other)?, false), (left.0, true), (right.0, true)]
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

/// The type of the keys of both maps of `map_zip_with`.
fn common_key(left: DataType, right: DataType) -> Result<DataType, Condition> {
    let message = format!("`map_zip_with` has keys of the types \"{}\" and \"{}\"", left.sql(), right.sql());
    common_type_without_text(&[left, right], &Session::default())
        .ok_or_else(|| Condition::new("DATATYPE_MISMATCH.MAP_ZIP_WITH_DIFF_TYPES", "42K09", message))
}

/// The arguments as the function takes them: a value in the place of a lambda is one that ignores its parameters.
fn prepared(
    name: &str,
    kind: Kind,
    mut arguments: Vec<Argument>,
    session: &Session,
) -> Result<Vec<Argument>, Condition> {
    let (values, lambdas) = kind.shape();
    if !(values + 1..=values + lambdas.len()).contains(&arguments.len()) {
        return Err(wrong_count(name, &(values + 1).to_string(), arguments.len()));
    }
    for (at, arity) in (values..arguments.len()).zip(lambdas) {
        if let Some(body) = value(&arguments, at).cloned() {
            lambda_parameters(name, &arguments[..at], at, *arity)?;
            arguments[at] =
                Argument::Lambda { parameters: (0..*arity).map(|n| format!("unused{n}")).collect(), body };
        }
    }
    if kind == Kind::MapZipWith {
        let common = lambda_parameters(name, &arguments[..2], 2, 3)?.remove(0).0;
        for side in &mut arguments[..2] {
            if let Argument::Value(map) = side
                && let DataType::Map { value, value_contains_null, .. } = map.data_type.clone()
            {
                let wider = DataType::Map { key: Box::new(common.clone()), value, value_contains_null };
                *map = cast(map.clone(), &wider, CastMode::Ansi, session)?;
            }
        }
    }
    Ok(arguments)
}

/// A function some of whose arguments are lambdas: `transform(a, x -> x + 1)`.
pub fn higher_order(name: &str, arguments: Vec<Argument>, session: &Session) -> Result<Typed, Condition> {
    let name = name.to_lowercase();
    let kind = find(&name).ok_or_else(|| crate::unresolved(&name))?;
    let has_collation = |(Argument::Value(value) | Argument::Lambda { body: value, .. }): &Argument| {
        value.data_type.collation().is_some()
    };
    if arguments.iter().any(has_collation) {
        return Err(crate::collation_refused(&format!("`{name}`")));
    }

    let mut arguments = prepared(&name, kind, arguments, session)?;
    let last = arguments.len() - 1;
    let wrong = || wrong_count(&name, "other", 0);
    let array = |element: &Typed| {
        let contains_null = element.nullable;
        DataType::Array { element: Box::new(element.data_type.clone()), contains_null }
    };
    // The body in another type than the one that it has.
    let converted = |lambda: &mut Argument, to: &DataType| -> Result<(), Condition> {
        if let Argument::Lambda { body, .. } = lambda {
            *body = match &body.data_type {
                // A cast would drop the fraction at every step.
                from if is_integral(to) && is_number(from) && !is_integral(from) => {
                    return Err(unexpected(&name, last, &format!("\"{}\"", to.sql()), from));
                }
                _ if *to == DataType::Boolean => argument(&name, last, body.clone(), to, session)?,
                _ => cast(body.clone(), to, CastMode::Session, session)?,
            };
        }
        Ok(())
    };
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
            if let Argument::Lambda { body, .. } = &mut arguments[last] {
                let is_legacy =
                    !session.conf.flag("spark.sql.legacy.followThreeValuedLogicInArrayExists", true);
                if kind == Kind::Exists && is_legacy {
                    *body = crate::scalar(
                        "coalesce",
                        vec![body.clone(), crate::build::constant(false)?],
                        session,
                    )?;
                }
                nullable |= body.nullable;
            }
            DataType::Boolean
        }
        Kind::ArraySort => {
            converted(&mut arguments[last], &DataType::Integer)?;
            if let Argument::Lambda { body, .. } = &mut arguments[last]
                && session.conf.flag("spark.sql.legacy.allowNullComparisonResultInArraySort", false)
            {
                *body = crate::scalar("coalesce", vec![body.clone(), crate::build::constant(0)?], session)?;
            }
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
            nullable |= value(&arguments, 1).is_some_and(|other| other.nullable);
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
    for given in arguments {
        args.push(match given {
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
