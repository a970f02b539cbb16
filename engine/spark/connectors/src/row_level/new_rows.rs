//! Fits rows to the columns of a lake table.

use super::trees::{self, conformed, named, project};
use firesteel_lake::definition::index_of;
use firesteel_spark_functions as functions;
use firesteel_spark_plans::{Assignment, Resolved};
use firesteel_spark_session::StatementContext;
use firesteel_spark_session::catalog::{Names, Table, partition_column};
use firesteel_spark_session::connector::{WriteMode, WriteRequest};
use firesteel_spark_tree::{Condition, Expression, Field, Node, Relation, SqlConf};

/// The rows of an insert. With `evolves` they keep their own columns, of which the table may lack some.
pub fn inserted_rows(
    cx: &StatementContext<'_>,
    table: &Table,
    request: &WriteRequest,
    evolves: bool,
) -> Result<Resolved, Condition> {
    if evolves && request.is_by_name() && request.static_partition.is_empty() {
        return cx.resolve(&request.input);
    }
    cx.assigned_rows(request, table)
}

/// The mode of a write, in which a static overwrite has its `PARTITION (…)` as a condition.
pub fn mode_with_partition(
    cx: &StatementContext<'_>,
    table: &Table,
    request: &WriteRequest,
) -> Result<WriteMode, Condition> {
    let mut conditions = match &request.mode {
        WriteMode::Overwrite => Vec::new(),
        WriteMode::OverwriteWhere(condition) => vec![condition.clone()],
        other => return Ok(other.clone()),
    };
    for (name, value) in &request.static_partition {
        let value = cx.as_partition(partition_column(table, name)?, value);
        conditions.push(trees::call("<=>", [Expression::column(name), value]));
    }

    let all = conditions.into_iter().reduce(|one, other| trees::call("and", [one, other]));
    Ok(all.map_or(WriteMode::Overwrite, WriteMode::OverwriteWhere))
}

/// The rows with a column for each of these, found by its name.
pub fn by_column_names(
    cx: &StatementContext<'_>,
    input: &Resolved,
    columns: &[Field],
) -> Result<Resolved, Condition> {
    let given = input.fields();
    let column = |field: &Field| {
        let value = match index_of(&given, &field.name).map(|at| &given[at]) {
            Some(own) => {
                conformed(Expression::column(&own.name), &own.data_type, &field.data_type, &field.name)?
            }
            None => cx.column_default(field)?,
        };
        Ok(named(value, &field.name))
    };
    let columns = columns.iter().map(column).collect::<Result<_, Condition>>()?;
    above(cx, input.clone(), |input| project(input, columns))
}

/// Rows that have these columns in their order, with the checks of `NOT NULL` and of lengths.
pub fn with_checked_nulls(
    cx: &StatementContext<'_>,
    rows: Resolved,
    table: &str,
    columns: &[Field],
) -> Result<Resolved, Condition> {
    let mut conf = cx.functions.conf.all().clone();
    conf.insert("spark.sql.fileSource.insert.enforceNotNull".to_owned(), "true".to_owned());
    let session = functions::Session { conf: SqlConf::new(conf), ..cx.functions.clone() };
    rows.assigned(
        Assignment { table, columns, by_name: false, casts_any_type: false },
        &Names::of(cx),
        &session,
    )
}

/// Replaces columns by these named values.
pub fn with_values(
    cx: &StatementContext<'_>,
    rows: Resolved,
    columns: Vec<Expression>,
) -> Result<Resolved, Condition> {
    if columns.is_empty() {
        return Ok(rows);
    }
    above(cx, rows, |input| Node::WithColumns { input: Box::new(input), columns }.into())
}

pub fn above(
    cx: &StatementContext<'_>,
    mut rows: Resolved,
    step: impl FnOnce(Relation) -> Relation,
) -> Result<Resolved, Condition> {
    rows.rows = Names::of(cx).above(rows.rows, |input| step(*input).node)?;
    Ok(rows)
}
