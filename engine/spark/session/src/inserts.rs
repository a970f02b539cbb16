//! Fits the rows of a write to the columns of an existing table.

use crate::catalog::{Names, Table, column_index, repeated};
use crate::connector::{ColumnMatch, WriteRequest};
use crate::constants::with_defaults;
use crate::context::StatementContext;
use crate::errors::ANALYSIS;
use firesteel_spark_plans::{Assignment, Resolved, StorePolicy};
use firesteel_spark_tree::{Condition, Expression, Field, Literal, Node, Relation};

impl StatementContext<'_> {
    /// The rows of a write, with the table's columns and types.
    pub fn assigned_rows(&self, request: &WriteRequest, table: &Table) -> Result<Resolved, Condition> {
        let rows = self.resolve(&self.in_table_order(request, table)?)?;
        let by_name = request.is_by_name();
        let connector = table.files().map(|files| self.connectors().of_format(&files.format));
        let casts_any_type = !by_name && connector.is_some_and(|own| own.capabilities().inserts_any_type);

        let assignment = Assignment { table: &table.name, columns: &table.schema, by_name, casts_any_type };
        rows.assigned(assignment, &Names::of(self), &self.functions)
    }

    /// The query with a column for each of the table's, in its order.
    pub fn in_table_order(&self, request: &WriteRequest, table: &Table) -> Result<Relation, Condition> {
        let WriteRequest { input: query, static_partition: fixed, .. } = request;
        let fixed_value =
            |field: &Field| fixed.iter().find(|(name, _)| *name == field.name).map(|(_, value)| value);
        let mut expected: Vec<&Field> =
            table.schema.iter().filter(|field| fixed_value(field).is_none()).collect();
        if let ColumnMatch::ByPosition(listed) = &request.columns
            && !listed.is_empty()
        {
            expected = listed_columns(table, listed, &expected)?;
        }
        let named = |name: &str| expected.iter().position(|field| self.is_same_name(&field.name, name));
        let default = |at: usize, alias: Option<&str>| {
            let field = if request.is_by_name() { alias.and_then(named) } else { Some(at) }
                .and_then(|at| expected.get(at));
            field.map_or(
                Ok(Expression::Literal(Literal::Null(firesteel_spark_tree::DataType::Null))),
                |field| self.column_default(field),
            )
        };
        let (query, given) =
            with_defaults(query, default, |query| Ok((query.clone(), self.resolve(query)?.fields())))?;
        if given.len() > expected.len() || (given.len() < expected.len() && !request.is_by_name()) {
            return Err(arity(table, &given, &expected));
        }
        // The query's names may repeat, so its columns are called by their positions.
        let positions: Vec<String> = (0..given.len()).map(|at| format!("__{at}")).collect();
        let mut sources: Vec<Option<usize>> = vec![None; expected.len()];
        for (at, field) in given.iter().enumerate() {
            let to = if request.is_by_name() { named(&field.name) } else { Some(at) };
            let to = to.ok_or_else(|| {
                incompatible("EXTRA_COLUMNS", table, &field.name, "is in the rows, and is no column to write")
            })?;
            if sources[to].replace(at).is_some() {
                return Err(incompatible(
                    "AMBIGUOUS_COLUMN_NAME",
                    table,
                    &field.name,
                    "is in the rows twice",
                ));
            }
        }
        let sources: std::collections::HashMap<&str, usize> =
            expected.iter().zip(sources).filter_map(|(field, at)| Some((field.name.as_str(), at?))).collect();
        let column = |field: &Field| match (fixed_value(field), sources.get(field.name.as_str())) {
            (Some(value), _) => Ok(self.as_partition(field, value)),
            (None, Some(at)) => Ok(Expression::column(positions[*at].clone())),
            (None, None) if field.nullable || field.default_sql().is_some() => self.column_default(field),
            (None, None) => Err(incompatible(
                "CANNOT_FIND_DATA",
                table,
                &field.name,
                "is NOT NULL, and is missing in the rows",
            )),
        };
        let expressions = table.schema.iter().map(column).collect::<Result<_, _>>()?;
        let input = Box::new(Node::ToDf { input: Box::new(query), columns: positions.clone() }.into());
        Ok(Node::Project { input, expressions }.into())
    }

    pub fn is_same_name(&self, one: &str, other: &str) -> bool {
        one == other || (!self.functions.case_sensitive && one.to_lowercase() == other.to_lowercase())
    }

    /// `PARTITION (n = '1')` is cast whatever its type is.
    pub fn as_partition(&self, field: &Field, value: &Expression) -> Expression {
        let (to, mode) =
            (field.data_type.clone().without_lengths(), StorePolicy::of(&self.functions).cast_mode());
        Expression::cast(value.clone(), to, mode)
    }
}

/// The columns behind the table's name. `open` are those that `PARTITION` leaves.
fn listed_columns<'t>(
    table: &'t Table,
    names: &[String],
    open: &[&Field],
) -> Result<Vec<&'t Field>, Condition> {
    let lower: Vec<String> = names.iter().map(|name| name.to_lowercase()).collect();
    if let Some(name) = repeated(&lower) {
        return Err(Condition::new(
            "COLUMN_ALREADY_EXISTS",
            "42711",
            format!("the list of columns has `{name}` twice"),
        )
        .with("columnName", format!("`{name}`")));
    }
    let column = |name: &String| match &table.schema[column_index(&table.name, &table.schema, name)?] {
        field if open.iter().any(|open| open.name == field.name) => Ok(field),
        _ => Err(incompatible("EXTRA_COLUMNS", table, name, "has its value in PARTITION already")),
    };
    names.iter().map(column).collect()
}

pub fn arity(table: &Table, given: &[Field], expected: &[&Field]) -> Condition {
    let kind = if given.len() < expected.len() { "NOT_ENOUGH_DATA_COLUMNS" } else { "TOO_MANY_DATA_COLUMNS" };
    let quoted = |fields: Vec<&Field>| {
        fields.iter().map(|field| format!("`{}`", field.name)).collect::<Vec<_>>().join(", ")
    };
    let message =
        format!("{} has {} columns to write, and {} were given", table.name, expected.len(), given.len());
    Condition::new(format!("INSERT_COLUMN_ARITY_MISMATCH.{kind}"), "21S01", message)
        .raised_as(ANALYSIS)
        .with("tableName", format!("`{}`", table.name))
        .with("tableColumns", quoted(expected.to_vec()))
        .with("dataColumns", quoted(given.iter().collect()))
}

fn incompatible(kind: &str, table: &Table, column: &str, why: &str) -> Condition {
    let message = format!("`{}` cannot be written: `{column}` {why}", table.name);
    Condition::new(format!("INCOMPATIBLE_DATA_FOR_TABLE.{kind}"), "KD000", message)
        .raised_as(ANALYSIS)
        .with("tableName", format!("`{}`", table.name))
        .with("colName", format!("`{column}`"))
}
