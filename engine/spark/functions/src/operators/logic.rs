//! `and`, `or`, `not`, `isnull`, `like`, `when`, `if`, `coalesce`.

use super::{Built, binary, one, two};
use crate::coerce::common_type;
use crate::{Session, Typed, cast};
use arrow::datatypes::DataType as Arrow;
use datafusion::common::ScalarValue;
use datafusion::common::tree_node::TreeNode;
use datafusion::functions::core::expr_fn;
use datafusion::logical_expr::expr::{Case, Cast, Like};
use datafusion::logical_expr::{BinaryExpr, Expr, Operator, lit};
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

/// Whether it has a function of ours, most of which fail for some value.
pub(crate) fn can_fail(expr: &Expr) -> bool {
    expr.exists(|part| Ok(matches!(part, Expr::ScalarFunction(call) if call.name().starts_with("spark_"))))
        .unwrap_or(true)
}

/// A `CASE` of truth values that stays one. DataFusion makes `AND` and `OR` of it, which ask every branch for every row; of numbers it does not.
fn lazily(branches: Vec<(Box<Expr>, Box<Expr>)>, otherwise: Option<Box<Expr>>) -> Expr {
    let number = |value: Box<Expr>| Box::new(Expr::Cast(Cast::new(value, Arrow::Int8)));
    let branches = branches.into_iter().map(|(when, then)| (when, number(then))).collect();
    let case = Expr::Case(Case::new(None, branches, otherwise.map(number)));
    Expr::BinaryExpr(BinaryExpr::new(Box::new(case), Operator::Eq, Box::new(lit(1i8))))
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
    if escape != '\\' {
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
    let mut otherwise = if has_else { values.pop().map(|value| Box::new(value.expr)) } else { None };
    let branches = conditions.into_iter().zip(values);
    let mut branches: Vec<_> =
        branches.map(|(when, then)| (Box::new(when.expr), Box::new(then.expr))).collect();
    // `otherwise(when(…))`, again and again, is one CASE: executors read only some thirty in each other.
    if let Some(Expr::Case(inner @ Case { expr: None, .. })) = otherwise.as_deref_mut() {
        branches.append(&mut inner.when_then_expr);
        otherwise = inner.else_expr.take();
    }
    let fails = branches.iter().any(|(_, then)| can_fail(then))
        || otherwise.as_ref().is_some_and(|value| can_fail(value));
    let expr = match data_type {
        DataType::Boolean if fails => lazily(branches, otherwise),
        _ => Expr::Case(Case::new(None, branches, otherwise)),
    };
    Ok(Typed { expr, data_type, nullable })
}

pub(crate) fn coalesce(arguments: Vec<Typed>, session: &Session) -> Built {
    if arguments.is_empty() {
        return Err(crate::signature::wrong_count("coalesce", "> 0", 0));
    }
    let values = together("coalesce", arguments, session)?;
    let data_type = values.first().map_or(DataType::Null, |value| value.data_type.clone());
    let nullable = values.iter().all(|value| value.nullable);
    Ok(Typed {
        expr: expr_fn::coalesce(values.into_iter().map(|value| value.expr).collect()),
        data_type,
        nullable,
    })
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
