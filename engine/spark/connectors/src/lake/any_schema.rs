//! `write.spark.accept-any-schema`: Spark then neither matches nor casts columns, and Iceberg finds them by name.

use crate::row_level::new_rows::inserted_rows;
use crate::row_level::trees::with_column;
use firesteel_lake::LakeError;
use firesteel_lake::definition::index_of;
use firesteel_lake::evolution::{OtherTypes, merged};
use firesteel_spark_lakes::lake::OpenTable;
use firesteel_spark_plans::Resolved;
use firesteel_spark_session::StatementContext;
use firesteel_spark_session::catalog::{Table, partition_column};
use firesteel_spark_session::connector::{ColumnMatch, WriteRequest};
use firesteel_spark_tree::{Condition, DataType, Field, Node, Relation};

pub(super) fn rows_of_any_schema(
    cx: &StatementContext<'_>,
    table: &Table,
    open: &OpenTable,
    request: &WriteRequest,
    evolves: bool,
) -> Result<Resolved, Condition> {
    let Some(mut input) = named_query(cx, table, request, evolves) else {
        return inserted_rows(cx, table, request, evolves);
    };

    let given = cx.resolve(&input)?.fields();
    check_shifts_no_time(cx, table, &given)?;

    if !evolves {
        merged(&table.schema, &given, OtherTypes::Unrounded)
            .map_err(|message| open.format.condition(LakeError::IncompatibleTypes, message))?;
        return cx
            .assigned_rows(&WriteRequest { input, columns: ColumnMatch::ByName, ..request.clone() }, table);
    }

    for (name, value) in &request.static_partition {
        input = with_column(input, name, cx.as_partition(partition_column(table, name)?, value));
    }
    cx.resolve(&input)
}

/// `None` for a query that only positions make sense of, such as `VALUES`, and for one that an ordinary insert refuses.
fn named_query(
    cx: &StatementContext<'_>,
    table: &Table,
    request: &WriteRequest,
    evolves: bool,
) -> Option<Relation> {
    let mut query = request.input.clone();
    if let ColumnMatch::ByPosition(listed) = &request.columns
        && !listed.is_empty()
    {
        cx.in_table_order(request, table).ok()?;
        query = Node::ToDf { input: Box::new(query), columns: listed.clone() }.into();
    }

    // `DEFAULT` resolves only beside the table's columns.
    let given = cx.resolve(&query).ok()?.fields();
    let is_fixed =
        |field: &Field| request.static_partition.iter().any(|(name, _)| cx.is_same_name(name, &field.name));
    if given.iter().any(is_fixed) {
        return None;
    }

    let position = |field: &Field| {
        table
            .schema
            .iter()
            .filter(|own| !is_fixed(own))
            .position(|own| cx.is_same_name(&own.name, &field.name))
    };
    let known: Vec<_> =
        given.iter().enumerate().filter_map(|(at, field)| Some((at, position(field)?))).collect();
    let goes_by_name = request.is_by_name()
        || known.len() == given.len()
        || known.iter().any(|(at, position)| evolves || at != position);
    goes_by_name.then_some(query)
}

/// Iceberg takes the microseconds of either kind of timestamp as they are. Only in UTC does a cast give the same.
fn check_shifts_no_time(cx: &StatementContext<'_>, table: &Table, given: &[Field]) -> Result<(), Condition> {
    if !matches!(cx.functions.time_zone.as_str(), "UTC" | "Etc/UTC" | "GMT" | "Z" | "+00:00")
        && let Some(field) = other_timestamp(given, &table.schema)
    {
        let what = format!(
            "converting `{}` between TIMESTAMP and TIMESTAMP_NTZ under write.spark.accept-any-schema",
            field.name
        );
        return Err(Condition::unsupported(what).instead("a cast to the column's type"));
    }
    Ok(())
}

fn other_timestamp<'a>(given: &'a [Field], table: &[Field]) -> Option<&'a Field> {
    fn differs(from: &DataType, to: &DataType) -> bool {
        use DataType as T;
        match (from, to) {
            (T::Timestamp, T::TimestampNtz) | (T::TimestampNtz, T::Timestamp) => true,
            (T::Struct(from), T::Struct(to)) => other_timestamp(from, to).is_some(),
            (T::Array { element: from, .. }, T::Array { element: to, .. }) => differs(from, to),
            (T::Map { key: from_key, value: from, .. }, T::Map { key, value, .. }) => {
                differs(from_key, key) || differs(from, value)
            }
            _ => false,
        }
    }

    given.iter().find(|field| {
        index_of(table, &field.name).is_some_and(|at| differs(&field.data_type, &table[at].data_type))
    })
}
