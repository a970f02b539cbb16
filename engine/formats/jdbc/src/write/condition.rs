//! `updateWhere`: parsed, and printed anew with its names and strings quoted. Pure.

use crate::Dialect;
use crate::error::{Result, invalid};
use datafusion::sql::sqlparser::ast::{
    BinaryOperator as Op, Expr, FunctionArg, FunctionArgExpr, FunctionArguments, UnaryOperator, Value,
};
use datafusion::sql::sqlparser::dialect::GenericDialect;
use datafusion::sql::sqlparser::parser::Parser;
use datafusion::sql::sqlparser::tokenizer::Token;

/// Longer conditions would nest deeper than the stack allows.
const BYTES_MAX: usize = 2000;

/// The SQL of a column: of the new row if the flag is set, else of the stored one.
type Resolve<'a> = &'a dyn Fn(bool, &str) -> Result<String>;

/// `new.x` is a column of the new row; `x` and `old.x` are of the stored one.
pub fn translate_condition(text: &str, dialect: Dialect, column: Resolve<'_>) -> Result<String> {
    let wrong =
        |why: String| invalid(format!("updateWhere is no condition like `version < new.version`: {why}"));
    if text.len() > BYTES_MAX {
        return Err(wrong(format!("it has more than {BYTES_MAX} bytes")));
    }
    let parse = || {
        let mut parser = Parser::new(&GenericDialect).try_with_sql(text)?;
        let condition = parser.parse_expr()?;
        parser.expect_token(&Token::EOF).map(|_| condition)
    };
    print(&parse().map_err(|error| wrong(error.to_string()))?, dialect, column)
}

fn print(expression: &Expr, dialect: Dialect, column: Resolve<'_>) -> Result<String> {
    let refused = || {
        invalid(format!(
            "updateWhere cannot have {expression}; it takes columns, new.COLUMN, constants, comparisons, + - *, IN, BETWEEN, \
             IS NULL, coalesce, AND, OR and NOT. MERGE takes any expression"
        ))
    };
    let sql = |part: &Expr| print(part, dialect, column);
    let not = |negated: &bool| if *negated { "NOT " } else { "" };
    Ok(match expression {
        Expr::Identifier(name) => column(false, &name.value)?,
        Expr::CompoundIdentifier(parts) => match (parts[0].value.to_lowercase().as_str(), &parts[1..]) {
            ("new" | "excluded", [name]) => column(true, &name.value)?,
            ("old", [name]) => column(false, &name.value)?,
            _ => return Err(refused()),
        },
        Expr::Value(value) => match &value.value {
            Value::Number(digits, false) if digits.parse::<f64>().is_ok() => digits.clone(),
            Value::SingleQuotedString(text) => dialect.text(text),
            Value::Boolean(_) | Value::Null => value.to_string(),
            _ => return Err(refused()),
        },
        // `DATE '2024-01-01'`: all three convert a plain string by themselves.
        Expr::TypedString(typed) => dialect.text(&typed.value.clone().into_string().ok_or_else(refused)?),
        Expr::Nested(inner) => sql(inner)?,
        Expr::UnaryOp { op: op @ (UnaryOperator::Not | UnaryOperator::Minus), expr } => {
            format!("({op} {})", sql(expr)?)
        }
        Expr::BinaryOp { left, op: Op::Spaceship, right } | Expr::IsNotDistinctFrom(left, right) => {
            dialect.null_safe_equal(&sql(left)?, &sql(right)?)
        }
        Expr::IsDistinctFrom(left, right) => {
            format!("(NOT {})", dialect.null_safe_equal(&sql(left)?, &sql(right)?))
        }
        Expr::BinaryOp { left, op, right } => match op {
            Op::Eq
            | Op::NotEq
            | Op::Lt
            | Op::LtEq
            | Op::Gt
            | Op::GtEq
            | Op::And
            | Op::Or
            | Op::Plus
            | Op::Minus
            | Op::Multiply => {
                format!("({} {op} {})", sql(left)?, sql(right)?)
            }
            _ => return Err(refused()),
        },
        Expr::IsNull(value) => format!("({} IS NULL)", sql(value)?),
        Expr::IsNotNull(value) => format!("({} IS NOT NULL)", sql(value)?),
        Expr::Between { expr, negated, low, high } => {
            format!("({} {}BETWEEN {} AND {})", sql(expr)?, not(negated), sql(low)?, sql(high)?)
        }
        Expr::InList { expr, list, negated } => {
            format!(
                "({} {}IN ({}))",
                sql(expr)?,
                not(negated),
                list.iter().map(sql).collect::<Result<Vec<_>>>()?.join(", ")
            )
        }
        Expr::Function(call)
            if call.name.to_string().eq_ignore_ascii_case("coalesce")
                && call.over.is_none()
                && call.filter.is_none() =>
        {
            let FunctionArguments::List(list) = &call.args else { return Err(refused()) };
            let argument = |argument: &FunctionArg| match argument {
                FunctionArg::Unnamed(FunctionArgExpr::Expr(value)) => sql(value),
                _ => Err(refused()),
            };
            format!("coalesce({})", list.args.iter().map(argument).collect::<Result<Vec<_>>>()?.join(", "))
        }
        _ => return Err(refused()),
    })
}
