//! `and`, `or`, `not`, `isnull`, `like`, `when`, `if`, `coalesce`.

use super::{Built, binary, one, two};
use crate::coerce::common_type;
use crate::{Session, Typed, cast};
use datafusion::common::ScalarValue;
use datafusion::logical_expr::expr::Like;
use datafusion::logical_expr::{Expr, Operator};
use firesteel_expressions::LazyKind;
use firesteel_spark_tree::{CastMode, Condition, DataType};

fn boolean(value: Typed, session: &Session) -> Built {
    match value.data_type {
        DataType::Boolean | DataType::Null | DataType::String => {
            cast(value, &DataType::Boolean, CastMode::Session, session)
        }
        _ => Err(crate::signature::unexpected("and", 0, "\"BOOLEAN\"", &value.data_type)),
    }
}

pub(crate) fn connect(operator: Operator, arguments: Vec<Typed>, session: &Session) -> Built {
    let [left, right] = two(&operator.to_string(), arguments)?;
    let (left, right) = (boolean(left, session)?, boolean(right, session)?);
    Ok(binary(left, operator, right, DataType::Boolean))
}

pub(crate) fn not(arguments: Vec<Typed>, session: &Session) -> Built {
    let value = boolean(one("not", arguments)?, session)?;
    Ok(Typed { expr: Expr::Not(Box::new(value.expr)), ..value })
}

pub(crate) fn is_null(arguments: Vec<Typed>, _: &Session) -> Built {
    let value = one("isnull", arguments)?;
    Ok(Typed { expr: Expr::IsNull(Box::new(value.expr)), data_type: DataType::Boolean, nullable: false })
}

pub(crate) fn is_not_null(arguments: Vec<Typed>, _: &Session) -> Built {
    let value = one("isnotnull", arguments)?;
    Ok(Typed { expr: Expr::IsNotNull(Box::new(value.expr)), data_type: DataType::Boolean, nullable: false })
}

/// `value LIKE pattern ESCAPE c`; DataFusion knows only the backslash, so the pattern is written with that.
pub(crate) fn like(mut arguments: Vec<Typed>, any_case: bool, session: &Session) -> Built {
    let escape = match arguments.get(2).map(|escape| &escape.expr) {
        None => '\\',
        Some(Expr::Literal(ScalarValue::Utf8(Some(text)), _)) if text.chars().count() == 1 => {
            text.chars().next().unwrap_or('\\')
        }
        Some(_) => {
            return Err(Condition::unsupported("an escape of LIKE that is not one constant character"));
        }
    };
    arguments.truncate(2);
    let [value, pattern] = two("like", arguments)?;
    let value = cast(value, &DataType::String, CastMode::Session, session)?;
    let mut pattern = cast(pattern, &DataType::String, CastMode::Session, session)?;
    let known = crate::known_value(&pattern);
    if let Some(Some(text)) = known.as_ref().and_then(ScalarValue::try_as_str) {
        crate::kernels::patterns::with_backslash(text, escape)?;
    }
    // DataFusion would take an escape before any character, so a computed pattern is checked for each row.
    if escape != '\\' || known.is_none() {
        pattern = crate::helper(
            "like_pattern",
            vec![pattern, crate::build::constant(escape.to_string())?],
            session,
        )?;
    }
    let nullable = value.nullable || pattern.nullable;
    let expr = Expr::Like(Like::new(false, Box::new(value.expr), Box::new(pattern.expr), None, any_case));
    Ok(Typed { expr, data_type: DataType::Boolean, nullable })
}

/// All values in the type that they have in common.
pub(crate) fn together(name: &str, values: Vec<Typed>, session: &Session) -> Result<Vec<Typed>, Condition> {
    let types: Vec<DataType> = values.iter().map(|value| value.data_type.clone()).collect();
    let common = common_type(&types, session).ok_or_else(|| {
        let all = types.iter().map(|t| format!("\"{}\"", t.sql())).collect::<Vec<_>>().join(", ");
        let message = format!("the arguments of `{name}` have no type in common: {all}");
        Condition::new("DATATYPE_MISMATCH.DATA_DIFF_TYPES", "42K09", message)
            .with("functionName", format!("`{name}`"))
            .with("dataType", format!("[{all}]"))
    })?;
    values.into_iter().map(|value| cast(value, &common, CastMode::Session, session)).collect()
}

/// Condition and value in turns, then perhaps the value of `ELSE`.
pub(crate) fn when(arguments: Vec<Typed>, session: &Session) -> Built {
    if arguments.len() < 2 {
        return Err(crate::signature::wrong_count("when", "> 1", arguments.len()));
    }
    let has_else = arguments.len() % 2 == 1;
    let last = arguments.len() - usize::from(has_else);
    let (mut conditions, mut values) = (Vec::new(), Vec::new());
    for (at, argument) in arguments.into_iter().enumerate() {
        if at < last && at % 2 == 0 {
            conditions.push(boolean(argument, session)?);
        } else {
            values.push(argument);
        }
    }
    let mut values = together("casewhen", values, session)?;
    let data_type = values.first().map_or(DataType::Null, |value| value.data_type.clone());
    let nullable = !has_else || values.iter().any(|value| value.nullable);
    let otherwise = values.pop_if(|_| has_else).map(|value| value.expr);
    let branches = conditions.into_iter().zip(values).flat_map(|(when, then)| [when.expr, then.expr]);

    let mut operands = Vec::from_iter(branches);
    operands.extend(otherwise.into_iter().flat_map(|value| operands_of(LazyKind::Case, value)));
    let expr = LazyKind::Case.call(operands);
    Ok(Typed { expr, data_type, nullable })
}

pub(crate) fn coalesce(arguments: Vec<Typed>, session: &Session) -> Built {
    if arguments.is_empty() {
        return Err(crate::signature::wrong_count("coalesce", "> 0", 0));
    }
    let values = together("coalesce", arguments, session)?;
    let data_type = values.first().map_or(DataType::Null, |value| value.data_type.clone());
    let nullable = values.iter().all(|value| value.nullable);
    let operands = values.into_iter().flat_map(|value| operands_of(LazyKind::Coalesce, value.expr));
    Ok(Typed { expr: LazyKind::Coalesce.call(operands.collect()), data_type, nullable })
}

/// Those of a call of this kind, or else the value itself: `otherwise(when(…))`, again and again, is one `CASE`.
fn operands_of(kind: LazyKind, value: Expr) -> Vec<Expr> {
    match (LazyKind::of_call(&value) == Some(kind), value) {
        (true, Expr::ScalarFunction(call)) => call.args,
        (_, value) => vec![value],
    }
}

/// `nvl2(a, b, c)`: `b` where there is an `a`.
pub(crate) fn nvl2(mut arguments: Vec<Typed>, session: &Session) -> Built {
    if arguments.len() != 3 {
        return Err(crate::signature::wrong_count("nvl2", "3", arguments.len()));
    }
    let tested = arguments.remove(0);
    arguments.insert(0, is_not_null(vec![tested], session)?);
    when(arguments, session)
}

pub(crate) fn nullif(arguments: Vec<Typed>, session: &Session) -> Built {
    let [left, right] = two("nullif", arguments)?;
    let data_type = left.data_type.clone();
    let equal = super::compare::compare(Operator::Eq, vec![left.clone(), right], session)?;
    let null =
        Typed { expr: Expr::Literal(ScalarValue::Null, None), data_type: DataType::Null, nullable: true };
    let found = when(vec![equal, null, left], session)?;
    Ok(Typed { data_type, nullable: true, ..found })
}
