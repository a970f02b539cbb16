//! Whether a statement asks for all columns. Plans have only their names.

use datafusion::sql::parser::{CopyToSource, Statement};
use datafusion::sql::sqlparser::ast::{Query, SelectItem, SetExpr, Statement as SqlStatement};

/// Whether what it gives or writes has a `*` at its top.
pub fn selects_all_columns(statement: &Statement) -> bool {
    let query = match statement {
        Statement::Statement(statement) => match statement.as_ref() {
            SqlStatement::Query(query) => Some(query),
            SqlStatement::Insert(insert) => insert.source.as_ref(),
            SqlStatement::CreateTable(table) => table.query.as_ref(),
            _ => None,
        },
        Statement::CopyTo(copy) => match &copy.source {
            CopyToSource::Query(query) => Some(query),
            CopyToSource::Relation(_) => return true,
        },
        _ => None,
    };
    query.is_some_and(|query| has_wildcard(query))
}

fn has_wildcard(query: &Query) -> bool {
    let mut parts = vec![query.body.as_ref()];
    while let Some(part) = parts.pop() {
        match part {
            SetExpr::Select(select) => {
                let is_wildcard = |item: &SelectItem| {
                    matches!(item, SelectItem::Wildcard(_) | SelectItem::QualifiedWildcard(..))
                };
                if select.projection.is_empty() || select.projection.iter().any(is_wildcard) {
                    return true;
                }
            }
            SetExpr::Query(query) => parts.push(&query.body),
            SetExpr::SetOperation { left, right, .. } => parts.extend([left.as_ref(), right.as_ref()]),
            _ => {}
        }
    }
    false
}
