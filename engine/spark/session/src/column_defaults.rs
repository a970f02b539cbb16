//! `DEFAULT` of a table's columns.

use crate::constants::{converted, text_of};
use crate::context::StatementContext;
use firesteel_spark_plans::Evaluation;
use firesteel_spark_sql::parse_expression_with;
use firesteel_spark_tree::{CastMode, Condition, DataType, Expression, Field, Literal};

impl StatementContext<'_> {
    /// What a column gets when an `INSERT` gives it no value.
    pub fn column_default(&self, field: &Field) -> Result<Expression, Condition> {
        let to = field.data_type.clone().without_lengths();
        let Some(sql) = field.default_sql() else { return Ok(Expression::Literal(Literal::Null(to))) };
        let child = Box::new(parse_expression_with(&sql, &self.functions.conf.clone().into())?);
        Ok(Expression::cast(*child, to, CastMode::Ansi))
    }

    /// Fails unless the default is a constant that fits the column. Returns whether it is a value, not NULL.
    pub fn check_default(&self, field: &Field) -> Result<bool, Condition> {
        let Some(sql) = field.default_sql() else { return Ok(false) };
        let invalid = |kind: &str, why: &str| {
            let message = format!("the default {sql} of the column `{}` {why}", field.name);
            Condition::new(format!("INVALID_DEFAULT_VALUE.{kind}"), "42623", message)
                .with("colName", format!("`{}`", field.name))
                .with("defaultValue", sql.clone())
        };
        let written = parse_expression_with(&sql, &self.functions.conf.clone().into())?;
        let value = match self.without_variables().evaluation(&written) {
            Ok(Evaluation::Constants(mut values)) if values.len() == 1 => values.remove(0),
            Ok(Evaluation::Subquery) => return Err(invalid("SUBQUERY_EXPRESSION", "has a subquery")),
            Ok(_) => return Err(invalid("NON_DETERMINISTIC", "is not the same for every row")),
            Err(error) => return Err(invalid("NOT_CONSTANT", &format!("is no constant: {}", error.message))),
        };
        let value =
            converted(value, &field.data_type.clone().without_lengths(), CastMode::Ansi, &self.functions);
        let value =
            value.map_err(|_| invalid("DATA_TYPE", &format!("does not fit {}", field.data_type.sql())))?;
        let text = text_of(value, &self.functions)?;
        if let (DataType::Char(length) | DataType::VarChar(length), Some(text)) = (&field.data_type, &text)
            && text.trim_end_matches(' ').chars().count() > *length as usize
        {
            let message = format!("the default of `{}` is longer than its {length} characters", field.name);
            return Err(
                Condition::new("EXCEED_LIMIT_LENGTH", "54006", message).with("limit", length.to_string())
            );
        }
        Ok(text.is_some())
    }
}
