//! `SET` is looked at before a script's first statement runs: a slip must not come to light an hour later.

use super::script::{Parsed, ScriptStatement};
use crate::error::RunError;
use datafusion::sql::parser::Statement as ParsedStatement;
use datafusion::sql::sqlparser::ast::{Expr, Set, Statement};
use firesteel_runtime::settings::check_set;

/// Whether the settings that a statement changes exist and take their values. What is no such statement is fine.
pub fn check(statement: &ScriptStatement) -> Result<(), RunError> {
    let Parsed::Sql(ParsedStatement::Statement(statement)) = &statement.parsed else { return Ok(()) };
    let Statement::Set(Set::SingleAssignment { variable, values, .. }) = &**statement else { return Ok(()) };
    let value = match values.as_slice() {
        [Expr::Identifier(word)] => word.value.clone(),
        [Expr::Value(value)] => value.value.clone().into_string().unwrap_or_else(|| value.to_string()),
        // DataFusion has an opinion of these.
        _ => return Ok(()),
    };
    let parts = variable.0.iter().filter_map(|part| part.as_ident()).map(|part| part.value.to_lowercase());
    let name = parts.collect::<Vec<_>>().join(".");
    check_set(&name, &value).map_err(|error| RunError::Unsupported(error.to_string()))
}
