//! `STORED AS` of a format that there is not. DataFusion would let a `COPY` go by its target's extension instead.

use datafusion::error::Result;
use datafusion::execution::SessionState;
use datafusion::sql::parser::Statement;
use firesteel_sources::Registry;

pub fn check(state: &SessionState, statement: &Statement) -> Result<()> {
    let name = match statement {
        Statement::CopyTo(copy) => copy.stored_as.as_deref(),
        Statement::CreateExternalTable(table) => Some(table.file_type.as_str()),
        Statement::Explain(explain) => return check(state, &explain.statement),
        Statement::Statement(_) | Statement::Reset(_) => None,
    };
    if let Some(name) = name.filter(|name| !state.table_factories().contains_key(*name)) {
        Registry::of(state).format(name)?;
    }
    Ok(())
}
