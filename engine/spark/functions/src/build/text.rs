//! Text and bytes.

use super::{Built, all_to, constant, mode, own, to, wrong};
use crate::coerce::{common_type, is_integral, is_number};
use crate::operators::compare::compare;
use crate::operators::logic::when;
use crate::signature::Bound;
use crate::{Session, Typed, table};
use datafusion::functions::string;
use datafusion::logical_expr::Operator;
use firesteel_spark_tree::DataType;

pub(crate) fn upper(bound: Bound, _: &Session) -> Built {
    let value = super::first(bound)?;
    Ok(Typed { expr: string::upper().call(vec![value.expr]), ..value })
}

pub(crate) fn lower(bound: Bound, _: &Session) -> Built {
    let value = super::first(bound)?;
    Ok(Typed { expr: string::lower().call(vec![value.expr]), ..value })
}

/// `trim(text)` or `trim(letters, text)`.
pub(crate) fn trim(name: &str, mut arguments: Vec<Typed>, session: &Session) -> Built {
    if !(1..=2).contains(&arguments.len()) {
        return Err(wrong("trim", "[1, 2]", &arguments));
    }
    arguments.reverse();
    table::helper(name, arguments, session)
}

pub(crate) fn concat(arguments: Vec<Typed>, session: &Session) -> Built {
    let types: Vec<DataType> = arguments.iter().map(|argument| argument.data_type.clone()).collect();
    if types.iter().any(|t| matches!(t, DataType::Array { .. })) {
        let common = common_type(&types, session).filter(|t| matches!(t, DataType::Array { .. }));
        let common = common.ok_or_else(|| {
            crate::signature::unexpected("concat", 0, "\"ARRAY\"", types.first().unwrap_or(&DataType::Null))
        })?;
        return own("concat_arrays", all_to(arguments, &common, session)?, common, session);
    }
    let as_text = session.conf.flag("spark.sql.function.concatBinaryAsString", false);
    let binary = !as_text && !types.is_empty() && types.iter().all(|t| *t == DataType::Binary);
    let data_type = if binary { DataType::Binary } else { DataType::String };
    own("concat", all_to(arguments, &data_type, session)?, data_type, session)
}

pub(crate) fn elt(mut bound: Bound, session: &Session) -> Built {
    let as_text = session.conf.flag("spark.sql.function.eltOutputAsString", false);
    let data_type =
        if as_text || bound.data_type == DataType::Null { DataType::String } else { bound.data_type };
    let choices = all_to(bound.arguments.split_off(1), &data_type, session)?;
    table::call("elt", [bound.arguments, choices].concat(), (data_type, true), session)
}

pub(crate) fn concat_ws(arguments: Vec<Typed>, session: &Session) -> Built {
    if arguments.is_empty() {
        return Err(wrong("concat_ws", "> 0", &arguments));
    }
    let texts = DataType::Array { element: Box::new(DataType::String), contains_null: true };
    let arguments = arguments.into_iter().map(|argument| match &argument.data_type {
        DataType::Array { .. } => to(argument, &texts, session),
        _ => to(argument, &DataType::String, session),
    });
    let arguments = arguments.collect::<Result<Vec<_>, _>>()?;
    let nullable = arguments.first().is_some_and(|separator| separator.nullable);
    table::call("concat_ws_of", arguments, (DataType::String, nullable), session)
}

pub(crate) fn hex(arguments: Vec<Typed>, session: &Session) -> Built {
    let value = crate::operators::one("hex", arguments)?;
    let value = match &value.data_type {
        t if is_integral(t) || is_number(t) => to(value, &DataType::Long, session)?,
        DataType::Binary | DataType::String => to(value, &DataType::Binary, session)?,
        _ => to(value, &DataType::String, session)?,
    };
    own("hex_of", vec![value], DataType::String, session)
}

/// Bytes of a text in a format, by default hexadecimal digits.
pub(crate) fn to_binary(mut arguments: Vec<Typed>, try_: bool, session: &Session) -> Built {
    if arguments.len() == 1 {
        arguments.push(constant("hex")?);
    }
    let [text, format] = crate::operators::two("to_binary", arguments)?;
    let arguments =
        vec![to(text, &DataType::String, session)?, to(format, &DataType::String, session)?, mode(try_)];
    table::call("to_binary", arguments, (DataType::Binary, true), session)
}

/// `decode(bytes, charset)`, or a choice among values as in other databases: `decode(x, 1, 'a', 2, 'b', 'else')`.
pub(crate) fn decode(mut arguments: Vec<Typed>, session: &Session) -> Built {
    match arguments.len() {
        0 | 1 => return Err(wrong("decode", "> 1", &arguments)),
        2 => return table::helper("decode_of", arguments, session),
        _ => {}
    }
    let wanted = arguments.remove(0);
    let last = arguments.len() - arguments.len() % 2;
    let mut branches = Vec::with_capacity(arguments.len());
    for (at, argument) in arguments.into_iter().enumerate() {
        if at < last && at % 2 == 0 {
            branches.push(compare(Operator::IsNotDistinctFrom, vec![wanted.clone(), argument], session)?);
        } else {
            branches.push(argument);
        }
    }
    when(branches, session)
}

/// `lpad(text, 5, ' ')`; bytes are filled with zeros where nothing else is said.
pub(crate) fn pad(name: &str, mut arguments: Vec<Typed>, session: &Session) -> Built {
    if !(2..=3).contains(&arguments.len()) {
        return Err(wrong(name, "[2, 3]", &arguments));
    }
    let binary = arguments.iter().step_by(2).all(|argument| argument.data_type == DataType::Binary)
        && !session.conf.flag("spark.sql.legacy.lpadRpadAlwaysReturnString", false);
    if arguments.len() == 2 {
        arguments.push(constant(if binary { "\0" } else { " " })?);
    }
    let data_type = if binary { DataType::Binary } else { DataType::String };
    let types = [&data_type, &DataType::Integer, &data_type];
    let arguments = arguments.into_iter().zip(types).map(|(argument, wanted)| to(argument, wanted, session));
    own(name, arguments.collect::<Result<Vec<_>, _>>()?, data_type, session)
}
