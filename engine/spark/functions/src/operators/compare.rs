//! `== <=> != < <= > >=`, `in`, `between` and their kin.

use super::arithmetic::mismatch;
use super::{Built, binary, two};
use crate::coerce::{common_type_by_position, comparison_type, is_integral, is_number};
use crate::keys::normalized;
use crate::{Session, Typed, cast};
use datafusion::logical_expr::expr::InList;
use datafusion::logical_expr::{Expr, Operator};
use firesteel_spark_tree::{CastMode, Condition, DataType};

/// Both sides in the type in which Spark compares them.
pub(crate) fn compare(operator: Operator, arguments: Vec<Typed>, session: &Session) -> Built {
    let [left, right] = two(&operator.to_string(), arguments)?;
    let common = comparison_type(&left, &right, session)
        .or_else(|| number_beside_boolean(operator, &left, &right).filter(|_| !session.ansi))
        .ok_or_else(|| mismatch(&operator.to_string(), &left, &right))?;
    if matches!(common, DataType::Map { .. } | DataType::Variant | DataType::CalendarInterval) {
        return Err(Condition::new(
            "DATATYPE_MISMATCH.INVALID_ORDERING_TYPE",
            "42K09",
            format!("values of the type \"{}\" cannot be compared", common.sql()),
        )
        .with("functionName", format!("`{operator}`"))
        .with("dataType", format!("\"{}\"", common.sql())));
    }
    let side = |value: Typed| -> Built {
        // A whole number always fits: the type was chosen for its digits.
        let stays_sure = !value.nullable && is_integral(&value.data_type);
        let value = cast(value, &common, CastMode::Session, session)?;
        Ok(normalized(Typed { nullable: value.nullable && !stays_sure, ..value }))
    };
    let found = binary(side(left)?, operator, side(right)?, DataType::Boolean);
    Ok(Typed { nullable: found.nullable && operator != Operator::IsNotDistinctFrom, ..found })
}

/// Before ANSI mode, true equals 1 and false equals 0.
fn number_beside_boolean(operator: Operator, left: &Typed, right: &Typed) -> Option<DataType> {
    let is_equality = matches!(operator, Operator::Eq | Operator::NotEq | Operator::IsNotDistinctFrom);
    match (&left.data_type, &right.data_type) {
        (DataType::Boolean, other) | (other, DataType::Boolean) if is_equality && is_number(other) => {
            Some(other.clone())
        }
        _ => None,
    }
}

/// `value IN (…)`: all of them in one type.
pub(crate) fn in_list(mut arguments: Vec<Typed>, session: &Session) -> Built {
    if arguments.is_empty() {
        return Err(crate::signature::wrong_count("in", "> 0", 0));
    }
    let types: Vec<DataType> = arguments.iter().map(|argument| argument.data_type.clone()).collect();
    let common = common_type_by_position(&types, session).ok_or_else(|| {
        let all = types.iter().map(|t| format!("\"{}\"", t.sql())).collect::<Vec<_>>().join(", ");
        Condition::new(
            "DATATYPE_MISMATCH.DATA_DIFF_TYPES",
            "42K09",
            format!("`in` compares different types: {all}"),
        )
        .with("functionName", "`in`")
        .with("dataType", format!("[{all}]"))
    })?;
    let value = normalized(cast(arguments.remove(0), &common, CastMode::Session, session)?);
    let list =
        arguments.into_iter().map(|item| cast(item, &common, CastMode::Session, session).map(normalized));
    let list = list.collect::<Result<Vec<_>, _>>()?;
    let nullable = value.nullable || list.iter().any(|item| item.nullable);
    if list.is_empty() && session.conf.flag("spark.sql.legacy.nullInEmptyListBehavior", !session.ansi) {
        let is_known = super::logic::is_not_null(vec![value], session)?;
        let found = super::logic::when(vec![is_known, crate::build::constant(false)?], session)?;
        return Ok(Typed { nullable, ..found });
    }

    let list = list.into_iter().map(|item| item.expr).collect();
    let expr = Expr::InList(InList::new(Box::new(value.expr), list, false));
    Ok(Typed { expr, data_type: DataType::Boolean, nullable })
}

/// `value BETWEEN low AND high`
pub(crate) fn between(arguments: Vec<Typed>, session: &Session) -> Built {
    let found = arguments.len();
    let [value, low, high] = <[Typed; 3]>::try_from(arguments)
        .map_err(|_| crate::signature::wrong_count("between", "3", found))?;
    let above = compare(Operator::GtEq, vec![value.clone(), low], session)?;
    let below = compare(Operator::LtEq, vec![value, high], session)?;
    super::logic::connect(Operator::And, vec![above, below], session)
}
